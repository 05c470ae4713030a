//! A namespace that is placed on one cluster.

use std::process::Command;

use serde_json::{Value, json};
use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, eventually, manifests};

pub(crate) const MEMBER: &str = "member-1";

/// The placement and its namespace have the same name.
#[derive(Clone, Copy)]
pub(crate) struct App<'a> {
    pub fleet: &'a Fleet,
    pub name: &'a str,
}

impl<'a> App<'a> {
    /// Creates the namespace on the hub and on the member.
    pub(crate) fn new(fleet: &'a Fleet, name: &'a str) -> Self {
        for plane in ["hub", MEMBER] {
            fleet.apply(plane, &manifests::namespace(name));
        }
        Self { fleet, name }
    }

    pub(crate) fn place(self, apply: &str) {
        self.place_on(MEMBER, &format!("applyStrategy: {{{apply}}}"));
    }

    pub(crate) fn place_on(self, cluster: &str, strategy: &str) {
        let strategy = format!("rollingUpdate: {{unavailablePeriodSeconds: 0}}, {strategy}");
        let placement = Placement::new(self.name).on(&[cluster]).strategy(&strategy);
        self.fleet.apply("hub", &placement.yaml());
    }

    /// Applies an object. `kind` is `APIVERSION KIND`.
    pub(crate) fn put(self, plane: &str, kind: &str, name: &str, mut object: Value) {
        let (version, kind) = kind.split_once(' ').unwrap();
        (object["apiVersion"], object["kind"]) = (json!(version), json!(kind));
        object["metadata"]["name"] = json!(name);
        object["metadata"]["namespace"] = json!(self.name);
        self.fleet.apply(plane, &object.to_string());
    }

    pub(crate) fn config(self, plane: &str, name: &str, data: &Value) {
        self.put(plane, "v1 ConfigMap", name, json!({"data": data}));
    }

    /// Applies Deployment `d`, whose selector has the label `app`.
    pub(crate) fn deployment(self, plane: &str, app: &str, image: &str) {
        let template = json!({"metadata": {"labels": {"app": app}}, "spec": {"containers": [{"name": "c", "image": image}]}});
        let spec =
            json!({"replicas": 1, "selector": {"matchLabels": {"app": app}}, "template": template});
        self.put(plane, "apps/v1 Deployment", "d", json!({"spec": spec}));
    }

    /// Runs kubectl in the namespace on the member.
    pub(crate) fn kubectl(self, args: &str) {
        self.fleet
            .kubectl(MEMBER, &format!("{args} -n {}", self.name));
    }

    /// Changes a ConfigMap on the member.
    pub(crate) fn edit(self, name: &str, data: &Value) {
        self.kubectl(&format!(
            "patch cm {name} --type=merge -p {}",
            json!({"data": data})
        ));
    }

    pub(crate) fn get(self, object: &str, path: &str) -> String {
        self.fleet
            .get(MEMBER, &format!("{object} -n {}", self.name), path)
    }

    pub(crate) fn wait_for(self, object: &str, path: &str, expected: &str) {
        equals(
            &format!("{path} of {object} in {}", self.name),
            &expected.to_owned(),
            || self.get(object, path),
        );
    }

    /// The cluster's entry in the placement's status.
    pub(crate) fn status(self) -> Value {
        let text = self.fleet.get(
            "hub",
            &format!("crp {}", self.name),
            "{.status.placementStatuses[0]}",
        );
        serde_json::from_str(&text).unwrap_or_default()
    }

    pub(crate) fn last_condition(self) -> Value {
        list(&self.status()["conditions"])
            .last()
            .cloned()
            .unwrap_or_default()
    }

    /// Waits until the status has this last condition, failed objects, drifts and differences.
    pub(crate) fn expect(self, lines: &[impl ToString]) {
        let expected: Vec<String> = lines.iter().map(ToString::to_string).collect();
        equals(&format!("the status of {}", self.name), &expected, || {
            summary(&self.status())
        });
    }
}

/// Waits for a value. A failure shows the values that were seen instead.
fn equals<T: PartialEq + std::fmt::Debug>(what: &str, expected: &T, read: impl Fn() -> T) {
    let mut last = None;
    eventually(&format!("{what} is {expected:?}"), || {
        let found = read();
        if last.as_ref() != Some(&found) {
            println!("{what}: {found:?}");
        }
        last.insert(found) == expected
    });
}

pub(crate) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn summary(status: &Value) -> Vec<String> {
    let words = |of: &Value, pointers: &[&str]| {
        let each = pointers
            .iter()
            .map(|at| of.pointer(at).and_then(Value::as_str).unwrap_or("-"));
        each.collect::<Vec<_>>().join(" ")
    };
    let last = list(&status["conditions"]).last();
    let mut lines = Vec::from_iter(last.map(|last| words(last, &["/type", "/status"])));
    let failed = list(&status["failedPlacements"]).iter();
    lines.extend(failed.map(|of| words(of, &["/condition/reason", "/name"])));
    for (word, objects, fields) in [
        ("drift", "driftedPlacements", "observedDrifts"),
        ("diff", "diffedPlacements", "observedDiffs"),
    ] {
        for object in list(&status[objects]) {
            let name = words(object, &["/name"]);
            let each = list(&object[fields]).iter();
            lines.extend(each.map(|of| {
                format!(
                    "{word} {name} {}",
                    words(of, &["/path", "/valueInHub", "/valueInMember"])
                )
            }));
        }
    }
    lines
}

/// Runs a command in the repository. Returns its exit code and all its output.
pub(crate) fn shell(fleet: &Fleet, command: &str) -> (i32, String) {
    // The hub has no credentials for a cluster with an agent.
    let reads_members = ["windlass diff", "windlass plan"]
        .iter()
        .any(|it| command.starts_with(it));
    let credentials =
        match reads_members && windlass_tests::is_pull() && !command.contains("--member-") {
            true => format!(
                " --member-kubeconfig '{}'",
                fleet.kubeconfig("{cluster}").display()
            ),
            false => String::new(),
        };
    let command = &format!("{command}{credentials}");
    let mut shell = Command::new("sh");
    shell
        .args(["-c", command])
        .current_dir(windlass_tests::root());
    let out = shell
        .env("PATH", fleet.path())
        .env("KUBECONFIG", fleet.kubeconfig("hub"))
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&[out.stdout, out.stderr].concat()).into_owned();
    println!("$ {command}\n{text}");
    (out.status.code().unwrap(), text)
}

/// Checks the exit code of a command, and parts of its output. Runs of spaces count as one.
pub(crate) fn prints(fleet: &Fleet, command: &str, code: i32, parts: &[&str]) -> String {
    let (found, text) = shell(fleet, command);
    assert_eq!(found, code, "{command}");
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    for part in parts {
        assert!(text.contains(part), "{command}: {part}");
    }
    text
}
