//! Deletes an object whose update the cluster refuses because of an immutable field, so that the next sync creates it.
//!
//! Servers word such refusals in many ways. So an update counts as one if it is invalid, while a dry run shows that the
//! same object would be valid as a new one. Known phrases cover the refusals of webhooks.

use kube::ResourceExt;
use kube::core::DynamicObject;
use serde_json::Value;
use windlass_api::registry::keys;
use windlass_cluster::{ApiError, Propagation};
use windlass_objects::deletion::facts::SurveyFacts;
use windlass_objects::deletion::{Permit, Verdict, is_job};
use windlass_objects::fields::annotation;
use windlass_objects::generated::GeneratedFields;
use windlass_objects::immutable::{RecreateOption, is_immutable};

use crate::client::applier::{Application, Refusal};
use crate::client::connection::MemberApiConnection;
use crate::client::survey::DeletionSurvey;
use crate::rules::marks::{as_json, has_hash_of};
use crate::rules::schema::Schema;
use crate::sync::facts::SyncContext;
use crate::sync::item::SyncItem;

/// Why an object was not applied, and whether recreating it is worth suggesting.
pub(crate) struct ApplyFailure {
    pub refusal: Refusal,
    pub recreation: RecreateOption,
}

impl<T: Into<Refusal>> From<T> for ApplyFailure {
    fn from(refusal: T) -> Self {
        Self {
            refusal: refusal.into(),
            recreation: RecreateOption::NeedsAnnotation,
        }
    }
}

/// An update that a cluster has rejected.
pub(crate) struct RejectedUpdate<'a> {
    pub connection: &'a MemberApiConnection,
    pub facts: &'a SyncContext,
    pub item: &'a SyncItem<'a>,
    pub application: &'a Application<'a>,
    pub live: &'a DynamicObject,
}

impl RejectedUpdate<'_> {
    /// Deletes the object if that helps and is allowed. Otherwise returns what to report.
    pub(crate) async fn try_delete_to_recreate(
        &self,
        why: String,
    ) -> Result<ApplyFailure, ApiError> {
        let refused = |why| Ok(ApiError::Rejected(why).into());
        let ruled_out = |why| {
            Ok(ApplyFailure {
                refusal: ApiError::Rejected(why).into(),
                recreation: RecreateOption::RuledOut,
            })
        };
        let is_worded = is_immutable(&why);
        let may_help = is_worded
            || why.contains(" is invalid: ") && self.dry_run_create_error().await?.is_none();
        if !may_help {
            return refused(why);
        }
        let why = match is_worded {
            true => why,
            false => format!("{why}; a new object would be valid, so this is immutable"),
        };
        let taken = DeletionSurvey::new(self.connection)
            .volumes_deleted_with(self.item.id(), self.live)
            .await?;
        let Some(permit) = self.deletion_permit(taken.clone()).await else {
            return match taken.claims.first() {
                Some((claim, _)) => ruled_out(format!(
                    "{why}; deleting it also deletes {claim}, with its data"
                )),
                None if self.is_recreate_allowed() || self.facts.terms.allows_recreation => {
                    ruled_out(format!("{why}; {NOT_COVERED}"))
                }
                None => refused(why),
            };
        };
        if is_worded && let Some(refusal) = self.dry_run_create_error().await? {
            return ruled_out(format!(
                "{why}; it is not recreated, because the cluster would refuse the new one: {refusal}"
            ));
        }
        let (writer, kind) = (&self.connection.writer, self.application.kind);
        let propagation = match self.adopts_pods() {
            true => Propagation::Orphan,
            false => Propagation::Background,
        };
        writer.delete(kind, &permit, propagation).await?;
        self.facts.wants.deleted(&permit);
        Ok(Refusal::Raced.into())
    }

    /// Whether the new object would take over the running Pods, so that they need not stop.
    fn adopts_pods(&self) -> bool {
        let (id, spec) = (
            self.item.id(),
            [self.application.object, self.live].map(|it| &it.data["spec"]),
        );
        // A Pod's address in its Service can't change.
        let is_same = |field: &&str| spec[0][field] == spec[1][field] || spec[0][field].is_null();
        id.group == "apps"
            && id.kind == "StatefulSet"
            && ["selector", "serviceName"].iter().all(is_same)
    }

    /// Why the cluster would not create the object. The server validates it before it finds that the name is taken.
    async fn dry_run_create_error(&self) -> Result<Option<String>, ApiError> {
        let mut probe = self.application.object.clone();
        probe.metadata.resource_version = None;
        if self.item.id().group.is_empty() && self.item.id().kind == "Service" {
            strip_allocated_addresses(&mut probe.data, &self.live.data);
        }
        match self
            .connection
            .writer
            .check_create_dyn(self.application.kind, &probe)
            .await
        {
            Ok(()) | Err(ApiError::AlreadyExists(_)) => Ok(None),
            Err(error) if error.is_outage() => Err(error),
            Err(error) => Ok(Some(error.message().to_owned())),
        }
    }

    /// Whether an annotation allows it. That of the object comes first. A custom resource's finalizer may delete data
    /// outside the cluster, so that of the placement is not enough then.
    fn is_recreate_allowed(&self) -> bool {
        let has_outside =
            !Schema::of(self.item.id()).is_builtin() && !self.live.finalizers().is_empty();
        let own = annotation(&self.item.manifest.object, keys::ALLOW_RECREATE);
        own.map_or_else(
            || self.facts.terms.allows_recreation && !has_outside,
            |it| it == "true",
        )
    }

    /// Without an annotation, somebody must have replaced the hub's object since this one was applied. Jobs have their
    /// own rules ([`crate::sync::replace_jobs`]).
    async fn deletion_permit(&self, taken: SurveyFacts) -> Option<Permit> {
        let (item, facts, object) = (self.item, self.facts, as_json(self.live));
        if is_job(item.id()) || item.keeps_values() {
            return None;
        }
        let mut deletion = item.deletion_for_recreate(self.live, facts);
        // The cluster's generated passwords exist only in the object.
        let has_own_values = [&item.manifest.object, &object].map(GeneratedFields::of);
        // A new object from the manifest that this one has would end up the same.
        let is_new = !has_hash_of(self.live, item.effective_manifest());
        if self.is_recreate_allowed() && is_new && has_own_values.iter().all(Option::is_none) {
            deletion.owners.is_adopted = false;
        } else if !self.is_replaced().await {
            return None;
        }
        match deletion.verdict(facts, taken) {
            Verdict::Delete(permit) => Some(permit),
            _ => None,
        }
    }

    async fn is_replaced(&self) -> bool {
        let (id, source) = (self.item.id(), &self.item.manifest.source);
        let entry = self.facts.inventory.get(id);
        let entry = entry.filter(|it| it.uid == self.live.metadata.uid);
        match (entry.and_then(|it| it.source_uid.as_ref()), source) {
            (Some(applied), Some(source)) if *applied != source.uid => {
                self.facts.wants.is_replaced(id, applied).await
            }
            _ => false,
        }
    }
}

const NOT_COVERED: &str = "windlass.dev/allow-recreate doesn't cover an object that has data or generated values, is \
                           kept or protected, or has not changed; one with finalizers needs its own annotation";

/// Removes the addresses and node ports that the deletion of the live Service would free.
fn strip_allocated_addresses(service: &mut Value, live: &Value) {
    let live = &live["spec"];
    let Some(spec) = service.get_mut("spec").and_then(Value::as_object_mut) else {
        return;
    };
    let own = ["clusterIP", "clusterIPs", "healthCheckNodePort"];
    let is_headless = live["clusterIP"] == "None";
    spec.retain(|name, value| is_headless || !own.contains(&name.as_str()) || *value != live[name]);
    let held = live["ports"].as_array().into_iter().flatten();
    let held = Vec::from_iter(held.map(|port| &port["nodePort"]));
    let ports = spec.get_mut("ports").and_then(Value::as_array_mut);
    for port in ports.into_iter().flatten().filter_map(Value::as_object_mut) {
        port.retain(|name, value| name != "nodePort" || !held.contains(&&*value));
    }
}
