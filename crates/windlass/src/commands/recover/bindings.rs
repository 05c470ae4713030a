//! Lists the bindings that the command line chooses.

use kube::{Api, Client};
use windlass_api::collections::StableSort;
use windlass_api::labels;
use windlass_api::scoped::{Binding, Scope};
use windlass_api::text::natural;
use windlass_client::{Failure, api_failure, suggest};
use windlass_cluster::ApiError;
use windlass_cluster::cache::once::{self, Found};
use windlass_hub::caches::scoped::api_in;
use windlass_views::table::by_key;

use super::Selection;
use crate::restore::kept::Kept;

/// The bindings of the chosen placements, for all clusters.
pub async fn bindings(hub: &Client, of: &Selection) -> Result<Found<Binding>, Failure> {
    let scopes: &[Scope] = match (&of.placement, of.namespace.as_str()) {
        (None, "") => &Scope::BOTH,
        (_, namespace) => &[Scope::of_namespace(Some(namespace))],
    };
    let label = of.placement.as_ref();
    let label = label.map(|placement| format!("{}={}", labels::PARENT_PLACEMENT, placement.name));
    let mut all = Found::default();
    for scope in scopes {
        let api: Api<Binding> = match of.namespace.as_str() {
            "" => Api::all_with(hub.clone(), scope),
            namespace => api_in(hub.clone(), namespace),
        };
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

/// The chosen clusters that keep a version, sorted by placement and name.
pub fn among(bindings: Vec<Binding>, of: &Selection) -> Vec<Kept> {
    let mut all: Vec<Kept> = bindings.into_iter().filter_map(Kept::of).collect();
    let wanted = of.cluster.as_deref();
    all.retain(|kept| wanted.is_none_or(|name| kept.cluster() == name));
    all.stable_sort_by_key(|kept| (by_key(&kept.placement), natural(kept.cluster())));
    all
}
