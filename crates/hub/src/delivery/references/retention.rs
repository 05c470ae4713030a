//! Collects the facts that decide how long an object with data stays ([`windlass_plan::removal::data_retention`]).

use kube::ResourceExt;
use kube::api::ListParams;
use windlass_cluster::ApiError;
use windlass_cluster::client::dynamic_api;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_plan::removal::{self, causes, tools};
use windlass_render::data::DataRetention;
use windlass_render::deletion::Cause;
use windlass_render::deletion::facts::HubFacts;
use windlass_render::manifest::ManifestId;

use super::HubWants;
use crate::history::ObjectNames;
use crate::tool_deletions::is_namespace_pruned;

impl HubWants {
    pub(super) fn retention(&self, cause: Cause) -> DataRetention {
        let cluster = self.delivery.world.cluster(self.cluster());
        let length = removal::retention_on(cluster.as_deref(), self.delivery.retention);
        removal::data_retention(
            cause,
            self.own_placement().as_deref(),
            &self.binding,
            length,
        )
    }

    /// Records whether a person has deleted the very object that a version drops, or its Namespace.
    pub(super) async fn add_deletions_on_hub(
        &self,
        ids: &[ManifestId],
        all: &mut [HubFacts],
    ) -> Result<(), ApiError> {
        let mut deleted = Vec::new();
        for (id, assessment) in ids.iter().zip(all) {
            let sources = causes::hub_source_objects(id, assessment.cause, assessment.retention);
            if self.is_deleted_by_person(&sources).await? {
                deleted.push(assessment);
            }
        }
        // A ResourcePlacement's Namespace is in none of its snapshots, and may take the objects before the placement.
        let client = self.delivery.writer.client();
        if !deleted.is_empty() && !is_namespace_pruned(client, &self.placement.namespace).await? {
            for assessment in deleted {
                assessment.is_deleted_on_hub = true;
            }
        }
        Ok(())
    }

    /// Whether some of these objects are deleted on the hub, and Argo CD or Flux has managed none of those.
    async fn is_deleted_by_person(&self, sources: &[ManifestId]) -> Result<bool, ApiError> {
        let mut is_deleted = false;
        for id in sources {
            // The second question can cost a request.
            let is_managed = self.was_managed_by_tool(id).await?;
            if (is_managed || !is_deleted) && self.is_deleted_on_hub(id).await? {
                if is_managed {
                    return Ok(false);
                }
                is_deleted = true;
            }
        }
        Ok(is_deleted)
    }

    async fn was_managed_by_tool(&self, id: &ManifestId) -> Result<bool, ApiError> {
        let groups = self.delivery.world.groups_of(&self.placement);
        if tools::was_managed_by_tool(id, groups.objects().map(|it| &**it)) {
            return Ok(true);
        }
        // The snapshots of KubeFleet's hub have no such record.
        let contents = &self.delivery.contents;
        let last = contents.last_version(&self.placement, id, |_, _| true);
        Ok(last.await?.is_some_and(|it| it.listed.is_tracked))
    }

    /// Whether the placement has selected an object itself, not in an envelope, and that no longer exists on the hub.
    async fn is_deleted_on_hub(&self, id: &ManifestId) -> Result<bool, ApiError> {
        let (contents, world) = (&self.delivery.contents, &self.delivery.world);
        let newest = world
            .groups_of(&self.placement)
            .newest()
            .unwrap_or_default();
        let last = contents
            .last_version(&self.placement, id, |_, _| true)
            .await?;
        // The newest snapshot proves nothing: the hub may see the deletion of an envelope before that of its Namespace.
        if !last.as_ref().is_some_and(|it| it.listed.was_on_hub()) {
            return Ok(false);
        }
        let mut remembered = world.history.lock(&self.placement).await;
        // All clusters share one list, until the next version makes it outdated.
        if remembered.existing.0 != newest.name {
            remembered.existing = (newest.name, Default::default());
        }
        let mut collection = id.any_version();
        // A hub has a Namespace for each agent, so they are read one by one.
        if id.kind != "Namespace" {
            collection.name.clear();
        }
        let lists = &mut remembered.existing.1;
        if !lists.contains_key(&collection) {
            let names = self.names_on_hub(id, &collection.name).await?;
            lists.insert(collection.clone(), names);
        }
        let names = lists.get(&collection).and_then(Option::as_ref);
        Ok(names.is_some_and(|names| !names.contains(&id.name)))
    }

    /// The names of the hub's objects of the same kind and namespace, with this name unless it is empty; none if they
    /// can't be listed.
    async fn names_on_hub(
        &self,
        id: &ManifestId,
        name: &str,
    ) -> Result<Option<ObjectNames>, ApiError> {
        let Some(known) = self.delivery.discovery.kind(&id.gvk()).await? else {
            return Ok(None);
        };
        let client = self.delivery.writer.client();
        let api = dynamic_api(
            client,
            &known.resource,
            id.namespace.as_deref().unwrap_or_default(),
        );
        let params = ListParams {
            field_selector: (!name.is_empty()).then(|| format!("metadata.name={name}")),
            ..ListParams::default()
        };
        let listed = api.list_metadata(&params).await;
        let listed = none_if_refused_or_missing(listed.map_err(ApiError::from_kube))?;
        Ok(listed.map(|list| {
            let alive = list
                .iter()
                .filter(|it| it.metadata.deletion_timestamp.is_none());
            alive.map(ResourceExt::name_any).collect()
        }))
    }
}
