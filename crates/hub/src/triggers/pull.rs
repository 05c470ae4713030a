//! The triggers of the objects in the members' namespaces.

use std::collections::BTreeSet;
use std::sync::Arc;

use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::api::rbac::v1::ClusterRole;
use kube::core::PartialObjectMeta;
use kube::{Resource, ResourceExt};
use windlass_api::pull::InternalMemberCluster;
use windlass_api::scoped::Binding;
use windlass_api::{ObjectKey, names};
use windlass_cluster::Cache;
use windlass_cluster::cache::OnChange;
use windlass_plan::works::meta::WorkMeta;

use super::Triggers;
use crate::caches::scoped::ScopedCache;
use crate::caches::works::{binding_of, is_equivalent, target_index_key_of};
use crate::caches::{self, BY_TARGET};
use crate::queues::enqueue;

impl Triggers {
    /// Handles changes of Works. A Work's label may name an earlier binding than the one that waits for it.
    pub(crate) fn work_handler(&self, bindings: ScopedCache<Binding>) -> OnChange<WorkMeta> {
        let bindings_of = move |work: &WorkMeta| {
            let current =
                target_index_key_of(work).map(|it| bindings.keys_by_index(BY_TARGET, &it));
            current.into_iter().flatten().chain(binding_of(work))
        };
        let queues = self.queues.clone();
        Arc::new(move |change| {
            if let (Some(old), Some(new)) = (&change.old, &change.new)
                && is_equivalent(old, new)
            {
                return;
            }
            // Works that exist at the start are read when their binding is reconciled.
            let both = [&change.new, &change.old].into_iter().flatten();
            let bindings: BTreeSet<ObjectKey> = both.flat_map(|work| bindings_of(work)).collect();
            for binding in bindings.into_iter().filter(|_| !change.initial) {
                queues.bindings.add(binding);
            }
            // A cluster that is leaving waits until its last Work is deleted.
            if change.new.is_none()
                && let Some(cluster) = names::cluster_of_namespace(&change.key.namespace)
            {
                queues.clusters.add(cluster.to_owned());
            }
        })
    }
}

impl caches::works::Triggers for Triggers {
    fn agent(&self) -> OnChange<InternalMemberCluster> {
        let queue = self.queues.clusters.clone();
        Arc::new(move |change| {
            if let Some(cluster) = names::cluster_of_namespace(&change.key.namespace) {
                enqueue(&queue, cluster.to_owned(), change.initial);
            }
        })
    }

    fn prepared<K: Resource + 'static>(
        &self,
        namespace: impl Fn(&K) -> String + Send + Sync + 'static,
    ) -> OnChange<K> {
        let queue = self.queues.clusters.clone();
        Arc::new(move |change| {
            let object = change.new.as_deref().or(change.old.as_deref());
            let namespace = object.map(&namespace).unwrap_or_default();
            if !change.initial
                && let Some(cluster) = names::cluster_of_namespace(&namespace)
            {
                queue.add(cluster.to_owned());
            }
        })
    }

    /// Guard rails that are installed later must get an exception for every agent.
    fn guard_rails(
        &self,
        namespaces: &Cache<PartialObjectMeta<Namespace>>,
    ) -> OnChange<PartialObjectMeta<ClusterRole>> {
        let (queue, namespaces) = (self.queues.clusters.clone(), namespaces.clone());
        Arc::new(move |change| {
            for namespace in namespaces.list() {
                if let Some(cluster) = names::cluster_of_namespace(&namespace.name_any())
                    && !change.initial
                {
                    queue.add(cluster.to_owned());
                }
            }
        })
    }
}
