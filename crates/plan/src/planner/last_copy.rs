//! Planned work adds before it removes: the last copy that serves stays until its replacement is available
//! (docs/reference/rolling-updates.md#the-last-serving-copy).
//!
//! Rolling updates, update runs and the evictions of a drain ask here. Each plan decides again from the reports.

use std::collections::{BTreeSet, HashMap};

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::health::{Cause, are_nodes_down, unhealthy_state};
use windlass_api::text;
use windlass_scheduler::{ClusterView, Membership, Namespaces};
use windlass_status::ready::{Readiness, awaits_status};

use super::context::PlanContext;
use super::draft::PlanDraft;
use super::gates::report::LastCopyNote;
use super::output::sooner;
use super::scheduled_copies::{CopyHealth, is_pick_n};
use super::scheduling::{
    cluster_views, existing_binding_for, mark_unschedulable, schedule_with_policy,
};
use super::stored::{Service, StoredBinding};
use crate::removal::allows_surge;

/// How many replacements a message names.
const NAMED: usize = 3;

/// A copy that stays until one of its replacements is available.
pub(super) struct LastCopy<'a> {
    pub stored: &'a StoredBinding<'a>,
    replacements: Vec<Successor<'a>>,
}

/// A cluster that has the app after the removal, or is to get it.
struct Successor<'a> {
    cluster: String,
    stored: Option<&'a StoredBinding<'a>>,
}

/// The step that notes which deselected copy stays.
pub(super) fn hold_last_copy<'a>(context: &'a PlanContext<'a>, draft: &mut PlanDraft<'a>) {
    if context.observed.unselected.is_some()
        || draft.clusters.iter().all(|it| it.role.is_selected())
    {
        return;
    }
    let selected = draft
        .plan
        .schedule
        .selected
        .iter()
        .map(|it| &*it.cluster_name);
    if let Some(last) = LastCopy::among_deselected(context, &selected.collect()) {
        let way_out = match context.observed.uses_runs() {
            true => "delete its binding",
            false => "set spec.strategy.rollingUpdate.maxSurge to 0",
        };
        let mut advice = "If that can't happen, choose other clusters in spec.policy".to_owned();
        let mut replacements = last.replacements.iter();
        if !replacements.any(|it| it.is_awaited_without_surge(context)) {
            advice = format!("{advice}; to remove the copy now, {way_out}");
        }
        last.report(format!("{}. {advice}", last.describe(context)), draft);
    }
}

impl<'a> LastCopy<'a> {
    /// The best of the deselected copies, if it must stay. The others may go, and so make room within `maxSurge`.
    pub(crate) fn among_deselected(
        context: &'a PlanContext<'a>,
        selected: &BTreeSet<&str>,
    ) -> Option<Self> {
        let deselected = live_bindings(context).filter(|it| !selected.contains(it.cluster));
        // Divided replicas keep their clusters anyway.
        let mut all = deselected.clone();
        if all.any(|it| context.are_replicas_still_needed(it)) {
            return None;
        }
        let least = least_service_to_replace(context);
        let serving = deselected.filter(|it| service(context, it) >= least);
        // Among equals, a rolling update removes the first names.
        let stored = serving.max_by_key(|it| {
            (
                context.health(it.cluster) == CopyHealth::Healthy,
                it.service(context.observed) == Service::Full,
                it.has_any_version_been_available(context.observed),
                it.name,
            )
        })?;
        let mut replacements = unavailable_successors(context, stored, selected)?;
        replacements.retain(|it| it.stored.is_none_or(|it| it.record.failed_over.is_none()));
        if !allows_surge(context.observed.strategy()) {
            replacements.retain(|it| it.is_awaited_without_surge(context));
        } else if replacements.is_empty() {
            replacements = passed_over_clusters(context, selected);
        }
        Self::waiting_for(stored, replacements)
    }

    /// A copy that a drain evicts, if it must stay. `staying` are the selected clusters that no eviction empties.
    pub(crate) fn of_drained(
        context: &'a PlanContext<'a>,
        stored: &'a StoredBinding<'a>,
        staying: &BTreeSet<&str>,
    ) -> Option<Self> {
        if service(context, stored) < least_service_to_replace(context)
            || context.is_leaving(stored.cluster)
        {
            return None;
        }
        let mut replacements = unavailable_successors(context, stored, staying)?;
        replacements.retain(|it| it.replaces_drained(context, stored));
        if replacements.is_empty() && is_pick_n(context.observed) && !stored.has_any_zero_share() {
            replacements = free_cluster(context, staying);
        }
        Self::waiting_for(stored, replacements)
    }

    fn waiting_for(
        stored: &'a StoredBinding<'a>,
        replacements: Vec<Successor<'a>>,
    ) -> Option<Self> {
        (!replacements.is_empty()).then_some(Self {
            stored,
            replacements,
        })
    }

    /// Whether a replacement may become available without another update run.
    pub(crate) fn has_starting_replacement(&self, context: &PlanContext<'_>) -> bool {
        let mut bound = self.replacements.iter().filter_map(|it| it.stored);
        bound.any(|it| {
            it.version.is_some()
                && context.is_healthy(it.cluster)
                && !matches!(it.served.readiness, Readiness::Failed(_))
        })
    }

    /// What it waits for, as a sentence.
    pub(super) fn describe(&self, context: &PlanContext<'_>) -> String {
        let names = self.replacements.iter().map(|it| &it.cluster);
        let mut obstacles = self
            .replacements
            .iter()
            .filter_map(|it| Some(format!(", but {} {}", it.cluster, it.obstacle(context)?)));
        format!(
            "The last serving copy stays on {} until its replacement on {} is available{}",
            self.stored.cluster,
            text::some_of(names, NAMED),
            obstacles.next().unwrap_or_default()
        )
    }

    /// Puts the wait into the status.
    pub(super) fn report(&self, message: String, draft: &mut PlanDraft<'_>) {
        draft.wake_at = sooner(draft.wake_at, self.next_period_end());
        let cluster = self.stored.cluster.to_owned();
        let note = &mut draft.plan.report.last_copy;
        note.get_or_insert(LastCopyNote { cluster, message });
    }

    /// Objects that can't be tracked are available after a period, and no event says so.
    fn next_period_end(&self) -> Option<Timestamp> {
        let end = |it: &Successor<'_>| match it.stored?.served.readiness {
            Readiness::ReadyAt(at) => Some(at),
            _ => None,
        };
        self.replacements.iter().filter_map(end).min()
    }
}

impl Successor<'_> {
    /// PickN returns to a cluster for its data even if that is down. No second copy runs meanwhile.
    fn is_awaited_without_surge(&self, context: &PlanContext<'_>) -> bool {
        is_pick_n(context.observed)
            && context.health(&self.cluster) != CopyHealth::Healthy
            && self.stored.is_none_or(|it| it.served.snapshot.is_none())
    }

    /// Whether it belongs to the same scheduled copy, or is on its way for another reason, such as an earlier drain.
    fn replaces_drained(&self, context: &PlanContext<'_>, old: &StoredBinding<'_>) -> bool {
        self.stored.is_none_or(|it| {
            let is_lost = !it.record.is_in_service() && !context.is_healthy(it.cluster);
            let is_new = is_younger(it, old) && is_starting(context, it);
            !is_lost && (original_cluster(it) == original_cluster(old) || is_new)
        })
    }

    /// Why it makes no progress, as the end of a sentence about its cluster.
    fn obstacle(&self, context: &PlanContext<'_>) -> Option<String> {
        if context.health(&self.cluster) != CopyHealth::Healthy {
            return Some("is not healthy".to_owned());
        }
        if let Some(stored) = self.stored.filter(|it| it.has_copy()) {
            let has_failed = matches!(stored.served.readiness, Readiness::Failed(_));
            return has_failed.then(|| "has failed".to_owned());
        }
        if let Some(pause) = context.cluster_pause(&self.cluster) {
            return Some(format!("is {pause}"));
        }
        if let Some(problem) = context.observed.problem_blocking_moves() {
            return Some(format!("waits because {}", problem.message));
        }
        if let Some(dependency) = context.observed.dependency_wait_message(&self.cluster) {
            return Some(format!("waits {dependency}"));
        }
        if self.stored.is_some() {
            return first_version_obstacle(context, &self.cluster);
        }
        let namespace = context.observed.placement.namespace()?;
        let reported = ClusterView::of(context.member(&self.cluster)?).namespaces;
        matches!(reported, Namespaces::Known(all) if !all.contains_key(&namespace))
            .then(|| format!("lacks the namespace {namespace}"))
    }
}

/// Why a selected cluster has no version yet. Gates report their own waits.
fn first_version_obstacle(context: &PlanContext<'_>, cluster: &str) -> Option<String> {
    if context.observed.uses_runs() {
        return Some("waits for an update run".to_owned());
    }
    let mut removals = context.stored.iter().filter(|it| it.is_deleting());
    let other = removals
        .find(|it| it.cluster != cluster && context.is_healthy(it.cluster))?
        .cluster;
    context
        .cluster_holds(cluster, false)
        .is_empty()
        .then(|| format!("waits for the removal from {other}, or for a higher maxSurge"))
}

fn live_bindings<'a>(
    context: &'a PlanContext<'a>,
) -> impl Iterator<Item = &'a StoredBinding<'a>> + Clone {
    let all = context.stored.iter();
    all.filter(|it| !it.is_deleting() && !context.is_leaving(it.cluster))
}

/// The clusters that stay; none if one of them can take over from `old` now.
fn unavailable_successors<'a>(
    context: &'a PlanContext<'a>,
    old: &StoredBinding<'_>,
    staying: &BTreeSet<&str>,
) -> Option<Vec<Successor<'a>>> {
    let bound = live_bindings(context).filter(|it| staying.contains(it.cluster));
    if bound.clone().any(|it| can_take_over(context, it, old)) {
        return None;
    }
    let bound: HashMap<_, _> = bound.map(|it| (it.cluster, it)).collect();
    let all = staying.iter().map(|cluster| Successor {
        cluster: (*cluster).to_owned(),
        stored: bound.get(cluster).copied(),
    });
    Some(all.collect())
}

/// The clusters that the policy would also select if they were up, and had the placement's namespace.
fn passed_over_clusters<'a>(
    context: &PlanContext<'_>,
    selected: &BTreeSet<&str>,
) -> Vec<Successor<'a>> {
    let now = context.observed.now;
    let membership = Membership::healthy(now);
    let views = cluster_views(context.observed).map(|it| ClusterView {
        membership,
        namespaces: Namespaces::NotCollected,
        ..it
    });
    further_clusters(context, views.collect(), selected, None)
}

/// The healthy cluster that PickN would add to those that stay.
fn free_cluster<'a>(context: &PlanContext<'_>, staying: &BTreeSet<&str>) -> Vec<Successor<'a>> {
    let mut views = Vec::from_iter(cluster_views(context.observed));
    for view in &mut views {
        if !context.is_healthy(view.name) || context.member(view.name).is_some_and(are_nodes_down) {
            mark_unschedulable(view);
        }
    }
    further_clusters(
        context,
        views,
        staying,
        i32::try_from(staying.len() + 1).ok(),
    )
}

/// The clusters without a binding that the scheduler adds to `staying`. `number` overrides that of the policy.
fn further_clusters<'a>(
    context: &PlanContext<'_>,
    mut views: Vec<ClusterView<'_>>,
    staying: &BTreeSet<&str>,
    number: Option<i32>,
) -> Vec<Successor<'a>> {
    let bound = context.stored.iter().filter(|it| !it.is_deleting());
    let bound = BTreeSet::from_iter(bound.map(|it| it.cluster));
    let taken = views.iter_mut().filter(|it| bound.contains(it.name));
    taken.for_each(mark_unschedulable);
    let mut policy = context.observed.policy().cloned().unwrap_or_default();
    policy.number_of_clusters = number.or(policy.number_of_clusters);
    let existing = Vec::from_iter(staying.iter().map(|it| existing_binding_for(it, true)));
    let schedule = schedule_with_policy(context.observed, Some(&policy), &views, &existing);
    let names = schedule.selected.into_iter().map(|it| it.cluster_name);
    let added = names.filter(|it| !staying.contains(it.as_str()));
    let added = added.map(|cluster| Successor {
        cluster,
        stored: None,
    });
    added.collect()
}

/// Whether a copy that stays makes the old one dispensable.
fn can_take_over(
    context: &PlanContext<'_>,
    copy: &StoredBinding<'_>,
    old: &StoredBinding<'_>,
) -> bool {
    // An app may serve although it is available nowhere, for example because its load balancer gets no address.
    let is_no_worse = || {
        let is_new = is_younger(copy, old) || is_starting(context, copy);
        let must_be_available = old.service(context.observed) == Service::Full
            || is_new && old.has_any_version_been_available(context.observed);
        !must_be_available
            && copy.served.readiness != Readiness::Unreachable
            && service(context, copy) >= Service::Presumed
    };
    // Update runs have no period for objects that can't be tracked, except for a first status.
    let is_proven = match copy.served.readiness {
        Readiness::ReadyAt(_) => context.observed.uses_runs() && !awaits_status(copy.binding),
        readiness => readiness != Readiness::Unreachable,
    };
    context.is_healthy(copy.cluster)
        && copy.record.evicting.is_none()
        && (is_proven && copy.service(context.observed) == Service::Full || is_no_worse())
}

/// From which service on the removal of a copy could end the app's. One without a report counts only if no other serves.
fn least_service_to_replace<'a>(context: &'a PlanContext<'a>) -> Service {
    match live_bindings(context).any(|it| service(context, it) >= Service::Presumed) {
        true => Service::Presumed,
        false => Service::Unknown,
    }
}

/// What the app loses with a copy. That is nothing if its cluster can't run it, or if it is only compared.
fn service(context: &PlanContext<'_>, stored: &StoredBinding<'_>) -> Service {
    let state = context.member(stored.cluster).and_then(unhealthy_state);
    let is_out = state.is_some_and(|it| matches!(it.cause, Cause::Lost | Cause::NoNodes));
    match is_out || stored.reports_diff() {
        true => Service::Down,
        false => stored.service(context.observed),
    }
}

fn is_starting(context: &PlanContext<'_>, stored: &StoredBinding<'_>) -> bool {
    matches!(stored.served.readiness, Readiness::ReadyAt(_))
        || !stored.has_any_version_been_available(context.observed)
}

/// A binding without a creation time is one that this plan creates.
fn is_younger(binding: &StoredBinding<'_>, other: &StoredBinding<'_>) -> bool {
    let created = binding.binding.creation_timestamp();
    created.is_none() || created > other.binding.creation_timestamp()
}

fn original_cluster<'a>(stored: &'a StoredBinding<'_>) -> &'a str {
    stored.record.replaces.as_deref().unwrap_or(stored.cluster)
}
