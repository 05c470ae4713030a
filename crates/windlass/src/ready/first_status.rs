//! The wait for the first status of a custom resource. A status in KubeFleet's form doesn't show it; the bindings do.

use std::sync::Arc;

use kube::Client;
use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::ObjectKey;
use windlass_api::scoped::{Binding, Placement};
use windlass_cluster::ApiError;
use windlass_frontend::{Failure, api_failure, objects};
use windlass_plan::removal::selected;
use windlass_status::ready::{is_untrackable, pending_status};
use windlass_views::placement::entries;

use super::{waiting_readiness, warn};

/// Whether a status that looks ready may hide this wait.
pub(super) fn may_be_hidden(placement: &Placement, found: &Readiness) -> bool {
    found.state == State::Ready && Readiness::reported(placement).is_none()
}

/// The wait of the first binding that has one.
pub(super) fn find_wait(bindings: &[Arc<Binding>]) -> Option<Readiness> {
    selected(bindings).find_map(|it| {
        let why = &pending_status(it)?.message;
        Some(waiting_readiness(&format!(
            "{}: {why}",
            it.spec.target_cluster
        )))
    })
}

/// Reads the bindings if a cluster has objects whose availability is unknown. Without the right to, it only warns.
pub(super) async fn read_wait(
    hub: &Client,
    placement: &Placement,
) -> Result<Option<Readiness>, Failure> {
    let entries = entries(placement).iter();
    let mut conditions = entries.flat_map(|it| it.conditions.iter().flatten());
    if !conditions.any(is_untrackable) {
        return Ok(None);
    }
    let key = ObjectKey::of(placement);
    match objects::owned_by::<Binding>(hub, &key).await {
        Ok(all) => Ok(find_wait(&Vec::from_iter(all.into_iter().map(Arc::new)))),
        Err(error) if error.is_outage() => Ok(Some(waiting_readiness(error.message()))),
        Err(ApiError::Rejected(_)) => {
            warn(
                &key,
                "a custom resource may have no status yet; to wait for that, get the right to list the bindings",
            );
            Ok(None)
        }
        Err(error) => Err(api_failure("reading the bindings", &error)),
    }
}
