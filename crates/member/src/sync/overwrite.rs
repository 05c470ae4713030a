//! Applies a manifest over the live object, and removes the [`AddedFields`] that conflict with it.
//!
//! Only the cluster knows which fields exclude each other, also in custom resources. So if it rejects an apply, dry
//! runs find a smallest set of additions without which it accepts the manifest. The object is never recreated.

use kube::core::{ApiResource, DynamicObject};
use serde_json::{Value, json};
use windlass_cluster::ApiError;
use windlass_objects::manifest::ManifestId;

use crate::client::applier::{Application, Refusal};
use crate::client::connection::MemberApiConnection;
use crate::client::writer::MemberWriter;
use crate::rules::additions::{AddedFields, ManagedFieldPath};
use crate::rules::marks::{as_json, precondition_op};
use crate::rules::schema::Schema;
use crate::rules::subset::lists_differ;
use crate::sync::item::SyncItem;

/// A live object as the target of dry runs.
#[derive(Clone, Copy)]
pub(crate) struct DryRunTarget<'a> {
    pub writer: &'a MemberWriter,
    pub kind: &'a ApiResource,
    pub id: &'a ManifestId,
    pub live: &'a DynamicObject,
}

/// The removals that make the cluster accept a rejected manifest.
struct RequiredRemovals {
    /// The additions to remove, besides the obsolete ones.
    removed: Vec<ManagedFieldPath>,
    /// The object that results.
    result: DynamicObject,
}

/// Applies an object. Without `force`, nothing of other managers is removed.
pub(crate) async fn overwrite(
    connection: &MemberApiConnection,
    item: &SyncItem<'_>,
    what: &Application<'_>,
) -> Result<DynamicObject, Refusal> {
    let Some(live) = what.live.filter(|_| what.force) else {
        return connection.applier.apply(what).await;
    };
    let additions = |live: &DynamicObject| {
        AddedFields::of(
            item.effective_manifest(),
            what.object,
            live,
            &item.ignored.managers,
        )
    };
    // The cache has no managed fields, which are also the only source of the keys of a custom resource's lists.
    let needs_managers = live.metadata.managed_fields.is_none()
        && (additions(live).exist
            || !Schema::of(what.id).is_builtin() && lists_differ(&what.object.data, &live.data));
    let read = match needs_managers {
        true => Some(read_again(connection, what).await?),
        false => None,
    };
    let live = read.as_ref().unwrap_or(live);
    let rejection = match apply_removing_fields(connection, what, live, &additions(live), &[]).await
    {
        Err(Refusal::Answer(error)) if may_be_field_conflict(&error) => error,
        answer => return answer,
    };
    let live = &read_again(connection, what).await?;
    let (writer, kind, id, found) = (&connection.writer, what.kind, what.id, additions(live));
    let subject = DryRunTarget {
        writer,
        kind,
        id,
        live,
    };
    match subject.find_conflicting_fields(&found).await {
        Ok(Some(RequiredRemovals { removed, .. })) if !removed.is_empty() => {
            // The first attempt has already migrated the field ownership.
            let what = Application {
                migration: None,
                ..*what
            };
            apply_removing_fields(connection, &what, live, &found, &removed).await
        }
        Err(ApiError::Conflict(_)) => Err(Refusal::Raced),
        _ => Err(Refusal::Answer(rejection)),
    }
}

/// The object with its managed fields. For a conditional apply, it must not have changed.
async fn read_again(
    connection: &MemberApiConnection,
    what: &Application<'_>,
) -> Result<DynamicObject, Refusal> {
    let (id, expected) = (what.id, &what.object.metadata.resource_version);
    let live = connection.writer.get_dyn(what.kind, id).await?;
    live.filter(|live| expected.is_none() || live.metadata.resource_version == *expected)
        .ok_or(Refusal::Raced)
}

/// Applies an object, and removes its obsolete additions and `more`.
async fn apply_removing_fields(
    connection: &MemberApiConnection,
    what: &Application<'_>,
    live: &DynamicObject,
    additions: &AddedFields<'_>,
    more: &[ManagedFieldPath],
) -> Result<DynamicObject, Refusal> {
    let mut steps = what
        .migration
        .cloned()
        .unwrap_or_else(|| precondition_patch(live));
    let mut migrated = json!({"metadata": live.metadata});
    json_patch::patch(&mut migrated, &steps).map_err(|_| Refusal::Raced)?;
    let entries = migrated["metadata"]["managedFields"].as_array();
    let entries = entries.map_or(&[][..], Vec::as_slice);
    let Some(entries) =
        additions.managed_fields_after_takeover(entries, more, &what.kind.api_version)
    else {
        return connection.applier.apply(what).await;
    };
    let step = json!({"op": "add", "path": "/metadata/managedFields", "value": entries});
    steps.0.extend(serde_json::from_value(step).ok());
    let what = Application {
        migration: Some(&steps),
        ..*what
    };
    connection.applier.apply(&what).await
}

impl DryRunTarget<'_> {
    /// Finds the additions because of which the cluster rejects a manifest; none if they are not the cause.
    async fn find_conflicting_fields(
        self,
        additions: &AddedFields<'_>,
    ) -> Result<Option<RequiredRemovals>, ApiError> {
        let attempt = |removed| self.dry_run_without_fields(additions, removed);
        // Fields right below `spec` are often immutable, so the first attempt keeps them.
        let all = &additions.removable;
        let deep: Vec<ManagedFieldPath> =
            all.iter().filter(|path| path.len() > 2).cloned().collect();
        let has_more = deep.len() < all.len();
        let mut found = attempt(deep).await?;
        if found.is_none() && has_more {
            found = attempt(all.clone()).await?;
        }
        let Some(mut room) = found else {
            return Ok(None);
        };
        // Keep as many additions as possible. One may depend on another, so repeat until no more can be kept.
        loop {
            let before = room.removed.len();
            let mut groups = vec![room.removed.clone()];
            while let Some(mut group) = groups.pop().filter(|group| !group.is_empty()) {
                let rest = room.removed.iter().filter(|path| !group.contains(path));
                let rest: Vec<ManagedFieldPath> = rest.cloned().collect();
                match attempt(rest).await? {
                    Some(smaller) => room = smaller,
                    None if group.len() > 1 => {
                        groups.extend([group.split_off(group.len() / 2), group]);
                    }
                    None => {}
                }
            }
            if room.removed.len() == before {
                return Ok(Some(room));
            }
        }
    }

    async fn dry_run_without_fields(
        self,
        additions: &AddedFields<'_>,
        removed: Vec<ManagedFieldPath>,
    ) -> Result<Option<RequiredRemovals>, ApiError> {
        match self.dry_run_patch(additions.dry_run_patch(&removed)).await {
            Ok(result) => Ok(Some(RequiredRemovals { removed, result })),
            Err(ApiError::Rejected(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The object as it would be after a patch. Fails with a conflict if it has changed since it was read.
    pub(crate) async fn dry_run_patch(
        self,
        patch: json_patch::Patch,
    ) -> Result<DynamicObject, ApiError> {
        let mut steps = precondition_patch(self.live);
        steps.0.extend(patch.0);
        self.writer
            .check_json_patch_dyn(self.kind, self.id, &steps)
            .await
    }

    /// The object that [`overwrite`] would produce, given the response to a dry run of the plain apply.
    pub(crate) async fn predict_overwrite(
        self,
        additions: &AddedFields<'_>,
        answer: Result<Value, ApiError>,
    ) -> Result<Value, ApiError> {
        match answer {
            Ok(mut result) => {
                additions.remove_obsolete(&mut result);
                Ok(result)
            }
            Err(rejection) if additions.exist && may_be_field_conflict(&rejection) => {
                let room = self.find_conflicting_fields(additions).await?;
                let room =
                    room.filter(|room| !room.removed.is_empty() || !additions.obsolete.is_empty());
                room.map(|room| as_json(&room.result)).ok_or(rejection)
            }
            Err(error) => Err(error),
        }
    }
}

/// Whether fields that exclude each other may have caused an error. A policy that objects to somebody's sidecar is no
/// reason to remove it.
fn may_be_field_conflict(error: &ApiError) -> bool {
    let denials = [" is forbidden: ", " denied the request"];
    matches!(error, ApiError::Rejected(why) if !denials.iter().any(|words| why.contains(words)))
}

/// A patch that changes nothing, and fails if the object has changed.
fn precondition_patch(live: &DynamicObject) -> json_patch::Patch {
    serde_json::from_value(json!([precondition_op(live)])).unwrap_or_default()
}
