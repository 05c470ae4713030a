//! A chosen cluster whose labels no longer match gets nothing new, and a command takes the app off it.

use windlass_tests::place::{App, NAMESPACE, config_map, has_all};
use windlass_tests::{Fleet, Group, eventually, fleets, manifests, scenarios};

use crate::remove::{claim, is_reported, tenant};

const API: &str = "apiVersion: placement.kubernetes-fleet.io/v1beta1";
const MEMBERS: [&str; 3] = ["member-1", "member-2", "member-3"];

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        the_cluster_keeps_its_version_and_catches_up_when_the_label_returns,
        new_labels_select_no_override,
        a_chosen_cluster_gets_no_first_version,
        remove_takes_the_app_off_the_cluster_and_leaves_its_data,
        an_edit_of_the_policy_and_a_deletion_are_not_held,
        a_request_for_a_cluster_that_matches_ends_without_a_removal,
        a_team_sees_the_label_and_removes_its_app,
        a_blocked_version_does_not_arrive_after_the_label_has_gone,
        the_only_other_cluster_goes_on_beside_a_blocked_one,
        a_run_waits_for_its_only_canary_that_fits_no_stage,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let fleet = fleets::in_virtual_time::joined("relabelled", &MEMBERS);
    for (member, stage) in MEMBERS.into_iter().zip(["canary", "prod", "prod"]) {
        fleet.kubectl("hub", &format!("label cluster {member} stage={stage}"));
    }
    let stage = |label: &str| {
        format!(
            "{{name: s{}, labelSelector: {{matchLabels: {{{label}}}}}}}",
            label.len()
        )
    };
    for (name, stages) in [
        (
            "staged",
            stage("stage: canary") + "," + &stage("stage: prod"),
        ),
        ("by-label", stage("unstaged: 'yes'")),
    ] {
        let kind = "kind: ClusterStagedUpdateStrategy";
        let strategy =
            format!("{{{API}, {kind}, metadata: {{name: {name}}}, spec: {{stages: [{stages}]}}}}");
        fleet.apply("hub", &strategy);
        let class = manifests::class(name, &format!("autoRun: {{strategyName: {name}}}"));
        fleet.apply("hub", &class);
    }
    fleet
}

/// The app's label has its name.
fn label(app: App<'_>, members: &str, value: &str) {
    let args = format!("label cluster {members} {}={value} --overwrite", app.name);
    app.fleet.kubectl("hub", &args);
}

/// Places a version, and returns the output with the exit code as its last line.
fn place(app: App<'_>, value: &str, more: &[&str], flags: &str) -> String {
    app.write(&[&[NAMESPACE, &config_map("settings", value)], more].concat());
    let command = format!("windlass place $NS -f $NS.yaml --timeout 90s {flags} 2>&1 || echo $?");
    app.run(&command).unwrap()
}

/// An app on all clusters, of which the last one no longer matches.
fn mismatched<'a>(fleet: &'a Fleet, name: &'a str, more: &[&str], flags: &str) -> App<'a> {
    let app = App::new(fleet, name);
    label(app, &MEMBERS.join(" "), "yes");
    let flags = format!("--clusters $NS=yes {flags}");
    has_all(&place(app, "0", more, &flags), &["is ready"]);
    label(app, MEMBERS[2], "no");
    app.says("LabelsMismatched");
    app
}

fn values(app: App<'_>) -> [String; 3] {
    MEMBERS.map(|it| app.on(it, "cm settings", "{.data.key}"))
}

fn names_label_and_command(app: App<'_>, output: &str) {
    let name = app.name;
    let label = format!("no longer matches {name}=yes: it has {name}=no");
    let command = format!("windlass remove {name} --cluster member-3");
    has_all(output, &[&label, &command]);
}

fn the_cluster_keeps_its_version_and_catches_up_when_the_label_returns(fleet: &Fleet) {
    for (name, flags) in [
        ("rolling", ""),
        ("staged", "--class staged"),
        ("unstaged", "--class by-label"),
    ] {
        let app = mismatched(fleet, name, &[], flags);
        app.wait();
        for command in [
            "status $NS",
            "status --unhealthy",
            "status cluster/member-3 --unhealthy",
            "plan $NS",
            "place $NS -f $NS.yaml --dry-run",
            "place $NS -f $NS.yaml --no-wait",
            "place $NS -f $NS.yaml",
        ] {
            names_label_and_command(app, &app.run(&format!("windlass {command}")).unwrap());
        }

        let output = place(app, "1", &[], "");
        names_label_and_command(app, &output);
        assert!(output.ends_with("\n4\n"), "{output}");
        assert_eq!(values(app), ["1", "1", "0"], "{name}");
        let ready = fleet.condition(&format!("crp {name}"), "Ready", "reason");
        assert_eq!(ready, "ClusterPaused", "{name}");

        label(app, MEMBERS[2], "yes");
        app.wait();
        assert_eq!(values(app), ["1"; 3], "{name}");
        assert!(!app.status().contains("LabelsMismatched"), "{name}");
    }
}

fn new_labels_select_no_override(fleet: &Fleet) {
    let one = format!(
        "{{{API}, kind: ResourceOverride, metadata: {{name: o, namespace: $NS}}, spec: {{
          resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: settings}}], policy: {{overrideRules: [
          {{clusterSelector: {{clusterSelectorTerms: [{{labelSelector: {{matchLabels: {{$NS: 'no'}}}}}}]}},
           jsonPatchOverrides: [{{op: replace, path: /data/key, value: other}}]}}]}}}}}}"
    );
    for (name, flags) in [("tuned", ""), ("tuned-staged", "--class staged")] {
        let app = mismatched(fleet, name, &[&one], flags);
        place(app, "1", &[&one], "");
        assert_eq!(values(app), ["1", "1", "0"], "{name}");
    }
}

fn a_chosen_cluster_gets_no_first_version(fleet: &Fleet) {
    let app = App::new(fleet, "fresh");
    label(app, &MEMBERS.join(" "), "yes");
    app.run("windlass pause cluster/member-3").unwrap();
    place(app, "0", &[], "--clusters $NS=yes --no-wait");
    app.says("ClusterPaused");
    label(app, MEMBERS[2], "no");
    app.run("windlass resume cluster/member-3").unwrap();
    names_label_and_command(app, &place(app, "0", &[], ""));
    assert_eq!(values(app), ["0", "0", ""]);
    app.run("windlass remove $NS --cluster member-3 --yes")
        .unwrap();
    app.wait();
}

fn remove_takes_the_app_off_the_cluster_and_leaves_its_data(fleet: &Fleet) {
    for (name, flags) in [("leaving", ""), ("leaving-staged", "--class staged")] {
        let app = mismatched(fleet, name, &[&claim("data")], flags);
        is_reported(app, "data", 3);
        for (flags, words) in [
            ("member-2 --yes", "matches the policy"),
            ("member-9 --yes", "is not on cluster member-9"),
            ("member-3", "Data that stays: PersistentVolumeClaim"),
            ("member-3", "confirm with --yes"),
        ] {
            let refused = app.run(&format!("windlass remove $NS --cluster {flags}"));
            has_all(&refused.unwrap_err(), &[words]);
        }
        assert_eq!(values(app), ["0"; 3]);
        let done = app.run("windlass remove $NS --cluster cluster/member-3 --yes");
        has_all(&done.unwrap(), &["was removed from member-3"]);
        assert_eq!(values(app), ["0", "0", ""]);
        assert_eq!(app.on(MEMBERS[2], "pvc data", "{.metadata.name}"), "data");
        app.wait();
        until_no_request(app);
    }
}

fn a_blocked_version_does_not_arrive_after_the_label_has_gone(fleet: &Fleet) {
    let (own, other) = (App::new(fleet, "owner"), App::new(fleet, "intruder"));
    own.place(
        &[&config_map("settings", "own")],
        "--cluster-names member-3",
    );
    label(other, "member-1 member-3", "yes");
    let files = [NAMESPACE, &config_map("settings", "other")].map(|it| it.replace("$NS", "owner"));
    let flags = "--clusters $NS=yes --no-wait";
    other.try_place(&[&files[0], &files[1]], flags).unwrap();
    other.says("another placement also places");
    label(other, MEMBERS[2], "no");
    other.says("nothing was changed on the cluster");

    own.place(&[&config_map("renamed", "own")], "--prune");
    drop(fleet.settled(|_| true));
    // The object is handed over, but keeps its content.
    assert_eq!(values(own), ["other", "", "own"]);
    label(other, MEMBERS[2], "yes");
    other.wait();
    assert_eq!(values(own), ["other", "", "other"]);
}

fn the_only_other_cluster_goes_on_beside_a_blocked_one(fleet: &Fleet) {
    let (prod, staging) = (App::new(fleet, "kiosk"), App::new(fleet, "kiosk-staging"));
    prod.place(
        &[&config_map("settings", "prod")],
        "--cluster-names member-3",
    );
    label(staging, "member-1 member-3", "yes");
    let send = |value, flags: &str| {
        let files =
            [NAMESPACE, &config_map("settings", value)].map(|it| it.replace("$NS", "kiosk"));
        staging.try_place(&[&files[0], &files[1]], flags)
    };
    send("1", "--clusters $NS=yes --no-wait").unwrap();
    staging.says("another placement also places");
    label(staging, MEMBERS[2], "no");
    staging.says("LabelsMismatched");
    has_all(
        &send("2", "").unwrap_err(),
        &["is stalled", "--cluster member-3"],
    );
    assert_eq!(values(prod), ["2", "", "prod"]);
}

fn a_run_waits_for_its_only_canary_that_fits_no_stage(fleet: &Fleet) {
    let app = App::new(fleet, "untried");
    let flags = "--clusters 'stage in (canary,prod)' --class staged";
    has_all(&place(app, "0", &[], flags), &["is ready"]);
    let set_stage = |it| {
        fleet.kubectl(
            "hub",
            &format!("label cluster member-1 stage={it} --overwrite"),
        )
    };
    set_stage("retired");
    place(app, "1", &[], "--no-wait");
    app.says("No update run can start: Waiting because cluster member-1 is paused");
    assert_eq!(values(app), ["0"; 3]);
    set_stage("canary");
    app.wait();
    assert_eq!(values(app), ["1"; 3]);
}

fn until_no_request(app: App<'_>) {
    eventually("the request has ended", || {
        let all = app.on(
            "hub",
            &format!("crp {}", app.name),
            "{.metadata.annotations}",
        );
        !all.contains("remove-from")
    });
}

fn an_edit_of_the_policy_and_a_deletion_are_not_held(fleet: &Fleet) {
    for (name, flags) in [("edited", ""), ("edited-staged", "--class staged")] {
        let app = mismatched(fleet, name, &[], flags);
        place(app, "0", &[], "--clusters $NS=yes,stage --prune");
        eventually("the edit removes the app", || values(app) == ["0", "0", ""]);
        label(app, MEMBERS[1], "no");
        app.says("LabelsMismatched");
        app.run("windlass remove $NS --yes").unwrap();
        assert_eq!(values(app), [""; 3]);
    }
}

fn a_request_for_a_cluster_that_matches_ends_without_a_removal(fleet: &Fleet) {
    let app = mismatched(fleet, "asked", &[], "");
    app.kubectl(
        "hub",
        "annotate crp asked windlass.dev/remove-from=member-2",
    );
    until_no_request(app);
    label(app, MEMBERS[1], "no");
    app.says("member-3 is paused, too");
    assert_eq!(values(app), ["0"; 3]);
}

fn a_team_sees_the_label_and_removes_its_app(fleet: &Fleet) {
    let team = App::new(fleet, "blue");
    team.place(&[], "");
    fleet.apply("hub", &team.text(&[NAMESPACE]));
    fleet.apply("hub", &tenant("create, update, patch"));
    let kubeconfig = fleet.account_of("hub", "blue", "ann");
    let as_ann = |command: &str| {
        let kubeconfig = kubeconfig.display();
        team.run(&format!(
            "windlass {command} -n blue --kubeconfig {kubeconfig}"
        ))
    };
    label(team, &MEMBERS.join(" "), "yes");
    team.write(&[&config_map("settings", "0")]);
    as_ann("place quiz -f blue.yaml --clusters blue=yes").unwrap();
    label(team, MEMBERS[2], "no");
    let command = "windlass remove blue/quiz --cluster member-3";
    eventually("the team sees the command", || {
        as_ann("status --unhealthy").unwrap().contains(command)
    });
    has_all(&as_ann("plan quiz").unwrap(), &[command]);
    let refused = as_ann("remove quiz --cluster member-2 --yes").unwrap_err();
    has_all(&refused, &["matches the policy"]);
    as_ann("remove quiz --cluster member-3 --yes").unwrap();
    assert_eq!(values(team), ["0", "0", ""]);
}
