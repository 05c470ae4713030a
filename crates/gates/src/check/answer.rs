//! Reads the answer to an instant query of Prometheus' HTTP API.

use serde::Deserialize;
use serde::de::IgnoredAny;

const UNREADABLE: &str = "the answer is not the result of a Prometheus query; check the URL";
pub(super) const WARNINGS: &str = "the result has warnings, so it may be incomplete; try the query on the server, \
    or set onWarnings to Ignore";

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PrometheusResponse {
    status: String,
    data: Option<PrometheusData>,
    warnings: Option<Vec<String>>,
    /// VictoriaMetrics sets this instead of a warning.
    is_partial: Option<bool>,
}

#[derive(Deserialize)]
#[serde(tag = "resultType", content = "result", rename_all = "lowercase")]
enum PrometheusData {
    Vector(Option<Vec<PrometheusSeries>>),
    Scalar(Sample),
    Matrix(IgnoredAny),
    String(IgnoredAny),
}

#[derive(Deserialize)]
struct PrometheusSeries {
    value: Option<Sample>,
    histogram: Option<IgnoredAny>,
}

/// A time and a value.
type Sample = (IgnoredAny, String);

/// How many series of a result are NaN.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NanSeriesCount {
    pub not_numbers: usize,
    pub series: usize,
}

/// The result of a query.
#[derive(Clone, Debug, PartialEq)]
pub struct QueryResult {
    /// The lowest value, the highest, and NaN if a series has it.
    pub values: Vec<f64>,
    pub gaps: NanSeriesCount,
    pub has_warnings: bool,
}

impl QueryResult {
    /// Reads an answer. An error never quotes it.
    pub fn read(body: &[u8]) -> Result<Self, &'static str> {
        let body: PrometheusResponse = serde_json::from_slice(body).map_err(|_| UNREADABLE)?;
        if body.status != "success" {
            return Err("the query has failed; try it on the server");
        }
        // Some versions of Prometheus 2 put their hints among the warnings.
        let mut warnings = body.warnings.iter().flatten();
        let has_warnings = warnings.any(|text| !text.starts_with("PromQL info:"));
        let values = all_values(body.data.ok_or(UNREADABLE)?)?;
        Ok(Self {
            values: extreme_values(&values),
            gaps: NanSeriesCount {
                not_numbers: values.iter().filter(|value| value.is_nan()).count(),
                series: values.len(),
            },
            has_warnings: has_warnings || body.is_partial == Some(true),
        })
    }

    #[must_use]
    pub const fn has_number(&self) -> bool {
        self.gaps.not_numbers < self.gaps.series
    }
}

fn all_values(data: PrometheusData) -> Result<Vec<f64>, &'static str> {
    let values = match data {
        PrometheusData::Scalar((_, value)) => vec![parse_sample_value(&value)?],
        PrometheusData::Vector(series) => {
            let values = series.iter().flatten().map(PrometheusSeries::sample_value);
            values.collect::<Result<_, _>>()?
        }
        PrometheusData::Matrix(_) => {
            return Err("the result is a range vector; use a function such as max_over_time");
        }
        PrometheusData::String(_) => {
            return Err("the result is a string; the query must return numbers");
        }
    };
    Ok(values)
}

impl PrometheusSeries {
    fn sample_value(&self) -> Result<f64, &'static str> {
        if self.histogram.is_some() {
            return Err("the result is a histogram; use a function such as histogram_quantile");
        }
        let (_, value) = self.value.as_ref().ok_or(UNREADABLE)?;
        parse_sample_value(value)
    }
}

fn parse_sample_value(value: &str) -> Result<f64, &'static str> {
    value.parse().map_err(|_| UNREADABLE)
}

/// A measurement keeps the answers of all its clusters, so it can't keep every series.
fn extreme_values(values: &[f64]) -> Vec<f64> {
    let numbers = || values.iter().copied().filter(|value| !value.is_nan());
    let nan = values.iter().copied().find(|value| value.is_nan());
    let found = [numbers().reduce(f64::min), numbers().reduce(f64::max), nan];
    let mut found: Vec<f64> = found.into_iter().flatten().collect();
    found.dedup();
    found
}
