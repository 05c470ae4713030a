//! What the engine asks its caller before it deletes an object. The engine knows one placement at a time; only the
//! caller knows why an object is no longer desired, and what the other placements want.

use std::sync::Arc;

use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use windlass_api::ObjectKey;
use windlass_render::chart_crds::KeptCrd;
use windlass_render::data::{DataReport, DataRetention};
use windlass_render::deletion::facts::HubFacts;
use windlass_render::deletion::{Cause, Permit, Protection, Want};
use windlass_render::found::{FoundCopy, MayReplace};
use windlass_render::hooks::HookReport;
use windlass_render::hooks::late::LateHooks;
use windlass_render::hooks::record::RolloutDirection;
use windlass_render::manifest::ManifestId;
use windlass_render::outdated_pods::OutdatedPods;
use windlass_render::parent::Parent;
use windlass_render::replicas::ReplicaReport;
use windlass_render::revision::ReplicaCountsRevision;
use windlass_render::services::Route;

/// What the hub knows about an object that a placement no longer places on a cluster.
#[derive(Clone, Debug)]
pub struct Assessment {
    /// Why the placement no longer places the object.
    pub cause: Cause,
    /// Which placements still want the object on the cluster.
    pub wants: Vec<Want>,
    /// The object's last version on the hub had a keep annotation. That version may never have reached the cluster.
    pub is_kept: bool,
    /// The placement does not place the object now, but must keep it after an ownership transfer: a later version
    /// adds the object, or only a flag of the hub excludes it.
    pub keeps_inherited: bool,
    /// Whether the engine may act on the assessment.
    pub freshness: Freshness,
    /// How long the object stays if it would take a bound claim or a volume with it.
    pub retention: DataRetention,
    /// A person has deleted this very object, or its Namespace, on the hub.
    pub is_deleted_on_hub: bool,
}

/// How recent an [`Assessment`] is. An agent has to ask the hub for it, and does not wait for the answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// The hub made the assessment a moment ago.
    Current,
    /// The assessment may be outdated. It can hold the object, but nothing else.
    Earlier,
    /// The hub has not assessed the object, so it stays.
    Missing,
}

impl Assessment {
    /// An assessment for an object that no placement wants.
    #[must_use]
    pub const fn new(cause: Cause) -> Self {
        Self {
            cause,
            wants: Vec::new(),
            is_kept: false,
            keeps_inherited: false,
            freshness: Freshness::Current,
            retention: DataRetention::Off,
            is_deleted_on_hub: false,
        }
    }

    /// Whether some placement wants the object for certain.
    #[must_use]
    pub fn is_wanted(&self) -> bool {
        let mut wants = self.wants.iter();
        wants.any(|want| matches!(want, Want::Wanted(_)))
    }

    /// The facts for a deletion by this placement. Without the hub's answer, it may still want the object.
    pub(crate) fn to_hub_facts(&self, placement: &ObjectKey) -> HubFacts {
        let mut facts = HubFacts::from(self.clone());
        if self.freshness == Freshness::Missing {
            facts.wants.push(Want::Undecided(placement.clone()));
        }
        facts
    }
}

impl From<HubFacts> for Assessment {
    fn from(facts: HubFacts) -> Self {
        Self {
            cause: facts.cause,
            wants: facts.wants,
            is_kept: facts.is_kept,
            keeps_inherited: facts.keeps_inherited,
            retention: facts.retention,
            is_deleted_on_hub: facts.is_deleted_on_hub,
            freshness: Freshness::Current,
        }
    }
}

impl From<Assessment> for HubFacts {
    fn from(assessment: Assessment) -> Self {
        Self {
            cause: assessment.cause,
            wants: assessment.wants,
            is_kept: assessment.is_kept,
            keeps_inherited: assessment.keeps_inherited,
            retention: assessment.retention,
            is_deleted_on_hub: assessment.is_deleted_on_hub,
        }
    }
}

/// Tells the engine, on behalf of one placement, which objects the placements on a cluster still want.
pub trait Demand: Send + Sync {
    /// The placement whose objects are being removed.
    fn placement(&self) -> &ObjectKey;

    /// The placement's deletion protection.
    fn protection(&self) -> Protection;

    /// One assessment per object, in order. The engine asks right before it acts.
    fn assess<'a>(&'a self, ids: &'a [ManifestId]) -> BoxFuture<'a, Vec<Assessment>>;

    /// Whether somebody has replaced the hub's object with this UID by one with other content.
    fn is_replaced<'a>(&'a self, id: &'a ManifestId, source_uid: &'a str) -> BoxFuture<'a, bool>;

    /// A placement that is about to get objects; none if it has left the cluster in the meantime.
    fn heir(&self, placement: &ObjectKey) -> Option<Parent>;

    /// Reports that the cluster has accepted a deletion.
    fn deleted(&self, permit: &Permit);

    /// Reports that the engine would have acted if an assessment had been [`Freshness::Current`]. The engine does not
    /// try again by itself.
    fn ask_again(&self) {}

    /// Reports what a sync or a step of a removal has learned about the placement's data.
    fn report_data(&self, _report: DataReport) {}

    /// The counts of the desired state, if it divides replicas and the caller acts on [`Self::report_replicas`].
    fn counts(&self) -> Option<&ReplicaCountsRevision> {
        None
    }

    /// Reports what the cluster runs after a sync.
    fn report_replicas(&self, _report: ReplicaReport) {}

    /// Which copies the desired state may change that its binding has not placed.
    fn may_replace(&self) -> MayReplace {
        MayReplace::Anything
    }

    /// Reports that the sync has changed nothing, because of such a copy.
    fn report_found_copy(&self, _copy: FoundCopy) {}

    /// Whether the desired state is a rollback, which has its own hooks.
    fn direction(&self) -> RolloutDirection {
        RolloutDirection::Forward
    }

    /// Whether the cluster itself leaves, so that [`crate::Member::kept`] must check the released objects.
    fn is_cluster_leaving(&self) -> bool {
        true
    }

    /// Whether a user has told the removal to run no hooks.
    fn skips_delete_hooks(&self) -> bool {
        false
    }

    /// The `pre-delete` hooks of a deleted Addon, if the cluster's version lacks them.
    fn late_hooks(&self) -> Option<&LateHooks> {
        None
    }

    /// Reports the state of a version's hooks after a sync, if it has any.
    fn report_hooks(&self, _report: HookReport) {}

    /// Whether the placement lets its objects be recreated when an immutable field changes.
    fn allows_recreation(&self) -> bool {
        false
    }

    /// Whether a workload restarts when a placed ConfigMap or Secret that it uses changes.
    fn restarts_on_config_change(&self) -> bool {
        false
    }

    /// Reports the workloads whose Pods keep an old value of a ConfigMap or Secret.
    fn report_old_values(&self, _workloads: Vec<ManifestId>) {}

    /// Reports the available workloads that keep Pods of an earlier version.
    fn report_outdated_pods(&self, _workloads: Vec<OutdatedPods>) {}

    /// Reports the placed objects that the cluster's own Argo CD or Flux tracks.
    fn report_tracked(&self, _objects: Vec<ManifestId>) {}

    /// Reports the CRDs that stay although the chart's have more.
    fn report_kept_crds(&self, _kept: Vec<KeptCrd>) {}

    /// The placements whose objects the desired state takes, because this placement is their new name.
    fn predecessors(&self) -> &[Parent] {
        &[]
    }

    /// For a new copy: the routes that have worked on another cluster, and that the desired state may cut off.
    fn inherited_routes(&self) -> &[Route] {
        &[]
    }

    /// The objects that belong to the app, and that the desired state lacks.
    fn related(&self) -> &[ManifestId] {
        &[]
    }

    /// Reports which of those the cluster lacks, too.
    fn report_missing(&self, _missing: Vec<ManifestId>) {}

    /// Reports the first custom resource that waits for its first status.
    fn report_without_status(&self, _object: Option<ManifestId>) {}
}

/// The references for a caller that knows only one placement.
pub(crate) struct SinglePlacementReferences {
    placement: ObjectKey,
    cause: Cause,
    protection: Protection,
}

impl SinglePlacementReferences {
    pub fn new_shared(placement: &ObjectKey, cause: Cause, is_protected: bool) -> Arc<dyn Demand> {
        Arc::new(Self {
            placement: placement.clone(),
            cause,
            protection: match is_protected {
                true => Protection::On,
                false => Protection::Off,
            },
        })
    }
}

impl Demand for SinglePlacementReferences {
    fn placement(&self) -> &ObjectKey {
        &self.placement
    }

    fn protection(&self) -> Protection {
        self.protection
    }

    fn assess<'a>(&'a self, ids: &'a [ManifestId]) -> BoxFuture<'a, Vec<Assessment>> {
        ready(vec![Assessment::new(self.cause); ids.len()]).boxed()
    }

    fn is_replaced<'a>(&'a self, _: &'a ManifestId, _: &'a str) -> BoxFuture<'a, bool> {
        ready(true).boxed()
    }

    fn heir(&self, _: &ObjectKey) -> Option<Parent> {
        None
    }

    fn deleted(&self, _: &Permit) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn object_without_an_answer_from_the_hub_is_undecided() {
        let web = ObjectKey::cluster("web");
        for (freshness, expected) in [
            (Freshness::Current, vec![]),
            (Freshness::Missing, vec![Want::Undecided(web.clone())]),
        ] {
            let mut assessment = Assessment::new(Cause::Removed);
            assessment.freshness = freshness;
            assert_eq!(assessment.to_hub_facts(&web).wants, expected);
        }
    }
}
