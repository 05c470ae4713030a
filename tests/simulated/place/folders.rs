//! A folder that says everything about an app: its placement, its overrides, and where its Secrets come from.

use std::time::Duration;

use windlass_tests::place::{App, NAMESPACE, config_map, crd, deployment, has_all};
use windlass_tests::programs::documents;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios, within};

use super::{MEMBERS, exists};

const API: &str = "apiVersion: placement.kubernetes-fleet.io/v1beta1";
const WEB: &str = "group: apps, version: v1, kind: Deployment, name: web";
const DB: &str = "resourceSelectors: [{group: '', version: v1, kind: Secret, name: db}],";
const REPLICAS: &str = "{.spec.replicas}";

pub(super) fn tests() -> [Group; 2] {
    let all = scenarios! { set_up;
        overrides_start_roll_back_and_end_with_their_version,
        changed_label_rolls_out_as_a_number,
        override_moves_from_the_hub_into_the_files_without_a_change,
        only_a_tenants_override_is_confined,
        placement_in_the_files_replaces_the_spec_and_flags_win,
        placement_that_drops_a_selector_needs_prune,
        new_total_scales_without_a_version,
        version_waits_for_its_secret_and_holds_up_no_other_app,
        new_secret_and_its_commit_are_one_version_in_either_order,
        edited_envelope_stalls_only_its_own_placement,
        post_sync_hook_waits_for_the_workload,
    };
    let slow = scenarios! { in_virtual_time;
        overdue_secret_stalls_its_version_and_the_earlier_ones_stay_in_use,
        rollback_does_not_wait_for_a_secret_and_ignores_the_total_of_its_commit,
    };
    [all.build(), slow.build()]
}

fn in_virtual_time() -> Fleet {
    fleets::in_virtual_time::joined("place-overdue", &MEMBERS)
}

/// The second member has our agent.
fn set_up() -> Fleet {
    let mut fleet = fleets::with_crds("place-folders", 2);
    fleet.apply("hub", &crd("SealedSecret", "bitnami.com", &["v1alpha1"]));
    fleet.kubectl(
        "hub",
        "wait --for=condition=Established crd/sealedsecrets.bitnami.com --timeout=30s",
    );
    fleet.start_hub();
    fleet.join_pull(MEMBERS[1], &[]);
    fleets::join(&fleet, &MEMBERS[..1]);
    fleet.kubectl("hub", "label cluster member-1 env=prod size=3");
    fleet.kubectl("hub", "label cluster member-2 size=2");
    fleet
}

/// `metadata` and `spec` are more fields, each with a comma after it.
fn placement(metadata: &str, spec: &str) -> String {
    format!(
        "{{{API}, kind: ClusterResourcePlacement, metadata: {{{metadata} name: $NS}},
          spec: {{{spec} strategy: {{rollingUpdate: {{unavailablePeriodSeconds: 0}}}}}}}}"
    )
}

/// An override of the Deployment `web`, with one rule for the clusters that have these labels.
fn override_of_web(labels: &str, rule: &str) -> String {
    format!(
        "{{{API}, kind: ResourceOverride, metadata: {{name: web, namespace: $NS}}, spec: {{resourceSelectors: [{{{WEB}}}],
          policy: {{overrideRules: [{{clusterSelector: {{clusterSelectorTerms: [{{labelSelector: {{matchLabels: {{{labels}}}}}}}]}}, {rule}}}]}}}}}}"
    )
}

fn add(path: &str, value: &str) -> String {
    format!("jsonPatchOverrides: [{{op: add, path: {path}, value: {value}}}]")
}

fn place(app: App<'_>, objects: &[&str], flags: &str) -> Result<String, String> {
    app.write(&[&[NAMESPACE], objects].concat());
    app.run(&format!("windlass place -f $NS.yaml --timeout 60s {flags}"))
}

fn print(app: App<'_>, objects: &[&str]) -> String {
    place(app, objects, "--print 2>/dev/null").unwrap()
}

fn web(app: App<'_>, path: &str) -> [String; 2] {
    MEMBERS.map(|it| app.on(it, "deploy web", path))
}

fn overrides_start_roll_back_and_end_with_their_version(fleet: &Fleet) {
    let (app, own) = (App::new(fleet, "tuned"), placement("", ""));
    let object = deployment("web", "replicas: 1,", "");
    let tuned = |count| override_of_web("env: prod", &add("/spec/replicas", count));
    place(app, &[&object, &own, &tuned("3")], "").unwrap();
    assert_eq!(web(app, REPLICAS), ["3", "1"]);
    assert!(!exists(fleet, "hub", "ns tuned"));
    let overridden =
        || fleet.condition("crp tuned", "ClusterResourcePlacementOverridden", "reason");
    assert_eq!(overridden(), "OverriddenSucceeded");
    let of_clusters =
        r#"{.status.placementStatuses[*].conditions[?(@.type=="Overridden")].reason}"#;
    assert_eq!(
        app.on("hub", "crp tuned", of_clusters),
        "AppOverridesApplied NoOverrideSpecified"
    );

    app.write(&[NAMESPACE, &object, &own, &tuned("4")]);
    let plan = app.run("windlass plan -f $NS.yaml -o wide").unwrap();
    has_all(
        &plan,
        &[
            "change Deployment tuned/web",
            "+  replicas: 4",
            "(OverriddenSucceeded)",
        ],
    );
    assert!(!plan.contains("DELETIONS"), "{plan}");
    place(app, &[&object, &own, &tuned("4")], "").unwrap();
    assert_eq!((&*app.index(), &*web(app, REPLICAS)[0]), ("1", "4"));

    app.run("windlass rollback $NS").unwrap();
    eventually("the earlier override is back", || {
        web(app, REPLICAS) == ["3", "1"]
    });
    app.run("windlass resume $NS").unwrap();
    place(app, &[&object, &own], "").unwrap();
    assert_eq!(web(app, REPLICAS), ["1", "1"]);
    assert_eq!(overridden(), "NoOverrideSpecified");

    let wrong = override_of_web("", &add("/spec/none/deeper", "1"));
    let refused = place(app, &[&object, &own, &wrong], "--no-wait");
    has_all(&refused.unwrap_err(), &["has no /spec/none"]);
    // Without the clusters, nobody can tell that they lack a label.
    let variable = add("/spec/replicas", "'${MEMBER-CLUSTER-LABEL-KEY-absent}'");
    let printed = print(app, &[&object, &own, &override_of_web("", &variable)]);
    let apply = "apply --server-side --force-conflicts -f -";
    fleet.try_kubectl("hub", apply, Some(&printed)).unwrap();
    app.says("ResourceOverride tuned/web of the app's files, cluster member-");
}

fn changed_label_rolls_out_as_a_number(fleet: &Fleet) {
    let app = App::new(fleet, "sized");
    let rule = add("/spec/replicas", "'${MEMBER-CLUSTER-LABEL-KEY-size}'");
    let files = [
        deployment("web", "", ""),
        placement("", ""),
        override_of_web("", &rule),
    ];
    place(app, &super::refs(&files), "").unwrap();
    assert_eq!(web(app, REPLICAS), ["3", "2"]);
    fleet.kubectl("hub", "label cluster member-2 size=5 --overwrite");
    app.wait();
    assert_eq!(
        (app.index(), web(app, REPLICAS)),
        ("0".into(), ["3", "5"].map(Into::into))
    );
    fleet.kubectl("hub", "label cluster member-2 size=large --overwrite");
    app.says("replicas needs a whole number");
    assert_eq!(web(app, REPLICAS), ["3", "5"]);
}

fn override_moves_from_the_hub_into_the_files_without_a_change(fleet: &Fleet) {
    let (app, object) = (App::new(fleet, "moved"), deployment("web", "", ""));
    let sidecar = add(
        "/spec/template/spec/containers/-",
        "{name: side, image: side}",
    );
    let sidecar = override_of_web("", &sidecar);
    app.select(&[&object, &sidecar]);
    app.wait();
    let state = || web(app, "{.metadata.uid} {.spec.template}");
    let before = state();
    place(app, &[&object, &sidecar, &placement("", "")], "").unwrap();
    assert_eq!(state(), before);
    fleet.kubectl("hub", "delete namespace moved");
    app.wait();
    assert_eq!(state(), before);
}

fn only_a_tenants_override_is_confined(fleet: &Fleet) {
    let (app, object) = (App::new(fleet, "team"), deployment("web", "", ""));
    let host = override_of_web("", &add("/spec/template/spec/hostNetwork", "true"));
    let is_on_host = |name: &str| {
        app.on(
            MEMBERS[0],
            &format!("deploy {name}"),
            "{.spec.template.spec.hostNetwork}",
        ) == "true"
    };
    place(app, &[&object, &host, &placement("", "")], "").unwrap();
    assert!(is_on_host("web"));

    let own = placement("namespace: $NS,", "").replace("ClusterResource", "Resource");
    let of_tenant = |one: &str, flags: &str| {
        app.write(&[
            &own,
            &object.replace("web", "own"),
            &one.replace("web", "own"),
        ]);
        app.run(&format!("windlass place -f $NS.yaml --timeout 60s {flags}"))
    };
    of_tenant(&override_of_web("", &add("/spec/replicas", "2")), "").unwrap();
    assert_eq!(app.on(MEMBERS[1], "deploy own", REPLICAS), "2");
    has_all(&of_tenant(&host, "").unwrap_err(), &["hostNetwork"]);
    // The hub doesn't rely on the command.
    let printed = of_tenant(&host, "--print 2>/dev/null").unwrap();
    let apply = "apply --server-side --force-conflicts -f -";
    fleet.try_kubectl("hub", apply, Some(&printed)).unwrap();
    eventually("the hub refuses", || {
        app.on("hub", "rp team", "{.status}")
            .contains("hostNetwork")
    });
    assert!(!is_on_host("own"));
}

fn placement_in_the_files_replaces_the_spec_and_flags_win(fleet: &Fleet) {
    let (app, map) = (App::new(fleet, "flags"), config_map("a", "1"));
    let fixed =
        "revisionHistoryLimit: 3, policy: {placementType: PickFixed, clusterNames: [member-2]},";
    let own = placement("labels: {team: a},", fixed);
    place(app, &[&map, &own], "--clusters env=prod").unwrap();
    assert_eq!(
        MEMBERS.map(|it| exists(fleet, it, "cm a -n flags")),
        [true, false]
    );
    let settings = || {
        app.on(
            "hub",
            "crp flags",
            "{.metadata.labels.team} {.spec.revisionHistoryLimit}",
        )
    };
    assert_eq!(settings(), "a 3");
    let own = placement("labels: {team: b},", "policy: {placementType: PickAll},");
    place(app, &[&map, &own], "--set spec.policy.affinity=null").unwrap();
    assert_eq!(settings(), "b 10");
    assert!(exists(fleet, MEMBERS[1], "cm a -n flags"));
}

fn placement_that_drops_a_selector_needs_prune(fleet: &Fleet) {
    let (app, object) = (App::new(fleet, "mixed"), deployment("web", "", ""));
    fleet.apply("hub", &app.text(&[NAMESPACE, &object]));
    let (map, plain) = (config_map("a", "1"), placement("", ""));
    place(
        app,
        &[
            &map,
            &placement("", &format!("resourceSelectors: [{{{WEB}}}],")),
        ],
        "",
    )
    .unwrap();
    let before = web(app, "{.metadata.uid}");
    let error = place(app, &[&map, &plain], "").unwrap_err();
    has_all(
        &error,
        &[
            "drops the objects of resourceSelectors[2] (Deployment web)",
            "--prune",
        ],
    );
    place(app, &[&map, &plain, &object], "").unwrap();
    assert_eq!(web(app, "{.metadata.uid}"), before);
}

fn divided(total: u32, image: &str) -> String {
    let marked = "metadata: {annotations: {windlass.dev/divide-replicas: 'true'}, ";
    let object = deployment("web", &format!("replicas: {total},"), "");
    object
        .replacen("metadata: {", marked, 1)
        .replace("app:1", image)
}

fn new_total_scales_without_a_version(fleet: &Fleet) {
    let app = App::new(fleet, "shared");
    fleet.apply(
        "hub",
        "{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {name: shared},
          spec: {replicas: {clusters: [{labelSelector: {matchLabels: {env: prod}}, weight: 3}, {labelSelector: {}}]}}}",
    );
    let own = placement("annotations: {windlass.dev/class: shared},", "");
    for (total, image, shares, index) in [
        (8, "app:1", ["6", "2"], "0"),
        (12, "app:1", ["9", "3"], "0"),
        (4, "app:2", ["3", "1"], "1"),
        (0, "app:2", ["0", "0"], "1"),
    ] {
        place(app, &[&divided(total, image), &own], "").unwrap();
        assert_eq!(web(app, REPLICAS), shares, "{total}");
        assert_eq!(app.index(), index, "{total}");
    }
    let excluded = override_of_web("env: prod", "overrideType: Delete");
    place(app, &[&divided(4, "app:2"), &own, &excluded], "").unwrap();
    assert_eq!(web(app, REPLICAS), ["", "4"]);
}

/// Places an app, and returns a step that deletes it. That step doesn't end if the deletion waits for another app.
fn bystander<'a>(fleet: &'a Fleet, name: &'a str) -> impl Fn() {
    App::new(fleet, name).place(&[&config_map("a", "1")], "");
    move || {
        fleet.kubectl("hub", &format!("delete crp {name} --wait=false"));
        eventually("the other app is deleted", || {
            !exists(fleet, "hub", &format!("crp {name}"))
        });
    }
}

fn version_waits_for_its_secret_and_holds_up_no_other_app(fleet: &Fleet) {
    let (app, delete_other) = (App::new(fleet, "sealed"), bystander(fleet, "beside-sealed"));
    let sealed = "{apiVersion: bitnami.com/v1alpha1, kind: SealedSecret, metadata: {name: db, namespace: $NS}}";
    let labelled = NAMESPACE.replace("name:", "labels: {from: files}, name:");
    app.write(&[
        &labelled,
        &deployment("web", "", ""),
        sealed,
        &placement("", DB),
    ]);
    let plan = app
        .run("windlass place -f $NS.yaml --dry-run 2>&1")
        .unwrap();
    has_all(
        &plan,
        &["member-1", "waits for Secret db", "SealedSecret sealed/db"],
    );
    app.run("windlass place -f $NS.yaml --no-wait").unwrap();
    app.says("this version of app sealed waits for Secret db on the hub");
    assert_eq!(
        fleet.condition("crp sealed", "Reconciling", "status"),
        "True"
    );
    assert!(!exists(fleet, MEMBERS[0], "ns sealed"));
    delete_other();

    let owner = app.on("hub", "sealedsecret db", "{.metadata.uid}");
    let labels = app.on("hub", "sealedsecret db", "{.spec.template.metadata.labels}");
    let secret = format!(
        "{{apiVersion: v1, kind: Secret, stringData: {{key: a}}, metadata: {{name: db, namespace: $NS, labels: {labels},
          ownerReferences: [{{apiVersion: bitnami.com/v1alpha1, kind: SealedSecret, name: db, uid: {owner}, controller: true}}]}}}}"
    );
    fleet.apply("hub", &app.text(&[&secret]));
    app.wait();
    for member in MEMBERS {
        assert_eq!(app.on(member, "secret db", "{.data.key}"), "YQ==");
        assert_eq!(
            app.on(member, "ns sealed", "{.metadata.labels.from}"),
            "files"
        );
    }
    assert_eq!(app.index(), "0");
    has_all(
        &app.run("windlass plan -f $NS.yaml").unwrap(),
        &["nothing changes on any cluster"],
    );
}

fn new_secret_and_its_commit_are_one_version_in_either_order(fleet: &Fleet) {
    let app = App::new(fleet, "resealed");
    let commit = |value: &str, image: &str| {
        let sealed = format!(
            "{{apiVersion: bitnami.com/v1alpha1, kind: SealedSecret, metadata: {{name: db, namespace: $NS}},
              spec: {{encryptedData: {{key: {value}}}}}}}"
        );
        print(
            app,
            &[
                &deployment("web", "", "").replace("app:1", image),
                &sealed,
                &placement("", DB),
            ],
        )
    };
    let unseal = |printed: &str| {
        let spec = &documents(printed)[1]["spec"];
        let secret = serde_json::json!({"apiVersion": "v1", "kind": "Secret", "data": spec["encryptedData"],
            "metadata": {"name": "db", "namespace": app.name, "labels": spec["template"]["metadata"]["labels"]}});
        fleet.apply("hub", &secret.to_string());
    };
    let assert_ready_with = |index: &str, value: &str| {
        app.wait();
        assert_eq!(app.index(), index);
        assert_eq!(
            MEMBERS.map(|it| app.on(it, "secret db", "{.data.key}")),
            [value; 2]
        );
    };
    let first = commit("AAAA", "app:1");
    fleet.apply("hub", &first);
    unseal(&first);
    assert_ready_with("0", "AAAA");

    let only_the_value = commit("BBBB", "app:1");
    fleet.apply("hub", &only_the_value);
    app.says("waits for an update of Secret db");
    assert_ne!(fleet.condition("crp resealed", "Ready", "status"), "True");
    unseal(&only_the_value);
    assert_ready_with("1", "BBBB");

    let both = commit("CCCC", "app:2");
    unseal(&both);
    app.says("keeps its version of Secret resealed/db");
    fleet.apply("hub", &both);
    assert_ready_with("2", "CCCC");

    app.kubectl("hub", "delete secret db");
    app.says("keeps its version of Secret resealed/db");
    assert_ready_with("2", "CCCC");
}

fn overdue_secret_stalls_its_version_and_the_earlier_ones_stay_in_use(fleet: &Fleet) {
    let app = App::new(fleet, "late");
    let commit = |value: &str, spec: &str, flags| {
        place(app, &[&config_map("a", value), &placement("", spec)], flags).unwrap()
    };
    let all_have = |value: &str| {
        MEMBERS
            .iter()
            .all(|it| app.on(it, "cm a", "{.data.key}") == value)
    };
    commit("1", "", "");
    commit("2", "", "");
    commit("3", DB, "--no-wait");
    app.says("waits for Secret db");
    within(Duration::from_secs(150), "the placement is stalled", || {
        fleet
            .condition("crp late", "Stalled", "message")
            .contains("waits for Secret db")
    });
    has_all(
        &app.run("windlass wait $NS --timeout 20s; echo code $?")
            .unwrap(),
        &["code 4", "Secret db"],
    );
    commit("4", DB, "--no-wait");
    eventually("another commit leaves it stalled", || {
        fleet.condition("crp late", "Stalled", "observedGeneration") == "4"
    });
    assert!(all_have("2"));
    app.run("windlass rollback $NS").unwrap();
    eventually("the clusters go back", || all_have("1"));
    fleet.apply(
        "hub",
        "{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: late}}",
    );
    app.run("windlass resume $NS").unwrap();
    app.wait();
    assert!(all_have("4"));
    assert_eq!(app.index(), "2");
}

fn rollback_does_not_wait_for_a_secret_and_ignores_the_total_of_its_commit(fleet: &Fleet) {
    let app = App::new(fleet, "held");
    fleet.apply(
        "hub",
        "{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {name: held}, spec: {replicas: {}}}",
    );
    for (total, image, spec, flags) in [
        (4, "app:1", "", ""),
        (4, "app:2", "", ""),
        (6, "app:2", "", ""),
        (0, "app:3", DB, "--no-wait"),
    ] {
        let own = placement("annotations: {windlass.dev/class: held},", spec);
        place(app, &[&divided(total, image), &own], flags).unwrap();
    }
    app.says("waits for Secret db");
    app.run("windlass rollback $NS").unwrap();
    eventually("the clusters go back", || {
        web(app, "{.spec.template.spec.containers[0].image}") == ["example/app:1"; 2]
    });
    assert_eq!(web(app, REPLICAS), ["3"; 2]);
}

fn edited_envelope_stalls_only_its_own_placement(fleet: &Fleet) {
    let (app, delete_other) = (App::new(fleet, "edited"), bystander(fleet, "beside-edited"));
    let object =
        deployment("web", "", "").replace("name: c,", "name: c, resources: {limits: {cpu: 1.0}},");
    let version = |image| print(app, &[&object.replace("app:1", image), &placement("", "")]);
    let is_stalled = || {
        eventually("the placement names the envelope", || {
            let message = fleet.condition("crp edited", "Stalled", "message");
            message.contains("ClusterResourceEnvelope edited-part0 was edited")
        });
        app.run("windlass wait $NS --timeout 5s").unwrap_err();
    };
    fleet.apply("hub", &version("app:1"));
    app.wait();
    fleet.apply("hub", &version("app:1").replace("app:1", "app:9"));
    is_stalled();
    fleet.apply("hub", &version("app:2").replace("app:2", "app:9"));
    eventually("the hub has seen the new list", || {
        fleet.condition("crp edited", "Stalled", "observedGeneration") == "2"
    });
    is_stalled();
    delete_other();
    let image = "{.spec.template.spec.containers[0].image}";
    assert_eq!(web(app, image), ["example/app:1"; 2]);
    let printed = version("app:2");
    for object in documents(&printed) {
        let annotations = &object["metadata"]["annotations"];
        assert_eq!(
            annotations["kustomize.toolkit.fluxcd.io/substitute"],
            "disabled"
        );
    }
    fleet.apply("hub", &printed);
    app.wait();
    assert_eq!(web(app, image), ["example/app:2"; 2]);
}

fn post_sync_hook_waits_for_the_workload(fleet: &Fleet) {
    let app = App::new(fleet, "hooked");
    let job = |name: &str, phase: &str| {
        format!(
            "{{apiVersion: batch/v1, kind: Job, metadata: {{name: {name}, namespace: $NS, annotations: {{argocd.argoproj.io/hook: {phase}}}}},
              spec: {{template: {{spec: {{restartPolicy: Never, containers: [{{name: c, image: job}}]}}}}}}}}"
        )
    };
    let hooks = [
        job("migrate", "PreSync"),
        job("check", "PostSync"),
        placement("", ""),
    ];
    let with = |pod: &str, flags| {
        let object = deployment("web", "", pod);
        place(app, &[&super::refs(&hooks)[..], &[&object]].concat(), flags).unwrap();
    };
    let jobs =
        |name: &str| MEMBERS.map(|it| app.on(it, &format!("job {name}"), "{.status.succeeded}"));
    with("nodeSelector: {disk: none},", "--no-wait");
    eventually("the Deployments are applied", || {
        web(app, "{.status.unavailableReplicas}") == ["1"; 2]
    });
    drop(fleet.settled(|_| true));
    assert_eq!([jobs("migrate"), jobs("check")], [["1"; 2], [""; 2]]);
    with("", "");
    assert_eq!(jobs("check"), ["1"; 2]);
}
