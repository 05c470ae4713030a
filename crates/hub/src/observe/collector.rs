//! Metrics of placements and clusters, computed from the [`Tally`] on each request. So deleted objects have no
//! series, and none must be removed.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;
use prometheus::{IntGauge, IntGaugeVec, Opts};
use windlass_cluster::clock;

use super::tally::{PlacementTally, Tally};
use crate::queues::Queues;

/// Maximum number of failing (placement, cluster) pairs with their own series. With 1,000 placements on 5,000 clusters,
/// there may be millions.
pub(crate) const FAILING_SERIES: usize = 500;
/// Number of the newest indexes of a placement that have their own series.
pub(crate) const INDEXES: usize = 5;

/// The Prometheus collector for the metrics of placements, clusters and queues.
pub(crate) struct FleetCollector {
    tally: Arc<Mutex<Tally>>,
    leads: Arc<AtomicBool>,
    queues: Queues,
    series: Mutex<FleetSeries>,
    /// Copies of the series, so that their descriptions can be borrowed.
    described: FleetSeries,
}

#[derive(Clone)]
struct FleetSeries {
    scheduled: IntGaugeVec,
    clusters: IntGaugeVec,
    by_index: IntGaugeVec,
    failed: IntGaugeVec,
    lagging: IntGaugeVec,
    failing: IntGaugeVec,
    failing_dropped: IntGauge,
    queue_depth: IntGaugeVec,
    tasks: IntGauge,
}

impl FleetSeries {
    fn new() -> Result<Self, prometheus::Error> {
        Ok(Self {
            scheduled: new_gauge_vec(
                "windlass_placement_scheduled",
                "1 if the scheduler found all clusters that the placement requires, else 0.",
                &["placement"],
            )?,
            clusters: new_gauge_vec(
                "windlass_placement_clusters",
                "Clusters of a placement by condition and status.",
                &["placement", "condition", "status"],
            )?,
            by_index: new_gauge_vec(
                "windlass_placement_clusters_by_index",
                "Clusters of a placement by the number of the version that they last reported: the newest \
                 versions, `older` or `none`.",
                &["placement", "index"],
            )?,
            failed: new_gauge_vec(
                "windlass_cluster_failed_placements",
                "Placements that have failed on a cluster.",
                &["cluster"],
            )?,
            lagging: new_gauge_vec(
                "windlass_cluster_lagging_placements",
                "Placements for which a cluster has not reported the desired version or digest yet.",
                &["cluster"],
            )?,
            failing: new_gauge_vec(
                "windlass_failing",
                "1 if a placement has failed on a cluster, with the first condition that failed.",
                &["placement", "cluster", "condition"],
            )?,
            failing_dropped: IntGauge::new(
                "windlass_failing_dropped",
                "Failing pairs of placement and cluster that windlass_failing omits.",
            )?,
            queue_depth: new_gauge_vec(
                "windlass_queue_depth",
                "Keys in the queue that wait for a worker.",
                &["queue"],
            )?,
            tasks: IntGauge::new("windlass_tasks", "Running tasks.")?,
        })
    }

    fn all_collectors(&self) -> [&dyn Collector; 9] {
        [
            &self.scheduled,
            &self.clusters,
            &self.by_index,
            &self.failed,
            &self.lagging,
            &self.failing,
            &self.failing_dropped,
            &self.queue_depth,
            &self.tasks,
        ]
    }
}

impl FleetCollector {
    /// Creates a collector for a tally and the queues.
    ///
    /// # Errors
    /// None in practice, because the names are fixed.
    pub(crate) fn new(
        tally: Arc<Mutex<Tally>>,
        leads: Arc<AtomicBool>,
        queues: Queues,
    ) -> Result<Self, prometheus::Error> {
        Ok(Self {
            tally,
            leads,
            queues,
            series: Mutex::new(FleetSeries::new()?),
            described: FleetSeries::new()?,
        })
    }
}

impl Collector for FleetCollector {
    fn desc(&self) -> Vec<&Desc> {
        let all = self.described.all_collectors();
        all.into_iter().flat_map(Collector::desc).collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let series = self.series.lock();
        for gauges in [
            &series.scheduled,
            &series.clusters,
            &series.by_index,
            &series.failed,
            &series.lagging,
            &series.failing,
        ] {
            gauges.reset();
        }
        if self.leads.load(Ordering::Relaxed) {
            let tally = self.tally.lock();
            fill_series(&series, &tally);
        }
        for (name, depth) in [
            ("placements", self.queues.placements.len()),
            ("bindings", self.queues.bindings.len()),
            ("clusters", self.queues.clusters.len()),
        ] {
            set_gauge(&series.queue_depth, &[name], depth);
        }
        series.tasks.set(gauge_value(clock::running_tasks()));
        let all = series.all_collectors();
        all.into_iter().flat_map(Collector::collect).collect()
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

pub(super) fn new_gauge_vec(
    name: &str,
    help: &str,
    labels: &[&str],
) -> prometheus::Result<IntGaugeVec> {
    IntGaugeVec::new(Opts::new(name, help), labels)
}

pub(super) fn set_gauge(gauges: &IntGaugeVec, labels: &[&str], value: usize) {
    gauges.with_label_values(labels).set(gauge_value(value));
}

fn gauge_value(value: usize) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}
