//! What a placement tells those that depend on it.

use std::collections::BTreeSet;

/// Where a placement has an earlier version than the one on the hub, or has not passed its checks. By default, nowhere.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RolloutLag {
    /// The latest version is not known yet, so every cluster may lack it.
    pub(crate) is_unknown: bool,
    pub(crate) clusters: BTreeSet<String>,
    /// The latest version has failed, or a user has rolled it back.
    pub(crate) has_failed: bool,
}

impl RolloutLag {
    /// The value until the placement has had a plan.
    #[must_use]
    pub fn unknown() -> Self {
        Self {
            is_unknown: true,
            ..Self::default()
        }
    }

    pub(super) fn includes(&self, cluster: &str) -> bool {
        self.is_unknown || self.clusters.contains(cluster)
    }
}
