//! Which placements a change of a member cluster can affect.
//!
//! | what has changed | placements that decide again |
//! |---|---|
//! | whether the cluster exists, its labels, values, taints, pause, deletion | all |
//! | whether the cluster takes part: joined, healthy by its own report or by the hub's verdict, ever sent a heartbeat | all |
//! | the value of a property, its capacity and use | those that select or rank clusters by properties |
//! | its namespaces | those in a namespace |
//! | its heartbeat, messages, times of observations | none |
//!
//! A cluster that reports again after a silence affects all placements, too. Its stored status does not show that,
//! because in a large fleet the hub writes heartbeats less often than a silence lasts.
//! `windlass_hub::heartbeat::ends_silence` detects it instead.
//!
//! The available capacity of a cluster changes all day long. If each of P placements decided again on each change of
//! C clusters, that would cost P × C² an hour.

use std::collections::BTreeMap;

use kube_core::ResourceExt;
use windlass_api::decisions::Pause;
use windlass_api::health::unhealthy_state;
use windlass_api::member::MemberCluster;
use windlass_api::placement::{ClusterSelectorTerm, PlacementPolicy};
use windlass_api::registry::condition_types;
use windlass_api::registry::condition_types::CLUSTER_PROPERTY_COLLECTION_SUCCEEDED;
use windlass_api::values;
use windlass_scheduler::{ClusterView, Membership};
use windlass_status::conditions::find;

use crate::works::agent::AgentKind;

/// The changes of a cluster that can affect where resources are placed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClusterChange {
    /// The change affects all placements.
    pub to_all: bool,
    /// The change affects placements that use properties.
    pub to_properties: bool,
    /// The change affects namespaced placements.
    pub to_namespaced: bool,
}

impl ClusterChange {
    /// Compares two versions of a cluster. `None` means that the cluster did not exist before, or no longer exists.
    #[must_use]
    pub fn of(old: Option<&MemberCluster>, new: Option<&MemberCluster>) -> Self {
        let (Some(old), Some(new)) = (old, new) else {
            return Self {
                to_all: true,
                ..Self::default()
            };
        };
        Self {
            to_all: old.labels() != new.labels()
                || !values::entries(old).eq(values::entries(new))
                || old.spec.taints != new.spec.taints
                || Pause::of(old) != Pause::of(new)
                || old.metadata.deletion_timestamp != new.metadata.deletion_timestamp
                || unhealthy_state(old) != unhealthy_state(new)
                || membership_differs(old, new),
            to_properties: properties_differ(old, new)
                || awaits_properties(old) != awaits_properties(new),
            to_namespaced: reported_namespaces(old) != reported_namespaces(new),
        }
    }

    /// Whether the change requires rescheduling a placement with this policy and scope.
    #[must_use]
    pub fn to(self, policy: Option<&PlacementPolicy>, is_namespaced: bool) -> bool {
        self.to_all
            || self.to_namespaced && is_namespaced
            || self.to_properties && policy.is_some_and(uses_properties)
    }

    /// Whether the change affects no placement.
    #[must_use]
    pub fn to_none(self) -> bool {
        self == Self::default()
    }
}

fn membership_differs(old: &MemberCluster, new: &MemberCluster) -> bool {
    let membership = |cluster| ClusterView::of(cluster).membership;
    let (old, new) = (membership(old), membership(new));
    let timeless = |membership| Membership {
        last_heartbeat: None,
        ..membership
    };
    old.last_heartbeat.is_some() != new.last_heartbeat.is_some() || timeless(old) != timeless(new)
}

fn properties_differ(old: &MemberCluster, new: &MemberCluster) -> bool {
    let (old, new) = (ClusterView::of(old), ClusterView::of(new));
    let properties = |view: &ClusterView<'_>| -> BTreeMap<String, String> {
        let value = |(name, property): (&String, &windlass_api::member::PropertyValue)| {
            (name.clone(), property.value.clone())
        };
        view.properties.iter().map(value).collect()
    };
    let usage = |view: &ClusterView<'_>| {
        view.usage.map(|usage| {
            let amounts = [&usage.capacity, &usage.allocatable, &usage.available];
            amounts.map(Clone::clone)
        })
    };
    properties(&old) != properties(&new) || usage(&old) != usage(&new)
}

/// The names of the cluster's namespaces; none if the cluster does not report them.
fn reported_namespaces(cluster: &MemberCluster) -> Option<(bool, Option<Vec<&String>>)> {
    let status = cluster.status.as_ref()?;
    let conditions = status.conditions.as_deref().unwrap_or_default();
    let names = status.namespaces.as_ref().map(|all| all.keys().collect());
    Some((
        find(conditions, condition_types::NAMESPACE_COLLECTION_SUCCEEDED).is_some(),
        names,
    ))
    .filter(|reported| *reported != (false, None))
}

/// Whether the first report of a cluster's properties is still to come. Windlass reports them, or why it can't.
/// KubeFleet's agent may never do either.
pub(crate) fn awaits_properties(cluster: &MemberCluster) -> bool {
    cluster.status.as_ref().is_some_and(|status| {
        let conditions = status.conditions.as_deref().unwrap_or_default();
        status.resource_usage.is_none()
            && find(conditions, CLUSTER_PROPERTY_COLLECTION_SUCCEEDED).is_none()
            && (cluster.is_push()
                || AgentKind::of(status.agent_status.as_deref()) == Some(AgentKind::Windlass))
    })
}

pub(crate) fn uses_properties(policy: &PlacementPolicy) -> bool {
    let Some(affinity) = policy
        .affinity
        .as_ref()
        .and_then(|all| all.cluster_affinity.as_ref())
    else {
        return false;
    };
    let has_properties = |term: &ClusterSelectorTerm| {
        term.property_selector.is_some() || term.property_sorter.is_some()
    };
    let required = affinity
        .required_during_scheduling_ignored_during_execution
        .iter()
        .flat_map(|required| &required.cluster_selector_terms);
    let preferred = affinity
        .preferred_during_scheduling_ignored_during_execution
        .iter()
        .flatten()
        .map(|preferred| &preferred.preference);
    required.chain(preferred).any(has_properties)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn base() -> Value {
        json!({
            "metadata": { "name": "a", "labels": { "zone": "x" } },
            "spec": { "identity": { "kind": "User", "name": "u" } },
            "status": {
                "conditions": [condition("Joined", "True", "")],
                "agentStatus": [{
                    "type": "MemberAgent", "lastReceivedHeartbeat": "2026-01-01T00:00:00Z",
                    "conditions": [condition("Joined", "True", ""), condition("Healthy", "True", "fine")],
                }],
                "properties": { "kubernetes-fleet.io/node-count": { "value": "3", "observationTime": "2026-01-01T00:00:00Z" } },
                "resourceUsage": { "available": { "cpu": "5" }, "observationTime": "2026-01-01T00:00:00Z" },
                "namespaces": { "web": "" },
            },
        })
    }

    fn condition(type_: &str, status: &str, message: &str) -> Value {
        json!({ "type": type_, "status": status, "reason": "R", "message": message,
                "lastTransitionTime": "2026-01-01T00:00:00Z" })
    }

    fn pause(value: &str) -> Value {
        json!({ "windlass.dev/pause": value })
    }

    fn with(pointer: &str, value: Value) -> MemberCluster {
        let mut cluster = base();
        let (parent, key) = pointer.rsplit_once('/').unwrap();
        cluster.pointer_mut(parent).unwrap()[key] = value;
        serde_json::from_value(cluster).unwrap()
    }

    #[test]
    fn cluster_changes_are_classified_by_the_placements_they_affect() {
        let (none, all) = (
            ClusterChange::default(),
            ClusterChange {
                to_all: true,
                ..ClusterChange::default()
            },
        );
        let properties = ClusterChange {
            to_properties: true,
            ..none
        };
        let namespaced = ClusterChange {
            to_namespaced: true,
            ..none
        };
        let agent = "/status/agentStatus/0";
        let health = |status: &str, message: &str| {
            json!([
                condition("Joined", "True", ""),
                condition("Healthy", status, message)
            ])
        };
        let taint = json!([{ "key": "k", "effect": "NoSchedule" }]);
        let nodes = |count: &str, second: u8| {
            json!({ "kubernetes-fleet.io/node-count":
            { "value": count, "observationTime": format!("2026-01-01T00:00:0{second}Z") } })
        };
        let rows = [
            (
                "/metadata/annotations".to_owned(),
                json!({ "a": "b" }),
                none,
            ),
            (
                format!("{agent}/lastReceivedHeartbeat"),
                json!("2026-01-01T00:05:00Z"),
                none,
            ),
            // A gap of over ten minutes between heartbeat writes is normal in a fleet of 5,000 clusters.
            (
                format!("{agent}/lastReceivedHeartbeat"),
                json!("2026-01-01T00:10:20Z"),
                none,
            ),
            (
                format!("{agent}/conditions"),
                health("True", "other words"),
                none,
            ),
            ("/status/properties".to_owned(), nodes("3", 9), none),
            ("/metadata/labels".to_owned(), json!({ "zone": "y" }), all),
            ("/spec/taints".to_owned(), taint, all),
            ("/metadata/annotations".to_owned(), pause("true"), all),
            ("/metadata/annotations".to_owned(), pause("false"), none),
            (
                "/metadata/deletionTimestamp".to_owned(),
                json!("2026-01-01T00:00:00Z"),
                all,
            ),
            (format!("{agent}/conditions"), health("False", "fine"), all),
            (format!("{agent}/lastReceivedHeartbeat"), Value::Null, all),
            ("/status/properties".to_owned(), nodes("4", 0), properties),
            (
                "/status/resourceUsage".to_owned(),
                json!({ "available": { "cpu": "4" } }),
                properties,
            ),
            (
                "/status/namespaces".to_owned(),
                json!({ "web": "", "app": "" }),
                namespaced,
            ),
            (
                "/status/namespaces".to_owned(),
                json!({ "web": "web-work" }),
                none,
            ),
            (
                "/status/conditions".to_owned(),
                json!([condition("NamespaceCollectionSucceeded", "True", "")]),
                namespaced,
            ),
        ];
        let old: MemberCluster = serde_json::from_value(base()).unwrap();
        for (pointer, value, expected) in rows {
            let new = with(&pointer, value.clone());
            assert_eq!(
                ClusterChange::of(Some(&old), Some(&new)),
                expected,
                "{pointer} {value}"
            );
        }
        assert!(ClusterChange::of(Some(&old), Some(&old)).to_none());
        assert_eq!(ClusterChange::of(None, Some(&old)), all);
        assert_eq!(ClusterChange::of(Some(&old), None), all);
    }

    #[test]
    fn property_changes_affect_only_policies_that_use_properties() {
        let term = |part: &str, value: Value| json!({ part: value });
        let selector =
            json!({ "matchExpressions": [{ "name": "n", "operator": "Gt", "values": ["1"] }] });
        let sorter = json!({ "name": "n", "sortOrder": "Ascending" });
        let required = |term: Value| json!({ "requiredDuringSchedulingIgnoredDuringExecution": { "clusterSelectorTerms": [term] } });
        let preferred = |term: Value| json!({ "preferredDuringSchedulingIgnoredDuringExecution": [{ "weight": 1, "preference": term }] });
        let labels = json!({ "matchLabels": { "a": "b" } });
        for (affinity, expected) in [
            (required(term("propertySelector", selector)), true),
            (preferred(term("propertySorter", sorter)), true),
            (required(term("labelSelector", labels.clone())), false),
            (preferred(term("labelSelector", labels)), false),
            (json!({}), false),
        ] {
            let policy =
                json!({ "placementType": "PickN", "affinity": { "clusterAffinity": affinity } });
            let policy: PlacementPolicy = serde_json::from_value(policy).unwrap();
            let moved = ClusterChange {
                to_properties: true,
                ..ClusterChange::default()
            };
            assert_eq!(moved.to(Some(&policy), false), expected, "{affinity}");
            assert!(!moved.to(None, true));
            let all = ClusterChange {
                to_all: true,
                ..ClusterChange::default()
            };
            assert!(all.to(Some(&policy), false) && all.to(None, true));
            let named = ClusterChange {
                to_namespaced: true,
                ..ClusterChange::default()
            };
            assert!(named.to(Some(&policy), true) && !named.to(Some(&policy), false));
        }
    }
}
