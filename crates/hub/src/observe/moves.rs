//! The metrics, events and log lines about moves and about the failover rate limit.

use prometheus::{IntCounterVec, IntGauge, Opts, Registry};
use windlass_api::moves::MoveReason;
use windlass_api::scoped::Placement;
use windlass_plan::brake::Brake;
use windlass_plan::move_plan::{Phase, Step};
use windlass_status::transitions::Transition;

use super::Observer;

/// Clones share their state.
#[derive(Clone)]
pub(super) struct MoveMetrics {
    moves: IntCounterVec,
    failover_limit: IntGauge,
}

impl MoveMetrics {
    pub(super) fn new(registry: &Registry) -> Result<Self, prometheus::Error> {
        use MoveReason::{Eviction, Failover, Rebalance, Return};
        let options = Opts::new(
            "windlass_moves_total",
            "Moves of placements between clusters, by reason and phase.",
        );
        let moves = IntCounterVec::new(options, &["reason", "phase"])?;
        // Without a series at 0, `increase` would miss the first move.
        for reason in [Failover, Return, Rebalance, Eviction] {
            for phase in [Phase::Started, Phase::Finished, Phase::Cancelled] {
                moves.with_label_values(&[reason.as_str(), phase.as_str()]);
            }
        }
        let failover_limit = IntGauge::new(
            "windlass_failover_brake_engaged",
            "1 while so many clusters are unhealthy that the leader fails nothing over, else 0.",
        )?;
        registry.register(Box::new(moves.clone()))?;
        registry.register(Box::new(failover_limit.clone()))?;
        Ok(Self {
            moves,
            failover_limit,
        })
    }
}

impl Observer {
    /// Reports a step of a move, after its binding was written.
    pub(crate) fn report_move_step(&self, placement: &Placement, step: &Step) {
        let (reason, phase) = (step.reason.as_str(), step.phase.as_str());
        self.moves.moves.with_label_values(&[reason, phase]).inc();
        let transition = Transition {
            cluster: Some(step.from.clone()),
            index: format!("{reason}/{}", step.to.as_deref().unwrap_or_default()),
            ..Transition::normal(&format!("Move{phase}"), reason, step.message.clone())
        };
        self.record_event(placement, transition);
    }

    /// Reports the state of the failover rate limit if it has changed.
    pub(crate) fn report_failover_limit(&self, failover_limit: Brake) {
        let (gauge, engaged) = (
            &self.moves.failover_limit,
            i64::from(failover_limit.is_engaged()),
        );
        if gauge.get() == engaged {
            return;
        }
        gauge.set(engaged);
        let (unhealthy, clusters) = (failover_limit.unhealthy, failover_limit.all);
        if failover_limit.is_engaged() {
            tracing::warn!(
                unhealthy,
                clusters,
                "the failover brake is engaged: most clusters are unhealthy, so the hub may be cut off"
            );
        } else {
            tracing::info!(
                unhealthy,
                clusters,
                "the failover brake is released, and the timers of failovers start again"
            );
        }
    }
}
