//! Keeps the values of Secrets out of custom resources (docs/reference/secrets.md).
//!
//! An envelope, a snapshot or a Work is stored with a *reference* in place of each value: `secret-value:DIGEST`. One
//! Secret, the holder's [`ValuesSecret`], has the values by their digests. These fields count as values:
//!
//! | object | fields |
//! |---|---|
//! | a Secret | `data`, `stringData`, and the annotations that we don't read, because tools copy the data there |
//! | an override | what it writes into `data` or `stringData`, if it may select a Secret |
//! | an object from a chart | also its [generated fields](GeneratedFields) |
//!
//! Equal values have equal references, so anybody can compare two [`concealed`] objects. An API server rejects a Secret
//! with references, so a program that doesn't know them can't overwrite one on a cluster.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube_core::ObjectMeta;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_api::labels::PARENT_PLACEMENT;
use windlass_api::names::SECRETS_NAMESPACE;
use windlass_api::registry::keys;
use windlass_api::{ObjectKey, text};
use windlass_status::digest::Digest;

use crate::app_overrides::{is_override, secret_patches, selects_only_secrets};
use crate::envelope::is_envelope;
use crate::fields::{app_of, is_secret, is_vouched};
use crate::generated::GeneratedFields;
use crate::manifest::Manifest;
use crate::object::ObjectId;
use crate::pointer;
use crate::variables::substitute_with;

const PREFIX: &str = "secret-value:";
const DIGITS: usize = 32;
/// A reference is valid in `stringData`, unlike in `data`. This key is not.
const INVALID_KEY: &str = "(references)";
/// The domains of the annotations that decide how an object is placed.
const READ_DOMAINS: [&str; 5] = [
    "windlass.dev",
    "kubernetes-fleet.io",
    "helm.sh",
    "argoproj.io",
    "fluxcd.io",
];

/// The Secret that has the values of one holder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValuesSecret {
    pub key: ObjectKey,
    /// The value of [`keys::VALUES_FOR`].
    holder: &'static str,
}

impl ValuesSecret {
    /// The holder of a version's copies.
    pub const SNAPSHOT: &str = "snapshot";
    /// The holder of generated values.
    pub const CLUSTER: &str = "cluster";

    fn new(holder: &'static str, of: &ObjectKey, namespace: &str) -> Self {
        let name = text::start(&of.name, 200).trim_end_matches(['-', '.']);
        let hash = Digest::of_json(&json!([of.namespace, of.name])).short(10);
        let key = ObjectKey::namespaced(namespace, format!("windlass-{holder}-{name}-{hash}"));
        Self { key, holder }
    }

    /// A team's envelope can refer only to a Secret in its own namespace.
    #[must_use]
    pub fn of_app(envelope: &ObjectKey) -> Self {
        let own = Some(&*envelope.namespace).filter(|it| !it.is_empty());
        Self::new("app", envelope, own.unwrap_or(SECRETS_NAMESPACE))
    }

    #[must_use]
    pub fn of_addon(envelope: &ObjectKey) -> Self {
        Self::new("addon", envelope, SECRETS_NAMESPACE)
    }

    /// For a selected envelope; none if somebody has written it by hand.
    #[must_use]
    pub fn of_selected(envelope: &Manifest) -> Option<Self> {
        let (id, object) = (&envelope.id, &envelope.object);
        let key = ObjectKey::namespaced(id.namespace.as_deref().unwrap_or_default(), &id.name);
        match app_of(object) {
            Some(_) => Some(Self::of_app(&key)),
            None => (is_envelope(object) && is_vouched(object)).then(|| Self::of_addon(&key)),
        }
    }

    /// None if that part of a snapshot has no values. The snapshots of a placement share equal values.
    #[must_use]
    pub fn of_snapshot(part: &ObjectMeta) -> Option<Self> {
        let placement = part.labels.as_ref()?.get(PARENT_PLACEMENT)?;
        let placement =
            ObjectKey::namespaced(part.namespace.clone().unwrap_or_default(), placement);
        let digest = part.annotations.as_ref()?.get(keys::SECRET_VALUES)?;
        let mut secret = Self::new(Self::SNAPSHOT, &placement, SECRETS_NAMESPACE);
        secret.key.name = format!("{}-{digest}", secret.key.name);
        Some(secret)
    }

    #[must_use]
    pub fn of_work(work: &ObjectKey) -> Self {
        Self::new("work", work, &work.namespace)
    }

    /// For the generated values that an Addon has on a cluster.
    #[must_use]
    pub fn of_cluster(cluster: &str, addon: &str) -> Self {
        Self::new(
            Self::CLUSTER,
            &ObjectKey::namespaced(cluster, addon),
            SECRETS_NAMESPACE,
        )
    }

    /// The object to write. Its type can't change, so it never replaces somebody else's Secret.
    #[must_use]
    pub fn with(&self, values: &SecretValues) -> Secret {
        Secret {
            metadata: ObjectMeta {
                name: Some(self.key.name.clone()),
                namespace: Some(self.key.namespace.clone()),
                labels: Some([(keys::VALUES_FOR.to_owned(), self.holder.to_owned())].into()),
                ..ObjectMeta::default()
            },
            type_: Some(keys::VALUES_SECRET_TYPE.to_owned()),
            data: Some(values.0.clone()),
            ..Secret::default()
        }
    }
}

/// Values by their digests. Base64 is stored decoded and all else as JSON, so that the largest Secret fits into one.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct SecretValues(BTreeMap<String, ByteString>);

impl std::fmt::Debug for SecretValues {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

impl SecretValues {
    /// The values that [`conceal`] would take out of these objects.
    pub fn of<'a>(objects: impl IntoIterator<Item = &'a Value>) -> Self {
        let fields = objects.into_iter().flat_map(value_fields);
        let entries = fields.filter(|it| it.digest().is_none()).map(|field| {
            let decoded = field.value.as_str().and_then(|it| STANDARD.decode(it).ok());
            let bytes = decoded.unwrap_or_else(|| field.value.to_string().into_bytes());
            (digest_of(field.value), ByteString(bytes))
        });
        Self(BTreeMap::from_iter(entries))
    }

    #[must_use]
    pub fn in_secret(secret: Secret) -> Self {
        Self(secret.data.unwrap_or_default())
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// A value that somebody has edited counts as missing.
    fn get(&self, digest: &str) -> Option<Value> {
        let bytes = &self.0.get(digest)?.0;
        let readings = [
            Some(STANDARD.encode(bytes).into()),
            serde_json::from_slice(bytes).ok(),
        ];
        readings
            .into_iter()
            .flatten()
            .find(|it| digest_of(it) == digest)
    }

    /// Replaces the references in an object by their values. If one is missing, the object stays as it is.
    pub fn reveal(&self, object: &mut Value) {
        let fields = value_fields(object);
        let references = fields.iter().filter_map(|it| Some((it, it.digest()?)));
        let edits =
            references.map(|(field, digest)| Some((field.pointer.clone(), self.get(digest)?)));
        let Some(edits) = edits.collect::<Option<Vec<_>>>() else {
            return;
        };
        for texts in string_data_maps(&fields) {
            if let Some(Value::Object(texts)) = object.pointer_mut(&texts) {
                texts.remove(INVALID_KEY);
            }
        }
        set_all(object, edits);
    }

    /// As [`Self::reveal`].
    #[must_use]
    pub fn revealed(&self, manifest: &Arc<Manifest>) -> Arc<Manifest> {
        if !has_references(&manifest.object) {
            return Arc::clone(manifest);
        }
        let mut object = manifest.object.clone();
        self.reveal(&mut object);
        Arc::new(manifest.with_object(object))
    }
}

/// Replaces the values in an object by references.
pub fn conceal(object: &mut Value) {
    let mut fields = value_fields(object);
    fields.retain(|it| it.digest().is_none());
    let edits = Vec::from_iter(fields.iter().map(|it| (it.pointer.clone(), it.reference())));
    for texts in string_data_maps(&fields) {
        if let Some(Value::Object(texts)) = object.pointer_mut(&texts) {
            texts.insert(INVALID_KEY.to_owned(), "".into());
        }
    }
    set_all(object, edits);
}

/// As [`conceal`]. An object without values is not copied.
#[must_use]
pub fn concealed(object: &Value) -> Cow<'_, Value> {
    let mut object = Cow::Borrowed(object);
    if value_fields(&object).iter().any(|it| it.digest().is_none()) {
        conceal(object.to_mut());
    }
    object
}

/// As [`concealed`].
#[must_use]
pub fn concealed_manifest(manifest: &Arc<Manifest>) -> Arc<Manifest> {
    match concealed(&manifest.object) {
        Cow::Borrowed(_) => Arc::clone(manifest),
        Cow::Owned(object) => Arc::new(manifest.with_object(object)),
    }
}

#[must_use]
pub fn has_references(object: &Value) -> bool {
    first_with_references([object]).is_some()
}

/// Names the first object, also in an envelope, that has a reference in place of a value.
pub fn first_with_references<'a>(objects: impl IntoIterator<Item = &'a Value>) -> Option<String> {
    let mut fields = objects.into_iter().flat_map(value_fields);
    let found = fields.find(|it| it.digest().is_some())?;
    Some(ObjectId::of(found.object).to_string())
}

/// Names the first object, also in an envelope, that has a reference where Windlass never writes one. Anybody who can read
/// a snapshot knows its references, so a user could otherwise copy a value into an object that they may read.
#[must_use]
pub fn first_with_foreign_references(selected: &Manifest) -> Option<String> {
    let is_ours = |field: &ValueField<'_>| match app_of(&selected.object) {
        Some(_) => is_secret(field.object) || selects_only_secrets(field.object),
        None => ValuesSecret::of_selected(selected).is_some(),
    };
    let mut fields = value_fields(&selected.object).into_iter();
    let found = fields.find(|it| it.digest().is_some() && !is_ours(it))?;
    Some(ObjectId::of(found.object).to_string())
}

/// The value of [`keys::SECRET_VALUES`]; none without values. It is the same with and without references.
pub fn values_digest<'a>(objects: impl IntoIterator<Item = &'a Value>) -> Option<String> {
    let fields = objects.into_iter().flat_map(value_fields);
    let digests = BTreeSet::from_iter(fields.map(|it| {
        it.digest()
            .map_or_else(|| digest_of(it.value), str::to_owned)
    }));
    (!digests.is_empty()).then(|| digest_of(&json!(digests)))
}

fn digest_of(value: &Value) -> String {
    Digest::of_json(value).short(DIGITS)
}

fn set_all(object: &mut Value, edits: Vec<(String, Value)>) {
    for (pointer, value) in edits {
        if let Some(field) = object.pointer_mut(&pointer) {
            *field = value;
        }
    }
}

/// A field with a value or a reference.
struct ValueField<'a> {
    /// From the root of the envelope, if there is one.
    pointer: String,
    value: &'a Value,
    object: &'a Value,
}

impl ValueField<'_> {
    /// None unless the field has a reference.
    fn digest(&self) -> Option<&str> {
        self.value.as_str()?.strip_prefix(PREFIX)?.get(..DIGITS)
    }

    /// A patch keeps its variables, because they decide which clusters get the same objects.
    fn reference(&self) -> Value {
        let mut text = format!("{PREFIX}{}", digest_of(self.value));
        if is_override(self.object) {
            drop(substitute_with(self.value, &mut |variable| {
                text = format!("{text} {variable}");
                Ok(String::new())
            }));
        }
        text.into()
    }
}

/// The pointers to the `stringData` of the Secrets that have some of these fields there.
fn string_data_maps(fields: &[ValueField<'_>]) -> BTreeSet<String> {
    let of_secrets = fields.iter().filter(|it| is_secret(it.object));
    let maps = of_secrets.filter_map(|it| Some(it.pointer.rsplit_once('/')?.0));
    BTreeSet::from_iter(
        maps.filter(|it| it.ends_with("/stringData"))
            .map(str::to_owned),
    )
}

/// The fields of the module's table, in an object or in the objects of an envelope.
fn value_fields(object: &Value) -> Vec<ValueField<'_>> {
    let mut fields = Vec::new();
    match object["data"].as_object().filter(|_| is_envelope(object)) {
        Some(inner) => {
            for (key, object) in inner {
                for root in value_roots(object) {
                    let at = format!("/data/{}{root}", pointer::escape(key));
                    add_leaves(object, at, object.pointer(&root), &mut fields);
                }
            }
        }
        None => {
            for root in value_roots(object) {
                add_leaves(object, root.clone(), object.pointer(&root), &mut fields);
            }
        }
    }
    fields
}

fn add_leaves<'a>(
    object: &'a Value,
    pointer: String,
    value: Option<&'a Value>,
    fields: &mut Vec<ValueField<'a>>,
) {
    match value {
        Some(Value::Object(map)) => {
            for (key, value) in map {
                let pointer = format!("{pointer}/{}", pointer::escape(key));
                add_leaves(object, pointer, Some(value), fields);
            }
        }
        Some(value) if !value.is_null() && value != "" => fields.push(ValueField {
            pointer,
            value,
            object,
        }),
        _ => {}
    }
}

/// The pointers at and below which one object has values.
fn value_roots(object: &Value) -> Vec<String> {
    if is_secret(object) {
        let annotations = object["metadata"]["annotations"].as_object();
        let unread = annotations
            .into_iter()
            .flatten()
            .filter(|it| !is_read(it.0));
        let unread = unread.map(|it| format!("/metadata/annotations/{}", pointer::escape(it.0)));
        return Vec::from_iter(unread.chain(["/data", "/stringData"].map(str::to_owned)));
    }
    if is_override(object) {
        return secret_patches(object);
    }
    let generated = GeneratedFields::of(object).unwrap_or_default();
    Vec::from_iter(generated.value_fields().chain(&generated.copies).cloned())
}

fn is_read(annotation: &str) -> bool {
    let domain = annotation.split_once('/').unwrap_or_default().0;
    READ_DOMAINS.iter().any(|it| domain.ends_with(it))
        || annotation == "kubernetes.io/service-account.name"
}

#[cfg(test)]
mod tests;
