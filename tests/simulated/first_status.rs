//! A custom resource isn't ready before its controller has written a status, or the period is over.

use std::time::Duration;

use windlass_tests::agents::{Agents, Behaviour};
use windlass_tests::place::{App, NAMESPACE, crd, has_all};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios, time, within};

use crate::safety_settings::TENANT;

const LONG: &str = "strategy: {rollingUpdate: {unavailablePeriodSeconds: 600}}";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        wait_and_dependants_wait_for_the_first_status,
        kinds_without_a_status_and_built_in_kinds_do_not_wait,
        shorter_period_ends_the_wait_and_a_restart_does_not_repeat_it,
        update_run_waits_for_a_minute_without_failing,
        kubefleets_agent_waits_for_the_period,
    };
    let alone = scenarios! {
        deselected_cluster_stays_until_its_successor_has_a_status,
        tenant_waits_with_a_status_in_kubefleets_form,
        status_only_waits_or_warns_in_kubefleets_form,
    };
    vec![list.build(), alone.build()]
}

fn set_up() -> Fleet {
    fleet_with_kinds("first-status", &["member-1"])
}

fn fleet_with_kinds(name: &str, members: &[&str]) -> Fleet {
    let fleet = fleets::in_virtual_time::joined(name, members);
    let plain = crd("Note", "example.com", &["v1"]).replace("subresources: {status: {}},", "");
    for cluster in ["hub"].iter().chain(members) {
        fleet.apply(cluster, &crd("Database", "example.com", &["v1"]));
        fleet.apply(cluster, &plain);
        fleet.kubectl(cluster, "wait --for=condition=Established crd/databases.example.com crd/notes.example.com --timeout=30s");
    }
    fleet
}

fn custom(kind: &str) -> String {
    format!(
        "{{apiVersion: example.com/v1, kind: {kind}, metadata: {{name: main, namespace: $NS}}, spec: {{size: 1}}}}"
    )
}

fn select(app: App<'_>, objects: &[&str], annotations: &str, spec: &str) {
    let placement = format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacement,
          metadata: {{name: $NS, annotations: {{{annotations}}}}},
          spec: {{resourceSelectors: [{{group: '', version: v1, kind: Namespace, name: $NS}}], {spec}}}}}"
    );
    app.fleet.apply(
        "hub",
        &app.text(&[&[NAMESPACE], objects, &[placement.as_str()]].concat()),
    );
}

fn select_with_runs(app: App<'_>, cluster: &str) {
    let strategy =
        "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateStrategy,
        metadata: {name: $NS}, spec: {stages: [{name: all, labelSelector: {}}]}}";
    let class = "{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {name: $NS},
        spec: {autoRun: {strategyName: $NS, failureThreshold: {maxFailures: 0, unavailableAfter: 30s}}}}";
    select(
        app,
        &[&custom("Database"), strategy, class],
        "windlass.dev/class: $NS",
        &format!(
            "strategy: {{type: External}}, policy: {{placementType: PickFixed, clusterNames: [{cluster}]}}"
        ),
    );
}

fn write_status(app: App<'_>, cluster: &str) {
    app.kubectl(cluster, r#"patch databases.example.com main --subresource=status --type=merge -p {"status":{"phase":"Up"}}"#);
}

fn is_ready(app: App<'_>) -> bool {
    app.fleet
        .condition(&format!("crp {}", app.name), "Ready", "status")
        == "True"
}

fn wait_and_dependants_wait_for_the_first_status(fleet: &Fleet) {
    let (db, shop) = (App::new(fleet, "db"), App::new(fleet, "shop"));
    select(db, &[&custom("Database")], "", LONG);
    select(shop, &[], "windlass.dev/depends-on: db", LONG);
    db.says("has no status yet");
    has_all(
        &db.run("windlass wait db --timeout 3s").unwrap_err(),
        &[
            "is not ready",
            "member-1: Database db/main has no status yet",
        ],
    );
    shop.says("member-1 waits for dependency db to be ready");
    assert!(fleet.try_kubectl("member-1", "get ns shop", None).is_err());

    write_status(db, "member-1");
    eventually("the dependant is ready", || is_ready(shop));
    db.wait();
}

fn kinds_without_a_status_and_built_in_kinds_do_not_wait(fleet: &Fleet) {
    let app = App::new(fleet, "plain");
    let ingress =
        "{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: a, namespace: $NS},
        spec: {defaultBackend: {service: {name: a, port: {number: 80}}}}}";
    select(app, &[&custom("Note"), ingress], "", LONG);
    eventually("it is ready", || is_ready(app));
}

fn shorter_period_ends_the_wait_and_a_restart_does_not_repeat_it(fleet: &mut Fleet) {
    let app = App::new(fleet, "silent");
    select(app, &[&custom("Database")], "", LONG);
    app.says("has no status yet");
    select(app, &[], "", &LONG.replace("600", "20"));
    eventually("the period is over", || is_ready(app));
    select(app, &[], "", LONG);
    app.wait();
    let before = app.status();
    fleet.kill_hub();
    fleet.start_hub();
    let _ = fleet.settled(|it| it.contains("resourcebindings"));
    assert_eq!(App::new(fleet, "silent").status(), before);
}

fn update_run_waits_for_a_minute_without_failing(fleet: &Fleet) {
    let (app, began) = (App::new(fleet, "staged"), time::now());
    select_with_runs(app, "member-1");
    app.says("has no status yet");
    within(Duration::from_secs(90), "the run succeeds", || {
        fleet.condition("crp staged", "AutoRun", "reason") == "UpToDate"
    });
    assert!(time::now().duration_since(began).as_secs() >= 59);
    eventually("it is ready", || is_ready(app));
}

fn kubefleets_agent_waits_for_the_period(fleet: &Fleet) {
    let agents = Agents::start(fleet);
    agents.behave("theirs", Behaviour::Untracked);
    let cluster = "{apiVersion: cluster.kubernetes-fleet.io/v1beta1, kind: MemberCluster, metadata: {name: theirs},
        spec: {identity: {kind: User, name: theirs}}}";
    fleet.apply("hub", cluster);
    let spec = format!("policy: {{placementType: PickFixed, clusterNames: [theirs]}}, {LONG}");
    let (db, note) = (App::new(fleet, "their-db"), App::new(fleet, "their-note"));
    select(db, &[&custom("Database")], "", &spec.replace("600", "20"));
    db.says("doesn't report the status of Database their-db/main");
    assert!(!is_ready(db));
    select(note, &[&custom("Note")], "", &spec);
    eventually("both are ready", || is_ready(db) && is_ready(note));
}

fn deselected_cluster_stays_until_its_successor_has_a_status() {
    let fleet = fleet_with_kinds("first-status-move", &["member-1", "member-2"]);
    let app = App::new(&fleet, "db");
    select_with_runs(app, "member-1");
    app.says("has no status yet");
    write_status(app, "member-1");
    app.wait();
    select_with_runs(app, "member-2");
    app.says("has no status yet");
    app.run("windlass wait db --timeout 30s").unwrap_err();
    let states = || fleet.get("hub", "crb", "{.items[*].spec.state}");
    assert!(states().contains("Unscheduled"), "{}", states());
    write_status(app, "member-2");
    eventually("the first cluster is emptied", || states() == "Bound");
}

fn tenant_waits_with_a_status_in_kubefleets_form() {
    let mut fleet = fleet_with_kinds("first-status-form", &["member-1"]);
    fleet.kill_hub();
    fleet.start_hub_with(&["--status-form=kubefleet"]);
    let app = App::new(&fleet, "team");
    app.select(&TENANT);
    app.wait();
    let account = fleet.account_of("hub", "team", "dev");
    app.write(&[&custom("Database")]);
    let place = format!(
        "KUBECONFIG={} windlass place db -n team -f team.yaml --timeout 20s",
        account.display()
    );
    has_all(
        &app.run(&place).unwrap_err(),
        &["member-1: Database team/main has no status yet"],
    );
    write_status(app, "member-1");
    app.run(&place).unwrap();
}

fn status_only_waits_or_warns_in_kubefleets_form() {
    let mut fleet = fleet_with_kinds("first-status-only", &["member-1"]);
    fleet.kill_hub();
    fleet.start_hub_with(&["--status-form=kubefleet"]);
    let (db, note) = (App::new(&fleet, "db"), App::new(&fleet, "note"));
    let wait = "windlass wait $NS --status-only --timeout 20s";
    select(note, &[&custom("Note")], "", LONG);
    note.run(wait).unwrap();
    select(db, &[&custom("Database")], "", LONG);
    has_all(
        &db.run(wait).unwrap_err(),
        &["member-1: Database db/main has no status yet"],
    );

    let rights = App::new(&fleet, "default").text(&TENANT);
    let rights = rights.replace("kind: Role", "kind: ClusterRole");
    fleet.apply(
        "hub",
        &rights.replace("resources: ['*']", "resources: [clusterresourceplacements]"),
    );
    let account = fleet.account_of("hub", "default", "dev");
    let output = db.run(&format!("KUBECONFIG={} {wait}", account.display()));
    has_all(&output.unwrap(), &["warning", "may have no status yet"]);

    write_status(db, "member-1");
    db.run(wait).unwrap();
}
