//! Carries out the steps for one source, until it has an outcome. The long-running process and `--once` share this.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use kube::config::Kubeconfig;
use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;
use tokio::time::timeout;
use windlass_api::conditions::Status;
use windlass_api::member::MemberCluster;
use windlass_api::{ObjectKey, backoff};
use windlass_client::Failure;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::{ApiError, kubeconfig};

use super::decide::{Identity, JoinProof, NextAction, SourceFacts, decide};
use super::hub::{self, Hub};
use super::origin::Origin;
use super::outcome::{SourceOutcome, SourceState};
use super::settings::{DISCOVERED_FROM, Mode, Settings};
use super::source::Source;
use crate::fleet::join::identity::Connected;
use crate::fleet::join::unattended::{self, Annotation, Flags};
use crate::terminal::stdio;

/// The reasons of outcomes that have changed something, or would.
pub const JOINED: &str = "ClusterJoined";
pub const LABELS_COPIED: &str = "LabelsCopied";

/// How long a cluster may take to tell its identity.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a credential plugin may take. It may ask the user to log in.
const PLUGIN_TIMEOUT: Duration = Duration::from_secs(120);
const JOIN_TIMEOUT: Duration = Duration::from_secs(180);
const FIRST_RETRY: Duration = Duration::from_secs(1);
const LONGEST_RETRY: Duration = Duration::from_secs(300);
/// More steps than any source needs, unless somebody undoes them.
const MOST_STEPS: usize = 8;

/// What a process has found out about one version of a source.
#[derive(Default)]
pub struct Memory {
    version: Option<String>,
    pub uid: Option<String>,
    /// A client with the source's credentials.
    pub connected: Option<Connected>,
    /// The outcome of the last attempt, if that failed.
    pub failure: Option<SourceOutcome>,
    /// When the next attempt is due. `None` after a failure means that only a change of the source can help.
    due: Option<Instant>,
    failures: u32,
}

impl Memory {
    /// The time until the next attempt, if one is planned.
    pub fn delay(&self) -> Option<Duration> {
        Some(self.due?.saturating_duration_since(clock::monotonic()))
    }

    /// Forgets everything if the source has changed.
    fn follow(&mut self, source: Option<&Source>) {
        let version = source.and_then(|source| source.version.clone());
        if version != self.version {
            *self = Self {
                version,
                ..Self::default()
            };
        }
    }

    fn fail(&mut self, outcome: SourceOutcome, may_pass: bool) {
        let delay = backoff::delay(FIRST_RETRY, self.failures, LONGEST_RETRY);
        self.due = may_pass.then(|| clock::monotonic() + clock::jitter(delay, 0.2));
        self.failures = self.failures.saturating_add(1);
        self.failure = Some(outcome);
    }

    fn identity(&self) -> Identity {
        match (&self.uid, &self.failure) {
            (Some(uid), _) => Identity::Uid(uid.clone()),
            (None, Some(failure)) => Identity::Unknown(failure.clone()),
            (None, None) => Identity::NotAsked,
        }
    }
}

/// One source, as it was when the work on it began.
#[derive(Clone, Copy)]
pub struct Subject<'a> {
    pub key: &'a ObjectKey,
    pub source: Option<&'a Source>,
    pub rival: Option<&'a ObjectKey>,
}

/// What has happened to a source.
#[derive(Default)]
pub struct Settled {
    /// `None` if nothing is left of the source.
    pub outcome: Option<SourceOutcome>,
    /// The cluster's name in the fleet.
    pub name: Option<String>,
    /// The result of a join, if one was attempted.
    pub join: Option<SourceState>,
    pub warnings: Vec<String>,
}

pub struct Discoverer {
    pub settings: Settings,
    pub origin: Origin,
    pub hub: Hub,
    pub flags: Flags,
    pub turns: Turns,
}

/// Lets only one join at a time have a name or a cluster.
#[derive(Default)]
pub struct Turns(Mutex<HashMap<String, Weak<tokio::sync::Mutex<()>>>>);

impl Turns {
    async fn take(&self, what: String) -> OwnedMutexGuard<()> {
        let lock = {
            let mut locks = self.0.lock();
            locks.retain(|_, lock| lock.strong_count() > 0);
            let lock = locks.get(&what).and_then(Weak::upgrade).unwrap_or_default();
            locks.insert(what, Arc::downgrade(&lock));
            lock
        };
        lock.lock_owned().await
    }
}

impl Discoverer {
    /// Returns an error if a write to the hub fails. `settled` then has what happened before that.
    pub async fn settle(
        &self,
        subject: Subject<'_>,
        memory: &mut Memory,
        settled: &mut Settled,
    ) -> Result<(), ApiError> {
        let Self { settings, hub, .. } = self;
        let (mark, record_name) = (
            settings.mark(subject.key),
            settings.record_name(subject.key),
        );
        if let Some(why) = hub.caches.unreadable(&mark) {
            return Err(ApiError::Rejected(why));
        }
        memory.follow(subject.source);
        if memory.delay() == Some(Duration::ZERO) && settings.mode == Mode::Watch {
            (memory.failure, memory.due) = (None, None);
        }
        let (mut record, mut turn) = (hub.caches.record(&record_name), None);
        let writes = settings.mode != Mode::DryRun;
        for _ in 0..MOST_STEPS {
            let cluster = hub.caches.marked(&mark);
            let facts = self.facts(subject, memory, cluster.as_deref(), record.clone());
            let wanted = || subject.source?.name.clone().ok();
            settled.name = facts
                .member
                .as_ref()
                .map(|it| it.name.clone())
                .or_else(wanted);
            match decide(&facts) {
                NextAction::Identify => self.identify(subject.key, subject.source, memory).await,
                NextAction::Join(_) if memory.failure.is_some() => {
                    settled.outcome.clone_from(&memory.failure);
                    return Ok(());
                }
                NextAction::Join(_) if memory.connected.is_none() => {
                    self.identify(subject.key, subject.source, memory).await;
                }
                // Decide again afterwards: the join that had the turn may have taken the name or the cluster.
                NextAction::Join(name) if turn.is_none() => {
                    let uid = self.turns.take(format!("uid/{:?}", memory.uid)).await;
                    turn = Some((uid, self.turns.take(name).await));
                }
                NextAction::Join(name) => {
                    let is_new = cluster.is_none();
                    return self.join(subject, &name, is_new, memory, settled).await;
                }
                NextAction::Record(new) => {
                    if writes {
                        hub.write_record(settings, subject.key, &new).await?;
                    }
                    record = Some(new);
                }
                NextAction::Forget => {
                    if writes {
                        hub.delete_record(&record_name).await?;
                    }
                    record = None;
                }
                last => {
                    settled.outcome = self.finish(last, subject, cluster.as_deref()).await?;
                    return Ok(());
                }
            }
        }
        Err(ApiError::transient("the MemberCluster keeps changing"))
    }

    fn facts<'a>(
        &'a self,
        subject: Subject<'a>,
        memory: &Memory,
        cluster: Option<&MemberCluster>,
        record: Option<JoinProof>,
    ) -> SourceFacts<'a> {
        let (caches, uid) = (&self.hub.caches, memory.uid.as_deref());
        let name = subject
            .source
            .and_then(|source| source.name.as_deref().ok());
        SourceFacts {
            settings: &self.settings,
            hub_uid: &self.hub.uid,
            key: subject.key,
            source: subject.source,
            rival: subject.rival,
            identity: memory.identity(),
            member: cluster.map(hub::member),
            record,
            namesake: name.and_then(|name| caches.named(name)),
            twin: uid.and_then(|uid| caches.with_uid(uid)),
            twin_record: uid.and_then(|uid| caches.record_with_uid(uid)),
        }
    }

    /// Carries out a step after which there is nothing to decide.
    async fn finish(
        &self,
        step: NextAction,
        subject: Subject<'_>,
        cluster: Option<&MemberCluster>,
    ) -> Result<Option<SourceOutcome>, ApiError> {
        let Self { settings, hub, .. } = self;
        let watches = settings.mode == Mode::Watch;
        Ok(match (step, cluster, subject.source) {
            (NextAction::Leave, Some(cluster), _) => {
                hub.leave(cluster).await?;
                let message = "the Cluster is being deleted, so it leaves the fleet; nothing is deleted there";
                Some(SourceState::Skipped.because("ClusterLeaving", message))
            }
            (NextAction::Keep(outcome), Some(cluster), Some(source)) => {
                let differs = hub::copy_labels(settings, source, &mut cluster.clone());
                if differs && settings.mode != Mode::DryRun {
                    hub.sync_labels(settings, source, cluster).await?;
                }
                if watches {
                    hub.set_condition(cluster, Status::True, &outcome).await?;
                }
                Some(match differs {
                    true => SourceState::Joined.because(LABELS_COPIED, labels_of(settings, source)),
                    false => outcome,
                })
            }
            (NextAction::Hold(outcome), Some(cluster), _) if watches => {
                hub.set_condition(cluster, Status::False, &outcome).await?;
                Some(outcome)
            }
            (NextAction::Hold(outcome) | NextAction::Report(outcome), ..) => Some(outcome),
            _ => None,
        })
    }

    /// Connects with a source's credentials, and notes which cluster answers.
    pub async fn identify(&self, key: &ObjectKey, source: Option<&Source>, memory: &mut Memory) {
        memory.follow(source);
        let connected = match self.origin.credentials(&self.settings, key).await {
            Ok(config) => connect(config).await,
            Err(outcome) => Err(outcome),
        };
        match connected {
            Ok(connected) => {
                memory.uid = Some(connected.uid.clone());
                memory.connected = Some(connected);
            }
            Err(outcome) => {
                let may_pass = outcome.state == SourceState::Failed;
                memory.fail(outcome, may_pass);
            }
        }
    }

    async fn join(
        &self,
        subject: Subject<'_>,
        name: &str,
        is_new: bool,
        memory: &mut Memory,
        settled: &mut Settled,
    ) -> Result<(), ApiError> {
        let Self { settings, hub, .. } = self;
        let (Some(source), Some(connected)) = (subject.source, memory.connected.take()) else {
            return Ok(());
        };
        let attempt = timeout(
            JOIN_TIMEOUT,
            self.try_join(source, name, is_new, &connected),
        );
        let (result, warnings) = stdio::collect(Box::pin(attempt)).await;
        let text = |line: &String| reworded(line.trim_start_matches("warning: "), name);
        settled.warnings = warnings.iter().map(text).collect();
        let late = |_| format!("it took longer than {} s", JOIN_TIMEOUT.as_secs()).into();
        let outcome = result
            .map_err(late)
            .flatten()
            .unwrap_or_else(|why: Failure| {
                let why = reworded(&why.to_string(), name);
                SourceState::Failed
                    .because("JoinFailed", format!("joining as {name} failed: {why}"))
            });
        settled.join = Some(outcome.state).filter(|state| *state != SourceState::Refused);
        settled.outcome = Some(outcome.clone());
        if outcome.state.is_problem() {
            memory.fail(outcome, true);
            return Ok(());
        }
        if settings.mode == Mode::DryRun {
            return Ok(());
        }
        memory.failures = 0;
        // The record must not be in the cache before the MemberCluster is, or the cluster would count as removed.
        hub.refresh(name).await?;
        let record = JoinProof {
            name: settings.record_name(&source.key),
            cluster: name.to_owned(),
            uid: Some(connected.uid),
            version: source.version.clone(),
        };
        hub.write_record(settings, &source.key, &record).await
    }

    async fn try_join(
        &self,
        source: &Source,
        name: &str,
        is_new: bool,
        connected: &Connected,
    ) -> Result<SourceOutcome, Failure> {
        let Self { settings, hub, .. } = self;
        if is_new && let Some(other) = unattended::other_hub(connected, &hub.uid).await? {
            return Ok(SourceState::Refused.because(
                "ManagedByAnotherHub",
                format!(
                    "the cluster belongs to {other}; remove it there, or take it over with: windlass join {name} \
                     --take-over --member-context CONTEXT"
                ),
            ));
        }
        if settings.mode != Mode::DryRun {
            let copied = hub::copied(settings, source);
            let mark = Annotation {
                key: DISCOVERED_FROM,
                value: settings.mark(&source.key),
            };
            let joined = self.flags.join(&hub.writer, name, connected, copied, mark);
            joined.await?;
        }
        let server = &connected.endpoint.server;
        let message = match settings.has_agents {
            true => format!("{server} is the member {name}, with an agent"),
            false => format!("{server} is the member {name}"),
        };
        Ok(SourceState::Joined.because(JOINED, message))
    }
}

async fn connect(config: Kubeconfig) -> Result<Connected, SourceOutcome> {
    let server = kubeconfig::server(&config).unwrap_or_default();
    // A URL may have a password.
    if server.split('/').nth(2).unwrap_or(&server).contains('@') {
        let message = "the URL of the server has a user; remove it";
        return Err(SourceState::Refused.because("InvalidSource", message));
    }
    let attempt = async {
        // A credential plugin blocks its thread, and the other sources must not wait for it.
        let (runtime, copy) = (tokio::runtime::Handle::current(), config.clone());
        let connect = move || runtime.block_on(windlass_client::connect(copy));
        let client = timeout(PLUGIN_TIMEOUT, clock::spawn_blocking("connect", connect)).await;
        let client = client.map_err(|_| "the credential plugin does not finish")???;
        let answer = timeout(ANSWER_TIMEOUT, Connected::identify(client, &config)).await;
        answer.map_err(|_| format!("no answer within {} s", ANSWER_TIMEOUT.as_secs()))?
    };
    attempt.await.map_err(|why: Failure| {
        SourceState::Failed.because("ConnectionFailed", format!("connecting to {server}: {why}"))
    })
}

/// Advice of `join` may name flags that only that command has.
fn reworded(text: &str, name: &str) -> String {
    let by_hand = format!("join {name} by hand with");
    let text = text.replace("run this command again with --hub-", "add --hub-");
    text.replace("run this command again with", &by_hand)
}

fn labels_of(settings: &Settings, source: &Source) -> String {
    let label = |key: &String| match source.labels.get(key) {
        Some(value) => format!("{key}={value}"),
        None => format!("no {key}"),
    };
    let labels: Vec<String> = settings.labels.iter().map(label).collect();
    format!("the member gets these labels: {}", labels.join(", "))
}
