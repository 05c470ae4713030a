//! Previews of placements with a class or dependencies.

use std::sync::Arc;

use kube::ResourceExt;
use serde_json::{Value, json};
use windlass_api::ObjectKey;
use windlass_api::registry::keys::{CLASS, DEPENDS_ON};
use windlass_api::scoped::UpdateRun;
use windlass_plan::planner;
use windlass_plan::planner::open::OpenRun;

use super::super::gates::{GateState, validate};
use super::super::{Decided, HubState, preview};
use super::hub::{Hub, NOW, cluster, placement};

/// A hub on which version 0 runs on three clusters, and version 1 is new.
fn hub(strategy: &str, annotations: &[(&str, &str)]) -> Hub {
    let clusters = vec![
        cluster("a", "dev"),
        cluster("b", "prod"),
        cluster("c", "prod"),
    ];
    let one = json!({"maxUnavailable": 1});
    let mut hub = Hub::new(placement(&Value::Null, &one, "RollingUpdate"), clusters);
    hub.run(|all| all);
    hub.placement = placement(&Value::Null, &one, strategy);
    let annotations = annotations
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    hub.placement.annotations_mut().extend(annotations);
    hub.version = 1;
    hub
}

fn stage(env: &str) -> Value {
    json!({"name": env, "labelSelector": {"matchLabels": {"env": env}}})
}

/// A class `c` with this spec, and a strategy `s` with these stages.
fn state(class: &Value, stages: &Value) -> GateState {
    let mut state = GateState::default();
    let class = serde_json::from_value(json!({"metadata": {"name": "c"}, "spec": class})).unwrap();
    state.classes.insert("c".to_owned(), validate(class));
    let strategy = json!({"metadata": {"name": "s"}, "spec": {"stages": stages}});
    let strategy = Arc::new(serde_json::from_value(strategy).unwrap());
    state.strategies.insert(ObjectKey::cluster("s"), strategy);
    state
}

fn automatic() -> GateState {
    state(
        &json!({"autoRun": {"strategyName": "s"}}),
        &json!([stage("dev"), stage("prod")]),
    )
}

fn freeze() -> Value {
    json!([{"kind": "Deny", "end": "2030-01-01T00:00:00Z"}])
}

fn look(live: &HubState, state: &GateState) -> (Decided, Value) {
    let (preview, forecast, _) = preview(live, state, NOW);
    (preview.decided.unwrap(), json!(forecast))
}

/// Adds the dependency `base`, which is ready on the named clusters.
fn add_base(state: &mut GateState, ready_on: &[&str], depends_on: &str) {
    let mut base = hub("RollingUpdate", &[(DEPENDS_ON, depends_on)]);
    base.placement.metadata.name = Some("base".to_owned());
    let mut bindings = base.live().picture.bindings;
    bindings.retain(|binding| ready_on.contains(&&*binding.spec.target_cluster));
    let key = ObjectKey::cluster("base");
    state.bindings.insert(key.clone(), bindings);
    state.placements.insert(key, Arc::new(base.placement));
}

/// A run of version 1 with strategy `s`, after its initialization.
fn with_run(hub: &mut Hub, state: &GateState) -> HubState {
    hub.look();
    let mut live = hub.live();
    let spec = json!({"placementName": "web", "resourceSnapshotIndex": "1", "stagedRolloutStrategyName": "s",
        "state": "Run"});
    let run = json!({"metadata": {"name": "june", "uid": "r", "generation": 1}, "spec": spec});
    live.picture.runs = vec![OpenRun {
        run: Arc::new(serde_json::from_value::<UpdateRun>(run).unwrap()),
        requests: Vec::new(),
        strategy: state.strategies.values().next().map(|it| (**it).clone()),
        overrides: None,
        is_stuck: false,
    }];
    let status = planner::plan(&live.picture)
        .runs
        .steps
        .remove(0)
        .plan
        .status;
    Arc::make_mut(&mut live.picture.runs[0].run).status = Some(status);
    live
}

#[test]
fn placement_without_a_class_or_dependencies_has_no_forecast() {
    let (decided, gates) = look(&hub("RollingUpdate", &[]).live(), &automatic());
    assert_eq!((decided.rollout.steps.len(), gates), (3, Value::Null));
}

#[test]
fn new_version_gets_a_run_with_its_stages_and_gates() {
    let threshold = json!({"maxFailures": 0, "onExceeded": "Rollback"});
    let check = json!({"name": "errors", "prometheus": {"url": "http://p"}, "query": "up", "max": "0.01", "passes": 3});
    let class = json!({"autoRun": {"strategyName": "s", "failureThreshold": threshold}, "checks": [check],
        "windows": freeze()});
    let (approval, mut stages) = (
        json!([{"type": "Approval"}]),
        json!([stage("dev"), stage("none"), stage("prod")]),
    );
    stages[0]["afterStageTasks"] = approval.clone();
    stages[1]["afterStageTasks"] = approval.clone();
    stages[2]["failureThreshold"] = json!({"maxFailures": 1, "onExceeded": "Stop"});
    let (decided, gates) = look(
        &hub("External", &[(CLASS, "c")]).live(),
        &state(&class, &stages),
    );
    assert!(decided.rollout.steps.is_empty());
    assert_eq!(gates["closedWindow"]["opensAt"], "2030-01-01T00:00:00Z");
    assert_eq!(
        (&gates["run"]["index"], &gates["run"]["failureThreshold"]),
        (&json!(1), &threshold)
    );
    let checks = |then: &str| {
        json!([{"name": "errors", "max": "0.01", "passes": 3, "maxFailures": 0, "initialDelay": "0s",
            "interval": "1m", "onFailure": then}])
    };
    let shown = gates["run"]["stages"].as_array().unwrap().iter();
    let shown: Vec<_> = shown
        .map(|it| json!([it["clusters"], it["after"], it["checks"]]))
        .collect();
    assert_eq!(
        shown,
        [
            json!([["a"], approval, checks("Rollback")]),
            json!([[], [], []]),
            json!([["b", "c"], [], checks("Stop")])
        ]
    );
}

#[test]
fn preview_says_why_no_run_would_start() {
    let (auto, both) = (
        json!({"autoRun": {"strategyName": "s"}}),
        json!([stage("dev"), stage("prod")]),
    );
    let invalid = json!({"windows": [{"kind": "Allow", "from": "09:00", "duration": "1h", "timeZone": "Mars/Base"}]});
    let unhealthy = json!({"healthRules": [{"kind": "Job", "current": "status.("}]});
    let other = json!({"autoRun": {"strategyName": "other"}});
    // Columns: the class that the placement names, the spec of class c, the stages, the version, and what is reported.
    for (named, class, stages, version, reason, words) in [
        (
            "typo",
            &auto,
            &both,
            1,
            "ClassNotFound",
            "PlacementClass typo",
        ),
        ("c", &invalid, &both, 1, "ClassInvalid", "spec.windows[0]"),
        (
            "c",
            &unhealthy,
            &both,
            1,
            "ClassInvalid",
            "spec.healthRules[0]",
        ),
        (
            "c",
            &other,
            &both,
            1,
            "RunNotStarted",
            "other does not exist",
        ),
        (
            "c",
            &auto,
            &json!([stage("dev")]),
            1,
            "RunNotStarted",
            "b, c",
        ),
        ("c", &auto, &both, 0, "UpToDate", "No update run is needed"),
    ] {
        let mut hub = hub("External", &[(CLASS, named)]);
        hub.version = version;
        let (_, gates) = look(&hub.live(), &state(class, stages));
        let why = gates.get("noRun").unwrap_or(&gates["problems"][0]);
        assert_eq!(
            (&gates["run"], &why["reason"]),
            (&Value::Null, &json!(reason)),
            "{gates}"
        );
        assert!(why["message"].as_str().unwrap().contains(words), "{gates}");
    }
}

#[test]
fn newer_version_waits_for_the_active_run() {
    let (mut hub, state) = (hub("External", &[(CLASS, "c")]), automatic());
    let runs = with_run(&mut hub, &state).picture.runs;
    hub.version = 2;
    let mut live = hub.live();
    live.picture.runs = runs;
    let (_, gates) = look(&live, &state);
    let message =
        "Update run june rolls out version 1; version 2 with the current overrides is next";
    assert_eq!(
        (&gates["run"], &gates["noRun"]["message"]),
        (&Value::Null, &json!(message))
    );
}

#[test]
fn version_whose_run_has_failed_gets_no_other() {
    let (mut hub, mut state) = (hub("External", &[(CLASS, "c")]), automatic());
    let mut during = with_run(&mut hub, &state).picture;
    during.read_gates(&state);
    let ledger = planner::plan(&during).ledger.unwrap();
    hub.placement
        .annotations_mut()
        .insert(windlass_api::registry::keys::LEDGER.to_owned(), ledger);
    let mut run = during.runs.remove(0).run;
    Arc::make_mut(&mut run).status = Some(windlass_rollout::run::fail(&run, "bad", NOW));
    state.runs = vec![run];
    assert_eq!(
        look(&hub.live(), &state).1["noRun"]["reason"],
        "VersionNotRolledOut"
    );
    hub.version = 2;
    assert_eq!(look(&hub.live(), &state).1["run"]["index"], 2);
}

#[test]
fn new_cluster_gets_the_version_that_runs_without_a_run() {
    let mut hub = hub("External", &[(CLASS, "c")]);
    hub.version = 0;
    hub.clusters.push(cluster("d", "prod"));
    let (_, gates) = look(&hub.live(), &automatic());
    assert_eq!(gates["newClusters"], json!({"clusters": ["d"], "index": 0}));
    assert_eq!(gates["run"], Value::Null);
}

#[test]
fn next_step_of_a_run_waits_for_a_closed_window() {
    for (windows, next) in [(json!([]), vec!["a"]), (freeze(), Vec::new())] {
        let state = state(
            &json!({"windows": windows}),
            &json!([stage("dev"), stage("prod")]),
        );
        let live = with_run(&mut hub("External", &[(CLASS, "c")]), &state);
        let step = look(&live, &state).0.update_runs.remove(0);
        assert_eq!(step.clusters, next);
        assert_eq!(
            step.message.contains("2030-01-01"),
            next.is_empty(),
            "{}",
            step.message
        );
    }
}

#[test]
fn rolling_update_changes_only_the_clusters_that_no_gate_holds_back() {
    let none = json!([]);
    // Columns: the placement's annotation, the windows, where `base` is ready, what that depends on, the clusters that
    // change, and the reason of Ready at the end.
    for (annotation, windows, ready_on, of_base, changed, reason) in [
        ((CLASS, "c"), &none, &[][..], "", "abc", "ResourceAvailable"),
        ((CLASS, "c"), &freeze(), &[], "", "", "WindowClosed"),
        ((CLASS, "typo"), &none, &[], "", "", "ClassNotFound"),
        (
            (DEPENDS_ON, "base"),
            &none,
            &["a", "b", "c"],
            "",
            "abc",
            "ResourceAvailable",
        ),
        (
            (DEPENDS_ON, "base"),
            &none,
            &["b"],
            "",
            "b",
            "DependencyNotReady",
        ),
        (
            (DEPENDS_ON, "typo"),
            &none,
            &["b"],
            "",
            "",
            "DependencyNotFound",
        ),
        (
            (DEPENDS_ON, "base"),
            &none,
            &["b"],
            "web",
            "",
            "DependencyCycle",
        ),
    ] {
        let live = hub("RollingUpdate", &[annotation]).live();
        let mut state = state(&json!({"windows": windows}), &none);
        state
            .placements
            .insert(live.picture.key(), Arc::clone(&live.picture.placement));
        add_base(&mut state, ready_on, of_base);
        let (decided, gates) = look(&live, &state);
        let changes = decided.rollout.steps.iter().flatten();
        assert_eq!(
            changes.map(|it| &*it.cluster).collect::<String>(),
            changed,
            "{reason}"
        );
        assert_eq!(gates["holdsBack"], changed != "abc", "{reason}");
        let ready = decided.conditions.iter().find(|it| it.type_ == "Ready");
        assert_eq!(ready.unwrap().reason, reason);
    }
}

#[test]
fn run_lists_the_dependencies_of_all_its_stages() {
    let mut state = automatic();
    add_base(&mut state, &["a"], "");
    let (_, gates) = look(
        &hub("External", &[(CLASS, "c"), (DEPENDS_ON, "base")]).live(),
        &state,
    );
    let waiting = json!([{"clusters": ["b", "c"], "waits": "for dependency base to be placed"}]);
    assert_eq!(
        (&gates["dependencies"], &gates["run"]["index"]),
        (&waiting, &json!(1))
    );
}
