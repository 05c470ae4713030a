//! Which stage a cluster is in.

use kube_core::ResourceExt;
use windlass_api::run::{ClusterStatus, StageConfig, StageStatus};
use windlass_api::scoped::UpdateRun;
use windlass_scheduler::selector::Selector;

use super::context::PlanContext;
use super::ledger::StageId;
use super::stored::StoredBinding;

/// The stages of a strategy.
pub(super) struct StageSelectors<'a> {
    context: &'a PlanContext<'a>,
    all: Vec<(StageId, Selector<'a>, &'a StageConfig)>,
}

impl<'a> StageSelectors<'a> {
    fn new(context: &'a PlanContext<'a>, stages: impl Iterator<Item = &'a StageConfig>) -> Self {
        let all = stages.filter_map(|stage| {
            let selector = Selector::new(stage.label_selector.as_ref()?).ok()?;
            Some((StageId::of(stage), selector, stage))
        });
        Self {
            context,
            all: all.collect(),
        }
    }

    /// Those of automatic runs, or else of the last run that has set the target.
    pub(crate) fn of_placement(context: &'a PlanContext<'a>) -> Self {
        let observed = context.observed;
        let of_class = observed
            .auto_run_strategy
            .iter()
            .flat_map(|it| &it.spec.stages);
        let target = context
            .ledger
            .target
            .iter()
            .filter(|_| observed.auto_run_settings().is_none());
        Self::new(context, of_class.chain(target.flat_map(|it| &it.stages)))
    }

    /// Those that decide for which clusters a run's success counts. A tenant may write the strategy of a run, so that
    /// of the class comes first.
    pub(crate) fn for_run(context: &'a PlanContext<'a>, run: &'a UpdateRun) -> Self {
        match context.observed.auto_run_settings() {
            Some(_) => Self::of_placement(context),
            None => Self::new(context, configured_stages(run).map(|(config, _)| config)),
        }
    }

    pub(super) fn config(&self, stage: &StageId) -> Option<&'a StageConfig> {
        Some(self.all.iter().find(|it| it.0 == *stage)?.2)
    }

    /// None unless the cluster is in exactly one stage. After a failover, it has that of the cluster that it replaces.
    pub(super) fn stage_of(&self, stored: &StoredBinding<'_>) -> Option<&StageId> {
        let labels = match &stored.record.stage_of {
            Some(original) => {
                let member = self.context.member(&original.cluster);
                member.map_or(&original.labels, ResourceExt::labels)
            }
            None => self.context.labels(stored.cluster),
        };
        let mut matching = self.all.iter().filter(|(_, it, _)| it.matches(labels));
        let (id, ..) = matching.next()?;
        matching.next().is_none().then_some(id)
    }
}

/// The stages of a run, as its strategy had them when it began, each with its status.
pub(super) fn configured_stages(
    run: &UpdateRun,
) -> impl Iterator<Item = (&StageConfig, &StageStatus)> {
    run.status.iter().flat_map(|status| {
        let configs = status.strategy_snapshot.iter().flat_map(|it| &it.stages);
        configs.zip(status.stages_status.iter().flatten())
    })
}

/// The entries of the clusters in a run's rollback.
pub(super) fn rollback_clusters(run: &UpdateRun) -> impl Iterator<Item = &ClusterStatus> {
    let stages = run.status.iter().flat_map(|it| &it.rollback_status);
    stages.flatten().flat_map(|it| &it.clusters)
}
