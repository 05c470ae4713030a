//! Removing what is no longer wanted, or goes with its component.

use std::collections::BTreeSet;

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

use crate::dependent::{ProvidedType, id_of, is_namespace};
use crate::digest;
use crate::engine::apply::said;
use crate::engine::{Engine, Work};
use crate::error::Error;
use crate::inventory::next_to_go;
use crate::look::ownership;
use crate::owner::{Owner, Whose};
use crate::policy::DeletePolicy;
use crate::status::{InventoryItem, Phase};

/// How far a removal got.
#[derive(Default)]
pub(crate) struct Left {
    /// Something was written.
    pub wrote: bool,
    /// What is waited for.
    pub waits_for: BTreeSet<String>,
}

/// How one object stands.
enum Gone {
    /// It is gone, or not ours any more; `wrote`: by our doing.
    Yes { wrote: bool },
    /// It is going.
    Going { wrote: bool, finalizers: String },
    /// Somebody else has to let go first.
    Held(String),
}

impl Engine {
    /// Removes the items of the inventory that are leaving, wave by wave. `deletes` says which of them are
    /// deleted: others are released.
    ///
    /// # Errors
    /// When the cluster can't be asked, or refuses.
    pub async fn remove(
        &self,
        work: &mut Work<'_>,
        leaving: impl Fn(&InventoryItem) -> bool,
        deletes: impl Fn(DeletePolicy) -> bool,
    ) -> Result<Left, Error> {
        let mut left = Left::default();
        if work.inventory.iter().any(&leaving) {
            // What is served may have changed since kinds were last asked for.
            self.discovery.invalidate();
        }
        while left.waits_for.is_empty() {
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
                    .let_go(item, &id, deletes, work)
                    .await
                    .map_err(context)?
                {
                    Gone::Yes { wrote } => {
                        left.wrote |= wrote;
                        self.forget_object(&id);
                        gone.insert(at);
                    }
                    Gone::Going { wrote, finalizers } => {
                        left.wrote |= wrote;
                        work.inventory[at].phase = Phase::Deleting;
                        left.waits_for
                            .insert(format!("{id} is being deleted{finalizers}"));
                    }
                    Gone::Held(by) => {
                        left.waits_for.insert(by);
                    }
                }
            }
            let mut at = 0;
            work.inventory.retain(|_| {
                at += 1;
                !gone.contains(&(at - 1))
            });
        }
        Ok(left)
    }

    async fn let_go(
        &self,
        item: &InventoryItem,
        id: &ManifestId,
        deletes: bool,
        work: &Work<'_>,
    ) -> Result<Gone, Error> {
        // A kind that is gone has taken its objects along.
        let Some(kind) = &self.kind_in_any_version(id).await? else {
            return Ok(Gone::Yes { wrote: false });
        };
        let Some(live) = self.read(kind, id).await? else {
            return Ok(Gone::Yes { wrote: false });
        };
        let found = Found::Object {
            ownership: ownership(&work.owner.whose(&live.metadata), false),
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
        let (action, held_by) = match action(Inside::Unknown) {
            Action::Inspect => match self.held_by(item, id, work).await? {
                Some(by) => (action(Inside::Others), by),
                None => (action(Inside::Nothing), String::new()),
            },
            other => (other, String::new()),
        };
        match action {
            Action::Release => {
                let patch = self.release(&live)?;
                let namespace = id.namespace.as_deref();
                let released =
                    self.writer
                        .json_patch_dyn(&kind.resource, namespace, &id.name, &patch);
                released.await?;
                Ok(Gone::Yes { wrote: true })
            }
            Action::Wait => Ok(Gone::Going {
                wrote: false,
                finalizers,
            }),
            Action::Refuse(_) => Ok(Gone::Held(held_by)),
            Action::Delete => {
                self.delete_live(kind, &live).await?;
                Ok(Gone::Going {
                    wrote: true,
                    finalizers,
                })
            }
            _ => Ok(Gone::Yes { wrote: false }),
        }
    }

    /// How an object is addressed now: the version that it was applied in may be served no more.
    async fn kind_in_any_version(&self, id: &ManifestId) -> Result<Option<KnownKind>, Error> {
        let all = self.discovery.all().await?;
        let is_it =
            |kind: &&KnownKind| kind.resource.group == id.group && kind.resource.kind == id.kind;
        if let Some(found) = all.preferred.iter().find(is_it) {
            return Ok(Some(found.clone()));
        }
        // It is not there, or its server does not tell.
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

    /// Takes our marks off.
    fn release(&self, live: &DynamicObject) -> Result<json_patch::Patch, Error> {
        let escaped = |key: String| key.replace('~', "~0").replace('/', "~1");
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
                    let path = format!("/metadata/{field}/{}", escaped(key.clone()));
                    steps.push(json!({"op": "remove", "path": path}));
                }
            }
        }
        serde_json::from_value(json!(steps)).map_err(|error| Error::Failed(error.to_string()))
    }

    /// What would go with an object that is not this component's, if there is such a thing.
    async fn held_by(
        &self,
        item: &InventoryItem,
        id: &ManifestId,
        work: &Work<'_>,
    ) -> Result<Option<String>, Error> {
        let is_ours = |object: &Metadata| work.owner.whose(&object.metadata) == Whose::Ours;
        if is_namespace(id) {
            let foreign =
                |kind: &str, object: &Metadata| !is_ours(object) && is_somebodys_own(kind, object);
            let client = self.writer.client();
            let found = first_in_namespace(client, &self.discovery, &id.name, foreign).await?;
            return Ok(found.map(|what| format!("{id} contains {what}; delete that first")));
        }
        let types: Vec<ProvidedType> = item.provided().collect();
        let used = self.used(&types, work.owner).await?;
        Ok(used.map(|how| format!("{id}: its kinds are {how}")))
    }

    /// How kinds are in use by others than this component, and what to do about it; none when they are not.
    ///
    /// # Errors
    /// When the cluster can't be asked: then nobody may conclude that they are not.
    pub async fn used(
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
            return Ok(Some(untold(version)));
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
                owner.whose(&object.metadata) != Whose::Ours && !is_made_of(types, object)
            };
            match first_where(&api, &kind.resource, is_foreign).await {
                Ok(None) => {}
                Ok(Some(object)) => {
                    let key = ObjectKey::of(&object);
                    return Ok(Some(format!(
                        "in use by {name} {key}, which does not belong to the component; delete that first"
                    )));
                }
                // Known from before its server went.
                Err(ApiError::Transient { .. }) if provided.is_of_service() => {
                    let version = GroupVersion::gv(group, &kind.resource.version);
                    return Ok(Some(untold(&version)));
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(None)
    }

    /// Removes everything that goes with the component.
    ///
    /// # Errors
    /// As [`Self::remove`].
    pub async fn remove_all(&self, work: &mut Work<'_>) -> Result<Option<String>, Error> {
        let left = self
            .remove(work, |_| true, DeletePolicy::deletes_in_the_end)
            .await?;
        Ok(said(&left.waits_for))
    }
}

/// Whether a controller has made an object of one of these kinds, with which it goes.
fn is_made_of(types: &[ProvidedType], object: &Metadata) -> bool {
    object.owner_references().iter().any(|owner| {
        let group = owner
            .api_version
            .split_once('/')
            .map_or("", |parts| parts.0);
        let is_it = |kind: &ProvidedType| kind.is(group, &owner.kind);
        owner.controller == Some(true) && types.iter().any(is_it)
    })
}

/// Kinds of which nobody can tell whether they are in use.
fn untold(version: &GroupVersion) -> String {
    format!(
        "served by the API {}, whose server does not answer, so their use can't be checked; fix the server, or \
         delete the APIService {}.{}",
        version.api_version(),
        version.version,
        version.group
    )
}
