//! The metric about placements that a gate or a pause holds back. It comes from the conditions in their statuses.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;
use prometheus::{IntGaugeVec, Registry};
use windlass_api::ObjectKey;
use windlass_api::class::GateReason;
use windlass_api::registry::condition_types;
use windlass_api::scoped::Placement;
use windlass_status::conditions::find;
use windlass_status::decisions::paused_condition;

use super::collector::{new_gauge_vec, set_gauge};
use super::tally::blocking_gate_reasons;

/// Records why placements are held back. Other placements have no entry. Clones share their state.
#[derive(Clone)]
pub(super) struct HeldPlacementMetrics {
    reasons: Arc<Mutex<BTreeMap<ObjectKey, Vec<GateReason>>>>,
    leads: Arc<AtomicBool>,
    series: IntGaugeVec,
}

impl HeldPlacementMetrics {
    /// Adds its metric to a registry.
    pub(super) fn new(
        registry: &Registry,
        leads: Arc<AtomicBool>,
    ) -> Result<Self, prometheus::Error> {
        let this = Self {
            reasons: Arc::default(),
            leads,
            series: new_gauge_vec(
                "windlass_placement_held",
                "1 for each reason why a placement's class, its dependencies or a pause hold it back.",
                &["placement", "reason"],
            )?,
        };
        registry.register(Box::new(this.clone()))?;
        Ok(this)
    }

    /// Records the current state of a placement; none if it was deleted.
    pub(super) fn record(&self, key: &ObjectKey, placement: Option<&Placement>) {
        let conditions = placement.and_then(|it| it.status.as_ref()?.conditions.as_deref());
        let mut reasons: Vec<_> = blocking_gate_reasons(conditions.unwrap_or_default()).collect();
        reasons.extend(
            placement
                .and_then(paused_condition)
                .map(|_| GateReason::Paused),
        );
        let ready = find(conditions.unwrap_or_default(), condition_types::READY);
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

impl Collector for HeldPlacementMetrics {
    fn desc(&self) -> Vec<&Desc> {
        self.series.desc()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        // The lock also keeps a concurrent scrape from resetting the series.
        let all = self.reasons.lock();
        self.series.reset();
        if self.leads.load(Ordering::Relaxed) {
            for (key, reasons) in all.iter() {
                for reason in reasons {
                    set_gauge(&self.series, &[&key.to_string(), reason.as_str()], 1);
                }
            }
        }
        self.series.collect()
    }
}
