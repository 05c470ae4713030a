//! Formats what the class and the dependencies of a placement would do.

use std::fmt::Display;

use serde::Serialize;
use windlass_api::IntOrString;
use windlass_api::run::{FailureThreshold, OnExceeded, StageTask, TaskType};
use windlass_api::text::{agree, count, list};
use windlass_plan::planner::forecast::{Check, Forecast, Run, Stage};
use windlass_views::table::line;

use super::names::names;

/// The gates in the preview of a placement that has a class or dependencies.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Gates {
    /// What the gates would do.
    #[serde(flatten)]
    pub forecast: Forecast,
    /// Whether the user lacks the rights to find out if an automatic run would start.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub run_unknown: bool,
}

impl Gates {
    pub(super) fn of(forecast: Option<Forecast>, run_unknown: bool) -> Option<Self> {
        let mut forecast = forecast.or_else(|| run_unknown.then(Forecast::default))?;
        if run_unknown {
            (forecast.run, forecast.no_run, forecast.new_clusters) = (None, None, None);
        }
        Some(Self {
            forecast,
            run_unknown,
        })
    }

    /// One line for each gate, and for the reason why no run starts.
    pub fn lines(&self) -> Vec<String> {
        self.lines_with(|reason| format!(" ({reason})"))
    }

    /// As [`Self::lines`], without the reasons, which are for programs.
    #[must_use]
    pub fn plain_lines(&self) -> Vec<String> {
        self.lines_with(|_| String::new())
    }

    fn lines_with(&self, reason: fn(&dyn Display) -> String) -> Vec<String> {
        let forecast = &self.forecast;
        let problems = forecast.problems.iter();
        let problems = problems.map(|it| {
            format!(
                "No cluster is updated{}: {}",
                reason(&it.reason),
                it.message
            )
        });
        let no_run = forecast.no_run.iter();
        let no_run =
            no_run.map(|it| format!("No new run starts{}: {}", reason(&it.reason), it.message));
        let mut lines = self.waiting_lines(names);
        let after_class = usize::from(forecast.class.is_some());
        lines.splice(after_class..after_class, problems.map(|it| line(&it)));
        lines.extend(no_run.map(|it| line(&it)));
        lines
    }

    /// The class, and what clusters wait for.
    pub(super) fn waiting_lines(&self, names: fn(&[String]) -> String) -> Vec<String> {
        let forecast = &self.forecast;
        let mut lines = Vec::from_iter(forecast.class.iter().map(|class| class.message.clone()));
        let window = forecast.closed_window.iter();
        lines.extend(window.map(|window| format!("Updates wait {}", window.waits)));
        lines.extend(forecast.paused_clusters.iter().map(|it| it.message.clone()));
        for waiting in &forecast.dependencies {
            let verb = agree(waiting.clusters.len(), "waits", "wait");
            lines.push(format!(
                "{} {verb} {}",
                names(&waiting.clusters),
                waiting.waits
            ));
        }
        lines.extend(forecast.new_clusters.iter().map(|new| {
            let (clusters, verb) = (
                names(&new.clusters),
                agree(new.clusters.len(), "gets", "get"),
            );
            format!(
                "{clusters} {verb} version {}, the last version that succeeded, without a run",
                new.index
            )
        }));
        lines.iter().map(|text| line(text)).collect()
    }

    /// The sections GATES and NEW UPDATE RUN. `all` names every cluster of a stage.
    pub(super) fn text(&self, all: bool) -> String {
        let mut text = match &self.lines()[..] {
            [] => String::new(),
            lines => format!("\nGATES\n{}\n", lines.join("\n")),
        };
        let Some(run) = &self.forecast.run else {
            return text;
        };
        text += &format!("\nNEW UPDATE RUN\n{}\n", of_run(run).join("\n"));
        for (number, (title, details)) in steps(run, all).iter().enumerate() {
            text += &format!("{}. {title}\n", number + 1);
            text.extend(details.iter().map(|detail| format!("   {detail}\n")));
        }
        text
    }
}

/// What a run rolls out, and when it fails.
pub fn of_run(run: &Run) -> [String; 2] {
    let (index, strategy) = (run.index, line(&run.strategy));
    let what = match run.catch_up {
        true => format!(
            "Catches up with version {index}, the last version that succeeded, with strategy {strategy}"
        ),
        false => format!("Rolls out version {index} with strategy {strategy}"),
    };
    let threshold = run.failure_threshold.as_ref().map(format_threshold);
    let default = match run.on_failure {
        OnExceeded::Rollback => "the run rolls back if a cluster reports a failure",
        OnExceeded::Stop => "none",
    };
    [
        what,
        format!(
            "Failure threshold: {}",
            threshold.as_deref().unwrap_or(default)
        ),
    ]
}

/// The steps of a run in order, each with its gates. `all` names every cluster.
pub fn steps(run: &Run, all: bool) -> Vec<(String, Vec<String>)> {
    let named = |clusters: &[String]| if all { list(clusters) } else { names(clusters) };
    let stage = |stage: &Stage| {
        let (name, clusters) = (line(&stage.name), named(&stage.clusters));
        let title = match stage.clusters.len() {
            0 => return (format!("stage {name}: no clusters"), Vec::new()),
            1 => format!("stage {name}: {clusters}"),
            _ => format!(
                "stage {name}: {clusters} ({} at a time)",
                format_amount(&stage.max_concurrency)
            ),
        };
        (title, stage_gates(stage, format_check))
    };
    let mut steps: Vec<_> = run.stages.iter().map(stage).collect();
    if !run.removes.is_empty() {
        steps.push((format!("remove {}", named(&run.removes)), Vec::new()));
    }
    steps
}

/// The tasks, the failure threshold and the checks of a stage, in their order.
pub(super) fn stage_gates(stage: &Stage, format_check: fn(&Check) -> String) -> Vec<String> {
    let before = stage
        .before
        .iter()
        .map(|it| format!("before: {}", format_task(it)));
    let own = stage.failure_threshold.iter();
    let own = own.map(|it| format!("failure threshold: {}", format_threshold(it)));
    let after = stage
        .after
        .iter()
        .map(|it| format!("after: {}", format_task(it)));
    let checks = stage.checks.iter().map(format_check);
    before.chain(own).chain(checks).chain(after).collect()
}

fn format_task(task: &StageTask) -> String {
    match task.type_ {
        TaskType::Approval => "approval".to_owned(),
        TaskType::TimedWait => format!("wait {}", task.wait_time.as_deref().unwrap_or_default()),
    }
}

pub(super) fn check_with_bounds(check: &Check) -> String {
    let limits = &check.limits;
    let min = limits.min.iter().map(|min| format!("at least {min}"));
    let bounds = min.chain(limits.max.iter().map(|max| format!("at most {max}")));
    let bounds = Vec::from_iter(bounds).join(" and ");
    format!("check {}: {bounds}", line(&check.name))
}

fn format_check(check: &Check) -> String {
    let limits = &check.limits;
    format!(
        "{}; after {}, every {}; {} in a row must pass, {} may fail, then the run {}",
        check_with_bounds(check),
        check.initial_delay,
        check.interval,
        count(limits.passes, "measurement"),
        limits.max_failures,
        format_action(check.on_failure)
    )
}

fn format_threshold(threshold: &FailureThreshold) -> String {
    let clusters = match &threshold.max_failures {
        IntOrString::Int(number) => count(number, "cluster"),
        IntOrString::String(share) => format!("{} of the clusters", line(share)),
    };
    let then = format_action(threshold.on_exceeded.unwrap_or_default());
    format!("{clusters} may fail, then the run {then}")
}

const fn format_action(action: OnExceeded) -> &'static str {
    match action {
        OnExceeded::Stop => "stops without a rollback",
        OnExceeded::Rollback => "rolls back",
    }
}

pub(super) fn format_amount(amount: &IntOrString) -> String {
    match amount {
        IntOrString::Int(number) => number.to_string(),
        IntOrString::String(share) => line(share),
    }
}
