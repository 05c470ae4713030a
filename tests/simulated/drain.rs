//! `windlass drain` deletes only the data that a person names, and doesn't wait for what can never leave.

use windlass_tests::place::{App, config_map, crd, deployment, has_all};
use windlass_tests::{Fleet, Group, fleets, scenarios};

use crate::remove::{claim, is_reported, stateful_set};

const QUOTA: &str = "{apiVersion: v1, kind: ResourceQuota, metadata: {name: quota, namespace: $NS},
    spec: {hard: {pods: '20'}}}";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! {
        a_dry_run_names_the_data_that_goes_and_writes_nothing,
        a_dry_run_names_what_another_tool_would_uninstall,
        a_drain_asks_only_before_it_deletes_data,
        a_waiting_eviction_of_another_drain_does_not_decide_about_data,
        a_namespace_stays_with_the_team_that_uses_it,
        an_operator_stays_with_the_resources_of_a_fixed_placement,
        a_budget_that_can_never_allow_an_eviction_ends_the_drain,
    };
    vec![list.build()]
}

fn one_cluster(suite: &str) -> Fleet {
    fleets::in_virtual_time::joined(suite, &["member-1"])
}

fn drain(fleet: &Fleet, flags: &str) -> Result<String, String> {
    App::new(fleet, "").run(&format!("windlass drain member-1 --timeout 60s {flags}"))
}

fn exists(fleet: &Fleet, what: &str) -> bool {
    !fleet.get("member-1", what, "{.metadata.uid}").is_empty()
}

fn a_dry_run_names_the_data_that_goes_and_writes_nothing() {
    let fleet = one_cluster("drain-preview");
    let kept = claim("data").replace(
        "namespace: $NS",
        "namespace: $NS, annotations: {windlass.dev/keep: 'true'}",
    );
    let [db, kept_app, set, cache, safe] =
        ["db", "kept", "set", "cache", "safe"].map(|it| App::new(&fleet, it));
    kept_app.place(&[&kept], "");
    set.place(&[&stateful_set("Retain")], "");
    fleet.apply("member-1", &set.text(&[&claim("wal-pg-0")]));
    is_reported(set, "wal-pg-0", 1);
    for app in [db, cache, safe] {
        app.place(&[&claim("data")], "");
        is_reported(app, "data", 1);
    }
    fleet.kubectl(
        "hub",
        "annotate crp cache windlass.dev/disposable-data=true",
    );
    fleet.kubectl(
        "hub",
        "annotate crp safe windlass.dev/deletion-protection=true",
    );
    drop(fleet.settled(|line| !line.contains("memberclusters")));
    let before = fleet.served_writes("hub");
    let rows = |apps: &[&str]| {
        let name = |app| if app == "set" { "wal-pg-0" } else { "data" };
        String::from_iter(
            apps.iter()
                .map(|app| format!("  {app}: PersistentVolumeClaim {app}/{}\n", name(*app))),
        )
    };
    let lists = |deleted, left| {
        format!(
            "for good:\n{}Data that stays on member-1:\n{}",
            rows(deleted),
            rows(left)
        )
    };
    let text = drain(&fleet, "--dry-run").unwrap();
    has_all(
        &text,
        &[
            &lists(&["cache"], &["db", "kept", "safe", "set"]),
            "nothing was changed",
        ],
    );
    let named = lists(&["cache", "db", "set"], &["kept", "safe"]);
    has_all(
        &drain(&fleet, "--dry-run --delete-data").unwrap(),
        &[&named],
    );
    assert_eq!(fleet.served_writes("hub"), before);

    let text = drain(&fleet, "--delete-data --yes").unwrap();
    has_all(
        &text,
        &[&named, "Data of kept, safe stays", "5 placements evicted"],
    );
    assert!(text.find(&named) < text.find("is cordoned"), "{text}");
    let left = [
        "data -n db",
        "wal-pg-0 -n set",
        "data -n cache",
        "data -n kept",
        "data -n safe",
    ];
    assert_eq!(
        left.map(|it| exists(&fleet, &format!("pvc {it}"))),
        [false, false, false, true, true]
    );
}

fn a_dry_run_names_what_another_tool_would_uninstall() {
    let fleet = one_cluster("drain-applier");
    fleet.apply(
        "member-1",
        &crd("HelmRelease", "helm.toolkit.fluxcd.io", &["v2"]),
    );
    let release = "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: pg, namespace: $NS}}";
    App::new(&fleet, "db").place(&[release], "");
    has_all(
        &drain(&fleet, "--dry-run --delete-data").unwrap(),
        &["for good:\n  db: HelmRelease db/pg"],
    );
}

fn a_drain_asks_only_before_it_deletes_data() {
    let fleet = one_cluster("drain-question");
    let app = App::new(&fleet, "db");
    app.place(&[&claim("data")], "");
    let is_cordoned = || {
        !fleet
            .get("hub", "cluster member-1", "{.spec.taints}")
            .is_empty()
    };
    has_all(
        &drain(&fleet, "--delete-data").unwrap_err(),
        &["nothing was changed", "--yes"],
    );
    assert!(!is_cordoned());
    for (answer, flags, is_drained, has_data) in [
        ("no", "--delete-data", false, true),
        ("", "--delete-data --prune", false, true),
        ("no", "--delete-data 2>/dev/null", false, true),
        ("no", "", true, true),
        ("no", "--prune", true, true),
        ("yes", "--delete-data", true, false),
    ] {
        let command =
            format!("echo {answer} | script -qec 'windlass drain member-1 {flags}' /dev/null");
        let result = app.run(&command);
        assert_eq!(result.is_ok(), is_drained, "{result:?}");
        let text = result.unwrap_or_else(|text| text);
        assert_eq!(
            text.contains("Continue?"),
            flags.contains("--delete-data"),
            "{text}"
        );
        assert_eq!(
            (exists(&fleet, "pvc data -n db"), is_cordoned()),
            (has_data, is_drained)
        );
        app.run("windlass uncordon member-1").unwrap();
        app.wait();
    }
}

fn a_waiting_eviction_of_another_drain_does_not_decide_about_data() {
    let fleet = one_cluster("drain-again");
    App::new(&fleet, "db").place(&[&claim("data")], "");
    let budget = "{apiVersion: placement.kubernetes-fleet.io/v1beta1,
        kind: ClusterResourcePlacementDisruptionBudget, metadata: {name: db}, spec: {maxUnavailable: 1}}";
    fleet.apply("hub", budget);
    has_all(
        &drain(&fleet, "--delete-data --yes").unwrap_err(),
        &["once you correct the budget"],
    );
    let parts = [
        "with --delete-data still waits",
        "kubectl delete crpe drain-eviction-db-member-1-",
    ];
    has_all(&drain(&fleet, "").unwrap_err(), &parts);
}

fn a_namespace_stays_with_the_team_that_uses_it() {
    let fleet = one_cluster("drain-team");
    App::new(&fleet, "search").place(&[QUOTA], "");
    App::new(&fleet, "mixed").place(&[&deployment("proxy", "", "")], "");
    App::new(&fleet, "web").place(&[&config_map("settings", "blue")], "");
    for name in ["search", "mixed"] {
        let team = App::new(&fleet, name);
        team.write(&[&deployment("app", "", "")]);
        team.run("windlass place app -n $NS -f $NS.yaml").unwrap();
    }
    let stays = "search: its Namespace search stays as long as search/app has objects in it";
    let text = drain(&fleet, "--dry-run").unwrap();
    has_all(&text, &[stays, "mixed: Namespace mixed stays", "then fail"]);

    let error = drain(&fleet, "").unwrap_err();
    has_all(&error, &[stays, "--ignore-namespaced", "web: gone"]);
    assert!(
        error.find("can't leave") < error.find("is cordoned"),
        "{error}"
    );
    assert!(!error.contains("not drained within"), "{error}");
    let text = drain(&fleet, "--ignore-namespaced").unwrap();
    has_all(&text, &[stays, "mixed: its Namespace mixed stays"]);
    for (what, remains) in [
        ("resourcequota quota -n search", true),
        ("deploy app -n search", true),
        ("deploy app -n mixed", true),
        ("deploy proxy -n mixed", false),
        ("ns web", false),
    ] {
        assert_eq!(exists(&fleet, what), remains, "{what}");
    }
}

fn an_operator_stays_with_the_resources_of_a_fixed_placement() {
    let fleet = one_cluster("drain-operator");
    let definition = crd("Backup", "example.com", &["v1"]);
    App::new(&fleet, "operator").place(&[&definition, &deployment("manager", "", "")], "");
    let backup =
        "{apiVersion: example.com/v1, kind: Backup, metadata: {name: daily, namespace: $NS}}";
    let fixed =
        "--set spec.policy.placementType=PickFixed --set 'spec.policy.clusterNames=[member-1]'";
    App::new(&fleet, "backups").place(&[backup], fixed);
    let stays = "operator: its CustomResourceDefinition backups.example.com stays";
    has_all(&drain(&fleet, "--ignore-namespaced").unwrap_err(), &[stays]);
    has_all(&drain(&fleet, "--ignore-fixed").unwrap(), &[stays]);
    assert!(exists(&fleet, "deploy manager -n operator"));
}

fn a_budget_that_can_never_allow_an_eviction_ends_the_drain() {
    let fleet = one_cluster("drain-budget");
    let app = App::new(&fleet, "web");
    app.place(&[], "");
    let budget = "{apiVersion: placement.kubernetes-fleet.io/v1beta1,
        kind: ClusterResourcePlacementDisruptionBudget, metadata: {name: web}, spec: {maxUnavailable: 1}}";
    fleet.apply("hub", budget);
    has_all(
        &drain(&fleet, "--dry-run").unwrap(),
        &["web: its disruption budget doesn't fit"],
    );
    let error = drain(&fleet, "").unwrap_err();
    has_all(&error, &["still there", "once you correct the budget"]);
    has_all(
        &app.run("windlass status cluster/member-1").unwrap(),
        &["It is draining"],
    );
}
