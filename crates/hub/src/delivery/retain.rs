//! Deletions on a cluster with an agent. The same function decides as in push mode; the hub then drops the manifest
//! from its Work, or keeps it there ([`windlass_plan::works::retain`]).
//!
//! An agent can't hand an object over. But it lets a Work take over what belongs to a Work that no longer exists. So
//! when a placement leaves a cluster, each Work first shrinks to the objects that stay, and is then deleted without
//! its objects.

use std::sync::Arc;
use std::time::Duration;

use windlass_api::ObjectKey;
use windlass_cluster::ApiError;
use windlass_member::demand::Demand;
use windlass_plan::works::plan::DesiredWorks;
use windlass_plan::works::retain::{self, Carried};
use windlass_render::deletion::{
    Case, Contents, Hold, Permit, Rollout, Verdict, decide, is_container,
};
use windlass_render::manifest::{Manifest, ManifestId};

use super::{Delivery, parent};
use crate::caches::BY_CLUSTER;
use crate::pull::deliver::{Vetted, only_compares};

/// When to decide again about an object that another placement wants, or may want.
const AGAIN: Duration = Duration::from_secs(60);
/// The same, while a placement has not decided.
const SOON: Duration = Duration::from_secs(5);

/// The verdicts about dropped manifests.
#[derive(Default)]
pub(super) struct Verdicts {
    pub permits: Vec<Permit>,
    /// The manifests that must not be dropped.
    pub staying: Vec<Arc<Manifest>>,
    /// Why some of them stay only for now.
    pub holds: Vec<(ManifestId, Hold)>,
    /// Those that stay for good or for long, with the reason.
    pub leftovers: Vec<(ManifestId, String)>,
    /// When to decide again even if nothing changes.
    pub retry: Option<Duration>,
}

impl Verdicts {
    /// Decides about the manifests. `desired` are those that the placement still places.
    pub async fn of(
        demand: &dyn Demand,
        dropped: &[Arc<Manifest>],
        desired: &[Arc<Manifest>],
        rollout: Rollout,
    ) -> Self {
        let mut verdicts = Self::default();
        if dropped.is_empty() {
            return verdicts;
        }
        let ids: Vec<ManifestId> = dropped.iter().map(|manifest| manifest.id.clone()).collect();
        let assessed = dropped.iter().zip(demand.assess(&ids).await);
        let (containers, others): (Vec<_>, Vec<_>) =
            assessed.partition(|(manifest, _)| is_container(&manifest.id));
        for (manifest, assessment) in others.into_iter().chain(containers) {
            let (object, cause) = ((&manifest.id, &manifest.object), Some(assessment.cause));
            let mut case = Case::new(object, demand.placement(), cause, &assessment.wants);
            case.is_kept |= assessment.is_kept;
            (case.protection, case.rollout) = (demand.protection(), rollout);
            if is_container(&manifest.id) {
                case.has_dependents = !verdicts.holds.is_empty();
                case.contents =
                    retain::contents(manifest, verdicts.staying.iter().chain(desired), dropped);
            }
            let verdict = decide(&case);
            let must_be_marked = verdict == Verdict::Release && case.contents == Contents::Staying;
            verdicts.add(
                if must_be_marked {
                    retain::marked(manifest)
                } else {
                    Arc::clone(manifest)
                },
                verdict,
            );
        }
        verdicts
    }

    fn add(&mut self, manifest: Arc<Manifest>, verdict: Verdict) {
        let id = manifest.id.clone();
        let (why, retry) = match verdict {
            Verdict::Delete(permit) => return self.permits.push(permit),
            Verdict::HandOver(heir) => {
                let why = format!(
                    "{id}, which placement {heir} wants; the agent hands it over only when this placement is deleted or \
                     leaves the cluster"
                );
                (Some(why), Some(AGAIN))
            }
            Verdict::Hold(hold) => {
                let is_routine = matches!(
                    hold,
                    Hold::NotApplied | Hold::NotAvailable | Hold::Dependents
                );
                let retry = match hold {
                    Hold::Undecided(_) => Some(SOON),
                    Hold::Wanted => Some(AGAIN),
                    _ => None,
                };
                let why = (!is_routine).then(|| hold.explain(&id));
                self.holds.push((id.clone(), hold));
                (why, retry)
            }
            _ => (
                Some(format!(
                    "{id}, which is kept; it stays in its Work, or the agent would delete it"
                )),
                None,
            ),
        };
        self.leftovers.extend(why.map(|why| (id, why)));
        self.retry = self.retry.into_iter().chain(retry).min();
        self.staying.push(manifest);
    }
}

impl Delivery {
    /// The Works to write: the desired ones, with every object that must not be deleted yet.
    pub(super) async fn vet(
        &self,
        cluster: &str,
        mut desired: DesiredWorks,
        demand: &dyn Demand,
    ) -> Result<(Vetted, Verdicts), ApiError> {
        let caches = self.pull.caches();
        let own = caches.works_of(cluster, &desired.placement);
        let namespace = desired.namespace.clone();
        let shared =
            retain::leave_shared(&mut desired, &own, || caches.works.in_namespace(&namespace));
        let plan = self.pull.plan(cluster, &desired);
        let carried = match plan.kept {
            None => self.pull.carried(&retain::losing(&desired, &plan)).await?,
            Some(_) => Vec::new(),
        };
        let mut verdicts = Verdicts::default();
        if !carried.is_empty() {
            let mut dropped = retain::dropped(&desired, &carried);
            dropped.retain(|manifest| !shared.contains(&manifest.id.any_version()));
            let whole = retain::with(&desired, &plan, &carried, &dropped);
            let current = self.pull.current(cluster, &whole);
            let rollout = match only_compares(&desired) {
                true => Rollout::Available,
                false => retain::rollout(
                    (current.len() == whole.groups.len()).then_some(&current),
                    &dropped,
                ),
            };
            let placed: Vec<_> = desired
                .groups
                .iter()
                .flat_map(|group| group.manifests.clone())
                .collect();
            verdicts = Verdicts::of(demand, &dropped, &placed, rollout).await;
            desired = retain::with(&desired, &plan, &carried, &verdicts.staying);
        }
        if !shared.is_empty() {
            verdicts.retry = verdicts.retry.or(Some(AGAIN));
        }
        let permits = std::mem::take(&mut verdicts.permits);
        Ok((Vetted { desired, permits }, verdicts))
    }

    /// Deletes the objects of some Works that may be deleted, and the Works. Returns the verdicts; if they contain a
    /// hold, nothing was changed.
    pub(super) async fn end_works(
        &self,
        carried: &[Carried],
        demand: &dyn Demand,
    ) -> Result<Verdicts, ApiError> {
        let manifests = carried.iter().flat_map(|work| &work.manifests);
        let all: Vec<_> = manifests
            .filter(|manifest| manifest.problem.is_none())
            .cloned()
            .collect();
        let verdicts = Verdicts::of(demand, &all, &[], Rollout::Available).await;
        if verdicts.holds.is_empty() {
            self.pull
                .end(carried, &verdicts.staying, &verdicts.permits)
                .await?;
            report_deletions(demand, &verdicts.permits);
        }
        Ok(verdicts)
    }

    /// A placement that leaves may have had a Namespace that others share.
    pub(super) fn wake_sharers(&self, cluster: &str, leaving: &ObjectKey) {
        for binding in self.world.bindings.by_index(BY_CLUSTER, cluster) {
            if binding.metadata.deletion_timestamp.is_none() && parent(&binding) != *leaving {
                self.world.queues.bindings.add(ObjectKey::of(&*binding));
            }
        }
    }
}

/// Logs the objects that the agent is about to delete.
pub(super) fn report_deletions(demand: &dyn Demand, permits: &[Permit]) {
    for permit in permits {
        let (id, cause) = (permit.id(), permit.cause());
        tracing::info!(object = %id, ?cause, "asked the agent to delete {id}: {cause}");
        demand.deleted(permit);
    }
}
