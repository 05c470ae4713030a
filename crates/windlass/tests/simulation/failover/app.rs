//! An app, what users write for it, and what the API servers have of it.

use std::sync::Arc;

use serde_json::{Value, json};
use windlass_cluster::simulated::Random;
use windlass_sim::{Server, text};

use crate::apps::{path_of, placement, rolling};
use crate::fleet::{Fleet, HUB, MEMBERS, MISSING, apply, ask};
use crate::invariants::condition;
use crate::net::{once_in, one_of};

pub const API: &str = "placement.kubernetes-fleet.io/v1beta1";
pub const MERGE: &str = "application/merge-patch+json";

#[derive(Clone, Debug)]
pub struct App {
    pub name: String,
    /// The N of PickN; none for PickAll.
    pub picks: Option<usize>,
    pub is_divided: bool,
    pub is_staged: bool,
    pub on_return: &'static str,
    /// The weight of each of the [`MEMBERS`].
    pub weights: [u64; 3],
    pub total: u64,
    pub version: u64,
    /// No cluster can pull the image of this version.
    pub is_broken: bool,
    /// The clusters that it must end on: with `Return`, its first ones, until a user moves it.
    pub homes: Vec<String>,
}

impl App {
    pub fn random(name: &str, is_divided: bool, random: &mut Random) -> Self {
        let picks = one_of(random, &[Some(1), Some(2)]);
        Self {
            name: name.to_owned(),
            picks: picks.filter(|_| !is_divided || once_in(random, 2)),
            is_divided,
            is_staged: once_in(random, 3),
            on_return: one_of(random, &["Return", "Return", "Stay", "Both"]),
            weights: [(); 3].map(|()| 1 + random.below(3)),
            total: if is_divided { 6 + random.below(12) } else { 2 },
            version: 1,
            is_broken: false,
            homes: Vec::new(),
        }
    }

    pub fn write_class(&self, hub: &Server) {
        let rule = |(member, weight)| json!({ "labelSelector": { "matchLabels": { "name": member } }, "weight": weight });
        let rules = Vec::from_iter(MEMBERS.iter().zip(self.weights).map(rule));
        let mut spec = json!({ "failover": { "after": "30s", "returnAfter": "90s", "onReturn": self.on_return } });
        if self.is_divided {
            spec["replicas"] = json!({ "clusters": rules });
        }
        write_class(hub, &self.name, &spec);
    }

    pub fn write_workload(&self, hub: &Server) {
        let name = &self.name;
        let namespace =
            json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name } });
        apply(hub, &format!("/api/v1/namespaces/{name}"), &namespace);
        let image = format!(
            "{}:{}",
            if self.is_broken { MISSING } else { "i" },
            self.version
        );
        let labels = json!({ "app": "app" });
        let annotations = json!({ "windlass.dev/divide-replicas": self.is_divided.to_string() });
        let deployment = json!({ "apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": { "name": "app", "annotations": annotations },
            "spec": { "replicas": self.total, "selector": { "matchLabels": labels }, "template": {
                "metadata": { "labels": labels }, "spec": { "containers": [{ "name": "c", "image": image }] } } } });
        apply(
            hub,
            &format!("/apis/apps/v1/namespaces/{name}/deployments/app"),
            &deployment,
        );
    }

    pub fn write_placement(&self, hub: &Server) {
        let policy = match self.picks {
            Some(count) => json!({ "placementType": "PickN", "numberOfClusters": count }),
            None => json!({ "placementType": "PickAll" }),
        };
        let strategy = match self.is_staged {
            true => json!({ "type": "External" }),
            false => rolling(&json!(1)),
        };
        placement(hub, &self.name, &policy, &strategy);
        annotate(hub, &self.name, "windlass.dev/class", &json!(self.name));
    }

    pub fn placement(&self, fleet: &Fleet) -> Value {
        let path = path_of("clusterresourceplacements", &self.name);
        ask(
            fleet.server(HUB),
            "GET",
            &path,
            "application/json",
            &Value::Null,
        )
        .1
    }

    /// Its update run that has not ended, if it has one.
    pub fn open_run(&self, fleet: &Fleet) -> Option<Arc<Value>> {
        let runs = on_hub(fleet.server(HUB), "clusterstagedupdateruns");
        runs.into_iter().find(|run| {
            text(run, "/spec/placementName") == self.name
                && condition(&run["status"], "Initialized") != "False"
                && !matches!(condition(&run["status"], "Succeeded"), "True" | "False")
        })
    }
}

pub fn write_class(hub: &Server, name: &str, spec: &Value) {
    let class = json!({ "apiVersion": "placement.windlass.dev/v1alpha1", "kind": "PlacementClass",
        "metadata": { "name": name }, "spec": spec });
    let path = format!("/apis/placement.windlass.dev/v1alpha1/placementclasses/{name}");
    apply(hub, &path, &class);
}

/// Sets an annotation of a placement, or removes it with null.
pub fn annotate(hub: &Server, app: &str, key: &str, value: &Value) {
    let patch = json!({ "metadata": { "annotations": { key: value } } });
    let path = path_of("clusterresourceplacements", app);
    let (is_refused, answer) = ask(hub, "PATCH", &path, MERGE, &patch);
    assert!(!is_refused, "{answer}");
}

/// Gives a cluster the label `name`.
pub fn label(hub: &Server, member: &str) {
    let path = format!("/apis/cluster.kubernetes-fleet.io/v1beta1/memberclusters/{member}");
    let labels = json!({ "metadata": { "labels": { "name": member } } });
    let (is_refused, answer) = ask(hub, "PATCH", &path, MERGE, &labels);
    assert!(!is_refused, "{answer}");
}

pub fn on_hub(hub: &Server, resource: &str) -> Vec<Arc<Value>> {
    hub.objects(&format!("{resource}.placement.kubernetes-fleet.io"))
}

/// A binding that is not being deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bound {
    pub cluster: String,
    pub has_version: bool,
    /// Its count of divided replicas.
    pub count: u64,
    pub is_replacement: bool,
    pub is_failed_over: bool,
    /// A move or an eviction is about to remove it.
    pub is_leaving: bool,
}

pub fn bindings(hub: &Server, app: &str) -> Vec<Bound> {
    let all = on_hub(hub, "clusterresourcebindings");
    let own = all.iter().filter(|it| {
        let meta = &it["metadata"];
        meta["labels"]["kubernetes-fleet.io/parent-CRP"] == app
            && meta["deletionTimestamp"].is_null()
    });
    let bound = |binding: &Arc<Value>| {
        let annotation = |name: &str| {
            binding["metadata"]["annotations"][format!("windlass.dev/{name}")].as_str()
        };
        let record = annotation("replicas").map(|it| serde_json::from_str::<Value>(it).unwrap());
        let share = &record.unwrap_or_default()["workloads"][format!("Deployment.apps/{app}/app")];
        Bound {
            cluster: text(binding, "/spec/targetCluster").to_owned(),
            has_version: !text(binding, "/spec/resourceSnapshotName").is_empty(),
            count: share["count"].as_u64().unwrap_or_default(),
            is_replacement: annotation("replaces").is_some(),
            is_failed_over: annotation("failed-over").is_some(),
            is_leaving: annotation("moves-to").or(annotation("evicting")).is_some()
                || binding["spec"]["state"] == "Unscheduled",
        }
    };
    own.map(bound).collect()
}

/// The app's Deployment on a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deployed {
    pub version: u64,
    pub replicas: u64,
    /// Available replicas of any version, without those that are about to stop.
    pub available: u64,
}

pub fn deployed(member: &Server, app: &str) -> Option<Deployed> {
    let all = member.objects("deployments.apps");
    let found = all.iter().find(|it| it["metadata"]["namespace"] == app)?;
    let replicas = found["spec"]["replicas"].as_u64().unwrap();
    let available = found["status"]["availableReplicas"].as_u64();
    Some(Deployed {
        version: crate::invariants::version(found),
        replicas,
        available: available.unwrap_or_default().min(replicas),
    })
}
