//! Windows and freezes.

use jiff::SignedDuration;
use windlass_tests::{Fleet, eventually};

use super::{App, EXTERNAL, ROLLING, class};

pub(super) const END: &str = "2999-01-01T00:00:00Z";

pub(super) fn freeze(until: &str) -> String {
    format!("windows: [{{kind: Deny, start: '2000-01-01', end: '{until}'}}]")
}

pub(super) fn freeze_holds_a_rolling_update_but_not_a_revert_or_a_repair(fleet: &Fleet) {
    class(fleet, "ice", &freeze("2001-01-01"));
    let app = App::new(fleet, "ice");
    let select = |on| app.place_on(on, "windlass.dev/class: ice", ROLLING);
    select(&[1, 2, 3]);
    for version in ["1", "2"] {
        app.push(version);
        app.wait_for_versions(&[version; 3].join(" "));
        eventually("the placement is ready", || {
            app.condition("Ready", "status") == "True"
        });
    }
    class(fleet, "ice", &freeze(END));
    select(&[1, 2]);
    let message = app.wait_for("WindowOpen", "WindowClosed");
    assert!(message.contains(END), "{message}");
    select(&[1, 2, 3]);
    app.push("3");
    assert!(app.wait_for("Ready", "WindowClosed").contains(END));

    fleet.kubectl(
        "member-1",
        r#"patch -n ice configmap app --type merge -p {"data":{"version":"edited"}}"#,
    );
    app.wait_for_versions("2 2 2");
    app.push("1");
    app.wait_for_versions("1 1 1");
    app.wait_for("WindowOpen", "");
    // A return to the version that was reverted is an update.
    app.push("2");
    app.wait_for("Ready", "WindowClosed");
    assert_eq!(app.versions(), "1 1 1");

    class(fleet, "ice", &freeze(&soon()));
    app.wait_for_versions("2 2 2");
}

pub(super) fn freeze_holds_an_earlier_version_that_the_cluster_never_had(fleet: &Fleet) {
    class(fleet, "thaw", &freeze("2001-01-01"));
    let app = App::new(fleet, "thaw");
    for (version, clusters, expected) in [
        ("1", &[1][..], "1 - -"),
        ("2", &[1], "2 - -"),
        ("2", &[1, 2], "2 2 -"),
    ] {
        app.push(version);
        app.place_on(clusters, "windlass.dev/class: thaw", ROLLING);
        app.wait_for_versions(expected);
        eventually("the placement is ready", || {
            app.condition("Ready", "status") == "True"
        });
    }
    class(fleet, "thaw", &freeze(END));
    // Another index with the same content passes the freeze, and must not erase what member-1 can return to.
    app.push("3");
    app.wait_for("Ready", "WindowClosed");
    app.push("2");
    eventually("the placement is ready", || {
        app.condition("Ready", "status") == "True"
    });
    app.push("1");
    app.wait_for_versions("1 2 -");
    app.wait_for("Ready", "WindowClosed");
    assert_eq!(app.versions(), "1 2 -");
}

pub(super) fn run_starts_when_the_window_opens_and_a_rollback_needs_none(fleet: &Fleet) {
    let until = |end: &str| {
        class(
            fleet,
            "night",
            &format!("autoRun: {{strategyName: plain}}, {}", freeze(end)),
        );
    };
    until("2001-01-01");
    let app = App::new(fleet, "night").place("windlass.dev/class: night", EXTERNAL);
    app.settle("1 1 1");
    until(END);
    app.push("2");
    let run = format!("csur {}", app.run("1/Open"));
    assert_eq!(
        fleet.wait_for_reason(&run, "Progressing", "UpdateRunWaiting"),
        format!("Stage canary waits for the next window, which opens at {END}")
    );
    app.wait_for("Ready", "WindowClosed");
    assert_eq!(app.versions(), "1 1 1");

    until(&soon());
    app.settle("2 2 2");
    until(END);
    app.windlass(&["rollback", "night"]);
    app.wait_for_versions("1 1 1");
}

pub(super) fn window_applies_to_its_stages_and_clusters(fleet: &Fleet) {
    let deny = |scope: &str| {
        let window = format!("{{kind: Deny, end: '{END}', {scope}}}");
        class(
            fleet,
            "scoped",
            &format!("autoRun: {{strategyName: plain}}, windows: [{window}]"),
        );
    };
    fleet.kubectl("hub", "label cluster member-2 region=europe");
    deny("stages: [prod]");
    let app = App::new(fleet, "scoped").place("windlass.dev/class: scoped", EXTERNAL);
    app.wait_for("WindowOpen", "WindowClosed");
    assert_eq!(app.versions(), "1 - -");

    deny("clusterSelector: {matchLabels: {region: europe}}");
    app.wait_for_versions("1 - 1");
    let run = format!("csur {}", app.run("0/Open"));
    let message = fleet.wait_for_reason(&run, "Progressing", "UpdateRunWaiting");
    assert!(message.ends_with("on cluster member-2"), "{message}");
    fleet.kubectl("hub", "label cluster member-2 region-");
    app.settle("1 1 1");
}

pub(super) fn window_takes_its_time_zone_from_a_label(fleet: &Fleet) {
    let window = "{kind: Deny, end: '2999-01-01', timeZone: '${MEMBER-CLUSTER-LABEL-KEY-zone}'}";
    class(fleet, "local", &format!("windows: [{window}]"));
    let app = App::new(fleet, "local").place_on(&[3], "windlass.dev/class: local", ROLLING);
    for (label, expected) in [
        (
            "zone=Nowhere",
            "member-3 waits for its label zone to name a time zone",
        ),
        ("zone=Asia.Tokyo", "opens at 2998-12-31T15:00:00Z"),
        ("zone=America_New_York", "opens at 2999-01-01T05:00:00Z"),
    ] {
        fleet.kubectl(
            "hub",
            &format!("label cluster member-3 --overwrite {label}"),
        );
        eventually(expected, || {
            app.condition("WindowOpen", "message").contains(expected)
        });
    }
    assert_eq!(app.versions(), "- - -");
}

pub(super) fn evicted_cluster_is_replaced_during_a_freeze(fleet: &Fleet) {
    class(fleet, "spare", "");
    let app = App::new(fleet, "spare");
    let pick =
        |count| format!("{ROLLING}, policy: {{placementType: PickN, numberOfClusters: {count}}}");
    app.place("windlass.dev/class: spare", &pick(1));
    eventually("the placement is ready", || {
        app.condition("Ready", "status") == "True"
    });
    let before = app.versions();
    let cluster = fleet.get(
        "hub",
        "crp spare",
        "{.status.placementStatuses[0].clusterName}",
    );
    class(fleet, "spare", &freeze(END));
    // The replacement gets the version of the evicted cluster, not the one that waits.
    app.push("2");
    app.wait_for("WindowOpen", "WindowClosed");

    fleet.kubectl("hub", &format!(r#"patch cluster {cluster} --type merge -p {{"spec":{{"taints":[{{"key":"k","effect":"NoSchedule"}}]}}}}"#));
    let head =
        "apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacementEviction";
    fleet.apply("hub", &format!("{{{head}, metadata: {{name: spare}}, spec: {{placementName: spare, clusterName: {cluster}}}}}"));
    eventually("another cluster has the app", || {
        let now = app.versions();
        now.matches('1').count() == 1 && now != before
    });
    fleet.kubectl(
        "hub",
        &format!(r#"patch cluster {cluster} --type merge -p {{"spec":{{"taints":null}}}}"#),
    );

    app.place("windlass.dev/class: spare", &pick(2));
    eventually("two clusters wait", || {
        app.condition("Ready", "message").contains("2 waiting")
    });
    assert_eq!(app.versions().replace(['-', ' '], ""), "1");
}

/// A time at which the hub must wake up by itself.
fn soon() -> String {
    (windlass_tests::time::now() + SignedDuration::from_secs(3)).to_string()
}
