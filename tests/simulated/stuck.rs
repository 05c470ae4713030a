//! Statuses, commands, events, metrics and the dashboard all say why a rollout is stuck.

mod demo;
mod offline;

use std::path::Path;

use windlass_tests::dashboard::Dashboard;
use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBERS: [&str; 3] = ["member-1", "member-2", "member-3"];
/// Disables leader election, so that a restarted hub doesn't wait for the Lease.
const HUB_FLAGS: [&str; 1] = ["--leader-elect=false"];
const METRIC: &str = "windlass_placement_blocked_clusters";

pub(crate) fn tests() -> Vec<Group> {
    let timers = scenarios! { || set_up(fleets::in_virtual_time::with_crds("stuck", MEMBERS.len()));
        clusters_with_the_same_problem_are_reported_together,
        stuck_update_run_reports_the_blocking_cause,
    };
    let processes = scenarios! { || set_up(fleets::with_crds("stuck", MEMBERS.len()));
        status_events_metrics_and_dashboard_name_the_blocking_cluster,
        hub_restart_repeats_no_status_write_or_event after [status_events_metrics_and_dashboard_name_the_blocking_cluster],
        fixing_the_workload_clears_the_blocked_metric after [
            status_events_metrics_and_dashboard_name_the_blocking_cluster,
        ],
        offline::unreachable_cluster_is_not_ready_despite_its_last_report,
        demo::demo_shows_a_blocked_rollout_and_a_rollback_and_serves_the_dashboard,
    };
    vec![timers.build(), processes.build()]
}

fn set_up(mut fleet: Fleet) -> Fleet {
    fleet.start_hub_with(&HUB_FLAGS);
    fleets::join(&fleet, &MEMBERS);
    fleet
}

/// A namespace with a Deployment whose Pods need nodes with these labels.
fn app(name: &str, node_selector: &str) -> String {
    format!(
        "
{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: app, namespace: {name}}}
spec:
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec: {{containers: [{{name: web, image: 'example/web:1'}}], nodeSelector: {{{node_selector}}}}}
"
    )
}

fn placement(name: &str, spec: &str) -> String {
    Placement::new(name).fields(spec).yaml()
}

/// Runs a command on the hub.
fn try_cli(fleet: &Fleet, command: &str) -> Result<String, String> {
    let kubeconfig = fleet.kubeconfig("hub");
    let mut args: Vec<&str> = command.split(' ').collect();
    args.extend(["--kubeconfig", kubeconfig.to_str().unwrap()]);
    fleet.windlass(&args)
}

fn cli(fleet: &Fleet, command: &str) -> String {
    try_cli(fleet, command).unwrap_or_else(|error| panic!("{command}: {error}"))
}

fn ready(fleet: &Fleet, placement: &str, field: &str) -> String {
    let path = format!("{{.status.conditions[?(@.type==\"Ready\")].{field}}}");
    fleet.get("hub", placement, &path)
}

fn events(fleet: &Fleet, placement: &str) -> Vec<String> {
    let list = fleet.kubectl("hub", "get events.events.k8s.io -n default -o json");
    let list: serde_json::Value = serde_json::from_str(&list).unwrap();
    let all = list["items"].as_array().unwrap().iter();
    all.filter(|event| {
        event["reason"] == "RolloutBlocked" && event["regarding"]["name"] == placement
    })
    .filter_map(|event| {
        Some(format!(
            "{}:{}",
            event["type"].as_str()?,
            event["note"].as_str()?
        ))
    })
    .collect()
}

fn series(fleet: &Fleet, placement: &str) -> Vec<String> {
    let metrics = fleet.http("/metrics").unwrap();
    let label = format!("placement=\"{placement}\"");
    let lines = metrics.lines();
    let lines = lines.filter(|line| line.starts_with(METRIC) && line.contains(&label));
    lines.map(str::to_owned).collect()
}

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in:\n{text}");
}

fn status_events_metrics_and_dashboard_name_the_blocking_cluster(fleet: &mut Fleet) {
    let one_by_one = "strategy: {rollingUpdate: {maxUnavailable: 1}}";
    fleet.apply("hub", &app("web", ""));
    fleet.apply("hub", &placement("web", one_by_one));
    cli(fleet, "wait web --timeout 90s");
    fleet.apply("hub", &app("web", "pool: missing"));
    eventually("the cause is known", || {
        ready(fleet, "crp web", "reason") == "Unschedulable"
    });
    let summary = ready(fleet, "crp web", "message");
    assert!(
        summary.starts_with("Blocked on member-1: Deployment web/app "),
        "{summary}"
    );
    assert!(
        summary.ends_with(". 0 of 3 clusters updated, 2 waiting."),
        "{summary}"
    );

    let reconciling = "{.status.conditions[?(@.type==\"Reconciling\")].message}";
    assert_eq!(fleet.get("hub", "crp web", reconciling), summary);
    let roll_up = windlass_tests::condition(fleet, "web", "RolloutStarted", "reason");
    assert_eq!(roll_up, "RolloutNotStartedYet");
    for command in ["status", "status web"] {
        let text = cli(fleet, command);
        assert_contains(&text, &summary);
        assert_contains(&text, "Blocked");
    }
    let json: serde_json::Value = serde_json::from_str(&cli(fleet, "status web -o json")).unwrap();
    assert_eq!(json["rollout"]["message"], summary);
    for command in ["wait web --timeout 5s", "status web --watch --timeout 5s"] {
        assert_contains(&try_cli(fleet, command).unwrap_err(), &summary);
    }
    let table = fleet.kubectl("hub", "get crp web");
    let heading: Vec<&str> = table.lines().next().unwrap().split_whitespace().collect();
    assert!(
        heading.ends_with(&["AGE", "READY", "VERSION", "STATUS"]),
        "{table}"
    );
    assert_contains(&table, &summary);
    eventually("there is an event", || {
        events(fleet, "web") == [format!("Warning:{summary}")]
    });
    let expected = format!("{METRIC}{{cause=\"Unschedulable\",placement=\"web\"}} 1");
    assert_eq!(series(fleet, "web"), [expected]);

    let flags = ["--port=0", "--no-browser"];
    let dashboard = Dashboard::start(&fleet.kubeconfig("hub"), &flags, Path::new("true"));
    for page in ["/placements", "/placements/web"] {
        let (_, html) = dashboard.http.get(page, &[]);
        assert_contains(&html, "Blocked on member-1: Deployment web/app ");
    }
}

fn hub_restart_repeats_no_status_write_or_event(fleet: &mut Fleet) {
    let version = |fleet: &Fleet| fleet.get("hub", "crp web", "{.metadata.resourceVersion}");
    let before = (version(fleet), series(fleet, "web"));
    fleet.kill_hub();
    fleet.start_hub_with(&HUB_FLAGS);
    eventually("the metric is back", || series(fleet, "web") == before.1);
    drop(fleet.settled(|_| true));
    assert_eq!(version(fleet), before.0);
    assert_eq!(events(fleet, "web").len(), 1);
}

fn fixing_the_workload_clears_the_blocked_metric(fleet: &mut Fleet) {
    fleet.apply("hub", &app("web", ""));
    cli(fleet, "wait web --timeout 90s");
    eventually("the series is gone", || series(fleet, "web").is_empty());
}

fn clusters_with_the_same_problem_are_reported_together(fleet: &mut Fleet) {
    fleet.apply("hub", &app("all", "pool: missing"));
    fleet.apply("hub", &placement("all", ""));
    eventually("all clusters are in one group", || {
        let summary = ready(fleet, "crp all", "message");
        summary.starts_with("Blocked on member-1, member-2 and member-3: Deployment all/app ")
            && summary.ends_with(". 0 of 3 clusters updated, 3 failing.")
    });
    eventually("one cause has one event", || {
        events(fleet, "all").len() == 1
    });
    assert_eq!(series(fleet, "all").len(), 1);
    fleet.kubectl("hub", "delete crp all");
    eventually("the series is gone", || series(fleet, "all").is_empty());
}

const RUN: &str = "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterStagedUpdateStrategy
metadata: {name: gated}
spec: {stages: [{name: all, labelSelector: {}, beforeStageTasks: [{type: Approval}]}]}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterStagedUpdateRun
metadata: {name: staged-1}
spec: {placementName: staged, stagedRolloutStrategyName: gated}
";

fn stuck_update_run_reports_the_blocking_cause(fleet: &mut Fleet) {
    let placement_says = |part: &str| {
        eventually(&format!("the placement says {part}"), || {
            ready(fleet, "crp staged", "message").contains(part)
        });
    };
    let run_says = |part: &str| {
        eventually(&format!("the run says {part}"), || {
            fleet.kubectl("hub", "get csur staged-1").contains(part)
        });
    };
    fleet.apply("hub", &app("staged", "pool: missing"));
    fleet.apply("hub", &placement("staged", "strategy: {type: External}"));
    placement_says("0 of 3 clusters updated, 3 waiting. Waiting for an update run");
    assert_eq!(ready(fleet, "crp staged", "reason"), "RolloutPending");

    fleet.apply("hub", RUN);
    run_says("the run starts when its state is Run");
    cli(fleet, "run start staged-1");
    run_says("Stage all waits for");
    placement_says("Update run staged-1: Stage all waits for");

    cli(fleet, "run approve staged-1");
    let blocked = "Blocked on member-1: Deployment staged/app ";
    placement_says(blocked);
    run_says(blocked);
    assert_contains(&cli(fleet, "run show staged-1"), blocked);
    fleet.kubectl("hub", "delete csur staged-1");
    fleet.kubectl("hub", "delete crp staged");
}
