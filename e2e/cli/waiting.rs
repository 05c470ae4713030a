//! Scripts and GitOps tools wait for the version that they have applied.

use windlass_cluster::clock;
use windlass_status::kstatus::{self, Status};
use windlass_tests::{Fleet, eventually};

use super::expect;

const WAIT: &str = "windlass wait web --timeout 90s";
const GIVE_UP: &str = "windlass wait web --timeout 5s";

pub(super) fn greet(fleet: &Fleet, word: &str) {
    fleet.kubectl(
        "hub",
        &format!(r#"patch cm settings -n web -p {{"data":{{"greeting":"{word}"}}}}"#),
    );
}

fn edit(fleet: &Fleet, spec: &str) {
    fleet.kubectl(
        "hub",
        &format!(r#"patch crp web --type=merge -p {{"spec":{spec}}}"#),
    );
}

fn kstatus(fleet: &Fleet) -> Status {
    let object = serde_json::from_str(&fleet.kubectl("hub", "get crp web -o json")).unwrap();
    kstatus::compute(&object, clock::now()).status
}

fn reason(fleet: &Fleet) -> String {
    fleet.get(
        "hub",
        "crp web",
        r#"{.status.conditions[?(@.type=="Ready")].reason}"#,
    )
}

/// Runs `windlass wait`, and checks that the members already have the change.
pub(super) fn arrives(fleet: &Fleet, word: &str) {
    expect(fleet, WAIT, 0, "web is ready");
    for member in ["member-1", "member-2"] {
        assert_eq!(
            fleet.get(member, "cm settings -n web", "{.data.greeting}"),
            word
        );
    }
}

/// Stopping the hub simulates the moment before it sees a change.
pub(super) fn wait_succeeds_only_for_the_latest_applied_version(fleet: &mut Fleet) {
    let apply = "cd $REPO/docs/examples; kubectl apply -f app.yaml -f placement.yaml";
    expect(fleet, WAIT, 1, "does not exist");
    expect(fleet, apply, 0, "io/web created");
    assert_eq!(kstatus(fleet), Status::InProgress);
    fleet.start_hub();
    arrives(fleet, "hello");
    assert_eq!(kstatus(fleet), Status::Current);
    expect(fleet, apply, 0, "io/web unchanged");
    let has_policies = fleet
        .try_kubectl("hub", "get mutatingadmissionpolicies", None)
        .is_ok();
    assert_eq!(
        fleet
            .log()
            .contains("approvers who use kubectl are not recorded"),
        !has_policies
    );

    fleet.kill_hub();
    greet(fleet, "unseen");
    expect(fleet, &format!("{WAIT} --status-only"), 0, "is ready");
    expect(fleet, GIVE_UP, 3, "is not ready after 5 s");
    edit(fleet, r#"{"revisionHistoryLimit":7}"#);
    assert_eq!(kstatus(fleet), Status::InProgress);

    fleet.start_hub_with(&["--status-form=kubefleet"]);
    arrives(fleet, "unseen");
    let summary = r#"{.status.observedGeneration}{.status.conditions[?(@.type=="Ready")].status}"#;
    assert_eq!(fleet.get("hub", "crp web", summary), "");
    fleet.kill_hub();
    fleet.start_hub();

    edit(
        fleet,
        r#"{"resourceSelectors":[{"group":"","version":"v1","kind":"Typo"}]}"#,
    );
    expect(fleet, WAIT, 4, "Typo");
    assert_eq!(kstatus(fleet), Status::Failed);
    edit(
        fleet,
        r#"{"resourceSelectors":[{"group":"","version":"v1","kind":"Namespace","name":"typo"}]}"#,
    );
    eventually("an empty selection is not ready", || {
        reason(fleet) == "NoResourceSelected"
    });
    expect(fleet, apply, 0, "io/web configured");
    arrives(fleet, "hello");
    // The hub spaces out the snapshots of quick changes.
    for word in ["one", "two", "three"] {
        greet(fleet, word);
    }
    arrives(fleet, "three");
}

pub(super) fn an_external_placement_waits_for_its_run(fleet: &Fleet) {
    fleet.kubectl("hub", "label cluster --all stage=canary");
    expect(
        fleet,
        "sed '/name: prod/,$d' $REPO/docs/examples/staged.yaml | kubectl apply -f -",
        0,
        "created",
    );
    expect(fleet, WAIT, 0, "is ready");
    greet(fleet, "staged");
    eventually("the new version is pending", || {
        reason(fleet) == "RolloutPending"
    });
    assert_eq!(kstatus(fleet), Status::InProgress);
    expect(fleet, GIVE_UP, 3, "Waiting for an update run");
    expect(
        fleet,
        "kubectl apply -f $REPO/docs/examples/run.yaml && windlass run start web-1",
        0,
        "",
    );
    arrives(fleet, "staged");
    expect(
        fleet,
        "windlass run watch web-1 --timeout 90s",
        0,
        "Succeeded",
    );
}

/// The run updates one cluster at a time, so the other one keeps its version, and the placement has no index.
pub(super) fn canary_timeout_marks_the_placement_as_stalled(fleet: &Fleet) {
    let run_on = |selector: &str| {
        let patch =
            format!(r#"{{"spec":{{"template":{{"spec":{{"nodeSelector":{selector}}}}}}}}}"#);
        fleet.kubectl("hub", &format!("patch deploy app -n web -p {patch}"));
    };
    edit(fleet, r#"{"strategy":{"timeout":"2s"}}"#);
    run_on(r#"{"pool":"missing"}"#);
    eventually("the change has a snapshot", || {
        fleet
            .kubectl("hub", "get clusterresourcesnapshots -o json")
            .contains("missing")
    });
    let start = "sed s/web-1/web-3/ $REPO/docs/examples/run.yaml | kubectl create -f - && windlass run start web-3";
    expect(fleet, start, 0, "created");
    expect(fleet, WAIT, 4, "is stalled: Blocked on member-1");
    assert_eq!(kstatus(fleet), Status::Failed);

    // Another update run could now fix the placement.
    run_on("null");
    eventually("the fix is pending", || {
        kstatus(fleet) == Status::InProgress
    });
    expect(fleet, GIVE_UP, 3, "is not ready");
    fleet.kubectl("hub", "delete csur web-3");
}
