//! Which version a cluster gets (docs/reference/ledger.md). Only [`VersionRules::choose`] decides that. The other steps
//! say whose turn it is.

mod missed;
mod replacement;
mod rolling_target;

use std::cell::OnceCell;

use windlass_api::decisions::SkippableGate;
use windlass_api::moves::MoveReason;
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::Target;
use windlass_status::assignment::{Assignment, OverrideSnapshots};

pub(super) use self::replacement::version_for_vacancy;
pub(super) use self::rolling_target::{RollingTarget, version_of_request};
use super::cluster::admission::Admission;
use super::cluster::{ClusterPlan, RunDirection, RunOrigin, VersionOrigin, VersionUpdate};
use super::context::PlanContext;
use super::evidence::Evidence;
use super::gates::automatic::is_catch_up;
use super::gates::hold::{RolloutChange, RolloutHold};
use super::inherited_version::{is_held_by_window, without_held_overrides};
use super::stored::StoredBinding;
use super::succeeded::LastSucceededVersion;
use super::version::ResolvedVersion;

/// Why a cluster may change now.
pub(super) enum Turn<'t> {
    /// Nothing has reached it.
    None,
    /// A move adds it in place of these copies. The one that did the work last comes first.
    NewCopy(&'t [&'t StoredBinding<'t>], MoveReason),
    /// It has failed over, and runs skip it. This copy does its work.
    FailedOver(Keeper<'t>),
    /// A rolling update asks.
    Rolling,
    /// A run moves it.
    Run(&'t UpdateRun, &'t Target, RunOrigin),
    /// Runs have passed over it.
    Missed,
    /// No automatic run is updating it.
    BetweenRuns,
}

/// The copy that does the work of one that has failed over.
pub(super) struct Keeper<'t> {
    pub stored: &'t StoredBinding<'t>,
    /// It is available, and no run is under way.
    pub is_settled: bool,
}

/// A version that a cluster gets unless something holds that kind of change back.
pub(super) struct Choice {
    version: ResolvedVersion,
    change: RolloutChange,
    origin: VersionOrigin,
}

impl Choice {
    const fn inherited(version: ResolvedVersion, change: RolloutChange) -> Self {
        Self {
            version,
            change,
            origin: VersionOrigin::Inherited,
        }
    }

    const fn rolling(version: ResolvedVersion, change: RolloutChange) -> Self {
        Self {
            version,
            change,
            origin: VersionOrigin::RollingUpdate(change),
        }
    }

    pub(super) const fn version(&self) -> &ResolvedVersion {
        &self.version
    }

    /// Claims that the version changes no object on the cluster. Admission checks that.
    pub(super) fn without_objects(self) -> Self {
        Self {
            change: RolloutChange::Settings,
            ..self
        }
    }
}

/// The rules, for the clusters of one step or of one update run.
pub(super) struct VersionRules<'a> {
    context: &'a PlanContext<'a>,
    admission: Admission<'a>,
    rolling: OnceCell<RollingTarget<'a>>,
}

impl<'a> VersionRules<'a> {
    pub(super) fn new(context: &'a PlanContext<'a>) -> Self {
        Self {
            context,
            admission: Admission::new(context),
            rolling: OnceCell::new(),
        }
    }

    /// `skipped` are the gates that a user lets the run pass.
    pub(super) fn for_run(
        context: &'a PlanContext<'a>,
        run: &'a UpdateRun,
        skipped: Vec<SkippableGate>,
    ) -> Self {
        Self {
            admission: Admission::for_run(context, run, skipped),
            ..Self::new(context)
        }
    }

    /// The version for a cluster; none if it keeps what it has.
    pub(super) fn choose(&self, cluster: &ClusterPlan<'_>, turn: Turn<'_>) -> Option<Choice> {
        let (context, evidence) = (self.context, self.evidence());
        match turn {
            // It keeps what it runs, even if its binding has lost the record of that.
            Turn::None | Turn::NewCopy(..) if cluster.recovered_version.is_some() => Some(Choice {
                version: cluster.recovered_version.clone()?,
                change: RolloutChange::Adopt,
                origin: VersionOrigin::Adopted,
            }),
            Turn::None => None,

            // It gets what has served in its place, or the last version that has passed its stage.
            Turn::NewCopy(copies, reason) => {
                let served = replacement::version_for_move(evidence, copies, reason, &cluster.name);
                Some(Choice::inherited(served?, RolloutChange::NewCopy))
            }
            Turn::FailedOver(keeper) => replacement::version_of_keeper(evidence, cluster, &keeper),
            Turn::Rolling | Turn::BetweenRuns if !cluster.has_app() => self.first_version(cluster),

            // It gets the target.
            Turn::Rolling => Some(self.rolling_target().version_for(cluster)),
            Turn::Run(run, to, origin) => Some(version_of_run(context, cluster, run, to, origin)),
            Turn::Missed => missed::version_of_target(evidence, cluster),
            Turn::BetweenRuns => {
                let version = self
                    .last_success()?
                    .version_with_same_content(cluster.stored?)?;
                Some(Choice::inherited(version, RolloutChange::Settings))
            }
        }
    }

    /// The update, unless something holds it back. The cluster then waits for that.
    pub(super) fn admit(
        &self,
        cluster: &mut ClusterPlan<'_>,
        choice: Choice,
    ) -> Option<VersionUpdate> {
        match self.admission.admit(cluster, choice.version, choice.change) {
            Ok(permit) => Some(VersionUpdate {
                permit,
                origin: choice.origin,
            }),
            Err(holds) => {
                cluster.waits_for.extend(holds);
                None
            }
        }
    }

    /// Gives a cluster its version, if it has one to get and may get it now.
    pub(super) fn apply(&self, cluster: &mut ClusterPlan<'_>, turn: Turn<'_>) {
        let choice = self.choose(cluster, turn);
        if let Some(update) = choice.and_then(|it| self.admit(cluster, it)) {
            cluster.update = Some(update);
        }
    }

    pub(super) const fn evidence(&self) -> &Evidence<'a> {
        &self.admission.evidence
    }

    fn last_success(&self) -> Option<&LastSucceededVersion<'a>> {
        self.admission.last_success()
    }

    fn rolling_target(&self) -> &RollingTarget<'a> {
        self.rolling.get_or_init(|| RollingTarget::of(self.context))
    }

    /// The version for a cluster without the app. One that replaces a lost binding waits for no window and no pause.
    fn first_version(&self, cluster: &ClusterPlan<'_>) -> Option<Choice> {
        let (context, evidence, name) = (self.context, self.evidence(), &cluster.name);
        let uses_runs = context.observed.uses_runs();
        let ordinary = match uses_runs {
            true => (cluster.stored.and_then(|it| evidence.last_passed(it)))
                .map(|it| Choice::inherited(it, RolloutChange::CatchUp)),
            false => Some(self.rolling_target().version_for(cluster)),
        };
        let is_held = |hold: &RolloutHold| {
            hold.is_window() || !uses_runs && hold.blocks_change(RolloutChange::NewTarget)
        };
        if cluster.record.lost_uid.is_none()
            || ordinary.is_some() && !cluster.holds.iter().any(is_held)
        {
            return ordinary;
        }
        let passed = || Some(ordinary.as_ref().filter(|_| uses_runs)?.version.clone());
        let Some(served) = evidence
            .served_in_place(&cluster.record, name)
            .or_else(passed)
        else {
            return ordinary;
        };
        let version = without_held_overrides(context, name, &served);
        // An override that was written during the freeze stays only if its earlier snapshot has expired.
        let is_new = |key| is_held_by_window(context, &key, &version.snapshot, name);
        let change = match version.overrides.keys().into_iter().any(is_new) {
            true => RolloutChange::CatchUp,
            false => RolloutChange::Replacement,
        };
        Some(match uses_runs {
            true => Choice::inherited(version, change),
            false => Choice::rolling(version, change),
        })
    }
}

fn version_of_run(
    context: &PlanContext<'_>,
    cluster: &ClusterPlan<'_>,
    run: &UpdateRun,
    to: &Target,
    origin: RunOrigin,
) -> Choice {
    let overrides =
        OverrideSnapshots::new(to.cluster_overrides.as_deref(), to.overrides.as_deref());
    let assignment = Assignment::new(&to.snapshot, overrides, Some(&to.apply));
    let labels = cluster.labels_for_run(&origin);
    Choice {
        version: context
            .versions
            .with_labels(&cluster.name, assignment, labels),
        change: match origin.direction {
            RunDirection::Undoing => RolloutChange::Undo,
            RunDirection::Back => RolloutChange::Rollback,
            RunDirection::Forward if is_catch_up(run) => RolloutChange::CatchUp,
            RunDirection::Forward => RolloutChange::Update,
        },
        origin: VersionOrigin::Run(origin),
    }
}
