//! The notifications of placement classes.

pub(crate) mod receiver;
mod services;

use std::time::Duration;

use ring::hmac;
use windlass_tests::checks::{FakePrometheus, Sample};
use windlass_tests::manifests::Placement;
use windlass_tests::pages::run;
use windlass_tests::{Fleet, Group, eventually, fleets, manifests, scenarios};

use self::receiver::{PATH, Receiver, Request};
use self::services::{
    slacks_api_gets_a_token_and_a_channel_and_its_refusal_is_reported,
    the_test_command_sends_to_each_receiver_and_prints_the_results,
};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
/// Everything that takes part in a notification logs as much as it can.
const HUB_FLAGS: [&str; 2] = [
    "--leader-elect=false",
    "--log-level=info,windlass_hub=trace,windlass_addons=trace,reqwest=trace,hyper=trace,hyper_util=trace",
];
const STRATEGIES: &str = "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterStagedUpdateStrategy
metadata: {name: at-once}
spec: {stages: [{name: all, labelSelector: {}, maxConcurrency: 2}]}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterStagedUpdateStrategy
metadata: {name: careful}
spec:
  stages:
    - {name: canary, labelSelector: {matchLabels: {stage: canary}}}
    - {name: prod, labelSelector: {matchLabels: {stage: prod}}, beforeStageTasks: [{type: Approval}]}
";

pub(crate) fn tests() -> Vec<Group> {
    let timers = scenarios! { || set_up(fleets::in_virtual_time::with_crds("notifications", MEMBERS.len()));
        a_failed_check_is_reported_before_its_run_fails,
        an_approval_names_the_changed_images_and_a_newer_version,
        a_blocked_rolling_update_is_reported_once_across_a_restart,
        a_namespace_that_the_class_does_not_allow_sends_nothing,
    };
    let connections = scenarios! { || set_up(fleets::with_crds("notifications", MEMBERS.len()));
        automatic_runs_send_signed_events_for_approvals_and_rollbacks,
        an_invalid_class_reports_to_its_last_valid_receivers,
        slack_gets_the_subscribed_events_of_a_namespaced_run,
        a_retry_has_the_same_body_and_keeps_the_order,
        a_hanging_receiver_delays_neither_the_rollout_nor_another_receiver,
        a_final_failure_is_reported_without_the_url,
        slacks_api_gets_a_token_and_a_channel_and_its_refusal_is_reported,
        the_test_command_sends_to_each_receiver_and_prints_the_results,
    };
    vec![timers.build(), connections.build()]
}

fn set_up(mut fleet: Fleet) -> Fleet {
    fleet.start_hub_with(&HUB_FLAGS);
    fleets::join(&fleet, &MEMBERS);
    for (member, stage) in MEMBERS.iter().zip(["canary", "prod"]) {
        fleet.kubectl("hub", &format!("label cluster {member} stage={stage}"));
    }
    fleet.apply("hub", STRATEGIES);
    fleet
}

fn secret(fleet: &Fleet, name: &str, data: &str) {
    let metadata = format!("{{name: {name}, namespace: fleet-system}}");
    let secret =
        format!("{{apiVersion: v1, kind: Secret, metadata: {metadata}, stringData: {{{data}}}}}");
    fleet.apply("hub", &secret);
}

/// Starts a webhook, and stores its URL in the Secret with this name.
fn receiver(fleet: &Fleet, name: &str, statuses: &[u16]) -> Receiver {
    let receiver = Receiver::start(statuses);
    secret(fleet, name, &format!("url: '{}'", receiver.url()));
    receiver
}

/// Applies a class whose automatic runs use a strategy.
fn class(fleet: &Fleet, name: &str, strategy: &str, spec: &str) {
    let threshold = "failureThreshold: {maxFailures: 0, onExceeded: Rollback}";
    let spec = format!("autoRun: {{strategyName: {strategy}, {threshold}}}, {spec}");
    fleet.apply("hub", &manifests::class(name, &spec));
}

/// Applies a namespace with a ConfigMap, and a placement for it. They have the name of the class.
fn place(fleet: &Fleet, name: &str, strategy: &str) {
    fleet.apply("hub", &manifests::namespace(name));
    fleet.apply("hub", &manifests::versioned(name, "1"));
    let placement = Placement::new(name).strategy(&format!("type: {strategy}"));
    fleet.apply("hub", &placement.class(name).yaml());
}

/// Applies the ResourcePlacement `app` in a namespace that exists on all clusters.
fn place_in(fleet: &Fleet, namespace: &str, class: &str) {
    for cluster in MEMBERS.iter().chain(&["hub"]) {
        let manifest =
            format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {namespace}}}}}");
        fleet.apply(cluster, &manifest);
    }
    let all = format!(
        "
{{apiVersion: v1, kind: ConfigMap, metadata: {{name: app, namespace: {namespace}}}, data: {{version: '1'}}}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourcePlacement
metadata: {{name: app, namespace: {namespace}, annotations: {{windlass.dev/class: {class}}}}}
spec:
  resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: app}}]
  strategy: {{type: External}}
"
    );
    fleet.apply("hub", &all);
}

/// Adds a ConfigMap on the hub that can't be applied on member-1, because an immutable one is there.
fn add_conflict(fleet: &Fleet, namespace: &str) {
    for (cluster, rest) in [
        ("member-1", "immutable: true, data: {a: other}"),
        ("hub", "data: {a: b}"),
    ] {
        let metadata = format!("{{name: more, namespace: {namespace}}}");
        let manifest = format!("{{apiVersion: v1, kind: ConfigMap, metadata: {metadata}, {rest}}}");
        fleet.apply(cluster, &manifest);
    }
}

fn wait_for_count(fleet: &Fleet, class: &str, receiver: &str, result: &str, count: usize) {
    let labels = format!("class=\"{class}\",receiver=\"{receiver}\",result=\"{result}\"");
    let series = format!("windlass_notifications_total{{{labels}}} {count}\n");
    eventually(&series, || {
        fleet.http("/metrics").unwrap().contains(&series)
    });
}

fn data(request: &Request, field: &str) -> String {
    let value = &request.json()["data"][field];
    value.as_str().unwrap_or_default().to_owned()
}

fn automatic_runs_send_signed_events_for_approvals_and_rollbacks(fleet: &Fleet) {
    let hook = Receiver::start(&[]);
    let as_in_flux = format!("address: \"{}\\n\", token: a-key", hook.url());
    secret(fleet, "signed", &as_in_flux);
    class(
        fleet,
        "web",
        "careful",
        "notifications: [{secretRef: {name: signed}}]",
    );
    place(fleet, "web", "External");
    drop(run(
        fleet,
        &data(&hook.wait_for("ApprovalNeeded"), "command"),
    ));
    hook.wait_for("RunSucceeded");
    assert_eq!(hook.events(), "RunStarted ApprovalNeeded RunSucceeded");
    assert_eq!(hook.requests()[0].json()["data"]["automatic"], true);

    add_conflict(fleet, "web");
    let summary = data(&hook.wait_for("RunFailed"), "summary");
    assert!(
        summary.contains("on member-1: ") && summary.contains("web/more"),
        "{summary}"
    );
    // The rollback can begin before the placement reports the problem.
    let events = hook.events().replace(" RolloutBlocked", "");
    let expected =
        "RunStarted ApprovalNeeded RunSucceeded RunStarted RollbackStarted RolledBack RunFailed";
    assert_eq!(events, expected);

    let key = hmac::Key::new(hmac::HMAC_SHA256, b"a-key");
    for request in hook.requests() {
        let tag = hmac::sign(&key, request.body.as_bytes());
        let digits = tag.as_ref().iter().map(|byte| format!("{byte:02x}"));
        let signature = format!("sha256={}", digits.collect::<String>());
        assert_eq!(request.headers["x-signature"], signature);
        assert_eq!(
            request.headers["content-type"],
            "application/cloudevents+json"
        );
        assert!(!format!("{request:?}").contains("a-key"), "{request:?}");
    }
}

fn a_failed_check_is_reported_before_its_run_fails(fleet: &Fleet) {
    let (hook, prometheus) = (receiver(fleet, "checked", &[]), FakePrometheus::start());
    prometheus.script("errors", &[Sample::Value("0.5")]);
    let spec = format!(
        "checks: [{{name: errors, prometheus: {{url: '{}'}}, query: errors, max: '0.01', interval: 1s}}], \
         notifications: [{{secretRef: {{name: checked}}, events: [CheckFailed, RunFailed]}}]",
        prometheus.url()
    );
    class(fleet, "checked", "careful", &spec);
    place(fleet, "checked", "External");
    hook.wait_for("RunFailed");
    assert_eq!(hook.events(), "CheckFailed RunFailed");
    let failed = hook.wait_for("CheckFailed");
    assert_eq!(
        [data(&failed, "check"), data(&failed, "stage")],
        ["errors", "canary"]
    );
    assert!(data(&failed, "message").contains("0.5"), "{failed:?}");
}

fn slack_gets_the_subscribed_events_of_a_namespaced_run(fleet: &Fleet) {
    let chat = receiver(fleet, "chat", &[]);
    let spec = "notifications: [{format: Slack, events: [ApprovalNeeded, RunSucceeded], secretRef: {name: chat}}]";
    class(fleet, "teams", "careful", spec);
    place_in(fleet, "team", "teams");
    let request = chat.wait_for("of placement team/app needs an approval");
    assert_eq!(request.headers["content-type"], "application/json");
    assert!(!request.headers.contains_key("x-signature"));
    let text = request.json()["text"].as_str().unwrap().to_owned();
    drop(run(fleet, text.split('`').nth(1).unwrap()));
    chat.wait_for("of placement team/app has succeeded");
    assert_eq!(chat.requests().len(), 2);
}

fn a_retry_has_the_same_body_and_keeps_the_order(fleet: &Fleet) {
    class(
        fleet,
        "flaky",
        "at-once",
        "notifications: [{secretRef: {name: flaky}}]",
    );
    place(fleet, "flaky", "External");
    eventually("the hub misses the Secret", || {
        fleet.log().contains("retried: Secret flaky does not exist")
    });
    let hook = receiver(fleet, "flaky", &[202, 429, 503, 200]);
    wait_for_count(fleet, "flaky", "flaky", "sent", 2);
    assert_eq!(
        hook.events(),
        "RunStarted RunSucceeded RunSucceeded RunSucceeded"
    );
    let requests = hook.requests();
    assert_eq!(
        [&requests[1].body; 2],
        [&requests[2].body, &requests[3].body]
    );
    assert_ne!(requests[0].json()["id"], requests[1].json()["id"]);
    let waited = requests[2].at - requests[1].at;
    assert!(waited >= Duration::from_secs(2), "Retry-After: {waited:?}");
    wait_for_count(fleet, "flaky", "flaky", "failed", 0);
}

fn a_hanging_receiver_delays_neither_the_rollout_nor_another_receiver(fleet: &Fleet) {
    let (hanging, other) = (
        receiver(fleet, "hanging", &[]),
        receiver(fleet, "other", &[]),
    );
    hanging.set_hanging(true);
    let spec = "notifications: [{secretRef: {name: hanging}}, {secretRef: {name: other}}]";
    class(fleet, "busy", "at-once", spec);
    place(fleet, "busy", "External");
    hanging.wait_for("RunStarted");
    other.wait_for("RunSucceeded");
    assert_eq!(
        fleet.get("member-2", "configmap app -n busy", "{.data.version}"),
        "1"
    );
    assert!(!hanging.events().contains("RunSucceeded"));
    hanging.set_hanging(false);
    wait_for_count(fleet, "busy", "hanging", "sent", 2);
}

fn a_final_failure_is_reported_without_the_url(fleet: &Fleet) {
    let (gone, moved) = (
        receiver(fleet, "gone", &[404]),
        receiver(fleet, "moved", &[307]),
    );
    secret(fleet, "invalid", &format!("url: '127.0.0.1{PATH}'"));
    // The webhook doesn't speak TLS, so the client itself fails.
    secret(
        fleet,
        "no-tls",
        &format!("url: '{}'", gone.url().replace("http:", "https:")),
    );
    let entry = |name| format!("{{secretRef: {{name: {name}}}, events: [RunStarted]}}");
    let entries = ["gone", "moved", "invalid", "no-tls"].map(entry).join(", ");
    class(
        fleet,
        "lost",
        "at-once",
        &format!("notifications: [{entries}]"),
    );
    place(fleet, "lost", "External");

    let events = || fleet.kubectl("hub", "get events.events.k8s.io -n default -o json");
    for (receiver, why) in [
        ("gone", "HTTP 404"),
        ("moved", "follows no redirect"),
        ("invalid", "not a valid URL"),
    ] {
        wait_for_count(fleet, "lost", receiver, "failed", 1);
        eventually(&format!("the class has an event about {receiver}"), || {
            let list: serde_json::Value = serde_json::from_str(&events()).unwrap();
            list["items"].as_array().unwrap().iter().any(|event| {
                let note = event["note"].as_str().unwrap_or_default();
                let about = [
                    &event["regarding"]["kind"],
                    &event["type"],
                    &event["reason"],
                ];
                about == ["PlacementClass", "Warning", "NotificationFailed"]
                    && note.contains(&format!("Secret {receiver} "))
                    && note.contains(why)
            })
        });
    }
    eventually("the client's error is logged", || {
        let is_it = |line: &str| line.contains("is retried") && line.contains("no-tls");
        fleet.log().lines().any(is_it)
    });
    assert_eq!([gone.events(), moved.events()], ["RunStarted"; 2]);
    for text in [fleet.log(), events(), fleet.http("/metrics").unwrap()] {
        assert_eq!(text.lines().find(|line| line.contains(PATH)), None);
    }

    fleet.kubectl("hub", "delete placementclass lost");
    eventually("the class has no series", || {
        !fleet.http("/metrics").unwrap().contains("class=\"lost\"")
    });
}

fn a_blocked_rolling_update_is_reported_once_across_a_restart(fleet: &mut Fleet) {
    let hook = receiver(fleet, "rolling", &[]);
    let spec = "notifications: [{secretRef: {name: rolling}}]";
    fleet.apply("hub", &windlass_tests::manifests::class("rolling", spec));
    class(fleet, "later", "at-once", spec);
    place(fleet, "rolling", "RollingUpdate");
    eventually("it is placed", || {
        fleet.get("member-1", "configmap app -n rolling", "{.data.version}") == "1"
    });
    add_conflict(fleet, "rolling");
    let summary = data(&hook.wait_for("RolloutBlocked"), "summary");
    assert!(summary.starts_with("Blocked on member-1: "), "{summary}");
    eventually("the status has the summary", || {
        let messages = fleet.get("hub", "crp rolling", "{.status.conditions[*].message}");
        messages.contains("Blocked on member-1: ")
    });

    fleet.kill_hub();
    fleet.start_hub_with(&HUB_FLAGS);
    eventually("the new hub knows what blocks", || {
        let metrics = fleet.http("/metrics").unwrap();
        let is_it = |line: &str| line.contains("blocked_clusters") && line.contains("\"rolling\"");
        metrics.lines().any(is_it)
    });
    // The receiver's queue is in order, so a repetition would come before these events.
    place(fleet, "later", "External");
    hook.wait_for("RunSucceeded");
    assert_eq!(hook.events(), "RolloutBlocked RunStarted RunSucceeded");
}

fn a_namespace_that_the_class_does_not_allow_sends_nothing(fleet: &Fleet) {
    let hook = receiver(fleet, "private", &[]);
    let spec = "allowedNamespaces: [inside], notifications: [{secretRef: {name: private}}]";
    class(fleet, "private", "at-once", spec);
    place_in(fleet, "outside", "private");
    let manual = "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: StagedUpdateRun
metadata: {name: manual, namespace: outside}
spec: {placementName: app, stagedRolloutStrategyName: missing, state: Run}
";
    let says = |object, text| {
        let path = "{.status.conditions[*].reason}";
        eventually(text, || fleet.get("hub", object, path).contains(text));
    };
    says("resourceplacement app -n outside", "ClassNotAllowed");
    fleet.apply("hub", manual);
    says("sur manual -n outside", "UpdateRunInitializ");
    fleet.kubectl("hub", "delete resourceplacement app -n outside");
    says("sur manual -n outside", "Failed");
    place_in(fleet, "inside", "private");
    hook.wait_for("RunSucceeded");
    assert_eq!(hook.events(), "RunStarted RunSucceeded");
}

fn an_approval_names_the_changed_images_and_a_newer_version(fleet: &Fleet) {
    let hook = receiver(fleet, "images", &[]);
    let receivers = "notifications: [{secretRef: {name: images}, events: [ApprovalNeeded]}]";
    class(fleet, "images", "at-once", receivers);
    place(fleet, "images", "External");
    let push = |image: &str| {
        let pod = format!(
            "{{metadata: {{labels: {{a: b}}}}, spec: {{containers: [{{name: c, image: '{image}'}}]}}}}"
        );
        let deployment = format!(
            "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web, namespace: images}},
              spec: {{selector: {{matchLabels: {{a: b}}}}, template: {pod}}}}}"
        );
        fleet.apply("hub", &deployment);
    };
    push("web:1");
    let kubeconfig = fleet.kubeconfig("hub").display().to_string();
    let windlass =
        |words: &[&str]| fleet.windlass(&[words, &["--kubeconfig", &kubeconfig]].concat());
    windlass(&["wait", "images"]).unwrap();
    class(fleet, "images", "careful", receivers);
    fleet.kubectl(
        "hub",
        "annotate crp images windlass.dev/revision=v2 windlass.dev/author=Ann",
    );
    push("web:2");
    let request = hook.wait_for("ApprovalNeeded");
    let body: serde_json::Value = serde_json::from_str(&request.body).unwrap();
    let version = &body["data"]["version"];
    assert_eq!([&version["revision"], &version["author"]], ["v2", "Ann"]);
    assert_eq!(data(&request, "changes"), "Images: web:1 -> web:2");

    push("web:3");
    eventually("the run says that a newer version waits", || {
        let shown = windlass(&["run", "show", &data(&request, "run")]).unwrap();
        shown.contains("web:1 -> web:2") && shown.contains("A newer version waits")
    });
}

fn an_invalid_class_reports_to_its_last_valid_receivers(fleet: &Fleet) {
    let hook = receiver(fleet, "typo", &[]);
    let receivers = "notifications: [{secretRef: {name: typo}}]";
    class(fleet, "typo", "at-once", receivers);
    place(fleet, "typo", "External");
    hook.wait_for("RunSucceeded");
    let window = "windows: [{kind: Deny, end: '2001-01-01', timeZone: Europe/Londn}]";
    class(fleet, "typo", "at-once", &format!("{receivers}, {window}"));
    let body = hook.wait_for("RolloutBlocked").body;
    assert!(body.contains("Europe/Londn"), "{body}");
}
