//! Adds the overrides that the watches have yet to report. All clusters get a placement's first version at once, so
//! that must have the overrides that were written before the placement.

use std::collections::BTreeSet;

use futures::future::{try_join, try_join_all};
use kube::api::{Api, ApiResource, DynamicObject, ListParams};
use windlass_api::ObjectKey;
use windlass_api::names::is_name;
use windlass_api::overrides::{ClusterResourceOverride, ResourceOverride};
use windlass_cluster::{ApiError, Writer};

use super::Overrides;
use super::cached::CachedOverrideKind;
use crate::caches::metadata::{apis_for_namespaces, is_version_cached, list_all};

impl Overrides {
    /// Catches up with the cluster-scoped overrides, and with those in some namespaces.
    pub(crate) async fn catch_up(
        &self,
        hub: &Writer,
        mut namespaces: BTreeSet<&str>,
    ) -> Result<(), ApiError> {
        // An envelope can have any text there, which must not become a part of a URL.
        namespaces.retain(|it| is_name(it));
        let kind = ApiResource::erase::<ClusterResourceOverride>(&());
        let list = Api::all_with(hub.client().clone(), &kind);
        let of_cluster = self.catch_up_kind::<ClusterResourceOverride>(hub, list);
        let kind = ApiResource::erase::<ResourceOverride>(&());
        let lists = apis_for_namespaces(hub.client(), &kind, &namespaces).into_iter();
        let of_namespaces = lists.map(|it| self.catch_up_kind::<ResourceOverride>(hub, it));
        try_join(of_cluster, try_join_all(of_namespaces)).await?;
        Ok(())
    }

    async fn catch_up_kind<K: CachedOverrideKind>(
        &self,
        hub: &Writer,
        list: Api<DynamicObject>,
    ) -> Result<(), ApiError> {
        let (cache, _) = K::caches(self);
        for listed in list_all(&list, ListParams::default()).await? {
            let (key, namespace) = (ObjectKey::of(&listed), listed.metadata.namespace.as_deref());
            if !cache.is_unreadable(&key)
                && !is_version_cached(cache, &listed)
                && let Some(live) = hub.get::<K>(namespace, &key.name).await?
            {
                cache.observe(live);
            }
        }
        Ok(())
    }
}
