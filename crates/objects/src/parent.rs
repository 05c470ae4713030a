//! Determines which placement an AppliedWork belongs to. The AppliedWorks of ClusterResourcePlacement `ns.x` and
//! ResourcePlacement `ns/x` would have the same name. So labels identify the placement that has this name, and the
//! other placement uses a name with a hash.

use kube_core::ObjectMeta;
use kube_core::ResourceExt;
use serde::{Deserialize, Serialize};
use windlass_api::work::AppliedWork;
use windlass_api::{ObjectKey, labels, names};
use windlass_status::digest::Digest;

/// The facts about a placement that determine the name of its AppliedWork.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Parent {
    /// The placement's namespace and name.
    pub placement: ObjectKey,
    /// Set if the name could collide with that of a placement in the other scope.
    pub rival: Option<Rival>,
}

/// Whether another placement may claim the same AppliedWork.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rival {
    /// No placement with a colliding name exists now, but one could be created.
    Possible,
    /// A placement with a colliding name exists.
    Present,
    /// The hub's Works show that the other placement has the usual name. It may have been deleted since.
    Wins,
    /// The hub's Works show that the other placement does not have the usual name. This overrides the cluster's labels.
    Loses,
}

impl Parent {
    /// Returns the name of the AppliedWork when there is no collision.
    #[must_use]
    pub fn usual_name(&self) -> String {
        names::work(&self.placement.namespace, &self.placement.name)
    }

    /// Returns the name to use if the usual name belongs to another placement.
    #[must_use]
    pub fn hashed_name(&self) -> String {
        names::hashed(&self.usual_name(), &unique(&self.placement))
    }

    /// Whether an AppliedWork with the usual name belongs to this placement. KubeFleet's agent sets no labels. If both
    /// placements exist, an unlabelled AppliedWork belongs to the cluster-scoped one.
    pub fn owns(&self, work: &AppliedWork) -> bool {
        match whose(work) {
            Some(placement) => placement == self.placement,
            None => self.placement.namespace.is_empty() || self.rival != Some(Rival::Present),
        }
    }

    /// Labels an AppliedWork with this placement.
    pub fn mark(&self, meta: &mut ObjectMeta) {
        let labels = meta.labels.get_or_insert_default();
        labels.remove(labels::PARENT_NAMESPACE);
        let ObjectKey { namespace, name } = &self.placement;
        labels.insert(labels::PARENT_PLACEMENT.to_owned(), name.clone());
        if !namespace.is_empty() {
            let key = labels::PARENT_NAMESPACE.to_owned();
            labels.insert(key, namespace.clone());
        }
    }
}

/// Returns 8 hexadecimal digits that distinguish placements whose generated names would collide.
#[must_use]
pub fn unique(placement: &ObjectKey) -> String {
    let mut text = Digest::of_bytes(placement.to_string().as_bytes()).to_string();
    text.truncate(8);
    text
}

/// The placement of an AppliedWork, according to its labels.
pub fn whose(work: &AppliedWork) -> Option<ObjectKey> {
    let labels = work.labels();
    let name = labels.get(labels::PARENT_PLACEMENT)?;
    let namespace = labels.get(labels::PARENT_NAMESPACE);
    Some(ObjectKey::namespaced(
        namespace.map(String::as_str).unwrap_or_default(),
        name,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn work(labels: &[(&str, &str)]) -> AppliedWork {
        let mut work = AppliedWork::default();
        for (key, value) in labels {
            work.labels_mut()
                .insert((*key).to_owned(), (*value).to_owned());
        }
        work
    }

    #[test]
    fn labels_identify_the_owner_when_applied_work_names_collide() {
        let parent = |placement: ObjectKey, rival| Parent { placement, rival };
        let of_cluster = |rival| parent(ObjectKey::cluster("web.shop"), Some(rival));
        let of_namespace = |rival| parent(ObjectKey::namespaced("web", "shop"), Some(rival));
        let name = labels::PARENT_PLACEMENT;
        let namespace = labels::PARENT_NAMESPACE;
        for (what, work, cluster, namespaced) in [
            ("the cluster's", work(&[(name, "web.shop")]), true, false),
            (
                "the namespace's",
                work(&[(name, "shop"), (namespace, "web")]),
                false,
                true,
            ),
            (
                "another namespace's",
                work(&[(name, "shop"), (namespace, "api")]),
                false,
                false,
            ),
            ("another's", work(&[(name, "other")]), false, false),
        ] {
            for rival in [Rival::Possible, Rival::Present] {
                assert_eq!(of_cluster(rival).owns(&work), cluster, "{what}");
                assert_eq!(of_namespace(rival).owns(&work), namespaced, "{what}");
            }
        }
        let unlabelled = work(&[]);
        assert!(of_cluster(Rival::Present).owns(&unlabelled));
        assert!(!of_namespace(Rival::Present).owns(&unlabelled));
        assert!(of_namespace(Rival::Possible).owns(&unlabelled));
        let (one, other) = (of_cluster(Rival::Present), of_namespace(Rival::Present));
        assert_eq!(one.usual_name(), other.usual_name());
        assert_ne!(one.hashed_name(), other.hashed_name());
        for parent in [one, other] {
            let mut marked = work(&[]);
            parent.mark(&mut marked.metadata);
            assert_eq!(whose(&marked), Some(parent.placement));
        }
    }
}
