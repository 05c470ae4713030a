//! The data that a placement has left on clusters. The status reports it, and no decision waits for it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube_core::ResourceExt;
use serde::Serialize;
use windlass_api::member::{LeftData, MemberCluster};
use windlass_api::{ObjectKey, text};

use crate::works::agent::DeliveryKind;

/// How many objects and clusters a message names.
const NAMED: usize = 5;

/// What one app has left on one cluster.
#[derive(Clone, Debug, Serialize)]
pub struct LeftOnCluster {
    pub cluster: String,
    #[serde(flatten)]
    pub data: LeftData,
    #[serde(skip)]
    pub cleanup: Cleanup,
}

/// How the user can delete left data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cleanup {
    Orphans,
    /// The cluster has KubeFleet's agent, or the user has rights only on the hub.
    ThroughApp,
}

impl Cleanup {
    #[must_use]
    pub fn on(cluster: &MemberCluster) -> Self {
        match DeliveryKind::of(cluster) {
            DeliveryKind::KubeFleetAgent => Self::ThroughApp,
            _ => Self::Orphans,
        }
    }

    /// Says how to get an app's data back, and how to delete it.
    #[must_use]
    pub fn advice(self, app: &str, cluster: &str, flags: &str) -> String {
        let deletion = match self {
            Self::Orphans => format!(": windlass orphans delete {app} --cluster {cluster}"),
            Self::ThroughApp => format!(", do that, and then: windlass remove {app} --delete-data"),
        };
        format!("To use the data again, place the app there again. To delete it{deletion}{flags}")
    }
}

impl LeftOnCluster {
    #[must_use]
    pub fn new(cluster: &MemberCluster, data: LeftData) -> Self {
        Self {
            cluster: cluster.name_any(),
            data,
            cleanup: Cleanup::on(cluster),
        }
    }

    /// What a removal will leave. A cluster reports it only some time afterwards.
    #[must_use]
    pub fn expected(
        placement: &ObjectKey,
        cluster: &str,
        objects: BTreeSet<String>,
        cleanup: Cleanup,
    ) -> Option<Self> {
        let data = LeftData::list([(placement.to_string(), objects)].into()).pop()?;
        Some(Self {
            cluster: cluster.to_owned(),
            data,
            cleanup,
        })
    }

    #[must_use]
    pub fn advice(&self, flags: &str) -> String {
        self.cleanup
            .advice(&self.data.placement, &self.cluster, flags)
    }
}

/// What these clusters report about a placement, by cluster.
#[must_use]
pub fn of(
    placement: &ObjectKey,
    clusters: &[Arc<MemberCluster>],
) -> BTreeMap<String, LeftOnCluster> {
    let (name, mut all) = (placement.to_string(), BTreeMap::new());
    for cluster in clusters {
        let own = LeftData::on(cluster).iter().find(|it| it.placement == name);
        all.extend(own.map(|it| (cluster.name_any(), LeftOnCluster::new(cluster, it.clone()))));
    }
    all
}

/// Names the objects and their clusters.
#[must_use]
pub fn describe(left: &BTreeMap<String, LeftOnCluster>) -> String {
    let mut objects = BTreeSet::new();
    objects.extend(left.values().flat_map(|it| &it.data.objects));
    format!(
        "{} on {}",
        text::some_of(objects, NAMED),
        text::some_of(left.keys(), NAMED)
    )
}

/// Says what is left, and what to do. None if nothing is.
#[must_use]
pub fn message(left: &BTreeMap<String, LeftOnCluster>) -> Option<String> {
    let advice = left.values().next()?.advice("");
    Some(format!(
        "Data stays without its app: {}. {advice}",
        describe(left)
    ))
}
