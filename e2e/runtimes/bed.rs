//! The fixture: a cluster with the operator, and helpers for both.

use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};
use windlass_tests::{Fleet, HubProcess, eventually, root};

/// The name of the cluster.
pub(super) const PLANE: &str = "member-1";
/// The default namespace of Runtimes.
pub(super) const NAMESPACE: &str = "ai";

/// The expected conditions in each row of the operator's table (`crates/operator/src/evaluate.rs`): ConfigurationValid,
/// Progressing, Ready, Degraded, and the one that kstatus reads. Available is checked separately.
pub(super) const CHECK_FAILED: &str = "Unknown/ReferenceCheckFailed False/ReconciliationFailed False/ReconciliationFailed True/ReconciliationFailed Reconciling/ReconciliationFailed";
pub(super) const SECRET_MISSING: &str = "False/SecretNotFound False/ConfigurationInvalid False/ConfigurationInvalid True/ConfigurationInvalid Stalled/ConfigurationInvalid";
pub(super) const APPLY_FAILED: &str = "True/ReferencesResolved False/ReconciliationFailed False/ReconciliationFailed True/ReconciliationFailed Stalled/ReconciliationFailed";
/// Row 4 of the operator's table, when a retry may succeed.
pub(super) const CONTESTED: &str = "True/ReferencesResolved False/ReconciliationFailed False/ReconciliationFailed True/ReconciliationFailed Reconciling/ReconciliationFailed";
/// Rows 5 and 11 of the operator's table.
pub(super) const PROGRESSING: &str = "True/ReferencesResolved True/DeploymentProgressing False/RuntimeNotReady False/AsExpected Reconciling/DeploymentProgressing";
pub(super) const AT_ZERO: &str =
    "True/ReferencesResolved False/ScaledToZero True/ScaledToZero False/AsExpected";
/// Rows 7 and 10 of the operator's table.
pub(super) const PENDING: &str = "True/ReferencesResolved True/DeploymentGenerationPending False/RuntimeNotReady False/AsExpected Reconciling/DeploymentGenerationPending";
pub(super) const TOO_LATE: &str = "True/ReferencesResolved False/DeploymentFailed False/DeploymentFailed True/ProgressDeadlineExceeded Stalled/ProgressDeadlineExceeded";
pub(super) const NO_PODS: &str = "True/ReferencesResolved False/DeploymentFailed False/DeploymentFailed True/ReplicaFailure Stalled/ReplicaFailure";
pub(super) const READY: &str =
    "True/ReferencesResolved False/ReconciliationComplete True/RuntimeReady False/AsExpected";

pub(super) const AVAILABLE: &str = "True/RuntimeAvailable";
pub(super) const UNAVAILABLE: &str = "False/RuntimeUnavailable";
pub(super) const NONE_ASKED_FOR: &str = "False/ScaledToZero";

pub(super) struct Bed {
    pub fleet: Fleet,
    pub operator: Option<HubProcess>,
    deadline: &'static str,
}

impl Bed {
    /// `deadline`: seconds after which a Deployment without progress has failed.
    pub(super) fn up(suite: &str, deadline: &'static str) -> Self {
        let stages = format!("--config={}/e2e/runtimes/crash-loop.yaml", root().display());
        let policies = windlass_tests::programs::mutating_policies().variable;
        let fleet = Fleet::real_with(suite, 1, &[("WINDLASS_FLAGS_KWOK", &stages), policies]);
        fleet.install_operator(PLANE);
        fleet.kubectl(PLANE, &format!("create namespace {NAMESPACE}"));
        let mut bed = Self {
            fleet,
            operator: None,
            deadline,
        };
        bed.start();
        bed
    }

    /// Starts the operator, and waits until it is active.
    pub(super) fn start(&mut self) {
        let operator = self.spawn(&[]);
        eventually("the operator leads", || operator.leads());
        self.operator = Some(operator);
    }

    pub(super) fn spawn(&self, flags: &[&str]) -> HubProcess {
        let deadline = [("WINDLASS_PROGRESS_DEADLINE_SECONDS", self.deadline)];
        self.fleet.spawn_operator(PLANE, flags, &deadline)
    }

    /// Sends SIGTERM to the operator, which then releases its lease.
    pub(super) fn stop(&mut self) {
        let mut operator = self.operator.take().unwrap();
        operator.signal("TERM");
        eventually("the operator has ended", || {
            operator.ended().is_some_and(|status| status.success())
        });
    }

    /// Revokes the operator's rights on one resource. Installing the operator again restores them.
    pub(super) fn take_right(&self, resource: &str) {
        let mut role = self.object("clusterrole windlass-operator");
        let rules = role["rules"].as_array_mut().unwrap();
        let before = rules.len();
        rules.retain(|rule| rule["resources"] != json!([resource]));
        assert_eq!(rules.len() + 1, before);
        let role = role.to_string();
        self.fleet
            .try_kubectl(PLANE, "replace -f -", Some(&role))
            .unwrap();
    }

    pub(super) fn kubectl(&self, args: &str) -> String {
        self.fleet.kubectl(PLANE, args)
    }

    pub(super) fn get(&self, what: &str, path: &str) -> String {
        self.fleet.get(PLANE, what, path)
    }

    /// Applies a Runtime in [`NAMESPACE`]. `fields` override those of the default spec.
    pub(super) fn apply(&self, name: &str, fields: &Value) {
        self.apply_in(NAMESPACE, name, fields);
    }

    pub(super) fn apply_in(&self, namespace: &str, name: &str, fields: &Value) {
        let manifest = manifest(namespace, name, fields);
        self.fleet.apply(PLANE, &manifest.to_string());
    }

    /// Changes a field of a Runtime's spec.
    pub(super) fn patch(&self, name: &str, spec: &Value) {
        let patch = json!({ "spec": spec }).to_string().replace(' ', "");
        self.kubectl(&format!(
            "patch rt {name} -n {NAMESPACE} --type=merge -p {patch}"
        ));
    }

    pub(super) fn object(&self, what: &str) -> Value {
        self.fleet.object(PLANE, what)
    }

    pub(super) fn secret(&self, name: &str, value: &str) {
        self.kubectl(&format!(
            "create secret generic {name} -n {NAMESPACE} --from-literal=token={value}"
        ));
    }

    fn said(&self, namespace: &str, name: &str) -> (String, String) {
        let path = "{range .status.conditions[*]}{.type}={.status}/{.reason} {end}";
        conditions(&self.get(&format!("rt {name} -n {namespace}"), path))
    }

    /// Waits until a Runtime's current generation has these conditions.
    pub(super) fn stands(&self, name: &str, expected: &str, available: &str) {
        self.stands_in(NAMESPACE, name, expected, available);
    }

    pub(super) fn stands_in(&self, namespace: &str, name: &str, expected: &str, available: &str) {
        let what = format!("{name}: {available}, {expected}");
        eventually(&what, || {
            let both = self.get(
                &format!("rt {name} -n {namespace}"),
                "{.metadata.generation}/{.status.observedGeneration}",
            );
            let is_seen = both.split_once('/').is_some_and(|(now, seen)| now == seen);
            let said = self.said(namespace, name);
            is_seen && said == (expected.to_owned(), available.to_owned())
        });
    }

    /// A Runtime's current conditions.
    pub(super) fn now(&self, name: &str) -> (String, String) {
        self.said(NAMESPACE, name)
    }

    pub(super) fn message(&self, name: &str, type_: &str) -> String {
        let path = format!("{{.status.conditions[?(@.type==\"{type_}\")].message}}");
        self.get(&format!("rt {name} -n {NAMESPACE}"), &path)
    }

    /// The reasons of the events about a Runtime, oldest first. Warnings start with `!`.
    pub(super) fn events(&self, name: &str) -> Vec<String> {
        let events = self.object(&format!("events.events.k8s.io -n {NAMESPACE}"));
        let mut events: Vec<&Value> = events["items"].as_array().unwrap().iter().collect();
        events.retain(|event| {
            event["regarding"]["kind"] == "Runtime" && event["regarding"]["name"] == name
        });
        events.sort_by_key(|event| event["eventTime"].as_str().unwrap_or_default());
        events
            .iter()
            .map(|event| {
                assert_eq!(event["reportingController"], "windlass.dev/operator");
                let mark = if event["type"] == "Warning" { "!" } else { "" };
                format!("{mark}{}", event["reason"].as_str().unwrap())
            })
            .collect()
    }

    /// Waits until these are the events about a Runtime.
    pub(super) fn tells(&self, name: &str, expected: &[&str]) {
        let what = format!("{name} tells {expected:?}");
        let mut told = Vec::new();
        let mut looks = 0;
        eventually(&what, || {
            told = self.events(name);
            // The number of intermediate events depends on the cluster's speed.
            told.dedup();
            looks += 1;
            if looks % 100 == 0 {
                println!("{name} has told {told:?}");
            }
            told == expected
        });
    }

    /// Runs `what` while the cluster's controllers are paused.
    pub(super) fn without_controllers(&self, what: impl FnOnce()) {
        let name = format!("{PLANE}-controller-manager");
        self.fleet.control("pause", &name);
        what();
        self.fleet.control("resume", &name);
    }

    /// Waits until the operator has stopped writing, and returns its write counters.
    pub(super) fn settled(&self) -> Vec<String> {
        let operator = self.operator.as_ref().unwrap();
        let mut seen = (operator.writes(), 0);
        eventually("the operator is at rest", || {
            let now = operator.writes();
            seen.1 = if now == seen.0 { seen.1 + 1 } else { 0 };
            seen.0 = now;
            // Each poll takes at least 100 ms.
            seen.1 >= 30
        });
        seen.0
    }

    /// Records the conditions of all Runtimes from now on.
    pub(super) fn recorder(&self) -> Recorder {
        let recorder = Recorder::start(&self.fleet);
        // This Runtime shows when the watch has started.
        self.apply("watched", &json!({"replicas": 0}));
        eventually("the watch has begun", || {
            !recorder.said("watched").is_empty()
        });
        recorder
    }
}

pub(super) fn manifest(namespace: &str, name: &str, fields: &Value) -> Value {
    let mut spec = json!({
        "image": {"repository": "registry.example.com/chat", "tag": "v1"},
        "provider": {"type": "openai", "model": "gpt-4o-mini"},
    });
    for (key, value) in fields.as_object().unwrap() {
        spec[key] = value.clone();
    }
    json!({"apiVersion": "workloads.windlass.dev/v1alpha1", "kind": "Runtime",
        "metadata": {"name": name, "namespace": namespace}, "spec": spec})
}

/// Pod metadata that makes the Pods crash in a loop.
pub(super) fn crashing() -> Value {
    json!({ "labels": { "stage": "crash-loop" } })
}

/// Parses space-separated `Type=Status/Reason` pairs. Returns the other conditions, and then Available.
fn conditions(text: &str) -> (String, String) {
    let mut rest = Vec::new();
    let mut available = String::new();
    for word in text.split_whitespace() {
        match word.split_once('=') {
            Some(("Available", said)) => said.clone_into(&mut available),
            Some((type_ @ ("Reconciling" | "Stalled"), said)) => {
                let reason = said.strip_prefix("True/").unwrap_or(said);
                rest.push(format!("{type_}/{reason}"));
            }
            Some((_, said)) => rest.push(said.to_owned()),
            None => {}
        }
    }
    (rest.join(" "), available)
}

/// A `kubectl get --watch` of Runtimes.
pub(super) struct Recorder {
    watch: Child,
    file: std::path::PathBuf,
}

impl Recorder {
    fn start(fleet: &Fleet) -> Self {
        let file = fleet.kubeconfig("recorded");
        let out = std::fs::File::create(&file).unwrap();
        let path = "{{.metadata.name}}|{{with .status}}{{.observedGeneration}}|{{range .conditions}}{{.type}}={{.status}}/{{.reason}} {{end}}{{end}}{{\"\\n\"}}";
        let watch = Command::new("kubectl")
            .env("PATH", fleet.path())
            .arg("--kubeconfig")
            .arg(fleet.kubeconfig(PLANE))
            .args(["get", "rt", "-n", NAMESPACE, "-w", "-o"])
            .arg(format!("go-template={path}"))
            .stdout(out)
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        Self { watch, file }
    }

    /// A Runtime's history, without repetitions. Each entry has the generation, the other conditions, and Available.
    pub(super) fn said(&self, name: &str) -> Vec<(i64, String, String)> {
        let text = std::fs::read_to_string(&self.file).unwrap();
        let mut found: Vec<(i64, String, String)> = Vec::new();
        for line in text.lines() {
            let mut fields = line.split('|');
            if fields.next() != Some(name) {
                continue;
            }
            let generation = fields.next().and_then(|text| text.parse().ok());
            let (said, available) = conditions(fields.next().unwrap_or_default());
            let row = (generation.unwrap_or(-1), said, available);
            if found.last() != Some(&row) {
                found.push(row);
            }
        }
        found
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        drop(self.watch.kill());
        drop(self.watch.wait());
    }
}
