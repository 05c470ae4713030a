//! The envelopes of an Addon on the hub: checks their content, and writes them. The hub watches only their metadata,
//! and reads the content once per resourceVersion.

use std::collections::{BTreeMap, BTreeSet};
use std::slice;
use std::sync::Arc;

use futures::{StreamExt, stream};
use k8s_openapi::api::core::v1::{Namespace, Secret};
use kube::ResourceExt;
use kube::core::{ApiResource, DynamicObject};
use serde_json::{Value, json};
use windlass_addons::pack::{Envelope, Mark};
use windlass_addons::placed::{Outcome, Why};
use windlass_api::ObjectKey;
use windlass_api::addon::{Addon, RenderedEnvelope};
use windlass_api::registry::{keys, reasons};
use windlass_cluster::{ApiError, Propagation, Writer};
use windlass_objects::fields::annotate;
use windlass_objects::secret_values::{
    SecretValues, ValuesSecret, conceal, concealed, has_references, values_digest,
};
use windlass_plan::selection::renders::{content, kind_of};
use windlass_status::digest::Digest;

use super::addon::AddonActor;
use super::owner::{has_same_name, is_owned_by};
use crate::caches::addons::DynamicObjectMeta;
use crate::owner::owner_reference;
use crate::secret_values;

/// Maximum number of envelopes written at the same time.
const AT_ONCE: usize = 4;

/// Converts envelopes to entries of the Addon's status.
pub(super) fn status_entries(envelopes: &[Envelope]) -> Vec<RenderedEnvelope> {
    let listed = envelopes.iter().map(|envelope| RenderedEnvelope {
        namespace: envelope.namespace.clone(),
        name: envelope.name.clone(),
        digest: content(&concealed(&envelope.to_selected_object())).to_string(),
    });
    listed.collect()
}

pub(super) fn envelope_api_resource(listed: &RenderedEnvelope) -> ApiResource {
    ApiResource::from_gvk(&kind_of(listed))
}

fn key_of(listed: &RenderedEnvelope) -> ObjectKey {
    ObjectKey::namespaced(
        listed.namespace.as_deref().unwrap_or_default(),
        &listed.name,
    )
}

/// Converts an existing envelope to an entry of the Addon's status, without a digest.
pub(super) fn status_entry_without_digest(
    namespaced: bool,
    meta: &DynamicObjectMeta,
) -> RenderedEnvelope {
    RenderedEnvelope {
        namespace: meta.namespace().filter(|_| namespaced),
        name: meta.name_any(),
        digest: String::new(),
    }
}

/// Whether all envelopes exist and have the expected content.
pub(super) async fn are_all_up_to_date(
    actor: &AddonActor,
    addon: &Addon,
    listed: &[RenderedEnvelope],
) -> Result<bool, ApiError> {
    for envelope in listed {
        if !is_up_to_date(actor, addon, envelope).await? {
            return Ok(false);
        }
    }
    Ok(true)
}

async fn is_up_to_date(
    actor: &AddonActor,
    addon: &Addon,
    envelope: &RenderedEnvelope,
) -> Result<bool, ApiError> {
    let name = addon.name_any();
    let meta = actor
        .world
        .addons
        .envelope(envelope.namespace.is_some(), &key_of(envelope));
    let Some(version) = meta
        .filter(|meta| has_label_and_owner(meta, addon))
        .and_then(|meta| meta.resource_version())
    else {
        return Ok(false);
    };
    if let Some(digest) = actor.seen.get(&name, envelope, &version) {
        return Ok(digest.is(&envelope.digest));
    }
    let live = read(&actor.writer, envelope).await?;
    let Some(live) = live.filter(|it| !has_references(&it.object)) else {
        return Ok(false);
    };
    if let Some(version) = live.object["metadata"]["resourceVersion"].as_str() {
        actor.seen.put(&name, envelope, version, live.digest);
    }
    Ok(live.digest.is(&envelope.digest))
}

/// An envelope on the hub.
pub(super) struct LiveEnvelope {
    /// With the values of its Secrets, unless they are missing or the caller may not read them.
    pub object: Value,
    /// Of the content as it is stored.
    pub digest: Digest,
}

pub(super) async fn read(
    hub: &Writer,
    listed: &RenderedEnvelope,
) -> Result<Option<LiveEnvelope>, ApiError> {
    let (kind, namespace) = (envelope_api_resource(listed), listed.namespace.as_deref());
    let Some(live) = hub.get_dyn(&kind, namespace, &listed.name).await? else {
        return Ok(None);
    };
    let (digest, mut object) = (content(&live.data), json!(live));
    secret_values::reveal(
        hub.client(),
        &values_secret(listed),
        slice::from_mut(&mut object),
    )
    .await?;
    Ok(Some(LiveEnvelope { object, digest }))
}

fn values_secret(listed: &RenderedEnvelope) -> ValuesSecret {
    ValuesSecret::of_addon(&key_of(listed))
}

/// Takes the values of Secrets out of an envelope, and returns the Secret for them; none if it has no values.
pub(super) fn split_values(
    envelope: &mut Value,
    listed: &RenderedEnvelope,
    mark: &Mark,
) -> Option<Secret> {
    let values = SecretValues::of([&*envelope]);
    annotate(envelope, keys::SECRET_VALUES, &values_digest([&*envelope])?);
    conceal(envelope);
    let mut secret = values_secret(listed).with(&values);
    secret.metadata.owner_references = Some(vec![mark.owner.clone()]);
    Some(secret)
}

/// Deletes the Secret of an envelope, if it has one.
async fn delete_values(actor: &AddonActor, meta: &DynamicObjectMeta) -> Result<(), ApiError> {
    match meta.annotations().contains_key(keys::SECRET_VALUES) {
        true => {
            secret_values::delete(
                &actor.writer,
                &ValuesSecret::of_addon(&ObjectKey::of_metadata(&meta.metadata)),
            )
            .await
        }
        false => Ok(()),
    }
}

/// Whether an envelope has both the Addon's label, for selection, and its owner reference, for garbage collection.
fn has_label_and_owner(meta: &DynamicObjectMeta, addon: &Addon) -> bool {
    meta.labels().get(keys::ADDON) == Some(&addon.name_any()) && is_owned_by(meta, addon)
}

/// Finds an object of another owner whose name conflicts with one of the envelopes.
pub(super) async fn find_name_conflict(
    actor: &AddonActor,
    addon: &Addon,
    envelopes: &[Envelope],
) -> Result<Option<Outcome>, ApiError> {
    for listed in status_entries(envelopes) {
        let namespaced = listed.namespace.is_some();
        let known = actor.world.addons.envelope(namespaced, &key_of(&listed));
        if known.is_some_and(|meta| was_created_for_addon(&*meta, addon)) {
            continue;
        }
        let (kind, namespace) = (envelope_api_resource(&listed), listed.namespace.as_deref());
        let live = actor.writer.get_dyn(&kind, namespace, &listed.name).await?;
        if live.is_some_and(|live| !was_created_for_addon(&live, addon)) {
            let message = format!(
                "{} {} already exists and does not belong to this Addon; rename the Addon, or delete it, which also \
                 deletes the objects and data that it has placed on clusters",
                kind.kind,
                key_of(&listed)
            );
            return Ok(Some(Outcome::Refused(Why::new(
                reasons::ENVELOPE_CONFLICT,
                message,
            ))));
        }
    }
    Ok(None)
}

/// Whether an object was created for this Addon or for an earlier one of that name, even if it was orphaned since.
fn was_created_for_addon<K: ResourceExt>(object: &K, addon: &Addon) -> bool {
    let owners = object.owner_references();
    let is_marked = object.labels().get(keys::ADDON) == Some(&addon.name_any())
        && object.annotations().contains_key(keys::ADDON_RENDER);
    owners.iter().any(|owner| has_same_name(owner, addon)) || (owners.is_empty() && is_marked)
}

/// Finds a listed envelope among `objects`. Returns `None` if it is missing or has other content.
pub(super) fn find_listed_envelope(
    objects: &[Value],
    listed: &RenderedEnvelope,
) -> Option<Envelope> {
    let text = |object: &Value, pointer: &str| {
        let text = object.pointer(pointer).and_then(Value::as_str);
        text.map(str::to_owned)
    };
    let object = objects.iter().find(|object| {
        text(object, "/kind") == Some(kind_of(listed).kind)
            && text(object, "/metadata/name").as_deref() == Some(&*listed.name)
            && text(object, "/metadata/namespace") == listed.namespace
            && content(&concealed(object)).is(&listed.digest)
            && !has_references(object)
    })?;
    let data = object.get("data")?.as_object()?;
    Some(Envelope {
        namespace: listed.namespace.clone(),
        name: listed.name.clone(),
        data: data
            .iter()
            .map(|(key, object)| (key.clone(), object.clone()))
            .collect(),
    })
}

/// Creates the namespaces that envelopes need. Like Helm, the hub does not delete them with the Addon, because they
/// may contain other objects by then. `own` is the Addon's namespace as rendered by the chart. Its labels and
/// annotations (for pod security, for example) apply only if the hub creates the namespace here, because an existing
/// one belongs to somebody else.
async fn ensure_namespaces(
    actor: &AddonActor,
    addon: &Addon,
    envelopes: &[Envelope],
    own: Option<&Value>,
) -> Result<(), ApiError> {
    let mut names: BTreeSet<&str> = envelopes
        .iter()
        .filter_map(|envelope| envelope.namespace.as_deref())
        .collect();
    names.insert(&addon.spec.namespace);
    names.retain(|name| !actor.filter.is_reserved(name));
    for name in names {
        if actor.writer.get::<Namespace>(None, name).await?.is_some() {
            continue;
        }
        let mut namespace = Namespace::default();
        namespace.metadata.name = Some(name.to_owned());
        if let Some(own) = own.filter(|_| name == addon.spec.namespace) {
            namespace.metadata.labels = user_metadata_entries(own, "labels");
            namespace.metadata.annotations = user_metadata_entries(own, "annotations");
        }
        match actor.writer.create(&namespace).await {
            Ok(_) | Err(ApiError::AlreadyExists(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Labels or annotations of a rendered object, without those that control the hub or Helm.
fn user_metadata_entries(object: &Value, field: &str) -> Option<BTreeMap<String, String>> {
    let all = object.get("metadata")?.get(field)?.as_object()?;
    let counts = |key: &str| {
        let domain = key.split_once('/').map_or("", |(domain, _)| domain);
        let is_of = |whose: &&str| domain == *whose || domain.ends_with(&format!(".{whose}"));
        !["kubernetes-fleet.io", "windlass.dev", "helm.sh"]
            .iter()
            .any(is_of)
    };
    let texts = all.iter().filter(|(key, _)| counts(key));
    let texts = texts.filter_map(|(key, value)| Some((key.clone(), value.as_str()?.to_owned())));
    Some(texts.collect())
}

/// Writes the envelopes and the namespaces that they need; see [`ensure_namespaces`] for `own`.
///
/// # Errors
/// A rejection by the API server is returned as an outcome; an error means that it did not answer.
pub(super) async fn write(
    actor: &AddonActor,
    addon: &Addon,
    envelopes: &[Envelope],
    render: Digest,
    own: Option<&Value>,
) -> Result<Result<(), Outcome>, ApiError> {
    let refused = |result: Result<(), ApiError>| match result {
        Err(ApiError::Rejected(message)) => {
            let why = Why::new(reasons::ENVELOPE_NOT_WRITTEN, message);
            Ok(Err(Outcome::Failed(why, None)))
        }
        other => other.map(Ok),
    };
    let made = refused(ensure_namespaces(actor, addon, envelopes, own).await)?;
    if made.is_err() {
        return Ok(made);
    }
    let mark = Mark {
        addon: addon.name_any(),
        render,
        owner: owner_reference(addon),
    };
    let writes: Vec<_> = envelopes
        .iter()
        .zip(status_entries(envelopes))
        .map(|(envelope, listed)| {
            let mut object = envelope.object(&mark, envelopes.len());
            let values = split_values(&mut object, &listed, &mark);
            async move { write_one(actor, addon, object, values, &listed).await }
        })
        .collect();
    let results: Vec<_> = stream::iter(writes)
        .buffer_unordered(AT_ONCE)
        .collect()
        .await;
    refused(results.into_iter().collect())
}

async fn write_one(
    actor: &AddonActor,
    addon: &Addon,
    object: Value,
    values: Option<Secret>,
    listed: &RenderedEnvelope,
) -> Result<(), ApiError> {
    let mut object: DynamicObject = serde_json::from_value(object).map_err(|error| {
        ApiError::Rejected(format!(
            "envelope {} can't be created: {error}",
            listed.name
        ))
    })?;
    let namespaced = listed.namespace.is_some();
    let known = actor.world.addons.envelope(namespaced, &key_of(listed));
    // The envelope may already be written, if the hub crashed or a later write failed.
    let is_marked = |meta: &Arc<DynamicObjectMeta>| {
        let marks = [keys::ADDON_RENDER, keys::ADDON_PARTS];
        marks
            .iter()
            .all(|mark| meta.annotations().get(*mark) == object.annotations().get(*mark))
    };
    if known.as_ref().is_some_and(is_marked) && is_up_to_date(actor, addon, listed).await? {
        return Ok(());
    }
    match (&values, &known) {
        (Some(secret), _) => secret_values::write(&actor.writer, secret).await?,
        (None, Some(known)) => delete_values(actor, known).await?,
        (None, None) => {}
    }
    object.metadata.resource_version = known.and_then(|known| known.resource_version());
    let live = create_or_replace(actor, addon, object, listed).await?;
    let digest = content(&live.data);
    if let Some(version) = live.resource_version() {
        actor.seen.put(&addon.name_any(), listed, &version, digest);
    }
    actor.world.addons.observe_envelope(namespaced, &live);
    if digest.is(&listed.digest) {
        return Ok(());
    }
    // Report the change as a rejection, or the hub would rewrite the envelope forever.
    Err(ApiError::Rejected(format!(
        "the hub's API server stored {} {} with changes; check for a mutating webhook or admission policy",
        kind_of(listed).kind,
        key_of(listed)
    )))
}

/// Replaces the envelope if `object` has a resourceVersion, and creates it otherwise.
async fn create_or_replace(
    actor: &AddonActor,
    addon: &Addon,
    mut object: DynamicObject,
    listed: &RenderedEnvelope,
) -> Result<DynamicObject, ApiError> {
    let (kind, namespace) = (envelope_api_resource(listed), listed.namespace.as_deref());
    if object.metadata.resource_version.is_some() {
        return actor.writer.replace_dyn(&kind, &object).await;
    }
    match actor.writer.create_dyn(&kind, &object).await {
        // The existing object may be this Addon's envelope that lost its label or was just created. The hub does not
        // touch objects of other owners.
        Err(ApiError::AlreadyExists(message)) => {
            let live = actor.writer.get_dyn(&kind, namespace, &listed.name).await?;
            let live = live.filter(|live| was_created_for_addon(live, addon));
            let Some(live) = live else {
                return Err(ApiError::Conflict(message));
            };
            object.metadata.resource_version = live.resource_version();
            actor.writer.replace_dyn(&kind, &object).await
        }
        other => other,
    }
}

/// Deletes the Addon's envelopes that are not listed, which are left over from earlier renders.
pub(super) async fn prune(
    actor: &AddonActor,
    addon: &Addon,
    listed: &[RenderedEnvelope],
) -> Result<(), ApiError> {
    for (namespaced, meta) in actor.world.addons.envelopes_of(&addon.name_any()) {
        let namespace = meta.namespace();
        let name = meta.name_any();
        let is_listed = listed
            .iter()
            .any(|envelope| envelope.name == name && envelope.namespace == namespace);
        if is_listed
            || !has_label_and_owner(&meta, addon)
            || meta.metadata.deletion_timestamp.is_some()
        {
            continue;
        }
        delete_values(actor, &meta).await?;
        actor
            .writer
            .delete_dyn(
                &envelope_api_resource(&status_entry_without_digest(namespaced, &meta)),
                namespace.as_deref(),
                &name,
                meta.uid().as_deref(),
                Propagation::Background,
            )
            .await?;
        tracing::info!(
            name,
            label = keys::ADDON,
            "an envelope of an earlier render is removed"
        );
    }
    Ok(())
}
