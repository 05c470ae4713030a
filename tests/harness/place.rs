//! An app that a test places with `windlass place`. Its namespace has its name.

use std::path::PathBuf;

use crate::pages::shell;
use crate::{Fleet, eventually, programs};

/// Untracked objects become available after a second.
const QUICK: &str = "--set spec.strategy.rollingUpdate.unavailablePeriodSeconds=1";

#[derive(Clone, Copy)]
pub struct App<'a> {
    pub fleet: &'a Fleet,
    pub name: &'a str,
}

/// A Deployment with one Pod. `spec` and `pod` are more fields, each with a comma after it.
#[must_use]
pub fn deployment(name: &str, spec: &str, pod: &str) -> String {
    workload("Deployment", name, spec, pod)
}

#[must_use]
pub fn workload(kind: &str, name: &str, spec: &str, pod: &str) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: {kind}, metadata: {{name: {name}, namespace: $NS}}, spec: {{{spec}
          selector: {{matchLabels: {{app: {name}}}}}, template: {{metadata: {{labels: {{app: {name}}}}},
          spec: {{{pod} containers: [{{name: c, image: 'example/app:1'}}]}}}}}}}}"
    )
}

#[must_use]
pub fn config_map(name: &str, value: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: {name}, namespace: $NS}}, data: {{key: '{value}'}}}}"
    )
}

/// A CRD whose objects may have any fields. The last version is stored.
#[must_use]
pub fn crd(kind: &str, group: &str, versions: &[&str]) -> String {
    let plural = format!("{}s", kind.to_lowercase());
    let version = |name: &&str| {
        format!(
            "{{name: {name}, served: true, storage: {}, subresources: {{status: {{}}}},
              schema: {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}}}",
            Some(name) == versions.last()
        )
    };
    format!(
        "{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
          metadata: {{name: {plural}.{group}, annotations: {{api-approved.kubernetes.io: 'unapproved, a test'}}}},
          spec: {{group: {group}, scope: Namespaced, names: {{kind: {kind}, plural: {plural}}}, versions: [{}]}}}}",
        Vec::from_iter(versions.iter().map(version)).join(", ")
    )
}

pub const NAMESPACE: &str = "{apiVersion: v1, kind: Namespace, metadata: {name: $NS}}";

impl<'a> App<'a> {
    #[must_use]
    pub const fn new(fleet: &'a Fleet, name: &'a str) -> Self {
        Self { fleet, name }
    }

    /// Some objects as one text, with the app's name in place of `$NS`.
    #[must_use]
    pub fn text(self, objects: &[&str]) -> String {
        format!("---\n{}\n", objects.join("\n---\n")).replace("$NS", self.name)
    }

    /// Writes the file `NAME.yaml` beside the kubeconfigs.
    ///
    /// # Panics
    /// If that fails.
    pub fn write(self, objects: &[&str]) {
        std::fs::write(self.file(), self.text(objects)).expect("it can be written");
    }

    #[must_use]
    pub fn file(self) -> PathBuf {
        self.fleet
            .kubeconfig("hub")
            .with_file_name(format!("{}.yaml", self.name))
    }

    /// Runs a shell command, with the app's name in place of `$NS`.
    ///
    /// # Errors
    /// It has failed. Both results have all its output.
    ///
    /// # Panics
    /// If there is no shell.
    pub fn run(self, command: &str) -> Result<String, String> {
        let out = programs::output(shell(self.fleet, &command.replace("$NS", self.name)));
        let text = String::from_utf8_lossy(&[out.stdout, out.stderr].concat()).into_owned();
        if out.status.success() {
            Ok(text)
        } else {
            Err(text)
        }
    }

    /// Runs `windlass place` with exactly these objects.
    ///
    /// # Errors
    /// The command has failed.
    pub fn try_place(self, objects: &[&str], flags: &str) -> Result<String, String> {
        self.write(objects);
        self.run(&format!(
            "windlass place $NS -f $NS.yaml --timeout 90s {QUICK} {flags}"
        ))
    }

    /// Places the app's Namespace and these objects.
    ///
    /// # Panics
    /// If the command fails.
    pub fn place(self, objects: &[&str], flags: &str) {
        let all = [&[NAMESPACE], objects].concat();
        self.try_place(&all, flags)
            .unwrap_or_else(|error| panic!("{error}"));
    }

    /// Applies the app's Namespace and these objects on the hub, with a placement that selects that Namespace.
    pub fn select(self, objects: &[&str]) {
        let placement = "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacement,
            metadata: {name: $NS}, spec: {resourceSelectors: [{group: '', version: v1, kind: Namespace, name: $NS}],
            strategy: {rollingUpdate: {unavailablePeriodSeconds: 1}}}}";
        self.fleet.apply(
            "hub",
            &self.text(&[&[NAMESPACE], objects, &[placement]].concat()),
        );
    }

    /// # Panics
    /// If the placement does not become ready.
    pub fn wait(self) {
        self.run("windlass wait $NS --timeout 90s")
            .unwrap_or_else(|error| panic!("{error}"));
    }

    /// A field of an object in the app's namespace.
    #[must_use]
    pub fn on(self, cluster: &str, what: &str, path: &str) -> String {
        self.fleet
            .get(cluster, &format!("{what} -n {}", self.name), path)
    }

    /// Runs kubectl in the app's namespace.
    pub fn kubectl(self, cluster: &str, args: &str) {
        self.fleet
            .kubectl(cluster, &format!("{args} -n {}", self.name));
    }

    /// The index of the placement's version.
    #[must_use]
    pub fn index(self) -> String {
        self.on(
            "hub",
            &format!("crp {}", self.name),
            "{.status.observedResourceIndex}",
        )
    }

    #[must_use]
    pub fn status(self) -> String {
        self.on("hub", &format!("crp {}", self.name), "{.status}")
    }

    pub fn says(self, words: &str) {
        eventually(
            &format!("the status of {} has {words:?}", self.name),
            || self.status().contains(words),
        );
    }
}

/// Asserts that a text has all these parts.
///
/// # Panics
/// If it lacks one.
#[track_caller]
pub fn has_all(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in:\n{text}");
    }
}
