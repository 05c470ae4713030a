//! What a placement's class changes about a rollback.

use kube::Client;
use windlass_api::class::{PlacementClass, class_of};
use windlass_api::scoped::{Placement, Scope};

use crate::checks;

/// The strategy of the automatic runs of a placement, if the user can read its class.
pub(crate) async fn read_class_strategy(client: &Client, placement: &Placement) -> Option<String> {
    strategy_of(checks::class(client, placement).await?)
}

fn strategy_of(class: PlacementClass) -> Option<String> {
    Some(class.spec.auto_run?.strategy_name)
}

/// Whether the hub may use the ClusterStagedUpdateStrategy of this name for a run of a ResourcePlacement. It does so
/// for the strategy of the class. If the user can't read the class, the hub decides later.
pub(crate) async fn can_use_cluster_strategy(
    client: &Client,
    placement: &Placement,
    name: &str,
) -> bool {
    if Scope::of(placement) != Scope::Namespaced || class_of(placement).is_none() {
        return false;
    }
    let class = checks::class(client, placement).await;
    class.is_none_or(|class| strategy_of(class).is_some_and(|own| own == name))
}
