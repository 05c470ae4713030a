//! What a MemberCluster says about its agent and its delivery mode.

use windlass_api::labels::CORDON_KEY;
use windlass_api::member::MemberCluster;

/// Whether the hub delivers to a cluster itself.
#[must_use]
pub fn is_push(cluster: &MemberCluster) -> bool {
    cluster.is_push()
}

/// Type of the agent that delivers placements.
pub const MEMBER_AGENT: &str = "MemberAgent";

#[doc(hidden)]
#[must_use]
pub fn is_cordoned(cluster: &MemberCluster) -> bool {
    cluster
        .spec
        .taints
        .iter()
        .flatten()
        .any(|it| it.key == CORDON_KEY)
}
