//! A cluster leaves the fleet: first its bindings are deleted (their objects stay without an owner, unless the
//! cluster is purged), then the hub's own rights on the cluster, then its credentials, then the MemberCluster. An
//! unreachable cluster does not block this forever.

use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use windlass_api::member::{Leaving, MemberCluster};
use windlass_api::names::SERVICE_ACCOUNT;
use windlass_api::registry::keys;
use windlass_api::scoped::Binding;
use windlass_api::{ObjectKey, finalizers, labels, names, text};
use windlass_cluster::ApiError;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::worker::Next;
use windlass_member::install::Rights;
use windlass_objects::parent::{Parent, Rival};
use windlass_objects::secret_values::ValuesSecret;
use windlass_plan::owner::placement_of;
use windlass_plan::planner::waiting::wait_reason;
use windlass_plan::works::names as works;

use super::left_behind::{self, LeftBehind};
use super::{MemberPolicy, Members, status};
use crate::caches::BY_CLUSTER;
use crate::secret_values;

/// How long the hub tries to remove its own rights from a leaving cluster.
const REVOKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Time between two attempts to remove the hub's rights.
const REVOKE_INTERVAL: Duration = Duration::from_millis(500);

/// Maximum number of placements in a message.
const NAMED: usize = 10;

/// What happens to a cluster after the hub's rights there are removed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum AfterRevocation {
    /// The cluster leaves the fleet, so the removal must not take long.
    Leaves,
    /// The cluster stays in the fleet, where leftover rights would go unnoticed.
    Stays,
}

/// The result of removing the hub's own rights from a cluster.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum RevocationResult {
    /// The rights are removed.
    Gone,
    /// The removal is in progress. Holds the last error, if any.
    Going(Option<String>),
    /// The rights remain, for this reason.
    Stays(String),
}

/// The progress of removing the hub's own rights from a cluster.
#[derive(Clone, Copy)]
pub(super) enum RevocationProgress {
    /// The hub has been trying since `since`. `agreed`: the cluster has accepted the request.
    Asked {
        since: Instant,
        agreed: bool,
        /// The cluster has rejected every request.
        refused: bool,
    },
    /// The hub sends no more requests to the cluster.
    Over,
}

impl Members {
    pub(super) async fn reconcile_leave(&self, cluster: &MemberCluster) -> Result<Next, ApiError> {
        let name = cluster.name_any();
        if !finalizers::has(cluster, labels::MEMBER_FINALIZER) {
            // The cluster's bindings wait until the hub knows whether a user requested the deletion.
            self.detect_leave_request(cluster).await?;
            self.disconnect(&name);
            self.revocations.remove(&name);
            return Ok(Next::Event);
        }
        if !self.detect_leave_request(cluster).await? {
            return self.finalize_on_crd_deletion(cluster).await;
        }
        let problem = self.connect_and_probe(&name).await;
        let bindings = self.world.bindings.by_index(BY_CLUSTER, &name);
        if !bindings.is_empty() {
            return self
                .await_binding_removal(cluster, &bindings, problem)
                .await;
        }
        // An agent's namespace exists if the cluster was about to change its delivery mode.
        self.delete_works_and_namespace(&names::member_namespace(&name))
            .await?;
        self.finish_leave(cluster, problem).await
    }

    /// Removes the hub's own rights from the cluster, then releases the MemberCluster. `problem`: why the cluster
    /// can't be reached.
    pub(super) async fn finish_leave(
        &self,
        cluster: &MemberCluster,
        problem: Option<String>,
    ) -> Result<Next, ApiError> {
        let name = cluster.name_any();
        let mut cluster = cluster.clone();
        if problem.is_none() && revocation_annotation(&cluster).is_none() {
            let (live, elsewhere) = self.inspect_leaving_cluster(&cluster).await?;
            cluster = live;
            if let Some(elsewhere) = elsewhere.filter(|elsewhere| !elsewhere.is_the_hub()) {
                let message = format!(
                    "Left; nothing was changed on the cluster: {}",
                    elsewhere.message
                );
                let live = self
                    .report_leaving(&cluster, Leaving::Left, &message)
                    .await?;
                return self.clean_up_and_finalize(&live).await;
            }
        }
        let cluster = self
            .record_revocation_start(&cluster, problem.as_deref())
            .await?;
        let revoked = self
            .remove_rights(&name, problem, AfterRevocation::Leaves)
            .await;
        let cluster = self.record_revocation_refusal(&cluster).await?;
        match revoked {
            RevocationResult::Gone => self.clean_up_and_finalize(&cluster).await,
            RevocationResult::Going(_) => Ok(Next::After(REVOKE_INTERVAL)),
            RevocationResult::Stays(problem) => {
                let message = format!("Left; {}", remaining_rights_message(&problem));
                let live = self
                    .report_leaving(&cluster, Leaving::LeftBehind, &message)
                    .await?;
                self.clean_up_and_finalize(&live).await
            }
        }
    }

    /// Runs before [`Self::remove_rights`]. Records that the cluster answers and that the hub starts to remove its
    /// rights. Without the record, the hub could not tell removed rights from leftover ones after a restart. Returns
    /// the updated cluster.
    pub(super) async fn record_revocation_start(
        &self,
        cluster: &MemberCluster,
        problem: Option<&str>,
    ) -> Result<MemberCluster, ApiError> {
        self.revocations
            .entry(cluster.name_any())
            .or_insert_with(|| RevocationProgress::Asked {
                since: clock::monotonic(),
                // If the annotation was set before a restart, the cluster answered then. A rejection now means that the
                // rights are removed.
                agreed: revocation_annotation(cluster) == Some(ASKED),
                refused: false,
            });
        if problem.is_some() || revocation_annotation(cluster).is_some() {
            return Ok(cluster.clone());
        }
        self.set_revocation_annotation(cluster, ASKED).await
    }

    /// Records that the cluster rejected the request. Otherwise, after a restart, the hub would take the next rejection
    /// as proof that its rights are removed.
    pub(super) async fn record_revocation_refusal(
        &self,
        cluster: &MemberCluster,
    ) -> Result<MemberCluster, ApiError> {
        let revocation = self
            .revocations
            .get(&cluster.name_any())
            .map(|entry| *entry);
        match revocation {
            Some(RevocationProgress::Asked { refused: true, .. })
                if revocation_annotation(cluster) == Some(ASKED) =>
            {
                self.set_revocation_annotation(cluster, REFUSED).await
            }
            _ => Ok(cluster.clone()),
        }
    }

    async fn set_revocation_annotation(
        &self,
        cluster: &MemberCluster,
        how: &str,
    ) -> Result<MemberCluster, ApiError> {
        let mut changed = cluster.clone();
        let mark = keys::RIGHTS_ASKED_BACK.to_owned();
        changed.annotations_mut().insert(mark, how.to_owned());
        self.put_cluster(&changed).await
    }

    /// Connects to the cluster and returns the error, if there is one. Removal needs the member engine even after a
    /// restart.
    pub(super) async fn connect_and_probe(&self, name: &str) -> Option<String> {
        if let Err(problem) = self.connect(name).await {
            return Some(problem);
        }
        let connection = self.connections.get(name).map(|c| c.clone())?;
        self.probe(name, &connection).await
    }

    /// Reports the progress while delivery removes or releases the placed resources of a leaving cluster.
    async fn await_binding_removal(
        &self,
        cluster: &MemberCluster,
        bindings: &[Arc<Binding>],
        problem: Option<String>,
    ) -> Result<Next, ApiError> {
        let name = cluster.name_any();
        if self.can_stop_waiting(cluster, problem.is_some()) {
            // Report first: afterwards delivery releases the bindings, and the message could no longer list them.
            if !self.has_given_up(&name) {
                self.give_up_on_cluster(cluster, "Leaving without the cluster", bindings)
                    .await?;
            }
            self.world.triggers.leaving(&name, &self.world.bindings);
        } else {
            let doing = match cluster.annotations().get(keys::PURGE) {
                Some(value) if value == "true" => "deleting",
                _ => "releasing",
            };
            let message = match problem {
                None => format!(
                    "Leaving: {doing} the resources of {}",
                    describe_placements(bindings)
                ),
                Some(problem) => format!(
                    "Leaving: the cluster can't be reached and still has resources of {}: {problem}. {}",
                    text::count(bindings.len(), "placement"),
                    self.describe_leave_deadline(cluster)
                ),
            };
            self.report_leaving(cluster, Leaving::Left, &message)
                .await?;
        }
        let left = self
            .policy
            .force_delete_wait
            .saturating_sub(leaving_duration(cluster));
        // Wait a little longer than the remaining time, because the deletion timestamp has whole seconds.
        let wait = self
            .probe_period(cluster)
            .min(left + Duration::from_secs(1));
        Ok(Next::After(wait))
    }

    /// Reports what is left behind: briefly in the cluster's condition, for users who watch the deletion; in an event;
    /// and in the log, with one line for each AppliedWork.
    pub(super) async fn give_up_on_cluster(
        &self,
        cluster: &MemberCluster,
        how: &str,
        bindings: &[Arc<Binding>],
    ) -> Result<(), ApiError> {
        let left: Vec<LeftBehind> = bindings
            .iter()
            .filter_map(|binding| {
                let placement = placement_of(&**binding)?;
                let live = self.world.placements.get(&placement);
                Some(LeftBehind::of(
                    &placement,
                    self.applied_work_names(&cluster.name_any(), &placement),
                    live.as_deref(),
                ))
            })
            .collect();
        let say = |list: String| match list.as_str() {
            "" => format!("{how}; nothing was placed on it"),
            list => format!("{how}; left behind on it: {list}"),
        };
        let (brief, full) = (left_behind::first(&left), left_behind::list(&left));
        self.report_leaving_with_note(cluster, Leaving::LeftBehind, &say(brief), &say(full))
            .await?;
        for left in left {
            tracing::warn!("left behind on the cluster: {left}");
        }
        Ok(())
    }

    /// The possible names of a placement's AppliedWorks on a cluster, as far as the hub knows without a request to
    /// the cluster.
    fn applied_work_names(&self, cluster: &str, placement: &ObjectKey) -> Vec<String> {
        // With an agent, AppliedWorks have the names of their Works.
        let reported = self.world.pull.works_of(cluster, placement);
        if !reported.is_empty() {
            let plain = reported.iter().filter(|work| !work.is_pack());
            return plain.map(|work| work.name_any()).collect();
        }
        let exists = |key: &ObjectKey| self.world.placements.get(key).is_some();
        possible_applied_work_names(&works::parent(placement.clone(), exists))
    }

    /// Removes the hub's rights from the cluster. This is the last request to the cluster.
    pub(super) async fn remove_rights(
        &self,
        name: &str,
        problem: Option<String>,
        after: AfterRevocation,
    ) -> RevocationResult {
        let (since, agreed) = match self.revocations.get(name).map(|revocation| *revocation) {
            None => (clock::monotonic(), false),
            Some(RevocationProgress::Asked { since, agreed, .. }) => (since, agreed),
            Some(RevocationProgress::Over) => return RevocationResult::Gone,
        };
        let answer = match self.get(name) {
            Some(member) => member.remove_rights().await,
            None => Err(ApiError::Rejected(
                problem.unwrap_or_else(|| "it is not connected".to_owned()),
            )),
        };
        let is_connected = self.get(name).is_some();
        let has_secret = !self.world.secrets.is_synced() || self.secret_of(name).is_some();
        let is_refusal = matches!(
            answer,
            Err(ApiError::Rejected(_) | ApiError::Unauthorized(_))
        );
        let (agreed, problem, is_final) = match answer {
            Ok(Rights::Gone) => return RevocationResult::Gone,
            Err(ApiError::Rejected(_) | ApiError::Unauthorized(_))
                if are_rights_revoked(agreed, is_connected, has_secret) =>
            {
                return RevocationResult::Gone;
            }
            Err(ApiError::Rejected(problem)) => (agreed, Some(problem), true),
            Err(error) => (agreed, Some(error.message().to_owned()), false),
            Ok(Rights::Going) => (true, None, false),
        };
        let asked = RevocationProgress::Asked {
            since,
            agreed,
            refused: is_refusal && is_connected && !agreed,
        };
        self.revocations.insert(name.to_owned(), asked);
        let tried = clock::monotonic().saturating_duration_since(since);
        let is_final = is_final || self.has_given_up(name);
        if is_final && after == AfterRevocation::Leaves
            || tried >= revoke_timeout(after, &self.policy)
        {
            let agreed = || "it has agreed to remove them, and has not".to_owned();
            return RevocationResult::Stays(problem.unwrap_or_else(agreed));
        }
        RevocationResult::Going(problem)
    }

    /// Deletes the cluster's credentials and its agent's account, then releases the MemberCluster.
    pub(super) async fn clean_up_and_finalize(
        &self,
        cluster: &MemberCluster,
    ) -> Result<Next, ApiError> {
        let name = cluster.name_any();
        self.revocations
            .insert(name.clone(), RevocationProgress::Over);
        self.delete_credentials(&name).await?;
        self.revoke_agent(cluster).await?;
        self.remove_metrics(&name);
        self.remove_finalizer(cluster).await?;
        self.revocations.remove(&name);
        self.world.observer.cluster_left(cluster);
        Ok(Next::Event)
    }

    /// Disconnects from a cluster, and deletes the Secret with its credentials.
    pub(super) async fn delete_credentials(&self, name: &str) -> Result<(), ApiError> {
        self.disconnect(name);
        if let Some(secret) = self.secret_of(name) {
            self.writer.delete(&*secret).await?;
            self.world.secrets.observe_deleted(&secret);
        }
        Ok(())
    }

    /// Removes the hub's finalizer from a MemberCluster that is being deleted.
    pub(super) async fn remove_finalizer(&self, cluster: &MemberCluster) -> Result<(), ApiError> {
        self.save_former_record(cluster).await?;
        for addon in self.world.addons.of_actors.list() {
            let own = ValuesSecret::of_cluster(&cluster.name_any(), &addon.name_any());
            secret_values::delete(&self.writer, &own).await?;
        }
        let ours = [labels::MEMBER_FINALIZER];
        if let Some(live) = self.writer.remove_finalizers(cluster, &ours).await? {
            // Update the cache, or the next reconcile would treat the cluster as still leaving.
            self.world.clusters.observe(live);
        }
        Ok(())
    }

    /// Reports the progress of a leaving cluster, unless the status already has it. Returns the updated cluster.
    pub(super) async fn report_leaving(
        &self,
        cluster: &MemberCluster,
        how: Leaving,
        message: &str,
    ) -> Result<MemberCluster, ApiError> {
        self.report_leaving_with_note(cluster, how, message, message)
            .await
    }

    /// `note` is the text of the event, which outlives the cluster.
    async fn report_leaving_with_note(
        &self,
        cluster: &MemberCluster,
        how: Leaving,
        message: &str,
        note: &str,
    ) -> Result<MemberCluster, ApiError> {
        let Some(status) = status::leaving(cluster, how, message, clock::now()) else {
            return Ok(cluster.clone());
        };
        let live = self.put_status(cluster, status).await?;
        if how == Leaving::LeftBehind {
            // The status of the condition Joined does not change, so nothing else would report this.
            self.world
                .observer
                .cluster_left_behind(cluster, how.as_str(), note);
        }
        Ok(live)
    }

    /// Reports what a leaving cluster waits for, unless the status already has it.
    pub(super) async fn report_wait_reason(
        &self,
        cluster: &MemberCluster,
        message: &str,
    ) -> Result<(), ApiError> {
        if let Some(status) = status::leaving_waits(cluster, message, clock::now()) {
            self.put_status(cluster, status).await?;
        }
        Ok(())
    }

    /// Says when the hub stops waiting for a leaving cluster.
    pub(super) fn describe_leave_deadline(&self, cluster: &MemberCluster) -> String {
        let since = cluster.metadata.deletion_timestamp.as_ref();
        let until = since.and_then(|it| it.0.checked_add(self.policy.force_delete_wait).ok());
        let until = until
            .map(|it| format!(" until {it:.0}"))
            .unwrap_or_default();
        format!(
            "The hub waits for it{until}; if it is gone for good: windlass leave {} --force",
            cluster.name_any()
        )
    }

    /// Whether the hub has stopped waiting for a leaving cluster, and has reported that.
    #[must_use]
    pub(crate) fn has_given_up(&self, name: &str) -> bool {
        let cluster = self.world.cluster(name);
        cluster.is_some_and(|cluster| {
            cluster.metadata.deletion_timestamp.is_some()
                && status::is_leaving(&cluster) == Some(Leaving::LeftBehind)
        })
    }

    /// Whether the hub can stop waiting for a leaving cluster.
    fn can_stop_waiting(&self, cluster: &MemberCluster, is_silent: bool) -> bool {
        let no_way =
            self.world.secrets.is_synced() && self.secret_of(&cluster.name_any()).is_none();
        no_way || self.is_leave_wait_over(cluster, is_silent)
    }

    /// Whether the hub has waited long enough for a leaving cluster. For a silent one it need not wait at all if
    /// somebody has requested that.
    pub(super) fn is_leave_wait_over(&self, cluster: &MemberCluster, is_silent: bool) -> bool {
        is_silent && cluster.annotations().contains_key(keys::FORCE_LEAVE)
            || leaving_duration(cluster) >= self.policy.force_delete_wait
    }
}

/// Annotation value: the cluster answered, and the hub asked it to remove the hub's rights.
const ASKED: &str = "true";
/// Annotation value: the cluster rejected the request to remove the hub's rights.
const REFUSED: &str = "refused";

/// The annotation that records the hub's request to remove its rights from the cluster.
fn revocation_annotation(cluster: &MemberCluster) -> Option<&str> {
    let mark = cluster.annotations().get(keys::RIGHTS_ASKED_BACK);
    mark.map(String::as_str)
}

/// Whether a rejection means that the hub's rights are removed. Without rights, further requests are rejected. The
/// credentials are deleted only after the rights.
fn are_rights_revoked(agreed: bool, is_connected: bool, has_secret: bool) -> bool {
    agreed && (is_connected || !has_secret)
}

/// How long the hub tries to remove its rights.
fn revoke_timeout(after: AfterRevocation, policy: &MemberPolicy) -> Duration {
    match after {
        AfterRevocation::Leaves => REVOKE_TIMEOUT,
        AfterRevocation::Stays => policy.force_delete_wait.max(REVOKE_TIMEOUT),
    }
}

/// The message that the hub's rights stay on a cluster, and why.
pub(super) fn remaining_rights_message(problem: &str) -> String {
    format!(
        "ServiceAccount {}/{SERVICE_ACCOUNT}, ClusterRole and ClusterRoleBinding {SERVICE_ACCOUNT} are left \
         behind on the cluster: {problem}",
        names::HUB_NAMESPACE
    )
}

/// Formats the placements of these bindings for a message, with what their removal waits for.
pub(super) fn describe_placements(bindings: &[Arc<Binding>]) -> String {
    let names: Vec<String> = bindings
        .iter()
        .filter_map(|binding| {
            let name = placement_of(&**binding)?;
            Some(match wait_reason(binding) {
                Some(reason) => format!("{name} ({reason})"),
                None => name.to_string(),
            })
        })
        .collect();
    let noun = text::agree(names.len(), "placement", "placements");
    format!("{noun} {}", text::some_of(names, NAMED))
}

/// The names that a placement's AppliedWork may have.
fn possible_applied_work_names(parent: &Parent) -> Vec<String> {
    match parent.rival {
        // Two placements compete for the name, and only the cluster knows which one got it.
        Some(Rival::Present) => vec![format!(
            "{} or {}",
            parent.usual_name(),
            parent.hashed_name()
        )],
        Some(Rival::Wins) => vec![parent.hashed_name()],
        None | Some(Rival::Possible | Rival::Loses) => vec![parent.usual_name()],
    }
}

/// How long a cluster has been leaving.
pub(super) fn leaving_duration(cluster: &MemberCluster) -> Duration {
    let deleted = cluster.metadata.deletion_timestamp.as_ref();
    deleted
        .map(|deleted| clock::now().duration_since(deleted.0))
        .and_then(|waited| Duration::try_from(waited).ok())
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn revocation_timeout_is_longer_for_a_cluster_that_stays() {
        let policy = |wait| MemberPolicy {
            unhealthy_threshold: Duration::from_secs(60),
            force_delete_wait: Duration::from_secs(wait),
            profiles: false,
        };
        for (after, wait, expected) in [
            (AfterRevocation::Leaves, 900, 10),
            (AfterRevocation::Stays, 900, 900),
            (AfterRevocation::Stays, 1, 10),
        ] {
            assert_eq!(revoke_timeout(after, &policy(wait)).as_secs(), expected);
        }
    }

    #[test]
    fn rejection_proves_revocation_only_after_the_cluster_agreed() {
        for (about, agreed, connected, secret, expected) in [
            ("never asked", false, true, true, false),
            ("never asked, no way to", false, false, false, false),
            ("asked, and refused since", true, true, true, true),
            ("asked, and out of reach since", true, false, true, false),
            ("asked, and done but for its end", true, false, false, true),
        ] {
            assert_eq!(
                are_rights_revoked(agreed, connected, secret),
                expected,
                "{about}"
            );
        }
    }

    #[test]
    fn name_collision_gives_two_possible_applied_work_names() {
        let named = |conflict| {
            let placement = ObjectKey::namespaced("web", "x");
            possible_applied_work_names(&works::parent(placement, |_| conflict)).join("")
        };
        assert_eq!(named(false), "web.x-work");
        let both = named(true);
        assert!(both.starts_with("web.x-work or web.x-"), "{both}");
    }
}
