//! Which versions a rollback takes from which clusters.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use windlass_api::names::master_snapshot_index;
use windlass_api::scoped::Binding;
use windlass_plan::removal::is_selected;

pub(super) struct Departures {
    /// In order. Only the target, if no cluster changes its version.
    pub versions: Vec<u64>,
    /// The clusters that change their version.
    pub clusters: Vec<String>,
}

impl Departures {
    /// With `only_back`, a cluster keeps an earlier version than the target.
    pub(super) fn of(placement: &str, bindings: &[Binding], target: u64, only_back: bool) -> Self {
        let (mut versions, mut clusters) = (BTreeSet::new(), Vec::new());
        for binding in bindings.iter().filter(|it| is_selected(it)) {
            let has = master_snapshot_index(placement, &binding.spec.resource_snapshot_name);
            let leaves = |has: &u64| match has.cmp(&target) {
                Ordering::Greater => true,
                Ordering::Equal => false,
                Ordering::Less => !only_back,
            };
            if let Some(has) = has.filter(leaves) {
                versions.insert(has);
                clusters.push(binding.spec.target_cluster.clone());
            }
        }
        if versions.is_empty() {
            versions.insert(target);
        }
        Self {
            versions: Vec::from_iter(versions),
            clusters,
        }
    }
}

#[cfg(test)]
mod tests {
    use windlass_api::binding::BindingState;

    use super::*;

    #[test]
    fn only_clusters_that_change_their_version_are_named() {
        // Columns: the versions of a, b and c; only_back; the versions and clusters that a rollback to 3 leaves.
        for (has, only_back, versions, clusters) in [
            ([3, 4, 3], true, &[4][..], "b"),
            ([6, 4, 4], true, &[4, 6], "abc"),
            ([2, 3, 4], true, &[4], "c"),
            ([2, 3, 4], false, &[2, 4], "ac"),
            ([3, 3, 3], true, &[3], ""),
        ] {
            let binding = |(index, name): (&u64, &str)| {
                let mut binding = Binding::default();
                binding.spec.state = BindingState::Bound;
                binding.spec.target_cluster = name.to_owned();
                binding.spec.resource_snapshot_name = format!("web-{index}-snapshot");
                binding
            };
            let bindings = Vec::from_iter(has.iter().zip(["a", "b", "c"]).map(binding));
            let found = Departures::of("web", &bindings, 3, only_back);
            assert_eq!(found.versions, versions, "{has:?}");
            assert_eq!(found.clusters.concat(), clusters, "{has:?}");
        }
    }
}
