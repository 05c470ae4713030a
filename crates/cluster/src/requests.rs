//! Counts API requests, to measure the cost of a change.

use std::collections::BTreeSet;
use std::sync::Arc;

use http::{Method, Request};
use parking_lot::Mutex;
use prometheus::core::Collector;
use prometheus::{IntCounterVec, Opts, Registry};

/// Maximum number of targets with their own series. The first connected ones get one; the others share one.
const MOST_NAMED: usize = 100;
/// The label of all other targets.
const OTHERS: &str = "others";

/// Counts requests by target cluster, verb, resource and answer. Clones share the counters.
#[derive(Clone)]
pub struct RequestCounter {
    counter: IntCounterVec,
    /// The targets with their own series.
    named: Arc<Mutex<BTreeSet<String>>>,
}

impl RequestCounter {
    /// Creates the counter and registers it as `windlass_api_requests_total`.
    ///
    /// # Errors
    /// The registry already has a metric of that name.
    pub fn new(registry: &Registry) -> Result<Self, prometheus::Error> {
        let counter = IntCounterVec::new(
            Opts::new(
                "windlass_api_requests_total",
                "Requests sent to API servers.",
            ),
            &["target", "verb", "resource", "code"],
        )?;
        registry.register(Box::new(counter.clone()))?;
        Ok(Self {
            counter,
            named: Arc::default(),
        })
    }

    /// The label for a target. Thousands of clusters would otherwise create hundreds of thousands of series.
    pub(crate) fn target_label(&self, target: String) -> String {
        let mut named = self.named.lock();
        if named.len() >= MOST_NAMED && !named.contains(&target) {
            return OTHERS.to_owned();
        }
        named.insert(target.clone());
        target
    }

    /// Removes the series of a cluster that has left.
    pub fn forget(&self, target: &str) {
        self.named.lock().remove(target);
        for family in self.counter.collect() {
            for metric in family.get_metric() {
                let value = |name: &str| {
                    metric
                        .get_label()
                        .iter()
                        .find(|label| label.name() == name)
                        .map_or("", |label| label.value())
                };
                if value("target") == target {
                    // An error means that the series is already gone.
                    drop(self.counter.remove_label_values(&[
                        target,
                        value("verb"),
                        value("resource"),
                        value("code"),
                    ]));
                }
            }
        }
    }

    /// Starts to count a request to `target`.
    pub(crate) fn begin<B>(&self, target: &str, request: &Request<B>) -> PendingRequestGuard {
        let query = request.uri().query().unwrap_or_default();
        let (resource, named) = resource_of(request.uri().path());
        PendingRequestGuard {
            counter: self.counter.clone(),
            target: target.to_owned(),
            verb: verb_of(request.method(), query, named),
            resource,
            code: "cancelled".to_owned(),
        }
    }
}

/// A request without an answer so far. It is counted when this is dropped. So it is counted exactly once, even if the
/// caller has stopped waiting for the answer.
pub(crate) struct PendingRequestGuard {
    counter: IntCounterVec,
    target: String,
    verb: &'static str,
    resource: String,
    code: String,
}

impl PendingRequestGuard {
    /// Counts the request with its answer: an HTTP status, `error` or `timeout`.
    pub(crate) fn record_response(mut self, code: impl Into<String>) {
        self.code = code.into();
    }
}

impl Drop for PendingRequestGuard {
    fn drop(&mut self) {
        self.counter
            .with_label_values(&[&self.target, self.verb, &self.resource, &self.code])
            .inc();
    }
}

/// Whether a request is a patch that the server does not store.
pub(crate) fn is_dry_run(method: &Method, query: &str) -> bool {
    method == Method::PATCH && query.split('&').any(|option| option == "dryRun=All")
}

fn verb_of(method: &Method, query: &str, named: bool) -> &'static str {
    match *method {
        _ if is_dry_run(method, query) => "dryrun",
        Method::GET if query.contains("watch=") => "watch",
        Method::GET if named => "get",
        Method::GET => "list",
        Method::POST => "create",
        Method::PUT => "update",
        Method::PATCH => "patch",
        Method::DELETE if named => "delete",
        Method::DELETE => "deletecollection",
        _ => "other",
    }
}

/// The resource and subresource in a path, and whether the path is for a single object.
fn resource_of(path: &str) -> (String, bool) {
    let mut parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
    let skip = match parts.first() {
        Some(&"api") => 2,
        Some(&"apis") => 3,
        _ => return (path.to_owned(), true),
    };
    if parts.len() <= skip {
        return ("discovery".to_owned(), true);
    }
    parts.drain(..skip);
    // /namespaces/NAME is the Namespace itself; /namespaces/NAME/pods is in it.
    if let ["namespaces", _, inner, ..] = parts[..]
        && !matches!(inner, "status" | "finalize")
    {
        parts.drain(..2);
    }
    let resource = match parts[..] {
        [resource, _, sub, ..] => format!("{resource}/{sub}"),
        [resource, ..] => resource.to_owned(),
        [] => String::new(),
    };
    (resource, parts.len() > 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resource_is_parsed_from_the_request_path() {
        for (path, resource, named) in [
            ("/api/v1/namespaces", "namespaces", false),
            ("/api/v1/namespaces/web", "namespaces", true),
            ("/api/v1/namespaces/web/status", "namespaces/status", true),
            ("/api/v1/namespaces/web/configmaps", "configmaps", false),
            ("/api/v1/namespaces/web/configmaps/a", "configmaps", true),
            (
                "/apis/apps/v1/namespaces/web/deployments/a/status",
                "deployments/status",
                true,
            ),
            ("/apis/g.example/v1/crps/a/status", "crps/status", true),
            ("/apis/g.example/v1", "discovery", true),
            ("/api", "discovery", true),
            ("/readyz", "/readyz", true),
        ] {
            assert_eq!(resource_of(path), (resource.to_owned(), named), "{path}");
        }
    }

    #[test]
    fn verb_is_derived_from_method_query_and_path() {
        for (method, query, named, verb) in [
            (Method::GET, "watch=true", false, "watch"),
            (Method::GET, "limit=5", false, "list"),
            (Method::GET, "", true, "get"),
            (Method::DELETE, "", true, "delete"),
            (Method::DELETE, "", false, "deletecollection"),
            (Method::PATCH, "", true, "patch"),
        ] {
            assert_eq!(verb_of(&method, query, named), verb);
        }
    }

    #[test]
    fn clusters_beyond_the_limit_share_one_metric_label() {
        let counter = RequestCounter::new(&Registry::new()).unwrap();
        for n in 0..MOST_NAMED {
            assert_eq!(counter.target_label(n.to_string()), n.to_string());
        }
        assert_eq!(counter.target_label("more".into()), OTHERS);
        assert_eq!(counter.target_label("0".into()), "0");
        counter.forget("0");
        assert_eq!(counter.target_label("more".into()), "more");
    }

    #[test]
    fn forgetting_a_cluster_removes_its_metric_series() {
        let registry = Registry::new();
        let counter = RequestCounter::new(&registry).unwrap();
        let request = Request::get("/api/v1/pods").body(()).unwrap();
        counter.begin("a", &request).record_response("200");
        counter.begin("a", &request).record_response("500");
        counter.begin("b", &request).record_response("200");
        drop(counter.begin("b", &request));
        counter.forget("a");
        let left: Vec<String> = registry.gather()[0]
            .get_metric()
            .iter()
            .map(|metric| {
                metric
                    .get_label()
                    .iter()
                    .map(prometheus::proto::LabelPair::value)
                    .collect::<Vec<_>>()
                    .join(" ")
            })
            .collect();
        assert_eq!(
            left,
            ["200 pods b list", "cancelled pods b list"],
            "labels are sorted by name"
        );
    }
}
