//! Records objects that placements have left on a cluster with an agent. Such an object still belongs to the
//! AppliedWork named after its Work, but no Work lists it. So the cluster's namespace on the hub records the names of
//! those Works, and the Namespaces of the objects. Neither is ever deleted on the cluster after that.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::Namespace;
use kube::ResourceExt;
use kube::core::PartialObjectMetaExt;
use windlass_api::registry::keys;
use windlass_api::{ObjectKey, names};
use windlass_cluster::ApiError;

use super::deliver::Pull;
use crate::caches::works::PullCaches;

/// The names of the Works, and the Namespaces, in which objects were left on a cluster.
#[derive(Default)]
pub(crate) struct LeftoverRecord(BTreeSet<String>);

impl LeftoverRecord {
    pub(crate) fn read_for_cluster(caches: &PullCaches, cluster: &str) -> Self {
        let namespace = caches
            .namespaces
            .get(&ObjectKey::cluster(names::member_namespace(cluster)));
        Self::parse(
            namespace
                .as_ref()
                .and_then(|namespace| namespace.annotations().get(keys::LEFT_ON_CLUSTER)),
        )
    }

    fn parse(text: Option<&String>) -> Self {
        let entries = text.into_iter().flat_map(|text| text.split(','));
        Self(entries.map(str::to_owned).collect())
    }

    pub(crate) fn has_work(&self, name: &str) -> bool {
        self.0.contains(&format!("Work/{name}"))
    }

    pub(crate) fn has_namespace(&self, name: &str) -> bool {
        self.0.contains(&format!("Namespace/{name}"))
    }

    /// Adds an object that stays in a Work.
    pub(crate) fn add(&mut self, work: &str, namespace: Option<&str>) {
        self.0.insert(format!("Work/{work}"));
        self.0
            .extend(namespace.map(|name| format!("Namespace/{name}")));
    }

    /// Adds these entries to the record of a cluster.
    pub(crate) async fn persist(&self, pull: &Pull, cluster: &str) -> Result<(), ApiError> {
        let (caches, writer) = (&pull.caches, &pull.writer);
        if self.0.is_subset(&Self::read_for_cluster(caches, cluster).0) {
            return Ok(());
        }
        let Some(mut live) = writer
            .get::<Namespace>(None, &names::member_namespace(cluster))
            .await?
        else {
            return Ok(());
        };
        let known = Self::parse(live.annotations().get(keys::LEFT_ON_CLUSTER));
        let all: Vec<&str> = known.0.union(&self.0).map(String::as_str).collect();
        live.annotations_mut()
            .insert(keys::LEFT_ON_CLUSTER.to_owned(), all.join(","));
        let live = writer.replace(&live).await?;
        caches
            .namespaces
            .observe(live.metadata.into_response_partial());
        Ok(())
    }
}
