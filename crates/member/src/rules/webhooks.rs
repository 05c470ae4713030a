//! Webhooks that fail open until their Pods run, so that a new configuration blocks nothing. Pure.
//!
//! This applies to a webhook that fails closed, and whose Service and workload are in the same version
//! ([`WebhookBackend`]). The first matching row applies:
//!
//! | on the cluster | the webhook |
//! |---|---|
//! | its Service has a ready endpoint | has its own policy |
//! | the configuration does not exist | fails open |
//! | no webhook of the configuration fails open for this reason | has its own policy |
//! | a webhook of that name or with that Service fails closed | has its own policy |
//! | otherwise | fails open |
//!
//! The annotation `windlass.dev/failing-open` on the cluster's object is the only state. The open form is a manifest
//! with its own digest, so it is no drift, and the real policy arrives like a new version.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::core::DynamicObject;
use serde_json::{Value, json};
use windlass_api::gitops::LASTING_HINT;
use windlass_api::registry::keys;
use windlass_api::registry::keys::FAIL_OPEN;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_scheduler::selector::has_labels;
use windlass_status::digest::Digest;
use windlass_status::health::is_custom;

use crate::rules::admission::{has_webhooks, webhooks};
use crate::rules::marks::annotation;

const POLICY: &str = "failurePolicy";

/// A Service of a version, and the workloads of that version whose Pods it selects.
#[derive(Clone, Debug)]
pub(crate) struct WebhookBackend {
    pub service: ManifestId,
    pub selector: BTreeMap<String, String>,
    pub workloads: Vec<ManifestId>,
    is_scaled_to_zero: bool,
}

impl WebhookBackend {
    fn of(webhook: &Value, version: &[Arc<Manifest>]) -> Option<Self> {
        let wanted = &webhook["clientConfig"]["service"];
        let namespace = wanted["namespace"].as_str()?;
        let all = version.iter();
        let neighbours = all.filter(|it| it.id.namespace.as_deref() == Some(namespace));
        let service = neighbours.clone().find(|it| {
            it.id.group.is_empty() && it.id.kind == "Service" && wanted["name"] == it.id.name
        })?;
        let selector = service.object["spec"]["selector"].clone();
        let selector: BTreeMap<String, String> = serde_json::from_value(selector).ok()?;
        if selector.is_empty() || service.object["spec"]["type"] == "ExternalName" {
            return None;
        }
        let workloads: Vec<_> = neighbours
            .filter(|it| runs_matching_pods(it, &selector))
            .collect();
        let is_scaled_to_zero = |it: &&Arc<Manifest>| it.object["spec"]["replicas"] == 0;
        (!workloads.is_empty()).then(|| Self {
            service: service.id.clone(),
            workloads: workloads.iter().map(|it| it.id.clone()).collect(),
            is_scaled_to_zero: workloads.iter().all(is_scaled_to_zero),
            selector,
        })
    }
}

/// Whether an object runs Pods that a Service's selector matches. Jobs end, so they serve nothing. A custom resource
/// counts if it has such labels for its Pods, or if the selector contains its name, which operators put into a label.
fn runs_matching_pods(
    Manifest { id, object, .. }: &Manifest,
    selector: &BTreeMap<String, String>,
) -> bool {
    match (id.group.as_str(), id.kind.as_str()) {
        ("", "Pod") => selector_matches(selector, &object["metadata"]["labels"]),
        ("", "ReplicationController") | ("apps", _) => {
            selector_matches(selector, &object["spec"]["template"]["metadata"]["labels"])
        }
        (group, _) if is_custom(group) => {
            has_pod_labels(&object["spec"], selector) || selector.values().any(|it| *it == id.name)
        }
        _ => false,
    }
}

fn selector_matches(selector: &BTreeMap<String, String>, labels: &Value) -> bool {
    has_labels(selector, |key| labels[key].as_str())
}

fn has_pod_labels(value: &Value, selector: &BTreeMap<String, String>) -> bool {
    match value {
        Value::Array(items) => items.iter().any(|item| has_pod_labels(item, selector)),
        Value::Object(fields) => fields.iter().any(|(name, field)| match name.as_str() {
            "labels" | "podLabels" => selector_matches(selector, field),
            _ => has_pod_labels(field, selector),
        }),
        _ => false,
    }
}

/// A webhook of a manifest that may fail open.
struct Webhook {
    name: String,
    backend: WebhookBackend,
    is_open: bool,
}

/// Which webhooks of a manifest fail open on a cluster. It is empty for other kinds.
#[derive(Default)]
pub(crate) struct FailOpenState {
    webhooks: Vec<Webhook>,
    /// The manifest in which they do; none if no webhook does.
    manifest: Option<Box<Manifest>>,
}

impl FailOpenState {
    /// Finds the webhooks that may fail open. None does until the state of the cluster is known.
    pub(crate) fn of(manifest: &Manifest, version: &[Arc<Manifest>]) -> Self {
        let object = &manifest.object;
        if !has_webhooks(&manifest.id) || object["metadata"]["annotations"][FAIL_OPEN] == "false" {
            return Self::default();
        }
        let closed = webhooks(object).filter(|webhook| fails_closed(webhook));
        let served = closed.filter_map(|webhook| {
            Some(Webhook {
                name: webhook["name"].as_str()?.to_owned(),
                backend: WebhookBackend::of(webhook, version)?,
                is_open: false,
            })
        });
        Self {
            webhooks: served.collect(),
            manifest: None,
        }
    }

    /// Whether no webhook may fail open.
    pub(crate) const fn is_empty(&self) -> bool {
        self.webhooks.is_empty()
    }

    /// Applies the module's table, without its first row. `live` is none if the configuration does not exist.
    pub(crate) fn update_from_live(&mut self, manifest: &Manifest, live: Option<&DynamicObject>) {
        for webhook in &mut self.webhooks {
            webhook.is_open = live.is_none_or(|live| keeps_failing_open(webhook, live));
        }
        self.rebuild_manifest(manifest);
    }

    /// Lets no webhook fail open, until [`Self::update_from_live`] finds another state.
    pub(crate) fn clear(&mut self) {
        self.webhooks.iter_mut().for_each(|it| it.is_open = false);
        self.manifest = None;
    }

    /// Gives the webhooks of some Services their own policy.
    pub(crate) fn restore_failure_policy(
        &mut self,
        manifest: &Manifest,
        which: impl Fn(&WebhookBackend) -> bool,
    ) {
        self.webhooks.retain(|webhook| !which(&webhook.backend));
        self.rebuild_manifest(manifest);
    }

    fn rebuild_manifest(&mut self, manifest: &Manifest) {
        let names: Vec<&str> = self
            .fail_open_webhooks()
            .map(|webhook| webhook.name.as_str())
            .collect();
        let metadata = &manifest.object["metadata"];
        let annotations = &metadata["annotations"];
        // The apply reports malformed metadata.
        let is_valid = metadata.is_object() && (annotations.is_object() || annotations.is_null());
        self.manifest = (is_valid && !names.is_empty()).then(|| {
            let mut open = manifest.clone();
            set_failure_policy(&mut open.object, &names, "Ignore");
            open.object["metadata"]["annotations"][keys::FAILING_OPEN] = json!(names.join(","));
            open.digest = Digest::of_json(&open.object);
            Box::new(open)
        });
    }

    fn fail_open_webhooks(&self) -> impl Iterator<Item = &Webhook> {
        self.webhooks.iter().filter(|webhook| webhook.is_open)
    }

    /// The manifest to apply while a webhook fails open.
    pub(crate) fn manifest(&self) -> Option<&Manifest> {
        self.manifest.as_deref()
    }

    /// The Services that the open webhooks wait for.
    pub(crate) fn awaited_backends(&self) -> impl Iterator<Item = &WebhookBackend> {
        self.fail_open_webhooks().map(|webhook| &webhook.backend)
    }

    /// Why the configuration is not available; none if no webhook fails open.
    pub(crate) fn wait_message(&self) -> Option<String> {
        let Webhook { name, backend, .. } = self.fail_open_webhooks().next()?;
        let (service, workload) = (&backend.service, backend.workloads.first()?);
        let step = match backend.is_scaled_to_zero {
            true => format!("scale {workload} up from zero"),
            false => format!("the Pods of {workload} must become ready"),
        };
        Some(format!(
            "webhook {name} fails open until {service} has a ready endpoint; {step}. To enforce it now, annotate the \
             configuration on the hub with {FAIL_OPEN}=false {LASTING_HINT}"
        ))
    }
}

fn keeps_failing_open(webhook: &Webhook, live: &DynamicObject) -> bool {
    let service = &webhook.backend.service;
    let is_related = |other: &&Value| {
        let named = &other["clientConfig"]["service"];
        other["name"] == webhook.name
            || named["name"] == service.name
                && named["namespace"].as_str() == service.namespace.as_deref()
    };
    !live_fail_open_names(live).is_empty()
        && !webhooks(&live.data).filter(is_related).any(fails_closed)
}

/// The webhooks of a live configuration that the hub has made fail open.
fn live_fail_open_names(live: &DynamicObject) -> BTreeSet<&str> {
    let Some(listed) = annotation(live, keys::FAILING_OPEN) else {
        return BTreeSet::new();
    };
    let open = webhooks(&live.data).filter(|webhook| !fails_closed(webhook));
    let names = open.filter_map(|webhook| webhook["name"].as_str());
    names
        .filter(|name| listed.split(',').any(|it| it == *name))
        .collect()
}

/// Makes sure that `sent` ends the wait of the webhooks that fail closed in `wanted`. If the policy is an ignored
/// field, `sent` has the cluster's value, which is the hub's own `Ignore`.
pub(crate) fn enforce_fail_closed(
    sent: &mut Cow<'_, Manifest>,
    wanted: &Manifest,
    live: &DynamicObject,
) {
    if !has_webhooks(&wanted.id) {
        return;
    }
    let open = live_fail_open_names(live);
    let closed = webhooks(&wanted.object).filter(|webhook| fails_closed(webhook));
    let names = closed.filter_map(|webhook| webhook["name"].as_str());
    let names: Vec<&str> = names.filter(|name| open.contains(name)).collect();
    if !names.is_empty() {
        set_failure_policy(&mut sent.to_mut().object, &names, "Fail");
    }
}

/// Gives a manifest that was read from a cluster its real policies. Otherwise a restore would make `Ignore` permanent.
pub(crate) fn restore_failure_policies(object: &mut Value) {
    let annotations = object.pointer_mut("/metadata/annotations");
    let annotations = annotations.and_then(Value::as_object_mut);
    if let Some(Value::String(listed)) = annotations.and_then(|all| all.remove(keys::FAILING_OPEN))
    {
        set_failure_policy(object, &listed.split(',').collect::<Vec<_>>(), "Fail");
    }
}

fn set_failure_policy(object: &mut Value, names: &[&str], policy: &str) {
    let all = object.get_mut("webhooks").and_then(Value::as_array_mut);
    for webhook in all.into_iter().flatten() {
        if names.iter().any(|name| webhook["name"] == *name) {
            webhook[POLICY] = json!(policy);
        }
    }
}

fn fails_closed(webhook: &Value) -> bool {
    webhook[POLICY].is_null() || webhook[POLICY] == "Fail"
}

/// Whether an EndpointSlice has an endpoint that can answer. With `publishNotReadyAddresses`, only `serving` shows
/// that. A slice has no ports if its Pods lack the named port, as those of an earlier version may.
pub(crate) fn has_ready_endpoint(slice: &DynamicObject) -> bool {
    let list = |field: &str| slice.data[field].as_array().into_iter().flatten();
    let is_ready = |endpoint: &Value| {
        let conditions = &endpoint["conditions"];
        conditions["ready"] != false && conditions["serving"] != false
    };
    list("ports").next().is_some() && list("endpoints").any(is_ready)
}

/// Whether a Pod is a ready endpoint of the Services that select it.
pub(crate) fn is_ready_pod(pod: &DynamicObject) -> bool {
    let conditions = pod.data["status"]["conditions"].as_array();
    let is_ready = |it: &Value| it["type"] == "Ready" && it["status"] == "True";
    pod.metadata.deletion_timestamp.is_none() && conditions.into_iter().flatten().any(is_ready)
}

#[cfg(test)]
mod tests;
