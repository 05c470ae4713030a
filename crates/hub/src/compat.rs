//! Released items that the product no longer uses. They only keep existing programs compiling.

use std::collections::BTreeSet;

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::binding::BindingSpec;
use windlass_api::scoped::Binding;
use windlass_cluster::ApiError;
use windlass_plan::overrides::missing::Missing;
use windlass_plan::overrides::version::Version;
use windlass_plan::owner::named_by;
use windlass_plan::planner::reader;
use windlass_plan::works::plan::DesiredWorks;

use crate::caches::overrides::Overrides;
use crate::caches::runs::Runs;
use crate::pull::deliver::{Delivered, Pull, Removing};

impl Overrides {
    /// The versions that a binding refers to, in order. A missing one is reported in its place.
    #[must_use]
    pub fn versions_of(&self, spec: &BindingSpec) -> Vec<Result<Version, Missing>> {
        let version = |key: ObjectKey| {
            self.version(&key)
                .ok_or_else(|| self.explain_missing_snapshot(key))
        };
        named_by(spec).into_iter().map(version).collect()
    }

    /// Like [`Self::versions_of`], but uses the binding's own copies of deleted snapshots.
    #[must_use]
    pub fn versions_for(&self, binding: &Binding) -> Vec<Result<Version, Missing>> {
        let keys = named_by(&binding.spec).into_iter();
        keys.map(|key| self.version_for(binding, key)).collect()
    }
}

impl Runs {
    /// Names of the resource snapshots that a run of the placement needs: the one that it rolls out, and those that
    /// clusters may be rolled back to.
    #[must_use]
    pub fn pinned(&self, placement: &ObjectKey) -> BTreeSet<String> {
        reader::pinned(&self.open(placement), &placement.name)
    }

    /// Names of the resource snapshots that runs of the placement have rolled out or found on clusters.
    #[must_use]
    pub fn brought(&self, placement: &ObjectKey) -> BTreeSet<String> {
        reader::snapshots_used_by_runs(&self.of(placement), &placement.name)
    }
}

impl Pull {
    /// Writes the missing or outdated Works, and returns the state of the delivery. `key` identifies the binding.
    ///
    /// # Errors
    /// Errors of the hub's API server.
    #[deprecated(
        note = "this deletes dropped objects without asking other placements; run a hub instead"
    )]
    pub async fn deliver(
        &self,
        key: &ObjectKey,
        cluster: &str,
        desired: &DesiredWorks,
        report_diff: bool,
    ) -> Result<Delivered, ApiError> {
        self.write_works(key, cluster, desired, report_diff, &Default::default())
            .await
    }

    /// Deletes the Works of a placement for a cluster. If their objects are removed, too, it omits Works that were
    /// written for another placement of the same name, if the UID is known. Returns the names of those that the agent
    /// has not released yet.
    ///
    /// # Errors
    /// Errors of the hub's API server.
    #[deprecated(note = "this deletes objects without asking other placements; run a hub instead")]
    pub async fn remove(
        &self,
        key: &ObjectKey,
        cluster: &str,
        (placement, uid): (&ObjectKey, Option<&str>),
        what: Removing,
    ) -> Result<BTreeSet<String>, ApiError> {
        self.forget(key);
        let works = self.works_to_delete(cluster, placement, uid, what);
        for work in works {
            match what {
                Removing::Content if work.metadata.deletion_timestamp.is_none() => {
                    self.delete_work(&work).await?;
                }
                Removing::Content => {}
                Removing::WorkOnly => self.abandon_all(&[work]).await?,
            }
        }
        let left = self.works_to_delete(cluster, placement, uid, what);
        Ok(left.iter().map(|work| work.name_any()).collect())
    }
}

pub(crate) mod root {

    pub use crate::caches::{evictions, overrides, runs as update_runs, scoped};
    pub use windlass_plan::works::names as works;
    pub use windlass_plan::{cluster_change as matters, removal, render, report_back};
}

pub(crate) mod members {

    /// Sums of resources over nodes and pods, in thousandths of a unit.
    pub mod usage {
        pub use windlass_member::properties::usage::{Usage, moved, thousandths, written};
    }
}

pub(crate) mod pull {
    pub use crate::caches::works::PullCaches;
}

pub(crate) mod placement {
    /// Empty; it only keeps this path working. Protection has moved to [`windlass_plan::placement::protection`].
    pub mod protection {}
}

pub(crate) mod preview {
    use std::sync::Arc;

    use jiff::Timestamp;
    use kube::ResourceExt;
    use windlass_api::class::{CLASS, DEPENDS_ON};
    use windlass_plan::planner::forecast::Forecast;

    use crate::preview::gates::GateState;
    use crate::preview::{HubState, Preview, Rollout, preview_moves, timing_warning_with_gates};

    fn without_gates(live: &HubState) -> HubState {
        let mut observed = live.picture.clone();
        let annotations = Arc::make_mut(&mut observed.placement).annotations_mut();
        annotations.retain(|key, _| key != CLASS && key != DEPENDS_ON);
        HubState {
            picture: observed,
            exists: live.exists,
            selection: live.selection.clone(),
            pending: live.pending.clone(),
            meant: live.meant.clone(),
            filter: live.filter.clone(),
        }
    }

    /// Computes what would happen to the placement if it had neither a class nor dependencies.
    #[must_use]
    pub fn preview(live: &HubState, now: Timestamp) -> Preview {
        preview_moves(&without_gates(live), &GateState::default(), now).0
    }

    /// As [`preview_moves`], without the moves.
    #[must_use]
    pub fn preview_gated(
        live: &HubState,
        gates: &GateState,
        now: Timestamp,
    ) -> (Preview, Option<Forecast>) {
        let (preview, forecast, _) = preview_moves(live, gates, now);
        (preview, forecast)
    }

    /// A warning if the hub may change other clusters than the simulated rollout does.
    #[must_use]
    pub fn timing_warning(live: &HubState, rollout: &Rollout) -> Option<String> {
        timing_warning_with_gates(&without_gates(live), &GateState::default(), rollout)
    }
}

pub(crate) mod deletions {
    use windlass_plan::works::agent::DeliveryKind;
    use windlass_plan::works::retain::expected_contents;
    use windlass_render::deletion::{Case, Cause, Contents, is_kept};
    use windlass_render::manifest::Manifest;

    /// Whether any of the objects that a placement drops leaves something behind in a Namespace or
    /// CustomResourceDefinition.
    pub fn contents_among<'a>(
        container: &Manifest,
        dropped: impl Iterator<Item = &'a Manifest>,
    ) -> Contents {
        let (kept, others): (Vec<_>, Vec<_>) = dropped.partition(|it| is_kept(&it.object));
        expected_contents(
            container,
            kept.into_iter(),
            others.into_iter(),
            DeliveryKind::Push,
        )
    }

    /// Why [`decide`](windlass_render::deletion::decide) releases an object.
    #[must_use]
    pub fn why_released(case: &Case<'_>) -> &'static str {
        case.facts(case.cause.unwrap_or(Cause::Removed))
            .why_orphaned()
    }
}

pub(crate) mod simulate {
    use windlass_plan::planner::gates::Gates;
    use windlass_plan::planner::observed_state::ObservedState;

    use crate::preview::simulate::{Broken, simulate_gated_rollout};
    use crate::preview::{HubState, Rollout};

    /// Simulates the rollout. Also returns the observed state at its end.
    #[must_use]
    pub fn rollout(live: &HubState, broken: &Broken) -> (Rollout, ObservedState) {
        let ended = simulate_gated_rollout(live, broken, &Gates::default());
        (ended.rollout, ended.observed)
    }
}
