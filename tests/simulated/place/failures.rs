//! No command exits with 0 for a version that is known not to run.

use windlass_tests::Fleet;
use windlass_tests::place::{App, NAMESPACE, config_map, has_all};

const ALL: &str = "clusterSelector: {clusterSelectorTerms: []},";

fn override_of(name: &str, selector: &str, path: &str, value: &str) -> String {
    format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceOverride, metadata: {{name: o, namespace: $NS}},
          spec: {{resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: {name}}}], policy: {{overrideRules: [
          {{{selector} jsonPatchOverrides: [{{op: replace, path: {path}, value: '{value}'}}]}}]}}}}}}"
    )
}

#[track_caller]
fn expect(app: App<'_>, command: &str, code: u8, words: &str) {
    let output = app.run(&format!("windlass {command} 2>&1 || echo $?"));
    let output = output.unwrap();
    assert!(
        output.ends_with(&format!("\n{code}\n")),
        "{command}: {output}"
    );
    has_all(&output, &[words]);
}

pub(super) fn an_override_that_cannot_work_is_refused_before_any_write(fleet: &Fleet) {
    let (app, map) = (App::new(fleet, "mistuned"), config_map("a", "plain"));
    app.place(&[&map, &override_of("a", ALL, "/data/key", "tuned")], "");
    let generation = || app.on("hub", "crp mistuned", "{.metadata.generation}");
    let before = generation();
    for (one, words) in [
        (override_of("a", ALL, "/data/kye", "x"), "has no /data/kye"),
        (override_of("b", ALL, "/data/key", "x"), "selects no object"),
        (
            override_of("a", "", "/data/key", "x"),
            "without a clusterSelector",
        ),
    ] {
        app.write(&[NAMESPACE, &map, &one]);
        for mode in ["", "--no-wait", "--dry-run", "--print"] {
            expect(app, &format!("place $NS -f $NS.yaml {mode}"), 1, words);
        }
    }
    let variable = "${MEMBER-CLUSTER-LABEL-KEY-absent}";
    app.write(&[
        NAMESPACE,
        &map,
        &override_of("a", ALL, "/data/key", variable),
    ]);
    for (command, code) in [
        ("place $NS -f $NS.yaml --no-wait", 1),
        ("place $NS -f $NS.yaml --dry-run", 4),
        ("plan $NS -f $NS.yaml", 4),
    ] {
        expect(app, command, code, "has no label absent");
    }
    assert_eq!(generation(), before);
}

pub(super) fn a_dry_run_fails_where_place_would(fleet: &Fleet) {
    let app = App::new(fleet, "doomed");
    app.write(&[NAMESPACE, &config_map("a", "plain")]);
    for (flags, words) in [
        ("--clusters env=nowhere", "No cluster is selected"),
        ("--cluster-names nobody", "nobody"),
        ("--class absent", "absent"),
    ] {
        expect(
            app,
            &format!("place $NS -f $NS.yaml --dry-run {flags}"),
            4,
            words,
        );
    }
}

pub(super) fn a_preview_fails_if_the_strategy_lets_no_cluster_change(fleet: &Fleet) {
    let app = App::new(fleet, "rigid");
    let never = "--set spec.strategy.rollingUpdate.maxUnavailable=0";
    app.place(&[&config_map("a", "1")], never);
    app.run("windlass place $NS -f $NS.yaml --dry-run").unwrap();
    app.write(&[NAMESPACE, &config_map("a", "2")]);
    for command in ["place $NS -f $NS.yaml --dry-run", "plan $NS -f $NS.yaml"] {
        expect(app, command, 4, "maxUnavailable is 0");
    }
}

pub(super) fn a_dry_run_fails_for_a_version_that_is_known_not_to_run(fleet: &Fleet) {
    const PREVIEW: &str = "place $NS -f $NS.yaml --dry-run";
    let app = App::new(fleet, "known");
    let passes = |objects: &[&str]| {
        app.write(&[&[NAMESPACE], objects].concat());
        app.run(&format!("windlass {PREVIEW}")).unwrap();
    };
    let versions = ["1", "2", "3"].map(|it| config_map("a", it));
    app.place(&[&versions[0]], "");
    passes(&[&versions[0]]);
    app.place(&[&versions[1]], "");
    app.run("windlass rollback $NS --wait").unwrap();
    expect(app, PREVIEW, 4, "Version 1 was rolled back");
    // The fix can run, although the app is still paused.
    passes(&[&versions[2]]);
    app.try_place(&[NAMESPACE, &versions[2]], "--no-wait")
        .unwrap();
    passes(&[&versions[2]]);
    app.run("windlass resume $NS").unwrap();

    let invalid = config_map("b", "1").replace("key", "'a b'");
    app.try_place(&[NAMESPACE, &versions[2], &invalid], "")
        .unwrap_err();
    expect(app, PREVIEW, 4, "ConfigMap known/b");
    passes(&[&versions[2], &config_map("b", "1")]);
}
