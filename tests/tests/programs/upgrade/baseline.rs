//! What an upgrade must not change.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use windlass_tests::Fleet;

/// The app that is created after the upgrade. A baseline leaves it out.
pub const PROBE: &str = "probe";

/// The hub's kinds that decide what a cluster gets.
const DECIDING: [&str; 12] = [
    "clusterresourceplacements",
    "resourceplacements",
    "clusterresourcebindings",
    "resourcebindings",
    "clusterresourcesnapshots",
    "resourcesnapshots",
    "clusterschedulingpolicysnapshots",
    "resourceoverridesnapshots",
    "clusterstagedupdateruns",
    "clusterapprovalrequests",
    "clustermetricchecks",
    "works",
];
const PLACED: [&str; 4] = ["namespaces", "configmaps", "deployments", "appliedworks"];
/// The conditions that say how far a placement or a run has come.
const PROGRESS: [&str; 7] = [
    "Ready",
    "AutoRun",
    "Failover",
    "ReplicasDivided",
    "Progressing",
    "Succeeded",
    "RolledBack",
];

/// Facts by cluster, kind and object.
pub struct Baseline(BTreeMap<String, Value>);

impl Baseline {
    pub fn of(fleet: &Fleet, members: &[&str]) -> Self {
        let mut baseline = Self(BTreeMap::new());
        for kind in DECIDING {
            baseline.add(fleet, "hub", kind, decision);
        }
        for member in members {
            for kind in PLACED {
                baseline.add(fleet, member, kind, |it| {
                    it["metadata"]["resourceVersion"].clone()
                });
            }
        }
        baseline
    }

    fn add(&mut self, fleet: &Fleet, cluster: &str, kind: &str, facts: fn(&Value) -> Value) {
        let list = fleet.kubectl(cluster, &format!("get {kind} -A -o json"));
        let list: Value = serde_json::from_str(&list).unwrap();
        for object in list["items"].as_array().unwrap() {
            let [namespace, name] =
                ["namespace", "name"].map(|it| object["metadata"][it].as_str().unwrap_or_default());
            let key = format!("{cluster}: {kind} {namespace}/{name}");
            // Each new leader renews the hub's claim on a cluster, which is an AppliedWork.
            if !key.contains(PROBE) && !key.ends_with("appliedworks /windlass-hub") {
                self.0.insert(key, facts(object));
            }
        }
    }

    pub fn assert_same(&self, after: &Self) {
        let keys = BTreeSet::from_iter(self.0.keys().chain(after.0.keys()));
        let changes = Vec::from_iter(keys.into_iter().filter_map(|key| {
            let [old, new] = [self, after].map(|it| it.0.get(key).unwrap_or(&Value::Null));
            (old != new).then(|| format!("{key}\n  before: {old}\n  after:  {new}"))
        }));
        assert!(
            changes.is_empty(),
            "the upgrade has changed:\n{}",
            changes.join("\n")
        );
    }
}

/// The generation also shows a change of the spec that was undone.
fn decision(object: &Value) -> Value {
    let (metadata, status) = (&object["metadata"], &object["status"]);
    let list = |name: &str| status[name].as_array().into_iter().flatten();
    let progress = list("conditions")
        .filter(|it| PROGRESS.iter().any(|type_| it["type"] == *type_))
        // Earlier releases say True for a failover in which nothing serves.
        .map(|it| match it["type"].as_str().unwrap() {
            "Failover" => ("Failover", json!([it["reason"]])),
            other => (other, json!([it["status"], it["reason"]])),
        });
    let indexes =
        list("placementStatuses").map(|it| [&it["clusterName"], &it["observedResourceIndex"]]);
    json!({
        "uid": metadata["uid"], "generation": metadata["generation"], "deleted": metadata["deletionTimestamp"],
        "spec": object["spec"], "progress": BTreeMap::from_iter(progress), "indexes": Vec::from_iter(indexes),
    })
}
