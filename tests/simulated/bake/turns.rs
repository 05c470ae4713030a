//! A cluster that serves takes its turn, whatever else has failed on it.

use windlass_tests::place::{App, NAMESPACE, deployment, workload};
use windlass_tests::{Fleet, Group, fleets, scenarios};

use super::{
    CRASHING, IMAGE, MEMBERS, NO_WAIT, ONE_WAIT, apply, finishes, patch, reaches, ready, rolling,
    stays, takes, web,
};

/// No cluster has this kind.
const MONITOR: &str =
    "{apiVersion: monitoring.example.com/v1, kind: Monitor, metadata: {name: web, namespace: $NS},
    spec: {port: 8080}}";

/// The hub's token lasts for an hour of virtual time, so these need their own fleets.
pub(super) fn tests() -> Vec<Group> {
    let failed = scenarios! { || fleets::in_virtual_time::joined("turns", &MEMBERS);
        clusters_that_serve_beside_a_refused_object_take_their_turns,
        clusters_that_serve_beside_an_unready_object_take_their_turns,
        rollback_passes_clusters_that_have_always_failed,
        fix_for_one_cluster_passes_others_that_fail,
        clusters_that_are_down_get_the_fix_at_once,
        app_that_takes_over_goes_in_batches,
    };
    let parts = scenarios! { || fleets::in_virtual_time::joined("turns-parts", &MEMBERS);
        overrides_for_each_cluster_stop_at_one_batch,
        labels_of_each_cluster_stop_at_one_batch,
        app_that_takes_over_a_service_goes_in_batches,
        replica_set_without_pods_stops_at_one_batch,
    };
    vec![failed.build(), parts.build()]
}

/// Places files with the default strategy.
fn place(app: App<'_>, arguments: &str, objects: &[&str]) {
    app.write(&[&[NAMESPACE], objects].concat());
    app.run(&format!("windlass place {arguments} -f $NS.yaml --no-wait"))
        .unwrap();
}

fn unschedulable(image: &str) -> String {
    deployment(
        "web",
        "strategy: {type: Recreate},",
        "nodeSelector: {disk: none},",
    )
    .replace("app:1", image)
}

/// A broken version stays on the first cluster. Its fix bakes there, and then reaches all.
fn goes_in_batches_beside(app: App<'_>, side_object: &str, seconds: u64) {
    place(app, "$NS", &[&unschedulable("app:2"), side_object]);
    stays(app, "2111", seconds);
    place(
        app,
        "$NS",
        &[&web(&CRASHING.replace(":2", ":3")), side_object],
    );
    stays(app, "3111", 200);
    place(app, "$NS", &[&web("app:4"), side_object]);
    reaches(app, "4111", NO_WAIT);
    reaches(app, "4444", ONE_WAIT);
    assert_eq!(ready(app, "status"), "False");
}

fn clusters_that_serve_beside_a_refused_object_take_their_turns(fleet: &Fleet) {
    let app = App::new(fleet, "refused");
    place(app, "$NS", &[&web("app:1"), MONITOR]);
    stays(app, "1111", 20);
    // The timeout passes meanwhile.
    goes_in_batches_beside(app, MONITOR, 700);
    place(
        app,
        "$NS",
        &[&web("app:5"), &MONITOR.replace("8080", "9090")],
    );
    stays(app, "5444", 100);
}

fn clusters_that_serve_beside_an_unready_object_take_their_turns(fleet: &Fleet) {
    let app = App::new(fleet, "unready");
    let worker = deployment("worker", "", "nodeSelector: {disk: none},");
    place(app, "$NS", &[&web("app:1"), &worker]);
    stays(app, "1111", 620);
    goes_in_batches_beside(app, &worker, 100);
}

fn rollback_passes_clusters_that_have_always_failed(fleet: &Fleet) {
    let app = App::new(fleet, "undone");
    place(app, "$NS", &[&web("app:1"), MONITOR]);
    stays(app, "1111", 20);
    place(app, "$NS", &[&unschedulable("app:2"), MONITOR]);
    stays(app, "2111", 20);
    app.run("windlass rollback undone --to 0").unwrap();
    reaches(app, "1111", NO_WAIT);
}

fn fix_for_one_cluster_passes_others_that_fail(fleet: &Fleet) {
    let app = App::new(fleet, "single");
    apply(
        app,
        &[
            NAMESPACE,
            &unschedulable("app:1"),
            &rolling("single", 1).yaml(),
        ],
    );
    stays(app, "1111", 20);
    for (member, image, expected) in [
        ("member-3", "'app:2'", "1121"),
        ("member-3", "'app:3'", "1131"),
        ("member-2", "'app:4'", "1431"),
    ] {
        apply(app, &[&patch(Some(member), IMAGE, image)]);
        reaches(app, expected, NO_WAIT);
    }
}

fn clusters_that_are_down_get_the_fix_at_once(fleet: &Fleet) {
    let app = App::new(fleet, "down");
    place(app, "$NS", &[&unschedulable("app:1")]);
    stays(app, "1111", 20);
    place(app, "$NS", &[&unschedulable("app:2")]);
    reaches(app, "2222", NO_WAIT);
}

fn app_that_takes_over_goes_in_batches(fleet: &Fleet) {
    let app = App::new(fleet, "heir");
    place(app, "ancestor", &[&web("app:1")]);
    stays(app, "1111", 20);
    let all = "$NS --set spec.policy.placementType=PickAll";
    place(app, all, &[&web(CRASHING)]);
    app.says("another placement also places");
    app.kubectl("hub", "delete crp ancestor");
    stays(app, "2111", 200);
    place(app, "$NS", &[&web("app:3")]);
    finishes(app, "3333", ONE_WAIT);
}

/// An app whose clusters all serve, and have all failed.
fn failed_everywhere<'a>(fleet: &'a Fleet, name: &'a str, more: &[&str]) -> App<'a> {
    let app = App::new(fleet, name);
    let envelope = format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceEnvelope,
          metadata: {{name: side, namespace: $NS}}, data: {{monitor: {MONITOR}}}}}"
    );
    apply(
        app,
        &[&[NAMESPACE, &web("app:1"), &envelope], more].concat(),
    );
    apply(app, &[&rolling(name, 1).yaml()]);
    stays(app, "1111", 20);
    app
}

fn overrides_for_each_cluster_stop_at_one_batch(fleet: &Fleet) {
    let app = failed_everywhere(fleet, "each", &[]);
    let set =
        |member, image: &str| apply(app, &[&patch(Some(member), IMAGE, &format!("'{image}'"))]);
    for member in MEMBERS {
        set(member, CRASHING);
    }
    stays(app, "2111", 200);
    for member in MEMBERS {
        set(member, "app:3");
    }
    // The first edit may bake as a version of its own.
    reaches(app, "3333", ONE_WAIT.start..2 * ONE_WAIT.end);
}

fn labels_of_each_cluster_stop_at_one_batch(fleet: &Fleet) {
    let image = "'${MEMBER-CLUSTER-LABEL-KEY-image}:${MEMBER-CLUSTER-LABEL-KEY-tag}'";
    let label = |labels: &str| {
        let members = MEMBERS.join(" ");
        fleet.kubectl(
            "hub",
            &format!("label cluster {members} {labels} --overwrite"),
        );
    };
    label("image=app tag=1");
    let app = failed_everywhere(fleet, "labelled", &[&patch(None, IMAGE, image)]);
    label("image=crash-after-25 tag=2");
    stays(app, "2111", 200);
    label("image=app tag=3");
    reaches(app, "3333", 0..ONE_WAIT.end);
}

fn app_that_takes_over_a_service_goes_in_batches(fleet: &Fleet) {
    let app = App::new(fleet, "front");
    let service = |target: &str| {
        format!(
            "{{apiVersion: v1, kind: Service, metadata: {{name: web, namespace: $NS}},
              spec: {{selector: {{app: {target}}}, ports: [{{port: 80}}]}}}}"
        )
    };
    let targets = || {
        MEMBERS
            .map(|it| app.on(it, "service web", "{.spec.selector.app}"))
            .join(" ")
    };
    place(
        app,
        "blue",
        &[&deployment("blue", "", ""), &service("blue")],
    );
    takes(NO_WAIT, "blue serves", || {
        targets() == "blue blue blue blue"
    });
    let all = "$NS --set spec.policy.placementType=PickAll";
    place(app, all, &[&web(CRASHING), &service("web")]);
    app.says("another placement also places");
    place(app, "blue --prune", &[&deployment("blue", "", "")]);
    stays(app, "2---", 200);
    assert_eq!(targets(), "web blue blue blue");
    place(app, "$NS", &[&web("app:3"), &service("web")]);
    finishes(app, "3333", ONE_WAIT);
    assert_eq!(targets(), "web web web web");
}

fn replica_set_without_pods_stops_at_one_batch(fleet: &Fleet) {
    let app = App::new(fleet, "bare");
    let set = |name, pod| workload("ReplicaSet", name, "", pod);
    app.place(&[&web("app:1"), &set("one", "")], "");
    let broken = set("two", "nodeSelector: {disk: none},");
    place(app, "$NS", &[&web("app:2"), &set("one", ""), &broken]);
    stays(app, "2111", 200);
}
