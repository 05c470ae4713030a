//! Carries out the steps for one source, until it has an outcome. The long-running process and `--once` share this.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;
use tokio::time::timeout;
use windlass_api::conditions::Status;
use windlass_api::member::MemberCluster;
use windlass_api::registry::reasons;
use windlass_api::{ObjectKey, backoff};
use windlass_cluster::ApiError;
use windlass_cluster::clock::{self, Instant};
use windlass_frontend::{Failure, stdio};

use super::access::{ProcessCredentials, SourceAccess};
use super::address::{self, AddressUpdate};
use super::decide::{
    AddressComparison, JoinRecord, NextAction, SourceDecisionInput, SourceIdentity, decide,
};
use super::hub::{self, DiscoveryHub};
use super::origin::SourceReader;
use super::outcome::{SourceOutcome, SourceState};
use super::settings::{DiscoverMode, Settings};
use super::source::ClusterSource;
use crate::join::unattended::{self, ReachedCluster, UnattendedOptions};

const JOIN_TIMEOUT: Duration = Duration::from_secs(180);
const FIRST_RETRY: Duration = Duration::from_secs(1);
const LONGEST_RETRY: Duration = Duration::from_secs(300);
/// More steps than any source needs, unless somebody undoes them.
const MOST_STEPS: usize = 8;

/// What a process has found out about one version of a source.
#[derive(Default)]
pub(crate) struct SourceProgress {
    version: Option<String>,
    pub uid: Option<String>,
    /// A client with the source's credentials.
    pub connected: Option<ReachedCluster>,
    address: AddressComparison,
    /// The outcome of the last attempt, if that failed.
    pub failure: Option<SourceOutcome>,
    /// When the next attempt is due. `None` after a failure means that only a change of the source can help.
    due: Option<Instant>,
    failures: u32,
}

impl SourceProgress {
    /// The time until the next attempt, if one is planned.
    pub(crate) fn retry_delay(&self) -> Option<Duration> {
        Some(self.due?.saturating_duration_since(clock::monotonic()))
    }

    /// Forgets everything if the source has changed.
    fn reset_if_source_changed(&mut self, source: Option<&ClusterSource>) {
        let version = source.and_then(|source| source.version.clone());
        if version != self.version {
            *self = Self {
                version,
                ..Self::default()
            };
        }
    }

    fn record_failure(&mut self, outcome: SourceOutcome, may_pass: bool) {
        let delay = backoff::delay(FIRST_RETRY, self.failures, LONGEST_RETRY);
        self.due = may_pass.then(|| clock::monotonic() + clock::jitter(delay, 0.2));
        self.failures = self.failures.saturating_add(1);
        self.failure = Some(outcome);
    }

    fn identity(&self) -> SourceIdentity {
        match (&self.uid, &self.failure) {
            (Some(uid), _) => SourceIdentity::Uid(uid.clone()),
            (None, Some(failure)) => SourceIdentity::Unknown(failure.clone()),
            (None, None) => SourceIdentity::NotAsked,
        }
    }
}

/// One source, as it was when the work on it began.
#[derive(Clone, Copy)]
pub(crate) struct ObservedSource<'a> {
    pub key: &'a ObjectKey,
    pub source: Option<&'a ClusterSource>,
    pub conflicting_source: Option<&'a ObjectKey>,
}

/// What has happened to a source.
#[derive(Default)]
pub(crate) struct SourceReconcileResult {
    /// `None` if nothing is left of the source.
    pub outcome: Option<SourceOutcome>,
    /// The cluster's name in the fleet.
    pub name: Option<String>,
    /// The result of a join, if one was attempted.
    pub join: Option<SourceState>,
    pub warnings: Vec<String>,
}

pub(crate) struct Discoverer {
    pub settings: Settings,
    pub origin: SourceReader,
    pub keys: ProcessCredentials,
    pub hub: DiscoveryHub,
    pub join: UnattendedOptions,
    pub turns: JoinLocks,
}

/// Lets only one join at a time have a name or a cluster.
#[derive(Default)]
pub(crate) struct JoinLocks(Mutex<HashMap<String, Weak<tokio::sync::Mutex<()>>>>);

impl JoinLocks {
    async fn lock(&self, what: String) -> OwnedMutexGuard<()> {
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
    pub(crate) async fn reconcile_source(
        &self,
        subject: ObservedSource<'_>,
        memory: &mut SourceProgress,
        settled: &mut SourceReconcileResult,
    ) -> Result<(), ApiError> {
        let Self { settings, hub, .. } = self;
        let (mark, record_name) = (
            settings.source_ref(subject.key),
            settings.record_name(subject.key),
        );
        if let Some(why) = hub.caches.unreadable_reason(&mark) {
            return Err(ApiError::Rejected(why));
        }
        memory.reset_if_source_changed(subject.source);
        if memory.retry_delay() == Some(Duration::ZERO) && settings.mode == DiscoverMode::Watch {
            (memory.failure, memory.due, memory.address) = Default::default();
        }
        let (mut record, mut turn) = (hub.caches.record_by_name(&record_name), None);
        let writes = settings.mode != DiscoverMode::DryRun;
        for _ in 0..MOST_STEPS {
            let cluster = hub.caches.member_by_source_ref(&mark);
            let facts = self.decision_input(subject, memory, cluster.as_deref(), record.clone());
            let wanted = || subject.source?.name.clone().ok();
            settled.name = facts
                .member
                .as_ref()
                .map(|it| it.name.clone())
                .or_else(wanted);
            match decide(&facts) {
                NextAction::Identify => self.identify_cluster(subject.source, memory).await,
                NextAction::FollowAddress => {
                    settled.outcome = self.update_address(subject, record.as_mut(), memory).await;
                }
                NextAction::Join(_) if memory.failure.is_some() => {
                    settled.outcome.clone_from(&memory.failure);
                    return Ok(());
                }
                NextAction::Join(_) if memory.connected.is_none() => {
                    self.identify_cluster(subject.source, memory).await;
                }
                // Decide again afterwards: the join that had the turn may have taken the name or the cluster.
                NextAction::Join(name) if turn.is_none() => {
                    let uid = self.turns.lock(format!("uid/{:?}", memory.uid)).await;
                    turn = Some((uid, self.turns.lock(name).await));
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
                    let outcome = self
                        .run_final_action(last, subject, cluster.as_deref())
                        .await?;
                    // A new address is the greater news.
                    settled.outcome = settled.outcome.take().or(outcome);
                    return Ok(());
                }
            }
        }
        Err(ApiError::transient("the MemberCluster keeps changing"))
    }

    fn decision_input<'a>(
        &'a self,
        subject: ObservedSource<'a>,
        memory: &SourceProgress,
        cluster: Option<&MemberCluster>,
        record: Option<JoinRecord>,
    ) -> SourceDecisionInput<'a> {
        let (caches, uid) = (&self.hub.caches, memory.uid.as_deref());
        let name = subject
            .source
            .and_then(|source| source.name.as_deref().ok());
        SourceDecisionInput {
            settings: &self.settings,
            hub_uid: &self.hub.uid,
            key: subject.key,
            source: subject.source,
            conflicting_source: subject.conflicting_source,
            identity: memory.identity(),
            address: memory.address.clone(),
            member: cluster.map(hub::summarize_member),
            record,
            namesake: name.and_then(|name| caches.member_by_name(name)),
            twin: uid.and_then(|uid| caches.member_by_uid(uid)),
            twin_record: uid.and_then(|uid| caches.record_by_uid(uid)),
        }
    }

    /// Carries out a step after which there is nothing to decide.
    async fn run_final_action(
        &self,
        step: NextAction,
        subject: ObservedSource<'_>,
        cluster: Option<&MemberCluster>,
    ) -> Result<Option<SourceOutcome>, ApiError> {
        let Self { settings, hub, .. } = self;
        let watches = settings.mode == DiscoverMode::Watch;
        Ok(match (step, cluster, subject.source) {
            (NextAction::Leave, Some(cluster), _) => {
                hub.start_leave(cluster).await?;
                let message = "the Cluster is being deleted, so it leaves the fleet; nothing is deleted there";
                Some(SourceState::Skipped.to_outcome(reasons::CLUSTER_LEAVING, message))
            }
            (NextAction::Keep(outcome), Some(cluster), Some(source)) => {
                let differs = hub::copy_labels(settings, source, &mut cluster.clone());
                if differs && settings.mode != DiscoverMode::DryRun {
                    hub.sync_labels(settings, source, cluster).await?;
                }
                let is_problem = outcome.state.is_problem();
                if watches {
                    let status = if is_problem {
                        Status::False
                    } else {
                        Status::True
                    };
                    hub.set_condition(cluster, status, &outcome).await?;
                }
                Some(match differs && !is_problem {
                    true => SourceState::Joined.to_outcome(
                        reasons::LABELS_COPIED,
                        copied_labels_message(settings, source),
                    ),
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
    pub(crate) async fn identify_cluster(
        &self,
        source: Option<&ClusterSource>,
        memory: &mut SourceProgress,
    ) {
        memory.reset_if_source_changed(source);
        let Some(source) = source else { return };
        match async { self.resolve_access(source).await?.connect().await }.await {
            Ok(reached) => {
                memory.uid = Some(reached.connected.uid.clone());
                memory.connected = Some(reached);
            }
            Err(outcome) => {
                let may_pass = outcome.state == SourceState::Failed;
                memory.record_failure(outcome, may_pass);
            }
        }
    }

    async fn resolve_access(&self, source: &ClusterSource) -> Result<SourceAccess, SourceOutcome> {
        let offer = self
            .origin
            .read_offered_access(&self.settings, source)
            .await?;
        self.keys.choose_access(&self.settings, source, offer)
    }

    /// Returns an outcome if the hub has got a new address.
    async fn update_address(
        &self,
        subject: ObservedSource<'_>,
        record: Option<&mut JoinRecord>,
        memory: &mut SourceProgress,
    ) -> Option<SourceOutcome> {
        let Self { settings, hub, .. } = self;
        let (source, record) = subject.source.zip(record)?;
        let followed = async {
            let (name, uid) = (
                &record.cluster.clone(),
                &record.uid.clone().unwrap_or_default(),
            );
            let (route, providers) = (self.resolve_access(source).await?, &self.keys.providers);
            let change = AddressUpdate {
                hub: &hub.writer,
                name,
                uid,
                route,
                providers,
            };
            let Some(outdated) = change.find_outdated().await? else {
                return Ok(None);
            };
            // The version in the record no longer proves the address, also if the source returns to that version.
            if record.version.take().is_some() && settings.mode != DiscoverMode::DryRun {
                let written = hub.write_record(settings, subject.key, record).await;
                written.map_err(|why| {
                    address::failed_outcome(format!("updating the hub failed: {why}"))
                })?;
            }
            change
                .verify_and_store(outdated, settings.mode)
                .await
                .map(Some)
        };
        match Box::pin(followed).await {
            Ok(outcome) => {
                memory.address = AddressComparison::Current;
                outcome
            }
            Err(outcome) => {
                memory.address = AddressComparison::Outdated(outcome.clone());
                // A user may settle it with `join`, which changes nothing that this process watches.
                memory.record_failure(outcome, true);
                None
            }
        }
    }

    async fn join(
        &self,
        subject: ObservedSource<'_>,
        name: &str,
        is_new: bool,
        memory: &mut SourceProgress,
        settled: &mut SourceReconcileResult,
    ) -> Result<(), ApiError> {
        let Self { settings, hub, .. } = self;
        let (Some(source), Some(reached)) = (subject.source, memory.connected.take()) else {
            return Ok(());
        };
        let attempt = timeout(JOIN_TIMEOUT, self.try_join(source, name, is_new, &reached));
        let (result, warnings) = stdio::capture_lines(Box::pin(attempt)).await;
        let text = |line: &String| reword_join_advice(line.trim_start_matches("warning: "), name);
        settled.warnings = warnings.iter().map(text).collect();
        let late = |_| format!("it took longer than {} s", JOIN_TIMEOUT.as_secs()).into();
        let outcome = result
            .map_err(late)
            .flatten()
            .unwrap_or_else(|why: Failure| {
                let why = reword_join_advice(&why.to_string(), name);
                SourceState::Failed.to_outcome(
                    reasons::JOIN_FAILED,
                    format!("joining as {name} failed: {why}"),
                )
            });
        settled.join = Some(outcome.state).filter(|state| *state != SourceState::Refused);
        settled.outcome = Some(outcome.clone());
        if outcome.state.is_problem() {
            memory.record_failure(outcome, true);
            return Ok(());
        }
        if settings.mode == DiscoverMode::DryRun {
            return Ok(());
        }
        (memory.failures, memory.address) = (0, AddressComparison::Current);
        // The record must not be in the cache before the MemberCluster is, or the cluster would count as removed.
        hub.refresh_cached_member(name).await?;
        let record = JoinRecord {
            name: settings.record_name(&source.key),
            cluster: name.to_owned(),
            uid: Some(reached.connected.uid),
            version: source.version.clone(),
        };
        hub.write_record(settings, &source.key, &record).await
    }

    async fn try_join(
        &self,
        source: &ClusterSource,
        name: &str,
        is_new: bool,
        reached: &ReachedCluster,
    ) -> Result<SourceOutcome, Failure> {
        let Self { settings, hub, .. } = self;
        if is_new
            && let Some(other) =
                unattended::describe_other_hub(&reached.connected, &hub.uid).await?
        {
            return Ok(SourceState::Refused.to_outcome(
                reasons::MANAGED_BY_ANOTHER_HUB,
                format!(
                    "the cluster belongs to {other}; remove it there, or take it over with: windlass join {name} \
                     --take-over --member-context CONTEXT"
                ),
            ));
        }
        if settings.mode != DiscoverMode::DryRun {
            let copied = hub::metadata_to_copy(settings, source);
            let mark = settings.source_ref(&source.key);
            let joined = self.join.join(&hub.writer, name, reached, copied, mark);
            joined.await?;
        }
        let server = &reached.connected.endpoint.server;
        let message = match settings.has_agents {
            true => format!("{server} is the member {name}, with an agent"),
            false => format!("{server} is the member {name}"),
        };
        Ok(SourceState::Joined.to_outcome(reasons::CLUSTER_JOINED, message))
    }
}

/// Advice of `join` may name flags that only that command has.
fn reword_join_advice(text: &str, name: &str) -> String {
    let by_hand = format!("join {name} by hand with");
    text.replace("run this command again with", &by_hand)
}

fn copied_labels_message(settings: &Settings, source: &ClusterSource) -> String {
    let label = |key: &String| match source.labels.get(key) {
        Some(value) => format!("{key}={value}"),
        None => format!("no {key}"),
    };
    let labels: Vec<String> = settings.labels.iter().map(label).collect();
    format!("the member gets these labels: {}", labels.join(", "))
}
