//! What blocks an update run was only at the end of its message.

use windlass_api::conditions::RunCondition;
use windlass_api::scoped::UpdateRun;
use windlass_status::runs::find;

/// How the message of a run with clusters in progress starts.
const IN_PROGRESS: [&str; 4] = ["Updating ", "Rolling back ", "Stage ", "Stopping "];

pub(crate) fn upgrade(run: &mut UpdateRun) {
    let Some(status) = run.status.as_mut().filter(|it| it.blocked.is_none()) else {
        return;
    };
    let message = find(&status.conditions, RunCondition::Progressing).map(|it| &it.message);
    status.blocked = message
        .filter(|it| IN_PROGRESS.iter().any(|start| it.starts_with(start)))
        .and_then(|it| it.split_once(". Blocked on "))
        .map(|(_, rest)| format!("Blocked on {rest}"));
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::{condition, upgraded};

    #[test]
    fn blockers_in_the_message_of_a_run_become_a_field() {
        for (message, expected) in [
            (
                "Updating stage a: 1 cluster in progress, 0 waiting. Blocked on east: no image.",
                Some("Blocked on east: no image."),
            ),
            ("Updating stage a: 1 cluster in progress, 0 waiting", None),
            ("ann has aborted it. Blocked on purpose", None),
        ] {
            let run = json!({"metadata": {}, "spec": {"placementName": "p", "stagedRolloutStrategyName": "s"},
                "status": {"conditions": [condition("Progressing", "R", message)]}});
            assert_eq!(
                upgraded::<UpdateRun>(run)["status"]["blocked"].as_str(),
                expected
            );
        }
    }
}
