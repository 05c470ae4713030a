//! `windlass run start`, `stop`, `resume` and `approve`.

use kube::ResourceExt;
use windlass_api::ObjectKey;
use windlass_api::decisions::ApprovalTool;
use windlass_api::run::{RunState, TaskType};
use windlass_frontend::Failure;
use windlass_frontend::runs::{approve_request, others, set_state};
use windlass_frontend::stdio::{self, print_line};
use windlass_views::naming::run_text;
use windlass_views::run::state::{Phase, TaskState};
use windlass_views::run::step::{over, resuming, stopping};
use windlass_views::run::view::{self, View};
use windlass_views::table::line;

use super::subject::{CurrentRun, RunRefArgs};

pub(crate) async fn stop(mut of: RunRefArgs) -> Result<(), Failure> {
    let (hub, run) = of.read(CurrentRun::OnlyInProgress).await?;
    let flags = of.at.suggested_flags();
    match stopping(&run)?.into_state() {
        Err(why) => print_line(&why),
        Ok(state) => {
            set_state(&hub, &run, state).await?;
            print_line(&format!(
                "{} is being stopped: it starts no more clusters, and waits for those in progress\nTo check it: \
                 windlass run show {}{flags}\nTo resume it: windlass run resume {1}{flags}",
                run_text(&ObjectKey::of(&run)),
                of.run
            ));
        }
    }
    Ok(())
}

pub(crate) async fn resume(mut of: RunRefArgs) -> Result<(), Failure> {
    let (hub, run) = of.read(CurrentRun::OnlyOpen).await?;
    let flags = of.at.suggested_flags();
    match resuming(&run)?.into_state() {
        Err(why) => print_line(&why),
        Ok(state) => {
            let others = others(&hub, &run).await;
            set_state(&hub, &run, state).await?;
            for other in others {
                print_line(&format!(
                    "{other} of the same placement is in progress; it ends, because {} takes over",
                    run.name_any()
                ));
            }
            let did = match run.spec.state.unwrap_or_default() {
                RunState::Stop => "resumes",
                _ => "starts",
            };
            print_line(&format!(
                "{} {did}\nTo follow it: windlass run watch {}{flags}",
                run_text(&ObjectKey::of(&run)),
                of.run
            ));
        }
    }
    Ok(())
}

pub(crate) async fn approve(mut of: RunRefArgs, stage: Option<&str>) -> Result<(), Failure> {
    let (hub, run) = of.read(CurrentRun::OnlyInProgress).await?;
    let view = view::of(&run);
    let flags = of.at.suggested_flags();
    let (stage, request) = match find_approval(&view, stage, &flags)? {
        Approval::Already(message) => return stdio::print(&format!("{message}\n")),
        Approval::Pending(stage, request) => (stage, request),
    };
    let approval = approve_request(&hub, &run, &request, ApprovalTool::Command).await?;
    if !approval.is_new {
        print_line(&format!(
            "stage {stage} is already approved; the hub continues in a moment"
        ));
        return Ok(());
    }
    print_line(&approved_message(&stage, &request, approval.by.as_deref()));
    // Whoever has named the app has not named the version.
    if let Some(index) = view.index.as_ref().filter(|_| of.run != view.run) {
        print_line(&format!("Run {} rolls out version {index}", view.run));
    }
    for note in view.notes_for_approvers() {
        print_line(&line(note));
    }
    if view.state == Phase::Stopped {
        print_line(&format!(
            "The run is stopped: the approval takes effect when you resume it (windlass run resume {}{flags})",
            of.run
        ));
    }
    Ok(())
}

fn approved_message(stage: &str, request: &str, by: Option<&str>) -> String {
    let by = by.map_or_else(
        || "; the API server does not tell your name".to_owned(),
        |by| format!(" by {}", line(by)),
    );
    format!("{request} is approved{by} (stage {stage})")
}

/// The approval that the command line selects.
#[derive(Debug, PartialEq, Eq)]
enum Approval {
    /// The names of the stage and of its approval request.
    Pending(String, String),
    /// The stage is already approved. Holds the message to print.
    Already(String),
}

fn find_approval(view: &View, stage: Option<&str>, flags: &str) -> Result<Approval, Failure> {
    if view.is_over() {
        return Err(over(view, "nothing to approve").into());
    }
    let pending = view::pending_approvals(view);
    let next_step = format!(
        "to see when an approval is due: windlass run watch {}{flags}",
        view.run
    );
    let Some(stage) = stage else {
        return match pending.as_slice() {
            [(stage, request)] => Ok(Approval::Pending(
                (*stage).to_owned(),
                (*request).to_owned(),
            )),
            [] => Err(format!(
                "{} is not waiting for an approval: {}{}; {next_step}",
                view.run,
                view.state.text(),
                if view.message.is_empty() {
                    String::new()
                } else {
                    format!(" ({})", line(&view.message))
                }
            )
            .into()),
            several => {
                let commands: Vec<String> = several
                    .iter()
                    .map(|(stage, _)| {
                        format!("\n  windlass run approve {} {stage}{flags}", view.run)
                    })
                    .collect();
                Err(format!(
                    "more than one stage waits for approval; choose one: {}",
                    commands.concat()
                )
                .into())
            }
        };
    };
    if let Some((stage, request)) = pending.iter().find(|(name, _)| *name == stage) {
        return Ok(Approval::Pending(
            (*stage).to_owned(),
            (*request).to_owned(),
        ));
    }
    explain_no_pending_approval(view, stage, &next_step)
}

/// Explains why a stage has no pending approval.
fn explain_no_pending_approval(
    view: &View,
    stage: &str,
    next_step: &str,
) -> Result<Approval, Failure> {
    let Some(known) = view.stages.iter().find(|known| known.name == stage) else {
        let names: Vec<&str> = view
            .stages
            .iter()
            .map(|known| known.name.as_str())
            .collect();
        return Err(format!(
            "{} has no stage {stage}; its stages are: {}",
            view.run,
            names.join(", ")
        )
        .into());
    };
    let mut approvals = known
        .tasks
        .iter()
        .filter(|task| task.type_ == TaskType::Approval)
        .peekable();
    if approvals.peek().is_none() {
        return Err(format!("stage {stage} needs no approval").into());
    }
    let open = approvals
        .clone()
        .find(|task| task.state == TaskState::Pending);
    match open {
        Some(task) => Err(format!(
            "stage {stage} does not wait for its approval yet: the run needs it {} the stage; the run is: {}; \
             {next_step}",
            task.when,
            view.state.text()
        )
        .into()),
        None => {
            let messages: Vec<String> = approvals.map(|task| line(&task.message)).collect();
            Ok(Approval::Already(format!(
                "stage {stage} is already approved: {}",
                messages.join("; ")
            )))
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::testing::runs::{asks, run};

    use super::*;

    #[test]
    fn approve_picks_the_pending_stage_or_explains_why_not() {
        let one = view::of(&run("Run", &asks()));
        let pending = Approval::Pending("canary".to_owned(), "web-3-after-canary".to_owned());
        assert_eq!(find_approval(&one, None, "").unwrap(), pending);
        assert_eq!(find_approval(&one, Some("canary"), "").unwrap(), pending);
        for (stage, expected) in [
            (
                "prod",
                "stage prod does not wait for its approval yet: the run needs it before the stage",
            ),
            (
                "prod",
                "; to see when an approval is due: windlass run watch web-3",
            ),
            (
                "nowhere",
                "web-3 has no stage nowhere; its stages are: canary, prod",
            ),
        ] {
            let error = find_approval(&one, Some(stage), "")
                .unwrap_err()
                .to_string();
            assert!(error.contains(expected), "{error}");
        }
        let mut two = run("Run", &asks());
        let stages = two.status.as_mut().unwrap().stages_status.as_mut().unwrap();
        let waits = stages[0].after_stage_task_status.as_ref().unwrap()[1]
            .conditions
            .clone();
        stages[1].before_stage_task_status.as_mut().unwrap()[0].conditions = waits;
        let error = find_approval(&view::of(&two), None, " -n web")
            .unwrap_err()
            .to_string();
        assert!(
            error.contains("windlass run approve web-3 canary -n web\n")
                && error.ends_with("windlass run approve web-3 prod -n web"),
            "{error}"
        );
    }
}
