//! The hooks that each cluster would run.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::Serialize;
use windlass_api::scoped::Binding;
use windlass_objects::hooks::{Hook, HookEvent, HookPhase, HookTrigger};
use windlass_objects::manifest::Manifest;
use windlass_plan::overrides::resolved::Lists;
use windlass_plan::planner::DesiredPlacement;
use windlass_plan::planner::protection::is_protected;
use windlass_plan::removal::{selected, skips_delete_hooks, wants_abandon};
use windlass_status::defaults::EffectiveApply;

use super::division::ReplicaCountsByCluster;
use super::{HubState, variants};

/// Clusters that would run the same hooks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct HookGroup {
    pub clusters: Vec<String>,
    /// The hooks in their order.
    pub hooks: Vec<HookStep>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct HookStep {
    /// For example `pre-upgrade`.
    pub event: String,
    pub object: String,
}

/// The hooks of the clusters that get the latest version or lose the placement. The hub reads no cluster for this, so
/// a cluster without a binding counts as empty.
#[must_use]
pub fn preview_hooks(live: &HubState) -> Vec<HookGroup> {
    let Ok(selection) = &live.selection else {
        return Vec::new();
    };
    let (observed, goal) = (&live.picture, DesiredPlacement::of(&live.picture));
    if EffectiveApply::of(
        observed
            .strategy()
            .and_then(|it| it.apply_strategy.as_ref()),
    )
    .reports_diff()
    {
        return Vec::new();
    }
    let content = variants::snapshot_content(live, &goal.latest, selection);
    let is_deleted = observed.placement.metadata.deletion_timestamp.is_some();
    let wanted = goal.schedule.selected.iter().filter(|_| !is_deleted);
    let wanted = BTreeSet::from_iter(wanted.map(|it| it.cluster_name.as_str()));
    let bound =
        selected(&observed.bindings).filter(|it| !it.spec.resource_snapshot_name.is_empty());
    let bound: BTreeMap<&str, &Binding> =
        bound.map(|it| (&*it.spec.target_cluster, &**it)).collect();
    let is_protected = is_protected(&observed.placement);
    let runs_delete_hooks = !skips_delete_hooks(&observed.placement)
        && !(is_deleted && (wants_abandon(observed.strategy()) || is_protected));
    let is_behind = |binding: &Binding| {
        let (spec, overrides) = (&binding.spec, &observed.overrides);
        spec.resource_snapshot_name != goal.latest.name
            || Lists::of(spec) != overrides.lists(spec)
            || overrides.has_relevant_label_change(binding)
    };
    let (inputs, mut groups) = (
        variants::render_inputs(live),
        BTreeMap::<_, Vec<String>>::new(),
    );
    for &cluster in wanted.union(&bound.keys().copied().collect()) {
        let event = match bound.get(cluster) {
            None => Some(HookEvent::Install),
            Some(binding) if wanted.contains(cluster) => {
                is_behind(binding).then_some(HookEvent::Upgrade)
            }
            Some(_) => runs_delete_hooks.then_some(HookEvent::Delete),
        };
        let manifests = || {
            variants::render_for_cluster(
                live,
                &content,
                &ReplicaCountsByCluster::new(),
                &inputs,
                cluster,
            )
            .ok()
        };
        let hooks = event.and_then(|event| Some(hook_steps(&manifests()?, event)));
        if let Some(hooks) = hooks.filter(|it| !it.is_empty()) {
            groups.entry(hooks).or_default().push(cluster.to_owned());
        }
    }
    Vec::from_iter(
        groups
            .into_iter()
            .map(|(hooks, clusters)| HookGroup { clusters, hooks }),
    )
}

fn hook_steps(manifests: &[Arc<Manifest>], event: HookEvent) -> Vec<HookStep> {
    let mut hooks = Vec::from_iter(
        manifests
            .iter()
            .filter_map(|it| Some((Hook::from_manifest(it)?, &it.id))),
    );
    hooks.sort_by_cached_key(|(hook, id)| hook.sort_key(id));
    let mut steps = Vec::new();
    for at in [HookPhase::Pre, HookPhase::Post].map(|phase| HookTrigger::new(phase, event)) {
        let due = hooks.iter().filter(|(hook, _)| hook.is_due(at));
        steps.extend(due.map(|(_, id)| HookStep {
            event: at.to_string(),
            object: id.to_string(),
        }));
    }
    steps
}
