//! Locks a cluster during `join`. A cluster that another hub manages requires `--take-over`.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt;
use windlass_api::member::MemberCluster;
use windlass_api::names::{AGENT, SERVICE_ACCOUNT};
use windlass_api::registry::keys;
use windlass_api::work::AppliedWork;
use windlass_cluster::kubeconfig::Files;
use windlass_cluster::{ApiError, Writer, clock};
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::{ApiErrorContext, update};
use windlass_frontend::stdio::print_line;
use windlass_member::claim::{self, Claim};

use super::endpoint;
use crate::fleet;

/// The hub that a cluster joins.
#[derive(Clone)]
pub(crate) struct JoinContext {
    uid: String,
    /// The ID that distinguishes this hub from its copies, if one was assigned.
    copy: Option<String>,
    server: String,
    cluster: String,
    take_over: bool,
    pub verbosity: Verbosity,
}

/// How much `join` prints besides warnings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verbosity {
    /// Prints only warnings.
    Quiet,
    /// Prints each step.
    Steps,
    /// Prints each step, and the hub's rights on the member.
    Rights,
}

#[derive(Debug, PartialEq, Eq)]
enum OwnershipLockAction {
    /// The cluster is unlocked, or locked by this hub.
    Ours,
    /// Wait, because the cluster's current hub is releasing it.
    Wait,
    /// Take the cluster over. `copy` is true if its current hub has the same UID as this hub.
    Take { copy: bool },
    /// Leave the cluster to its current hub, and fail with this message.
    Refuse(String),
}

impl JoinContext {
    pub(crate) async fn of(
        hub: &Writer,
        kubeconfig: &Files,
        cluster: &str,
        take_over: bool,
    ) -> Result<Self, Failure> {
        let uid = fleet::hub_uid(hub).await?;
        let known = fleet::get_cluster(hub, cluster).await?;
        Ok(Self {
            uid,
            copy: known.and_then(|known| known.annotations().get(keys::HUB_COPY).cloned()),
            server: endpoint::from_kubeconfig(&kubeconfig.read()?)?.server,
            cluster: cluster.to_owned(),
            take_over,
            verbosity: Verbosity::Steps,
        })
    }

    /// Prints a progress line.
    pub(crate) fn print_line(&self, line: &str) {
        if self.verbosity != Verbosity::Quiet {
            print_line(line);
        }
    }

    fn hub_name(&self) -> String {
        claim::hub_name(&self.uid, self.copy.as_deref())
    }

    fn choose_lock_action(&self, ownership_lock: Option<&Claim>) -> OwnershipLockAction {
        let Some(ownership_lock) = ownership_lock else {
            return OwnershipLockAction::Ours;
        };
        let is_copy = ownership_lock.hub.split('/').next() == Some(&self.uid);
        let is_contested = ownership_lock.contested_by.is_some();
        if ownership_lock.leaves {
            // Allow a takeover, because the release may never finish. This hub's own ownership lock needs no copy ID.
            return if self.take_over {
                let copy = is_copy && ownership_lock.hub != self.hub_name();
                OwnershipLockAction::Take { copy }
            } else {
                OwnershipLockAction::Wait
            };
        }
        if ownership_lock.hub == self.hub_name() && !is_contested {
            return OwnershipLockAction::Ours;
        }
        if self.take_over {
            return OwnershipLockAction::Take { copy: is_copy };
        }
        let name = &self.cluster;
        OwnershipLockAction::Refuse(if is_contested && is_copy {
            format!(
                "two copies of this hub manage {name}; stop the copy that you don't need, then run this command \
                 again with --take-over for the other one"
            )
        } else {
            format!(
                "{name} is managed by another hub, {}, where its name is {}; nothing was changed there. To let this \
                 hub manage {name} instead, run this command again with --take-over: the other hub then stops writing \
                 there and reports that",
                ownership_lock.whose(),
                ownership_lock.cluster
            )
        })
    }

    /// Fails if another hub manages the cluster and `--take-over` is not set.
    pub(crate) async fn check_ownership_lock(&self, member: &Writer) -> Result<(), ApiError> {
        match self.choose_lock_action(
            read_ownership_lock(member)
                .await?
                .as_ref()
                .and_then(Claim::of)
                .as_ref(),
        ) {
            OwnershipLockAction::Ours | OwnershipLockAction::Take { .. } => Ok(()),
            OwnershipLockAction::Refuse(why) => Err(ApiError::Rejected(why)),
            OwnershipLockAction::Wait => Err(ApiError::transient(
                "another hub is still releasing the cluster; if that hub no longer exists, run this command again \
                 with --take-over",
            )),
        }
    }

    /// Whether the ownership lock names another hub.
    pub(crate) async fn is_locked_by_other_hub(&self, member: &Writer) -> Result<bool, ApiError> {
        let ownership_lock = read_ownership_lock(member)
            .await?
            .as_ref()
            .and_then(Claim::of);
        Ok(ownership_lock.is_some_and(|ownership_lock| ownership_lock.hub != self.hub_name()))
    }

    /// Makes another hub stop writing to a cluster that gets an agent. `role` is the UID of the agent's ClusterRole.
    pub(crate) async fn lock_out_other_hub(
        &self,
        hub: &Writer,
        member: &Writer,
        role: &str,
    ) -> Result<(), Failure> {
        if !self
            .is_locked_by_other_hub(member)
            .await
            .context("reading the claim")?
        {
            return Ok(());
        }
        let owner = OwnerReference {
            name: AGENT.to_owned(),
            ..claim::account(role)
        };
        let claimed = self
            .clone()
            .acquire_ownership_lock(hub, member, owner)
            .await;
        claimed.context("claiming the cluster")?;
        print_line(&format!(
            "warning: the other hub keeps its rights on {}. After the cluster has left that hub, remove them on the \
             cluster with: kubectl delete clusterrole {SERVICE_ACCOUNT}",
            self.cluster
        ));
        Ok(())
    }

    /// Locks the cluster. `owner` is the ClusterRole there that owns the lock. After a conflict,
    /// the caller must repeat its checks.
    pub(crate) async fn acquire_ownership_lock(
        &mut self,
        hub: &Writer,
        member: &Writer,
        owner: OwnerReference,
    ) -> Result<(), ApiError> {
        let read = read_ownership_lock(member).await?;
        let known = read.as_ref().and_then(Claim::of);
        let choice = self.choose_lock_action(known.as_ref());
        match &choice {
            OwnershipLockAction::Ours | OwnershipLockAction::Take { copy: false } => {}
            OwnershipLockAction::Take { copy: true } => self.assign_unique_name(hub).await?,
            OwnershipLockAction::Wait | OwnershipLockAction::Refuse(_) => {
                return Err(ApiError::Conflict("another hub has claimed it".to_owned()));
            }
        }
        let session = match (&choice, &known) {
            (OwnershipLockAction::Ours, Some(known)) => known.session.clone(),
            _ => String::new(),
        };
        let ownership_lock = Claim {
            hub: self.hub_name(),
            server: Some(self.server.clone()),
            cluster: self.cluster.clone(),
            session,
            ..Default::default()
        };
        ownership_lock
            .put(member, read.as_ref(), Some(owner))
            .await?;
        if let (OwnershipLockAction::Take { .. }, Some(known)) = (choice, known) {
            let name = &self.cluster;
            print_line(&format!("{name}: taken over from {}", known.whose()));
        }
        Ok(())
    }

    /// Gives this hub a name that its copies don't have. The name is stored on the hub before it appears in the
    /// ownership lock.
    async fn assign_unique_name(&mut self, hub: &Writer) -> Result<(), ApiError> {
        let copy = format!("{:016x}", clock::random());
        let mark = |cluster: &mut MemberCluster| update::annotate(cluster, keys::HUB_COPY, &copy);
        if update::edit_with_retry(hub, None, &self.cluster, mark)
            .await?
            .is_none()
        {
            return Err(ApiError::Rejected(format!(
                "a copy of this hub manages the cluster, but this hub has no MemberCluster {}",
                self.cluster
            )));
        }
        self.copy = Some(copy);
        Ok(())
    }
}

/// Reads the ownership lock. Also returns `None` if the member does not serve AppliedWork yet.
async fn read_ownership_lock(member: &Writer) -> Result<Option<AppliedWork>, ApiError> {
    member.get(None, claim::NAME).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cluster_claimed_by_another_hub_requires_take_over() {
        let joining = |take_over| JoinContext {
            uid: "hub".into(),
            copy: None,
            server: "https://hub".into(),
            cluster: "east".into(),
            take_over,
            verbosity: Verbosity::Steps,
        };
        let ownership_lock = |hub: &str| Claim {
            hub: hub.into(),
            cluster: "west".into(),
            session: "p".into(),
            ..Default::default()
        };
        let contested = Claim {
            contested_by: Some("q".into()),
            ..ownership_lock("hub")
        };
        let leaves = |hub: &str| Claim {
            leaves: true,
            ..ownership_lock(hub)
        };
        let refused = |choice: &OwnershipLockAction| {
            matches!(
                choice, OwnershipLockAction::Refuse(why) if why.contains("--take-over")
            )
        };
        for (about, ownership_lock, expected) in [
            ("nobody's", None, OwnershipLockAction::Ours),
            (
                "ours",
                Some(ownership_lock("hub")),
                OwnershipLockAction::Ours,
            ),
            (
                "another hub's",
                Some(ownership_lock("other")),
                OwnershipLockAction::Take { copy: false },
            ),
            (
                "a copy's",
                Some(ownership_lock("hub/x")),
                OwnershipLockAction::Take { copy: true },
            ),
            (
                "contested",
                Some(contested),
                OwnershipLockAction::Take { copy: true },
            ),
        ] {
            let asked = joining(false).choose_lock_action(ownership_lock.as_ref());
            let is_taken = matches!(expected, OwnershipLockAction::Take { .. });
            assert_eq!(refused(&asked), is_taken, "{about}: {asked:?}");
            assert_eq!(
                joining(true).choose_lock_action(ownership_lock.as_ref()),
                expected,
                "{about}"
            );
        }
        // The hub is releasing the cluster, and may never finish.
        for (hub, copy) in [("other", false), ("hub", false), ("hub/x", true)] {
            let ownership_lock = leaves(hub);
            assert_eq!(
                joining(false).choose_lock_action(Some(&ownership_lock)),
                OwnershipLockAction::Wait
            );
            assert_eq!(
                joining(true).choose_lock_action(Some(&ownership_lock)),
                OwnershipLockAction::Take { copy }
            );
        }
    }
}
