//! Member clusters in pull mode: creates what an agent needs on the hub, and reads its reports.
//!
//! A join costs five writes of objects and one of the status. ReadyToJoin is written separately only if the agent is
//! slow to join.

pub mod account;
pub(crate) mod leave;
mod namespace;
pub(crate) mod objects;
pub(crate) mod status;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::api::rbac::v1::{Role, RoleBinding};
use kube::core::PartialObjectMetaExt;
use kube::{Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use windlass_api::ObjectKey;
use windlass_api::member::MemberCluster;
use windlass_api::pull::{InternalMemberCluster, MembershipState};
use windlass_api::registry::keys;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::worker::Next;
use windlass_cluster::{ApiError, Cache};

use self::status::Facts;
use super::{DeliveryKind, Members};
use crate::heartbeat::KnownSince;
use crate::observe::{Skipped, skipped};
use crate::pull::left::LeftoverRecord;

/// How long an agent may take before the status reports that its cluster is only ready to join.
const ARRIVAL: Duration = Duration::from_secs(2);
/// How long an agent may take to join while the agents of other clusters are joining. Replaces [`ARRIVAL`].
const LATE_ARRIVAL: Duration = Duration::from_secs(60);
/// Number of missed heartbeats after which an agent counts as silent.
const MISSED: u32 = 3;

/// The in-memory state of a cluster with an agent.
#[derive(Clone, Copy, Debug)]
pub(super) struct TrackedAgent {
    /// Since when the hub waits for the agent.
    known_since: KnownSince,
    /// Whether the agent has been silent for too long.
    silent: bool,
    /// The cluster's delivery at the last check.
    kind: DeliveryKind,
    /// Whether the agent had another protocol then.
    is_paused: bool,
    /// When the agent last made progress in leaving, and how many Works it had then.
    leave_progress: Option<(Instant, usize)>,
}

impl Members {
    /// One reconcile of a cluster in pull mode.
    pub(super) async fn reconcile_pull(
        &self,
        cluster: Arc<MemberCluster>,
    ) -> Result<Next, ApiError> {
        let name = cluster.name_any();
        if self.changes_to(&cluster).is_none() && self.disconnect(&name).is_some() {
            self.remove_metrics(&name);
        }
        if !self.writer.gate().is_open() {
            let (_, check) = self.check_heartbeats(&name, &cluster);
            return Ok(Next::After(check));
        }
        if cluster.metadata.deletion_timestamp.is_some() {
            return self.reconcile_pull_leave(&cluster).await;
        }
        let turn = self.preparing.acquire().await;
        let cluster = self.ensure_finalizer_and_labels(cluster).await?;
        let cluster = self.record_uid(cluster).await?;
        // Neither an edited annotation nor an agent on the wrong cluster is a replacement on its own.
        let recorded = cluster.annotations().get(keys::CLUSTER_UID);
        let uid = self.reported_uid(&name).filter(|it| Some(it) == recorded);
        let cluster = &*self.track_identity(cluster, uid).await?;
        let prepared = self.ensure_agent_objects(cluster).await;
        drop(turn);
        let not_ready = match prepared {
            Ok(waits) => waits,
            Err(ApiError::Rejected(why)) => Some(format!(
                "The hub can't prepare the namespace and rights of the cluster's agent: {why}"
            )),
            Err(error) => return Err(error),
        };
        let (silent, check) = self.check_heartbeats(&name, cluster);
        let internal = self.world.pull.agent(&name);
        let report = internal.as_deref().and_then(|agent| agent.status.as_ref());
        let report = report.filter(|_| !self.awaits_new_agent(&name));
        self.token_series
            .set(&name, report.and_then(status::token_lifetime));
        let agent = self.agent_state(&name);
        let now = clock::monotonic();
        let waited = now.saturating_duration_since(agent.known_since.moment.instant);
        if cluster.status.is_none() && not_ready.is_none() {
            if report.is_some() {
                *self.last_arrival.lock() = Some(now);
            } else if let Some(wait) = self.remaining_join_time(waited, now) {
                return Ok(Next::After(wait));
            }
        }
        let retry = not_ready.is_some();
        let heartbeat_every = self.heartbeat_write_interval(cluster);
        let facts = Facts {
            report,
            wanted_generation: internal
                .as_deref()
                .and_then(|agent| agent.metadata.generation),
            not_ready,
            last_heartbeat: self
                .world
                .pull
                .last_heartbeat(&name)
                .at()
                .map(|last_heartbeat| last_heartbeat.time),
            silent,
            heartbeat_every,
            is_settled: agent.known_since.is_settled(now, heartbeat_every),
            recorded_left_data: LeftoverRecord::read_for_cluster(&self.world.pull, &name)
                .left_data(),
        };
        let recheck = self.write_pull_status(cluster, &facts).await?;
        Ok(if retry {
            Next::Backoff(None)
        } else {
            Next::After(check).sooner(recheck)
        })
    }

    /// Writes the status if it has changed. Returns when it changes without a new report.
    async fn write_pull_status(
        &self,
        cluster: &MemberCluster,
        facts: &Facts<'_>,
    ) -> Result<Option<Duration>, ApiError> {
        let mut recheck = None;
        let status = status::desired(cluster, facts, clock::now())
            .or_else(|| cluster.status.clone())
            .and_then(|mut status| {
                if facts.report.is_none()
                    && let Some(agent) = self.world.pull.agent(&cluster.name_any())
                    && let Some(ignored) = &agent.status
                {
                    status::copy_refusal(&mut status, cluster, ignored, clock::now());
                }
                self.set_serving_condition(cluster, &mut status);
                recheck = self.expect_agent_namespaces(cluster, &mut status);
                super::status::status_if_changed(cluster, status)
            });
        match self.status_with_own_cluster(cluster, status) {
            Some(status) => {
                self.put_status(cluster, status).await?;
            }
            None => skipped(Skipped::Cluster),
        }
        Ok(recheck)
    }

    /// How much longer an agent may take to join. While the agents of other clusters keep joining, it is probably about
    /// to join, too.
    fn remaining_join_time(&self, waited: Duration, now: Instant) -> Option<Duration> {
        let last = self.last_arrival.lock().filter(|_| waited < LATE_ARRIVAL);
        let quiet = last.map_or(waited, |last| {
            waited.min(now.saturating_duration_since(last))
        });
        ARRIVAL.checked_sub(quiet).filter(|left| !left.is_zero())
    }

    pub(crate) fn set_may_read_secrets(&self, may: bool) {
        self.lacks_secret_rights.store(!may, Ordering::Relaxed);
    }

    /// Creates everything that the agent needs. Returns `None` if all of it exists, or else what the hub is waiting
    /// for.
    pub(super) async fn ensure_agent_objects(
        &self,
        cluster: &MemberCluster,
    ) -> Result<Option<String>, ApiError> {
        let name = cluster.name_any();
        let pull = &self.world.pull;
        if let Some(waits) = self.unblock_namespace_deletion(cluster).await? {
            return Ok(Some(waits));
        }
        self.ensure_namespace(cluster).await?;
        let mut role = objects::role(cluster);
        if !self.lacks_secret_rights.load(Ordering::Relaxed) {
            role.rules
                .get_or_insert_default()
                .push(objects::read_secrets());
        }
        self.ensure_object(&pull.roles, role, |live, wanted: &Role| {
            std::mem::replace(&mut live.rules, wanted.rules.clone()) != wanted.rules
        })
        .await?;
        self.ensure_role_binding(objects::role_binding(cluster))
            .await?;
        if pull.has_guard_rails() {
            self.ensure_role_binding(objects::bypass(cluster)).await?;
        }
        let known = pull.agent(&name).is_some();
        let mut wanted = objects::internal(cluster, MembershipState::Join);
        self.set_cluster_uids(cluster, &mut wanted);
        // KubeFleet's agent ignores the UIDs, so they alone are not worth a write.
        let needs_uids = self.delivery_kind(cluster) == DeliveryKind::WindlassAgent
            || cluster.annotations().contains_key(keys::CLUSTER_UID);
        // A new agent must find the request before its first report, which shows what kind it is.
        let ask = |it: &mut InternalMemberCluster| {
            let (key, value) = (keys::REPORT_NAMESPACES.to_owned(), "true".to_owned());
            self.wants_namespaces(cluster) && it.annotations_mut().insert(key, value).is_none()
        };
        ask(&mut wanted);
        let is_ours = self.delivery_kind(cluster) == DeliveryKind::WindlassAgent;
        self.ensure_object(
            &pull.internal,
            wanted,
            |live, wanted: &InternalMemberCluster| {
                let has_new_uids = self.set_cluster_uids(cluster, live) && needs_uids;
                let has_new_request = is_ours && ask(live);
                std::mem::replace(&mut live.spec, wanted.spec.clone()) != wanted.spec
                    || has_new_uids
                    || has_new_request
            },
        )
        .await?;
        if !known {
            // From now on, Works can be written.
            self.wake_dependents(&name);
        }
        Ok(None)
    }

    /// Records the UID that the Windlass agent reports, if no command has seen the cluster. An agent on a second
    /// cluster with the same credentials then applies nothing.
    async fn record_uid(
        &self,
        cluster: Arc<MemberCluster>,
    ) -> Result<Arc<MemberCluster>, ApiError> {
        let known = cluster.annotations();
        if known.contains_key(keys::CLUSTER_UID) {
            return Ok(cluster);
        }
        // The last report of a replaced cluster stays until the new agent overwrites it.
        let reported = self.reported_uid(&cluster.name_any());
        let Some(uid) = reported.filter(|uid| known.get(keys::REPLACED_CLUSTER_UID) != Some(uid))
        else {
            return Ok(cluster);
        };
        let mut changed = (*cluster).clone();
        let annotations = changed.annotations_mut();
        annotations.insert(keys::CLUSTER_UID.to_owned(), uid);
        annotations.remove(keys::REPLACED_CLUSTER_UID);
        self.put_cluster(&changed).await.map(Arc::new)
    }

    async fn ensure_namespace(&self, cluster: &MemberCluster) -> Result<(), ApiError> {
        let cache = &self.world.pull.namespaces;
        let wanted = objects::namespace(cluster);
        if let Some(live) = cache.get(&ObjectKey::of(&wanted))
            && objects::is_marked(&live.metadata, &wanted.metadata)
        {
            return Ok(());
        }
        let live = match self.writer.create(&wanted).await {
            Err(ApiError::AlreadyExists(_)) => {
                let name = wanted.name_any();
                let found = self.writer.get::<Namespace>(None, &name).await?;
                let Some(mut live) = found else {
                    return Err(ApiError::transient("the namespace has just gone"));
                };
                objects::mark(&mut live.metadata, &wanted.metadata);
                self.writer.replace(&live).await?
            }
            other => other?,
        };
        cache.observe(live.metadata.into_response_partial());
        Ok(())
    }

    /// Like [`Self::ensure_object`], for a RoleBinding. One with another role is recreated, because `roleRef` is
    /// immutable.
    async fn ensure_role_binding(&self, wanted: RoleBinding) -> Result<(), ApiError> {
        let cache = &self.world.pull.role_bindings;
        let live = match cache.get(&ObjectKey::of(&wanted)) {
            Some(live) => Some((*live).clone()),
            None => match self.writer.create(&wanted).await {
                // The RoleBinding exists, but the cache misses it because it lacks the hub's label.
                Err(ApiError::AlreadyExists(_)) => {
                    let namespace = wanted.namespace();
                    let name = wanted.name_any();
                    self.writer.get(namespace.as_deref(), &name).await?
                }
                made => {
                    cache.observe(made?);
                    return Ok(());
                }
            },
        };
        if let Some(live) = live.filter(|live| objects::is_of_another_role(live, &wanted)) {
            self.writer.delete(&live).await?;
            cache.observe_deleted(&live);
        }
        self.ensure_object(cache, wanted, |live, wanted: &RoleBinding| {
            std::mem::replace(&mut live.subjects, wanted.subjects.clone()) != wanted.subjects
        })
        .await
    }

    /// Creates or updates an object. `edit` changes it, and returns whether anything has changed.
    async fn ensure_object<K>(
        &self,
        cache: &Cache<K>,
        wanted: K,
        edit: impl Fn(&mut K, &K) -> bool,
    ) -> Result<(), ApiError>
    where
        K: Resource<DynamicType = ()>
            + Serialize
            + DeserializeOwned
            + Clone
            + std::fmt::Debug
            + Send
            + Sync
            + 'static,
    {
        let mut live = match cache.get(&ObjectKey::of(&wanted)) {
            Some(live) => live,
            None => match self.writer.create(&wanted).await {
                Err(ApiError::AlreadyExists(_)) => {
                    let namespace = wanted.namespace();
                    let found = self
                        .writer
                        .get::<K>(namespace.as_deref(), &wanted.name_any())
                        .await?;
                    Arc::new(found.ok_or_else(|| ApiError::transient("it has just gone"))?)
                }
                Ok(live) => {
                    cache.observe(live);
                    return Ok(());
                }
                Err(error) => return Err(error),
            },
        };
        let next = Arc::make_mut(&mut live);
        let marked = objects::is_marked(next.meta(), wanted.meta());
        if !marked {
            objects::mark(next.meta_mut(), wanted.meta());
        }
        if edit(next, &wanted) || !marked {
            let live = self.writer.replace(next).await?;
            cache.observe(live);
        }
        Ok(())
    }

    fn agent_state(&self, name: &str) -> TrackedAgent {
        *self
            .agents
            .entry(name.to_owned())
            .or_insert_with(|| TrackedAgent {
                known_since: KnownSince::now(),
                silent: false,
                kind: DeliveryKind::KubeFleetAgent,
                is_paused: false,
                leave_progress: None,
            })
    }

    /// Checks an agent's heartbeats. Returns the length of its silence if that is too long, and when to check again.
    pub(super) fn check_heartbeats(
        &self,
        name: &str,
        cluster: &MemberCluster,
    ) -> (Option<Duration>, Duration) {
        let (mut last_heartbeat, now) = (self.world.pull.last_heartbeat(name), clock::monotonic());
        if status::has_reported(cluster) {
            // The agent's reports may have stopped before this process started.
            last_heartbeat.expect(None, self.agent_state(name).known_since.moment);
        }
        let period = Duration::from_secs(objects::period(cluster).unsigned_abs().into());
        let limit = self.policy.unhealthy_threshold.max(period * MISSED);
        let silent = last_heartbeat.is_silent(now, limit);
        let (known, kind) = (self.agent_state(name), self.delivery_kind(cluster));
        let is_paused = self.protocol_pause(name).is_some();
        if (silent, kind, is_paused) != (known.silent, known.kind, known.is_paused) {
            if let Some(mut entry) = self.agents.get_mut(name) {
                (entry.silent, entry.kind, entry.is_paused) = (silent, kind, is_paused);
            }
            self.wake_dependents(name);
        }
        self.healthy
            .with_label_values(&[name])
            .set(i64::from(!silent));
        // Add a margin, so that the limit has passed at the next check.
        let check =
            last_heartbeat.until_silent(now, limit).unwrap_or(period) + Duration::from_millis(10);
        (silent.then_some(limit), check)
    }

    /// Whether a cluster's agent has stopped reporting.
    pub(crate) fn is_agent_silent(&self, name: &str) -> bool {
        self.agents.get(name).is_some_and(|agent| agent.silent)
    }
}
