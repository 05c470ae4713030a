//! The geometry of a metric check's chart. Values are in a plot, and measurements without one in a strip below it.

use windlass_api::class::{Measurement, Outcome};
use windlass_views::run::check::{Check, number};

pub(crate) const WIDTH: f64 = 400.0;
pub(crate) const HEIGHT: f64 = 150.0;
/// The edges of the plot. Labels are to its left.
pub(crate) const LEFT: f64 = 64.0;
pub(crate) const TOP: f64 = 2.0;
pub(crate) const BOTTOM: f64 = 124.0;
/// The middle of the strip.
pub(crate) const STRIP: f64 = 139.0;
/// The space between finite values and the top or bottom of the plot. Infinities are in it.
const MARGIN: f64 = 22.0;
/// The space between points and the sides of the plot.
const INSET: f64 = 12.0;
/// The height of a label.
const LABEL: f64 = 12.0;

pub(crate) struct MetricChart<'a> {
    pub points: Vec<Point<'a>>,
    /// The path that connects consecutive finite values.
    pub path: String,
    pub limits: Vec<Limit>,
    /// The heights and texts of the labels of the vertical axis.
    pub ticks: Vec<(f64, String)>,
}

pub(crate) struct Point<'a> {
    pub x: f64,
    pub y: f64,
    pub place: PointKind,
    pub measurement: &'a Measurement,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PointKind {
    Value,
    /// The value is infinite, so the point is at an edge of the plot.
    Infinite,
    /// There is no value, so the point is in the strip.
    Gap,
}

pub(crate) struct Limit {
    pub name: &'static str,
    pub y: f64,
    /// The top and the height of the area in which values fail.
    pub beyond: (f64, f64),
}

/// The range of the finite values and limits.
struct Scale(f64, f64);

impl Scale {
    fn y(&self, value: f64) -> f64 {
        // Halve the numbers, because the difference of two finite ones can be infinite.
        let span = self.1 / 2.0 - self.0 / 2.0;
        let share = match value {
            f64::INFINITY => return TOP + MARGIN / 2.0,
            f64::NEG_INFINITY => return BOTTOM - MARGIN / 2.0,
            _ if span > 0.0 => (value / 2.0 - self.0 / 2.0) / span,
            _ => 0.5,
        };
        round_coordinate(BOTTOM - MARGIN - share * (BOTTOM - TOP - 2.0 * MARGIN))
    }
}

fn round_coordinate(coordinate: f64) -> f64 {
    (coordinate * 10.0).round() / 10.0
}

fn value(measurement: &Measurement) -> Option<f64> {
    let value = measurement.value.as_deref()?.parse().ok();
    value.filter(|value: &f64| !value.is_nan() && measurement.outcome != Outcome::Error)
}

pub(crate) fn build_chart(check: &Check) -> MetricChart<'_> {
    let bounds = check.bounds().into_iter();
    let bounds = bounds.filter_map(|(name, text)| Some((name, text.trim().parse::<f64>().ok()?)));
    let bounds = Vec::from_iter(bounds.filter(|(_, bound)| bound.is_finite()));
    let values = check.measurements.iter().filter_map(value);
    let finite = values.filter(|value| value.is_finite());
    let all = finite.chain(bounds.iter().map(|(_, bound)| *bound));
    let range = all.clone().reduce(f64::min).zip(all.reduce(f64::max));
    let scale = range.map_or(Scale(0.0, 0.0), |(low, high)| Scale(low, high));
    let mut ticks: Vec<(f64, String)> = Vec::new();
    let ends = range.into_iter().flat_map(|(low, high)| [low, high]);
    // Limits come first, so that they keep their label if another is too close.
    for value in bounds.iter().map(|(_, bound)| *bound).chain(ends) {
        let y = scale.y(value);
        if ticks.iter().all(|(other, _)| (other - y).abs() >= LABEL) {
            ticks.push((y, number(value)));
        }
    }
    let limit = |&(name, bound): &(&'static str, f64)| {
        let y = scale.y(bound);
        let beyond = match name {
            "max" => (TOP, round_coordinate(y - TOP)),
            _ => (y, round_coordinate(BOTTOM - y)),
        };
        Limit { name, y, beyond }
    };
    let points = points(&check.measurements, &scale);
    MetricChart {
        path: svg_path(&points),
        points,
        limits: bounds.iter().map(limit).collect(),
        ticks,
    }
}

fn points<'a>(measurements: &'a [Measurement], scale: &Scale) -> Vec<Point<'a>> {
    let second = |measurement: &Measurement| measurement.time.0.as_second();
    let seconds = measurements.iter().map(second);
    let (first, last) = seconds.clone().min().zip(seconds.max()).unwrap_or_default();
    let point = |measurement: &'a Measurement| {
        let share = match last - first {
            0 => 0.5,
            span => (second(measurement) - first) as f64 / span as f64,
        };
        let (y, place) = match value(measurement) {
            Some(value) if value.is_finite() => (scale.y(value), PointKind::Value),
            Some(value) => (scale.y(value), PointKind::Infinite),
            None => (STRIP, PointKind::Gap),
        };
        Point {
            x: round_coordinate(LEFT + INSET + share * (WIDTH - LEFT - 2.0 * INSET)),
            y,
            place,
            measurement,
        }
    };
    measurements.iter().map(point).collect()
}

fn svg_path(points: &[Point<'_>]) -> String {
    let parts = points.split(|point| point.place != PointKind::Value);
    let parts = parts.filter(|part| part.len() > 1).map(|part| {
        let each = part.iter().map(|point| format!("{} {}", point.x, point.y));
        format!("M{}", Vec::from_iter(each).join("L"))
    });
    parts.collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use windlass_api::scoped::{MetricCheck, UpdateRun};
    use windlass_views::run::view;

    use super::*;
    use crate::model::testing::object;

    /// A check with one measurement per minute. `-` has no data.
    fn check(limits: &Value, values: &str) -> Check {
        let measurement = |(minute, value): (usize, &str)| {
            let (outcome, value) = match value {
                "-" => ("NoData", None),
                value => ("Pass", Some(value)),
            };
            json!({ "time": format!("2026-01-01T00:{minute:02}:00Z"), "outcome": outcome, "value": value })
        };
        let measurements = Vec::from_iter(values.split_whitespace().enumerate().map(measurement));
        let run = object::<UpdateRun>(json!({
            "metadata": { "name": "r", "uid": "u" },
            "spec": { "placementName": "web", "stagedRolloutStrategyName": "s" },
            "status": { "stagesStatus": [{ "stageName": "a", "clusters": [] }] },
        }));
        let check = object::<MetricCheck>(json!({
            "metadata": { "name": "c" },
            "spec": { "runName": "r", "runUID": "u", "stageName": "a", "checkName": "errors" },
            "status": { "limits": limits, "measurements": measurements },
        }));
        view::with_checks(&run, [&*check]).stages[0].checks[0].clone()
    }

    #[test]
    fn every_point_and_limit_is_inside_the_chart() {
        let limits = [
            json!({ "max": "0.01" }),
            json!({ "min": "-5", "max": "-5" }),
            json!({}),
        ];
        for limits in &limits {
            for values in [
                "",
                "0.01",
                "0 0 0",
                "-",
                "+Inf",
                "-Inf 1 +Inf",
                "1.7e308 -1.7e308",
                "5e-324 0",
                "NaN x 1",
            ] {
                let check = check(limits, values);
                let chart = build_chart(&check);
                assert_eq!(chart.points.len(), check.measurements.len());
                for point in &chart.points {
                    let is_inside =
                        (LEFT..WIDTH).contains(&point.x) && (TOP..HEIGHT).contains(&point.y);
                    assert!(is_inside, "{limits} {values}: {} {}", point.x, point.y);
                }
                let is_inside = |limit: &Limit| (TOP..BOTTOM).contains(&limit.y);
                assert!(chart.limits.iter().all(is_inside), "{limits} {values}");
            }
        }
    }

    #[test]
    fn values_are_on_the_right_side_of_their_limits() {
        let check = check(&json!({ "min": "1", "max": "2" }), "-Inf 0 1 1.5 2 3 +Inf");
        let chart = build_chart(&check);
        let heights = Vec::from_iter(chart.points.iter().map(|point| point.y));
        assert!(heights.is_sorted_by(|a, b| a > b), "{heights:?}");
        assert_eq!(
            [chart.limits[0].y, chart.limits[1].y],
            [heights[2], heights[4]]
        );
        assert_eq!(
            [chart.limits[0].beyond.0, chart.limits[1].beyond.0],
            [heights[2], TOP]
        );
    }

    #[test]
    fn the_line_breaks_at_gaps_and_infinities() {
        for (values, parts) in [
            ("1", 0),
            ("1 2 3", 1),
            ("1 2 - 3 4", 2),
            ("1 +Inf 2 3", 1),
            ("1 - 2", 0),
        ] {
            let path = build_chart(&check(&json!({ "max": "5" }), values)).path;
            assert_eq!(path.matches('M').count(), parts, "{values}");
        }
    }
}
