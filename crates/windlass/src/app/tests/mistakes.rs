//! Mistakes in the kinds and fields of an app's objects.

use super::super::kept::NamespaceFlags;
use super::super::placement::RequestedApp;
use super::read_app;

/// The warnings about the lines of a file, or the error.
fn check(text: &str) -> Result<Vec<String>, String> {
    let asked = RequestedApp {
        name: Some("web"),
        namespace: None,
    };
    let case = format!("mistakes-{:?}", std::thread::current().id());
    let app = read_app(
        &case,
        &[("a.yaml", text)],
        asked,
        &NamespaceFlags::default(),
    )?;
    let warnings = app.warnings.into_iter();
    Ok(warnings.filter(|it| it.contains("a.yaml:")).collect())
}

/// `of` is an API version and a kind.
fn object(of: &str, fields: &str) -> String {
    let (version, kind) = of.split_once(' ').unwrap();
    format!("{{apiVersion: {version}, kind: {kind}, metadata: {{name: a}}, {fields}}}")
}

fn container(fields: &str) -> String {
    object(
        "v1 Pod",
        &format!("spec: {{containers: [{{name: c, {fields}}}]}}"),
    )
}

fn deployment(spec: &str) -> String {
    object("apps/v1 Deployment", &format!("spec: {{{spec}}}"))
}

#[test]
fn what_no_cluster_accepts_is_refused() {
    #[rustfmt::skip]
    let rows = [
        (deployment("replicas: '2'"), "spec.replicas must be an integer, not a string; remove the quotes"),
        (deployment("replicas: two"), "spec.replicas must be an integer, not a string"),
        (deployment("replicas: 1.5"), "spec.replicas must be an integer, not a decimal number"),
        (deployment("paused: 'true'"), "spec.paused must be true or false, not a string; remove the quotes"),
        (deployment("selector: web"), "spec.selector must be a map, not a string"),
        (deployment("strategy: {rollingUpdate: {maxSurge: 0.5}}"), "must be an integer or a string, not a decimal number"),
        (deployment("template: {metadata: {labels: {a.b/c: 1}}}"), "labels[\"a.b/c\"] must be a string, not a number; put it in quotes"),
        (object("v1 Pod", "spec: {containers: {name: c}}"), "spec.containers must be a list, not a map; start each item with a dash"),
        (object("v1 Pod", "spec: {nodeSelector: [a]}"), "must be a map, not a list; write it as key: value, without dashes"),
        (container("env: [{name: A, value: yes}]"), "spec.containers[0].env[0].value must be a string, not a boolean; put it in quotes"),
        (container("args: [--port, 80]"), "args[1] must be a string, not a number; put it in quotes"),
        (container("command: sh"), "command must be a list, not a string"),
        (container("resources: {limits: {memory: 1GB}}"), "memory must be a quantity, such as 500m or 128Mi"),
        (container("resources: {limits: {cpu: true}}"), "cpu must be a quantity, not a boolean"),
        (object("v1 ConfigMap", "data: {port: 80}"), "data.port must be a string, not a number; put it in quotes"),
        (object("v1 Secret", "data: {key: hunter2}"), "Secret a: data.key must be base64; encode it, or in a Secret use stringData"),
        (object("v1 Secret", "stringData: {key: 1234}"), "Secret a: stringData.key must be a string, not a number; put it in quotes"),
        (object("example.com/v1 Pool", "").replace("name: a", "name: 1"), "metadata.name must be a string, not a number; put it in quotes"),
        (object("apps/v1 deployment", ""), "the kind must be written as Deployment"),
        (object("v1 Configmap", ""), "the kind must be written as ConfigMap"),
        (object("v1 ConfigMap.", ""), "unknown kind ConfigMap. in v1; did you mean ConfigMap?"),
        (object("v1 Deployment", ""), "v1 has no kind Deployment; use apps/v1"),
        (object("app/v1 Deployment", ""), "app/v1 has no kind Deployment; use apps/v1"),
        (object("apps Deployment", ""), "apps has no kind Deployment; use apps/v1"),
        (object("core/v1 Service", ""), "core/v1 has no kind Service; use v1"),
        (object("V1 Service", ""), "V1 has no kind Service; use v1"),
        (object("extensions/v1beta1 Deployment", ""), "extensions/v1beta1 has no kind Deployment; use apps/v1"),
        (object("apps/v1beta2 Deployment", ""), "apps/v1beta2 has no kind Deployment; use apps/v1"),
        (object("batch/v1beta1 CronJob", ""), "Kubernetes 1.25 removed CronJob from batch/v1beta1; use batch/v1"),
        (object("extensions/v1beta1 Ingress", ""), "1.22 removed Ingress from extensions/v1beta1; use networking.k8s.io/v1"),
        (object("autoscaling/v2beta2 HorizontalPodAutoscaler", ""), "; use autoscaling/v2"),
        (object("policy/v1beta1 PodSecurityPolicy", ""), "; remove the object"),
    ];
    for (text, expected) in rows {
        let error = check(&text).unwrap_err();
        assert!(
            error.starts_with("a.yaml:1: ") && error.ends_with(expected),
            "{error}"
        );
    }
}

#[test]
fn what_a_newer_or_older_cluster_may_accept_gets_a_warning() {
    #[rustfmt::skip]
    let rows = [
        (deployment("replica: 2"), "Deployment a: unknown field spec.replica; did you mean replicas?"),
        (deployment("Replicas: 2"), "did you mean replicas?"),
        (deployment("containers: []"), "unknown field spec.containers; check its name and indentation"),
        (container("imagePullPolciy: Never"), "unknown field spec.containers[0].imagePullPolciy; did you mean imagePullPolicy?"),
        (object("v1 Secret", "'admin:hunter2@db': 5432"), "Secret a: unknown field; check its name and indentation"),
        (object("v1 Secret", "stringData: {a: b,hunter2,hunter2}"), "Secret a: duplicate key; only the last one counts"),
        (object("v1 ConfigMap", "date: {}"), "unknown field date; did you mean data?"),
        (object("example.com/v1 Pool", "").replace("name: a", "name: a, label: {}"), "did you mean labels?"),
        (object("apps/v1 Deploymnet", ""), "unknown kind Deploymnet in apps/v1; did you mean Deployment?"),
        (object("apps/v1 Rollout", ""), "unknown kind Rollout in apps/v1; check its name and apiVersion"),
        (object("apps/v2 Deployment", ""), "apps/v2 has no kind Deployment; use apps/v1"),
        (object("flowcontrol.apiserver.k8s.io/v1beta3 FlowSchema", ""), "; use flowcontrol.apiserver.k8s.io/v1"),
        (deployment("replicas: 1, replicas: 2, replicas: 3"), "duplicate key spec.replicas; only the last one counts"),
        (deployment("replicas: '${MEMBER-CLUSTER-VALUE-size}'"), "variables work only in overrides"),
    ];
    for (text, expected) in rows {
        let warnings = check(&text).unwrap();
        assert!(
            matches!(&warnings[..], [only] if only.ends_with(expected)),
            "{warnings:?}"
        );
    }
}

#[test]
fn what_an_api_server_accepts_gets_no_remark() {
    let definition = windlass_api::crd::hub_crds().unwrap()[0].to_string();
    #[rustfmt::skip]
    let rows = [
        deployment("replicas: null, selector: null, template: {metadata: {creationTimestamp: null}}"),
        deployment("replicas: 2.0, minReadySeconds: 1e1, paused: no"),
        deployment("strategy: {rollingUpdate: {maxSurge: 25%, maxUnavailable: 0}}"),
        deployment("template: {metadata: {creationTimestamp: 2026-03-04T05:06:07Z}}"),
        container("resources: {limits: {cpu: 0.5, memory: 1e9, a: 2, b: 1.5Gi, c: '.5', d: ' 1 ', e: 1e99}}"),
        container("env: [{name: A, value: '${MEMBER-CLUSTER-NAME}'}, {name: B, value: 2026-03-04}, null]"),
        container("livenessProbe: {tcpSocket: {port: http}}, readinessProbe: {tcpSocket: {port: 80}}"),
        object("v1 Pod", "spec: {volumes: [{name: v, secret: {defaultMode: 0644}}]}, status: {phase: 1}"),
        object("v1 Secret", "data: {a: '', b: \"YWJj\\nZA==\\n\", c: null}"),
        object("v1 ConfigMap", "data: &d {status: a}, binaryData: {<<: {a: YQ==}, a: Yg==}"),
        object("apps/v1 ControllerRevision", "revision: 1, data: {any: [thing, 1]}"),
        object("autoscaling/v1 HorizontalPodAutoscaler", "spec: {targetCPUUtilizationPercentage: 80}"),
        object("serving.knative.dev/v1 Service", "spec: {ports: none}"),
        object("resource.k8s.io/v1beta1 ResourceClaim", "spec: {new: 1}"),
        object("networking.k8s.io/v1alpha1 Subnet", ""),
        deployment("") + "\n---\n{apiVersion: v1, kind: ConfigMapList, items: null}",
        definition.replace("kubernetes-fleet.io", "example.com").replace("windlass.dev", "example.com"),
    ];
    for text in rows {
        assert_eq!(check(&text), Ok(Vec::new()), "{text:.300}");
    }
}

#[test]
fn all_mistakes_are_reported_at_once_with_the_lines_of_their_fields() {
    let text = r#"# A comment
apiVersion: v1
kind: Pod
metadata: {name: a}
spec:
  hostname: &port 80
  containers:
    - name: c
      imgae: a
      args:
        - b
        - {}
---
apiVersion: v1
kind: List
items:
  - apiVersion: v1
    metadata: {name: b}
    kind: secret
  - apiVersion: v1
    kind: Secret
---
{
  "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"},
  "data": {"a": "1",
    "a": 2}
}"#;
    let error = check(text).unwrap_err();
    let expected = [
        "a.yaml:6: Pod a: spec.hostname must",
        "a.yaml:12: Pod a: spec.containers[0].args[1] must",
        "a.yaml:19, item 1: secret b: the kind must",
        "a.yaml:20, item 2: a Secret has no name",
        "a.yaml:26: ConfigMap c: data.a must",
        "warning: a.yaml:9: Pod a: unknown field",
        "warning: a.yaml:26: ConfigMap c: duplicate key data.a",
    ];
    assert_eq!(error.lines().count(), expected.len(), "{error}");
    for (line, start) in error.lines().zip(expected) {
        assert!(line.starts_with(start), "{error}");
    }
    let (_, json) = text.rsplit_once("---\n").unwrap();
    assert!(check(json).unwrap_err().starts_with("a.yaml:4: "));
}

#[test]
fn long_list_of_mistakes_is_cut() {
    let error = check(&container(&format!("args: [{}]", "1,".repeat(25)))).unwrap_err();
    assert_eq!(error.lines().nth(10), Some("and 15 more problems"));
}

#[test]
fn placeholder_that_an_override_replaces_is_not_refused() {
    let with_override = |path: &str| {
        let spec = format!(
            "spec: {{resourceSelectors: [{{group: apps, version: v1, kind: Deployment, name: a}}], policy: {{overrideRules: \
             [{{clusterSelector: {{clusterSelectorTerms: []}}, jsonPatchOverrides: [{{op: add, path: {path}, value: 1}}]}}]}}}}"
        );
        let patch = object("placement.kubernetes-fleet.io/v1 ResourceOverride", &spec);
        check(&format!(
            "{}\n---\n{patch}",
            deployment("template: {spec: {containers: [{tty: TODO}]}}")
        ))
    };
    assert!(
        with_override("/spec/template/spec/containers/0/tty").unwrap()[0]
            .contains("unless an override replaces it")
    );
    for other in ["/spec/replicas", "/spec/template/spec/containers/0"] {
        assert!(with_override(other).is_err(), "{other}");
    }
}
