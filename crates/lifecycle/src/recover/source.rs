//! Chooses where to read the version that a cluster keeps.

use windlass_frontend::member_clusters::Members;
use windlass_plan::owner::named_by;

use super::agent;
use crate::restore::kept::ClusterKeptVersion;

/// Where the objects of a kept version can be read.
#[derive(Clone, Copy)]
pub(crate) enum VersionSource<'a> {
    /// On the cluster of this binding. That is the cluster itself, or another one that has the same objects.
    Cluster(&'a ClusterKeptVersion),
    /// In the cluster's Works on the hub.
    Works,
    /// Nowhere, unless the user gives credentials for the cluster.
    Missing,
}

/// The source for a kept version. `all` includes the clusters that the command line does not select.
pub(crate) async fn choose_source<'a>(
    members: &Members,
    kept: &'a ClusterKeptVersion,
    all: &'a [ClusterKeptVersion],
) -> VersionSource<'a> {
    if is_in_works(members, kept).await {
        return VersionSource::Works;
    }
    let is_readable = |it: &&ClusterKeptVersion| {
        let name = it.cluster();
        !members.has_agent(name)
            || members.has_windlass_agent(name) && members.has_own_credentials(name)
    };
    let twins = all.iter().filter(|other| have_same_objects(kept, other));
    let found = [kept].into_iter().chain(twins).find(is_readable);
    found.map_or(VersionSource::Missing, VersionSource::Cluster)
}

/// KubeFleet's agent records no version on the cluster, so the hub goes by its Works. That lasts until the Windlass
/// agent, which has replaced it, gets its first order.
async fn is_in_works(members: &Members, kept: &ClusterKeptVersion) -> bool {
    if !members.has_windlass_agent(kept.cluster()) {
        return members.has_agent(kept.cluster());
    }
    kept.revision().is_none() && !agent::has_desired_state(members.hub(), kept).await
}

/// Whether two clusters have completely applied the same objects. Overrides may fill in a cluster's name or labels.
fn have_same_objects(one: &ClusterKeptVersion, other: &ClusterKeptVersion) -> bool {
    let is_plain = |kept: &ClusterKeptVersion| named_by(&kept.binding.spec).is_empty();
    one.placement == other.placement && {
        let content = one.content_record();
        content.digest.is_some()
            && content == other.content_record()
            && is_plain(one)
            && is_plain(other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::restore::kept::tests::kept;

    #[test]
    fn only_a_cluster_with_the_same_complete_version_stands_in() {
        for (one, other, expected) in [
            ("d/u/5/h/b/1", "d/u/5/h/c/2", true),
            ("d/u/5/h", "e/u/5/h", false),
            ("d/u/5/h", "d/u/6/i", false),
            ("/u/5/h", "/u/5/h", false),
        ] {
            let [east, west] = [one, other].map(|record| kept("any", record, "UnknownVersion"));
            assert_eq!(have_same_objects(&east, &west), expected, "{one} {other}");
        }
    }
}
