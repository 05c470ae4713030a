//! Copies the statuses of placed objects to the hub's own objects (`reportBackStrategy`).
//!
//! The API allows this only for a placement that selects exactly one cluster: with several, the hub's object could
//! not show all statuses. With the destination WorkAPI, Works contain the statuses, but clusters in push mode have no
//! Works.
//!
//! A status is written if it differs from that of the hub's object, and only once for each status of the member's
//! object. So the hub does not fight with another writer on the hub.

use std::collections::HashMap;
use std::sync::Arc;

use serde_json::Value;
use windlass_api::conditions;
use windlass_api::conditions::{Stage, Status};
use windlass_api::placement::{
    PlacementPolicy, PlacementType, ReportBackDestination, ReportBackStrategyType, RolloutStrategy,
};
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::{Binding, Placement, Scope};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::report::ManifestOutcome;
use windlass_status::conditions::{NewCondition, find};

use crate::works::meta::{WorkMeta, to_manifest_id};
use crate::works::plan::envelope_of;

/// How a placement wants the statuses of its objects reported back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReportBackMode {
    /// No statuses are copied.
    Off,
    /// Copy the statuses from the placement's only cluster to the hub's objects.
    Mirror,
    /// Like [`Self::Mirror`], but the placement does not select exactly one cluster.
    OfSeveralClusters,
    /// Show the statuses in Works.
    InWorks,
}

/// Determines the report-back mode from a placement's strategy and policy.
#[must_use]
pub(crate) fn mode(
    policy: Option<&PlacementPolicy>,
    strategy: Option<&RolloutStrategy>,
) -> ReportBackMode {
    let Some(wanted) = strategy
        .and_then(|strategy| strategy.report_back_strategy.as_ref())
        .filter(|wanted| wanted.type_ == ReportBackStrategyType::Mirror)
    else {
        return ReportBackMode::Off;
    };
    match wanted.destination {
        // The schema rejects this case.
        None => ReportBackMode::Off,
        Some(ReportBackDestination::WorkAPI) => ReportBackMode::InWorks,
        Some(ReportBackDestination::OriginalResource) if selects_single_cluster(policy) => {
            ReportBackMode::Mirror
        }
        Some(ReportBackDestination::OriginalResource) => ReportBackMode::OfSeveralClusters,
    }
}

/// As [`mode`], with the arguments taken from a placement.
#[must_use]
pub fn mode_of(placement: &Placement) -> ReportBackMode {
    let spec = &placement.spec;
    mode(spec.policy.as_ref(), spec.strategy.as_ref())
}

fn selects_single_cluster(policy: Option<&PlacementPolicy>) -> bool {
    let Some(policy) = policy else { return false };
    match policy.placement_type {
        Some(PlacementType::PickFixed) => policy
            .cluster_names
            .as_ref()
            .is_some_and(|names| names.len() == 1),
        Some(PlacementType::PickN) => policy.number_of_clusters == Some(1),
        Some(PlacementType::PickAll) | None => false,
    }
}

/// The result of copying; a condition of the binding and of the placement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReportBackStatus {
    /// Whether every status has been copied.
    pub status: Status,
    /// The reason, in one word.
    pub reason: &'static str,
    /// The human-readable message.
    pub message: String,
}

impl ReportBackStatus {
    /// Creates the result that some status has not been copied.
    #[must_use]
    pub fn no(reason: &'static str, message: impl Into<String>) -> Self {
        Self {
            status: Status::False,
            reason,
            message: message.into(),
        }
    }

    /// Converts the result to a condition of the given type.
    #[must_use]
    pub fn condition<'a>(&self, type_: &'a str, generation: Option<i64>) -> NewCondition<'a> {
        NewCondition {
            type_,
            status: self.status,
            reason: self.reason,
            message: self.message.clone(),
            observed_generation: generation,
        }
    }
}

/// The result for a placement's status; none if nothing is requested. `pushed`: the selected clusters in push mode.
#[must_use]
pub(crate) fn of_placement(
    placement: &Placement,
    bindings: &[Arc<Binding>],
    pushed: &[&str],
) -> Option<ReportBackStatus> {
    match mode_of(placement) {
        ReportBackMode::Off => None,
        ReportBackMode::OfSeveralClusters => Some(ReportBackStatus::no(
            reasons::NOT_ONE_CLUSTER,
            "statuses are copied to the hub's objects only if the placement selects exactly one cluster: use \
             PickFixed with one name, or PickN with numberOfClusters 1",
        )),
        ReportBackMode::InWorks => Some(match pushed.first() {
            None => ReportBackStatus {
                status: Status::True,
                reason: reasons::IN_WORKS,
                message: "The Works of the clusters contain the statuses".to_owned(),
            },
            Some(cluster) => ReportBackStatus::no(
                reasons::NO_WORK,
                format!(
                    "cluster {cluster} is in push mode and has no Works to hold the statuses; set destination to \
                     OriginalResource"
                ),
            ),
        }),
        ReportBackMode::Mirror => Some(status_from_bindings(bindings)),
    }
}

fn status_from_bindings(bindings: &[Arc<Binding>]) -> ReportBackStatus {
    let stated = bindings
        .iter()
        .filter(|binding| binding.metadata.deletion_timestamp.is_none())
        .filter_map(|binding| binding.status.as_ref()?.conditions.as_deref())
        .find_map(|list| find(list, condition_types::STATUS_REPORTED_BACK));
    match stated {
        Some(stated) => ReportBackStatus {
            status: Status::parse(&stated.status),
            reason: if stated.status == "True" {
                condition_types::STATUS_REPORTED_BACK
            } else {
                reasons::STATUS_REPORT_FAILED
            },
            message: stated.message.clone(),
        },
        None => ReportBackStatus {
            status: Status::Unknown,
            reason: reasons::STATUS_REPORT_PENDING,
            message: "No status has been copied yet".to_owned(),
        },
    }
}

/// Type of a placement's condition.
#[must_use]
pub(crate) fn condition_type(placement: &Placement) -> &'static str {
    conditions::placement_reported_back(Scope::of(placement))
}

/// The status of an object on a member.
#[derive(Clone, Debug, PartialEq)]
pub struct Reported {
    /// Identifier of the object.
    pub id: ManifestId,
    /// The object's `status` field.
    pub status: Value,
    /// The object's generation on the member, if that is known.
    pub generation: Option<i64>,
}

/// The statuses that a push delivery has read. Objects from an envelope are omitted, because a hub object of the same
/// name is a different one.
#[must_use]
pub fn of_outcome(manifests: &[ManifestOutcome]) -> Vec<Reported> {
    let selected = |manifest: &&ManifestOutcome| manifest.envelope.is_none();
    let report = |manifest: &ManifestOutcome| {
        let live = manifest.live.as_ref()?;
        Some(Reported {
            id: manifest.id.clone(),
            status: live.data.get("status")?.clone(),
            generation: live.metadata.generation,
        })
    };
    let manifests = manifests.iter().filter(selected);
    manifests.filter_map(report).collect()
}

/// The statuses that an agent has reported in the Works with the desired content. An agent can write anything there,
/// so only the objects in `placed` count, each once. Objects from an envelope are omitted, because a hub object of
/// the same name is a different one.
#[must_use]
pub fn of_works(works: &[Arc<WorkMeta>], placed: &[Arc<Manifest>]) -> Vec<Reported> {
    let mut open: HashMap<ManifestId, &ManifestId> = placed
        .iter()
        .filter(|manifest| manifest.envelope.is_none())
        .map(|manifest| (manifest.id.any_version(), &manifest.id))
        .collect();
    let manifests = works
        .iter()
        .filter(|work| envelope_of(work).is_none())
        .filter_map(|work| work.status.as_ref()?.manifest_conditions.as_deref())
        .flatten();
    manifests
        .filter_map(|manifest| {
            let reported = manifest.back_reported_status.as_ref()?;
            let status = reported.observed_status.as_ref()?.0.get("status")?.clone();
            let id = open.remove(&to_manifest_id(&manifest.identifier))?.clone();
            // Agents write 0 for kinds without generations.
            let applied = find(&manifest.conditions, Stage::Applied.as_str());
            let generation = applied.and_then(|applied| applied.observed_generation);
            Some(Reported {
                id,
                status,
                generation: generation.filter(|generation| *generation > 0),
            })
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use windlass_api::binding::BindingSpec;
    use windlass_api::labels;
    use windlass_api::placement::PlacementSpec;

    use super::*;

    fn placement(policy: &Value, strategy: &Value) -> Placement {
        let spec = json!({"resourceSelectors": [], "policy": policy, "strategy": {"reportBackStrategy": strategy}});
        let spec: PlacementSpec = serde_json::from_value(spec).unwrap();
        Placement::new("p", spec)
    }

    #[test]
    fn report_back_mode_follows_the_strategy_and_cluster_count() {
        let original = json!({"type": "Mirror", "destination": "OriginalResource"});
        let one = json!({"placementType": "PickFixed", "clusterNames": ["a"]});
        for (policy, strategy, expected) in [
            (one.clone(), json!(null), ReportBackMode::Off),
            (
                one.clone(),
                json!({"type": "Disabled"}),
                ReportBackMode::Off,
            ),
            (one.clone(), original.clone(), ReportBackMode::Mirror),
            (
                json!({"placementType": "PickN", "numberOfClusters": 1}),
                original.clone(),
                ReportBackMode::Mirror,
            ),
            (
                json!({"placementType": "PickFixed", "clusterNames": ["a", "b"]}),
                original.clone(),
                ReportBackMode::OfSeveralClusters,
            ),
            (
                json!({"placementType": "PickN", "numberOfClusters": 2}),
                original.clone(),
                ReportBackMode::OfSeveralClusters,
            ),
            (
                json!({}),
                original.clone(),
                ReportBackMode::OfSeveralClusters,
            ),
            (json!(null), original, ReportBackMode::OfSeveralClusters),
            (
                json!(null),
                json!({"type": "Mirror", "destination": "WorkAPI"}),
                ReportBackMode::InWorks,
            ),
        ] {
            let placement = placement(&policy, &strategy);
            assert_eq!(mode_of(&placement), expected, "{policy} {strategy}");
        }
    }

    fn manifest(object: Value) -> Arc<Manifest> {
        Arc::new(Manifest::of_snapshot(object))
    }

    /// A Work with the statuses that its agent reports.
    fn work(labels: &Value, identifiers: &[Value]) -> Arc<WorkMeta> {
        let reported: Vec<Value> = identifiers
            .iter()
            .enumerate()
            .map(|(at, id)| {
                json!({"identifier": id, "conditions": [], "backReportedStatus": {
                    "observationTime": "2026-01-01T00:00:00Z",
                    "observedStatus": {"apiVersion": "v1", "kind": "x", "status": {"at": at}}}})
            })
            .collect();
        let status = json!({"conditions": [], "manifestConditions": reported});
        let work = json!({"metadata": {"name": "w", "labels": labels}, "status": status});
        Arc::new(serde_json::from_value(work).unwrap())
    }

    #[test]
    fn agent_statuses_for_objects_that_were_not_placed_are_ignored() {
        let id = |group: &str, kind: &str, namespace: &str, name: &str| {
            json!({"ordinal": 0, "group": group, "version": "v1", "kind": kind, "namespace": namespace,
                   "name": name})
        };
        let service = id("", "Service", "n", "s");
        let mut enveloped = Manifest::of_snapshot(
            json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "e", "namespace": "n"}}),
        );
        let envelope = json!({"type": "ResourceEnvelope", "namespace": "n", "name": "e"});
        enveloped.envelope = Some(Arc::new(serde_json::from_value(envelope).unwrap()));
        let placed = [
            manifest(
                json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "s", "namespace": "n"}}),
            ),
            Arc::new(enveloped),
        ];
        let forged = [
            id("cluster.kubernetes-fleet.io", "MemberCluster", "", "other"),
            id("", "Node", "", "node-1"),
            id("", "Service", "m", "s"),
            id("", "Service", "n", "other"),
            id("", "Service", "n", "e"),
        ];
        let in_envelope =
            json!({labels::ENVELOPE_KIND: "ResourceEnvelope", labels::ENVELOPE_NAME: "e"});
        let stated = |works: &[Arc<WorkMeta>]| -> Vec<(String, Value)> {
            let stated = of_works(works, &placed).into_iter();
            stated
                .map(|reported| (reported.id.to_string(), reported.status))
                .collect()
        };
        let plain = json!({});
        assert_eq!(stated(&[work(&plain, &forged)]), []);
        assert_eq!(
            stated(&[work(&in_envelope, std::slice::from_ref(&service))]),
            []
        );
        let twice = [service.clone(), service];
        let only = vec![("Service n/s".to_owned(), json!({"at": 0}))];
        assert_eq!(stated(&[work(&plain, &twice), work(&plain, &twice)]), only);
    }

    #[test]
    fn report_back_condition_reflects_the_mode_and_binding_results() {
        let one = json!({"placementType": "PickN", "numberOfClusters": 1});
        let mirror = |to: &str| placement(&one, &json!({"type": "Mirror", "destination": to}));
        let says = |placement: &Placement, bindings: &[Arc<Binding>], pushed: &[&str]| {
            of_placement(placement, bindings, pushed).map(|stated| (stated.status, stated.reason))
        };
        let off = placement(&one, &json!(null));
        assert_eq!(says(&off, &[], &["a"]), None);
        let (original, works) = (mirror("OriginalResource"), mirror("WorkAPI"));
        assert_eq!(
            says(&original, &[], &[]),
            Some((Status::Unknown, "StatusReportPending"))
        );
        assert_eq!(says(&works, &[], &["a"]), Some((Status::False, "NoWork")));
        assert_eq!(says(&works, &[], &[]), Some((Status::True, "InWorks")));
        let mut binding = Binding::new("b", BindingSpec::default());
        let condition = json!({"conditions": [{"type": "StatusReportedBack", "status": "False", "reason": "x",
            "message": "why", "lastTransitionTime": "2026-01-01T00:00:00Z"}]});
        binding.status = serde_json::from_value(condition).unwrap();
        let stated = of_placement(&original, &[Arc::new(binding)], &[]).unwrap();
        assert_eq!(
            (stated.status, stated.message.as_str()),
            (Status::False, "why")
        );
    }
}
