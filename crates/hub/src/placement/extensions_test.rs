use std::sync::Arc;

use prometheus::Registry;
use serde_json::json;
use windlass_api::extension::Extended;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::{ObjectKey, labels};
use windlass_cluster::CacheSet;

use super::held_test::actor;

/// A binding whose status has nothing but the field.
fn binding(version: u32, replicas: u32) -> Extended<Binding> {
    let mut stored = json!(Binding::default());
    stored["metadata"] = json!({"name": "b", "uid": "u", "resourceVersion": version.to_string(),
        "labels": {labels::PARENT_PLACEMENT: "web"}});
    stored["status"] =
        json!({"observedReplicas": {"divided": [{"key": "k", "replicas": replicas}]}});
    serde_json::from_value(stored).unwrap()
}

#[tokio::test(start_paused = true)]
async fn field_without_a_reason_triggers_a_plan_and_reaches_its_input() {
    let caches = CacheSet::default();
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let server = format!("http://{}", silent.local_addr().unwrap());
    let actor = actor(&server, &Registry::new(), &caches);
    let (world, key) = (&actor.world, ObjectKey::cluster("web"));
    let placement = Arc::new(Placement::new("web", Default::default()));
    let replicas_in = |state: &super::state::PlacementReconcileState| {
        let gates = actor.read_gates(state, None);
        let extension = gates.extensions.of(&state.observed.bindings[0]);
        extension
            .observed_replicas
            .as_ref()
            .map(|it| it.divided[0].replicas)
    };
    world.bindings.observe_extended(binding(1, 10));
    let queue = &world.queues.placements;
    queue.done(&queue.next().await.unwrap());
    assert!(!queue.is_due(&key));
    let mut state = actor.state_from_caches(&placement);

    world.bindings.observe_extended(binding(2, 20));
    assert!(queue.is_due(&key));
    assert_eq!(replicas_in(&state), Some(10), "as old as the state");
    actor.refresh_observed_state(&mut state);
    assert_eq!(replicas_in(&state), Some(20));

    world.bindings.observe(binding(3, 0).released);
    actor.refresh_observed_state(&mut state);
    assert_eq!(replicas_in(&state), Some(20), "after a write of the spec");

    let awaited = binding(3, 30).map(|it| it.status.unwrap());
    world.awaited.set(&state.observed.bindings[0], &awaited);
    actor.refresh_observed_state(&mut state);
    assert_eq!(replicas_in(&state), Some(30), "while the agent is awaited");
    caches.stop();
}
