//! A placement whose plans are carried out in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use windlass_api::placement::PlacementStatus;
use windlass_api::registry::keys::DIVIDE_REPLICAS;
use windlass_api::scoped::Binding;
use windlass_gates::{Class, Problem};
use windlass_objects::manifest::Manifest;
use windlass_status::conditions::find;
use windlass_status::digest::Digest;

use crate::content::{Content, hashes_of};
use crate::planner::bindings::Digests;
use crate::planner::forecast::add_snapshots;
use crate::planner::observed_state::ObservedState;
use crate::planner::output::{Missing, PlacementPlan};
use crate::planner::plan;
use crate::record::shares_of;
use crate::workloads::{Scale, Workloads};

const NOW: Timestamp = Timestamp::constant(1_750_000_000, 0);
const NAMES: [&str; 4] = ["a", "b", "c", "d"];

pub(crate) fn parse<T: DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).unwrap()
}

fn condition(type_: &str, reason: &str, generation: Option<i64>) -> Value {
    json!({"type": type_, "status": "True", "reason": reason, "message": "", "lastTransitionTime": NOW,
        "observedGeneration": generation})
}

pub(crate) struct Fleet {
    pub observed: ObservedState,
    /// The spec of the class; null if the class is missing.
    pub class: Value,
    pub total: u32,
    pub image: u32,
    /// The value of the annotation that asks for division.
    pub annotation: &'static str,
    pub is_autoscaled: bool,
    pub knows_workloads: bool,
    pub omits_evictions: bool,
    /// Clusters that don't become available.
    pub stuck: BTreeSet<&'static str>,
    /// Number of writes of bindings.
    pub writes: usize,
    contents: BTreeMap<String, Arc<Content>>,
}

impl Fleet {
    /// A new placement that selects all clusters. They have these weights.
    pub(super) fn new(weights: &[u32], total: u32) -> Self {
        let conditions = ["Joined", "Healthy"].map(|type_| condition(type_, "R", None));
        let cluster = |name: &&str| {
            Arc::new(parse(
                json!({"metadata": {"name": name, "labels": {"name": name}},
                "spec": {"identity": {"kind": "User", "name": "x"}}, "status": {"conditions": conditions,
                "agentStatus": [{"type": "MemberAgent", "lastReceivedHeartbeat": NOW, "conditions": conditions}]}}),
            ))
        };
        let rule = |(name, weight)| json!({"labelSelector": {"matchLabels": {"name": name}}, "weight": weight});
        let rules: Vec<Value> = NAMES.iter().zip(weights).map(rule).collect();
        let placement = json!({"metadata": {"name": "web", "uid": "u", "generation": 1}, "spec": {
            "resourceSelectors": [], "strategy": {"rollingUpdate": {"maxUnavailable": 1, "maxSurge": 4}}}});
        Self {
            observed: ObservedState {
                clusters: NAMES[..weights.len()].iter().map(cluster).collect(),
                ..ObservedState::of(Arc::new(parse(placement)), NOW)
            },
            class: json!({"replicas": {"clusters": rules}}),
            total,
            image: 1,
            annotation: "true",
            is_autoscaled: false,
            knows_workloads: true,
            omits_evictions: false,
            stuck: BTreeSet::new(),
            writes: 0,
            contents: BTreeMap::new(),
        }
    }

    pub(super) fn settled(weights: &[u32], total: u32) -> Self {
        let mut fleet = Self::new(weights, total);
        fleet.settle();
        fleet
    }

    fn rule(&mut self, cluster: &str) -> &mut Value {
        let at = NAMES.iter().position(|name| *name == cluster).unwrap();
        &mut self.class["replicas"]["clusters"][at]
    }

    pub(crate) fn weigh(&mut self, cluster: &str, weight: u32) {
        self.rule(cluster)["weight"] = json!(weight);
    }

    pub(super) fn limit(&mut self, cluster: &str, max: u32) {
        self.rule(cluster)["max"] = json!(max);
    }

    pub(super) fn select(&mut self, clusters: &[&str]) {
        let placement = Arc::make_mut(&mut self.observed.placement);
        let names = json!([{"key": "name", "operator": "In", "values": clusters}]);
        let terms =
            json!({"clusterSelectorTerms": [{"labelSelector": {"matchExpressions": names}}]});
        placement.spec.policy = Some(parse(json!({"placementType": "PickAll",
            "affinity": {"clusterAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}})));
        placement.metadata.generation = placement.metadata.generation.map(|it| it + 1);
    }

    pub(crate) fn set_ill(&mut self, cluster: &str, is_ill: bool) {
        match is_ill {
            true => self.observed.unreachable.insert(cluster.to_owned()),
            false => self.observed.unreachable.remove(cluster),
        };
    }

    pub(super) fn binding(&mut self, cluster: &str) -> &mut Binding {
        let mut all = self.observed.bindings.iter_mut();
        Arc::make_mut(all.find(|it| it.spec.target_cluster == cluster).unwrap())
    }

    pub(super) fn annotate(&mut self, cluster: &str, key: &str, value: Option<&str>) {
        let annotations = self.binding(cluster).annotations_mut();
        annotations.remove(key);
        annotations.extend(value.map(|value| (key.to_owned(), value.to_owned())));
    }

    fn observe(&mut self) {
        let metadata = json!({"namespace": "shop", "name": "web", "annotations": {DIVIDE_REPLICAS: self.annotation}});
        let web = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata,
            "spec": {"replicas": self.total, "image": self.image}});
        let autoscaler = json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
            "metadata": {"namespace": "shop", "name": "web"},
            "spec": {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}}});
        let objects = [Some(web), self.is_autoscaled.then_some(autoscaler)];
        let manifests = objects.into_iter().flatten().map(Manifest::of_snapshot);
        let observed = &mut self.observed;
        observed.manifests = manifests.map(Arc::new).collect();
        observed.hash = Digest::of_json(&json!([self.image, self.annotation, self.is_autoscaled]));
        let workloads = Workloads::of(&observed.placement, &observed.manifests, &|_| Scale::Absent);
        let class = match &self.class {
            Value::Null => Err(Problem::class_invalid("c", "it is missing")),
            spec => Class::new(Arc::new(parse(
                json!({"metadata": {"name": "c"}, "spec": spec}),
            ))),
        };
        observed.class = Some(class.map(Arc::new));
        observed.workloads = self.knows_workloads.then(|| Arc::new(workloads));
        observed.omits_evictions = self.omits_evictions;
    }

    /// Carries out one plan. Deleted bindings disappear at once.
    pub(super) fn step(&mut self) -> PlacementPlan {
        self.observe();
        let observed = &mut self.observed;
        observed.contents.clear();
        let plan = loop {
            let plan = plan(observed);
            let Some(Missing::Content(name)) = plan.missing else {
                break plan;
            };
            let content = self.contents.get(&name).cloned();
            observed.contents.insert(name, content);
        };
        let content = || Content {
            placement: observed.key(),
            name: plan.latest.name.clone(),
            index: plan.latest.index,
            hash: plan.latest.hash.clone(),
            hashes: hashes_of(&[]),
            manifests: observed.manifests.clone().into(),
            selected: Vec::new(),
            problems: Vec::new(),
        };
        let known = self.contents.entry(plan.latest.name.clone());
        known.or_insert_with(|| Arc::new(content()));
        add_snapshots(observed, &plan);
        let writes = &plan.bindings;
        self.writes += writes.create.len() + writes.replace.len() + writes.delete.len();
        observed.bindings = writes.after(&observed.bindings, NOW);
        observed
            .bindings
            .retain(|it| it.metadata.deletion_timestamp.is_none());
        for binding in &mut observed.bindings {
            Arc::make_mut(binding).metadata.uid = Some(binding.name_any());
        }
        Arc::make_mut(&mut observed.placement)
            .status
            .clone_from(&plan.status);
        plan
    }

    /// The clusters report that they are available, unless they are stuck or ill.
    pub(super) fn report(&mut self) {
        let observed = &mut self.observed;
        let latest = observed.groups.newest().unwrap();
        for binding in &mut observed.bindings {
            let cluster = binding.spec.target_cluster.as_str();
            let digest =
                Digests::default().of(binding, &observed.groups, &latest, &observed.overrides);
            if digest.is_none()
                || self.stuck.contains(cluster)
                || observed.unreachable.contains(cluster)
            {
                continue;
            }
            let stages = [
                "RolloutStarted",
                "Overridden",
                "WorkSynchronized",
                "Applied",
                "Available",
            ];
            let conditions = stages.map(|it| condition(it, "R", binding.metadata.generation));
            let status = json!({"conditions": conditions, "observedDigest": digest,
                "observedResourceSnapshotName": binding.spec.resource_snapshot_name});
            let binding = Arc::make_mut(binding);
            binding.status = Some(parse(status));
            windlass_migrate::upgrade(binding);
        }
    }

    /// Plans and reports until nothing is written. Returns the counts after each plan that changed them.
    pub(super) fn settle(&mut self) -> Vec<String> {
        let (before, mut all) = (self.counts(), Vec::new());
        let mut idle = 0;
        for _ in 0..30 {
            idle = if self.step().bindings.is_empty() {
                idle + 1
            } else {
                0
            };
            all.push(self.counts());
            if idle == 2 {
                all.dedup();
                if all.len() > 1 && all[0] == before {
                    all.remove(0);
                }
                return all;
            }
            self.report();
        }
        panic!("it does not come to rest: {all:?}");
    }

    pub(super) fn counts(&self) -> String {
        let count = |name: &&str| {
            let mut bindings = self.observed.bindings.iter();
            let Some(binding) = bindings.find(|it| it.spec.target_cluster == *name) else {
                return ".".to_owned();
            };
            let record = shares_of(binding);
            let share = record.and_then(|record| record.workloads.into_values().next());
            share.map_or("-".to_owned(), |share| share.count.to_string())
        };
        let names = NAMES[..self.observed.clusters.len()].iter();
        Vec::from_iter(names.map(count)).join("/")
    }

    pub(super) fn status(&self) -> &PlacementStatus {
        self.observed.placement.status.as_ref().unwrap()
    }

    /// The status, reason and message of a condition of the placement; empty if it is missing.
    pub(super) fn condition(&self, type_: &str) -> (&str, &str, &str) {
        let found = find(self.status().conditions.as_deref().unwrap(), type_);
        found.map_or(("", "", ""), |it| (&it.status, &it.reason, &it.message))
    }
}
