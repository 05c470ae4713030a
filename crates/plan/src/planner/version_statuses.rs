//! The field `versions` of a placement's status. It has each name and each set of images once, and bindings refer to
//! them. Only delivery renders a cluster's objects, so the images come from there, or from the previous status.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use kube_core::ResourceExt;
use windlass_api::binding::RunningVersion;
use windlass_api::names::{master_snapshot, master_snapshot_index};
use windlass_api::placement::{ImageSet, VersionStatus};
use windlass_api::raw::stored_size;
use windlass_api::version::VersionName;

use super::observed_state::ObservedState;
use super::output::PlacementPlan;
use crate::binding_status::workloads::running_of;

/// Bytes for all image sets of a status.
const ROOM: usize = 48 * 1024;

/// The versions and image sets that clusters have.
#[derive(Default)]
struct VersionTally {
    versions: BTreeMap<u64, VersionStatus>,
    /// The number of clusters, by index and image set.
    uses: BTreeMap<(u64, Option<String>), u32>,
}

impl VersionTally {
    fn version(&mut self, index: u64) -> &mut VersionStatus {
        self.versions.entry(index).or_insert_with(|| VersionStatus {
            index,
            ..VersionStatus::default()
        })
    }

    fn count_images(&mut self, version: &RunningVersion) {
        *self
            .uses
            .entry((version.index, version.image_set.clone()))
            .or_default() += 1;
    }

    fn count_clusters(&mut self, observed: &ObservedState) {
        for binding in &observed.bindings {
            let Some(running) = running_of(binding) else {
                continue;
            };
            let own = self.version(running.version.index);
            own.clusters += 1;
            own.started += u32::from(running.started);
            let mut earlier =
                BTreeSet::from_iter(running.earlier.iter().map(|it| it.version.index));
            earlier.remove(&running.version.index);
            for index in earlier {
                self.version(index).remaining += 1;
            }
            for version in running
                .earlier
                .iter()
                .map(|it| &it.version)
                .chain([&running.version])
            {
                self.count_images(version);
            }
        }
    }

    /// Lists the sets that most clusters have first, as far as there is room.
    fn add_image_sets(&mut self, observed: &ObservedState) {
        let stored = observed
            .placement
            .versions()
            .iter()
            .flat_map(|it| &it.image_sets);
        let delivered = observed.image_sets.iter().map(|it| &**it);
        let mut known: BTreeMap<&str, &ImageSet> = BTreeMap::new();
        known.extend(stored.chain(delivered).map(|it| (&*it.id, it)));
        let mut uses = Vec::from_iter(std::mem::take(&mut self.uses));
        uses.sort_by_cached_key(|(_, clusters)| Reverse(*clusters));
        let mut room = ROOM;
        for ((index, id), clusters) in uses {
            let set = id.and_then(|it| known.get(&*it).copied());
            match set.and_then(|it| Some((it, room.checked_sub(stored_size(it))?))) {
                Some((set, left)) => {
                    room = left;
                    self.version(index).image_sets.push(set.clone());
                }
                None => self.version(index).unknown_images += clusters,
            }
        }
    }
}

/// The versions after the writes of a plan. `observed` has the bindings as they are then.
pub(super) fn versions_after(observed: &ObservedState, plan: &PlacementPlan) -> Vec<VersionStatus> {
    let mut tally = VersionTally::default();
    tally.count_clusters(observed);
    tally.add_image_sets(observed);
    let assigned = observed
        .bindings
        .iter()
        .map(|it| &it.spec.resource_snapshot_name);
    let wanted = BTreeSet::from_iter(assigned.chain([&plan.latest.name]));
    let placement = observed.placement.name_any();
    for index in wanted
        .into_iter()
        .filter_map(|it| master_snapshot_index(&placement, it))
    {
        tally.version(index);
    }
    let complete = |mut version: VersionStatus| {
        version.name = name_of(observed, plan, version.index);
        version.image_sets.sort_by(|a, b| a.id.cmp(&b.id));
        version
    };
    tally.versions.into_values().map(complete).collect()
}

/// A version keeps its name in the status when its snapshot expires.
fn name_of(observed: &ObservedState, plan: &PlacementPlan, index: u64) -> VersionName {
    let name = master_snapshot(&observed.placement.name_any(), index);
    let mut created = plan.snapshots.iter().flat_map(|it| &it.create);
    let created = created.find(|it| it.metadata.name.as_ref() == Some(&name));
    let stored = || {
        observed
            .groups
            .by_name(&name)?
            .1
            .master
            .as_deref()
            .map(ResourceExt::annotations)
    };
    match created.map(ResourceExt::annotations).or_else(stored) {
        Some(annotations) => VersionName::from_annotations(annotations),
        None => VersionStatus::find(observed.placement.versions(), index)
            .map(|it| it.name.clone())
            .unwrap_or_default(),
    }
}
