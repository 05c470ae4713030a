//! A new webhook fails open until its Pods run. `member-2` has limited rights, which exclude EndpointSlices.
//!
//! No namespace has the label that the webhooks select, so no API server calls them.

use serde_json::{Value, json};
use windlass_tests::metrics::Requests;
use windlass_tests::pages::shell;
use windlass_tests::programs::output;
use windlass_tests::{Fleet, Group, condition, eventually, fleets, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const KINDS: [&str; 2] = [
    "ValidatingWebhookConfiguration",
    "MutatingWebhookConfiguration",
];
const RIGHTS: &str = "
- apiGroups: ['', apps, admissionregistration.k8s.io]
  resources: [namespaces, configmaps, services, deployments,
    validatingwebhookconfigurations, mutatingwebhookconfigurations]
  verbs: [get, list, watch, create, update, patch, delete]
";
const OPEN: &str = "Ignore Ignore Fail";
const CLOSED: &str = "Fail Fail Fail";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        webhook_fails_open_across_restarts_and_versions_until_its_pods_run,
        closed_webhook_stays_closed_and_costs_no_request,
        ready_endpoint_or_pod_ends_the_wait,
        open_webhook_is_no_drift,
        injected_ca_and_ignored_policy_do_not_keep_it_open,
        recreated_configuration_fails_open_only_without_pods,
        existing_or_annotated_configuration_never_fails_open,
        workload_that_is_scaled_to_zero_keeps_it_open,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let mut fleet = fleets::in_virtual_time::with_crds("webhooks", 2);
    fleet.start_hub();
    let rights = fleet.kubeconfig("hub").with_file_name("rights.yaml");
    std::fs::write(&rights, RIGHTS).unwrap();
    fleet.join_with("member-2", &["--rights", &rights.to_string_lossy()]);
    fleets::join(&fleet, &["member-1"]);
    fleet
}

#[derive(Clone, Copy)]
enum Pods {
    Running,
    Unschedulable,
    ScaledToZero,
}

/// A Deployment, its Service, and a configuration of each kind. The Namespace and the placement have the same name.
struct App {
    name: &'static str,
    /// Annotations of the configurations.
    annotations: Value,
    apply_strategy: Value,
}

impl App {
    fn new(name: &'static str) -> Self {
        Self {
            name,
            annotations: json!({}),
            apply_strategy: json!({}),
        }
    }

    /// Its webhooks have the policy Fail, no policy, and a Service of somebody else.
    fn configuration(&self, kind: &str) -> Value {
        let webhook = |name: &str, service: &str| {
            json!({"name": format!("{name}.example.com"), "failurePolicy": "Fail", "sideEffects": "None",
                "clientConfig": {"service": {"name": service, "namespace": self.name}},
                "admissionReviewVersions": ["v1"], "namespaceSelector": {"matchLabels": {"guarded": "by-nothing"}},
                "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}]})
        };
        let mut default = webhook("b", "policy");
        default.as_object_mut().unwrap().remove("failurePolicy");
        json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind,
            "metadata": {"name": self.name, "annotations": self.annotations},
            "webhooks": [webhook("a", "policy"), default, webhook("c", "other")]})
    }

    fn place(&self, fleet: &Fleet, pods: Pods) {
        let (name, api) = (self.name, "placement.kubernetes-fleet.io/v1beta1");
        let (replicas, nodes) = match pods {
            Pods::Running => (1, json!({})),
            Pods::Unschedulable => (1, json!({"disk": "none"})),
            Pods::ScaledToZero => (0, json!({})),
        };
        let (metadata, labels) = (
            json!({"name": "policy", "namespace": name}),
            json!({"app": "policy"}),
        );
        let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata,
            "spec": {"replicas": replicas, "strategy": {"type": "Recreate"}, "selector": {"matchLabels": labels},
                "template": {"metadata": {"labels": labels},
                    "spec": {"nodeSelector": nodes, "containers": [{"name": "c", "image": "app"}]}}}});
        let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata,
            "spec": {"selector": labels, "ports": [{"port": 443}]}});
        let objects = [
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}),
            json!({"apiVersion": api, "kind": "ResourceEnvelope", "metadata": metadata,
                "data": {"deployment": deployment, "service": service}}),
            json!({"apiVersion": api, "kind": "ClusterResourceEnvelope", "metadata": {"name": name},
                "data": {"validating": self.configuration(KINDS[0]), "mutating": self.configuration(KINDS[1])}}),
            json!({"apiVersion": api, "kind": "ClusterResourcePlacement", "metadata": {"name": name}, "spec": {
                "resourceSelectors": [{"group": "", "version": "v1", "kind": "Namespace", "name": name},
                    {"group": "placement.kubernetes-fleet.io", "version": "v1beta1",
                     "kind": "ClusterResourceEnvelope", "name": name}],
                "policy": {"placementType": "PickFixed", "clusterNames": MEMBERS},
                "strategy": {"rollingUpdate": {"maxUnavailable": 2, "unavailablePeriodSeconds": 1},
                    "applyStrategy": self.apply_strategy}}}),
        ];
        fleet.apply("hub", &objects.map(|it| it.to_string()).join("\n---\n"));
    }

    /// A field of both configurations on both members.
    fn all(&self, fleet: &Fleet, path: &str) -> Vec<String> {
        let of = |member| KINDS.map(|kind| self.get(fleet, member, kind, path));
        MEMBERS.into_iter().flat_map(of).collect()
    }

    fn get(&self, fleet: &Fleet, member: &str, kind: &str, path: &str) -> String {
        let what = format!("{} {}", kind.to_lowercase(), self.name);
        fleet.get(member, &what, path)
    }

    fn policies(&self, fleet: &Fleet) -> Vec<String> {
        self.all(fleet, "{.webhooks[*].failurePolicy}")
    }

    fn until(&self, fleet: &Fleet, policies: &str) {
        eventually(&format!("the policies are {policies}"), || {
            self.policies(fleet) == [policies; 4]
        });
    }

    fn until_available(&self, fleet: &Fleet, status: &str) {
        eventually(&format!("Available is {status} on both clusters"), || {
            let path = "{.status.placementStatuses[*].conditions[?(@.type==\"Available\")].status}";
            self.status(fleet, path) == format!("{status} {status}")
        });
    }

    /// Waits until both clusters say why both configurations are not available.
    fn until_explained(&self, fleet: &Fleet, words: &str) {
        eventually(&format!("the status says: {words}"), || {
            let path = "{.status.placementStatuses[*].failedPlacements[*].condition.message}";
            self.status(fleet, path).matches(words).count() == 4
        });
    }

    fn status(&self, fleet: &Fleet, path: &str) -> String {
        fleet.get("hub", &format!("crp {}", self.name), path)
    }

    /// Sends a JSON patch for the validating configuration on each member.
    fn patch(&self, fleet: &Fleet, patch: &Value) {
        for member in MEMBERS {
            let what = format!("validatingwebhookconfiguration {}", self.name);
            fleet.kubectl(member, &format!("patch {what} --type=json -p {patch}"));
        }
    }

    fn end(&self, fleet: &Fleet) {
        fleet.kubectl("hub", &format!("delete crp {} --wait=false", self.name));
        self.until(fleet, "");
    }
}

fn rest(fleet: &Fleet) {
    drop(fleet.settled(|_| true));
}

fn webhook_fails_open_across_restarts_and_versions_until_its_pods_run(fleet: &mut Fleet) {
    let mut app = App::new("shop");
    app.place(fleet, Pods::Unschedulable);
    app.until_explained(fleet, "fails open until Service shop/policy has a ready");
    app.until_available(fleet, "False");
    // The generation shows that the configurations were created open.
    assert_eq!(app.policies(fleet), [OPEN; 4]);
    assert_eq!(app.all(fleet, "{.metadata.generation}"), ["1"; 4]);
    eventually("the summary names the cause in the Pods", || {
        let path = "{.status.conditions[?(@.type==\"Ready\")].reason}";
        app.status(fleet, path) == "Unschedulable"
    });

    fleet.kill_hub();
    fleet.restart_agents();
    fleet.start_hub();
    app.annotations = json!({"version": "2"});
    app.place(fleet, Pods::Unschedulable);
    eventually("the new version has arrived", || {
        app.all(fleet, "{.metadata.annotations.version}") == ["2"; 4]
    });
    assert_eq!(app.policies(fleet), [OPEN; 4]);

    app.place(fleet, Pods::Running);
    app.until(fleet, CLOSED);
    app.until_available(fleet, "True");
    let annotations = app.all(fleet, "{.metadata.annotations}").concat();
    assert!(!annotations.contains("failing-open"), "{annotations}");
    app.end(fleet);
}

fn closed_webhook_stays_closed_and_costs_no_request(fleet: &mut Fleet) {
    let mut app = App::new("closed");
    app.place(fleet, Pods::Running);
    app.until(fleet, CLOSED);
    rest(fleet);
    fleet.kill_hub();
    fleet.restart_agents();
    fleet.start_hub();
    app.annotations = json!({"version": "2"});
    app.place(fleet, Pods::ScaledToZero);
    eventually("the new version has arrived", || {
        app.all(fleet, "{.metadata.annotations.version}") == ["2"; 4]
    });
    rest(fleet);
    assert_eq!(app.policies(fleet), [CLOSED; 4]);

    let mark = "/metadata/annotations/windlass.dev~1failing-open";
    let reopen = json!([{"op": "add", "path": mark, "value": "a.example.com"},
        {"op": "replace", "path": "/webhooks/0/failurePolicy", "value": "Ignore"}]);
    app.patch(fleet, &reopen);
    app.until(fleet, CLOSED);
    let requests = Requests::parse(&fleet.metrics());
    let on_members = |kind: &str| requests.count(&format!("member|member-1|member-2 {kind}"));
    assert!(on_members("validatingwebhookconfigurations") > 0);
    assert_eq!(on_members("endpointslices"), 0, "{requests:?}");
    app.end(fleet);
}

/// The Deployment never becomes available, so only the endpoints and Pods on the clusters can end the wait.
fn ready_endpoint_or_pod_ends_the_wait(fleet: &Fleet) {
    let app = App::new("endpoints");
    app.place(fleet, Pods::Unschedulable);
    app.until(fleet, OPEN);
    let slice = |is_ready: bool| {
        let slice = json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
            "metadata": {"name": "extra", "namespace": app.name, "labels": {"kubernetes.io/service-name": "policy"}},
            "ports": [{"port": 443}], "endpoints": [{"addresses": ["192.0.2.1"], "conditions": {"ready": is_ready}}]});
        fleet.apply("member-1", &slice.to_string());
    };
    slice(false);
    rest(fleet);
    assert_eq!(app.policies(fleet), [OPEN; 4]);
    slice(true);
    eventually("the first cluster enforces the webhooks", || {
        app.policies(fleet) == [CLOSED, CLOSED, OPEN, OPEN]
    });

    let pod = json!({"apiVersion": "v1", "kind": "Pod", "spec": {"containers": [{"name": "c", "image": "app"}]},
        "metadata": {"name": "extra", "namespace": app.name, "labels": {"app": "policy"}}});
    fleet.apply("member-2", &pod.to_string());
    let ready = json!({"status": {"conditions": [{"type": "Ready", "status": "True"}]}});
    let patch =
        format!("patch pod extra -n endpoints --subresource=status --type=merge -p {ready}");
    fleet.kubectl("member-2", &patch);
    app.until(fleet, CLOSED);
    app.end(fleet);
}

fn open_webhook_is_no_drift(fleet: &Fleet) {
    for (name, option) in [("partial", "PartialComparison"), ("full", "FullComparison")] {
        let mut app = App::new(name);
        app.apply_strategy = json!({"whenToApply": "IfNotDrifted", "comparisonOption": option});
        app.place(fleet, Pods::Unschedulable);
        app.until(fleet, OPEN);
        // An edit makes the hub compare the object.
        let touch =
            json!([{"op": "add", "path": "/metadata/annotations/windlass.dev~1x", "value": "1"}]);
        app.patch(fleet, &touch);
        rest(fleet);
        let drift = "{.status.placementStatuses[*].driftedPlacements}";
        let listed = app.status(fleet, drift);
        // FullComparison reports the default policy of the second webhook, as it does for every default.
        assert!(!listed.contains("Ignore"), "{listed}");
        if option == "PartialComparison" {
            assert_eq!(listed, "");
            assert_eq!(condition(fleet, name, "Applied", "status"), "True");
            let command =
                "windlass diff partial --cluster member-1 --member-kubeconfig member-1.kubeconfig";
            let diff = output(shell(fleet, command));
            assert!(diff.status.success(), "{diff:?}");
        }
        app.place(fleet, Pods::Running);
        app.until(fleet, CLOSED);
        app.end(fleet);
    }
}

fn injected_ca_and_ignored_policy_do_not_keep_it_open(fleet: &Fleet) {
    let mut app = App::new("injected");
    app.annotations = json!({"windlass.dev/ignore-fields": "/webhooks/*/failurePolicy"});
    app.place(fleet, Pods::Unschedulable);
    app.until(fleet, OPEN);
    let inject =
        json!([{"op": "add", "path": "/webhooks/0/clientConfig/caBundle", "value": "Y2E="}]);
    app.patch(fleet, &inject);
    let state = || {
        let path = "{.metadata.generation} {.webhooks[0].clientConfig.caBundle}";
        MEMBERS.map(|member| app.get(fleet, member, KINDS[0], path))
    };
    rest(fleet);
    assert_eq!(state(), ["2 Y2E="; 2]);
    app.place(fleet, Pods::Running);
    app.until(fleet, CLOSED);
    rest(fleet);
    assert_eq!(state(), ["3 Y2E="; 2]);
    app.end(fleet);
}

fn recreated_configuration_fails_open_only_without_pods(fleet: &Fleet) {
    let app = App::new("deleted");
    let recreate = |policies: &str| {
        for member in MEMBERS {
            for kind in KINDS.map(str::to_lowercase) {
                fleet.kubectl(member, &format!("delete {kind} deleted --wait=false"));
            }
        }
        app.until(fleet, policies);
        assert_eq!(app.all(fleet, "{.metadata.generation}"), ["1"; 4]);
    };
    app.place(fleet, Pods::Running);
    app.until(fleet, CLOSED);
    app.until_available(fleet, "True");
    recreate(CLOSED);
    app.place(fleet, Pods::Unschedulable);
    eventually("no Pod runs", || {
        let path = "{.status.placementStatuses[*].conditions[?(@.type==\"Available\")].message}";
        app.status(fleet, path).matches("be scheduled").count() == 2
    });
    recreate(OPEN);
    app.end(fleet);
}

fn existing_or_annotated_configuration_never_fails_open(fleet: &Fleet) {
    let existing = App::new("existing");
    for member in MEMBERS {
        for kind in KINDS {
            fleet.apply(member, &existing.configuration(kind).to_string());
        }
    }
    let mut annotated = App::new("annotated");
    annotated.annotations = json!({"windlass.dev/fail-open": "false"});
    for app in [existing, annotated] {
        app.place(fleet, Pods::Unschedulable);
        app.until_available(fleet, "False");
        assert_eq!(app.policies(fleet), [CLOSED; 4]);
        assert_eq!(app.all(fleet, "{.metadata.generation}"), ["1"; 4]);
    }
}

fn workload_that_is_scaled_to_zero_keeps_it_open(fleet: &Fleet) {
    let mut app = App::new("zero");
    app.place(fleet, Pods::ScaledToZero);
    app.until_explained(fleet, "scale Deployment zero/policy up from zero");
    rest(fleet);
    app.until_available(fleet, "False");
    assert_eq!(app.policies(fleet), [OPEN; 4]);
    app.annotations = json!({"windlass.dev/fail-open": "false"});
    app.place(fleet, Pods::ScaledToZero);
    app.until(fleet, CLOSED);
    app.until_available(fleet, "True");
}
