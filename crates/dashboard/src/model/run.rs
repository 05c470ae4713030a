//! Update runs, and the confirmation prompts of actions.

use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::registry::keys::ROLLBACK_TO;
use windlass_api::scoped::{MetricCheck, Placement, UpdateRun};
use windlass_api::text::{self, agree, count};
use windlass_frontend::decisions::is_paused;
use windlass_frontend::rollback::Rollback;
use windlass_plan::planner::rollback::is_version_running;
use windlass_status::decisions::paused_condition;
use windlass_status::digest::Digest;
use windlass_views::run::newest_first;
use windlass_views::run::state::{ClusterState, Phase, StageState};
use windlass_views::run::step::{self, Step};
use windlass_views::run::view::{self, View};
use windlass_views::tone::Badge;

use crate::route::RunControlAction;

/// Lists update runs: unfinished runs first, then the newest.
pub(crate) fn list(runs: &[Arc<UpdateRun>], search: &str) -> Vec<View> {
    let mut all: Vec<View> = newest_first(runs).into_iter().map(view::of).collect();
    all.retain(|view| view.run.contains(search) || view.placement.contains(search));
    all.sort_by_key(|view| view.ended);
    all
}

pub(crate) struct RunPageView {
    /// The run's view model. The cluster lists of its stages may be truncated, but the counts are complete.
    pub view: View,
    /// The actions that a user can take now, with their button labels.
    pub actions: Vec<(RunControlAction, String)>,
    pub is_truncated: bool,
    /// The versions that the run replaces.
    pub replaced: Vec<u64>,
    /// Says that the placement is paused, while the run is not over.
    pub pause: Option<String>,
}

/// A rollback pauses its own placement, so this must not suggest that every run needs a resume.
fn pause_note(placement: Option<&Placement>) -> Option<String> {
    Some(format!(
        "{}. No cluster gets a new version until somebody resumes it. The pause doesn't hold a rollback to a version that has already run.",
        pause_message(placement?)?
    ))
}

/// Shows about `3 * rows` clusters, divided among the stages. Clusters that need attention are kept.
pub(crate) fn run_page_view(
    run: &UpdateRun,
    placement: Option<&Placement>,
    checks: &[Arc<MetricCheck>],
    rows: usize,
) -> RunPageView {
    let mut view = view::with_checks(run, checks.iter().map(Arc::as_ref));
    if let Some(placement) = placement {
        view.explain(placement);
    }
    let most = (3 * rows).div_ceil((view.stages.len() + view.rollback.len()).max(1));
    let mut is_truncated = false;
    for stage in view
        .stages
        .iter_mut()
        .chain(&mut view.rollback)
        .filter(|stage| stage.clusters.len() > most)
    {
        stage.clusters.sort_by_key(|cluster| cluster.state.rank());
        stage.clusters.truncate(most);
        is_truncated = true;
    }
    let mut actions = Vec::new();
    for (stage, request) in grantable_approvals(&view) {
        let action = RunControlAction::Approve(request.to_owned());
        actions.push((action, format!("Approve {stage}")));
    }
    if matches!(step::resuming(run), Ok(Step::To(_))) {
        actions.push((
            RunControlAction::Resume,
            resume_button_label(&view).to_owned(),
        ));
    }
    if matches!(step::stopping(run), Ok(Step::To(_))) {
        actions.push((RunControlAction::Stop, "Stop".to_owned()));
    }
    if placement.is_some_and(|it| is_version_running(it, run)) {
        actions.push((RunControlAction::Rollback, "Roll back".to_owned()));
    }
    RunPageView {
        pause: pause_note(placement).filter(|_| !view.is_over()),
        view,
        actions,
        is_truncated,
        replaced: super::change::replaced_versions(run, placement),
    }
}

/// The stage and the request of each approval that a user can give.
pub(crate) fn grantable_approvals(view: &View) -> Vec<(&str, &str)> {
    match view.is_over() {
        true => Vec::new(),
        false => view::pending_approvals(view),
    }
}

const fn resume_button_label(view: &View) -> &'static str {
    if view.stage == 0 { "Start" } else { "Resume" }
}

pub(crate) const fn phase_badge(phase: Phase) -> Badge {
    Badge(phase.tone(), phase.text())
}

pub(crate) const fn stage_badge(state: StageState) -> Badge {
    Badge(state.tone(), state.text())
}

pub(crate) const fn cluster_badge(state: ClusterState) -> Badge {
    Badge(state.tone(), state.text())
}

/// Says that a placement is paused, with the user and the reason once the hub has reported them.
pub(super) fn pause_message(placement: &Placement) -> Option<&str> {
    let reported = paused_condition(placement).map(|it| it.message.as_str());
    reported.or_else(|| is_paused(placement).then_some("The placement is paused"))
}

/// A confirmation prompt.
#[derive(Debug)]
pub(crate) struct Confirmation {
    pub title: String,
    pub effects: Vec<String>,
    pub button: &'static str,
    pub asks_for_reason: bool,
    /// Values that must not change before the user confirms: the object's UID, the runs that would end, the overrides
    /// that are restored, the pause that ends, and the version that it releases.
    pub(super) terms: Vec<String>,
}

impl Confirmation {
    pub(super) fn new(
        about: &impl ResourceExt,
        button: &'static str,
        what: &str,
        effects: Vec<String>,
    ) -> Self {
        Self {
            title: format!("{button} {what}?"),
            effects,
            button,
            asks_for_reason: false,
            terms: Vec::from_iter(about.uid()),
        }
    }

    /// The prompt for approving a request. `None` if the run does not wait for that request.
    pub(crate) fn approve(
        run: &UpdateRun,
        view: &View,
        placement: Option<&Placement>,
        request: &str,
    ) -> Option<Self> {
        let (name, _) = grantable_approvals(view)
            .into_iter()
            .find(|(_, pending)| *pending == request)?;
        let stage = view.stages.iter().find(|stage| stage.name == name)?;
        let task = stage
            .tasks
            .iter()
            .find(|task| task.approval_request.as_deref() == Some(request))?;
        let version = view.index.as_deref().unwrap_or("-");
        let mut effects = vec![match task.when {
            "before" => format!(
                "{} {} version {version} of {}.",
                count(stage.counts.total, "cluster"),
                agree(stage.counts.total, "gets", "get"),
                view.placement
            ),
            _ => format!(
                "The run continues past this stage with version {version} of {}.",
                view.placement
            ),
        }];
        effects.extend(
            view.notes_for_approvers()
                .iter()
                .map(|note| format!("{note}.")),
        );
        effects.extend(view.checks().map(|(stage, check)| {
            format!(
                "The check \"{}\" in {stage}: {}.",
                check.name,
                check.state.badge().1
            )
        }));
        effects.extend(
            (view.state == Phase::Stopped)
                .then(|| "The run is stopped, so this waits until you resume it.".to_owned()),
        );
        effects.extend(pause_note(placement));
        effects.extend(
            view.waits_for_check()
                .then(|| "The run still waits until its metric checks pass.".to_owned()),
        );
        effects.push("You can't withdraw an approval.".to_owned());
        let what = format!("stage {name} of {}", view.key());
        Some(Self::new(run, "Approve", &what, effects))
    }

    pub(crate) fn stop(run: &UpdateRun) -> Self {
        let effect = "The run starts no more clusters, and waits for those in progress. You can resume it later.";
        let what = ObjectKey::of(run).to_string();
        Self::new(run, "Stop", &what, vec![effect.to_owned()])
    }

    /// The prompt for resuming a run. `others` are the runs that it would supersede.
    pub(crate) fn resume(run: &UpdateRun, others: &[String]) -> Self {
        let effect = format!(
            "The run updates the remaining clusters of {}.",
            run.spec.placement_name
        );
        let button = resume_button_label(&view::of(run));
        Self::new(run, button, &ObjectKey::of(run).to_string(), vec![effect])
            .with_superseded_runs(others)
    }

    pub(crate) fn rollback(about: &impl ResourceExt, plan: &Rollback) -> Self {
        let spec = &plan.run.spec;
        let way = match plan.from == [plan.to] {
            true => format!(
                "back to the overrides and settings that version {} had before",
                plan.to
            ),
            false => format!(
                "from version {} to version {}",
                text::list(&plan.from),
                plan.to
            ),
        };
        let mut effects = vec![format!(
            "A new run takes the clusters {way}, with the stages and approvals of strategy {}.",
            spec.staged_rollout_strategy_name
        )];
        effects.push("If the placement has automatic runs and the hub has another version, it is paused until you resume it.".to_owned());
        effects.extend(plan.warning.iter().map(|warning| format!("{warning}.")));
        let what = format!("{} to version {}", spec.placement_name, plan.to);
        let mut question =
            Self::new(about, "Roll back", &what, effects).with_superseded_runs(&plan.ends);
        question.asks_for_reason = true;
        let request = plan.run.annotations().get(ROLLBACK_TO);
        question.terms.extend(request.cloned());
        question
    }

    fn with_superseded_runs(mut self, runs: &[String]) -> Self {
        self.effects.extend(
            runs.iter()
                .map(|run| format!("Run {run} is in progress, and ends.")),
        );
        self.terms.extend_from_slice(runs);
        self
    }

    /// Identifies the action and its terms. Other effects may change while the run progresses.
    pub(crate) fn digest(&self) -> String {
        Digest::of_bytes(format!("{:?} {}", self.terms, self.title).as_bytes()).to_string()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use windlass_views::run::target_version;

    use super::*;
    use crate::model::testing::{conditions, object, placement};

    fn run(state: &str, words: &str, stage: &str, task: &str) -> Arc<UpdateRun> {
        let cluster = |name: usize| json!({ "clusterName": name.to_string(), "conditions": conditions(if name == 7 { "Started" } else { "" }) });
        object(json!({
            "metadata": { "name": "r", "generation": 1 },
            "spec": { "placementName": "web", "stagedRolloutStrategyName": "s", "state": state },
            "status": { "conditions": conditions(words), "stagesStatus": [{
                "stageName": "prod", "conditions": conditions(stage), "clusters": Vec::from_iter((0..10).map(cluster)),
                "beforeStageTaskStatus": [{ "type": "Approval", "approvalRequestName": "q", "conditions": conditions(task) }],
            }] },
        }))
    }

    #[test]
    fn run_page_offers_only_the_possible_actions() {
        let asked = "ApprovalRequestCreated";
        for (state, words, stage, task, expected) in [
            ("Initialize", "Initialized", "", "", "Start"),
            ("Run", "Progressing", "Progressing", "", "Stop"),
            (
                "Run",
                "Progressing=False/UpdateRunWaiting",
                "Progressing",
                asked,
                "Approve prod, Stop",
            ),
            (
                "Stop",
                "Progressing=False/UpdateRunStopped",
                "Progressing",
                "",
                "Resume",
            ),
            ("Run", "Succeeded=False", "Progressing", asked, ""),
            ("Run", "Initialized=False", "", "", ""),
        ] {
            let actions = run_page_view(&run(state, words, stage, task), None, &[], 40).actions;
            let labels: Vec<String> = actions.into_iter().map(|(_, label)| label).collect();
            assert_eq!(labels.join(", "), expected, "{state} {words}");
        }
    }

    #[test]
    fn target_version_prefers_the_active_run() {
        let to = |index: &str, second: i64, words: &str| {
            let mut run = Arc::unwrap_or_clone(run("Run", words, "Progressing", ""));
            run.spec.resource_snapshot_index = Some(index.into());
            run.metadata.creation_timestamp = Some(windlass_api::Time(
                jiff::Timestamp::from_second(second).unwrap(),
            ));
            Arc::new(run)
        };
        for (runs, common, expected) in [
            (vec![], Some(3), Some(3)),
            (vec![], None, None),
            (vec![to("2", 1, "Progressing")], Some(1), Some(2)),
            (
                vec![to("2", 1, "Succeeded"), to("1", 2, "Progressing")],
                None,
                Some(1),
            ),
            (
                vec![to("2", 1, "Progressing"), to("1", 2, "Succeeded")],
                None,
                Some(2),
            ),
            (
                vec![to("1", 1, "Succeeded"), to("2", 2, "Succeeded=False")],
                None,
                Some(2),
            ),
            (vec![to("2", 1, "Succeeded=False")], Some(1), Some(1)),
            (
                vec![to("2", 1, "Progressing RolledBack=Unknown")],
                None,
                None,
            ),
        ] {
            assert_eq!(target_version(&runs, common), expected, "{runs:?}");
        }
    }

    #[test]
    fn run_page_offers_a_rollback_only_while_clusters_have_its_version() {
        // Columns: the index that the clusters run, whether the run has taken its clusters back, and the result.
        for (running, is_undone, expected) in [
            (2, false, true),
            (1, false, false),
            (3, false, false),
            (2, true, false),
        ] {
            let mut run = Arc::unwrap_or_clone(run("Run", "Succeeded=False", "", ""));
            let status = run.status.get_or_insert_default();
            status.resource_snapshot_index_used = Some("2".to_owned());
            status.rollback_status = is_undone.then(Vec::new);
            let mut web = Arc::unwrap_or_clone(placement("web", "2", "", &[]));
            let ledger = json!({"versions": [{"digest": "d", "index": running, "hash": "h"}], "running": "d"});
            web.annotations_mut().insert(
                windlass_api::registry::keys::LEDGER.to_owned(),
                ledger.to_string(),
            );
            let actions = run_page_view(&run, Some(&web), &[], 40).actions;
            assert_eq!(
                actions.len(),
                usize::from(expected),
                "{running} {is_undone}"
            );
        }
    }

    #[test]
    fn truncated_stage_still_lists_clusters_in_progress() {
        let shown = run_page_view(&run("Run", "Progressing", "Progressing", ""), None, &[], 1);
        let stage = &shown.view.stages[0];
        let names: Vec<&str> = stage
            .clusters
            .iter()
            .map(|cluster| &*cluster.name)
            .collect();
        assert_eq!(
            (names, stage.counts.total, shown.is_truncated),
            (vec!["7", "0", "1"], 10, true)
        );
    }

    #[test]
    fn an_approver_is_told_that_the_placement_is_paused() {
        let waiting = run(
            "Run",
            "Progressing",
            "Progressing",
            "ApprovalRequestCreated",
        );
        let ended = run("Run", "Succeeded", "Succeeded", "");
        for (words, expected) in [
            (Some("Paused"), true),
            (Some("Paused=False"), false),
            (None, false),
        ] {
            let web = words.map(|it| placement("web", "2", it, &[]));
            let web = web.as_deref();
            let question = Confirmation::approve(&waiting, &view::of(&waiting), web, "q").unwrap();
            let is_told = question
                .effects
                .iter()
                .any(|it| it.starts_with("about Paused. No cluster gets"));
            let on_page = |run: &UpdateRun| run_page_view(run, web, &[], 40).pause.is_some();
            assert_eq!(
                [is_told, on_page(&waiting), on_page(&ended)],
                [expected, expected, false],
                "{words:?}"
            );
        }
    }

    #[test]
    fn confirmation_is_bound_to_its_run_and_request() {
        let first = run(
            "Run",
            "Progressing",
            "Progressing",
            "ApprovalRequestCreated",
        );
        let mut second = (*first).clone();
        second.metadata.uid = Some("another".into());
        let digest = |run: &UpdateRun, request| {
            Confirmation::approve(run, &view::of(run), None, request).map(|asked| asked.digest())
        };
        assert_ne!(digest(&first, "q").unwrap(), digest(&second, "q").unwrap());
        assert_eq!(digest(&first, "other"), None);
        let resume = |others: &[String]| Confirmation::resume(&first, others).digest();
        assert_ne!(resume(&[]), resume(&["newer".into()]));
    }
}
