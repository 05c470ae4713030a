//! The metric about placements that a gate or a pause holds back. It comes from the conditions in their statuses.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::Mutex;
use prometheus::Registry;
use windlass_api::ObjectKey;
use windlass_api::class::GateReason;
use windlass_api::registry::condition_types;
use windlass_api::scoped::Placement;
use windlass_status::conditions::find;
use windlass_status::decisions::paused_condition;

use super::gauges::{ScrapedGauges, set_gauge};
use super::tally::blocking_gate_reasons;

/// Records why placements are held back. Other placements have no entry. Clones share their state.
#[derive(Clone, Default)]
pub(super) struct HeldPlacementMetrics {
    reasons: Arc<Mutex<BTreeMap<ObjectKey, Vec<GateReason>>>>,
}

impl HeldPlacementMetrics {
    /// Adds its metric to a registry.
    pub(super) fn new(registry: &Registry, leads: Arc<AtomicBool>) -> prometheus::Result<Self> {
        let mut gauges = ScrapedGauges::default();
        let series = gauges.add(
            "windlass_placement_held",
            "1 for each reason why a placement's class, its dependencies or a pause hold it back.",
            &["placement", "reason"],
        )?;
        let this = Self::default();
        let known = Arc::clone(&this.reasons);
        gauges.register_for_leader(registry, leads, move || {
            for (key, reasons) in known.lock().iter() {
                for reason in reasons {
                    set_gauge(&series, &[&key.to_string(), reason.as_str()], 1);
                }
            }
        })?;
        Ok(this)
    }

    /// Records the current state of a placement; none if it was deleted.
    pub(super) fn record(&self, key: &ObjectKey, placement: Option<&Placement>) {
        let conditions = placement.map(Placement::conditions).unwrap_or_default();
        let mut reasons: Vec<_> = blocking_gate_reasons(conditions).collect();
        reasons.extend(
            placement
                .and_then(paused_condition)
                .map(|_| GateReason::Paused),
        );
        let ready = find(conditions, condition_types::READY);
        let waits_for_cluster =
            ready.is_some_and(|it| it.reason == GateReason::ClusterPaused.as_str());
        reasons.extend(waits_for_cluster.then_some(GateReason::ClusterPaused));
        let mut all = self.reasons.lock();
        match reasons.is_empty() {
            true => all.remove(key),
            false => all.insert(key.clone(), reasons),
        };
    }
}
