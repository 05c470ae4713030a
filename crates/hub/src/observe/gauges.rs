//! Creates gauges. Most are computed anew for each scrape, so deleted objects have no series, and none must be
//! removed.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use prometheus::core::{Collector, Desc};
use prometheus::proto::MetricFamily;
use prometheus::{IntGauge, IntGaugeVec, Opts, Registry, Result};

/// Gauges that each scrape resets, and that one function then fills.
#[derive(Default)]
pub(crate) struct ScrapedGauges {
    labelled: Vec<IntGaugeVec>,
    single: Vec<IntGauge>,
}

impl ScrapedGauges {
    /// Adds a gauge that has only the series that the function sets.
    pub(crate) fn add(&mut self, name: &str, help: &str, labels: &[&str]) -> Result<IntGaugeVec> {
        let gauge = IntGaugeVec::new(Opts::new(name, help), labels)?;
        self.labelled.push(gauge.clone());
        Ok(gauge)
    }

    /// Adds a gauge without labels. It is 0 unless the function sets it.
    pub(crate) fn add_single(&mut self, name: &str, help: &str) -> Result<IntGauge> {
        let gauge = IntGauge::new(name, help)?;
        self.single.push(gauge.clone());
        Ok(gauge)
    }

    /// Adds the gauges to a registry, with the function that fills them.
    pub(crate) fn register(
        self,
        registry: &Registry,
        fill: impl Fn() + Send + 'static,
    ) -> Result<()> {
        let fill = Mutex::new(fill);
        registry.register(Box::new(ScrapeCollector { gauges: self, fill }))
    }

    /// As [`Self::register`], but a standby fills nothing, so that sums over all processes are correct.
    pub(super) fn register_for_leader(
        self,
        registry: &Registry,
        leads: Arc<AtomicBool>,
        fill: impl Fn() + Send + 'static,
    ) -> Result<()> {
        self.register(registry, move || {
            if leads.load(Ordering::Relaxed) {
                fill();
            }
        })
    }

    fn all(&self) -> impl Iterator<Item = &dyn Collector> {
        let labelled = self.labelled.iter().map(|it| it as &dyn Collector);
        labelled.chain(self.single.iter().map(|it| it as &dyn Collector))
    }
}

struct ScrapeCollector<F> {
    gauges: ScrapedGauges,
    /// The lock keeps two scrapes from mixing their values.
    fill: Mutex<F>,
}

impl<F: Fn() + Send> Collector for ScrapeCollector<F> {
    fn desc(&self) -> Vec<&Desc> {
        self.gauges.all().flat_map(Collector::desc).collect()
    }

    fn collect(&self) -> Vec<MetricFamily> {
        let fill = self.fill.lock();
        self.gauges.labelled.iter().for_each(IntGaugeVec::reset);
        self.gauges.single.iter().for_each(|gauge| gauge.set(0));
        fill();
        self.gauges.all().flat_map(Collector::collect).collect()
    }
}

/// Registers a gauge whose series stay until its owner removes them.
pub(crate) fn register_gauge(
    registry: &Registry,
    name: &str,
    help: &str,
    labels: &[&str],
) -> Result<IntGaugeVec> {
    let gauge = IntGaugeVec::new(Opts::new(name, help), labels)?;
    registry.register(Box::new(gauge.clone()))?;
    Ok(gauge)
}

pub(crate) fn set_gauge(gauges: &IntGaugeVec, labels: &[&str], value: usize) {
    gauges.with_label_values(labels).set(gauge_value(value));
}

pub(crate) fn gauge_value(value: usize) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}
