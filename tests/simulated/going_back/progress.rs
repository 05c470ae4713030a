//! Progress counts towards the target of a rollback, and a script can wait for its end.

use windlass_tests::manifests::Placement;
use windlass_tests::place::{App, NAMESPACE, config_map, has_all};
use windlass_tests::{Fleet, eventually};

use super::{
    API, EXTERNAL, MEMBERS, apply, place, push, push_first_image, push_image, until_image,
    until_indexes, until_versions,
};

const ALL_BACK: &str = "2 of 2 clusters have version 0.";

/// The exit code and the output of a command.
fn exit(app: App<'_>, command: &str) -> (u8, String) {
    let output = app
        .run(&format!("{command} 2>&1 && echo 0 || echo $?"))
        .unwrap();
    let (text, code) = output.trim_end().rsplit_once('\n').unwrap();
    (code.parse().unwrap(), text.to_owned())
}

#[track_caller]
fn expect(app: App<'_>, command: &str, code: u8, words: &str) {
    let (found, text) = exit(app, command);
    assert!(
        found == code && text.contains(words),
        "{command}: {found}: {text}"
    );
}

fn until_rollback(app: App<'_>, reason: &str, counts: &str) {
    let field = |name| {
        app.fleet
            .condition(&format!("crp {}", app.name), "RollbackComplete", name)
    };
    eventually(&format!("{}: {reason}: {counts}", app.name), || {
        field("reason") == reason && field("message").starts_with(counts)
    });
}

fn start_run(app: App<'_>, index: u64, strategy: &str) {
    eventually("the version has a snapshot", || {
        !app.on(
            "hub",
            &format!("clusterresourcesnapshot {}-{index}-snapshot", app.name),
            "{.kind}",
        )
        .is_empty()
    });
    let run = format!(
        "{{{API}, kind: ClusterStagedUpdateRun, metadata: {{name: $NS-{index}}}, spec: {{placementName: $NS,
          resourceSnapshotIndex: '{index}', stagedRolloutStrategyName: {strategy}, state: Run}}}}"
    );
    apply(app, &run);
}

/// Rolls out the versions 0 and 1 with `windlass place`.
fn placed_twice<'a>(fleet: &'a Fleet, name: &'a str) -> App<'a> {
    let app = App::new(fleet, name);
    for version in ["0", "1"] {
        app.place(&[&config_map("settings", version)], "");
    }
    app
}

pub(super) fn rolling_rollback_is_counted_and_awaited(fleet: &Fleet) {
    let app = placed_twice(fleet, "counted");
    expect(
        app,
        "windlass rollback $NS --wait",
        0,
        &format!("is rolled back: {ALL_BACK}"),
    );
    assert_eq!(
        MEMBERS.map(|it| app.on(it, "cm settings", "{.data.key}")),
        ["0"; 2]
    );
    for flags in ["", "--status-only"] {
        expect(
            app,
            &format!("windlass wait $NS {flags}"),
            4,
            "Version 1 was rolled back",
        );
    }
    expect(
        app,
        "windlass status $NS --unhealthy",
        0,
        "Version 1 was rolled back",
    );
    has_all(
        &app.run("windlass status $NS").unwrap(),
        &[
            "counted: Rolled back, not ready for ",
            "version 0, available on 2/2",
            ALL_BACK,
        ],
    );
    expect(app, "windlass status | grep -A1 ^counted", 0, ALL_BACK);
    let json = app.run("windlass status $NS -o json").unwrap();
    let json: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(json["rollback"]["reason"], "RolledBack");
    // Argo CD and Flux read these.
    assert_eq!(
        ["Ready", "Stalled"].map(|it| fleet.condition("crp counted", it, "status")),
        ["False", "True"]
    );
    expect(
        app,
        "windlass resume $NS >/dev/null && windlass wait $NS",
        4,
        "Version 1 stays off the clusters",
    );
    expect(
        app,
        "windlass run retry $NS >/dev/null && windlass wait $NS",
        0,
        "is ready",
    );
    assert_eq!(app.on("hub", "crp counted", "{.status.rollback}"), "");
}

pub(super) fn rollback_run_counts_the_clusters_that_are_back(fleet: &Fleet) {
    for (name, is_automatic) in [("by-hand", false), ("by-class", true)] {
        let app = App::new(fleet, name);
        push(app, "0");
        match is_automatic {
            true => place(app, "autoRun: {strategyName: plain}", EXTERNAL),
            false => apply(app, &Placement::new(name).fields(EXTERNAL).yaml()),
        }
        for index in [0, 1] {
            push(app, &index.to_string());
            if !is_automatic {
                start_run(app, index, "plain");
            }
            until_indexes(app, &format!("{index} {index}"));
            app.wait();
        }
        app.run("windlass rollback $NS --strategy approved")
            .unwrap();
        app.says("Stage prod waits for approval");
        app.says("1 of 2 clusters has version 0, 1 waiting.");
        expect(app, "windlass run list $NS | grep rollback", 0, " 1/2 ");
        expect(
            app,
            "windlass rollback $NS --wait --timeout 1s",
            3,
            "1 of 2 clusters has version 0",
        );
        expect(app, "windlass rollback $NS --now --wait", 0, ALL_BACK);
        until_versions(app, ["0"; 2]);
        app.says(ALL_BACK);
        expect(app, "windlass wait $NS", 4, "Version 1 was rolled back");
        expect(app, "windlass status $NS --unhealthy", 0, "olled back");
        assert_eq!(
            fleet.condition(&format!("crp {name}"), "Ready", "status"),
            "False"
        );
        if is_automatic {
            expect(
                app,
                "windlass resume $NS >/dev/null && windlass wait $NS",
                4,
                "Version 1 stays off the clusters; place a fix or a revert. To undo the rollback: windlass run retry",
            );
        } else {
            expect(
                app,
                "windlass run retry $NS >/dev/null && windlass wait $NS",
                0,
                "is ready",
            );
        }
    }
}

pub(super) fn wait_never_takes_a_rollback_for_the_success_of_a_version(fleet: &Fleet) {
    let app = placed_twice(fleet, "pipeline");
    app.run("windlass rollback $NS --wait").unwrap();
    for flags in ["", "--no-wait"] {
        let again = app.try_place(&[NAMESPACE, &config_map("settings", "1")], flags);
        has_all(&again.unwrap_err(), &["is stalled"]);
    }
    app.place(&[&config_map("settings", "2")], "--no-wait");
    expect(
        app,
        "windlass wait $NS",
        4,
        "A newer version waits: version 2",
    );
    expect(app, "windlass wait $NS --status-only", 4, "is stalled");

    let app = placed_twice(fleet, "earlier");
    app.run("windlass pause $NS").unwrap();
    app.place(&[&config_map("settings", "2")], "--no-wait");
    app.says("Stalled");
    expect(app, "windlass rollback $NS --wait", 0, ALL_BACK);
    expect(app, "windlass wait $NS", 4, "is stalled");
}

pub(super) fn aborted_run_counts_back_and_is_no_success(fleet: &Fleet) {
    let app = App::new(fleet, "aborted");
    push(app, "0");
    place(app, "autoRun: {strategyName: plain}", EXTERNAL);
    app.wait();
    place(app, "autoRun: {strategyName: approved}", EXTERNAL);
    push(app, "1");
    app.says("Stage prod waits for approval");
    app.run("windlass run abort $NS").unwrap();
    let all_back = "2 of 2 clusters have an earlier version.";
    until_rollback(app, "RolledBack", all_back);
    expect(app, "windlass wait $NS", 4, all_back);
    expect(app, "windlass status $NS --unhealthy", 0, all_back);
    push(app, "0");
    app.wait();
    until_rollback(app, "", "");
}

pub(super) fn rollback_of_an_override_in_a_namespace_is_counted(fleet: &Fleet) {
    let app = App::new(fleet, "tuned");
    app.select(&[]);
    app.kubectl("hub", r#"patch crp tuned --type=json -p [{"op":"add","path":"/spec/resourceSelectors/0/selectionScope","value":"NamespaceOnly"}]"#);
    app.wait();
    let placement = format!(
        "{{{API}, kind: ResourcePlacement, metadata: {{name: app, namespace: $NS}}, spec: {{
          resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: settings}}],
          strategy: {{rollingUpdate: {{unavailablePeriodSeconds: 1}}}}}}}}"
    );
    push(app, "0");
    apply(app, &placement);
    expect(app, "windlass wait $NS/app", 0, "is ready");
    let tune = |value: &str| {
        let rule = format!(
            "{{clusterSelector: {{clusterSelectorTerms: [{{labelSelector: {{matchLabels: {{stage: prod}}}}}}]}},
              jsonPatchOverrides: [{{op: replace, path: /data/key, value: {value}}}]}}"
        );
        let object = format!(
            "{{{API}, kind: ResourceOverride, metadata: {{name: o, namespace: $NS}}, spec: {{placement: {{name: app, scope: Namespaced}},
              resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: settings}}], policy: {{overrideRules: [{rule}]}}}}}}"
        );
        apply(app, &object);
    };
    tune("bad");
    expect(app, "windlass wait $NS/app", 0, "is ready");
    expect(app, "windlass rollback $NS/app --wait", 0, ALL_BACK);
    assert_eq!(app.on(MEMBERS[1], "cm settings", "{.data.key}"), "0");
    expect(app, "windlass wait $NS/app", 4, "was rolled back");
    tune("fixed");
    expect(app, "windlass wait $NS/app", 4, "is stalled");
}

pub(super) fn rollback_that_fails_or_is_slow_fails_its_wait(fleet: &Fleet) {
    let app = App::new(fleet, "failing");
    push_first_image(app);
    app.select(&[]);
    app.wait();
    push_image(app, "2");
    until_image(app, "2");
    app.wait();
    for member in MEMBERS {
        fleet.kubectl(member, "label node pool failing-");
    }
    expect(
        app,
        "windlass rollback $NS --wait --timeout 1s",
        3,
        "0 of 2 clusters have version ",
    );
    app.says("Blocked on");
    app.kubectl(
        "hub",
        r#"patch crp failing --type=merge -p {"spec":{"strategy":{"timeout":"1m"}}}"#,
    );
    windlass_tests::within(
        std::time::Duration::from_mins(3),
        "the rollback has timed out",
        || fleet.condition("crp failing", "RollbackComplete", "reason") == "RollbackFailed",
    );
    expect(
        app,
        "windlass wait $NS --timeout 30s",
        4,
        "The rollback has timed out",
    );
    expect(app, "windlass status $NS", 0, "Rollback failed");
}

pub(super) fn run_of_an_earlier_index_counts_towards_that_index(fleet: &Fleet) {
    let app = App::new(fleet, "overtaken");
    push(app, "0");
    apply(app, &Placement::new(app.name).fields(EXTERNAL).yaml());
    start_run(app, 0, "plain");
    app.wait();
    push(app, "1");
    start_run(app, 1, "approved");
    app.says("1 of 2 clusters updated, 1 waiting.");
    push(app, "2");
    app.says("1 of 2 clusters updated to version 1, 1 waiting.");
    until_rollback(app, "", "");
}

pub(super) fn pause_is_one_series_and_no_lag(fleet: &Fleet) {
    let app = App::new(fleet, "forgotten");
    app.place(&[&config_map("settings", "0")], "");
    let series = |name: &str| {
        let all = fleet.http("/metrics").unwrap();
        Vec::from_iter(
            all.lines()
                .filter(|it| it.starts_with(name))
                .map(str::to_owned),
        )
    };
    let lagging = || series("windlass_cluster_lagging_placements");
    let paused =
        || series(r#"windlass_placement_held{placement="forgotten",reason="Paused"} 1"#).len();
    let before = lagging();
    app.run("windlass pause $NS").unwrap();
    app.place(&[&config_map("settings", "1")], "--no-wait");
    app.says("Stalled");
    eventually("only the pause is reported", || {
        paused() == 1 && lagging() == before
    });
    app.run("windlass resume $NS").unwrap();
    eventually("the pause has ended", || paused() == 0);
}

pub(super) fn unreachable_cluster_keeps_a_rollback_open(fleet: &Fleet) {
    let app = placed_twice(fleet, "offline");
    app.kubectl("hub", r#"patch crp offline --type=merge -p {"spec":{"strategy":{"rollingUpdate":{"maxUnavailable":2}}}}"#);
    fleet.control("stop", MEMBERS[1]);
    windlass_tests::within(
        std::time::Duration::from_mins(10),
        "the cluster is unreachable",
        || fleet.condition("crp offline", "Ready", "reason") == "ReadyWhereReachable",
    );
    app.run("windlass rollback $NS").unwrap();
    until_rollback(
        app,
        "ReadyWhereReachable",
        "1 of 2 clusters has version 0, 1 unreachable.",
    );
    expect(
        app,
        "windlass rollback $NS --wait --timeout 1s",
        3,
        "--max-unreachable 1",
    );
    expect(
        app,
        "windlass rollback $NS --wait --max-unreachable 1",
        0,
        "is rolled back",
    );
    fleet.control("start", MEMBERS[1]);
    until_rollback(app, "RolledBack", ALL_BACK);
}

pub(super) fn aborted_rollback_is_a_failure(fleet: &Fleet) {
    for (name, has_fix, words) in [
        ("unfixed", false, "was not rolled out"),
        ("fixed", true, "is stalled"),
    ] {
        let app = App::new(fleet, name);
        push(app, "0");
        place(app, "autoRun: {strategyName: plain}", EXTERNAL);
        app.wait();
        push(app, "1");
        app.wait();
        app.run("windlass rollback $NS --strategy approved")
            .unwrap();
        until_rollback(app, "RollingBack", "1 of 2 clusters has version 0");
        if has_fix {
            push(app, "2");
            app.says("version 2");
        }
        app.run("windlass run abort $NS").unwrap();
        until_indexes(app, "1 1");
        until_rollback(app, "RollbackFailed", "0 of 2 clusters have version ");
        if has_fix {
            app.says("RollbackFailed");
        } else {
            app.run("windlass resume $NS").unwrap();
        }
        let (found, text) = exit(app, "windlass wait $NS --timeout 20s");
        assert!(!text.contains("is rolled back"), "{text}");
        assert!(found == 4 && text.contains(words), "{found}: {text}");
    }
}
