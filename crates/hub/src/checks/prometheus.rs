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

use super::login::Login;
use crate::endpoint::{Access, EndpointError, Expected, Request, Secrets};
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
pub(super) struct Asking {
    pub cluster: Option<String>,
    pub question: MetricQueryRequest,
}

/// What a question has found.
#[derive(Clone)]
pub(super) struct Reply {
    pub cluster: Option<String>,
    pub query: String,
    pub answers: Vec<Answer>,
    /// `None` if the query has failed.
    pub gaps: Option<NanSeriesCount>,
}

/// The connections to all servers. Clones share their state.
#[derive(Clone)]
pub(super) struct Servers {
    secrets: Secrets,
    providers: Providers,
    anonymous: Arc<Access>,
    slots: Slots,
}

/// The limit of each server that a measurement is using, by its origin.
#[derive(Clone, Default)]
struct Slots(Arc<DashMap<String, Weak<Semaphore>>>);

/// One measurement.
struct Measurement<'a> {
    check: &'a Check,
    login: Login,
    slots: &'a Slots,
    series: &'a CheckSeries,
}

impl Servers {
    pub fn new(secrets: Secrets, providers: Providers) -> Self {
        Self {
            secrets,
            providers,
            anonymous: Arc::default(),
            slots: Slots::default(),
        }
    }

    /// Asks the questions. The replies have their order. Some are missing only if others are errors.
    pub async fn ask(
        &self,
        check: &Check,
        questions: Vec<Asking>,
        series: &CheckSeries,
    ) -> Result<Vec<Reply>, String> {
        let login = Login::of(
            check.prometheus(),
            &self.secrets,
            &self.anonymous,
            &self.providers,
        );
        let measurement = Measurement {
            check,
            login: login.await?,
            slots: &self.slots,
            series,
        };
        Ok(measurement.ask_all(questions).await)
    }
}

impl Slots {
    fn of(&self, origin: String) -> Arc<Semaphore> {
        let mut known = self.0.entry(origin).or_default();
        known.upgrade().unwrap_or_else(|| {
            let slots = Arc::new(Semaphore::new(PER_SERVER));
            *known = Arc::downgrade(&slots);
            slots
        })
    }
}

impl Measurement<'_> {
    async fn ask_all(&self, questions: Vec<Asking>) -> Vec<Reply> {
        self.slots.0.retain(|_, slots| slots.strong_count() > 0);
        let mut by_server: BTreeMap<String, Vec<(usize, Asking)>> = BTreeMap::new();
        for (at, asking) in questions.into_iter().enumerate() {
            let origin = asking.question.url.origin().ascii_serialization();
            by_server.entry(origin).or_default().push((at, asking));
        }
        let asked = stream::iter(by_server).map(|(origin, all)| self.ask_server(origin, all));
        let mut replies = asked.buffer_unordered(SERVERS).concat().await;
        // The first of equal readings decides, and the message should not depend on which answer was faster.
        replies.sort_unstable_by_key(|(at, _)| *at);
        replies.into_iter().map(|(_, reply)| reply).collect()
    }

    async fn ask_server(
        &self,
        origin: String,
        questions: Vec<(usize, Asking)>,
    ) -> Vec<(usize, Reply)> {
        let slots = &self.slots.of(origin);
        let asked = stream::iter(questions).map(|(at, asking)| async move {
            // Nothing closes the semaphore, so this always holds a permit.
            let _slot = slots.acquire().await;
            (at, self.reply(asking).await)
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

    async fn reply(&self, asking: Asking) -> Reply {
        let (answers, gaps) = match self.results(&asking).await {
            Ok((result, doubt)) => {
                let gaps = result.gaps;
                (self.check.answers_from_result(result, doubt), Some(gaps))
            }
            Err(why) => (vec![Err(why)], None),
        };
        Reply {
            cluster: asking.cluster,
            query: asking.question.query,
            answers,
            gaps,
        }
    }

    /// The result, and why the required query keeps it from passing.
    async fn results(&self, asking: &Asking) -> Result<(QueryResult, Option<String>), String> {
        let query = &asking.question.query;
        let result = self.query(asking, query).await?;
        let Some(required) = &asking.question.required_query else {
            return Ok((result, None));
        };
        let doubt = self
            .check
            .required_query_problem(self.query(asking, required).await);
        if doubt.is_some() || result.has_number() {
            return Ok((result, doubt));
        }
        // An outage may have ended between the two queries, or may begin now.
        let result = self.query(asking, query).await?;
        Ok((
            result,
            self.check
                .required_query_problem(self.query(asking, required).await),
        ))
    }

    async fn query(&self, asking: &Asking, query: &str) -> Result<QueryResult, String> {
        let mut request = request(&asking.question, query)?;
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
            self.login.rejected(credential).await;
        }
        let result = QueryResult::read(&answer.map_err(explain)?);
        result.map_err(|why| format!("the server answered HTTP 200, but {why}"))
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

/// The URL's own parameters stay in it, where a proxy that authorizes them looks.
fn request(question: &MetricQueryRequest, query: &str) -> Result<Request, String> {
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
    Ok(Request {
        method,
        url,
        headers,
        body,
        timeout: TIMEOUT,
        answer: Expected::Whole(MAX_ANSWER),
    })
}

#[cfg(test)]
mod tests;
