//! Names of AppliedWorks and Works, and the placements that belong to a name.

use windlass_api::{ObjectKey, names};
use windlass_objects::parent::{Parent, Rival};

/// Usual name of the AppliedWork of a placement.
#[must_use]
pub fn name_of(placement: &ObjectKey) -> String {
    names::work(&placement.namespace, &placement.name)
}

/// What determines the name of a placement's Works. `exists` reports whether a placement exists.
#[must_use]
pub fn parent(placement: ObjectKey, exists: impl Fn(&ObjectKey) -> bool) -> Parent {
    let conflict = conflicting_placement(&placement).map(|conflict| match exists(&conflict) {
        true => Rival::Present,
        false => Rival::Possible,
    });
    Parent {
        placement,
        rival: conflict,
    }
}

/// The placement of the other scope whose Works would have the same names.
fn conflicting_placement(placement: &ObjectKey) -> Option<ObjectKey> {
    if placement.namespace.is_empty() {
        // Names of namespaces contain no dot.
        let (namespace, name) = placement.name.split_once('.')?;
        return Some(ObjectKey::namespaced(namespace, name));
    }
    let base = names::work_base(&placement.namespace, &placement.name);
    Some(ObjectKey::cluster(base))
}

/// The placements that a Work of that name may belong to. Why there can be several: see [`names::work`].
#[must_use]
pub fn placements_of(work: &str) -> Vec<ObjectKey> {
    let usual = names::unhashed(work).unwrap_or(work);
    let Some(base) = usual.strip_suffix("-work") else {
        return Vec::new();
    };
    let cluster = ObjectKey::cluster(base);
    [conflicting_placement(&cluster), Some(cluster)]
        .into_iter()
        .flatten()
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_name_maps_back_to_its_possible_placements() {
        let cluster = ObjectKey::cluster;
        let namespaced = ObjectKey::namespaced;
        for (work, placement) in [
            ("web-work", cluster("web")),
            ("web-work-work", cluster("web-work")),
            ("a.web-work", namespaced("a", "web")),
            ("a.web-work", cluster("a.web")),
            ("a.b.web-work", namespaced("a", "b.web")),
            ("a.web-0123abcd-work", namespaced("a", "web-0123abcd")),
            ("a.web-work-h0123abcd", namespaced("a", "web")),
        ] {
            assert!(placements_of(work).contains(&placement), "{work}");
        }
        for placement in [cluster("web"), cluster("a.b"), namespaced("a", "b")] {
            let parent = parent(placement.clone(), |_| false);
            for name in [parent.usual_name(), parent.hashed_name()] {
                assert!(placements_of(&name).contains(&placement), "{name}");
            }
        }
        assert!(placements_of("other").is_empty());
    }

    #[test]
    fn placement_of_the_other_scope_can_have_the_same_work_name() {
        let (cluster, namespaced) = (ObjectKey::cluster, ObjectKey::namespaced);
        for (placement, conflict) in [
            (cluster("web"), None),
            (cluster("a.web"), Some(namespaced("a", "web"))),
            (cluster("a.b.web"), Some(namespaced("a", "b.web"))),
            (namespaced("a", "web"), Some(cluster("a.web"))),
        ] {
            assert_eq!(
                crate::works::names::conflicting_placement(&placement),
                conflict,
                "{placement}"
            );
            let there = parent(placement.clone(), |key| Some(key) == conflict.as_ref());
            assert_eq!(there.rival, conflict.as_ref().map(|_| Rival::Present));
            let alone = parent(placement, |_| false);
            assert_eq!(alone.rival, conflict.map(|_| Rival::Possible));
        }
    }
}
