//! What a placement knows about those that it depends on.

use std::collections::BTreeSet;
use std::sync::Arc;

use windlass_api::ObjectKey;

/// A placement that another one depends on.
#[derive(Clone, Debug)]
pub struct Dependency {
    pub(in crate::planner) key: ObjectKey,
    /// The clusters that it selects.
    pub(in crate::planner) placed: BTreeSet<String>,
    /// The clusters on which its assigned version is available.
    pub(in crate::planner) ready: BTreeSet<String>,
    pub(in crate::planner) lag: Arc<RolloutLag>,
}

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

    pub(in crate::planner) fn includes(&self, cluster: &str) -> bool {
        self.is_unknown || self.clusters.contains(cluster)
    }
}
