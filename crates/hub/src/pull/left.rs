//! Records objects that placements have left on a cluster with an agent. Such an object still belongs to the
//! AppliedWork named after its Work, but no Work lists it. So the cluster's namespace on the hub records the names of
//! those Works, and the Namespaces of the objects. Neither is ever deleted on the cluster after that. It also records
//! the data among the objects, for the cluster's status.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::Namespace;
use kube::ResourceExt;
use kube::core::PartialObjectMetaExt;
use windlass_api::member::LeftData;
use windlass_api::registry::keys;
use windlass_api::{ObjectKey, names};
use windlass_cluster::ApiError;
use windlass_objects::manifest::ManifestId;

use super::deliver::Pull;
use crate::caches::works::PullCaches;

/// The names of the Works, and the Namespaces, in which objects were left on a cluster.
#[derive(Clone, Default, PartialEq, Eq)]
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
        Self(
            entries
                .filter(|it| !it.is_empty())
                .map(str::to_owned)
                .collect(),
        )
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

    /// Adds the data that a placement leaves, and forgets that which is placed again or deleted.
    pub(crate) fn set_data(
        &mut self,
        placement: &ObjectKey,
        left: &[ManifestId],
        no_longer_left: &[ManifestId],
    ) {
        let known = Vec::from_iter(left.iter().chain(no_longer_left).map(ToString::to_string));
        self.0
            .retain(|it| data_of(it).is_none_or(|(_, id)| known.iter().all(|it| it != id)));
        self.0
            .extend(left.iter().map(|id| format!("Data/{placement}={id}")));
    }

    /// The value for the cluster's status.
    pub(crate) fn left_data(&self) -> Vec<LeftData> {
        let mut all = BTreeMap::<String, BTreeSet<String>>::new();
        for (placement, id) in self.0.iter().filter_map(|it| data_of(it)) {
            all.entry(placement.to_owned())
                .or_default()
                .insert(id.to_owned());
        }
        LeftData::list(all)
    }

    /// Changes the record of a cluster. Returns whether that took a write.
    pub(crate) async fn update(
        pull: &Pull,
        cluster: &str,
        change: impl Fn(&mut Self),
    ) -> Result<bool, ApiError> {
        let (caches, writer) = (&pull.caches, &pull.writer);
        let cached = Self::read_for_cluster(caches, cluster);
        let mut record = cached.clone();
        change(&mut record);
        if record == cached {
            return Ok(false);
        }
        let Some(mut live) = writer
            .get::<Namespace>(None, &names::member_namespace(cluster))
            .await?
        else {
            return Ok(false);
        };
        let mut record = Self::parse(live.annotations().get(keys::LEFT_ON_CLUSTER));
        change(&mut record);
        let text = Vec::from_iter(record.0).join(",");
        live.annotations_mut()
            .insert(keys::LEFT_ON_CLUSTER.to_owned(), text);
        let live = writer.replace(&live).await?;
        caches
            .namespaces
            .observe(live.metadata.into_response_partial());
        Ok(true)
    }
}

/// The placement and the object, if an entry is about data.
fn data_of(entry: &str) -> Option<(&str, &str)> {
    entry.strip_prefix("Data/")?.split_once('=')
}
