//! Builds the agent's objects on a member. Pure.
//!
//! None of them has an owner, so they are the same with `--print`, and no deletion cascades to the others.

use k8s_openapi::ByteString;
use serde_json::{Value, json};
use windlass_api::gitops::{ARGO_CD_SYNC_OPTIONS, FLUX_PRUNE};
use windlass_api::names::{AGENT, HUB_NAMESPACE, PROPERTIES};
use windlass_api::registry::keys;
use windlass_member::credentials::KUBECONFIG_KEY;
use windlass_member::install;
use windlass_status::digest::Digest;

use super::installed::AgentOwner;

pub(super) const RBAC: &str = "rbac.authorization.k8s.io";
/// The label of the agent's objects and Pods. Its value is the agent's name.
pub(super) const NAME_LABEL: &str = "app.kubernetes.io/name";
/// The Lease of KubeFleet's agent. It is not in the agent's own namespace.
const KUBEFLEET_LEASE: &str = "136224848560.hub.fleet.azure.com";
/// The folder in the Pod that has the kubeconfig for the hub.
const MOUNT: &str = "/etc/windlass/hub";

/// Turns the hub's rules for push mode into the agent's, without those for single objects: the agent has no rights to
/// the hub's account, and its Role covers the rest.
pub(super) fn agent_cluster_rules(of_hub: Value) -> Value {
    let Value::Array(mut rules) = of_hub else {
        return of_hub;
    };
    let own = install::own_rights();
    let own = own.as_array().map_or(&[][..], Vec::as_slice);
    rules.retain(|rule| !(rule["resourceNames"].is_array() && own.contains(rule)));
    rules.push(
        json!({ "apiGroups": ["coordination.k8s.io"], "resources": ["leases"],
                       "resourceNames": [KUBEFLEET_LEASE], "verbs": ["get", "list", "watch"] }),
    );
    Value::Array(rules)
}

/// The agent's rights in its own namespace. RBAC can't restrict `create` to a name, and the names of copies vary.
fn namespaced_rules() -> Value {
    json!([
        { "apiGroups": [""], "resources": ["secrets"], "verbs": ["list", "watch", "create", "patch", "delete"] },
        { "apiGroups": [""], "resources": ["configmaps"], "resourceNames": [PROPERTIES],
          "verbs": ["get", "list", "watch"] },
        { "apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["create"] },
        { "apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "resourceNames": [AGENT],
          "verbs": ["get", "list", "watch", "update"] },
        // A member may be the hub of another fleet, whose guard rails protect this namespace.
        { "apiGroups": ["windlass.dev"], "resources": ["guardrails"], "verbs": ["bypass"] },
    ])
}

/// The policy that protects AppliedWorks, as in push mode. Like every ServiceAccount, the agent is exempt.
pub(super) fn guard_policy() -> [Value; 2] {
    install::guard("").map(|mut object| {
        object["metadata"] = json!({ "name": windlass_api::names::GUARD });
        if let Some(constraints) = object["spec"].get_mut("matchConstraints") {
            set_defaults(constraints);
        }
        object
    })
}

/// Sets what the API server would fill in. Otherwise, a server-side apply conflicts with the policy of push mode.
fn set_defaults(constraints: &mut Value) {
    constraints["matchPolicy"] = json!("Equivalent");
    constraints["namespaceSelector"] = json!({});
    constraints["objectSelector"] = json!({});
    for rule in constraints["resourceRules"]
        .as_array_mut()
        .into_iter()
        .flatten()
    {
        rule["scope"] = json!("*");
    }
}

pub(super) struct AgentManifests<'a> {
    pub record: AgentOwner,
    pub kubeconfig: &'a str,
    pub rules: &'a Value,
    pub image: &'a str,
    pub pull_secrets: &'a [String],
}

impl AgentManifests<'_> {
    /// The objects in the order of their installation, without [`guard_policy`].
    pub(super) fn objects(&self) -> Result<Vec<Value>, serde_json::Error> {
        let namespace = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": HUB_NAMESPACE } });
        let mut role = cluster_role(self.rules);
        role["metadata"]["annotations"] = self.record.annotations();
        let kubeconfig = ByteString(self.kubeconfig.as_bytes().to_vec());
        Ok(vec![
            protect_from_pruning(namespace),
            protect_from_pruning(windlass_api::crd::applied_work()?),
            role,
            json!({ "apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata(true) }),
            role_binding("ClusterRole"),
            json!({ "apiVersion": format!("{RBAC}/v1"), "kind": "Role", "metadata": metadata(true),
                    "rules": namespaced_rules() }),
            role_binding("Role"),
            json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata(true), "type": "Opaque",
                    "data": { KUBECONFIG_KEY: kubeconfig } }),
            self.deployment(),
        ])
    }

    fn deployment(&self) -> Value {
        // A new Pod uses new credentials at once. The kubelet takes a minute or two to update a mounted Secret.
        let mut credentials = Digest::of_bytes(self.kubeconfig.as_bytes()).to_string();
        credentials.truncate(12);
        let mut pod = json!({
            "serviceAccountName": AGENT,
            "automountServiceAccountToken": true,
            // The image has a numeric user. Some platforms reject a Pod that chooses one.
            "securityContext": { "runAsNonRoot": true, "seccompProfile": { "type": "RuntimeDefault" } },
            "containers": [self.container()],
            "volumes": [{ "name": "hub", "secret": { "secretName": AGENT } }],
        });
        if !self.pull_secrets.is_empty() {
            let secrets = self.pull_secrets.iter().map(|name| json!({ "name": name }));
            pod["imagePullSecrets"] = secrets.collect();
        }
        json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata(true),
            "spec": {
                "replicas": 1,
                "revisionHistoryLimit": 2,
                "selector": { "matchLabels": { NAME_LABEL: AGENT } },
                "template": {
                    "metadata": { "labels": { NAME_LABEL: AGENT },
                                  "annotations": { keys::CREDENTIALS: credentials } },
                    "spec": pod,
                },
            },
        })
    }

    fn container(&self) -> Value {
        json!({
            "name": "agent",
            "image": self.image,
            "args": [
                "agent",
                format!("--name={}", self.record.cluster),
                format!("--hub-kubeconfig={MOUNT}/{KUBECONFIG_KEY}"),
                "--metrics-bind-address=0.0.0.0:8080",
                "--log-format=json",
            ],
            "ports": [{ "name": "http", "containerPort": 8080 }],
            "livenessProbe": { "httpGet": { "path": "/healthz", "port": "http" },
                               "initialDelaySeconds": 10, "periodSeconds": 10, "failureThreshold": 6 },
            "readinessProbe": { "httpGet": { "path": "/readyz", "port": "http" }, "periodSeconds": 5 },
            // The allocator takes its first huge pages before the process can turn them off. By default, it also
            // returns free memory only at a later allocation, which an idle agent rarely makes.
            "env": [{ "name": "MIMALLOC_ALLOW_THP", "value": "0" }, { "name": "MIMALLOC_PURGE_DELAY", "value": "0" }],
            "resources": { "requests": { "cpu": "10m", "memory": "32Mi" }, "limits": { "memory": "1Gi" } },
            "securityContext": { "allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true,
                                 "capabilities": { "drop": ["ALL"] } },
            "terminationMessagePolicy": "FallbackToLogsOnError",
            "volumeMounts": [{ "name": "hub", "mountPath": MOUNT, "readOnly": true }],
        })
    }
}

pub(super) fn cluster_role(rules: &Value) -> Value {
    json!({ "apiVersion": format!("{RBAC}/v1"), "kind": "ClusterRole", "metadata": metadata(false), "rules": rules })
}

fn metadata(is_namespaced: bool) -> Value {
    let mut metadata = json!({ "name": AGENT, "labels": { NAME_LABEL: AGENT } });
    if is_namespaced {
        metadata["namespace"] = json!(HUB_NAMESPACE);
    }
    metadata
}

fn role_binding(role: &str) -> Value {
    json!({
        "apiVersion": format!("{RBAC}/v1"), "kind": format!("{role}Binding"), "metadata": metadata(role == "Role"),
        "roleRef": { "apiGroup": RBAC, "kind": role, "name": AGENT },
        "subjects": [{ "kind": "ServiceAccount", "name": AGENT, "namespace": HUB_NAMESPACE }],
    })
}

/// Tells Argo CD, Flux and Helm to keep an object. With the CRD, they would delete all AppliedWorks and all apps.
fn protect_from_pruning(mut object: Value) -> Value {
    let annotations = &mut object["metadata"]["annotations"];
    annotations[ARGO_CD_SYNC_OPTIONS] = json!("Prune=false,Delete=false");
    annotations[FLUX_PRUNE] = json!("disabled");
    annotations["helm.sh/resource-policy"] = json!("keep");
    object
}
