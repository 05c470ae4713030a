//! A changed cluster label waits for an update run.

use windlass_tests::{Fleet, condition, eventually};

use super::{MEMBERS, content, placement, run, set_state, told, versions};

/// Sets the version to the cluster's label NAME, and leaves the ConfigMap out where that label is `none`.
fn by_label(name: &str) -> String {
    let term = |expression: &str| {
        format!(
            "{{clusterSelectorTerms: [{{labelSelector: {{matchExpressions: [{{key: {name}, {expression}}}]}}}}]}}"
        )
    };
    format!(
        "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourceOverride
metadata: {{name: o, namespace: {name}}}
spec:
  resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: app}}]
  policy:
    overrideRules:
      - clusterSelector: {}
        jsonPatchOverrides: [{{op: replace, path: /data/version, value: '${{MEMBER-CLUSTER-LABEL-KEY-{name}}}'}}]
      - {{clusterSelector: {}, overrideType: Delete}}
",
        term("operator: Exists"),
        term("operator: In, values: [none]"),
    )
}

fn label(fleet: &Fleet, member: &str, label: &str) {
    fleet.kubectl(
        "hub",
        &format!("label cluster {member} {label} --overwrite"),
    );
}

fn until_succeeded(fleet: &Fleet, run: &str) {
    eventually("the run is done", || {
        told(fleet, run, "Succeeded") == "True/UpdateRunSucceeded"
    });
}

/// Rolls out an app whose version is `a` everywhere.
fn start(fleet: &Fleet, name: &str) {
    for member in MEMBERS {
        label(fleet, member, &format!("{name}=a"));
    }
    fleet.apply(
        "hub",
        &format!("{}---{}", content(name, "1"), by_label(name)),
    );
    fleet.apply("hub", &placement(name));
    drop(fleet.settled(|_| true));
    let first = format!("{name}-1");
    fleet.apply("hub", &run(&first, name, "at-once", "state: Run"));
    until_succeeded(fleet, &first);
    assert_eq!(versions(fleet, name), "a a a");
}

pub(super) fn cluster_label_change_takes_effect_with_the_next_run(fleet: &mut Fleet) {
    let name = "tier";
    start(fleet, name);
    let ready = |fleet: &Fleet| {
        let path = "{.status.conditions[?(@.type==\"Ready\")].status}";
        fleet.get("hub", "crp tier", path)
    };
    eventually("it is ready", || ready(fleet) == "True");
    label(fleet, MEMBERS[0], "tier=b");
    label(fleet, MEMBERS[1], "tier=none");
    fleet.kill_hub();
    label(fleet, MEMBERS[2], "tier-");
    fleet.start_hub();
    eventually("the status names the clusters", || {
        let told = condition(fleet, name, "Scheduled", "message");
        told.contains("labels of member-1, member-2, member-3") && ready(fleet) != "True"
    });
    drop(fleet.settled(|_| true));
    assert_eq!(versions(fleet, name), "a a a");
    fleet.kubectl(MEMBERS[0], "delete configmap app -n tier");
    eventually("the hub still repairs it", || {
        versions(fleet, name) == "a a a"
    });
    fleet.apply("hub", &run("tier-2", name, "at-once", "state: Initialize"));
    eventually("the run is initialized", || {
        told(fleet, "tier-2", "Initialized").starts_with("True")
    });
    label(fleet, MEMBERS[0], "tier=later");
    drop(fleet.settled(|_| true));
    set_state(fleet, "tier-2", "Run");
    until_succeeded(fleet, "tier-2");
    assert_eq!(versions(fleet, name), "b - 1");
}

pub(super) fn a_rollback_restores_the_earlier_labels(fleet: &Fleet) {
    let name = "zone";
    start(fleet, name);
    // The second cluster will reject its new value.
    let freeze = "patch configmap app -n zone --type merge -p {\"immutable\":true}";
    fleet.kubectl(MEMBERS[1], freeze);
    for member in MEMBERS {
        label(fleet, member, "zone=b");
    }
    drop(fleet.settled(|_| true));
    let threshold = "state: Run, failureThreshold: {maxFailures: 0, onExceeded: Rollback}";
    fleet.apply("hub", &run("zone-2", name, "one-by-one", threshold));
    eventually("it has failed and gone back", || {
        told(fleet, "zone-2", "RolledBack") == "True/UpdateRunRolledBack"
    });
    assert_eq!(versions(fleet, name), "a a a");
}

pub(super) fn run_does_not_remove_a_protected_app_from_deselected_clusters(fleet: &Fleet) {
    let name = "all";
    start(fleet, name);
    let policy = r#"{"spec":{"policy":{"placementType":"PickAll","affinity":{"clusterAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":{"clusterSelectorTerms":[{"labelSelector":{"matchLabels":{"stage":"canary"}}}]}}}}}}"#;
    fleet.kubectl("hub", &format!("patch crp all --type merge -p {policy}"));
    fleet.apply("hub", &run("all-2", name, "at-once", "state: Initialize"));
    eventually("the run plans to remove two clusters", || {
        let path = "{.status.deletionStageStatus.clusters[*].clusterName}";
        fleet.get("hub", "csur all-2", path) == "member-2 member-3"
    });
    fleet.kubectl(
        "hub",
        "annotate crp all windlass.dev/deletion-protection=all",
    );
    eventually("the status names them", || {
        condition(fleet, name, "DeletionHeld", "message").contains("member-2, member-3")
    });
    set_state(fleet, "all-2", "Run");
    until_succeeded(fleet, "all-2");
    fleet.apply("hub", &run("all-3", name, "at-once", "state: Run"));
    until_succeeded(fleet, "all-3");
    assert_eq!(versions(fleet, name), "a a a");
}
