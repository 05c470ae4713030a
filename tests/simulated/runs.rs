//! Staged update runs, operated with kubectl.

mod back;
mod begin;
mod labels;
mod members;

use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBERS: [&str; 3] = ["member-1", "member-2", "member-3"];

/// A placement of the namespace with the same name. It waits for update runs.
fn placement(name: &str) -> String {
    Placement::new(name).strategy("type: External").yaml()
}

/// A namespace with a ConfigMap of that version.
fn content(name: &str, version: &str) -> String {
    format!(
        "
{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}
---
{{apiVersion: v1, kind: ConfigMap, metadata: {{name: app, namespace: {name}}}, data: {{version: '{version}'}}}}
"
    )
}

fn strategy(name: &str, stages: &str) -> String {
    format!(
        "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterStagedUpdateStrategy
metadata: {{name: {name}}}
spec: {{stages: {stages}}}
"
    )
}

fn run(name: &str, placement: &str, strategy: &str, more: &str) -> String {
    format!(
        "
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterStagedUpdateRun
metadata: {{name: {name}}}
spec: {{placementName: {placement}, stagedRolloutStrategyName: {strategy}, {more}}}
"
    )
}

/// `status/reason` of a condition of a run.
fn told(fleet: &Fleet, run: &str, type_: &str) -> String {
    let field = |field: &str| fleet.condition(&format!("csur {run}"), type_, field);
    format!("{}/{}", field("status"), field("reason"))
}

fn of_run(fleet: &Fleet, run: &str, path: &str) -> String {
    fleet.get("hub", &format!("csur {run}"), path)
}

/// The version on each member, or `-` if it has none.
fn versions(fleet: &Fleet, name: &str) -> String {
    let of = |member: &&str| {
        let found = fleet.get(
            member,
            &format!("-n {name} configmap app"),
            "{.data.version}",
        );
        if found.is_empty() {
            "-".to_owned()
        } else {
            found
        }
    };
    MEMBERS.iter().map(of).collect::<Vec<_>>().join(" ")
}

/// Approves a request by patching its status, as KubeFleet's users do.
fn approve(fleet: &Fleet, request: &str) {
    approve_kind(fleet, "careq", request);
}

fn approve_kind(fleet: &Fleet, kind: &str, request: &str) {
    let patch = r#"{"status":{"conditions":[{"type":"Approved","status":"True","reason":"Reviewed","message":"","lastTransitionTime":"2026-01-01T00:00:00Z","observedGeneration":1}]}}"#;
    fleet.kubectl(
        "hub",
        &format!("patch {kind} {request} --subresource status --type merge -p {patch}"),
    );
}

fn set_up() -> Fleet {
    let fleet = fleets::in_virtual_time::joined("runs", &MEMBERS);
    for (member, stage) in MEMBERS.iter().zip(["canary", "prod", "prod"]) {
        fleet.kubectl("hub", &format!("label cluster {member} stage={stage}"));
    }
    fleet.apply(
        "hub",
        &strategy(
            "at-once",
            "[{name: all, labelSelector: {}, maxConcurrency: 3}]",
        ),
    );
    fleet.apply(
        "hub",
        &strategy(
            "one-by-one",
            "[{name: all, labelSelector: {}, maxConcurrency: 1}]",
        ),
    );
    fleet.apply(
        "hub",
        &strategy(
            "gated",
            "[{name: canary, labelSelector: {matchLabels: {stage: canary}}, afterStageTasks: [{type: TimedWait, waitTime: 2s}]},
              {name: prod, labelSelector: {matchLabels: {stage: prod}}, beforeStageTasks: [{type: Approval}]}]",
        ),
    );
    fleet
}

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        update_run_rolls_out_stage_by_stage,
        begin::invalid_run_reports_why_initialization_failed after [update_run_rolls_out_stage_by_stage],
        begin::stopped_run_makes_no_progress_until_it_is_resumed after [update_run_rolls_out_stage_by_stage],
        begin::new_run_supersedes_the_active_one after [update_run_rolls_out_stage_by_stage],
        begin::run_can_roll_out_an_older_snapshot after [
            stopped_run_makes_no_progress_until_it_is_resumed,
            new_run_supersedes_the_active_one,
        ],
        begin::invalid_selectors_block_new_runs_but_not_the_active_one after [update_run_rolls_out_stage_by_stage],
        begin::namespaced_run_rolls_out_a_resource_placement,
        begin::switching_to_the_external_strategy_keeps_the_running_version after [
            invalid_run_reports_why_initialization_failed,
        ],
        back::exceeding_the_failure_threshold_rolls_clusters_back,
        back::failures_within_the_threshold_do_not_fail_the_run after [
            exceeding_the_failure_threshold_rolls_clusters_back,
        ],
        labels::cluster_label_change_takes_effect_with_the_next_run,
        labels::a_rollback_restores_the_earlier_labels,
        labels::run_does_not_remove_a_protected_app_from_deselected_clusters,
        members::run_skips_deselected_clusters_and_reports_new_ones,
        members::strict_run_fails_when_the_selected_clusters_change after [
            run_skips_deselected_clusters_and_reports_new_ones,
        ],
        members::a_cluster_that_leaves_is_skipped after [run_skips_deselected_clusters_and_reports_new_ones],
    };
    vec![list.build()]
}

fn update_run_rolls_out_stage_by_stage(fleet: &Fleet) {
    fleet.apply("hub", &content("web", "1"));
    fleet.apply("hub", &placement("web"));
    eventually("the status names the kind that moves it", || {
        let message = fleet.get(
            "hub",
            "crp web",
            "{.status.conditions[?(@.type==\"ClusterResourcePlacementRolloutStarted\")].message}",
        );
        message.contains("ClusterStagedUpdateRun")
    });
    fleet.apply("hub", &run("web-1", "web", "gated", "state: Initialize"));
    eventually("it is initialized", || {
        told(fleet, "web-1", "Initialized") == "True/UpdateRunInitializedSuccessfully"
    });
    assert_eq!(versions(fleet, "web"), "- - -");
    assert_eq!(told(fleet, "web-1", "Progressing"), "/");
    fleet.kubectl(
        "hub",
        "patch csur web-1 --type merge -p {\"spec\":{\"state\":\"Run\"}}",
    );
    eventually("the canary is done and prod waits for approval", || {
        told(fleet, "web-1", "Progressing") == "False/UpdateRunWaiting"
            && fleet.get("hub", "careq web-1-before-prod", "{.spec.targetStage}") == "prod"
    });
    assert_eq!(versions(fleet, "web"), "1 - -");
    let waited = of_run(
        fleet,
        "web-1",
        "{.status.stagesStatus[0].afterStageTaskStatus[0].conditions[?(@.type==\"WaitTimeElapsed\")].status}",
    );
    assert_eq!(waited, "True");
    approve(fleet, "web-1-before-prod");
    eventually("the run is done", || {
        told(fleet, "web-1", "Succeeded") == "True/UpdateRunSucceeded"
    });
    assert_eq!(versions(fleet, "web"), "1 1 1");
    let accepted = fleet.get(
        "hub",
        "careq web-1-before-prod",
        "{.status.conditions[?(@.type==\"ApprovalAccepted\")].status}",
    );
    assert_eq!(accepted, "True");
    eventually("the placement tells of one version everywhere", || {
        fleet.get("hub", "crp web", "{.status.observedResourceIndex}") == "0"
    });
}

/// Rolls a version out everywhere at once.
fn settle(fleet: &Fleet, name: &str, run_name: &str, version: &str) {
    fleet.apply("hub", &content(name, version));
    fleet.apply("hub", &run(run_name, name, "at-once", "state: Run"));
    eventually("the version is everywhere", || {
        told(fleet, run_name, "Succeeded") == "True/UpdateRunSucceeded"
    });
    assert_eq!(versions(fleet, name), [version; 3].join(" "));
}

fn set_state(fleet: &Fleet, run: &str, state: &str) {
    let patch = format!("{{\"spec\":{{\"state\":\"{state}\"}}}}");
    fleet.kubectl("hub", &format!("patch csur {run} --type merge -p {patch}"));
}

/// A field of a cluster's condition in a run's stage.
fn of_cluster(fleet: &Fleet, run: &str, cluster: &str, type_: &str, field: &str) -> String {
    let path = format!(
        "{{.status.stagesStatus[*].clusters[?(@.clusterName==\"{cluster}\")].conditions[?(@.type==\"{type_}\")].{field}}}"
    );
    of_run(fleet, run, &path)
}
