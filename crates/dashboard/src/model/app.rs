//! A placement together with its update runs: what about it needs a person.

use windlass_api::ObjectKey;
use windlass_api::scoped::UpdateRun;
use windlass_frontend::decisions::is_paused;
use windlass_plan::planner::runs::is_run_of;
use windlass_status::decisions::paused_condition;
use windlass_views::app_summary::app_badge;
use windlass_views::overview::{ClusterContext, CopyState, Overview, PlacementWithEntries};
use windlass_views::run::state::Phase;
use windlass_views::run::{has_ended, newest_first, view};
use windlass_views::table::by_key;
use windlass_views::tone::{Badge, Tone};

use super::run::grantable_approvals;

pub(crate) struct App<'a> {
    pub overview: Overview<'a>,
    /// The word that `windlass status` has for it.
    pub state: Badge,
    /// Newest first.
    pub runs: Vec<&'a UpdateRun>,
    pub approvals: Vec<Approval>,
    /// The runs that a user has stopped.
    pub stopped: Vec<ObjectKey>,
    /// The newest run, if it has failed or is stuck, and the placement has not become ready since.
    pub failed_run: Option<ObjectKey>,
}

/// An approval that a run waits for.
pub(crate) struct Approval {
    pub run: ObjectKey,
    pub stage: String,
}

impl<'a> App<'a> {
    pub(crate) fn of(overview: Overview<'a>) -> Self {
        let mut runs = newest_first(overview.runs);
        runs.retain(|run| !has_ended(run) || is_run_of(overview.placement, run));
        let (mut approvals, mut stopped, mut failed_run) = (Vec::new(), Vec::new(), None);
        let current = runs.iter().enumerate();
        for (position, run) in current.filter(|(at, run)| *at == 0 || !has_ended(run)) {
            let view = view::of(run);
            approvals.extend(
                grantable_approvals(&view)
                    .into_iter()
                    .map(|(stage, _)| Approval {
                        run: view.key(),
                        stage: stage.to_owned(),
                    }),
            );
            if matches!(view.state, Phase::Stopping | Phase::Stopped) {
                stopped.push(view.key());
            }
            let counts = !view.ended || position == 0 && overview.readiness.0 != Tone::Good;
            if view.state.tone() == Tone::Bad && counts {
                failed_run.get_or_insert_with(|| view.key());
            }
        }
        Self {
            state: app_badge(overview.placement),
            overview,
            runs,
            approvals,
            stopped,
            failed_run,
        }
    }

    /// The apps, those with the worst news first.
    pub(crate) fn all(
        placed: &'a [PlacementWithEntries],
        context: &'a ClusterContext,
    ) -> Vec<Self> {
        let mut all = Vec::from_iter(placed.iter().map(|it| Self::of(it.overview(context))));
        // Ignore updates in progress, because rows would jump during each rollout.
        all.sort_by_cached_key(|app| {
            let news = [
                app.is_failing(),
                !app.approvals.is_empty(),
                app.is_paused() || !app.stopped.is_empty(),
            ];
            (news.map(|is_so| !is_so), by_key(&app.overview.key))
        });
        all
    }

    pub(crate) fn failed_clusters(&self) -> usize {
        let failed = self.overview.states.get(&CopyState::Failed);
        failed.copied().unwrap_or_default()
    }

    /// An app that is stalled still needs a person after its rollback.
    pub(crate) fn is_failing(&self) -> bool {
        [self.state.0, self.overview.readiness.0].contains(&Tone::Bad)
            || self.failed_clusters() > 0
            || self.failed_run.is_some()
    }

    /// A pause counts from when a user asks for it until the hub has ended it.
    pub(crate) fn is_paused(&self) -> bool {
        let placement = self.overview.placement;
        is_paused(placement) || paused_condition(placement).is_some()
    }
}
