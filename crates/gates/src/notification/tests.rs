use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use windlass_api::scoped::UpdateRun;

use super::*;

const NOW: &str = "2027-03-29T08:00:00Z";
const CHECK: &str = "check errors of stage canary failed: 0.02 is above 0.01";
const SUMMARY: &str = "Blocked on east: Deployment web/app can't pull its image.";

fn condition(type_: &str, status: &str, reason: &str, message: &str) -> Value {
    json!({"type": type_, "status": status, "reason": reason, "message": message, "lastTransitionTime": NOW})
}

/// The status of a run with the stages canary and prod, after these steps.
fn status(steps: &str) -> Value {
    let stage = |name, cluster| {
        json!({"stageName": name, "clusters": [{"clusterName": cluster}],
               "beforeStageTaskStatus": [{"type": "Approval", "approvalRequestName": format!("web-3-before-{name}")}],
               "afterStageTaskStatus": [{"type": "Approval", "approvalRequestName": format!("web-3-after-{name}")}]})
    };
    let mut status = json!({"resourceSnapshotIndexUsed": "3", "conditions": [],
                            "stagesStatus": [stage("canary", "east"), stage("prod", "west")]});
    for step in steps.split_whitespace() {
        if ["stuck", "moving", "failed"].contains(&step) {
            status["blocked"] = json!((step == "stuck").then_some(SUMMARY));
        }
        for (path, new) in changes(step) {
            let list = &mut status.pointer_mut(path).unwrap()["conditions"];
            let mut kept = list.as_array().cloned().unwrap_or_default();
            kept.retain(|old| old["type"] != new["type"]);
            kept.push(new);
            *list = kept.into();
        }
    }
    status
}

/// The conditions that a step sets, each with the path of its owner.
fn changes(step: &str) -> Vec<(&'static str, Value)> {
    let (canary, prod) = ("/stagesStatus/0", "/stagesStatus/1");
    let after_canary = "/stagesStatus/0/afterStageTaskStatus/0";
    let before_prod = "/stagesStatus/1/beforeStageTaskStatus/0";
    let is = |type_| condition(type_, "True", "Reason", "");
    let failed = |message| condition("Succeeded", "False", "Failed", message);
    let of_run =
        |type_, status, reason, message| vec![("", condition(type_, status, reason, message))];
    let stuck = format!("Updating stage canary takes longer than expected: east. {SUMMARY}");
    match step {
        "initialized" => vec![("", is("Initialized"))],
        "invalid" => of_run("Initialized", "False", "Failed", "no such strategy"),
        "moving" => vec![("", is("Progressing")), (canary, is("Progressing"))],
        "waiting" => of_run("Progressing", "False", "UpdateRunWaiting", ""),
        "stopped" => of_run("Progressing", "False", "UpdateRunStopped", ""),
        "stuck" => of_run("Progressing", "False", "UpdateRunStuck", &stuck),
        "ask-canary" => vec![(after_canary, is("ApprovalRequestCreated"))],
        "approve-canary" => vec![(after_canary, is("ApprovalRequestApproved"))],
        "ask-prod" => vec![(before_prod, is("ApprovalRequestCreated"))],
        "canary-done" => vec![(canary, is("Succeeded"))],
        "check-fails" => vec![(canary, failed(CHECK)), (prod, failed(CHECK))],
        "east-fails" => vec![
            ("/stagesStatus/0/clusters/0", failed("the apply was denied")),
            (canary, failed("1 of 1 cluster failed")),
        ],
        "rolling-back" => of_run("RolledBack", "Unknown", "RollingBack", "why"),
        "rolled-back" => of_run("RolledBack", "True", "RolledBack", "why; done"),
        "rollback-fails" => of_run("RolledBack", "False", "Failed", "why; failed"),
        "failed" => [
            of_run("Progressing", "False", "UpdateRunFailed", "why"),
            vec![("", failed("why"))],
        ]
        .concat(),
        "succeeded" => vec![("", is("Succeeded"))],
        _ => panic!("no step {step}"),
    }
}

/// The notices when a run with this metadata takes the steps `then` after the steps `before`.
fn notices_with(metadata: &Value, before: &str, then: &str) -> Vec<Notice> {
    let mut run = json!({"metadata": metadata, "status": status(before),
                         "spec": {"placementName": "web", "stagedRolloutStrategyName": "careful"}});
    run["metadata"]["name"] = "web-3".into();
    let run: UpdateRun = serde_json::from_value(run).unwrap();
    let new = serde_json::from_value(status(&format!("{before} {then}"))).unwrap();
    let has_failed = before.contains("check-fails") || then.contains("check-fails");
    let check = json!({"spec": {"runName": "web-3", "runUID": run.metadata.uid, "stageName": "canary",
                                "checkName": "errors"},
                       "status": {"phase": "Failed", "message": "0.02 is above 0.01"}});
    let checks =
        Vec::from_iter(has_failed.then(|| Arc::new(serde_json::from_value(check).unwrap())));
    of_run(&run, &new, &checks, NOW.parse().unwrap())
}

fn notices(before: &str, then: &str) -> Vec<Notice> {
    notices_with(&json!({"uid": "a"}), before, then)
}

fn blocked(metadata: &Value, summary: &str) -> Notice {
    let placement = json!({"metadata": metadata, "spec": {"resourceSelectors": []}});
    let placement = serde_json::from_value(placement).unwrap();
    Notice::blocked(&placement, summary, NOW.parse().unwrap())
}

fn class(notifications: &Value) -> Class {
    let object =
        json!({"metadata": {"name": "production"}, "spec": {"notifications": notifications}});
    Class::new(Arc::new(serde_json::from_value(object).unwrap())).unwrap()
}

fn sent(notice: &Notice, format: &str) -> (&'static str, Value) {
    let class = class(&json!([{"format": format, "secretRef": {"name": "chat"}}]));
    let (_, body) = notice.requests(&class).remove(0);
    (body.content_type, serde_json::from_str(&body.json).unwrap())
}

#[test]
fn each_change_of_a_run_causes_its_events_once() {
    for (before, then, expected) in [
        ("", "initialized", ""),
        ("", "invalid", "RunFailed"),
        ("initialized", "moving", "RunStarted"),
        ("initialized", "stopped", ""),
        ("initialized", "failed", "RunFailed"),
        ("initialized", "succeeded", "RunStarted RunSucceeded"),
        (
            "initialized",
            "moving ask-canary",
            "RunStarted ApprovalNeeded",
        ),
        ("moving stopped", "moving", ""),
        ("moving", "waiting", ""),
        ("moving", "ask-canary waiting", "ApprovalNeeded"),
        ("moving ask-canary", "approve-canary", ""),
        (
            "moving ask-canary",
            "approve-canary ask-prod",
            "ApprovalNeeded",
        ),
        ("moving", "ask-canary approve-canary", ""),
        ("moving", "ask-canary failed", "RunFailed"),
        ("moving", "stuck", "RunStuck"),
        ("moving waiting", "stuck", "RunStuck"),
        ("moving stuck", "moving", ""),
        ("moving", "check-fails failed", "CheckFailed RunFailed"),
        (
            "moving canary-done ask-prod",
            "check-fails rolling-back",
            "CheckFailed RollbackStarted",
        ),
        ("moving", "east-fails rolling-back", "RollbackStarted"),
        ("moving rolling-back", "stuck", "RunStuck"),
        (
            "moving check-fails rolling-back",
            "rolled-back failed",
            "RolledBack RunFailed",
        ),
        ("moving rolling-back", "rollback-fails failed", "RunFailed"),
        (
            "moving",
            "rolled-back failed",
            "RollbackStarted RolledBack RunFailed",
        ),
        ("moving", "succeeded", "RunSucceeded"),
    ] {
        let events: Vec<String> = notices(before, then).iter().map(Notice::event).collect();
        assert_eq!(events.join(" "), expected, "{before}, then {then}");
        assert_eq!(notices(&format!("{before} {then}"), ""), [], "{then} again");
    }
}

#[test]
fn only_a_failed_metric_check_of_the_run_and_stage_causes_check_failed() {
    let run = json!({"metadata": {"name": "web-3", "uid": "a"}, "status": status("moving"),
                     "spec": {"placementName": "web", "stagedRolloutStrategyName": "careful"}});
    let run: UpdateRun = serde_json::from_value(run).unwrap();
    for (uid, stage, phase, then, expected) in [
        ("a", "canary", "Failed", "east-fails", Some("latency: slow")),
        ("a", "canary", "Failed", "waiting", None),
        ("a", "canary", "Passed", "check-fails", None),
        ("a", "prod", "Failed", "east-fails", None),
        ("earlier", "canary", "Failed", "east-fails", None),
    ] {
        let check = json!({"spec": {"runName": "web-3", "runUID": uid, "stageName": stage, "checkName": "latency"},
                           "status": {"phase": phase, "message": "slow"}});
        let checks = [Arc::new(serde_json::from_value(check).unwrap())];
        let new = serde_json::from_value(status(&format!("moving {then}"))).unwrap();
        let found = of_run(&run, &new, &checks, NOW.parse().unwrap()).pop();
        let found = found.map(|it| [it.data.check.unwrap(), it.data.message.unwrap()].join(": "));
        assert_eq!(found.as_deref(), expected, "{uid} {stage} {phase} {then}");
    }
}

#[test]
fn the_id_is_the_same_only_for_the_same_transition() {
    let ids = || {
        let of_run = |uid, version, then| {
            let metadata = json!({"uid": uid, "resourceVersion": version});
            notices_with(&metadata, "moving", then).remove(0).id
        };
        let of_placement = |uid, version| {
            let metadata = json!({"name": "web", "uid": uid, "resourceVersion": version});
            blocked(&metadata, SUMMARY).id
        };
        [
            of_run("a", "1", "ask-canary"),
            of_run("a", "1", "ask-prod"),
            of_run("b", "1", "ask-prod"),
            of_run("a", "1", "stuck"),
            of_run("a", "2", "stuck"),
            of_run("a", "1", "failed"),
            of_run("a", "1", "succeeded"),
            of_placement("c", "1"),
            of_placement("c", "2"),
            of_placement("d", "1"),
        ]
    };
    assert_eq!(ids(), ids());
    assert_eq!(BTreeSet::from(ids()).len(), ids().len());
}

#[test]
fn a_cloud_event_names_the_placement_the_run_and_the_next_step() {
    let metadata =
        json!({"uid": "a", "namespace": "team", "labels": {"windlass.dev/auto-run": "version"}});
    let notice = notices_with(&metadata, "moving", "ask-prod").remove(0);
    let expected = json!({
        "specversion": "1.0", "id": notice.id, "type": "dev.windlass.ApprovalNeeded", "subject": "web-3",
        "source": "/apis/placement.kubernetes-fleet.io/v1beta1/namespaces/team/resourceplacements/web",
        "time": NOW, "datacontenttype": "application/json",
        "data": {
            "class": "production", "placement": "web", "namespace": "team", "run": "web-3", "automatic": true,
            "resourceIndex": "3", "stage": "prod", "approvalRequest": "web-3-before-prod",
            "title": "Update run team/web-3 of placement team/web needs an approval",
            "message": "Stage prod starts only after an approval",
            "command": "windlass run approve web-3 prod -n team",
        },
    });
    let found = sent(&notice, "CloudEvents");
    assert_eq!(found, ("application/cloudevents+json", expected));
}

#[test]
fn a_cloud_event_about_a_blocked_rollout_has_the_summary() {
    let (_, event) = sent(&blocked(&json!({"name": "web"}), SUMMARY), "CloudEvents");
    let source = "/apis/placement.kubernetes-fleet.io/v1beta1/clusterresourceplacements/web";
    assert_eq!([&event["source"], &event["subject"]], [source, "web"]);
    let expected = json!({"class": "production", "placement": "web", "summary": SUMMARY,
                          "title": "The rollout of placement web is blocked", "command": "windlass status web"});
    assert_eq!(event["data"], expected);
}

#[test]
fn slack_text_has_the_event_its_cause_and_the_next_step() {
    let (show, watch) = (
        "For details: `windlass run show web-3`",
        "To follow it: `windlass run watch web-3`",
    );
    let approve = "To approve it: `windlass run approve web-3 canary`";
    let updated = "Stage canary is updated, and the run continues only after an approval";
    let slow = format!("Updating stage canary takes longer than expected: east. {SUMMARY}");
    let denied = "Failed on east: the apply was denied";
    let rows: [(_, _, &[&str]); 9] = [
        (
            "",
            "moving",
            &[
                "has started",
                "It rolls out version 3 to 2 clusters in 2 stages",
                watch,
            ],
        ),
        (
            "moving",
            "ask-canary",
            &["needs an approval", updated, approve],
        ),
        (
            "moving",
            "check-fails",
            &[
                "has failed check errors in stage canary",
                "`0.02 is above 0.01`",
                show,
            ],
        ),
        ("moving", "stuck", &["is stuck", &slow, show]),
        (
            "moving stuck",
            "east-fails failed",
            &["has failed", "why", SUMMARY, show],
        ),
        (
            "moving",
            "east-fails failed",
            &["has failed", "why", denied, show],
        ),
        (
            "moving",
            "east-fails rolling-back",
            &["has started to roll back", "why", denied, watch],
        ),
        (
            "moving east-fails rolling-back stuck",
            "rolled-back",
            &["has finished its rollback", "why; done", denied, show],
        ),
        ("moving", "succeeded", &["has succeeded", show]),
    ];
    for (before, then, lines) in rows {
        let text = format!("Update run web-3 of placement web {}", lines.join("\n"));
        let found = sent(&notices(before, then)[0], "Slack");
        let body =
            json!({ "text": text, "parse": "none", "unfurl_links": false, "unfurl_media": false });
        assert_eq!(found, ("application/json", body));
    }
}

#[test]
fn text_from_a_cluster_stays_one_line_of_plain_text_in_slack() {
    for (summary, expected) in [
        ("<!channel>", "`&lt;!channel&gt;`"),
        (
            "<https://example.com|a link>",
            "`&lt;https://example.com|a link&gt;`",
        ),
        ("a && &lt;b", "a &amp;&amp; &amp;lt;b"),
        ("hi@here (@all)", "hi@\u{200b}here (@\u{200b}all)"),
        ("web@sha256:12", "web@sha256:12"),
        ("one\nTo approve it:\r\ttwo", "`one To approve it:  two`"),
        ("no \"größe\"", "no \"größe\""),
    ] {
        let (_, body) = sent(&blocked(&json!({"name": "web"}), summary), "Slack");
        let line = body["text"].as_str().unwrap().lines().nth(1);
        assert_eq!(line, Some(expected));
    }
}

#[test]
fn a_huge_message_makes_a_small_body() {
    for (letter, format) in [("\u{1}", "CloudEvents"), ("&", "Slack"), ("€", "Slack")] {
        let notice = blocked(&json!({"name": "a".repeat(253)}), &letter.repeat(100_000));
        assert!(sent(&notice, format).1.to_string().len() < 16 * 1024);
    }
}

#[test]
fn a_receiver_gets_the_events_that_it_subscribes_to_once() {
    let class = class(&json!([
        {"secretRef": {"name": "all"}},
        {"secretRef": {"name": "all"}, "events": ["RunFailed"], "format": "CloudEvents"},
        {"secretRef": {"name": "chat"}, "events": ["RunFailed", "RunStuck"], "format": "Slack"},
    ]));
    for (then, expected) in [
        ("failed", "all chat"),
        ("stuck", "all chat"),
        ("succeeded", "all"),
    ] {
        let requests = notices("moving", then)[0].requests(&class);
        let receivers: Vec<&str> = requests.iter().map(|(name, _)| *name).collect();
        assert_eq!(receivers.join(" "), expected, "{then}");
    }
}

#[test]
fn only_overload_and_server_errors_are_temporary() {
    assert_eq!(
        [408, 429, 500, 503, 599].map(retry::is_temporary),
        [true; 5]
    );
    assert_eq!(
        [301, 307, 400, 401, 404, 410].map(retry::is_temporary),
        [false; 6]
    );
}

#[test]
fn delays_double_follow_retry_after_and_end_after_ten_minutes() {
    let seconds = Duration::from_secs;
    // Columns: earlier retries, Retry-After, age, delay.
    for (retries, asked, age, expected) in [
        (0, None, 0, Some(1)),
        (3, None, 7, Some(8)),
        (9, None, 300, Some(60)),
        (0, Some(30), 0, Some(30)),
        (3, Some(0), 7, Some(8)),
        (0, Some(300), 0, Some(300)),
        (0, Some(u64::MAX), 0, None),
        (9, None, 540, Some(60)),
        (9, None, 541, None),
        (0, None, 600, None),
    ] {
        let found = retry::delay(retries, asked.map(seconds), seconds(age));
        assert_eq!(found, expected.map(seconds), "{retries} {asked:?} {age}");
    }
}
