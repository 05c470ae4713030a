//! Fetches the selected objects: each version once, shared by all placements that select it.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::ListParams;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::{Api, Client, ResourceExt};
use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_api::registry::keys;
use windlass_cluster::client::dynamic_api;
use windlass_cluster::writer::escape_name;
use windlass_cluster::{ApiError, Cache};
use windlass_member::ignored::{self, without_replicas};
use windlass_migrate::snapshot::Former;
use windlass_objects::manifest::{Manifest, ManifestId, Source};
use windlass_plan::selection::chosen::{Chosen, Meta};
use windlass_plan::selection::error::SelectError;
use windlass_plan::selection::forms::forms;
use windlass_plan::selection::left_out::LeftOut;
use windlass_plan::selection::rules::ApiFilter;
use windlass_plan::selection::written::Written;
use windlass_plan::selection::{authored, counts, proposed, renders, sanitise};

use super::tool_write::ToolWrite;

/// Maximum number of parallel requests for one placement.
const PARALLEL: usize = 8;
/// For more objects than this, a list is cheaper than single requests.
const LIST_ABOVE: usize = 50;
/// Objects per page of a list.
const PAGE: u32 = 500;

/// One fetched version of a selected object.
pub(super) struct FetchedObject {
    kind: Arc<GroupVersionKind>,
    key: ObjectKey,
    uid: Option<String>,
    version: Option<String>,
    /// The version that the watch had reported when the object was fetched.
    watched: Option<String>,
    /// The object's manifest, or `None` if the object is skipped.
    pub(super) manifest: Option<Arc<Manifest>>,
    /// Whether Kubernetes' own controllers created the object.
    pub(super) is_by_controllers: bool,
    /// Whether a person has written it. This matters only for objects that clusters usually create themselves.
    pub(super) is_hand_written: bool,
    pub(super) former: Option<Former>,
    /// Whether it has one replica only because nobody has set a count.
    has_default_count: bool,
    tool_write: Option<ToolWrite>,
    /// The object's fields that are not placed.
    pub(super) left_out: Vec<LeftOut>,
}

/// An object on the hub in the form in which it is placed.
pub(crate) struct HubObject {
    /// The object's generation, if its kind has one.
    pub generation: Option<i64>,
    manifest: Arc<Manifest>,
    former: Option<Former>,
    /// Whether its replicas don't count, as when an autoscaler on the hub sets them.
    is_scaled: bool,
}

impl HubObject {
    /// Whether a snapshot with this manifest contains this version of the object.
    pub(crate) fn is(&self, manifest: &Manifest) -> bool {
        let essence = |it: &Manifest| {
            let it = it.without_tracking_marks();
            let unscaled = self.is_scaled.then(|| without_replicas(&it.object));
            unscaled.flatten().unwrap_or(it.digest)
        };
        self.manifest.digest == manifest.digest
            || self.former.is_some_and(|former| former.is(manifest.digest))
            || essence(&self.manifest) == essence(manifest)
    }
}

pub(super) struct FetchedObjectStore {
    client: Client,
    filter: Arc<ApiFilter>,
    state: Mutex<FetchedObjectStoreState>,
}

#[derive(Default)]
struct FetchedObjectStoreState {
    entries: HashMap<GroupVersionKind, HashMap<ObjectKey, Arc<FetchedObject>>>,
    /// The last selected objects of each placement.
    held: HashMap<ObjectKey, Vec<Arc<FetchedObject>>>,
}

enum ObjectFetchRequest<'a> {
    Get(&'a Chosen, &'a Meta),
    List(&'a Chosen, HashMap<String, &'a Meta>),
}

impl FetchedObjectStore {
    pub(super) fn new(client: Client, filter: Arc<ApiFilter>) -> Self {
        Self {
            client,
            filter,
            state: Mutex::default(),
        }
    }

    /// The selected objects, in no particular order. Objects that were deleted in the meantime are omitted.
    pub(super) async fn fetch(
        &self,
        chosen: &[Chosen],
    ) -> Result<Vec<Arc<FetchedObject>>, SelectError> {
        let mut found = Vec::new();
        let mut requests = Vec::new();
        for of_kind in chosen {
            let mut missing = Vec::new();
            let proposed = self
                .filter
                .proposed()
                .objects_of_kind(&of_kind.kind.group, &of_kind.kind.kind);
            let proposed: HashMap<_, _> = proposed.map(|it| (ObjectKey::of(it), it)).collect();
            for meta in &of_kind.metas {
                let own = proposed.get(&ObjectKey::of(&**meta));
                let own = own.map(|it| self.cache_object(&proposed::chosen(it), meta, it));
                match own.or_else(|| self.cached_object(of_kind, meta)) {
                    Some(entry) => found.push(entry),
                    None => missing.push(&**meta),
                }
            }
            // A list also returns objects that are not needed or were fetched before.
            if missing.len() > LIST_ABOVE && missing.len() * 4 >= of_kind.population {
                let names = missing
                    .iter()
                    .map(|&meta| (meta.name_any(), meta))
                    .collect();
                requests.push(ObjectFetchRequest::List(of_kind, names));
            } else {
                requests.extend(
                    missing
                        .into_iter()
                        .map(|meta| ObjectFetchRequest::Get(of_kind, meta)),
                );
            }
        }
        // The futures are boxed because they borrow from the requests.
        let answers: Vec<_> = requests
            .into_iter()
            .map(|request| self.send(request).boxed())
            .collect();
        let fetched: Vec<Vec<Arc<FetchedObject>>> = stream::iter(answers)
            .buffer_unordered(PARALLEL)
            .try_collect()
            .await
            .inspect_err(|_| self.evict_unused(std::mem::take(&mut found)))?;
        found.extend(fetched.into_iter().flatten());
        Ok(found)
    }

    /// Keeps the selected objects of a placement, and frees those that nobody selects any more.
    pub(super) fn set_selected(&self, placement: &ObjectKey, entries: Vec<Arc<FetchedObject>>) {
        let mut state = self.state.lock();
        let old = if entries.is_empty() {
            state.held.remove(placement)
        } else {
            state.held.insert(placement.clone(), entries)
        };
        for entry in old.into_iter().flatten() {
            let Some(of_kind) = state.entries.get_mut(&*entry.kind) else {
                continue;
            };
            // An unused entry has two references, the map and `entry`. An unused later version has one, the map.
            let unheld = of_kind.get(&entry.key).is_some_and(|kept| {
                Arc::strong_count(kept) == 1 + usize::from(Arc::ptr_eq(kept, &entry))
            });
            if unheld {
                of_kind.remove(&entry.key);
            }
            if of_kind.is_empty() {
                state.entries.remove(&*entry.kind);
            }
        }
    }

    /// The last selected objects of a placement.
    pub(super) fn selected_objects(&self, placement: &ObjectKey) -> HashMap<ManifestId, HubObject> {
        let state = self.state.lock();
        let held = || state.held.get(placement).into_iter().flatten();
        let manifests = held().filter_map(|entry| entry.manifest.as_deref());
        let scaled = ignored::scaled(manifests);
        held()
            .filter_map(|entry| {
                let manifest = entry.manifest.as_ref()?;
                let is_scaled =
                    entry.has_default_count || scaled.contains(&manifest.id.any_version());
                let object = HubObject {
                    generation: manifest.source.as_ref()?.generation,
                    manifest: Arc::clone(manifest),
                    former: entry.former,
                    is_scaled,
                };
                Some((manifest.id.clone(), object))
            })
            .collect()
    }

    /// The resource versions of the last selected objects of one kind.
    pub(super) fn selected_versions(
        &self,
        placement: &ObjectKey,
        kind: &GroupVersionKind,
    ) -> HashMap<ObjectKey, Option<String>> {
        let state = self.state.lock();
        let held = state.held.get(placement).into_iter().flatten();
        held.filter(|it| *it.kind == *kind && it.manifest.is_some())
            .map(|it| (it.key.clone(), it.version.clone()))
            .collect()
    }

    /// The last selected workloads of a placement that have one replica only because nobody has set a count.
    pub(super) fn default_replica_workloads(&self, placement: &ObjectKey) -> HashSet<ManifestId> {
        let state = self.state.lock();
        let held = state.held.get(placement).into_iter().flatten();
        let defaulted = held.filter(|it| it.has_default_count);
        defaulted
            .filter_map(|it| Some(it.manifest.as_ref()?.id.clone()))
            .collect()
    }

    pub(super) fn tool_writes(&self, placement: &ObjectKey) -> HashMap<ManifestId, ToolWrite> {
        let state = self.state.lock();
        let held = state.held.get(placement).into_iter().flatten();
        let written = held.filter_map(|it| it.manifest.as_ref().zip(it.tool_write));
        written.map(|(it, write)| (it.id.clone(), write)).collect()
    }

    /// Drops `found`, and frees the fetched objects that no placement uses.
    fn evict_unused(&self, found: Vec<Arc<FetchedObject>>) {
        drop(found);
        let mut state = self.state.lock();
        state.entries.retain(|_, of_kind| {
            // Objects that others are still fetching have another reference.
            of_kind.retain(|_, entry| Arc::strong_count(entry) > 1);
            !of_kind.is_empty()
        });
    }

    /// Whether a namespace has no object of a kind, according to the server.
    pub(super) async fn has_no_objects_on_server(
        &self,
        resource: &ApiResource,
        namespace: &str,
    ) -> bool {
        let api: Api<DynamicObject> =
            Api::namespaced_with(self.client.clone(), namespace, resource);
        let first = api.list_metadata(&ListParams::default().limit(1)).await;
        first.is_ok_and(|list| list.items.is_empty())
    }

    /// Whether one of the CRDs defines the kind, and is not being deleted.
    pub(super) async fn any_crd_defines_kind(
        &self,
        crds: &Cache<Meta>,
        kind: &GroupVersionKind,
    ) -> Result<bool, SelectError> {
        for crd in crds.list() {
            let name = crd.name_any();
            let of_group = name
                .split_once('.')
                .is_some_and(|(_, group)| group == kind.group);
            if of_group
                && crd.metadata.deletion_timestamp.is_none()
                && self.crd_defines_kind(&name, &kind.kind).await?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether a CRD of that name defines the kind and is established.
    async fn crd_defines_kind(&self, crd: &str, kind: &str) -> Result<bool, SelectError> {
        let resource = ApiResource::erase::<CustomResourceDefinition>(&());
        let api: Api<DynamicObject> = Api::all_with(self.client.clone(), &resource);
        let found = api
            .get_opt(crd)
            .await
            .map_err(|error| fetch_error(crd, error))?;
        Ok(found.is_some_and(|crd| {
            let conditions = crd.data["status"]["conditions"].as_array();
            crd.data["spec"]["names"]["kind"] == kind
                && conditions.into_iter().flatten().any(|condition| {
                    condition["type"] == "Established" && condition["status"] == "True"
                })
        }))
    }

    /// How many objects are kept.
    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.state.lock().entries.values().map(HashMap::len).sum()
    }

    fn cached_object(&self, chosen: &Chosen, meta: &Meta) -> Option<Arc<FetchedObject>> {
        let state = self.state.lock();
        let entry = state
            .entries
            .get(&*chosen.kind)?
            .get(&ObjectKey::of(meta))?;
        entry.is_up_to_date(meta).then(|| Arc::clone(entry))
    }

    async fn send(
        &self,
        request: ObjectFetchRequest<'_>,
    ) -> Result<Vec<Arc<FetchedObject>>, SelectError> {
        match request {
            ObjectFetchRequest::Get(chosen, meta) => {
                let name = meta.name_any();
                let live = self
                    .api(chosen)
                    .get_opt(&escape_name(&name))
                    .await
                    .map_err(|error| {
                        fetch_error(
                            &format!("{} {}", chosen.kind.kind, ObjectKey::of(meta)),
                            error,
                        )
                    })?;
                Ok(live
                    .map(|live| self.cache_object(chosen, meta, &live))
                    .into_iter()
                    .collect())
            }
            ObjectFetchRequest::List(chosen, names) => self.list(chosen, &names).await,
        }
    }

    async fn list(
        &self,
        chosen: &Chosen,
        names: &HashMap<String, &Meta>,
    ) -> Result<Vec<Arc<FetchedObject>>, SelectError> {
        let api = self.api(chosen);
        let mut params = ListParams::default().limit(PAGE);
        let mut entries = Vec::with_capacity(names.len());
        loop {
            let page = api
                .list(&params)
                .await
                .map_err(|error| fetch_error(&chosen.resource.plural, error))?;
            let keep = |live: &DynamicObject| {
                Some(self.cache_object(chosen, names.get(&live.name_any())?, live))
            };
            entries.extend(page.items.iter().filter_map(keep));
            match page.metadata.continue_.filter(|token| !token.is_empty()) {
                Some(token) => params = params.continue_token(&token),
                None => return Ok(entries),
            }
        }
    }

    fn api(&self, chosen: &Chosen) -> Api<DynamicObject> {
        dynamic_api(
            &self.client,
            &chosen.resource,
            chosen.namespace.as_deref().unwrap_or_default(),
        )
    }

    fn cache_object(
        &self,
        chosen: &Chosen,
        meta: &Meta,
        live: &DynamicObject,
    ) -> Arc<FetchedObject> {
        let key = ObjectKey::of(live);
        let (uid, version) = (live.uid(), live.resource_version());
        // The object may have changed since its metadata was seen.
        let is_skipped = self.filter.skips(&chosen.kind, &live.metadata).is_some();
        let mut object = serde_json::to_value(live).unwrap_or_default();
        let written = Written::of(live);
        let (manifest, former, left_out) = if is_skipped {
            (None, None, Vec::new())
        } else {
            // Objects in lists lack these two fields.
            object["apiVersion"] = chosen.resource.api_version.clone().into();
            object["kind"] = chosen.resource.kind.clone().into();
            let mut sanitised = object.clone();
            sanitise::selected(&mut sanitised);
            if live.labels().contains_key(keys::ADDON) {
                renders::note_owner(&mut sanitised, live.owner_references());
            }
            let forms = forms(&written, &object, &sanitised);
            let source = live
                .uid()
                .map(|uid| Source::new(&uid, live.metadata.generation));
            let manifest = Arc::new(forms.manifest.made_from(source));
            (Some(manifest), forms.former, forms.left_out)
        };
        let is_hand_written = manifest
            .as_ref()
            .is_some_and(|manifest| authored::is_hand_written(&written, &manifest.object));
        let mut state = self.state.lock();
        let of_kind = state.entries.entry((*chosen.kind).clone()).or_default();
        // Reuse the existing manifest if only fields that are not placed have changed.
        let same = of_kind
            .get(&key)
            .and_then(|old| old.manifest.clone())
            .filter(|old| {
                manifest.as_ref().is_some_and(|manifest| {
                    manifest.digest == old.digest && manifest.source == old.source
                })
            });
        let entry = Arc::new(FetchedObject {
            kind: Arc::clone(&chosen.kind),
            key: key.clone(),
            uid,
            version,
            watched: meta.resource_version(),
            manifest: same.or(manifest),
            is_by_controllers: written.is_by_controllers(),
            is_hand_written,
            has_default_count: counts::has_defaulted_replicas(live),
            tool_write: ToolWrite::of(&live.metadata),
            former,
            left_out,
        });
        of_kind.insert(key, Arc::clone(&entry));
        entry
    }
}

impl FetchedObject {
    /// Whether this entry has the version in `meta`, or a later one that the watch has not reported yet. If the watch
    /// reports an earlier version than before, the server was restored, and the entry has content that it no longer has.
    fn is_up_to_date(&self, meta: &Meta) -> bool {
        let theirs = &meta.metadata.resource_version;
        let number = |version: &Option<String>| version.as_ref()?.parse::<u64>().ok();
        let is_covered = match (number(&self.watched), number(theirs), number(&self.version)) {
            (Some(watched), Some(theirs), Some(mine)) => (watched..=mine).contains(&theirs),
            _ => false,
        };
        self.uid == meta.metadata.uid && theirs.is_some() && (self.version == *theirs || is_covered)
    }
}

/// UIDs of the chosen objects that were deleted, or were being deleted, when they were fetched.
pub(super) fn vanished_uids(chosen: &[Chosen], entries: &[Arc<FetchedObject>]) -> HashSet<String> {
    let placed = entries.iter().filter(|entry| entry.manifest.is_some());
    let placed: HashSet<&String> = placed.filter_map(|entry| entry.uid.as_ref()).collect();
    let metas = chosen.iter().flat_map(|of_kind| &of_kind.metas);
    let uids = metas.filter_map(|meta| meta.metadata.uid.as_ref());
    uids.filter(|uid| !placed.contains(uid)).cloned().collect()
}

fn fetch_error(what: &str, error: kube::Error) -> SelectError {
    let error = ApiError::from_kube(error);
    SelectError::Api {
        message: format!("can't read {what} on the hub: {}", error.message()),
        retry: error.is_transient(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn fetched_object_counts_from_the_watched_version_to_its_own() {
        // Columns: the version that the watch had reported, the fetched one, the one that it reports now, and the result.
        for (watched, fetched, now, expected) in [
            ("5", "7", "4", false),
            ("5", "7", "5", true),
            ("5", "7", "7", true),
            ("5", "7", "8", false),
            ("9", "3", "9", false),
            ("9", "3", "3", true),
            ("a", "b", "a", false),
            ("a", "b", "b", true),
        ] {
            let entry = FetchedObject {
                kind: Arc::new(GroupVersionKind::gvk("", "v1", "ConfigMap")),
                key: ObjectKey::cluster("c"),
                uid: Some("u".to_owned()),
                version: Some(fetched.to_owned()),
                watched: Some(watched.to_owned()),
                manifest: None,
                is_by_controllers: false,
                is_hand_written: false,
                has_default_count: false,
                tool_write: None,
                former: None,
                left_out: Vec::new(),
            };
            let meta = json!({"metadata": {"uid": "u", "resourceVersion": now}});
            let found = entry.is_up_to_date(&serde_json::from_value(meta).unwrap());
            assert_eq!(found, expected, "{watched} {fetched} {now}");
        }
    }
}
