//! Updates whose result depends on a real API server: its defaults, its admission and its immutable fields.

mod immutable;
mod odd_values;

use windlass_tests::place::{App, config_map, crd, deployment};
use windlass_tests::{Fleet, Group, eventually, scenarios};

const MEMBER: &str = "member-1";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { || set_up("updates", &[]);
        dropped_service_account_is_gone,
        service_account_that_is_dropped_on_the_hub_is_gone,
        dropped_field_that_the_server_keeps_is_reported,
        hubs_default_ingress_class_stays_on_the_hub,
        api_service_without_its_service_is_not_available,
        grown_claim_keeps_its_size,
        removed_version_in_managed_fields_blocks_nothing,
        key_in_an_atomic_map_of_a_custom_resource_stays,
        gated_pod_and_missing_scheduler_have_causes,
        paused_deployment_has_a_cause,
        odd_values::keys_without_values_are_placed_as_by_kubectl_and_do_not_differ,
        odd_values::large_numbers_are_placed_and_do_not_differ,
        immutable::every_built_in_kind_is_recreated,
        immutable::object_with_data_or_an_invalid_successor_stays,
        immutable::storage_class_follows_its_replacement_on_the_hub,
    };
    let pods = scenarios! { || set_up("updates-pods", &["--allowed-propagating-apis=v1/Pod"]);
        hubs_admission_leaves_nothing_in_a_pod,
    };
    vec![list.build(), pods.build()]
}

fn set_up(suite: &str, flags: &[&str]) -> Fleet {
    let mut fleet = Fleet::real(suite, 1);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.kubectl(
        "hub",
        "wait --for=condition=Established crd --all --timeout=30s",
    );
    fleet.start_hub_with(flags);
    fleet.join(MEMBER);
    fleet
}

fn dropped_service_account_is_gone(fleet: &Fleet) {
    let app = App::new(fleet, "account");
    let accounts = ["a", "b"].map(|it| {
        format!(
            "{{apiVersion: v1, kind: ServiceAccount, metadata: {{name: {it}, namespace: $NS}}}}"
        )
    });
    for (field, expected) in [
        ("serviceAccountName: a,", "a"),
        ("", ""),
        ("serviceAccount: a,", "a"),
        ("serviceAccount: b,", "b"),
        ("serviceAccountName: '',", ""),
        ("serviceAccountName: b,", "b"),
        ("serviceAccountName: null,", ""),
    ] {
        app.place(
            &[&accounts[0], &accounts[1], &deployment("web", "", field)],
            "",
        );
        assert_eq!(
            app.on(
                MEMBER,
                "deploy web",
                "{.spec.template.spec.serviceAccountName}"
            ),
            expected,
            "{field}"
        );
    }
}

fn service_account_that_is_dropped_on_the_hub_is_gone(fleet: &Fleet) {
    for (name, how) in [("client-side", ""), ("server-side", "--server-side")] {
        let app = App::new(fleet, name);
        app.select(&[
            "{apiVersion: v1, kind: ServiceAccount, metadata: {name: a, namespace: $NS}}",
        ]);
        for (field, expected) in [("serviceAccountName: a,", "a"), ("", "")] {
            app.write(&[&deployment("web", "", field)]);
            app.run(&format!("kubectl apply {how} -f $NS.yaml"))
                .unwrap();
            app.wait();
            let placed = app.on(
                MEMBER,
                "deploy web",
                "{.spec.template.spec.serviceAccountName}",
            );
            assert_eq!(placed, expected, "{name}");
        }
    }
}

fn dropped_field_that_the_server_keeps_is_reported(fleet: &Fleet) {
    let app = App::new(fleet, "headless");
    let service = |spec: &str, port: &str| {
        format!(
            "{{apiVersion: v1, kind: Service, metadata: {{name: web, namespace: $NS}}, spec: {{{spec} ports: [{{{port} port: 80}}]}}}}"
        )
    };
    // Defaults and allocated values may come back.
    app.place(
        &[&service(
            "type: NodePort, sessionAffinity: None,",
            "nodePort: 30123, protocol: TCP,",
        )],
        "",
    );
    app.place(&[&service("type: NodePort,", "")], "");
    app.place(&[&service("clusterIP: None,", "")], "--allow-recreate");
    fleet.kubectl("hub", "annotate crp headless windlass.dev/allow-recreate-");
    app.place(&[&service("", "")], "--no-wait");
    app.says("this version drops spec.clusterIP, but the cluster would keep the old value");
    app.place(&[&service("", "")], "--allow-recreate");
    assert_ne!(app.on(MEMBER, "service web", "{.spec.clusterIP}"), "None");
}

fn hubs_default_ingress_class_stays_on_the_hub(fleet: &Fleet) {
    let app = App::new(fleet, "ingress");
    let ingress = |name: &str, class: &str| {
        format!("{{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {{name: {name}, namespace: $NS}},
          spec: {{{class} defaultBackend: {{service: {{name: web, port: {{number: 80}}}}}}}}}}")
    };
    for cluster in ["hub", MEMBER] {
        let class = format!("{{apiVersion: networking.k8s.io/v1, kind: IngressClass, spec: {{controller: example.com/x}},
          metadata: {{name: {cluster}, annotations: {{ingressclass.kubernetes.io/is-default-class: 'true'}}}}}}");
        fleet.apply(cluster, &class);
        let probe = "create ingress probe --default-backend=a:80 --dry-run=server -o jsonpath={.spec.ingressClassName}";
        eventually("admission knows the class", || {
            fleet.kubectl(cluster, probe).trim() == cluster
        });
    }
    let class = |cluster, name: &str| {
        app.on(
            cluster,
            &format!("ingress {name}"),
            "{.spec.ingressClassName}",
        )
    };
    app.select(&[
        &ingress("default", ""),
        &ingress("chosen", "ingressClassName: hub,"),
    ]);
    app.wait();
    assert_eq!(
        [
            class("hub", "default"),
            class(MEMBER, "default"),
            class(MEMBER, "chosen")
        ],
        ["hub", MEMBER, "hub"]
    );
    app.select(&[&ingress("default", ""), &ingress("chosen", "")]);
    app.wait();
    assert_eq!(
        [class(MEMBER, "default"), class(MEMBER, "chosen")],
        [MEMBER, MEMBER]
    );
}

fn hubs_admission_leaves_nothing_in_a_pod(fleet: &Fleet) {
    let app = App::new(fleet, "admitted");
    let on_hub = [
        "{apiVersion: v1, kind: Namespace, metadata: {name: $NS, labels: {windlass.dev/allow-workloads: 'true'}}}",
        "{apiVersion: v1, kind: LimitRange, metadata: {name: hub, namespace: $NS},
          spec: {limits: [{type: Container, default: {cpu: 123m}}]}}",
        "{apiVersion: v1, kind: ServiceAccount, metadata: {name: runner, namespace: $NS}, imagePullSecrets: [{name: of-the-hub}]}",
        "{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: of-the-hub}, value: 4711, globalDefault: true}",
    ];
    fleet.apply("hub", &app.text(&on_hub));
    let pod = app.text(&["{apiVersion: v1, kind: Pod, metadata: {name: p, namespace: $NS},
        spec: {serviceAccountName: runner, containers: [{name: c, image: 'app:1', resources: {limits: {memory: 77Mi}}}]}}"]);
    let of_the_hub = [
        "123m",
        "of-the-hub",
        "4711",
        "kube-api-access-",
        "not-ready",
    ];
    std::fs::write(app.file(), &pod).unwrap();
    eventually("admission knows the hub's objects", || {
        let admitted = app.run("kubectl create -f $NS.yaml --dry-run=server -o json");
        admitted.is_ok_and(|text| of_the_hub.iter().all(|it| text.contains(it)))
    });
    fleet.apply("hub", &pod);
    fleet.apply("hub", &app.text(&["{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourcePlacement,
        metadata: {name: pod, namespace: $NS}, spec: {resourceSelectors: [{group: '', version: v1, kind: Pod, name: p}]}}"]));
    let placed = || app.on("hub", "resourcesnapshots", "{.items[*].spec}");
    eventually("the Pod is in a version", || placed().contains("77Mi"));
    let placed = placed();
    assert!(!of_the_hub.iter().any(|it| placed.contains(it)), "{placed}");
}

fn api_service_without_its_service_is_not_available(fleet: &Fleet) {
    let app = App::new(fleet, "aggregated");
    let service = "{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: v1.shop.example.com},
        spec: {group: shop.example.com, version: v1, groupPriorityMinimum: 100, versionPriority: 100,
        insecureSkipTLSVerify: true, service: {name: missing, namespace: $NS}}}";
    app.try_place(&[service], "--no-wait").unwrap();
    app.says("the API server can't use its Service (ServiceNotFound)");
    fleet.kubectl("hub", "delete crp aggregated");
}

fn grown_claim_keeps_its_size(fleet: &Fleet) {
    let app = App::new(fleet, "grown");
    fleet.apply(MEMBER, &app.text(&[
        "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: grown}, provisioner: example.com, allowVolumeExpansion: true}",
    ]));
    let claim = |size: &str| {
        format!("{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data, namespace: $NS}},
        spec: {{accessModes: [ReadWriteOnce], storageClassName: grown, volumeName: grown, resources: {{requests: {{storage: {size}}}}}}}}}")
    };
    let size = || app.on(MEMBER, "pvc data", "{.spec.resources.requests.storage}");
    fleet.apply(MEMBER, "{apiVersion: v1, kind: PersistentVolume, metadata: {name: grown}, spec: {storageClassName: grown,
        capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], csi: {driver: example.com, volumeHandle: a}}}");
    app.place(&[&claim("1Gi"), &config_map("a", "1")], "");
    app.kubectl(
        MEMBER,
        r#"patch pvc data --subresource=status --type=merge -p {"status":{"phase":"Bound"}}"#,
    );
    app.kubectl(
        MEMBER,
        r#"patch pvc data --type=merge -p {"spec":{"resources":{"requests":{"storage":"5Gi"}}}}"#,
    );
    app.kubectl(MEMBER, r#"patch pvc data --subresource=status --type=merge -p {"status":{"capacity":{"storage":"5Gi"}}}"#);
    for (asked, expected) in [("1Gi", "5Gi"), ("2048Mi", "5Gi"), ("6Gi", "6Gi")] {
        app.place(&[&claim(asked), &config_map("a", asked)], "");
        assert_eq!(size(), expected);
    }
}

fn removed_version_in_managed_fields_blocks_nothing(fleet: &Fleet) {
    let app = App::new(fleet, "versions");
    let definition = |versions: &[&str]| crd("Database", "versions.example.com", versions);
    let database = |version: &str, size: u8| {
        format!(
            "{{apiVersion: versions.example.com/{version}, kind: Database, metadata: {{name: a, namespace: $NS}}, spec: {{size: {size}}}}}"
        )
    };
    app.place(
        &[
            &definition(&["v1alpha1", "v1beta1"]),
            &database("v1beta1", 1),
        ],
        "",
    );
    for version in ["v1alpha1", "v1beta1"] {
        let patch = format!(
            r#"--subresource=status --type=merge --field-manager={version} -p {{"status":{{"{version}":true}}}}"#
        );
        app.kubectl(
            MEMBER,
            &format!("patch databases.{version}.versions.example.com a {patch}"),
        );
    }
    app.place(
        &[
            &definition(&["v1alpha1", "v1beta1", "v1"]),
            &database("v1", 2),
        ],
        "",
    );
    eventually("the object is stored in the new version", || {
        let label = format!(
            "label --overwrite databases.v1.versions.example.com a -n versions at={}",
            app.on(
                MEMBER,
                "databases.v1.versions.example.com a",
                "{.metadata.resourceVersion}"
            )
        );
        fleet.try_kubectl(MEMBER, &label, None).is_ok()
    });
    fleet.kubectl(MEMBER, r#"patch crd databases.versions.example.com --subresource=status --type=merge -p {"status":{"storedVersions":["v1"]}}"#);
    app.place(&[&definition(&["v1"]), &database("v1", 2)], "");
    app.place(&[&definition(&["v1"]), &database("v1", 3)], "");
    assert_eq!(
        app.on(
            MEMBER,
            "databases.v1.versions.example.com a",
            "{.spec.size} {.status.v1beta1}"
        ),
        "3 true"
    );
}

fn key_in_an_atomic_map_of_a_custom_resource_stays(fleet: &Fleet) {
    let app = App::new(fleet, "atomic");
    let schema = "properties: {spec: {type: object, properties: {weights: {type: object, x-kubernetes-map-type: atomic, additionalProperties: {type: integer}}}}}";
    let definition = crd("Split", "atomic.example.com", &["v1"])
        .replace("x-kubernetes-preserve-unknown-fields: true", schema);
    let split = |weights: &str| {
        format!(
            "{{apiVersion: atomic.example.com/v1, kind: Split, metadata: {{name: a, namespace: $NS}}, spec: {{weights: {{{weights}}}}}}}"
        )
    };
    app.place(&[&definition, &split("stable: 1")], "");
    app.kubectl(MEMBER, r#"patch splits a --field-manager=flagger --type=merge -p {"spec":{"weights":{"canary":5}}}"#);
    for (weights, expected) in [
        ("stable: 2, old: 1", r#"{"canary":5,"old":1,"stable":2}"#),
        ("stable: 3", r#"{"canary":5,"stable":3}"#),
    ] {
        app.place(&[&definition, &split(weights)], "");
        assert_eq!(app.on(MEMBER, "splits a", "{.spec.weights}"), expected);
    }
}

fn gated_pod_and_missing_scheduler_have_causes(fleet: &Fleet) {
    let app = App::new(fleet, "gated");
    let gated = deployment("gated", "", "schedulingGates: [{name: example.com/queue}],");
    app.place(
        &[&gated, &deployment("other", "", "schedulerName: other,")],
        "--no-wait",
    );
    app.says("waits for the scheduling gate example.com/queue");
    app.says("has a Pod that no scheduler has looked at");
}

fn paused_deployment_has_a_cause(fleet: &Fleet) {
    let app = App::new(fleet, "paused");
    app.place(&[&deployment("web", "", "")], "");
    app.kubectl(
        MEMBER,
        r#"patch deploy web --type=merge -p {"spec":{"paused":true}}"#,
    );
    app.place(
        &[&deployment("web", "", "").replace("app:1", "app:2")],
        "--no-wait",
    );
    app.says("is paused; run kubectl rollout resume on the cluster");
}
