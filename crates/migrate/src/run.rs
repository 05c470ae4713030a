//! What blocks an update run was only at the end of its message, and a rollback had two annotations for its request.

use windlass_api::conditions::RunCondition;
use windlass_api::decisions::RollbackRequest;
use windlass_api::scoped::UpdateRun;
use windlass_status::runs::find;

/// How the message of a run with clusters in progress starts.
const IN_PROGRESS: [&str; 4] = ["Updating ", "Rolling back ", "Stage ", "Stopping "];

pub(crate) fn upgrade(run: &mut UpdateRun) {
    fill_blocked(run);
    if let Some(request) = earlier_request(run).filter(|_| RollbackRequest::of_run(run).is_none()) {
        request.write_to(run);
    }
}

fn earlier_request(run: &UpdateRun) -> Option<RollbackRequest> {
    let all = run.metadata.annotations.as_ref()?;
    let has_earlier_overrides = all.contains_key("windlass.dev/overrides-before");
    let only_back = all
        .get("windlass.dev/only-back")
        .is_some_and(|it| it == "true");
    (has_earlier_overrides || only_back).then_some(RollbackRequest {
        index: run.spec.resource_snapshot_index.as_ref()?.parse().ok()?,
        current_overrides: !has_earlier_overrides,
        only_back,
        ..RollbackRequest::default()
    })
}

fn fill_blocked(run: &mut UpdateRun) {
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
    fn annotations_of_a_rollback_become_its_request() {
        let (before, only_back) = ("windlass.dev/overrides-before", "windlass.dev/only-back");
        let request = "windlass.dev/rollback-to";
        for (annotations, expected) in [
            (json!({}), json!(null)),
            (json!({before: "r"}), json!({"index": 2})),
            (
                json!({before: "r", only_back: "true"}),
                json!({"index": 2, "onlyBack": true}),
            ),
            (
                json!({only_back: "true"}),
                json!({"index": 2, "currentOverrides": true, "onlyBack": true}),
            ),
            (
                json!({before: "r", request: r#"{"index":1}"#}),
                json!({"index": 1}),
            ),
        ] {
            let run = json!({"metadata": {"annotations": annotations},
                "spec": {"placementName": "p", "stagedRolloutStrategyName": "s", "resourceSnapshotIndex": "2"}});
            let run: UpdateRun = serde_json::from_value(upgraded::<UpdateRun>(run)).unwrap();
            assert_eq!(json!(RollbackRequest::of_run(&run)), expected);
        }
    }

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
