//! Finds keys, condition types and reasons that are spelled outside the registry.
//!
//! A key is recognized by its domain. A condition or reason is a string in UpperCamelCase that stands where one is
//! expected, or that the registry has and that consists of several words.

use std::collections::BTreeSet;

use super::{modules, product_sources, root};

/// The code that reads or simulates the conditions of other controllers. It is checked only for keys.
const FOREIGN: &[&str] = &[
    "member/src/properties/workload.rs",
    "operator/src/evaluate/deployment.rs",
    "objects/src/availability",
    "objects/src/cause",
    "simulator/src/",
    "status/src/health.rs",
    "status/src/kstatus",
    "views/src/object.rs",
];

/// Strings that look like our names, but are kinds, values, actions of events, or Kubernetes's own.
const OTHER_STRINGS: &[&str] = &[
    "Abandon",
    "AlreadyExists",
    "AppliedWork",
    "ClusterUnschedulable",
    "ClusterValues",
    "ConfigMap",
    "ConfigMapKey",
    "Deleted",
    "DeletionPending",
    "DeliverPacks",
    "DeliverWithHooks",
    "Eviction",
    "False",
    "Initialize",
    "KubeFleet",
    "MemberAgent",
    "Moved",
    "ObserveRuntime",
    "Off",
    "PersistentVolume",
    "PersistentVolumeClaim",
    "Placed",
    "Reached",
    "ReconcileRuntime",
    "ReplicaFailure",
    "Retried",
    "Return",
    "RunCreated",
    "RunFailed",
    "RunResumed",
    "RunStopped",
    "RunSucceeded",
    "RunSuperseded",
    "Secret",
    "SecretKey",
    "Steady",
    "TookOver",
    "True",
    "Unknown",
    "Unreachable",
    "Unschedulable",
    "Update",
    "ValidateConfiguration",
    "runtimes.workloads.windlass.dev/web",
    // Keys that only earlier releases have written.
    "windlass.dev/auto-run-record",
    "windlass.dev/config-restart",
    "windlass.dev/only-back",
    "windlass.dev/overrides-before",
    "windlass.dev/retained-since",
    "windlass.dev/used-config",
];

/// The tokens before a condition type or a reason, separated by spaces.
const BEFORE: &[&str] = &[
    "& str =",
    "reason :",
    "reason =",
    "reason = =",
    "reason ! =",
    "type_ :",
    ". type_ = =",
    ". type_ ! =",
    "Status :: True ,",
    "Status :: False ,",
    "Status :: Unknown ,",
    "Why :: new (",
    "ReasonAndMessage :: new (",
    "to_outcome (",
    "warning (",
    "normal (",
];

/// Functions that take a condition type.
const FUNCTIONS: &[&str] = &[
    "condition",
    "find",
    "find_condition",
    "is_true",
    "put",
    "remove",
];

/// The function whose next argument follows these tokens.
fn callee<'a>(before: &[&'a str]) -> Option<&'a str> {
    before.last().filter(|last| ["(", ","].contains(last))?;
    let mut depth = 0;
    let open = before.iter().rposition(|token| {
        depth +=
            i32::from([")", "]", "}"].contains(token)) - i32::from(["(", "[", "{"].contains(token));
        depth < 0
    })?;
    before[..open].last().copied()
}

fn is_condition_or_reason(text: &str, before: &[&str], known: &BTreeSet<&str>) -> bool {
    let is_camel_case = matches!(text.as_bytes(), [b'A'..=b'Z', b'a'..=b'z', ..])
        && text.chars().all(|sign| sign.is_ascii_alphabetic());
    let follows = |tokens: &&str| before.ends_with(&Vec::from_iter(tokens.split(' ')));
    match before {
        _ if !is_camel_case => false,
        // The heading of a column.
        [.., "name", "="] => false,
        // A variant in `words!`, whose enum must be registered.
        [.., variant, "="] if variant.starts_with(char::is_uppercase) => !known.contains(text),
        _ => {
            (known.contains(text) && text[1..].contains(char::is_uppercase))
                || BEFORE.iter().any(follows)
                || callee(before).is_some_and(|name| FUNCTIONS.contains(&name))
        }
    }
}

fn is_key(word: &str) -> bool {
    let name = word.split_once("windlass.dev/").map_or("", |parts| parts.1);
    name.starts_with(|sign: char| sign.is_ascii_lowercase() || sign == '{')
}

fn spelled_names(source: &str, known: &BTreeSet<&str>) -> Vec<String> {
    let tokens = modules::tokens_and_strings(source);
    let tokens = Vec::from_iter(tokens.iter().map(String::as_str));
    let mut found = Vec::new();
    for (at, token) in tokens.iter().enumerate() {
        if !token.starts_with('"') {
            continue;
        }
        let text = token.trim_matches('"');
        // A message may mention a key that the registry has.
        let keys = text.split([' ', ',', ';', '=']).filter(|word| is_key(word));
        found.extend(keys.filter(|key| !(text.contains(' ') && known.contains(key))));
        found.extend(is_condition_or_reason(text, &tokens[..at], known).then_some(text));
    }
    found.retain(|text| !OTHER_STRINGS.contains(text));
    found.into_iter().map(str::to_owned).collect()
}

fn registered() -> BTreeSet<&'static str> {
    windlass_api::reference::entries()
        .map(|it| it.name)
        .collect()
}

pub(super) fn only_the_registry_spells_keys_conditions_and_reasons() {
    let (crates, known) = (root().join("crates"), registered());
    let (mut checked, mut found) = (0, Vec::new());
    for entry in std::fs::read_dir(&crates).unwrap() {
        for file in product_sources(&entry.unwrap().path().join("src")) {
            let path = file.strip_prefix(&crates).unwrap().display().to_string();
            if path.starts_with("api/src/registry/") || path.ends_with("_tests.rs") {
                continue;
            }
            let mut names = spelled_names(&std::fs::read_to_string(&file).unwrap(), &known);
            if FOREIGN.iter().any(|start| path.starts_with(start)) {
                names.retain(|name| is_key(name));
            }
            found.extend(names.iter().map(|name| format!("{path}: {name}")));
            checked += 1;
        }
    }
    assert!(checked > 300, "only {checked} files were found");
    assert!(
        found.is_empty(),
        "use crates/api/src/registry; add a string that is no key, condition or reason to OTHER_STRINGS: {found:#?}"
    );
}

pub(super) fn spelled_names_are_found_and_other_strings_are_not() {
    let known = registered();
    for (source, expected) in [
        (r#"get("windlass.dev/keep")"#, "windlass.dev/keep"),
        (r#"say("set windlass.dev/new")"#, "windlass.dev/new"),
        (r#"say("set windlass.dev/keep")"#, ""),
        (r#"key.starts_with("windlass.dev/")"#, ""),
        (r#"const NEW: &str = "Novel";"#, "Novel"),
        (r#"New { type_: "Novel", reason: "Odd" }"#, "Novel Odd"),
        (r#"(Status::False, "Novel", "Some text")"#, "Novel"),
        (r#"find(list(of), "Ready")"#, "Ready"),
        (r#"Self::Push => "ToPush","#, "ToPush"),
        (r#"words! { Kind { Novel = "Novel", } }"#, "Novel"),
        (r#"words! { Stage { Applied = "Applied", } }"#, ""),
        (r#"Badge(Tone::Good, "Ready")"#, ""),
        (r#"all.find(|it| it.kind == "Addon")"#, ""),
        (r#"#[cfg(test)] fn f() { find(all, "Ready") }"#, ""),
    ] {
        assert_eq!(
            spelled_names(source, &known).join(" "),
            expected,
            "{source}"
        );
    }
}
