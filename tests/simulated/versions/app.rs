//! A ConfigMap in a Namespace of its own, with its placement, override and update runs.

use std::cell::Cell;

use windlass_api::scoped::Scope;
use windlass_tests::{Fleet, eventually};

pub(super) const CLUSTERS: [&str; 2] = ["member-1", "member-2"];
pub(super) const SCOPES: [Scope; 2] = [Scope::Cluster, Scope::Namespaced];
pub(super) const EXTERNAL: &str = "type: External";
pub(super) const ROLLING: &str =
    "rollingUpdate: {maxUnavailable: 100%, unavailablePeriodSeconds: 1}";
pub(super) const GROUP: &str = "apiVersion: placement.kubernetes-fleet.io/v1beta1";

pub(super) struct App<'a> {
    pub fleet: &'a Fleet,
    pub name: String,
    pub scope: Scope,
    strategy: String,
    runs: Cell<u32>,
}

impl<'a> App<'a> {
    /// Creates the Namespace and version 0 of the ConfigMap.
    pub(super) fn new(fleet: &'a Fleet, name: &str, scope: Scope, strategy: &str) -> Self {
        let namespace = format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}");
        fleet.apply("hub", &namespace);
        for cluster in CLUSTERS.iter().filter(|_| scope == Scope::Namespaced) {
            fleet.apply(cluster, &namespace);
        }
        let app = Self {
            fleet,
            name: name.to_owned(),
            scope,
            strategy: strategy.to_owned(),
            runs: Cell::new(0),
        };
        app.write("v: '0', k: hub");
        app
    }

    /// Applies an object as the cluster-scoped or namespaced variant of a kind.
    pub(super) fn apply(&self, kind: &str, metadata: &str, spec: &str) {
        let (prefix, within) = match self.scope {
            Scope::Cluster => ("Cluster", String::new()),
            Scope::Namespaced => ("", format!(", namespace: {}", self.name)),
        };
        let object = format!(
            "{{{GROUP}, kind: {prefix}{kind}, metadata: {{{metadata}{within}}}, spec: {{{spec}}}}}"
        );
        self.fleet.apply("hub", &object);
    }

    /// The kubectl arguments for the cluster-scoped or namespaced variant of a resource.
    pub(super) fn objects(&self, resource: &str, name: &str) -> String {
        match self.scope {
            Scope::Cluster => format!("cluster{resource} {name}"),
            Scope::Namespaced => format!("{resource} {name} -n {}", self.name),
        }
    }

    pub(super) fn write(&self, data: &str) {
        let name = &self.name;
        let config = format!(
            "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: c, namespace: {name}}}, data: {{{data}}}}}"
        );
        self.fleet.apply("hub", &config);
    }

    /// Makes the override replace a key of the ConfigMap, and waits until the hub has seen the change.
    pub(super) fn replace(&self, key: &str, value: &str) {
        let name = &self.name;
        let patch = format!("{{op: replace, path: /data/{key}, value: '{value}'}}");
        self.fleet.apply("hub", &format!(
            "{{{GROUP}, kind: ResourceOverride, metadata: {{name: o, namespace: {name}}}, spec: {{
                resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: c}}],
                policy: {{overrideRules: [{{clusterSelector: {{clusterSelectorTerms: []}}, jsonPatchOverrides: [{patch}]}}]}}}}}}"
        ));
        self.until_override_has(value);
    }

    /// Waits until the latest snapshot of the override sets this value.
    pub(super) fn until_override_has(&self, value: &str) {
        let name = &self.name;
        eventually("the override has a snapshot", || {
            let latest = format!(
                "resourceoverridesnapshots -n {name} -l kubernetes-fleet.io/is-latest-snapshot=true"
            );
            let path =
                "{.items[*].spec.overrideSpec.policy.overrideRules[0].jsonPatchOverrides[0].value}";
            self.fleet.get("hub", &latest, path) == value
        });
    }

    /// Writes an invalid envelope, which the hub can't unpack.
    pub(super) fn write_bad_envelope(&self) {
        self.write_envelope(
            "{apiVersion: v1, kind: ConfigMap, metadata: {name: e, namespace: elsewhere}}",
        );
    }

    pub(super) fn write_envelope(&self, manifest: &str) {
        let name = &self.name;
        let envelope = format!(
            "{{{GROUP}, kind: ResourceEnvelope, metadata: {{name: e, namespace: {name}}}, data: {{e: {manifest}}}}}"
        );
        self.fleet.apply("hub", &envelope);
    }

    pub(super) fn place(&self) {
        let (name, strategy) = (&self.name, &self.strategy);
        let selectors = match self.scope {
            Scope::Cluster => format!("{{group: '', version: v1, kind: Namespace, name: {name}}}"),
            Scope::Namespaced => "{group: '', version: v1, kind: ConfigMap, name: c},
                {group: placement.kubernetes-fleet.io, version: v1beta1, kind: ResourceEnvelope}"
                .to_owned(),
        };
        let metadata = format!("name: {name}");
        let stages = "stages: [{name: all, labelSelector: {}, maxConcurrency: 2}]";
        self.apply("StagedUpdateStrategy", &metadata, stages);
        let spec = format!(
            "resourceSelectors: [{selectors}], strategy: {{{strategy}}},
            policy: {{placementType: PickFixed, clusterNames: [member-1, member-2]}}"
        );
        self.apply("ResourcePlacement", &metadata, &spec);
    }

    /// Starts an update run, and returns its name.
    pub(super) fn start_run(&self, metadata: &str, spec: &str) -> String {
        let name = &self.name;
        let run = format!("{name}-{}", self.runs.replace(self.runs.get() + 1));
        let spec =
            format!("placementName: {name}, stagedRolloutStrategyName: {name}, state: Run, {spec}");
        self.apply("StagedUpdateRun", &format!("name: {run}{metadata}"), &spec);
        run
    }

    /// Starts an update run if the strategy is External. Otherwise the hub rolls out by itself.
    pub(super) fn start_rollout(&self) -> Option<String> {
        self.strategy
            .contains(EXTERNAL)
            .then(|| self.start_run("", ""))
    }

    pub(super) fn roll_out(&self) {
        if let Some(run) = self.start_rollout() {
            self.until_run(&run, "Succeeded", "True");
        }
        self.until("the placement is ready", || {
            self.condition("Ready") == "True"
        });
    }

    pub(super) fn until(&self, what: &str, holds: impl FnMut() -> bool) {
        eventually(&format!("{}: {what}", self.name), holds);
    }

    pub(super) fn of_run(&self, run: &str, type_: &str, field: &str) -> String {
        self.fleet
            .condition(&self.objects("stagedupdaterun", run), type_, field)
    }

    pub(super) fn until_run(&self, run: &str, type_: &str, status: &str) {
        self.until(&format!("{type_} of {run} is {status}"), || {
            self.of_run(run, type_, "status") == status
        });
    }

    pub(super) fn status(&self, path: &str) -> String {
        let placement = self.objects("resourceplacement", &self.name);
        self.fleet
            .get("hub", &placement, &format!("{{.status.{path}}}"))
    }

    pub(super) fn condition(&self, type_: &str) -> String {
        self.status(&format!("conditions[?(@.type==\"{type_}\")].status"))
    }

    /// The status of one of the placement's conditions from Scheduled to Available.
    pub(super) fn stage(&self, stage: &str) -> String {
        let prefix = match self.scope {
            Scope::Cluster => "Cluster",
            Scope::Namespaced => "",
        };
        self.condition(&format!("{prefix}ResourcePlacement{stage}"))
    }

    /// The status of a condition in each cluster's entry.
    pub(super) fn of_clusters(&self, stage: &str) -> String {
        self.status(&format!(
            "placementStatuses[*].conditions[?(@.type==\"{stage}\")].status"
        ))
    }

    /// Waits until both clusters report that a stage has failed, and so does the placement if it has an index.
    pub(super) fn until_failed(&self, stage: &str) {
        self.until(&format!("{stage} is False"), || {
            let expected = match self.status("observedResourceIndex").as_str() {
                "" => "Unknown",
                _ => "False",
            };
            self.of_clusters(stage) == "False False" && self.stage(stage) == expected
        });
    }

    pub(super) fn indexes(&self) -> String {
        self.status("placementStatuses[*].observedResourceIndex")
    }

    /// The kubectl arguments for each binding.
    pub(super) fn bindings(&self) -> Vec<String> {
        let all = self.objects(
            "resourcebindings",
            &format!("-l kubernetes-fleet.io/parent-CRP={}", self.name),
        );
        let names = self.fleet.get("hub", &all, "{.items[*].metadata.name}");
        names
            .split(' ')
            .map(|name| self.objects("resourcebinding", name))
            .collect()
    }

    /// The values of the ConfigMap's keys `v` and `k` on each cluster, as `V/K`.
    pub(super) fn running(&self) -> [String; 2] {
        let config = format!("configmap c -n {}", self.name);
        CLUSTERS.map(|cluster| self.fleet.get(cluster, &config, "{.data.v}/{.data.k}"))
    }
}
