//! What a MemberCluster says about its agent and its delivery mode.

use windlass_api::labels::CORDON_KEY;
use windlass_api::member::MemberCluster;
use windlass_api::placement::PlacementPolicy;
use windlass_scheduler::tolerates;

/// Type of the agent that delivers placements.
pub const MEMBER_AGENT: &str = "MemberAgent";

#[must_use]
pub fn is_cordoned(cluster: &MemberCluster) -> bool {
    cluster
        .spec
        .taints
        .iter()
        .flatten()
        .any(|it| it.key == CORDON_KEY)
}

pub(crate) fn has_untolerated_taint(
    cluster: &MemberCluster,
    policy: Option<&PlacementPolicy>,
) -> bool {
    let tolerations = policy
        .and_then(|it| it.tolerations.as_deref())
        .unwrap_or_default();
    let mut taints = cluster.spec.taints.iter().flatten();
    taints.any(|taint| !tolerations.iter().any(|it| tolerates(it, taint)))
}
