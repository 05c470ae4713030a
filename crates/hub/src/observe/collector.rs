//! Metrics of placements and clusters, computed from the [`Tally`] on each request.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::Mutex;
use prometheus::{IntGauge, IntGaugeVec, Registry};
use windlass_cluster::clock;

use super::gauges::{ScrapedGauges, gauge_value, set_gauge};
use super::tally::{PlacementTally, Tally};
use crate::queues::Queues;

/// Maximum number of failing (placement, cluster) pairs with their own series. With 1,000 placements on 5,000 clusters,
/// there may be millions.
pub(crate) const FAILING_SERIES: usize = 500;
/// Number of the newest indexes of a placement that have their own series.
pub(crate) const INDEXES: usize = 5;

/// Registers the metrics of placements and clusters.
pub(super) fn register_fleet(
    registry: &Registry,
    leads: Arc<AtomicBool>,
    tally: Arc<Mutex<Tally>>,
) -> prometheus::Result<()> {
    let mut gauges = ScrapedGauges::default();
    let series = FleetSeries::new(&mut gauges)?;
    gauges.register_for_leader(registry, leads, move || fill_series(&series, &tally.lock()))
}

/// Registers the metrics of this process's queues and tasks.
pub(super) fn register_queues(registry: &Registry, queues: Queues) -> prometheus::Result<()> {
    let mut gauges = ScrapedGauges::default();
    let about = "Keys in the queue that wait for a worker.";
    let depth = gauges.add("windlass_queue_depth", about, &["queue"])?;
    let tasks = gauges.add_single("windlass_tasks", "Running tasks.")?;
    gauges.register(registry, move || {
        set_gauge(&depth, &["placements"], queues.placements.len());
        set_gauge(&depth, &["bindings"], queues.bindings.len());
        set_gauge(&depth, &["clusters"], queues.clusters.len());
        tasks.set(gauge_value(clock::running_tasks()));
    })
}

struct FleetSeries {
    scheduled: IntGaugeVec,
    clusters: IntGaugeVec,
    by_index: IntGaugeVec,
    failed: IntGaugeVec,
    lagging: IntGaugeVec,
    failing: IntGaugeVec,
    failing_dropped: IntGauge,
}

impl FleetSeries {
    fn new(gauges: &mut ScrapedGauges) -> Result<Self, prometheus::Error> {
        Ok(Self {
            scheduled: gauges.add(
                "windlass_placement_scheduled",
                "1 if the scheduler found all clusters that the placement requires, else 0.",
                &["placement"],
            )?,
            clusters: gauges.add(
                "windlass_placement_clusters",
                "Clusters of a placement by condition and status.",
                &["placement", "condition", "status"],
            )?,
            by_index: gauges.add(
                "windlass_placement_clusters_by_index",
                "Clusters of a placement by the number of the version that they last reported: the newest \
                 versions, `older` or `none`.",
                &["placement", "index"],
            )?,
            failed: gauges.add(
                "windlass_cluster_failed_placements",
                "Placements that have failed on a cluster.",
                &["cluster"],
            )?,
            lagging: gauges.add(
                "windlass_cluster_lagging_placements",
                "Placements for which a cluster has not reported the desired version or digest yet.",
                &["cluster"],
            )?,
            failing: gauges.add(
                "windlass_failing",
                "1 if a placement has failed on a cluster, with the first condition that failed.",
                &["placement", "cluster", "condition"],
            )?,
            failing_dropped: gauges.add_single(
                "windlass_failing_dropped",
                "Failing pairs of placement and cluster that windlass_failing omits.",
            )?,
        })
    }
}

fn fill_series(series: &FleetSeries, tally: &Tally) {
    for (name, facts, placement) in tally.placements() {
        for ((stage, status), clusters) in &placement.by_stage {
            let labels = [name, stage.as_str(), status.as_str()];
            set_gauge(&series.clusters, &labels, *clusters);
        }
        let is_scheduled = usize::from(facts.is_scheduled);
        set_gauge(&series.scheduled, &[name], is_scheduled);
        for (index, clusters) in clusters_by_snapshot_index(placement) {
            set_gauge(&series.by_index, &[name, &index], clusters);
        }
    }
    for (name, cluster) in tally.clusters() {
        set_gauge(&series.failed, &[name], cluster.failed);
        // A paused cluster is behind on purpose.
        let lagging = if tally.is_cluster_paused(name) {
            0
        } else {
            cluster.lagging
        };
        set_gauge(&series.lagging, &[name], lagging);
    }
    let (failing, all) = tally.failing();
    for (placement, cluster, stage) in failing.take(FAILING_SERIES) {
        set_gauge(&series.failing, &[placement, cluster, stage.as_str()], 1);
    }
    series
        .failing_dropped
        .set(gauge_value(all.saturating_sub(FAILING_SERIES)));
}

/// Cluster counts by snapshot index: the newest indexes, then all older ones together, then unreported clusters.
fn clusters_by_snapshot_index(placement: &PlacementTally) -> Vec<(String, usize)> {
    let mut shown = Vec::new();
    let mut older = 0;
    let known = placement.by_index.iter().rev();
    for (index, clusters) in known.filter_map(|(index, number)| Some(((*index)?, *number))) {
        if shown.len() < INDEXES {
            shown.push((index.to_string(), clusters));
        } else {
            older += clusters;
        }
    }
    let none = placement.by_index.get(&None).copied().unwrap_or_default();
    for (label, clusters) in [("older", older), ("none", none)] {
        if clusters > 0 {
            shown.push((label.to_owned(), clusters));
        }
    }
    shown
}
