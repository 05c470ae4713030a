//! The writes of bindings, and facts about bindings that are also needed outside a plan.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::Time;
use windlass_api::binding::BindingSpec;
use windlass_api::member::MemberCluster;
use windlass_api::placement::{ApplyStrategy, RolloutStrategy};
use windlass_api::scoped::Binding;
use windlass_status::assignment::Assignment;
use windlass_status::defaults::EffectiveApply;
use windlass_status::digest::Digest;

use crate::effect::Effect;
use crate::overrides::resolved::{Lists, Resolved};
use crate::snapshots::{Groups, LatestSnapshot};

/// The bindings to create, replace and delete.
#[derive(Debug, Default)]
pub struct BindingPlan {
    /// New bindings.
    pub create: Vec<Binding>,
    /// Changed bindings.
    pub replace: Vec<Binding>,
    /// Bindings to delete.
    pub delete: Vec<Arc<Binding>>,
    /// Names of bindings that the rollout's bounds or a failed write hold back.
    pub held: BTreeSet<String>,
    /// When to decide again even if nothing changes.
    pub wake_at: Option<Timestamp>,
}

impl BindingPlan {
    /// Whether there is nothing to write.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.create.is_empty() && self.replace.is_empty() && self.delete.is_empty()
    }

    /// The bindings once everything is written, as the API server returns them.
    #[must_use]
    pub fn after(&self, existing: &[Arc<Binding>], now: Timestamp) -> Vec<Arc<Binding>> {
        let replaced: BTreeMap<String, &Binding> = self
            .replace
            .iter()
            .map(|binding| (binding.name_any(), binding))
            .collect();
        let deleted: BTreeSet<String> = self.delete.iter().map(|b| b.name_any()).collect();
        let changed = |live: &Arc<Binding>| {
            let name = live.name_any();
            let next = match replaced.get(&name) {
                Some(next) => Arc::new(binding_after_write(next, Some(live))),
                None => Arc::clone(live),
            };
            if !deleted.contains(&name) {
                return Some(next);
            }
            let mut next = Arc::unwrap_or_clone(next);
            next.metadata.deletion_timestamp.get_or_insert(Time(now));
            (!next.finalizers().is_empty()).then(|| Arc::new(next))
        };
        let created = self
            .create
            .iter()
            .map(|new| Arc::new(binding_after_write(new, None)));
        existing.iter().filter_map(changed).chain(created).collect()
    }
}

/// A binding with the generation that it gets when it is written.
fn binding_after_write(next: &Binding, live: Option<&Binding>) -> Binding {
    let mut next = next.clone();
    let generation = live.and_then(|live| live.metadata.generation);
    let is_new = live.is_none_or(|live| live.spec != next.spec);
    next.metadata.generation = Some(generation.unwrap_or_default() + i64::from(is_new));
    next
}

/// Names of the clusters that exist and are not leaving.
#[must_use]
pub fn staying(clusters: &[Arc<MemberCluster>]) -> BTreeSet<String> {
    let stays = |cluster: &&Arc<MemberCluster>| cluster.metadata.deletion_timestamp.is_none();
    clusters
        .iter()
        .filter(stays)
        .map(|cluster| cluster.name_any())
        .collect()
}

/// Bindings that must be deleted because their cluster leaves or no longer exists. This follows from the clusters
/// alone, so it works even if nothing can be decided for the placement.
#[must_use]
pub fn of_leaving(existing: &[Arc<Binding>], members: &BTreeSet<String>) -> Vec<Arc<Binding>> {
    existing
        .iter()
        .filter(|binding| binding.metadata.deletion_timestamp.is_none())
        .filter(|binding| !members.contains(&binding.spec.target_cluster))
        .cloned()
        .collect()
}

/// Digests of what the bindings of a placement ask for. Most clusters ask for the same, and computing a digest takes
/// longer than any other decision about a cluster, so each is computed once.
#[derive(Debug, Default)]
pub struct Digests {
    /// Cached digests, by snapshot hash and override effect. Each key has only a few apply strategies.
    known: BTreeMap<(String, Effect), Vec<ApplyStrategyDigest>>,
}

/// An apply strategy, and the digest for it.
type ApplyStrategyDigest = (EffectiveApply, Digest);

impl Digests {
    /// Digest of what a binding asks for; none if its snapshot does not exist or is incomplete.
    pub fn of(
        &mut self,
        binding: &Binding,
        groups: &Groups,
        latest: &LatestSnapshot,
        overrides: &Resolved,
    ) -> Option<Digest> {
        let version = self.of_version(binding, groups, latest, overrides)?;
        Some(crate::shares::digest(version, binding))
    }

    /// As [`Self::of`], without the counts of divided replicas. No status refers to it if the binding has any.
    pub(crate) fn of_version(
        &mut self,
        binding: &Binding,
        groups: &Groups,
        latest: &LatestSnapshot,
        overrides: &Resolved,
    ) -> Option<Digest> {
        let effect = overrides.effect_of(binding);
        self.content_digest(Assignment::of(&binding.spec), effect, groups, latest)
    }

    /// The digest of a version whose overrides have this effect.
    pub(super) fn content_digest(
        &mut self,
        version: Assignment<'_>,
        effect: Option<Effect>,
        groups: &Groups,
        latest: &LatestSnapshot,
    ) -> Option<Digest> {
        let hash = match version.snapshot == latest.name {
            true => &latest.hash,
            false => groups.hash_of(version.snapshot)?,
        };
        let effect = effect.unwrap_or(Effect::Nothing);
        let known = self.known.entry((hash.to_owned(), effect)).or_default();
        if let Some((_, digest)) = known.iter().find(|(apply, _)| *apply == version.apply) {
            return Some(*digest);
        }
        let digest = version.digest(hash, &effect.variables());
        known.push((version.apply, digest));
        Some(digest)
    }
}

/// The spec of a cluster's binding, as far as its overrides depend on it.
#[must_use]
pub(crate) fn on(cluster: &str) -> BindingSpec {
    BindingSpec {
        target_cluster: cluster.to_owned(),
        ..BindingSpec::default()
    }
}

/// How a placement applies manifests, with the defaults filled in.
#[must_use]
pub fn apply_strategy(strategy: Option<&RolloutStrategy>) -> ApplyStrategy {
    EffectiveApply::of(strategy.and_then(|strategy| strategy.apply_strategy.as_ref())).written()
}

/// Names of the bindings that use the latest snapshot but lack something else that a rollout updates: overrides and,
/// unless the current strategy is unknown, the apply strategy.
#[must_use]
pub fn behind(
    existing: &[Arc<Binding>],
    latest: &LatestSnapshot,
    overrides: &Resolved,
    strategy: Option<Option<&RolloutStrategy>>,
) -> BTreeSet<String> {
    let wanted = strategy.map(|it| EffectiveApply::of(Some(&apply_strategy(it))));
    let is_behind = |live: &&Arc<Binding>| {
        let (spec, apply) = (&live.spec, live.spec.apply_strategy.as_ref());
        overrides.waits(spec)
            || Lists::of(spec) != overrides.lists(spec)
            || overrides.has_relevant_label_change(live)
            || wanted.is_some_and(|it| apply.is_none() || EffectiveApply::of(apply) != it)
    };
    let all = existing.iter();
    let on_latest = all.filter(|live| live.spec.resource_snapshot_name == latest.name);
    on_latest
        .filter(is_behind)
        .map(|live| live.name_any())
        .collect()
}
