//! Objects in the selected namespaces whose kinds are not placed. The hub doesn't watch these kinds, so only commands
//! list them.

use kube::api::ListParams;
use kube::core::{DynamicObject, GroupVersionKind};
use kube::{Api, ResourceExt};
use windlass_api::{CLUSTER_GROUP, ObjectKey, PLACEMENT_GROUP};
use windlass_cluster::ApiError;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_plan::selection::left_out::{LeftOut, Reason};
use windlass_plan::selection::written::is_created_for;

use super::reconcile::kind_of;
use super::{Resources, id_of};

impl Resources {
    /// Lists the objects of excluded kinds in the namespaces that the last selection found. It omits objects that
    /// controllers own, and kinds that the user may not list.
    pub async fn list_excluded_objects(
        &self,
        placement: &ObjectKey,
    ) -> Result<Vec<LeftOut>, ApiError> {
        let inner = &*self.inner;
        let interest = inner.interests.lock().get(placement).cloned();
        let namespaces = interest.unwrap_or_default().whole;
        let mut left_out = Vec::new();
        if namespaces.is_empty() {
            return Ok(left_out);
        }
        for known in inner.discovery.preferred().await? {
            let kind = kind_of(&known);
            let is_listed = known.namespaced && known.watchable && is_app_kind(&kind);
            if !is_listed || inner.filter.allows(&kind) {
                continue;
            }
            for namespace in &namespaces {
                let client = inner.watches.client().clone();
                let api: Api<DynamicObject> =
                    Api::namespaced_with(client, namespace, &known.resource);
                let listed = api.list_metadata(&ListParams::default()).await;
                let Some(metas) = none_if_refused_or_missing(listed.map_err(ApiError::from_kube))?
                else {
                    continue;
                };
                let own = metas
                    .iter()
                    .filter(|meta| !is_created_for(meta.owner_references(), |_| true));
                left_out.extend(own.map(|meta| LeftOut::object(id_of(&kind, meta), Reason::Kind)));
            }
        }
        Ok(left_out)
    }
}

/// Whether users may expect a kind on a cluster. They don't expect events, or the objects that control the hub.
fn is_app_kind(kind: &GroupVersionKind) -> bool {
    !matches!(
        (kind.group.as_str(), kind.kind.as_str()),
        ("" | "events.k8s.io", "Event") | (CLUSTER_GROUP | PLACEMENT_GROUP, _)
    )
}
