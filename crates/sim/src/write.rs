//! Handles create and update requests.

use std::sync::Arc;

use serde_json::{Value, json};
use windlass_cluster::clock;

use crate::admission::Review;
use crate::checks;
use crate::control::DEFINITIONS;
use crate::defaults;
use crate::kinds::{Kind, Lookup, text};
use crate::managed::{Who, updated};
use crate::refusal::{Cause, Refusal};
use crate::state::{At, How, State, Written, forget, uid};
use crate::store::{Stored, key};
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

impl State {
    pub(crate) fn create(
        &mut self,
        at: &At<'_>,
        body: Value,
        how: &How<'_>,
    ) -> Result<Written, Refusal> {
        let mut warnings = Vec::new();
        let body = Self::addressed(at, body)?;
        let mut object = Self::normalised(at, body, how.validation, &mut warnings)?;
        name(at.kind, &mut object)?;
        self.admit(at.kind, at.namespace, text(&object, "/metadata/name"))?;
        if at.version.has_status() {
            without_status(at, &mut object);
        }
        track(at, "", how, &at.empty(), &mut object);
        let object = self.insert(at, object, how)?;
        Ok(Written { object, warnings })
    }

    /// Validates a new object, and stores it unless the request is a dry run.
    pub(crate) fn insert(
        &mut self,
        at: &At<'_>,
        object: Value,
        how: &How<'_>,
    ) -> Result<Stored, Refusal> {
        let object = self.completed(at, object, how)?;
        let object = if how.dry_run {
            Arc::new(object)
        } else {
            self.commit(at.kind, object)
        };
        Ok(Self::shown(at, &object))
    }

    /// Sets a new object's UID and other generated fields, then runs validation and admission.
    fn completed(&self, at: &At<'_>, mut object: Value, how: &How<'_>) -> Result<Value, Refusal> {
        let name = text(&object, "/metadata/name").to_owned();
        let key = key(at.namespace, &name);
        if self.store.get(at.kind, &key).is_some() {
            return Err(Refusal::already_exists(at.kind, &name));
        }
        forget(&mut object, &SERVER_SET);
        object["metadata"]["uid"] = json!(uid());
        object["metadata"]["creationTimestamp"] = json!(clock::now().to_string());
        if at.has_generation() {
            object["metadata"]["generation"] = json!(1);
        }
        if at.version.custom.is_none() {
            defaults::allocate(&at.kind.kind, &mut object, self.store.revision() + 1);
        }
        let mut causes: Vec<Cause> = checks::name(at.kind, &name).into_iter().collect();
        causes.extend(Self::causes(at, &object, None));
        refuse(at, &name, &causes)?;
        Self::fits(at, &object)?;
        let review = Review {
            operation: "CREATE",
            user: how.user,
            object: &object,
            old: &Value::Null,
            options: json!({}),
        };
        self.review(&at.named(at.namespace, &name), &review)?;
        Ok(object)
    }

    /// Rejects a create if the CRD is terminating, or if the namespace is missing or terminating.
    pub(crate) fn admit(&self, kind: &Kind, namespace: &str, name: &str) -> Result<(), Refusal> {
        let definition = self.store.at(DEFINITIONS, &kind.resource());
        if definition.is_some_and(|found| found.is_terminating()) {
            let why = "create not allowed while custom resource definition is terminating";
            return Err(Refusal::forbidden(kind, name, why, &[]));
        }
        if !kind.namespaced {
            return Ok(());
        }
        let Some(namespaces) = self.kinds.find("", "namespaces") else {
            return Ok(());
        };
        let Some(found) = self.store.get(namespaces, namespace) else {
            return Err(Refusal::not_found(namespaces, namespace));
        };
        if found.is_terminating() {
            let why = format!(
                "unable to create new content in namespace {namespace} because it is being terminated"
            );
            let message = format!("namespace {namespace} is being terminated");
            let cause = Cause::new("NamespaceTerminating", "metadata.namespace", message);
            return Err(Refusal::forbidden(kind, name, &why, &[cause]));
        }
        Ok(())
    }

    /// Returns an object's validation errors.
    fn causes(at: &At<'_>, object: &Value, old: Option<&Value>) -> Vec<Cause> {
        let mut causes = checks::metadata(at.kind, object);
        let Some(custom) = &at.version.custom else {
            causes.extend(checks::object(at.kind, object, old));
            return causes;
        };
        structural::validate(&custom.schema, object, old, "", &mut causes);
        if causes.iter().any(|cause| BLOCKING.contains(&cause.reason)) {
            let why = "some validation rules were not checked because the object was invalid; correct the existing \
                errors to complete validation";
            causes.push(Cause::invalid("<nil>", &Value::Null, why));
        } else if old.is_none_or(|old| !is_same_but(old, object, custom.ignored_by_rules())) {
            causes.extend(custom.broken_rules(object, old));
        }
        causes
    }

    /// Handles a PUT of an object or a subresource.
    pub(crate) fn replace(
        &mut self,
        at: &At<'_>,
        body: Value,
        how: &How<'_>,
    ) -> Result<Written, Refusal> {
        let mut warnings = Vec::new();
        let body = Self::addressed(at, body)?;
        let old = Arc::clone(self.read(at)?);
        let version = text(&body, "/metadata/resourceVersion");
        if version.is_empty() && at.version.custom.is_some() {
            return Err(Refusal::no_version(at.kind, at.name));
        }
        Self::is_current(at, &body, &old)?;
        let object = Self::normalised(at, body, how.validation, &mut warnings)?;
        let object = self.update(at, &old, object, how, true)?;
        Ok(Written { object, warnings })
    }

    /// Returns a conflict if the body has a UID or resourceVersion that differs from the stored object's.
    pub(crate) fn is_current(at: &At<'_>, body: &Value, old: &Value) -> Result<(), Refusal> {
        let given = |field: &str| {
            let path = format!("/metadata/{field}");
            let (given, is) = (text(body, &path), text(old, &path));
            (!given.is_empty() && given != is).then(|| (given.to_owned(), is.to_owned()))
        };
        if let Some((given, is)) = given("uid") {
            let why = format!(
                "Precondition failed: UID in precondition: {given}, UID in object meta: {is}"
            );
            return Err(Refusal::conflict(at.kind, at.name, &why));
        }
        match given("resourceVersion") {
            Some(_) => Err(Refusal::modified(at.kind, at.name)),
            None => Ok(()),
        }
    }

    /// Replaces `old` with a normalised object. If `tracks` is true, updates managedFields from the difference.
    pub(crate) fn update(
        &mut self,
        at: &At<'_>,
        old: &Stored,
        mut object: Value,
        how: &How<'_>,
        tracks: bool,
    ) -> Result<Stored, Refusal> {
        let shown = Self::shown(at, old);
        combine(at, &shown, &mut object);
        if tracks {
            track(at, at.subresource, how, &shown, &mut object);
        }
        if at.has_generation() && !is_same_spec(at, &shown, &object) {
            let generation = shown["metadata"]["generation"].as_i64().unwrap_or_default();
            object["metadata"]["generation"] = json!(generation + 1);
        }
        let mut causes = Self::causes(at, &object, Some(&shown));
        if let Some(cause) = new_finalizers(&shown, &object) {
            // A real API server reports this validation error twice.
            causes.extend([cause.clone(), cause]);
        }
        refuse(at, at.name, &causes)?;
        if is_same(&shown, &object) {
            return Ok(shown);
        }
        Self::fits(at, &object)?;
        let review = Review {
            operation: "UPDATE",
            user: how.user,
            object: &object,
            old: &shown,
            options: json!({}),
        };
        self.review(at, &review)?;
        if how.dry_run {
            return Ok(Arc::new(object));
        }
        if is_finished(&object) {
            self.discard(at.kind, &at.key());
            return Ok(Arc::new(object));
        }
        let stored = self.commit(at.kind, object);
        Ok(Self::shown(at, &stored))
    }
}

fn refuse(at: &At<'_>, name: &str, causes: &[Cause]) -> Result<(), Refusal> {
    match causes {
        [] => Ok(()),
        causes => Err(Refusal::invalid(at.kind, name, causes)),
    }
}

/// Records in `managedFields` which fields a create or an update has set.
fn track(at: &At<'_>, subresource: &str, how: &How<'_>, old: &Value, new: &mut Value) {
    let who = Who {
        manager: how.manager,
        api_version: &at.api_version(),
        subresource,
        now: clock::now(),
    };
    updated(&at.version.type_, old, new, &who, at.version.has_status());
}

/// Generates a name from `generateName` if the object has no name.
fn name(kind: &Kind, object: &mut Value) -> Result<(), Refusal> {
    const LETTERS: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";
    if !text(object, "/metadata/name").is_empty() {
        return Ok(());
    }
    let prefix = text(object, "/metadata/generateName");
    if prefix.is_empty() {
        let cause = Cause::required("metadata.name", "name or generateName is required");
        return Err(Refusal::invalid(kind, "", &[cause]));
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
pub(crate) fn without_status(at: &At<'_>, object: &mut Value) {
    set_status(object, at.empty().get("status").cloned());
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
fn combine(at: &At<'_>, old: &Value, object: &mut Value) {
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
            if at.kind.is("", "namespaces") {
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
            None => forget(object, &[field]),
        }
    }
}

/// Whether the update leaves unchanged all fields that would increase the generation.
fn is_same_spec(at: &At<'_>, old: &Value, new: &Value) -> bool {
    let has_status = at.version.custom.is_none() || at.version.has_status();
    let ignored = ["metadata", "apiVersion", "status"];
    is_same_but(old, new, &ignored[..if has_status { 3 } else { 2 }])
}

/// Whether two objects are equal, ignoring the top-level fields in `ignored`.
fn is_same_but(old: &Value, new: &Value, ignored: &[&str]) -> bool {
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
fn new_finalizers(old: &Value, object: &Value) -> Option<Cause> {
    old.field("/metadata/deletionTimestamp")?;
    let new: Vec<String> = finalizers(object)
        .filter(|finalizer| !finalizers(old).any(|known| known == *finalizer))
        .map(ToString::to_string)
        .collect();
    let why = format!(
        "no new finalizers can be added if the object is being deleted, found new finalizers []string{{{}}}",
        new.join(", ")
    );
    (!new.is_empty()).then(|| Cause::forbidden("metadata.finalizers", &why))
}

/// Whether an object is terminating and has no finalizers or grace period left.
pub(crate) fn is_finished(object: &Value) -> bool {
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
fn is_same(old: &Value, object: &Value) -> bool {
    let managed = |object: &Value| {
        let mut entries = object["metadata"]["managedFields"].clone();
        for entry in entries.as_array_mut().into_iter().flatten() {
            drop(entry.as_object_mut().and_then(|entry| entry.remove("time")));
        }
        entries
    };
    is_same_but(old, object, &["metadata"])
        && is_same_but(&old["metadata"], &object["metadata"], &["managedFields"])
        && managed(old) == managed(object)
}
