//! Which apps are unhealthy, and why. The first matching line gives the cause. The app:
//!
//! - is being deleted, and something holds that up
//! - has failed or timed out on a cluster
//! - needs a user's action, other than the end of a pause
//! - has an update run that is stuck, or that has failed to roll out the latest version
//! - has had its latest version rolled back
//! - lacks clusters, objects, its class or a dependency, or a cluster blocks it
//! - is on a cluster that doesn't answer
//!
//! An app that is on a cluster whose labels no longer match is unhealthy, too, and its message says so beside any other.
//!
//! A rollout that progresses, or that waits for an approval, a window, a dependency or a run, is healthy.

use kube_core::ResourceExt;
use serde::{Serialize, Serializer};
use windlass_aggregator::readiness::State;
use windlass_api::addon::Addon;
use windlass_api::class::GateReason;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::{ObjectKey, text};
use windlass_status::conditions::{find, is_true};

use super::apps::{self, AppIdentity};
use super::copies::reported_cause;
use super::{FleetObjects, FleetSubject};
use crate::addon::printed_message;
use crate::app_summary::{AppState, addon_badge, addon_conditions, addon_fault, is_dead_end};
use crate::overview::{ClusterContext, CopyState, Overview};
use crate::placement::{mismatch, of_placement, readiness, rollback};
use crate::run::{newest_first, view};
use crate::tone::{Badge, Tone};

/// How many clusters a message names.
const NAMED: usize = 3;
/// Reasons of a wait that a user has asked for.
const PAUSES: [&str; 2] = [
    GateReason::Paused.as_str(),
    GateReason::ClusterPaused.as_str(),
];

#[derive(Serialize)]
pub(super) struct UnhealthyApp {
    #[serde(flatten)]
    pub app: AppIdentity,
    #[serde(serialize_with = "serialize_state")]
    pub state: Badge,
    /// The clusters on which it has failed, or that don't answer.
    pub clusters: Vec<String>,
    pub message: String,
}

fn serialize_state<S: Serializer>(state: &Badge, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(state.1)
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
        let key = ObjectKey::of(&**placement);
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
        let conditions = addon_conditions(addon);
        let stalled = find(conditions, condition_types::READY).filter(|ready| {
            is_true(conditions, condition_types::STALLED)
                && !PAUSES.contains(&&*ready.reason)
                && !covered.contains(&addon.name_any())
        });
        if let Some(why) = addon_fault(addon).or(stalled) {
            add_addon(&mut all, addon, printed_message(addon, why));
        }
    }
    all.sort_by_cached_key(|it| (it.state.0, text::natural(&it.app.key().to_string())));
    all
}

/// An Addon has one row, even if its placement is unhealthy for another reason.
fn add_addon(all: &mut Vec<UnhealthyApp>, addon: &Addon, why: &str) {
    let app = AppIdentity::of_addon(addon.name_any());
    match all.iter_mut().find(|it| it.app == app) {
        Some(known) => known.message = format!("{}. {why}", known.message.trim_end_matches('.')),
        None => all.push(UnhealthyApp {
            app,
            state: addon_badge(addon),
            clusters: Vec::new(),
            message: why.to_owned(),
        }),
    }
}

fn of_overview(overview: &Overview<'_>) -> Option<UnhealthyApp> {
    let mismatch = mismatch(overview.placement).map(|it| it.message.clone());
    let message = match (trouble(overview), mismatch) {
        (Some(other), Some(labels)) if !other.contains(&labels) => format!("{labels}. {other}"),
        (other, labels) => other.or(labels)?,
    };
    // The placement's status learns of a silent cluster later than that of the cluster.
    let is_silent = overview.states.contains_key(&CopyState::Unreachable);
    let state = match AppState::of(overview.placement).badge {
        Badge(_, word) if is_silent && word == State::Ready.as_str() => {
            CopyState::Unreachable.badge()
        }
        badge => badge,
    };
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

fn trouble(overview: &Overview<'_>) -> Option<String> {
    let placement = overview.placement;
    if placement.metadata.deletion_timestamp.is_some() {
        let held =
            of_placement(placement).filter(|it| it.reason == reasons::WAITING_FOR_CLUSTERS)?;
        return Some(held.message.clone());
    }
    placement.status.as_ref()?;
    let readiness = readiness(placement);
    let with = |state| Vec::from_iter(overview.clusters.iter().filter(|it| it.state == state));
    let (failed, silent) = (with(CopyState::Failed), with(CopyState::Unreachable));
    if let Some(first) = failed.first() {
        let names = text::some_of(failed.iter().map(|it| it.name), NAMED);
        // The hub's summary groups the clusters by cause, but only for the version that it rolls out.
        let message = match reported_cause(first) {
            Some(why) if !readiness.is_blocked() => format!("Failed on {names}: {why}"),
            _ => readiness.message,
        };
        return Some(message);
    }
    let reason = readiness.reason.as_str();
    if readiness.state == State::Stalled && !PAUSES.contains(&reason) {
        return Some(readiness.message);
    }
    if let Some(why) = failed_run(overview).filter(|_| readiness.state != State::Ready) {
        return Some(why);
    }
    if let Some(index) = rollback::undone_index(placement) {
        return Some(format!(
            "Version {index} was rolled back. {}",
            readiness.message
        ));
    }
    if is_dead_end(placement) || readiness.is_blocked() {
        return Some(readiness.message);
    }
    let names = text::some_of(silent.iter().map(|it| it.name), NAMED);
    let verb = text::agree(silent.len(), "does", "do");
    (!silent.is_empty()).then(|| format!("{names} {verb} not answer"))
}

/// The message of the newest run if it is stuck, or has failed and no newer version has come since.
fn failed_run(overview: &Overview<'_>) -> Option<String> {
    let run = view::of(newest_first(overview.runs).first()?);
    let version = run.index.as_deref().and_then(|it| it.parse::<u64>().ok());
    let latest = overview.names.last().map(|it| it.index);
    let is_current = !run.ended || version.is_none() || version >= latest;
    (run.state.tone() == Tone::Bad && is_current)
        .then(|| format!("Run {}: {}: {}", run.run, run.state.text(), run.message))
}
