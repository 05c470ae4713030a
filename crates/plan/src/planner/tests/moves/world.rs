//! A hub and its clusters as one observed state. The tests decide when clusters fail and when their copies are
//! available.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use kube_core::ResourceExt;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use windlass_api::binding::BindingState;
use windlass_api::binding::ClusterState;
use windlass_api::member::MemberCluster;
use windlass_api::registry::keys::{LEDGER, REBALANCE};
use windlass_api::scoped::{Binding, UpdateRun};
use windlass_api::{ObjectKey, Time};
use windlass_gates::Class;
use windlass_objects::manifest::Manifest;
use windlass_rollout::run::is_over;
use windlass_status::digest::Digest;

use crate::brake::Brake;
use crate::content::{Content, hashes_of};
use crate::overrides::resolved::Resolved;
use crate::overrides::version::Version;
use crate::planner;
use crate::planner::bindings::Digests;
use crate::planner::forecast::add_snapshots;
use crate::planner::observed_state::ObservedState;
use crate::planner::open::OpenRun;
use crate::planner::output::{Missing, PlacementPlan};
use crate::record::PAUSED_SINCE;

const START: Timestamp = Timestamp::constant(1_750_000_000, 0);
/// The defaults of `after` and `returnAfter`, in seconds.
pub(crate) const AFTER: i64 = 300;
pub(crate) const RETURN_AFTER: i64 = 600;

pub(crate) fn parse<T: DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).unwrap()
}

fn condition(type_: &str, is_true: bool, at: Timestamp) -> Value {
    let status = if is_true { "True" } else { "False" };
    json!({"type": type_, "status": status, "reason": "R", "message": "", "lastTransitionTime": at})
}

pub(crate) struct World {
    pub observed: ObservedState,
    /// The steps so far, such as `Started Failover e>d`.
    pub steps: Vec<String>,
    /// The update runs that have ended.
    pub ended: Vec<Arc<UpdateRun>>,
    /// Clusters whose heartbeats the hub misses, although they still count as healthy.
    pub silent: BTreeSet<String>,
    /// The unhealthy clusters for which the last plan wants a permission.
    pub asked: BTreeSet<String>,
    overrides: Vec<Version>,
    /// The objects of each version, by the hash of its snapshot.
    versions: Vec<(String, Vec<Arc<Manifest>>)>,
}

impl World {
    /// The clusters `a` to `e`, and a placement with this spec. On a tie, PickN chooses the last names.
    pub(super) fn new(spec: Value, class: Value) -> Self {
        let mut placement = json!({"metadata": {"name": "web", "uid": "u", "generation": 1,
            "annotations": {"windlass.dev/class": "c"}}, "spec": spec});
        placement["spec"]["resourceSelectors"] = json!([]);
        let mut world = Self {
            observed: ObservedState::of(Arc::new(parse(placement)), START),
            steps: Vec::new(),
            ended: Vec::new(),
            silent: BTreeSet::new(),
            asked: BTreeSet::new(),
            overrides: Vec::new(),
            versions: Vec::new(),
        };
        for name in ["a", "b", "c", "d", "e"] {
            let cluster = json!({"metadata": {"name": name, "labels": {"name": name}},
                "spec": {"identity": {"kind": "User", "name": "x"}}});
            world.observed.clusters.push(Arc::new(parse(cluster)));
            world.set_health(name, true);
        }
        world.set_class(class);
        world.select(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "v0"}}));
        world.observed.now += SignedDuration::from_hours(1);
        world
    }

    /// A PickN placement that is available, with these failover settings.
    pub(super) fn running(number: u32, failover: Value) -> Self {
        let mut world = Self::new(
            json!({"policy": pick(number)}),
            json!({"failover": failover}),
        );
        world.converge();
        world
    }

    /// As [`Self::running`], after `e` has failed over to an available replacement.
    pub(super) fn failed_over(number: u32, failover: Value) -> Self {
        let mut world = Self::running(number, failover);
        world.lose("e");
        world.converge();
        world.steps.clear();
        world
    }

    pub(super) fn set_class(&mut self, spec: Value) {
        let class = parse(json!({"metadata": {"name": "c"}, "spec": spec}));
        self.observed.class = Some(Class::new(Arc::new(class)).map(Arc::new));
    }

    pub(super) fn set_policy(&mut self, policy: Value) {
        let placement = Arc::make_mut(&mut self.observed.placement);
        placement.spec.policy = Some(parse(policy));
        placement.metadata.generation = placement.metadata.generation.map(|it| it + 1);
    }

    pub(super) fn annotate(&mut self, key: &str, value: &str) {
        let annotations = Arc::make_mut(&mut self.observed.placement).annotations_mut();
        annotations.insert(key.to_owned(), value.to_owned());
    }

    pub(crate) fn set_budget(&mut self, spec: Option<Value>) {
        let budget = spec.map(|spec| parse(json!({"metadata": {"name": "web"}, "spec": spec})));
        self.observed.evictions.budget = budget.map(Arc::new);
    }

    /// Makes one object the next version.
    pub(super) fn select(&mut self, object: Value) {
        self.observed.hash = Digest::of_json(&object);
        self.observed.manifests = vec![Arc::new(Manifest::of_snapshot(object))];
        let version = (
            self.observed.hash.to_string(),
            self.observed.manifests.clone(),
        );
        self.versions.push(version);
    }

    pub(super) fn edit(&mut self) {
        let name = format!("v{}", self.versions.len());
        self.select(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}}));
    }

    /// Sets the current versions of the overrides. Earlier ones stay known.
    pub(crate) fn set_overrides(&mut self, current: &[Version]) {
        self.overrides.extend_from_slice(current);
        let (key, clusters) = (ObjectKey::cluster("web"), self.observed.clusters.clone());
        let known = self.overrides.clone();
        self.observed.overrides = Resolved::new(key, current.to_vec(), known, clusters, Vec::new());
    }

    pub(super) fn cluster(&mut self, name: &str) -> &mut MemberCluster {
        let mut clusters = self.observed.clusters.iter_mut();
        Arc::make_mut(clusters.find(|it| it.name_any() == name).unwrap())
    }

    /// Changes a cluster's health. An unhealthy one gets its permission to fail over at once.
    pub(crate) fn set_health(&mut self, name: &str, is_healthy: bool) {
        let now = self.observed.now;
        let own = [
            condition("Joined", true, START),
            condition("Healthy", is_healthy, now),
        ];
        let mut all = own.to_vec();
        all.extend((!is_healthy).then(|| condition("FailoverAllowed", true, now)));
        let agent = json!({"type": "MemberAgent", "lastReceivedHeartbeat": now, "conditions": own});
        self.cluster(name).status = Some(parse(json!({"conditions": all, "agentStatus": [agent]})));
        match is_healthy {
            true => self.observed.unreachable.remove(name),
            false => self.observed.unreachable.insert(name.to_owned()),
        };
        let Brake {
            since, released, ..
        } = self.observed.brake;
        self.observed.brake = Brake {
            since,
            released,
            ..Brake::of(&self.observed.clusters)
        };
    }

    /// Lets a cluster be unhealthy for the default of `after`.
    pub(super) fn lose(&mut self, name: &str) {
        self.set_health(name, false);
        self.pass(AFTER);
    }

    /// Lets a cluster be healthy for the default of `returnAfter`, and makes all copies available.
    pub(super) fn recover(&mut self, name: &str) {
        self.set_health(name, true);
        self.converge();
        self.pass(RETURN_AFTER);
        self.converge();
    }

    pub(super) fn pass(&mut self, seconds: i64) {
        self.settle();
        self.observed.now += SignedDuration::from_secs(seconds);
        self.settle();
    }

    /// One plan, with the contents and heartbeats that it needs.
    pub(super) fn plan(&mut self) -> PlacementPlan {
        let observed = &mut self.observed;
        if observed.bindings.iter().any(|it| PAUSED_SINCE.is_set(it)) {
            observed.all_runs.clone_from(&self.ended);
        }
        let names = observed.clusters.iter().map(|it| it.name_any());
        let heard =
            names.filter(|it| !observed.unreachable.contains(it) && !self.silent.contains(it));
        let heard: Vec<_> = heard.map(|name| (name, observed.now)).collect();
        observed.heartbeats.extend(heard);
        observed.is_current = Some(true);
        observed.contents.clear();
        loop {
            let plan = planner::plan(&self.observed);
            let Some(Missing::Content(name)) = plan.missing.clone() else {
                return plan;
            };
            self.load(&name);
        }
    }

    pub(super) fn load(&mut self, name: &str) {
        let content = self.observed.groups.by_name(name).map(|(index, group)| {
            let mut versions = self.versions.iter();
            let (hash, manifests) = versions.find(|it| Some(&*it.0) == group.hash()).unwrap();
            Arc::new(Content {
                placement: self.observed.key(),
                name: name.to_owned(),
                index,
                hash: hash.clone(),
                hashes: hashes_of(&[]),
                manifests: manifests.clone().into(),
                selected: Vec::new(),
                problems: Vec::new(),
            })
        });
        self.observed.contents.insert(name.to_owned(), content);
    }

    /// Carries out one plan. `is_written` says for each write of a binding whether it succeeds. Returns whether the
    /// plan has writes.
    pub(super) fn step(&mut self, is_written: &mut dyn FnMut() -> bool) -> bool {
        let mut plan = self.plan();
        let now = self.observed.now;
        let mut has_writes = !plan.bindings.is_empty() || plan.moves.ends_rebalance;
        for snapshot in plan.snapshots.iter_mut().flat_map(|it| &mut it.create) {
            snapshot.metadata.creation_timestamp = Some(Time(now));
        }
        add_snapshots(&mut self.observed, &plan);
        for step in &plan.runs.steps {
            let mut runs = self.observed.runs.iter_mut();
            let open = runs
                .find(|it| it.run.metadata.name == step.run.metadata.name)
                .unwrap();
            has_writes |= open.run.status.as_ref() != Some(&step.plan.status);
            Arc::make_mut(&mut open.run).status = Some(step.plan.status.clone());
        }
        let ended = self.observed.runs.extract_if(.., |it| is_over(&it.run));
        self.ended.extend(ended.map(|it| it.run));
        let bindings = &mut plan.bindings;
        bindings.create.retain(|_| is_written());
        bindings.replace.retain(|_| is_written());
        for binding in bindings
            .delete
            .extract_if(.., |_| !is_written())
            .collect::<Vec<_>>()
        {
            // The hub stops after the first of the two writes of a deletion.
            let mut marked = Binding::clone(&binding);
            marked.spec.state = BindingState::Unscheduled;
            bindings.replace.push(marked);
        }
        for binding in &mut bindings.create {
            binding.metadata.creation_timestamp = Some(Time(now));
            binding.metadata.uid = Some(format!("{} {now}", binding.name_any()));
        }
        self.observed.bindings = bindings.after(&self.observed.bindings, now);
        self.observed
            .bindings
            .retain(|it| it.metadata.deletion_timestamp.is_none());
        if let Some(ledger) = plan.ledger {
            self.observed.ledger = serde_json::from_str(&ledger).unwrap();
            self.observed.decided.0.insert(LEDGER, ledger.clone());
            let placement = Arc::make_mut(&mut self.observed.placement);
            placement
                .annotations_mut()
                .insert(LEDGER.to_owned(), ledger);
            has_writes = true;
        }
        let placement = Arc::make_mut(&mut self.observed.placement);
        placement.status = plan.status;
        if plan.moves.ends_rebalance {
            placement.annotations_mut().remove(REBALANCE);
        }
        for step in plan.moves.steps {
            assert!(step.binding.starts_with("web-"), "{step:?}");
            let to = step.to.unwrap_or_default();
            self.steps.push(format!(
                "{:?} {} {}>{to}",
                step.phase, step.reason, step.from
            ));
        }
        self.asked = plan.moves.unhealthy;
        has_writes
    }

    /// Plans until nothing is left to write.
    pub(super) fn settle(&mut self) {
        let is_quiet = (0..30).any(|_| !self.step(&mut || true));
        assert!(is_quiet, "no end of writes: {}", self.copies());
    }

    /// Reports that a cluster's copy is available. Returns whether that is new.
    pub(super) fn report(&mut self, cluster: &str) -> bool {
        let observed = &mut self.observed;
        let latest = observed.groups.newest().unwrap_or_default();
        let bindings = observed.bindings.iter_mut();
        let own = bindings.filter(|it| it.spec.target_cluster == cluster);
        let binding = own.min_by_key(|it| it.metadata.deletion_timestamp.is_some());
        let Some(binding) = binding.filter(|it| !it.spec.resource_snapshot_name.is_empty()) else {
            return false;
        };
        let digest = Digests::default().of(binding, &observed.groups, &latest, &observed.overrides);
        let conditions = [
            "RolloutStarted",
            "Overridden",
            "WorkSynchronized",
            "Applied",
            "Available",
        ]
        .map(|type_| {
            let mut condition = condition(type_, true, START);
            condition["observedGeneration"] = json!(binding.metadata.generation);
            condition
        });
        let status = parse(
            json!({"conditions": conditions, "observedDigest": digest.map(|it| it.to_string()),
            "observedResourceSnapshotName": binding.spec.resource_snapshot_name}),
        );
        let binding = Arc::make_mut(binding);
        let before = binding.status.replace(status);
        windlass_migrate::upgrade(binding);
        before != binding.status
    }

    /// Reports that a cluster's copy is applied and not available, with these further conditions as type and reason.
    /// `more` has types and reasons. `ReplicasAvailable` has `observedReplicas` in place of its reason.
    pub(crate) fn report_unavailable(&mut self, cluster: &str, more: &[(&str, &str)]) {
        self.report(cluster);
        let (now, mut bindings) = (self.observed.now, self.observed.bindings.iter_mut());
        let binding = Arc::make_mut(
            bindings
                .find(|it| it.spec.target_cluster == cluster)
                .unwrap(),
        );
        let status = binding.status.as_mut().unwrap();
        let list = status.conditions.as_mut().unwrap();
        list.pop();
        for (type_, detail) in [("Available", "NotAllWorkAreAvailable")].iter().chain(more) {
            let mut condition = condition(
                type_,
                !["Available", "ReplicasAvailable"].contains(type_),
                now,
            );
            let reason = match *type_ {
                "ReplicasAvailable" => {
                    status.observed_replicas = serde_json::from_str(detail).unwrap();
                    "Reported"
                }
                _ => detail,
            };
            (condition["reason"], condition["observedGeneration"]) =
                (json!(reason), json!(binding.metadata.generation));
            list.push(parse(condition));
        }
        status.state = ClusterState::default();
        windlass_migrate::upgrade(binding);
        self.settle();
    }

    /// Makes the copies on all healthy clusters available, until nothing changes.
    pub(super) fn converge(&mut self) {
        let is_quiet = (0..30).any(|_| {
            self.settle();
            let mut names: Vec<_> = self
                .observed
                .clusters
                .iter()
                .map(|it| it.name_any())
                .collect();
            names.retain(|name| !self.observed.unreachable.contains(name));
            names.iter().filter(|name| self.report(name)).count() == 0
        });
        assert!(is_quiet, "no end of changes: {}", self.copies());
    }

    /// Creates a run of the latest version. Each stage is a list of clusters, which it updates one by one.
    pub(super) fn start_run(&mut self, stages: &[&[&str]], spec: Value) {
        let name = format!("run-{}", self.ended.len());
        let mut run =
            json!({"metadata": {"name": name, "uid": name, "generation": 1}, "spec": spec});
        for (key, value) in [
            ("placementName", "web"),
            ("stagedRolloutStrategyName", "s"),
            ("state", "Run"),
        ] {
            run["spec"][key] = json!(value);
        }
        let stages = stages
            .iter()
            .enumerate()
            .map(|(at, names)| json!({"name": format!("s{at}"), "labelSelector": selector(names)}));
        let strategy =
            json!({"metadata": {"name": "s"}, "spec": {"stages": stages.collect::<Vec<_>>()}});
        self.observed.runs.push(OpenRun {
            run: Arc::new(parse(run)),
            requests: Vec::new(),
            strategy: Some(parse(strategy)),
            overrides: None,
            is_stuck: false,
        });
        self.settle();
    }

    pub(super) fn binding(&self, cluster: &str) -> &Binding {
        let mut bindings = self.observed.bindings.iter();
        bindings
            .find(|it| it.spec.target_cluster == cluster)
            .unwrap()
    }

    /// Each cluster that has a binding, with the index of its snapshot, such as `d1 e0`.
    pub(super) fn copies(&self) -> String {
        let copies = self.observed.bindings.iter().map(|binding| {
            let name = &binding.spec.resource_snapshot_name;
            let index = self
                .observed
                .groups
                .by_name(name)
                .map(|(index, _)| index.to_string());
            format!(
                "{}{}",
                binding.spec.target_cluster,
                index.as_deref().unwrap_or("-")
            )
        });
        Vec::from_iter(copies.collect::<BTreeSet<_>>()).join(" ")
    }

    /// The status and reason of a condition, and its message.
    pub(super) fn condition(&self, type_: &str) -> (String, String) {
        let status = self.observed.placement.status.as_ref().unwrap();
        let found = status
            .conditions
            .iter()
            .flatten()
            .find(|it| it.type_ == type_);
        let found = found.map(|it| (format!("{} {}", it.status, it.reason), it.message.clone()));
        found.unwrap_or_default()
    }

    /// Checks the copies, and the status and reason of the condition Failover.
    #[track_caller]
    pub(super) fn expect(&self, copies: &str, state: &str) {
        let (found, message) = self.condition("Failover");
        assert_eq!((&*self.copies(), &*found), (copies, state), "{message}");
    }

    #[track_caller]
    pub(super) fn says(&self, part: &str) {
        let messages = ["Failover", "Rebalance"].map(|it| self.condition(it).1);
        assert!(messages.iter().any(|it| it.contains(part)), "{messages:?}");
    }
}

pub(crate) fn pick(number: u32) -> Value {
    json!({"placementType": "PickN", "numberOfClusters": number})
}

pub(crate) fn selector(names: &[&str]) -> Value {
    json!({"matchExpressions": [{"key": "name", "operator": "In", "values": names}]})
}

/// A PickN policy that requires one of these clusters.
pub(crate) fn pick_among(number: u32, names: &[&str]) -> Value {
    let mut policy = pick(number);
    policy["affinity"] = json!({"clusterAffinity": {"requiredDuringSchedulingIgnoredDuringExecution":
        {"clusterSelectorTerms": [{"labelSelector": selector(names)}]}}});
    policy
}

/// A PickAll policy that requires one of these clusters.
pub(crate) fn all_among(names: &[&str]) -> Value {
    json!({"placementType": "PickAll", "affinity": pick_among(0, names)["affinity"]})
}

pub(crate) fn claim() -> Value {
    json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}})
}

/// A class with failover, and a window that allows no update.
pub(crate) fn frozen() -> Value {
    json!({"failover": {}, "windows": [{"kind": "Deny", "end": "2100-01-01"}]})
}
