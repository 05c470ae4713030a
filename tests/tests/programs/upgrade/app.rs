//! A Namespace with a ConfigMap, and the placement and the class of the same name.

use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, eventually, manifests};

use super::MEMBERS;

pub const EXTERNAL: &str = "strategy: {type: External}";
pub const ROLLING: &str =
    "strategy: {rollingUpdate: {maxUnavailable: 1, unavailablePeriodSeconds: 1}}";

/// Applies an object of KubeFleet's group. `metadata` and `spec` are the contents of YAML maps.
pub fn apply(fleet: &Fleet, kind: &str, metadata: &str, spec: &str) {
    let head = format!("apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: {kind}");
    fleet.apply(
        "hub",
        &format!("{{{head}, metadata: {{{metadata}}}, spec: {{{spec}}}}}"),
    );
}

/// Waits until a condition of an object on the hub has a reason.
pub fn wait_for(fleet: &Fleet, object: &str, type_: &str, reason: &str) {
    let path = format!("{{.status.conditions[?(@.type==\"{type_}\")].reason}}");
    eventually(
        &format!("{type_} of {object} has the reason {reason}"),
        || fleet.get("hub", object, &path) == reason,
    );
}

#[derive(Clone, Copy)]
pub struct App<'a> {
    fleet: &'a Fleet,
    name: &'a str,
}

impl<'a> App<'a> {
    /// An app that exists already.
    pub const fn named(fleet: &'a Fleet, name: &'a str) -> Self {
        Self { fleet, name }
    }

    /// Creates version 1, without a placement.
    pub fn new(fleet: &'a Fleet, name: &'a str) -> Self {
        fleet.apply("hub", &manifests::namespace(name));
        Self { fleet, name }.push("1")
    }

    pub fn push(self, version: &str) -> Self {
        let metadata = format!("metadata: {{name: app, namespace: {}}}", self.name);
        self.fleet.apply(
            "hub",
            &format!(
                "{{apiVersion: v1, kind: ConfigMap, {metadata}, data: {{version: '{version}'}}}}"
            ),
        );
        self
    }

    /// Writes a Deployment with 6 replicas, which a class may divide. It needs a node with these labels.
    pub fn deploy(self, node_labels: &str) -> Self {
        let manifest = format!(
            "{{apiVersion: apps/v1, kind: Deployment,
              metadata: {{name: web, namespace: {}, annotations: {{windlass.dev/divide-replicas: '{}'}}}},
              spec: {{replicas: 6, selector: {{matchLabels: {{app: web}}}}, template: {{metadata: {{labels: {{app: web}}}},
                spec: {{nodeSelector: {{{node_labels}}}, containers: [{{name: web, image: 'web:1'}}]}}}}}}}}",
            self.name,
            self.name.starts_with("divided")
        );
        self.fleet.apply("hub", &manifest);
        self
    }

    /// Gives the Deployments that wait for a node on these members another try. A simulated cluster schedules a
    /// workload only when it is written, so they are deleted and get repaired.
    pub fn reschedule(self, members: &[&str]) {
        let pool = "{.spec.template.spec.nodeSelector.pool}";
        let waits = |member: &&&str| self.read(&[member], "deploy web", pool) != "-";
        // The first deletion lets a rollout continue, so find them all first.
        for member in Vec::from_iter(members.iter().filter(waits)) {
            self.fleet
                .kubectl(member, &format!("delete deploy web -n {}", self.name));
        }
    }

    /// Makes an override add a tag to the ConfigMap. The tag `bad` can't be applied.
    pub fn tag(self, tag: &str) -> Self {
        let name = self.name;
        let path = if tag == "bad" {
            "/missing/tag"
        } else {
            "/data/tag"
        };
        let spec = format!(
            "placement: {{name: {name}}}, resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: app}}],
            policy: {{overrideRules: [{{clusterSelector: {{clusterSelectorTerms: []}},
              jsonPatchOverrides: [{{op: add, path: {path}, value: '{tag}'}}]}}]}}"
        );
        apply(
            self.fleet,
            "ResourceOverride",
            &format!("name: tag, namespace: {name}"),
            &spec,
        );
        let latest = format!(
            "resourceoverridesnapshots -n {name} -l kubernetes-fleet.io/is-latest-snapshot=true"
        );
        let value =
            "{.items[*].spec.overrideSpec.policy.overrideRules[0].jsonPatchOverrides[0].value}";
        eventually("the override has a snapshot", || {
            self.fleet.get("hub", &latest, value) == tag
        });
        self
    }

    pub fn set_class(self, spec: &str) {
        let head = "apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass";
        self.fleet.apply(
            "hub",
            &format!(
                "{{{head}, metadata: {{name: {}}}, spec: {{{spec}}}}}",
                self.name
            ),
        );
    }

    /// Writes the placement, and its class unless `class` is empty.
    pub fn place(self, class: &str, spec: &str) -> Self {
        let mut placement = Placement::new(self.name).fields(spec);
        if !class.is_empty() {
            self.set_class(class);
            placement = placement.class(self.name);
        }
        self.fleet.apply("hub", &placement.yaml());
        self
    }

    /// Starts the run `APP-INDEX`.
    pub fn start_run(self, index: u8, strategy: &str, more: &str) {
        let name = self.name;
        self.wait_for_snapshot(index);
        let spec = format!(
            "placementName: {name}, resourceSnapshotIndex: '{index}', stagedRolloutStrategyName: {strategy}, state: Run, {more}"
        );
        apply(
            self.fleet,
            "ClusterStagedUpdateRun",
            &format!("name: {name}-{index}"),
            &spec,
        );
    }

    pub fn wait_for_snapshot(self, index: u8) {
        let snapshot = format!("clusterresourcesnapshot {}-{index}-snapshot", self.name);
        eventually(&format!("{snapshot} exists"), || {
            !self
                .fleet
                .get("hub", &snapshot, "{.metadata.name}")
                .is_empty()
        });
    }

    /// The name and `INDEX/REASON` of each run, sorted by the latter. The reason is that of Progressing.
    fn runs(self) -> Vec<[String; 2]> {
        let list = self.fleet.kubectl("hub", "get csur -o json");
        let list: serde_json::Value = serde_json::from_str(&list).unwrap();
        let all = list["items"].as_array().unwrap().iter();
        let own = all.filter(|run| run["spec"]["placementName"] == self.name);
        let mut runs = Vec::from_iter(own.map(|run| {
            let mut conditions = run["status"]["conditions"].as_array().into_iter().flatten();
            let progressing = conditions.find(|it| it["type"] == "Progressing");
            let reason = progressing
                .and_then(|it| it["reason"].as_str())
                .unwrap_or("?");
            let index = run["status"]["resourceSnapshotIndexUsed"]
                .as_str()
                .unwrap_or("?");
            let state = format!("{index}/{}", reason.trim_start_matches("UpdateRun"));
            [run["metadata"]["name"].as_str().unwrap().to_owned(), state]
        }));
        runs.sort_by(|a, b| a[1].cmp(&b[1]));
        runs
    }

    /// Waits until the app has exactly these runs.
    pub fn has_runs(self, expected: &str) {
        eventually(&format!("{} has the runs {expected}", self.name), || {
            Vec::from_iter(self.runs().into_iter().map(|[_, state]| state)).join(" ") == expected
        });
    }

    /// Approves the run that waits.
    pub fn approve(self) {
        let [run, _] = self
            .runs()
            .into_iter()
            .find(|[_, state]| state.ends_with("/Waiting"))
            .unwrap();
        let hub = self.fleet.kubeconfig("hub").display().to_string();
        self.fleet
            .windlass(&["run", "approve", &run, "--kubeconfig", &hub])
            .unwrap();
    }

    /// A field of an object on each of these members, or `-`.
    pub fn read(self, members: &[&str], object: &str, path: &str) -> String {
        let object = format!("{object} -n {}", self.name);
        let of = |member: &&str| match self.fleet.get(member, &object, path) {
            none if none.is_empty() => "-".to_owned(),
            value => value,
        };
        Vec::from_iter(members.iter().map(of)).join(" ")
    }

    /// Waits until the first members have these versions, each followed by its tag.
    pub fn runs_versions(self, expected: &str) {
        self.has("configmap app", "{.data.version}{.data.tag}", expected);
    }

    /// Waits until the first members have these numbers of replicas.
    pub fn runs_replicas(self, expected: &str) {
        self.has("deploy web", "{.spec.replicas}", expected);
    }

    fn has(self, object: &str, path: &str, expected: &str) {
        let members = &MEMBERS[..expected.split(' ').count()];
        eventually(&format!("{path} of {} is {expected}", self.name), || {
            self.read(members, object, path) == expected
        });
    }

    /// Waits until a condition of the placement has a reason.
    pub fn wait_for(self, type_: &str, reason: &str) {
        wait_for(self.fleet, &format!("crp {}", self.name), type_, reason);
    }
}
