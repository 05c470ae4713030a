//! The other apps that have objects which a placement would add to a cluster.

use std::collections::{BTreeMap, BTreeSet};

use kube::Client;
use windlass_api::text::{natural, some_of};
use windlass_cluster::ApiError;
use windlass_objects::deletion::is_container;
use windlass_objects::manifest::ManifestId;

use super::super::HubState;
use super::super::live::Proposal;
use super::read::read_other_placements;

/// How many objects and clusters a warning names.
const NAMED: usize = 3;

/// A warning for each such app. `added` has the objects of each cluster, without their API versions. Apps share
/// Namespaces and definitions, so those don't count.
///
/// # Errors
/// The hub did not answer.
pub async fn read_rivals(
    client: &Client,
    live: &HubState,
    proposed: Vec<Proposal>,
    added: &BTreeMap<String, BTreeSet<ManifestId>>,
) -> Result<Vec<String>, ApiError> {
    let ids = BTreeSet::from_iter(added.values().flatten().filter(|it| !is_container(it)));
    if ids.is_empty() {
        return Ok(Vec::new());
    }
    let (others, _) = read_other_placements(client, live, proposed, &ids).await?;
    let mut warnings = Vec::new();
    for other in others {
        let (mut objects, mut clusters) = (BTreeSet::new(), Vec::new());
        for (cluster, theirs) in &other.wanted {
            let is_added = |id: &&ManifestId| {
                let ours = added.get(cluster);
                !is_container(id) && ours.is_some_and(|it| it.contains(&id.any_version()))
            };
            let both = Vec::from_iter(theirs.iter().map(|it| &it.id).filter(is_added));
            clusters.extend((!both.is_empty()).then_some(cluster));
            objects.extend(both);
        }
        clusters.sort_by_cached_key(|it| natural(it));
        warnings.extend((!objects.is_empty()).then(|| {
            format!(
                "the app {} already places {} on {}; an object belongs to one app, so check that both \
                 belong there, and then rename it, or remove it from the app whose content must not run there",
                other.key,
                some_of(&objects, NAMED),
                some_of(&clusters, NAMED)
            )
        }));
    }
    Ok(warnings)
}
