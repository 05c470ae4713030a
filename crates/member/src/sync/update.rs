//! Prepares the update of an existing object, so that it ends up as its new manifest says.
//!
//! | field that the manifest has dropped | what happens |
//! |---|---|
//! | `spec.replicas` | it keeps its value, and the hub stops owning it |
//! | the class of an Ingress | it becomes the cluster's default class, which admission gives only to new objects |
//! | the ServiceAccount of a Pod template | both its names are cleared |
//! | another field that the server would keep | the update is refused like that of an immutable field |

use std::borrow::Cow;

use kube::api::ListParams;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::{Api, ResourceExt};
use serde_json::Value;
use windlass_api::text;
use windlass_api::work::AppliedWork;
use windlass_cluster::ApiError;
use windlass_cluster::error::{is_schema_mismatch, none_if_refused_or_missing};
use windlass_objects::chart_crds::may_be_minimum;

use crate::client::applier::{Refusal, is_conversion_error, is_duplicate_key_error};
use crate::client::writer::MemberWriter;
use crate::rules::additions::{AddedFields, ManagedFieldPath};
use crate::rules::completed::{record_applied_values, with_lost_record};
use crate::rules::marks::{
    FIELD_MANAGER, annotation, dry_run_name, has_replaced_owners, is_outdated, keep_owner_versions,
    prepared,
};
use crate::rules::ownership::disown_field_patch;
use crate::rules::released::ReleaseRecord;
use crate::rules::schema::Schema;
use crate::rules::{daemon_sets, dropped};
use crate::sync::item::SyncItem;

const INGRESS_CLASS: &str = "ingressClassName";

/// An update that is being prepared.
pub(crate) struct PendingUpdate<'a> {
    pub writer: &'a MemberWriter,
    pub kind: &'a ApiResource,
    pub item: &'a SyncItem<'a>,
    pub work: &'a AppliedWork,
    /// The object on the cluster.
    pub live: Cow<'a, DynamicObject>,
    /// The patch of the field ownership that is still to be sent.
    pub migration: Option<&'a json_patch::Patch>,
    /// The object is the placement's, but somebody has removed or replaced its owner reference.
    pub is_disowned: bool,
}

pub(crate) fn malformed_metadata_error() -> ApiError {
    ApiError::Rejected("the manifest's metadata is malformed".to_owned())
}

impl<'a> PendingUpdate<'a> {
    /// Returns the object to apply. Until then, only the ownership of fields and an Ingress's class may change.
    pub(super) async fn prepare(&mut self) -> Result<DynamicObject, Refusal> {
        let mut sent = self.object_to_send()?;
        if self.additions(&sent).exist && self.live.metadata.managed_fields.is_none() {
            let expected = sent.metadata.resource_version;
            let read = self.writer.get_dyn(self.kind, self.item.id()).await?;
            let read = read.filter(|it| expected.is_none() || it.resource_version() == expected);
            self.live = Cow::Owned(read.ok_or(Refusal::Raced)?);
            sent = self.object_to_send()?;
        }
        let lacks = |field: &&str| {
            sent.data["spec"][field].is_null() && !self.live.data["spec"][field].is_null()
        };
        let may_drop = ["replicas", INGRESS_CLASS].iter().any(lacks)
            || ReleaseRecord::read(&self.live.metadata).is_some();
        // The migration may give the hub a field that an earlier write has set.
        if let Some(migration) = self.migration.take_if(|_| may_drop) {
            sent = self.patch(migration).await?;
        }
        if dropped::has_spec_field(&self.additions(&sent).obsolete, "replicas") {
            sent = self.disown_field("replicas", None).await?;
        }
        let mut obsolete = self.additions(&sent).obsolete;
        let is_ingress = self.item.id().group == "networking.k8s.io" && self.kind.kind == "Ingress";
        if is_ingress
            && dropped::has_spec_field(&obsolete, INGRESS_CLASS)
            && annotation(&sent, "kubernetes.io/ingress.class").is_none()
            && let Some(class) = self.default_ingress_class().await?
        {
            sent = self.disown_field(INGRESS_CLASS, Some(&class)).await?;
            obsolete = self.additions(&sent).obsolete;
        }
        if Schema::of(self.item.id()).is_builtin() {
            dropped::align_service_account_fields(&mut sent, &self.live, &obsolete);
        }
        daemon_sets::mark_had_pods(self.item.id(), &mut sent, &self.live);
        Ok(sent)
    }

    /// The manifest with the marks, and with the values that it takes from the live object.
    fn object_to_send(&self) -> Result<DynamicObject, ApiError> {
        let manifest = self.item.manifest_with_live_values(&self.live);
        let mut sent = prepared(&manifest, self.work).ok_or_else(malformed_metadata_error)?;
        keep_owner_versions(&mut sent, &self.live);
        if self.is_disowned && has_replaced_owners(&self.live) {
            sent.metadata.owner_references = None;
        }
        let live = match self.is_disowned {
            true => with_lost_record(&sent.data, &self.live),
            false => Cow::Borrowed(&*self.live),
        };
        record_applied_values(self.item.effective_manifest(), &mut sent, Some(&live));
        // Charts render a count that is not set as null, which would reset it.
        if let Some(Value::Object(spec)) = sent.data.get_mut("spec") {
            spec.retain(|name, value| name != "replicas" || !value.is_null());
        }
        let depends_on_live = matches!(manifest, Cow::Owned(_))
            || self.item.opening.manifest().is_some()
            || may_be_minimum(self.item.manifest);
        if self.item.is_conditional || depends_on_live {
            // Make the apply conditional: the object or its ignored fields may have changed since it was read.
            sent.metadata.resource_version = self.live.resource_version();
        }
        Ok(sent)
    }

    fn additions(&self, sent: &DynamicObject) -> AddedFields<'a> {
        let item = self.item;
        AddedFields::of(
            item.effective_manifest(),
            sent,
            &self.live,
            &item.ignored.managers,
        )
    }

    async fn disown_field(
        &mut self,
        field: &str,
        value: Option<&Value>,
    ) -> Result<DynamicObject, Refusal> {
        let patch =
            disown_field_patch(&self.live, FIELD_MANAGER, field, value).ok_or(Refusal::Raced)?;
        self.patch(&patch).await
    }

    /// Sends a patch, and returns the object to apply after it.
    async fn patch(&mut self, patch: &json_patch::Patch) -> Result<DynamicObject, Refusal> {
        match self
            .writer
            .json_patch_dyn(self.kind, self.item.id(), patch)
            .await
        {
            Ok(patched) => self.live = Cow::Owned(patched),
            Err(ApiError::Conflict(_) | ApiError::NotFound(_)) => return Err(Refusal::Raced),
            Err(error) => return Err(error.into()),
        }
        Ok(self.object_to_send()?)
    }

    /// The name of the newest default IngressClass, as admission chooses it.
    async fn default_ingress_class(&self) -> Result<Option<Value>, ApiError> {
        let kind = GroupVersionKind::gvk("networking.k8s.io", "v1", "IngressClass");
        let api: Api<DynamicObject> =
            Api::all_with(self.writer.client().clone(), &ApiResource::from_gvk(&kind));
        let all = api.list(&ListParams::default()).await;
        let Some(all) = none_if_refused_or_missing(all.map_err(ApiError::from_kube))? else {
            return Ok(None);
        };
        let is_default = "ingressclass.kubernetes.io/is-default-class";
        let defaults = all
            .items
            .iter()
            .filter(|it| annotation(it, is_default) == Some("true"));
        let newest = defaults
            .rev()
            .max_by_key(|it| it.creation_timestamp().map(|it| it.0));
        Ok(newest.map(|it| it.name_any().into()))
    }

    /// Fails if the server would accept `sent`, and still keep a field that the new manifest has dropped. Dry runs find
    /// that out, because after the apply nothing would show that the field came from a manifest.
    pub(crate) async fn check_dropped_fields(&self, sent: &DynamicObject) -> Result<(), ApiError> {
        if self.migration.is_some() || !is_outdated(&self.live, self.item.effective_manifest()) {
            return Ok(());
        }
        let mut kept: Vec<ManagedFieldPath> =
            dropped::fields_server_may_keep(&self.additions(sent).obsolete, &self.live);
        let Some(updated) = self.dry_run_if_needed(!kept.is_empty(), sent).await? else {
            return Ok(());
        };
        kept.retain(|path| dropped::value_at(&updated, path).is_some());
        let mut probe = sent.clone();
        probe.metadata.name = Some(dry_run_name(self.item.id()));
        probe.metadata.resource_version = None;
        let Some(new) = self.dry_run_if_needed(!kept.is_empty(), &probe).await? else {
            return Ok(());
        };
        kept.retain(|path| dropped::is_stale(path, &updated, &new));
        match kept.is_empty() {
            true => Ok(()),
            false => Err(ApiError::Rejected(format!(
                "this version drops {}, but the cluster would keep the old value as if it were immutable; set the \
                 field in the manifest",
                text::some_of(kept.iter().map(dropped::display_path), 3)
            ))),
        }
    }

    /// The answer to a dry run; none if there is no need for one, or if the cluster refuses it. The apply reports that.
    async fn dry_run_if_needed(
        &self,
        is_needed: bool,
        object: &DynamicObject,
    ) -> Result<Option<DynamicObject>, ApiError> {
        if !is_needed {
            return Ok(None);
        }
        match self.writer.check_apply_dyn(self.kind, object, true).await {
            // The apply works around these two.
            Err(error) if is_conversion_error(&error) || is_duplicate_key_error(&error) => Ok(None),
            Err(error) if error.is_outage() && !is_schema_mismatch(error.message()) => Err(error),
            answer => Ok(answer.ok()),
        }
    }
}
