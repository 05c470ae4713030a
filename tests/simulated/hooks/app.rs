//! An app whose objects are in one envelope, so that each change is one version.

use serde_json::{Map, Value, json};
use windlass_tests::pages::run;
use windlass_tests::{Fleet, eventually};

pub(super) const MEMBER: &str = "member-1";
pub(super) const API: &str = "placement.kubernetes-fleet.io/v1beta1";

/// The placement and the namespace have the same name.
#[derive(Clone, Copy)]
pub(super) struct App<'a>(pub &'a Fleet, pub &'a str);

pub(super) fn job(name: &str, events: &str, image: &str) -> Value {
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name},
        "spec": {"template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": image}]}}}});
    with(job, "hook", events)
}

/// A Job that runs until [`App::finish`] or [`App::fail`].
pub(super) fn slow(mut job: Value) -> Value {
    job["spec"]["suspend"] = json!(true);
    job
}

pub(super) fn with(mut object: Value, key: &str, text: &str) -> Value {
    object["metadata"]["annotations"][format!("windlass.dev/{key}")] = json!(text);
    object
}

pub(super) fn temporary(hook: Value) -> Value {
    with(
        hook,
        "hook-delete-policy",
        "before-hook-creation,hook-succeeded",
    )
}

pub(super) fn core(kind: &str, name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name}})
}

pub(super) fn deployment(image: &str) -> Value {
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
        "spec": {"replicas": 1, "selector": {"matchLabels": {"app": "web"}},
            "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "c", "image": image}]}}}})
}

impl App<'_> {
    /// Applies a version, and the placement.
    pub(super) fn send(self, objects: &[Value]) {
        self.write(objects);
        self.place(self.1);
    }

    /// Applies a version.
    pub(super) fn write(self, objects: &[Value]) {
        let entries = objects.iter().enumerate().map(|(at, object)| {
            let mut object = object.clone();
            object["metadata"]["namespace"] = json!(self.1);
            (format!("{at}.yaml"), object)
        });
        let envelope = json!({"apiVersion": API, "kind": "ResourceEnvelope",
            "metadata": {"name": "all", "namespace": self.1}, "data": Map::from_iter(entries)});
        let namespace = core("Namespace", self.1);
        self.0
            .apply("hub", &format!("{namespace}\n---\n{envelope}"));
    }

    pub(super) fn place(self, name: &str) {
        self.place_with(name, &json!({}));
    }

    /// Applies a placement in which `fields` replace those of the usual spec.
    pub(super) fn place_with(self, name: &str, fields: &Value) {
        let mut spec = json!({"resourceSelectors": [{"group": "", "version": "v1", "kind": "Namespace", "name": self.1}],
            "strategy": {"rollingUpdate": {"unavailablePeriodSeconds": 0}}});
        for (key, value) in fields.as_object().unwrap() {
            spec[key] = value.clone();
        }
        let placement = json!({"apiVersion": API, "kind": "ClusterResourcePlacement", "metadata": {"name": name}, "spec": spec});
        self.0.apply("hub", &placement.to_string());
    }

    pub(super) fn get(self, what: &str, path: &str) -> String {
        self.0.get(MEMBER, &format!("{what} -n {}", self.1), path)
    }

    /// Empty if the object doesn't exist.
    pub(super) fn uid(self, what: &str) -> String {
        self.get(what, "{.metadata.uid}")
    }

    pub(super) fn image(self, what: &str) -> String {
        self.get(what, "{.spec.template.spec.containers[0].image}")
    }

    pub(super) fn is_ready(self, image: &str) -> bool {
        let ready = r#"{.status.conditions[?(@.type=="Ready")].status}"#;
        self.image("deployment web") == image
            && self.hooks("reason") == "HooksSucceeded"
            && self.0.get("hub", &format!("crp {}", self.1), ready) == "True"
    }

    pub(super) fn ready(self, image: &str) {
        eventually(&format!("{} is ready with {image}", self.1), || {
            self.is_ready(image)
        });
    }

    /// A field of the binding's condition `HooksSucceeded`.
    pub(super) fn hooks(self, field: &str) -> String {
        let bindings = format!(
            "clusterresourcebindings -l kubernetes-fleet.io/parent-CRP={}",
            self.1
        );
        let path =
            format!(r#"{{.items[*].status.conditions[?(@.type=="HooksSucceeded")].{field}}}"#);
        self.0.get("hub", &bindings, &path)
    }

    pub(super) fn says(self, words: &str) {
        eventually(&format!("the status of {} says: {words}", self.1), || {
            run(self.0, &format!("windlass status {} || true", self.1)).contains(words)
        });
    }

    pub(super) fn started(self, job: &str, image: &str) {
        eventually(&format!("{job} has started with {image}"), || {
            self.image(&format!("job {job}")) == image
        });
    }

    pub(super) fn finish(self, job: &str) {
        let patch = r#"--type=merge -p {"spec":{"suspend":false}}"#;
        self.0
            .kubectl(MEMBER, &format!("patch job {job} -n {} {patch}", self.1));
    }

    pub(super) fn fail(self, job: &str) {
        let what = format!("job {job}");
        eventually("the Job has a status", || {
            !self.get(&what, "{.status.conditions}").is_empty()
        });
        let condition =
            json!({"type": "Failed", "status": "True", "reason": "BackoffLimitExceeded"});
        let patch = json!({"status": {"conditions": [condition], "failed": 1}});
        self.0.kubectl(
            MEMBER,
            &format!(
                "patch {what} -n {} --subresource=status --type=merge -p {patch}",
                self.1
            ),
        );
    }

    pub(super) fn set_strategy(self, strategy: &Value) {
        let patch = json!({"spec": {"strategy": strategy}});
        self.0.kubectl(
            "hub",
            &format!("patch crp {} --type=merge -p {patch}", self.1),
        );
    }

    pub(super) fn delete(self, placement: &str) {
        self.0
            .kubectl("hub", &format!("delete crp {placement} --wait=false"));
    }

    pub(super) fn gone(self, placement: &str) {
        eventually(&format!("{placement} is gone"), || {
            self.0
                .get("hub", &format!("crp {placement}"), "{.metadata.uid}")
                .is_empty()
        });
    }
}
