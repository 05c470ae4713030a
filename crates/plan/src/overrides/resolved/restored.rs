//! The overrides of an update run that rolls back: clusters get those that they ran, not the current ones.

use std::sync::Arc;

use windlass_api::ObjectKey;
use windlass_api::member::MemberCluster;

use super::{Lists, Resolved};
use crate::overrides::version::Version;
use crate::record::Labels;

impl Resolved {
    /// Sets the placement and the clusters, which are unset if no override applies at present.
    pub(crate) fn with_placement_and_clusters(
        self,
        placement: ObjectKey,
        clusters: Vec<Arc<MemberCluster>>,
    ) -> Self {
        let base = Self::new(placement, Vec::new(), [], clusters, Vec::new());
        Self {
            placement: base.placement,
            clusters: base.clusters,
            with_values: base.with_values,
            ..self
        }
    }

    /// Gives a cluster earlier overrides, and the labels that they saw if those are known.
    pub(crate) fn restore_cluster_overrides(
        &mut self,
        cluster: &str,
        lists: Lists,
        labels: Option<Labels>,
        find: &dyn Fn(&ObjectKey) -> Option<Version>,
    ) {
        for key in lists.keys() {
            match self.known.get(&key).cloned().or_else(|| find(&key)) {
                Some(version) => drop(self.known.insert(key, version)),
                None => self.set_restore_error(format!(
                    "cluster {cluster} can't go back, because override snapshot {key} no longer exists"
                )),
            }
        }
        self.restored.insert(cluster.to_owned(), (lists, labels));
    }

    /// Records why the earlier overrides can't be restored.
    pub(crate) fn set_restore_error(&mut self, why: String) {
        self.lost.get_or_insert(why);
    }

    /// Why the earlier overrides can't be restored, if they can't.
    pub(crate) fn restore_error(&self) -> Option<&str> {
        self.lost.as_deref()
    }
}
