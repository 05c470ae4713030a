//! Which apps are unhealthy. The first matching row applies:
//!
//! | the app | state |
//! |---|---|
//! | is being deleted, and something holds that up | Deleting |
//! | has failed or timed out on a cluster | Failed |
//! | needs a user's action, other than the end of a pause | Stalled |
//! | has an update run that is stuck, or that has failed to roll out the latest version | Stalled |
//! | lacks clusters, objects, its class or a dependency, or a cluster blocks it | Blocked |
//! | is on a cluster that doesn't answer | Unreachable |
//!
//! A rollout that progresses, or that waits for an approval, a window, a dependency or a run, is healthy.

use kube_core::ResourceExt;
use serde::Serialize;
use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::class::GateReason;
use windlass_api::collections::StableSort;
use windlass_api::conditions::placement_scheduled;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::{Placement, Scope};
use windlass_api::{ObjectKey, text};
use windlass_status::conditions::{find, is_true};

use super::apps::{self, AppIdentity};
use super::copies::reported_cause;
use super::{FleetObjects, FleetSubject};
use crate::overview::{ClusterContext, CopyState, Overview};
use crate::placement::of_placement;
use crate::run::{newest_first, view};
use crate::tone::Tone;

/// How many clusters a message names.
const NAMED: usize = 3;
/// Reasons of a wait that a user has asked for.
const PAUSES: [&str; 2] = [
    GateReason::Paused.as_str(),
    GateReason::ClusterPaused.as_str(),
];
/// Reasons of a wait that doesn't end by itself. Not every status has the condition ChangeRequired for them.
const DEAD_ENDS: [&str; 6] = [
    reasons::NO_CLUSTER_SELECTED,
    reasons::NO_RESOURCE_SELECTED,
    GateReason::ClassNotFound.as_str(),
    GateReason::ClassUnreadable.as_str(),
    GateReason::DependencyNotFound.as_str(),
    GateReason::RunNotStarted.as_str(),
];

/// The worst comes first.
#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum AppTrouble {
    Failed,
    Stalled,
    Blocked,
    Deleting,
    Unreachable,
}

#[derive(Serialize)]
pub(super) struct UnhealthyApp {
    #[serde(flatten)]
    pub app: AppIdentity,
    pub state: AppTrouble,
    /// The clusters on which it has failed, or that don't answer.
    pub clusters: Vec<String>,
    pub message: String,
}

pub(super) fn find_unhealthy(
    subject: &FleetSubject,
    objects: &FleetObjects,
    context: &ClusterContext,
) -> Vec<UnhealthyApp> {
    let wants_addon = |name: &str| match subject {
        FleetSubject::Everything | FleetSubject::Addons => true,
        FleetSubject::Addon(own) => own == name,
        _ => false,
    };
    let (mut all, mut covered) = (Vec::new(), Vec::new());
    for placement in &objects.placements {
        let key = ObjectKey::of(&placement.released);
        let addons = apps::addons_of(&key, objects);
        let is_wanted = match subject {
            FleetSubject::Everything => true,
            FleetSubject::Placement(own) => *own == key,
            _ => addons.iter().any(|it| wants_addon(&it.name_any())),
        };
        let placed = is_wanted.then(|| apps::join(placement, &[], objects));
        if let Some(found) = placed.and_then(|it| of_overview(&it.overview(context))) {
            all.push(found);
            covered.extend(addons.iter().map(|it| it.name_any()));
        }
    }
    for addon in objects
        .addons
        .iter()
        .filter(|it| wants_addon(&it.name_any()))
    {
        let conditions = apps::addon_conditions(addon);
        let stalled = find(conditions, condition_types::READY).filter(|ready| {
            is_true(conditions, condition_types::STALLED)
                && !PAUSES.contains(&&*ready.reason)
                && !covered.contains(&addon.name_any())
        });
        if let Some(why) = apps::addon_fault(addon).or(stalled) {
            add_addon(
                &mut all,
                AppIdentity::of_addon(addon.name_any()),
                &why.message,
            );
        }
    }
    all.stable_sort_by_key(|it| (it.state, text::natural(&it.app.to_string())));
    all
}

/// An Addon has one row, even if its placement is unhealthy for another reason.
fn add_addon(all: &mut Vec<UnhealthyApp>, app: AppIdentity, why: &str) {
    match all.iter_mut().find(|it| it.app == app) {
        Some(known) => known.message = format!("{}. {why}", known.message.trim_end_matches('.')),
        None => all.push(UnhealthyApp {
            app,
            state: AppTrouble::Stalled,
            clusters: Vec::new(),
            message: why.to_owned(),
        }),
    }
}

fn of_overview(overview: &Overview<'_>) -> Option<UnhealthyApp> {
    let (state, message) = trouble(overview)?;
    let affected = overview
        .clusters
        .iter()
        .filter(|it| matches!(it.state, CopyState::Failed | CopyState::Unreachable));
    Some(UnhealthyApp {
        app: AppIdentity::of(overview.placement),
        state,
        clusters: affected.map(|it| it.name.to_owned()).collect(),
        message,
    })
}

fn trouble(overview: &Overview<'_>) -> Option<(AppTrouble, String)> {
    let placement = overview.placement;
    if placement.metadata.deletion_timestamp.is_some() {
        let holds = [reasons::WAITING_FOR_CLUSTERS, reasons::DELETION_PROTECTED];
        let held = of_placement(placement).filter(|it| holds.contains(&&*it.reason))?;
        return Some((AppTrouble::Deleting, held.message.clone()));
    }
    let readiness = match Readiness::reported(placement) {
        Some(reported) => reported,
        None => Readiness::of(placement, placement.status.as_ref()?),
    };
    let with = |state| Vec::from_iter(overview.clusters.iter().filter(|it| it.state == state));
    let (failed, silent) = (with(CopyState::Failed), with(CopyState::Unreachable));
    if let Some(first) = failed.first() {
        let names = text::some_of(failed.iter().map(|it| it.name), NAMED);
        // The hub's summary groups the clusters by cause, but only for the version that it rolls out.
        let message = match reported_cause(first) {
            Some(why) if !readiness.is_blocked() => format!("Failed on {names}: {why}"),
            _ => readiness.message,
        };
        return Some((AppTrouble::Failed, message));
    }
    let reason = readiness.reason.as_str();
    if readiness.state == State::Stalled && !PAUSES.contains(&reason) {
        return Some((AppTrouble::Stalled, readiness.message));
    }
    if let Some(why) = failed_run(overview).filter(|_| readiness.state != State::Ready) {
        return Some((AppTrouble::Stalled, why));
    }
    let is_stuck = DEAD_ENDS.contains(&reason) || needs_a_change(placement);
    if is_stuck || readiness.is_blocked() && silent.is_empty() {
        return Some((AppTrouble::Blocked, readiness.message));
    }
    let message = match readiness.is_blocked() {
        true => readiness.message,
        false => format!(
            "{} {} not answer",
            text::some_of(silent.iter().map(|it| it.name), NAMED),
            text::agree(silent.len(), "does", "do")
        ),
    };
    (!silent.is_empty()).then_some((AppTrouble::Unreachable, message))
}

/// Whether the policy lacks clusters, or the hub says that waiting doesn't help.
fn needs_a_change(placement: &Placement) -> bool {
    let conditions = placement.status.iter().flat_map(|it| &it.conditions);
    let mut current = conditions
        .flatten()
        .filter(|it| it.observed_generation >= placement.metadata.generation);
    current.any(|it| {
        it.type_ == placement_scheduled(Scope::of(placement)) && it.status == "False"
            || it.type_ == condition_types::CHANGE_REQUIRED && it.status == "True"
    })
}

/// The message of the newest run if it is stuck, or has failed and no newer version has come since.
fn failed_run(overview: &Overview<'_>) -> Option<String> {
    let run = view::of(newest_first(overview.runs).first()?);
    let version = run.index.as_deref().and_then(|it| it.parse::<u64>().ok());
    let latest = overview.names.versions.last().map(|it| it.index);
    let is_current = !run.ended || version.is_none() || version >= latest;
    (run.state.tone() == Tone::Bad && is_current)
        .then(|| format!("Run {}: {}: {}", run.run, run.state.text(), run.message))
}
