//! An idle controller writes nothing, and no Secret's value leaks.

use std::time::{Duration, Instant};

use prometheus::Registry;
use prometheus::proto::MetricFamily;
use serde_json::{Value, json};

use super::bed::{At, Bed, WORK, a_client, thing};
use super::log;
use super::thing::{asked, controller, reconciles};

/// A controller is at rest if it writes nothing during this many reconciles of the Thing `varied`.
const QUIET: usize = 14;

/// The write counters. They exclude events, which follow other writes with a delay.
fn writes(registry: &Registry) -> Vec<String> {
    let families = registry.gather();
    let requests = families
        .iter()
        .filter(|family| family.name() == "windlass_api_requests_total");
    let mut all: Vec<String> = requests
        .flat_map(MetricFamily::get_metric)
        .filter_map(|metric| {
            let label = |name: &str| {
                let label = metric.get_label().iter().find(|label| label.name() == name);
                label
                    .map(|label| label.value().to_owned())
                    .unwrap_or_default()
            };
            let (verb, resource) = (label("verb"), label("resource"));
            let counts = !["get", "list", "watch"].contains(&&*verb) && resource != "events";
            counts.then(|| {
                format!(
                    "{verb} {resource} {}: {}",
                    label("code"),
                    metric.get_counter().get_value()
                )
            })
        })
        .collect();
    all.sort();
    all
}

async fn settled(registry: &Registry) -> Vec<String> {
    let (mut seen, mut since) = (writes(registry), reconciles("varied"));
    let deadline = Instant::now() + Duration::from_secs(60);
    while reconciles("varied") < since + QUIET {
        assert!(
            Instant::now() < deadline,
            "it goes on writing: {:#?}",
            writes(registry)
        );
        tokio::time::sleep(Duration::from_millis(100)).await;
        let now = writes(registry);
        if now != seen {
            (seen, since) = (now, reconciles("varied"));
        }
    }
    seen
}

/// Objects that the API server changes when it stores them.
fn varied() -> Vec<Value> {
    let at = |version, kind| At(version, kind, WORK.into(), "varied".into());
    let labels = json!({"app": "varied"});
    vec![
        at("v1", "Secret").with(json!({"stringData": {"a": "s3cr3t-varied"}})),
        at("v1", "ServiceAccount").with(json!({})),
        at("v1", "Service").with(json!({"spec": {"selector": labels, "ports": [{"port": 80, "targetPort": "web"}]}})),
        at("apps/v1", "Deployment").with(json!({"spec": {"replicas": 2, "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "a", "image": "nginx",
                "resources": {"requests": {"cpu": "0.5", "memory": "1024Ki"}}}]}}}})),
        at("networking.k8s.io/v1", "NetworkPolicy").with(json!({"spec": {"podSelector": {}, "ingress": []}})),
        at("policy/v1", "PodDisruptionBudget").with(json!({"spec": {"maxUnavailable": "50%", "selector": {"matchLabels": labels}}})),
    ]
}

pub(super) async fn idle_controller_writes_nothing(bed: &Bed) {
    bed.thing(
        "varied",
        json!({"objects": varied(), "requeueMs": 300, "timeoutMs": 60_000}),
    )
    .await;
    bed.ready("varied").await;
    // Delete the Thing whose object is rejected, because each retry is a write.
    bed.delete(&thing("quoted")).await;
    bed.gone(&thing("quoted")).await;
    let before = settled(&bed.registry).await;
    let looks = asked("varied").len();
    bed.until("varied is looked at", || async {
        asked("varied").len() > looks + 8
    })
    .await;
    assert_eq!(writes(&bed.registry), before);
}

pub(super) async fn controller_restart_writes_nothing(bed: &Bed) {
    bed.stop().await;
    let before = bed.list("parts.example.com/v1", "Thing").await.unwrap();
    let registry = Registry::new();
    let client = a_client(&bed.kubeconfig, &registry).await;
    let (looks, of_first) = (asked("varied").len(), asked("first").len());
    tokio::spawn(controller(client, WORK).run(std::future::pending()));
    bed.until("the second one has looked", || async {
        asked("varied").len() > looks + 5 && asked("first").len() > of_first
    })
    .await;
    let writes = settled(&registry).await;
    let after = bed.list("parts.example.com/v1", "Thing").await.unwrap();
    let changed: Vec<_> = after.iter().filter(|one| !before.contains(one)).collect();
    let was: Vec<_> = before.iter().filter(|one| !after.contains(one)).collect();
    assert_eq!(writes, Vec::<String>::new(), "{was:#?} became {changed:#?}");
}

pub(super) async fn secret_values_never_appear_in_logs_statuses_or_events(bed: &Bed) {
    let log = log::text();
    assert!(
        log.contains("waits") && !log.contains("s3cr3t"),
        "in the log"
    );
    for (version, kind) in [
        ("parts.example.com/v1", "Thing"),
        ("events.k8s.io/v1", "Event"),
        ("v1", "ConfigMap"),
        ("v1", "Secret"),
    ] {
        let all = bed.list(version, kind).await.unwrap();
        assert!(!all.is_empty(), "{kind}");
        for mut object in all {
            if kind == "Thing" {
                // Skip the spec, because one Thing has the secret value there.
                object["spec"] = Value::Null;
                object["metadata"]["annotations"] = Value::Null;
            }
            object["metadata"]["managedFields"] = Value::Null;
            assert!(
                !object.to_string().contains("s3cr3t"),
                "{kind} {}",
                object["metadata"]["name"]
            );
        }
    }
}
