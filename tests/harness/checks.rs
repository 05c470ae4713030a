//! An app whose class has metric checks, and a fake Prometheus.

mod prometheus;

pub use windlass_fakes::prometheus::{Asked, Sample, series};

pub use self::prometheus::FakePrometheus;
use crate::{Fleet, eventually, manifests};

const API: &str = "apiVersion: placement.kubernetes-fleet.io/v1beta1";

/// A ConfigMap with a version, and its placement. The namespace, the class and the strategy have the same name.
pub struct CheckedApp<'a> {
    fleet: &'a Fleet,
    name: &'a str,
    /// `Cluster`, or empty for the namespaced kinds.
    prefix: &'static str,
}

impl<'a> CheckedApp<'a> {
    /// An app with a ClusterResourcePlacement.
    #[must_use]
    pub const fn new(fleet: &'a Fleet, name: &'a str) -> Self {
        Self {
            fleet,
            name,
            prefix: "Cluster",
        }
    }

    /// Uses a ResourcePlacement instead. The namespace must exist on the members.
    #[must_use]
    pub const fn namespaced(self) -> Self {
        Self { prefix: "", ..self }
    }

    /// Creates or changes the class. Each check is the inside of a YAML map.
    pub fn set_checks(&self, checks: &[String]) {
        let spec = format!("checks: [{{{}}}]", checks.join("}, {"));
        self.fleet.apply("hub", &manifests::class(self.name, &spec));
    }

    /// Creates version 1, a strategy with these stages, and the placement.
    pub fn place(&self, stages: &str) {
        let (name, prefix) = (self.name, self.prefix);
        self.set_version("1");
        let selector = match prefix {
            "" => "kind: ConfigMap, name: app".to_owned(),
            _ => format!("kind: Namespace, name: {name}"),
        };
        let metadata = self.metadata(name);
        let manifests = format!(
            "{{{API}, kind: {prefix}StagedUpdateStrategy, metadata: {{{metadata}}}, spec: {{stages: {stages}}}}}\n---\n\
             {{{API}, kind: {prefix}ResourcePlacement, metadata: {{{metadata}, annotations: {{windlass.dev/class: {name}}}}}, \
             spec: {{resourceSelectors: [{{group: '', version: v1, {selector}}}], strategy: {{type: External}}}}}}"
        );
        self.fleet.apply("hub", &manifests);
    }

    /// Changes the version on the hub.
    pub fn set_version(&self, version: &str) {
        self.fleet.apply("hub", &manifests::namespace(self.name));
        self.fleet
            .apply("hub", &manifests::versioned(self.name, version));
    }

    /// Starts a run of the latest version, after deleting the previous run. `more` has further fields of its spec.
    pub fn start_run(&self, more: &str) {
        let (name, prefix) = (self.name, self.prefix);
        let run = self.object("StagedUpdateRun", name);
        self.fleet
            .kubectl("hub", &format!("delete {run} --ignore-not-found"));
        eventually("the previous run is gone", || {
            self.of_run("{.kind}").is_empty()
        });
        let manifest = format!(
            "{{{API}, kind: {prefix}StagedUpdateRun, metadata: {{{}}}, \
             spec: {{placementName: {name}, stagedRolloutStrategyName: {name}, state: Run, {more}}}}}",
            self.metadata(name)
        );
        self.fleet.apply("hub", &manifest);
    }

    /// The version on each member, or `-` if it has none.
    #[must_use]
    pub fn versions(&self, members: &[&str]) -> String {
        let what = format!("-n {} configmap app", self.name);
        let of = |member: &&str| match self.fleet.get(member, &what, "{.data.version}") {
            version if version.is_empty() => "-".to_owned(),
            version => version,
        };
        members.iter().map(of).collect::<Vec<_>>().join(" ")
    }

    /// A JSON path of the run.
    #[must_use]
    pub fn of_run(&self, path: &str) -> String {
        let run = self.object("StagedUpdateRun", self.name);
        self.fleet.get("hub", &run, path)
    }

    /// A field of a condition of the run.
    #[must_use]
    pub fn condition(&self, type_: &str, field: &str) -> String {
        self.fleet
            .condition(&self.object("StagedUpdateRun", self.name), type_, field)
    }

    /// Waits until a condition of the run has this status.
    pub fn wait_for(&self, type_: &str, status: &str) {
        let what = format!("run {} has {type_}={status}", self.name);
        eventually(&what, || self.condition(type_, "status") == status);
    }

    /// Waits until the run has an object for a check, and returns its kind and name for kubectl. The check must apply
    /// to only one stage so far.
    #[must_use]
    pub fn check(&self, check: &str) -> String {
        let path =
            "{range .items[*]}{.spec.runUID}/{.spec.checkName}={.metadata.name}{\"\\n\"}{end}";
        let mut found = None;
        eventually(&format!("run {} has check {check}", self.name), || {
            let start = format!("{}/{check}=", self.of_run("{.metadata.uid}"));
            let all = self.fleet.get("hub", &self.object("MetricCheck", ""), path);
            found = all
                .lines()
                .find_map(|line| line.strip_prefix(&start))
                .map(str::to_owned);
            found.is_some()
        });
        self.object("MetricCheck", &found.unwrap_or_default())
    }

    fn object(&self, kind: &str, name: &str) -> String {
        let kind = format!("{}{kind}s", self.prefix).to_lowercase();
        match self.prefix {
            "" => format!("{kind} {name} -n {}", self.name),
            _ => format!("{kind} {name}"),
        }
    }

    fn metadata(&self, name: &str) -> String {
        match self.prefix {
            "" => format!("name: {name}, namespace: {}", self.name),
            _ => format!("name: {name}"),
        }
    }
}
