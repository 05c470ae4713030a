//! Finds the objects that belong to a placement's app although it doesn't select them ([`windlass_plan::related`]).

use std::collections::BTreeSet;

use kube::api::ListParams;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::{Api, ResourceExt};
use serde_json::{Value, json};
use windlass_api::ObjectKey;
use windlass_cluster::ApiError;
use windlass_cluster::client::dynamic_api;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_cluster::writer::escape_name;
use windlass_objects::manifest::ManifestId;
use windlass_plan::related::{SelectedApp, cluster_role_of};
use windlass_plan::selection::outcome::Selection;

use super::{Resources, crd_kind};

const RBAC: &str = "rbac.authorization.k8s.io";
/// How many ClusterRoles are read for one app.
const MOST_ROLES: usize = 10;

impl Resources {
    /// Reads the hub only for a ClusterResourcePlacement with ServiceAccounts: a tenant must not learn of its objects.
    ///
    /// # Errors
    /// The hub's API server did not answer. What the hub may not read is left out.
    pub async fn find_related_objects(
        &self,
        placement: &ObjectKey,
        selection: &Selection,
    ) -> Result<Vec<ManifestId>, ApiError> {
        let app = SelectedApp::of(&selection.manifests);
        if !app.has_service_accounts() || !placement.namespace.is_empty() {
            return Ok(app.related_objects(&[], &[]));
        }
        let proposed = |kind| {
            self.inner
                .filter
                .proposed()
                .objects_of_kind(RBAC, kind)
                .cloned()
        };
        let mut on_hub = Vec::new();
        // Apps that extend the API read its configuration in kube-system.
        for (kind, namespace) in [
            ("ClusterRoleBinding", None),
            ("RoleBinding", Some("kube-system")),
        ] {
            let listed = self
                .rbac_api(kind, namespace)
                .list(&ListParams::default())
                .await;
            let listed = none_if_refused_or_missing(listed.map_err(ApiError::from_kube))?;
            let proposed =
                proposed(kind).filter(|it| it.metadata.namespace.as_deref() == namespace);
            let bindings = listed.into_iter().flatten().chain(proposed);
            on_hub.extend(
                bindings
                    .filter(|it| app.is_subject_of_role_binding(&it.data))
                    .map(|it| json_with_kind(it, kind)),
            );
        }
        let roles =
            BTreeSet::from_iter(on_hub.iter().filter_map(cluster_role_of).map(str::to_owned));
        for name in roles.iter().take(MOST_ROLES) {
            let role = match proposed("ClusterRole").find(|it| it.name_any() == *name) {
                None => {
                    let role = self
                        .rbac_api("ClusterRole", None)
                        .get(&escape_name(name))
                        .await;
                    none_if_refused_or_missing(role.map_err(ApiError::from_kube))?
                }
                role => role,
            };
            on_hub.extend(role.map(|it| json_with_kind(it, "ClusterRole")));
        }
        let watches = self.inner.watches.used_by(placement).into_iter();
        let crds = watches
            .filter(|(kind, ..)| *kind == crd_kind())
            .flat_map(|(.., cache)| cache.list());
        Ok(app.related_objects(&on_hub, &Vec::from_iter(crds.map(|it| it.name_any()))))
    }

    fn rbac_api(&self, kind: &str, namespace: Option<&str>) -> Api<DynamicObject> {
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(RBAC, "v1", kind));
        dynamic_api(
            self.inner.watches.client(),
            &resource,
            namespace.unwrap_or_default(),
        )
    }
}

/// Objects in lists lack their kind.
fn json_with_kind(object: DynamicObject, kind: &str) -> Value {
    let metadata = json!({"name": object.name_any(), "namespace": object.namespace()});
    let mut value = object.data;
    (value["apiVersion"], value["kind"]) = (json!(format!("{RBAC}/v1")), json!(kind));
    value["metadata"] = metadata;
    value
}
