//! The commands that remove apps and delete data, and what `status` says about the data that stays.

use serde_json::{Value, json};
use windlass_tests::place::{App, NAMESPACE, deployment, has_all, workload};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use crate::moving::assert_has;
use crate::recover::command;

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const CLAIM_SPEC: &str = "accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}";
const REQUEST: &str = r"{.metadata.annotations.windlass\.dev/delete-data}";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { || -> Fleet { fleets::in_virtual_time::joined("remove", &MEMBERS) };
        a_removal_asks_and_leaves_data_that_status_shows,
        delete_data_lists_and_deletes_all_claims_of_the_app,
        left_data_can_be_deleted_while_its_app_runs,
        a_stale_request_deletes_no_data,
        a_protected_app_keeps_running_and_refuses_delete_data,
        a_tenant_deletes_its_data_and_a_refused_deletion_takes_the_request_back,
        an_addon_goes_with_the_data_of_its_own_placement_only,
        a_removal_names_the_cluster_that_is_unreachable,
    };
    let purges = scenarios! {
        a_purge_deletes_data_only_if_this_command_names_it,
    };
    vec![list.build(), purges.build()]
}

/// A claim that counts as bound.
pub(crate) fn claim(name: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: {name}, namespace: $NS}},
          spec: {{{CLAIM_SPEC}, volumeName: $NS-{name}}}}}"
    )
}

/// The StatefulSet `pg`, whose claims have names such as `wal-pg-0`.
pub(crate) fn stateful_set(when_deleted: &str) -> String {
    let spec = format!(
        "replicas: 0, serviceName: pg, persistentVolumeClaimRetentionPolicy: {{whenDeleted: {when_deleted}}},
         volumeClaimTemplates: [{{metadata: {{name: wal}}, spec: {{{CLAIM_SPEC}}}}}],"
    );
    workload("StatefulSet", "pg", &spec, "")
}

/// Waits until so many bindings name a claim.
pub(crate) fn is_reported(app: App<'_>, claim: &str, clusters: usize) {
    let id = format!(r#""namespace":"{}","name":"{claim}""#, app.name);
    eventually(&format!("the hub knows the claim {claim}"), || {
        let path = r"{.items[*].metadata.annotations.windlass\.dev/data}";
        let all = ["clusterresourcebindings", "resourcebindings -A"]
            .map(|it| app.fleet.get("hub", it, path));
        let all = all.concat();
        all.split(r#""claims""#)
            .skip(1)
            .filter(|it| it.split(']').next().unwrap().contains(&id))
            .count()
            == clusters
    });
}

fn has_claim(app: App<'_>, name: &str) -> [bool; 2] {
    MEMBERS.map(|it| {
        !app.on(it, &format!("pvc {name}"), "{.metadata.uid}")
            .is_empty()
    })
}

fn has_left(app: App<'_>, placement: &str, counts: [&str; 2]) {
    let path = format!("{{.status.leftData[?(@.placement==\"{placement}\")].count}}");
    eventually(&format!("{placement} has left {counts:?}"), || {
        MEMBERS.map(|it| app.fleet.get("hub", &format!("membercluster {it}"), &path)) == counts
    });
}

fn json(app: App<'_>, command: &str) -> Value {
    serde_json::from_str(&app.run(&format!("windlass {command} -o json")).unwrap()).unwrap()
}

fn a_removal_asks_and_leaves_data_that_status_shows(fleet: &Fleet) {
    let app = App::new(fleet, "shop");
    app.place(
        &[
            &claim("data"),
            &deployment("web", "", ""),
            &stateful_set("Retain"),
        ],
        "",
    );
    fleet.apply("member-1", &app.text(&[&claim("wal-pg-0")]));
    is_reported(app, "wal-pg-0", 1);
    is_reported(app, "data", 2);
    let depends = r#"--set 'metadata.annotations["windlass.dev/depends-on"]=shop'"#;
    App::new(fleet, "front").place(&[], depends);

    let refused = app.run("windlass remove shop").unwrap_err();
    let parts = [
        "delete Deployment shop/web, StatefulSet shop/pg",
        "PersistentVolumeClaim shop/wal-pg-0",
        "depend on it: front",
        "confirm with --yes",
    ];
    assert_has(&refused, &parts);
    let answer = |word| {
        app.run(&format!(
            "echo {word} | script -qec 'windlass remove shop' /dev/null"
        ))
    };
    has_all(
        &answer("no").unwrap_err(),
        &["Continue?", "nothing was changed"],
    );
    assert_eq!(
        fleet.get("hub", "crp shop", "{.kind}{.metadata.deletionTimestamp}"),
        "ClusterResourcePlacement"
    );

    let left = [
        "shop member-1 PersistentVolumeClaim shop/data, PersistentVolumeClaim shop/wal-pg-0",
        "shop member-2 PersistentVolumeClaim shop/data",
        "windlass orphans delete shop --cluster member-1",
    ];
    assert_has(&answer("yes").unwrap(), &left);
    assert_eq!(has_claim(app, "data"), [true; 2]);
    assert_eq!(app.on("member-1", "deploy web", "{.kind}"), "");
    app.run("windlass remove front --yes").unwrap();

    has_left(app, "shop", ["2", "1"]);
    for view in ["", "--unhealthy", "clusters"] {
        assert_has(&app.run(&format!("windlass status {view}")).unwrap(), &left);
    }
    has_all(
        &app.run("windlass status --unhealthy").unwrap(),
        &["All apps and clusters are healthy"],
    );
    assert_has(&app.run("windlass status shop").unwrap_err(), &left);
    has_all(
        &app.run("windlass status -o json").unwrap(),
        &["apps have left data"],
    );
    let row = json!({"cluster": "member-2", "placement": "shop", "count": 1, "objects": ["PersistentVolumeClaim shop/data"]});
    assert_eq!(
        json(app, "status cluster/member-2")["leftData"],
        json!([row])
    );

    for member in MEMBERS {
        command(
            fleet,
            &format!("orphans delete shop --cluster {member} --yes"),
        )
        .unwrap();
    }
    has_left(app, "shop", ["", ""]);
    assert_eq!(has_claim(app, "wal-pg-0"), [false; 2]);
}

fn delete_data_lists_and_deletes_all_claims_of_the_app(fleet: &Fleet) {
    let (app, set) = (App::new(fleet, "db"), stateful_set("Retain"));
    app.place(&[&claim("old"), &claim("data"), &set], "");
    app.place(&[&claim("data"), &set], "--prune");
    fleet.apply("member-2", &app.text(&[&claim("wal-pg-0")]));
    is_reported(app, "wal-pg-0", 1);
    has_left(app, "db", ["1", "1"]);
    assert_eq!(json(app, "status db")["leftData"][1]["cluster"], "member-2");

    let refused = app.run("windlass remove db --delete-data").unwrap_err();
    let both = "for good:\n  PersistentVolumeClaim db/data\n  PersistentVolumeClaim db/old\n";
    let lists = [
        format!("member-1, {both}\n"),
        format!("member-2, {both}  PersistentVolumeClaim db/wal-pg-0\n"),
    ];
    has_all(&refused, &[&lists[0], &lists[1], "confirm with --yes"]);
    assert_eq!(fleet.get("hub", "crp db", REQUEST), "");

    let text = app.run("windlass remove db --delete-data --yes").unwrap();
    assert!(text.ends_with("db was removed\n"), "{text}");
    assert_eq!(
        ["old", "data", "wal-pg-0"].map(|it| has_claim(app, it)),
        [[false; 2]; 3]
    );
}

fn left_data_can_be_deleted_while_its_app_runs(fleet: &Fleet) {
    let (app, web) = (App::new(fleet, "live"), deployment("web", "", ""));
    app.place(&[&claim("old"), &claim("data"), &web], "");
    app.place(&[&claim("data"), &web], "--prune");
    has_left(app, "live", ["1", "1"]);
    let running = || {
        let bindings = "clusterresourcebindings -l kubernetes-fleet.io/parent-CRP=live";
        let uids = ["deploy web", "pvc data", "appliedwork live-work"]
            .map(|it| app.on("member-1", it, "{.metadata.uid}"));
        uids.concat()
            + &fleet.get(
                "hub",
                bindings,
                "{.items[*].metadata.uid}{.items[*].metadata.deletionTimestamp}",
            )
    };
    let before = running();
    let refused = command(fleet, "orphans adopt live --cluster member-1").unwrap_err();
    has_all(&refused, &["place the app on that cluster again"]);
    let text = command(fleet, "orphans delete live --cluster member-1 --yes").unwrap();
    assert_has(&text, &["delete PersistentVolumeClaim live/old"]);
    assert_eq!(has_claim(app, "old"), [false, true]);
    has_all(
        &command(fleet, "orphans delete live --cluster member-1 --yes").unwrap_err(),
        &["has no orphan live"],
    );
    assert_eq!(running(), before);
}

fn a_stale_request_deletes_no_data(fleet: &Fleet) {
    let app = App::new(fleet, "stale");
    app.place(&[&claim("data")], "");
    is_reported(app, "data", 2);
    let uid = fleet.get("hub", "crp stale", "{.metadata.uid}");
    fleet.kubectl(
        "hub",
        &format!("annotate crp stale windlass.dev/delete-data={uid}"),
    );
    has_all(
        &app.run("windlass remove stale --yes").unwrap(),
        &["would delete no", "LEFT BY"],
    );
    assert_eq!(has_claim(app, "data"), [true; 2]);
}

fn a_protected_app_keeps_running_and_refuses_delete_data(fleet: &Fleet) {
    let app = App::new(fleet, "safe");
    app.place(&[&claim("data"), &deployment("web", "", "")], "");
    fleet.kubectl(
        "hub",
        "annotate crp safe windlass.dev/deletion-protection=true",
    );
    let refused = app
        .run("windlass remove safe --delete-data --yes")
        .unwrap_err();
    has_all(&refused, &["nothing was changed", "safe is protected"]);
    has_all(
        &app.run("windlass remove safe --yes").unwrap(),
        &["keep running", "safe was removed"],
    );
    assert_eq!(app.on("member-1", "deploy web", "{.kind}"), "Deployment");
}

/// The Role of docs/guides/set-up-a-team.md, with these verbs for writes.
pub(crate) fn tenant(verbs: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: ServiceAccount, metadata: {{name: ann, namespace: blue}}}}
---
{{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {{name: ann, namespace: blue}}, rules: [
  {{apiGroups: [placement.kubernetes-fleet.io, placement.windlass.dev], resources: ['*'], verbs: [get, list, watch]}},
  {{apiGroups: [placement.kubernetes-fleet.io], resources: [resourceplacements, resourceenvelopes], verbs: [{verbs}]}}]}}
---
{{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {{name: ann, namespace: blue}},
  roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: Role, name: ann}},
  subjects: [{{kind: ServiceAccount, name: ann, namespace: blue}}]}}"
    )
}

fn a_tenant_deletes_its_data_and_a_refused_deletion_takes_the_request_back(fleet: &Fleet) {
    let team = App::new(fleet, "blue");
    team.place(&[], "");
    fleet.apply("hub", &team.text(&[NAMESPACE]));
    fleet.apply("hub", &tenant("create, update, patch"));
    let kubeconfig = fleet.account_of("hub", "blue", "ann");
    let as_ann = |command: &str| {
        team.run(&format!(
            "windlass {command} -n blue --kubeconfig {}",
            kubeconfig.display()
        ))
    };
    team.write(&[&claim("data"), &claim("old"), &claim("older")]);
    as_ann("place quiz -f blue.yaml --set spec.strategy.rollingUpdate.unavailablePeriodSeconds=1")
        .unwrap();
    is_reported(team, "old", 2);
    team.write(&[&claim("data")]);
    as_ann("place quiz -f blue.yaml --no-wait --prune").unwrap();
    has_left(team, "blue/quiz", ["2", "2"]);
    eventually("the tenant sees what is left", || {
        as_ann("status --unhealthy")
            .unwrap()
            .contains("PersistentVolumeClaim blue/older")
    });

    let refused = as_ann("remove quiz --delete-data --yes").unwrap_err();
    let parts = [
        "member-1, member-2, for good:\n  PersistentVolumeClaim blue/data\n",
        "PersistentVolumeClaim blue/old,",
        "removing blue/quiz failed",
    ];
    has_all(&refused, &parts);
    assert_eq!(team.on("hub", "rp quiz", REQUEST), "");

    command(fleet, "orphans delete blue/quiz --cluster member-2 --yes").unwrap();
    assert_eq!(has_claim(team, "old"), [true, false]);
    fleet.apply("hub", &tenant("create, update, patch, delete"));
    eventually("the tenant may delete", || {
        as_ann("remove quiz --delete-data --yes").is_ok()
    });
    assert_eq!(
        ["old", "data"].map(|it| has_claim(team, it)),
        [[false; 2]; 2]
    );
}

/// The Addons can't be rendered, so the placement is written as the hub would have left it.
fn an_addon_goes_with_the_data_of_its_own_placement_only(fleet: &Fleet) {
    for (name, placement) in [("logs", "inline: {}"), ("guest", "ref: {name: host}")] {
        let addon = format!(
            "{{apiVersion: addons.windlass.dev/v1alpha1, kind: Addon, metadata: {{name: {name}}},
              spec: {{chart: {{repository: none, name: c}}, namespace: {name}, placement: {{{placement}}}}}}}"
        );
        fleet.apply("hub", &addon);
        eventually("the hub holds the Addon", || {
            !fleet
                .get("hub", &format!("addon {name}"), "{.metadata.finalizers}")
                .is_empty()
        });
    }
    let app = App::new(fleet, "logs");
    let placement = format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacement,
          metadata: {{name: addon-logs, labels: {{addons.windlass.dev/addon: logs}}, ownerReferences: [
            {{apiVersion: addons.windlass.dev/v1alpha1, kind: Addon, name: logs, uid: '{}', controller: true}}]}},
          spec: {{resourceSelectors: [{{group: '', version: v1, kind: Namespace, name: logs}}]}}}}",
        fleet.get("hub", "addon logs", "{.metadata.uid}")
    );
    fleet.apply("hub", &app.text(&[NAMESPACE, &claim("data"), &placement]));
    is_reported(app, "data", 2);
    has_all(
        &app.run("windlass remove crp/addon-logs --yes").unwrap_err(),
        &["windlass remove addon/logs"],
    );
    let text = app.run("windlass remove logs --delete-data --yes").unwrap();
    has_all(
        &text,
        &[
            "for good:\n  PersistentVolumeClaim logs/data",
            "Addon logs was removed",
        ],
    );
    assert_eq!(has_claim(app, "data"), [false; 2]);

    App::new(fleet, "host").place(&[], "");
    let refused = app
        .run("windlass remove addon/guest --delete-data --yes")
        .unwrap_err();
    has_all(&refused, &["refers to placement host"]);
    app.run("windlass remove addon/guest --yes").unwrap();
    assert_eq!(
        fleet.get("hub", "crp host", "{.kind}{.metadata.deletionTimestamp}"),
        "ClusterResourcePlacement"
    );
}

fn a_removal_names_the_cluster_that_is_unreachable(fleet: &mut Fleet) {
    App::new(fleet, "away").place(&[&claim("data")], "");
    fleet.control("stop", "member-2");
    eventually("the hub misses the cluster", || {
        let path = r#"{.status.conditions[?(@.type=="Healthy")].status}"#;
        fleet.get("hub", "membercluster member-2", path) != "True"
    });
    let app = App::new(fleet, "away");
    let error = app
        .run("windlass remove away --delete-data --yes --timeout 3s")
        .unwrap_err();
    has_all(
        &error,
        &["was not removed within 3 s", "Unreachable: member-2"],
    );
    fleet.control("start", "member-2");
    eventually("the binding finishes the removal", || {
        has_claim(App::new(fleet, "away"), "data") == [false; 2]
    });
}

fn a_purge_deletes_data_only_if_this_command_names_it() {
    let fleet = fleets::in_virtual_time::joined("remove-purge", &MEMBERS);
    let (app, safe) = (App::new(&fleet, "db"), App::new(&fleet, "safe"));
    for app in [app, safe] {
        app.place(&[&claim("data"), &deployment("web", "", "")], "");
        is_reported(app, "data", 2);
    }
    fleet.kubectl(
        "hub",
        "annotate crp safe windlass.dev/deletion-protection=all",
    );
    let uid = fleet.get("hub", "membercluster member-1", "{.metadata.uid}");
    fleet.kubectl(
        "hub",
        &format!("annotate membercluster member-1 windlass.dev/delete-data={uid}"),
    );
    let text = app.run("windlass leave member-1 --purge").unwrap();
    has_all(
        &text,
        &["Data that stays on member-1:\n  db: PersistentVolumeClaim db/data\n"],
    );
    assert_eq!(app.on("member-1", "deploy web", "{.kind}"), "");

    let refused = app
        .run("windlass leave member-2 --purge --delete-data")
        .unwrap_err();
    let lists =
        "for good:\n  db: PersistentVolumeClaim db/data\nData that stays on member-2:\n  safe: ";
    has_all(&refused, &[lists, "confirm with --yes"]);
    let marks = r"{.metadata.annotations.windlass\.dev/purge}{.metadata.deletionTimestamp}";
    assert_eq!(
        fleet.get(
            "hub",
            "membercluster member-2",
            &format!("{marks}{REQUEST}")
        ),
        ""
    );
    app.run("windlass leave member-2 --purge --delete-data --yes")
        .unwrap();
    assert_eq!(
        [has_claim(app, "data"), has_claim(safe, "data")],
        [[true, false], [true, true]]
    );
}
