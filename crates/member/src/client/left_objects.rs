//! The lists of objects that placements have left, because they hold data or are needed by it.
//!
//! Each list is an AppliedWork that names its objects by UID, and owns none of them. It belongs to no placement, so
//! `windlass orphans` finds it, and a successor of the same name is like any other.

use kube::ResourceExt;
use kube::core::DynamicObject;
use windlass_api::ObjectKey;
use windlass_api::registry::keys;
use windlass_api::work::{AppliedResourceMeta, AppliedWork, AppliedWorkSpec, Origin};
use windlass_cluster::ApiError;
use windlass_objects::manifest::ManifestId;
use windlass_objects::revision::version_of;

use crate::client::works::{AppliedWorkStore, LEFT_SUFFIX};
use crate::client::writer::MemberWriter;
use crate::rules::inventory::{id_of, inventory_of};

/// How the placement that has left an object had got it; none if no placement has left it.
pub(crate) fn origin_if_left(works: &AppliedWorkStore, live: &DynamicObject) -> Option<Origin> {
    let lists = works.lists_of_left_objects();
    let statuses = lists.iter().filter_map(|it| it.status.as_ref());
    let mut entries = statuses.flat_map(|it| it.applied_resources.iter().flatten());
    let entry = entries.find(|it| it.uid == live.metadata.uid)?;
    Some(entry.origin.unwrap_or(Origin::Created))
}

/// Changes the lists.
pub(crate) struct LeftObjects<'a> {
    pub writer: &'a MemberWriter,
    pub works: &'a AppliedWorkStore,
}

impl LeftObjects<'_> {
    /// Lists objects of a placement's AppliedWork, beside those that earlier placements of its name have left.
    pub(crate) async fn add(
        &self,
        from: &AppliedWork,
        placement: &ObjectKey,
        entries: Vec<AppliedResourceMeta>,
    ) -> Result<(), ApiError> {
        let name = format!("{}{LEFT_SUFFIX}", from.name_any());
        let lock = self.works.lock(&name);
        let _held = lock.lock().await;
        let list = if let Some(list) = self.works.read(&name).await? {
            list
        } else {
            let spec = AppliedWorkSpec {
                work_name: name.clone(),
                work_namespace: from.spec.work_namespace.clone(),
            };
            let mut list = AppliedWork::new(&name, spec);
            list.annotations_mut()
                .insert(keys::LEFT_BY.to_owned(), placement.to_string());
            self.writer.create(&list).await?
        };
        let ids = Vec::from_iter(entries.iter().map(id_of));
        let mut all = inventory_of(&list)
            .without(&ids)
            .into_status()
            .unwrap_or_default();
        all.extend(entries);
        self.works
            .put_status(&list, Some(all), None)
            .await
            .map(drop)
    }

    /// Moves what a placement has left earlier to its AppliedWork, so that its removal deletes that, too.
    pub(crate) async fn move_to_inventory(
        &self,
        work: AppliedWork,
    ) -> Result<AppliedWork, ApiError> {
        let name = format!("{}{LEFT_SUFFIX}", work.name_any());
        let Some(list) = self.works.read(&name).await? else {
            return Ok(work);
        };
        let (own, listed) = (inventory_of(&work), inventory_of(&list));
        let earlier = listed
            .entries()
            .iter()
            .filter(|it| own.get(&id_of(it)).is_none());
        let all = own.entries().iter().chain(earlier).cloned().collect();
        let work = self
            .works
            .put_status(&work, Some(all), version_of(&work))
            .await?;
        let moved = Vec::from_iter(listed.entries().iter().map(id_of));
        self.forget(&name, &moved).await.map(|()| work)
    }

    /// Takes the objects off the lists that a placement has taken back, and deletes the empty lists.
    pub(crate) async fn forget_taken(
        &self,
        is_taken: impl Fn(&ManifestId) -> bool,
    ) -> Result<(), ApiError> {
        for list in self.works.lists_of_left_objects() {
            let listed = inventory_of(&list);
            let mut taken = Vec::from_iter(listed.entries().iter().map(id_of));
            taken.retain(&is_taken);
            if !taken.is_empty() || listed.entries().is_empty() {
                self.forget(&list.name_any(), &taken).await?;
            }
        }
        Ok(())
    }

    async fn forget(&self, name: &str, taken: &[ManifestId]) -> Result<(), ApiError> {
        let lock = self.works.lock(name);
        let _held = lock.lock().await;
        let Some(list) = self.works.read(name).await? else {
            return Ok(());
        };
        let rest = inventory_of(&list).without(taken);
        let list = self
            .works
            .put_status(&list, rest.clone().into_status(), None)
            .await?;
        if rest.entries().is_empty() {
            self.writer.delete_work(&list, &rest).await?;
        }
        Ok(())
    }
}
