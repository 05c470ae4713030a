use super::*;

fn version(index: u64) -> Version {
    Version {
        digest: index.to_string(),
        index,
        ..Version::default()
    }
}

/// One word per entry: its index, and `+` if it has succeeded, `-` if it is rejected, or `=` if it needed no run.
fn ledger(text: &str) -> Ledger {
    let entry = |word: &str| Entry {
        restored: false,
        awaits_retry: false,
        version: version(word.trim_end_matches(['+', '-', '=']).parse().unwrap()),
        outcome: match word.chars().last() {
            Some('+' | '=') => Outcome::Succeeded,
            Some('-') => Outcome::Rejected,
            _ => Outcome::Open,
        },
        stages: word.ends_with('=').then(BTreeMap::new),
        run: None,
    };
    Ledger {
        versions: text.split_whitespace().map(entry).collect(),
        ..Ledger::default()
    }
}

#[test]
fn revert_forgets_what_it_takes_back_but_no_rejection() {
    for (before, index, after) in [
        ("0+ 1+", 2, "0+ 1+ 2"),
        ("0+ 1+ 2", 1, "0+ 1+"),
        ("0+ 1+ 2+", 1, "0+ 1+"),
        ("0+ 1+ 2= 3+", 1, "0+ 1+"),
        ("0+ 1+ 2- 3+", 1, "0+ 2- 1+"),
        // An older version is a new one that has run before.
        ("0+ 1+ 2+", 0, "1+ 2+ 0+"),
        ("0+ 1 2+", 1, "0+ 2+ 1"),
    ] {
        let mut found = ledger(before);
        found.make_newest(&version(index));
        assert_eq!(found, ledger(after), "{before}, then {index}");
    }
}

#[test]
fn going_back_rejects_the_versions_that_it_leaves_or_passes() {
    // Columns: the ledger, the index of the target, whether the ledger has it with the same overrides, and the result.
    for (before, index, is_known, after) in [
        ("0+ 1+ 2+", 1, true, "0+ 1+ 2-"),
        ("0+ 1+ 2", 0, true, "0+ 1- 2-"),
        ("0+ 1- 2+", 1, true, "0+ 1 2-"),
        ("0+ 1+ 2-", 2, true, "0+ 1+ 2"),
        ("0+ 1+ 2+", 1, false, "0+ 1+ 2-"),
        ("0+ 1+ 2+", 2, false, "0+ 1+ 2-"),
        ("1+ 2+", 0, false, "1- 2-"),
    ] {
        let mut found = ledger(before);
        found.running = Some("2".to_owned());
        found.go_back(&Version {
            digest: format!("{index}{}", if is_known { "" } else { "x" }),
            index,
            ..Version::default()
        });
        let outcomes = |of: &Ledger| Vec::from_iter(of.versions.iter().map(|it| it.outcome));
        assert_eq!(
            outcomes(&found),
            outcomes(&ledger(after)),
            "{before} {index}"
        );
    }
}

#[test]
fn full_ledger_keeps_the_last_success_and_drops_what_says_least() {
    let many = |mark: &str| String::from_iter((10..24).map(|it| format!(" {it}{mark}")));
    for (before, after) in [
        ("0+ 1+ 2+", "1+ 2+"),
        ("0+ 1= 2+", "0+ 2+"),
        ("0- 1+ 2", "0- 1+"),
        ("0+ 1- 2-", "0+ 2-"),
    ] {
        let mut found = ledger(&format!("{before}{}", many("-")));
        found.shorten();
        assert_eq!(found, ledger(&format!("{after}{}", many("-"))), "{before}");
    }
    let mut large = ledger(&many("+"));
    for entry in &mut large.versions {
        entry.version.overrides = vec!["o".repeat(60); 100];
    }
    large.shorten();
    assert_eq!(large.versions.len(), 5);
}

#[test]
fn stored_form_is_read_back() {
    let text = r#"{"versions":[{"digest":"d","index":1,"hash":"h","overrides":["n/o-1"],"outcome":"Rejected","stages":{"s":"Passed","t":"Failed"}}],"running":"d","started":"d","run":"u","catchUp":"c"}"#;
    let found = Ledger::read(Some(text), &Placement::default());
    assert!(found.running().is_some_and(Entry::is_rejected));
    assert_eq!(serde_json::to_string(&found).unwrap(), text);
}
