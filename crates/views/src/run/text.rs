//! Formats update runs for the terminal.

use std::collections::BTreeSet;
use std::fmt::Write;

use jiff::Timestamp;
use kube_core::Resource;
use windlass_api::run::TaskType;
use windlass_api::scoped::{Scope, UpdateRun};
use windlass_api::text;
use windlass_status::duration;

use super::check::{Check, describe};
use super::cluster_groups;
use super::state::{AutoRun, CheckState, ClusterState, Phase, TaskState};
use super::view::{Cluster, Counts, Stage, Task, View};
use crate::groups::{WIDE_HINT, counted};
use crate::naming::fleet_name;
use crate::table::{age, age_or_dash, cells, line, table, truncated_table};

/// The number of measurements that the text shows of each check.
const RECENT: usize = 10;

/// Formats a table with one row per update run.
pub fn list(runs: &[View], wide: bool, now: Timestamp) -> String {
    if runs.is_empty() {
        return "there are no update runs\n".to_owned();
    }
    let mut rows = vec![heading(wide)];
    rows.extend(runs.iter().map(|run| list_row(run, wide, now)));
    table(&rows)
}

/// The heading of the table of update runs.
pub fn heading(wide: bool) -> Vec<String> {
    let mut row = cells([
        "RUN",
        "PLACEMENT",
        "VERSION",
        "STAGE",
        "DONE",
        "FAILED",
        "SKIPPED",
        "STATE",
        "SINCE",
    ]);
    if wide {
        row.extend(cells(["STRATEGY", "MESSAGE"]));
    }
    row
}

/// A run's row in the table of update runs.
pub fn list_row(run: &View, wide: bool, now: Timestamp) -> Vec<String> {
    let counts = run.counts;
    let mut row = cells([
        &run.key().to_string(),
        &run.placement,
        run.index.as_deref().unwrap_or("-"),
        &format!("{}/{}", run.stage, run.stages_total),
        &done_cell(run),
        &counts.failed.to_string(),
        &counts.skipped.to_string(),
        &format!("{}{}", run.state.text(), origin_suffix(run)),
        &age_or_dash(run.since.as_ref(), now),
    ]);
    if wide {
        row.extend([line(&run.strategy), line(&run.message)]);
    }
    row
}

/// The clusters that have the run's version. Those that a failed or aborted run has taken back no longer do.
fn done_cell(run: &View) -> String {
    fn clusters(stages: &[Stage], state: ClusterState) -> BTreeSet<&str> {
        let all = stages.iter().flat_map(|stage| &stage.clusters);
        let found = all.filter(|cluster| cluster.state == state);
        found.map(|cluster| cluster.name.as_str()).collect()
    }
    let back = clusters(&run.rollback, ClusterState::Back);
    let done = clusters(&run.stages, ClusterState::Updated);
    let (done, total) = (done.difference(&back).count(), run.counts.total);
    match back.len() {
        0 => format!("{done}/{total}"),
        back => format!("{done}/{total} ({back} back)"),
    }
}

fn origin_suffix(run: &View) -> String {
    let origin = run.auto_run.map(|origin| format!(" ({})", origin.text()));
    origin.unwrap_or_default()
}

/// The run's name for `--output name`.
pub fn name(run: &View) -> String {
    let scope = Scope::of_namespace(run.namespace.as_deref());
    fleet_name(&UpdateRun::kind(&scope), &run.run)
}

/// The progress of a run, in one line.
pub fn progress(run: &View) -> String {
    let mut text = format!("{} {}", run.key(), run.state.text());
    if !run.message.is_empty() {
        let _ = write!(text, ": {}", line(&run.message));
    }
    let _ = write!(text, "; {}", reported(run.counts));
    for (stage, check) in run.checks() {
        if check.applies || check.state == CheckState::Failed {
            let (name, state) = (&check.name, check.state.badge().1);
            let _ = write!(
                text,
                "; check {name} in {stage} {state}: {}",
                line(&check.message)
            );
        }
    }
    text
}

/// Describes how many clusters are done.
pub fn reported(counts: Counts) -> String {
    let mut text = format!(
        "{} of {} done",
        counts.done,
        text::count(counts.total, "cluster")
    );
    for (count, what) in [(counts.failed, "failed"), (counts.skipped, "skipped")] {
        if count > 0 {
            let _ = write!(text, ", {count} {what}");
        }
    }
    text
}

/// The full status of a run. Suggested commands end with `flags`, such as ` -n web --context hub`. With a limit,
/// finished clusters are omitted first.
pub fn show(run: &View, flags: &str, now: Timestamp, limit: Option<usize>) -> String {
    let clusters = |stages: &[Stage]| format_clusters(stages, now, limit);
    overview(run, flags, now) + &cluster_sections(run, &text::list(&run.joined_clusters), &clusters)
}

/// As [`show`], with a row for each group of clusters.
#[must_use]
pub fn summary(run: &View, flags: &str, now: Timestamp) -> String {
    let joined = counted(&run.joined_clusters);
    let text = overview(run, flags, now) + &cluster_sections(run, &joined, &cluster_groups::table);
    match cluster_groups::is_abridged(&run.stages) || cluster_groups::is_abridged(&run.rollback) {
        true => text + "\n" + WIDE_HINT,
        false => text,
    }
}

/// The state of a run, and its stages, tasks and checks.
fn overview(run: &View, flags: &str, now: Timestamp) -> String {
    let mut text = format!(
        "{}{}: placement {}, version {}, strategy {}\n{} for {}; {}\n",
        run.key(),
        origin_suffix(run),
        run.placement,
        run.index.as_deref().unwrap_or("-"),
        run.strategy,
        run.state.text(),
        age_or_dash(run.since.as_ref(), now),
        reported(run.counts),
    );
    if !run.message.is_empty() {
        let _ = writeln!(text, "  {}", line(&run.message));
    }
    for note in gate_notes(run, flags)
        .into_iter()
        .chain(next_step_hint(run, flags))
    {
        let _ = writeln!(text, "  {note}");
    }
    if !run.stages.is_empty() {
        let _ = write!(text, "\n{}", format_stages(&run.stages, now));
    }
    if run.stages.iter().any(|stage| !stage.tasks.is_empty()) {
        let _ = write!(text, "\n{}", format_tasks(run, flags, now));
    }
    text + &format_checks(run, now)
}

fn cluster_sections(
    run: &View,
    joined: &str,
    cluster_table: &dyn Fn(&[Stage]) -> String,
) -> String {
    let mut text = cluster_table(&run.stages);
    if !run.joined_clusters.is_empty() {
        let _ = writeln!(text, "\nClusters that wait for the next run: {joined}");
    }
    if !run.rollback.is_empty() {
        let Counts { done, total, .. } = Counts::of_stages(&run.rollback);
        let back = text::part_are(done, total, "cluster");
        let _ = writeln!(text, "\nRollback: {back} back");
        text.push_str(&cluster_table(&run.rollback));
    }
    text
}

/// The next step for the user, if there is one.
fn next_step_hint(run: &View, flags: &str) -> Option<String> {
    let name = &run.run;
    match run.state {
        Phase::Pending => Some("the hub has not started on it yet; is the hub running?".to_owned()),
        Phase::Initialized => Some(format!("to start it: windlass run start {name}{flags}")),
        Phase::Stopped => Some(format!("to resume it: windlass run resume {name}{flags}")),
        _ => None,
    }
}

/// What the state and the message of a run leave out about its class.
fn gate_notes(run: &View, flags: &str) -> Vec<String> {
    let mut notes = Vec::from_iter(run.notes_for_approvers().into_iter().map(line));
    if run.auto_run == Some(AutoRun::CatchUp) {
        notes.push(
            "this run changes only the clusters that lag behind the last version that succeeded"
                .to_owned(),
        );
    }
    let failure = run.stages.iter().find_map(Stage::failed_check);
    notes.extend(failure.filter(|why| !run.message.contains(why)).map(line));
    for (stage, check) in run.checks().filter(|(_, check)| run.is_stuck_on(check)) {
        let (run, name) = (&run.run, &check.name);
        notes.push(format!(
            "to continue without check {name}: windlass run skip {run} {name} {stage}{flags}"
        ));
    }
    notes
}

/// A table of the checks. Each row is followed by the check's message and its recent measurements.
fn format_checks(run: &View, now: Timestamp) -> String {
    let mut rows = vec![cells([
        "CHECK", "STAGE", "STATE", "LIMITS", "PASSES", "FAILURES", "NEXT",
    ])];
    rows.extend(
        run.checks()
            .map(|(stage, check)| check_row(stage, check, now)),
    );
    if rows.len() == 1 {
        return String::new();
    }
    let table = table(&rows);
    let mut rows = table.lines();
    let mut text = format!("\n{}\n", rows.next().unwrap_or_default());
    for (row, (_, check)) in rows.zip(run.checks()) {
        let _ = writeln!(text, "{row}\n  {}", line(&check.message));
        if let Some(query) = &check.query {
            let _ = writeln!(text, "  query: {}", line(query));
        }
        let mut recent = check.measurements.rchunks(RECENT);
        if let Some((recent, last)) = recent.next().zip(check.measurements.last()) {
            let values = line(&Vec::from_iter(recent.iter().map(describe)).join(", "));
            let _ = writeln!(
                text,
                "  measured: {values}; the last {} ago",
                age(last.time.0, now)
            );
        }
    }
    text
}

fn check_row(stage: &str, check: &Check, now: Timestamp) -> Vec<String> {
    let dash = || "-".to_owned();
    let [passes, failures] = check.counts().unwrap_or_else(|| [dash(), dash()]);
    let bounds = Some(line(&check.bounds_text())).filter(|text| !text.is_empty());
    let next = check
        .next_measurement_time
        .as_ref()
        .map(|next| match next.0 > now {
            true => format!("in {}", age(now, next.0)),
            false => "due".to_owned(),
        });
    cells([
        &line(&check.name),
        stage,
        &format!(
            "{}{}",
            check.state.badge().1,
            if check.dry_run { " (dry run)" } else { "" }
        ),
        &bounds.unwrap_or_else(dash),
        &passes,
        &failures,
        &next.unwrap_or_else(dash),
    ])
}

fn format_stages(stages: &[Stage], now: Timestamp) -> String {
    let mut rows = vec![cells([
        "STAGE", "STATE", "DONE", "FAILED", "SKIPPED", "SINCE",
    ])];
    for stage in stages {
        rows.push(cells([
            &stage.name,
            stage.state.text(),
            &format!("{}/{}", stage.counts.done, stage.counts.total),
            &stage.counts.failed.to_string(),
            &stage.counts.skipped.to_string(),
            &age_or_dash(stage.since.as_ref(), now),
        ]));
    }
    table(&rows)
}

fn format_tasks(run: &View, flags: &str, now: Timestamp) -> String {
    let mut rows = vec![cells(["TASK", "STATE", "DETAILS"])];
    for stage in &run.stages {
        for task in &stage.tasks {
            let (state, details) = describe_task(run, stage, task, flags, now);
            let what = match (task.type_, &task.wait_time) {
                (TaskType::Approval, _) => "approval".to_owned(),
                (TaskType::TimedWait, None) => "wait".to_owned(),
                (TaskType::TimedWait, Some(length)) => format!("wait of {length}"),
            };
            let what = format!("{} {}: {what}", task.when, stage.name);
            rows.push(cells([&what, state, &details]));
        }
    }
    table(&rows)
}

fn describe_task(
    run: &View,
    stage: &Stage,
    task: &Task,
    flags: &str,
    now: Timestamp,
) -> (&'static str, String) {
    let message = line(&task.message);
    match (task.state, task.type_) {
        (TaskState::Done, _) => ("Done", message),
        (TaskState::Skipped, _) => ("Skipped", message),
        (TaskState::Pending, _) => ("Pending", String::new()),
        (TaskState::Waiting, TaskType::Approval) => {
            let request = task.approval_request.as_deref().unwrap_or_default();
            let command = format!("windlass run approve {} {}{flags}", run.run, stage.name);
            ("Waiting", format!("{request}; to approve: {command}"))
        }
        (TaskState::Waiting, TaskType::TimedWait) => {
            let left = task.until.as_ref().map(|until| until.0.duration_since(now));
            let seconds = left.map_or(0, |left| left.as_secs());
            let left = jiff::SignedDuration::from_secs(seconds);
            ("Waiting", format!("{} left", duration::show(left)))
        }
    }
}

fn format_clusters(stages: &[Stage], now: Timestamp, limit: Option<usize>) -> String {
    let mut all: Vec<(&Stage, &Cluster)> = stages
        .iter()
        .flat_map(|stage| stage.clusters.iter().map(move |cluster| (stage, cluster)))
        .collect();
    if all.is_empty() {
        return String::new();
    }
    if limit.is_some_and(|limit| limit < all.len()) {
        all.sort_by_key(|(_, cluster)| cluster.state.rank());
    }
    let head = cells(["CLUSTER", "STAGE", "STATE", "SINCE", "MESSAGE"]);
    let rows = all.into_iter().map(|(stage, cluster)| {
        let message = match cluster.state.is_done() {
            true => String::new(),
            false => line(&cluster.message),
        };
        cells([
            &cluster.name,
            &stage.name,
            cluster.state.text(),
            &age_or_dash(cluster.since.as_ref(), now),
            &message,
        ])
    });
    format!("\n{}", truncated_table(head, rows, limit))
}
