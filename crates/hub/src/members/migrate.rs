//! A cluster changes its delivery mode: the new owner takes over the placed objects, then the old one releases them.
//! Nothing is deleted. AppliedWorks on the cluster own all objects, and have the same names in both modes. If an
//! agent has several per placement, delivery moves objects between them ([`windlass_member::regroup`]).
//!
//! To pull:
//!
//! | mode | state | what happens |
//! |---|---|---|
//! | push | an object can't be built for the cluster | the hub waits, because nobody would deliver it after the change |
//! | push | no agent has joined | the hub prepares for one, waits, and keeps delivering |
//! | push | an agent has joined | the mode changes: the hub writes Works |
//! | pull | the agent has not reported on every Work | the hub waits |
//! | pull | it has | the hub's rights on the cluster and its credentials are deleted; done |
//!
//! To push:
//!
//! | mode | state | what happens |
//! |---|---|---|
//! | pull | an object can't be built for the cluster, and the agent reports | the hub waits, because nobody would deliver it after the change |
//! | pull | the hub can't reach the cluster | the hub waits; the agent keeps delivering |
//! | pull | the hub can reach it, and the agent has not left | the hub asks the agent to leave; the placed objects stay |
//! | pull | the agent has left, or is silent | the mode changes: the hub delivers |
//! | push | the hub has not applied everything yet | the hub waits |
//! | push | it has | the agent's account from `join`, its Works and its namespace are deleted; done |

use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use windlass_api::conditions::{Stage, Status};
use windlass_api::member::{MemberCluster, MemberClusterStatus};
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_api::scoped::Binding;
use windlass_api::{ObjectKey, labels, names, text};
use windlass_cluster::worker::Next;
use windlass_cluster::{ApiError, clock};
use windlass_objects::sync::State;
use windlass_plan::binding_status::refused;
use windlass_plan::owner::placement_of;
use windlass_plan::works::meta::WorkMeta;
use windlass_plan::works::names as works;
use windlass_status::conditions::{NewCondition, find, is_true, remove, set};
use windlass_status::defaults::EffectiveApply;

use super::leave::{AfterRevocation, RevocationResult, remaining_rights_message};
use super::pull::leave::reported_joined;
use super::{DeliveryKind, Members};
use crate::caches::BY_CLUSTER;

/// How often a cluster that changes its mode is reconciled.
const PERIOD: Duration = Duration::from_secs(1);
/// Maximum number of placements in a message.
const NAMED: usize = 3;

/// A delivery mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    /// The hub delivers.
    Push,
    /// An agent delivers.
    Pull,
}

/// The mode that the cluster is marked to change to, if any.
fn migration_target(cluster: &MemberCluster) -> Option<Mode> {
    match cluster.annotations().get(keys::MIGRATE_TO)?.as_str() {
        labels::DELIVERY_PUSH => Some(Mode::Push),
        labels::DELIVERY_PULL => Some(Mode::Pull),
        _ => None,
    }
}

impl Members {
    /// The mode that a cluster is migrating to. This includes a mode that was set by hand while the old owner (the hub
    /// or the agent) has not released everything.
    #[must_use]
    pub(crate) fn changes_to(&self, cluster: &MemberCluster) -> Option<Mode> {
        let name = cluster.name_any();
        migration_target(cluster).or_else(|| {
            if cluster.is_push() {
                self.world.pull.agent(&name).map(|_| Mode::Push)
            } else {
                self.has_credentials(&name).then_some(Mode::Pull)
            }
        })
    }

    /// From push to pull, before the change. Runs after the normal reconcile of a cluster in push mode.
    pub(super) async fn prepare_migration_to_pull(&self, name: &str) -> Result<Next, ApiError> {
        let Some(cluster) = self.world.cluster(name) else {
            return Ok(Next::Event);
        };
        let waits = match self.ensure_agent_objects(&cluster).await {
            Ok(waits) => waits,
            Err(ApiError::Rejected(why)) => Some(why),
            Err(error) => return Err(error),
        };
        if let Some(left) = self.refused_placements_message(name) {
            let message = format!("The hub keeps delivering while it waits for {left}");
            return self.report_migrating(&cluster, &message).await;
        }
        let agent = self.world.pull.agent(name);
        let joined = agent.as_deref().and_then(reported_joined);
        if waits.is_none() && joined == Some(true) {
            self.change_mode(&cluster, Mode::Pull).await?;
            return Ok(Next::After(PERIOD));
        }
        let why = waits.unwrap_or_else(|| {
            let identity = &cluster.spec.identity;
            format!(
                "no agent has joined; it must connect to the hub as {} {}",
                identity.kind, identity.name
            )
        });
        let message =
            format!("The hub keeps delivering while it waits for the cluster's agent: {why}");
        self.report_migrating(&cluster, &message).await
    }

    /// From push to pull, after the change. Runs after the normal reconcile of a cluster in pull mode.
    pub(super) async fn finish_migration_to_pull(&self, name: &str) -> Result<Next, ApiError> {
        let Some(cluster) = self.world.cluster(name) else {
            return Ok(Next::Event);
        };
        // Delivery needs the connection to move objects there.
        let problem = if self.has_credentials(name) {
            self.connect_and_probe(name).await
        } else {
            None
        };
        let left = self.pending_placements_message(name, |binding| {
            binding.metadata.deletion_timestamp.is_some()
                || self.has_agent_reported(self.delivery_kind(&cluster), binding)
        });
        let joined = self
            .world
            .pull
            .agent(name)
            .as_deref()
            .and_then(reported_joined);
        if let Some(why) = revocation_blocker(joined, left.as_deref(), problem.as_deref()) {
            return self.report_migrating(&cluster, &why).await;
        }
        let mut left = None;
        let mut cluster = MemberCluster::clone(&cluster);
        if self.has_credentials(name) {
            cluster = self
                .record_revocation_start(&cluster, problem.as_deref())
                .await?;
            let revoked = self
                .remove_rights(name, problem, AfterRevocation::Stays)
                .await;
            cluster = self.record_revocation_refusal(&cluster).await?;
            match revoked {
                RevocationResult::Gone => {}
                RevocationResult::Going(None) => return Ok(Next::After(PERIOD)),
                RevocationResult::Going(Some(problem)) => {
                    let message = format!(
                        "Waiting for the hub's rights on the cluster to be deleted: {problem}"
                    );
                    return self.report_migrating(&cluster, &message).await;
                }
                RevocationResult::Stays(problem) => left = Some(remaining_rights_message(&problem)),
            }
            self.revocations.remove(name);
            self.delete_credentials(name).await?;
        }
        self.mark_migration_complete(&cluster, left.as_deref())
            .await
    }

    /// From pull to push, before the change.
    pub(super) async fn prepare_migration_to_push(
        &self,
        cluster: &Arc<MemberCluster>,
    ) -> Result<Next, ApiError> {
        let name = cluster.name_any();
        let stated = self.is_leave_requested(&name);
        // Don't wait if the agent is silent, because it delivers nothing anyway.
        if let Some(left) = self.refused_placements_message(&name)
            && !stated
            && !self.is_agent_silent(&name)
        {
            let message = format!("The agent keeps delivering while the hub waits for {left}");
            return self.stay_in_pull_mode(cluster, &message).await;
        }
        if let Some(problem) = self.connect_and_probe(&name).await
            && !stated
        {
            let message = format!(
                "The agent keeps delivering until the hub can reach the cluster: {problem}"
            );
            return self.stay_in_pull_mode(cluster, &message).await;
        }
        self.request_leave(cluster).await?;
        let (silent, _) = self.check_heartbeats(&name, cluster);
        if self.agent_is_gone(&name) || silent.is_some() {
            self.change_mode(cluster, Mode::Push).await?;
            return Ok(Next::After(PERIOD));
        }
        let message = "Waiting for the cluster's agent to leave; the resources that it placed stay";
        self.report_migrating(cluster, message).await
    }

    /// Treats the cluster as one in pull mode for now, and reports why.
    async fn stay_in_pull_mode(
        &self,
        cluster: &Arc<MemberCluster>,
        why: &str,
    ) -> Result<Next, ApiError> {
        self.reconcile_pull(Arc::clone(cluster)).await?;
        match self.world.cluster(&cluster.name_any()) {
            Some(cluster) => self.report_migrating(&cluster, why).await,
            None => Ok(Next::Event),
        }
    }

    /// From pull to push, after the change. Runs after the normal reconcile of a cluster in push mode.
    pub(super) async fn finish_migration_to_push(&self, name: &str) -> Result<Next, ApiError> {
        let Some(cluster) = self.world.cluster(name) else {
            return Ok(Next::Event);
        };
        let member = self.get(name);
        let left = self.pending_placements_message(name, |binding| {
            let digest = binding
                .status
                .as_ref()
                .and_then(|s| s.observed_digest.as_deref());
            let parent = placement_of(binding).map(|placement| works::parent(placement, |_| false));
            let names = parent.map(|parent| [parent.usual_name(), parent.hashed_name()]);
            let has_works = placement_of(binding)
                .is_some_and(|placement| !self.world.pull.works_of(name, &placement).is_empty());
            let is_applied = reports_diff(binding)
                || matches!((&member, names, digest), (Some(member), Some(names), Some(digest))
                    if names.iter().any(|work| member.has_applied(work, digest)));
            is_taken_over(binding, has_works, is_applied)
        });
        if let Some(left) = left {
            let message = format!("Waiting for the hub to take over {left}");
            return self.report_migrating(&cluster, &message).await;
        }
        // The agent has already left, unless the mode was set by hand. A working agent would delete the objects
        // together with its Works.
        self.request_leave(&cluster).await?;
        let (silent, _) = self.check_heartbeats(name, &cluster);
        if !self.agent_is_gone(name) && silent.is_none() {
            let message =
                "Waiting for the cluster's agent to leave; the resources that it placed stay";
            return self.report_migrating(&cluster, message).await;
        }
        self.revoke_agent(&cluster).await?;
        let namespace = names::member_namespace(name);
        self.delete_works_and_namespace(&namespace).await?;
        let key = ObjectKey::cluster(&namespace);
        if self.world.pull.namespaces.get(&key).is_some() {
            let message = self.namespace_wait_message(&namespace).await?;
            return self.report_migrating(&cluster, &message).await;
        }
        self.agents.remove(name);
        self.world.pull.forget(name);
        self.mark_migration_complete(&cluster, None).await
    }

    /// A message about the placements on the cluster for which `holds` is false.
    fn pending_placements_message(
        &self,
        name: &str,
        holds: impl Fn(&Binding) -> bool,
    ) -> Option<String> {
        let bindings = self.world.bindings.by_index(BY_CLUSTER, name);
        let left = bindings
            .iter()
            .filter(|binding| !binding.spec.resource_snapshot_name.is_empty() && !holds(binding))
            .filter_map(|binding| {
                let placement = placement_of(&**binding)?.to_string();
                let held_back = self.held.contains(&ObjectKey::of(&**binding));
                let held_back = held_back.then_some(
                    "its overrides change the resources on the cluster, so it must wait for its turn in the rollout",
                );
                Some((placement, held_back.or(refused::why(binding)).map(str::to_owned)))
            });
        describe_placements(left.collect())
    }

    /// A message about the placements for which nothing is sent to the cluster.
    fn refused_placements_message(&self, name: &str) -> Option<String> {
        self.pending_placements_message(name, |binding| {
            let is_held = self.held.contains(&ObjectKey::of(binding));
            binding.metadata.deletion_timestamp.is_some()
                || !refused::is_refused(binding) && !is_held
        })
    }

    /// Records whether a binding is held back until the rollout reaches it.
    pub(crate) fn note_held(&self, binding: &ObjectKey, is_held: bool) {
        if is_held {
            self.held.insert(binding.clone());
        } else {
            self.held.remove(binding);
        }
    }

    fn has_agent_reported(&self, kind: DeliveryKind, binding: &Binding) -> bool {
        let cluster = &binding.spec.target_cluster;
        let works = placement_of(binding)
            .map(|placement| self.world.pull.works_of(cluster, &placement))
            .unwrap_or_default();
        if kind == DeliveryKind::WindlassAgent {
            // It reports on the whole placement in the one Work that has the desired state.
            return works
                .iter()
                .any(|work| work.order().is_some() && has_report(work));
        }
        !works.is_empty() && works.iter().all(|work| has_report(work))
    }

    /// Whether the hub has asked the cluster's agent to leave.
    #[must_use]
    pub(crate) fn is_leave_requested(&self, name: &str) -> bool {
        let agent = self.world.pull.agent(name);
        agent.is_some_and(|agent| agent.spec.state == windlass_api::pull::MembershipState::Leave)
    }

    /// Whether the hub has credentials for a cluster.
    #[must_use]
    pub(crate) fn has_credentials(&self, name: &str) -> bool {
        self.secret_of(name).is_some()
    }

    async fn change_mode(&self, cluster: &MemberCluster, to: Mode) -> Result<(), ApiError> {
        let mut changed = cluster.clone();
        let annotations = changed.annotations_mut();
        match to {
            Mode::Push => {
                let push = labels::DELIVERY_PUSH.to_owned();
                annotations.insert(keys::DELIVERY.to_owned(), push);
                // The cluster has granted new rights.
                annotations.remove(keys::RIGHTS_ASKED_BACK);
            }
            Mode::Pull => drop(annotations.remove(keys::DELIVERY)),
        }
        self.put_cluster(&changed).await?;
        tracing::info!(?to, "the cluster's delivery mode has changed");
        self.wake_dependents(&cluster.name_any());
        Ok(())
    }

    /// Ends a migration: removes its annotation, and its condition unless the old mode left something behind.
    async fn mark_migration_complete(
        &self,
        cluster: &MemberCluster,
        left: Option<&str>,
    ) -> Result<Next, ApiError> {
        let mut live = cluster.clone();
        if let Some(message) = left {
            // Write the status before removing the annotation, because clients that wait for the removal then read it.
            let mut status = live.status.clone().unwrap_or_default();
            set(
                status.conditions.get_or_insert_default(),
                NewCondition {
                    type_: condition_types::MIGRATING,
                    status: Status::False,
                    reason: reasons::MEMBER_CLUSTER_LEFT_BEHIND,
                    message: message.to_owned(),
                    observed_generation: live.metadata.generation,
                },
                clock::now(),
            );
            live = self.put_status(&live, status).await?;
            self.world.observer.cluster_left_behind(
                &live,
                reasons::MEMBER_CLUSTER_LEFT_BEHIND,
                message,
            );
        }
        let marks = [keys::MIGRATE_TO, keys::RIGHTS_ASKED_BACK];
        let marked = |mark: &&str| live.annotations().contains_key(*mark);
        if marks.iter().any(marked) {
            for mark in marks {
                live.annotations_mut().remove(mark);
            }
            live = self.put_cluster(&live).await?;
        }
        let mut status = live.status.clone().unwrap_or_default();
        if left.is_none()
            && status
                .conditions
                .as_mut()
                .is_some_and(|list| remove(list, condition_types::MIGRATING))
        {
            self.put_status(&live, status).await?;
        }
        tracing::info!("the change of the cluster's delivery mode is complete");
        Ok(Next::After(PERIOD))
    }

    /// Removes the Migrating condition after a user has cancelled the migration by removing its annotation.
    pub(super) async fn clear_cancelled_migration(
        &self,
        cluster: Arc<MemberCluster>,
    ) -> Result<Arc<MemberCluster>, ApiError> {
        if !self.writer.gate().is_open() {
            return Ok(cluster);
        }
        match status_without_migrating(&cluster) {
            Some(status) => Ok(Arc::new(self.put_status(&cluster, status).await?)),
            None => Ok(cluster),
        }
    }

    async fn report_migrating(
        &self,
        cluster: &MemberCluster,
        message: &str,
    ) -> Result<Next, ApiError> {
        let mut status = cluster.status.clone().unwrap_or_default();
        let to = match self.changes_to(cluster) {
            Some(Mode::Push) => reasons::TO_PUSH,
            _ => reasons::TO_PULL,
        };
        let new = NewCondition {
            type_: condition_types::MIGRATING,
            status: Status::True,
            reason: to,
            message: message.to_owned(),
            observed_generation: cluster.metadata.generation,
        };
        if set(status.conditions.get_or_insert_default(), new, clock::now()) {
            self.put_status(cluster, status).await?;
        }
        Ok(Next::After(PERIOD))
    }
}

/// Lists placements, and explains the problem of the first one for which it is known.
fn describe_placements(mut left: Vec<(String, Option<String>)>) -> Option<String> {
    left.sort_by_cached_key(|(name, _)| text::natural(name));
    let names: Vec<&str> = left.iter().map(|(name, _)| name.as_str()).collect();
    let named = names.get(..NAMED).unwrap_or(&names).join(", ");
    let number = (!left.is_empty()).then_some(left.len())?;
    let known = left
        .iter()
        .find_map(|(name, why)| Some((name, why.as_ref()?)));
    let problem = known.map_or_else(String::new, |(name, why)| {
        format!("; {name}: {why}; fix that, or remove {name} from the cluster, which deletes its data there")
    });
    let placements = text::count(number, "placement");
    Some(format!("{placements}, {named}{problem}"))
}

/// The status without the Migrating condition, if it has one. The condition stays if it reports leftovers of a finished
/// migration.
fn status_without_migrating(cluster: &MemberCluster) -> Option<MemberClusterStatus> {
    let migrates = |it: &&MemberClusterStatus| {
        it.conditions
            .as_ref()
            .is_some_and(|list| is_true(list, condition_types::MIGRATING))
    };
    let mut status = cluster.status.as_ref().filter(migrates)?.clone();
    remove(status.conditions.as_mut()?, condition_types::MIGRATING).then_some(status)
}

/// Whether the hub no longer needs an agent's Works for a binding. Only the Works show which AppliedWorks of the
/// agent own the objects, even for a binding that is being deleted.
fn is_taken_over(binding: &Binding, has_works: bool, is_applied: bool) -> bool {
    if binding.metadata.deletion_timestamp.is_some() {
        return !has_works;
    }
    is_applied
}

/// What must happen before the hub's rights on a cluster in pull mode are removed. `left`: placements that no agent
/// has reported on; `problem`: why the hub can't reach the cluster.
fn revocation_blocker(
    joined: Option<bool>,
    left: Option<&str>,
    problem: Option<&str>,
) -> Option<String> {
    match (left, problem) {
        // The mode may have been set by hand.
        _ if joined != Some(true) => Some(
            "Waiting for an agent to join; until then the hub keeps its rights on the cluster; to undo the change: \
             windlass migrate NAME --to push --member-context CONTEXT"
                .to_owned(),
        ),
        (Some(left), Some(problem)) => Some(format!(
            "Waiting for the hub to reach the cluster, to take over {left}: {problem}"
        )),
        (Some(left), None) => Some(format!(
            "Waiting for the cluster's agent to report on {left}"
        )),
        (None, _) => None,
    }
}

fn reports_diff(binding: &Binding) -> bool {
    EffectiveApply::of(binding.spec.apply_strategy.as_ref()).reports_diff()
}

/// Whether the agent has reported on the current version of a Work, or on its current desired state if it has one. An
/// agent that could not look at the objects has not taken them over.
pub(super) fn has_report(work: &WorkMeta) -> bool {
    if let Some(order) = work.order() {
        return work.report().and_then(Result::ok).is_some_and(|report| {
            report.order == order.text
                && matches!(report.state, State::Delivered(_) | State::Kept(_))
        });
    }
    let status = work.status.as_ref();
    [Stage::Applied, Stage::DiffReported].iter().any(|stage| {
        status
            .and_then(|status| find(&status.conditions, stage.as_str()))
            .is_some_and(|condition| condition.observed_generation == work.metadata.generation)
    })
}

#[cfg(test)]
mod tests;
