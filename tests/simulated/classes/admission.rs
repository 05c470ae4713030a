//! Which content passes a cluster's gates: successes per stage, and the proof of a rollback.

use serde_json::Value;
use windlass_tests::{Fleet, eventually, place};

use super::windows::{END, freeze};
use super::{App, BAD, EXTERNAL, ROLLING, class, strategy};

const API: &str = "apiVersion: placement.kubernetes-fleet.io/v1beta1";
const APPROVED: &str = "windlass.dev/class: approved";
const RECORD: &str = "windlass.dev/ledger";

/// Waits until a run waits, and returns its message.
fn waiting(app: App<'_>, summary: &str) -> String {
    let run = format!("csur {}", app.run(summary));
    app.fleet
        .wait_for_reason(&run, "Progressing", "UpdateRunWaiting")
}

pub(super) fn widened_policy_waits_for_the_approval_of_the_new_stage(fleet: &Fleet) {
    let gated = "--class approved --strategy External";
    for (name, first, second) in [("gift", gated, ""), ("gift-late", "", gated)] {
        let (app, files) = (App { fleet, name }, place::App::new(fleet, name));
        let config = "{apiVersion: v1, kind: ConfigMap, metadata: {name: app, namespace: $NS}, data: {version: '1'}}";
        files.write(&[place::NAMESPACE, config]);
        let place = |flags: String| files.run(&format!("windlass place $NS -f $NS.yaml {flags}"));
        place(format!("--clusters stage=canary {first}")).unwrap();
        let wide = format!("--clusters 'stage in (canary,prod)' {second}");
        let preview = place(format!("{wide} --dry-run")).unwrap();
        assert!(
            preview.to_lowercase().contains("approval") && !preview.contains("without a run"),
            "{preview}"
        );
        place(format!("{wide} --timeout 2s")).unwrap_err();
        assert!(waiting(app, "+0/Open").contains("before-prod"));
        assert_eq!(app.versions(), "1 - -");
        app.approve("+0");
        app.settle("1 1 1");
    }
}

pub(super) fn success_in_a_stage_outlasts_its_runs_and_its_name(fleet: &Fleet) {
    let name_prod = |name: &str| {
        let stages = format!("[{{name: canary, labelSelector: {{matchLabels: {{stage: canary}}}}}},
            {{name: {name}, labelSelector: {{matchLabels: {{stage: prod}}}}, beforeStageTasks: [{{type: Approval}}]}}]");
        strategy(fleet, "renamed", &stages);
    };
    name_prod("prod");
    class(fleet, "renamed", "autoRun: {strategyName: renamed}");
    let app = App::new(fleet, "renamed");
    let select = |on| app.place_on(on, "windlass.dev/class: renamed", EXTERNAL);
    select(&[1]).settle("1 - -");
    select(&[1, 2]).approve("+0");
    app.settle("1 1 -");
    for (run, _) in app.runs() {
        fleet.kubectl("hub", &format!("delete csur {run}"));
    }
    name_prod("live");
    select(&[1, 2, 3]).settle("1 1 1");
    assert_eq!(app.results(), "");
}

pub(super) fn relabelled_cluster_takes_no_success_into_its_new_stage(fleet: &Fleet) {
    let app = App::new(fleet, "relabelled");
    let select = |on| app.place_on(on, APPROVED, EXTERNAL);
    select(&[1]).settle("1 - -");
    fleet.kubectl("hub", "label cluster member-1 stage=prod --overwrite");
    fleet.kubectl("hub", &format!("annotate crp relabelled {RECORD}-"));
    waiting(select(&[1, 2]), "+0/Open");
    assert_eq!(app.versions(), "1 - -");
    fleet.kubectl("hub", "label cluster member-1 stage=canary --overwrite");
}

pub(super) fn record_without_stages_counts_for_those_that_run_the_version(fleet: &Fleet) {
    let app = App::new(fleet, "upgraded");
    let select = |on| app.place_on(on, "windlass.dev/class: auto", EXTERNAL);
    select(&[2]).settle("- 1 -");
    let read = || {
        fleet.get(
            "hub",
            "crp upgraded",
            r"{.metadata.annotations.windlass\.dev/ledger}",
        )
    };
    let mut record: Value = serde_json::from_str(&read()).unwrap();
    record["versions"][0]
        .as_object_mut()
        .unwrap()
        .remove("stages")
        .unwrap();
    fleet.kubectl(
        "hub",
        &format!("annotate crp upgraded --overwrite {RECORD}={record}"),
    );
    select(&[2, 3]).settle("- 1 1");
    assert_eq!(
        (app.results(), read()),
        ("0/True".into(), record.to_string())
    );
    select(&[1, 2, 3]).settle("1 1 1");
    assert_eq!(app.results(), "+0/True 0/True");
}

pub(super) fn version_that_fails_in_a_new_stage_reaches_no_further_cluster(fleet: &Fleet) {
    let stages = "[{name: canary, labelSelector: {matchLabels: {stage: canary}}},
        {name: prod, labelSelector: {matchLabels: {stage: prod}}}]";
    strategy(fleet, "trial", stages);
    class(
        fleet,
        "trial",
        "autoRun: {strategyName: trial, failureThreshold: {maxFailures: 0}}",
    );
    let app = App::new(fleet, "trial");
    let manifest = format!(
        "{{{API}, kind: ResourceOverride, metadata: {{name: prod, namespace: trial}},
          spec: {{placement: {{name: trial}}, resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: app}}],
            policy: {{overrideRules: [{{clusterSelector: {{clusterSelectorTerms: [{{labelSelector: {{matchLabels: {{stage: prod}}}}}}]}},
              jsonPatchOverrides: [{{op: replace, path: /missing/version, value: {BAD}}}]}}]}}}}}}"
    );
    fleet.apply("hub", &manifest);
    let select = |on| app.place_on(on, "windlass.dev/class: trial", EXTERNAL);
    select(&[1]).settle("1 - -");
    let message = select(&[1, 2, 3]).wait_for("AutoRun", "VersionNotRolledOut");
    assert!(message.contains("windlass run retry"), "{message}");
    assert_eq!(app.results(), "+0/False 0/True");
}

pub(super) fn rollback_to_a_draft_waits_for_the_end_of_a_freeze(fleet: &Fleet) {
    class(fleet, "draft", "");
    let app = App::new(fleet, "draft");
    let head =
        |kind: &str| format!("{API}, kind: {kind}, metadata: {{name: draft, namespace: draft");
    let config = "resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: app}]";
    let apply = |kind: &str, metadata: &str, spec: &str| {
        fleet.apply(
            "hub",
            &format!("{{{}{metadata}}}, spec: {{{spec}}}}}", head(kind)),
        );
    };
    let namespace = format!("{{{API}, kind: ClusterResourcePlacement, metadata: {{name: draft}}, spec: {{resourceSelectors:
        [{{group: '', version: v1, kind: Namespace, name: draft, selectionScope: NamespaceOnly}}]}}}}");
    fleet.apply("hub", &namespace);
    app.wait_until_ready("- - -");
    apply(
        "StagedUpdateStrategy",
        "",
        "stages: [{name: all, labelSelector: {}}]",
    );
    apply(
        "ResourcePlacement",
        ", annotations: {windlass.dev/class: draft}",
        &format!("{config}, {EXTERNAL}"),
    );
    eventually("all clusters are selected", || {
        let clusters = fleet.get(
            "hub",
            "-n draft rp draft",
            "{.status.placementStatuses[*].clusterName}",
        );
        clusters.split(' ').count() == 3
    });
    app.push("2");
    apply(
        "StagedUpdateRun",
        "",
        "placementName: draft, stagedRolloutStrategyName: draft, state: Run",
    );
    fleet.wait_for_reason("-n draft sur draft", "Succeeded", "UpdateRunSucceeded");

    class(fleet, "draft", &freeze(END));
    let rule = "{clusterSelector: {clusterSelectorTerms: []}, jsonPatchOverrides: [{op: add, path: /data/extra, value: x}]}";
    apply(
        "ResourceOverride",
        "",
        &format!(
            "placement: {{name: draft, scope: Namespaced}}, {config}, policy: {{overrideRules: [{rule}]}}"
        ),
    );
    let said = app
        .try_windlass(&["rollback", "draft", "-n", "draft", "--to", "0"])
        .unwrap();
    assert!(
        said.contains("overrides is not known to have run on member-1"),
        "{said}"
    );
    fleet.wait_for_reason("-n draft rp draft", "WindowOpen", "WindowClosed");
    assert_eq!(app.versions(), "2 2 2");
    class(fleet, "draft", &freeze("2001-01-01"));
    app.wait_for_versions("1 1 1");
}

/// Places an app with automatic runs. Version 1 succeeds on the `first` members, and version 2 on all. A freeze follows.
fn frozen_at_second_version<'a>(fleet: &'a Fleet, name: &'a str, first: &[u8]) -> App<'a> {
    let (auto, annotation) = (
        "autoRun: {strategyName: plain}",
        format!("windlass.dev/class: {name}"),
    );
    class(fleet, name, auto);
    let app = App::new(fleet, name).place_on(first, &annotation, EXTERNAL);
    app.run("0/True");
    app.push("2");
    app.run("1/True");
    app.place_on(&[1, 2, 3], &annotation, EXTERNAL)
        .settle("2 2 2");
    class(fleet, name, &format!("{auto}, {}", freeze(END)));
    app
}

pub(super) fn rollback_passes_a_freeze_with_what_has_succeeded_in_the_stage(fleet: &Fleet) {
    let app = frozen_at_second_version(fleet, "peer", &[1, 2]);
    app.windlass(&["rollback", "peer"]);
    app.wait_for_versions("1 1 1");
}

pub(super) fn revert_waits_only_in_the_stage_that_never_ran_the_version(fleet: &Fleet) {
    let app = frozen_at_second_version(fleet, "halfway", &[1]);
    app.push("1");
    assert!(waiting(app, "2/Open").contains(END));
    assert_eq!(app.versions(), "1 2 2");
    app.windlass(&["run", "skip", "halfway", "--windows"]);
    app.settle("1 1 1");
}

pub(super) fn rollback_with_a_new_override_waits_during_a_freeze(fleet: &Fleet) {
    let app = frozen_at_second_version(fleet, "mixed", &[1, 2, 3]);
    app.override_with("new");
    app.run("1/Open");
    let said = app
        .try_windlass(&["rollback", "mixed", "--current-overrides"])
        .unwrap();
    assert!(said.contains("The run waits for them"), "{said}");
    assert!(waiting(app, "0/Open").contains(END));
    assert_eq!(app.versions(), "2 2 2");
}

pub(super) fn annotation_alone_makes_no_run_a_rollback(fleet: &Fleet) {
    class(fleet, "posing", &freeze(END));
    let app = App::new(fleet, "posing").place("windlass.dev/class: posing", EXTERNAL);
    app.wait_for("ClassReady", "ClassValid");
    let run = format!("{{{API}, kind: ClusterStagedUpdateRun,
        metadata: {{name: posing-rollback-0, annotations: {{windlass.dev/rollback-to: '{{\"index\":0}}'}}}},
        spec: {{placementName: posing, stagedRolloutStrategyName: plain, resourceSnapshotIndex: '0', state: Run}}}}");
    fleet.apply("hub", &run);
    assert!(waiting(app, "0/Open").contains(END));
    fleet.wait_for_reason("csur posing-rollback-0", "GatesApply", "NewContent");
    assert_eq!(app.versions(), "- - -");
    app.windlass(&["run", "skip", "posing-rollback-0", "--windows"]);
    app.wait_for_versions("1 1 1");
}

pub(super) fn rolling_update_goes_back_at_once_only_where_the_version_was_available(fleet: &Fleet) {
    class(fleet, "deep", "");
    let app = App::new(fleet, "deep");
    let select = |on| app.place_on(on, "windlass.dev/class: deep", ROLLING);
    select(&[1, 2]).wait_until_ready("1 1 -");
    for version in ["2", "3"] {
        app.push(version);
        app.wait_until_ready(&format!("{version} {version} -"));
    }
    select(&[1, 2, 3]).wait_until_ready("3 3 3");
    class(fleet, "deep", &freeze(END));
    let said = app
        .try_windlass(&["rollback", "deep", "--to", "0"])
        .unwrap();
    assert!(said.contains(END), "{said}");
    app.wait_for_versions("1 1 3");
    app.wait_for("WindowOpen", "WindowClosed");
    app.windlass(&["run", "skip", "deep", "--windows"]);
    app.wait_for_versions("1 1 1");
}

pub(super) fn hurried_rollback_takes_the_app_into_no_new_stage(fleet: &Fleet) {
    for (name, index) in [("hurried", "+1"), ("hurried-override", "+0")] {
        let app = App::new(fleet, name);
        app.place_on(&[1], APPROVED, EXTERNAL).settle("1 - -");
        if index == "+1" {
            app.push("2");
        } else {
            app.override_with("2");
        }
        app.settle("2 - -");
        waiting(
            app.place_on(&[1, 2, 3], APPROVED, EXTERNAL),
            &format!("{index}/Open"),
        );
        app.windlass(&["rollback", name, "--now"]);
        app.wait_for_versions("1 - -");
        assert!(waiting(app, "+0/Open").contains("before-prod"));
        assert_eq!(app.versions(), "1 - -");
        let (run, _) = app
            .runs()
            .into_iter()
            .find(|it| it.0.contains("-rollback-"))
            .unwrap();
        assert_eq!(
            fleet.condition(&format!("csur {run}"), "Succeeded", "message"),
            "1 cluster updated, 2 skipped"
        );
        app.approve("+0");
        app.wait_for_versions("1 1 1");
    }
}

pub(super) fn rollback_takes_an_override_from_a_cluster_that_joined_after_it(fleet: &Fleet) {
    let auto = "autoRun: {strategyName: plain}";
    class(fleet, "newcomer", auto);
    let app = App::new(fleet, "newcomer");
    let select = |on| app.place_on(on, "windlass.dev/class: newcomer", EXTERNAL);
    select(&[1, 2]).settle("1 1 -");
    for version in ["2", "3"] {
        app.override_with(version);
        app.settle(&format!("{version} {version} -"));
    }
    select(&[1, 2, 3]).settle("3 3 3");
    class(fleet, "newcomer", &format!("{auto}, {}", freeze(END)));
    app.windlass(&["rollback", "newcomer"]);
    app.wait_for_versions("2 2 2");
}

pub(super) fn rollback_passes_a_freeze_across_a_changed_apply_strategy_and_label(fleet: &Fleet) {
    for (name, type_, auto) in [
        ("reapplied", "RollingUpdate", ""),
        (
            "reapplied-run",
            "External",
            "autoRun: {strategyName: plain},",
        ),
    ] {
        class(fleet, name, auto);
        let (app, annotation) = (App::new(fleet, name), format!("windlass.dev/class: {name}"));
        let apply_with = |apply: &str| {
            app.place(
                &annotation,
                &format!("strategy: {{type: {type_}, applyStrategy: {{type: {apply}}}}}"),
            )
        };
        super::new_clusters::override_third(fleet, name);
        apply_with("ClientSideApply").wait_until_ready("1 1 own");
        app.push("2");
        app.wait_until_ready("2 2 own");
        apply_with("ServerSideApply").wait_until_ready("2 2 own");
        fleet.kubectl("hub", &format!("label cluster member-3 {name}=yes"));
        class(fleet, name, &format!("{auto} {}", freeze(END)));
        app.windlass(&["rollback", name, "--to", "0"]);
        eventually("all clusters have gone back", || {
            fleet.get(
                "hub",
                &format!("crp {name}"),
                "{.status.placementStatuses[*].observedResourceIndex}",
            ) == "0 0 0"
        });
    }
}

pub(super) fn rollback_with_new_content_passes_only_its_own_pause(fleet: &Fleet) {
    for (name, is_paused) in [("own-pause", false), ("other-pause", true)] {
        let app = frozen_at_second_version(fleet, name, &[1]);
        class(fleet, name, "autoRun: {strategyName: plain}");
        if is_paused {
            app.windlass(&["pause", name]);
        }
        let said = app.try_windlass(&["rollback", name, "--to", "0"]).unwrap();
        assert_eq!(said.contains("an earlier pause"), is_paused, "{said}");
        if is_paused {
            assert!(waiting(app, "0/Open").contains("paused"));
            assert_eq!(app.versions(), "1 2 2");
            app.windlass(&["resume", name]);
        }
        app.wait_for_versions("1 1 1");
    }
}

pub(super) fn tenant_learns_that_a_rollback_cannot_undo_an_administrators_override(fleet: &Fleet) {
    let app = App::new(fleet, "ruled");
    let apply = |kind: &str, metadata: &str, spec: &str| {
        fleet.apply(
            "hub",
            &format!(
                "{{{API}, kind: {kind}, metadata: {{name: ruled, {metadata}}}, spec: {{{spec}}}}}"
            ),
        );
    };
    let namespace = "group: '', version: v1, kind: Namespace, name: ruled";
    apply(
        "ClusterResourcePlacement",
        "",
        &format!("resourceSelectors: [{{{namespace}, selectionScope: NamespaceOnly}}]"),
    );
    app.wait_until_ready("- - -");
    apply(
        "ResourcePlacement",
        "namespace: ruled",
        "resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: app}]",
    );
    app.wait_for_versions("1 1 1");
    app.push("2");
    app.wait_for_versions("2 2 2");
    app.windlass(&["wait", "ruled/ruled"]);
    let rule = "{clusterSelector: {clusterSelectorTerms: []}, jsonPatchOverrides: [{op: add, path: /metadata/labels, value: {ruled: x}}]}";
    apply(
        "ClusterResourceOverride",
        "",
        &format!(
            "clusterResourceSelectors: [{{{namespace}}}], policy: {{overrideRules: [{rule}]}}"
        ),
    );
    eventually("the override has arrived", || {
        fleet.get("member-3", "-n ruled cm app", "{.metadata.labels.ruled}") == "x"
    });
    let refusal = app.try_windlass(&["rollback", "ruled/ruled"]).unwrap_err();
    assert!(
        refusal.contains("ClusterResourceOverride ruled"),
        "{refusal}"
    );
    app.windlass(&["rollback", "ruled/ruled", "--to", "0"]);
    app.wait_for_versions("1 1 1");
}
