//! Sends the queries of one measurement.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use dashmap::DashMap;
use futures::{StreamExt, stream};
use http::header::{ACCEPT, AUTHORIZATION, CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use tokio::sync::Semaphore;
use url::form_urlencoded;
use windlass_cluster::clock;
use windlass_cluster::providers::Providers;
use windlass_gates::check::{Answer, Check, MetricQueryRequest, NanSeriesCount, QueryResult};

use super::login::CheckAuth;
use crate::endpoint::{
    EndpointClient, EndpointError, EndpointRequest, EndpointSecrets, ExpectedBody,
};
use crate::observe::checks::CheckSeries;

/// Maximum number of servers that one measurement asks at the same time.
const SERVERS: usize = 64;
/// Maximum number of queries that one measurement has in flight on one server.
const PER_MEASUREMENT: usize = 8;
/// Maximum number of queries that all checks have in flight on one server. A server that hangs delays no other.
const PER_SERVER: usize = 16;
/// A measurement gives up a server after this many failed queries, and not after the first: a bad value on one
/// cluster must count even if the query for another cluster always fails.
const MAX_ERRORS: usize = 8;
const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_ANSWER: usize = 1 << 20;
/// Proxies limit the length of a URL, so a longer query needs POST. Others use GET, which read-only roles allow.
const MAX_IN_URL: usize = 4000;

/// A question, and the cluster that it is about if the check has a variable of the cluster.
#[derive(Clone)]
pub(super) struct ClusterQuery {
    pub cluster: Option<String>,
    pub question: MetricQueryRequest,
}

/// What a question has found.
#[derive(Clone)]
pub(super) struct QueryReply {
    pub cluster: Option<String>,
    pub query: String,
    pub answers: Vec<Answer>,
    /// `None` if the query has failed.
    pub gaps: Option<NanSeriesCount>,
}

/// The connections to all servers. Clones share their state.
#[derive(Clone)]
pub(super) struct PrometheusClients {
    secrets: EndpointSecrets,
    providers: Providers,
    anonymous: Arc<EndpointClient>,
    semaphores: ServerSemaphores,
}

/// The limit of each server that a measurement is using, by its origin.
#[derive(Clone, Default)]
struct ServerSemaphores(Arc<DashMap<String, Weak<Semaphore>>>);

/// One measurement.
struct Measurement<'a> {
    check: &'a Check,
    login: CheckAuth,
    semaphores: &'a ServerSemaphores,
    series: &'a CheckSeries,
}

impl PrometheusClients {
    pub(super) fn new(secrets: EndpointSecrets, providers: Providers) -> Self {
        Self {
            secrets,
            providers,
            anonymous: Arc::default(),
            semaphores: ServerSemaphores::default(),
        }
    }

    /// Asks the questions. The replies have their order. Some are missing only if others are errors.
    pub(crate) async fn run_queries(
        &self,
        check: &Check,
        questions: Vec<ClusterQuery>,
        series: &CheckSeries,
    ) -> Result<Vec<QueryReply>, String> {
        let login = CheckAuth::of(
            check.prometheus(),
            &self.secrets,
            &self.anonymous,
            &self.providers,
        );
        let measurement = Measurement {
            check,
            login: login.await?,
            semaphores: &self.semaphores,
            series,
        };
        Ok(measurement.query_all_servers(questions).await)
    }
}

impl ServerSemaphores {
    fn for_origin(&self, origin: String) -> Arc<Semaphore> {
        let mut known = self.0.entry(origin).or_default();
        known.upgrade().unwrap_or_else(|| {
            let semaphores = Arc::new(Semaphore::new(PER_SERVER));
            *known = Arc::downgrade(&semaphores);
            semaphores
        })
    }
}

impl Measurement<'_> {
    async fn query_all_servers(&self, questions: Vec<ClusterQuery>) -> Vec<QueryReply> {
        self.semaphores
            .0
            .retain(|_, semaphores| semaphores.strong_count() > 0);
        let mut by_server: BTreeMap<String, Vec<(usize, ClusterQuery)>> = BTreeMap::new();
        for (at, asking) in questions.into_iter().enumerate() {
            let origin = asking.question.url.origin().ascii_serialization();
            by_server.entry(origin).or_default().push((at, asking));
        }
        let asked = stream::iter(by_server).map(|(origin, all)| self.query_server(origin, all));
        let mut replies = asked.buffer_unordered(SERVERS).concat().await;
        // The first of equal readings decides, and the message should not depend on which answer was faster.
        replies.sort_unstable_by_key(|(at, _)| *at);
        replies.into_iter().map(|(_, reply)| reply).collect()
    }

    async fn query_server(
        &self,
        origin: String,
        questions: Vec<(usize, ClusterQuery)>,
    ) -> Vec<(usize, QueryReply)> {
        let semaphores = &self.semaphores.for_origin(origin);
        let asked = stream::iter(questions).map(|(at, asking)| async move {
            // Nothing closes the semaphore, so this always holds a permit.
            let _permit = semaphores.acquire().await;
            (at, self.fetch_reply(asking).await)
        });
        let mut asked = asked.buffer_unordered(PER_MEASUREMENT);
        let (mut replies, mut errors) = (Vec::new(), 0);
        while errors < MAX_ERRORS
            && let Some((at, reply)) = asked.next().await
        {
            errors += usize::from(reply.gaps.is_none());
            replies.push((at, reply));
        }
        replies
    }

    async fn fetch_reply(&self, asking: ClusterQuery) -> QueryReply {
        let (answers, gaps) = match self.fetch_results(&asking).await {
            Ok((result, doubt)) => {
                let gaps = result.gaps;
                (self.check.answers_from_result(result, doubt), Some(gaps))
            }
            Err(why) => (vec![Err(why)], None),
        };
        QueryReply {
            cluster: asking.cluster,
            query: asking.question.query,
            answers,
            gaps,
        }
    }

    /// The result, and why the required query keeps it from passing.
    async fn fetch_results(
        &self,
        asking: &ClusterQuery,
    ) -> Result<(QueryResult, Option<String>), String> {
        let query = &asking.question.query;
        let result = self.send_query(asking, query).await?;
        let Some(required) = &asking.question.required_query else {
            return Ok((result, None));
        };
        let doubt = self
            .check
            .required_query_problem(self.send_query(asking, required).await);
        if doubt.is_some() || result.has_number() {
            return Ok((result, doubt));
        }
        // An outage may have ended between the two queries, or may begin now.
        let result = self.send_query(asking, query).await?;
        Ok((
            result,
            self.check
                .required_query_problem(self.send_query(asking, required).await),
        ))
    }

    async fn send_query(&self, asking: &ClusterQuery, query: &str) -> Result<QueryResult, String> {
        let mut request = build_request(&asking.question, query)?;
        let credential = self
            .login
            .credential(&request.url, asking.cluster.as_deref())
            .await?;
        if let Some(credential) = &credential {
            request
                .headers
                .insert(AUTHORIZATION, credential.header.clone());
        }
        self.series.query_sent();
        let begun = clock::monotonic();
        let answer = self.login.access.send(request).await;
        self.series.query_ended(clock::monotonic() - begun);
        if let (
            Err(EndpointError::Status {
                code: StatusCode::UNAUTHORIZED,
                ..
            }),
            Some(credential),
        ) = (&answer, &credential)
        {
            self.login.on_unauthorized(credential).await;
        }
        let result = QueryResult::read(&answer.map_err(error_message)?);
        result.map_err(|why| format!("the server answered HTTP 200, but {why}"))
    }
}

fn error_message(error: EndpointError) -> String {
    match error {
        EndpointError::Status { code, .. } if matches!(code.as_u16(), 400 | 422) => {
            format!("{error}; try the query on the server")
        }
        EndpointError::TooLarge(..) => format!("{error}; aggregate the series in the query"),
        _ => error.to_string(),
    }
}

/// The URL's own parameters stay in it, where a proxy that authorizes them looks.
fn build_request(question: &MetricQueryRequest, query: &str) -> Result<EndpointRequest, String> {
    let mut url = question.url.clone();
    let path = format!("{}/api/v1/query", url.path().trim_end_matches('/'));
    url.set_path(&path);
    let mut form = form_urlencoded::Serializer::new(String::new());
    form.append_pair("query", query);
    if !url.query_pairs().any(|(name, _)| name == "timeout") {
        form.append_pair("timeout", &format!("{}s", TIMEOUT.as_secs()));
    }
    let form = form.finish();
    let mut headers = HeaderMap::new();
    headers.insert(ACCEPT, HeaderValue::from_static("application/json"));
    headers.insert(
        CACHE_CONTROL,
        HeaderValue::from_static("no-cache, no-store"),
    );
    for (name, value) in &question.headers {
        let header = HeaderName::try_from(name)
            .ok()
            .zip(HeaderValue::try_from(value).ok());
        let (name, value) = header.ok_or_else(|| format!("the header {name} is not valid"))?;
        headers.insert(name, value);
    }
    let (method, body) = if form.len() <= MAX_IN_URL {
        let own = url.query().filter(|own| !own.is_empty());
        let all = own.map_or_else(|| form.clone(), |own| format!("{own}&{form}"));
        url.set_query(Some(&all));
        (Method::GET, Vec::new())
    } else {
        let type_ = HeaderValue::from_static("application/x-www-form-urlencoded");
        headers.insert(CONTENT_TYPE, type_);
        (Method::POST, form.into_bytes())
    };
    Ok(EndpointRequest {
        method,
        url,
        headers,
        body,
        timeout: TIMEOUT,
        answer: ExpectedBody::Whole(MAX_ANSWER),
    })
}

#[cfg(test)]
mod tests;
