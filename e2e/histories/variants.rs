//! Random variants of objects. Two variants of a kind differ in their choices, but neither is a superset of the other.

use serde_json::{Value, json};

pub(super) const KINDS: [&str; 5] = [
    "Deployment",
    "StatefulSet",
    "Service",
    "Secret",
    "ClusterRole",
];

/// A linear congruential generator, so that a seed gives the same cases everywhere.
pub(super) struct Dice(pub u64);

impl Dice {
    pub(super) fn roll(&mut self, sides: usize) -> usize {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        usize::try_from(self.0 >> 33).unwrap() % sides
    }

    fn pick(&mut self, choices: &Value) -> Value {
        choices[self.roll(choices.as_array().unwrap().len())].clone()
    }
}

/// Builds a random variant. With `has_extra`, it gets a field that no other variant has.
pub(super) fn variant(
    dice: &mut Dice,
    kind: &str,
    namespace: &str,
    name: &str,
    has_extra: bool,
) -> Value {
    let (version, mut object) = match kind {
        "Deployment" | "StatefulSet" => ("apps/v1", workload(dice, kind, name)),
        "Service" => ("v1", service(dice)),
        "Secret" => ("v1", secret(dice)),
        _ => ("rbac.authorization.k8s.io/v1", role(dice)),
    };
    (object["apiVersion"], object["kind"]) = (json!(version), json!(kind));
    object["metadata"] = json!({"name": name, "labels": {"part-of": namespace}});
    if kind != "ClusterRole" {
        object["metadata"]["namespace"] = json!(namespace);
    }
    match kind {
        _ if !has_extra => {}
        "Deployment" | "StatefulSet" => {
            object["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] =
                json!({"tcpSocket": {"port": 1}});
        }
        "Service" => object["spec"]["externalIPs"] = json!(["192.0.2.1"]),
        "Secret" => object["stringData"]["extra"] = json!("x"),
        _ => {
            object["aggregationRule"] =
                json!({"clusterRoleSelectors": [{"matchLabels": {"no": "role"}}]});
        }
    }
    object
}

fn workload(dice: &mut Dice, kind: &str, name: &str) -> Value {
    let volume = dice.pick(
        &json!([{"name": "d", "emptyDir": {}}, {"name": "d", "configMap": {"name": "x"}},
        {"name": "e", "secret": {"secretName": "x"}}]),
    );
    let container = json!({
        "name": dice.pick(&json!(["app", "app", "app", "web"])),
        "image": dice.pick(&json!(["app:1", "app:2"])),
        "ports": [dice.pick(&json!([{"name": "http", "containerPort": 80}, {"name": "http", "containerPort": 81},
            {"containerPort": 82}]))],
        "env": [dice.pick(&json!([{"name": "A", "value": "1"}, {"name": "B", "value": "1"},
            {"name": "A", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
            {"name": "A", "valueFrom": {"secretKeyRef": {"name": "x", "key": "k"}}}]))],
        "livenessProbe": dice.pick(&json!([{"httpGet": {"port": 80}}, {"tcpSocket": {"port": 80}},
            {"exec": {"command": ["true"]}}])),
        "volumeMounts": [{"name": volume["name"], "mountPath": dice.pick(&json!(["/a", "/b"]))}],
    });
    let mut spec = json!({"replicas": 0, "selector": {"matchLabels": {"app": name}},
        "template": {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container], "volumes": [volume]}}});
    if kind == "Deployment" {
        spec["strategy"] = dice.pick(&json!([{"type": "Recreate"}, {"type": "RollingUpdate"}]));
    } else {
        spec["serviceName"] = json!(name);
        spec["updateStrategy"] = dice.pick(&json!([{"type": "OnDelete"},
            {"type": "RollingUpdate", "rollingUpdate": {"partition": 0}}]));
    }
    json!({"spec": spec})
}

fn service(dice: &mut Dice) -> Value {
    let mut spec = dice.pick(
        &json!([{"type": "ClusterIP"}, {"type": "NodePort", "externalTrafficPolicy": "Local"}]),
    );
    spec["selector"] = dice.pick(&json!([{"app": "a"}, {"name": "a"}]));
    spec["ports"] = json!([dice.pick(
        &json!([{"name": "http", "port": 80}, {"name": "http", "port": 8080},
        {"port": 90}, {"name": "dns", "port": 80, "protocol": "UDP"}])
    )]);
    json!({"spec": spec})
}

fn secret(dice: &mut Dice) -> Value {
    dice.pick(&json!([{"stringData": {"user": "a", "word": "b"}}, {"data": {"user": "Yw==", "word": "ZA=="}},
        {"data": {"user": "ZQ=="}, "stringData": {"word": "f"}}]))
}

fn role(dice: &mut Dice) -> Value {
    let rule =
        |resource: &str| json!({"apiGroups": [""], "resources": [resource], "verbs": ["get"]});
    json!({"rules": dice.pick(&json!([[rule("pods")], [rule("nodes")], [rule("pods"), rule("services")]]))})
}
