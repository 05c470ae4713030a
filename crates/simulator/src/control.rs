//! Simulates the cluster's controllers for namespaces, CRDs, garbage collection and ServiceAccount tokens. Writes queue
//! tasks, and a background loop runs them one at a time.

use std::sync::{Arc, Weak};
use std::time::Duration;

use serde_json::{Value, json};
use windlass_cluster::clock::{self, Instant};

use crate::conditions::{condition, keep_transition_times};
use crate::custom;
use crate::delete::{DeleteRequestOptions, FOREGROUND, ORPHAN};
use crate::kinds::{JsonObjectExt, Kind, push, text};
use crate::shared::ServerInner;
use crate::state::{
    ControllerTask, RequestTarget, ServerState, WriteRequestOptions, remove_metadata_fields,
};
use crate::store::{StorageKey, StoredValue, key_of, namespaced_name, owner_uids};

/// The finalizer that keeps a CustomResourceDefinition until its custom resources are deleted.
const CLEANUP: &str = "customresourcecleanup.apiextensions.k8s.io";

/// The delay before retrying to empty a terminating namespace in which a deletion failed.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The delay between deleting two objects of a terminating CRD, so that clients see each deletion while the kind
/// exists.
const NEXT_OBJECT: Duration = Duration::from_millis(10);
pub(crate) const DEFINITIONS: &str = "customresourcedefinitions.apiextensions.k8s.io";

/// Runs the controllers' tasks until the server is dropped.
pub(crate) async fn run(server: Weak<ServerInner>) {
    loop {
        let (next, wake) = {
            let Some(server) = server.upgrade() else {
                return;
            };
            (
                server.state().run_due_tasks(clock::monotonic()),
                Arc::clone(&server.wake),
            )
        };
        match next {
            Some(next) => drop(tokio::time::timeout_at(next, wake.notified()).await),
            None => wake.notified().await,
        }
    }
}

impl ServerState {
    /// Runs all tasks that are due, and returns when the next one is due.
    pub(crate) fn run_due_tasks(&mut self, now: Instant) -> Option<Instant> {
        while let Some((at, _)) = self.due.first() {
            if *at > now {
                return Some(*at);
            }
            let Some((_, task)) = self.due.pop_first() else {
                break;
            };
            match task {
                ControllerTask::Namespace(name) => self.reconcile_namespace(&name),
                ControllerTask::Definition(name) => self.reconcile_crd(&name),
                ControllerTask::Collect(place) => self.collect_garbage(&place),
                ControllerTask::Finish(place) => self.propagate_deletion(&place),
                ControllerTask::Workload(place) => self.reconcile_workload(&place),
                ControllerTask::Token(place) => self.reconcile_token(&place),
            }
        }
        None
    }

    pub(crate) fn schedule(&mut self, task: ControllerTask, after: Duration) {
        self.due.insert((clock::monotonic() + after, task));
    }

    fn enqueue(&mut self, task: ControllerTask) {
        self.schedule(task, Duration::ZERO);
    }

    /// Queues the controller tasks that follow from creating or updating an object.
    pub(crate) fn on_written(&mut self, kind: &Kind, old: Option<&Value>, new: &Value) {
        let place = StorageKey::new(kind.storage_name(), key_of(new));
        let is_terminating = new.is_terminating();
        if kind.is_resource("", "namespaces") && (old.is_none() || is_terminating) {
            self.enqueue(ControllerTask::Namespace(place.key.clone()));
        }
        if kind.is_resource("apiextensions.k8s.io", "customresourcedefinitions")
            && (is_terminating || old.is_none_or(|old| old["spec"] != new["spec"]))
        {
            self.enqueue(ControllerTask::Definition(place.key.clone()));
        }
        if new.field("/metadata/ownerReferences").is_some() {
            self.enqueue(ControllerTask::Collect(place.clone()));
        }
        if is_terminating && has_finalizer(new, FOREGROUND) | has_finalizer(new, ORPHAN) {
            self.enqueue(ControllerTask::Finish(place.clone()));
        }
        if kind.is_resource("", "secrets") && new["type"] == "kubernetes.io/service-account-token" {
            self.enqueue(ControllerTask::Token(place.clone()));
        }
        if crate::workloads::is_workload(kind) && old.is_none_or(|old| old["spec"] != new["spec"]) {
            self.enqueue(ControllerTask::Workload(place));
        }
    }

    /// Queues the controller tasks that follow from removing an object, and drops its kind or tokens if it had any.
    pub(crate) fn on_deleted(&mut self, kind: &Kind, old: &Value) {
        for place in self.store.owned_by(text(old, "/metadata/uid")) {
            self.enqueue(ControllerTask::Collect(place));
        }
        for uid in owner_uids(old) {
            if let Some(place) = self.store.find_by_uid(uid).cloned() {
                let owner = self.store.at(&place);
                if owner.is_some_and(|it| crate::pods::has_earlier_template(old, it)) {
                    self.enqueue(ControllerTask::Workload(place.clone()));
                }
                self.enqueue(ControllerTask::Finish(place));
            }
        }
        if kind.namespaced {
            self.enqueue(ControllerTask::Namespace(
                text(old, "/metadata/namespace").to_owned(),
            ));
        }
        if kind.is_custom() {
            self.schedule(ControllerTask::Definition(kind.resource()), NEXT_OBJECT);
        }
        if kind.is_resource("apiextensions.k8s.io", "customresourcedefinitions") {
            self.kinds
                .undefine(text(old, "/spec/group"), text(old, "/spec/names/plural"));
        }
        if kind.is_resource("", "serviceaccounts") {
            let uid = text(old, "/metadata/uid");
            self.tokens.retain(|_, token| token.account != uid);
        }
    }

    /// Calls `f` with the stored object and its address in the storage version. Returns `None` if it does not exist.
    pub(crate) fn with_object<T>(
        &mut self,
        place: &StorageKey,
        subresource: &str,
        f: impl FnOnce(&mut Self, &RequestTarget<'_>, &StoredValue) -> T,
    ) -> Option<T> {
        let kind = Arc::clone(self.kinds.find_by_resource(&place.resource)?);
        let object = Arc::clone(self.store.at(place)?);
        let version = kind.version(&kind.storage)?;
        let (namespace, name) = namespaced_name(&object);
        let at = RequestTarget {
            kind: &kind,
            version,
            namespace,
            name,
            subresource,
        };
        Some(f(self, &at, &object))
    }

    /// Updates an object as a controller. A rejected update is only logged.
    pub(crate) fn update_as_controller(
        &mut self,
        place: &StorageKey,
        subresource: &str,
        change: impl FnOnce(&mut Value),
    ) {
        self.with_object(place, subresource, |state, at, old| {
            let mut object = Value::clone(old);
            change(&mut object);
            let mut how = WriteRequestOptions::controller();
            if place.resource == DEFINITIONS {
                // In a real cluster, the API server itself manages CRDs.
                how.manager = "kube-apiserver";
            }
            if let Err(refusal) = state.update(at, old, object, &how, true) {
                tracing::debug!(?place, ?refusal, "a controller was refused");
            }
        });
    }

    pub(crate) fn delete_at(&mut self, place: &StorageKey) {
        self.with_object(place, "", |state, at, _| {
            drop(state.delete(at, &DeleteRequestOptions::background()));
        });
    }

    fn reconcile_namespace(&mut self, name: &str) {
        let place = StorageKey::new("namespaces", name);
        let Some(namespace) = self.store.at(&place).cloned() else {
            return;
        };
        if !namespace.is_terminating() {
            self.create_default_objects(name);
            return;
        }
        let prefix = format!("{name}/");
        let inside = |state: &Self| -> Vec<(StorageKey, StoredValue)> {
            let all = state
                .store
                .all_objects()
                .filter(|(place, _)| place.key.starts_with(&prefix));
            all.map(|(place, object)| (place, Arc::clone(object)))
                .collect()
        };
        for (place, object) in inside(self) {
            if !object.is_terminating() {
                self.delete_at(&place);
            }
        }
        let left = inside(self);
        let is_refused = |(_, object): &(StorageKey, StoredValue)| !object.is_terminating();
        if left.iter().any(is_refused) {
            self.schedule(ControllerTask::Namespace(name.to_owned()), RETRY_DELAY);
        }
        if left.is_empty() {
            self.update_as_controller(&place, "finalize", |namespace| {
                namespace["spec"]["finalizers"] = json!([]);
            });
        } else {
            self.update_as_controller(&place, "status", |namespace| {
                let conditions = keep_transition_times(
                    &namespace["status"]["conditions"],
                    content_remaining_conditions(&left),
                );
                namespace["status"]["conditions"] = conditions;
            });
        }
    }

    /// Creates the default ServiceAccount and the root CA ConfigMap in a namespace.
    fn create_default_objects(&mut self, namespace: &str) {
        self.ensure_object("", "serviceaccounts", namespace, "default", json!({}));
        let authority = json!({ "data": { "ca.crt": "" } });
        self.ensure_object("", "configmaps", namespace, "kube-root-ca.crt", authority);
    }

    /// Creates an object as a controller, unless it exists.
    pub(crate) fn ensure_object(
        &mut self,
        group: &str,
        plural: &str,
        namespace: &str,
        name: &str,
        object: Value,
    ) {
        let Some(kind) = self.kinds.find(group, plural).cloned() else {
            return;
        };
        let Some(version) = kind.versions.first() else {
            return;
        };
        let at = RequestTarget {
            kind: &kind,
            version,
            namespace,
            name,
            subresource: "",
        };
        drop(self.create(&at, object, &WriteRequestOptions::controller()));
    }

    /// Queues controller tasks for all objects after a restore. Skips CRDs that are already established.
    pub(crate) fn requeue_all(&mut self) {
        let is_served = |place: &StorageKey, object: &Value| {
            place.resource == DEFINITIONS
                && object["status"]["conditions"].is_array()
                && !object.is_terminating()
        };
        let all: Vec<(StorageKey, StoredValue)> = self
            .store
            .all_objects()
            .filter(|(place, object)| !is_served(place, object))
            .map(|(place, object)| (place, Arc::clone(object)))
            .collect();
        for (place, object) in all {
            if let Some(kind) = self.kinds.find_by_resource(&place.resource).cloned() {
                self.on_written(&kind, None, &object);
            }
        }
    }

    fn reconcile_crd(&mut self, name: &str) {
        let place = StorageKey::new(DEFINITIONS, name);
        let Some(definition) = self.store.at(&place).cloned() else {
            return;
        };
        if definition.is_terminating() {
            let objects: Vec<StorageKey> = self
                .store
                .list(name, "")
                .map(|(key, _)| StorageKey::new(name, key))
                .collect();
            for object in &objects {
                self.delete_at(object);
                if self.store.get_by_resource(name, &object.key).is_none() {
                    // `on_deleted` has scheduled the next deletion.
                    return;
                }
            }
            if self.store.list(name, "").next().is_none() {
                self.update_as_controller(&place, "", |object| remove_finalizer(object, CLEANUP));
            }
            return;
        }
        let Some(kind) = custom::kind_of(&definition) else {
            return;
        };
        let storage = kind.storage.clone();
        self.kinds.define(kind);
        if !has_finalizer(&definition, CLEANUP) {
            self.with_object(&place, "", |state, at, old| {
                let mut object = Value::clone(old);
                push(&mut object["metadata"]["finalizers"], json!(CLEANUP));
                // Don't record the finalizer in managedFields, like a real API server.
                drop(state.update(at, old, object, &WriteRequestOptions::controller(), false));
            });
        }
        self.update_as_controller(&place, "status", |object| {
            mark_crd_established(object, &storage);
        });
    }

    fn collect_garbage(&mut self, place: &StorageKey) {
        let Some(object) = self.store.at(place).cloned() else {
            return;
        };
        let gone: Vec<&str> = owner_uids(&object)
            .filter(|uid| !self.store.exists(uid))
            .collect();
        if gone.is_empty() {
            return;
        }
        if gone.len() == owner_uids(&object).count() {
            if !object.is_terminating() {
                self.delete_at(place);
            }
            return;
        }
        self.update_as_controller(place, "", |object| {
            remove_owner_references(object, |uid| gone.contains(&uid));
        });
    }

    /// Continues an orphan or foreground deletion, and removes its finalizer once the dependents are handled.
    fn propagate_deletion(&mut self, place: &StorageKey) {
        let Some(object) = self.store.at(place).cloned() else {
            return;
        };
        if !object.is_terminating() {
            return;
        }
        let uid = text(&object, "/metadata/uid");
        let owned = self.store.owned_by(uid);
        if has_finalizer(&object, ORPHAN) {
            for dependent in &owned {
                self.update_as_controller(dependent, "", |object| {
                    remove_owner_references(object, |owner| owner == uid);
                });
            }
            self.update_as_controller(place, "", |object| remove_finalizer(object, ORPHAN));
        } else if has_finalizer(&object, FOREGROUND) {
            let blocks = |place: &&StorageKey| {
                let object = self.store.at(place);
                let references =
                    object.and_then(|object| object.field("/metadata/ownerReferences")?.as_array());
                let mut references = references.into_iter().flatten();
                references.any(|owner| owner["uid"] == uid && owner["blockOwnerDeletion"] == true)
            };
            let waits = owned.iter().any(|place| blocks(&place));
            owned.iter().for_each(|place| self.delete_at(place));
            let left = self
                .store
                .owned_by(uid)
                .iter()
                .any(|place| owned.contains(place));
            if !waits || !left {
                self.update_as_controller(place, "", |object| remove_finalizer(object, FOREGROUND));
            }
        }
    }
}

fn has_finalizer(object: &Value, finalizer: &str) -> bool {
    let mut finalizers = object["metadata"]["finalizers"].strings();
    finalizers.any(|other| other == finalizer)
}

fn remove_finalizer(object: &mut Value, finalizer: &str) {
    if let Some(list) = object["metadata"]["finalizers"].as_array_mut() {
        list.retain(|other| other != finalizer);
        if list.is_empty() {
            remove_metadata_fields(object, &["finalizers"]);
        }
    }
}

/// Removes the owner references whose UID matches `is_gone`.
fn remove_owner_references(object: &mut Value, is_gone: impl Fn(&str) -> bool) {
    if let Some(list) = object["metadata"]["ownerReferences"].as_array_mut() {
        list.retain(|owner| !is_gone(text(owner, "/uid")));
        if list.is_empty() {
            remove_metadata_fields(object, &["ownerReferences"]);
        }
    }
}

/// Sets the status of a CRD whose kind is now served.
fn mark_crd_established(object: &mut Value, storage: &str) {
    let mut names = object["spec"]["names"].clone();
    if names["singular"].is_null() {
        names["singular"] = json!(text(&names, "/kind").to_lowercase());
    }
    object["status"]["acceptedNames"] = names;
    let stored = &mut object["status"]["storedVersions"];
    if !stored.strings().any(|version| version == storage) {
        push(stored, json!(storage));
    }
    if object["status"]["conditions"].items().len() == 0 {
        object["status"]["conditions"] = json!([
            condition("NamesAccepted", true, "NoConflicts", "no conflicts found"),
            condition(
                "Established",
                true,
                "InitialNamesAccepted",
                "the initial names have been accepted"
            ),
        ]);
    }
}

/// Returns the conditions of a terminating namespace that still contains objects.
fn content_remaining_conditions(left: &[(StorageKey, StoredValue)]) -> Value {
    let mut kinds = std::collections::BTreeMap::<&str, usize>::new();
    let mut finalizers = std::collections::BTreeMap::<&str, usize>::new();
    for (place, object) in left {
        *kinds.entry(&place.resource).or_default() += 1;
        for finalizer in object["metadata"]["finalizers"].strings() {
            *finalizers.entry(finalizer).or_default() += 1;
        }
    }
    let resource = |name: &str| match name.contains('.') {
        true => name.to_owned(),
        false => format!("{name}."),
    };
    let kinds: Vec<String> = kinds
        .iter()
        .map(|(name, count)| format!("{} has {count} resource instances", resource(name)))
        .collect();
    let finalizers: Vec<String> = finalizers
        .iter()
        .map(|(name, count)| format!("{name} in {count} resource instances"))
        .collect();
    let (kinds, finalizers) = (kinds.join(", "), finalizers.join(", "));
    json!([
        condition(
            "NamespaceDeletionDiscoveryFailure",
            false,
            "ResourcesDiscovered",
            "All resources successfully discovered"
        ),
        condition(
            "NamespaceDeletionGroupVersionParsingFailure",
            false,
            "ParsedGroupVersions",
            "All legacy kube types successfully parsed"
        ),
        condition(
            "NamespaceDeletionContentFailure",
            false,
            "ContentDeleted",
            "All content successfully deleted, may be waiting on finalization"
        ),
        condition(
            "NamespaceContentRemaining",
            true,
            "SomeResourcesRemain",
            &format!("Some resources are remaining: {kinds}")
        ),
        condition(
            "NamespaceFinalizersRemaining",
            !finalizers.is_empty(),
            "SomeFinalizersRemain",
            &format!("Some content in the namespace has finalizers remaining: {finalizers}")
        ),
    ])
}
