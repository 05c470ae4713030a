//! Lists the bindings that the command line chooses.

use kube::Client;
use windlass_api::labels::placement_selector;
use windlass_api::scoped::{Binding, Scope};
use windlass_api::text::natural;
use windlass_cluster::ApiError;
use windlass_cluster::cache::once::{self, Found};
use windlass_frontend::kubernetes::scoped_apis;
use windlass_frontend::{Failure, api_failure, suggest};
use windlass_views::table::by_key;

use super::BindingSelection;
use crate::restore::kept::ClusterKeptVersion;

/// The bindings of the chosen placements, for all clusters.
pub(crate) async fn list_selected(
    hub: &Client,
    of: &BindingSelection,
) -> Result<Found<Binding>, Failure> {
    let mut apis = scoped_apis::<Binding>(hub, &of.namespace);
    if of.placement.is_some() {
        // A placement without a namespace is cluster-scoped.
        apis.retain(|(scope, _)| *scope == Scope::of_namespace(Some(&of.namespace)));
    }
    let label = of.placement.as_ref();
    let label = label.map(|placement| placement_selector(&placement.name));
    let mut all = Found::default();
    for (_, api) in apis {
        let found = once::list(&api, label.as_deref())
            .await
            .map_err(|error| match error {
                ApiError::NotFound(_) => {
                    let install = suggest::install_crds();
                    format!(
                        "this API server has no placement kinds; to install them, run: {install}"
                    )
                    .into()
                }
                error => api_failure("reading the bindings", &error),
            })?;
        all.extend(found);
    }
    Ok(all)
}

/// The clusters that keep a version unknown to the hub, sorted by placement and name.
pub(crate) fn kept_versions(bindings: Vec<Binding>) -> Vec<ClusterKeptVersion> {
    let mut all: Vec<ClusterKeptVersion> = bindings
        .into_iter()
        .filter_map(ClusterKeptVersion::of)
        .collect();
    all.sort_by_cached_key(|kept| (by_key(&kept.placement), natural(kept.cluster())));
    all
}
