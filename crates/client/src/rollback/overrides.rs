//! Checks that a rollback can restore the earlier overrides.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kube::Api;
use windlass_api::ObjectKey;
use windlass_api::binding::BindingState;
use windlass_api::gitops::GitOpsTool;
use windlass_api::overrides::{ClusterResourceOverrideSnapshot, ResourceOverrideSnapshot};
use windlass_api::scoped::Binding;
use windlass_api::text::some_of;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_cluster::{ApiError, Writer};
use windlass_plan::owner::{named_by, override_kind};
use windlass_plan::planner::history::History;

use crate::kubernetes::ApiErrorContext;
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
        if matches!(
            read_creation_time(hub, &key).await?,
            SnapshotCreationTime::Gone
        ) {
            return Err(format!(
                "the clusters can't get back what they ran with version {index}, because override snapshot {key} no \
                 longer exists; nothing was changed; to go back with the current overrides, add --current-overrides"
            )
            .into());
        }
    }
    Ok(())
}

/// Whether Argo CD or Flux manages an override, as far as the user may know.
pub(super) async fn is_managed_by_tool(hub: &Writer, key: &ObjectKey) -> Result<bool, Failure> {
    let namespace = Some(key.namespace.as_str()).filter(|it| !it.is_empty());
    let live = hub.get_dyn(&override_kind(key), namespace, &key.name).await;
    let live = none_if_refused_or_missing(live).context("reading an override")?;
    Ok(live
        .flatten()
        .is_some_and(|it| GitOpsTool::of(&it.metadata).is_some()))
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

/// When an override snapshot was created.
pub(crate) enum SnapshotCreationTime {
    At(Timestamp),
    Gone,
    /// The user can't read it. The hub checks it before it changes a cluster.
    Unknown,
}

pub(crate) async fn read_creation_time(
    hub: &Writer,
    key: &ObjectKey,
) -> Result<SnapshotCreationTime, Failure> {
    let client = hub.client().clone();
    let found = if key.namespace.is_empty() {
        let api = Api::<ClusterResourceOverrideSnapshot>::all(client);
        api.get_opt(&key.name)
            .await
            .map(|found| found.map(|it| it.metadata))
    } else {
        let api = Api::<ResourceOverrideSnapshot>::namespaced(client, &key.namespace);
        api.get_opt(&key.name)
            .await
            .map(|found| found.map(|it| it.metadata))
    };
    match found.map_err(ApiError::from_kube) {
        Ok(Some(found)) => Ok(found
            .creation_timestamp
            .map_or(SnapshotCreationTime::Unknown, |at| {
                SnapshotCreationTime::At(at.0)
            })),
        Ok(None) => Ok(SnapshotCreationTime::Gone),
        Err(ApiError::Rejected(_)) => Ok(SnapshotCreationTime::Unknown),
        Err(error) => Err(api_failure("reading the override snapshots", &error)),
    }
}
