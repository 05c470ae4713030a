//! Reads and writes the Secrets that have the values of envelopes, snapshots and Works
//! ([`windlass_objects::secret_values`]). The Secret of an envelope or a snapshot is written before it, and deleted
//! before it, so no value outlives what refers to it. A Work owns its Secret instead.

use std::sync::Arc;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::{Namespace, Secret};
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use serde_json::{Value, json};
use windlass_api::names::SECRETS_NAMESPACE;
use windlass_api::registry::keys;
use windlass_api::scoped::{Snapshot, SnapshotMeta};
use windlass_api::{ObjectKey, labels};
use windlass_cluster::error::none_if_refused;
use windlass_cluster::{ApiError, Writer};
use windlass_objects::generated::own::OwnRenders;
use windlass_objects::secret_values::{
    SecretValues, ValuesSecret, conceal, has_references, values_digest,
};
use windlass_plan::snapshots::Group;

const RENDERS_KEY: &str = "renders";

/// The values in a Secret; none if it does not exist.
///
/// # Errors
/// The hub did not answer, or refused.
pub async fn read(hub: &Client, from: &ValuesSecret) -> Result<SecretValues, ApiError> {
    let api: Api<Secret> = Api::namespaced(hub.clone(), &from.key.namespace);
    let found = api.get_opt(&from.key.name).await;
    let found = found.map_err(ApiError::from_kube)?;
    Ok(found.map(SecretValues::in_secret).unwrap_or_default())
}

/// As [`read`]; also none if the caller may not read the Secret.
async fn read_if_allowed(hub: &Client, from: &ValuesSecret) -> Result<SecretValues, ApiError> {
    Ok(none_if_refused(read(hub, from).await)?.unwrap_or_default())
}

/// Gives objects their values. They keep their references if the values are missing, or if the caller may not read
/// them.
///
/// # Errors
/// The hub did not answer.
pub async fn reveal(
    hub: &Client,
    from: &ValuesSecret,
    objects: &mut [Value],
) -> Result<(), ApiError> {
    if !objects.iter().any(has_references) {
        return Ok(());
    }
    let values = read_if_allowed(hub, from).await?;
    objects.iter_mut().for_each(|it| values.reveal(it));
    Ok(())
}

/// As [`reveal`], for a part of a snapshot.
///
/// # Errors
/// The hub did not answer.
pub async fn reveal_snapshot(hub: &Client, part: &mut Snapshot) -> Result<(), ApiError> {
    if let Some(from) = ValuesSecret::of_snapshot(&part.metadata) {
        let values = read_if_allowed(hub, &from).await?;
        objects_mut(part).for_each(|it| values.reveal(it));
    }
    Ok(())
}

/// The values of a version, as far as they exist and the caller may read them.
///
/// # Errors
/// The hub did not answer.
pub async fn read_for_group(hub: &Client, group: &Group) -> Result<SecretValues, ApiError> {
    let mut values = SecretValues::default();
    for part in group.objects() {
        if let Some(from) = ValuesSecret::of_snapshot(&part.metadata) {
            values.extend(read_if_allowed(hub, &from).await?);
        }
    }
    Ok(values)
}

pub(crate) fn objects_mut(part: &mut Snapshot) -> impl Iterator<Item = &mut Value> {
    part.spec.selected_resources.iter_mut().map(|it| &mut it.0)
}

/// Creates or replaces a Secret. This needs no right to read it. A late write can take a value away, but never gives
/// a reference the wrong one, because readers check the digest.
///
/// # Errors
/// The hub did not answer, or refused.
pub async fn write(hub: &Writer, secret: &Secret) -> Result<(), ApiError> {
    match create(hub, secret).await {
        Err(ApiError::AlreadyExists(_)) => hub.overwrite(secret).await,
        other => other,
    }
}

pub(crate) async fn create(hub: &Writer, secret: &Secret) -> Result<(), ApiError> {
    match hub.create(secret).await {
        Err(ApiError::NotFound(_)) if secret.namespace().as_deref() == Some(SECRETS_NAMESPACE) => {
            create_namespace(hub).await?;
            hub.create(secret).await.map(drop)
        }
        other => other.map(drop),
    }
}

pub(crate) async fn delete(hub: &Writer, secret: &ValuesSecret) -> Result<(), ApiError> {
    hub.delete(&secret.with(&SecretValues::default())).await
}

/// The manifests have the namespace, so this is for a hub that runs without them.
pub(crate) async fn create_namespace(hub: &Writer) -> Result<(), ApiError> {
    if hub
        .get::<Namespace>(None, SECRETS_NAMESPACE)
        .await?
        .is_some()
    {
        return Ok(());
    }
    let mut namespace = Namespace::default();
    namespace.metadata.name = Some(SECRETS_NAMESPACE.to_owned());
    match hub.create(&namespace).await {
        Err(ApiError::AlreadyExists(_)) => Ok(()),
        other => other.map(drop),
    }
}

/// A part of a snapshot as it is stored.
pub(crate) struct SplitSnapshot {
    pub with_references: Snapshot,
    pub values: Secret,
}

/// None if the part has no values.
pub(crate) fn split_snapshot(placement: &ObjectKey, part: &Snapshot) -> Option<SplitSnapshot> {
    let objects = || part.spec.selected_resources.iter().map(|it| &it.0);
    let (digest, values) = (values_digest(objects())?, SecretValues::of(objects()));
    let mut part = part.clone();
    objects_mut(&mut part).for_each(conceal);
    part.annotations_mut()
        .insert(keys::SECRET_VALUES.to_owned(), digest);
    let mut copy = ValuesSecret::of_snapshot(&part.metadata)?.with(&values);
    copy.labels_mut().extend(labels_of(placement));
    Some(SplitSnapshot {
        with_references: part,
        values: copy,
    })
}

/// Deletes the copies for a placement's snapshots, unless one that stays refers to them. It lists them, because a hub
/// may have died between a copy and its snapshot.
pub(crate) async fn delete_for_snapshots(
    hub: &Writer,
    placement: &ObjectKey,
    staying: &[Arc<SnapshotMeta>],
) -> Result<(), ApiError> {
    let used = Vec::from_iter(
        staying
            .iter()
            .filter_map(|it| ValuesSecret::of_snapshot(&it.metadata)),
    );
    delete_all(hub, &labels_of(placement), &used).await
}

/// Deletes the Secrets with these labels, except for those that are `used`.
async fn delete_all(
    hub: &Writer,
    labels: &[(String, String)],
    used: &[ValuesSecret],
) -> Result<(), ApiError> {
    let selector = Vec::from_iter(labels.iter().map(|(key, value)| format!("{key}={value}")));
    let api: Api<Secret> = Api::namespaced(hub.client().clone(), SECRETS_NAMESPACE);
    let all = api
        .list_metadata(&ListParams::default().labels(&selector.join(",")))
        .await;
    for secret in all.map_err(ApiError::from_kube)? {
        if used.iter().all(|it| it.key != ObjectKey::of(&secret)) {
            hub.delete(&secret).await?;
        }
    }
    Ok(())
}

/// Renders that can't be read count as lost.
pub(crate) async fn read_own_renders(
    hub: &Writer,
    cluster: &str,
    addon: &str,
) -> Result<OwnRenders, ApiError> {
    let key = ValuesSecret::of_cluster(cluster, addon).key;
    let secret = hub.get::<Secret>(Some(&key.namespace), &key.name).await?;
    let text = secret.and_then(|it| it.data?.remove(RENDERS_KEY));
    Ok(text
        .and_then(|it| serde_json::from_slice(&it.0).ok())
        .unwrap_or_default())
}

/// The Secret has no owner, or it would be collected after a restore. With KubeFleet's agent, nothing else on the hub
/// knows the cluster's values then.
pub(crate) async fn write_own_renders(
    hub: &Writer,
    cluster: &str,
    addon: &str,
    renders: &OwnRenders,
) -> Result<(), ApiError> {
    let mut secret = ValuesSecret::of_cluster(cluster, addon).with(&SecretValues::default());
    secret.data = Some(
        [(
            RENDERS_KEY.to_owned(),
            ByteString(json!(renders).to_string().into()),
        )]
        .into(),
    );
    secret.labels_mut().extend(labels_of_own_renders(addon));
    write(hub, &secret).await
}

/// Deletes the renders of an Addon for all clusters.
pub(crate) async fn delete_own_renders(hub: &Writer, addon: &str) -> Result<(), ApiError> {
    delete_all(hub, &labels_of_own_renders(addon), &[]).await
}

fn labels_of_own_renders(addon: &str) -> [(String, String); 2] {
    [
        (keys::VALUES_FOR, ValuesSecret::CLUSTER),
        (keys::ADDON, addon),
    ]
    .map(|(key, value)| (key.to_owned(), value.to_owned()))
}

fn labels_of(placement: &ObjectKey) -> [(String, String); 3] {
    [
        (keys::VALUES_FOR, ValuesSecret::SNAPSHOT),
        (labels::PARENT_PLACEMENT, &placement.name),
        (labels::PARENT_NAMESPACE, &placement.namespace),
    ]
    .map(|(key, value)| (key.to_owned(), value.to_owned()))
}
