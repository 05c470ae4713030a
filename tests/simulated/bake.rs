//! The first batch of a rolling update must stay available before other clusters follow.

mod turns;

use std::ops::Range;
use std::time::Duration;

use windlass_tests::manifests::{self, Placement};
use windlass_tests::place::{App, NAMESPACE, config_map, deployment, has_all};
use windlass_tests::shop::Shop;
use windlass_tests::{Fleet, Group, eventually, fleets, is_pull, scenarios, time, within};

const MEMBERS: [&str; 4] = ["member-1", "member-2", "member-3", "member-4"];
const API: &str = "apiVersion: placement.kubernetes-fleet.io/v1beta1";
const IMAGE: &str = "/spec/template/spec/containers/0/image";
const CRASHING: &str = "crash-after-25:2";
/// The seconds that a whole rollout takes.
const NO_WAIT: Range<u64> = 0..30;
const ONE_WAIT: Range<u64> = 60..90;

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { || fleets::in_virtual_time::joined("bake", &MEMBERS);
        crash_after_start_stays_on_the_first_cluster_and_its_fix_bakes_there,
        place_and_its_preview_name_the_wait,
        new_pods_wait_once_for_at_most_a_minute_and_going_back_does_not,
        every_change_waits_except_scaling,
        app_without_pods_does_not_wait,
        override_that_replaces_pods_waits,
        clusters_that_do_not_run_the_new_pods_prove_nothing,
        cluster_without_a_share_of_the_replicas_proves_nothing,
        crash_on_one_cluster_holds_the_whole_batch_until_its_timeout,
        cluster_that_is_broken_with_any_version_delays_nothing,
        version_during_the_wait_is_tried_on_the_same_cluster,
        untracked_objects_wait_at_the_same_time,
        crash_loop_does_not_pass_the_waiting_time_of_a_plain_run,
        missing_pods_begin_the_time_again_only_if_they_are_most,
        new_counts_of_divided_replicas_keep_the_time,
        cluster_that_starts_a_pod_is_not_broken,
        revert_does_not_wait_on_a_cluster_that_has_joined_since,
        cluster_that_joins_with_old_pods_waits_for_one_with_new_pods,
        second_attempt_with_a_crashing_version_is_no_revert,
        restart_repeats_the_wait_only_with_an_agent_and_a_lost_first_batch_never,
        status_in_kubefleets_form_names_the_wait,
    };
    let mut all = vec![list.build()];
    all.extend(turns::tests());
    all
}

fn web(image: &str) -> String {
    deployment("web", "", "").replace("app:1", image)
}

fn divided(image: &str, total: u32) -> String {
    let marked = format!(
        "$NS, annotations: {{windlass.dev/divide-replicas: 'true'}}}}, spec: {{replicas: {total},"
    );
    web(image).replace("$NS}, spec: {", &marked)
}

fn apply(app: App<'_>, objects: &[&str]) {
    app.fleet.apply("hub", &app.text(objects));
}

/// The period is longer than the longest bake time.
fn rolling(name: &str, batch: u32) -> Placement {
    Placement::new(name).strategy(&format!(
        "timeout: 3m, rollingUpdate: {{maxUnavailable: {batch}, unavailablePeriodSeconds: 600}}"
    ))
}

fn install<'a>(fleet: &'a Fleet, name: &'a str, batch: u32) -> App<'a> {
    let app = App::new(fleet, name);
    apply(
        app,
        &[NAMESPACE, &web("app:1"), &rolling(name, batch).yaml()],
    );
    finishes(app, "1111", NO_WAIT);
    app
}

fn patch(cluster: Option<&str>, path: &str, value: &str) -> String {
    let label = "kubernetes-fleet.io/member-name";
    let term = cluster.map(|it| format!("{{labelSelector: {{matchLabels: {{{label}: {it}}}}}}}"));
    format!(
        "{{{API}, kind: ResourceOverride, metadata: {{name: {}, namespace: $NS}}, spec: {{placement: {{name: $NS}},
          resourceSelectors: [{{group: apps, version: v1, kind: Deployment, name: web}}],
          policy: {{overrideRules: [{{clusterSelector: {{clusterSelectorTerms: [{}]}},
            jsonPatchOverrides: [{{op: add, path: {path}, value: {value}}}]}}]}}}}}}",
        cluster.unwrap_or("all"),
        term.unwrap_or_default()
    )
}

/// The image's tag on each member.
fn tags(app: App<'_>) -> String {
    let path = "{.spec.template.spec.containers[0].image}";
    let tag = |it| app.on(it, "deployment web", path).pop().unwrap_or('-');
    MEMBERS.into_iter().map(tag).collect()
}

fn ready(app: App<'_>, field: &str) -> String {
    app.fleet
        .condition(&format!("crp {}", app.name), "Ready", field)
}

#[track_caller]
fn takes(seconds: Range<u64>, what: &str, holds: impl FnMut() -> bool) {
    let began = time::monotonic();
    within(Duration::from_secs(seconds.end), what, holds);
    let took = (time::monotonic() - began).as_secs();
    assert!(took >= seconds.start, "{what} after only {took} s");
}

#[track_caller]
fn reaches(app: App<'_>, expected: &str, seconds: Range<u64>) {
    takes(seconds, expected, || tags(app) == expected);
}

#[track_caller]
fn finishes(app: App<'_>, expected: &str, seconds: Range<u64>) {
    takes(seconds, expected, || {
        ready(app, "status") == "True" && tags(app) == expected
    });
}

fn stays(app: App<'_>, expected: &str, seconds: u64) {
    reaches(app, expected, NO_WAIT);
    let end = time::monotonic() + Duration::from_secs(seconds);
    takes(0..seconds + 10, "the time is over", || {
        time::monotonic() >= end
    });
    assert_eq!(tags(app), expected);
}

fn crash_after_start_stays_on_the_first_cluster_and_its_fix_bakes_there(fleet: &Fleet) {
    let app = App::new(fleet, "shop");
    let with_defaults = rolling("shop", 1).yaml();
    let (with_defaults, _) = with_defaults.split_once("  strategy:").unwrap();
    apply(app, &[NAMESPACE, &web("app:1"), with_defaults]);
    app.wait();
    apply(app, &[&web(CRASHING)]);
    let message = fleet.wait_for_reason("crp shop", "Ready", "Baking");
    has_all(
        &message,
        &[
            "Waiting until 20",
            "for member-1 to stay available for 60 s",
        ],
    );
    has_all(
        &app.run("windlass status shop").unwrap(),
        &["shop: Progressing", &message],
    );
    has_all(
        &app.run("windlass wait shop --timeout 1s").unwrap_err(),
        &[&message],
    );
    stays(app, "2111", 300);
    apply(app, &[&web("app:3")]);
    reaches(app, "3111", NO_WAIT);
    finishes(app, "3333", ONE_WAIT);
}

fn place_and_its_preview_name_the_wait(fleet: &Fleet) {
    let app = App::new(fleet, "files");
    let place = |objects: &[&str], flags: &str| {
        app.write(objects);
        app.run(&format!("windlass place $NS -f $NS.yaml {flags}"))
    };
    place(&[NAMESPACE, &web("app:1")], "").unwrap();
    let preview = place(&[NAMESPACE, &four_pods("app:1")], "--dry-run").unwrap();
    assert!(!preview.contains("stay available"), "{preview}");
    let preview = place(&[NAMESPACE, &web("app:2")], "--dry-run").unwrap();
    has_all(&preview, &["3-4. ", "must stay available for 60 s"]);
    place(&[NAMESPACE, &web("app:2")], "--no-wait").unwrap();
    app.says("Baking");
    let error = place(&[NAMESPACE, &web("app:2")], "--timeout 2s").unwrap_err();
    has_all(&error, &["for member-1 to stay available"]);
}

fn new_pods_wait_once_for_at_most_a_minute_and_going_back_does_not(fleet: &Fleet) {
    let app = install(fleet, "back", 1);
    apply(app, &[&web("app:2")]);
    finishes(app, "2222", ONE_WAIT);
    apply(app, &[&web("app:1")]);
    finishes(app, "1111", NO_WAIT);
    apply(app, &[&web("app:3")]);
    finishes(app, "3333", ONE_WAIT);
    app.run("windlass rollback back").unwrap();
    reaches(app, "1111", NO_WAIT);
}

fn every_change_waits_except_scaling(fleet: &Fleet) {
    let app = install(fleet, "kept", 1);
    for (change, seconds) in [
        (deployment("web", "replicas: 3,", ""), NO_WAIT),
        (deployment("more", "", ""), ONE_WAIT),
        (config_map("unused", "1"), ONE_WAIT),
    ] {
        let before = app.index();
        apply(app, &[&change]);
        eventually("there is a new version", || app.index() != before);
        finishes(app, "1111", seconds);
    }
}

fn app_without_pods_does_not_wait(fleet: &Fleet) {
    let app = App::new(fleet, "plain");
    let placement = rolling("plain", 1).yaml();
    apply(app, &[NAMESPACE, &config_map("a", "1"), &placement]);
    app.wait();
    let before = app.index();
    apply(app, &[&config_map("a", "2")]);
    eventually("there is a new version", || app.index() != before);
    finishes(app, "----", NO_WAIT);
}

fn override_that_replaces_pods_waits(fleet: &Fleet) {
    let app = install(fleet, "overridden", 1);
    apply(app, &[&patch(None, IMAGE, "'app:2'")]);
    finishes(app, "2222", ONE_WAIT);
}

fn clusters_that_do_not_run_the_new_pods_prove_nothing(fleet: &Fleet) {
    for (name, path, value, expected) in [
        ("pinned", IMAGE, "'example/app:1'", "1211"),
        ("idle", "/spec/replicas", "0", "2211"),
    ] {
        let app = install(fleet, name, 1);
        apply(app, &[&patch(Some("member-1"), path, value)]);
        app.wait();
        apply(app, &[&web(CRASHING)]);
        stays(app, expected, 150);
    }
}

fn cluster_without_a_share_of_the_replicas_proves_nothing(fleet: &Fleet) {
    let app = App::new(fleet, "divided");
    let class = manifests::class(
        "divided",
        "replicas: {clusters: [{labelSelector: {matchLabels: {kubernetes-fleet.io/member-name: member-1}}, max: 0}, {labelSelector: {}}]}",
    );
    let placement = rolling("divided", 1).class("divided").yaml();
    apply(app, &[&class, NAMESPACE, &divided("app:1", 3), &placement]);
    finishes(app, "1111", NO_WAIT);
    apply(app, &[&divided(CRASHING, 3)]);
    stays(app, "2211", 150);
}

fn crash_on_one_cluster_holds_the_whole_batch_until_its_timeout(fleet: &Fleet) {
    let app = install(fleet, "batch", 2);
    app.run("windlass pause batch").unwrap();
    let crashing = patch(Some("member-2"), IMAGE, &format!("'{CRASHING}'"));
    apply(app, &[&crashing, &web("app:2")]);
    app.run("windlass resume batch").unwrap();
    stays(app, "2211", 150);
    app.says("for member-2 to become available");
    reaches(app, "2222", 0..120);
}

fn cluster_that_is_broken_with_any_version_delays_nothing(fleet: &Fleet) {
    let app = install(fleet, "broken", 2);
    let selector = "/spec/template/spec/nodeSelector";
    apply(app, &[&patch(Some("member-4"), selector, "{disk: none}")]);
    app.says("Unschedulable");
    apply(app, &[&web("app:2")]);
    reaches(app, "2112", NO_WAIT);
    reaches(app, "2222", ONE_WAIT);
}

fn version_during_the_wait_is_tried_on_the_same_cluster(fleet: &Fleet) {
    let app = install(fleet, "again", 1);
    apply(app, &[&web("app:2")]);
    stays(app, "2111", 40);
    apply(app, &[&web("app:3")]);
    stays(app, "3111", 40);
    apply(app, &[&config_map("unused", "1")]);
    finishes(app, "3333", ONE_WAIT);
}

fn untracked_objects_wait_at_the_same_time(fleet: &Fleet) {
    let app = App::new(fleet, "untracked");
    let claim =
        "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: $NS},
        spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
    let placement = rolling("untracked", 1).yaml().replace("600", "60");
    apply(app, &[NAMESPACE, claim, &web("app:1"), &placement]);
    stays(app, "1111", 70);
    apply(app, &[&web("app:2")]);
    app.says("Baking");
    reaches(app, "2211", 50..90);
}

fn crash_loop_does_not_pass_the_waiting_time_of_a_plain_run(fleet: &Fleet) {
    let app = App::new(fleet, "staged");
    let first = "{key: kubernetes-fleet.io/member-name, operator: In, values: [member-1]}";
    let strategy = format!(
        "{{{API}, kind: ClusterStagedUpdateStrategy, metadata: {{name: $NS}}, spec: {{stages: [
          {{name: a, labelSelector: {{matchExpressions: [{first}]}}, afterStageTasks: [{{type: TimedWait, waitTime: 40s}}]}},
          {{name: b, labelSelector: {{matchExpressions: [{}]}}}}]}}}}",
        first.replace("In", "NotIn")
    );
    let run = format!(
        "{{{API}, kind: ClusterStagedUpdateRun, metadata: {{name: $NS}},
          spec: {{placementName: $NS, stagedRolloutStrategyName: $NS, state: Run}}}}"
    );
    let placement = Placement::new("staged").strategy("type: External").yaml();
    apply(app, &[NAMESPACE, &web(CRASHING), &placement, &strategy]);
    app.says("RolloutPending");
    apply(app, &[&run]);
    stays(app, "2---", 300);
    app.says("for cluster member-1 to recover");
}

fn four_pods(image: &str) -> String {
    deployment("web", "replicas: 4,", "").replace("app:1", image)
}

fn set_available_pods(app: App<'_>, member: &str, count: u32) {
    let status = serde_json::json!({"status": {"availableReplicas": count, "unavailableReplicas": 4 - count}});
    app.kubectl(
        member,
        &format!("patch deployment web --subresource=status --type=merge -p {status}"),
    );
}

fn missing_pods_begin_the_time_again_only_if_they_are_most(fleet: &Fleet) {
    for (name, available, rest) in [("scaling", 2, NO_WAIT), ("dropping", 1, ONE_WAIT)] {
        let app = install(fleet, name, 1);
        apply(app, &[&four_pods("app:2")]);
        stays(app, "2111", 35);
        set_available_pods(app, "member-1", available);
        app.says(&format!("{available} of 4 replica"));
        stays(app, "2111", 10);
        set_available_pods(app, "member-1", 4);
        finishes(app, "2222", rest);
    }
}

fn new_counts_of_divided_replicas_keep_the_time(fleet: &Fleet) {
    let app = App::new(fleet, "counts");
    let class = manifests::class("counts", "replicas: {clusters: [{labelSelector: {}}]}");
    let placement = rolling("counts", 1).class("counts").yaml();
    apply(app, &[&class, NAMESPACE, &divided("app:1", 8), &placement]);
    finishes(app, "1111", NO_WAIT);
    for total in [8, 12, 16] {
        apply(app, &[&divided("app:2", total)]);
        stays(app, "2111", 15);
    }
    finishes(app, "2222", NO_WAIT);
}

fn cluster_that_starts_a_pod_is_not_broken(fleet: &Fleet) {
    let app = App::new(fleet, "busy");
    apply(
        app,
        &[NAMESPACE, &four_pods("app:1"), &rolling("busy", 1).yaml()],
    );
    finishes(app, "1111", NO_WAIT);
    apply(app, &[&four_pods("app:2")]);
    stays(app, "2111", 5);
    set_available_pods(app, "member-3", 3);
    stays(app, "2111", 10);
    set_available_pods(app, "member-3", 0);
    reaches(app, "2121", NO_WAIT);
}

fn revert_does_not_wait_on_a_cluster_that_has_joined_since(fleet: &Fleet) {
    let app = App::new(fleet, "late");
    let early = rolling("late", 1).on(&["member-1", "member-3", "member-4"]);
    apply(app, &[NAMESPACE, &web("app:1"), &early.yaml()]);
    finishes(app, "1-11", NO_WAIT);
    apply(app, &[&web("app:2")]);
    finishes(app, "2-22", ONE_WAIT);
    apply(app, &[&rolling("late", 1).on(&MEMBERS).yaml()]);
    finishes(app, "2222", NO_WAIT);
    apply(app, &[&web("app:1")]);
    finishes(app, "1111", NO_WAIT);
}

fn cluster_that_joins_with_old_pods_waits_for_one_with_new_pods(fleet: &Fleet) {
    let app = App::new(fleet, "found");
    let on = |members| rolling("found", 2).on(&MEMBERS[..members]).yaml();
    let pinned = patch(Some("member-1"), IMAGE, "'example/app:1'");
    fleet.apply("member-3", &app.text(&[NAMESPACE, &web("app:1")]));
    apply(app, &[NAMESPACE, &web("app:1"), &pinned, &on(2)]);
    finishes(app, "111-", NO_WAIT);
    apply(app, &[&web(CRASHING)]);
    finishes(app, "121-", NO_WAIT);
    apply(app, &[&on(3)]);
    stays(app, "121-", 120);
}

fn second_attempt_with_a_crashing_version_is_no_revert(fleet: &Fleet) {
    let app = install(fleet, "twice", 3);
    for (image, expected) in [(CRASHING, "2221"), ("app:1", "1111"), (CRASHING, "2221")] {
        apply(app, &[&web(image)]);
        stays(app, expected, 90);
    }
}

fn status_in_kubefleets_form_names_the_wait(fleet: &mut Fleet) {
    fleet.kill_hub();
    fleet.start_hub_with(&["--status-form=kubefleet"]);
    let app = App::new(fleet, "form");
    apply(app, &[NAMESPACE, &web("app:1"), &rolling("form", 1).yaml()]);
    app.wait();
    apply(app, &[&web("app:2")]);
    let wait = "for member-1 to stay available";
    app.says(wait);
    has_all(&app.run("windlass status form").unwrap(), &[wait]);
    assert_eq!(app.status().matches(wait).count(), 1);
}

fn restart_repeats_the_wait_only_with_an_agent_and_a_lost_first_batch_never(fleet: &mut Fleet) {
    let app = App::new(fleet, "once");
    let placement = |clusters| rolling("once", 1).on(clusters).yaml();
    apply(app, &[NAMESPACE, &web("app:1"), &placement(&MEMBERS[..])]);
    finishes(app, "1111", NO_WAIT);
    // The second cluster has no room yet, so the rollout stops there.
    let name = "once";
    Shop { fleet, name }.make_room(&["member-1"]);
    let choosy = deployment("web", "", "nodeSelector: {once: 'yes'},");
    apply(app, &[&choosy.replace("app:1", "app:2")]);
    stays(app, "2111", 20);
    fleet.kill_hub();
    fleet.start_hub();
    let app = App::new(fleet, "once");
    reaches(app, "2211", if is_pull() { 55..90 } else { 10..55 });
    apply(app, &[&placement(&MEMBERS[1..])]);
    Shop { fleet, name }.make_room(&MEMBERS[1..]);
    // A simulated cluster schedules a Pod only once. The hub creates the Deployment again.
    app.kubectl("member-2", "delete deployment web --wait=false");
    finishes(app, "-222", NO_WAIT);
}
