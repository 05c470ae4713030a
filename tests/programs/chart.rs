//! The Helm chart and the files that ship with it, without a cluster. The suite `pod` installs it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde_json::{Value, json};
use windlass_tests::place::has_all;
use windlass_tests::programs::{built, documents, kustomize, packaged, run};
use windlass_tests::{Group, root, scenarios};

pub(crate) fn tests() -> Vec<Group> {
    vec![
        scenarios! {
            helm_chart_renders_the_same_objects_as_kustomize,
            chart_values_set_the_expected_manifest_fields,
            credential_providers_reach_the_hub_and_discover_only_through_their_pods,
            image_volume_before_1_35_gets_a_warning_that_names_init_containers,
            cloud_recipes_have_their_program_on_every_version,
            invalid_value_error_names_the_value,
            approvers_policy_uses_the_served_api_version,
            all_packages_have_the_version_of_the_program,
            every_alert_has_a_runbook_and_fires_only_when_it_should,
            argo_cd_health_check_uses_the_current_generation,
        }
        .build(),
    ]
}

/// Objects by `Kind/name`.
type Objects = BTreeMap<String, Value>;

fn by_name(objects: Vec<Value>) -> Objects {
    let name = |object: &Value| {
        format!("{}/{}", object["kind"], object["metadata"]["name"]).replace('"', "")
    };
    objects
        .into_iter()
        .map(|object| (name(&object), object))
        .collect()
}

fn render(values: &str, flags: &[&str]) -> Result<Objects, String> {
    let args = [
        &["template", "windlass", "deploy/chart", "--values=-"],
        flags,
    ]
    .concat();
    run(built("helm"), &args, values).map(|text| by_name(documents(&text)))
}

fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap()
}

fn mutating(version: &str) -> String {
    format!("--api-versions=admissionregistration.k8s.io/{version}/MutatingAdmissionPolicy")
}

const WITHOUT_CRDS: &str = "--set=crds.enabled=false";

fn helm_chart_renders_the_same_objects_as_kustomize() {
    let everything = "{rbac: {reportBack: true}, guardRails: {blockPlacedWorkloads: true}, \
                      monitoring: {prometheusOperator: true, grafanaDashboard: true}}";
    for (values, folders) in [
        (
            "{approvers: {enabled: false}, discover: {enabled: true, from: argo-cd}}",
            "deploy deploy/discover",
        ),
        ("approvers: {enabled: false}", "deploy"),
        (
            everything,
            "deploy deploy/placed-workloads deploy/approvers deploy/report-back deploy/monitoring",
        ),
    ] {
        let chart = render(values, &["--no-hooks", &mutating("v1")]).unwrap();
        let expected = by_name(folders.split(' ').flat_map(kustomize).collect());
        assert_eq!(
            Vec::from_iter(chart.keys()),
            Vec::from_iter(expected.keys()),
            "run hack/chart"
        );
        for (name, mut object) in expected {
            if object["kind"] == "Namespace" || object["kind"] == "CustomResourceDefinition" {
                object["metadata"]["annotations"]["helm.sh/resource-policy"] = json!("keep");
            }
            assert!(
                chart[&name] == object,
                "{name} differs; run hack/chart, and check values.yaml"
            );
        }
    }
    run(built("helm"), &["lint", "--strict", "deploy/chart"], "").unwrap();
}

/// Values | object | field | its value. `POD` stands for the Pod template, and `MAIN` for its container.
const VALUES: &str = "
image: {registry: r.example.com/a/, tag: 1234567} | Deployment/windlass-hub | MAIN/image | r.example.com/a/windlass:1234567
image: {repository: w, pullPolicy: Never} | Job/windlass-uninstall | MAIN/imagePullPolicy | Never
imagePullSecrets: [{name: a}] | Job/windlass-test | POD/spec/imagePullSecrets/0/name | a
replicas: 0 | Deployment/windlass-hub | /spec/replicas | 0
resources: {limits: null} | Deployment/windlass-hub | MAIN/resources/limits | null
flags: {hub-api-burst: 2000000} | Deployment/windlass-hub | MAIN/args/2 | --hub-api-burst=2000000
flags: {enable-workload: false} | Deployment/windlass-hub | MAIN/args/2 | --enable-workload=false
flags: {enable-workload: true} | ValidatingAdmissionPolicy/windlass-workloads | /kind | null
metrics: {port: 8081} | Deployment/windlass-hub | MAIN/args/3 | --health-probe-bind-address=0
hostNetwork: true | Deployment/windlass-hub | MAIN/args/3 | --health-probe-bind-address=0
hostNetwork: true | Deployment/windlass-hub | /spec/strategy/rollingUpdate/maxSurge | 0
{hostNetwork: true, strategy: {type: Recreate}} | Deployment/windlass-hub | /spec/strategy | {type: Recreate}
{hostNetwork: true, metrics: {host: '[::1]'}} | Deployment/windlass-hub | MAIN/readinessProbe/httpGet/host | '::1'
dashboard: {enabled: false} | Service/windlass-dashboard | /kind | null
dashboard: {enabled: true} | Service/windlass-dashboard | /spec | {selector: {app.kubernetes.io/name: windlass-hub}, ports: [{name: dashboard, port: 8082, targetPort: dashboard}]}
dashboard: {enabled: true, port: 9000} | Deployment/windlass-hub | MAIN/ports/1 | {name: dashboard, containerPort: 9000}
dashboard: {enabled: true, port: 9000} | Deployment/windlass-hub | MAIN/args/4 | --dashboard-bind-address=0.0.0.0:9000
dashboard: {enabled: true, hosts: [a.example]} | Deployment/windlass-hub | MAIN/args/5 | --dashboard-hosts=windlass-dashboard,windlass-dashboard.fleet-system,windlass-dashboard.fleet-system.svc,a.example
kubefleet: {takeOver: true} | Job/windlass-take-over | /spec/activeDeadlineSeconds | 270
extraVolumes: [{name: ca}] | Deployment/windlass-hub | POD/spec/volumes/1/name | ca
commonLabels: {team: a} | ClusterRole/windlass-hub-read | /metadata/labels/team | a
commonLabels: {team: a} | Deployment/windlass-hub | POD/metadata/labels/team | a
podLabels: {app.kubernetes.io/name: a} | Deployment/windlass-hub | POD/metadata/labels | {app.kubernetes.io/name: windlass-hub}
podAnnotations: {a: '{{ b }}'} | Deployment/windlass-hub | POD/metadata/annotations/a | '{{ b }}'
nodeSelector: {pool: a} | Job/windlass-uninstall | POD/spec/nodeSelector/pool | a
podSecurityContext: {runAsUser: null} | Deployment/windlass-hub | POD/spec/securityContext/runAsUser | null
guardRails: {enabled: false} | ValidatingAdmissionPolicy/windlass-crds | /kind | null
guardRails: {omit: [windlass-crds]} | ValidatingAdmissionPolicyBinding/windlass-crds | /kind | null
guardRails: {validationActions: [Warn]} | ValidatingAdmissionPolicyBinding/windlass-crds | /spec/validationActions | [Warn]
guardRails: {workloadNamespaces: [a]} | ValidatingAdmissionPolicy/windlass-workloads | /spec/matchConstraints/namespaceSelector/matchExpressions/1/values | [a]
guardRails: {workloadNamespaces: [a, b-*]} | ValidatingAdmissionPolicy/windlass-workloads | /spec/matchConstraints/namespaceSelector/matchExpressions/1/values | [a]
{kubefleet: {takeOver: true}, guardRails: {workloadNamespaces: [b-*]}} | ValidatingAdmissionPolicy/windlass-workloads-placed | /spec/matchConditions/1/name | outside-the-platform
{kubefleet: {takeOver: true}, guardRails: {workloadNamespaces: [b-*]}} | ValidatingAdmissionPolicy/windlass-workloads-placed | /spec/matchConditions/2/name | outside-listed-prefixes
{kubefleet: {takeOver: true}, guardRails: {blockPlacedWorkloads: false}} | ValidatingAdmissionPolicy/windlass-workloads-placed | /kind | null
{kubefleet: {takeOver: true}, flags: {enable-workload: true}} | ValidatingAdmissionPolicy/windlass-workloads-placed | /kind | null
dashboard: {enabled: true, serviceAnnotations: {a: b}} | Service/windlass-dashboard | /metadata/annotations | {a: b}
discover: null | Deployment/windlass-discover | /kind | null
discover: {enabled: true, from: cluster-api, namespaces: [a, b]} | Deployment/windlass-discover | MAIN/args/2 | --namespace=a,b
discover: {enabled: true, from: cluster-api, namespaces: [a]} | Role/windlass-discover-sources | /metadata/namespace | a
discover: {enabled: true, from: argo-cd, selector: a=b} | Deployment/windlass-discover | MAIN/args/5 | --selector=a=b
discover: {enabled: true, from: argo-cd, sourceSecret: a} | Role/windlass-discover-sources | /kind | null
discover: {enabled: true, from: argo-cd, sourceSecret: a} | Deployment/windlass-discover | POD/spec/volumes/0/secret/secretName | a
discover: {enabled: true, from: argo-cd, rights: [{verbs: [get]}]} | Deployment/windlass-discover | MAIN/args/5 | --rights=/etc/windlass/rights/rights.yaml
discover: {enabled: true, from: argo-cd, pull: true, hubServer: a} | Namespace/fleet-agents | /metadata/annotations | {helm.sh/resource-policy: keep}
{discover: {enabled: true, from: argo-cd}, image: {registry: r, tag: 1}} | Deployment/windlass-discover | MAIN/image | r/windlass:1
{discover: {enabled: true, from: argo-cd}, podLabels: {a: b}} | Deployment/windlass-discover | POD/metadata/labels | {a: b, app.kubernetes.io/name: windlass-discover}
hooks: {uninstall: false} | ClusterRole/windlass-uninstall | /kind | null
hooks: null | Job/windlass-uninstall | /kind | Job
guardRails: {bypassSubjects: [{kind: Group, name: a}]} | ClusterRoleBinding/windlass-guard-rails-bypass | /subjects/0/name | a
{flags: {allowed-propagating-apis: apps}, rbac: {readRules: [{apiGroups: [apps], resources: [a], verbs: [get]}]}} | ClusterRole/windlass-hub-read | /rules/0/resources | [a]
monitoring: {prometheusOperator: true, labels: {release: a}} | PodMonitor/windlass-hub | /metadata/labels/release | a
monitoring: {prometheusOperator: true, omitAlerts: [WindlassNoLeader], docsUrl: 'https://example.com/'} | PrometheusRule/windlass-hub | /spec/groups/1/rules/0/annotations/runbook_url | https://example.com/operations/monitoring.md#windlassqueuebacklog
";

fn chart_values_set_the_expected_manifest_fields() {
    for row in VALUES.trim().lines() {
        let [values, name, field, expected] =
            row.split(" | ").collect::<Vec<_>>().try_into().unwrap();
        let field = field
            .replace("MAIN", "POD/spec/containers/0")
            .replace("POD", "/spec/template");
        let objects = render(values, &[WITHOUT_CRDS]).unwrap();
        let found = objects.get(name).and_then(|object| object.pointer(&field));
        assert_eq!(found, documents(expected).first(), "{row}");
    }
}

fn credential_providers_reach_the_hub_and_discover_only_through_their_pods() {
    let providers = json!([{"name": "a", "execConfig": {"command": "/plugins/aws/auth"}, "allowedHosts": ["a.test"]}]);
    let values = json!({
        "credentialProviders": {"providers": providers, "images": [{"name": "aws", "reference": "auth:1"}],
                                "initContainers": [{"name": "copy", "image": "auth:2"}]},
        "serviceAccountAnnotations": {"role": "hub"}, "podAnnotations": {"own": "kept"},
        "discover": {"enabled": true, "from": "cluster-profile", "namespaces": ["a"],
                     "serviceAccountAnnotations": {"role": "discover"}},
    });
    let objects = render(&values.to_string(), &[WITHOUT_CRDS]).unwrap();
    for (name, account) in [("hub", "windlass"), ("discover", "windlass-discover")] {
        let pod = &objects[&format!("Deployment/windlass-{name}")]["spec"]["template"];
        let (annotations, spec) = (&pod["metadata"]["annotations"], &pod["spec"]);
        let file = annotations["windlass.dev/credential-providers"]
            .as_str()
            .unwrap();
        assert_eq!(documents(file), [json!({"providers": providers})]);
        assert_eq!(annotations["own"], "kept");
        let (main, copy) = (&spec["containers"][0], &spec["initContainers"][0]);
        has_all(
            &main.to_string(),
            &[
                "--credential-providers-file=",
                "/plugins/aws",
                "/plugins/bin",
            ],
        );
        has_all(
            &spec["volumes"].to_string(),
            &["downwardAPI", r#""image":{"reference":"auth:1"}"#],
        );
        assert_eq!(copy["securityContext"], main["securityContext"]);
        assert_eq!(
            objects[&format!("ServiceAccount/{account}")]["metadata"]["annotations"]["role"],
            name
        );
    }
    let naming = objects
        .iter()
        .filter(|(_, it)| it.to_string().contains("/plugins/aws/auth"));
    assert_eq!(naming.count(), 2);
    assert!(
        !objects["Role/windlass-discover-sources"]
            .to_string()
            .contains("secrets")
    );
}

/// The output of `helm template` for a version of Kubernetes.
fn render_for(version: &str, values: &str) -> Result<String, String> {
    let version = format!("--kube-version={version}");
    let args = [
        "template",
        "windlass",
        "deploy/chart",
        "--values=-",
        WITHOUT_CRDS,
        &version,
    ];
    run(built("helm"), &args, values)
}

fn image_volume_before_1_35_gets_a_warning_that_names_init_containers() {
    let with_image = |command: &str| {
        format!(
            "credentialProviders: {{images: [{{name: aws, reference: 'auth:1'}}], \
             providers: [{{name: a, execConfig: {{command: {command}}}, allowedHosts: [a.test]}}]}}"
        )
    };
    let (used, unused) = (
        with_image("/plugins/aws/auth"),
        with_image("/plugins/bin/auth"),
    );
    let extra = "extraVolumes: [{name: ca, image: {reference: 'ca:1'}}]";
    let step = "credentialProviders.initContainers";
    for (version, values, warning) in [
        ("1.30.3", &*unused, Some(step)),
        ("1.31.0", &used, Some(step)),
        ("1.34.3", &used, Some(step)),
        ("v1.34.3-eks-1a2b", &used, Some(step)),
        ("1.34.3", extra, Some("ca in extraVolumes")),
        ("1.34.3", "{}", None),
        ("v1.35.0-gke.100", &used, None),
        ("1.36.1", extra, None),
    ] {
        let text = render_for(version, values).unwrap();
        assert_eq!(
            text.contains("# WARNING"),
            warning.is_some(),
            "{version} {values}"
        );
        has_all(&text, warning.as_slice());
        assert!(by_name(documents(&text)).contains_key("Deployment/windlass-hub"));
    }
    has_all(&render_for("1.30.3", &used).unwrap_err(), &["1.30.3", step]);
}

/// The recipes take the step that the warning names.
fn cloud_recipes_have_their_program_on_every_version() {
    let page = read("docs/operations/cloud-credentials.md");
    let blocks = page.split("```").filter_map(|it| it.strip_prefix("yaml"));
    let recipes: Vec<_> = blocks.filter(|it| it.contains("execConfig")).collect();
    assert_eq!(recipes.len(), 3);
    for recipe in recipes {
        let mut values = documents(recipe).remove(0);
        values["discover"] = json!({"enabled": true, "from": "argo-cd"});
        let text = render_for("1.30.3", &values.to_string()).unwrap();
        assert!(!text.contains("# WARNING"), "{recipe}");
        let objects = by_name(documents(&text));
        let command = &values["credentialProviders"]["providers"][0]["execConfig"]["command"];
        let program = command
            .as_str()
            .unwrap()
            .strip_prefix("/plugins/bin")
            .unwrap();
        for name in ["Deployment/windlass-hub", "Deployment/windlass-discover"] {
            let pod = &objects[name]["spec"]["template"]["spec"];
            let copy = &pod["initContainers"][0];
            assert_eq!(copy["command"], json!(["cp", program, "/plugins/bin/"]));
            for container in [copy, &pod["containers"][0]] {
                has_all(&container["volumeMounts"].to_string(), &["/plugins/bin"]);
            }
        }
    }
}

fn invalid_value_error_names_the_value() {
    for (flag, expected) in [
        ("--set=replicaCount=1", "replicaCount"),
        ("--set=replicas=two", "replicas"),
        ("--set=flags.--log-level=debug", "--log-level"),
        ("--set=flags.leader-elect=false", "only one hub acts"),
        ("--set=flags.metrics-bind-address=:1", "metrics.port"),
        ("--set=flags.dashboard=true", "dashboard.enabled"),
        (
            "--set=dashboard.enabled=true,dashboard.port=8080",
            "metrics.port",
        ),
        ("--set=dashboard.hosts={https://a.example}", "hosts"),
        ("--set=metrics.host=127.0.0.1", "hostNetwork"),
        ("--set=guardRails.omit={workloads}", "windlass-workloads"),
        (
            "--set=guardRails.workloadNamespaces={*-system}",
            "workloadNamespaces",
        ),
        ("--set=discover.enabled=true", "discover.from"),
        (
            "--set=discover.enabled=true,discover.from=cluster-api",
            "discover.namespaces",
        ),
        (
            "--set=discover.enabled=true,discover.from=argo-cd,discover.pull=true",
            "discover.hubServer",
        ),
        ("--kube-version=1.29.9", ">=1.30"),
    ] {
        let error = render("", &[WITHOUT_CRDS, flag]).map(drop).unwrap_err();
        assert!(error.contains(expected), "{flag}: {error}");
    }
}

fn approvers_policy_uses_the_served_api_version() {
    for (served, is_installed) in [("v1alpha1", false), ("v1beta1", true), ("v1", true)] {
        let objects = render("", &[WITHOUT_CRDS, &mutating(served)]).unwrap();
        let policy = objects.get("MutatingAdmissionPolicy/windlass-approvers");
        let expected =
            is_installed.then(|| json!(format!("admissionregistration.k8s.io/{served}")));
        assert_eq!(
            policy.map(|policy| &policy["apiVersion"]),
            expected.as_ref()
        );
    }
}

fn all_packages_have_the_version_of_the_program() {
    for (file, key) in [
        ("chart/Chart.yaml", "\nversion: "),
        ("chart/Chart.yaml", "appVersion: "),
        ("Dockerfile", "ARG VERSION="),
        ("krew.yaml", "version: v"),
    ] {
        assert!(
            read(&format!("deploy/{file}"))
                .contains(&format!("{key}{}\n", env!("CARGO_PKG_VERSION"))),
            "{file}"
        );
    }
}

fn every_alert_has_a_runbook_and_fires_only_when_it_should() {
    let objects = render("monitoring: {prometheusConfig: true}", &[WITHOUT_CRDS]).unwrap();
    let rules = objects["ConfigMap/windlass-prometheus"]["data"]["rules.yml"]
        .as_str()
        .unwrap();
    let cases = read("deploy/monitoring/rules-test.yaml");
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("rules-test.yaml");
    std::fs::write(&file, &cases).unwrap();
    std::fs::write(file.with_file_name("rules.yml"), rules).unwrap();
    run(
        built("promtool"),
        &["test", "rules", file.to_str().unwrap()],
        "",
    )
    .unwrap();

    let (rules, cases) = (&documents(rules)[0], &documents(&cases)[0]);
    let cases = cases["tests"]
        .as_array()
        .unwrap()
        .iter()
        .map(|case| &case["alert_rule_test"][0]);
    let covered: BTreeSet<_> = cases
        .map(|case| {
            (
                case["alertname"].as_str().unwrap(),
                case["exp_alerts"] != json!([]),
            )
        })
        .collect();
    let mut expected = BTreeSet::new();
    for rule in rules["groups"]
        .as_array()
        .unwrap()
        .iter()
        .flat_map(|group| group["rules"].as_array().unwrap())
    {
        let Some(name) = rule["alert"].as_str() else {
            continue;
        };
        expected.extend([(name, true), (name, false)]);
        let (page, anchor) = rule["annotations"]["runbook_url"]
            .as_str()
            .unwrap()
            .split_once('#')
            .unwrap();
        assert!(
            read(page)
                .to_lowercase()
                .contains(&format!("### {anchor}\n")),
            "{name}"
        );
    }
    assert_eq!(covered, expected);
}

/// Argo CD's scripts are Lua 5.1.
fn argo_cd_health_check_uses_the_current_generation() {
    let patch = &documents(&read("deploy/argocd/health.yaml"))[0];
    let status = |generation: i64, holds: &str| {
        let conditions = format!(
            "{{type = 'Stalled', status = 'False'}}, {{type = '{holds}', status = 'True'}}"
        );
        format!("{{observedGeneration = {generation}, conditions = {{{conditions}}}}}")
    };
    for script in patch["data"]
        .as_object()
        .unwrap()
        .values()
        .map(|script| script.as_str().unwrap())
    {
        for (status, expected) in [
            ("nil".to_owned(), "Progressing"),
            (status(1, "Ready"), "Progressing"),
            (status(2, "Ready"), "Healthy"),
            (status(2, "Reconciling"), "Progressing"),
            (status(2, "Stalled"), "Degraded"),
        ] {
            let object = format!("obj = {{metadata = {{generation = 2}}, status = {status}}}");
            let program = format!("{object}; io.write((function() {script} end)().status)");
            assert_eq!(
                run(packaged("lua5.1"), &["-"], &program).unwrap(),
                expected,
                "{status}"
            );
        }
    }
}
