//! Checks that a rollback can restore the earlier overrides.

use std::collections::BTreeSet;

use kube::Api;
use windlass_api::ObjectKey;
use windlass_api::binding::BindingState;
use windlass_api::overrides::{ClusterResourceOverrideSnapshot, ResourceOverrideSnapshot};
use windlass_api::scoped::Binding;
use windlass_api::text::some_of;
use windlass_cluster::{ApiError, Writer};
use windlass_plan::owner::named_by;
use windlass_plan::planner::history::History;

use crate::{Failure, api_failure};

/// The maximum number of cluster names in a warning.
const NAMED: usize = 5;

/// Checks that the overrides that ran with `index` can be restored. `before` is the run that replaced them, if there is
/// one. Returns a warning if some clusters get the current overrides.
pub(crate) async fn check_restorable(
    hub: &Writer,
    history: &History<'_>,
    bindings: &[Binding],
    index: u64,
    before: Option<&str>,
) -> Result<Option<String>, Failure> {
    let ran = history.before(index, before).unwrap_or_default();
    let (mut needed, mut unknown) = (BTreeSet::new(), Vec::new());
    for binding in bindings
        .iter()
        .filter(|binding| binding.spec.state != BindingState::Unscheduled)
    {
        let cluster = binding.spec.target_cluster.as_str();
        match ran.get(cluster) {
            Some(ran) => {
                let has = named_by(&binding.spec);
                needed.extend(ran.snapshots().into_iter().filter(|key| !has.contains(key)));
            }
            None => unknown.push(cluster),
        }
    }
    require_snapshots(hub, needed, index).await?;
    Ok(current_overrides_warning(unknown, index).filter(|_| history.has_overrides()))
}

/// Fails if one of these override snapshots is gone.
pub(crate) async fn require_snapshots(
    hub: &Writer,
    needed: BTreeSet<ObjectKey>,
    index: u64,
) -> Result<(), Failure> {
    for key in needed {
        if is_gone(hub, &key).await? {
            return Err(format!(
                "the clusters can't get back what they ran with version {index}, because override snapshot {key} no \
                 longer exists; nothing was changed; to go back with the current overrides, add --current-overrides"
            )
            .into());
        }
    }
    Ok(())
}

fn current_overrides_warning(mut clusters: Vec<&str>, index: u64) -> Option<String> {
    clusters.sort_unstable();
    clusters.dedup();
    (!clusters.is_empty()).then(|| {
        format!(
            "No update run records that version {index} ran on {}, so the overrides that it had on other clusters apply there, or else the current overrides",
            some_of(&clusters, NAMED)
        )
    })
}

/// If the user can't read a snapshot, the hub checks it before it changes a cluster.
async fn is_gone(hub: &Writer, key: &ObjectKey) -> Result<bool, Failure> {
    let client = hub.client().clone();
    let is_gone = if key.namespace.is_empty() {
        let api = Api::<ClusterResourceOverrideSnapshot>::all(client);
        api.get_opt(&key.name).await.map(|it| it.is_none())
    } else {
        let api = Api::<ResourceOverrideSnapshot>::namespaced(client, &key.namespace);
        api.get_opt(&key.name).await.map(|it| it.is_none())
    };
    match is_gone.map_err(ApiError::from_kube) {
        Ok(is_gone) => Ok(is_gone),
        Err(ApiError::Rejected(_)) => Ok(false),
        Err(error) => Err(api_failure("reading the override snapshots", &error)),
    }
}
