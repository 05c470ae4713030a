//! `windlass diff APP FROM [TO]` compares two versions.

use windlass_tests::place::{App, config_map, has_all};
use windlass_tests::{Fleet, Group, fleets, scenarios};

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { || fleets::in_virtual_time::joined("version-diff", &["member-1"]);
        two_versions_are_compared_without_the_values_of_secrets,
    };
    vec![list.build()]
}

fn two_versions_are_compared_without_the_values_of_secrets(fleet: &Fleet) {
    let app = App::new(fleet, "ledger");
    for colour in ["red", "green", "blue"] {
        let secret = format!(
            "{{apiVersion: v1, kind: Secret, metadata: {{name: key, namespace: $NS}}, stringData: {{key: hunter-{colour}}}}}"
        );
        app.place(&[&config_map("paint", colour), &secret], "");
    }
    let header =
        "--- version-0/v1.ConfigMap.ledger.paint\n+++ version-1/v1.ConfigMap.ledger.paint\n";
    for (args, code, parts) in [
        (
            "0 1",
            1,
            &[header, "-  key: red\n+  key: green\n", "*** (after)"][..],
        ),
        ("1 0 -o wide", 1, &["-  key: green\n+  key: red\n"]),
        ("0", 1, &["+++ version-2/", "+  key: blue\n"]),
        ("2", 0, &[]),
        ("1 1", 0, &[]),
        ("1 7", 2, &["no version 7; the hub has 0, 1"]),
        ("v0 v1", 1, &[header]),
        ("3f2a9c1", 2, &["'3f2a9c1'", "windlass history APP"]),
        ("0 1 --cluster member-1", 2, &["cannot be used with"]),
    ] {
        let command = format!("windlass diff $NS {args} 2>&1; echo exit $?");
        let text = app.run(&command).unwrap();
        has_all(&text, parts);
        assert!(text.ends_with(&format!("exit {code}\n")), "{args}: {text}");
        assert_eq!(text.contains("@@"), code == 1, "{args}: {text}");
        // "aHVudGVy" is "hunter" in base64.
        assert!(
            !text.contains("hunter") && !text.contains("aHVudGVy"),
            "{text}"
        );
    }
}
