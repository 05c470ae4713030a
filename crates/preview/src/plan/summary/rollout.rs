//! The order of a rollout, its gates, and how it ends.

use windlass_api::text::count;
use windlass_plan::planner::forecast::{Run, Stage};
use windlass_views::groups::counted;
use windlass_views::table::line;

use super::super::gates::{self, Gates};
use super::super::text;
use super::titled;
use crate::forecast::{Change, Decided, End, Fate};

/// How many lines the steps of a rolling update take, and how many stages of a run are shown.
const STEPS: usize = 3;
const STAGES: usize = 6;

/// The last line is the outcome.
pub(super) fn section(decided: Option<&Decided>, gates: Option<&Gates>) -> String {
    let mut lines = Vec::new();
    if let Some(gates) = gates {
        lines.extend(gates.waiting_lines(counted));
        let no_run = gates.forecast.no_run.iter();
        lines.extend(no_run.map(|it| line(&format!("No new run starts: {}", it.message))));
        lines.extend(gates.forecast.run.iter().flat_map(run_lines));
    }
    let Some(decided) = decided else {
        return titled("ROLLOUT", &lines);
    };
    let pending = decided.pending.iter();
    lines.extend(
        pending.map(|it| format!("The hub has not processed {it} yet; this preview includes it")),
    );
    lines.extend(step_lines(&decided.rollout.steps));
    lines.extend(text::bake_sentence(&decided.rollout));
    for run in &decided.update_runs {
        let next = match run.clusters.is_empty() {
            true => String::new(),
            false => format!("; next: {}", counted(&run.clusters)),
        };
        lines.push(format!(
            "Update run {}: {}{next}",
            run.name,
            line(&run.message)
        ));
    }
    lines.push(outcome(decided, gates));
    titled("ROLLOUT", &lines)
}

fn outcome(decided: &Decided, gates: Option<&Gates>) -> String {
    let rollout = &decided.rollout;
    if rollout.end != End::Complete || rollout.steps.is_empty() {
        return text::describe_gated_end(rollout, gates, counted)
            .trim_end()
            .to_owned();
    }
    let selected = decided.clusters.iter();
    let selected = selected.filter(|it| matches!(it.fate, Fate::Picked | Fate::Kept));
    match selected.count() {
        0 => "In the end, no cluster has the app.".to_owned(),
        number => format!(
            "In the end, version {} is on {}, if every step becomes ready.",
            decided.snapshot.index,
            count(number, "cluster")
        ),
    }
}

/// The first steps, and one line for all others.
fn step_lines(steps: &[Vec<Change>]) -> Vec<String> {
    let single = if steps.len() > STEPS {
        STEPS - 1
    } else {
        steps.len()
    };
    let (first, rest) = steps.split_at(single);
    let numbered = (1..).zip(first);
    let mut lines = Vec::from_iter(
        numbered.map(|(at, it)| format!("{at}. {}", text::describe_step(it, counted))),
    );
    if let Some(most) = rest.iter().map(Vec::len).max() {
        let changes = text::describe_step(&rest.concat(), counted);
        let limit = if rest.iter().all(|it| it.len() == most) {
            ""
        } else {
            "up to "
        };
        lines.push(format!(
            "{}-{}. {changes}; {limit}{most} at a time",
            single + 1,
            steps.len()
        ));
    }
    lines
}

fn run_lines(run: &Run) -> Vec<String> {
    let [what, threshold] = gates::of_run(run);
    let mut lines = vec![what];
    lines.extend(run.failure_threshold.is_some().then_some(threshold));
    let (shown, hidden) = run.stages.split_at(run.stages.len().min(STAGES));
    for (number, stage) in (1..).zip(shown) {
        lines.extend(stage_lines(number, stage));
    }
    if !hidden.is_empty() {
        let clusters: usize = hidden.iter().map(|it| it.clusters.len()).sum();
        let stages = count(hidden.len(), "more stage");
        lines.push(format!(
            "then {stages}, with {}",
            count(clusters, "cluster")
        ));
    }
    if !run.removes.is_empty() {
        lines.push(format!(
            "{}. remove {}",
            run.stages.len() + 1,
            counted(&run.removes)
        ));
    }
    lines
}

/// The clusters of a stage, and one line for all its gates.
fn stage_lines(number: usize, stage: &Stage) -> Vec<String> {
    let title = format!("{number}. stage {}", line(&stage.name));
    let clusters = match stage.clusters.len() {
        0 => return vec![format!("{title}: no clusters")],
        1 => counted(&stage.clusters),
        _ => {
            let amount = gates::format_amount(&stage.max_concurrency);
            format!("{}; {amount} at a time", counted(&stage.clusters))
        }
    };
    let gates = gates::stage_gates(stage, gates::check_with_bounds).join("; ");
    let mut lines = vec![format!("{title}: {clusters}")];
    lines.extend((!gates.is_empty()).then(|| format!("   {gates}")));
    lines
}
