//! Handles delete and deletecollection requests.

use std::sync::Arc;

use serde_json::{Value, json};
use windlass_cluster::clock;

use crate::admission::AdmissionRequest;
use crate::call::Query;
use crate::conditions::condition;
use crate::kinds::{JsonObjectExt, push, text};
use crate::refusal::StatusError;
use crate::selector::Selector;
use crate::state::{CONTROLLER, RequestTarget, ServerState};
use crate::store::{StoredValue, key, namespaced_name};
use crate::user::RequestUser;

/// The finalizer that keeps an object until its dependents are deleted.
pub(crate) const FOREGROUND: &str = "foregroundDeletion";
/// The finalizer that keeps an object until its dependents no longer name it as an owner.
pub(crate) const ORPHAN: &str = "orphan";

/// Namespaces that can't be deleted.
const PROTECTED_NAMESPACES: [&str; 3] = ["default", "kube-system", "kube-public"];

/// Resources for which a delete returns the object instead of a Status.
const RETURNS_OBJECT: [&str; 15] = [
    "pods",
    "persistentvolumes",
    "persistentvolumeclaims",
    "podtemplates",
    "resourcequotas",
    "services",
    "serviceaccounts",
    "storageclasses",
    "csidrivers",
    "csinodes",
    "volumeattachments",
    "resourceclaims",
    "resourceclaimtemplates",
    "resourceslices",
    "deviceclasses",
];

/// The options of a delete request, and its user.
#[derive(Clone, Debug, Default)]
pub(crate) struct DeleteRequestOptions {
    user: RequestUser,
    policy: String,
    uid: String,
    version: String,
    dry_run: bool,
}

impl DeleteRequestOptions {
    /// A controller's deletion with background propagation: dependents are garbage-collected later.
    pub(crate) fn background() -> Self {
        Self {
            user: CONTROLLER.clone(),
            policy: "Background".to_owned(),
            ..Self::default()
        }
    }

    pub(crate) fn of(query: &Query, options: &Value, user: &RequestUser) -> Self {
        let word = |key: &str| match text(options, &format!("/{key}")) {
            "" => query.text(key).to_owned(),
            given => given.to_owned(),
        };
        let orphans = options["orphanDependents"].as_bool();
        Self {
            user: user.clone(),
            policy: match (&*word("propagationPolicy"), orphans) {
                ("", Some(true)) => "Orphan".to_owned(),
                (given, _) => given.to_owned(),
            },
            uid: text(options, "/preconditions/uid").to_owned(),
            version: text(options, "/preconditions/resourceVersion").to_owned(),
            dry_run: options["dryRun"].is_array() || !query.text("dryRun").is_empty(),
        }
    }
}

impl ServerState {
    /// Deletes an object, or marks it as terminating if it has finalizers. Returns the response body.
    pub(crate) fn delete(
        &mut self,
        at: &RequestTarget<'_>,
        how: &DeleteRequestOptions,
    ) -> Result<StoredValue, StatusError> {
        if at.kind.is_resource("", "namespaces") && PROTECTED_NAMESPACES.contains(&at.name) {
            let why = "this namespace may not be deleted";
            return Err(StatusError::forbidden(at.kind, at.name, why, &[]));
        }
        let old = Arc::clone(self.read(at)?);
        let check = |what: &str, given: &str, field: &str, hint: &str| {
            let is = text(&old, field);
            if given.is_empty() || given == is {
                return Ok(());
            }
            let why = format!(
                "the {what} in the precondition ({given}) does not match the {what} in record ({is}). {hint}"
            );
            Err(StatusError::precondition_failed(at.kind, at.name, &why))
        };
        let again = "The object might have been deleted and then recreated";
        check("UID", &how.uid, "/metadata/uid", again)?;
        check(
            "ResourceVersion",
            &how.version,
            "/metadata/resourceVersion",
            "The object might have been modified",
        )?;
        let options = match &*how.policy {
            "" => json!({}),
            policy => json!({ "propagationPolicy": policy }),
        };
        let review = AdmissionRequest {
            operation: "DELETE",
            user: &how.user,
            object: &Value::Null,
            old: &old,
            options,
        };
        self.enforce_admission_policies(at, &review)?;
        let terminating = marked_for_deletion(at, &old, how);
        let waits = terminating["metadata"]["finalizers"].items().len() > 0;
        if waits || at.kind.is_resource("", "namespaces") {
            let same = Value::clone(&old) == terminating;
            let object = match same || how.dry_run {
                true => Arc::new(terminating),
                false => self.commit(at.kind, terminating),
            };
            return Ok(Self::convert_to_request_version(at, &object));
        }
        if !how.dry_run {
            self.commit_removal(at.kind, &at.key());
        }
        if at.version.custom.is_none() && RETURNS_OBJECT.contains(&&*at.kind.plural) {
            return Ok(Self::convert_to_request_version(at, &old));
        }
        let mut details =
            json!({ "name": at.name, "kind": at.kind.plural, "uid": old["metadata"]["uid"] });
        if !at.kind.group.is_empty() {
            details["group"] = json!(at.kind.group);
        }
        Ok(Arc::new(
            json!({ "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "details": details }),
        ))
    }

    /// Deletes the objects that match the selector, and returns them as they were before.
    pub(crate) fn delete_all(
        &mut self,
        at: &RequestTarget<'_>,
        selector: &Selector,
        how: &DeleteRequestOptions,
    ) -> Result<Vec<StoredValue>, StatusError> {
        let resource = at.kind.storage_name();
        let found = self
            .store
            .list(&resource, at.namespace)
            .filter(|(_, object)| selector.matches(object));
        let found: Vec<StoredValue> = found.map(|(_, object)| Arc::clone(object)).collect();
        for object in &found {
            let (namespace, name) = namespaced_name(object);
            if self.store.get(at.kind, &key(namespace, name)).is_some() {
                self.delete(&at.with_name(namespace, name), how)?;
            }
        }
        Ok(found
            .iter()
            .map(|object| Self::convert_to_request_version(at, object))
            .collect())
    }
}

/// Returns the object marked for deletion, with its deletion timestamp and the propagation policy's finalizer.
fn marked_for_deletion(at: &RequestTarget<'_>, old: &Value, how: &DeleteRequestOptions) -> Value {
    let mut object = old.clone();
    let mut finalizers: Vec<_> = old["metadata"]["finalizers"].items().cloned().collect();
    let added = match &*how.policy {
        "Orphan" => Some(ORPHAN),
        "Foreground" => Some(FOREGROUND),
        _ => None,
    };
    if !how.policy.is_empty() {
        finalizers.retain(|finalizer| finalizer != ORPHAN && finalizer != FOREGROUND);
    }
    finalizers.extend(added.map(Value::from));
    if finalizers.is_empty() {
        crate::state::remove_metadata_fields(&mut object, &["finalizers"]);
    } else {
        object["metadata"]["finalizers"] = Value::Array(finalizers);
    }
    if object.is_terminating() {
        return object;
    }
    object["metadata"]["deletionTimestamp"] = json!(clock::now().to_string());
    if at.kind.is_resource("", "namespaces") {
        object["status"]["phase"] = json!("Terminating");
    } else if object["kind"] == "CustomResourceDefinition" {
        let why =
            "CustomResourceDefinition marked for deletion; CustomResource deletion will begin soon";
        let terminating = condition("Terminating", true, "InstanceDeletionPending", why);
        push(&mut object["status"]["conditions"], terminating);
        return object;
    } else {
        object["metadata"]["deletionGracePeriodSeconds"] = json!(0);
    }
    if let Some(generation) = object["metadata"]["generation"].as_i64() {
        object["metadata"]["generation"] = json!(generation + 1);
    }
    object
}
