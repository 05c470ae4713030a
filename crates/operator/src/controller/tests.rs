use prometheus::Registry;
use prometheus::proto::MetricFamily;
use serde_json::json;
use windlass_cluster::gate::Gate;
use windlass_cluster::lease::step::Timing;

use super::*;

/// Whether an operator with this write gate sends an event for a failed reconcile.
async fn tells(gate: Gate) -> bool {
    let registry = Registry::new();
    // This server closes every connection, so each event counts as dropped.
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let server = clock::spawn("server", async move {
        while let Ok(connection) = listener.accept().await {
            drop(connection);
        }
    });
    let client = kube::Client::try_from(kube::Config::new(address.parse().unwrap())).unwrap();
    let writer = Writer::new(client.clone(), FIELD_MANAGER);
    let (events, sender) = Events::start(writer.clone(), "test", "test", &registry).unwrap();
    let metrics = Metrics::new(&registry).unwrap();
    let caches = windlass_cluster::CacheSet::default();
    let world = OperatorCaches::start(&client, &caches, None, &metrics);
    let runtime: Runtime = serde_json::from_value(json!({
        "apiVersion": "workloads.windlass.dev/v1alpha1", "kind": "Runtime",
        "metadata": {"name": "chat", "namespace": "ai", "uid": "u", "resourceVersion": "1"},
        "spec": {"image": {"repository": "chat", "tag": "v1"}, "provider": {"type": "openai", "model": "m"}},
    }))
    .unwrap();
    let key = ObjectKey::of(&runtime);
    world.observe_runtime(runtime);
    let writer = writer.with_gate(gate);
    let controller = Controller::new(world.clone(), writer, events, metrics, Deadline::default());
    assert!(
        controller.reconcile(key).await.is_err(),
        "it is tried again"
    );
    caches.stop();
    drop(controller);
    sender.await.unwrap();
    server.abort();
    let families = registry.gather();
    let dropped = families
        .iter()
        .filter(|family| family.name() == "windlass_events_dropped_total");
    let mut counts = dropped.flat_map(MetricFamily::get_metric);
    counts.any(|one| one.get_counter().get_value() > 0.0)
}

/// The Runtime itself is healthy, and another process takes over.
#[tokio::test]
async fn former_leader_sends_no_failure_event() {
    assert!(tells(Gate::default()).await);
    assert!(!tells(Gate::closed(Timing::default())).await);
}
