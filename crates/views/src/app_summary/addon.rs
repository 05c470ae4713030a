//! The default text of an Addon, and the table of Addons.

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::Condition;
use windlass_api::addon::Addon;
use windlass_api::class::GateReason;
use windlass_api::conditions::RunCondition;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::Placement;
use windlass_status::conditions::{find, is_true};

use super::since::Since;
use super::{AppState, AppSummary, ClusterEvidence, with_clusters};
use crate::addon::{clock, printed_message, running_version};
use crate::groups::table_with_details;
use crate::table::{age, cells, line};
use crate::tone::{Badge, Tone};

/// What an Addon waits for in vain until a user acts.
const ADDON_DEAD_ENDS: [&str; 3] = [
    reasons::REPOSITORY_NOT_FOUND,
    reasons::REPOSITORY_NOT_READY,
    reasons::PLACEMENT_NOT_FOUND,
];

pub fn addon_conditions(addon: &Addon) -> &[Condition] {
    let status = addon.status.as_ref();
    status
        .and_then(|it| it.conditions.as_deref())
        .unwrap_or_default()
}

/// The condition Ready, if it is about the current spec.
fn ready(addon: &Addon) -> Option<&Condition> {
    find(addon_conditions(addon), condition_types::READY)
        .filter(|it| it.observed_generation >= addon.metadata.generation)
}

/// The state of an Addon as a whole.
#[must_use]
pub fn addon_badge(addon: &Addon) -> Badge {
    if addon.metadata.deletion_timestamp.is_some() {
        return Badge(Tone::Busy, "Deleting");
    }
    let Some(ready) = ready(addon) else {
        return Badge(Tone::Waiting, "Pending");
    };
    match &*ready.reason {
        _ if ready.status == "True" => Badge(Tone::Good, "Ready"),
        reason if reason == RunCondition::RolledBack.as_str() => {
            Badge(Tone::Waiting, "Rolled back")
        }
        reason if reason == GateReason::Paused.as_str() => Badge(Tone::Waiting, "Paused"),
        reason if reason == GateReason::ClusterPaused.as_str() => Badge(Tone::Waiting, "Waiting"),
        _ if is_true(addon_conditions(addon), condition_types::STALLED) => {
            Badge(Tone::Bad, "Stalled")
        }
        reasons::PLACEMENT_FAILING => Badge(Tone::Bad, "Blocked"),
        reason if ADDON_DEAD_ENDS.contains(&reason) => Badge(Tone::Bad, "Blocked"),
        _ => Badge(Tone::Busy, "Progressing"),
    }
}

fn since(addon: &Addon) -> Since {
    Since::of(&addon.metadata, addon_badge(addon), ready(addon))
}

/// Why an Addon's chart doesn't get to a placement. What the clusters already run may be healthy.
pub(crate) fn addon_fault(addon: &Addon) -> Option<&Condition> {
    let conditions = addon_conditions(addon);
    let unrendered = find(conditions, condition_types::RENDERED).filter(|it| it.status == "False");
    let ready = find(conditions, condition_types::READY);
    unrendered.or_else(|| ready.filter(|it| ADDON_DEAD_ENDS.contains(&&*it.reason)))
}

impl AppState {
    pub(crate) fn of_addon(addon: &Addon, now: Timestamp) -> Self {
        Self {
            badge: addon_badge(addon),
            since: since(addon),
            message: message(addon, now),
        }
    }

    /// Combines a placement's state with that of its Addon. The placement knows more about the rollout, but nothing
    /// about a newer chart or the Addon's timeout.
    pub(crate) fn with_addon(self, addon: &Addon, now: Timestamp) -> Self {
        let mut own = Self::of_addon(addon, now);
        let is_worse = match self.badge.0 {
            Tone::Bad => false,
            Tone::Good => own.badge.0 != Tone::Good,
            _ => own.badge.0 == Tone::Bad,
        };
        if !is_worse && addon_fault(addon).is_none() {
            return self;
        }
        if self.badge.0 == Tone::Bad {
            own.message = format!("{}. {}", own.message.trim_end_matches('.'), self.message);
        }
        own
    }
}

/// The chart, with the versions of it that clusters run.
fn chart(addon: &Addon) -> String {
    let versions = running_version(addon).unwrap_or_default();
    line(format!("{} {versions}", addon.spec.chart.name).trim_end())
}

/// Why the Addon is not ready, and when that times out; empty if it is ready.
fn message(addon: &Addon, now: Timestamp) -> String {
    let why = ready(addon).filter(|it| it.status != "True");
    let why = why.map_or("", |it| printed_message(addon, it));
    let deadline = clock(addon).and_then(|it| it.ends.deadline());
    line(&match deadline.filter(|it| *it > now) {
        Some(at) if !why.is_empty() => format!("{why} (times out in {})", age(now, at)),
        _ => why.to_owned(),
    })
}

/// The default text of `windlass status` for one Addon. It includes the clusters of its placement, if there is one.
#[must_use]
pub fn of_addon(
    addon: &Addon,
    placement: Option<&Placement>,
    evidence: &ClusterEvidence,
    now: Timestamp,
) -> AppSummary {
    let mut text = format!("Addon {}: {}", addon.name_any(), addon_badge(addon).1);
    text += &since(addon).words(now);
    text += &format!("; chart {}", chart(addon));
    let message = message(addon, now);
    let Some(placement) = placement else {
        text += format!("\n  {message}").trim_end();
        return AppSummary {
            text: text + "\n",
            is_abridged: false,
        };
    };
    let messages = [&*message, &AppState::of(placement).message];
    with_clusters(text, placement, &messages, evidence, now)
}

#[must_use]
pub fn addon_heading() -> Vec<String> {
    cells(["APP", "CHART", "STATE", "AGE", "MESSAGE"])
}

#[must_use]
pub fn addon_row(addon: &Addon, now: Timestamp) -> Vec<String> {
    cells([
        &addon.name_any(),
        &chart(addon),
        addon_badge(addon).1,
        &since(addon).cell(now),
        &message(addon, now),
    ])
}

/// A table with a row for each Addon. Problems come first.
#[must_use]
pub fn addon_list(addons: &[Addon], now: Timestamp) -> String {
    if addons.is_empty() {
        return "there are no Addons\n".to_owned();
    }
    let mut sorted = Vec::from_iter(addons);
    sorted.sort_by_cached_key(|it| addon_badge(it).0);
    let mut rows = vec![addon_heading()];
    rows.extend(sorted.into_iter().map(|it| addon_row(it, now)));
    table_with_details(rows)
}
