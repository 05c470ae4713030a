//! Follows the InternalMemberCluster: joins, sends heartbeats, and leaves. The first matching row applies:
//!
//! | the InternalMemberCluster | deliveries | report |
//! |---|---|---|
//! | is missing, or has an unknown state | unchanged | none |
//! | is for another cluster | stop | the refusal, once |
//! | has the state Leave | stop | that the agent has left, once |
//! | is for the hub's own cluster | stop | heartbeats, with the UID from which the hub learns that |
//! | has the state Join | run | heartbeats, and changes at once |

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Namespace;
use kube::ResourceExt;
use parking_lot::Mutex;
use windlass_api::backoff;
use windlass_api::pull::{InternalMemberCluster, InternalMemberClusterStatus, MembershipState};
use windlass_api::registry::keys;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::error::none_if_refused;
use windlass_cluster::signal::Signal;
use windlass_cluster::{ApiError, Writer};
use windlass_member::properties::Collector;
use windlass_plan::works::agent::orphans;

use crate::connection::CredentialValidity;
use crate::delivery::Delivery;
use crate::instructions::InternalMemberClusterWatch;
use crate::report::{self, AgentClusterFacts};
use crate::site::AgentLocation;

/// The heartbeat period if the hub sets none, in seconds.
const DEFAULT_PERIOD: i32 = 60;
/// The first and the longest delay after a failed report.
const RETRY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));
/// The longest accepted `Retry-After`.
const LONGEST_HINT: Duration = Duration::from_secs(300);
/// Timeout of one probe of the member.
const PROBE_LIMIT: Duration = Duration::from_secs(10);
/// The pause between probes while the watch of Nodes can't show whether the last heartbeat still holds.
const PROBE_RETRY: Duration = Duration::from_secs(5);
/// How long the first report waits for the properties. Without them, a scheduler might pass the cluster over.
const LIST_WAIT: Duration = Duration::from_secs(3);
/// Minimum time between a heartbeat and a report of changes, so that many new nodes cause few writes.
const SPACING: Duration = Duration::from_secs(1);

/// What the leading agent works with.
#[derive(Clone)]
pub(crate) struct AgentParts {
    pub instructions: InternalMemberClusterWatch,
    pub hub: Writer,
    pub member: Writer,
    pub delivery: Arc<Delivery>,
    pub validity: Arc<Mutex<CredentialValidity>>,
    /// Notified when something has changed that the agent reports.
    pub changed: Signal,
}

/// The last heartbeat.
struct LastHeartbeat {
    /// The UID and generation of the object that it answered.
    object: (Option<String>, Option<i64>),
    facts: AgentClusterFacts,
    /// The resourceVersion of the object afterwards.
    version: Option<u64>,
    at: Instant,
    next: Instant,
    /// Whether its probe has failed.
    is_unhealthy: bool,
}

/// The leader's loop.
pub(crate) struct MembershipController {
    parts: AgentParts,
    collector: Collector,
    /// The UID of the cluster's namespace `kube-system`.
    uid: Option<String>,
    is_stopped: bool,
    /// Whether the watch of Nodes failed at the last step. A change triggers a probe.
    is_failing: bool,
    sent: Option<LastHeartbeat>,
    /// The last refusal that was reported. It is not repeated, because the right cluster may have an agent, too.
    refusal: Option<String>,
}

impl MembershipController {
    /// Follows the instructions for as long as the process runs.
    pub(crate) async fn run(parts: AgentParts, collector: Collector) {
        let this = Self {
            parts,
            collector,
            uid: None,
            is_stopped: false,
            is_failing: false,
            sent: None,
            refusal: None,
        };
        this.run_loop().await;
    }

    async fn run_loop(mut self) {
        let mut instructions = self.parts.instructions.changed.waiter();
        let mut facts = self.parts.changed.waiter();
        let mut failures = 0;
        loop {
            instructions.mark_seen();
            facts.mark_seen();
            self.is_failing = self.collector.failure().is_some();
            let Some(object) = self.parts.instructions.get() else {
                instructions.changed().await;
                continue;
            };
            match self.reconcile(&object).await {
                Ok(None) => {
                    failures = 0;
                    instructions.changed().await;
                }
                Ok(Some(next)) => {
                    failures = 0;
                    tokio::select! {
                        biased;
                        () = instructions.changed() => {}
                        () = clock::sleep_until(next) => {}
                        () = self.collector.wait_failing(!self.is_failing) => {}
                        () = self.wait_for_other_health() => {
                            if let Some(sent) = &mut self.sent {
                                sent.next = clock::monotonic();
                            }
                        }
                        // Adding up all Pods for each new node would be wasteful.
                        () = async { facts.changed().await; clock::sleep(SPACING / 10).await } => {}
                    }
                }
                Err(error) => {
                    if failures == 0 && !matches!(error, ApiError::Conflict(_)) {
                        tracing::warn!(%error, "can't report to the hub; will retry");
                    }
                    let delay = retry_delay(failures, heartbeat_period(&object));
                    failures = failures.saturating_add(1);
                    clock::sleep(error.retry_after().unwrap_or_default().min(LONGEST_HINT)).await;
                    drop(tokio::time::timeout(delay, instructions.changed()).await);
                }
            }
        }
    }

    /// Returns when to check again, even without new instructions.
    async fn reconcile(
        &mut self,
        object: &InternalMemberCluster,
    ) -> Result<Option<Instant>, ApiError> {
        if matches!(object.spec.state, MembershipState::Other(_)) {
            return Ok(None);
        }
        self.read_cluster_uid().await?;
        let site = AgentLocation::of(object, self.uid.as_deref());
        if site == AgentLocation::Member && object.spec.state == MembershipState::Join {
            self.is_stopped = false;
            self.parts.delivery.join();
        } else if !self.is_stopped {
            self.parts.delivery.leave().await?;
            self.is_stopped = true;
            match &site {
                AgentLocation::Member => {
                    tracing::info!("the agent leaves the fleet; the placed objects stay");
                }
                AgentLocation::Hub => tracing::error!(
                    "the agent runs on the hub's own cluster, so it applies nothing"
                ),
                AgentLocation::Another(why) => tracing::error!("{why}"),
            }
        }
        if let AgentLocation::Another(why) = site {
            if self.refusal.as_ref() != Some(&why) {
                self.write_status(
                    object,
                    report::wrong_cluster_status(object, &why, clock::now()),
                )
                .await?;
                self.refusal = Some(why);
            }
            return Ok(None);
        }
        self.refusal = None;
        if object.spec.state == MembershipState::Leave {
            self.write_status(object, report::left_status(object, clock::now()))
                .await?;
            return Ok(None);
        }
        self.send_heartbeat_if_due(object).await.map(Some)
    }

    /// Reads the cluster's UID. An account without that right must still work.
    async fn read_cluster_uid(&mut self) -> Result<(), ApiError> {
        if self.uid.is_none() {
            let read = self.parts.member.get::<Namespace>(None, "kube-system");
            self.uid = none_if_refused(read.await)?.and_then(|it| it?.metadata.uid);
        }
        Ok(())
    }

    /// Sends a heartbeat if one is due, or if there is news. Returns when to check again.
    async fn send_heartbeat_if_due(
        &mut self,
        object: &InternalMemberCluster,
    ) -> Result<Instant, ApiError> {
        let has_reported = object
            .status
            .as_ref()
            .is_some_and(|it| it.namespaces.is_some());
        if has_reported || object.annotations().contains_key(keys::REPORT_NAMESPACES) {
            self.collector.watch_namespaces().await;
        }
        if self.sent.is_none() {
            let listed = async {
                self.collector.wait_listed().await;
                self.parts.delivery.wait_listed().await;
            };
            drop(tokio::time::timeout(LIST_WAIT, listed).await);
        }
        let left_data = self.parts.delivery.left_data().await;
        let facts = AgentClusterFacts {
            uid: self.uid.clone(),
            usage: self.collector.usage(),
            refusal: self.collector.refusal(),
            custom: self.collector.custom(),
            hosting: self.collector.hosting_state(),
            validity: self.parts.validity.lock().clone(),
            is_failing: self.is_failing,
            orphans: self.orphans(object),
            left_data,
        };
        // A list of Pods that ends or fails notifies nobody.
        let is_listing = facts.usage.is_none() && facts.refusal.is_none();
        let asked = (object.metadata.uid.clone(), object.metadata.generation);
        if let Some(sent) = self.sent.as_ref().filter(|sent| sent.object == asked) {
            let has_news = self.is_report_lost(object) || facts.has_urgent_change(&sent.facts);
            let due = if has_news {
                sent.next.min(sent.at + SPACING)
            } else {
                sent.next
            };
            let now = clock::monotonic();
            if now < due {
                return Ok(if is_listing {
                    due.min(now + SPACING)
                } else {
                    due
                });
            }
        }
        let version = self.probe().await;
        self.write_status(
            object,
            report::joined_status(object, &facts, &version, clock::now()),
        )
        .await?;
        let at = clock::monotonic();
        let next = at + clock::jitter(heartbeat_period(object), 0.1);
        self.sent = Some(LastHeartbeat {
            object: asked,
            facts,
            version: self
                .parts
                .instructions
                .get()
                .as_deref()
                .and_then(windlass_cluster::version),
            at,
            next,
            is_unhealthy: version.is_err(),
        });
        Ok(if is_listing {
            next.min(at + SPACING)
        } else {
            next
        })
    }

    /// Whether the hub lacks the last report. A restore may have brought back an earlier one.
    fn is_report_lost(&self, object: &InternalMemberCluster) -> bool {
        let sent = self.sent.as_ref().and_then(|it| it.version);
        windlass_cluster::version(object) < sent || report::is_report_missing(object)
    }

    /// The apps without a Work. While the Works are unknown, a hub that has lost the report may have lost all of them.
    fn orphans(&self, object: &InternalMemberCluster) -> String {
        let delivery = &self.parts.delivery;
        let is_due = delivery.has_current_works() || self.is_report_lost(object);
        match delivery.possible_orphans().filter(|_| is_due) {
            Some(all) => orphans::to_property(&all),
            None => orphans::reported(object).unwrap_or_default().to_owned(),
        }
    }

    /// Returns when a probe contradicts the last heartbeat. The watch of Nodes shows that without probes, but only
    /// while it agrees with that heartbeat: a short hang breaks no watch, and after an outage the watch resumes late.
    async fn wait_for_other_health(&self) {
        let reported = self.sent.as_ref().map(|it| it.is_unhealthy);
        let Some(was_unhealthy) = reported.filter(|it| *it != self.is_failing) else {
            return std::future::pending().await;
        };
        loop {
            clock::sleep(PROBE_RETRY).await;
            if self.probe().await.is_err() != was_unhealthy {
                return;
            }
        }
    }

    /// The Kubernetes version, or why the API server does not answer.
    async fn probe(&self) -> Result<String, String> {
        let version = self.parts.member.client().apiserver_version();
        let why = match tokio::time::timeout(PROBE_LIMIT, version).await {
            Ok(Ok(version)) => return Ok(version.git_version),
            Ok(Err(error)) => ApiError::from_kube(error).to_string(),
            Err(_) => match self.collector.failure() {
                Some(failure) => failure.to_string(),
                None => format!("no answer within {} s", PROBE_LIMIT.as_secs()),
            },
        };
        Err(format!("the cluster's API server does not answer: {why}"))
    }

    async fn write_status(
        &self,
        object: &InternalMemberCluster,
        status: InternalMemberClusterStatus,
    ) -> Result<(), ApiError> {
        if object.status.as_ref() == Some(&status) {
            return Ok(());
        }
        let mut changed = object.clone();
        changed.status = Some(status);
        let live = self.parts.hub.replace_status(&changed).await?;
        self.parts.instructions.cache.observe(live);
        Ok(())
    }
}

fn heartbeat_period(object: &InternalMemberCluster) -> Duration {
    let seconds = object
        .spec
        .heartbeat_period_seconds
        .unwrap_or(DEFAULT_PERIOD);
    Duration::from_secs(seconds.clamp(1, 600).unsigned_abs().into())
}

/// The delay after a failed report. The wide jitter spreads the agents that an outage has stopped at the same time.
fn retry_delay(earlier_failures: u32, period: Duration) -> Duration {
    clock::jitter(
        backoff::delay(RETRY.0, earlier_failures, RETRY.1.min(period)),
        0.5,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retries_of_a_thousand_agents_are_spread_out() {
        let mut per_second = [0; 46];
        for _ in 0..1000 {
            let delay = retry_delay(9, Duration::from_secs(60));
            per_second[usize::try_from(delay.as_secs()).unwrap()] += 1;
        }
        assert_eq!(per_second[..15], [0; 15]);
        assert!(
            per_second.iter().all(|count| *count < 100),
            "{per_second:?}"
        );
    }
}
