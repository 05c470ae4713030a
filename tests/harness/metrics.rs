//! Reads the metrics of a hub or an agent.

use std::collections::BTreeMap;

use crate::HubProcess;

/// The bytes that a hub expects in etcd beyond those that are stored.
#[must_use]
pub fn unwritten_bytes(metrics: &str) -> usize {
    (sum(metrics, "windlass_expected_bytes") - sum(metrics, "windlass_stored_bytes")) as usize
}

/// The sum of all series of a metric.
#[must_use]
pub fn sum(metrics: &str, name: &str) -> f64 {
    let value = |line: &str| {
        let rest = line.strip_prefix(name)?;
        let (_, value) = rest.rsplit_once(' ')?;
        value.parse().ok().filter(|_| rest.starts_with(['{', ' ']))
    };
    metrics
        .lines()
        .filter_map(value)
        .fold(0.0, |a, b: f64| a + b)
}

/// The requests of a process, counted by `TARGET VERB RESOURCE CODE`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Requests(pub BTreeMap<String, u64>);

impl Requests {
    /// The requests of a process so far.
    ///
    /// # Panics
    /// If the process doesn't respond.
    #[must_use]
    pub fn of(process: &HubProcess) -> Self {
        Self::parse(&process.http("/metrics").expect("the process responds"))
    }

    /// The requests in the text of `/metrics`.
    #[must_use]
    pub fn parse(metrics: &str) -> Self {
        let entry = |line: &str| {
            let series = line.strip_prefix("windlass_api_requests_total")?;
            let (labels, count) = series.rsplit_once(' ')?;
            let label = |key: &str| labels.split_once(&format!("{key}=\""))?.1.split('"').next();
            let words = ["target", "verb", "resource", "code"].map(label);
            let words: Option<Vec<&str>> = words.into_iter().collect();
            Some((words?.join(" "), count.parse().ok()?))
        };
        Self(metrics.lines().filter_map(entry).collect())
    }

    /// The requests that came after the earlier ones.
    #[must_use]
    pub fn since(mut self, earlier: &Self) -> Self {
        self.0.retain(|key, count| {
            *count -= earlier.0.get(key).copied().unwrap_or_default();
            *count > 0
        });
        self
    }

    /// The number of requests that have all words of a pattern, such as `hub list`. A word may have alternatives, as in
    /// `create|update`.
    #[must_use]
    pub fn count(&self, pattern: &str) -> u64 {
        let fits = |key: &str| {
            let has = |word: &str| key.split(' ').any(|own| own == word);
            let mut words = pattern.split_whitespace();
            words.all(|word| word.split('|').any(has))
        };
        let fitting = self.0.iter().filter(|(key, _)| fits(key));
        fitting.map(|(_, count)| count).sum()
    }
}
