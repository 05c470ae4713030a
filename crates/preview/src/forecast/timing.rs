//! Finds rollouts whose outcome depends on timing, so that the preview can't predict it.
//!
//! A cluster that is in progress serves nothing, so the hub updates it as soon as a slot is free. Once it is ready, it
//! must wait for the budget like any other. If the budget never recovers, timing decides whether it is updated.

use kube::ResourceExt;
use windlass_api::text;
use windlass_plan::planner;
use windlass_plan::planner::bindings::Digests;

use super::gates::GateState;
use super::simulate::{is_in_progress, places_resources};
use super::{End, HubState, Rollout};

/// A warning if the hub may change other clusters than the simulated rollout does.
#[must_use]
pub fn timing_warning(live: &HubState, gates: &GateState, rollout: &Rollout) -> Option<String> {
    if !matches!(rollout.end, End::Stuck { .. }) {
        return None;
    }
    let observed = &gates.observe(live);
    let plan = planner::plan(observed);
    let mut digests = Digests::default();
    let mut racing = Vec::new();
    for binding in &observed.bindings {
        let digest = digests.of(binding, &observed.groups, &plan.latest, &observed.overrides);
        let waits = places_resources(binding) && plan.bindings.held.contains(&binding.name_any());
        if waits && is_in_progress(observed, binding, digest) {
            racing.push(binding.spec.target_cluster.as_str());
        }
    }
    let first = racing.iter().min_by_key(|name| text::natural(name))?;
    let clusters = match racing.len() - 1 {
        0 => format!("cluster {first} is"),
        others => format!("cluster {first} and {others} more are"),
    };
    Some(format!(
        "{clusters} not ready yet, so the rollout may stop at other clusters than this preview shows; run it again \
         when they are ready"
    ))
}
