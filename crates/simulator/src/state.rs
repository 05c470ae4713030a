//! A server's in-memory state, and the steps that all writes share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Value, json};
use windlass_api::crd::structural;
use windlass_api::raw::stored_size;
use windlass_cluster::clock::{self, Instant};
use windlass_member::manifest::ManifestId;

use crate::call::FieldValidation;
use crate::decode::{DecodedObject, decode};
use crate::faults::WriteFault;
use crate::kinds::{Kind, ServedVersion, text};
use crate::refusal::StatusError;
use crate::registry::KindRegistry;
use crate::served::RequestCounters;
use crate::store::{StorageKey, StoredValue, VersionedStore, WatchSignals, key};
use crate::user::RequestUser;
use crate::{defaults, events};

/// Built-in kinds that have `metadata.generation`.
const WITH_GENERATION: [&str; 26] = [
    "Deployment",
    "ReplicaSet",
    "StatefulSet",
    "DaemonSet",
    "ReplicationController",
    "Job",
    "CronJob",
    "Pod",
    "PodTemplate",
    "Ingress",
    "IngressClass",
    "NetworkPolicy",
    "EndpointSlice",
    "PodDisruptionBudget",
    "PriorityClass",
    "CustomResourceDefinition",
    "ValidatingAdmissionPolicy",
    "ValidatingAdmissionPolicyBinding",
    "MutatingAdmissionPolicy",
    "MutatingAdmissionPolicyBinding",
    "ValidatingWebhookConfiguration",
    "MutatingWebhookConfiguration",
    "FlowSchema",
    "PriorityLevelConfiguration",
    "ResourceSlice",
    "DeviceClass",
];

/// The maximum size of an object in etcd: 1.5 MiB.
const LARGEST: usize = 3 << 19;

/// An issued ServiceAccount token.
#[derive(Clone, Debug)]
pub(crate) struct ServiceAccountToken {
    /// The user name, `system:serviceaccount:NAMESPACE:NAME`.
    pub(crate) user: String,
    /// The UID of the ServiceAccount.
    pub(crate) account: String,
    pub(crate) expires: Option<Timestamp>,
}

/// A queued task for the simulated controllers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ControllerTask {
    /// Create a namespace's default objects, or empty it if it is terminating.
    Namespace(String),
    /// Serve a CRD's kind, or delete its objects if it is terminating.
    Definition(String),
    /// Garbage-collect an object if its owners no longer exist.
    Collect(StorageKey),
    /// Continue an orphan or foreground deletion.
    Finish(StorageKey),
    /// Update a workload's status.
    Workload(StorageKey),
    /// Fill in a ServiceAccount token Secret.
    Token(StorageKey),
}

/// How workloads behave on a cluster.
#[derive(Clone, Debug)]
pub struct Workloads {
    /// How long Pods take to become ready. With `None`, they never run, as on a hub cluster.
    pub ready_after: Option<Duration>,
    /// Images that can't be pulled. A Pod that uses one never becomes ready.
    pub missing_images: BTreeSet<String>,
}

impl Default for Workloads {
    fn default() -> Self {
        Self {
            ready_after: Some(Duration::ZERO),
            missing_images: BTreeSet::new(),
        }
    }
}

#[derive(Debug)]
pub(crate) struct ServerState {
    pub(crate) store: VersionedStore,
    pub(crate) kinds: KindRegistry,
    pub(crate) signals: WatchSignals,
    pub(crate) tokens: BTreeMap<String, ServiceAccountToken>,
    pub(crate) workloads: Workloads,
    /// The controllers' tasks, ordered by due time.
    pub(crate) due: BTreeSet<(Instant, ControllerTask)>,
    pub(crate) served: RequestCounters,
    /// Whether the server is running. While it is stopped, all requests fail.
    pub(crate) is_up: bool,
    /// Increases each time the server is stopped or restored, which ends all watches.
    pub(crate) epoch: u64,
    pub(crate) write_fault: Option<WriteFault>,
    /// The minor version of Kubernetes that `/version` reports, if it is not that of the recordings.
    pub(crate) minor_version: Option<u32>,
}

/// The object or collection that a request addresses.
#[derive(Clone, Debug)]
pub(crate) struct RequestTarget<'a> {
    pub(crate) kind: &'a Kind,
    pub(crate) version: &'a ServedVersion,
    pub(crate) namespace: &'a str,
    pub(crate) name: &'a str,
    pub(crate) subresource: &'a str,
}

/// The options of a write request, and its user.
#[derive(Clone, Debug)]
pub(crate) struct WriteRequestOptions<'a> {
    pub(crate) manager: &'a str,
    /// The authenticated or impersonated user.
    pub(crate) user: &'a RequestUser,
    /// Whether the request has the `fieldManager` parameter.
    pub(crate) is_named: bool,
    pub(crate) dry_run: bool,
    pub(crate) validation: FieldValidation,
    pub(crate) force: bool,
}

/// The user of the simulated controllers.
pub(crate) static CONTROLLER: LazyLock<RequestUser> =
    LazyLock::new(|| RequestUser::named("system:kube-controller-manager"));

impl WriteRequestOptions<'_> {
    /// Returns the options for writes by the simulated controllers.
    pub(crate) fn controller() -> WriteRequestOptions<'static> {
        WriteRequestOptions {
            manager: "kube-controller-manager",
            user: &CONTROLLER,
            is_named: true,
            dry_run: false,
            validation: FieldValidation::Ignore,
            force: false,
        }
    }
}

/// The object after a write, and the warnings for the client.
#[derive(Debug)]
pub(crate) struct WriteResponse {
    pub(crate) object: StoredValue,
    pub(crate) warnings: Vec<String>,
}

impl WriteResponse {
    pub(crate) fn new(object: StoredValue) -> Self {
        Self {
            object,
            warnings: Vec::new(),
        }
    }
}

impl<'a> RequestTarget<'a> {
    /// Returns the address of another object of the same resource.
    pub(crate) fn with_name(&self, namespace: &'a str, name: &'a str) -> Self {
        Self {
            namespace,
            name,
            ..self.clone()
        }
    }

    pub(crate) fn key(&self) -> String {
        key(self.namespace, self.name)
    }

    pub(crate) fn api_version(&self) -> String {
        self.kind.api_version(&self.version.name)
    }

    fn id(&self) -> ManifestId {
        ManifestId {
            group: self.kind.group.clone(),
            version: self.version.name.clone(),
            kind: self.kind.kind.clone(),
            ..ManifestId::default()
        }
    }

    /// Returns the kind's empty object, with which a new object is compared to compute managedFields.
    pub(crate) fn empty_object(&self) -> Value {
        match &self.version.custom {
            Some(_) => json!({ "metadata": {} }),
            None => crate::decode::zero_value(&self.version.type_),
        }
    }

    pub(crate) fn has_generation(&self) -> bool {
        self.version.custom.is_some() || WITH_GENERATION.contains(&&*self.kind.kind)
    }
}

/// Generates a random UID in the UUID v4 format.
pub(crate) fn random_uid() -> String {
    let (a, b) = (clock::random(), clock::random());
    format!(
        "{:08x}-{:04x}-4{:03x}-a{:03x}-{:012x}",
        a >> 32,
        (a >> 16) & 0xffff,
        a & 0xfff,
        b >> 52,
        b & 0xffff_ffff_ffff
    )
}

impl ServerState {
    pub(crate) fn new() -> Self {
        Self {
            store: VersionedStore::default(),
            kinds: KindRegistry::default(),
            signals: WatchSignals::default(),
            tokens: BTreeMap::new(),
            workloads: Workloads::default(),
            due: BTreeSet::new(),
            served: RequestCounters::default(),
            is_up: true,
            epoch: 0,
            write_fault: None,
            minor_version: None,
        }
    }

    pub(crate) fn read(&self, at: &RequestTarget<'_>) -> Result<&StoredValue, StatusError> {
        let found = self.store.get(at.kind, &at.key());
        found.ok_or_else(|| StatusError::not_found(at.kind, at.name))
    }

    /// Checks that the body's apiVersion, kind, namespace and name match the URL, and fills in those that are missing.
    pub(crate) fn align_body_with_url(
        at: &RequestTarget<'_>,
        mut body: Value,
    ) -> Result<Value, StatusError> {
        let (api_version, kind) = (at.api_version(), at.kind.kind.as_str());
        let (given, given_kind) = (text(&body, "/apiVersion"), text(&body, "/kind"));
        if !given.is_empty() && given != api_version {
            let why = decode_error_message(
                at,
                &format!("no kind {given_kind:?} is registered for version {given:?}"),
            );
            return Err(StatusError::bad_request(why));
        }
        if !given_kind.is_empty() && given_kind != kind {
            let why = format!(
                "{given_kind} in version {:?} cannot be handled as a {kind}: converting ({given_kind}) to ({kind}): unknown \
                 conversion",
                at.version.name
            );
            return Err(StatusError::bad_request(why));
        }
        if !body.is_object() {
            return Err(StatusError::bad_request("the body is no object"));
        }
        if at.version.custom.is_some() && given_kind.is_empty() {
            let why = format!(
                "the object provided is unrecognized (must be of type {kind}): Object 'Kind' is missing"
            );
            return Err(StatusError::bad_request(why));
        }
        body["apiVersion"] = json!(api_version);
        body["kind"] = json!(kind);
        if !body["metadata"].is_object() {
            body["metadata"] = json!({});
        }
        if at.namespace.is_empty() {
            remove_metadata_fields(&mut body, &["namespace"]);
        }
        let namespace = text(&body, "/metadata/namespace");
        if !namespace.is_empty() && namespace != at.namespace {
            let why = "the namespace of the provided object does not match the namespace sent on the request";
            return Err(StatusError::bad_request(why));
        }
        if !at.namespace.is_empty() {
            body["metadata"]["namespace"] = json!(at.namespace);
        }
        let name = text(&body, "/metadata/name");
        if !at.name.is_empty() && !name.is_empty() && name != at.name {
            let why = format!(
                "the name of the object ({name}) does not match the name on the URL ({})",
                at.name
            );
            return Err(StatusError::bad_request(why));
        }
        if !at.name.is_empty() {
            body["metadata"]["name"] = json!(at.name);
        }
        Ok(body)
    }

    /// Drops unknown fields and applies defaults. `validation` decides whether unknown fields cause a warning or an
    /// error.
    pub(crate) fn prune_and_default(
        at: &RequestTarget<'_>,
        mut object: Value,
        validation: FieldValidation,
        warnings: &mut Vec<String>,
    ) -> Result<Value, StatusError> {
        let managed = object["metadata"]
            .as_object_mut()
            .and_then(|metadata| metadata.remove("managedFields"));
        let unknown = match &at.version.custom {
            Some(custom) => {
                let mut unknown = Vec::new();
                structural::prune(&custom.schema, &mut object, "", true, &mut unknown);
                structural::apply_defaults(&custom.schema, &mut object);
                let metadata = decode(
                    &crate::builtin::object_meta_type(),
                    &at.id(),
                    &object["metadata"],
                );
                unknown.extend(
                    metadata
                        .unknown
                        .iter()
                        .map(|path| format!("metadata.{path}")),
                );
                object["metadata"] = reject_type_mismatch(at, metadata)?;
                unknown
            }
            None => {
                let mut decoded = decode(&at.version.type_, &at.id(), &object);
                let unknown = std::mem::take(&mut decoded.unknown);
                object = reject_type_mismatch(at, decoded)?;
                defaults::apply(&at.kind.kind, &mut object);
                unknown
            }
        };
        if let Some(managed) = managed {
            object["metadata"]["managedFields"] = managed;
        }
        let messages = unknown.iter().map(|path| format!("unknown field {path:?}"));
        match validation {
            FieldValidation::Strict if !unknown.is_empty() => {
                let all = format!(
                    "strict decoding error: {}",
                    messages.collect::<Vec<_>>().join(", ")
                );
                return Err(StatusError::bad_request(decode_error_message(at, &all)));
            }
            FieldValidation::Warn => warnings.extend(messages),
            _ => {}
        }
        Ok(object)
    }

    /// Converts a stored object to the requested API version.
    pub(crate) fn convert_to_request_version(
        at: &RequestTarget<'_>,
        object: &StoredValue,
    ) -> StoredValue {
        let api_version = at.api_version();
        if text(object, "/apiVersion") == api_version {
            return Arc::clone(object);
        }
        if at.kind.group == events::GROUP {
            return Arc::new(events::from_core(Value::clone(object)));
        }
        let mut shown = Value::clone(object);
        shown["apiVersion"] = json!(api_version);
        if let Some(custom) = &at.version.custom {
            structural::prune(&custom.schema, &mut shown, "", true, &mut Vec::new());
            structural::apply_defaults(&custom.schema, &mut shown);
        }
        Arc::new(shown)
    }

    /// Rejects an object that is too large for etcd. Custom resources are stored as JSON, and other objects as
    /// protobuf.
    pub(crate) fn check_size_limit(
        at: &RequestTarget<'_>,
        object: &Value,
    ) -> Result<(), StatusError> {
        let size = match (estimate_stored_size(object), &at.version.custom) {
            // JSON escapes a character to at most six bytes, so only larger objects need the exact size.
            (about, Some(_)) if about > LARGEST / 6 => stored_size(object),
            (about, _) => about,
        };
        match size > LARGEST {
            true => Err(StatusError::internal_error(
                "etcdserver: request is too large",
            )),
            false => Ok(()),
        }
    }

    /// Stores an object, and notifies watches and controllers.
    pub(crate) fn commit(&mut self, kind: &Kind, mut object: Value) -> StoredValue {
        object["apiVersion"] = json!(kind.api_version(&kind.storage));
        if kind.group == events::GROUP {
            object = events::to_core(object);
        }
        let resource = kind.storage_name();
        let old = self
            .store
            .get(kind, &crate::store::key_of(&object))
            .cloned();
        let stored = self.store.put(&resource, object);
        self.signals.notify(&resource);
        self.on_written(kind, old.as_deref(), &stored);
        stored
    }

    /// Removes an object, and notifies watches and controllers.
    pub(crate) fn commit_removal(&mut self, kind: &Kind, key: &str) -> Option<StoredValue> {
        let resource = kind.storage_name();
        let old = self.store.remove(&resource, key)?;
        self.signals.notify(&resource);
        self.on_deleted(kind, &old);
        Some(old)
    }
}

/// Estimates the stored size of a value, in bytes.
fn estimate_stored_size(value: &Value) -> usize {
    match value {
        Value::String(text) => text.len() + 3,
        Value::Array(items) => items
            .iter()
            .map(|item| estimate_stored_size(item) + 1)
            .sum(),
        Value::Object(fields) => fields
            .iter()
            .map(|(name, value)| name.len() + estimate_stored_size(value) + 4)
            .sum(),
        _ => 5,
    }
}

fn decode_error_message(at: &RequestTarget<'_>, why: &str) -> String {
    let kind = &at.kind.kind;
    format!(
        "{kind} in version {:?} cannot be handled as a {kind}: {why}",
        at.version.name
    )
}

fn reject_type_mismatch(
    at: &RequestTarget<'_>,
    decoded: DecodedObject,
) -> Result<Value, StatusError> {
    match decoded.wrong {
        Some(wrong) => Err(StatusError::bad_request(decode_error_message(at, &wrong))),
        None => Ok(decoded.value),
    }
}

/// Removes fields from an object's metadata.
pub(crate) fn remove_metadata_fields(object: &mut Value, fields: &[&str]) {
    if let Some(metadata) = object["metadata"].as_object_mut() {
        fields
            .iter()
            .for_each(|field| drop(metadata.remove(*field)));
    }
}
