//! Metric checks: their definition, how a measurement counts, and whether a check releases its stage.

mod answer;
mod measure;
mod question;
mod server;
mod stage_verdict;
#[cfg(test)]
mod tests;

use jiff::{SignedDuration, Timestamp};
use serde_json::json;
use windlass_api::class::{self, CheckLimits, OnWarnings, Prometheus};
use windlass_status::digest::Digest;
use windlass_status::duration;

pub use self::answer::{NanSeriesCount, QueryResult};
pub use self::measure::{Answer, Reading, skipped};
pub use self::question::MetricQueryRequest;
use self::server::MetricsEndpoint;
pub use self::server::is_reserved_header;
pub use self::stage_verdict::{STUCK_AFTER, Standing};
use crate::query::Query;
pub use crate::variables::CheckVariableValues;

/// Which clusters of a stage a check measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StageCoverage {
    /// Those that have finished so far. The first one did at this time.
    Early(Timestamp),
    /// All. The last one finished at this time.
    Complete(Timestamp),
}

impl StageCoverage {
    #[must_use]
    pub const fn since(self) -> Timestamp {
        match self {
            Self::Early(since) | Self::Complete(since) => since,
        }
    }
}

/// A valid check of a class.
#[derive(Debug)]
pub struct Check {
    spec: class::Check,
    query: Query,
    required_query: Option<Query>,
    server: MetricsEndpoint,
    min: Option<f64>,
    max: Option<f64>,
    initial_delay: SignedDuration,
    interval: SignedDuration,
    digest: String,
}

impl Check {
    /// Validates a check.
    ///
    /// # Errors
    /// The first mistake, with the name of its field.
    pub fn new(spec: &class::Check) -> Result<Self, String> {
        let min = parse_limit("min", spec.min.as_deref())?;
        let max = parse_limit("max", spec.max.as_deref())?;
        match (min, max) {
            (None, None) => return Err("set min, max or both".to_owned()),
            (Some(min), Some(max)) if min > max => return Err("min is above max".to_owned()),
            _ => {}
        }
        let interval = spec.interval.as_deref().unwrap_or("1m");
        // Whether a stage is measured, and how often, doesn't change the meaning of its measurements.
        let mut meaning = json!([
            spec.prometheus.url,
            spec.query,
            min,
            max,
            spec.on_no_data.unwrap_or_default()
        ]);
        // Settings that have their defaults don't count. Another format would discard all stored measurements.
        let (headers, on_warnings) = (
            &spec.prometheus.headers,
            spec.on_warnings.unwrap_or_default(),
        );
        if !headers.is_empty() || spec.required_query.is_some() || on_warnings != OnWarnings::Wait {
            meaning = json!([meaning, headers, spec.required_query, on_warnings]);
        }
        let required_query = spec.required_query.as_deref().map(Query::parse);
        let mut digest = Digest::of_json(&meaning).to_string();
        digest.truncate(16);
        let query = Query::new(&spec.query)?;
        let required_query = required_query
            .transpose()
            .map_err(|why| format!("requiredQuery {why}"))?;
        let initial_delay = match &spec.initial_delay {
            Some(text) => parse_bounded_duration("initialDelay", text, 0, 168)?,
            None => default_initial_delay(&query, required_query.as_ref())?,
        };
        Ok(Self {
            query,
            required_query,
            server: MetricsEndpoint::new(&spec.prometheus)
                .map_err(|why| format!("prometheus.{why}"))?,
            min,
            max,
            initial_delay,
            interval: parse_bounded_duration("interval", interval, 1, 24)?,
            digest,
            spec: spec.clone(),
        })
    }

    /// Name of the check.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.spec.name
    }

    /// The server to ask.
    #[must_use]
    pub const fn prometheus(&self) -> &Prometheus {
        &self.spec.prometheus
    }

    /// Time from when an updated cluster is available to its first measurement.
    #[must_use]
    pub const fn initial_delay(&self) -> SignedDuration {
        self.initial_delay
    }

    /// Time between measurements.
    #[must_use]
    pub const fn interval(&self) -> SignedDuration {
        self.interval
    }

    /// Whether the check neither holds nor fails a run.
    #[must_use]
    pub const fn is_dry_run(&self) -> bool {
        self.spec.dry_run
    }

    /// The stages that the check names; empty if it applies to all.
    #[must_use]
    pub fn stages(&self) -> &[String] {
        self.spec.stages.as_deref().unwrap_or_default()
    }

    /// Whether the clusters of a stage are measured.
    #[must_use]
    pub fn applies_to(&self, stage: &str) -> bool {
        self.stages().is_empty() || self.stages().iter().any(|name| name == stage)
    }

    /// The limits, with their defaults.
    #[must_use]
    pub fn limits(&self) -> CheckLimits {
        CheckLimits {
            min: self.spec.min.clone(),
            max: self.spec.max.clone(),
            passes: self.spec.passes.unwrap_or(1).max(1),
            max_failures: self.spec.max_failures.unwrap_or(0).max(0),
        }
    }
}

/// The time after which both queries see only the new version.
fn default_initial_delay(
    query: &Query,
    required: Option<&Query>,
) -> Result<SignedDuration, String> {
    let reach = |field: &str, query: &Query| {
        query.reach().ok_or_else(|| {
            format!("{field} has a range or an offset that is no plain duration; set initialDelay")
        })
    };
    let of_required = required.map(|it| reach("requiredQuery", it)).transpose()?;
    Ok(reach("query", query)?.max(of_required.unwrap_or_default()))
}

fn parse_limit(field: &str, text: Option<&str>) -> Result<Option<f64>, String> {
    let number = |text: &str| {
        let number = text.parse().ok().filter(|number: &f64| number.is_finite());
        number.ok_or_else(|| format!("{field} {text:?} is not a number such as \"0.01\""))
    };
    text.map(number).transpose()
}

/// Reads a duration from `seconds` to `hours`, rounded up to whole seconds like the times in a status.
pub(crate) fn parse_bounded_duration(
    field: &str,
    text: &str,
    seconds: i64,
    hours: i64,
) -> Result<SignedDuration, String> {
    let allowed = SignedDuration::from_secs(seconds)..=SignedDuration::from_hours(hours);
    let length = duration::parse(text).filter(|length| allowed.contains(length));
    let length =
        length.ok_or_else(|| format!("{field} {text:?} is not from {seconds}s to {hours}h"))?;
    let rest = i64::from(length.subsec_nanos() > 0);
    Ok(SignedDuration::from_secs(length.as_secs() + rest))
}
