//! A webhook that records its requests.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use http::{HeaderMap, Response};
use serde_json::Value;
use tokio::sync::watch;
use windlass_cluster::clock::{self, Instant};
use windlass_tests::{Endpoint, eventually};

/// The path of every webhook, which is its credential.
pub(crate) const PATH: &str = "/hooks/path-of-the-webhook";

/// A recorded request.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    pub headers: HeaderMap,
    pub body: String,
    pub at: Instant,
}

impl Request {
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap()
    }

    /// The name of a CloudEvent's event.
    pub(crate) fn event(&self) -> String {
        let type_ = self.json()["type"].as_str().unwrap().to_owned();
        type_.strip_prefix("dev.windlass.").unwrap().to_owned()
    }
}

/// A running webhook. It stops when this is dropped.
pub(crate) struct Receiver {
    endpoint: Endpoint,
    requests: Arc<Mutex<Vec<Request>>>,
    answers: watch::Sender<bool>,
}

impl Receiver {
    /// Starts a webhook that answers with these statuses, and then with 204. Every answer has a `Retry-After` of two
    /// seconds, a `Location`, and a body that quotes the path.
    pub(crate) fn start(statuses: &[u16]) -> Self {
        let requests = Arc::<Mutex<Vec<Request>>>::default();
        let statuses = Arc::new(Mutex::new(VecDeque::from(statuses.to_vec())));
        let (answers, may_answer) = watch::channel(true);
        let recorded = Arc::clone(&requests);
        let endpoint = Endpoint::start(Arc::new(move |request| {
            let (recorded, statuses, mut may_answer) = (
                Arc::clone(&recorded),
                Arc::clone(&statuses),
                may_answer.clone(),
            );
            Box::pin(async move {
                assert_eq!(
                    (request.method().as_str(), request.uri().path()),
                    ("POST", PATH)
                );
                let (at, headers) = (clock::monotonic(), request.headers().clone());
                let body = String::from_utf8(request.into_body().collect_bytes().await?.into())?;
                recorded.lock().unwrap().push(Request { headers, body, at });
                drop(may_answer.wait_for(|may| *may).await);
                let status = statuses.lock().unwrap().pop_front().unwrap_or(204);
                let answer = Response::builder().status(status);
                let answer = answer.header("retry-after", "2").header("location", PATH);
                Ok(answer.body(windlass_fakes::body(format!("this is {PATH}")))?)
            })
        }));
        Self {
            endpoint,
            requests,
            answers,
        }
    }

    pub(crate) fn url(&self) -> String {
        format!("{}{PATH}", self.endpoint.origin)
    }

    /// While it hangs, the webhook records requests and doesn't answer.
    pub(crate) fn set_hanging(&self, hangs: bool) {
        self.answers.send_replace(!hangs);
    }

    pub(crate) fn requests(&self) -> Vec<Request> {
        self.requests.lock().unwrap().clone()
    }

    /// The events of all requests, separated by spaces.
    pub(crate) fn events(&self) -> String {
        let events: Vec<String> = self.requests().iter().map(Request::event).collect();
        events.join(" ")
    }

    /// Waits for the first request whose body contains a text.
    pub(crate) fn wait_for(&self, text: &str) -> Request {
        let find = || {
            self.requests()
                .into_iter()
                .find(|it| it.body.contains(text))
        };
        eventually(&format!("a request has {text}"), || find().is_some());
        find().unwrap()
    }
}
