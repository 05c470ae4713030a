//! Decides whether a run can be stopped or resumed.

use windlass_api::run::RunState;
use windlass_api::scoped::UpdateRun;

use super::state::Phase;
use super::view::{self, View};
use crate::table::line;

/// The change that stops or resumes a run.
pub enum Step {
    /// No change is needed, for this reason.
    Nothing(String),
    /// Set `spec.state` to this value.
    To(RunState),
}

impl Step {
    /// The state to set, or why the run needs no change.
    pub fn into_state(self) -> Result<RunState, String> {
        match self {
            Self::To(state) => Ok(state),
            Self::Nothing(why) => Err(why),
        }
    }
}

/// The change that stops a run. Fails if the run has ended or has not started.
pub fn stopping(run: &UpdateRun) -> Result<Step, String> {
    let view = view::of(run);
    let name = &view.run;
    if view.is_over() {
        return Err(over(&view, "nothing to stop"));
    }
    match run.spec.state.unwrap_or_default() {
        RunState::Run => Ok(Step::To(RunState::Stop)),
        RunState::Stop => Ok(Step::Nothing(match view.state {
            Phase::Stopped => format!("{name} is already stopped"),
            _ => format!("{name} is already being stopped: {}", line(&view.message)),
        })),
        RunState::Initialize => Err(format!(
            "{name} has not been started, so there is nothing to stop; if you don't need it, delete it"
        )),
    }
}

/// The change that starts or resumes a run. Fails if the run has ended.
pub fn resuming(run: &UpdateRun) -> Result<Step, String> {
    let view = view::of(run);
    if view.is_over() {
        return Err(over(&view, "it can't be resumed; create another run"));
    }
    Ok(match run.spec.state.unwrap_or_default() {
        RunState::Run => Step::Nothing(format!(
            "{} is already started: {}",
            view.run,
            view.state.text()
        )),
        RunState::Stop | RunState::Initialize => Step::To(RunState::Run),
    })
}

/// The error message for a run that has ended. `so` describes the consequence for the user.
pub fn over(view: &View, so: &str) -> String {
    let message = match view.message.as_str() {
        "" => String::new(),
        message => format!(" ({})", line(message)),
    };
    format!(
        "{} has ended: {}{message}; {so}",
        view.run,
        view.state.text()
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::runs::{asks, run};

    #[test]
    fn stop_and_resume_depend_on_the_run_state() {
        const RUN: &str = "the state becomes Run";
        const STOP: &str = "the state becomes Stop";
        let done = |step: Result<Step, String>| match step {
            Ok(Step::To(RunState::Run)) => RUN.to_owned(),
            Ok(Step::To(state)) => format!("the state becomes {state:?}"),
            Ok(Step::Nothing(why)) => format!("nothing: {why}"),
            Err(error) => format!("refused: {error}"),
        };
        let failed = json!({ "conditions": [{ "type": "Succeeded", "status": "False", "reason": "UpdateRunFailed",
            "message": "2 of 3 failed", "lastTransitionTime": "2026-01-01T00:00:00Z" }] });
        let rows = [
            (
                "Initialize",
                json!({}),
                "refused: web-3 has not been started, so there is nothing to stop; if you don't need it, delete it",
                RUN,
            ),
            (
                "Run",
                asks(),
                STOP,
                "nothing: web-3 is already started: Waiting",
            ),
            (
                "Stop",
                asks(),
                "nothing: web-3 is already being stopped: Stage canary waits",
                RUN,
            ),
            (
                "Run",
                failed,
                "refused: web-3 has ended: Failed (2 of 3 failed); nothing to stop",
                "refused: web-3 has ended: Failed (2 of 3 failed); it can't be resumed; create another run",
            ),
        ];
        for (state, status, stop, resume) in rows {
            let run = run(state, &status);
            assert_eq!(done(stopping(&run)), stop);
            assert_eq!(done(resuming(&run)), resume);
        }
    }
}
