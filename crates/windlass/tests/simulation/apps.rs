//! The apps that users place, and checks of their state.

use std::sync::Arc;

use serde_json::{Value, json};
use windlass_sim::{Server, text};

use crate::fleet::{Fleet, HUB, MEMBERS, MISSING, apply, ask};
use crate::invariants::{condition, is_app, version};

const GROUP: &str = "/apis/placement.kubernetes-fleet.io/v1beta1";
/// How many clusters a placement of type PickN asks for.
pub const PICKED: usize = 2;
/// The strategy of apps that are rolled out in stages.
const STAGES: &str = "stages";

/// Why the hub can't build a version, so that no cluster gets it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    Override,
    Envelope,
}

impl Fault {
    pub const ALL: [Self; 2] = [Self::Override, Self::Envelope];

    /// Returns the path and the content of an object that causes this fault in a namespace.
    fn object(self, namespace: &str) -> (String, Value) {
        let (resource, mut object) = match self {
            Self::Override => (
                "resourceoverrides",
                json!({ "kind": "ResourceOverride", "spec": {
                "resourceSelectors": [{ "group": "apps", "version": "v1", "kind": "Deployment", "name": "app" }],
                "policy": { "overrideRules": [{ "clusterSelector": { "clusterSelectorTerms": [] },
                    "jsonPatchOverrides": [{ "op": "remove", "path": "/spec/missing" }] }] } } }),
            ),
            Self::Envelope => (
                "resourceenvelopes",
                json!({ "kind": "ResourceEnvelope", "data": { "a": {
                "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "a", "namespace": "elsewhere" } } } }),
            ),
        };
        object["apiVersion"] = json!("placement.kubernetes-fleet.io/v1beta1");
        object["metadata"] = json!({ "name": "fault" });
        (
            format!("{GROUP}/namespaces/{namespace}/{resource}/fault"),
            object,
        )
    }
}

/// An app that users have placed.
#[derive(Clone, Debug)]
pub struct App {
    pub name: String,
    pub version: u64,
    /// No cluster can pull the image of this version.
    pub is_broken: bool,
    pub fault: Option<Fault>,
    /// The clusters that must have the app. `None` means any [`PICKED`] clusters.
    pub clusters: Option<Vec<&'static str>>,
    pub policy: Value,
    /// Whether a user has deleted the app's ConfigMap on the hub.
    pub is_incomplete: bool,
    /// The number of the app's update runs so far. `None` if it uses a rolling update.
    pub runs: Option<u64>,
}

pub fn path_of(resource: &str, name: &str) -> String {
    format!("{GROUP}/{resource}/{name}")
}

/// Writes a placement that selects the namespace with the placement's name.
pub fn placement(hub: &Server, name: &str, policy: &Value, strategy: &Value) {
    let selector = json!({ "group": "", "version": "v1", "kind": "Namespace", "name": name });
    let placement = json!({ "apiVersion": "placement.kubernetes-fleet.io/v1beta1",
        "kind": "ClusterResourcePlacement", "metadata": { "name": name },
        "spec": { "resourceSelectors": [selector], "policy": policy, "strategy": strategy } });
    apply(hub, &path_of("clusterresourceplacements", name), &placement);
}

/// A rolling update with this `maxUnavailable`.
pub fn rolling(unavailable: &Value) -> Value {
    json!({ "type": "RollingUpdate", "rollingUpdate": { "maxUnavailable": unavailable } })
}

/// Writes a strategy with two stages. The first member is one stage. After an approval, the others follow one by one.
pub fn write_stages(fleet: &Fleet) {
    for (number, member) in MEMBERS.into_iter().enumerate() {
        let stage = if number == 0 { "first" } else { "rest" };
        let path = format!("/apis/cluster.kubernetes-fleet.io/v1beta1/memberclusters/{member}");
        let labels = json!({ "metadata": { "labels": { "stage": stage } } });
        let type_ = "application/merge-patch+json";
        // The cluster may not have joined yet, so ignore errors.
        ask(fleet.server(HUB), "PATCH", &path, type_, &labels);
    }
    let of = |stage: &str| json!({ "matchLabels": { "stage": stage } });
    let strategy = json!({ "apiVersion": "placement.kubernetes-fleet.io/v1beta1",
        "kind": "ClusterStagedUpdateStrategy", "metadata": { "name": STAGES }, "spec": { "stages": [
            { "name": "first", "labelSelector": of("first"), "afterStageTasks": [{ "type": "Approval" }] },
            { "name": "rest", "labelSelector": of("rest"), "maxConcurrency": 1 }] } });
    fleet.apply(&path_of("clusterstagedupdatestrategies", STAGES), &strategy);
}

impl App {
    pub fn write_namespace(&self, fleet: &Fleet) {
        let namespace =
            json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": self.name } });
        fleet.apply(&format!("/api/v1/namespaces/{}", self.name), &namespace);
    }

    pub fn write(&self, fleet: &Fleet) {
        let config = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "app" },
            "data": { "version": self.version.to_string() } });
        let labels = json!({ "app": "app" });
        let deployment = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "app" },
            "spec": { "replicas": 2, "selector": { "matchLabels": labels }, "template": { "metadata": { "labels": labels },
                "spec": { "containers": [{ "name": "c", "image": self.image() }] } } } });
        let namespace = &self.name;
        for fault in Fault::ALL {
            let (path, object) = fault.object(namespace);
            match self.fault == Some(fault) {
                true => fleet.apply(&path, &object),
                false => fleet.delete(&path),
            }
        }
        fleet.apply(
            &format!("/api/v1/namespaces/{namespace}/configmaps/app"),
            &config,
        );
        fleet.apply(
            &format!("/apis/apps/v1/namespaces/{namespace}/deployments/app"),
            &deployment,
        );
    }

    fn image(&self) -> String {
        let name = if self.is_broken { MISSING } else { "i" };
        format!("{name}:{}", self.version)
    }

    /// Writes the placement, and a disruption budget if its type is PickN.
    pub fn write_placement(&self, fleet: &Fleet) {
        let mut strategy = match self.runs {
            Some(_) => json!({ "type": "External" }),
            None => rolling(&json!(1)),
        };
        // Nobody edits the members, so no fault may make the hub mistake its own writes for drift.
        if self.name == "app-2" {
            strategy["applyStrategy"] = json!({ "whenToApply": "IfNotDrifted" });
        }
        placement(fleet.server(HUB), &self.name, &self.policy, &strategy);
        if self.clusters.is_none() {
            let budget = json!({ "apiVersion": "placement.kubernetes-fleet.io/v1beta1",
                "kind": "ClusterResourcePlacementDisruptionBudget", "metadata": { "name": self.name },
                "spec": { "maxUnavailable": 1 } });
            fleet.apply(
                &path_of("clusterresourceplacementdisruptionbudgets", &self.name),
                &budget,
            );
        }
    }

    /// Starts an update run, if the app uses them.
    pub fn run(&mut self, fleet: &Fleet) {
        let Some(runs) = &mut self.runs else { return };
        *runs += 1;
        let name = format!("{}-run-{runs}", self.name);
        let run = json!({ "apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ClusterStagedUpdateRun",
            "metadata": { "name": name }, "spec": { "placementName": self.name,
                "stagedRolloutStrategyName": STAGES, "state": "Run" } });
        fleet.apply(&path_of("clusterstagedupdateruns", &name), &run);
    }

    /// Whether one of the app's update runs is active.
    pub fn has_run(&self, fleet: &Fleet) -> bool {
        let runs = fleet
            .server(HUB)
            .objects("clusterstagedupdateruns.placement.kubernetes-fleet.io");
        runs.iter().any(|run| {
            let is_over =
                |type_: &str| matches!(condition(&run["status"], type_), "True" | "False");
            text(run, "/spec/placementName") == self.name
                && condition(&run["status"], "Initialized") != "False"
                && !is_over("Succeeded")
        })
    }

    /// The members that have the app's current version.
    pub fn members(&self, fleet: &Fleet) -> Vec<&'static str> {
        let has = |member: &&str| {
            ["configmaps", "deployments.apps"].iter().all(|resource| {
                let objects = fleet.server(member).objects(resource);
                objects.iter().any(|object| {
                    // A cluster that has left keeps its objects, but they have no owner.
                    let is_placed = object["metadata"]["ownerReferences"].is_array();
                    text(object, "/metadata/namespace") == self.name
                        && is_app(object)
                        && is_placed
                        && version(object) == self.version
                })
            })
        };
        MEMBERS.into_iter().filter(has).collect()
    }

    /// Describes how the app differs from its desired state, if it does.
    pub fn lacks(&self, fleet: &Fleet) -> Option<String> {
        let (name, version) = (&self.name, self.version);
        let placements = "clusterresourceplacements.placement.kubernetes-fleet.io";
        let all = fleet.server(HUB).objects(placements);
        let Some(placement) = all
            .iter()
            .find(|object| text(object, "/metadata/name") == name)
        else {
            return Some(format!("{name} has no placement"));
        };
        if condition(&placement["status"], "ClusterResourcePlacementAvailable") != "True" {
            return Some(format!("{name} is not available: {}", placement["status"]));
        }
        let snapshots = "clusterresourcesnapshots.placement.kubernetes-fleet.io";
        let snapshots = fleet.server(HUB).objects(snapshots);
        let is_latest = |object: &&Arc<Value>| {
            let labels = &object["metadata"]["labels"];
            labels["kubernetes-fleet.io/parent-CRP"] == *name
                && labels["kubernetes-fleet.io/is-latest-snapshot"] == "true"
        };
        let latest = snapshots.iter().filter(is_latest).count();
        if latest != 1 {
            return Some(format!("{latest} snapshots of {name} are the latest"));
        }
        let there = self.members(fleet);
        let is_right = match &self.clusters {
            Some(clusters) => there == *clusters,
            None => there.len() == PICKED,
        };
        (!is_right).then(|| {
            format!(
                "{name} version {version} is on {there:?}, not on {:?}",
                self.clusters
            )
        })
    }
}
