//! One client of the hub for the life of the process. It passes each request to the client with the current
//! credentials, so watches and writers never have to be rebuilt.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use http::header::DATE;
use http::{Request, Response, StatusCode};
use http_body_util::{BodyExt, BodyStream, StreamBody};
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use kube::Client;
use kube::client::Body;
use parking_lot::Mutex;
use tower::BoxError;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::signal::Signal;

/// How long [`HubLink::interrupt`] lasts. A cache lists again after an outage of more than a second.
const INTERRUPTION: Duration = Duration::from_millis(1500);
const REPLACED: &str = "the hub's kubeconfig has changed, and the agent reconnects";

/// The switch between the agent and the hub. Clones share it.
#[derive(Clone)]
pub(crate) struct HubLink {
    state: Arc<Mutex<HubLinkState>>,
    interrupted: Signal,
}

struct HubLinkState {
    /// The current client, or why there is none.
    client: Result<Client, String>,
    /// Counts the clients, so that a late answer is not attributed to the next one.
    generation: u64,
    /// Whether the hub has rejected the current credentials.
    is_rejected: bool,
    /// The time in the hub's last answer, and when that arrived.
    time: Option<(Timestamp, Instant)>,
}

impl HubLink {
    pub(crate) fn new() -> Self {
        let state = HubLinkState {
            client: Err("the agent has not read the hub's kubeconfig yet".to_owned()),
            generation: 0,
            is_rejected: false,
            time: None,
        };
        Self {
            state: Arc::new(Mutex::new(state)),
            interrupted: Signal::default(),
        }
    }

    /// The client. While the link has no credentials, its requests fail as in an outage.
    pub(crate) fn client(&self) -> Client {
        let link = self.clone();
        let service = tower::service_fn(move |request| {
            let link = link.clone();
            async move {
                let (mut before, mut after) =
                    (link.interrupted.waiter(), link.interrupted.waiter());
                let is_watch = is_watch(&request);
                let response = tokio::select! {
                    biased;
                    () = before.changed() => return Err(BoxError::from(REPLACED)),
                    response = link.send(request) => response?,
                };
                Ok(response.map(|body| match is_watch {
                    true => {
                        let end = async move { after.changed().await };
                        StreamBody::new(BodyStream::new(body).take_until(end)).boxed_unsync()
                    }
                    false => body.boxed_unsync(),
                }))
            }
        });
        Client::new(service, "default")
    }

    async fn send(&self, request: Request<Body>) -> Result<Response<Body>, BoxError> {
        let (client, generation) = {
            let state = self.state.lock();
            (state.client.clone()?, state.generation)
        };
        let response = client.send(request).await?;
        let mut state = self.state.lock();
        if state.generation == generation {
            state.is_rejected = response.status() == StatusCode::UNAUTHORIZED;
            if response.status().is_success() {
                // Every API server sends its time, but a proxy may remove it.
                let time = parse_date_header(&response).unwrap_or_else(clock::now);
                state.time = Some((time, clock::monotonic()));
            }
        }
        Ok(response)
    }

    /// Replaces the client. Open watches continue, and use the new one when they reconnect.
    pub(super) fn set_client(&self, client: Result<Client, String>) {
        let mut state = self.state.lock();
        state.client = client;
        state.generation += 1;
        state.is_rejected = false;
    }

    /// Ends all requests and watches, and simulates a short outage. The next client may lead to another hub, where
    /// the versions that the caches know mean nothing.
    pub(super) async fn interrupt(&self) {
        self.set_client(Err(REPLACED.to_owned()));
        self.state.lock().time = None;
        self.interrupted.notify();
        clock::sleep(INTERRUPTION).await;
    }

    /// Whether the hub has rejected the current credentials since the last call.
    pub(super) fn take_rejection(&self) -> bool {
        std::mem::take(&mut self.state.lock().is_rejected)
    }

    /// The time by the hub's clock; none before its first answer.
    pub(super) fn hub_time(&self) -> Option<Timestamp> {
        let (time, at) = self.state.lock().time?;
        time.checked_add(clock::monotonic().saturating_duration_since(at))
            .ok()
    }
}

fn is_watch(request: &Request<Body>) -> bool {
    let query = request.uri().query().unwrap_or_default();
    query.split('&').any(|pair| pair == "watch=true")
}

fn parse_date_header(response: &Response<Body>) -> Option<Timestamp> {
    let text = response.headers().get(DATE)?.to_str().ok()?;
    DateTimeParser::new().parse_timestamp(text).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answering(status: u16) -> Client {
        let service = tower::service_fn(move |_| async move {
            let head = Response::builder()
                .status(status)
                .header(DATE, "Thu, 01 Jan 1970 00:10:00 GMT");
            head.body(Body::empty())
        });
        Client::new(service, "default")
    }

    #[tokio::test(start_paused = true)]
    async fn link_follows_its_client_and_learns_the_hubs_time() {
        let link = HubLink::new();
        let client = link.client();
        let send = || client.send(Request::new(Body::empty()));
        assert!(send().await.is_err());
        link.set_client(Ok(answering(401)));
        send().await.unwrap();
        assert_eq!(
            (link.take_rejection(), link.take_rejection()),
            (true, false)
        );
        assert_eq!(link.hub_time(), None);
        link.set_client(Ok(answering(200)));
        send().await.unwrap();
        clock::sleep(Duration::from_secs(5)).await;
        assert_eq!(link.hub_time().map(Timestamp::as_second), Some(605));
    }
}
