//! Finds out what a binding asks for, and whether it may be sent. This is the same for every delivery.

use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;
use std::time::Duration;

use windlass_api::names::SECRETS_NAMESPACE;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::{ObjectKey, values};
use windlass_cluster::ApiError;
use windlass_cluster::worker::Next;
use windlass_objects::config::with_checksums;
use windlass_objects::hooks::record::RolloutDirection;
use windlass_objects::manifest::Manifest;
use windlass_objects::secret_values::first_with_references;
use windlass_objects::sync::ApplyTerms;
use windlass_plan::binding_status::clock::About;
use windlass_plan::binding_status::found::may_replace;
use windlass_plan::binding_status::refused::UNCHANGED;
use windlass_plan::binding_status::report::{desired_digest, ignored};
use windlass_plan::content::Content;
use windlass_plan::loaded::LoadedAssignment;
use windlass_plan::overrides::permission::{self, Effect};
use windlass_plan::planner::protection::is_protected;
use windlass_plan::record::{CONFIG_CHECKSUMS, ROLLED_BACK, snapshot_hash_of};
use windlass_plan::related::recorded_related_objects;
use windlass_plan::removal::allows_recreation;
use windlass_plan::render::Refusal;
use windlass_status::defaults::allows_overwrite;
use windlass_status::digest::Digest;

use super::health_rules::BindingHealthRules;
use super::own_values::OwnValuesState;
use super::{Delivery, PreparedDelivery};
use crate::members::DeliveryKind;

/// The result of a step, or what follows if the step has ended the reconcile.
type PrepareStepResult<T> = Result<ControlFlow<Next, T>, ApiError>;

/// The content of a snapshot for one cluster.
pub(super) struct OverriddenContent {
    effect: Effect,
    /// Whether an override snapshot that the binding refers to is missing.
    incomplete: bool,
    /// The manifests before overrides; none if the cluster has no variant.
    pub variant: Arc<[Arc<Manifest>]>,
    pub manifests: Result<Arc<[Arc<Manifest>]>, Refusal>,
}

/// A binding from before the checksums gets them with its next version.
pub(super) fn with_checksums_if_due(
    binding: &Binding,
    manifests: Arc<[Arc<Manifest>]>,
) -> Arc<[Arc<Manifest>]> {
    match CONFIG_CHECKSUMS.get(binding) {
        Some(_) => with_checksums(manifests),
        None => manifests,
    }
}

/// Our agent would follow a reference that an override has written, to the value of any Secret in the same Work.
fn refuse_references(
    manifests: Arc<[Arc<Manifest>]>,
    variant: &Arc<[Arc<Manifest>]>,
) -> Result<Arc<[Arc<Manifest>]>, Refusal> {
    if !Arc::ptr_eq(&manifests, variant)
        && let Some(object) = first_with_references(manifests.iter().map(|it| &it.object))
    {
        return Err(Refusal::Override(format!(
            "an override writes a reference to the value of a Secret into {object}; write the value itself"
        )));
    }
    Ok(manifests)
}

impl Delivery {
    /// The version to send. If there is none, the cluster keeps its current one.
    pub(super) async fn prepare<'a>(
        &self,
        binding: &'a Arc<Binding>,
        placement: &'a Placement,
        kind: DeliveryKind,
    ) -> PrepareStepResult<PreparedDelivery<'a>> {
        // The bindings of the placement are deleted next. Until then nothing is applied, so objects that are missing
        // on the cluster are not recreated.
        if placement.metadata.deletion_timestamp.is_some() {
            // Without protection, the request to remove follows in a moment.
            if is_protected(placement) {
                self.pause_outdated_desired_state(binding, placement)
                    .await?;
            }
            return Ok(Break(Next::Event));
        }
        if let Some(own) = self
            .members
            .detect_hub_cluster(&binding.spec.target_cluster)
            .await?
        {
            self.report_undeliverable(binding, own.message).await?;
            return Ok(Break(Next::Event));
        }
        match self.content_of(binding, placement, kind).await? {
            Continue(content) => self.render(binding, placement, content).await,
            Break(next) => Ok(Break(next)),
        }
    }

    /// The content of the snapshot that a binding names.
    async fn content_of(
        &self,
        binding: &Binding,
        placement: &Placement,
        kind: DeliveryKind,
    ) -> PrepareStepResult<Arc<Content>> {
        let (key, name) = (
            ObjectKey::of(placement),
            &binding.spec.resource_snapshot_name,
        );
        let master = ObjectKey::namespaced(&key.namespace, name);
        // The apply engine compares with the cluster's own record instead.
        let recorded = snapshot_hash_of(binding).filter(|_| kind == DeliveryKind::KubeFleetAgent);
        let (problem, next) = match self.contents.get(&master).await? {
            Some(content)
                if content.placement == key
                    && recorded
                        .as_ref()
                        .is_some_and(|it| !it.matches(&content.hash)) =>
            {
                (
                    "had other content before the hub was restored; roll out the latest version"
                        .to_owned(),
                    // The restore may still bring the right one back.
                    Next::Backoff(Some(Duration::from_secs(1))),
                )
            }
            Some(content) if content.placement == key => {
                let objects = content.manifests.iter().map(|it| &it.object);
                let Some(object) = first_with_references(objects) else {
                    return Ok(Continue(content));
                };
                (
                    format!(
                        "lacks the values of {object}; restore the Secrets in namespace {SECRETS_NAMESPACE}, or roll out a version that has them"
                    ),
                    Next::Backoff(Some(Duration::from_secs(1))),
                )
            }
            // A user who can edit bindings must not get access to what other placements contain.
            Some(_) => (
                format!("belongs to another placement; name one of {key}"),
                Next::Event,
            ),
            None => (
                "does not exist or is not complete; name an existing one".to_owned(),
                Next::Backoff(Some(Duration::from_secs(1))),
            ),
        };
        let why = format!("resource snapshot {name} {problem}");
        self.hold_delivery(binding, placement, &why).await?;
        Ok(Break(next))
    }

    /// Leaves the cluster as it is, and says why.
    async fn hold_delivery(
        &self,
        binding: &Binding,
        placement: &Placement,
        why: &str,
    ) -> Result<(), ApiError> {
        self.pause_outdated_desired_state(binding, placement)
            .await?;
        self.report_undeliverable(binding, format!("{why}; {UNCHANGED}"))
            .await
    }

    /// Applies the binding's overrides to the content, and chooses the health rules.
    async fn render<'a>(
        &self,
        binding: &'a Arc<Binding>,
        placement: &'a Placement,
        content: Arc<Content>,
    ) -> PrepareStepResult<PreparedDelivery<'a>> {
        let overridden = self.apply_overrides(binding, &content);
        // The placement's actor updates the permission when it is this cluster's turn, and that triggers a reconcile.
        let waits = !overridden.incomplete && permission::must_wait(binding, overridden.effect);
        self.members.note_held(&ObjectKey::of(&**binding), waits);
        let manifests = overridden
            .manifests
            .and_then(|it| refuse_references(it, &overridden.variant));
        if waits || manifests.is_err() {
            self.pause_outdated_desired_state(binding, placement)
                .await?;
        }
        if waits {
            // Confirm the status now, because the hub sends no request that could update it.
            self.confirm_status(binding);
            return Ok(Break(Next::Event));
        }
        let effect = permission::granted(binding).unwrap_or(overridden.effect);
        let digest = desired_digest(binding, &content.hash, effect);
        let manifests = match manifests {
            Ok(manifests) => with_checksums_if_due(binding, manifests),
            Err(refusal) => {
                let about = About::Refused(digest, &content);
                self.write_status(binding, about, |report| report.refused(&refusal))
                    .await?;
                return Ok(Break(Next::Event));
            }
        };
        let own = self.add_own_values(binding, &overridden.variant, manifests);
        let manifests = match Box::pin(own).await? {
            OwnValuesState::Added(manifests) => manifests,
            OwnValuesState::Rendering => return Ok(Break(Next::Event)),
            OwnValuesState::Failed(why) => {
                self.hold_delivery(binding, placement, &why).await?;
                return Ok(Break(Next::Backoff(Some(Duration::from_secs(5)))));
            }
        };
        let Some(rules) = BindingHealthRules::of(&self.world.classes, placement, binding).await
        else {
            return Ok(Break(Next::After(Duration::from_secs(1))));
        };
        let inherited_routes =
            Box::pin(self.inherited_routes(binding, &content, &manifests)).await?;
        let predecessors = Box::pin(self.predecessors(binding, placement)).await?;
        Ok(Continue(PreparedDelivery {
            predecessors,
            inherited_routes,
            binding,
            placement,
            content,
            manifests,
            effect,
            digest,
            rules,
        }))
    }

    /// The digest of what a binding asks for; none without its snapshot. Unlike [`Self::prepare`], it writes nothing.
    pub(super) async fn desired_digest_of(
        &self,
        binding: &Binding,
    ) -> Result<Option<Digest>, ApiError> {
        let namespace = ObjectKey::of(binding).namespace;
        let master = ObjectKey::namespaced(&namespace, &binding.spec.resource_snapshot_name);
        Ok(self.contents.get(&master).await?.map(|content| {
            let effect = permission::granted(binding)
                .unwrap_or_else(|| self.apply_overrides(binding, &content).effect);
            desired_digest(binding, &content.hash, effect)
        }))
    }

    /// How the apply engine must apply a version, here or in the agent.
    pub(super) fn apply_terms(&self, sending: &PreparedDelivery<'_>) -> ApplyTerms {
        let (binding, placement, content) = (sending.binding, sending.placement, &sending.content);
        let master = ObjectKey::namespaced(&content.placement.namespace, &content.name);
        let master = self.world.snapshots.get(&master);
        let direction = match ROLLED_BACK.get(binding) {
            Some(_) => RolloutDirection::Back,
            None => RolloutDirection::Forward,
        };
        ApplyTerms {
            strategy: binding.spec.apply_strategy.clone().unwrap_or_default(),
            mirror: self.is_mirrored(&content.placement),
            ignored: ignored(placement),
            counts: sending.replica_counts(),
            direction: Some(direction),
            allows_recreation: allows_recreation(placement),
            allows_overwrite: allows_overwrite(placement.spec.strategy.as_ref()),
            related: master
                .map(|it| recorded_related_objects(&it))
                .unwrap_or_default(),
            inherited_routes: sending.inherited_routes.clone(),
            predecessors: sending.predecessors.clone(),
            may_replace: may_replace(binding, content),
        }
    }

    pub(super) fn apply_overrides(
        &self,
        binding: &Binding,
        content: &Content,
    ) -> OverriddenContent {
        let cluster = self.world.cluster(&binding.spec.target_cluster);
        let labels = &cluster
            .as_deref()
            .map(values::labels_and_values)
            .unwrap_or_default();
        let find = |key| self.world.overrides.version_for(binding, key);
        let loaded = LoadedAssignment::of(binding, content, labels, &find);
        let variant = loaded.variant();
        OverriddenContent {
            effect: loaded.effect(),
            incomplete: !loaded.is_complete(),
            variant: variant.as_ref().cloned().unwrap_or_default(),
            manifests: variant.and_then(|it| loaded.manifests_from(&it, &self.confinement)),
        }
    }

    /// Reports that the binding asks for nothing that could be sent.
    pub(super) async fn report_undeliverable(
        &self,
        binding: &Binding,
        message: String,
    ) -> Result<(), ApiError> {
        let written = self.write_status(binding, About::Nothing, |report| {
            report.sync_failed(message);
        });
        written.await.map(drop)
    }
}
