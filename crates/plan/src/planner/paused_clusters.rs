//! With update runs, the step that lets a cluster catch up with those that have ended without it
//! (docs/reference/decisions.md#pause-a-cluster). An open run takes a resumed cluster back by itself.
//!
//! The binding records since when runs may have passed over the cluster, until it has missed nothing.

use std::collections::{BTreeMap, HashSet};

use windlass_api::run::{ClusterStatus, StageConfig};
use windlass_rollout::run::concurrency_limit;
use windlass_status::conditions::time;
use windlass_status::runs;

use super::cluster::ClusterPlan;
use super::cluster::admission::asked_change;
use super::context::PlanContext;
use super::desired::{Turn, VersionRules};
use super::draft::PlanDraft;
use super::gates::hold::{RolloutChange, RolloutHold};
use super::ledger::StageId;
use super::stages::{configured_stages, rollback_clusters};
use super::stored::StoredBinding;

pub(super) fn catch_up_after_pause<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    let is_concerned =
        |it: &ClusterPlan<'_>| it.pause().is_some() || it.record.paused_since.is_some();
    if !draft.clusters.iter().any(is_concerned) {
        return;
    }
    let mut catch_up = CatchUp::of(context);
    let clusters = draft.clusters.iter_mut();
    for cluster in clusters.filter(|it| is_concerned(it) && it.has_binding_after_plan()) {
        let before = cluster.record.paused_since;
        if !context.observed.uses_runs() {
            cluster.record.paused_since = None;
        } else if cluster.pause().is_some() {
            cluster.record.paused_since = before.or(Some(time(context.observed.now).0));
            report_if_behind(context, &catch_up.passed_over, cluster);
        } else if !catch_up.advance(cluster) {
            cluster.record.paused_since = None;
        }
        draft.continues |= cluster.record.paused_since != before;
    }
    draft.plan.report.is_catching_up = catch_up.has_work;
}

fn report_if_behind(
    context: &PlanContext<'_>,
    passed_over: &HashSet<&str>,
    cluster: &mut ClusterPlan<'_>,
) {
    let is_behind = cluster
        .stored
        .is_none_or(|it| !context.has_latest_content(it));
    let is_awaited = passed_over.contains(&*cluster.name);
    if (is_behind || is_awaited) && cluster.role.is_selected() {
        // The other holds matter only once the cluster is resumed.
        let pause = cluster.pause().cloned().map(RolloutHold::ClusterPaused);
        cluster.waits_for.extend(pause);
    }
}

struct CatchUp<'a> {
    context: &'a PlanContext<'a>,
    rules: VersionRules<'a>,
    /// The clusters that open runs have passed over.
    passed_over: HashSet<&'a str>,
    /// Those about which an open run decides: it is a rollback, or has begun their stage.
    reached: HashSet<&'a str>,
    /// How many more clusters each stage may update at once.
    room: BTreeMap<Option<StageId>, usize>,
    /// Whether a cluster has missed a change.
    has_work: bool,
}

impl<'a> CatchUp<'a> {
    fn of(context: &'a PlanContext<'a>) -> Self {
        let open = context.observed.runs.iter().map(|it| &*it.run);
        let entries = open
            .clone()
            .flat_map(|run| runs::clusters(run).chain(rollback_clusters(run)));
        let reached = open.flat_map(|run| {
            let is_rollback = asked_change(context, run) == RolloutChange::Rollback;
            let begun = configured_stages(run)
                .filter(move |(_, it)| is_rollback || it.start_time.is_some());
            begun.flat_map(|(_, it)| &it.clusters)
        });
        let name = |it: &'a ClusterStatus| &*it.cluster_name;
        Self {
            context,
            rules: VersionRules::new(context),
            passed_over: entries
                .filter(|it| runs::is_skipped_for_pause(it))
                .map(name)
                .collect(),
            reached: reached.map(name).collect(),
            room: BTreeMap::new(),
            has_work: false,
        }
    }

    /// Gives a cluster what it has missed, if it is its turn. Returns whether it may still have missed anything.
    fn advance(&mut self, cluster: &mut ClusterPlan<'_>) -> bool {
        let context = self.context;
        let Some(stored) = cluster.stored else {
            return false;
        };
        // A run that updates it now may take it back to what it had before the pause.
        if cluster.update.is_some()
            || !cluster.role.is_decided()
            || context.observed.is_unknown(&cluster.name)
        {
            return true;
        }
        let evidence = self.rules.evidence();
        let mut has = stored
            .version
            .iter()
            .filter(|_| !context.observed.runs.is_empty());
        let is_awaited = self.passed_over.contains(stored.cluster)
            || has.any(|it| evidence.is_unverified(stored.cluster, it));
        let missed = self.rules.choose(cluster, Turn::Missed);
        let Some(missed) = missed.filter(|_| cluster.role.is_selected()) else {
            return is_awaited;
        };
        self.has_work = true;
        let stage = evidence.selectors().stage_of(stored).cloned();
        let room = self
            .room
            .entry(stage)
            .or_insert_with(|| room_in_stage(&self.rules, stored));
        if *room == 0 || self.reached.contains(stored.cluster) {
            return true;
        }
        cluster.update = self.rules.admit(cluster, missed);
        *room -= usize::from(cluster.update.is_some());
        cluster.update.is_none() || is_awaited
    }
}

/// How many clusters of a binding's stage may start. One that has started counts until it is available or fails.
fn room_in_stage(rules: &VersionRules<'_>, stored: &StoredBinding<'_>) -> usize {
    let (context, stages) = (rules.evidence().context, rules.evidence().selectors());
    let own = stages.stage_of(stored);
    let peers = context
        .selected_bindings()
        .filter(|it| stages.stage_of(it) == own);
    let is_starting = |it: &&StoredBinding<'_>| {
        it.cluster != stored.cluster
            && it.record.paused_since.is_none()
            && it.record.update_run.is_some()
            && context.is_healthy(it.cluster)
            && !it.has_been_available(context.observed)
            && !it.served.readiness.has_failed()
            && !it.reports_diff()
    };
    let limit = |config: &StageConfig| concurrency_limit(config, peers.clone().count());
    let limit = own.and_then(|it| stages.config(it)).and_then(limit);
    limit
        .unwrap_or(1)
        .saturating_sub(peers.clone().filter(is_starting).count())
}
