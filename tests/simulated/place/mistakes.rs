//! Mistakes in an app's files are caught before they are stored.

use serde_json::Value;
use windlass_tests::Fleet;
use windlass_tests::place::{App, NAMESPACE, deployment, has_all};

use super::exists;

pub(super) fn every_command_refuses_a_mistake_with_its_line(fleet: &Fleet) {
    let app = App::new(fleet, "mistaken");
    let good = deployment("web", "", "");
    for (object, expected) in [
        (
            deployment("web", "replicas: two,", ""),
            "spec.replicas must be an integer",
        ),
        (
            good.replace("Deployment", "deployment"),
            "must be written as Deployment",
        ),
        (format!("```yaml\n{good}\n```"), "a Markdown fence"),
    ] {
        app.write(&[NAMESPACE, &object]);
        for command in [
            "place $NS",
            "place $NS --dry-run",
            "place $NS --print",
            "plan",
        ] {
            for (input, at) in [
                ("$NS.yaml", "mistaken.yaml:4: "),
                ("- < $NS.yaml", "standard input, line 4: "),
            ] {
                let error = app.run(&format!("windlass {command} -f {input}"));
                has_all(&error.unwrap_err(), &[at, expected]);
            }
        }
    }
    assert!(!exists(fleet, "hub", "crp mistaken"));

    app.write(&[&format!(
        "apiVersion: placement.kubernetes-fleet.io/v1beta1\nkind: ResourceEnvelope\nmetadata: {{name: e}}\n\
         data:\n  web: {}",
        deployment("web", "paused: 1,", "")
    )]);
    has_all(
        &app.run("windlass plan -f $NS.yaml").unwrap_err(),
        &["mistaken.yaml:6: ResourceEnvelope e: Deployment mistaken/web: spec.paused must be"],
    );
    for (document, expected) in [
        (
            "{apiVersion: v1, metadata: {name: a}}",
            "has no apiVersion or no kind",
        ),
        (
            "{apiVersion: v1, kind: Secret, metadata: {}}",
            "a Secret has no name",
        ),
        ("words", "this is not a Kubernetes object"),
    ] {
        app.write(&[document]);
        let error = app.run("windlass plan -f $NS.yaml").unwrap_err();
        has_all(&error, &["mistaken.yaml:2: ", expected]);
    }
}

pub(super) fn unknown_field_gets_one_warning_in_every_format(fleet: &Fleet) {
    const WARNING: &str =
        "typo.yaml:4: Deployment typo/web: unknown field spec.replica; did you mean replicas?";
    let app = App::new(fleet, "typo");
    app.place(&[&deployment("web", "", "")], "");
    app.write(&[NAMESPACE, &deployment("web", "replica: 2,", "")]);
    for command in ["place $NS --dry-run", "plan $NS"] {
        let run = |rest: &str| {
            app.run(&format!("windlass {command} -f $NS.yaml {rest}"))
                .unwrap()
        };
        assert_eq!(run("").matches(WARNING).count(), 1, "{command}");
        has_all(&run("-o json > /dev/null"), &[WARNING]);
        has_all(
            &run("-o markdown 2> /dev/null"),
            &[&format!("- `{WARNING}`")],
        );
        let plan: Value = serde_json::from_str(&run("-o json 2> /dev/null")).unwrap();
        assert_eq!(plan["warnings"][0], WARNING, "{command}");
    }
    let printed = app.run("windlass place $NS -f $NS.yaml --print > /dev/null");
    has_all(&printed.unwrap(), &[WARNING]);
}
