//! What the hub asks for one cluster, and what the answers to its queries mean together:
//!
//! | the required query | the result | answers |
//! |---|---|---|
//! | | is an error | the error |
//! | is fine, or there is none | has no warnings, or the check ignores them | the values |
//! | otherwise | has a number | the values, which can fail, and an error, so that they can't pass |
//! | otherwise | has none | an error, whatever `onNoData` says |

use url::Url;
use windlass_api::class::OnWarnings;

use super::answer::{QueryResult, WARNINGS};
use super::{Answer, Check};
use crate::variables::CheckVariableValues;

const NO_METRICS: &str =
    "requiredQuery returns no value other than 0, so the server may lack current metrics";

/// The requests for one cluster. It has no `Debug`, because a URL may have a credential.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct MetricQueryRequest {
    /// The server, without the path of the query API.
    pub url: Url,
    pub headers: Vec<(String, String)>,
    pub query: String,
    pub required_query: Option<String>,
}

impl Check {
    /// Whether the check has a variable of the cluster, so that it is asked for each one.
    #[must_use]
    pub fn is_per_cluster(&self) -> bool {
        let mut queries = [&self.query].into_iter().chain(&self.required_query);
        self.server.is_per_cluster() || queries.any(crate::query::Query::is_per_cluster)
    }

    /// Replaces the variables.
    pub fn build_request(
        &self,
        values: &CheckVariableValues<'_>,
    ) -> Result<MetricQueryRequest, String> {
        let required_query = self.required_query.as_ref().map(|it| it.expand(values));
        Ok(MetricQueryRequest {
            url: self.server.url(values)?,
            headers: self.server.headers(values)?,
            query: self.query.expand(values)?,
            required_query: required_query.transpose()?,
        })
    }

    /// Why the result of the required query keeps a measurement from passing, if it does.
    #[must_use]
    pub fn required_query_problem(&self, required: Result<QueryResult, String>) -> Option<String> {
        match required {
            Err(why) => Some(format!("requiredQuery has failed: {why}")),
            // A target that is down has the series `up`, with the value 0.
            Ok(result) if !result.values.iter().any(|it| it.abs() > 0.0) => {
                Some(NO_METRICS.to_owned())
            }
            Ok(result) if self.is_blocked_by_warnings(&result) => {
                Some(format!("for requiredQuery, {WARNINGS}"))
            }
            Ok(_) => None,
        }
    }

    /// The answers for one cluster. `doubt` is from [`Self::required_query_problem`].
    #[must_use]
    pub fn answers_from_result(&self, result: QueryResult, doubt: Option<String>) -> Vec<Answer> {
        let doubt = doubt.or_else(|| {
            self.is_blocked_by_warnings(&result)
                .then(|| WARNINGS.to_owned())
        });
        let values = (doubt.is_none() || result.has_number()).then_some(Ok(result.values));
        values.into_iter().chain(doubt.map(Err)).collect()
    }

    fn is_blocked_by_warnings(&self, result: &QueryResult) -> bool {
        result.has_warnings && self.spec.on_warnings != Some(OnWarnings::Ignore)
    }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use serde_json::{Value, json};

    use super::*;

    /// A result such as `0.5`, `empty` or `0.5 warned`.
    fn result(words: &str) -> Result<QueryResult, String> {
        let series = words.split(' ').filter(|it| it.parse::<f64>().is_ok());
        let series: Vec<Value> = series.map(|value| json!({"value": [0, value]})).collect();
        let body = json!({
            "status": if words == "error" { "error" } else { "success" },
            "data": {"resultType": "vector", "result": series},
            "warnings": words.ends_with("warned").then_some(["a store is down"]),
            "isPartial": words.ends_with("partial"),
        });
        Ok(QueryResult::read(body.to_string().as_bytes())?)
    }

    #[test]
    fn a_bad_value_always_fails_and_a_doubtful_result_never_passes() {
        let rows = "
            Wait   Wait | 0.9 warned   |          | Fail
            Wait   Wait | 0.9 partial  |          | Fail
            Wait   Wait | 0 warned     |          | Error
            Wait   Pass | empty warned |          | Error
            Wait   Fail | NaN warned   |          | Error
            Ignore Wait | 0 warned     |          | Pass
            Ignore Wait | 0.9 warned   |          | Fail
            Ignore Pass | empty warned |          | Pass
            Wait   Pass | empty        | 1        | Pass
            Wait   Pass | empty        | 0 1      | Pass
            Wait   Fail | empty        | 1        | Fail
            Wait   Pass | empty        | empty    | Error
            Wait   Fail | empty        | empty    | Error
            Wait   Pass | empty        | 0 NaN    | Error
            Wait   Pass | empty        | error    | Error
            Wait   Pass | empty        | 1 warned | Error
            Ignore Pass | empty        | 1 warned | Pass
            Wait   Wait | 0            | empty    | Error
            Wait   Wait | 0.9          | empty    | Fail";
        for row in rows.lines().skip(1) {
            let cells: Vec<&str> = row.split('|').map(str::trim).collect();
            let (on_warnings, on_no_data) = cells[0].split_once(' ').unwrap();
            let spec = json!({"name": "a", "prometheus": {"url": "http://a"}, "query": "a", "max": "0.01",
                              "onWarnings": on_warnings, "onNoData": on_no_data.trim()});
            let check = Check::new(&serde_json::from_value(spec).unwrap()).unwrap();
            let doubt = Some(cells[2]).filter(|it| !it.is_empty());
            let answers = check.answers_from_result(
                result(cells[1]).unwrap(),
                doubt.and_then(|it| check.required_query_problem(result(it))),
            );
            let readings: Vec<_> = answers.into_iter().map(|answer| (None, answer)).collect();
            let mut status = check.prepared(
                None,
                crate::check::StageCoverage::Complete(Timestamp::UNIX_EPOCH),
            );
            check.record(&mut status, &readings, Timestamp::UNIX_EPOCH);
            assert_eq!(
                format!("{:?}", status.measurements[0].outcome),
                cells[3],
                "{row}"
            );
        }
    }
}
