//! The data that a placement has left on clusters. The status reports it, and no decision waits for it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube_core::ResourceExt;
use windlass_api::member::{LeftData, MemberCluster};
use windlass_api::{ObjectKey, text};

/// How many objects and clusters a message names.
const NAMED: usize = 5;

/// What these clusters report about a placement, by cluster.
#[must_use]
pub fn of(placement: &ObjectKey, clusters: &[Arc<MemberCluster>]) -> BTreeMap<String, LeftData> {
    let (name, mut all) = (placement.to_string(), BTreeMap::new());
    for cluster in clusters {
        let own = LeftData::on(cluster).iter().find(|it| it.placement == name);
        all.extend(own.map(|it| (cluster.name_any(), it.clone())));
    }
    all
}

/// Names the objects and their clusters.
#[must_use]
pub fn describe(left: &BTreeMap<String, LeftData>) -> String {
    let mut objects = BTreeSet::new();
    objects.extend(left.values().flat_map(|it| &it.objects));
    format!(
        "{} on {}",
        text::some_of(objects, NAMED),
        text::some_of(left.keys(), NAMED)
    )
}

/// Says what is left, and what to do. None if nothing is.
#[must_use]
pub fn message(left: &BTreeMap<String, LeftData>) -> Option<String> {
    let (cluster, first) = left.first_key_value()?;
    Some(format!(
        "Data stays without its app: {}. To use it again, place it there again. To delete it: windlass orphans delete \
         {} --cluster {cluster}",
        describe(left),
        first.placement
    ))
}
