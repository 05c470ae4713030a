//! What the hub would deliver to a cluster now: the snapshot that its binding names, overrides worked in.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::time::Duration;

use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use windlass_api::scoped::{Binding, Snapshot};
use windlass_api::{ObjectKey, labels};
use windlass_cluster::{ApiError, CacheSet, clock};
use windlass_hub::caches::overrides::Overrides;
use windlass_hub::caches::scoped::api_in;
use windlass_hub::{ApiFilter, Confinement};
use windlass_plan::content::Content;
use windlass_plan::overrides::pinned::labels_for;
use windlass_plan::owner::{named_by, placement_of};
use windlass_plan::render;
use windlass_plan::render::{Origin, Refusal};
use windlass_plan::snapshots::{Groups, meta_of};
use windlass_render::manifest::Manifest;
use windlass_status::kubefleet::ResourceHashes;

use super::kept::Kept;

/// Longest wait for the overrides.
const LONGEST: Duration = Duration::from_secs(30);

/// See the module.
pub struct Wanted {
    /// What snapshots hold, by their key; or why that is not known.
    contents: BTreeMap<ObjectKey, Result<Content, String>>,
    /// Read where a binding names some.
    overrides: Option<Overrides>,
    caches: CacheSet,
    confinement: Confinement,
}

impl Wanted {
    /// Reads what is needed for these.
    pub async fn read(hub: &Client, all: &[Kept], filter: &ApiFilter) -> Self {
        let mut contents = BTreeMap::new();
        for kept in all {
            if let Entry::Vacant(place) = contents.entry(master_of(&kept.binding)) {
                place.insert(content(hub, &kept.binding, filter).await);
            }
        }
        let caches = CacheSet::default();
        let overrides = match all
            .iter()
            .any(|kept| !named_by(&kept.binding.spec).is_empty())
        {
            true => Some(Overrides::read_only(hub, &caches)),
            false => None,
        };
        // Overrides that are not listed by then are reported as missing.
        tokio::select! {
            biased;
            () = caches.wait_synced() => {}
            () = clock::sleep(LONGEST) => {}
        }
        Self {
            contents,
            overrides,
            caches,
            confinement: filter.confinement().clone(),
        }
    }

    /// What a cluster would get, given its labels.
    ///
    /// # Errors
    /// Why that can't be said.
    pub fn of(
        &self,
        binding: &Binding,
        labels: &BTreeMap<String, String>,
    ) -> Result<Arc<[Arc<Manifest>]>, String> {
        let content = match self.contents.get(&master_of(binding)) {
            Some(Ok(content)) => content,
            Some(Err(why)) => return Err(why.clone()),
            None => return Err("its snapshot was not read".to_owned()),
        };
        let versions = self
            .overrides
            .as_ref()
            .map(|overrides| overrides.versions_for(binding))
            .unwrap_or_default();
        let cluster = &binding.spec.target_cluster;
        let labels = &labels_for(binding, labels);
        render::manifests(content, &versions, cluster, labels, &self.confinement).map_err(
            |refusal| match refusal {
                Refusal::Override(why) | Refusal::Content(why) => why,
            },
        )
    }
}

impl Drop for Wanted {
    fn drop(&mut self) {
        self.caches.stop();
    }
}

/// The snapshot that a binding names.
fn master_of(binding: &Binding) -> ObjectKey {
    ObjectKey::namespaced(
        binding.namespace().unwrap_or_default(),
        &binding.spec.resource_snapshot_name,
    )
}

/// Index of the snapshot that a binding names, by its name.
pub fn index_of(binding: &Binding) -> Option<u64> {
    let placement = placement_of(binding)?;
    let name = &binding.spec.resource_snapshot_name;
    let rest = name.strip_prefix(&placement.name)?.strip_prefix('-')?;
    rest.strip_suffix("-snapshot")?.parse().ok()
}

/// The resource snapshots of a placement, without what they hold.
pub async fn groups(hub: &Client, placement: &ObjectKey) -> Result<Groups, ApiError> {
    let api: Api<Snapshot> = api_in(hub.clone(), &placement.namespace);
    let label = format!("{}={}", labels::PARENT_PLACEMENT, placement.name);
    let of_it = ListParams::default().labels(&label);
    let found = api.list_metadata(&of_it).await;
    let found = found.map_err(ApiError::from_kube)?.items.into_iter();
    let metas: Vec<_> = found.map(|meta| Arc::new(meta_of(meta.metadata))).collect();
    Ok(Groups::of(&metas))
}

/// What the snapshot holds that a binding names, envelopes opened.
///
/// # Errors
/// Why that can't be said.
pub async fn content(
    hub: &Client,
    binding: &Binding,
    filter: &ApiFilter,
) -> Result<Content, String> {
    let master = master_of(binding);
    let placement =
        placement_of(binding).ok_or_else(|| "the binding names no placement".to_owned())?;
    let failed = |error: ApiError| format!("reading snapshot {master} failed: {}", error.message());
    let missing = || format!("resource snapshot {master} does not exist or is not complete");
    let api: Api<Snapshot> = api_in(hub.clone(), &master.namespace);
    let groups = groups(hub, &placement).await.map_err(failed)?;
    let group = groups.by_name(&master.name);
    let (index, group) = group
        .filter(|(_, group)| group.is_complete())
        .ok_or_else(missing)?;
    let (mut objects, mut origins) = (Vec::new(), Vec::new());
    for (number, part) in group.objects().enumerate() {
        let part = api.get_opt(&part.name_any()).await;
        let part = part.map_err(ApiError::from_kube).map_err(failed)?;
        let selected = part.ok_or_else(missing)?.spec.selected_resources;
        origins.extend(selected.iter().map(|_| Origin::in_part(number)));
        objects.extend(selected.into_iter().map(|raw| raw.0));
    }
    let hashes = ResourceHashes::of(&objects);
    let opened = render::open_stored(group, objects, &origins, filter);
    Ok(opened.into_content(placement, (index, group), hashes))
}
