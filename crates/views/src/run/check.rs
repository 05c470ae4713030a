//! The view model of a run's metric checks. It is built from their objects, because users may not read the class.

use kube_core::ResourceExt;
use serde::Serialize;
use windlass_api::Time;
use windlass_api::class::{CheckLimits, CheckPhase, Measurement, Outcome};
use windlass_api::scoped::MetricCheck;

use super::state::CheckState;

/// The number of significant digits of a value in a list or a chart.
const DIGITS: usize = 4;

/// One check of one stage.
#[derive(Serialize, Clone)]
#[serde(rename_all = "camelCase")]
pub struct Check {
    /// The check's name in the class.
    pub name: String,
    /// Name of the object that has the measurements.
    pub metric_check: String,
    /// The state after the last measurement.
    pub state: CheckState,
    /// Whether the hub still measures the check.
    pub active: bool,
    /// The state in words.
    pub message: String,
    /// The query that has decided the last measurement, as it was sent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub query: Option<String>,
    /// Whether the check has no effect on the run.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
    /// The user who skipped the check.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skipped_by: Option<String>,
    /// The number of consecutive measurements that have passed.
    pub passes: i32,
    /// The number of measurements that have failed.
    pub failures: i32,
    /// The limits. Absent until the hub has written the object's status.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limits: Option<CheckLimits>,
    /// When the next measurement is due. Absent unless the check is active.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_measurement_time: Option<Time>,
    /// The recent measurements, oldest first.
    pub measurements: Vec<Measurement>,
    /// Whether the run still depends on the checks of this stage.
    #[serde(skip)]
    pub(super) applies: bool,
    /// Whether the last measurements have had an error or no data.
    #[serde(skip)]
    pub(super) is_inconclusive: bool,
}

impl Check {
    /// The hub leaves a status as it is when the run moves on, so only the run knows whether the check `applies`.
    pub(super) fn of(object: &MetricCheck, applies: bool) -> Self {
        let status = object.status.clone().unwrap_or_default();
        // A dry run holds no stage, so it goes on until it has a result.
        let goes_on = object.status.is_none() || status.next_measurement_time.is_some();
        let applies =
            applies || object.spec.dry_run && status.phase == CheckPhase::Measuring && goes_on;
        let state = match status.phase {
            CheckPhase::Failed => CheckState::Failed,
            _ if object.spec.skipped_by.is_some() => CheckState::Skipped,
            CheckPhase::Passed => CheckState::Passed,
            _ if applies => CheckState::Measuring,
            _ => CheckState::Unfinished,
        };
        let skipped_by = object.spec.skipped_by.clone();
        let skipped_by = skipped_by.filter(|_| state == CheckState::Skipped);
        let active = applies && matches!(state, CheckState::Measuring | CheckState::Passed);
        let message = match &skipped_by {
            Some(user) => format!("skipped by {user}"),
            None if state == CheckState::Unfinished && status.measurements.is_empty() => {
                "nothing was measured".to_owned()
            }
            None if object.status.is_none() => "the hub has not started to measure".to_owned(),
            None => status.message,
        };
        Self {
            name: object.spec.check_name.clone(),
            metric_check: object.name_any(),
            state,
            active,
            message,
            query: status.query,
            dry_run: object.spec.dry_run,
            skipped_by,
            passes: status.passes,
            failures: status.failures,
            limits: object.status.is_some().then_some(status.limits),
            next_measurement_time: status.next_measurement_time.filter(|_| active),
            measurements: status.measurements,
            applies,
            is_inconclusive: status.inconclusive_since.is_some(),
        }
    }

    /// The name and the value of each limit, such as `max` and `0.01`.
    pub fn bounds(&self) -> Vec<(&'static str, &str)> {
        let limits = self.limits.iter();
        let all = limits.flat_map(|limits| [("min", &limits.min), ("max", &limits.max)]);
        all.filter_map(|(name, value)| Some((name, value.as_deref()?)))
            .collect()
    }

    /// The limits in words, such as `min 1, max 5`.
    pub fn bounds_text(&self) -> String {
        let each = self.bounds().into_iter();
        Vec::from_iter(each.map(|(name, value)| format!("{name} {value}"))).join(", ")
    }

    /// The passes and the failures, each against its limit.
    pub fn counts(&self) -> Option<[String; 2]> {
        let limits = self.limits.as_ref()?;
        Some([
            format!("{}/{}", self.passes.min(limits.passes), limits.passes),
            format!("{} ({} allowed)", self.failures, limits.max_failures),
        ])
    }
}

/// A measurement's value, and how it counts unless it is a value that passes.
pub fn describe(measurement: &Measurement) -> String {
    let value = measurement.value.as_deref();
    let value = value.map(|text| text.parse().map_or_else(|_| text.to_owned(), number));
    match (value, measurement.outcome) {
        (Some(value), Outcome::Fail) => format!("{value} (failed)"),
        (Some(value), _) => value,
        (None, Outcome::Pass) => "no data (passed)".to_owned(),
        (None, Outcome::Fail) => "no data (failed)".to_owned(),
        (None, Outcome::NoData) => "no data".to_owned(),
        (None, _) => "error".to_owned(),
    }
}

/// Rounds a number for display. Infinities are written as Prometheus does.
pub fn number(value: f64) -> String {
    if value.is_infinite() {
        return if value > 0.0 { "+Inf" } else { "-Inf" }.to_owned();
    }
    let rounded = format!("{value:.*e}", DIGITS - 1).parse().ok();
    let rounded = rounded.filter(|it: &f64| it.is_finite()).unwrap_or(value);
    match rounded.abs() {
        0.0 => "0".to_owned(),
        1000.0..1e7 => format!("{value:.0}"),
        1e-4..1000.0 => rounded.to_string(),
        _ => format!("{rounded:e}"),
    }
}
