//! Available means that the version runs, and an error that lasts is in the status and the log.

use std::time::Duration;

use windlass_tests::place::{App, NAMESPACE, config_map, deployment, has_all};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios, time};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const ONE: &str = "--cluster-names member-1";
const FULL: &str = "database space exceeded";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { || fleets::in_virtual_time::joined("availability", &MEMBERS);
        job_is_available_once_its_pod_has_started,
        named_port_of_a_sidecar_needs_kubernetes_1_33,
        error_that_lasts_is_reported_whichever_write_fails,
        error_of_a_deletion_is_reported,
        place_prints_the_error_of_a_new_app,
        error_stays_reported_through_a_restart,
        refused_object_is_an_old_failure_of_the_next_version,
        failure_from_an_override_that_others_lack_is_not_old,
        override_of_one_cluster_does_not_keep_a_failure_from_being_old,
    };
    vec![list.build()]
}

fn of_binding(app: App<'_>, path: &str) -> String {
    let bindings = format!("crb -l kubernetes-fleet.io/parent-CRP={}", app.name);
    app.fleet
        .get("hub", &bindings, &format!("{{.items[*]{path}}}"))
}

fn job_is_available_once_its_pod_has_started(fleet: &Fleet) {
    let job = |spec: &str, pod: &str| {
        format!(
            "{{apiVersion: batch/v1, kind: Job, metadata: {{name: task, namespace: $NS}}, spec: {{{spec}
              template: {{spec: {{{pod} restartPolicy: Never, containers: [{{name: c, image: 'example/app:1'}}]}}}}}}}}"
        )
    };
    for (name, job, why) in [
        (
            "pending",
            job("", "nodeSelector: {disk: none},"),
            "Job pending/task",
        ),
        ("suspended", job("suspend: true,", ""), "it is suspended"),
    ] {
        let app = App::new(fleet, name);
        app.place(&[&job], "--no-wait");
        app.says(why);
        assert!(
            !of_binding(app, ".status.conditions[?(@.type==\"Available\")].status")
                .contains("True")
        );
        fleet.kubectl("hub", &format!("delete crp {name}"));
    }
    let app = App::new(fleet, "completed");
    app.place(&[&job("", "")], ONE);
    app.says("All objects are available");
}

fn named_port_of_a_sidecar_needs_kubernetes_1_33(fleet: &Fleet) {
    let app = App::new(fleet, "gate");
    let service = "{apiVersion: v1, kind: Service, metadata: {name: web, namespace: $NS},
        spec: {selector: {app: web}, ports: [{port: 443, targetPort: https}]}}";
    let port = "ports: [{name: https, containerPort: 8443}]";
    let plain = deployment("web", "", "").replace("name: c,", &format!("name: c, {port},"));
    let sidecar = format!(
        "initContainers: [{{name: proxy, image: 'example/proxy:1', restartPolicy: Always, {port}}}],"
    );
    for member in MEMBERS {
        fleet.control("report-1.32", member);
    }
    app.place(&[service, &plain], "");
    app.place(&[service, &deployment("web", "", &sidecar)], "--no-wait");
    app.says("is in a sidecar of Deployment gate/web");
    app.says("set targetPort to 8443");
    drop(fleet.settled(|_| true));
    let has_sidecar = |it: &&str| {
        app.on(it, "deploy web", "{.spec.template.spec}")
            .contains("proxy")
    };
    assert_eq!(MEMBERS.into_iter().filter(has_sidecar).count(), 1);
    for member in MEMBERS {
        fleet.control("report-1.33", member);
    }
    app.says("available on all 2 clusters");
    app.wait();
}

fn error_that_lasts_is_reported_whichever_write_fails(fleet: &Fleet) {
    for (fault, cause) in [
        ("break-webhook", "failed calling webhook"),
        ("fill-storage", FULL),
        ("fill-config-maps", FULL),
    ] {
        let app = App::new(fleet, fault);
        app.place(&[&config_map("c", "one")], ONE);
        fleet.control(fault, MEMBERS[0]);
        app.place(&[&config_map("c", "two")], "--no-wait");
        let begun = time::monotonic();
        app.says("keeps failing");
        let took = time::monotonic() - begun;
        assert!(took < Duration::from_secs(20), "{fault}: {took:?}");
        has_all(&of_binding(app, ".status"), &["DeliveryFailing", cause]);
        has_all(&app.run("windlass status $NS").unwrap(), &[cause]);
        let (Ok(unhealthy) | Err(unhealthy)) = app.run("windlass status --unhealthy");
        has_all(&unhealthy, &[fault, cause]);
        let log = fleet.log();
        let mut lines = log
            .lines()
            .filter(|it| it.contains("the delivery keeps failing"));
        assert!(
            lines.any(|it| it.contains(fault) && it.contains(cause)),
            "{log}"
        );
        fleet.control("accept-writes", MEMBERS[0]);
        eventually("the error is gone", || !app.status().contains(cause));
        app.wait();
    }
}

fn error_of_a_deletion_is_reported(fleet: &Fleet) {
    let app = App::new(fleet, "pruned");
    app.place(&[&config_map("c", "one")], ONE);
    fleet.control("break-config-maps", MEMBERS[0]);
    app.place(&[], "--no-wait --prune");
    app.says("keeps failing, and is retried: can't remove the objects");
    fleet.control("accept-writes", MEMBERS[0]);
    eventually("the error is gone", || !app.status().contains("webhook"));
}

fn place_prints_the_error_of_a_new_app(fleet: &Fleet) {
    let app = App::new(fleet, "refused");
    fleet.control("break-webhook", MEMBERS[0]);
    app.place(&[&config_map("c", "one")], &format!("{ONE} --no-wait"));
    app.says("keeps failing");
    let printed = app.run("windlass place $NS -f $NS.yaml --timeout 2s");
    has_all(&printed.unwrap_err(), &["failed calling webhook"]);
    fleet.control("accept-writes", MEMBERS[0]);
    eventually("the error is gone", || !app.status().contains("webhook"));
}

fn error_stays_reported_through_a_restart(fleet: &mut Fleet) {
    let app = App::new(fleet, "restarted");
    app.place(&[&config_map("c", "one")], ONE);
    fleet.control("fill-storage", MEMBERS[0]);
    app.place(&[&config_map("c", "two")], "--no-wait");
    app.says(FULL);
    let before = of_binding(app, ".metadata.resourceVersion");
    let count = |fleet: &Fleet| fleet.log().matches("the delivery keeps failing").count();
    let logged = count(fleet);
    fleet.kill_hub();
    fleet.start_hub();
    eventually("the new hub has met the error", || count(fleet) > logged);
    let app = App::new(fleet, "restarted");
    assert_eq!(of_binding(app, ".metadata.resourceVersion"), before);
    fleet.control("accept-writes", MEMBERS[0]);
    eventually("the error is gone", || !app.status().contains(FULL));
}

fn refused_object_is_an_old_failure_of_the_next_version(fleet: &mut Fleet) {
    let monitor = "{apiVersion: monitoring.example.com/v1, kind: Monitor, metadata: {name: web, namespace: $NS}}";
    let since = |app: App<'_>| of_binding(app, ".status.failures.onlyOldSince");
    let place = |app: App<'_>, value: &str| {
        let objects = [NAMESPACE, monitor, &config_map("c", value)];
        app.try_place(&objects, &format!("{ONE} --no-wait"))
            .unwrap();
        eventually("it is applied", || {
            app.on(MEMBERS[0], "cm c", "{.data.key}") == value
        });
    };
    let app = App::new(fleet, "monitored");
    place(app, "one");
    app.says("has no kind Monitor");
    assert_eq!(since(app), "");
    place(app, "two");
    eventually("the failure is old", || !since(app).is_empty());
    let before = since(app);
    fleet.kill_hub();
    fleet.start_hub();
    drop(fleet.settled(|_| true));
    assert_eq!(since(App::new(fleet, "monitored")), before);
}

fn failure_from_an_override_that_others_lack_is_not_old(fleet: &Fleet) {
    let app = App::new(fleet, "overridden");
    let broken = "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceOverride,
        metadata: {name: broken, namespace: $NS}, spec: {resourceSelectors: [{group: apps, version: v1, kind: Deployment, name: web}],
        policy: {overrideRules: [{clusterSelector: {clusterSelectorTerms: []},
          jsonPatchOverrides: [{op: replace, path: /spec/template/metadata/labels/app, value: other}]}]}}}";
    let reached = || {
        let has_it = |it: &&str| app.on(it, "cm", "{.items[*].data.key}").contains("unused");
        MEMBERS.into_iter().filter(has_it).count()
    };
    app.select(&[&deployment("web", "", "")]);
    app.wait();
    app.select(&[broken]);
    app.says("Blocked on");
    app.select(&[&config_map("c", "unused")]);
    eventually("a cluster has the next version", || reached() > 0);
    drop(fleet.settled(|_| true));
    assert_eq!(of_binding(app, ".status.failures.onlyOldSince"), "");
    assert_eq!(reached(), 1);
}

fn override_of_one_cluster_does_not_keep_a_failure_from_being_old(fleet: &Fleet) {
    let app = App::new(fleet, "special");
    // The selector of this Deployment misses its Pods, so every cluster refuses it.
    let refused =
        deployment("web", "", "").replace("matchLabels: {app: web}", "matchLabels: {app: other}");
    let special = "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceOverride,
        metadata: {name: special, namespace: $NS}, spec: {resourceSelectors: [{group: apps, version: v1, kind: Deployment, name: web}],
        policy: {overrideRules: [{clusterSelector: {clusterSelectorTerms: [{labelSelector: {matchLabels: {special: 'yes'}}}]},
          jsonPatchOverrides: [{op: add, path: /spec/replicas, value: 3}]}]}}}";
    let envelope = format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceEnvelope,
          metadata: {{name: e, namespace: $NS}}, data: {{web: {refused}}}}}"
    );
    fleet.kubectl("hub", "label membercluster member-1 special=yes");
    app.select(&[special, &envelope]);
    eventually("both clusters have refused it", || {
        of_binding(app, ".status.failures.version")
            .split_whitespace()
            .count()
            == 2
    });
    app.select(&[&config_map("c", "next")]);
    eventually("the failure is old on both clusters", || {
        of_binding(app, ".status.failures.onlyOldSince")
            .split_whitespace()
            .count()
            == 2
    });
}
