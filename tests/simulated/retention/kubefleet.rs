//! With KubeFleet's agent, the hub goes by the manifests.

use serde_json::json;
use windlass_tests::agents::Agents;
use windlass_tests::{Fleet, Group, eventually, scenarios};

use super::app::{
    claim, definition, is_ready, running, select, sends_event, shows_left_data, stateful_set, write,
};
use crate::deletions::agent::{Fixture, objects, set_up_as};
use crate::deletions::app::delete;

pub(super) fn tests() -> Group {
    let list = scenarios! { || set_up_as("retention-agent");
        a_dropped_claim_stays_in_its_work_until_its_data_is_disposable,
        a_deselected_cluster_keeps_the_claim_and_its_namespace,
        a_cluster_that_is_behind_keeps_the_namespace_of_the_latest_claim,
        a_deletion_leaves_the_claim_or_all_that_is_protected,
        the_claims_of_a_stateful_set_keep_their_namespace,
        a_deletion_leaves_a_custom_resource_and_its_namespace,
        a_deletion_leaves_a_definition_whose_resources_it_cannot_see,
    };
    list.build()
}

fn place(fleet: &Fleet, app: &str) {
    write(fleet, app, &[claim(app, "data"), running(app, "web")]);
    select(fleet, app, "agent-1");
    is_ready(fleet, app);
}

fn has(fleet: &Fleet, app: &str, names: &str) {
    eventually(&format!("the Works have {names}"), || {
        objects(fleet, app) == names
    });
}

fn has_removed_nothing(agents: &Agents, app: &str) -> bool {
    let work = format!("fleet-member-agent-1/{app}-work");
    !agents.removed().contains(&work)
}

fn a_dropped_claim_stays_in_its_work_until_its_data_is_disposable(Fixture { fleet, .. }: &Fixture) {
    place(fleet, "drop");
    write(fleet, "drop", &[]);
    has(fleet, "drop", "data drop");
    shows_left_data(fleet, "agent-1", "drop", "PersistentVolumeClaim drop/data");
    is_ready(fleet, "drop");
    fleet.kubectl("hub", "annotate crp drop windlass.dev/disposable-data=true");
    shows_left_data(fleet, "agent-1", "drop", "");
    has(fleet, "drop", "drop");
}

/// The hub's records are the same if the cluster has got the claim, and a restore of etcd has undone that.
fn a_cluster_that_is_behind_keeps_the_namespace_of_the_latest_claim(
    Fixture { fleet, .. }: &Fixture,
) {
    write(fleet, "late", &[running("late", "web")]);
    select(fleet, "late", "agent-1");
    is_ready(fleet, "late");
    let index = || fleet.get("hub", "crp late", "{.status.observedResourceIndex}");
    let before = index();
    fleet.kubectl("hub", "annotate crp late windlass.dev/pause=true");
    eventually("it is paused", || {
        fleet
            .get("hub", "crp late", "{.status.conditions}")
            .contains("is paused")
    });
    write(
        fleet,
        "late",
        &[claim("late", "data"), running("late", "web")],
    );
    eventually("the claim has its snapshot", || index() != before);
    select(fleet, "late", "agnt-1");
    fleet.kubectl("hub", "annotate crp late windlass.dev/pause-");
    sends_event(fleet, "ObjectsLeft", "Namespace late");
}

fn a_deselected_cluster_keeps_the_claim_and_its_namespace(Fixture { agents, fleet }: &Fixture) {
    place(fleet, "typo");
    select(fleet, "typo", "agnt-1");
    shows_left_data(fleet, "agent-1", "typo", "PersistentVolumeClaim typo/data");
    has(fleet, "typo", "");
    select(fleet, "typo", "agent-1");
    has(fleet, "typo", "data typo web");
    is_ready(fleet, "typo");
    shows_left_data(fleet, "agent-1", "typo", "");
    assert!(has_removed_nothing(agents, "typo"));
}

fn a_deletion_leaves_the_claim_or_all_that_is_protected(Fixture { fleet, agents }: &Fixture) {
    for (app, protection) in [("pruned", false), ("guarded", true)] {
        place(fleet, app);
        let marks = format!("windlass.dev/deletion-protection={protection}");
        fleet.kubectl("hub", &format!("annotate crp {app} {marks}"));
        delete(fleet, app);
        sends_event(
            fleet,
            "ObjectsLeft",
            &format!("PersistentVolumeClaim {app}/data"),
        );
        assert!(has_removed_nothing(agents, app), "{app}");
        let is_deleted = |what: &str| {
            fleet
                .log()
                .contains(&format!("asked the agent to delete {what}"))
        };
        assert!(
            !is_deleted(&format!("PersistentVolumeClaim {app}/data")),
            "{app}"
        );
        assert_eq!(
            is_deleted(&format!("Deployment {app}/web")),
            !protection,
            "{app}"
        );
    }
}

fn a_deletion_leaves_a_custom_resource_and_its_namespace(Fixture { fleet, .. }: &Fixture) {
    let metadata = json!({"name": "main", "namespace": "custom"});
    let database =
        json!({"apiVersion": "example.com/v1", "kind": "Database", "metadata": metadata});
    write(fleet, "custom", &[database, running("custom", "web")]);
    select(fleet, "custom", "agent-1");
    is_ready(fleet, "custom");
    delete(fleet, "custom");
    sends_event(fleet, "ObjectsLeft", "custom/main");
    sends_event(fleet, "ObjectsLeft", "Namespace custom");
}

fn a_deletion_leaves_a_definition_whose_resources_it_cannot_see(Fixture { fleet, .. }: &Fixture) {
    let kind = definition("unseen", &[("v1", true)]);
    write(fleet, "unseen", &[kind, running("unseen", "operator")]);
    select(fleet, "unseen", "agent-1");
    is_ready(fleet, "unseen");
    delete(fleet, "unseen");
    sends_event(fleet, "ObjectsLeft", "databases.unseen.example.com");
}

fn the_claims_of_a_stateful_set_keep_their_namespace(Fixture { fleet, .. }: &Fixture) {
    write(fleet, "set", &[stateful_set("set")]);
    select(fleet, "set", "agent-1");
    is_ready(fleet, "set");
    delete(fleet, "set");
    sends_event(fleet, "ObjectsLeft", "Namespace set");
    shows_left_data(
        fleet,
        "agent-1",
        "set",
        "PersistentVolumeClaim set/data-db-*",
    );
}
