//! Collects the facts about each placement that may want an object on the cluster.

use std::time::Duration;

use jiff::SignedDuration;
use kube::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::member::MemberCluster;
use windlass_api::names::is_reserved_namespace;
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::{ObjectKey, PLACEMENT_GROUP};
use windlass_cluster::error::none_if_refused;
use windlass_cluster::{ApiError, clock};
use windlass_objects::deletion::facts::HubFacts;
use windlass_objects::deletion::{Cause, Want};
use windlass_objects::manifest::ManifestId;
use windlass_plan::demand::{Bound, Picked, Reach, Selected, Stake, reach, selects_directly};
use windlass_plan::owner::named_by;
use windlass_plan::planner::rollback::rollback_in_force;
use windlass_plan::planner::status::selected_before;
use windlass_plan::record::ROLLED_BACK;
use windlass_status::defaults::EffectiveApply;
use windlass_status::omissions::omitted_entries;

use super::{DropTrigger, HubWants, find_manifest, is_manifest_of};
use crate::caches::addons::addon_placement_name;
use crate::decisions::ReconcileDecision;

/// How long a delivery waits for decisions. After that, it reports which placements it waits for, and retries.
const PATIENCE: Duration = Duration::from_secs(3);
/// How long a new, failing placement blocks the deletion of objects that its selectors don't name.
const FIRST_RETRIES: Duration = Duration::from_mins(5);
/// How long a new Addon may take to get its placement.
const FIRST_RENDER: SignedDuration = SignedDuration::from_mins(5);

impl HubWants {
    /// Records, for each object, which placements want it.
    pub(super) async fn add_all_references(
        &self,
        ids: &[ManifestId],
        all: &mut [HubFacts],
    ) -> Result<(), ApiError> {
        let world = &self.delivery.world;
        let cluster = world.cluster(self.cluster());
        let (asked, deadline) = (world.decisions.tick(), clock::monotonic() + PATIENCE);
        let has_charts = world
            .placements
            .get(&self.placement)
            .is_some_and(|own| may_have_envelopes(&own));
        for placement in world.placements.list() {
            if !self.may_reference(&placement, ids, has_charts) {
                continue;
            }
            let key = ObjectKey::of(&*placement);
            let is_there = || {
                world
                    .placements
                    .get(&key)
                    .is_some_and(|live| live.metadata.deletion_timestamp.is_none())
            };
            let queue = &world.queues.placements;
            match world
                .decisions
                .wait_for_current(&placement, queue, asked, deadline, is_there)
                .await
            {
                Some(decision) => {
                    let may_pick_later = decision.later.contains(self.cluster())
                        || self.awaits_namespace(&placement, cluster.as_deref());
                    self.add_placement_references(&placement, &decision, may_pick_later, ids, all)
                        .await?;
                }
                None if is_there() => add_to_all(all, &Want::Undecided(key)),
                None => {}
            }
        }
        if let Some(addon) = self.pending_addon_placement() {
            add_to_all(all, &Want::Undecided(addon));
        }
        Ok(())
    }

    /// Whether a ResourcePlacement may have passed the cluster over only because a report of its namespace is late.
    /// Its decision may rest on the `earlier` state of the cluster, or on the current one.
    fn awaits_namespace(&self, placement: &Placement, earlier: Option<&MemberCluster>) -> bool {
        let Some(namespace) = placement.metadata.namespace.as_deref() else {
            return false;
        };
        let current = self.delivery.world.cluster(self.cluster());
        let mut states = earlier.into_iter().chain(current.as_deref());
        states.any(|it| self.delivery.members.owes_namespace_report(it, namespace))
    }

    fn may_reference(&self, placement: &Placement, ids: &[ManifestId], has_charts: bool) -> bool {
        let is_own = placement.metadata.name.as_ref() == Some(&self.placement.name)
            && placement.metadata.namespace.as_deref().unwrap_or_default()
                == self.placement.namespace;
        let reaches = || ids.iter().any(|id| reach(placement, id) != Reach::No);
        // The chart of an Addon in a selected Namespace may contain objects of any namespace.
        let may_have_charts =
            || has_charts && (placement.status.is_none() || may_have_envelopes(placement));
        let apply = placement
            .spec
            .strategy
            .as_ref()
            .and_then(|strategy| strategy.apply_strategy.as_ref());
        placement.metadata.deletion_timestamp.is_none()
            && (is_own
                || (reaches() || placement.metadata.namespace.is_none() && may_have_charts())
                    && !EffectiveApply::of(apply).reports_diff())
    }

    async fn add_placement_references(
        &self,
        placement: &Placement,
        decision: &ReconcileDecision,
        may_pick_later: bool,
        ids: &[ManifestId],
        all: &mut [HubFacts],
    ) -> Result<(), ApiError> {
        let (contents, key) = (&self.delivery.contents, ObjectKey::of(placement));
        let (binding, is_own) = (self.binding_of(&key), key == self.placement);
        if is_own && binding.is_some() && matches!(self.occasion, DropTrigger::Removal(_)) {
            // The cluster is selected again, and the next binding takes over everything.
            add_to_all(all, &Want::Wanted(key));
            return Ok(());
        }
        let latest = match contents.selected_objects(&key, decision) {
            Some(catalog) => catalog,
            None => {
                let newest = self
                    .delivery
                    .world
                    .groups_of(&key)
                    .newest()
                    .unwrap_or_default();
                contents.catalog(&key, &newest.name).await?
            }
        };
        let bound = self.bound_versions(&key, binding.as_deref(), ids).await?;
        let mut may_pick = false;
        for ((id, assessment), bound) in ids.iter().zip(all).zip(bound) {
            let is_in_latest = latest.places(id);
            let mut reference = Stake {
                reach: reach(placement, id),
                selected: decision.selected,
                is_in_latest,
                is_new: decision.is_new,
                // An app that only waits for a Secret will bring no other objects than those that it has.
                has_just_failed: clock::monotonic() < decision.since + FIRST_RETRIES
                    && (decision.selection.is_none() || is_in_latest),
                must_confirm: is_own && assessment.cause != Cause::Evicted,
                bound,
                picked: Self::cluster_pick_state(binding.as_deref(), decision, may_pick_later),
            };
            if is_own && reference.is_in_latest && bound != Bound::With {
                let is_undone = self.is_rolled_back(placement, id, bound).await?;
                assessment.keeps_inherited = is_undone;
                reference.is_in_latest = !is_undone;
            }
            // If only a hub flag excludes the object, the placement still wants it, so a rename must not delete it.
            if reference.reach == Reach::Direct
                && reference.selected == Selected::Known
                && contents
                    .is_excluded_by_flags(id, &key, &self.placement)
                    .await?
                && (is_own || self.may_match_labels(placement, id).await?)
            {
                assessment.keeps_inherited |= is_own;
                reference.is_in_latest |= matches!(self.occasion, DropTrigger::Removal(_));
            }
            may_pick |= reference.wants().is_none() && reference.picked == Picked::Later;
            assessment.wants.extend(match reference.wants() {
                Some(true) => Some(Want::Wanted(key.clone())),
                Some(false) => None,
                None => Some(Want::Undecided(key.clone())),
            });
        }
        if may_pick {
            // Not every placement is reconciled when a cluster becomes eligible.
            let queues = &self.delivery.world.queues;
            queues.enqueue_for_binding_status(key);
        }
        Ok(())
    }

    /// Whether a placement's label selectors may match an object that no watch shows. If the hub can't read it, the
    /// labels of its last version count.
    async fn may_match_labels(
        &self,
        placement: &Placement,
        id: &ManifestId,
    ) -> Result<bool, ApiError> {
        if placement
            .spec
            .resource_selectors
            .iter()
            .all(|it| it.label_selector.is_none())
        {
            return Ok(true);
        }
        let (writer, contents) = (&self.delivery.writer, &self.delivery.contents);
        if let Some(kind) = self.delivery.discovery.kind(&id.gvk()).await? {
            let read = writer.get_dyn(&kind.resource, id.namespace.as_deref(), &id.name);
            if let Some(live) = none_if_refused(read.await)?.flatten() {
                return Ok(selects_directly(placement, id, live.labels()));
            }
        }
        let Some(last) = contents
            .last_version(&self.placement, id, |_, _| true)
            .await?
        else {
            return Ok(true);
        };
        let content = contents.get_without_caching(&last.snapshot).await?;
        let manifest = content.as_ref().and_then(|it| find_manifest(it, id));
        Ok(manifest.is_none_or(|it| {
            let labels = serde_json::from_value(it.object["metadata"]["labels"].clone());
            selects_directly(placement, id, &labels.unwrap_or_default())
        }))
    }

    fn cluster_pick_state(
        binding: Option<&Binding>,
        decision: &ReconcileDecision,
        may_pick_later: bool,
    ) -> Picked {
        match binding.filter(|binding| binding.spec.state != BindingState::Unscheduled) {
            Some(binding) if decision.held.contains(&binding.name_any()) => Picked::Behind,
            Some(_) => Picked::Yes,
            None if may_pick_later => Picked::Later,
            None => Picked::No,
        }
    }

    /// The version of each object that a binding asks for. Overrides are applied only if the snapshot has one of them.
    async fn bound_versions(
        &self,
        placement: &ObjectKey,
        binding: Option<&Binding>,
        ids: &[ManifestId],
    ) -> Result<Vec<Bound>, ApiError> {
        let Some(binding) = binding else {
            return Ok(vec![Bound::Without; ids.len()]);
        };
        let (contents, snapshot) = (
            &self.delivery.contents,
            &binding.spec.resource_snapshot_name,
        );
        let catalog = contents.catalog(placement, snapshot).await?;
        let mut rendered = None;
        let may_differ = !named_by(&binding.spec).is_empty() || catalog.has_cluster_rules();
        if may_differ && ids.iter().any(|id| catalog.places(id)) {
            let content = contents
                .get(&ObjectKey::namespaced(&placement.namespace, snapshot))
                .await?;
            rendered = content.and_then(|content| {
                self.delivery
                    .apply_overrides(binding, &content)
                    .manifests
                    .ok()
            });
        }
        let bound = |id: &ManifestId| match &rendered {
            _ if !catalog.places(id) => Bound::Without,
            Some(all) if !all.iter().any(|manifest| is_manifest_of(manifest, id)) => Bound::LeftOut,
            _ => Bound::With,
        };
        Ok(ids.iter().map(bound).collect())
    }

    /// Whether the cluster has gone back to a version without an object. Then the object is removed although the latest
    /// version contains it, unless it holds data.
    async fn is_rolled_back(
        &self,
        placement: &Placement,
        id: &ManifestId,
        bound: Bound,
    ) -> Result<bool, ApiError> {
        let DropTrigger::Version(content) = &self.occasion else {
            return Ok(false);
        };
        let is_marked = ROLLED_BACK.is_set(&self.binding);
        if is_marked && !windlass_migrate::rollback::has_left_objects(self.binding.annotations()) {
            return Ok(true);
        }
        // A new binding has no such mark. Nor has one that an ordinary run has given an earlier index.
        if bound != Bound::Without {
            return Ok(false);
        }
        if !placement.uses_runs() {
            return Ok(!is_marked
                && rollback_in_force(placement).is_some_and(|it| it.hash == content.hash));
        }
        let earlier = self
            .delivery
            .contents
            .last_version(&self.placement, id, |index, _| index < content.index);
        Ok(earlier.await?.is_none())
    }

    /// The future placement of a new Addon in the same namespace, which may be the same chart under a new name.
    fn pending_addon_placement(&self) -> Option<ObjectKey> {
        let world = &self.delivery.world;
        let own = world.placements.get(&self.placement);
        let own = own.filter(|own| own.labels().contains_key(keys::ADDON))?;
        world.addons.addons.list().into_iter().find_map(|addon| {
            let age = clock::now().duration_since(addon.creation_timestamp()?.0);
            let namespace = ManifestId {
                kind: "Namespace".to_owned(),
                name: addon.spec.namespace.clone(),
                ..ManifestId::default()
            };
            let key = ObjectKey::cluster(addon_placement_name(&addon));
            let is_coming = addon.metadata.deletion_timestamp.is_none()
                && age < FIRST_RENDER
                && world.placements.get(&key).is_none();
            // No placement selects a reserved namespace.
            let is_shared = match is_reserved_namespace(&namespace.name) {
                true => own
                    .spec
                    .resource_selectors
                    .iter()
                    .all(|it| it.kind != "Namespace"),
                false => reach(&own, &namespace) == Reach::Direct,
            };
            (is_coming && is_shared).then_some(key)
        })
    }
}

/// Whether a placement may select envelopes. Also true if its status lists only some resources.
fn may_have_envelopes(placement: &Placement) -> bool {
    let mut selected = selected_before(placement).iter();
    selected.any(|object| object.group.as_deref() == Some(PLACEMENT_GROUP))
        || placement
            .status
            .as_ref()
            .is_some_and(|status| omitted_entries(status).resources > 0)
}

fn add_to_all(all: &mut [HubFacts], want: &Want) {
    for assessment in all {
        assessment.wants.push(want.clone());
    }
}
