//! `windlass drain` says what it deletes, and doesn't wait for what can never leave.

use windlass_tests::place::{App, config_map, crd, deployment, has_all, workload};
use windlass_tests::{Fleet, Group, fleets, scenarios};

const QUOTA: &str = "{apiVersion: v1, kind: ResourceQuota, metadata: {name: quota, namespace: $NS},
    spec: {hard: {pods: '20'}}}";
const CLAIM_SPEC: &str =
    "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! {
        a_dry_run_names_the_data_that_goes_and_writes_nothing,
        a_dry_run_names_what_another_tool_would_uninstall,
        a_drain_asks_only_on_a_terminal,
        a_namespace_stays_with_the_team_that_uses_it,
        an_operator_stays_with_the_resources_of_a_fixed_placement,
        a_budget_that_can_never_allow_an_eviction_ends_the_drain,
    };
    vec![list.build()]
}

fn one_cluster(suite: &str) -> Fleet {
    fleets::in_virtual_time::joined(suite, &["member-1"])
}

fn claim(name: &str, annotations: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: PersistentVolumeClaim,
          metadata: {{name: {name}, namespace: $NS, annotations: {{{annotations}}}}}, {CLAIM_SPEC}}}"
    )
}

fn stateful_set(when_deleted: &str) -> String {
    let spec = format!(
        "serviceName: pg, persistentVolumeClaimRetentionPolicy: {{whenDeleted: {when_deleted}}},
         volumeClaimTemplates: [{{metadata: {{name: wal}}, {CLAIM_SPEC}}}],"
    );
    workload("StatefulSet", "pg", &spec, "")
}

fn drain(fleet: &Fleet, flags: &str) -> Result<String, String> {
    App::new(fleet, "").run(&format!("windlass drain member-1 --timeout 60s {flags}"))
}

fn exists(fleet: &Fleet, what: &str) -> bool {
    !fleet.get("member-1", what, "{.metadata.uid}").is_empty()
}

fn a_dry_run_names_the_data_that_goes_and_writes_nothing() {
    let fleet = one_cluster("drain-preview");
    let kept = claim("data", "windlass.dev/keep: 'true'");
    App::new(&fleet, "db").place(&[&claim("data", "")], "");
    App::new(&fleet, "kept").place(&[&kept, &claim("cache", "")], "");
    App::new(&fleet, "set").place(&[&stateful_set("Delete")], "");
    App::new(&fleet, "lasting").place(&[&stateful_set("Retain")], "");
    let selected = App::new(&fleet, "selected");
    selected.select(&[&claim("data", "")]);
    selected.wait();
    drop(fleet.settled(|line| !line.contains("memberclusters")));
    let before = fleet.served_writes("hub");
    let text = drain(&fleet, "--dry-run").unwrap();
    assert_eq!(fleet.served_writes("hub"), before);
    for (object, is_deleted) in [
        ("db: PersistentVolumeClaim db/data", true),
        ("db: Namespace db", true),
        ("PersistentVolumeClaim kept/cache", true),
        ("PersistentVolumeClaim kept/data", false),
        ("Namespace kept", false),
        ("StatefulSet set/pg, with its claims wal-pg-*", true),
        ("StatefulSet lasting/pg", false),
        ("Namespace lasting", false),
        ("PersistentVolumeClaim selected/data", true),
    ] {
        assert_eq!(text.contains(object), is_deleted, "{object}: {text}");
    }
    has_all(
        &text,
        &["windlass pause cluster/member-1", "nothing was changed"],
    );

    let text = drain(&fleet, "").unwrap();
    assert!(
        text.find("PersistentVolumeClaim db/data") < text.find("is cordoned"),
        "{text}"
    );
    has_all(
        &text,
        &["PersistentVolumeClaim db/data", "5 placements evicted"],
    );
    let left = ["pvc data -n db", "pvc cache -n kept", "pvc data -n kept"];
    assert_eq!(left.map(|it| exists(&fleet, it)), [false, false, true]);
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
        &drain(&fleet, "--dry-run").unwrap(),
        &["HelmRelease db/pg, with all that it has applied"],
    );
}

fn a_drain_asks_only_on_a_terminal() {
    let fleet = one_cluster("drain-question");
    let app = App::new(&fleet, "db");
    app.place(&[&claim("data", "")], "");
    for (answer, flags, is_asked, is_drained) in [
        ("no", "", true, false),
        ("", "", true, false),
        ("no", "2>/dev/null", true, false),
        ("yes", "", true, true),
        ("no", "--prune", false, true),
    ] {
        let command =
            format!("echo {answer} | script -qec 'windlass drain member-1 {flags}' /dev/null");
        let result = app.run(&command);
        assert_eq!(result.is_ok(), is_drained, "{result:?}");
        let text = result.unwrap_or_else(|text| text);
        assert_eq!(text.contains("Continue?"), is_asked, "{text}");
        assert_eq!(exists(&fleet, "pvc data -n db"), !is_drained);
        let taints = fleet.get("hub", "cluster member-1", "{.spec.taints}");
        assert_eq!(taints.is_empty(), !is_drained);
        app.run("windlass uncordon member-1").unwrap();
        app.wait();
    }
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
    has_all(
        &text,
        &[
            stays,
            "mixed: Namespace mixed stays",
            "web: Namespace web",
            "then fail",
        ],
    );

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
