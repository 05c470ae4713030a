//! `Ready` means that a cluster matches its version and that the app works, and a version takes nothing from a cluster
//! by accident. The suite `updates` has the cases that need a real API server.

use windlass_tests::place::{App, config_map, crd, deployment, has_all, workload};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const ONE: &str = "--cluster-names member-1";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { || fleets::in_virtual_time::joined("matching", &MEMBERS);
        status_names_what_the_app_lacks_until_the_cluster_has_it,
        controllers_key_in_a_selector_stays_and_a_dropped_one_goes,
        dropped_replicas_reset_nothing,
        replicas_dropped_on_the_hub_reset_nothing,
        paused_scaled_object_keeps_its_count,
        daemon_set_that_loses_all_pods_stops_the_rollout,
        rejected_gateway_stops_the_rollout,
        annotation_recreates_an_object_without_data,
    };
    vec![list.build()]
}

fn status_names_what_the_app_lacks_until_the_cluster_has_it(fleet: &Fleet) {
    let app = App::new(fleet, "lacking");
    let definition = crd("Database", "lacking.example.com", &["v1"]);
    let binding = "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: lacking},
        roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view},
        subjects: [{kind: ServiceAccount, name: operator, namespace: lacking}]}";
    app.select(&[
        "{apiVersion: v1, kind: ServiceAccount, metadata: {name: operator, namespace: $NS}}",
        &definition,
        binding,
    ]);
    let lacks =
        "lacks ClusterRoleBinding lacking, CustomResourceDefinition databases.lacking.example.com";
    app.says(&format!("cluster member-1 {lacks}, and 1 more cluster"));
    for command in ["wait", "status"] {
        has_all(
            &app.run(&format!("windlass {command} $NS")).unwrap(),
            &[lacks],
        );
    }
    fleet.apply("member-1", &app.text(&[&definition, binding]));
    app.says(&format!("cluster member-2 {lacks}. "));
    fleet.apply("member-2", &app.text(&[&definition, binding]));
    eventually("nothing is missing", || {
        !app.status().contains("ResourcesMissing")
    });
    assert_eq!(app.index(), "0");
}

fn controllers_key_in_a_selector_stays_and_a_dropped_one_goes(fleet: &Fleet) {
    let app = App::new(fleet, "selector");
    let service = |selector: &str| {
        format!(
            "{{apiVersion: v1, kind: Service, metadata: {{name: web, namespace: $NS}}, spec: {{selector: {{{selector}}}, ports: [{{port: 80}}]}}}}"
        )
    };
    let patch = |manager: &str, entry: &str| {
        app.kubectl("member-1", &format!(r#"patch service web --field-manager={manager} --type=merge -p {{"spec":{{"selector":{{{entry}}}}}}}"#));
    };
    let selector = || app.on("member-1", "service web", "{.spec.selector}");
    app.place(&[&service("app: web, tier: front")], ONE);
    patch("rollouts-controller", r#""hash":"abc""#);
    eventually("the key is recorded", || {
        app.on("member-1", "service web", "{.metadata.annotations}")
            .contains("/spec/selector/hash")
    });
    patch("rollouts-controller", r#""hash":"def""#);
    app.place(&[&service("app: web2, old: x")], "");
    assert_eq!(selector(), r#"{"app":"web2","hash":"def","old":"x"}"#);
    patch("kubectl-edit", r#""mine":"1""#);
    eventually("a person's edit is reverted", || {
        selector() == r#"{"app":"web2","hash":"def","old":"x"}"#
    });
    patch("rollouts-controller", r#""hash":null"#);
    eventually("the record is gone", || {
        !app.on("member-1", "service web", "{.metadata.annotations}")
            .contains("/spec/selector/hash")
    });
    app.place(&[&service("app: web3")], "");
    assert_eq!(selector(), r#"{"app":"web3"}"#);
}

fn replicas(app: App<'_>) -> String {
    app.on("member-1", "deploy web", "{.spec.replicas}")
}

fn dropped_replicas_reset_nothing(fleet: &Fleet) {
    let app = App::new(fleet, "count");
    app.place(&[&deployment("web", "replicas: 3,", "")], ONE);
    for version in ["app:2", "app:3"] {
        app.place(&[&deployment("web", "", "").replace("app:1", version)], "");
        assert_eq!(replicas(app), "3");
    }
    let member = fleet.kubeconfig("member-1");
    let diff = format!(
        "windlass diff $NS --cluster member-1 --member-kubeconfig {}",
        member.display()
    );
    assert!(!app.run(&diff).unwrap().contains("replicas"));
    app.place(&[&deployment("web", "replicas: 2,", "")], "");
    assert_eq!(replicas(app), "2");
}

fn replicas_dropped_on_the_hub_reset_nothing(fleet: &Fleet) {
    let app = App::new(fleet, "hub-count");
    app.select(&[&deployment("web", "replicas: 3,", "")]);
    app.wait();
    app.select(&[&deployment("web", "", "").replace("app:1", "app:2")]);
    app.wait();
    assert_eq!(
        (
            app.on("hub", "deploy web", "{.spec.replicas}"),
            replicas(app)
        ),
        ("1".into(), "3".into())
    );
    app.says("Deployment hub-count/web no longer sets replicas, so it keeps 3");
    app.select(&[&deployment("web", "replicas: 1,", "").replace("app:1", "app:2")]);
    eventually("the author's count arrives", || replicas(app) == "1");
}

fn paused_scaled_object_keeps_its_count(fleet: &Fleet) {
    let scaler = "{apiVersion: keda.sh/v1alpha1, kind: ScaledObject, metadata: {name: web, namespace: $NS}, spec: {scaleTargetRef: {name: web}}}";
    fleet.apply("member-1", &crd("ScaledObject", "keda.sh", &["v1alpha1"]));
    let web = deployment("web", "replicas: 3,", "");
    for (name, placed) in [("keda-placed", &[scaler][..]), ("keda-local", &[])] {
        let app = App::new(fleet, name);
        app.place(&[&[&*web], placed].concat(), ONE);
        if placed.is_empty() {
            fleet.apply("member-1", &app.text(&[scaler]));
        }
        app.kubectl("member-1", "scale deploy web --replicas=0");
        app.place(&[&[&*web.replace("app:1", "app:2")], placed].concat(), "");
        assert_eq!(replicas(app), "0", "{name}");
    }
}

fn daemon_set_that_loses_all_pods_stops_the_rollout(fleet: &Fleet) {
    let app = App::new(fleet, "daemons");
    let agent = |pod: &str| workload("DaemonSet", "agent", "", pod);
    let pods = || {
        MEMBERS
            .iter()
            .filter(|it| app.on(it, "ds agent", "{.status.desiredNumberScheduled}") != "0")
            .count()
    };
    for member in MEMBERS {
        if fleet
            .get(member, "nodes", "{.items[*].metadata.name}")
            .is_empty()
        {
            fleet.apply(member, "{apiVersion: v1, kind: Node, metadata: {name: a}}");
        }
    }
    app.place(&[&agent("")], "--max-unavailable 1");
    let typo = agent("nodeSelector: {disk: none},");
    app.place(&[&typo], "--no-wait");
    app.says("and now matches no node");
    drop(fleet.settled(|_| true));
    assert_eq!(pods(), 1);
    app.place(&[&agent("")], "");
    eventually("the record is gone", || {
        MEMBERS.iter().all(|it| {
            !app.on(it, "ds agent", "{.metadata.annotations}")
                .contains("had-pods")
        })
    });
    app.place(
        &[&typo.replace(
            "namespace: $NS",
            "namespace: $NS, annotations: {windlass.dev/allow-no-pods: 'true'}",
        )],
        "",
    );
    assert_eq!(pods(), 0);
}

fn rejected_gateway_stops_the_rollout(fleet: &Fleet) {
    let app = App::new(fleet, "gateway");
    for member in MEMBERS {
        fleet.apply(
            member,
            &crd("Gateway", "gateway.networking.k8s.io", &["v1"]),
        );
    }
    let gateway = |port| {
        format!(
            "{{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {{name: g, namespace: $NS}}, spec: {{port: {port}}}}}"
        )
    };
    let report = |member: &str, status: &str, generation: u8| {
        let conditions = ["Accepted", "Programmed"].map(|it| format!(r#"{{"type":"{it}","status":"{status}","reason":"Checked","observedGeneration":{generation}}}"#));
        app.kubectl(member, &format!(r#"patch gateways g --subresource=status --type=merge -p {{"status":{{"conditions":[{}]}}}}"#, conditions.join(",")));
    };
    app.place(&[&gateway(1)], "--max-unavailable 1");
    MEMBERS.iter().for_each(|it| report(it, "True", 1));
    app.place(&[&gateway(2)], "--no-wait");
    let updated = || {
        Vec::from_iter(
            MEMBERS
                .into_iter()
                .filter(|it| app.on(it, "gateways g", "{.spec.port}") == "2"),
        )
    };
    eventually("one cluster has the change", || !updated().is_empty());
    report(updated()[0], "False", 2);
    app.says("Accepted is False (Checked)");
    drop(fleet.settled(|_| true));
    assert_eq!(updated().len(), 1);
}

fn annotation_recreates_an_object_without_data(fleet: &Fleet) {
    let app = App::new(fleet, "recreated");
    let selecting =
        |label: &str| deployment("web", "", "").replace("app: web", &format!("app: {label}"));
    let selectors =
        || MEMBERS.map(|it| app.on(it, "deploy web", "{.spec.selector.matchLabels.app}"));
    app.place(&[&selecting("one"), &config_map("a", "1")], "");
    let uid = app.on("member-1", "cm a", "{.metadata.uid}");
    app.place(&[&selecting("two"), &config_map("a", "1")], "--no-wait");
    app.says("annotate the placement with windlass.dev/allow-recreate=true");
    assert_eq!(selectors(), ["one", "one"]);
    fleet.kubectl(
        "hub",
        "annotate crp recreated windlass.dev/allow-recreate=true",
    );
    app.wait();
    assert_eq!(selectors(), ["two", "two"]);
    fleet.kubectl("hub", "annotate crp recreated windlass.dev/allow-recreate-");
    let allowed = selecting("three").replace(
        "namespace: $NS",
        "namespace: $NS, annotations: {windlass.dev/allow-recreate: 'true'}",
    );
    app.place(&[&allowed, &config_map("a", "1")], "");
    assert_eq!(
        (selectors(), app.on("member-1", "cm a", "{.metadata.uid}")),
        (["three".into(), "three".into()], uid)
    );
}
