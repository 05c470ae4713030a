//! Sends the queries of one measurement.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use dashmap::DashMap;
use futures::{StreamExt, stream};
use http::header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, Method};
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use url::{Origin, Url, form_urlencoded};
use windlass_api::class::Prometheus;
use windlass_api::names::HUB_NAMESPACE;
use windlass_cluster::clock;
use windlass_gates::check::{Answer, Gaps, Reading, gaps_of, values_of};

use crate::endpoint::{Access, EndpointError, Request, Secrets};
use crate::observe::checks::CheckSeries;

/// Maximum number of queries that one measurement has in flight.
const PER_MEASUREMENT: usize = 8;
/// Maximum number of queries that all checks have in flight on one server. A server that hangs delays no other.
const PER_SERVER: usize = 16;
/// A measurement ends after this many failed queries. It doesn't end after the first, because a bad value on one
/// cluster must count even if the query for another cluster always fails.
const MAX_ERRORS: usize = 8;
const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_ANSWER: usize = 1 << 20;
/// Proxies limit the length of a URL, so a longer query needs POST. Others use GET, which read-only roles allow.
const MAX_IN_URL: usize = 4000;
/// A Secret must have one of these keys. Otherwise a misspelled key would silently send no credentials.
const KEYS: [&str; 4] = ["token", "username", "ca.crt", "tls.crt"];

/// A query, and the cluster that it is about if it has a variable of the cluster.
pub(super) type Question = (Option<String>, String);

/// The connections to all servers. Clones share their state.
#[derive(Clone)]
pub(super) struct Servers {
    secrets: Secrets,
    anonymous: Arc<Access>,
    slots: Slots,
}

/// The limit of each server that a measurement is using.
#[derive(Clone, Default)]
struct Slots(Arc<DashMap<Origin, Weak<Semaphore>>>);

/// One server, during one measurement.
struct Server {
    url: Url,
    access: Arc<Access>,
    slots: Arc<Semaphore>,
    gaps: Mutex<HashMap<String, Gaps>>,
}

impl Servers {
    pub fn new(secrets: Secrets) -> Self {
        Self {
            secrets,
            anonymous: Arc::default(),
            slots: Slots::default(),
        }
    }

    /// Asks the questions. The readings have their order. Some are missing only if others are errors. Also
    /// returns the results that have series without a number, by query.
    pub async fn ask(
        &self,
        prometheus: &Prometheus,
        questions: Vec<Question>,
        series: &CheckSeries,
    ) -> (Vec<Reading>, HashMap<String, Gaps>) {
        let server = match self.server(prometheus).await {
            Ok(server) => server,
            Err(why) => return (vec![(None, Err(why))], HashMap::new()),
        };
        let shared = &server;
        let readings = ask_all(questions, |query| shared.ask(query, series)).await;
        (readings, server.gaps.into_inner())
    }

    async fn server(&self, prometheus: &Prometheus) -> Result<Server, String> {
        let url = query_url(&prometheus.url).ok_or(EndpointError::InvalidUrl.to_string())?;
        let access = match &prometheus.secret_ref {
            Some(secret) => self.access(&secret.name).await?,
            None => Arc::clone(&self.anonymous),
        };
        Ok(Server {
            slots: self.slots.of(url.origin()),
            gaps: Mutex::default(),
            url,
            access,
        })
    }

    async fn access(&self, secret: &str) -> Result<Arc<Access>, String> {
        let access = self.secrets.access(secret).await;
        let access = access.map_err(|error| error.to_string())?;
        if KEYS.iter().all(|key| access.value(key).is_none()) {
            let keys = KEYS.join(", ");
            return Err(format!(
                "Secret {secret} in namespace {HUB_NAMESPACE} has none of the keys {keys}"
            ));
        }
        Ok(access)
    }
}

impl Slots {
    fn of(&self, origin: Origin) -> Arc<Semaphore> {
        self.0.retain(|_, slots| slots.strong_count() > 0);
        let mut known = self.0.entry(origin).or_default();
        known.upgrade().unwrap_or_else(|| {
            let slots = Arc::new(Semaphore::new(PER_SERVER));
            *known = Arc::downgrade(&slots);
            slots
        })
    }
}

async fn ask_all<F>(questions: Vec<Question>, ask: impl Fn(String) -> F) -> Vec<Reading>
where
    F: Future<Output = Answer>,
{
    let asked = stream::iter(questions.into_iter().enumerate()).map(|(at, (cluster, query))| {
        let answer = ask(query);
        async move { (at, (cluster, answer.await)) }
    });
    let mut asked = asked.buffer_unordered(PER_MEASUREMENT);
    let (mut readings, mut errors) = (Vec::new(), 0);
    while errors < MAX_ERRORS
        && let Some((at, reading)) = asked.next().await
    {
        errors += usize::from(reading.1.is_err());
        readings.push((at, reading));
    }
    // The first of equal readings decides, and the message should not depend on which answer was faster.
    readings.sort_by_key(|(at, _)| *at);
    readings.into_iter().map(|(_, reading)| reading).collect()
}

impl Server {
    async fn ask(&self, query: String, series: &CheckSeries) -> Answer {
        // Nothing closes the semaphore, so this always holds a permit.
        let _slot = self.slots.acquire().await;
        series.query_sent();
        let begun = clock::monotonic();
        let answer = self.access.send(request(self.url.clone(), &query)).await;
        series.query_ended(clock::monotonic() - begun);
        let body = answer.map_err(explain)?;
        let values =
            values_of(&body).map_err(|why| format!("the server answered HTTP 200, but {why}"))?;
        if values.iter().any(|value| value.is_nan()) {
            self.gaps.lock().insert(query, gaps_of(&body));
        }
        Ok(values)
    }
}

fn explain(error: EndpointError) -> String {
    match error {
        EndpointError::Status { code, .. } if matches!(code.as_u16(), 400 | 422) => {
            format!("{error}; try the query on the server")
        }
        EndpointError::TooLarge(..) => format!("{error}; aggregate the series in the query"),
        _ => error.to_string(),
    }
}

fn query_url(base: &str) -> Option<Url> {
    let mut url = Url::parse(base).ok()?;
    let path = format!("{}/api/v1/query", url.path().trim_end_matches('/'));
    url.set_path(&path);
    Some(url)
}

fn request(mut url: Url, query: &str) -> Request {
    let form = form_urlencoded::Serializer::new(String::new())
        .append_pair("query", query)
        .append_pair("timeout", &format!("{}s", TIMEOUT.as_secs()))
        .finish();
    let mut headers = HeaderMap::new();
    headers.insert(ACCEPT, HeaderValue::from_static("application/json"));
    headers.insert(
        CACHE_CONTROL,
        HeaderValue::from_static("no-cache, no-store"),
    );
    let (method, body) = if form.len() <= MAX_IN_URL {
        url.set_query(Some(&form));
        (Method::GET, Vec::new())
    } else {
        let type_ = HeaderValue::from_static("application/x-www-form-urlencoded");
        headers.insert(CONTENT_TYPE, type_);
        (Method::POST, form.into_bytes())
    };
    Request {
        method,
        url,
        headers,
        body,
        timeout: TIMEOUT,
        max_answer: Some(MAX_ANSWER),
    }
}

#[cfg(test)]
mod tests;
