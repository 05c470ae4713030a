//! `windlass status` starts from a cluster, or from what is unhealthy.

use serde_json::Value;
use windlass_tests::manifests::{namespace, placement};
use windlass_tests::place::{App, NAMESPACE, config_map, deployment, has_all};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use crate::commands::TENANT;

const STAGES: &str = "
{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateStrategy, metadata: {name: stages},
 spec: {stages: [{name: prod, labelSelector: {matchLabels: {env: prod}}}]}}
---
{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateRun, metadata: {name: first},
 spec: {placementName: shop, stagedRolloutStrategyName: stages}}
";

pub(crate) fn tests() -> Vec<Group> {
    let shared = scenarios! { set_up;
        a_cluster_shows_the_apps_of_all_namespaces_with_their_versions,
        a_cluster_has_one_name_in_all_commands,
        a_tenant_is_told_what_it_cannot_see,
        cordoned_and_paused_clusters_are_listed_but_healthy,
        a_failing_app_comes_first_and_names_the_version_that_still_serves,
        the_apps_of_an_unreachable_cluster_are_not_healthy,
    };
    let alone = scenarios! { join_warns_about_apps_and_stages };
    vec![shared.build(), alone.build()]
}

fn set_up() -> Fleet {
    let fleet = fleets::in_virtual_time::joined("cluster-status", &["member-1", "member-2"]);
    fleet.kubectl("hub", "label cluster member-1 env=prod");
    App::new(&fleet, "web").place(&[&deployment("web", "", "")], "--revision first");
    let team = App::new(&fleet, "team");
    team.place(&[], "");
    team.write(&[&config_map("settings", "blue")]);
    team.run("windlass place app -n team -f team.yaml").unwrap();
    fleet
}

fn status(fleet: &Fleet, args: &str) -> String {
    try_status(fleet, args).unwrap_or_else(|error| panic!("{args}: {error}"))
}

fn try_status(fleet: &Fleet, args: &str) -> Result<String, String> {
    App::new(fleet, "web").run(&format!("windlass status {args}"))
}

/// The row that starts with a name, and the message below it, with single spaces.
fn row(text: &str, name: &str) -> String {
    let joined = text.replace("\n  ", " ");
    let mut rows = joined
        .lines()
        .map(|it| Vec::from_iter(it.split_whitespace()));
    rows.find(|it| it.first() == Some(&name))
        .unwrap_or_default()
        .join(" ")
}

fn a_cluster_has_one_name_in_all_commands(fleet: &Fleet) {
    let run = |command: &str| App::new(fleet, "web").run(&format!("windlass {command}"));
    for command in [
        "drain cluster/member-2 --dry-run",
        "cordon cluster/member-2",
        "uncordon membercluster/member-2",
        "leave cluster/gone --ignore-not-found",
        "diff web --cluster cluster/member-2",
        "orphans --cluster cluster/member-2",
    ] {
        run(command).unwrap_or_else(|error| panic!("{command}: {error}"));
    }
    for (command, expected) in [
        (
            "pause member-2",
            "member-2 is a cluster, not an app; use: windlass pause cluster/member-2",
        ),
        ("resume member-2", "windlass resume cluster/member-2"),
        ("status member-2", "windlass status cluster/member-2"),
        ("history member-2", "windlass status cluster/member-2"),
        (
            "status member-2 --unhealthy",
            "windlass status --unhealthy cluster/member-2",
        ),
        ("pause typo", "there is no app typo"),
        ("diff typo -n team", "there is no app team/typo"),
        (
            "status crp/member-2",
            "there is no ClusterResourcePlacement member-2",
        ),
    ] {
        has_all(&run(command).unwrap_err(), &[expected]);
    }
}

fn a_cluster_shows_the_apps_of_all_namespaces_with_their_versions(fleet: &Fleet) {
    let text = status(fleet, "cluster/member-1");
    has_all(
        &text,
        &["Cluster member-1: Healthy", "Delivery: push", "env=prod"],
    );
    assert_eq!(row(&text, "web"), "web 0 first Ready");
    assert!(row(&text, "team/app").ends_with("Ready"), "{text}");
    for (args, expected) in [
        ("cluster member-1", "web "),
        ("cluster/member-1 -A -o wide", "example/app:1"),
        ("cluster/member-1 -o yaml", "revision: first"),
        (
            "cluster/member-1 -o name",
            "membercluster.cluster.kubernetes-fleet.io/member-1\n",
        ),
        (
            "cluster/member-1 --unhealthy",
            "No app is unhealthy on member-1.",
        ),
        (
            "membercluster/member-1 -o json",
            r#""kind": "MemberCluster""#,
        ),
        ("--unhealthy", "All apps and clusters are healthy."),
        (
            "--unhealthy -n team",
            "All apps in namespace team are healthy.",
        ),
        ("web --unhealthy", "web is healthy."),
    ] {
        has_all(&status(fleet, args), &[expected]);
    }
    assert_eq!(row(&status(fleet, "cluster/member-1 -n team"), "web"), "");
    for (args, expected) in [
        ("cluster/typo", "there is no member cluster typo"),
        ("typo --unhealthy", "typo"),
        ("membercluster/member-1 --unhealthy", "use cluster/NAME"),
        (
            "cluster/member-1 --watch --timeout 2s",
            "web: Ready; version 0; first",
        ),
        (
            "--unhealthy --watch --timeout 2s -o json",
            r#"{"clusters":[],"apps":[]"#,
        ),
    ] {
        has_all(&try_status(fleet, args).unwrap_err(), &[expected]);
    }
}

fn a_tenant_is_told_what_it_cannot_see(fleet: &Fleet) {
    fleet.apply("hub", TENANT);
    let account = fleet.account_of("hub", "team", "ann");
    let as_tenant = |args| try_status(fleet, &format!("{args} --kubeconfig {}", account.display()));
    let text = as_tenant("cluster/member-1 -n team").unwrap();
    has_all(
        &text,
        &[
            "you may not list the clusters",
            "member-1: Unknown",
            "team/app",
        ],
    );
    let text = as_tenant("--unhealthy -n team").unwrap();
    assert!(!text.contains("are healthy"), "{text}");
    has_all(
        &as_tenant("--unhealthy").unwrap_err(),
        &["add -n NAMESPACE"],
    );
}

fn cordoned_and_paused_clusters_are_listed_but_healthy(fleet: &Fleet) {
    let run = |command: &str| App::new(fleet, "web").run(command).unwrap();
    run("windlass cordon member-2 && windlass pause cluster/member-2 --reason disks");
    has_all(
        &row(&status(fleet, "clusters"), "member-2"),
        &["paused", "(disks), cordoned"],
    );
    has_all(
        &status(fleet, ""),
        &["member-2 is paused. member-2 is cordoned."],
    );
    let text = status(fleet, "cluster/member-2");
    has_all(
        &text,
        &["It is cordoned", "windlass resume cluster/member-2"],
    );
    assert!(!text.contains("cordon-key"), "{text}");
    assert_eq!(status(fleet, "--unhealthy -o name"), "");
    run("windlass uncordon member-2 && windlass resume cluster/member-2");
}

fn a_failing_app_comes_first_and_names_the_version_that_still_serves(fleet: &Fleet) {
    let (app, good) = (App::new(fleet, "zoo"), deployment("zoo", "", ""));
    app.place(&[&good], "--revision good");
    let bad = good.replace("name: c,", "name: c, resources: {requests: {cpu: '9999'}},");
    app.try_place(&[NAMESPACE, &bad], "--revision bad --no-wait")
        .unwrap();
    eventually("it is unhealthy", || {
        row(&status(fleet, "--unhealthy"), "zoo").contains("Deployment zoo/zoo")
    });
    eventually("both lists have the same state", || {
        ["", "--unhealthy"]
            .iter()
            .all(|args| row(&status(fleet, args), "zoo").contains(" Blocked "))
    });
    let unhealthy: Value = status(fleet, "--unhealthy -o json").parse().unwrap();
    assert_eq!(unhealthy["apps"].as_array().unwrap().len(), 1);
    let failing = unhealthy["apps"][0]["clusters"][0].as_str().unwrap();
    let text = status(fleet, &format!("cluster/{failing}"));
    has_all(
        &row(&text, "zoo"),
        &["zoo 0 -> 1 good -> bad Failed", "Deployment zoo/zoo"],
    );
    assert!(text.find("\nzoo") < text.find("\nweb"), "{text}");
    let other = if failing == "member-1" {
        "member-2"
    } else {
        "member-1"
    };
    let text = status(fleet, &format!("cluster/{other}"));
    has_all(
        &row(&text, "zoo"),
        &["zoo 0 good Behind Waits for version 1", failing],
    );
    fleet.kubectl("hub", "delete crp zoo");
}

fn the_apps_of_an_unreachable_cluster_are_not_healthy(fleet: &Fleet) {
    fleet.control("stop", "member-2");
    eventually("the hub notices", || {
        fleet.condition("cluster member-2", "Healthy", "status") == "False"
    });
    let text = status(fleet, "cluster/member-2");
    has_all(&text, &["Cluster member-2: Unreachable since 20"]);
    assert!(!text.contains("Ready"), "{text}");
    let text = status(fleet, "--unhealthy");
    for name in ["member-2", "web", "team/app"] {
        has_all(&row(&text, name), &["Unreachable"]);
    }
    assert_eq!(row(&text, "member-1"), "");
    assert_eq!(row(&status(fleet, "clusters --unhealthy"), "web"), "");
    fleet.control("start", "member-2");
}

fn join_warns_about_apps_and_stages() {
    let mut fleet = fleets::in_virtual_time::with_crds("cluster-status-join", 4);
    fleet.start_hub();
    fleets::join(&fleet, &["member-1"]);
    let app = App::new(&fleet, "web");
    app.place(&[], "");
    fleet.apply("hub", &namespace("shop"));
    fleet.apply("hub", &placement("shop", "strategy: {type: External}"));
    fleet.apply("hub", STAGES);
    for (member, flags, expected) in [
        ("member-2", "", [true, true]),
        ("member-2", "", [false, false]),
        ("member-3", "--label env=prdo", [false, true]),
        ("member-4", "--label env=prod", [false, false]),
    ] {
        let command =
            format!("windlass join {member} --member-kubeconfig {member}.kubeconfig {flags}");
        let text = app.run(&command).unwrap();
        let warnings = [
            "has no labels, and gets 1 app at once",
            "is in no stage of shop",
        ];
        assert_eq!(warnings.map(|it| text.contains(it)), expected, "{text}");
    }
}
