//! Bindings without their placement. Somebody removed the placement's finalizer, its CustomResourceDefinition was
//! deleted, or somebody is restoring a backup and the bindings came first. None of this shows that somebody wants the
//! placed objects to be removed. So the bindings and the objects stay, and the hub reports that. A new placement of
//! the same name takes over the bindings.

use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::registry::reasons;
use windlass_api::scoped::{Binding, Placement, Scope};
use windlass_cluster::ApiError;
use windlass_cluster::worker::Next;
use windlass_status::transitions::Transition;

use super::actor::Actor;
use crate::observe::actors::kept;

impl Actor {
    /// Reconciles the bindings of a placement that does not exist.
    pub(super) async fn reconcile_missing_placement(
        &self,
        key: &ObjectKey,
    ) -> Result<Next, ApiError> {
        self.forget_content(key);
        self.world.queues.rate_limit.forget(key);
        self.world.confirmed.stop_waiting(key);
        self.world.decisions.forget(key);
        self.world.history.forget(key);
        self.world.image_sets.forget(key);
        let bindings = self.world.bindings_of(key);
        let known = self.memory.get(key).map(|memory| memory.reported.clone());
        let mut reported = known.unwrap_or_default();
        let is_unreported = |binding: &&Arc<Binding>| {
            let uid = binding.metadata.uid.as_ref();
            binding.metadata.deletion_timestamp.is_none()
                && uid.is_none_or(|uid| !reported.contains(uid))
        };
        let unreported: Vec<Arc<Binding>> =
            bindings.iter().filter(is_unreported).cloned().collect();
        let mut again = None;
        let asks = !unreported.is_empty() || !self.world.runs.open(key).is_empty();
        // The watch of bindings may be ahead of that of placements.
        if asks && !self.exists_on_server(key).await? {
            again = self.end_orphaned_runs(key).await?;
            for binding in &unreported {
                let transition = placement_missing_event(key, binding);
                kept(&transition.reason);
                self.world.observer.record_event(&**binding, transition);
            }
            reported.extend(unreported.iter().filter_map(|binding| binding.uid()));
        }
        reported.retain(|uid| {
            bindings
                .iter()
                .any(|b| b.metadata.uid.as_ref() == Some(uid))
        });
        self.memory.remove(key);
        if !reported.is_empty() {
            self.memory.entry(key.clone()).or_default().reported = reported;
        }
        self.delete_bindings(&self.bindings_of_leaving_clusters(&bindings))
            .await?;
        self.reject_evictions_if_missing(key).await?;
        Ok(again.map_or(Next::Event, Next::After))
    }

    /// Bindings of clusters that somebody has asked to leave. A cluster that does not exist may still be restored.
    fn bindings_of_leaving_clusters(&self, bindings: &[Arc<Binding>]) -> Vec<Arc<Binding>> {
        let leaves = |binding: &&Arc<Binding>| {
            let cluster = self.world.cluster(&binding.spec.target_cluster);
            cluster.is_some_and(|cluster| cluster.metadata.deletion_timestamp.is_some())
        };
        bindings.iter().filter(leaves).cloned().collect()
    }
}

/// The event that a binding has no placement.
fn placement_missing_event(placement: &ObjectKey, binding: &Binding) -> Transition {
    let cluster = &binding.spec.target_cluster;
    let kind = Scope::of_namespace(Some(&placement.namespace));
    let kind = <Placement as kube::Resource>::kind(&kind);
    let note = format!(
        "{kind} {placement} does not exist. The resources that it placed on cluster {cluster} stay as they are. \
             To manage them again, recreate the placement. To delete them and their data: windlass orphans"
    );
    Transition {
        cluster: Some(cluster.clone()),
        ..Transition::warning(reasons::PLACEMENT_MISSING, "Keep", note)
    }
}
