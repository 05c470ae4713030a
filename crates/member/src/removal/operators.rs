//! Finds the operator of a custom resource that is left, because it holds data. The app's other workloads must still
//! go, so only one counts that has the right to change resources of that API group.

use std::collections::{BTreeSet, HashSet};

use serde_json::Value;
use windlass_objects::deletion::{is_crd, is_pod_dependency};
use windlass_objects::manifest::ManifestId;
use windlass_objects::pods::{items, pod_depends_on};
use windlass_status::health::is_custom;

const RBAC: &str = "rbac.authorization.k8s.io";

/// A dropped object, as it is on the cluster.
pub(super) struct OperatorCandidate {
    pub id: ManifestId,
    pub object: Value,
}

impl OperatorCandidate {
    /// Whether [`operator_objects`] needs the content of an object.
    pub(crate) fn is_relevant(id: &ManifestId) -> bool {
        id.group == "apps" || id.group == RBAC || id.kind == "Service"
    }

    fn pod(&self) -> &Value {
        &self.object["spec"]["template"]
    }

    fn account(&self) -> &str {
        let name = self.pod()["spec"]["serviceAccountName"].as_str();
        name.unwrap_or("default")
    }

    fn has_subject(&self, workload: &Self) -> bool {
        items(&self.object["subjects"]).any(|it| {
            let namespace = it["namespace"].as_str().or(self.id.namespace.as_deref());
            it["kind"] == "ServiceAccount"
                && it["name"] == workload.account()
                && namespace == workload.id.namespace.as_deref()
        })
    }

    fn grants(&self, role: &ManifestId) -> bool {
        let granted = &self.object["roleRef"];
        granted["kind"] == role.kind
            && granted["name"] == role.name
            && (role.namespace.is_none() || role.namespace == self.id.namespace)
    }

    fn selects(&self, workload: &Self) -> bool {
        let labels = &workload.pod()["metadata"]["labels"];
        let selector = self.object["spec"]["selector"].as_object();
        self.id.kind == "Service"
            && self.id.namespace == workload.id.namespace
            && selector.is_some_and(|it| it.iter().all(|(key, value)| labels[key] == *value))
    }
}

fn defined_group(id: &ManifestId) -> Option<&str> {
    let (_, group) = id.name.split_once('.')?;
    is_crd(id).then_some(group)
}

/// The API group of a custom resource, or the one that a CRD defines.
pub(super) fn custom_group(id: &ManifestId) -> Option<&str> {
    defined_group(id).or_else(|| is_custom(&id.group).then_some(&id.group))
}

/// The operators of these API groups, with their rights, configuration, Services and CRDs.
pub(super) fn operator_objects(
    groups: &BTreeSet<String>,
    candidates: &[OperatorCandidate],
    dropped: &[ManifestId],
) -> HashSet<ManifestId> {
    let covers =
        |rule: &Value, group: &str| items(&rule["apiGroups"]).any(|it| it == group || it == "*");
    let operates = |rule: &Value| {
        groups.iter().any(|group| covers(rule, group))
            && items(&rule["verbs"]).any(|it| it == "update" || it == "patch" || it == "*")
    };
    let mut needed = HashSet::new();
    for workload in candidates.iter().filter(|it| it.id.group == "apps") {
        let bindings: Vec<_> = candidates
            .iter()
            .filter(|it| it.has_subject(workload))
            .collect();
        let is_granted = |role: &&OperatorCandidate| bindings.iter().any(|it| it.grants(&role.id));
        let roles: Vec<_> = candidates.iter().filter(is_granted).collect();
        let rules = || roles.iter().flat_map(|it| items(&it.object["rules"]));
        let is_admin = bindings
            .iter()
            .any(|it| it.object["roleRef"]["name"] == "cluster-admin");
        if !is_admin && !rules().any(operates) {
            continue;
        }
        let is_used = |id: &&ManifestId| match defined_group(id) {
            // An operator may not start without all kinds that it watches.
            Some(group) => is_admin || rules().any(|rule| covers(rule, group)),
            None => {
                is_pod_dependency(id)
                    && id.namespace == workload.id.namespace
                    && pod_depends_on(workload.pod(), id)
            }
        };
        needed.extend(dropped.iter().filter(is_used).cloned());
        let services = candidates.iter().filter(|it| it.selects(workload));
        let parts = services.chain(bindings).chain(roles).chain([workload]);
        needed.extend(parts.map(|it| it.id.clone()));
    }
    needed
}
