//! The checks, windows and timers of an app's class.

use std::ops::Range;
use std::time::Duration;

use windlass_cluster::simulated::Random;

use super::history::Time;
use crate::script::{App, Feature};

pub(crate) const STAGES: [&str; 3] = ["first", "second", "third"];
/// The check with one query per cluster. Its values must be low.
pub(crate) const ERRORS: &str = "errors";
/// The check with one query per stage. Its values must be high.
pub(crate) const UPTIME: &str = "uptime";
/// The waiting time after the first stage.
pub(crate) const SOAK: Duration = Duration::from_secs(150);
/// `unavailablePeriodSeconds` of a rolling update.
pub(crate) const BAKE_TIME: Duration = Duration::from_secs(5);
/// `unavailableAfter` of a failure threshold.
pub(crate) const UNAVAILABLE_AFTER: Duration = Duration::from_mins(2);
/// `after`, `timeout` and `returnAfter` of a failover.
pub(crate) const FAILOVER_AFTER: Duration = Duration::from_secs(30);
pub(crate) const FAILOVER_TIMEOUT: Duration = Duration::from_secs(90);
pub(crate) const RETURN_AFTER: Duration = Duration::from_secs(60);
/// Clusters fail over one after the other.
pub(crate) const FAILOVER_INTERVAL: Duration = Duration::from_secs(10);
/// From this second, the windows allow updates for hours.
pub(crate) const OPEN_FROM: u64 = 500;

#[derive(Clone, Debug)]
pub(crate) struct Check {
    pub name: &'static str,
    /// The only stage that is measured; none for all.
    pub stage: Option<usize>,
    pub initial_delay: Duration,
    pub interval: Duration,
    pub passes: u64,
    pub max_failures: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Rules {
    pub checks: Vec<Check>,
    /// The windows, in seconds since the simulation began.
    pub allow: Vec<Range<u64>>,
    pub deny: Vec<Range<u64>>,
}

impl Rules {
    pub(crate) fn of(app: &App, dice: u64) -> Self {
        let check = |name, seconds| Check {
            name,
            stage: app.has(Feature::CheckCanary).then_some(0),
            initial_delay: Duration::from_secs(app.initial_delay),
            interval: Duration::from_secs(seconds),
            passes: 1 + app.more_passes,
            max_failures: app.max_failures,
        };
        let checks = [
            app.has(Feature::ClusterCheck).then(|| check(ERRORS, 10)),
            app.has(Feature::StageCheck).then(|| check(UPTIME, 15)),
        ];
        let mut rules = Self::default();
        rules.checks.extend(checks.into_iter().flatten());
        if app.has(Feature::AllowWindows) {
            rules.allow = periods(Random(dice));
            rules.allow.push(OPEN_FROM..OPEN_FROM + 12 * 3600);
        }
        if app.has(Feature::DenyWindows) {
            rules.deny = periods(Random(!dice));
        }
        rules
    }

    /// Whether the windows allow an update at some moment of a period.
    pub(crate) fn is_open(&self, from: Time, until: Time) -> bool {
        (from.as_secs()..=until.as_secs()).any(|second| {
            let is_in = |windows: &[Range<u64>]| windows.iter().any(|it| it.contains(&second));
            (self.allow.is_empty() || is_in(&self.allow)) && !is_in(&self.deny)
        })
    }
}

/// Periods with gaps between them, which end before [`OPEN_FROM`].
fn periods(mut random: Random) -> Vec<Range<u64>> {
    let (mut all, mut start) = (Vec::new(), random.below(60));
    while start < OPEN_FROM {
        let end = OPEN_FROM.min(start + 20 + random.below(100));
        all.push(start..end);
        start = end + 20 + random.below(100);
    }
    all
}
