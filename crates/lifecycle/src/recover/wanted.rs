//! Renders the manifests that the hub would deliver to a cluster now: its binding's snapshot with the overrides
//! applied.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use kube::Client;
use windlass_api::ObjectKey;
use windlass_api::names::SECRETS_NAMESPACE;
use windlass_api::names::master_snapshot_index;
use windlass_api::scoped::Binding;
use windlass_cluster::{CacheSet, clock};
use windlass_frontend::kubernetes::wait::SYNC_TIMEOUT;
use windlass_hub::caches::overrides::Overrides;
use windlass_objects::Confinement;
use windlass_objects::manifest::Manifest;
use windlass_objects::secret_values::first_with_references;
use windlass_plan::content::Content;
use windlass_plan::loaded::LoadedAssignment;
use windlass_plan::overrides::missing::Missing;
use windlass_plan::owner::{named_by, placement_of};
use windlass_plan::render::Refusal;
use windlass_plan::selection::rules::ApiFilter;

use crate::restore::kept::ClusterKeptVersion;
use crate::restore::snapshots::{master_snapshot_key, read_content};

pub(crate) struct DesiredManifests {
    /// The content of each snapshot, or the error from reading it.
    contents: BTreeMap<ObjectKey, Result<Content, String>>,
    /// The hub's overrides. `None` if no binding names an override.
    overrides: Option<Overrides>,
    caches: CacheSet,
    confinement: Confinement,
}

/// A reference would differ from every value on a cluster.
fn require_values(content: Content) -> Result<Content, String> {
    match first_with_references(content.manifests.iter().map(|it| &it.object)) {
        Some(object) => Err(format!(
            "the values of {object} are missing in namespace {SECRETS_NAMESPACE}, or you may not read its Secrets"
        )),
        None => Ok(content),
    }
}

impl DesiredManifests {
    /// Reads the snapshots and overrides that the bindings name.
    pub(super) async fn read(hub: &Client, all: &[ClusterKeptVersion], filter: &ApiFilter) -> Self {
        let mut contents = BTreeMap::new();
        for kept in all {
            if let Entry::Vacant(place) = contents.entry(master_snapshot_key(&kept.binding)) {
                place.insert(
                    read_content(hub, &kept.binding, filter)
                        .await
                        .and_then(require_values),
                );
            }
        }
        let caches = CacheSet::default();
        let names_overrides = |kept: &ClusterKeptVersion| !named_by(&kept.binding.spec).is_empty();
        let is_needed = all.iter().any(names_overrides);
        let overrides = is_needed.then(|| Overrides::read_only(hub, &caches));
        // Overrides that are not listed before the timeout are reported as missing.
        tokio::select! {
            biased;
            () = caches.wait_synced() => {}
            () = clock::sleep(SYNC_TIMEOUT) => {}
        }
        Self {
            contents,
            overrides,
            caches,
            confinement: filter.confinement().clone(),
        }
    }

    /// Renders the manifests for a cluster with these labels.
    ///
    /// # Errors
    /// The snapshot could not be read, or rendering failed.
    pub(crate) fn render_for(
        &self,
        binding: &Binding,
        labels: &BTreeMap<String, String>,
    ) -> Result<Arc<[Arc<Manifest>]>, String> {
        let content = match self.contents.get(&master_snapshot_key(binding)) {
            Some(Ok(content)) => content,
            Some(Err(why)) => return Err(why.clone()),
            None => return Err("its version was not read".to_owned()),
        };
        let find = |key| match &self.overrides {
            Some(overrides) => overrides.version_for(binding, key),
            None => Err(Missing { key, why: None }),
        };
        let loaded = LoadedAssignment::of(binding, content, labels, &find);
        loaded
            .manifests(&self.confinement)
            .map_err(|refusal| match refusal {
                Refusal::Override(why) | Refusal::Content(why) => why,
            })
    }
}

impl Drop for DesiredManifests {
    fn drop(&mut self) {
        self.caches.stop();
    }
}

/// Parses the index from the name of the binding's resource snapshot.
pub(crate) fn snapshot_index_of(binding: &Binding) -> Option<u64> {
    let placement = placement_of(binding)?;
    master_snapshot_index(&placement.name, &binding.spec.resource_snapshot_name)
}
