//! The objects that belong to an app, and that its placement doesn't place.
//!
//! | object | belongs to the app if |
//! |---|---|
//! | a ClusterRoleBinding on the hub, or a RoleBinding in `kube-system` | it names ServiceAccounts of a namespace from which one is selected |
//! | a ClusterRole | such a binding, or a placed one, refers to it; but not Kubernetes' own |
//! | a CRD on the hub | a ServiceAccount is selected, and one of these roles may change objects of its kind, or its group has the name of that account's namespace |
//!
//! The hub records them with each version. Each cluster then reports those that it lacks.

use std::collections::BTreeSet;
use std::sync::Arc;

use kube_core::ResourceExt;
use serde_json::{Value, json};
use windlass_api::registry::{condition_types, keys};
use windlass_api::scoped::{Binding, Snapshot, SnapshotMeta};
use windlass_api::{labels, text};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::pods::items;
use windlass_objects::{ObjectId, manifests_or_self};
use windlass_status::conditions::find;

const RBAC: &str = "rbac.authorization.k8s.io";
/// Each of them costs a request per cluster.
const MOST: usize = 30;
/// How many objects or clusters a message names.
const NAMED: usize = 5;

/// What the selected objects say about their app.
pub struct SelectedApp<'a> {
    objects: Vec<&'a Value>,
    /// The namespaces of the ServiceAccounts outside of envelopes. An app in envelopes has no other objects on the hub.
    namespaces: BTreeSet<&'a str>,
}

impl<'a> SelectedApp<'a> {
    #[must_use]
    pub fn of(selected: &'a [Arc<Manifest>]) -> Self {
        let ids = selected.iter().map(|it| &it.id);
        let accounts = ids.filter(|it| it.group.is_empty() && it.kind == "ServiceAccount");
        Self {
            objects: selected
                .iter()
                .flat_map(|it| manifests_or_self(&it.object))
                .collect(),
            namespaces: accounts.filter_map(|it| it.namespace.as_deref()).collect(),
        }
    }

    /// Whether objects on the hub can belong to the app.
    #[must_use]
    pub fn has_service_accounts(&self) -> bool {
        !self.namespaces.is_empty()
    }

    /// Whether a binding names accounts of the app.
    #[must_use]
    pub fn is_subject_of_role_binding(&self, binding: &Value) -> bool {
        items(&binding["subjects"]).any(|it| {
            let namespace = match it["kind"].as_str() {
                Some("ServiceAccount") => it["namespace"].as_str(),
                _ => it["name"]
                    .as_str()
                    .and_then(|it| it.strip_prefix("system:serviceaccounts:")),
            };
            namespace.is_some_and(|it| self.namespaces.contains(it))
        })
    }

    /// The related objects. `on_hub` has the app's bindings and their ClusterRoles, and `crds` the names of
    /// the hub's CRDs.
    #[must_use]
    pub fn related_objects(&self, on_hub: &[Value], crds: &[String]) -> Vec<ManifestId> {
        let rbac = self.objects.iter().copied().chain(on_hub);
        let rbac = Vec::from_iter(rbac.filter(|it| ObjectId::of(it).group == RBAC));
        let bindings = on_hub
            .iter()
            .map(ObjectId::of)
            .filter(|it| it.kind.ends_with("Binding"));
        let roles = rbac.iter().filter_map(|it| cluster_role_of(it));
        let crds = crds
            .iter()
            .filter(|it| self.has_service_accounts() && self.owns_crd(it, &rbac));
        let named = |group: &str, kind: &str, name: &str| ManifestId {
            group: group.to_owned(),
            version: "v1".to_owned(),
            kind: kind.to_owned(),
            namespace: None,
            name: name.to_owned(),
        };
        let mut all = BTreeSet::from_iter(bindings.map(|it| ManifestId {
            namespace: it.namespace.map(str::to_owned),
            ..named(RBAC, it.kind, it.name)
        }));
        all.extend(roles.map(|it| named(RBAC, "ClusterRole", it)));
        all.extend(crds.map(|it| named("apiextensions.k8s.io", "CustomResourceDefinition", it)));
        for id in self.objects.iter().map(|it| ObjectId::of(it)) {
            let namespace = id.namespace.map(str::to_owned);
            all.remove(&ManifestId {
                namespace,
                ..named(id.group, id.kind, id.name)
            });
        }
        // An app has few bindings, and may have very many CRDs.
        all.into_iter().rev().take(MOST).rev().collect()
    }

    fn owns_crd(&self, crd: &str, rbac: &[&Value]) -> bool {
        let (plural, group) = crd.split_once('.').unwrap_or_default();
        if group.ends_with("windlass.dev") || group.ends_with("kubernetes-fleet.io") {
            return false;
        }
        let words = group.rsplit_once('.').unwrap_or_default().0.split('.');
        let is_namesake = |word: &str| {
            let mut namespaces = self.namespaces.iter();
            namespaces.any(|it| it.strip_suffix("-system").unwrap_or(it) == word)
        };
        let status = format!("{plural}/status");
        let controls = |rule: &Value| {
            items(&rule["apiGroups"]).any(|it| it == group)
                && items(&rule["resources"]).any(|it| *it == status || it == plural || it == "*")
                && items(&rule["verbs"]).any(|it| it == "update" || it == "patch" || it == "*")
        };
        words.into_iter().any(is_namesake)
            || rbac.iter().any(|it| items(&it["rules"]).any(controls))
    }
}

/// The ClusterRole that a binding refers to, unless every cluster has it.
#[must_use]
pub fn cluster_role_of(binding: &Value) -> Option<&str> {
    let role = &binding["roleRef"];
    let name = role["name"]
        .as_str()
        .filter(|_| role["kind"] == "ClusterRole")?;
    let is_built_in =
        name.starts_with("system:") || ["cluster-admin", "admin", "edit", "view"].contains(&name);
    (!is_built_in && !name.is_empty() && name.len() <= 253).then_some(name)
}

/// Records the related objects on the master among new snapshots.
pub fn record_related_objects(parts: &mut [Snapshot], related: &[ManifestId]) {
    let master = parts
        .iter_mut()
        .find(|it| it.annotations().contains_key(labels::RESOURCE_HASH));
    if let Some(master) = master.filter(|_| !related.is_empty()) {
        master
            .annotations_mut()
            .insert(keys::RELATED.to_owned(), json!(related).to_string());
    }
}

#[must_use]
pub fn recorded_related_objects(master: &SnapshotMeta) -> Vec<ManifestId> {
    let text = crate::snapshots::annotation(master, keys::RELATED);
    text.and_then(|it| serde_json::from_str(it).ok())
        .unwrap_or_default()
}

/// The message of a binding's condition.
pub(crate) fn missing_objects_message(missing: &[ManifestId]) -> String {
    text::some_of(missing, NAMED)
}

/// The message of a placement's condition, from those of its bindings.
pub(crate) fn placement_message(bindings: &[&Arc<Binding>]) -> Option<String> {
    let mut lacking = Vec::from_iter(bindings.iter().filter_map(|binding| {
        let found = find(binding.conditions(), condition_types::RESOURCES_MISSING)?;
        Some((&binding.spec.target_cluster, &found.message))
    }));
    lacking.sort_unstable();
    let (first, objects) = lacking.first()?;
    let others = match lacking.len() - 1 {
        0 => String::new(),
        more => format!(
            ", and {} such objects, too",
            text::agree(
                more,
                "1 more cluster lacks",
                &format!("{more} more clusters lack")
            )
        ),
    };
    Some(format!(
        "the app needs objects that the placement does not select: cluster {first} lacks {objects}{others}. Add \
         resource selectors for them, or place all files of the app with: windlass place NAME -f FILES"
    ))
}
