//! The stages for which a success counts.

use std::collections::HashMap;

use windlass_api::conditions::RunCondition;
use windlass_api::scoped::UpdateRun;
use windlass_gates::Class;
use windlass_status::runs;

use crate::planner::context::PlanContext;
use crate::planner::evidence::{Evidence, has_skipped_gates};
use crate::planner::gates::auto_run_record::{AutoRunRecord, StageId, StageIds, is_catch_up};
use crate::planner::stages::{StageSelectors, configured_stages};
use crate::planner::succeeded::LastSucceededVersion;

/// The stages in which the version of a successful run has run. A rollback without gates adds none that is new.
pub(super) fn of_run(context: &PlanContext<'_>, run: &UpdateRun) -> StageIds {
    let bound = context
        .selected_bindings()
        .filter(|it| it.version.is_some());
    let bound: HashMap<_, _> = bound.map(|it| (it.cluster, it)).collect();
    let (selectors, mut passed) = (StageSelectors::of_class(context), StageIds::new());
    let evidence = has_skipped_gates(run).then(|| Evidence::new(context));
    for (config, stage) in configured_stages(run) {
        let id = StageId::of(config);
        let mut checks = context.observed.class().into_iter().flat_map(Class::checks);
        let is_checked = checks.any(|it| it.applies_to(&config.name));
        for entry in stage
            .clusters
            .iter()
            .filter(|it| runs::is(&it.conditions, RunCondition::Succeeded))
        {
            let stored = bound.get(&*entry.cluster_name).copied();
            let counts = match &evidence {
                Some(evidence) => stored
                    .zip(context.version_from_run(run, entry))
                    .is_some_and(|(stored, version)| {
                        evidence.has_succeeded_in_stage(stored, &version)
                    }),
                // A stage that loses its clusters may end before its checks have a verdict.
                None => stored.is_some() || !is_checked,
            };
            if !counts {
                continue;
            } else if selectors.contains(&id) || is_catch_up(run) {
                passed.insert(id);
                break;
            }
            // The run had another strategy than the class has now.
            passed.extend(stored.and_then(|it| selectors.stage_of(it).cloned()));
        }
    }
    passed
}

/// The stages whose clusters have any version.
pub(super) fn in_use(context: &PlanContext<'_>) -> StageIds {
    let selectors = StageSelectors::of_class(context);
    let bound = context
        .selected_bindings()
        .filter(|it| it.version.is_some());
    bound
        .filter_map(|it| selectors.stage_of(it).cloned())
        .collect()
}

/// The record as it is written. If its success has no stages, it gets those that run the version now, before a run
/// takes that anywhere else. No record is written just for this.
pub(super) fn with_stages(context: &PlanContext<'_>, record: &AutoRunRecord) -> AutoRunRecord {
    let mut next = record.clone();
    if let Some(success) = next.success.as_mut().filter(|it| it.stages.is_none())
        && context.observed.auto_run_strategy.is_some()
    {
        let version = record.last_succeeded_version();
        let succeeded = version.and_then(|it| LastSucceededVersion::from_record(context, it, None));
        success.stages = succeeded.map(|it| it.stages().clone());
    }
    next
}
