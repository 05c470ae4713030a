//! Tests the deletion rules on a cluster with an agent. An agent deletes any object that is removed from a Work.

use windlass_tests::agents::{Agents, Behaviour};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use super::app::{GROUP, app, applied, config, delete, namespace, placement, reports};

const CLUSTER: &str = "policy: {placementType: PickFixed, clusterNames: [agent-1]}";

pub(crate) struct Fixture {
    pub agents: Agents,
    pub fleet: Fleet,
}

pub(crate) fn tests() -> Group {
    let list = scenarios! { || set_up_as("deletions-agent");
        renamed_placement_hands_its_objects_to_the_new_work,
        removed_object_stays_until_the_new_version_is_applied,
        only_objects_annotated_keep_outlive_their_placement,
        an_object_that_moves_into_an_envelope_stays_in_its_work,
        policy_typo_fixed_before_the_agent_responds_deletes_nothing,
        a_namespace_stays_for_the_objects_of_another_placement,
    };
    list.build()
}

/// A hub with the cluster `agent-1`.
pub(crate) fn set_up_as(suite: &str) -> Fixture {
    let fleet = fleets::in_virtual_time::joined(suite, &[]);
    let agents = Agents::start(&fleet);
    fleet.apply("hub", "{apiVersion: cluster.kubernetes-fleet.io/v1beta1, kind: MemberCluster, metadata: {name: agent-1},
        spec: {identity: {kind: User, name: agent-1, apiGroup: rbac.authorization.k8s.io}}}");
    eventually("the cluster has joined", || {
        fleet.get(
            "hub",
            "cluster agent-1",
            "{.status.conditions[?(@.type==\"Joined\")].status}",
        ) == "True"
    });
    Fixture { agents, fleet }
}

fn whole(name: &str, namespace: &str) -> String {
    placement(name, namespace, "NamespaceWithResources", CLUSTER)
}

/// The names of the objects in all Works of a placement.
pub(crate) fn objects(fleet: &Fleet, placement: &str) -> String {
    let works =
        format!("works -n fleet-member-agent-1 -l kubernetes-fleet.io/parent-CRP={placement}");
    let names = fleet.get(
        "hub",
        &works,
        "{.items[*].spec.workload.manifests[*].metadata.name}",
    );
    let mut names: Vec<&str> = names.split_whitespace().collect();
    names.sort_unstable();
    names.join(" ")
}

fn was_removed(agents: &Agents, placement: &str) -> bool {
    agents
        .removed()
        .contains(&format!("fleet-member-agent-1/{placement}-work"))
}

fn renamed_placement_hands_its_objects_to_the_new_work(Fixture { agents, fleet }: &Fixture) {
    fleet.apply("hub", &(app("old") + &whole("old", "old")));
    applied(fleet, "old");
    fleet.apply("hub", &whole("new", "old"));
    eventually("the new Work lacks the shared Namespace", || {
        objects(fleet, "new") == "c data web"
    });
    delete(fleet, "old");
    assert!(!was_removed(agents, "old"));
    eventually("the new Work gets the Namespace", || {
        objects(fleet, "new") == "c data old web"
    });
    fleet.kubectl("hub", "annotate crp new windlass.dev/disposable-data=true");
    delete(fleet, "new");
    assert!(was_removed(agents, "new"));
}

fn removed_object_stays_until_the_new_version_is_applied(Fixture { agents, fleet }: &Fixture) {
    fleet.apply("hub", &(app("late") + &whole("late", "late")));
    applied(fleet, "late");
    agents.behave("agent-1", Behaviour::Fails);
    fleet.apply("hub", &config("late", "x"));
    reports(fleet, "late", "not applied");
    fleet.kubectl("hub", "delete cm c -n late");
    fleet.apply("hub", &config("late", "z"));
    eventually("the new version is sent", || {
        objects(fleet, "late") == "c data late web x z"
    });
    agents.behave("agent-1", Behaviour::Good);
    eventually("the old object is dropped", || {
        objects(fleet, "late") == "data late web x z"
    });
}

fn only_objects_annotated_keep_outlive_their_placement(Fixture { agents, fleet }: &Fixture) {
    let kept = app("kept").replace(
        "name: data,",
        "name: data, annotations: {windlass.dev/keep: 'true'},",
    );
    fleet.apply("hub", &(kept + &whole("kept", "kept")));
    applied(fleet, "kept");
    agents.behave("agent-1", Behaviour::Silent);
    fleet.kubectl("hub", "delete crp kept --wait=false");
    eventually("the Work shrinks to the claim and its Namespace", || {
        objects(fleet, "kept") == "data kept"
    });
    agents.behave("agent-1", Behaviour::Good);
    eventually("the placement is gone", || {
        fleet.get("hub", "crp kept", "{.metadata.name}").is_empty()
    });
    // The PVC still belongs to the AppliedWork of this name, although no Work contains it any more.
    fleet.kubectl("hub", "delete pvc data -n kept --timeout=60s");
    fleet.apply("hub", &whole("kept", "kept"));
    applied(fleet, "kept");
    delete(fleet, "kept");
    assert!(!was_removed(agents, "kept"));
}

fn an_object_that_moves_into_an_envelope_stays_in_its_work(Fixture { fleet, .. }: &Fixture) {
    let envelope = |name: &str, value: &str| {
        format!(
            "---\n{{apiVersion: {GROUP}, kind: ResourceEnvelope, metadata: {{name: {name}, namespace: moves}}, data: {{k:
              {{apiVersion: v1, kind: ConfigMap, metadata: {{name: c, namespace: moves}}, data: {{v: {value}}}}}}}}}\n"
        )
    };
    fleet.apply(
        "hub",
        &[
            namespace("moves"),
            envelope("one", "a"),
            whole("moves", "moves"),
        ]
        .concat(),
    );
    let values = || {
        let work = "works -n fleet-member-agent-1 -l kubernetes-fleet.io/envelope-name=one";
        fleet.get("hub", work, "{.items[*].spec.workload.manifests[*].data.v}")
    };
    eventually("the envelope is placed", || values() == "a");
    fleet.apply("hub", &envelope("two", "b"));
    eventually("both envelopes have it", || {
        objects(fleet, "moves") == "c c moves"
    });
    fleet.kubectl("hub", "delete resourceenvelope one -n moves");
    eventually("the first Work has the new version", || {
        values() == "b" && objects(fleet, "moves") == "c moves"
    });
}

fn policy_typo_fixed_before_the_agent_responds_deletes_nothing(
    Fixture { agents, fleet }: &Fixture,
) {
    let right = whole("typo", "typo");
    fleet.apply("hub", &(app("typo") + &right));
    applied(fleet, "typo");
    agents.behave("agent-1", Behaviour::Silent);
    fleet.apply("hub", &right.replace("agent-1", "agnet-1"));
    fleet.confirm_empty_policy("typo");
    reports(fleet, "typo", "removing");
    fleet.apply("hub", &right);
    eventually("the Work has everything again", || {
        objects(fleet, "typo") == "c data typo web"
    });
    agents.behave("agent-1", Behaviour::Good);
    applied(fleet, "typo");
    assert!(!was_removed(agents, "typo"));
}

fn a_namespace_stays_for_the_objects_of_another_placement(Fixture { agents, fleet }: &Fixture) {
    let inside = format!(
        "---\n{{apiVersion: {GROUP}, kind: ResourcePlacement, metadata: {{name: data, namespace: home}},
          spec: {{resourceSelectors: [{{group: '', version: v1, kind: PersistentVolumeClaim}}], {CLUSTER}}}}}\n"
    );
    fleet.apply(
        "hub",
        &[
            app("home"),
            placement("home", "home", "NamespaceOnly", CLUSTER),
            inside,
        ]
        .concat(),
    );
    eventually("both are placed", || {
        objects(fleet, "home") == "home" && objects(fleet, "data") == "data"
    });
    delete(fleet, "home");
    assert!(!was_removed(agents, "home"));
    assert_eq!(objects(fleet, "data"), "data");
}
