//! Finds, deletes and adopts objects on member clusters that no placement owns.

pub mod adopt;
mod agent;
pub mod delete;
mod find;
mod new_owners;
mod ownership;

use std::sync::Arc;
use std::time::Duration;

use windlass_client::member_clusters::Members;
use windlass_client::member_credentials::Credentials;
use windlass_client::{Failure, suggest};
use windlass_cluster::Writer;
use windlass_views::table::line;

pub use self::find::{Orphan, OrphanSearch, StaleBinding, UncheckedCluster, find};

pub const FIELD_MANAGER: &str = "windlass-orphans";
pub const COMMAND: &str = "windlass orphans";

/// Which orphan to delete or adopt.
pub struct OrphanOptions {
    /// The name of its AppliedWork.
    pub name: String,
    pub cluster: String,
    pub timeout: Duration,
    /// The flags that chose the user's credentials for members, for suggested commands.
    pub member_flags: String,
}

impl OrphanOptions {
    /// Reads the member clusters, and requires credentials for the chosen one. `action` is the subcommand.
    async fn read_members(
        &self,
        hub: &Writer,
        own: Credentials,
        action: &str,
    ) -> Result<Arc<Members>, Failure> {
        let (name, cluster) = (&self.name, self.cluster.as_str());
        let command = format!(
            "{COMMAND} {action} {name} --cluster {cluster}{}",
            suggest::flags()
        );
        read_members(hub, own, Some(cluster), &command).await
    }

    /// Finds the chosen orphan in the results for its cluster.
    ///
    /// # Errors
    /// The orphan does not exist, the cluster could not be checked, or an unreadable object may own the same objects.
    fn find_orphan<'a>(&self, found: &'a OrphanSearch) -> Result<&'a Orphan, Failure> {
        if let Some(unasked) = found
            .unasked
            .iter()
            .find(|unasked| unasked.cluster == self.cluster)
        {
            return Err(unasked.error.clone().into());
        }
        if let Some(unreadable) = found.unreadable.first() {
            return Err(format!(
                "{}; it may own the same objects, so nothing was changed",
                line(unreadable)
            )
            .into());
        }
        let is_match =
            |orphan: &&Orphan| orphan.cluster == self.cluster && orphan.name == self.name;
        found.orphans.iter().find(is_match).ok_or_else(|| {
            format!(
                "cluster {} has no orphan {}: the AppliedWork does not exist, or it belongs to a binding on the hub; \
                 to list orphans: windlass orphans --cluster {0}{}{}",
                self.cluster, self.name, self.member_flags, suggest::flags()
            )
            .into()
        })
    }
}

/// Reads the member clusters. If the command is about one cluster, it must be readable, or the error repeats `command`.
pub async fn read_members(
    hub: &Writer,
    own: Credentials,
    cluster: Option<&str>,
    command: &str,
) -> Result<Arc<Members>, Failure> {
    let members = Members::of(hub.client()).await?.with(own).await?;
    match cluster.filter(|it| members.has_windlass_agent(it) && members.lacks_credentials(it)) {
        Some(cluster) => Err(members.ask_for_credentials(&[cluster], command).into()),
        None => Ok(Arc::new(members)),
    }
}
