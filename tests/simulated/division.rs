//! The clusters of a placement share the replicas of its workloads. `member-1` is in push mode, and weighs 3.
//! `member-2` has our agent.

mod app;
mod moves;

use std::path::Path;

use serde_json::json;
use windlass_tests::dashboard::Dashboard;
use windlass_tests::{Fleet, Group, eventually, fleets, root, scenarios};

use self::app::{API, App};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];

pub(crate) fn tests() -> Vec<Group> {
    let timers = scenarios! { || set_up(fleets::in_virtual_time::with_crds("division", 2));
        scaling_needs_no_approval_and_survives_a_rollback,
        custom_resource_in_a_namespaced_placement_follows_its_scale_subresource,
        override_of_the_count_is_reported_and_has_no_effect,
        workload_that_cannot_be_divided_is_named,
        autoscaler_on_a_cluster_is_reported,
        mirrored_status_follows_scaling,
        stopped_hub_divides_nothing_and_adoption_refuses_a_share,
    };
    let dashboard = scenarios! { || set_up(fleets::with_crds("division", 2));
        scaling_reaches_both_modes_without_a_version,
    };
    vec![timers.build(), dashboard.build(), moves::tests()]
}

fn set_up(mut fleet: Fleet) -> Fleet {
    fleet.start_hub();
    fleet.join_pull(MEMBERS[1], &[]);
    fleets::join(&fleet, &MEMBERS[..1]);
    fleet.kubectl("hub", "label cluster member-1 site=own");
    fleet
}

fn scaling_reaches_both_modes_without_a_version(fleet: &Fleet) {
    let app = App::create(fleet, "scaled", 8);
    app.place(&MEMBERS, &json!({}));
    app.runs([6, 2]);
    for (total, shares) in [(1, ["1", "0"]), (0, ["0", "0"]), (12, ["9", "3"])] {
        app.scale(total);
        app.windlass("wait scaled --timeout 60s");
        assert_eq!(MEMBERS.map(|it| app.count(it)), shares);
    }
    assert_eq!(app.versions(), 1);

    let status = app.windlass("status scaled -o wide");
    let sum = "Deployment scaled/web: 12 replicas on 2 clusters";
    for expected in [sum, "REPLICAS", "  ReplicasDivided ("] {
        assert!(status.contains(expected), "{status}");
    }
    let view: serde_json::Value = app.windlass("status scaled -o json").parse().unwrap();
    let clusters = json!({"member-1": 9, "member-2": 3});
    assert_eq!(view["replicas"][0]["clusters"], clusters);
    let dashboard = Dashboard::start(&fleet.kubeconfig("hub"), &["--port=0"], Path::new("true"));
    eventually("the dashboard shows the counts", || {
        let page = dashboard.http.get("/placements/scaled", &[]).1;
        page.contains(sum) && page.contains("<td>9/9</td>")
    });
    app.windlass("diff scaled --cluster member-1");
    let plan: serde_json::Value = app
        .windlass("plan scaled -o json --manifests")
        .parse()
        .unwrap();
    assert_eq!(plan["decided"]["snapshot"]["new"], false, "{plan}");
    assert!(plan.to_string().contains(r#""replicas":9"#), "{plan}");

    fleet.kubectl(
        "hub",
        r#"patch placementclass scaled --type=merge -p {"spec":{"replicas":null}}"#,
    );
    app.reports("the placement has no class with spec.replicas");
    drop(fleet.settled(|_| true));
    app.runs([9, 3]);
    fleet.kubectl(
        "hub",
        "annotate deploy web -n scaled windlass.dev/divide-replicas-",
    );
    app.runs([12, 12]);
}

fn scaling_needs_no_approval_and_survives_a_rollback(fleet: &Fleet) {
    let app = App::create(fleet, "staged", 4);
    app.apply(&json!({"apiVersion": API, "kind": "ClusterStagedUpdateStrategy", "metadata": {"name": "staged"},
        "spec": {"stages": [{"name": "all", "labelSelector": {}, "beforeStageTasks": [{"type": "Approval"}]}]}}));
    app.place(&MEMBERS, &json!({"type": "External"}));
    let start = |name: &str| {
        app.apply(&json!({"apiVersion": API, "kind": "ClusterStagedUpdateRun", "metadata": {"name": name},
            "spec": {"placementName": "staged", "stagedRolloutStrategyName": "staged", "state": "Run"}}));
    };
    let finish = |name: &str| {
        eventually("the run is approved", || {
            app.try_windlass(&format!("run approve {name}")).is_ok()
        });
        eventually("the run succeeds", || {
            app.condition(&format!("csur {name}"), "Succeeded", "status") == "True"
        });
    };
    start("first");
    finish("first");
    app.runs([3, 1]);

    fleet.kubectl(
        "hub",
        r#"patch deploy web -n staged --type=merge -p {"spec":{"minReadySeconds":1}}"#,
    );
    eventually("the change is a version", || app.versions() == 2);
    start("second");
    app.scale(8);
    app.runs([6, 2]);
    let changed =
        || MEMBERS.map(|it| fleet.get(it, "deploy web -n staged", "{.spec.minReadySeconds}"));
    assert_eq!(changed(), ["", ""]);
    finish("second");
    assert_eq!(changed(), ["1", "1"]);

    app.windlass("rollback staged");
    let runs = fleet.get("hub", "csur", "{.items[*].metadata.name}");
    finish(runs.split(' ').find(|it| it.contains("rollback")).unwrap());
    assert_eq!(changed(), ["", ""]);
    app.runs([6, 2]);
    assert_eq!(app.versions(), 2);
}

fn custom_resource_in_a_namespaced_placement_follows_its_scale_subresource(fleet: &Fleet) {
    let app = App::create(fleet, "custom", 1);
    let crd = |subresources| {
        json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "pools.demo.example.com"},
        "spec": {"group": "demo.example.com", "names": {"kind": "Pool", "plural": "pools"}, "scope": "Namespaced",
            "versions": [{"name": "v1", "served": true, "storage": true, "subresources": subresources,
                "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}})
    };
    for cluster in ["hub", MEMBERS[0], MEMBERS[1]] {
        fleet.apply(
            cluster,
            &format!("{}\n---\n{}", crd(json!({})), app.namespace()),
        );
        fleet.kubectl(
            cluster,
            "wait --for=condition=Established crd/pools.demo.example.com --timeout=30s",
        );
    }
    app.apply(
        &json!({"apiVersion": "demo.example.com/v1", "kind": "Pool", "metadata": app.metadata("p"),
        "spec": {"workers": {"size": 4}}}),
    );
    app.apply(&json!({"apiVersion": API, "kind": "ResourcePlacement",
        "metadata": {"name": "custom", "namespace": "custom", "annotations": {"windlass.dev/class": "custom"}},
        "spec": {"resourceSelectors": [{"group": "demo.example.com", "version": "v1", "kind": "Pool", "name": "p"}],
                 "strategy": {"rollingUpdate": {"unavailablePeriodSeconds": 0}}}}));
    let has = |sizes: [&str; 2]| {
        eventually(&format!("the pools have the sizes {sizes:?}"), || {
            MEMBERS.map(|it| fleet.get(it, "pools p -n custom", "{.spec.workers.size}")) == sizes
        });
    };
    let reports = |words: &str| {
        eventually(words, || {
            app.condition("rp custom -n custom", "ReplicasDivided", "message")
                .contains(words)
        });
    };
    reports("scale subresource");
    has(["4", "4"]);
    let scale =
        json!({"specReplicasPath": ".spec.workers.size", "statusReplicasPath": ".status.size"});
    app.apply(&crd(json!({"scale": scale})));
    has(["3", "1"]);
    let patch =
        r#"patch pools p -n custom --subresource=scale --type=merge -p {"spec":{"replicas":8}}"#;
    eventually("the subresource is served", || {
        fleet.try_kubectl("hub", patch, None).is_ok()
    });
    has(["6", "2"]);

    fleet.kubectl(
        "hub",
        r#"patch pools p -n custom --type=merge -p {"spec":{"workers":null}}"#,
    );
    reports("has no number of replicas");
    drop(fleet.settled(|_| true));
    has(["6", "2"]);
}

fn override_of_the_count_is_reported_and_has_no_effect(fleet: &Fleet) {
    let app = App::create(fleet, "overridden", 4);
    let set = |path: &str| {
        app.apply(&json!({"apiVersion": API, "kind": "ResourceOverride",
            "metadata": {"name": "o", "namespace": "overridden"},
            "spec": {"resourceSelectors": [{"group": "apps", "version": "v1", "kind": "Deployment", "name": "web"}],
                "policy": {"overrideRules": [{"clusterSelector": {"clusterSelectorTerms": []},
                    "jsonPatchOverrides": [{"op": "add", "path": path, "value": 4}]}]}}}));
    };
    set("/spec/replicas");
    app.place(&MEMBERS, &json!({}));
    app.reports("but an override changes /spec/replicas for member-1");
    app.runs([3, 1]);
    set("/spec/minReadySeconds");
    eventually("the conflict has ended", || {
        app.condition("crp overridden", "ReplicasDivided", "status") == "True"
    });
}

fn workload_that_cannot_be_divided_is_named(fleet: &Fleet) {
    let app = App::create(fleet, "refused", 4);
    app.place(&MEMBERS, &json!({}));
    app.runs([3, 1]);
    let annotate = |value: &str| {
        let annotation = format!("windlass.dev/divide-replicas={value}");
        fleet.kubectl(
            "hub",
            &format!("annotate deploy web -n refused --overwrite {annotation}"),
        );
    };
    annotate("yes");
    app.reports("has an invalid value");
    let why = app.try_windlass("wait refused --timeout 60s").unwrap_err();
    assert!(why.contains("is stalled: Deployment refused/web"), "{why}");
    drop(fleet.settled(|_| true));
    app.runs([3, 1]);

    annotate("true");
    app.scale(8);
    app.runs([6, 2]);
    let ignored =
        json!([{"group": "apps", "kind": "Deployment", "jsonPointers": ["/spec/replicas"]}]);
    app.place(&MEMBERS, &json!({"ignoreDifferences": ignored}));
    app.reports("Deployment refused/web is not divided: /spec/replicas is left to the clusters");
    app.place(&MEMBERS, &json!({}));
    app.apply(&app.autoscaler());
    app.reports("is not divided: a placed HorizontalPodAutoscaler");
}

fn autoscaler_on_a_cluster_is_reported(fleet: &Fleet) {
    let app = App::create(fleet, "contested", 4);
    app.place(&MEMBERS, &json!({}));
    app.runs([3, 1]);
    for member in MEMBERS {
        fleet.apply(member, &app.autoscaler().to_string());
        app.scale_on(member, 5);
    }
    eventually("both clusters report their autoscalers", || {
        let field = |name| app.condition("crp contested", "ReplicasDivided", name);
        field("reason") == "ReplicaCountConflict"
            && MEMBERS.iter().all(|it| field("message").contains(it))
    });
    app.runs([5, 5]);
    for member in MEMBERS {
        fleet.kubectl(member, "delete hpa web -n contested");
    }
    app.scale(8);
    app.runs([6, 2]);
}

fn mirrored_status_follows_scaling(fleet: &Fleet) {
    let app = App::create(fleet, "mirrored", 2);
    let rights = root().join("deploy/report-back/rights.yaml");
    fleet.kubectl("hub", &format!("apply -f {}", rights.display()));
    let mirror = json!({"type": "Mirror", "destination": "OriginalResource"});
    app.place(&MEMBERS[..1], &json!({"reportBackStrategy": mirror}));
    for total in [2, 5] {
        app.scale(total);
        eventually("the hub's object has a current status", || {
            let of_hub = |path| fleet.get("hub", "deploy web -n mirrored", path);
            of_hub("{.status.availableReplicas}") == total.to_string()
                && of_hub("{.status.observedGeneration}") == of_hub("{.metadata.generation}")
        });
    }
}

fn stopped_hub_divides_nothing_and_adoption_refuses_a_share(fleet: &mut Fleet) {
    let app = App::create(fleet, "lost", 4);
    app.place(&MEMBERS[..1], &json!({}));
    app.windlass("wait lost --timeout 60s");
    fleet.kill_hub();
    let app = App(fleet, "lost");
    app.scale(6);
    let why = app.try_windlass("wait lost --timeout 3s").unwrap_err();
    assert!(why.contains("is not ready after 3 s"), "{why}");
    fleet.kubectl(
        "hub",
        r#"patch crp lost --type=merge -p {"metadata":{"finalizers":null}}"#,
    );
    fleet.kubectl("hub", "delete crp lost");
    fleet.start_hub();
    eventually("the adoption is refused", || {
        let adopted = App(fleet, "lost").try_windlass("orphans adopt lost-work --cluster member-1");
        adopted
            .unwrap_err()
            .contains("only a share of the replicas of Deployment lost/web")
    });
}
