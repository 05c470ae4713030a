//! An app with one divided Deployment.

use serde_json::{Value, json};
use windlass_tests::{Fleet, eventually};

pub(super) const API: &str = "placement.kubernetes-fleet.io/v1beta1";

/// A class, a placement and a namespace with the same name.
pub(super) struct App<'a>(pub &'a Fleet, pub &'a str);

impl<'a> App<'a> {
    /// Creates the class, and the Deployment `web` in its namespace.
    pub(super) fn create(fleet: &'a Fleet, name: &'a str, total: u32) -> Self {
        let app = Self(fleet, name);
        let rules = json!([{"labelSelector": {"matchLabels": {"site": "own"}}, "weight": 3}, {}]);
        app.class(&json!({"replicas": {"clusters": rules}}));
        app.apply(&app.namespace());
        let labels = json!({"app": "web"});
        app.apply(&json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": app.metadata("web"),
            "spec": {"replicas": total, "selector": {"matchLabels": labels}, "template": {
                "metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "web:1"}]}}}}));
        app
    }

    pub(super) fn apply(&self, object: &Value) {
        self.0.apply("hub", &object.to_string());
    }

    fn class(&self, spec: &Value) {
        self.apply(
            &json!({"apiVersion": "placement.windlass.dev/v1alpha1", "kind": "PlacementClass",
            "metadata": {"name": self.1}, "spec": spec}),
        );
    }

    pub(super) fn namespace(&self) -> Value {
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.1}})
    }

    /// The metadata of a workload that asks for division.
    pub(super) fn metadata(&self, name: &str) -> Value {
        json!({"name": name, "namespace": self.1, "annotations": {"windlass.dev/divide-replicas": "true"}})
    }

    pub(super) fn autoscaler(&self) -> Value {
        json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
            "metadata": {"name": "web", "namespace": self.1},
            "spec": {"maxReplicas": 9, "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}}})
    }

    pub(super) fn place(&self, clusters: &[&str], strategy: &Value) {
        let policy = json!({"placementType": "PickFixed", "clusterNames": clusters});
        self.place_by(&policy, strategy);
    }

    pub(super) fn place_by(&self, policy: &Value, strategy: &Value) {
        let without_bake_time = json!({"rollingUpdate": {"unavailablePeriodSeconds": 0}});
        let strategy = match *strategy == json!({}) {
            true => &without_bake_time,
            false => strategy,
        };
        self.apply(&json!({"apiVersion": API, "kind": "ClusterResourcePlacement",
            "metadata": {"name": self.1, "annotations": {"windlass.dev/class": self.1}},
            "spec": {"resourceSelectors": [{"group": "", "version": "v1", "kind": "Namespace", "name": self.1}],
                     "policy": policy, "strategy": strategy}}));
    }

    pub(super) fn scale(&self, total: u32) {
        self.scale_on("hub", total);
    }

    /// Writes the scale subresource, as `kubectl scale` and autoscalers do.
    pub(super) fn scale_on(&self, cluster: &str, count: u32) {
        let patch = json!({"spec": {"replicas": count}});
        let target = format!("deploy web -n {} --subresource=scale", self.1);
        self.0
            .kubectl(cluster, &format!("patch {target} --type=merge -p {patch}"));
    }

    /// The replicas on a member; empty if it lacks the Deployment.
    pub(super) fn count(&self, member: &str) -> String {
        self.0.get(
            member,
            &format!("deploy web -n {}", self.1),
            "{.spec.replicas}",
        )
    }

    /// Waits until the two members have these counts.
    pub(super) fn runs(&self, counts: [u32; 2]) {
        eventually(&format!("{} runs {counts:?}", self.1), || {
            super::MEMBERS.map(|member| self.count(member)) == counts.map(|it| it.to_string())
        });
    }

    /// The number of resource snapshots.
    pub(super) fn versions(&self) -> usize {
        let all = format!(
            "clusterresourcesnapshots -l kubernetes-fleet.io/parent-CRP={}",
            self.1
        );
        let names = self.0.get("hub", &all, "{.items[*].metadata.name}");
        names.split_whitespace().count()
    }

    pub(super) fn condition(&self, what: &str, type_: &str, field: &str) -> String {
        self.0.condition(what, type_, field)
    }

    pub(super) fn try_windlass(&self, command: &str) -> Result<String, String> {
        let hub = format!("--kubeconfig={}", self.0.kubeconfig("hub").display());
        self.0
            .windlass(&Vec::from_iter(command.split(' ').chain([&*hub])))
    }

    pub(super) fn windlass(&self, command: &str) -> String {
        self.try_windlass(command).unwrap()
    }

    /// Waits until `windlass status` prints these words.
    pub(super) fn reports(&self, words: &str) {
        eventually(&format!("the status says: {words}"), || {
            self.windlass(&format!("status {}", self.1)).contains(words)
        });
    }
}
