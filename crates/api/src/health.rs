//! The health of a member cluster (docs/reference/failover.md#health). The scheduler, failover and division all ask
//! here. The stored status decides, not the hub's connections, so that a restart changes nothing.

use k8s_openapi::jiff::Timestamp;
use kube_core::ResourceExt;

use crate::Condition;
use crate::member::MemberCluster;
use crate::registry::keys::LOST;
use crate::registry::{condition_types, reasons};

/// Why a cluster is unhealthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// Its API server or its agent does not answer.
    Unreachable,
    /// An administrator has declared it lost.
    Lost,
    /// Placed Pods wait for a node. The scheduler ignores this, because the cluster may scale up from zero.
    NoNodes,
}

/// The state of an unhealthy cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnhealthyState {
    /// The first cause that applies.
    pub cause: Cause,
    /// When the earliest of the causes began.
    pub since: Timestamp,
    /// Whether only a preview assumes this, so that the time means nothing.
    pub is_assumed: bool,
}

fn condition<'a>(cluster: &'a MemberCluster, type_: &str) -> Option<&'a Condition> {
    let conditions = cluster.status.as_ref()?.conditions.as_deref()?;
    conditions.iter().find(|it| it.type_ == type_)
}

/// Whether a cluster has the annotation `keys::LOST`.
#[must_use]
pub fn is_declared_lost(cluster: &MemberCluster) -> bool {
    let value = cluster.annotations().get(LOST);
    value.is_some_and(|it| it == "true")
}

/// Whether a cluster has nodes, and none of them is ready. One without nodes may still add some.
#[must_use]
pub fn are_nodes_down(cluster: &MemberCluster) -> bool {
    condition(cluster, condition_types::NODES_READY).is_some()
}

/// Whether only credentials keep the hub from knowing a cluster's health. Its apps probably run, so it does not fail
/// over. An agent that reports invalid credentials is on another cluster, which says nothing for the right one.
#[must_use]
pub fn has_only_credential_failure(cluster: &MemberCluster) -> bool {
    let invalid =
        condition(cluster, condition_types::CREDENTIALS_VALID).filter(|it| it.status == "False");
    invalid.is_some_and(|it| cluster.is_push() || it.reason == reasons::TOKEN_EXPIRED)
}

/// None if nothing speaks against a cluster.
#[must_use]
pub fn unhealthy_state(cluster: &MemberCluster) -> Option<UnhealthyState> {
    let failing = |type_| condition(cluster, type_).filter(|it| it.status != "True");
    let (unreachable, idle) = (
        failing(condition_types::HEALTHY),
        failing(condition_types::SERVING),
    );
    let cause = if unreachable.is_some() {
        Cause::Unreachable
    } else if is_declared_lost(cluster) || idle?.reason == reasons::DECLARED_LOST {
        Cause::Lost
    } else {
        Cause::NoNodes
    };
    let times = unreachable.into_iter().chain(idle);
    let since = times.map(|it| it.last_transition_time.0).min();
    // The hub has not yet written the condition for the annotation.
    let since = since.or_else(|| last_change(cluster)).unwrap_or_default();
    let is_assumed = idle.is_none() && unreachable.is_some_and(|it| it.reason == reasons::ASSUMED);
    Some(UnhealthyState {
        cause,
        since,
        is_assumed,
    })
}

/// Since when a cluster has been healthy; none if it is not, or has never reported.
#[must_use]
pub fn healthy_since(cluster: &MemberCluster) -> Option<Timestamp> {
    condition(cluster, condition_types::HEALTHY)?;
    last_change(cluster).filter(|_| unhealthy_state(cluster).is_none())
}

fn last_change(cluster: &MemberCluster) -> Option<Timestamp> {
    let both =
        [condition_types::HEALTHY, condition_types::SERVING].map(|type_| condition(cluster, type_));
    let times = both.into_iter().flatten();
    times.map(|it| it.last_transition_time.0).max()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_cause_makes_a_cluster_unhealthy_from_the_earliest_time() {
        let at = |second| Timestamp::constant(second, 0);
        let of = |type_, status, reason, second| json!({"type": type_, "status": status, "reason": reason, "message": "", "lastTransitionTime": at(second)});
        let (up, down) = (
            of("Healthy", "True", "R", 1),
            of("Healthy", "False", "R", 5),
        );
        let (idle, back) = (
            of(
                condition_types::SERVING,
                "False",
                reasons::NO_READY_NODES,
                3,
            ),
            of(condition_types::SERVING, "True", "R", 7),
        );
        let lost = of(condition_types::SERVING, "False", reasons::DECLARED_LOST, 4);
        for (conditions, annotation, ill, well) in [
            (json!([]), "", None, None),
            (json!([up]), "false", None, Some(1)),
            (json!([up, back]), "", None, Some(7)),
            (json!([down]), "", Some((Cause::Unreachable, 5)), None),
            (
                json!([down, idle]),
                "true",
                Some((Cause::Unreachable, 3)),
                None,
            ),
            (json!([up, idle]), "", Some((Cause::NoNodes, 3)), None),
            (json!([up]), "true", Some((Cause::Lost, 1)), None),
            (json!([up, lost]), "", Some((Cause::Lost, 4)), None),
        ] {
            let cluster = json!({"metadata": {"annotations": {LOST: annotation}},
                "spec": {"identity": {"kind": "User", "name": "x"}}, "status": {"conditions": conditions}});
            let cluster = serde_json::from_value(cluster).unwrap();
            let ill = ill.map(|(cause, second)| UnhealthyState {
                cause,
                since: at(second),
                is_assumed: false,
            });
            assert_eq!(
                (unhealthy_state(&cluster), healthy_since(&cluster)),
                (ill, well.map(at)),
                "{conditions}"
            );
        }
    }
}
