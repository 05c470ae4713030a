//! The statuses that the agent reports, with the real agent's reasons.

use jiff::Timestamp;
use serde_json::{Value, json};
use windlass_cluster::clock;
use windlass_simulator::text;

use super::{Behaviour, Reply, items, manifests, name_of};
use crate::paths::collection;

/// The state of a manifest. A Work has the worst state of its manifests, which is the last in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    Available,
    Untracked,
    NotAvailable,
    Failed,
    DiffReported,
}

/// A condition's type, status and reason.
type Row = [&'static str; 3];

impl State {
    fn of(object: &Value) -> Self {
        let (status, replicas) = (&object["status"], object["spec"]["replicas"].as_u64());
        let all = |field: &str| Some(status[field].as_u64().unwrap_or(0)) == replicas;
        let is_rolled_out = status["observedGeneration"] == object["metadata"]["generation"]
            && all("availableReplicas")
            && all("updatedReplicas")
            && status["unavailableReplicas"].is_null();
        match text(object, "/kind") {
            "Deployment" if !is_rolled_out => Self::NotAvailable,
            "Deployment" | "Namespace" | "ConfigMap" | "Secret" => Self::Available,
            _ => Self::Untracked,
        }
    }

    const fn of_manifest(self) -> &'static [Row] {
        const APPLIED: Row = ["Applied", "True", "Applied"];
        match self {
            Self::Available => &[APPLIED, ["Available", "True", "Available"]],
            Self::Untracked => &[APPLIED, ["Available", "True", "NotTrackable"]],
            Self::NotAvailable => &[APPLIED, ["Available", "False", "ManifestNotAvailableYet"]],
            Self::Failed => &[["Applied", "False", "ManifestApplyFailed"]],
            Self::DiffReported => &[["DiffReported", "True", "FoundDiff"]],
        }
    }

    const fn of_work(self) -> &'static [Row] {
        const APPLIED: Row = ["Applied", "True", "AllManifestsApplied"];
        match self {
            Self::Available => &[APPLIED, ["Available", "True", "AllManifestsAvailable"]],
            Self::Untracked => &[APPLIED, ["Available", "True", "WorkNotTrackable"]],
            Self::NotAvailable => &[
                APPLIED,
                ["Available", "False", "SomeManifestsAreNotAvailable"],
            ],
            Self::Failed => &[["Applied", "False", "SomeManifestsAreNotApplied"]],
            Self::DiffReported => &[["DiffReported", "True", "AllManifestsDiffReported"]],
        }
    }
}

fn find<'a>(status: &'a Value, type_: &str) -> &'a Value {
    let found = items(&status["conditions"]).find(|it| it["type"] == type_);
    found.unwrap_or(&Value::Null)
}

/// Conditions about an object. Each keeps its time in `old` while its status stays.
fn conditions(rows: &[Row], old: &Value, about: &Value) -> Value {
    let condition = |[type_, status, reason]: &Row| {
        let time = match find(old, type_) {
            old if old["status"] == *status => old["lastTransitionTime"].clone(),
            _ => clock::now().to_string().into(),
        };
        json!({ "type": type_, "status": status, "reason": reason, "message": format!("{reason}, says the agent"),
            "lastTransitionTime": time, "observedGeneration": about["metadata"]["generation"].as_u64().unwrap_or(0) })
    };
    rows.iter().map(condition).collect()
}

pub(super) fn identifier(ordinal: usize, object: &Value) -> Value {
    let version = text(object, "/apiVersion");
    let (group, version) = version.split_once('/').unwrap_or(("", version));
    let mut id = json!({ "ordinal": ordinal, "group": group, "version": version, "kind": object["kind"],
        "resource": collection(object).rsplit('/').next(), "name": name_of(object) });
    if let Some(namespace) = object["metadata"].get("namespace") {
        id["namespace"] = namespace.clone();
    }
    id
}

/// Whether the current generation of a Work is reported as available.
pub(super) fn is_settled(work: &Value) -> bool {
    let available = find(&work["status"], "Available");
    available["status"] == "True"
        && available["observedGeneration"] == work["metadata"]["generation"]
}

fn entry(work: &Value, ordinal: usize, state: State, object: &Value) -> Value {
    let old = &work["status"]["manifestConditions"][ordinal];
    json!({ "identifier": identifier(ordinal, &work["spec"]["workload"]["manifests"][ordinal]),
        "conditions": conditions(state.of_manifest(), old, object) })
}

fn of_work(work: &Value, state: State, entries: impl Iterator<Item = Value>) -> Value {
    json!({ "conditions": conditions(state.of_work(), &work["status"], work), "manifestConditions": Value::from_iter(entries) })
}

/// The status of a Work, from its objects on the member.
pub(super) fn observed(work: &Value, live: &[Reply]) -> Value {
    let state = |it: &Reply| it.as_ref().map_or(State::Failed, State::of);
    let entries = (0..).zip(live).map(|(ordinal, it)| {
        entry(
            work,
            ordinal,
            state(it),
            it.as_ref().unwrap_or(&Value::Null),
        )
    });
    of_work(
        work,
        live.iter().map(state).max().unwrap_or(State::Available),
        entries,
    )
}

/// The status of a Work that a behaviour asks for.
pub(super) fn scripted(work: &Value, behaviour: Behaviour) -> Value {
    let state = match behaviour {
        _ if work["spec"]["applyStrategy"]["type"] == "ReportDiff" => State::DiffReported,
        Behaviour::Fails => State::Failed,
        Behaviour::NotAvailable => State::NotAvailable,
        Behaviour::Untracked => State::Untracked,
        _ => State::Available,
    };
    let now = clock::now().to_string();
    let detail = json!([{ "path": "/data/a", "valueInMember": "x", "valueInHub": "y" }]);
    let entries = manifests(work).enumerate().map(|(ordinal, manifest)| {
        let mut entry = entry(work, ordinal, state, &json!({ "metadata": { "generation": 1 } }));
        if state == State::DiffReported {
            entry["diffDetails"] = json!({ "observationTime": now, "firstDiffedObservedTime": now,
                "observedInMemberClusterGeneration": 2, "observedDiffs": detail });
        } else if behaviour == Behaviour::Drifts {
            entry["driftDetails"] = json!({ "observationTime": now, "firstDriftedObservedTime": now,
                "observedInMemberClusterGeneration": 2, "observedDrifts": detail });
        }
        if work["spec"]["reportBackStrategy"]["type"] == "Mirror" {
            entry["backReportedStatus"] = json!({ "observationTime": now, "observedStatus": {
                "apiVersion": manifest["apiVersion"], "kind": manifest["kind"], "status": { "phase": "reported" } } });
        }
        entry
    });
    of_work(work, state, entries)
}

/// The status of an InternalMemberCluster. Without a list of nodes, it invents three nodes and their resources.
pub(super) fn of_cluster(cluster: &Value, nodes: Option<&Value>, now: Timestamp) -> Value {
    let joined = match text(cluster, "/spec/state") {
        "Join" => ["Joined", "True", "InternalMemberClusterJoined"],
        _ => ["Joined", "False", "InternalMemberClusterLeft"],
    };
    let rows = [joined, ["Healthy", "True", "InternalMemberClusterHealthy"]];
    let conditions = conditions(&rows, &cluster["status"]["agentStatus"][0], cluster);
    let (count, now) = (
        nodes.map_or(3, |it| items(&it["items"]).len()),
        now.to_string(),
    );
    let mut status = json!({
        "agentStatus": [{ "type": "MemberAgent", "lastReceivedHeartbeat": now, "conditions": conditions }],
        "properties": { "kubernetes-fleet.io/node-count": { "value": count.to_string(), "observationTime": now } } });
    if nodes.is_none() {
        let amounts = |cpu: &str| json!({ "cpu": cpu, "memory": "8Gi" });
        status["resourceUsage"] = json!({ "capacity": amounts("8"), "allocatable": amounts("7"),
            "available": amounts("5"), "observationTime": now });
    }
    status
}
