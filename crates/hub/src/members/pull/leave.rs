//! A cluster with an agent leaves the fleet: the hub asks the agent to leave, which releases its Works while the
//! placed objects stay. Then the hub deletes the namespace, then the MemberCluster.
//!
//! | state | what happens |
//! |---|---|
//! | must be purged, and Works are left | the Works are deleted, and the agent removes their objects |
//! | has the Windlass agent, and bindings are left | the agent releases their objects, as the hub does in push mode |
//! | the agent has not left | the hub asks it to, and waits until `--force-delete-wait-time` has passed |
//! | the agent has left, but objects that must be purged still exist | the hub removes them if it can |
//! | the agent has left, or the hub has given it up | the Works are deleted, but not their objects; then the namespace |
//! | the namespace and the bindings are gone | the agent's account from `join` is deleted, then the finalizer of the cluster is removed |

use std::time::Duration;

use k8s_openapi::api::core::v1::Namespace;
use kube::ResourceExt;
use windlass_api::member::{Leaving, MemberCluster};
use windlass_api::pull::{InternalMemberCluster, MembershipState};
use windlass_api::registry::keys;
use windlass_api::{ObjectKey, finalizers, labels, names};
use windlass_cluster::ApiError;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::worker::Next;

use super::super::leave::{describe_placements, leaving_duration};
use super::super::{DeliveryKind, Members};
use super::{objects, status};
use crate::caches::BY_CLUSTER;
use crate::pull::abandon::abandon;

/// How long an agent may make no progress if a user has told the hub not to wait for it. The hub can't probe an agent,
/// and its heartbeats may be much less frequent than this.
const GRACE: Duration = Duration::from_secs(30);
/// How often a leaving cluster is reconciled if a user has told the hub not to wait for its agent.
const FORCED_PERIOD: Duration = Duration::from_secs(5);

impl Members {
    pub(super) async fn reconcile_pull_leave(
        &self,
        cluster: &MemberCluster,
    ) -> Result<Next, ApiError> {
        let name = cluster.name_any();
        if !finalizers::has(cluster, labels::MEMBER_FINALIZER) {
            return Ok(Next::Event);
        }
        self.check_heartbeats(&name, cluster);
        let given_up = self.is_leave_wait_over(cluster, self.is_leave_stuck(&name));
        let is_gone = self.agent_is_gone(&name);
        let has_bindings = !self.world.bindings.by_index(BY_CLUSTER, &name).is_empty();
        let purges = is_purged(cluster) && has_bindings;
        if !is_gone && !given_up {
            return self.drain_and_request_leave(cluster, has_bindings).await;
        }
        // The agent left before it had removed everything.
        let is_left = purges && is_gone && self.has_agent_left(&name);
        if is_left && self.has_credentials(&name) {
            let problem = self.connect_and_probe(&name).await;
            if !self.is_leave_wait_over(cluster, problem.is_some()) {
                return self.purge_without_agent(cluster, problem).await;
            }
        }
        if (!is_gone || is_left) && !self.has_given_up(&name) {
            // Report first: afterwards delivery releases the bindings.
            let how = if is_left {
                "Leaving without a purge: the cluster's agent had already left, and the hub can't reach the cluster"
                    .to_owned()
            } else {
                format!(
                    "Leaving without the cluster's agent, which did not leave within {} s",
                    leaving_duration(cluster).as_secs()
                )
            };
            let bindings = self.world.bindings.by_index(BY_CLUSTER, &name);
            self.give_up_on_cluster(cluster, &how, &bindings).await?;
        }
        self.delete_namespace_and_finalize(&name).await
    }

    /// Once the agent is gone, deletes what the hub created for it, and then releases the MemberCluster.
    async fn delete_namespace_and_finalize(&self, name: &str) -> Result<Next, ApiError> {
        let Some(cluster) = self.world.cluster(name) else {
            return Ok(Next::Event);
        };
        let (cluster, namespace) = (&*cluster, names::member_namespace(name));
        let bindings = self.world.bindings.by_index(BY_CLUSTER, name);
        let held = || format!("Leaving: waiting for {}", describe_placements(&bindings));
        if bindings
            .iter()
            .any(|binding| binding.metadata.deletion_timestamp.is_none())
        {
            // Delivery might still write Works for a live binding, and they would be deleted with the namespace.
            self.report_wait_reason(cluster, &held()).await?;
            return Ok(Next::After(Duration::from_secs(1)));
        }
        self.delete_works_and_namespace(&namespace).await?;
        self.world.triggers.leaving(name, &self.world.bindings);
        let there = self
            .world
            .pull
            .namespaces
            .get(&ObjectKey::cluster(&namespace))
            .is_some();
        if there || !bindings.is_empty() {
            let message = match bindings.is_empty() {
                true => format!(
                    "Leaving. {}",
                    self.namespace_wait_message(&namespace).await?
                ),
                false => held(),
            };
            self.report_wait_reason(cluster, &message).await?;
            return Ok(Next::After(Duration::from_secs(1)));
        }
        self.agents.remove(name);
        if !self.has_credentials(name) {
            return self.clean_up_and_finalize(cluster).await;
        }
        // The hub has credentials, so the cluster was about to change its delivery mode.
        let problem = self.connect_and_probe(name).await;
        self.finish_leave(cluster, problem).await
    }

    /// Lets the agent remove what must be purged, and then asks it to leave. The Windlass agent also releases objects
    /// before it is asked.
    async fn drain_and_request_leave(
        &self,
        cluster: &MemberCluster,
        has_bindings: bool,
    ) -> Result<Next, ApiError> {
        let name = cluster.name_any();
        // An agent that was asked to leave for another reason no longer removes anything.
        let has_work = has_bindings && !self.is_leave_requested(&name);
        let is_windlass = self.delivery_kind(cluster) == DeliveryKind::WindlassAgent;
        // If only the CustomResourceDefinition was deleted, the AppliedWorks must stay for the next MemberCluster.
        let has_work = has_work && (!is_windlass || self.detect_leave_request(cluster).await?);
        let message = if has_work && let Some(pause) = self.protocol_pause(&name) {
            &format!(
                "Leaving: the placed resources wait for the agent, because {}",
                pause.explain(&name)
            )
        } else if has_work && is_purged(cluster) {
            "Leaving: the cluster's agent is removing the placed resources"
        } else {
            if !(has_work && is_windlass) {
                self.request_leave(cluster).await?;
            }
            "Leaving: the cluster's agent is releasing the placed resources"
        };
        let message = format!("{message}. {}", self.describe_leave_deadline(cluster));
        self.report_leaving(cluster, Leaving::Left, &message)
            .await?;
        Ok(self.next_leave_check(cluster))
    }

    /// Purges a cluster whose agent already left for a change of the delivery mode. The hub uses its own credentials to
    /// remove the objects that the agent placed.
    async fn purge_without_agent(
        &self,
        cluster: &MemberCluster,
        problem: Option<String>,
    ) -> Result<Next, ApiError> {
        let name = cluster.name_any();
        let mut message =
            "Leaving: the hub is removing the resources that the cluster's agent had placed"
                .to_owned();
        if let Some(problem) = problem {
            message = format!("{message}; the cluster can't be reached: {problem}");
        }
        self.report_leaving(cluster, Leaving::Left, &message)
            .await?;
        self.world.triggers.leaving(&name, &self.world.bindings);
        Ok(Next::After(Duration::from_secs(1)))
    }

    /// Whether there was an agent, and it reports that it has left.
    fn has_agent_left(&self, name: &str) -> bool {
        let agent = self.world.pull.agent(name);
        agent.is_some_and(|agent| reported_joined(&agent) == Some(false))
    }

    /// Whether nobody applies an agent's Works any more: the agent reports that it has left, or never joined, or the
    /// object with its instructions is deleted.
    #[must_use]
    pub(crate) fn agent_is_gone(&self, name: &str) -> bool {
        match self.world.pull.agent(name) {
            None => true,
            Some(agent) => {
                agent.spec.state == MembershipState::Leave
                    && match reported_joined(&agent) {
                        Some(joined) => !joined,
                        None => agent.status.is_none(),
                    }
            }
        }
    }

    pub(in crate::members) async fn request_leave(
        &self,
        cluster: &MemberCluster,
    ) -> Result<(), ApiError> {
        let wanted = objects::internal(cluster, MembershipState::Leave);
        let Some(live) = self.world.pull.agent(&cluster.name_any()) else {
            return Ok(());
        };
        if live.spec == wanted.spec {
            return Ok(());
        }
        let mut changed = (*live).clone();
        changed.spec = wanted.spec;
        let live = self.writer.replace(&changed).await?;
        self.world.pull.internal.observe(live);
        Ok(())
    }

    /// Whether a leaving agent has made no progress for a while. This applies only if a user has told the hub not to
    /// wait for the agent.
    fn is_leave_stuck(&self, name: &str) -> bool {
        let works = self
            .world
            .pull
            .works
            .in_namespace(&names::member_namespace(name))
            .len();
        self.agent_state(name);
        let Some(mut agent) = self.agents.get_mut(name) else {
            return false;
        };
        let (stuck, reported) =
            check_leave_progress(agent.leave_progress, works, clock::monotonic());
        agent.leave_progress = Some(reported);
        stuck
    }

    /// When to reconcile a leaving cluster again.
    fn next_leave_check(&self, cluster: &MemberCluster) -> Next {
        if cluster.annotations().contains_key(keys::FORCE_LEAVE) {
            return Next::After(FORCED_PERIOD);
        }
        let left = self
            .policy
            .force_delete_wait
            .saturating_sub(leaving_duration(cluster));
        // Wait a little longer than the remaining time, because the deletion timestamp has whole seconds.
        Next::After((left + Duration::from_secs(1)).min(self.probe_period(cluster)))
    }

    /// Deletes the Works of an agent, then its namespace with its content. If a Work is deleted while it has its
    /// finalizer, a working agent removes its objects. This also happens if the whole namespace is deleted.
    pub(in crate::members) async fn delete_works_and_namespace(
        &self,
        namespace: &str,
    ) -> Result<(), ApiError> {
        let pull = &self.world.pull;
        for work in pull.works.in_namespace(namespace) {
            abandon(&self.writer, pull, &work).await?;
        }
        let Some(live) = pull.namespaces.get(&ObjectKey::cluster(namespace)) else {
            return Ok(());
        };
        if live.metadata.deletion_timestamp.is_some() {
            return Ok(());
        }
        let object = Namespace {
            metadata: live.metadata.clone(),
            ..Namespace::default()
        };
        self.writer.delete(&object).await
    }
}

/// Whether the agent reports that it has joined; none if it reports neither.
pub(in crate::members) fn reported_joined(agent: &InternalMemberCluster) -> Option<bool> {
    status::has_joined(agent.status.as_ref(), agent.metadata.generation)
}

/// Whether an agent has made no progress for [`GRACE`]. Also returns since when, and with how many Works, for the
/// next call.
fn check_leave_progress(
    reported: Option<(Instant, usize)>,
    works: usize,
    now: Instant,
) -> (bool, (Instant, usize)) {
    match reported.filter(|(_, before)| *before == works) {
        Some(reported) => (now.saturating_duration_since(reported.0) >= GRACE, reported),
        None => (false, (now, works)),
    }
}

/// Whether the objects on a leaving cluster are removed, too.
#[must_use]
pub(crate) fn is_purged(cluster: &MemberCluster) -> bool {
    cluster
        .annotations()
        .get(keys::PURGE)
        .is_some_and(|value| value == "true")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agent_without_progress_is_stuck_after_the_grace_period() {
        let start = clock::monotonic();
        let mut reported = None;
        // Columns: second, remaining Works, whether the agent counts as stuck.
        for (second, works, expected) in [
            (0, 3, false),
            (29, 3, false),
            (30, 3, true),
            // Progress restarts the grace period.
            (31, 2, false),
            (60, 2, false),
            (61, 2, true),
        ] {
            let now = start + Duration::from_secs(second);
            let (stuck, next) = check_leave_progress(reported, works, now);
            assert_eq!(stuck, expected, "after {second} s");
            reported = Some(next);
        }
    }
}
