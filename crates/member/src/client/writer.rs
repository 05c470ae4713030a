//! The engine's writer. Unlike [`Writer`], it deletes a placed object only with a [`Permit`].

use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::rbac::v1::ClusterRole;
use kube::core::{ApiResource, DynamicObject};
use kube::{Client, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use windlass_api::names::SERVICE_ACCOUNT;
use windlass_api::work::AppliedWork;
use windlass_cluster::{ApiError, Propagation, Writer};
use windlass_objects::cause::stuck::StuckPod;
use windlass_objects::deletion::Permit;
use windlass_objects::manifest::ManifestId;

use crate::rules::inventory::Inventory;

type ApiResult<T> = Result<T, ApiError>;

#[derive(Clone)]
pub(crate) struct MemberWriter(Writer);

impl MemberWriter {
    pub(crate) const fn new(writer: Writer) -> Self {
        Self(writer)
    }

    /// Deletes a placed object, and logs why.
    pub(crate) async fn delete(
        &self,
        kind: &ApiResource,
        permit: &Permit,
        propagation: Propagation,
    ) -> ApiResult<()> {
        let id = permit.id();
        self.0
            .delete_dyn(
                kind,
                id.namespace.as_deref(),
                &id.name,
                permit.uid(),
                propagation,
            )
            .await?;
        tracing::info!(object = %id, cause = ?permit.cause(), "deleted {id}: {}", permit.cause());
        Ok(())
    }

    /// Deletes a Pod unless it has changed, because it may be ready by now.
    pub(crate) async fn delete_stuck_pod(&self, pod: &StuckPod) -> ApiResult<()> {
        let (kind, namespace, name) = (ApiResource::erase::<Pod>(&()), &pod.namespace, &pod.name);
        let mut seen = DynamicObject::new(name, &kind).within(namespace);
        seen.metadata.uid = Some(pod.uid.clone());
        seen.metadata.resource_version = Some(pod.resource_version.clone());
        self.0
            .delete_unchanged_dyn(&kind, &seen, Propagation::Background)
            .await?;
        tracing::info!(
            "deleted Pod {namespace}/{name}: it is broken, and its StatefulSet has another template"
        );
        Ok(())
    }

    /// Deletes an AppliedWork. The cluster deletes the objects that refer to it only if the inventory is empty: such
    /// an object was created by a late request, after its removal.
    pub(crate) async fn delete_work(&self, work: &AppliedWork, left: &Inventory) -> ApiResult<()> {
        match left.entries().is_empty() {
            true => {
                self.delete_work_with_propagation(work, Propagation::Background)
                    .await
            }
            false => self.orphan_work(work).await,
        }
    }

    /// Deletes an AppliedWork, and none of its objects.
    pub(crate) async fn orphan_work(&self, work: &AppliedWork) -> ApiResult<()> {
        self.delete_work_with_propagation(work, Propagation::Orphan)
            .await
    }

    async fn delete_work_with_propagation(
        &self,
        work: &AppliedWork,
        propagation: Propagation,
    ) -> ApiResult<()> {
        let kind = ApiResource::erase::<AppliedWork>(&());
        let (name, uid) = (work.name_any(), work.uid());
        self.0
            .delete_dyn(&kind, None, &name, uid.as_deref(), propagation)
            .await
    }

    /// Deletes the hub's claim of the cluster, which owns nothing.
    pub(crate) async fn delete_ownership_lock(&self, claim: &AppliedWork) -> ApiResult<()> {
        self.0.delete_unchanged(claim).await.map(drop)
    }

    /// Deletes the hub's ClusterRole, after the account that it owns.
    pub(crate) async fn delete_hub_cluster_role(&self) -> ApiResult<()> {
        let role = ApiResource::erase::<ClusterRole>(&());
        self.0
            .delete_dyn(&role, None, SERVICE_ACCOUNT, None, Propagation::Foreground)
            .await
    }

    pub(crate) fn client(&self) -> &Client {
        self.0.client()
    }

    pub(crate) async fn get<K>(&self, namespace: Option<&str>, name: &str) -> ApiResult<Option<K>>
    where
        K: Resource<DynamicType = ()> + DeserializeOwned + 'static,
    {
        self.0.get(namespace, name).await
    }

    pub(crate) async fn create(&self, work: &AppliedWork) -> ApiResult<AppliedWork> {
        self.0.create(work).await
    }

    pub(crate) async fn replace(&self, work: &AppliedWork) -> ApiResult<AppliedWork> {
        self.0.replace(work).await
    }

    pub(crate) async fn replace_status(&self, work: &AppliedWork) -> ApiResult<AppliedWork> {
        self.0.replace_status(work).await
    }

    pub(crate) async fn add_finalizer(
        &self,
        work: &AppliedWork,
        name: &str,
    ) -> ApiResult<Option<AppliedWork>> {
        self.0.add_finalizer(work, name).await
    }

    pub(crate) async fn remove_finalizers(
        &self,
        work: &AppliedWork,
        names: &[&str],
    ) -> ApiResult<Option<AppliedWork>> {
        self.0.remove_finalizers(work, names).await
    }

    pub(crate) async fn get_dyn(
        &self,
        kind: &ApiResource,
        id: &ManifestId,
    ) -> ApiResult<Option<DynamicObject>> {
        self.0
            .get_dyn(kind, id.namespace.as_deref(), &id.name)
            .await
    }

    pub(crate) async fn get_served_dyn(
        &self,
        kind: &ApiResource,
        id: &ManifestId,
    ) -> ApiResult<Option<DynamicObject>> {
        self.0
            .get_served_dyn(kind, id.namespace.as_deref(), &id.name)
            .await
    }

    pub(crate) async fn replace_dyn(
        &self,
        kind: &ApiResource,
        object: &DynamicObject,
    ) -> ApiResult<DynamicObject> {
        self.0.replace_dyn(kind, object).await
    }

    pub(crate) async fn json_patch_dyn(
        &self,
        kind: &ApiResource,
        id: &ManifestId,
        patch: &json_patch::Patch,
    ) -> ApiResult<DynamicObject> {
        self.0
            .json_patch_dyn(kind, id.namespace.as_deref(), &id.name, patch)
            .await
    }

    pub(crate) async fn check_json_patch_dyn(
        &self,
        kind: &ApiResource,
        id: &ManifestId,
        patch: &json_patch::Patch,
    ) -> ApiResult<DynamicObject> {
        self.0
            .check_json_patch_dyn(kind, id.namespace.as_deref(), &id.name, patch)
            .await
    }

    pub(crate) async fn check_create_dyn(
        &self,
        kind: &ApiResource,
        object: &DynamicObject,
    ) -> ApiResult<()> {
        self.0.check_create_dyn(kind, object).await
    }

    pub(crate) async fn check_apply_dyn(
        &self,
        kind: &ApiResource,
        object: &DynamicObject,
        force: bool,
    ) -> ApiResult<DynamicObject> {
        self.0.check_apply_dyn(kind, object, force).await
    }
}
