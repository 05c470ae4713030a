//! Fields that are left to the cluster.

use serde_json::json;
use windlass_tests::Fleet;

use super::app::{App, MEMBER, prints};

const RULES: &str =
    "ignoreDifferences: [{kind: ConfigMap, name: listed, jsonPointers: [/data/path]},
    {kind: ConfigMap, name: listed, managedFieldsManagers: [tuner]}]";
const NAMES: [&str; 2] = ["annotated", "listed"];

pub(super) fn ignored_fields_are_left_to_the_cluster(fleet: &Fleet) {
    let app = App::new(fleet, "ignored");
    let place = |apply: &str| app.place_on(MEMBER, &format!("{RULES}, applyStrategy: {{{apply}}}"));
    let data = |value: &str| json!({"k": value, "path": value, "tuned": value});
    let on_hub = |value: &str, pointers: &str| {
        let rules = json!({"windlass.dev/ignore-fields": pointers, "windlass.dev/ignore-field-managers": "tuner"});
        app.put(
            "hub",
            "v1 ConfigMap",
            "annotated",
            json!({"metadata": {"annotations": rules}, "data": data(value)}),
        );
        app.config("hub", "listed", &data(value));
    };
    let on_member = |value: &str| {
        for name in NAMES {
            app.edit(name, &json!({"path": value}));
            app.edit(
                &format!("{name} --field-manager=tuner"),
                &json!({"tuned": value, "added": value}),
            );
        }
    };
    let has = |values: &str| {
        for name in NAMES {
            app.wait_for(
                &format!("cm {name}"),
                "{.data.k}{.data.path}{.data.tuned}{.data.added}",
                values,
            );
        }
        app.expect(&["Available True"]);
    };
    on_hub("1", "/data/path");
    for name in NAMES {
        app.config(MEMBER, name, &data("1"));
    }
    on_member("a");
    place("type: ReportDiff, comparisonOption: FullComparison");
    app.expect(&["DiffReported True"]);
    assert_eq!(prints(fleet, "windlass diff ignored", 0, &[]), "");

    place("whenToTakeOver: IfNoDiff, whenToApply: IfNotDrifted, comparisonOption: FullComparison");
    has("1aaa");
    on_hub("2", "/data/path");
    has("2aaa");
    on_member("b");
    app.edit("listed", &json!({"k": "x"}));
    app.expect(&[
        "Applied False",
        "FoundDrifts listed",
        "drift listed /data/k 2 x",
    ]);
    place("");
    has("2bbb");

    // A field is ignored only while the named manager owns it.
    app.edit("listed", &json!({"tuned": "x"}));
    app.wait_for("cm listed", "{.data.tuned}", "2");

    on_hub("2", "data.path");
    app.expect(&["Applied False", "ManifestApplyFailed annotated"]);
    assert!(
        app.last_condition()
            .to_string()
            .contains("use JSON pointers")
    );
    assert_eq!(app.get("cm annotated", "{.data.path}"), "b");
    let empty = r#"patch crp ignored --type=merge -p {"spec":{"strategy":{"ignoreDifferences":[{"kind":"Pod"}]}}}"#;
    assert!(
        fleet
            .try_kubectl("hub", empty, None)
            .unwrap_err()
            .contains("set jsonPointers")
    );
}

pub(super) fn an_autoscaler_causes_no_drift(fleet: &Fleet) {
    let app = App::new(fleet, "scaled");
    app.deployment("hub", "a", "app:1");
    app.place("whenToApply: IfNotDrifted");
    app.expect(&["Available True"]);
    app.kubectl("scale deploy d --replicas=2");
    app.expect(&[
        "Applied False",
        "FoundDrifts d",
        "drift d /spec/replicas 1 2",
    ]);
    app.kubectl("autoscale deploy d --max=5");
    app.kubectl("scale deploy d --replicas=3");
    app.expect(&["Available True"]);
    app.deployment("hub", "a", "app:2");
    app.wait_for(
        "deploy d",
        "{.spec.template.spec.containers[0].image}",
        "app:2",
    );
    assert_eq!(app.get("deploy d", "{.spec.replicas}"), "3");
}
