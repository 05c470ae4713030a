//! Bindings: what to write, from the scheduler's decision and the rollout's permission.
//!
//! The name of a binding follows from its placement and cluster, so creating the same one twice causes a conflict and
//! not a duplicate. A binding that can be rolled out at once is created as Bound, which saves a write.

mod gated;
mod rolling;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use windlass_api::binding::{BindingSpec, BindingState};
use windlass_api::collections::CollectMap;
use windlass_api::member::MemberCluster;
use windlass_api::placement::{ApplyStrategy, RolloutStrategy, RolloutStrategyType};
use windlass_api::scoped::Binding;
use windlass_api::snapshot::ClusterDecision;
use windlass_api::{ObjectKey, Time, finalizers, labels, names};
use windlass_render::data::only_retains;
use windlass_status::assignment::Assignment;
use windlass_status::defaults::{EffectiveApply, rollout_type};
use windlass_status::digest::Digest;

use self::rolling::{apply_rolling, roll};
use super::gates::Gates;
use super::gates::holds::{Held, Holds};
use super::move_edits::Edits;
use super::picture::Picture;
use super::{records, retention, slots};
use crate::binding_status::report::version_digest;
use crate::overrides::permission::Effect;
use crate::overrides::resolved::{Lists, Resolved};
use crate::overrides::{permission, pinned};
use crate::removal;
use crate::snapshots::{Groups, LatestSnapshot};

/// The former name of [`Desired`].
#[deprecated(note = "use `Desired`")]
pub type Decided<'a> = Desired<'a>;

/// The state that the bindings should reach: which clusters get which snapshots.
pub struct Desired<'a> {
    /// The clusters that the scheduler chose.
    pub selected: &'a [ClusterDecision],
    /// Name of the latest policy snapshot.
    pub policy_snapshot: &'a str,
    /// The latest resource snapshot.
    pub latest: &'a LatestSnapshot,
}

/// The inputs that all functions in this module share.
struct Inputs<'a> {
    picture: &'a Picture,
    holds: &'a Holds<'a>,
    desired: &'a Desired<'a>,
    edits: &'a Edits,
    /// Key of the placement.
    key: ObjectKey,
    /// Clusters that exist and don't leave.
    members: BTreeSet<String>,
}

/// The bindings to create, replace and delete.
#[derive(Debug, Default)]
pub struct BindingPlan {
    /// New bindings.
    pub create: Vec<Binding>,
    /// Changed bindings.
    pub replace: Vec<Binding>,
    /// Bindings to delete.
    pub delete: Vec<Arc<Binding>>,
    /// Names of bindings that the rollout's bounds hold back.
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
            .collect_map();
        let deleted: BTreeSet<String> = self.delete.iter().map(|b| b.name_any()).collect();
        let changed = |live: &Arc<Binding>| {
            let name = live.name_any();
            let next = match replaced.get(&name) {
                Some(next) => Arc::new(written(next, Some(live))),
                None => Arc::clone(live),
            };
            if !deleted.contains(&name) {
                return Some(next);
            }
            let mut next = Arc::unwrap_or_clone(next);
            next.metadata.deletion_timestamp.get_or_insert(Time(now));
            (!next.finalizers().is_empty()).then(|| Arc::new(next))
        };
        let created = self.create.iter().map(|new| Arc::new(written(new, None)));
        existing.iter().filter_map(changed).chain(created).collect()
    }
}

/// A binding with the generation that it gets when it is written.
fn written(next: &Binding, live: Option<&Binding>) -> Binding {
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
        .filter(|binding| leaves(binding, members))
        .cloned()
        .collect()
}

fn leaves(binding: &Binding, members: &BTreeSet<String>) -> bool {
    !members.contains(&binding.spec.target_cluster)
}

/// Digest of what a binding asks for; none if its snapshot does not exist or is incomplete.
#[must_use]
pub fn digest_of(
    binding: &Binding,
    groups: &Groups,
    latest: &LatestSnapshot,
    overrides: &Resolved,
) -> Option<Digest> {
    Digests::default().of(binding, groups, latest, overrides)
}

/// Digests of what the bindings of a placement ask for. Most clusters ask for the same, and computing a digest takes
/// longer than any other decision about a cluster, so each is computed once.
#[derive(Debug, Default)]
pub struct Digests {
    /// Cached digests, by snapshot hash and override effect. Each key has only a few apply strategies.
    known: BTreeMap<(String, Effect), Vec<Known>>,
}

/// An apply strategy, and the digest for it.
type Known = (Option<ApplyStrategy>, Digest);

impl Digests {
    /// As [`digest_of`], but cached.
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
    pub fn of_version(
        &mut self,
        binding: &Binding,
        groups: &Groups,
        latest: &LatestSnapshot,
        overrides: &Resolved,
    ) -> Option<Digest> {
        let name = &binding.spec.resource_snapshot_name;
        let hash = if *name == latest.name {
            &latest.hash
        } else {
            groups.by_name(name)?.1.hash()?
        };
        let effect = overrides.effect_of(binding).unwrap_or(Effect::Nothing);
        let known = self.known.entry((hash.to_owned(), effect)).or_default();
        let strategy = &binding.spec.apply_strategy;
        if let Some((_, digest)) = known.iter().find(|(known, _)| known == strategy) {
            return Some(*digest);
        }
        let digest = version_digest(binding, hash, effect);
        known.push((strategy.clone(), digest));
        Some(digest)
    }
}

/// A binding as it would be with the latest version, without its status.
fn target_of(inputs: &Inputs<'_>, apply: &ApplyStrategy, binding: &Binding) -> Binding {
    let mut target = Binding {
        metadata: binding.metadata.clone(),
        spec: binding.spec.clone(),
        status: None,
    };
    let (latest, overrides) = (inputs.desired.latest, &inputs.picture.overrides);
    retarget(latest, overrides, apply, &mut target);
    target
}

/// Decides which bindings to create, replace and delete.
#[must_use]
pub fn plan(picture: &Picture, desired: &Desired<'_>) -> BindingPlan {
    let (gates, active) = (Gates::default(), retention::active(picture));
    plan_gated(
        &Holds::of(&active, &gates).within(picture),
        (desired, &Edits::default()),
        &mut Held::default(),
    )
}

/// As [`plan`], with the edits of moves. Records what the placement's gates hold back.
pub(super) fn plan_gated(
    holds: &Holds<'_>,
    (desired, edits): (&Desired<'_>, &Edits),
    held: &mut Held,
) -> BindingPlan {
    let picture = holds.picture;
    let inputs = &Inputs {
        picture,
        holds,
        desired,
        edits,
        key: picture.key(),
        members: staying(&picture.clusters),
    };
    let mut wanted = desired_bindings(inputs);
    let mut plan = BindingPlan::default();
    if rollout_type(inputs.picture.strategy()) == RolloutStrategyType::RollingUpdate {
        let rolling = roll(inputs, &wanted, held);
        apply_rolling(inputs, &mut wanted, &rolling);
        plan.held = rolling.held.into_iter().collect();
        plan.wake_at = rolling.wake_at;
    } else {
        for binding in &mut wanted {
            records::pin_labels(&picture.overrides, &mut binding.next);
            let never_bound = binding.next.spec.resource_snapshot_name.is_empty();
            binding.gone |= binding.next.spec.state == BindingState::Unscheduled && never_bound;
        }
    }
    for mut binding in wanted {
        records::copy_overrides(picture, &mut binding.next);
        match binding.live {
            Some(live) if live.metadata.deletion_timestamp.is_some() => {}
            Some(live) if binding.gone => plan.delete.push(live),
            Some(live)
                if live.spec != binding.next.spec || live.metadata != binding.next.metadata =>
            {
                plan.replace.push(binding.next);
            }
            Some(_) => {}
            None if binding.gone => {}
            None => plan.create.push(binding.next),
        }
    }
    plan
}

struct Wanted {
    live: Option<Arc<Binding>>,
    next: Binding,
    gone: bool,
}

/// The bindings after the scheduler's decision. Their snapshots and overrides have not changed yet.
fn desired_bindings(inputs: &Inputs<'_>) -> Vec<Wanted> {
    let decisions: BTreeMap<&str, &ClusterDecision> = inputs
        .desired
        .selected
        .iter()
        .map(|decision| (decision.cluster_name.as_str(), decision))
        .collect_map();
    let mut all: Vec<Wanted> = inputs
        .picture
        .bindings
        .iter()
        .map(|live| existing(inputs, &decisions, live))
        .collect();
    drop_duplicates(&mut all);
    let mut taken: BTreeSet<&str> = BTreeSet::new();
    let mut ending: BTreeMap<&str, Vec<&Binding>> = BTreeMap::new();
    for binding in &inputs.holds.whole.bindings {
        let cluster = binding.spec.target_cluster.as_str();
        if removal::can_be_called_off(binding, inputs.picture.strategy()) || only_retains(binding) {
            // A new binding for the cluster stops this removal, and takes over the remaining objects.
            ending.entry(cluster).or_default().push(binding);
        } else {
            taken.insert(cluster);
        }
    }
    for (cluster, decision) in decisions {
        if !taken.contains(cluster) {
            let ending = ending.remove(cluster).unwrap_or_default();
            all.push(Wanted {
                live: None,
                next: new_binding(inputs, decision, &ending),
                gone: false,
            });
        }
    }
    gated::note_replacements(inputs, &mut all);
    all
}

/// Keeps one binding per cluster. If the answer to a create is lost while the cluster's last binding disappears, the
/// next attempt uses another name. The objects stay with the other binding.
fn drop_duplicates(all: &mut [Wanted]) {
    let mut first: BTreeMap<&str, usize> = BTreeMap::new();
    let mut duplicates = Vec::new();
    let rank = |at: usize| {
        (
            all[at].next.spec.resource_snapshot_name.is_empty(),
            all[at].next.creation_timestamp(),
        )
    };
    for (at, binding) in all.iter().enumerate() {
        if binding.next.metadata.deletion_timestamp.is_none() {
            let kept = first.entry(&binding.next.spec.target_cluster).or_insert(at);
            if *kept != at {
                duplicates.push(if rank(at) < rank(*kept) {
                    std::mem::replace(kept, at)
                } else {
                    at
                });
            }
        }
    }
    for at in duplicates {
        all[at].gone = true;
    }
}

fn existing(
    inputs: &Inputs<'_>,
    decisions: &BTreeMap<&str, &ClusterDecision>,
    live: &Arc<Binding>,
) -> Wanted {
    let mut next = (**live).clone();
    let mut gone = false;
    if live.metadata.deletion_timestamp.is_none() {
        finalizers::add(&mut next, labels::WORK_FINALIZER);
        removal::note(&mut next, inputs.picture.strategy());
        match decisions.get(live.spec.target_cluster.as_str()) {
            Some(decision) => keep(inputs, &mut next, decision),
            None if leaves(live, &inputs.members) => gone = true,
            None if inputs.edits.removed.contains(&live.spec.target_cluster) => gone = true,
            None => {
                slots::forget(&mut next);
                removal::give_up(&mut next);
            }
        }
    }
    Wanted {
        live: Some(Arc::clone(live)),
        next,
        gone,
    }
}

fn keep(inputs: &Inputs<'_>, next: &mut Binding, decision: &ClusterDecision) {
    if next.spec.scheduling_policy_snapshot_name != inputs.desired.policy_snapshot {
        inputs
            .desired
            .policy_snapshot
            .clone_into(&mut next.spec.scheduling_policy_snapshot_name);
        next.spec.cluster_decision = decision.clone();
    }
    if next.spec.state == BindingState::Unscheduled {
        next.spec.state = if next.spec.resource_snapshot_name.is_empty() {
            BindingState::Scheduled
        } else {
            BindingState::Bound
        };
        next.annotations_mut()
            .retain(|key, _| key != labels::PREVIOUS_BINDING_STATE && key != labels::EVICTED);
    }
    inputs.edits.apply(inputs.holds, next);
}

/// The first name for a cluster that none of its `ending` bindings has.
fn free_name(key: &ObjectKey, cluster: &str, ending: &[&Binding]) -> String {
    let mut seed = format!("{key}/{cluster}");
    loop {
        seed = Digest::of_bytes(seed.as_bytes()).to_string();
        let name = names::binding(&key.name, cluster, &seed[..8]);
        if ending.iter().all(|binding| binding.name_any() != name) {
            return name;
        }
    }
}

fn new_binding(inputs: &Inputs<'_>, decision: &ClusterDecision, ending: &[&Binding]) -> Binding {
    let cluster = &decision.cluster_name;
    let name = free_name(&inputs.key, cluster, ending);
    let mut binding = Binding::new(
        &name,
        BindingSpec {
            state: BindingState::Scheduled,
            scheduling_policy_snapshot_name: inputs.desired.policy_snapshot.to_owned(),
            target_cluster: cluster.clone(),
            cluster_decision: decision.clone(),
            apply_strategy: Some(apply_strategy(inputs.picture.strategy())),
            ..Default::default()
        },
    )
    .within(&inputs.key.namespace);
    binding.metadata.labels = Some(BTreeMap::from([(
        labels::PARENT_PLACEMENT.to_owned(),
        inputs.key.name.clone(),
    )]));
    binding.metadata.finalizers = Some(vec![labels::WORK_FINALIZER.to_owned()]);
    removal::note(&mut binding, inputs.picture.strategy());
    inputs.edits.apply(inputs.holds, &mut binding);
    binding
}

/// How a placement applies manifests, with the defaults filled in.
#[must_use]
pub fn apply_strategy(strategy: Option<&RolloutStrategy>) -> ApplyStrategy {
    EffectiveApply::of(strategy.and_then(|strategy| strategy.apply_strategy.as_ref())).written()
}

fn retarget(
    latest: &LatestSnapshot,
    overrides: &Resolved,
    apply: &ApplyStrategy,
    binding: &mut Binding,
) {
    let spec = &mut binding.spec;
    let lists = overrides.lists(spec);
    let wanted = Assignment::new(&latest.name, lists.as_snapshots(), Some(apply));
    // KubeFleet's hub writes fewer defaults into the spec. A strategy with the same meaning stays, because rewriting it
    // would apply everything again.
    let before = spec.apply_strategy.take();
    wanted.write_to(spec);
    if before.is_some() && EffectiveApply::of(before.as_ref()) == wanted.apply {
        spec.apply_strategy = before;
    }
    spec.state = BindingState::Bound;
    let effect = overrides.effect(&binding.spec);
    permission::grant(binding, effect);
    pinned::unpin(binding);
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
    let wanted = strategy.map(apply_strategy);
    existing
        .iter()
        .filter(|live| live.spec.resource_snapshot_name == latest.name)
        .filter(|live| {
            let spec = &live.spec;
            let apply = wanted.as_ref().or(spec.apply_strategy.as_ref());
            let mut target = Binding::clone(live);
            retarget(
                latest,
                overrides,
                &apply.cloned().unwrap_or_default(),
                &mut target,
            );
            overrides.waits(spec)
                || Lists::of(spec) != Lists::of(&target.spec)
                || overrides.effect_of(live) != permission::granted(&target)
                || wanted.is_some() && spec.apply_strategy != target.spec.apply_strategy
        })
        .map(|live| live.name_any())
        .collect()
}
