//! A Namespace with a ConfigMap, and the placement and the class of the same name.

use super::MEMBERS;
use crate::manifests::Placement;
use crate::{Fleet, eventually, manifests};

/// The strategy of a placement with update runs.
pub const EXTERNAL: &str = "strategy: {type: External}";
/// The strategy of a placement that updates one member at a time.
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

/// An app whose objects are on the hub. Its Namespace, placement and class have its name.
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

    /// Writes a version into the ConfigMap.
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

    /// Writes the class.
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

    /// Waits until the hub has stored a version.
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
        let list = self.fleet.object("hub", "csur");
        let all = list["items"].as_array().expect("it is a list").iter();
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
            [
                run["metadata"]["name"]
                    .as_str()
                    .unwrap_or_default()
                    .to_owned(),
                state,
            ]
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
            .expect("a run waits");
        self.command(&format!("run approve {run}"));
    }

    /// Runs a command of `windlass` on the hub.
    pub fn command(self, args: &str) -> Self {
        self.output(args);
        self
    }

    /// Like [`Self::command`], and returns its output.
    pub fn output(self, args: &str) -> String {
        let hub = self.fleet.kubeconfig("hub").display().to_string();
        let all = Vec::from_iter(args.split(' ').chain(["--kubeconfig", &hub]));
        let output = self.fleet.windlass(&all);
        output.unwrap_or_else(|error| panic!("windlass {args}: {error}"))
    }

    /// Deletes the placement, and waits until the members have lost the app.
    pub fn remove(self) {
        let name = self.name;
        self.fleet.kubectl("hub", &format!("delete crp {name}"));
        self.has(&format!("namespace {name}"), "{.kind}", "- - -");
        self.has(&format!("appliedwork {name}-work"), "{.kind}", "- - -");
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

    /// Waits until a field of an object has these values on the first members.
    pub fn has(self, object: &str, path: &str, expected: &str) {
        let members = &MEMBERS[..expected.split(' ').count()];
        eventually(&format!("{path} of {} is {expected}", self.name), || {
            self.read(members, object, path) == expected
        });
    }

    /// Waits until exactly that many members have a field of an object.
    pub fn has_on_any(self, count: usize, object: &str, path: &str) {
        eventually(&format!("{count} of {} have {path}", self.name), || {
            let values = self.read(&MEMBERS, object, path);
            values.split(' ').filter(|it| *it != "-").count() == count
        });
    }

    /// Waits until the placement is available. The first releases have no condition `Ready`.
    pub fn is_available(self) {
        eventually(&format!("{} is available", self.name), || {
            crate::is_available(self.fleet, self.name)
        });
    }

    /// Waits until a condition of the placement has a reason.
    pub fn wait_for(self, type_: &str, reason: &str) {
        let placement = format!("crp {}", self.name);
        self.fleet.wait_for_reason(&placement, type_, reason);
    }
}
