//! Finds the clusters that the hub's version would downgrade, although the hub also has a later version.
//!
//! A rolling update reaches the latest version by itself, so the hub delays the replacement until then. With strategy
//! External, only an update run changes the version, and a run restored from a backup may deploy an earlier one.

use kube::Client;
use windlass_api::ObjectKey;
use windlass_cluster::ApiError;
use windlass_frontend::version_diff::list_versions;

use super::wanted::snapshot_index_of;
use crate::restore::kept::ClusterKeptVersion;

/// A cluster that would be downgraded.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Downgrade {
    pub cluster: String,
    /// Index of the resource snapshot that the cluster would get.
    to: u64,
    /// Index of the hub's latest resource snapshot.
    latest: u64,
}

impl Downgrade {
    /// The problem and its remedy, as a message for the user.
    pub(super) fn explain(&self, placement: &ObjectKey) -> String {
        let Self {
            cluster,
            to,
            latest,
        } = self;
        format!(
            "cluster {cluster} would go back to version {to} of placement {placement}, because no update run has \
             deployed version {latest} there. Start an update run for version {latest}, and run this command again if \
             the cluster still keeps its version. To go back to version {to} instead, use --cluster {cluster}"
        )
    }
}

/// Finds the clusters in `kept` that would be downgraded. They must all belong to `placement`.
pub(crate) async fn find_downgrades(
    hub: &Client,
    placement: &ObjectKey,
    kept: &[&ClusterKeptVersion],
) -> Result<Vec<Downgrade>, ApiError> {
    let latest = list_versions(hub, placement).await?.newest();
    Ok(latest.map_or_else(Vec::new, |latest| downgrades_below(latest.index, kept)))
}

fn downgrades_below(latest: u64, kept: &[&ClusterKeptVersion]) -> Vec<Downgrade> {
    let back = |kept: &&ClusterKeptVersion| {
        let to = snapshot_index_of(&kept.binding)?;
        // After a restore, the hub reuses indexes that clusters have recorded. A higher index is still a later version.
        let goes_back = to < latest && kept.revision().is_some_and(|has| has.index > to);
        goes_back.then(|| Downgrade {
            cluster: kept.cluster().to_owned(),
            to,
            latest,
        })
    };
    kept.iter().filter_map(back).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::restore::kept::tests::kept;

    #[test]
    fn downgrade_is_reported_only_if_a_later_snapshot_exists() {
        // In all rows, the binding refers to version 3.
        let rows = [
            ("d/u/5/h", 5, true),
            ("d/u/5/h", 4, true),
            ("d/u/5/h", 3, false),
            ("d/u/3/h", 5, false),
            ("d/u/2/h", 5, false),
            ("d", 5, false),
        ];
        for (record, latest, goes_back) in rows {
            let one = kept("east", record, "UnknownVersion");
            let found = downgrades_below(latest, &[&one]);
            let expected = Downgrade {
                cluster: "east".to_owned(),
                to: 3,
                latest,
            };
            let expected: Vec<Downgrade> = goes_back.then_some(expected).into_iter().collect();
            assert_eq!(found, expected, "{record} with {latest}");
        }
    }
}
