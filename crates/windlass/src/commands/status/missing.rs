//! Finds missing placements that still have bindings. Their objects remain on the clusters.

use std::collections::BTreeMap;

use kube::Client;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::{ObjectKey, text};
use windlass_cluster::cache::once::Found;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::{ApiErrorContext, scoped_apis};
use windlass_frontend::objects::list_metadata;
use windlass_plan::owner::placement_of;

/// Counts the bindings of each missing placement. `placements` are those of the namespace; an empty namespace means
/// both scopes.
pub(crate) async fn find_missing_placements(
    client: &Client,
    namespace: &str,
    placements: &Found<Placement>,
) -> Result<BTreeMap<ObjectKey, usize>, Failure> {
    let mut missing =
        remove_existing_placements(count_bindings(client, namespace).await?, placements);
    if !missing.is_empty() {
        // List the placements again, because some may have been created since `placements` was read.
        missing =
            remove_existing_placements(missing, &super::list_placements(client, namespace).await?);
    }
    Ok(missing)
}

fn remove_existing_placements(
    mut bound: BTreeMap<ObjectKey, usize>,
    placements: &Found<Placement>,
) -> BTreeMap<ObjectKey, usize> {
    for placement in &placements.objects {
        bound.remove(&ObjectKey::of(placement));
    }
    for placement in &placements.unreadable {
        bound.remove(&placement.key);
    }
    bound
}

/// Counts the bindings of each placement.
async fn count_bindings(
    client: &Client,
    namespace: &str,
) -> Result<BTreeMap<ObjectKey, usize>, Failure> {
    let mut bound = BTreeMap::new();
    for (_, api) in scoped_apis::<Binding>(client, namespace) {
        // Users who may read only placements still get their list.
        let bindings = none_if_refused_or_missing(list_metadata(&api).await)
            .context("reading the bindings")?;
        for placement in bindings.iter().flatten().filter_map(placement_of) {
            *bound.entry(placement).or_default() += 1;
        }
    }
    Ok(bound)
}

/// Reports placements that have bindings but don't exist.
pub(crate) fn format_missing_placements(missing: &BTreeMap<ObjectKey, usize>) -> String {
    let describe = |(placement, clusters): (&ObjectKey, &usize)| {
        let clusters = text::count(clusters, "cluster");
        format!(
            "\n{placement} does not exist, and what it placed stays on {clusters}. Create the placement again, or \
             delete what is left, with its data: windlass orphans\n"
        )
    };
    missing.iter().map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_warning_names_each_missing_placement() {
        let bound = BTreeMap::from([
            (ObjectKey::cluster("shop"), 3),
            (ObjectKey::cluster("web"), 2),
            (ObjectKey::namespaced("a", "b"), 1),
        ]);
        let mut found = Found::default();
        found
            .objects
            .push(Placement::new("shop", Default::default()));
        let text = format_missing_placements(&remove_existing_placements(bound, &found));
        for part in ["web does not exist", "on 2 clusters", "a/b does not exist"] {
            assert!(text.contains(part), "{text}");
        }
        assert!(!text.contains("shop"), "{text}");
        assert_eq!(super::format_missing_placements(&BTreeMap::new()), "");
    }
}
