//! The step that notes what the clusters are heading for. The first matching row applies:
//!
//! | situation | target | a cluster has been given it if |
//! |---|---|---|
//! | a user has rolled a rolling update back | that version | the rollback has nothing to change there |
//! | the [deciding run](deciding_run) is a user's rollback, even an aborted one | its version | it has that content, or the run leaves it an earlier one |
//! | that run takes its clusters back, or has | what each had before | the run has not changed it, or has started to take it back |
//! | that run is open, and the hub has a later index | its version | it has that content |
//! | otherwise | the version on the hub | |

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};

use kube_core::ResourceExt;
use windlass_api::conditions::RunCondition;
use windlass_api::names::master_snapshot_index;
use windlass_api::placement::{UndoneVersion, VersionStatus};
use windlass_api::run::ClusterStatus;
use windlass_api::scoped::UpdateRun;
use windlass_rollout::run::{has_nothing_to_go_back_to, is_initialized, is_over};
use windlass_status::runs::{
    self, clusters, has_started_rollback, has_succeeded, index_used, is_changed_by_run,
};

use crate::overrides::pinned::run_pinned_labels;
use crate::planner::cluster::ClusterPlan;
use crate::planner::context::PlanContext;
use crate::planner::desired::{RollingTarget, version_of_request};
use crate::planner::draft::PlanDraft;
use crate::planner::gates::hold::RolloutChange;
use crate::planner::gates::report::target::{
    CurrentTarget, RollbackDriver, RollbackInForce, TargetKind,
};
use crate::planner::observed_state::Writes;
use crate::planner::output::RunsPlan;
use crate::planner::rollback::{
    deciding_run, is_users_rollback, rolling_rollback_id, undone_version,
};
use crate::planner::stages::rollback_clusters;
use crate::planner::version::ResolvedVersion;
use crate::removal::is_selected;

pub(in crate::planner) fn report_current_target<'a>(
    context: &'a PlanContext<'a>,
    draft: &mut PlanDraft<'a>,
) {
    if context.observed.status_waits {
        return;
    }
    let finder = TargetFinder { context, draft };
    draft.plan.report.target = match context.observed.uses_runs() {
        true => finder
            .of_runs()
            .or_else(|| finder.of_former_rolling_update()),
        false => finder.of_rolling_update(),
    };
}

struct TargetFinder<'a, 'b> {
    context: &'a PlanContext<'a>,
    draft: &'b PlanDraft<'a>,
}

/// All known runs, with the statuses that this plan gives them.
fn runs_after_steps<'a>(context: &PlanContext<'a>, plan: &RunsPlan) -> Vec<Cow<'a, UpdateRun>> {
    let open = &context.observed.runs;
    let ended = context.observed.all_runs.iter().filter(|run| {
        open.iter()
            .all(|it| it.run.metadata.uid != run.metadata.uid)
    });
    open.iter()
        .map(|it| &it.run)
        .chain(ended)
        .map(|it| plan.after_step(it))
        .collect()
}

fn by_cluster<'r>(
    entries: impl Iterator<Item = &'r ClusterStatus>,
) -> HashMap<&'r str, &'r ClusterStatus> {
    entries.map(|it| (&*it.cluster_name, it)).collect()
}

impl<'a> TargetFinder<'a, '_> {
    /// The selected clusters that have the app.
    fn copies(&self) -> impl Iterator<Item = &ClusterPlan<'a>> {
        self.draft.clusters.iter().filter(|it| {
            let stays = match it.role.is_decided() {
                true => it.role.is_selected(),
                false => it.stored.is_some_and(|it| is_selected(it.binding)),
            };
            stays && (self.version(it).is_some() || it.has_found_copy())
        })
    }

    /// The version that the status reports on. After a failed write, that is the stored one.
    fn version<'c>(&self, cluster: &'c ClusterPlan<'a>) -> Option<&'c ResolvedVersion> {
        match self.context.observed.writes {
            Writes::Expected => cluster.version_after_plan(),
            _ => cluster.version_before_plan(),
        }
    }

    fn outdated(
        &self,
        has_target: &dyn Fn(&ClusterPlan<'a>, &ResolvedVersion) -> bool,
    ) -> HashSet<String> {
        let lacking = self
            .copies()
            .filter(|it| !self.version(it).is_some_and(|has| has_target(it, has)));
        lacking.map(|it| it.name.clone()).collect()
    }

    fn of_rolling_update(&self) -> Option<CurrentTarget> {
        let observed = self.context.observed;
        let target = observed
            .rollback_target()
            .filter(|_| !observed.allows_change(RolloutChange::NewTarget))?;
        let rolling = RollingTarget::of(self.context);
        let driver = match version_of_request(self.context, &target) {
            Ok(_) => RollbackDriver::RollingUpdate,
            Err(why) => RollbackDriver::Failed(why),
        };
        let rollback = self.rollback(
            rolling_rollback_id(&target),
            Some(target.index),
            driver,
            None,
        );
        Some(CurrentTarget {
            outdated: self.outdated(&|it, has| rolling.is_rolled_back(&it.name, has)),
            kind: TargetKind::Rollback(rollback),
        })
    }

    /// A rollback from before the placement had runs stays in force during its pause, but changes no more clusters.
    fn of_former_rolling_update(&self) -> Option<CurrentTarget> {
        let mut target = self.of_rolling_update()?;
        if let TargetKind::Rollback(rollback) = &mut target.kind
            && !target.outdated.is_empty()
        {
            rollback.driver = RollbackDriver::Failed(format!(
                "Only update runs change the clusters now; to go on: windlass rollback {}",
                self.context.observed.key()
            ));
        }
        Some(target)
    }

    fn of_runs(&self) -> Option<CurrentTarget> {
        let observed = self.context.observed;
        let all = runs_after_steps(self.context, &self.draft.plan.runs);
        let run = deciding_run(&observed.placement, all.iter().map(|it| &**it))?;
        let is_requested = is_users_rollback(run, &observed.bindings);
        // A rollback that is undone brings the bad version back, so it keeps its target, and has failed.
        if has_started_rollback(run) && !is_requested {
            return self.of_undoing_run(run);
        }
        let index =
            index_used(run).or_else(|| run.spec.resource_snapshot_index.as_ref()?.parse().ok())?;
        let kind = if is_requested {
            let driver = match has_started_rollback(run) {
                true => failed_driver(run),
                false => driver_of(run, has_succeeded(run)),
            };
            TargetKind::Rollback(self.rollback(run.uid()?, Some(index), driver, Some(run)))
        } else if is_initialized(run) && !is_over(run) && index != self.context.latest.index {
            TargetKind::Index(index)
        } else {
            return None;
        };
        Some(CurrentTarget {
            outdated: self.lacking_version_of(run, index, &kind),
            kind,
        })
    }

    fn lacking_version_of(
        &self,
        run: &UpdateRun,
        index: u64,
        kind: &TargetKind,
    ) -> HashSet<String> {
        let (entries, labels) = (by_cluster(clusters(run)), run_pinned_labels(run));
        self.outdated(&|cluster, has| {
            let Some(entry) = entries.get(&*cluster.name) else {
                // The cluster has come after the start of the run.
                let own = master_snapshot_index(&run.spec.placement_name, &has.snapshot);
                return is_initialized(run)
                    && (own == Some(index)
                        || own < Some(index) && matches!(kind, TargetKind::Rollback(_)));
            };
            has_nothing_to_go_back_to(entry)
                || !has_started_rollback(run)
                    && cluster
                        .stored
                        .is_some_and(|it| it.record.update_run == run.metadata.uid)
                || self
                    .context
                    .pinned_version_from_run(run, entry, &labels)
                    .is_some_and(|given| {
                        // The overrides of a run that has ended may be unknown, so that only their names can be compared.
                        given.has_content_of(has)
                            || is_over(run) && given.matches_ignoring_labels(has)
                    })
        })
    }

    fn of_undoing_run(&self, run: &UpdateRun) -> Option<CurrentTarget> {
        let status = run.status.as_ref()?;
        let back = by_cluster(rollback_clusters(run));
        let forth = by_cluster(clusters(run));
        if back.values().all(|it| has_nothing_to_go_back_to(it)) {
            return None;
        }
        let driver = driver_of(run, runs::is(&status.conditions, RunCondition::RolledBack));
        let rollback = self.rollback(format!("{}/undo", run.uid()?), None, driver, Some(run));
        if rollback.is_latest_everywhere {
            return None;
        }
        let outdated = self.outdated(&|cluster, has| {
            let Some(entry) = back.get(&*cluster.name) else {
                return true;
            };
            let forth = forth.get(&*cluster.name);
            let is_passed_over = runs::is(&entry.conditions, RunCondition::Skipped) || is_over(run);
            if is_passed_over && !runs::is(&entry.conditions, RunCondition::Succeeded) {
                // A catch-up run may have taken it back since.
                let failed = forth.and_then(|it| self.context.version_from_run(run, it));
                return failed.is_some_and(|it| !it.matches_ignoring_labels(has));
            }
            runs::is(&entry.conditions, RunCondition::Started)
                && cluster.version_after_plan() == Some(has)
                || forth.is_some_and(|it| it.previous.is_some() && !is_changed_by_run(it))
        });
        Some(CurrentTarget {
            outdated,
            kind: TargetKind::Rollback(rollback),
        })
    }

    fn rollback(
        &self,
        id: String,
        index: Option<u64>,
        driver: RollbackDriver,
        run: Option<&UpdateRun>,
    ) -> RollbackInForce {
        let has_latest = |it: &ClusterPlan<'a>| {
            let latest = self.context.versions.latest(&it.spec());
            self.version(it)
                .is_some_and(|has| has.has_content_of(&latest))
        };
        RollbackInForce {
            undoes: self.undone_version(&id, run),
            is_latest_everywhere: self.copies().all(has_latest),
            id,
            index,
            driver,
        }
    }

    /// The version on the hub, if it was there when the rollback began, and had reached a cluster. No binding says so
    /// once all are back, so the status keeps the answer.
    fn undone_version(&self, id: &str, run: Option<&UpdateRun>) -> Option<UndoneVersion> {
        let context = self.context;
        let latest = undone_version(context.observed, context.latest);
        match context.observed.placement.rollback() {
            Some(known) if known.undoes.as_ref() == Some(&latest) => return Some(latest),
            // While the hub can't tell what its version is, it can't tell that it has another.
            Some(known) if known.id == id => {
                return known
                    .undoes
                    .clone()
                    .filter(|it| it.index == latest.index && !context.is_latest_known());
            }
            _ => {}
        }
        let name = Some(context.latest.name.as_str());
        let mut previous = run
            .into_iter()
            .flat_map(clusters)
            .filter_map(|it| it.previous.as_ref());
        let has_reached = context.stored.iter().any(|it| {
            it.version.as_ref().map(|it| &*it.snapshot) == name || it.served.snapshot == name
        }) || previous.any(|it| it.resource_snapshot_name.as_deref() == name)
            || VersionStatus::find(context.observed.placement.versions(), latest.index)
                .is_some_and(|it| it.clusters > 0);
        has_reached.then_some(latest)
    }
}

fn driver_of(run: &UpdateRun, is_success: bool) -> RollbackDriver {
    match (is_over(run), is_success) {
        (false, _) => RollbackDriver::OpenRun,
        (true, true) => RollbackDriver::SucceededRun(run.name_any()),
        (true, false) => failed_driver(run),
    }
}

fn failed_driver(run: &UpdateRun) -> RollbackDriver {
    RollbackDriver::Failed(format!(
        "Update run {} has failed or was aborted; to see why: windlass run show {}",
        run.name_any(),
        windlass_api::ObjectKey::of(run)
    ))
}
