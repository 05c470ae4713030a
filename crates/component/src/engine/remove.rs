//! Removes obsolete objects, and the objects of a deleted component.

use std::collections::BTreeSet;

use json_patch::jsonptr::PointerBuf;
use kube::core::{ApiResource, DynamicObject, GroupVersion};
use kube::{Api, ResourceExt};
use serde_json::json;
use windlass_api::ObjectKey;
use windlass_cluster::ApiError;
use windlass_cluster::discovery::KnownKind;
use windlass_member::contents::{
    Metadata, all_kinds, first_in_namespace, first_where, is_somebodys_own,
};
use windlass_member::decision::{Action, Content, DesiredState, Found, Inside, Removal, decide};
use windlass_member::manifest::ManifestId;
use windlass_member::object::{finalizers, is_going};

use crate::decision::ownership;
use crate::dependent::{ProvidedType, id_of, is_namespace};
use crate::digest;
use crate::engine::apply::summarize_waits;
use crate::engine::{Engine, EngineContext};
use crate::error::Error;
use crate::inventory::next_to_go;
use crate::owner::{OwnedBy, Owner};
use crate::policy::DeletePolicy;
use crate::status::{InventoryItem, Phase};

/// The progress of a removal.
#[derive(Default)]
pub(crate) struct ComponentRemovalProgress {
    /// Something was written.
    pub wrote: bool,
    /// The wait reasons.
    pub waits_for: BTreeSet<String>,
}

/// The removal state of one object.
enum RemovalState {
    /// The object is gone, or no longer ours. `wrote` is true if our write caused that.
    Removed { wrote: bool },
    /// The object is terminating.
    Terminating { wrote: bool, finalizers: String },
    /// Another owner or its objects block the deletion.
    Blocked(String),
}

impl Engine {
    /// Removes the inventory items that `leaving` selects, wave by wave. Deletes those that `deletes` selects, and
    /// orphans the others.
    ///
    /// # Errors
    /// The cluster is unreachable or rejects a request.
    pub(crate) async fn remove(
        &self,
        work: &mut EngineContext<'_>,
        leaving: impl Fn(&InventoryItem) -> bool,
        deletes: impl Fn(DeletePolicy) -> bool,
    ) -> Result<ComponentRemovalProgress, Error> {
        let mut progress = ComponentRemovalProgress::default();
        if work.inventory.iter().any(&leaving) {
            // The served kinds may have changed since the last discovery.
            self.discovery.invalidate();
        }
        while progress.waits_for.is_empty() {
            let group = next_to_go(&work.inventory, work.managed, &leaving, |item| {
                deletes(item.delete_policy)
            });
            if group.is_empty() {
                break;
            }
            let mut gone = BTreeSet::new();
            for at in group {
                let item = &work.inventory[at];
                let id = id_of(item);
                let deletes = deletes(item.delete_policy);
                let context = |error: Error| error.context(&id.to_string());
                match self
                    .remove_one(item, &id, deletes, work)
                    .await
                    .map_err(context)?
                {
                    RemovalState::Removed { wrote } => {
                        progress.wrote |= wrote;
                        self.forget_object(&id);
                        gone.insert(at);
                    }
                    RemovalState::Terminating { wrote, finalizers } => {
                        progress.wrote |= wrote;
                        work.inventory[at].phase = Phase::Deleting;
                        progress
                            .waits_for
                            .insert(format!("{id} is being deleted{finalizers}"));
                    }
                    RemovalState::Blocked(by) => {
                        progress.waits_for.insert(by);
                    }
                }
            }
            let mut at = 0;
            work.inventory.retain(|_| {
                at += 1;
                !gone.contains(&(at - 1))
            });
        }
        Ok(progress)
    }

    async fn remove_one(
        &self,
        item: &InventoryItem,
        id: &ManifestId,
        deletes: bool,
        work: &EngineContext<'_>,
    ) -> Result<RemovalState, Error> {
        // Removing a kind also removes its objects.
        let Some(kind) = &self.kind_in_any_version(id).await? else {
            return Ok(RemovalState::Removed { wrote: false });
        };
        let Some(live) = self.read(kind, id).await? else {
            return Ok(RemovalState::Removed { wrote: false });
        };
        let found = Found::Object {
            ownership: ownership(&work.owner.owned_by(&live.metadata), false),
            is_going: is_going(&live),
        };
        let removal = if deletes {
            Removal::Delete
        } else {
            Removal::Release
        };
        let finalizers = finalizers(&live);
        let action = |inside| {
            decide(found, DesiredState::Absent(removal, inside), || {
                Content::Equal
            })
        };
        let (action, blocked_by) = match action(Inside::Unknown) {
            Action::Inspect => match self.deletion_blocker(item, id, work).await? {
                Some(by) => (action(Inside::Others), by),
                None => (action(Inside::Nothing), String::new()),
            },
            other => (other, String::new()),
        };
        match action {
            Action::Release => {
                let patch = self.orphan_patch(&live)?;
                let namespace = id.namespace.as_deref();
                let released =
                    self.writer
                        .json_patch_dyn(&kind.resource, namespace, &id.name, &patch);
                released.await?;
                Ok(RemovalState::Removed { wrote: true })
            }
            Action::Wait => Ok(RemovalState::Terminating {
                wrote: false,
                finalizers,
            }),
            Action::Refuse(_) => Ok(RemovalState::Blocked(blocked_by)),
            Action::Delete => {
                self.delete_live(kind, &live).await?;
                Ok(RemovalState::Terminating {
                    wrote: true,
                    finalizers,
                })
            }
            _ => Ok(RemovalState::Removed { wrote: false }),
        }
    }

    /// Discovers the current version of an object's kind. The cluster may no longer serve the applied version.
    async fn kind_in_any_version(&self, id: &ManifestId) -> Result<Option<KnownKind>, Error> {
        let all = self.discovery.all().await?;
        let is_match =
            |kind: &&KnownKind| kind.resource.group == id.group && kind.resource.kind == id.kind;
        if let Some(found) = all.preferred.iter().find(is_match) {
            return Ok(Some(found.clone()));
        }
        // Either the kind does not exist, or its server does not respond.
        match all.silent.iter().find(|version| version.group == id.group) {
            Some(version) => Err(Error::retriable(
                format!(
                    "the server of the API {} does not answer",
                    version.api_version()
                ),
                None,
            )),
            None => Ok(None),
        }
    }

    /// Builds a patch that removes our ownership marks.
    fn orphan_patch(&self, live: &DynamicObject) -> Result<json_patch::Patch, Error> {
        let owner = Owner::key(self.reconciler);
        let digest = digest::key(self.reconciler);
        let mut steps = vec![json!({"op": "test", "path": "/metadata/resourceVersion",
            "value": live.metadata.resource_version})];
        let maps = [
            ("labels", &live.metadata.labels),
            ("annotations", &live.metadata.annotations),
        ];
        for (field, map) in maps {
            for key in [&owner, &digest] {
                if map.as_ref().is_some_and(|map| map.contains_key(key)) {
                    let path = PointerBuf::from_tokens(["metadata", field, key.as_str()]);
                    steps.push(json!({"op": "remove", "path": path}));
                }
            }
        }
        serde_json::from_value(json!(steps)).map_err(|error| Error::Failed(error.to_string()))
    }

    /// Returns a wait reason if deleting this object would also delete an object that the component does not own.
    async fn deletion_blocker(
        &self,
        item: &InventoryItem,
        id: &ManifestId,
        work: &EngineContext<'_>,
    ) -> Result<Option<String>, Error> {
        let is_ours = |object: &Metadata| work.owner.owned_by(&object.metadata) == OwnedBy::Ours;
        if is_namespace(id) {
            let foreign =
                |kind: &str, object: &Metadata| !is_ours(object) && is_somebodys_own(kind, object);
            let client = self.writer.client();
            let found = first_in_namespace(client, &self.discovery, &id.name, foreign).await?;
            return Ok(found.map(|what| {
                format!("{id} contains {what}; delete that first, with any data in it")
            }));
        }
        let types: Vec<ProvidedType> = item.provided().collect();
        let used = self.describe_foreign_usage(&types, work.owner).await?;
        Ok(used.map(|how| format!("{id}: its kinds are {how}")))
    }

    /// Describes who else uses these kinds, and what to do about it. `None` if nobody does.
    ///
    /// # Errors
    /// A request fails. The caller must not conclude that the kinds are unused.
    pub(crate) async fn describe_foreign_usage(
        &self,
        types: &[ProvidedType],
        owner: &Owner,
    ) -> Result<Option<String>, Error> {
        if types.is_empty() {
            return Ok(None);
        }
        let all = all_kinds(&self.discovery).await?;
        let mut silent = all.silent.iter();
        let is_of = |version: &&GroupVersion| types.iter().any(|kind| kind.group == version.group);
        if let Some(version) = silent.find(is_of) {
            return Ok(Some(unknown_usage_message(version)));
        }
        for kind in &all.preferred {
            let ApiResource {
                group, kind: name, ..
            } = &kind.resource;
            let provided = types.iter().find(|type_| type_.is(group, name));
            let Some(provided) = provided.filter(|_| kind.watchable) else {
                continue;
            };
            let client = self.writer.client().clone();
            let api: Api<DynamicObject> = Api::all_with(client, &kind.resource);
            let is_foreign = |object: &Metadata| {
                owner.owned_by(&object.metadata) != OwnedBy::Ours
                    && !is_controlled_by(types, object)
            };
            match first_where(&api, &kind.resource, is_foreign).await {
                Ok(None) => {}
                Ok(Some(object)) => {
                    let key = ObjectKey::of(&object);
                    return Ok(Some(format!(
                        "in use by {name} {key}, which does not belong to the component; delete that first, with any \
                         data in it"
                    )));
                }
                // The kind was discovered before its server went down.
                Err(ApiError::Transient { .. }) if provided.is_of_service() => {
                    let version = GroupVersion::gv(group, &kind.resource.version);
                    return Ok(Some(unknown_usage_message(&version)));
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(None)
    }

    /// Removes all objects of a deleted component.
    ///
    /// # Errors
    /// See [`Self::remove`].
    pub(crate) async fn remove_all(
        &self,
        work: &mut EngineContext<'_>,
    ) -> Result<Option<String>, Error> {
        let progress = self
            .remove(work, |_| true, DeletePolicy::deletes_in_the_end)
            .await?;
        Ok(summarize_waits(&progress.waits_for))
    }
}

/// Whether an object's controller owner has one of these kinds. The object is then deleted with its owner.
fn is_controlled_by(types: &[ProvidedType], object: &Metadata) -> bool {
    object.owner_references().iter().any(|owner| {
        let group = owner
            .api_version
            .split_once('/')
            .map_or("", |parts| parts.0);
        let is_match = |kind: &ProvidedType| kind.is(group, &owner.kind);
        owner.controller == Some(true) && types.iter().any(is_match)
    })
}

/// The message for kinds whose use can't be checked.
fn unknown_usage_message(version: &GroupVersion) -> String {
    format!(
        "served by the API {}, whose server does not answer, so their use can't be checked; fix the server, or \
         delete the APIService {}.{}",
        version.api_version(),
        version.version,
        version.group
    )
}
