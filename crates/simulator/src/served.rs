//! Counts requests for the `apiserver_request_total` metric.

use std::collections::BTreeMap;
use std::fmt::Write;

use http::request::Parts;

use crate::call::{PatchType, Path, Query, patch_type, verb_letter};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct RequestMetricLabels {
    code: u16,
    group: String,
    resource: String,
    subresource: String,
    verb: &'static str,
    version: String,
}

#[derive(Debug, Default)]
pub(crate) struct RequestCounters(BTreeMap<RequestMetricLabels, u64>);

impl RequestCounters {
    pub(crate) fn count(&mut self, parts: &Parts, code: u16) {
        let Some(path) = Path::parse(parts.uri.path()) else {
            return;
        };
        let query = Query::parse(parts.uri.query().unwrap_or_default());
        let verb = match verb_letter(&parts.method, &path, &query) {
            'w' => "WATCH",
            'l' => "LIST",
            'g' => "GET",
            'c' => "POST",
            'u' => "PUT",
            'p' if patch_type(&parts.headers) == Some(PatchType::Apply) => "APPLY",
            'p' => "PATCH",
            'd' | 'x' => "DELETE",
            _ => "OTHER",
        };
        let labels = RequestMetricLabels {
            code,
            group: path.group,
            resource: path.resource,
            subresource: path.subresource,
            verb,
            version: path.version,
        };
        *self.0.entry(labels).or_default() += 1;
    }

    /// Formats the counters in the Prometheus text format.
    pub(crate) fn prometheus_text(&self) -> String {
        let mut text = String::new();
        for (of, count) in &self.0 {
            // Writing to a string does not fail.
            let _ = writeln!(
                text,
                "apiserver_request_total{{code=\"{}\",group=\"{}\",resource=\"{}\",subresource=\"{}\",verb=\"{}\",\
                 version=\"{}\"}} {count}",
                of.code, of.group, of.resource, of.subresource, of.verb, of.version
            );
        }
        text
    }
}
