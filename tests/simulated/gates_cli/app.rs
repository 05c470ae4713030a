//! A ConfigMap with a placement and a class of its own, and the commands about it.

use serde_json::Value;
use windlass_api::scoped::Scope;
use windlass_tests::checks::Sample;
use windlass_tests::manifests::Placement;
use windlass_tests::{eventually, manifests};

use super::{Fixture, MEMBERS};

pub(super) const AUTO_RUN: &str = "autoRun: {strategyName: staged}";

pub(super) struct App<'a> {
    pub fixture: &'a Fixture,
    pub name: String,
    scope: Scope,
}

impl<'a> App<'a> {
    /// One app in each scope, with version 0 and without a placement.
    pub(super) fn both(fixture: &'a Fixture, name: &str) -> [Self; 2] {
        [(Scope::Cluster, "crp"), (Scope::Namespaced, "rp")].map(|(scope, suffix)| {
            let name = format!("{name}-{suffix}");
            let namespace =
                format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}");
            fixture.fleet.apply("hub", &namespace);
            for member in MEMBERS.iter().filter(|_| scope == Scope::Namespaced) {
                fixture.fleet.apply(member, &namespace);
            }
            let app = Self {
                fixture,
                name,
                scope,
            };
            app.write(0);
            app
        })
    }

    pub(super) fn write(&self, version: u8) {
        let metadata = format!("{{name: c, namespace: {}}}", self.name);
        let config = format!(
            "{{apiVersion: v1, kind: ConfigMap, metadata: {metadata}, data: {{v: '{version}'}}}}"
        );
        self.fixture.fleet.apply("hub", &config);
    }

    pub(super) fn class(&self, spec: &str) {
        let class = manifests::class(&self.name, spec);
        self.fixture.fleet.apply("hub", &class);
    }

    /// The field `checks` of a class, with the check `errors` for one stage.
    pub(super) fn check(&self, stage: &str, more: &str) -> String {
        let url = self.fixture.prometheus.url();
        format!(
            "checks: [{{name: errors, stages: [{stage}], prometheus: {{url: '{url}'}}, query: '{}', max: '0.01',
                interval: 1s, {more}}}]",
            self.query()
        )
    }

    pub(super) fn query(&self) -> String {
        self.name.replace('-', "_")
    }

    /// Sets the result of the app's query.
    pub(super) fn measures(&self, value: &'static str) {
        self.fixture
            .prometheus
            .script(&self.query(), &[Sample::Value(value)]);
    }

    pub(super) fn place(&self, annotations: &str) {
        let name = &self.name;
        let placement = Placement::new(name)
            .annotations(&format!("windlass.dev/class: {name}, {annotations}"))
            .strategy("type: External");
        let placement = match self.scope {
            Scope::Cluster => placement,
            Scope::Namespaced => placement
                .in_namespace(name)
                .select(&manifests::selector("ConfigMap", "c")),
        };
        self.fixture.fleet.apply("hub", &placement.yaml());
    }

    /// The namespace of the placement; empty for a ClusterResourcePlacement.
    pub(super) fn namespace(&self) -> &str {
        match self.scope {
            Scope::Cluster => "",
            Scope::Namespaced => &self.name,
        }
    }

    /// The path of a page of the dashboard.
    pub(super) fn page(&self, path: &str) -> String {
        match self.namespace() {
            "" => path.to_owned(),
            namespace => format!("{path}?namespace={namespace}"),
        }
    }

    pub(super) fn windlass(&self, words: &str) -> Result<String, String> {
        let kubeconfig = self.fixture.fleet.kubeconfig("hub").display().to_string();
        let mut words = Vec::from_iter(words.split(' '));
        words.extend(["--kubeconfig", &kubeconfig]);
        if self.scope == Scope::Namespaced {
            words.extend(["-n", &self.name]);
        }
        self.fixture.fleet.windlass(&words)
    }

    pub(super) fn json(&self, words: &str) -> Value {
        serde_json::from_str(&self.windlass(&format!("{words} -o json")).unwrap()).unwrap()
    }

    /// Repeats a command until it prints a text, and returns its output.
    pub(super) fn until(&self, words: &str, expected: &str) -> String {
        let mut output = String::new();
        eventually(&format!("`{words}` prints `{expected}`"), || {
            output = self.windlass(words).unwrap_or_else(|error| error);
            output.contains(expected)
        });
        output
    }

    /// Waits for the automatic run of an index, and returns its name.
    pub(super) fn run(&self, index: u8) -> String {
        let start = format!("{}-{index}-", self.name);
        let names = self.until("run list -o name", &start);
        let mut names = names.split(['/', '\n']);
        names
            .find(|name| name.starts_with(&start))
            .unwrap()
            .to_owned()
    }

    pub(super) fn wait(&self) -> Result<String, String> {
        self.windlass(&format!("wait {} --timeout 90", self.name))
    }

    /// The version on each member.
    pub(super) fn running(&self) -> [String; 2] {
        let config = format!("configmap c -n {}", self.name);
        MEMBERS.map(|member| self.fixture.fleet.get(member, &config, "{.data.v}"))
    }
}
