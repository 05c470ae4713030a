//! What measurements do to a run.

use windlass_tests::checks::{CheckedApp, Sample};
use windlass_tests::eventually;

use super::{BAD, Bed, GOOD, MEMBERS, ROLLBACK, STAGES};

pub(super) fn a_bad_value_on_one_cluster_rolls_the_run_back(bed: &Bed) {
    let namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: tenant}}";
    for member in MEMBERS {
        bed.fleet.apply(member, namespace);
    }
    let apps = [
        ("shop", CheckedApp::new(&bed.fleet, "shop")),
        ("tenant", CheckedApp::new(&bed.fleet, "tenant").namespaced()),
    ];
    for (name, app) in apps {
        let query = r#"errors{app="${PLACEMENT-NAME}", cluster="${MEMBER-CLUSTER-NAME}"}"#;
        app.set_checks(&[bed.check("errors", query, "")]);
        app.place(STAGES);
        app.start_run(ROLLBACK);
        app.wait_for("Succeeded", "True");
        let bad = format!(r#"errors{{app="{name}", cluster="member-2"}}"#);
        bed.prometheus.script(&bad, &[BAD]);
        app.set_version("2");
        app.start_run(ROLLBACK);
        app.wait_for("RolledBack", "True");
        assert_eq!(app.versions(&MEMBERS), "1 1 1", "{name}");
        let restored = app.of_run("{.status.rollbackStatus[*].stageName}");
        assert!(!restored.contains("prod"), "{restored}");
        let found = "0.5 on cluster member-2 is above max 0.01";
        let why = app.condition("Succeeded", "message");
        assert!(why.contains(found), "{why}");
        eventually("the run has an event", || {
            !bed.events(name, "CheckFailed").is_empty()
        });
        let note = format!(
            "The check \"errors\" of stage canary failed: {found}; 1 measurement failed, and at most 0 may fail"
        );
        assert_eq!(bed.events(name, "CheckFailed"), [note]);
    }
}

pub(super) fn a_failed_check_stops_a_run_without_a_threshold(bed: &Bed) {
    let samples = [Sample::Value("0.02"), GOOD, Sample::Value("+Inf")];
    let app = bed.start("stops", &samples, "passes: 3, maxFailures: 1", "");
    app.wait_for("Succeeded", "False");
    bed.let_intervals_pass(2);
    assert_eq!(bed.outcomes(&app.check("errors")), "Fail Pass Fail");
    assert_eq!(bed.prometheus.asked("stops").len(), 3);
    assert_eq!(app.versions(&MEMBERS), "1 1 -");
}

pub(super) fn a_check_fails_while_the_next_stage_waits_for_its_approval(bed: &Bed) {
    let app = CheckedApp::new(&bed.fleet, "approved");
    app.set_checks(&[bed.check("errors", "approved", "maxFailures: 1")]);
    app.place(&STAGES.replace(
        "name: prod,",
        "name: prod, beforeStageTasks: [{type: Approval}],",
    ));
    app.start_run(ROLLBACK);
    eventually("the next stage asks for its approval", || {
        !bed.fleet
            .get("hub", "careq approved-before-prod", "{.kind}")
            .is_empty()
    });
    bed.prometheus.script("approved", &[BAD]);
    app.wait_for("Succeeded", "False");
    let outcomes = bed.outcomes(&app.check("errors"));
    assert!(outcomes.ends_with("Pass Fail Fail"), "{outcomes}");
    assert!(app.versions(&MEMBERS).ends_with('-'));
    assert_ne!(app.of_run("{.status.rollbackStatus}"), "");
}

pub(super) fn an_outage_or_no_data_neither_promotes_nor_rolls_back(bed: &Bed) {
    let down = || Sample::Raw(503, String::new());
    let samples = [down(), down(), Sample::Empty, Sample::Value("NaN"), down()];
    let app = bed.start("outage", &samples, "passes: 2", ROLLBACK);
    let check = app.check("errors");
    bed.wait_for(
        &check,
        "measurements[*].outcome",
        "Error Error NoData NoData Error",
    );
    eventually("the run says why it waits", || {
        let why =
            "for check \"errors\" of stage canary (can't measure: the server answered HTTP 503)";
        app.condition("Progressing", "message").contains(why)
    });
    assert_eq!(app.versions(&MEMBERS), "1 1 -");
    bed.prometheus.script("outage", &[GOOD]);
    app.wait_for("Succeeded", "True");
    // The run has ended, so nothing happens any more.
    bed.let_intervals_pass(1);
    let state = || {
        (
            bed.prometheus.asked("outage").len(),
            bed.status(&check, "measurements"),
        )
    };
    let before = state();
    bed.let_intervals_pass(2);
    assert_eq!(state(), before);
    assert_eq!(bed.status(&check, "phase"), "Passed");
}

pub(super) fn on_no_data_decides_how_an_empty_result_counts(bed: &Bed) {
    for (name, setting, succeeded) in [("quiet", "Pass", "True"), ("silent", "Fail", "False")] {
        let app = bed.start(name, &[Sample::Empty], &format!("onNoData: {setting}"), "");
        app.wait_for("Succeeded", succeeded);
        assert!(bed.outcomes(&app.check("errors")).starts_with(setting));
    }
}

pub(super) fn a_second_run_of_the_same_name_is_measured_again(bed: &Bed) {
    let app = bed.start("again", &[GOOD], "", "");
    app.wait_for("Succeeded", "True");
    for (version, sample, succeeded, versions) in
        [("2", BAD, "False", "2 2 1"), ("3", GOOD, "True", "3 3 3")]
    {
        bed.prometheus.script("again", &[sample]);
        app.set_version(version);
        app.start_run("");
        app.wait_for("Succeeded", succeeded);
        assert_eq!(app.versions(&MEMBERS), versions);
    }
}

pub(super) fn a_skipped_check_releases_its_stage_and_sends_no_query(bed: &Bed) {
    bed.prometheus.script("skips", &[Sample::Empty]);
    let app = CheckedApp::new(&bed.fleet, "skips");
    app.set_checks(&["first", "second"].map(|name| bed.check(name, &format!("skips_{name}"), "")));
    app.place(STAGES);
    app.start_run("");
    let skip = |name| {
        let check = app.check(name);
        bed.wait_for(&check, "measurements[*].outcome", "NoData");
        let patch = r#"{"spec":{"skippedBy":"ann"}}"#;
        bed.fleet
            .kubectl("hub", &format!("patch {check} --type merge -p {patch}"));
        bed.wait_for(&check, "phase", "Skipped");
    };
    skip("first");
    let asked = bed.prometheus.asked("skips_first").len();
    bed.let_intervals_pass(2);
    assert_eq!(bed.prometheus.asked("skips_first").len(), asked);
    assert_eq!(app.versions(&MEMBERS), "1 1 -");
    skip("second");
    app.wait_for("Succeeded", "True");
    eventually("the run has an event for each skip", || {
        let mut notes = bed.events("skips", "CheckSkipped");
        notes.sort();
        notes
            == ["first", "second"]
                .map(|name| format!("The check \"{name}\" of stage canary was skipped by ann"))
    });
}

pub(super) fn the_next_stage_is_measured_if_the_canaries_are_deselected(bed: &Bed) {
    let app = bed.start("lost", &[Sample::Empty], "", ROLLBACK);
    let check = app.check("errors");
    bed.wait_for(&check, "measurements[*].outcome", "NoData");
    let term = r#"{"labelSelector":{"matchLabels":{"stage":"prod"}}}"#;
    let required = format!(
        r#"{{"requiredDuringSchedulingIgnoredDuringExecution":{{"clusterSelectorTerms":[{term}]}}}}"#
    );
    let policy =
        format!(r#"{{"placementType":"PickAll","affinity":{{"clusterAffinity":{required}}}}}"#);
    let patch = |what: &str, spec: &str| {
        let command = format!(r#"patch {what} --type merge -p {{"spec":{spec}}}"#);
        bed.fleet.kubectl("hub", &command);
    };
    patch("crp lost", &format!(r#"{{"policy":{policy}}}"#));
    eventually("the check measures the other stage", || {
        let message = app.condition("Progressing", "message");
        message.contains("for check \"errors\" of stage prod")
    });
    assert_eq!(app.versions(&MEMBERS), "1 1 1");
    bed.prometheus.script("lost", &[GOOD]);
    app.wait_for("Succeeded", "True");
}

pub(super) fn a_check_that_names_an_unknown_stage_blocks_the_run(bed: &Bed) {
    let app = CheckedApp::new(&bed.fleet, "typo");
    let check = bed.check("errors", "typo", "");
    app.set_checks(&[check.replace("[canary]", "[cannary]")]);
    app.place(STAGES);
    app.start_run("");
    eventually("the run names the mistake", || {
        app.condition("Progressing", "message")
            .contains("names stage cannary")
    });
    assert_eq!(app.versions(&MEMBERS), "- - -");
    app.set_checks(&[check]);
    app.wait_for("Succeeded", "True");
}

pub(super) fn a_changed_class_ends_the_initial_delay(bed: &Bed) {
    let app = bed.start("delayed", &[GOOD], "initialDelay: 1h", "");
    let check = app.check("errors");
    bed.wait_for(&check, "message", "the first measurement is due at");
    let version = || bed.fleet.get("hub", &check, "{.metadata.resourceVersion}");
    let before = version();
    bed.let_intervals_pass(2);
    assert_eq!(
        (version(), bed.prometheus.asked("delayed").len()),
        (before, 0)
    );
    app.set_checks(&[bed.check("errors", "delayed", "")]);
    app.wait_for("Succeeded", "True");
}
