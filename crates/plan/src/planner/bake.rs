//! The bake time of a rolling update: its first batch, the *canaries*, must stay available before other clusters follow
//! (docs/reference/rolling-updates.md#bake-time).
//!
//! The budget chooses the clusters, and this holds some of them back. A binding gets its [`BakeRecord`] in the same
//! write as its version. The first matching row applies to a cluster that has Pods, unless the version only scales them:
//!
//! | situation | the cluster |
//! |---|---|
//! | a binding is a follower of this version, or all canaries have lasted | is a follower |
//! | it is a canary of an earlier version, and has not lasted yet | is a canary |
//! | a canary has been available, or one of an earlier version still bakes | waits, unless it is down or goes back |
//! | otherwise | is a canary |
//!
//! A canary that is unreachable, paused or has failed doesn't count. It still uses the budget. If all clusters get a
//! version at once, only one of them is a canary.

mod change;

use std::collections::{BTreeSet, HashMap, HashSet};

use jiff::{SignedDuration, Timestamp};
use windlass_api::binding::Progress;
use windlass_api::text;
use windlass_rollout::RollingPlan;
use windlass_rollout::run::MAX_BAKE_TIME;
use windlass_status::conditions::time;
use windlass_status::ready::Readiness;

use self::change::{VersionComparison, has_pods};
use super::cluster::{ClusterPlan, RoleInPlacement};
use super::context::PlanContext;
use super::gates::hold::RolloutChange;
use super::observed_state::ObservedState;
use super::output::sooner;
use super::stored::StoredBinding;
use super::version::ResolvedVersion;
use crate::binding_status::first_status::period_of;
use crate::record::{BakeRecord, BakeRole};

/// How long a hub that has just started needs to connect to its clusters, and to list their Pods.
const RECONNECT_TIME: SignedDuration = SignedDuration::from_secs(30);
/// Conditions have whole seconds, so a transition may be this much later than they say.
const ROUNDING: SignedDuration = SignedDuration::from_secs(1);
/// Maximum number of clusters that a message names.
const NAMED: usize = 3;

/// How long the first batch of a placement must stay available; none if no update of it waits.
#[must_use]
pub fn bake_time(observed: &ObservedState) -> Option<SignedDuration> {
    configured_bake_time(observed).filter(|_| observed.bindings.len() > 1)
}

/// As [`bake_time`], but also for a placement with one cluster, because a second one may join.
fn configured_bake_time(observed: &ObservedState) -> Option<SignedDuration> {
    let length = period_of(&observed.placement).min(MAX_BAKE_TIME);
    let is_on = length.is_positive() && !observed.uses_runs();
    (is_on && observed.manifests.iter().any(|it| has_pods(it))).then_some(length)
}

/// The two snapshots that the next plan probably compares. Reading them first saves two plans.
#[must_use]
pub fn contents_compared(observed: &ObservedState) -> Vec<String> {
    let bindings = observed.bindings.iter();
    let names = bindings.map(|it| &it.spec.resource_snapshot_name);
    let names: HashSet<_> = names.filter(|it| !it.is_empty()).collect();
    match names.len() == 2 && bake_time(observed).is_some() {
        true => BTreeSet::from_iter(names).into_iter().cloned().collect(),
        false => Vec::new(),
    }
}

/// A cluster of a rolling update.
pub(super) struct BakeCandidate<'a> {
    pub cluster: &'a ClusterPlan<'a>,
    /// The version that its gates permit.
    pub next: Option<&'a ResolvedVersion>,
    /// Whether it has the objects of the version that the rollout heads for.
    pub is_updated: bool,
}

#[derive(Default)]
pub(super) struct BakePlan {
    /// The records of the updated bindings, by name. Any other updated binding has none.
    pub records: HashMap<String, BakeRecord>,
    /// What clusters wait for.
    pub message: Option<String>,
    /// A snapshot whose content the decision needs.
    pub missing: Option<String>,
}

/// Moves the updates that must wait for the first batch to the held ones.
pub(super) fn hold_for_bake_time<'a>(
    context: &'a PlanContext<'a>,
    clusters: &'a [BakeCandidate<'a>],
    plan: &mut RollingPlan,
) -> BakePlan {
    let is_idle = plan.update.is_empty() && plan.held.is_empty();
    // During a pause, clusters only go back.
    let is_paused = !context.observed.allows_change(RolloutChange::NewTarget);
    if is_idle || is_paused {
        return BakePlan::default();
    }
    match configured_bake_time(context.observed) {
        None => BakePlan::default(),
        Some(_) if plan.update.len() == clusters.len() => record_one_canary(context, clusters),
        Some(length) => Bake::new(context, length, clusters).apply_to(clusters, plan),
    }
}

/// If all clusters get a version at once, none waits. But a cluster may join a moment later with an old copy, and it
/// needs a canary to wait for. Only one cluster is recorded, because a canary that still bakes gets the next version
/// without a wait.
fn record_one_canary<'a>(context: &'a PlanContext<'a>, clusters: &[BakeCandidate<'a>]) -> BakePlan {
    let (comparison, unreachable) = (
        VersionComparison::new(context),
        &context.observed.unreachable,
    );
    let mut changed = Vec::from_iter(clusters.iter().filter_map(|it| {
        let has_copy = it.cluster.stored.is_some_and(StoredBinding::has_copy);
        let counts = has_copy && !it.is_updated && !unreachable.contains(&it.cluster.name);
        counts.then_some((it.cluster, it.next?, first_batch_role(it.cluster)))
    }));
    changed.sort_by_key(|(.., role)| *role == BakeRole::Repair);
    let first = changed
        .iter()
        .find(|(cluster, next, _)| comparison.must_bake(cluster, next));
    let records = first.map(|&(cluster, _, role)| {
        let version = context.latest_version().digest.clone();
        (cluster.binding_name.clone(), BakeRecord { role, version })
    });
    BakePlan {
        records: records.into_iter().collect(),
        message: None,
        missing: comparison.missing.into_inner(),
    }
}

/// How far a canary is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CanaryState {
    /// It has not been available with its version yet.
    Starting,
    /// It has been available, but is not known to be so now.
    Interrupted,
    BakesUntil(Timestamp),
    Lasted,
}

enum BakeVerdict {
    Update(Option<BakeRecord>),
    Wait,
}

struct Bake<'a> {
    context: &'a PlanContext<'a>,
    length: SignedDuration,
    version: &'a str,
    /// The versions whose wait is over.
    baked: HashSet<&'a str>,
    /// The canaries that have not lasted yet.
    awaited: Vec<(&'a str, CanaryState)>,
    /// Whether the first batch takes further clusters.
    is_open: bool,
    comparison: VersionComparison<'a>,
}

impl<'a> Bake<'a> {
    fn new(
        context: &'a PlanContext<'a>,
        length: SignedDuration,
        clusters: &[BakeCandidate<'a>],
    ) -> Self {
        let records = context.stored.iter().flat_map(|it| &it.record.bake);
        let followers = records.filter(|it| it.role == BakeRole::Follower);
        let mut bake = Self {
            context,
            length,
            version: &context.latest_version().digest,
            baked: followers.map(|it| it.version.as_str()).collect(),
            awaited: Vec::new(),
            is_open: true,
            comparison: VersionComparison::new(context),
        };
        let mut has_lasted = false;
        for it in clusters {
            let Some((record, state)) = bake.canary(it.cluster) else {
                continue;
            };
            let is_current = it.is_updated && record.version == bake.version;
            match state {
                CanaryState::Lasted if is_current => has_lasted = true,
                // It may be broken with any version.
                CanaryState::Starting if record.role == BakeRole::Repair => {}
                _ if is_current || matches!(state, CanaryState::BakesUntil(_)) => {
                    bake.awaited.push((&it.cluster.name, state));
                }
                _ => {}
            }
        }
        if has_lasted && bake.awaited.is_empty() {
            bake.baked.insert(bake.version);
        }
        bake.is_open = !has_lasted && bake.awaited.iter().all(|it| it.1 == CanaryState::Starting);
        bake
    }

    /// None unless the cluster counts as a canary of a version that has no follower yet.
    fn canary(&self, cluster: &'a ClusterPlan<'a>) -> Option<(&'a BakeRecord, CanaryState)> {
        let (stored, observed) = (cluster.stored?, self.context.observed);
        let record = stored.record.bake.as_ref()?;
        if self.baked.contains(record.version.as_str())
            || observed.unreachable.contains(&cluster.name)
            || !matches!(
                cluster.role,
                RoleInPlacement::Selected | RoleInPlacement::Extra
            )
        {
            return None;
        }
        let is_available = match stored.served.readiness {
            Readiness::Ready | Readiness::ReadyAt(_) => stored.is_status_current(),
            _ => stored.has_only_old_failures_since().is_some() && !stored.is_down(),
        };
        let state = match stored.served.readiness {
            _ if is_available => match self.deadline(stored)? {
                until if until > observed.now => CanaryState::BakesUntil(until),
                _ => CanaryState::Lasted,
            },
            Readiness::Failed(_) | Readiness::Undisturbed | Readiness::Withheld => return None,
            Readiness::InProgress if !stored.has_been_available(observed) => CanaryState::Starting,
            Readiness::InProgress if self.has_lasted_before_scaling(stored) => CanaryState::Lasted,
            _ => CanaryState::Interrupted,
        };
        (state == CanaryState::Lasted || cluster.pause().is_none()).then_some((record, state))
    }

    /// In a large first batch, some cluster is always starting a Pod.
    fn has_lasted_before_scaling(&self, stored: &StoredBinding<'_>) -> bool {
        let state = stored.binding.state();
        let both = state.since.zip(self.deadline(stored));
        stored.is_status_current()
            && state.progress == Progress::Applied
            && both.is_some_and(|(since, until)| since > until)
    }

    /// When an available cluster will have lasted.
    fn deadline(&self, stored: &StoredBinding<'_>) -> Option<Timestamp> {
        let since = self.context.available_since(stored)?;
        let started = self.context.observed.brake.since;
        let heard = started.and_then(|it| it.checked_add(self.length.min(RECONNECT_TIME)).ok());
        let until = since.checked_add(self.length + ROUNDING).ok().max(heard)?;
        Some(time(until).0)
    }

    fn apply_to(self, clusters: &[BakeCandidate<'a>], plan: &mut RollingPlan) -> BakePlan {
        let placed = clusters
            .iter()
            .filter(|it| it.cluster.stored.is_some_and(StoredBinding::has_copy));
        let by_name: HashMap<_, _> = placed
            .filter_map(|it| Some((it.cluster.binding_name.as_str(), (it, it.next?))))
            .collect();
        let verdict = |name: &String, is_waiting| {
            let (candidate, next) = by_name.get(name.as_str())?;
            Some(self.verdict(candidate, next, is_waiting))
        };
        let (mut records, mut is_waiting) = (HashMap::new(), false);
        for name in std::mem::take(&mut plan.update) {
            match verdict(&name, is_waiting).unwrap_or(BakeVerdict::Update(None)) {
                BakeVerdict::Update(record) => {
                    records.extend(record.map(|it| (name.clone(), it)));
                    plan.update.push(name);
                }
                BakeVerdict::Wait => {
                    is_waiting = true;
                    plan.held.push(name);
                }
            }
        }
        // With objects that can't be tracked, the budget holds the next cluster at the same time.
        if !is_waiting && self.deadlines().next().is_some() {
            let next = plan.held.iter().find_map(|name| verdict(name, false));
            is_waiting = matches!(next, Some(BakeVerdict::Wait));
        }
        plan.wake_at = sooner(plan.wake_at, self.deadlines().max().filter(|_| is_waiting));
        BakePlan {
            records,
            message: is_waiting.then(|| self.message()),
            missing: self.comparison.missing.into_inner(),
        }
    }

    /// `is_waiting`: a cluster before this one waits. That saves rendering the whole next batch in every plan.
    fn verdict(
        &self,
        candidate: &BakeCandidate<'a>,
        next: &ResolvedVersion,
        is_waiting: bool,
    ) -> BakeVerdict {
        let cluster = candidate.cluster;
        let update_as = |role| {
            let version = self.version.to_owned();
            BakeVerdict::Update(Some(BakeRecord { role, version }))
        };
        if self.baked.contains(self.version) {
            return update_as(BakeRole::Follower);
        }
        if candidate.is_updated {
            return BakeVerdict::Update(cluster.record.bake.clone());
        }
        let unfinished = self.canary(cluster);
        let unfinished = unfinished.filter(|it| it.1 != CanaryState::Lasted);
        if !self.is_open && unfinished.is_none() {
            let is_exempt =
                cluster.stored.is_some_and(StoredBinding::is_down) || self.goes_back(cluster, next);
            let is_untried =
                || self.comparison.must_bake(cluster, next) && !self.has_spread_before(next);
            return match !is_exempt && (is_waiting || is_untried()) {
                true => BakeVerdict::Wait,
                false => BakeVerdict::Update(None),
            };
        }
        if !self.comparison.must_bake(cluster, next) {
            return BakeVerdict::Update(unfinished.map(|it| it.0.clone()));
        }
        update_as(first_batch_role(cluster))
    }

    fn goes_back(&self, cluster: &ClusterPlan<'_>, next: &ResolvedVersion) -> bool {
        let known = cluster.stored.zip(next.content);
        known.is_some_and(|(it, next)| it.earlier_content(&self.context.versions).contains(next))
    }

    /// Whether a version is a revert, also for a cluster that has joined since. One that crashes after its start has
    /// been available, too, but only on a first batch.
    fn has_spread_before(&self, next: &ResolvedVersion) -> bool {
        let records = self.context.stored.iter().map(|it| &it.record);
        let parts = records.clone().flat_map(|it| &it.bake);
        let batch = parts.filter(|it| it.version == self.version).count();
        let histories = records.flat_map(|it| &it.available_digests);
        next.content.is_some_and(|content| {
            histories.filter(|it| it.contains(content)).count()
                > batch.max(self.context.stored.len() / 2)
        })
    }

    fn deadlines(&self) -> impl Iterator<Item = Timestamp> {
        self.awaited.iter().filter_map(|it| match it.1 {
            CanaryState::BakesUntil(until) => Some(until),
            _ => None,
        })
    }

    fn message(&self) -> String {
        let is_running = self.deadlines().count() == self.awaited.len();
        let named = self
            .awaited
            .iter()
            .filter(|it| is_running || !matches!(it.1, CanaryState::BakesUntil(_)));
        let names = text::some_of(BTreeSet::from_iter(named.map(|it| it.0)), NAMED);
        let seconds = self.length.as_secs();
        let what = match self.deadlines().max().filter(|_| is_running) {
            Some(until) => format!("until {until} for {names} to stay available"),
            None => format!("for {names} to become available, and to stay so"),
        };
        format!("Waiting {what} for {seconds} s (unavailablePeriodSeconds)")
    }
}

fn first_batch_role(cluster: &ClusterPlan<'_>) -> BakeRole {
    let serves = |stored: &StoredBinding<'_>| match &stored.found {
        Some(found) => found.is_available,
        None => stored.binding.state().serving_since.is_some(),
    };
    match cluster.stored.is_none_or(serves) {
        true => BakeRole::Canary,
        false => BakeRole::Repair,
    }
}
