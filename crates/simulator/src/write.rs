//! Handles create and update requests.

use std::sync::Arc;

use serde_json::{Value, json};
use windlass_cluster::clock;

use crate::admission::AdmissionRequest;
use crate::checks;
use crate::control::DEFINITIONS;
use crate::defaults;
use crate::kinds::{JsonObjectExt, Kind, text};
use crate::managed::{ManagerIdentity, record_update};
use crate::refusal::{FieldError, StatusError};
use crate::state::{
    RequestTarget, ServerState, WriteRequestOptions, WriteResponse, random_uid,
    remove_metadata_fields,
};
use crate::store::{StoredValue, key};
use crate::structural;

/// Metadata fields that only the server sets. Their values in a create request are ignored.
const SERVER_SET: [&str; 5] = [
    "selfLink",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "resourceVersion",
    "generation",
];

/// Schema violations after which the CEL rules are not evaluated.
const BLOCKING: [&str; 5] = [
    "FieldValueNotSupported",
    "FieldValueRequired",
    "FieldValueTooLong",
    "FieldValueTooMany",
    "FieldValueTypeInvalid",
];

impl ServerState {
    pub(crate) fn create(
        &mut self,
        at: &RequestTarget<'_>,
        body: Value,
        how: &WriteRequestOptions<'_>,
    ) -> Result<WriteResponse, StatusError> {
        let mut warnings = Vec::new();
        let body = Self::align_body_with_url(at, body)?;
        let mut object = Self::prune_and_default(at, body, how.validation, &mut warnings)?;
        generate_name_if_missing(at.kind, &mut object)?;
        self.check_can_create(at.kind, at.namespace, text(&object, "/metadata/name"))?;
        if at.version.has_status() {
            reset_status(at, &mut object);
        }
        track_managed_fields(at, "", how, &at.empty_object(), &mut object);
        let object = self.insert(at, object, how)?;
        Ok(WriteResponse { object, warnings })
    }

    /// Validates a new object, and stores it unless the request is a dry run.
    pub(crate) fn insert(
        &mut self,
        at: &RequestTarget<'_>,
        object: Value,
        how: &WriteRequestOptions<'_>,
    ) -> Result<StoredValue, StatusError> {
        let object = self.prepare_for_create(at, object, how)?;
        let object = if how.dry_run {
            Arc::new(object)
        } else {
            self.commit(at.kind, object)
        };
        Ok(Self::convert_to_request_version(at, &object))
    }

    /// Sets a new object's UID and other generated fields, then runs validation and admission.
    fn prepare_for_create(
        &self,
        at: &RequestTarget<'_>,
        mut object: Value,
        how: &WriteRequestOptions<'_>,
    ) -> Result<Value, StatusError> {
        let name = text(&object, "/metadata/name").to_owned();
        let key = key(at.namespace, &name);
        if self.store.get(at.kind, &key).is_some() {
            return Err(StatusError::already_exists(at.kind, &name));
        }
        remove_metadata_fields(&mut object, &SERVER_SET);
        object["metadata"]["uid"] = json!(random_uid());
        object["metadata"]["creationTimestamp"] = json!(clock::now().to_string());
        if at.has_generation() {
            object["metadata"]["generation"] = json!(1);
        }
        if at.version.custom.is_none() {
            defaults::set_generated_fields(&at.kind.kind, &mut object, self.store.revision() + 1);
        }
        let mut causes: Vec<FieldError> =
            checks::validate_name(at.kind, &name).into_iter().collect();
        causes.extend(Self::validation_errors(at, &object, None));
        reject_if_invalid(at, &name, &causes)?;
        Self::check_size_limit(at, &object)?;
        let review = AdmissionRequest {
            operation: "CREATE",
            user: how.user,
            object: &object,
            old: &Value::Null,
            options: json!({}),
        };
        self.enforce_admission_policies(&at.with_name(at.namespace, &name), &review)?;
        Ok(object)
    }

    /// Rejects a create if the CRD is terminating, or if the namespace is missing or terminating.
    pub(crate) fn check_can_create(
        &self,
        kind: &Kind,
        namespace: &str,
        name: &str,
    ) -> Result<(), StatusError> {
        let definition = self.store.get_by_resource(DEFINITIONS, &kind.resource());
        if definition.is_some_and(|found| found.is_terminating()) {
            let why = "create not allowed while custom resource definition is terminating";
            return Err(StatusError::forbidden(kind, name, why, &[]));
        }
        if !kind.namespaced {
            return Ok(());
        }
        let Some(namespaces) = self.kinds.find("", "namespaces") else {
            return Ok(());
        };
        let Some(found) = self.store.get(namespaces, namespace) else {
            return Err(StatusError::not_found(namespaces, namespace));
        };
        if found.is_terminating() {
            let why = format!(
                "unable to create new content in namespace {namespace} because it is being terminated"
            );
            let message = format!("namespace {namespace} is being terminated");
            let cause = FieldError::new("NamespaceTerminating", "metadata.namespace", message);
            return Err(StatusError::forbidden(kind, name, &why, &[cause]));
        }
        Ok(())
    }

    /// Returns an object's validation errors.
    fn validation_errors(
        at: &RequestTarget<'_>,
        object: &Value,
        old: Option<&Value>,
    ) -> Vec<FieldError> {
        let mut causes = checks::validate_metadata(at.kind, object);
        let Some(custom) = &at.version.custom else {
            causes.extend(checks::validate_object(at.kind, object, old));
            return causes;
        };
        structural::validate(&custom.schema, object, old, "", &mut causes);
        if causes.iter().any(|cause| BLOCKING.contains(&cause.reason)) {
            let why = "some validation rules were not checked because the object was invalid; correct the existing \
                errors to complete validation";
            causes.push(FieldError::invalid("<nil>", &Value::Null, why));
        } else if old.is_none_or(|old| !is_equal_except(old, object, custom.ignored_by_rules())) {
            causes.extend(custom.rule_violations(object, old));
        }
        causes
    }

    /// Handles a PUT of an object or a subresource.
    pub(crate) fn replace(
        &mut self,
        at: &RequestTarget<'_>,
        body: Value,
        how: &WriteRequestOptions<'_>,
    ) -> Result<WriteResponse, StatusError> {
        let mut warnings = Vec::new();
        let body = Self::align_body_with_url(at, body)?;
        let old = Arc::clone(self.read(at)?);
        let version = text(&body, "/metadata/resourceVersion");
        if version.is_empty() && at.version.custom.is_some() {
            return Err(StatusError::missing_resource_version(at.kind, at.name));
        }
        Self::check_preconditions(at, &body, &old)?;
        let object = Self::prune_and_default(at, body, how.validation, &mut warnings)?;
        let object = self.update(at, &old, object, how, true)?;
        Ok(WriteResponse { object, warnings })
    }

    /// Returns a conflict if the body has a UID or resourceVersion that differs from the stored object's.
    pub(crate) fn check_preconditions(
        at: &RequestTarget<'_>,
        body: &Value,
        old: &Value,
    ) -> Result<(), StatusError> {
        let given = |field: &str| {
            let path = format!("/metadata/{field}");
            let (given, is) = (text(body, &path), text(old, &path));
            (!given.is_empty() && given != is).then(|| (given.to_owned(), is.to_owned()))
        };
        if let Some((given, is)) = given("uid") {
            let why = format!(
                "Precondition failed: UID in precondition: {given}, UID in object meta: {is}"
            );
            return Err(StatusError::conflict(at.kind, at.name, &why));
        }
        match given("resourceVersion") {
            Some(_) => Err(StatusError::stale_object_conflict(at.kind, at.name)),
            None => Ok(()),
        }
    }

    /// Replaces `old` with a normalised object. If `tracks` is true, updates managedFields from the difference.
    pub(crate) fn update(
        &mut self,
        at: &RequestTarget<'_>,
        old: &StoredValue,
        mut object: Value,
        how: &WriteRequestOptions<'_>,
        tracks: bool,
    ) -> Result<StoredValue, StatusError> {
        let shown = Self::convert_to_request_version(at, old);
        restore_read_only_fields(at, &shown, &mut object);
        if tracks {
            track_managed_fields(at, at.subresource, how, &shown, &mut object);
        }
        if at.has_generation() && !is_same_spec(at, &shown, &object) {
            let generation = shown["metadata"]["generation"].as_i64().unwrap_or_default();
            object["metadata"]["generation"] = json!(generation + 1);
        }
        let mut causes = Self::validation_errors(at, &object, Some(&shown));
        if let Some(cause) = validate_no_new_finalizers(&shown, &object) {
            // A real API server reports this validation error twice.
            causes.extend([cause.clone(), cause]);
        }
        reject_if_invalid(at, at.name, &causes)?;
        if is_noop_update(&shown, &object) {
            return Ok(shown);
        }
        Self::check_size_limit(at, &object)?;
        let review = AdmissionRequest {
            operation: "UPDATE",
            user: how.user,
            object: &object,
            old: &shown,
            options: json!({}),
        };
        self.enforce_admission_policies(at, &review)?;
        if how.dry_run {
            return Ok(Arc::new(object));
        }
        if is_ready_for_removal(&object) {
            self.commit_removal(at.kind, &at.key());
            return Ok(Arc::new(object));
        }
        let stored = self.commit(at.kind, object);
        Ok(Self::convert_to_request_version(at, &stored))
    }
}

fn reject_if_invalid(
    at: &RequestTarget<'_>,
    name: &str,
    causes: &[FieldError],
) -> Result<(), StatusError> {
    match causes {
        [] => Ok(()),
        causes => Err(StatusError::invalid(at.kind, name, causes)),
    }
}

/// Records in `managedFields` which fields a create or an update has set.
fn track_managed_fields(
    at: &RequestTarget<'_>,
    subresource: &str,
    how: &WriteRequestOptions<'_>,
    old: &Value,
    new: &mut Value,
) {
    let who = ManagerIdentity {
        manager: how.manager,
        api_version: &at.api_version(),
        subresource,
        now: clock::now(),
    };
    record_update(&at.version.type_, old, new, &who, at.version.has_status());
}

/// Generates a name from `generateName` if the object has no name.
fn generate_name_if_missing(kind: &Kind, object: &mut Value) -> Result<(), StatusError> {
    const LETTERS: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";
    if !text(object, "/metadata/name").is_empty() {
        return Ok(());
    }
    let prefix = text(object, "/metadata/generateName");
    if prefix.is_empty() {
        let cause = FieldError::required("metadata.name", "name or generateName is required");
        return Err(StatusError::invalid(kind, "", &[cause]));
    }
    let mut random = clock::random();
    let mut name = prefix.to_owned();
    for _ in 0..5 {
        let place = usize::try_from(random % 27).unwrap_or_default();
        name.push(char::from(LETTERS[place]));
        random /= 27;
    }
    object["metadata"]["name"] = json!(name);
    Ok(())
}

/// Resets the status of a new object, for kinds whose status is written through the subresource.
pub(crate) fn reset_status(at: &RequestTarget<'_>, object: &mut Value) {
    set_status(object, at.empty_object().get("status").cloned());
}

fn set_status(object: &mut Value, status: Option<Value>) {
    if let Some(map) = object.as_object_mut() {
        match status {
            Some(status) => map.insert("status".to_owned(), status),
            None => map.remove("status"),
        };
    }
}

/// Restores from `old` the fields that this request may not change.
fn restore_read_only_fields(at: &RequestTarget<'_>, old: &Value, object: &mut Value) {
    match at.subresource {
        "status" => {
            let status = object.get("status").cloned();
            let managed = object["metadata"].get("managedFields").cloned();
            *object = old.clone();
            set_status(object, status);
            if let Some(managed) = managed {
                object["metadata"]["managedFields"] = managed;
            }
        }
        "finalize" => {
            let finalizers = object["spec"]["finalizers"].clone();
            *object = old.clone();
            object["spec"]["finalizers"] = finalizers;
        }
        _ => {
            if at.version.has_status() {
                set_status(object, old.get("status").cloned());
            }
            if at.kind.is_resource("", "namespaces") {
                object["spec"] = old["spec"].clone();
            }
        }
    }
    let identity = [
        "uid",
        "creationTimestamp",
        "deletionTimestamp",
        "deletionGracePeriodSeconds",
        "generation",
        "resourceVersion",
    ];
    for field in identity {
        match old["metadata"].get(field) {
            Some(value) => object["metadata"][field] = value.clone(),
            None => remove_metadata_fields(object, &[field]),
        }
    }
}

/// Whether the update leaves unchanged all fields that would increase the generation.
fn is_same_spec(at: &RequestTarget<'_>, old: &Value, new: &Value) -> bool {
    let has_status = at.version.custom.is_none() || at.version.has_status();
    let ignored = ["metadata", "apiVersion", "status"];
    is_equal_except(old, new, &ignored[..if has_status { 3 } else { 2 }])
}

/// Whether two objects are equal, ignoring the top-level fields in `ignored`.
fn is_equal_except(old: &Value, new: &Value, ignored: &[&str]) -> bool {
    let (Some(old), Some(new)) = (old.as_object(), new.as_object()) else {
        return old == new;
    };
    let counts = |(name, _): &(&String, &Value)| !ignored.contains(&name.as_str());
    let (old, new) = (old.iter().filter(counts), new.iter().filter(counts));
    old.eq(new)
}

fn finalizers(object: &Value) -> impl Iterator<Item = &Value> {
    object["metadata"]["finalizers"].items()
}

/// Rejects finalizers that are added to a terminating object.
fn validate_no_new_finalizers(old: &Value, object: &Value) -> Option<FieldError> {
    old.field("/metadata/deletionTimestamp")?;
    let new: Vec<String> = finalizers(object)
        .filter(|finalizer| !finalizers(old).any(|known| known == *finalizer))
        .map(ToString::to_string)
        .collect();
    let why = format!(
        "no new finalizers can be added if the object is being deleted, found new finalizers []string{{{}}}",
        new.join(", ")
    );
    (!new.is_empty()).then(|| FieldError::forbidden("metadata.finalizers", &why))
}

/// Whether an object is terminating and has no finalizers or grace period left.
pub(crate) fn is_ready_for_removal(object: &Value) -> bool {
    let waits = object["spec"]["finalizers"].items().len() > 0;
    let is_namespace = object["kind"] == "Namespace" && object["apiVersion"] == "v1";
    object.is_terminating()
        && finalizers(object).next().is_none()
        && object["metadata"]["deletionGracePeriodSeconds"]
            .as_i64()
            .unwrap_or_default()
            == 0
        && !(is_namespace && waits)
}

/// Whether two objects are equal, ignoring the timestamps in managedFields.
fn is_noop_update(old: &Value, object: &Value) -> bool {
    let managed = |object: &Value| {
        let mut entries = object["metadata"]["managedFields"].clone();
        for entry in entries.as_array_mut().into_iter().flatten() {
            drop(entry.as_object_mut().and_then(|entry| entry.remove("time")));
        }
        entries
    };
    is_equal_except(old, object, &["metadata"])
        && is_equal_except(&old["metadata"], &object["metadata"], &["managedFields"])
        && managed(old) == managed(object)
}
