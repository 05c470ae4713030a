//! Writes Works and desired states for the Windlass agent ([`windlass_plan::works::agent`]).
//!
//! The agent deletes nothing because of a Work, so the hub writes them in a plain layout, and deletes them without
//! waiting. The head is written last: the agent takes a desired state only when it has all the Works that it lists.
//!
//! The Works refer to the values of their Secrets ([`windlass_objects::secret_values`]).

use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry;
use kube::core::ApiResource;
use kube::{Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use windlass_api::pull::Work;
use windlass_api::registry::keys;
use windlass_api::{ObjectKey, finalizers, labels};
use windlass_cluster::ApiError;
use windlass_objects::pointer;
use windlass_objects::secret_values::{SecretValues, ValuesSecret, conceal, values_digest};
use windlass_objects::sync::State;
use windlass_plan::works::agent::order::OrderId;
use windlass_plan::works::agent::question::Answer;
use windlass_plan::works::meta::{WorkMeta, is_current, written};
use windlass_plan::works::plan::{Act, DesiredWorks, Item, Plan, build_work_with_packer};

use super::abandon::abandon;
use super::deliver::Pull;
use crate::secret_values;

impl Pull {
    /// Writes the missing or outdated Works of a plan, and the desired state on the first. Returns whether it wrote
    /// anything.
    pub(crate) async fn write_for_agent(
        &self,
        desired: &DesiredWorks,
        plan: &Plan,
        desired_state: &str,
    ) -> Result<bool, ApiError> {
        let mut has_written = false;
        for (at, item) in plan.items.iter().enumerate().rev() {
            let desired_state = (at == 0).then_some(desired_state);
            has_written |= self.write_item(desired, item, desired_state).await?;
        }
        Ok(has_written)
    }

    async fn write_item(
        &self,
        desired: &DesiredWorks,
        item: &Item,
        desired_state: Option<&str>,
    ) -> Result<bool, ApiError> {
        let mut item = item.clone();
        match (&item.act, self.cached_work(&desired.namespace, &item.name)) {
            // Another agent's finalizer holds the Work.
            (Act::Wait, Some(live)) => {
                abandon(&self.writer, &self.caches, &live).await?;
                item.act = Act::Create;
            }
            (Act::Keep, Some(live))
                if finalizers::has(&*live, labels::WORK_FINALIZER)
                    || live.mark(keys::PAUSED).is_some()
                    || desired_state.is_some_and(|desired_state| {
                        !is_desired_state_current(&live, desired_state)
                    }) =>
            {
                item.act = Act::Replace(live);
            }
            (Act::Keep, Some(_)) => return Ok(false),
            (Act::Keep | Act::Wait, None) => item.act = Act::Create,
            (Act::Create | Act::Replace(_), _) => {}
        }
        let values = SecretValues::of(objects_of(desired, &item));
        let digest = values_digest(objects_of(desired, &item));
        let mut work =
            build_work_with_packer(desired, &item, |all| self.packs.get(item.digest, all));
        let workload = work.spec.workload.iter_mut();
        for manifest in workload.flat_map(|it| &mut it.manifests).flatten() {
            conceal(&mut manifest.0);
        }
        finalizers::remove(&mut work, &[labels::WORK_FINALIZER]);
        let annotations = work.annotations_mut();
        annotations.remove(keys::PAUSED);
        annotations.extend(
            digest
                .clone()
                .map(|it| (keys::SECRET_VALUES.to_owned(), it)),
        );
        // A Work owns its Secret, so a new one comes first. The desired state must come after both.
        let is_new_owner = matches!(item.act, Act::Create) && !values.is_empty();
        if let Some(desired_state) = desired_state.filter(|_| !is_new_owner) {
            annotations.insert(keys::ORDER.to_owned(), desired_state.to_owned());
        }
        if let Act::Replace(live) = &item.act
            && live.mark(keys::SECRET_VALUES) != digest.as_deref()
        {
            self.write_values(live, &values).await?;
        }
        let written = self.send_work(&item, work).await?;
        if is_new_owner {
            self.write_values(&written, &values).await?;
            if let Some(desired_state) = desired_state {
                self.set_desired_state(&written, &desired.binding, desired_state)
                    .await?;
            }
        }
        Ok(true)
    }

    async fn send_work(&self, item: &Item, mut work: Work) -> Result<WorkMeta, ApiError> {
        let mut live = match item.act {
            Act::Create => {
                self.writer
                    .create_dyn(&work_api_resource(), &convert(&work)?)
                    .await?
            }
            _ => {
                work.metadata.managed_fields = Some(vec![ManagedFieldsEntry::default()]);
                self.writer
                    .replace_dyn(&work_api_resource(), &convert(&work)?)
                    .await?
            }
        };
        let mut meta: WorkMeta = convert(&live)?;
        if !is_current(&meta, item.digest) {
            // The generation is not the expected one if the Work already had this content.
            let note = written(live.metadata.generation.unwrap_or_default(), item.digest);
            live.annotations_mut()
                .insert(keys::WRITTEN.to_owned(), note);
            meta = convert(&self.writer.replace_dyn(&work_api_resource(), &live).await?)?;
        }
        self.caches.works.observe(meta.clone());
        Ok(meta)
    }

    /// Gives the Secret of a Work these values, which may be none. It is deleted with the Work.
    pub(crate) async fn write_values(
        &self,
        work: &WorkMeta,
        values: &SecretValues,
    ) -> Result<(), ApiError> {
        let mut secret = ValuesSecret::of_work(&ObjectKey::of(work)).with(values);
        secret.metadata.owner_references = work.owner_ref(&()).map(|it| vec![it]);
        secret_values::write(&self.writer, &secret).await
    }

    /// Writes the Secrets of all Works again. The hub doesn't watch them, so it learns from the agent that one is lost.
    pub(crate) async fn restore_values(
        &self,
        desired: &DesiredWorks,
        plan: &Plan,
    ) -> Result<(), ApiError> {
        for item in &plan.items {
            let values = SecretValues::of(objects_of(desired, item));
            if let Some(work) = self
                .cached_work(&desired.namespace, &item.name)
                .filter(|_| !values.is_empty())
            {
                self.write_values(&work, &values).await?;
            }
        }
        Ok(())
    }

    /// Puts a desired state on an existing Work without changing its manifests. Reports on it then wake this binding.
    pub(crate) async fn set_desired_state(
        &self,
        head: &WorkMeta,
        binding: &str,
        desired_state: &str,
    ) -> Result<(), ApiError> {
        if is_desired_state_current(head, desired_state)
            && head.mark(labels::PARENT_BINDING) == Some(binding)
        {
            return Ok(());
        }
        let desired_state = metadata_patch_op("annotations", keys::ORDER, desired_state);
        self.patch(
            head,
            vec![
                desired_state,
                metadata_patch_op("labels", labels::PARENT_BINDING, binding),
            ],
        )
        .await
    }

    /// Pauses or resumes the desired state on a Work.
    pub(crate) async fn set_paused(
        &self,
        head: &WorkMeta,
        is_paused: bool,
    ) -> Result<(), ApiError> {
        let desired_state = head.order().filter(|_| is_paused);
        let step = match (
            desired_state.map(|it| it.text.to_string()),
            head.mark(keys::PAUSED),
        ) {
            (wanted, live) if wanted.as_deref() == live => return Ok(()),
            (Some(desired_state), _) => {
                metadata_patch_op("annotations", keys::PAUSED, &desired_state)
            }
            (None, _) => {
                json!({ "op": "remove", "path": metadata_patch_path("annotations", keys::PAUSED) })
            }
        };
        self.patch(head, vec![step]).await
    }

    /// Answers the agent's question, unless the Work has that answer. Returns whether it wrote anything.
    pub(crate) async fn write_answer(
        &self,
        head: &WorkMeta,
        answer: &Answer,
    ) -> Result<bool, ApiError> {
        let text = answer.text();
        if head.mark(keys::ANSWER) == Some(&text) {
            return Ok(false);
        }
        self.patch(
            head,
            vec![metadata_patch_op("annotations", keys::ANSWER, &text)],
        )
        .await?;
        Ok(true)
    }

    /// Deletes Works, and leaves their objects. The first one is deleted last.
    pub(crate) async fn withdraw(&self, works: &[Arc<WorkMeta>]) -> Result<(), ApiError> {
        for work in works.iter().rev() {
            abandon(&self.writer, &self.caches, work).await?;
        }
        Ok(())
    }

    /// Patches a Work only if it still has the cached resourceVersion, so that an answer never joins a newer desired
    /// state.
    async fn patch(&self, work: &WorkMeta, mut steps: Vec<Value>) -> Result<(), ApiError> {
        let version = work.resource_version();
        steps.push(
            json!({ "op": "replace", "path": "/metadata/resourceVersion", "value": version }),
        );
        let (namespace, name, patch) = (work.namespace(), work.name_any(), convert(&steps)?);
        let kind = work_api_resource();
        let live = self
            .writer
            .json_patch_dyn(&kind, namespace.as_deref(), &name, &patch);
        self.caches.works.observe(convert(&live.await?)?);
        Ok(())
    }
}

fn objects_of<'a>(desired: &'a DesiredWorks, item: &Item) -> impl Iterator<Item = &'a Value> {
    desired.groups[item.group]
        .manifests
        .iter()
        .map(|it| &it.object)
}

/// Whether a Work's desired state needs no update. A change of only the hub's snapshot records needs one only while the
/// agent reports that it keeps an unknown version.
fn is_desired_state_current(head: &WorkMeta, desired_state: &str) -> bool {
    let (Some(live), Some(wanted)) = (head.order(), OrderId::of(desired_state)) else {
        return false;
    };
    let keeps = || {
        let report = head.report().and_then(Result::ok);
        report.is_some_and(|it| it.order == live.text && matches!(it.state, State::Kept(_)))
    };
    live == wanted || live.essence == wanted.essence && !keeps()
}

/// The step of a JSON patch that sets a label or an annotation.
fn metadata_patch_op(map: &str, key: &str, value: &str) -> Value {
    json!({ "op": "add", "path": metadata_patch_path(map, key), "value": value })
}

fn metadata_patch_path(map: &str, key: &str) -> String {
    format!("/metadata/{map}/{}", pointer::escape(key))
}

/// Works are sent as dynamic objects, because the type [`Work`] would drop the report from the response.
fn work_api_resource() -> ApiResource {
    ApiResource::erase::<Work>(&())
}

fn convert<T: DeserializeOwned>(from: &impl Serialize) -> Result<T, ApiError> {
    let converted = serde_json::to_value(from).and_then(serde_json::from_value);
    converted.map_err(|error| ApiError::Rejected(format!("a Work can't be converted: {error}")))
}
