//! Finds, deletes and adopts objects on member clusters that no placement owns.

pub mod adopt;
mod agent;
pub mod delete;
mod find;
mod new_owners;
mod ownership;

use std::sync::Arc;
use std::time::Duration;

use windlass_api::ObjectKey;
use windlass_api::names::ADDON_PLACEMENT_PREFIX;
use windlass_cluster::Writer;
use windlass_frontend::member_clusters::Members;
use windlass_frontend::member_credentials::Credentials;
use windlass_frontend::{Failure, suggest};
use windlass_views::reference::{PLACEMENTS, Reference, addon_name};
use windlass_views::table::line;

pub use self::find::{Orphan, OrphanSearch, StaleBinding, UncheckedCluster, find};

pub const FIELD_MANAGER: &str = "windlass-orphans";
pub const COMMAND: &str = "windlass orphans";

/// Which orphan to delete or adopt.
pub struct OrphanOptions {
    /// The name of its AppliedWork, or of the app that has left it.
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
        let here = || found.orphans.iter().filter(|it| it.cluster == self.cluster);
        if let Some(named) = here().find(|it| it.name == self.name) {
            return Ok(named);
        }
        let placements = placements_named(&self.name);
        let is_of_app = |it: &&Orphan| {
            let app = it.placement.clone().or_else(|| it.left_by());
            app.is_some_and(|it| placements.contains(&it))
        };
        let of_app = Vec::from_iter(here().filter(is_of_app));
        if of_app.len() > 1 {
            let names = Vec::from_iter(of_app.iter().map(|it| it.name.as_str())).join(", ");
            let (name, cluster) = (&self.name, &self.cluster);
            return Err(format!(
                "{name} has left several orphans on cluster {cluster}; name one of them: {names}"
            )
            .into());
        }
        of_app.first().copied().ok_or_else(|| {
            format!(
                "cluster {} has no orphan {}: the AppliedWork does not exist, or it belongs to a binding on the hub; \
                 to list orphans: windlass orphans --cluster {0}{}{}",
                self.cluster, self.name, self.member_flags, suggest::flags()
            )
            .into()
        })
    }
}

/// The placements that the name of an app can mean. The app is gone, so the hub can't tell.
fn placements_named(word: &str) -> Vec<ObjectKey> {
    let reference = Reference::parse(word, &PLACEMENTS).ok();
    let bare = reference.as_ref().filter(|it| it.is_bare());
    let addon = addon_name(word).or(bare.map(|_| word));
    let of_addon = addon.map(|it| ObjectKey::cluster(format!("{ADDON_PLACEMENT_PREFIX}{it}")));
    let placement = reference.and_then(|it| it.resolve("", false, || None).ok());
    placement.into_iter().chain(of_addon).collect()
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

#[cfg(test)]
mod tests {
    #[test]
    fn the_name_of_an_app_means_its_placement_or_that_of_its_addon() {
        for (word, expected) in [
            ("web", "web addon-web"),
            ("crp/web", "web"),
            ("team/web", "team/web"),
            ("rp/team/web", "team/web"),
            ("addon/web", "addon/web addon-web"),
            ("rp/web", ""),
            ("a/b/c", ""),
        ] {
            let keys = super::placements_named(word);
            let keys = Vec::from_iter(keys.iter().map(ToString::to_string));
            assert_eq!(keys.join(" "), expected, "{word}");
        }
    }
}
