//! How a measurement changes the status of a check. A measurement has one answer per cluster, and the first matching
//! row applies:
//!
//! | answers | outcome | passes | failures |
//! |---|---|---|---|
//! | a value is outside the limits | Fail | restart | + 1 |
//! | a query has failed | Error | stay, but don't count until the next pass | |
//! | a result is empty, or has only NaN | NoData, or what `onNoData` says | restart | |
//! | all values are within the limits | Pass | + 1 | |
//!
//! A series is NaN if it divides 0 by 0, as for an idle route. That says nothing against the other series.

use jiff::{SignedDuration, Timestamp};
use windlass_api::class::{CheckPhase, Measurement, MetricCheckStatus, OnNoData, Outcome};
use windlass_api::text;
use windlass_status::conditions::time;
use windlass_status::duration::saturating_add;

use super::{Check, NanSeriesCount, StageCoverage};

/// How many measurements a status keeps.
const KEPT: usize = 60;
/// A failed query is retried after at most this time.
const RETRY: SignedDuration = SignedDuration::from_secs(10);

/// The end of the digest in a status while its measurements lack some clusters of the stage.
const EARLY: &str = "-early";

/// The error for a stage without a cluster to measure. The run waits instead of failing, because the version may be
/// good, and a deselected cluster can return.
const NO_CLUSTER: &str = "no cluster of the stage is still selected and has the run's version; \
    skip the check with windlass run skip RUN CHECK, or start another run";

/// The values of all series of a result, or why the query failed. The reason must not quote the server.
pub type Answer = Result<Vec<f64>, String>;

/// An answer, and the cluster that it is about if the query has a variable of the cluster.
pub type Reading = (Option<String>, Answer);

/// What one value, or the lack of one, means.
struct ReadingAssessment<'a> {
    outcome: Outcome,
    cluster: Option<&'a str>,
    value: Option<f64>,
    error: Option<&'a str>,
}

impl Check {
    /// The status of a check, with the current limits. If the meaning of the measurements has changed, they restart. A
    /// failure is final. Passes count only for the coverage that they were measured with, and failures for both.
    #[must_use]
    pub fn prepared(
        &self,
        stored: Option<&MetricCheckStatus>,
        coverage: StageCoverage,
    ) -> MetricCheckStatus {
        let mut status = stored.cloned().unwrap_or_default();
        if status.phase == CheckPhase::Failed {
            return status;
        }
        if status.check_digest.trim_end_matches(EARLY) != self.digest {
            status = MetricCheckStatus::default();
        }
        let digest = match coverage {
            StageCoverage::Early(_) => format!("{}{EARLY}", self.digest),
            StageCoverage::Complete(_) => self.digest.clone(),
        };
        if status.check_digest != digest {
            (status.check_digest, status.passes) = (digest, 0);
        }
        status.limits = self.limits();
        let first = saturating_add(coverage.since(), self.initial_delay);
        // A cluster has finished since, such as the replacement of a lost one.
        if first_pass_time(&status).is_some_and(|at| at < time(first).0) {
            status.passes = 0;
        }
        let next = match status.measurements.last() {
            Some(last) if last.outcome == Outcome::Fail => {
                self.next_measurement_time(last).max(first)
            }
            // Early passes have just been dropped, so the interval need not delay the next one.
            Some(last)
                if status.passes == 0 && (last.time.0 < first || last.outcome == Outcome::Pass) =>
            {
                status.message = format!("the next measurement is due at {first}");
                first
            }
            Some(last) => self.next_measurement_time(last),
            None => {
                status.message = format!("the first measurement is due at {first}");
                first
            }
        };
        status.next_measurement_time = Some(time(next));
        let was_skipped = status.phase == CheckPhase::Skipped;
        status.phase = phase(&status);
        if status.phase == CheckPhase::Failed {
            status.message = failure_count_message(&status);
        } else if was_skipped {
            "the check is no longer skipped".clone_into(&mut status.message);
        }
        status
    }

    /// When the next measurement of a status from [`Self::prepared`] may start. The times in a status are rounded down
    /// to seconds, which would shorten each wait. `ended` is the exact end of the last measurement, if it is known.
    #[must_use]
    pub fn next_start(&self, status: &MetricCheckStatus, ended: Option<Timestamp>) -> Timestamp {
        let due = status.next_measurement_time.as_ref();
        let due = due.map_or(Timestamp::MIN, |due| due.0);
        let second = SignedDuration::from_secs(1);
        let lost = match (status.measurements.last(), ended) {
            (None, _) => self.initial_delay.min(second),
            (Some(last), Some(ended)) if last.time == time(ended) => {
                ended.duration_since(last.time.0)
            }
            (Some(last), _) if status.passes == 0 && last.outcome == Outcome::Pass => {
                self.initial_delay.min(second)
            }
            (Some(_), _) => second,
        };
        saturating_add(due, lost)
    }

    /// Adds a measurement to a status from [`Self::prepared`].
    pub fn record(&self, status: &mut MetricCheckStatus, readings: &[Reading], now: Timestamp) {
        if status.phase == CheckPhase::Failed {
            return;
        }
        let worst = self.worst_reading(readings);
        match worst.outcome {
            Outcome::Pass => status.passes = status.passes.saturating_add(1),
            Outcome::Fail => (status.passes, status.failures) = (0, status.failures + 1),
            Outcome::NoData => status.passes = 0,
            Outcome::Error => {}
        }
        let since = status.inconclusive_since.take().unwrap_or(time(now));
        let is_conclusive = matches!(worst.outcome, Outcome::Pass | Outcome::Fail);
        status.inconclusive_since = (!is_conclusive).then_some(since);
        let measurement = Measurement {
            time: time(now),
            outcome: worst.outcome,
            value: worst.value.map(format_number),
            cluster: worst.cluster.map(str::to_owned),
        };
        status.next_measurement_time = Some(time(self.next_measurement_time(&measurement)));
        status.measurements.push(measurement);
        let surplus = status.measurements.len().saturating_sub(KEPT);
        status.measurements.drain(..surplus);
        status.phase = phase(status);
        status.message = self.message(status, &worst);
    }

    fn next_measurement_time(&self, last: &Measurement) -> Timestamp {
        match last.outcome {
            Outcome::Error => saturating_add(last.time.0, self.interval.min(RETRY)),
            _ => saturating_add(last.time.0, self.interval),
        }
    }

    /// The finding that decides a measurement. Among values, it is the one that is furthest outside the limits, or
    /// closest to one.
    fn worst_reading<'a>(&self, readings: &'a [Reading]) -> ReadingAssessment<'a> {
        let mut findings = Vec::new();
        for (cluster, answer) in readings {
            let finding = |outcome, value, error| ReadingAssessment {
                outcome,
                cluster: cluster.as_deref(),
                value,
                error,
            };
            match answer {
                Err(why) => findings.push(finding(Outcome::Error, None, Some(why.as_str()))),
                Ok(values) if values.iter().all(|value| value.is_nan()) => {
                    findings.push(finding(self.no_data_outcome(), None, None));
                }
                Ok(values) => findings.extend(values.iter().filter(|it| !it.is_nan()).map(
                    |&value| match value {
                        _ if self.distance_outside_limits(value) > 0.0 => {
                            finding(Outcome::Fail, Some(value), None)
                        }
                        _ => finding(Outcome::Pass, Some(value), None),
                    },
                )),
            }
        }
        let rank = |finding: &ReadingAssessment<'_>| {
            let order = [
                Outcome::Pass,
                Outcome::NoData,
                Outcome::Error,
                Outcome::Fail,
            ];
            let outcome = order.iter().position(|known| *known == finding.outcome);
            (
                outcome,
                finding
                    .value
                    .map(|value| self.distance_outside_limits(value)),
            )
        };
        let mut findings = findings.into_iter();
        // Without clusters nothing was measured, whatever `onNoData` says.
        let first = findings.next().unwrap_or(ReadingAssessment {
            outcome: Outcome::Error,
            cluster: None,
            value: None,
            error: Some(NO_CLUSTER),
        });
        findings.fold(first, |worst, next| match rank(&next) > rank(&worst) {
            true => next,
            false => worst,
        })
    }

    fn no_data_outcome(&self) -> Outcome {
        match self.spec.on_no_data.unwrap_or_default() {
            OnNoData::Pass => Outcome::Pass,
            OnNoData::Fail => Outcome::Fail,
            OnNoData::Wait => Outcome::NoData,
        }
    }

    /// How far a value is outside the limits; 0 or less if it is within them.
    fn distance_outside_limits(&self, value: f64) -> f64 {
        let above = self.max.map_or(f64::NEG_INFINITY, |max| value - max);
        let below = self.min.map_or(f64::NEG_INFINITY, |min| min - value);
        above.max(below)
    }

    fn message(&self, status: &MetricCheckStatus, worst: &ReadingAssessment<'_>) -> String {
        let limits = &status.limits;
        let place = worst.cluster.map(|name| format!(" on cluster {name}"));
        let place = place.unwrap_or_default();
        let found = match (worst.error, worst.value) {
            (Some(why), _) => return format!("can't measure{place}: {why}"),
            (None, None) => format!("the query returns no data{place}"),
            (None, Some(value)) => {
                let shown = |bound: Option<f64>| bound.map(format_number).unwrap_or_default();
                let verdict = match worst.outcome {
                    Outcome::Pass => "within the limits".to_owned(),
                    _ if self.max.is_some_and(|max| value > max) => {
                        format!("above max {}", shown(self.max))
                    }
                    _ => format!("below min {}", shown(self.min)),
                };
                format!("{}{place} is {verdict}", format_number(value))
            }
        };
        match worst.outcome {
            Outcome::Pass => {
                let passes = status.passes.min(limits.passes);
                format!("{found}; {passes} of {} passed", limits.passes)
            }
            Outcome::Fail => format!("{found}; {}", failure_count_message(status)),
            _ => found,
        }
    }
}

impl NanSeriesCount {
    /// Adds the series that are NaN to the message of the measurement that this result has decided.
    pub fn append_to_message(self, status: &mut MetricCheckStatus) {
        let (part, all) = (self.not_numbers, self.series);
        if part > 0 {
            let is = text::agree(part, "is", "are");
            status.message += &format!("; {part} of {all} series {is} NaN");
        }
    }
}

/// The status of a check that `user` has skipped. A failure is final.
#[must_use]
pub fn skipped(stored: Option<&MetricCheckStatus>, user: &str) -> MetricCheckStatus {
    let mut status = stored.cloned().unwrap_or_default();
    if status.phase != CheckPhase::Failed {
        status.phase = CheckPhase::Skipped;
        status.message = format!("skipped by {user}");
        status.next_measurement_time = None;
        status.inconclusive_since = None;
    }
    status
}

/// The time of the oldest pass that counts, among the measurements that a status still has.
fn first_pass_time(status: &MetricCheckStatus) -> Option<Timestamp> {
    let newest_first = status.measurements.iter().rev();
    let passes = newest_first.filter(|it| it.outcome == Outcome::Pass);
    let counted = passes.take(usize::try_from(status.passes).ok()?);
    counted.map(|it| it.time.0).min()
}

fn failure_count_message(status: &MetricCheckStatus) -> String {
    let failed = text::count(status.failures, "measurement");
    let allowed = status.limits.max_failures;
    format!("{failed} failed, and at most {allowed} may fail")
}

fn phase(status: &MetricCheckStatus) -> CheckPhase {
    let last = status.measurements.last().map(|last| last.outcome);
    if status.failures > status.limits.max_failures {
        CheckPhase::Failed
    } else if status.passes >= status.limits.passes && last == Some(Outcome::Pass) {
        CheckPhase::Passed
    } else {
        CheckPhase::Measuring
    }
}

/// Writes a number as Prometheus does.
fn format_number(value: f64) -> String {
    match value {
        f64::INFINITY => "+Inf".to_owned(),
        f64::NEG_INFINITY => "-Inf".to_owned(),
        _ if value != 0.0 && !(1e-6..1e21).contains(&value.abs()) => format!("{value:e}"),
        _ => value.to_string(),
    }
}
