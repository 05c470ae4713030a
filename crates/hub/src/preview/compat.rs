//! Previews without a placement's class, as releases have promised them.

use std::sync::Arc;

use jiff::Timestamp;
use kube::ResourceExt;
use windlass_api::class::{CLASS, DEPENDS_ON};
use windlass_plan::planner::forecast::Forecast;
use windlass_plan::planner::gates::Gates;
use windlass_plan::planner::picture::Picture;

use crate::preview::gates::GateState;
use crate::preview::simulate::{Broken, gated_rollout};
use crate::preview::{HubState, Preview, Rollout, depends_on_timing, preview_moves};

fn without_gates(live: &HubState) -> HubState {
    let mut picture = live.picture.clone();
    let annotations = Arc::make_mut(&mut picture.placement).annotations_mut();
    annotations.retain(|key, _| key != CLASS && key != DEPENDS_ON);
    HubState {
        picture,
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
    depends_on_timing(&without_gates(live), &GateState::default(), rollout)
}

/// Simulates the rollout. Also returns the picture at its end.
#[must_use]
pub fn rollout(live: &HubState, broken: &Broken) -> (Rollout, Picture) {
    let ended = gated_rollout(live, broken, &Gates::default());
    (ended.rollout, ended.picture)
}
