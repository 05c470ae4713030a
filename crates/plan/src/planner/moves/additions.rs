//! Chooses the cluster of a replacement, and adds its binding.

use std::collections::{BTreeMap, BTreeSet};

use windlass_api::binding::BindingState;
use windlass_api::health::{are_nodes_down, healthy_since};
use windlass_api::moves::{MoveReason, Replacement};
use windlass_api::placement::PlacementType;
use windlass_api::scoped::Binding;
use windlass_api::snapshot::ClusterDecision;
use windlass_api::text;
use windlass_scheduler::division::{Quota, Rules};
use windlass_scheduler::{ClusterView, Schedule, Unselected};

use super::MoveDecisions;
use super::scheduled_copy::{ClusterCopy, ScheduledCopy};
use crate::cluster::has_untolerated_taint;
use crate::move_plan::{Phase, Step};
use crate::planner::cluster::ClusterPlan;
use crate::planner::context::PlanContext;
use crate::planner::desired::{Turn, VersionRules};
use crate::planner::found::inherit_record;
use crate::planner::gates::hold::RolloutHold;
use crate::planner::replicas;
use crate::planner::scheduling::{
    cluster_views, existing_binding_for, mark_unschedulable, schedule_with_policy,
};
use crate::record::InheritedStage;

/// Maximum number of rejected clusters that a message names.
pub(super) const NAMED: usize = 3;

/// What a new copy needs, whatever the policy says.
pub(super) struct NewCopyRequirements<'a> {
    context: &'a PlanContext<'a>,
    /// The rules for divided replicas, unless the clusters get equal shares.
    rules: Option<Rules<'a>>,
}

impl<'a> NewCopyRequirements<'a> {
    pub(super) fn of(context: &'a PlanContext<'a>) -> Self {
        let divides = replicas::workloads_to_divide(context.observed)
            .is_some_and(|it| !it.divided.is_empty());
        let spec = context
            .observed
            .class()
            .and_then(|it| it.spec().replicas.as_ref());
        let rules = spec.filter(|_| divides).and_then(|it| Rules::new(it).ok());
        let applies = |rules: &Rules<'_>| {
            context
                .selected_bindings()
                .any(|it| rules.quota(context.labels(it.cluster)).is_some())
        };
        Self {
            context,
            rules: rules.filter(applies),
        }
    }

    /// The most replicas of a divided workload that a cluster may get.
    fn replica_capacity(&self, cluster: &str) -> u32 {
        let quota = |rules: &Rules<'_>| {
            rules
                .quota(self.context.labels(cluster))
                .unwrap_or(Quota::NONE)
        };
        match self.rules.as_ref().map_or(Quota::EQUAL, quota) {
            quota if quota.weight == 0 => quota.min.min(quota.max),
            quota => quota.max,
        }
    }

    /// Why a cluster can't get a new copy.
    pub(crate) fn why_ineligible(&self, cluster: &str) -> Option<String> {
        if self
            .context
            .member(cluster)
            .and_then(healthy_since)
            .is_none()
        {
            return Some("it is not healthy".to_owned());
        } else if let Some(pause) = self.context.cluster_pause(cluster) {
            return Some(format!("it is {pause}"));
        } else if self.context.member(cluster).is_some_and(are_nodes_down) {
            return Some("none of its nodes is ready".to_owned());
        } else if self.replica_capacity(cluster) == 0 {
            return Some("the rules of the class give it no replicas".to_owned());
        }
        let dependency = self.context.observed.dependency_wait_message(cluster)?;
        Some(format!("it waits {dependency}"))
    }
}

/// Whether a copy's cluster takes no new placements, for example because somebody has cordoned it during its outage.
pub(super) fn is_tainted(context: &PlanContext<'_>, copy: &ClusterCopy<'_, '_>) -> bool {
    has_untolerated_taint(copy.member, context.observed.policy())
}

/// The clusters that the policy would add to those that stay.
pub(super) struct CandidateClusters {
    pub found: Vec<ClusterDecision>,
    /// Why there are no more.
    pub why_not: String,
}

/// Asks the scheduler for `count` more clusters. `staying` counts for the topology spread. Clusters that may run
/// `replicas` come before those that may run only some of them.
pub(super) fn find_candidate_clusters(
    context: &PlanContext<'_>,
    schedule: &Schedule,
    staying: &BTreeSet<&str>,
    count: usize,
    replicas: u32,
) -> CandidateClusters {
    let needs = NewCopyRequirements::of(context);
    let roomy = candidates_with_capacity(&needs, schedule, staying, count, replicas);
    match roomy.found.len() < count && needs.rules.is_some() {
        true => candidates_with_capacity(&needs, schedule, staying, count, 0),
        false => roomy,
    }
}

fn candidates_with_capacity(
    needs: &NewCopyRequirements<'_>,
    schedule: &Schedule,
    staying: &BTreeSet<&str>,
    count: usize,
    replicas: u32,
) -> CandidateClusters {
    let observed = needs.context.observed;
    let bound = observed.bindings.iter().map(|it| &*it.spec.target_cluster);
    // A replacement still serves after a user has deleted its binding, so it wins ties.
    let (serving, bound): (Vec<_>, Vec<_>) = bound.partition(|cluster| {
        let deleted = needs.context.predecessor(cluster);
        deleted.is_some_and(|it| it.record.replaces.is_some() && it.record.failed_over.is_none())
    });
    let selected = schedule.selected.iter().map(|it| &*it.cluster_name);
    let taken: BTreeSet<&str> = bound.into_iter().chain(selected).collect();
    let mut views: Vec<ClusterView<'_>> = cluster_views(observed).collect();
    let mut obstacles = BTreeMap::new();
    for view in &mut views {
        let obstacle = needs.why_ineligible(view.name);
        if taken.contains(view.name)
            || obstacle.is_some()
            || needs.replica_capacity(view.name) < replicas
        {
            mark_unschedulable(view);
        }
        obstacles.extend(obstacle.map(|why| (view.name, why)));
    }
    let mut policy = observed.policy().cloned().unwrap_or_default();
    policy.number_of_clusters = i32::try_from(staying.len() + count).ok();
    let existing: Vec<_> = staying
        .iter()
        .map(|it| existing_binding_for(it, true))
        .chain(
            serving
                .iter()
                .filter(|it| !taken.contains(*it) && !obstacles.contains_key(*it))
                .map(|it| existing_binding_for(it, false)),
        )
        .collect();
    let mut result = schedule_with_policy(observed, Some(&policy), &views, &existing);
    let is_new = |decision: &ClusterDecision| !taken.contains(&*decision.cluster_name);
    result.selected.retain(is_new);
    result.unselected.retain(|it| is_new(it));
    let why = |it: &Unselected| {
        let why = obstacles.get(&*it.cluster_name).unwrap_or(&it.reason);
        format!("{} ({why})", it.cluster_name)
    };
    CandidateClusters {
        why_not: match result.unselected.is_empty() {
            true => "the fleet has no cluster without the placement; add one".to_owned(),
            false => text::some_of(result.unselected.iter().map(why), NAMED),
        },
        found: result.selected,
    }
}

/// Checks a cluster that the scheduler has not chosen against the policy's filters.
pub(super) fn validate_target_cluster(
    context: &PlanContext<'_>,
    schedule: &Schedule,
    cluster: &str,
) -> Result<ClusterDecision, String> {
    let observed = context.observed;
    let view: Vec<_> = cluster_views(observed)
        .filter(|it| it.name == cluster)
        .collect();
    let is_taken = schedule
        .selected
        .iter()
        .any(|it| it.cluster_name == cluster)
        || observed
            .bindings
            .iter()
            .any(|it| it.spec.target_cluster == cluster && !is_deleted_by_user(it));
    if view.is_empty() {
        return Err("it is not in the fleet".to_owned());
    } else if is_taken {
        return Err("it already has a binding".to_owned());
    } else if let Some(why) = NewCopyRequirements::of(context).why_ineligible(cluster) {
        return Err(why);
    }
    let mut all = observed.policy().cloned().unwrap_or_default();
    all.placement_type = Some(PlacementType::PickAll);
    let mut result = schedule_with_policy(observed, Some(&all), &view, &[]);
    let why = result.unselected.pop().map(|it| it.decision.reason);
    let mut decision = result.selected.pop().ok_or(why.unwrap_or_default())?;
    let scored = schedule
        .unselected
        .iter()
        .find(|it| it.cluster_name == cluster);
    decision.cluster_score = scored
        .and_then(|it| it.cluster_score)
        .or(decision.cluster_score);
    Ok(decision)
}

/// The hub unschedules a binding before it deletes it.
fn is_deleted_by_user(binding: &Binding) -> bool {
    binding.metadata.deletion_timestamp.is_some() && binding.spec.state != BindingState::Unscheduled
}

/// A new binding for a scheduled copy.
pub(super) struct NewCopy {
    /// The position of the copy whose version it gets.
    pub source: usize,
    pub decision: ClusterDecision,
    pub record: Replacement,
    /// Why the placement moves.
    pub cause: String,
}

/// Selects the cluster of a new copy. It gets its version at once, so neither `maxSurge` nor a gate limits it.
pub(super) fn add_new_copy(
    context: &PlanContext<'_>,
    scheduled_copy: &mut ScheduledCopy<'_, '_>,
    addition: NewCopy,
    schedule: &mut Schedule,
    moves: &mut MoveDecisions,
) {
    let new = ClusterPlan::new(context, addition.decision);
    let Some((mut new, source)) = new.zip(scheduled_copy.copies.get(addition.source)) else {
        return;
    };
    let message = format!(
        "Adding a copy on cluster {}, because {}",
        new.name, addition.cause
    );
    moves.add_step(Step {
        binding: new.binding_name.clone(),
        ..source.new_move_step(
            Phase::Started,
            addition.record.reason,
            Some(&new.name),
            message,
        )
    });
    new.recovered_version = inherit_record(context, &mut new);
    new.record.replaces = Some(scheduled_copy.original.clone());
    let reason = addition.record.reason;
    if reason == MoveReason::Failover {
        let (cluster, labels) = (
            scheduled_copy.original.clone(),
            context.labels(&scheduled_copy.original).clone(),
        );
        let original = source
            .record
            .stage_of
            .clone()
            .unwrap_or(InheritedStage { cluster, labels });
        new.record.stage_of =
            Some(original).filter(|it| it.cluster != new.name && context.observed.uses_runs());
    }
    new.record.replacement = Some(addition.record);
    new.record.tried_since = Some(context.observed.now);
    // A rolling update has no stage to inherit, and a freeze must not keep a bad version on the copy that serves.
    let history = source.stored.earlier_content(&context.versions);
    new.record.available_digests =
        Some(history).filter(|it| !it.is_empty() && !context.observed.uses_runs());
    let copies = scheduled_copy.lineage(source.name);
    VersionRules::new(context).apply(&mut new, Turn::NewCopy(&copies, reason));
    new.holds.push(RolloutHold::Move);
    select_new_copy(scheduled_copy, new, schedule);
}

/// Selects the original cluster again, if it has lost its binding and can have the app. Nothing has failed there, so
/// it gets an ordinary binding. Returns whether the scheduled copy needs no other cluster.
pub(super) fn reselect_original(
    context: &PlanContext<'_>,
    scheduled_copy: &mut ScheduledCopy<'_, '_>,
    schedule: &mut Schedule,
) -> bool {
    let original = &scheduled_copy.original;
    let Ok(decision) = validate_target_cluster(context, schedule, original) else {
        return false;
    };
    // If its last binding is still being deleted, a later plan adds the new one.
    if let Some(mut new) = ClusterPlan::new(context, decision) {
        // Its gates are not known before the next plan.
        new.holds.push(RolloutHold::Move);
        select_new_copy(scheduled_copy, new, schedule);
    }
    true
}

fn select_new_copy(
    scheduled_copy: &mut ScheduledCopy<'_, '_>,
    new: ClusterPlan<'static>,
    schedule: &mut Schedule,
) {
    schedule.unselected.retain(|it| it.cluster_name != new.name);
    schedule.selected.extend(new.decision.clone());
    let selected = &mut schedule.selected;
    selected.sort_by(|a, b| a.cluster_name.cmp(&b.cluster_name));
    scheduled_copy.added = Some(new);
}
