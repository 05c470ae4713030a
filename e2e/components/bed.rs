//! The fixture: a cluster with the suite's CRDs, a controller, and helpers that act as a user.

use std::collections::HashMap;
use std::future::Future;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures::StreamExt;
use kube::api::{
    ApiResource, DeleteParams, DynamicObject, Patch, PatchParams, WatchEvent, WatchParams,
};
use kube::config::Kubeconfig;
use kube::core::GroupVersionKind;
use kube::{Api, Client};
use prometheus::Registry;
use serde_json::{Value, json};
use tokio::sync::Notify;
use windlass_cluster::{ConnectOptions, Discovery, RequestCounter, clock, connect};
use windlass_component::ControllerError;

use super::thing::{RECONCILER, controller, reconciles};

/// The namespace of the cases.
pub(super) const WORK: &str = "work";
/// The timeout of every wait.
const LIMIT: Duration = Duration::from_secs(45);

/// A CRD that accepts any spec and status.
pub(super) fn crd(group: &str, plural: &str, kind: &str) -> Value {
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.{group}")},
        "spec": {"group": group, "scope": "Namespaced",
            "names": {"plural": plural, "singular": kind.to_lowercase(), "kind": kind},
            "versions": [{"name": "v1", "served": true, "storage": true, "subresources": {"status": {}},
                "schema": {"openAPIV3Schema": {"type": "object",
                    "properties": {
                        "spec": {"type": "object", "x-kubernetes-preserve-unknown-fields": true},
                        "status": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}}}]}})
}

/// Identifies an object by API version, kind, namespace and name.
#[derive(Clone, Debug)]
pub(super) struct At(pub &'static str, pub &'static str, pub String, pub String);

pub(super) fn config_map(name: &str) -> At {
    At("v1", "ConfigMap", WORK.into(), name.into())
}
pub(super) fn thing(name: &str) -> At {
    At("parts.example.com/v1", "Thing", WORK.into(), name.into())
}
/// An object without a controller. The tests set its readiness in its status.
pub(super) fn part(name: &str) -> At {
    At("parts.example.com/v1", "Part", WORK.into(), name.into())
}

impl At {
    /// The object's manifest, merged with `more`.
    pub(super) fn with(&self, more: Value) -> Value {
        let mut object =
            json!({"apiVersion": self.0, "kind": self.1, "metadata": {"name": self.3}});
        if !self.2.is_empty() {
            object["metadata"]["namespace"] = json!(self.2);
        }
        merge(&mut object, more);
        object
    }
    /// Like [`Self::with`], and adds annotations with the reconciler's prefix.
    pub(super) fn treated(&self, annotations: &[(&str, &str)], more: Value) -> Value {
        let mut object = self.with(more);
        for (name, value) in annotations {
            object["metadata"]["annotations"][format!("{RECONCILER}/{name}")] = json!(value);
        }
        object
    }
    fn resource(&self) -> ApiResource {
        let (group, version) = self.0.split_once('/').unwrap_or(("", self.0));
        ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, self.1))
    }
}

fn merge(into: &mut Value, more: Value) {
    match (into, more) {
        (Value::Object(into), Value::Object(more)) => {
            for (key, value) in more {
                merge(into.entry(key).or_insert(Value::Null), value);
            }
        }
        (into, more) => *into = more,
    }
}

pub(super) struct Bed {
    pub client: Client,
    pub registry: Registry,
    pub kubeconfig: Kubeconfig,
    histories: Arc<Mutex<HashMap<String, Vec<String>>>>,
    operator: tokio::task::JoinHandle<Result<(), ControllerError>>,
    end: Arc<Notify>,
}

impl Bed {
    pub(super) async fn new(kubeconfig: &Path) -> Self {
        clock::install_crypto();
        let kubeconfig = Kubeconfig::read_from(kubeconfig).unwrap();
        let registry = Registry::new();
        let (client, ours) = (
            a_client(&kubeconfig, &Registry::new()).await,
            a_client(&kubeconfig, &registry).await,
        );
        let (start, begun) = tokio::sync::oneshot::channel::<()>();
        let end = Arc::new(Notify::new());
        let ended = Arc::clone(&end);
        let operator = tokio::spawn(async move {
            drop(begun.await);
            controller(ours, WORK)
                .run(async move { ended.notified().await })
                .await
        });
        let bed = Self {
            client,
            registry,
            kubeconfig,
            histories: Arc::default(),
            operator,
            end,
        };
        for (plural, kind) in [("things", "Thing"), ("parts", "Part")] {
            bed.put(crd("parts.example.com", plural, kind)).await;
        }
        bed.namespace(WORK).await;
        bed.until("the kinds are served", || async {
            bed.try_put(part("first").with(json!({}))).await.is_ok()
                && bed.list("parts.example.com/v1", "Thing").await.is_some()
        })
        .await;
        bed.record();
        drop(start);
        bed
    }

    /// Stops the controller.
    pub(super) async fn stop(&self) {
        self.end.notify_one();
        self.until("the operator has ended", || async {
            self.operator.is_finished()
        })
        .await;
    }

    pub(super) async fn namespace(&self, name: &str) {
        let at = At("v1", "Namespace", String::new(), name.into());
        self.put(at.with(json!({}))).await;
    }

    pub(super) fn api(&self, at: &At) -> Api<DynamicObject> {
        match at.2.as_str() {
            "" => Api::all_with(self.client.clone(), &at.resource()),
            namespace => Api::namespaced_with(self.client.clone(), namespace, &at.resource()),
        }
    }

    /// Writes an object as a user does.
    pub(super) async fn put(&self, object: Value) {
        self.try_put(object).await.unwrap();
    }

    pub(super) async fn try_put(&self, object: Value) -> Result<(), kube::Error> {
        let object: DynamicObject = serde_json::from_value(object).unwrap();
        let types = object.types.clone().unwrap();
        let gvk = GroupVersionKind::try_from(&types).unwrap();
        let resource = ApiResource::from_gvk(&gvk);
        let api: Api<DynamicObject> = match &object.metadata.namespace {
            Some(namespace) => Api::namespaced_with(self.client.clone(), namespace, &resource),
            None => Api::all_with(self.client.clone(), &resource),
        };
        let name = object.metadata.name.clone().unwrap();
        let how = PatchParams::apply("a-user").force();
        api.patch(&name, &how, &Patch::Apply(&object)).await?;
        Ok(())
    }

    /// Changes an object as `kubectl patch --type=merge` does.
    pub(super) async fn patch(&self, at: &At, patch: Value) {
        let how = PatchParams {
            field_manager: Some("kubectl-patch".to_owned()),
            ..PatchParams::default()
        };
        self.api(at)
            .patch(&at.3, &how, &Patch::Merge(patch))
            .await
            .unwrap();
    }

    pub(super) async fn status(&self, at: &At, status: Value) {
        let patch = Patch::Merge(json!({"status": status}));
        let how = PatchParams::default();
        self.api(at)
            .patch_status(&at.3, &how, &patch)
            .await
            .unwrap();
    }

    /// Sets a Part's Ready condition.
    pub(super) async fn part_is(&self, name: &str, ready: bool) {
        let status = if ready { "True" } else { "False" };
        let condition = json!({"type": "Ready", "status": status, "reason": "Said", "message": "not yet",
            "lastTransitionTime": "2026-01-01T00:00:00Z"});
        self.status(&part(name), json!({"conditions": [condition]}))
            .await;
    }

    /// Creates an unowned Part that is not ready. A Part without a status would count as ready.
    pub(super) async fn unready_part(&self, name: &str) {
        self.put(part(name).with(json!({}))).await;
        self.part_is(name, false).await;
    }

    pub(super) async fn delete(&self, at: &At) {
        self.api(at)
            .delete(&at.3, &DeleteParams::default())
            .await
            .unwrap();
    }

    pub(super) async fn get(&self, at: &At) -> Option<Value> {
        let found = self.api(at).get_opt(&at.3).await.unwrap();
        found.map(|found| serde_json::to_value(found).unwrap())
    }

    /// A field of an object, or null.
    pub(super) async fn field(&self, at: &At, pointer: &str) -> Value {
        let object = self.get(at).await.unwrap_or_default();
        object.pointer(pointer).cloned().unwrap_or_default()
    }

    pub(super) async fn list(
        &self,
        version: &'static str,
        kind: &'static str,
    ) -> Option<Vec<Value>> {
        let at = At(version, kind, String::new(), String::new());
        let list = self.api(&at).list(&kube::api::ListParams::default()).await;
        let items = list.ok()?.items.into_iter();
        Some(
            items
                .map(|item| serde_json::to_value(item).unwrap())
                .collect(),
        )
    }

    pub(super) async fn until<F: Future<Output = bool>>(
        &self,
        what: &str,
        mut holds: impl FnMut() -> F,
    ) {
        let deadline = Instant::now() + LIMIT;
        while !holds().await {
            let name = what
                .split(' ')
                .find(|word| !self.history(word).is_empty())
                .unwrap_or_default();
            assert!(
                Instant::now() < deadline,
                "not within {LIMIT:?}: {what}\n{:?}",
                self.history(name)
            );
            pause(deadline).await;
        }
    }

    /// Waits until a field of an object has this value.
    pub(super) async fn field_is(&self, at: &At, pointer: &str, expected: Value) {
        let what = format!("{} {} {pointer} is {expected}", at.1, at.3);
        self.until(&what, || async {
            self.field(at, pointer).await == expected
        })
        .await;
    }

    pub(super) async fn gone(&self, at: &At) {
        let what = format!("{} {} is gone", at.1, at.3);
        self.until(&what, || async { self.get(at).await.is_none() })
            .await;
    }

    /// Waits until discovery lists a kind. The server may serve the kind some time earlier.
    pub(super) async fn listed(&self, group: &str, kind: &str) {
        let discovery = Discovery::new(self.client.clone());
        self.until(&format!("{kind} of {group} is listed"), || async {
            discovery.invalidate();
            let all = discovery.preferred().await.unwrap();
            let mut all = all.iter().map(|known| &known.resource);
            all.any(|resource| resource.group == group && resource.kind == kind)
        })
        .await;
    }

    pub(super) async fn there(&self, at: &At) -> Value {
        let what = format!("{} {} is there", at.1, at.3);
        self.until(&what, || async { self.get(at).await.is_some() })
            .await;
        self.get(at).await.unwrap()
    }

    /// Creates or updates a Thing.
    pub(super) async fn thing(&self, name: &str, spec: Value) {
        self.put(thing(name).with(json!({"spec": spec}))).await;
    }

    /// Waits until a Thing's current generation has this `State/Reason`, and returns its status.
    pub(super) async fn stands(&self, name: &str, expected: &str) -> Value {
        self.stands_in(&thing(name), expected).await
    }

    pub(super) async fn stands_in(&self, at: &At, expected: &str) -> Value {
        let what = format!("{} is {expected}", at.3);
        let mut status = Value::Null;
        let deadline = Instant::now() + LIMIT;
        loop {
            let object = self.get(at).await.unwrap_or_default();
            let is_about = object.pointer("/status/observedGeneration")
                == object.pointer("/metadata/generation");
            if is_about && stand(&object) == expected {
                return object["status"].clone();
            }
            if object.get("status").is_some() {
                status = object["status"].clone();
            }
            assert!(
                Instant::now() < deadline,
                "not within {LIMIT:?}: {what}\n{:?}\n{status:#}",
                self.history(&at.3)
            );
            pause(deadline).await;
        }
    }

    /// Waits until a Thing is ready, and returns its status.
    pub(super) async fn ready(&self, name: &str) -> Value {
        self.stands(name, "Ready/Ready").await
    }

    /// Waits until a Thing has been reconciled this many more times.
    pub(super) async fn reconciled_again(&self, name: &str, times: usize) {
        let goal = reconciles(name) + times;
        let what = format!("{name} is reconciled {times} more times");
        self.until(&what, || async { reconciles(name) >= goal })
            .await;
    }

    /// The `State/Reason` values that a Thing has had, in order.
    pub(super) fn history(&self, name: &str) -> Vec<String> {
        let all = self.histories.lock().unwrap();
        all.get(name).cloned().unwrap_or_default()
    }

    /// Waits until a Thing has exactly this history.
    pub(super) async fn went(&self, name: &str, expected: &[&str]) {
        self.until(&format!("{name} has gone {expected:?}"), || async {
            self.history(name) == expected
        })
        .await;
    }

    /// Watches all Things, and records their histories.
    fn record(&self) {
        let (client, histories) = (self.client.clone(), Arc::clone(&self.histories));
        let api = Api::<DynamicObject>::namespaced_with(client, WORK, &thing("").resource());
        tokio::spawn(async move {
            let mut version = "0".to_owned();
            loop {
                let Ok(stream) = api.watch(&WatchParams::default(), &version).await else {
                    continue;
                };
                let mut stream = stream.boxed();
                while let Some(Ok(event)) = stream.next().await {
                    if let WatchEvent::Added(object) | WatchEvent::Modified(object) = event {
                        let object = serde_json::to_value(object).unwrap();
                        version = object["metadata"]["resourceVersion"]
                            .as_str()
                            .unwrap()
                            .to_owned();
                        let name = object["metadata"]["name"].as_str().unwrap().to_owned();
                        let stand = stand(&object);
                        let mut all = histories.lock().unwrap();
                        let history = all.entry(name).or_default();
                        if stand != "/" && history.last() != Some(&stand) {
                            history.push(stand);
                        }
                    }
                }
            }
        });
    }

    /// The events about a Thing.
    pub(super) async fn events(&self, name: &str) -> Vec<Value> {
        let all = self
            .list("events.k8s.io/v1", "Event")
            .await
            .unwrap_or_default();
        let about = |event: &Value| {
            event["regarding"]["name"] == name && event["regarding"]["kind"] == "Thing"
        };
        all.into_iter().filter(about).collect()
    }
}

/// The pause between polls grows with the wait. Dozens of cases wait at once, and on a busy machine, their
/// requests would otherwise leave little time for the controller's.
async fn pause(deadline: Instant) {
    let waited = LIMIT.saturating_sub(deadline.saturating_duration_since(Instant::now()));
    let pause = (waited / 4).clamp(Duration::from_millis(50), Duration::from_secs(1));
    tokio::time::sleep(pause).await;
}

pub(super) async fn a_client(kubeconfig: &Kubeconfig, registry: &Registry) -> Client {
    let requests = RequestCounter::new(registry).unwrap();
    connect(kubeconfig, &ConnectOptions::new("cluster"), &requests)
        .await
        .unwrap()
}

fn stand(object: &Value) -> String {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let status = object.get("status").cloned().unwrap_or_default();
    format!(
        "{}/{}",
        text(&status["state"]),
        text(&condition(&status, "Ready")["reason"])
    )
}

/// A condition of a status, or null.
pub(super) fn condition(status: &Value, type_: &str) -> Value {
    let all = status["conditions"].as_array().cloned().unwrap_or_default();
    all.into_iter()
        .find(|condition| condition["type"] == type_)
        .unwrap_or_default()
}

/// The message of the Ready condition.
pub(super) fn message(status: &Value) -> String {
    condition(status, "Ready")["message"]
        .as_str()
        .unwrap_or_default()
        .to_owned()
}
