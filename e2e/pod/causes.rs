//! The causes that the hub finds in the Pods and events of a real kubelet. This needs no image of Windlass.

use std::time::Duration;

use serde_json::{Value, json};
use windlass_tests::nodes::{BUSYBOX, NodeFleet};
use windlass_tests::{Group, scenarios, within};

/// Its output must never reach the hub, so the script doesn't contain that word.
const CRASH: [&str; 3] = ["sh", "-c", "printf hunter%s 2; exit 3"];

pub(super) fn tests() -> Group {
    scenarios! { set_up; hub_reports_the_cause_of_each_pod_failure, hook_job_decides_whether_the_app_is_applied, }.build()
}

fn set_up() -> NodeFleet {
    let mut fleet = NodeFleet::up("causes", 1);
    fleet.kubectl("member-1", "create namespace rejected");
    fleet.kubectl(
        "member-1",
        "label namespace rejected pod-security.kubernetes.io/enforce=baseline",
    );
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.start_hub();
    fleet.join("member-1");
    fleet
}

/// A workload in its own namespace, with its own placement.
struct Case {
    name: &'static str,
    kind: &'static str,
    container: Value,
    pod: Value,
    cause: &'static str,
    /// The start of the message after the workload's name.
    text: String,
}

fn case(
    name: &'static str,
    kind: &'static str,
    spec: [Value; 2],
    cause: &'static str,
    text: &str,
) -> Case {
    let [container, pod] = spec;
    Case {
        name,
        kind,
        container,
        pod,
        cause,
        text: text.to_owned(),
    }
}

fn of_containers() -> Vec<Case> {
    let image = "127.0.0.1:5000/web:3";
    let pull = format!("can't pull image \"{image}\" (ImagePullBackOff)");
    let with = |container: Value| [container, json!({})];
    let crash = json!({"command": CRASH, "terminationMessagePolicy": "FallbackToLogsOnError"});
    let eat = ["dd", "if=/dev/zero", "of=/dev/null", "bs=256M", "count=1"];
    let eat = json!({"command": eat, "resources": {"limits": {"memory": "32Mi"}}});
    let init = json!({"initContainers": [{"name": "init", "image": BUSYBOX, "command": CRASH}]});
    let secret = json!({"envFrom": [{"secretRef": {"name": "db"}}]});
    let ready = json!({"readinessProbe": {"exec": {"command": CRASH}, "periodSeconds": 2}});
    let port = json!({"port": 80});
    let live = json!({"livenessProbe": {"tcpSocket": port, "periodSeconds": 1}, "readinessProbe": {"tcpSocket": port}});
    vec![
        case(
            "image",
            "Deployment",
            with(json!({"image": image})),
            "ImagePull",
            &pull,
        ),
        case(
            "job-image",
            "Job",
            with(json!({"image": image})),
            "ImagePull",
            &pull,
        ),
        case(
            "crash",
            "Deployment",
            with(crash.clone()),
            "CrashLoop",
            "keeps crashing: container \"app\" exits with code 3",
        ),
        case(
            "job-crash",
            "Job",
            with(crash),
            "CrashLoop",
            "has a failed Pod: container \"app\" exited with code 3",
        ),
        case(
            "init",
            "DaemonSet",
            [json!({}), init],
            "CrashLoop",
            "keeps crashing: container \"init\" exits with code 3",
        ),
        case(
            "memory",
            "StatefulSet",
            with(eat),
            "OutOfMemory",
            "runs out of memory: container \"app\" exceeds its limit of 32Mi",
        ),
        case(
            "secret",
            "DaemonSet",
            with(secret),
            "ConfigMissing",
            "can't start container \"app\": secret \"db\" not found",
        ),
        case(
            "command",
            "Deployment",
            with(json!({"command": ["/none"]})),
            "StartFailed",
            "can't start container \"app\" (StartError)",
        ),
        case(
            "ready",
            "Deployment",
            with(ready),
            "ProbeFailed",
            "fails the readiness probe of container \"app\"",
        ),
        case(
            "live",
            "Deployment",
            with(live),
            "ProbeFailed",
            "fails the liveness probe of container \"app\" (connection refused)",
        ),
    ]
}

fn of_pods() -> Vec<Case> {
    let with = |pod: Value| [json!({}), pod];
    let map = json!({"volumes": [{"name": "v", "configMap": {"name": "settings"}}]});
    let mount = json!({"volumeMounts": [{"name": "v", "mountPath": "/v"}]});
    let claim = json!({"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]});
    let cpu = json!({"resources": {"requests": {"cpu": "9999"}}});
    vec![
        case(
            "mount",
            "Deployment",
            [mount, map],
            "ConfigMissing",
            "can't mount a volume: configmap \"settings\" not found",
        ),
        case(
            "cpu",
            "Deployment",
            [cpu, json!({})],
            "Unschedulable",
            "can't be scheduled: 0/1 nodes are available: 1 Insufficient cpu",
        ),
        case(
            "claim",
            "StatefulSet",
            with(claim),
            "ClaimNotBound",
            "needs PersistentVolumeClaim \"data\", which does not exist",
        ),
        case(
            "rejected",
            "DaemonSet",
            with(json!({"hostNetwork": true})),
            "PodRejected",
            "can't create Pods: violates PodSecurity \"baseline:latest\"",
        ),
        case(
            "account",
            "Deployment",
            with(json!({"serviceAccountName": "none"})),
            "PodRejected",
            "can't create Pods: error looking up service account",
        ),
    ]
}

impl Case {
    fn manifests(&self) -> String {
        let extended = |mut object: Value, more: &Value| {
            let fields = object.as_object_mut().unwrap();
            fields.extend(more.as_object().unwrap().clone());
            object
        };
        let container = json!({"name": "app", "image": BUSYBOX});
        let pod = json!({"terminationGracePeriodSeconds": 1,
            "containers": [extended(container, &self.container)]});
        let labels = json!({"app": "app"});
        let mut spec =
            json!({"template": {"metadata": {"labels": labels}, "spec": extended(pod, &self.pod)}});
        let version = if self.kind == "Job" {
            spec["template"]["spec"]["restartPolicy"] = json!("Never");
            "batch/v1"
        } else {
            spec["selector"] = json!({"matchLabels": labels});
            "apps/v1"
        };
        let name = self.name;
        let namespace =
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
        let workload = json!({"apiVersion": version, "kind": self.kind,
            "metadata": {"name": "app", "namespace": name}, "spec": spec});
        let placement = json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1",
            "kind": "ClusterResourcePlacement", "metadata": {"name": name},
            "spec": {"resourceSelectors": [{"group": "", "version": "v1", "kind": "Namespace", "name": name}]}});
        format!("---\n{namespace}\n---\n{workload}\n---\n{placement}\n")
    }
}

fn hub_reports_the_cause_of_each_pod_failure(fleet: &NodeFleet) {
    let mut open: Vec<Case> = of_containers().into_iter().chain(of_pods()).collect();
    fleet.apply("hub", &open.iter().map(Case::manifests).collect::<String>());
    let path = "{range .items[*].status.conditions[?(@.type==\"WorkloadFailing\")]}{.reason}: {.message}{\"\\n\"}{end}";
    let mut last = String::new();
    within(Duration::from_secs(240), "each cause is found", || {
        let told = fleet.get("hub", "clusterresourcebindings", path);
        for line in told.lines().filter(|line| !last.contains(line)) {
            println!("{line}");
        }
        open.retain(|it| {
            !told.contains(&format!(
                "{}: {} {}/app {}",
                it.cause, it.kind, it.name, it.text
            ))
        });
        last = told;
        open.is_empty()
    });
    let everything = fleet.kubectl("hub", "get clusterresourcebindings,crp,events -A -o json");
    assert!(!everything.contains("hunter2") && !fleet.log().contains("hunter2"));
}

fn hook_job_decides_whether_the_app_is_applied(fleet: &NodeFleet) {
    let api = "placement.kubernetes-fleet.io/v1beta1";
    let send = |program: &str| {
        let container = json!({"name": "app", "image": BUSYBOX, "command": [program]});
        let job = json!({"apiVersion": "batch/v1", "kind": "Job",
            "metadata": {"name": "migrate", "namespace": "hook", "annotations": {"windlass.dev/hook": "pre-install"}},
            "spec": {"backoffLimit": 0, "ttlSecondsAfterFinished": 0,
                "template": {"spec": {"restartPolicy": "Never", "containers": [container]}}}});
        let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "app", "namespace": "hook"}});
        let all = [
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "hook"}}),
            json!({"apiVersion": api, "kind": "ResourceEnvelope", "metadata": {"name": "app", "namespace": "hook"},
                "data": {"job": job, "config": config}}),
            json!({"apiVersion": api, "kind": "ClusterResourcePlacement", "metadata": {"name": "hook"},
                "spec": {"resourceSelectors": [{"group": "", "version": "v1", "kind": "Namespace", "name": "hook"}]}}),
        ];
        fleet.apply("hub", &all.map(|it| it.to_string()).join("\n---\n"));
    };
    let exists = |what: &str| {
        !fleet
            .get("member-1", &format!("{what} -n hook"), "{.metadata.uid}")
            .is_empty()
    };
    send("false");
    within(Duration::from_secs(120), "the hook has failed", || {
        fleet
            .get("hub", "crp hook", "{.status.conditions}")
            .contains("hook Job hook/migrate has failed")
    });
    assert!(exists("job migrate") && !exists("configmap app"));
    send("true");
    within(Duration::from_secs(120), "the hook has succeeded", || {
        exists("configmap app") && !exists("job migrate")
    });
}
