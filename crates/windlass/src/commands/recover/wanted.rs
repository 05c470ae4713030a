//! What the hub would deliver to a cluster now: the snapshot that its binding names, overrides worked in.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::time::Duration;

use kube::Client;
use windlass_api::ObjectKey;
use windlass_api::scoped::Binding;
use windlass_cluster::{CacheSet, clock};
use windlass_hub::caches::overrides::Overrides;
use windlass_hub::{ApiFilter, Confinement};
use windlass_plan::content::Content;
use windlass_plan::overrides::pinned::labels_for;
use windlass_plan::owner::{named_by, placement_of};
use windlass_plan::render::{self, Refusal};
use windlass_render::manifest::Manifest;

use crate::restore::kept::Kept;
use crate::restore::snapshots::{content, master_of};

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

/// Index of the snapshot that a binding names, by its name.
pub fn index_of(binding: &Binding) -> Option<u64> {
    let placement = placement_of(binding)?;
    let name = &binding.spec.resource_snapshot_name;
    let rest = name.strip_prefix(&placement.name)?.strip_prefix('-')?;
    rest.strip_suffix("-snapshot")?.parse().ok()
}
