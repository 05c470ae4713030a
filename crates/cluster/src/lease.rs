//! Leader election with a Lease: only one process at a time can write.
//!
//! | module | purpose |
//! |---|---|
//! | [`step`] | decides what to do next; pure |
//! | [`gate`](crate::gate) | lets writes pass while this process holds the lease |
//! | [`lead`] | a process that takes part, or is the leader without an election |
//! | [`unused`] | marks an old lease that a running process does not use |
//! | this one | reads and writes the lease as decided by [`step`] |
//!
//! If the API server of a leader is down, the leader stops writing, and continues when it can renew the lease. Its
//! caches have missed nothing, because no other process was the leader. A process that has lost the lease to another
//! one ends, because a new process starts from the current state.

pub(crate) mod conflict;
pub mod lead;
pub mod step;
pub mod unused;

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::Namespace;
use kube::runtime::watcher;
use kube::{Api, Client};
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;

use self::step::{Contender, Failed, LeaseState, Step, Timing, step};
use crate::cache::{Cache, CacheOptions, Change};
use crate::clock::{self, Instant};
use crate::error::ApiError;
use crate::gate::Gate;
use crate::writer::Writer;

/// The role of a contender.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Leadership {
    /// Another process is the leader, or none is: this process has not been the leader yet, or currently can't renew
    /// the lease.
    Following {
        /// The holder of the lease, if it is known.
        holder: Option<String>,
    },
    /// This process is the leader.
    Leading {
        /// Leadership lasts at least until this time, by the local monotonic clock. A renewal extends it.
        until: Instant,
    },
    /// This process was the leader and no longer is, for this reason.
    Lost(String),
}

/// An election in which this process takes part. Dropping it does not end the participation; [`Self::release`] does.
pub struct Election {
    gate: Gate,
    leadership: watch::Receiver<Leadership>,
    stop: watch::Sender<bool>,
    task: JoinHandle<()>,
}

impl Election {
    /// Takes part after `ready` is done. Use a separate client, so that a renewal never waits behind other requests.
    #[must_use]
    pub fn start(
        client: Client,
        field_manager: &'static str,
        contender: Contender,
        ready: impl Future<Output = ()> + Send + 'static,
    ) -> Self {
        let gate = Gate::closed(contender.timing);
        let (publish, leadership) = watch::channel(Leadership::Following { holder: None });
        let (stop, stopped) = watch::channel(false);
        let limit = attempt_timeout(&contender.timing);
        let elector = Elector {
            writer: Writer::new(client, field_manager).with_timeout(limit),
            state: LeaseState::new(contender.clone()),
            contender,
            gate: gate.clone(),
            publish,
            stopped: stopped.clone(),
            limit,
        };
        let mut before = stopped;
        let task = clock::spawn("election", async move {
            let takes_part = tokio::select! {
                biased;
                () = ready => true,
                Ok(_) = before.wait_for(|stop| *stop) => false,
            };
            if takes_part {
                elector.contend().await;
            }
        });
        Self {
            gate,
            leadership,
            stop,
            task,
        }
    }

    /// The gate for the writes of this process.
    #[must_use]
    pub fn gate(&self) -> Gate {
        self.gate.clone()
    }

    /// The role of this process, and its changes.
    #[must_use]
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership.clone()
    }

    /// Ends the participation, and releases the lease if this process holds it, so that another one can take it at
    /// once. Call this after the last write. Returns whether it was done within `limit`; otherwise the lease expires.
    pub async fn release(self, limit: Duration) -> bool {
        self.gate.close();
        self.stop.send_replace(true);
        tokio::time::timeout(limit, self.task).await.is_ok()
    }
}

/// A name that no other process has, not even this one after a restart: the host's name and a random number.
#[must_use]
pub fn identity() -> String {
    let host = crate::events::hostname().unwrap_or_else(|| "windlass".to_owned());
    format!("{host}_{:016x}", clock::random())
}

/// Limit for one attempt. Of three attempts, one can hang and another can fail before the renew deadline.
fn attempt_timeout(timing: &Timing) -> Duration {
    timing.renew_deadline() / 3
}

struct Elector {
    writer: Writer,
    state: LeaseState,
    contender: Contender,
    gate: Gate,
    publish: watch::Sender<Leadership>,
    stopped: watch::Receiver<bool>,
    limit: Duration,
}

impl Elector {
    async fn contend(mut self) {
        let changed = Arc::new(Notify::new());
        let hints = self.watch_lease(&changed);
        while !*self.stopped.borrow() {
            self.publish_role();
            match step(&self.state, clock::monotonic(), clock::precise_now()) {
                Step::Wait(until) => self.wait(until, &changed).await,
                Step::Look => self.read_lease().await,
                Step::Write(lease) => self.write(&lease).await,
                Step::Resign(loss) => {
                    self.gate.close();
                    self.publish
                        .send_replace(Leadership::Lost(loss.to_string()));
                    // A lost lease can't be released.
                    hints.stop();
                    return;
                }
            }
        }
        hints.stop();
        if *self.stopped.borrow() {
            self.release_lease().await;
        }
    }

    /// A watch that reports when to read the lease before the retry period has passed, so that a released lease is
    /// taken at once. Only the speed depends on it.
    fn watch_lease(&self, changed: &Arc<Notify>) -> Cache<Lease> {
        let (changed, own) = (Arc::clone(changed), self.contender.identity.clone());
        let options = CacheOptions {
            on_change: Arc::new(move |change: &Change<Lease>| {
                let spec = change.new.as_ref().and_then(|lease| lease.spec.as_ref());
                let holder = spec.and_then(|spec| spec.holder_identity.as_ref());
                if holder != Some(&own) {
                    changed.notify_one();
                }
            }),
            ..Default::default()
        };
        let field = format!("metadata.name={}", self.contender.name);
        let api = Api::namespaced(self.writer.client().clone(), &self.contender.namespace);
        let config = watcher::Config::default().fields(&field);
        Cache::start("lease", api, config, options)
    }

    async fn wait(&mut self, until: Instant, changed: &Notify) {
        let follows = self.leadership_deadline().is_none();
        tokio::select! {
            biased;
            () = clock::sleep_until(until) => {}
            () = changed.notified(), if follows => self.state.invalidate(),
            // An error means that the election was dropped, not ended.
            Ok(_) = self.stopped.wait_for(|stop| *stop) => {}
        }
    }

    /// Until when this process can act; none if it is not the leader now.
    fn leadership_deadline(&self) -> Option<Instant> {
        self.state.acts_until(clock::monotonic())
    }

    /// The timeout of an attempt that starts now. A leader's attempt ends at its renew deadline at the latest.
    fn current_attempt_timeout(&self) -> Duration {
        match self.leadership_deadline() {
            Some(until) => self
                .limit
                .min(until.saturating_duration_since(clock::monotonic())),
            None => self.limit,
        }
    }

    async fn read_lease(&mut self) {
        let began = clock::monotonic();
        let (namespace, name) = (&self.contender.namespace, &self.contender.name);
        let answer = with_timeout(
            self.current_attempt_timeout(),
            self.writer.get::<Lease>(Some(namespace), name),
        )
        .await;
        match answer {
            Ok(lease) => {
                self.state.observe(lease, clock::monotonic());
            }
            Err(error) => self.record_failure("read", &error, began),
        }
    }

    async fn write(&mut self, lease: &Lease) {
        let sent = clock::monotonic();
        match with_timeout(self.current_attempt_timeout(), self.send(lease)).await {
            Ok(lease) => {
                self.state.wrote(lease, sent);
                self.gate.record_renewal(sent);
            }
            Err(error) => self.record_failure("written", &error, sent),
        }
    }

    async fn send(&self, lease: &Lease) -> Result<Lease, ApiError> {
        if lease.metadata.resource_version.is_some() {
            return self.writer.replace(lease).await;
        }
        match self.writer.create(lease).await {
            // The namespace does not exist.
            Err(ApiError::NotFound(_)) => {}
            other => return other,
        }
        let mut namespace = Namespace::default();
        namespace.metadata.name = Some(self.contender.namespace.clone());
        match self.writer.create(&namespace).await {
            Ok(_) | Err(ApiError::AlreadyExists(_)) => self.writer.create(lease).await,
            Err(error) => Err(error),
        }
    }

    fn record_failure(&mut self, what: &str, error: &ApiError, began: Instant) {
        let failed = match error {
            ApiError::Conflict(_) | ApiError::AlreadyExists(_) | ApiError::NotFound(_) => {
                Failed::Raced
            }
            ApiError::Rejected(_) | ApiError::Unauthorized(_) | ApiError::Transient { .. } => {
                let (namespace, name) = (&self.contender.namespace, &self.contender.name);
                tracing::warn!(%error, "lease {namespace}/{name} could not be {what}; will retry");
                self.gate.close_until_renewal();
                Failed::Outage
            }
        };
        self.state.failed(failed, began);
    }

    /// Publishes the role of this process if it has changed.
    fn publish_role(&self) {
        let now = match self.leadership_deadline() {
            Some(until) => Leadership::Leading { until },
            None => Leadership::Following {
                holder: self.state.holder().map(str::to_owned),
            },
        };
        let before = self.publish.send_replace(now.clone());
        match (&before, &now) {
            (Leadership::Leading { .. }, Leadership::Leading { .. }) => {}
            (_, Leadership::Leading { .. }) => {
                tracing::info!(
                    identity = self.contender.identity,
                    "this process is now the leader"
                );
            }
            (Leadership::Leading { .. }, Leadership::Following { .. }) => {
                let deadline = self.contender.timing.renew_deadline().as_secs_f32();
                tracing::error!(
                    "the lease could not be renewed within {deadline} s; this process writes nothing until it is"
                );
            }
            (_, Leadership::Following { holder }) if before != now => {
                tracing::info!(holder, "this process is on standby");
            }
            _ => {}
        }
    }

    /// Releases the lease. If the response to one of our renewals was lost, there is a conflict; the lease is then read
    /// once more.
    async fn release_lease(&mut self) {
        for _ in 0..2 {
            let Some(lease) = self.state.released(clock::precise_now()) else {
                return;
            };
            match with_timeout(self.current_attempt_timeout(), self.writer.replace(&lease)).await {
                Ok(_) => {
                    tracing::info!("the lease has been released");
                    return;
                }
                Err(ApiError::Conflict(_)) => self.read_lease().await,
                Err(error) => {
                    tracing::warn!(%error, "the lease was not released; it will expire");
                    return;
                }
            }
        }
    }
}

async fn with_timeout<T>(
    limit: Duration,
    attempt: impl Future<Output = Result<T, ApiError>>,
) -> Result<T, ApiError> {
    tokio::time::timeout(limit, attempt)
        .await
        .unwrap_or_else(|_| Err(ApiError::transient(format!("no answer within {limit:?}"))))
}
