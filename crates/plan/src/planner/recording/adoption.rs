//! What counts for versions that came while nothing was written down: before the first ledger, or before the stages.

use std::collections::BTreeMap;

use windlass_api::registry::keys;
use windlass_status::runs::has_succeeded;

use crate::planner::context::PlanContext;
use crate::planner::evidence::LoadedVersion;
use crate::planner::ledger::{Entry, Ledger, Outcome, Verdict};
use crate::planner::observed_state::ObservedState;
use crate::planner::rollback::unused_indexes;
use crate::planner::stages::StageSelectors;
use crate::planner::stored::StoredBinding;
use crate::planner::version::ResolvedVersion;
use crate::snapshots::LatestSnapshot;

/// The context of a plan, with the ledger that its steps read. What this adds is stored with the next change.
pub(in crate::planner) fn read_context<'a>(
    observed: &'a ObservedState,
    latest: &'a LatestSnapshot,
    policy_snapshot: &'a str,
) -> PlanContext<'a> {
    let mut context = PlanContext::new(observed, latest, policy_snapshot);
    let mut ledger = observed.ledger.clone();
    if observed.decided.get(keys::LEDGER).is_none() {
        add_versions_of_bindings(&context, &mut ledger);
        add_earlier_snapshot(&context, &mut ledger);
    }
    add_stages_of_last_success(&context, &mut ledger);
    context.ledger = ledger;
    context
}

/// Adds what the clusters have, and what was available on them before. If a cluster's last change was one of overrides,
/// nothing says in which order the clusters had theirs, so the past stays unknown.
fn add_versions_of_bindings<'a>(context: &'a PlanContext<'a>, ledger: &mut Ledger) {
    let all = context.selected_bindings();
    let now = all.clone().filter_map(|it| Some((it, it.version.clone()?)));
    let before = Vec::from_iter(all.filter_map(|it| {
        let record = it.record.last_available.as_ref()?;
        Some((it, context.versions.resolve_record(it.cluster, record)?))
    }));
    let is_ordered = before
        .iter()
        .all(|(stored, had)| stored.binding.spec.resource_snapshot_name != had.snapshot);
    let before = before.into_iter().filter(|_| is_ordered);
    let latest = LoadedVersion::new(context, context.latest_version());
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (stored, version) in before.chain(now).filter(|(_, it)| it.content.is_some()) {
        if let Some(index) = context.observed.groups.index_of(&version.snapshot) {
            let group = groups.entry((latest.is(stored.cluster, &version), index));
            group.or_default().push((stored, version));
        }
    }
    for ((is_latest, index), clusters) in groups {
        let version = match is_latest {
            true => Some(context.latest_version().clone()),
            false => {
                let apply = clusters.first().map(|(_, it)| it.apply.to_strategy());
                let each = clusters.iter();
                let each = each.map(|(stored, it)| (stored.cluster, it.overrides.as_snapshots()));
                context
                    .observed
                    .version_on_clusters(index, apply.as_ref(), each)
            }
        };
        if let Some(version) = version.filter(|_| !is_known(context, ledger, &clusters)) {
            // Only a rollback gives a cluster an earlier index.
            let has_gone_back = |stored: &StoredBinding<'_>| {
                let has = &stored.binding.spec.resource_snapshot_name;
                context
                    .observed
                    .groups
                    .index_of(has)
                    .is_some_and(|it| it < index)
            };
            let entry = Entry {
                outcome: match clusters.iter().all(|(it, _)| has_gone_back(it)) {
                    true => Outcome::Rejected,
                    false => Outcome::Open,
                },
                stages: needs_run(context, &clusters).then(BTreeMap::new),
                version,
                ..Entry::default()
            };
            insert_by_index(ledger, entry);
        }
    }
}

/// Bindings that KubeFleet has written remember no earlier version. The last snapshot that was in use stands for it.
fn add_earlier_snapshot(context: &PlanContext<'_>, ledger: &mut Ledger) -> Option<()> {
    let (observed, oldest) = (context.observed, &ledger.versions.first()?.version);
    let mut all = context.stored.iter();
    if observed.uses_runs() || all.any(|it| it.record.last_available.is_some()) {
        return None;
    }
    let masters = observed
        .groups
        .iter()
        .filter_map(|(_, it)| it.master.as_deref());
    let unused = unused_indexes(masters, observed.bindings.iter().map(|it| &**it), []);
    let earlier = observed.groups.iter().map(|(index, _)| *index);
    let index = earlier
        .filter(|it| *it < oldest.index && !unused.contains(it))
        .max()?;
    let each = context
        .selected_bindings()
        .map(|it| (it.cluster, (&it.binding.spec).into()));
    let entry = Entry {
        version: observed.version_on_clusters(index, oldest.apply.as_ref(), each)?,
        outcome: Outcome::Succeeded,
        ..Entry::default()
    };
    insert_by_index(ledger, entry);
    Some(())
}

fn is_known<'a>(
    context: &'a PlanContext<'a>,
    ledger: &'a Ledger,
    clusters: &[(&StoredBinding<'_>, ResolvedVersion)],
) -> bool {
    ledger.versions.iter().any(|entry| {
        let loaded = LoadedVersion::new(context, &entry.version);
        clusters
            .iter()
            .all(|(stored, it)| loaded.is(stored.cluster, it))
    })
}

/// With automatic runs, whether a cluster has its version from a run that is not known to have succeeded.
fn needs_run(
    context: &PlanContext<'_>,
    clusters: &[(&StoredBinding<'_>, ResolvedVersion)],
) -> bool {
    let observed = context.observed;
    let is_unproven = |stored: &StoredBinding<'_>| {
        let mut runs = observed.all_runs.iter();
        stored.record.update_run.is_some()
            && stored.record.rolled_back.is_none()
            && !runs.any(|run| stored.is_updated_by(run) && has_succeeded(run))
    };
    observed.auto_run_settings().is_some() && clusters.iter().any(|(it, _)| is_unproven(it))
}

fn insert_by_index(ledger: &mut Ledger, entry: Entry) {
    if ledger.entry(&entry.version.digest).is_none() {
        let mut all = ledger.versions.iter();
        let after = all.rposition(|it| it.version.index <= entry.version.index);
        ledger.versions.insert(after.map_or(0, |it| it + 1), entry);
    }
}

/// If the last success came without stages, it has passed those whose clusters have it or had it.
fn add_stages_of_last_success<'a>(context: &'a PlanContext<'a>, ledger: &mut Ledger) {
    let last = ledger.versions.iter_mut().rfind(|it| it.has_succeeded());
    let has_stages = context.observed.auto_run_strategy.is_some();
    let Some(entry) = last.filter(|it| has_stages && it.stages.is_none()) else {
        return;
    };
    let loaded = LoadedVersion::new(context, &entry.version);
    let has_run_it = |stored: &&StoredBinding<'_>| {
        let mut has = stored.version.iter();
        has.any(|it| loaded.has_resources_of(it))
            || loaded
                .on(stored.cluster)
                .is_some_and(|it| stored.had_available(&context.versions, &it))
    };
    let selectors = StageSelectors::of_placement(context);
    let running = context.stored.iter().filter(has_run_it);
    let passed = running.filter_map(|it| Some((selectors.stage_of(it)?.clone(), Verdict::Passed)));
    entry.stages = Some(BTreeMap::from_iter(passed)).filter(|it| !it.is_empty());
}
