//! Finds the placements that also place an orphan's objects. They take over these objects, which are not deleted.

use std::collections::{BTreeMap, BTreeSet};

use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use kube::{Api, Client};
use windlass_api::ObjectKey;
use windlass_api::binding::BindingState;
use windlass_api::scoped::{Binding, Placement, Scope};
use windlass_frontend::objects::list;
use windlass_frontend::version_diff::list_versions;
use windlass_frontend::{Failure, api_failure};
use windlass_member::inventory::id_of;
use windlass_member::wants::{Assessment, Wants};
use windlass_objects::deletion::facts::HubFacts;
use windlass_objects::deletion::{Cause, Permit, Protection, Want};
use windlass_objects::manifest::ManifestId;
use windlass_objects::parent::Parent;
use windlass_plan::catalog::Catalog;
use windlass_plan::demand::{Reach, reach};
use windlass_plan::owner::placement_of;
use windlass_plan::selection::rules::ApiFilter;
use windlass_plan::works::names;
use windlass_status::defaults::EffectiveApply;

use super::find::Orphan;
use crate::restore::snapshots::read_content;

pub(crate) struct NewOwnerCandidates {
    /// The placement that the orphan belonged to.
    former: ObjectKey,
    /// The latest versions of the placements that select the cluster.
    all: BTreeMap<ObjectKey, (Parent, Catalog)>,
}

impl NewOwnerCandidates {
    /// An empty set of placements.
    fn none(orphan: &Orphan) -> Self {
        let former = orphan.placement.clone();
        Self {
            former: former.unwrap_or_else(|| ObjectKey::cluster("")),
            all: BTreeMap::new(),
        }
    }

    pub(super) async fn read(hub: &Client, orphan: &Orphan) -> Result<Self, Failure> {
        let failed = |error| api_failure("reading what other placements want", &error);
        let (mut placements, mut bindings) = (Vec::<Placement>::new(), Vec::<Binding>::new());
        for scope in Scope::BOTH {
            let api = Api::all_with(hub.clone(), &scope);
            placements.extend(list(&api, None).await.map_err(failed)?);
            let api = Api::all_with(hub.clone(), &scope);
            bindings.extend(list(&api, None).await.map_err(failed)?);
        }
        bindings.retain(|binding| {
            binding.spec.target_cluster == orphan.cluster
                && binding.spec.state != BindingState::Unscheduled
                && binding.metadata.deletion_timestamp.is_none()
                && !EffectiveApply::of(binding.spec.apply_strategy.as_ref()).reports_diff()
        });
        let bound = bindings
            .into_iter()
            .filter_map(|binding| Some((placement_of(&binding)?, binding)));
        let mut bound: BTreeMap<ObjectKey, Binding> = bound.collect();
        let existing: BTreeSet<ObjectKey> = placements.iter().map(ObjectKey::of).collect();
        let ids: Vec<ManifestId> = orphan.entries().iter().map(id_of).collect();
        let (mut new_owners, filter) = (Self::none(orphan), ApiFilter::default());
        // A placement that still exists may want its left objects back, as any other.
        if let Some(gone) = orphan.left_by().filter(|it| !existing.contains(it)) {
            new_owners.former = gone;
        }
        for placement in placements
            .iter()
            .filter(|p| p.metadata.deletion_timestamp.is_none())
        {
            let key = ObjectKey::of(placement);
            let reaches =
                key != new_owners.former && ids.iter().any(|id| reach(placement, id) != Reach::No);
            let Some(mut binding) = bound.remove(&key).filter(|_| reaches) else {
                continue;
            };
            let Some(latest) = list_versions(hub, &key).await.map_err(failed)?.newest() else {
                continue;
            };
            // Use the latest snapshot, because the placement's rollout may not have reached the cluster yet.
            binding.spec.resource_snapshot_name = latest.name;
            let content = read_content(hub, &binding, &filter).await?;
            let parent = names::parent(key.clone(), |other| existing.contains(other));
            let catalog = Catalog::of(&key, &content.manifests, &filter);
            new_owners.all.insert(key, (parent, catalog));
        }
        Ok(new_owners)
    }

    fn references_to(&self, id: &ManifestId) -> Vec<Want> {
        let wanting = self
            .all
            .iter()
            .filter(|(_, (_, catalog))| catalog.places(id));
        wanting.map(|(key, _)| Want::Wanted(key.clone())).collect()
    }
}

impl Wants for NewOwnerCandidates {
    fn placement(&self) -> &ObjectKey {
        &self.former
    }

    fn protection(&self) -> Protection {
        Protection::Off
    }

    fn assess<'a>(&'a self, ids: &'a [ManifestId]) -> BoxFuture<'a, Vec<Assessment>> {
        let assess = |id| {
            // The placement and its snapshots are gone, and a person has asked for this very deletion.
            Assessment::from(HubFacts {
                cause: Cause::Purged,
                wants: self.references_to(id),
                is_kept: false,
                keeps_inherited: false,
                deletes_data: true,
            })
        };
        ready(ids.iter().map(assess).collect()).boxed()
    }

    fn is_replaced<'a>(&'a self, _: &'a ManifestId, _: &'a str) -> BoxFuture<'a, bool> {
        ready(false).boxed()
    }

    fn heir(&self, placement: &ObjectKey) -> Option<Parent> {
        self.all.get(placement).map(|(parent, _)| parent.clone())
    }

    fn deleted(&self, _: &Permit) {}
}
