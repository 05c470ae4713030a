use super::*;

fn secret(password: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "stringData": {"password": password, "user": "app"}})
}

/// A Secret, and a ConfigMap with each kind of field.
fn render(password: &str, run: u32) -> Vec<Value> {
    let data = json!({"url": format!("db://{password}@host"), "encoded": fields::encode(password), "hash": short_digest(&json!(password)),
        "salted": format!("$2a$10${run}"), "random": run.to_string(), "fixed": "a"});
    vec![
        secret(password),
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}, "data": data}),
    ]
}

fn marks(object: &Value) -> Option<[Vec<String>; 3]> {
    Generated::of(object).map(|it| [it.kept, it.copies, it.derived.into_keys().collect()])
}

fn evidence<'a>(
    first: &'a [Value],
    looked_up: &'a BTreeSet<Key>,
    rotations: &'a Rotations,
) -> Evidence<'a> {
    Evidence {
        previous: &[],
        first,
        existing: first,
        blind: None,
        looked_up,
        has_unanswered_lookups: false,
        rotations,
    }
}

#[test]
fn runs_show_which_fields_are_kept_copied_or_derived() {
    let (first, blind) = (render("password-1", 1), render("password-2", 3));
    let (looked_up, rotations) = (
        [Key::of(&first[0])].into(),
        Rotations::of(&Options::default(), &[]),
    );
    let evidence = Evidence {
        blind: Some(&blind),
        ..evidence(&first, &looked_up, &rotations)
    };
    // The second chart omits the Secret once it exists.
    for skipped in [0, 1] {
        let mut objects = render("password-1", 2).split_off(skipped);
        mark(&evidence, &mut objects).unwrap();
        objects.rotate_right(skipped);
        assert_eq!(
            json!(marks(&objects[0])),
            json!([["/data/password"], [], []])
        );
        assert_eq!(
            json!(marks(&objects[1])),
            json!([
                [],
                ["/data/encoded", "/data/url"],
                ["/data/hash", "/data/salted"]
            ])
        );
    }
}

#[test]
fn random_secret_stays_only_if_the_chart_may_want_that() {
    let (first, mut previous) = (render("password-1", 1), render("password-0", 0));
    Generated::default().write_to(&mut previous[0]);
    let none = BTreeSet::new();
    for (has_unanswered_lookups, rotation, expected) in [
        (false, 0, "password-2"),
        (true, 0, "password-0"),
        (true, 1, "password-2"),
    ] {
        let options = Options {
            rotations: Some([("db".to_owned(), rotation)].into()),
            ..Options::default()
        };
        let rotations = Rotations::of(&options, &previous);
        let evidence = Evidence {
            previous: &previous,
            has_unanswered_lookups,
            ..evidence(&first, &none, &rotations)
        };
        let mut objects = render("password-2", 2);
        mark(&evidence, &mut objects).unwrap();
        assert_eq!(
            fields::text(&stored(&objects[0]), "/data/password").unwrap(),
            expected
        );
        assert_eq!(objects[1]["data"]["url"], format!("db://{expected}@host"));
    }
}
