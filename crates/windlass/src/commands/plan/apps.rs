//! Recognises the files of an app that `windlass place` has placed. Its objects are in envelopes, so applying them on
//! the hub would change nothing.

use std::collections::{BTreeMap, BTreeSet};

use kube::api::ListParams;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::{Api, Client, ResourceExt};
use serde_json::Value;
use windlass_api::addon::Addon;
use windlass_api::names::ADDON_PLACEMENT_PREFIX;
use windlass_api::registry::keys;
use windlass_api::{ObjectKey, PLACEMENT_GROUP, STORAGE_VERSION};
use windlass_cluster::ApiError;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::objects::existing;
use windlass_frontend::{Failure, suggest};
use windlass_objects::ObjectId;
use windlass_objects::app_overrides::is_override;
use windlass_preview::plan::proposal::{is_placement, key_of_manifest};
use windlass_preview::plan::review::is_app_object;

use crate::app::overrides::is_override_for;
use crate::app::placement::{RequestedApp, is_for_files};
use crate::app::version::envelope_list_of;
use crate::flags::app::{App, AppName};

/// Whether a value is an object that `windlass place` would put into an envelope.
pub(crate) fn is_placeable_object(value: &Value) -> bool {
    is_app_object(value) && ObjectId::of(value).group != PLACEMENT_GROUP
}

/// Whether `windlass place` would read a value as a part of this app.
pub(crate) fn is_packed(value: &Value, app: RequestedApp<'_>) -> bool {
    let is_own_override = match app.name {
        Some(name) => is_override_for(value, name),
        None => is_override(value),
    };
    is_placeable_object(value) || is_placement(value) || is_own_override || value["kind"].is_null()
}

/// The app with a name. An Addon among `values` counts as applied.
pub(crate) async fn resolve_among(
    client: &Client,
    name: &AppName,
    values: &[Value],
) -> Result<App, Failure> {
    let word = name.to_string();
    let is_named = |it: &&Value| it["kind"] == "Addon" && it["metadata"]["name"] == *word;
    let proposed = values.iter().find(is_named);
    let proposed = proposed.and_then(|it| serde_json::from_value::<Addon>(it.clone()).ok());
    let may_be_addon = match name {
        AppName::Bare(_) if proposed.is_some() => existing(client, &ObjectKey::cluster(&word))
            .await?
            .is_none(),
        _ => matches!(name, AppName::Addon { .. }),
    };
    match proposed.filter(|_| may_be_addon) {
        Some(addon) => Ok(App::of_addon(&addon, &word)),
        None => name.resolve(client).await,
    }
}

/// Fails for an Addon whose deletion would leave its placement.
pub(crate) fn require_own_placement(app: &App) -> Result<(), Failure> {
    let key = &app.placement;
    match &app.addon {
        Some(addon) if key.name.strip_prefix(ADDON_PLACEMENT_PREFIX) != Some(addon) => Err(format!(
            "Addon {addon} refers to placement {key}, which stays if you delete the Addon; to preview the deletion of \
             all that it places: windlass plan crp/{key} --delete{}",
            suggest::flags()
        )
        .into()),
        _ => Ok(()),
    }
}

/// Whose objects some files have.
pub(crate) enum FilesOf {
    /// They are applied on the hub as they are.
    Hub,
    AppWithPlacement,
    App(ObjectKey),
    SeveralApps(Vec<ObjectKey>),
}

/// Finds out whether files are those of an app from `windlass place`. `placements` are among their `values`.
pub(crate) async fn identify(
    client: &Client,
    values: &[Value],
    placements: &[Value],
    asked: RequestedApp<'_>,
) -> Result<FilesOf, Failure> {
    if !placements.is_empty() {
        return Ok(match is_whole_app(client, placements, asked).await? {
            true => FilesOf::AppWithPlacement,
            false => FilesOf::Hub,
        });
    }
    let keys = match asked.name {
        Some(name) => [ObjectKey::namespaced(
            asked.namespace.unwrap_or_default(),
            name,
        )]
        .into(),
        None => find_apps_containing(client, values, asked.namespace).await?,
    };
    let mut apps = Vec::new();
    for key in &keys {
        apps.extend(is_app(client, key).await?.then(|| key.clone()));
    }
    Ok(match (&apps[..], keys.len()) {
        ([], _) => FilesOf::Hub,
        ([only], 1) => FilesOf::App(only.clone()),
        _ => FilesOf::SeveralApps(apps),
    })
}

/// Whether `windlass place` has written a placement.
async fn is_app(client: &Client, key: &ObjectKey) -> Result<bool, Failure> {
    let placement = existing(client, key).await?;
    Ok(placement.is_some_and(|it| envelope_list_of(&it).is_some()))
}

/// Whether the placements of some files show that these are one app's folder.
async fn is_whole_app(
    client: &Client,
    placements: &[Value],
    asked: RequestedApp<'_>,
) -> Result<bool, Failure> {
    let [manifest] = placements else {
        return match placements.iter().any(|it| is_for_files(it, false)) {
            true => Err("the files have the folders of several apps; preview each alone: windlass plan -f FOLDER".into()),
            false => Ok(false),
        };
    };
    let key = key_of_manifest(
        manifest,
        asked.name,
        asked.namespace,
        client.default_namespace(),
    );
    Ok(match key {
        _ if is_for_files(manifest, false) => true,
        Ok(key) if is_for_files(manifest, true) => is_app(client, &key).await?,
        _ => false,
    })
}

/// The apps that have an object of the printed envelopes among `objects`. Apps can share a CRD.
pub(crate) async fn find_apps_overlapping(
    client: &Client,
    objects: &[DynamicObject],
) -> Result<BTreeSet<ObjectKey>, Failure> {
    let mut by_namespace = BTreeMap::<_, Vec<Value>>::new();
    for envelope in objects
        .iter()
        .filter(|it| it.labels().contains_key(keys::APP))
    {
        let entries = envelope.data["data"].as_object().into_iter().flatten();
        let inner = entries
            .map(|(_, it)| it)
            .filter(|it| it["kind"] != "CustomResourceDefinition");
        by_namespace
            .entry(envelope.namespace())
            .or_default()
            .extend(inner.cloned());
    }
    let mut apps = BTreeSet::new();
    for (namespace, values) in by_namespace {
        apps.extend(find_apps_containing(client, &values, namespace.as_deref()).await?);
    }
    Ok(apps)
}

/// The apps that have one of these objects, as far as the user may read them. Apps can share a Namespace.
async fn find_apps_containing(
    client: &Client,
    values: &[Value],
    namespace: Option<&str>,
) -> Result<BTreeSet<ObjectKey>, Failure> {
    let ids = values
        .iter()
        .filter(|it| is_placeable_object(it))
        .map(ObjectId::of);
    let ids = BTreeSet::from_iter(
        ids.filter(|it| it.kind != "Namespace")
            .map(|it| (it.group, it.kind, it.name, it.namespace)),
    );
    let has = |object: &Value| {
        let id = ObjectId::of(object);
        [id.namespace, None]
            .into_iter()
            .any(|namespace| ids.contains(&(id.group, id.kind, id.name, namespace)))
    };
    let kind = |kind| {
        ApiResource::from_gvk(&GroupVersionKind::gvk(
            PLACEMENT_GROUP,
            STORAGE_VERSION,
            kind,
        ))
    };
    let api: Api<DynamicObject> = match namespace {
        _ if ids.is_empty() => return Ok(BTreeSet::new()),
        Some(namespace) => {
            Api::namespaced_with(client.clone(), namespace, &kind("ResourceEnvelope"))
        }
        None => Api::all_with(client.clone(), &kind("ClusterResourceEnvelope")),
    };
    let listed = api.list(&ListParams::default().labels(keys::APP)).await;
    let envelopes = none_if_refused_or_missing(listed.map_err(ApiError::from_kube))
        .context("listing the envelopes")?;
    let found = envelopes.iter().flatten().filter(|it| {
        it.data["data"]
            .as_object()
            .is_some_and(|it| it.values().any(has))
    });
    let key = |it: &DynamicObject| {
        Some(ObjectKey::namespaced(
            namespace.unwrap_or_default(),
            it.labels().get(keys::APP)?,
        ))
    };
    Ok(found.filter_map(key).collect())
}
