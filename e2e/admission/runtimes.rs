//! The schema and CEL rules of Runtimes.

use serde_json::{Value, json};
use windlass_tests::Fleet;

use super::tables::OK;
use super::{Batch, assert_no_faults};

const DIGEST: &str = "sha256:0000000000000000000000000000000000000000000000000000000000000000";

/// Fields that replace those of a valid spec, and the expected error.
const SPECS: &[(&str, &str)] = &[
    ("{}", OK),
    // Validation of the image.
    (
        "{image: {repository: registry.example.com:5000/ai/chat, tag: v1.2_x}}",
        OK,
    ),
    (
        "{image: {repository: chat, digest: DIGEST, pullPolicy: Always}}",
        OK,
    ),
    (
        "{image: {repository: chat, tag: v1, digest: DIGEST}}",
        "exactly one of tag and digest",
    ),
    (
        "{image: {repository: chat}}",
        "exactly one of tag and digest",
    ),
    ("{image: {tag: v1}}", "repository"),
    (
        "{image: {repository: 'chat:v1', tag: v1}}",
        "spec.image.repository",
    ),
    (
        "{image: {repository: 'chat@DIGEST', tag: v1}}",
        "spec.image.repository",
    ),
    (
        "{image: {repository: 'a b', tag: v1}}",
        "spec.image.repository",
    ),
    (
        "{image: {repository: '', tag: v1}}",
        "spec.image.repository",
    ),
    (
        "{image: {repository: Chat, tag: v1}}",
        "spec.image.repository",
    ),
    ("{image: {repository: LONG, tag: v1}}", "Too long"),
    ("{image: {repository: chat, tag: '-v1'}}", "spec.image.tag"),
    (
        "{image: {repository: chat, digest: 'sha256:00'}}",
        "spec.image.digest",
    ),
    (
        "{image: {repository: chat, digest: 'md5:00'}}",
        "spec.image.digest",
    ),
    (
        "{image: {repository: chat, tag: v1, pullPolicy: Sometimes}}",
        "pullPolicy",
    ),
    ("{image: null}", "spec.image"),
    // Validation of the replica count.
    ("{replicas: 0}", OK),
    ("{replicas: 1000}", OK),
    ("{replicas: 1001}", "spec.replicas"),
    ("{replicas: -1}", "spec.replicas"),
    ("{replicas: many}", "spec.replicas"),
    // Validation of the provider.
    (
        "{provider: {type: ollama, model: 'llama3:8b', baseURL: 'http://ollama.ai.svc:11434'}}",
        OK,
    ),
    (
        "{provider: {type: openai, model: m, baseURL: 'https://[2001:db8::1]:8443/v1?x=y'}}",
        OK,
    ),
    (
        "{provider: {type: bedrock, model: m}}",
        "spec.provider.type",
    ),
    ("{provider: {type: openai}}", "model"),
    (
        "{provider: {type: openai, model: ''}}",
        "spec.provider.model",
    ),
    ("{provider: {type: openai, model: LONG}}", "Too long"),
    (
        "{provider: {type: openai, model: m, baseURL: example.com}}",
        "spec.provider.baseURL",
    ),
    (
        "{provider: {type: openai, model: m, baseURL: 'ftp://example.com'}}",
        "spec.provider.baseURL",
    ),
    (
        "{provider: {type: openai, model: m, baseURL: 'https://'}}",
        "spec.provider.baseURL",
    ),
    (
        "{provider: {type: openai, model: m, baseURL: 'https://:8080'}}",
        "baseURL must be a URL with a host",
    ),
    (
        "{provider: {type: openai, model: m, baseURL: 'https://a b.example.com'}}",
        "spec.provider.baseURL",
    ),
    (
        "{provider: {type: openai, model: m, baseURL: 'https://%zz'}}",
        "baseURL must be a URL with a host",
    ),
    (
        "{provider: {type: openai, model: m, baseURL: 'https://user:pw@example.com'}}",
        "spec.provider.baseURL",
    ),
    (
        "{provider: {type: openai, model: m, baseURL: 'https://LONG'}}",
        "Too long",
    ),
    (
        "{provider: {type: openai, model: m, credentialsSecretRef: {name: keys, key: token}}}",
        OK,
    ),
    (
        "{provider: {type: openai, model: m, credentialsSecretRef: {name: keys}}}",
        "key",
    ),
    (
        "{provider: {type: openai, model: m, credentialsSecretRef: {name: Keys, key: k}}}",
        "credentialsSecretRef.name",
    ),
    (
        "{provider: {type: openai, model: m, credentialsSecretRef: {name: keys, key: 'a/b'}}}",
        "credentialsSecretRef.key",
    ),
    (
        "{provider: {type: openai, model: m, secretRefs: [{name: a, key: k, env: A}, {name: a, key: k, env: B}]}}",
        OK,
    ),
    (
        "{provider: {type: openai, model: m, secretRefs: [{name: a, key: k, env: A}, {name: b, key: k, env: A}]}}",
        "Duplicate",
    ),
    (
        "{provider: {type: openai, model: m, secretRefs: [{name: a, key: k, env: RUNTIME_PORT}]}}",
        "must not begin with RUNTIME_",
    ),
    (
        "{provider: {type: openai, model: m, secretRefs: [{name: a, key: k, env: 1A}]}}",
        "env",
    ),
    (
        "{provider: {type: openai, model: m, secretRefs: MANY_VARIABLES}}",
        "Too many",
    ),
    ("{provider: null}", "spec.provider"),
    // Validation of the image pull secrets.
    ("{imagePullSecrets: [{name: a}, {name: b}]}", OK),
    ("{imagePullSecrets: [{name: a}, {name: a}]}", "Duplicate"),
    (
        "{imagePullSecrets: [{name: A}]}",
        "imagePullSecrets[0].name",
    ),
    ("{imagePullSecrets: MANY_NAMES}", "Too many"),
    // Validation of the timeouts and the Service.
    (
        "{timeouts: {providerRequestSeconds: 1, streamIdleSeconds: 3600, shutdownDrainSeconds: 30}}",
        OK,
    ),
    (
        "{timeouts: {providerRequestSeconds: 0}}",
        "providerRequestSeconds",
    ),
    ("{timeouts: {streamIdleSeconds: 3601}}", "streamIdleSeconds"),
    (
        "{timeouts: {shutdownDrainSeconds: -1}}",
        "shutdownDrainSeconds",
    ),
    ("{service: {type: LoadBalancer, port: 443}}", OK),
    ("{service: {type: ExternalName}}", "spec.service.type"),
    ("{service: {port: 0}}", "spec.service.port"),
    ("{service: {port: 65536}}", "spec.service.port"),
    // Validation of the resource requests and limits.
    (
        "{resources: {limits: {cpu: 2, memory: 1.5Gi, example.com/gpu: 1}, requests: {cpu: 500m, memory: 1e9}}}",
        OK,
    ),
    (
        "{resources: {limits: {cpu: lots}}}",
        "spec.resources.limits",
    ),
    ("{resources: {limits: {cpu: -1}}}", "spec.resources.limits"),
    (
        "{resources: {limits: {cpu: '-1'}}}",
        "spec.resources.limits",
    ),
    (
        "{resources: {limits: {cpu: 1}, requests: {cpu: 1500m}}}",
        "a request must not be more than its limit",
    ),
    ("{resources: {limits: MANY_AMOUNTS}}", "Too many"),
    // Validation of the Pod metadata.
    (
        "{podMetadata: {labels: {team: a, example.com/tier: ''}, annotations: {Example.com/note: 'any text: at all'}}}",
        OK,
    ),
    (
        "{podMetadata: {labels: {app.kubernetes.io/name: x}}}",
        "are set by the operator",
    ),
    (
        "{podMetadata: {labels: {app.kubernetes.io/instance: x}}}",
        "are set by the operator",
    ),
    (
        "{podMetadata: {labels: {app.kubernetes.io/managed-by: x}}}",
        "are set by the operator",
    ),
    (
        "{podMetadata: {labels: {pod-template-hash: x}}}",
        "are set by the operator",
    ),
    (
        "{podMetadata: {labels: {workloads.windlass.dev/x: x}}}",
        "are set by the operator",
    ),
    (
        "{podMetadata: {annotations: {workloads.windlass.dev/config-checksum: x}}}",
        "are set by the operator",
    ),
    (
        "{podMetadata: {labels: {'a b': x}}}",
        "podMetadata.labels: a key must be a qualified name",
    ),
    (
        "{podMetadata: {labels: {a: SIXTY_FOUR}}}",
        "podMetadata.labels: a value must be",
    ),
    (
        "{podMetadata: {labels: {a: 'b c'}}}",
        "podMetadata.labels: a value must be",
    ),
    ("{podMetadata: {labels: {a: LONG}}}", "Too long"),
    (
        "{podMetadata: {annotations: {'a b': x}}}",
        "podMetadata.annotations: a key must be a qualified name",
    ),
    ("{podMetadata: {annotations: {a: HUGE}}}", "Too long"),
    ("{podMetadata: {labels: MANY_TEXTS}}", "Too many"),
    // Validation of the scheduling fields.
    (
        "{scheduling: {nodeSelector: {gpu: 'true'}, tolerations: [{operator: Exists}, {key: gpu, value: a, effect: NoExecute, tolerationSeconds: 5}]}}",
        OK,
    ),
    (
        "{scheduling: {affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: a, operator: Exists}]}}]}}}}",
        OK,
    ),
    (
        "{scheduling: {nodeSelector: {gpu: 'a b'}}}",
        "nodeSelector must hold labels",
    ),
    (
        "{scheduling: {tolerations: [{key: a, operator: Exists, value: b}]}}",
        "value must be empty when operator is Exists",
    ),
    (
        "{scheduling: {tolerations: [{value: b}]}}",
        "other operators require a key",
    ),
    (
        "{scheduling: {tolerations: [{key: a, tolerationSeconds: 5}]}}",
        "needs the effect NoExecute",
    ),
    (
        "{scheduling: {tolerations: [{key: 'a b', operator: Exists}]}}",
        "toleration key must be a qualified name",
    ),
    (
        "{scheduling: {tolerations: [{key: a, operator: Maybe}]}}",
        "operator",
    ),
    ("{scheduling: {tolerations: MANY_TOLERATIONS}}", "Too many"),
    (
        "{scheduling: {affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{}]}}}}",
        "topologyKey",
    ),
    (
        "{scheduling: {affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: MANY_TERMS}}}}",
        "Too many",
    ),
];

/// Expands the placeholders in [`SPECS`].
fn written_out(spec: &str) -> String {
    let many = |one: &dyn Fn(usize) -> Value, number: usize| {
        Value::from((0..number).map(one).collect::<Vec<_>>()).to_string()
    };
    let map = |value: &str, number: usize| {
        let entries = (0..number).map(|index| (format!("k{index}"), json!(value)));
        Value::Object(entries.collect()).to_string()
    };
    let term = json!({"weight": 1, "preference": {"matchExpressions": [{"key": "a", "operator": "Exists"}]}});
    spec.replace("DIGEST", DIGEST)
        .replace("LONG", &"x".repeat(2100))
        .replace("SIXTY_FOUR", &"x".repeat(64))
        .replace("HUGE", &"x".repeat(4097))
        .replace(
            "MANY_VARIABLES",
            &many(
                &|index| json!({"name": "a", "key": "k", "env": format!("V{index}")}),
                21,
            ),
        )
        .replace(
            "MANY_NAMES",
            &many(&|index| json!({"name": format!("s{index}")}), 21),
        )
        .replace(
            "MANY_TOLERATIONS",
            &many(&|_| json!({"operator": "Exists"}), 33),
        )
        .replace("MANY_TERMS", &many(&|_| term.clone(), 33))
        .replace("MANY_AMOUNTS", &map("1", 17))
        .replace("MANY_TEXTS", &map("x", 33))
}

/// The manifest of a Runtime, with the placeholder NAME as its name.
fn runtime(fields: &str) -> String {
    let mut spec = json!({"image": {"repository": "chat", "tag": "v1"}, "provider": {"type": "openai", "model": "m"}});
    let fields: Value = windlass_files::yaml::read(&written_out(fields)).unwrap();
    for (key, value) in fields.as_object().unwrap() {
        spec[key] = value.clone();
    }
    json!({"apiVersion": "workloads.windlass.dev/v1alpha1", "kind": "Runtime", "metadata": {"name": "NAME"}, "spec": spec})
        .to_string()
}

pub(super) fn runtimes_are_validated(fleet: &Fleet) {
    let mut batch = Batch::default();
    for (fields, expected) in SPECS {
        batch.add(&runtime(fields), fields, expected);
    }
    let refusal = "metadata.name must be the name of a Service";
    batch.named(&"x".repeat(63), &runtime("{}"), "63 characters", OK);
    for name in ["x".repeat(64), "1x".to_owned(), "a.b".to_owned()] {
        batch.named(&name, &runtime("{}"), &name, refusal);
    }
    assert_no_faults(&batch.faults(fleet, "create"));
}
