//! What an upgrade must not change.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::Fleet;

/// The app that is created after the upgrade. A baseline leaves it out.
pub const PROBE: &str = "probe";

/// The hub's kinds that decide what a cluster gets.
const DECIDING: [&str; 16] = [
    "clusterresourceplacements",
    "resourceplacements",
    "clusterresourcebindings",
    "resourcebindings",
    "clusterresourcesnapshots",
    "resourcesnapshots",
    "clusterschedulingpolicysnapshots",
    "schedulingpolicysnapshots",
    "resourceoverridesnapshots",
    "clusterresourceenvelopes",
    "resourceenvelopes",
    "clusterstagedupdateruns",
    "clusterapprovalrequests",
    "clustermetricchecks",
    "addons",
    "works",
];
const PLACED: [&str; 7] = [
    "namespaces",
    "configmaps",
    "secrets",
    "services",
    "deployments",
    "jobs",
    "customresourcedefinitions",
];
/// The parts of the keys of objects that belong to no app, such as lists of left data. Each new leader renews the hub's claim on a cluster, which
/// is an AppliedWork. An upgrade replaces the CRD of that kind, and the agent.
const OURS: [&str; 4] = [
    "-work.left",
    "appliedworks /windlass-hub",
    "customresourcedefinitions /appliedworks.",
    "fleet-system",
];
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
#[derive(Default)]
pub struct Baseline(BTreeMap<String, Value>);

impl Baseline {
    /// The objects of apps on these members. Any write of one changes the baseline.
    #[must_use]
    pub fn of_members(fleet: &Fleet, members: &[&str]) -> Self {
        let mut baseline = Self::default();
        for member in members {
            for kind in PLACED {
                baseline.add(fleet, member, kind, |it| {
                    it["metadata"]["resourceVersion"].clone()
                });
            }
            // An upgrade releases the claims that were retained.
            for kind in ["appliedworks", "persistentvolumeclaims"] {
                baseline.add(fleet, member, kind, identity);
            }
        }
        baseline
    }

    /// Adds what the hub has decided.
    #[must_use]
    pub fn with_decisions(self, fleet: &Fleet) -> Self {
        self.with_hub(fleet, decision)
    }

    /// Adds what the hub has decided, and what its statuses say about that.
    #[must_use]
    pub fn with_progress(self, fleet: &Fleet) -> Self {
        self.with_hub(fleet, |it| json!([decision(it), progress(it)]))
    }

    fn with_hub(mut self, fleet: &Fleet, facts: fn(&Value) -> Value) -> Self {
        for kind in DECIDING {
            self.add(fleet, "hub", kind, facts);
        }
        self
    }

    fn add(&mut self, fleet: &Fleet, cluster: &str, kind: &str, facts: fn(&Value) -> Value) {
        let list = fleet.object(cluster, &format!("{kind} -A"));
        for object in list["items"].as_array().expect("it is a list") {
            let [namespace, name] =
                ["namespace", "name"].map(|it| object["metadata"][it].as_str().unwrap_or_default());
            let key = format!("{cluster}: {kind} {namespace}/{name}");
            if !key.contains(PROBE) && !OURS.iter().any(|it| key.contains(it)) {
                self.0.insert(key, facts(object));
            }
        }
    }

    /// Asserts that nothing was added, changed or removed.
    pub fn assert_same(&self, after: &Self) {
        let keys = BTreeSet::from_iter(self.0.keys().chain(after.0.keys()));
        let changes = Vec::from_iter(keys.into_iter().filter_map(|key| {
            let [old, new] = [self, after].map(|it| it.0.get(key).unwrap_or(&Value::Null));
            (old != new).then(|| format!("{key}\n  before: {old}\n  after:  {new}"))
        }));
        assert!(
            changes.is_empty(),
            "these have changed:\n{}",
            changes.join("\n")
        );
    }
}

fn identity(object: &Value) -> Value {
    let metadata = &object["metadata"];
    json!({"uid": metadata["uid"], "deleted": metadata["deletionTimestamp"]})
}

/// The generation also shows a change of the spec that was undone.
fn decision(object: &Value) -> Value {
    json!([
        identity(object),
        object["metadata"]["generation"],
        object["spec"]
    ])
}

fn progress(object: &Value) -> Value {
    let list = |name: &str| object["status"][name].as_array().into_iter().flatten();
    let conditions = list("conditions").filter_map(|it| {
        let type_ = PROGRESS.iter().find(|type_| it["type"] == **type_)?;
        Some((type_, [&it["status"], &it["reason"]]))
    });
    let indexes =
        list("placementStatuses").map(|it| [&it["clusterName"], &it["observedResourceIndex"]]);
    json!([BTreeMap::from_iter(conditions), Vec::from_iter(indexes)])
}
