//! `migrate` installs and removes our agent.

use windlass_api::registry::keys::DELIVERY;
use windlass_tests::eventually;

use super::leaving::agent_objects;
use super::{
    ACCOUNT, MEMBER, app_state, assert_has, exists, install, is_accepted, roll_out, run,
    save_credentials, set_up,
};
use crate::retention::app::shows_left_data;

const GUARD: &str = "validatingadmissionpolicy windlass-appliedworks";

pub(super) fn migrations_in_both_directions_keep_every_object() {
    let fleet = set_up("pull-modes", 1);
    run(&fleet, "join member-1", MEMBER).unwrap();
    roll_out(&fleet, MEMBER, "start");
    let state = || {
        let works = fleet.get(MEMBER, "appliedworks", "{.items[*].metadata.uid}");
        (app_state(&fleet), works)
    };
    let before = state();
    for round in ["first", "second"] {
        assert_has(
            &install(&fleet, "migrate member-1 --to pull"),
            &["is in pull mode"],
        );
        eventually("the hub's account is gone", || {
            !exists(&fleet, MEMBER, "clusterrole windlass-hub")
        });
        roll_out(&fleet, MEMBER, &format!("{round}-pull"));
        assert_eq!(state(), before);
        assert!(exists(&fleet, MEMBER, GUARD));

        let token = save_credentials(&fleet, MEMBER, round);
        let said = run(&fleet, "migrate member-1 --to push --timeout 50", MEMBER).unwrap();
        assert_has(&said, &["the agent is uninstalled", "is in push mode"]);
        fleet.kill_agent(MEMBER);
        eventually("the token is rejected", || !is_accepted(&fleet, token));
        assert_eq!(agent_objects(&fleet), "");
        roll_out(&fleet, MEMBER, &format!("{round}-push"));
        assert_eq!(state(), before);
        assert!(exists(&fleet, MEMBER, GUARD));
    }
}

pub(super) fn hub_keeps_its_rights_until_the_printed_agent_has_reported() {
    let mut fleet = set_up("pull-modes-print", 1);
    run(&fleet, "join member-1", MEMBER).unwrap();
    roll_out(&fleet, MEMBER, "start");
    let before = app_state(&fleet);
    let manifests = run(&fleet, "migrate member-1 --to pull --print", "").unwrap();
    roll_out(&fleet, MEMBER, "waiting");
    fleet.apply(MEMBER, &manifests);

    // This agent joins, but the member rejects its requests for AppliedWorks.
    fleet.kubectl(MEMBER, "delete clusterrolebinding windlass-agent");
    fleet.start_agent(MEMBER);
    let migrating = "{.status.conditions[?(@.type==\"Migrating\")].message}";
    let work = "work app-work -n fleet-member-member-1";
    eventually("the hub waits for a report", || {
        exists(&fleet, "hub", work)
            && fleet
                .get("hub", "cluster member-1", migrating)
                .contains("to report on 1 placement")
    });
    drop(fleet.settled(|line| !line.contains("memberclusters")));
    assert!(exists(&fleet, MEMBER, "clusterrole windlass-hub"));
    fleet.apply(MEMBER, &manifests);
    fleet.start_agent(MEMBER);
    eventually("the migration has ended", || {
        fleet.get("hub", "cluster member-1", migrating).is_empty()
    });
    roll_out(&fleet, MEMBER, "pull");

    // The command is interrupted, and the hub finishes the change alone.
    fleet.kill_hub();
    run(&fleet, "migrate member-1 --to push --timeout 1", MEMBER).unwrap_err();
    fleet.start_hub();
    eventually("the hub has finished", || {
        !fleet
            .get("hub", "cluster member-1", "{.metadata.annotations}")
            .contains("migrate-to")
    });
    assert!(!exists(&fleet, "hub", ACCOUNT));
    let said = run(&fleet, "migrate member-1 --to push", MEMBER).unwrap();
    assert_has(&said, &["already in push mode", "the agent is uninstalled"]);
    roll_out(&fleet, MEMBER, "push");
    assert_eq!(app_state(&fleet), before);
}

/// If the migration were reversed, the agent would bring the app back from its Work.
pub(super) fn placement_deleted_during_a_migration_leaves_no_work() {
    let fleet = set_up("pull-modes-deleted", 1);
    install(&fleet, "join member-1 --pull");
    roll_out(&fleet, MEMBER, "start");
    // The migration does not end, because the agent never leaves.
    fleet.kill_agent(MEMBER);
    run(&fleet, "migrate member-1 --to push --timeout 1", MEMBER).unwrap_err();
    fleet.kubectl("hub", &format!("annotate cluster member-1 {DELIVERY}=push"));
    let works = || fleet.get("hub", "works -n fleet-member-member-1", "{.items[*].kind}");
    assert_ne!(works(), "");
    fleet.kubectl("hub", "delete crp app --timeout=60s");
    assert_eq!(works(), "");
    assert!(exists(&fleet, "hub", ACCOUNT), "the migration has ended");
}

pub(super) fn left_data_stays_and_is_shown_across_migrations() {
    let fleet = set_up("pull-modes-retained", 1);
    install(&fleet, "join member-1 --pull");
    let claim = "pvc data -n app";
    fleet.apply(
        "hub",
        "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: app},
          spec: {accessModes: [ReadWriteOnce], storageClassName: a, resources: {requests: {storage: 1Gi}}}}",
    );
    eventually("the claim is placed", || exists(&fleet, MEMBER, claim));
    let bound = r#"--subresource status --type merge -p {"status":{"phase":"Bound"}}"#;
    fleet.kubectl(MEMBER, &format!("patch {claim} {bound}"));
    let nowhere = r#"{"spec":{"policy":{"affinity":{"clusterAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":
        {"clusterSelectorTerms":[{"labelSelector":{"matchLabels":{"no":"cluster"}}}]}}}}}}"#;
    let nowhere: String = nowhere.split_whitespace().collect();
    fleet.kubectl("hub", &format!("patch crp app --type merge -p {nowhere}"));
    fleet.confirm_empty_policy("app");
    let is_shown = || shows_left_data(&fleet, MEMBER, "app", "PersistentVolumeClaim app/data");
    is_shown();
    let state = || {
        fleet.get(
            MEMBER,
            claim,
            "{.metadata.uid} {.metadata.deletionTimestamp}",
        )
    };
    let before = state();

    run(&fleet, "migrate member-1 --to push --timeout 50", MEMBER).unwrap();
    fleet.kill_agent(MEMBER);
    assert_eq!(state(), before);
    install(&fleet, "migrate member-1 --to pull");
    assert_eq!(state(), before);
    is_shown();
}
