//! The operator crashes at any moment, and the next one continues. Nothing is orphaned or done twice.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use kube::api::ListParams;
use prometheus::Registry;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::Case;
use super::bed::{At, Bed, a_client};
use super::thing::controller;

/// The number of objects in the component. It is high enough for a crash to hit the middle of a pass.
const MANY: usize = 150;

pub(super) fn all() -> Vec<Case> {
    cases![
        operator_crashes_orphan_no_objects,
        rejected_object_stays_in_the_inventory_across_a_crash,
    ]
}

/// An operator that can be killed, which aborts its tasks.
struct Mortal(Option<Runtime>);

impl Mortal {
    fn of(bed: &Bed, namespace: &'static str) -> Self {
        let runtime = Runtime::new().unwrap();
        let kubeconfig = bed.kubeconfig.clone();
        runtime.spawn(async move {
            let client = a_client(&kubeconfig, &Registry::new()).await;
            controller(client, namespace)
                .run(std::future::pending())
                .await
        });
        Self(Some(runtime))
    }

    fn kill(mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

impl Drop for Mortal {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

fn thing(namespace: &str) -> At {
    At(
        "parts.example.com/v1",
        "Thing",
        namespace.into(),
        "mortal".into(),
    )
}

/// The number of the component's ConfigMaps, and whether all are in its inventory.
async fn there(bed: &Bed, namespace: &str) -> (usize, bool) {
    let at = At("v1", "ConfigMap", namespace.into(), String::new());
    let ours = ListParams::default().labels("things.parts.example.com/owner-id");
    // Read the inventory after the objects. An object must be in the inventory before it is created.
    let objects = bed.api(&at).list(&ours).await.unwrap().items;
    let inventory = bed.field(&thing(namespace), "/status/inventory").await;
    let inventory = inventory.as_array().cloned().unwrap_or_default();
    let known: HashSet<&str> = inventory
        .iter()
        .filter_map(|item| item["name"].as_str())
        .collect();
    let all_known = objects
        .iter()
        .all(|object| known.contains(object.metadata.name.as_deref().unwrap()));
    (objects.len(), all_known)
}

async fn operator_crashes_orphan_no_objects(bed: &Bed) {
    let namespace = "deaths";
    bed.namespace(namespace).await;
    let spec = |copies: usize| thing(namespace).with(json!({"spec": {"copies": copies}}));
    let (mut alive, mut cut) = (Mortal::of(bed, namespace), 0);
    for (copies, limit) in [(MANY, MANY), (MANY / 3, MANY), (0, MANY / 3)] {
        let from = there(bed, namespace).await.0;
        if copies == 0 {
            bed.delete(&thing(namespace)).await;
        } else {
            bed.put(spec(copies)).await;
        }
        // Kill the operator when it has done part of the work.
        let deadline = Instant::now() + Duration::from_secs(30);
        loop {
            let now = there(bed, namespace).await.0;
            if now != from || Instant::now() > deadline {
                break;
            }
        }
        alive.kill();
        let (left, all_known) = there(bed, namespace).await;
        cut += usize::from(left != copies);
        assert!(
            all_known || left == 0,
            "{left} of {limit} objects, and not all of them are known"
        );
        alive = Mortal::of(bed, namespace);
        if copies == 0 {
            bed.gone(&thing(namespace)).await;
        } else {
            bed.stands_in(&thing(namespace), "Ready/Ready").await;
        }
        assert_eq!(there(bed, namespace).await.0, copies);
    }
    assert!(cut > 0, "no death came in the middle");
}

async fn rejected_object_stays_in_the_inventory_across_a_crash(bed: &Bed) {
    let namespace = "refusals";
    bed.namespace(namespace).await;
    let first = Mortal::of(bed, namespace);
    let at = |name: &str| At("v1", "ConfigMap", namespace.into(), name.into());
    let refused = at("refused").with(json!({"metadata": {"labels": {"a": "not a label"}}}));
    let spec = |second: Value| {
        thing(namespace).with(json!({"spec": {"objects": [at("made").with(json!({})), second]}}))
    };
    bed.put(spec(refused)).await;
    let status = bed.stands_in(&thing(namespace), "Error/Error").await;
    let phases: Vec<&Value> = status["inventory"]
        .as_array()
        .unwrap()
        .iter()
        .map(|item| &item["phase"])
        .collect();
    assert_eq!(phases, ["Ready", "ScheduledForApplication"]);
    first.kill();
    let _second = Mortal::of(bed, namespace);
    bed.put(spec(at("refused").with(json!({})))).await;
    bed.stands_in(&thing(namespace), "Ready/Ready").await;
    bed.delete(&thing(namespace)).await;
    bed.gone(&thing(namespace)).await;
    assert_eq!(there(bed, namespace).await.0, 0);
}
