//! Caches the token of one command line. Only a request starts a program, and at most one runs for a token.
//!
//! | state | the request | the program |
//! |---|---|---|
//! | the token is fresh | uses it | |
//! | it expires soon, or a server has rejected it | uses it | runs in the background |
//! | there is none, and no run has failed | waits | runs |
//! | there is none, and the last run has failed | fails | runs in the background, with backoff |

use std::sync::Arc;
use std::time::Duration;

use http::HeaderValue;
use parking_lot::Mutex;
use windlass_api::backoff;

use super::invocation::Invocation;
use super::program::{IssuedCredential, Runner};
use crate::clock::{self, Instant};
use crate::signal::Signal;

/// How long a token without an expiry is used.
const UNKNOWN_LIFE: Duration = Duration::from_hours(1);
/// No token is used for longer, whatever its program says.
const LONGEST_LIFE: Duration = Duration::from_hours(24);
/// A token that seems to have expired is used for this long, because a clock may be wrong.
const SHORTEST_LIFE: Duration = Duration::from_secs(5);
/// A token is replaced in the last tenth of its life, but no earlier than this.
const LONGEST_MARGIN: Duration = Duration::from_secs(300);
const FIRST_RETRY: Duration = Duration::from_secs(1);
const LONGEST_RETRY: Duration = Duration::from_secs(120);

/// The current token of a provider for a server. Clones share it.
#[derive(Clone)]
pub struct TokenSource(Arc<TokenSourceInner>);

struct TokenSourceInner {
    invocation: Invocation,
    runner: Arc<Runner>,
    state: Mutex<TokenRefreshState>,
    finished: Signal,
}

#[derive(Default)]
struct TokenRefreshState {
    token: Option<CachedProviderToken>,
    /// Why the last run has failed.
    failure: Option<String>,
    /// The earliest start of the next run.
    due: Option<Instant>,
    is_running: bool,
    /// The number of consecutive runs that have failed, or whose token was rejected.
    setbacks: u32,
}

struct CachedProviderToken {
    header: HeaderValue,
    received: Instant,
    expires: Instant,
    is_rejected: bool,
}

impl TokenSource {
    pub(super) fn new(invocation: Invocation, runner: Arc<Runner>) -> Self {
        Self(Arc::new(TokenSourceInner {
            invocation,
            runner,
            state: Mutex::default(),
            finished: Signal::default(),
        }))
    }

    /// The name of the provider.
    #[must_use]
    pub fn provider(&self) -> &str {
        &self.0.invocation.provider
    }

    /// The value of the header `Authorization`, or why the provider has failed.
    pub async fn header(&self) -> Result<HeaderValue, String> {
        let mut waiter = self.0.finished.waiter();
        loop {
            if let Some(answer) = self.try_header() {
                return answer;
            }
            waiter.changed().await;
        }
    }

    /// Starts the program if that is due. Returns `None` if the caller must wait for it.
    fn try_header(&self) -> Option<Result<HeaderValue, String>> {
        let (now, mut state) = (clock::monotonic(), self.0.state.lock());
        if !state.is_running && state.due.is_none_or(|due| due <= now) {
            state.is_running = true;
            // The run outlasts a request that gives up, so that the next one finds the token.
            clock::spawn("credential provider", self.clone().run_provider());
        }
        let token = state.token.as_ref().filter(|token| now < token.expires);
        let header = token.map(|token| Ok(token.header.clone()));
        header.or_else(|| state.failure.clone().map(Err))
    }

    async fn run_provider(self) {
        let result = self.0.runner.run(&self.0.invocation).await;
        self.0.state.lock().record_run_result(result);
        self.0.finished.notify();
    }

    /// Reports that a server has answered 401. Others may share the token and accept it, so it stays until the next
    /// one is there.
    pub fn record_rejection(&self, header: &HeaderValue) {
        let mut state = self.0.state.lock();
        let token = state.token.as_mut();
        let Some(token) = token.filter(|token| token.header == *header && !token.is_rejected)
        else {
            return;
        };
        token.is_rejected = true;
        let retry = token.received + state.next_delay();
        state.due = state.due.map(|due| due.min(retry));
    }

    /// Ends the pause after a failure or a rejection, because a user may have repaired something. The next request
    /// waits for a new run.
    pub fn reset_backoff(&self) {
        let mut state = self.0.state.lock();
        let is_rejected = state.token.take_if(|token| token.is_rejected).is_some();
        if state.failure.take().is_some() || is_rejected {
            (state.due, state.setbacks) = (None, 0);
        }
    }

    /// Whether nobody has these tokens, and they have nothing worth keeping.
    pub(super) fn is_unused(&self) -> bool {
        let due = self.0.state.lock().due;
        Arc::strong_count(&self.0) == 1 && due.is_none_or(|due| due <= clock::monotonic())
    }
}

impl TokenRefreshState {
    fn record_run_result(&mut self, result: Result<IssuedCredential, String>) {
        let now = clock::monotonic();
        self.is_running = false;
        let issued = match result {
            Ok(issued) => issued,
            Err(why) => {
                if self.failure.as_ref() != Some(&why) {
                    tracing::warn!("{why}");
                }
                self.due = Some(now + self.next_delay());
                self.failure = Some(why);
                return;
            }
        };
        if !self.token.as_ref().is_some_and(|token| token.is_rejected) {
            self.setbacks = 0;
        }
        let left = |expires| Duration::try_from(clock::precise_now().duration_until(expires));
        let life = issued
            .expires
            .map_or(UNKNOWN_LIFE, |it| left(it).unwrap_or_default());
        let life = life.clamp(SHORTEST_LIFE, LONGEST_LIFE);
        // The jitter spreads the runs of a fleet whose tokens were all issued at the start.
        let margin = clock::jitter((life / 10).min(LONGEST_MARGIN), 0.3);
        (self.due, self.failure) = (Some(now + life.saturating_sub(margin)), None);
        self.token = Some(CachedProviderToken {
            header: issued.header,
            received: now,
            expires: now + life,
            is_rejected: false,
        });
    }

    fn next_delay(&mut self) -> Duration {
        let delay = backoff::delay(FIRST_RETRY, self.setbacks, LONGEST_RETRY);
        self.setbacks = self.setbacks.saturating_add(1);
        clock::jitter(delay, 0.2)
    }
}
