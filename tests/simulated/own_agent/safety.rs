//! The agent deletes only what a running hub confirms, and keeps repairing while the hub is away.

use windlass_tests::{Fleet, eventually};

use super::{MEMBER, WORKS, roll_out, set, value};
use crate::deletions::app::{
    CLUSTER, GROUP, applied, config, delete, is_deleted, namespace, owner, place, placement,
    reports, uid, uids,
};

/// The number of placements that the agent manages.
pub(super) fn managed(fleet: &Fleet) -> Option<u64> {
    let metrics = fleet.with_agent(MEMBER, |agent| agent.http("/metrics").ok())?;
    let mut lines = metrics.lines();
    lines.find_map(|line| {
        line.strip_prefix("windlass_agent_placements ")?
            .parse()
            .ok()
    })
}

fn copies(fleet: &Fleet) -> String {
    let secrets = "secrets -n fleet-system -l windlass.dev/work-copy";
    fleet.get(MEMBER, secrets, "{.items[*].metadata.name}")
}

pub(super) fn drift_is_repaired(fleet: &Fleet, name: &str, expected: &str) {
    set(fleet, MEMBER, name, "edited");
    eventually("the edit is undone", || value(fleet, name) == expected);
}

pub(super) fn deleted_works_delete_nothing(fleet: &mut Fleet) {
    let before = place(fleet, "unlisted");
    fleet.kill_hub();
    fleet.kubectl("hub", &format!("delete works --all {WORKS}"));
    eventually("the agent has forgotten the placement", || {
        managed(fleet) == Some(0) && copies(fleet).is_empty()
    });
    assert_eq!(uids(fleet, "unlisted"), before);
    fleet.start_hub();
    roll_out(fleet, "unlisted", "1");
    assert_eq!(uids(fleet, "unlisted"), before);
    delete(fleet, "unlisted");
    is_deleted(fleet, "ns unlisted", "unlisted");
}

/// Everything in the namespace comes back with new UIDs.
pub(super) fn deleted_member_namespace_deletes_nothing(fleet: &Fleet) {
    let before = place(fleet, "homeless");
    let work = || {
        fleet.get(
            "hub",
            &format!("work homeless-work {WORKS}"),
            "{.metadata.uid}",
        )
    };
    let old = work();
    fleet.kubectl("hub", "delete ns fleet-member-member-1 --wait=false");
    eventually("the Work is recreated", || {
        ![old.as_str(), ""].contains(&work().as_str())
    });
    roll_out(fleet, "homeless", "1");
    assert_eq!(uids(fleet, "homeless"), before);
    delete(fleet, "homeless");
}

pub(super) fn edited_work_is_not_applied(fleet: &mut Fleet) {
    let before = place(fleet, "edited");
    roll_out(fleet, "edited", "1");
    fleet.kill_hub();
    let empty = r#"--type=merge -p {"spec":{"workload":{"manifests":[]}}}"#;
    fleet.kubectl("hub", &format!("patch work edited-work {WORKS} {empty}"));
    fleet.start_agent(MEMBER);
    drift_is_repaired(fleet, "edited", "1");
    assert_eq!(uids(fleet, "edited"), before);
    fleet.start_hub();
    eventually("the hub has reverted the Work", || {
        let path = "{.spec.workload.manifests[*].kind}";
        fleet
            .get("hub", &format!("work edited-work {WORKS}"), path)
            .contains("ConfigMap")
    });
    delete(fleet, "edited");
}

pub(super) fn lost_rights_delete_nothing_and_drift_is_still_repaired(fleet: &mut Fleet) {
    let before = place(fleet, "denied");
    roll_out(fleet, "denied", "1");
    fleet.kill_hub();
    // Without the first, the hub answers 403; without the second, 401.
    for rights in [
        format!("rolebindings --all {WORKS}"),
        "sa member-1 -n fleet-agents".to_owned(),
    ] {
        fleet.kubectl("hub", &format!("delete {rights}"));
        fleet.start_agent(MEMBER);
        drift_is_repaired(fleet, "denied", "1");
        assert_eq!(uids(fleet, "denied"), before, "{rights}");
    }
    fleet.start_hub();
    fleet.join_pull(MEMBER, &[]);
    roll_out(fleet, "denied", "2");
    assert_eq!(uids(fleet, "denied"), before);
    delete(fleet, "denied");
}

pub(super) fn drift_is_repaired_without_the_hub_even_after_a_restart(fleet: &mut Fleet) {
    place(fleet, "alone");
    roll_out(fleet, "alone", "1");
    fleet.kill_hub();
    fleet.control("stop", "hub");
    drift_is_repaired(fleet, "alone", "1");
    fleet.kill_agent(MEMBER);
    fleet.kubectl(MEMBER, "delete deploy web -n alone");
    fleet.start_agent(MEMBER);
    drift_is_repaired(fleet, "alone", "1");
    eventually("the Deployment is back", || {
        !uid(fleet, "deploy web", "alone").is_empty()
    });
    fleet.control("start", "hub");
    fleet.start_hub();
    roll_out(fleet, "alone", "2");
    delete(fleet, "alone");
    assert_eq!(copies(fleet), "");
}

pub(super) fn copy_does_not_bring_back_a_deleted_applied_work(fleet: &mut Fleet) {
    place(fleet, "dropped");
    place(fleet, "witness");
    roll_out(fleet, "witness", "1");
    fleet.kill_hub();
    fleet.control("stop", "hub");
    fleet.kill_agent(MEMBER);
    fleet.kubectl(MEMBER, "delete appliedwork dropped-work --cascade=orphan");
    fleet.start_agent(MEMBER);
    drift_is_repaired(fleet, "witness", "1");
    drop(fleet.settled(|_| true));
    assert_eq!(
        fleet.get(MEMBER, "appliedwork dropped-work", "{.metadata.name}"),
        ""
    );
    fleet.control("start", "hub");
    fleet.start_hub();
    eventually("the hub's order brings it back", || {
        !fleet
            .get(MEMBER, "appliedwork dropped-work", "{.metadata.name}")
            .is_empty()
    });
    delete(fleet, "dropped");
    delete(fleet, "witness");
}

/// An order to remove may be old, or come from a backup. Only a hub that answers now knows that it still holds.
pub(super) fn removal_waits_for_a_running_hub(fleet: &mut Fleet) {
    let before = place(fleet, "unconfirmed");
    let read = |path| fleet.get("hub", &format!("work unconfirmed-work {WORKS}"), path);
    fleet.kill_agent(MEMBER);
    fleet.kubectl("hub", "delete crp unconfirmed --wait=false");
    eventually("the hub orders the removal", || {
        read("{.metadata.annotations}").contains("Remove")
    });
    fleet.kill_hub();
    fleet.start_agent(MEMBER);
    eventually("the agent asks", || {
        let report = fleet.get(
            "hub",
            &format!("work unconfirmed-work {WORKS}"),
            "{.status.report}",
        );
        report.contains(r#""isOpen":true"#)
    });
    assert_eq!(uids(fleet, "unconfirmed"), before);
    fleet.start_hub();
    is_deleted(fleet, "ns unconfirmed", "unconfirmed");
    fleet.kubectl("hub", "wait --for=delete crp/unconfirmed --timeout=60s");
}

pub(super) fn object_deleted_on_hub_and_member_at_once_stays_deleted(fleet: &Fleet) {
    place(fleet, "twice");
    fleet.kill_agent(MEMBER);
    fleet.kubectl("hub", "delete cm c -n twice");
    fleet.kubectl(MEMBER, "delete cm c -n twice");
    let kinds = |plane, what: &str, path| fleet.get(plane, what, path);
    eventually("the Work lacks it", || {
        let work = format!("work twice-work {WORKS}");
        !kinds("hub", &work, "{.spec.workload.manifests[*].kind}").contains("ConfigMap")
    });
    fleet.start_agent(MEMBER);
    eventually("the AppliedWork lacks it", || {
        !kinds(
            MEMBER,
            "appliedwork twice-work",
            "{.status.appliedResources[*].kind}",
        )
        .contains("ConfigMap")
    });
    assert_eq!(uid(fleet, "cm c", "twice"), "");
    delete(fleet, "twice");
}

/// The agent keeps running during the restore.
pub(super) fn restored_hub_does_not_downgrade_or_delete(fleet: &mut Fleet) {
    place(fleet, "older");
    roll_out(fleet, "older", "1");
    fleet.control("backup", "hub");
    fleet.apply("hub", &config("older", "added"));
    roll_out(fleet, "older", "2");
    let (later, added) = (place(fleet, "later"), uid(fleet, "cm added", "older"));
    assert_ne!(added, "");
    applied(fleet, "older");
    fleet.kill_hub();
    fleet.control("restore", "hub");
    fleet.start_hub();
    reports(fleet, "older", "windlass recover");
    drop(fleet.settled(|_| true));
    assert_eq!(value(fleet, "older"), "2");
    assert_eq!(uid(fleet, "cm added", "older"), added);
    assert_eq!(uids(fleet, "later"), later);

    let hub = fleet.kubeconfig("hub");
    let accept = [
        "recover",
        "older",
        "--accept=hub",
        "--kubeconfig",
        &hub.to_string_lossy(),
    ];
    fleet.windlass(&accept).unwrap();
    eventually("the hub's version is delivered", || {
        value(fleet, "older") == "1"
    });
}

/// ClusterResourcePlacement `twins.x` and ResourcePlacement `twins/x` compete for the name `twins.x-work`.
pub(super) fn colliding_placements_keep_their_objects_when_their_works_swap_names(
    fleet: &mut Fleet,
) {
    let namespaced = format!(
        "{{apiVersion: {GROUP}, kind: ResourcePlacement, metadata: {{name: x, namespace: twins}},
          spec: {{resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: c}}]}}}}"
    );
    let cluster_scoped = placement("twins.x", "twins", "NamespaceOnly", CLUSTER);
    fleet.apply(
        "hub",
        &(namespace("twins") + &config("twins", "c") + &cluster_scoped),
    );
    applied(fleet, "twins.x");
    fleet.apply("hub", &namespaced);
    roll_out(fleet, "twins", "1");
    let state = |fleet: &Fleet| {
        ["ns twins", "cm c"].map(|what| uid(fleet, what, "twins") + &owner(fleet, what, "twins"))
    };
    let before = state(fleet);
    // The hub loses the Works, and gets the first placement back only after the second one.
    fleet.kill_hub();
    fleet.kubectl("hub", &format!("delete works --all {WORKS}"));
    let free = r#"--type=merge -p {"metadata":{"finalizers":null}}"#;
    fleet.kubectl("hub", &format!("patch crp twins.x {free}"));
    fleet.kubectl("hub", "delete crp twins.x");
    fleet.start_hub();
    eventually("the other placement's Work has the name", || {
        let labels = fleet.get(
            "hub",
            &format!("work twins.x-work {WORKS}"),
            "{.metadata.labels}",
        );
        labels.contains("parent-placement-namespace")
    });
    fleet.apply("hub", &cluster_scoped);
    roll_out(fleet, "twins", "2");
    drift_is_repaired(fleet, "twins", "2");
    applied(fleet, "twins.x");
    assert_eq!(state(fleet), before);
    fleet.kubectl("hub", "delete rp x -n twins --timeout=60s");
    is_deleted(fleet, "cm c", "twins");
    delete(fleet, "twins.x");
}
