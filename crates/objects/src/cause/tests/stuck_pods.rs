use super::*;
use crate::cause::stuck::{DeletionObstacle, StuckPod, find_stuck_pod};

/// A Pod from words such as `2/bad/crash/30`: its ordinal, its revision, its state, and for how long it has had that.
fn pod_of(words: &str) -> Value {
    let parts = Vec::from_iter(words.split('/'));
    let since = ago(parts.get(3).map_or(0, |it| it.parse().unwrap()));
    let running = |seconds| json!({"state": {"running": {"startedAt": ago(seconds)}}});
    let container = match parts[2] {
        "image" => waiting("ErrImagePull", ""),
        "starting" => running(5),
        "probe" | "ready" => running(1000),
        _ => waiting("CrashLoopBackOff", ""),
    };
    let mut pod = pod(
        if parts[2] == "foreign" {
            "stranger"
        } else {
            "workload"
        },
        &container,
    );
    pod["metadata"]["name"] = json!(format!("app-{}", parts[0]));
    pod["metadata"]["labels"]["controller-revision-hash"] = json!(parts[1]);
    pod["status"]["phase"] = json!("Running");
    pod["status"]["conditions"] =
        json!([{"type": "Ready", "status": "False", "lastTransitionTime": since}]);
    match parts[2] {
        "ready" => pod["status"]["conditions"][0]["status"] = json!("True"),
        "going" => pod["metadata"]["deletionTimestamp"] = json!(since),
        "no-node" => {
            pod["spec"]["nodeName"] = json!("");
            pod["status"] = json!({"phase": "Pending", "conditions": [{"type": "PodScheduled", "reason": "Unschedulable"}]});
        }
        _ => {}
    }
    pod
}

fn stuck_pod(set: &Value, pods: &str) -> Option<StuckPod> {
    let workload = workload("StatefulSet", set);
    let mut evidence = Evidence::about(&[&workload]);
    let page = json!({"items": Vec::from_iter(pods.split(' ').map(pod_of))});
    evidence.add(Source::Pods, &page.to_string()).unwrap();
    find_stuck_pod(&workload, &evidence, Timestamp::from_second(NOW).unwrap())
}

#[test]
fn refused_deletion_names_its_reason_and_the_command() {
    let pod = stuck_pod(&json!({}), "0/bad/crash").unwrap();
    for (refusal, expected) in [
        (
            r#"pods "app-0" is forbidden: User "hub" cannot delete resource "pods""#,
            "has no right to delete;",
        ),
        (
            r#"pods "app-0" is forbidden: ValidatingAdmissionPolicy 'keep' denied request"#,
            "refuses to delete (ValidatingAdmissionPolicy 'keep' denied request);",
        ),
        (
            "admission webhook \"keep\" denied the request:\nask first",
            "denied the request: ask first);",
        ),
    ] {
        let text = pod.finding(DeletionObstacle::Refused(refusal)).text;
        assert!(
            text.contains(expected) && text.ends_with("delete pod app-0"),
            "{text}"
        );
    }
}

#[test]
fn only_a_broken_pod_of_a_replaced_template_is_stuck() {
    let usual = json!({"spec": {"updateStrategy": {"rollingUpdate": {"partition": 0}}}, "status": {"currentRevision": "proven"}});
    let spec = |spec: Value| with(usual.clone(), &json!({"spec": spec}));
    let partition = spec(
        json!({"ordinals": {"start": 5}, "updateStrategy": {"rollingUpdate": {"partition": 1}}}),
    );
    let parallel = spec(json!({"podManagementPolicy": "Parallel"}));
    let bare = spec(json!({"updateStrategy": {"rollingUpdate": null}}));
    let unobserved = with(usual.clone(), &json!({"metadata": {"generation": 3}}));
    for (set, pods, expected) in [
        (&usual, "0/new/ready 1/bad/crash", "app-1"),
        (&usual, "0/proven/image", "app-0"),
        (&usual, "0/bad/no-node", "app-0"),
        (&usual, "0/bad/probe/10", "app-0"),
        (&usual, "0/proven/probe/59", ""),
        (&usual, "0/proven/probe/60", "app-0"),
        (&usual, "0/bad/starting/119", ""),
        (&usual, "0/bad/starting/120", "app-0"),
        (&usual, "0/proven/starting/599", ""),
        (&usual, "0/bad/ready/900", ""),
        (&usual, "0/new/crash", ""),
        (&usual, "0/bad/foreign", ""),
        (&unobserved, "0/bad/crash", ""),
        (&usual, "10/bad/crash 9/bad/crash", "app-9"),
        (&usual, "0/bad/going 1/bad/crash", ""),
        (&usual, "0/new/starting 1/bad/crash", ""),
        (&usual, "0/proven/crash 1/new/image", ""),
        (&usual, "0/proven/crash 1/new/starting", ""),
        (&usual, "0/proven/crash 1/new/probe/60", "app-0"),
        (&bare, "0/proven/crash 1/proven/crash", "app-1"),
        (&partition, "5/proven/crash 6/bad/crash", ""),
        (&partition, "5/proven/ready 6/bad/crash", "app-6"),
        (&parallel, "0/new/probe 1/bad/crash 2/bad/crash", "app-2"),
        (&parallel, "1/bad/crash 2/bad/going", ""),
    ] {
        assert_eq!(
            stuck_pod(set, pods).map(|it| it.name).unwrap_or_default(),
            expected,
            "{pods} of {set}"
        );
    }
}
