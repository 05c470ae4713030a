//! Checks whether the known content of a placement matches the API server.
//!
//! Watches report changes with a short and varying delay. So the watch of update runs may be ahead of the watch of
//! resources that were written earlier. That does not matter if a later change triggers another decision. But before
//! a decision is final, the hub must ask the API server.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use kube::api::ListParams;
use kube::core::DynamicObject;
use kube::{Api, ResourceExt};
use windlass_api::{ObjectKey, PLACEMENT_GROUP};
use windlass_cluster::client::dynamic_api;
use windlass_cluster::writer::escape_name;
use windlass_cluster::{ApiError, Cache};
use windlass_objects::manifest::Manifest;
use windlass_plan::planner::protection::{Protected, missing};
use windlass_plan::selection::chosen::Meta;
use windlass_plan::selection::interest::Object;
use windlass_plan::selection::written::is_created_for;
use windlass_plan::snapshots::Group;

use super::Resources;
use crate::caches::metadata::{apis_for_namespaces, is_version_cached, list_all};

impl Resources {
    /// Whether a selection lacks an object of the `latest` snapshot.
    pub(crate) async fn selection_drops_objects(
        &self,
        placement: &ObjectKey,
        latest: &Group,
        selected: &Protected,
    ) -> Result<bool, ApiError> {
        let stored = self
            .stored_objects(placement, latest, &selected.found)
            .await?;
        Ok(!missing(&selected.selection.manifests, &stored).is_empty())
    }

    /// Compares the selected objects with their current versions on the API server, and checks for new objects of the
    /// same kinds in the selected namespaces. This takes one list of metadata per kind and namespace, and one read
    /// per cluster-scoped object. Watches must not have reported any later change either.
    ///
    /// It misses a new object of a kind that the selection doesn't have yet, unless that is an envelope. Finding those
    /// would take a list for every existing kind.
    ///
    /// # Errors
    /// The API server did not answer.
    pub(crate) async fn is_current(
        &self,
        placement: &ObjectKey,
        manifests: &[Arc<Manifest>],
    ) -> Result<bool, ApiError> {
        let client = self.inner.watches.client();
        for (kind, resource, cache) in self.inner.watches.used_by(placement) {
            let is_of_kind = |manifest: &&Arc<Manifest>| {
                let id = &manifest.id;
                id.kind == kind.kind && id.group == kind.group && id.version == kind.version
            };
            let mut objects: BTreeMap<Option<&str>, BTreeSet<&str>> = BTreeMap::new();
            for manifest in manifests.iter().filter(is_of_kind) {
                let names = objects.entry(manifest.id.namespace.as_deref()).or_default();
                names.insert(&manifest.id.name);
            }
            for (namespace, names) in objects {
                let api = dynamic_api(client, &resource, namespace.unwrap_or_default());
                let is_seen = match namespace {
                    Some(_) => is_cache_current_by_list(&api, &cache, &names).await?,
                    None => is_cache_current_by_get(&api, &cache, &names).await?,
                };
                if !is_seen {
                    return Ok(false);
                }
            }
        }
        Ok(self.has_current_envelopes(placement).await? && self.inner.kept.is_valid(placement))
    }

    /// Whether the last selection has exactly the ResourceEnvelopes that the API server has for it. This takes one list
    /// of metadata per namespace.
    ///
    /// If an ordinary object comes late, the next version makes up for that. But envelopes hold hooks, and a version
    /// without its hook would start new Pods before their migration.
    pub(crate) async fn has_current_envelopes(
        &self,
        placement: &ObjectKey,
    ) -> Result<bool, ApiError> {
        let inner = &self.inner;
        let Some(interest) = inner.interests.lock().get(placement).cloned() else {
            return Ok(true);
        };
        let namespaces = interest.whole.iter().chain(&interest.bound);
        let namespaces = namespaces.map(String::as_str).collect();
        for (kind, resource, cache) in inner.watches.used_by(placement) {
            let is_envelope = kind.group == PLACEMENT_GROUP && kind.kind == "ResourceEnvelope";
            // Without a synced cache, the selection has succeeded only because the namespaces have no envelopes.
            if !is_envelope || !cache.is_synced() {
                continue;
            }
            let known = inner.store.selected_versions(placement, &kind);
            let is_selected = |it: &&Meta| {
                // The selection omits an envelope whose controller is selected, too. Waiting for it would never end.
                let is_generated = is_created_for(it.owner_references(), |_| true);
                if is_generated && !known.contains_key(&ObjectKey::of(*it)) {
                    return false;
                }
                let object = Object {
                    kind: &kind,
                    namespace: it.metadata.namespace.as_deref(),
                    name: &it.name_any(),
                    labels: it.labels(),
                };
                interest.selects(object) && inner.filter.skips(&kind, &it.metadata).is_none()
            };
            let mut live = HashMap::new();
            for api in apis_for_namespaces(inner.watches.client(), &resource, &namespaces) {
                let listed = list_all(&api, ListParams::default()).await?;
                let selected = listed.iter().filter(is_selected);
                live.extend(selected.map(|it| (ObjectKey::of(it), it.resource_version())));
            }
            if live != known {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

async fn is_cache_current_by_list(
    api: &Api<DynamicObject>,
    cache: &Cache<Meta>,
    names: &BTreeSet<&str>,
) -> Result<bool, ApiError> {
    let listed = list_all(api, ListParams::default()).await?;
    // An object that is no longer listed was deleted.
    let is_selected = |object: &&Meta| names.contains(object.name_any().as_str());
    Ok(listed.iter().all(|it| is_version_cached(cache, it))
        && listed.iter().filter(is_selected).count() == names.len())
}

async fn is_cache_current_by_get(
    api: &Api<DynamicObject>,
    cache: &Cache<Meta>,
    names: &BTreeSet<&str>,
) -> Result<bool, ApiError> {
    for name in names {
        let live = api
            .get_metadata_opt(&escape_name(name))
            .await
            .map_err(ApiError::from_kube)?;
        let key = ObjectKey::cluster(*name);
        let is_seen = match live {
            Some(object) => is_version_cached(cache, &object),
            None => cache.get(&key).is_none(),
        };
        if !is_seen {
            return Ok(false);
        }
    }
    Ok(true)
}
