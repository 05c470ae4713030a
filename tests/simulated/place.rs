//! `windlass place`: from files to clusters, in one version per run.

mod failures;
mod folders;
mod mistakes;
mod namespaces;
mod omissions;
mod previews;
mod renames;

use windlass_tests::place::{App, NAMESPACE, config_map, crd, deployment, has_all};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        everything_reaches_the_clusters_and_nothing_takes_effect_on_the_hub,
        run_that_dies_at_any_write_makes_one_version,
        new_cluster_gets_the_old_version_while_envelopes_are_overwritten,
        dropping_a_workload_or_a_cluster_needs_prune,
        policy_strategy_and_added_selectors_stay,
        printed_objects_work_like_the_command,
        tenant_is_confined_to_its_namespace,
        placement_of_a_namespace_becomes_an_app_without_recreating_objects,
        rollback_and_protection_work_across_a_merge_of_envelopes,
        refusals_of_reserved_namespaces_name_the_way,
        app_brings_its_own_reserved_namespace,
        failures::an_override_that_cannot_work_is_refused_before_any_write,
        failures::a_dry_run_fails_where_place_would,
        failures::a_preview_fails_if_the_strategy_lets_no_cluster_change,
        failures::a_dry_run_fails_for_a_version_that_is_known_not_to_run,
        mistakes::every_command_refuses_a_mistake_with_its_line,
        mistakes::unknown_field_gets_one_warning_in_every_format,
        namespaces::created_namespace_stays_while_objects_are_in_it,
        namespaces::refusal_advises_to_keep_a_namespace_that_is_in_use,
        namespaces::missing_namespace_ends_the_wait_unless_another_app_may_bring_it,
        omissions::app_keeps_its_flags_for_clusters_and_namespaces,
        omissions::only_configuration_that_was_replaced_goes_without_prune,
        omissions::new_app_with_the_workload_of_another_must_name_its_clusters,
        previews::new_clusters_are_grouped_by_their_overrides,
        previews::manifests_follow_the_short_preview,
        previews::objects_and_overrides_are_previewed_without_a_placement_in_the_files,
        previews::new_namespace_and_kind_are_previewed,
        previews::dry_run_shows_changes_and_deletions_as_a_comment,
        renames::renamed_placement_gets_ready_before_the_old_one_is_pruned,
        renames::second_placement_takes_nothing_and_a_bad_rename_stops_and_can_be_taken_back,
        renames::preview_of_a_printed_rename_warns_in_every_format,
        renames::preview_ignores_tracking_marks_and_names_what_the_same_tool_would_prune,
        renames::preview_knows_tracking_by_label_and_a_rename_without_the_apps_files,
    };
    [list.build()].into_iter().chain(folders::tests()).collect()
}

fn set_up() -> Fleet {
    let fleet = fleets::joined("place", &MEMBERS);
    fleet.kubectl("hub", "label cluster member-1 env=prod");
    fleet
}

/// The Namespace, and enough ConfigMaps for several envelopes.
fn many(count: usize, value: &str) -> Vec<String> {
    let maps = (0..count).map(|at| config_map(&format!("c{at}"), value));
    [NAMESPACE.to_owned()].into_iter().chain(maps).collect()
}

fn refs(objects: &[String]) -> Vec<&str> {
    objects.iter().map(String::as_str).collect()
}

fn envelopes(app: App<'_>) -> Vec<String> {
    let args = format!(
        "get clusterresourceenvelopes -l windlass.dev/app={} -o name",
        app.name
    );
    app.fleet
        .kubectl("hub", &args)
        .lines()
        .map(str::to_owned)
        .collect()
}

fn exists(fleet: &Fleet, cluster: &str, what: &str) -> bool {
    fleet
        .try_kubectl(cluster, &format!("get {what}"), None)
        .is_ok()
}

fn everything_reaches_the_clusters_and_nothing_takes_effect_on_the_hub(fleet: &Fleet) {
    let app = App::new(fleet, "whole");
    let objects = [
        NAMESPACE,
        &deployment("web", "", "hostNetwork: true,"),
        &crd("Pool", "whole.example.com", &["v1"]),
        "{apiVersion: whole.example.com/v1, kind: Pool, metadata: {name: a, namespace: whole-data}, spec: {size: 1}}",
        "{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: r, namespace: whole}, rules: []}",
        "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: whole}, rules: []}",
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: whole, namespace: kube-system}}",
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: whole}}",
    ];
    let refused = app.try_place(&objects, "").unwrap_err();
    has_all(
        &refused,
        &["whole.yaml:", "add --reserved-namespaces kube-system"],
    );
    let flags = "--reserved-namespaces kube-system --create-namespace --clusters env=prod";
    has_all(
        &app.try_place(&objects, flags).unwrap(),
        &["created: 9 objects", "is ready"],
    );
    let placed = [
        "deploy web -n whole",
        "crd pools.whole.example.com",
        "ns whole-data",
        "role r -n whole",
        "clusterrole whole",
        "cm whole -n kube-system",
        "cm whole -n default",
    ];
    for what in placed {
        assert_eq!(
            ["member-1", "member-2", "hub"].map(|it| exists(fleet, it, what)),
            [true, false, false],
            "{what}"
        );
    }
    assert_eq!(
        fleet.get(
            "member-1",
            "pools.whole.example.com a -n whole-data",
            "{.spec.size}"
        ),
        "1"
    );
    has_all(&app.try_place(&objects, flags).unwrap(), &["unchanged"]);
    assert_eq!(app.index(), "0");
    fleet.kubectl("hub", "delete crp whole");
    eventually("all is gone", || {
        envelopes(app).is_empty() && placed.iter().all(|it| !exists(fleet, "member-1", it))
    });
}

fn run_that_dies_at_any_write_makes_one_version(fleet: &Fleet) {
    let app = App::new(fleet, "dying");
    app.try_place(&refs(&many(70, "first")), "").unwrap();
    let count = envelopes(app).len();
    assert!(count > 1);
    // The placement's write comes after the envelopes, and again after a conflict.
    for write in 1..=count + 2 {
        let value = format!("v{write}");
        app.write(&refs(&many(70, &value)));
        let dying = app.run(&format!(
            "WINDLASS_FAILPOINT=after:{write} windlass place $NS -f $NS.yaml --no-wait"
        ));
        app.wait();
        let values = ["c0", "c1", "c2", "c3", "c69"]
            .map(|it| app.on("member-1", &format!("cm {it}"), "{.data.key}"));
        assert!(values.iter().all(|it| *it == values[0]), "{values:?}");
        app.run("windlass place $NS -f $NS.yaml").unwrap();
        assert_eq!(
            (app.index(), app.on("member-2", "cm c69", "{.data.key}")),
            (write.to_string(), value)
        );
        assert!(dying.is_err() || write > count);
    }
}

fn new_cluster_gets_the_old_version_while_envelopes_are_overwritten(fleet: &Fleet) {
    let app = App::new(fleet, "half");
    fleet.kubectl("hub", "label cluster member-1 half=true");
    app.place(&[&config_map("a", "old")], "--clusters half");
    app.write(&[NAMESPACE, &config_map("a", "new")]);
    app.run("WINDLASS_FAILPOINT=after:1 windlass place $NS -f $NS.yaml")
        .unwrap_err();
    app.says("app half keeps its version, although 1 envelope is changed or deleted on the hub");
    fleet.kubectl("hub", "label cluster member-2 half=true");
    eventually("the new cluster has the app", || {
        exists(fleet, "member-2", "cm a -n half")
    });
    assert_eq!(
        (app.index(), app.on("member-2", "cm a", "{.data.key}")),
        ("0".into(), "old".into())
    );
}

fn dropping_a_workload_or_a_cluster_needs_prune(fleet: &Fleet) {
    let (app, web) = (App::new(fleet, "pruned"), deployment("web", "", ""));
    app.place(&[&web, &config_map("a", "1")], "");
    has_all(
        &app.run("true | windlass place $NS -f - --prune")
            .unwrap_err(),
        &["has no object"],
    );
    has_all(
        &app.try_place(&[NAMESPACE], "").unwrap_err(),
        &[
            "drops ConfigMap pruned/a, Deployment pruned/web",
            "add --prune",
        ],
    );
    has_all(
        &app.try_place(&[&web.replace("$NS", "default")], "")
            .unwrap_err(),
        &["Namespace pruned (holds data)"],
    );
    has_all(
        &app.try_place(&[NAMESPACE, &web], "--clusters env=prod")
            .unwrap_err(),
        &["removes the app from member-2"],
    );
    assert_eq!(app.index(), "0");
    app.place(&[], "--prune");
    eventually("both are gone", || {
        !exists(fleet, "member-1", "deploy web -n pruned")
            && !exists(fleet, "member-1", "cm a -n pruned")
    });
}

fn policy_strategy_and_added_selectors_stay(fleet: &Fleet) {
    let app = App::new(fleet, "kept");
    app.place(
        &[&config_map("a", "1")],
        "--number-of-clusters 1 --clusters env=prod --max-unavailable 50%",
    );
    fleet.apply(
        "hub",
        "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: kept}}",
    );
    let selector = r#"{"group":"rbac.authorization.k8s.io","version":"v1","kind":"ClusterRole","name":"kept"}"#;
    fleet.kubectl("hub", &format!(r#"patch crp kept --type=json -p [{{"op":"add","path":"/spec/resourceSelectors/-","value":{selector}}}]"#));
    let settings = || {
        app.on(
            "hub",
            "crp kept",
            "{.spec.policy} {.spec.strategy} {.spec.resourceSelectors[1]}",
        )
    };
    let before = settings();
    app.write(&[NAMESPACE, &config_map("a", "2")]);
    app.run("windlass place $NS -f $NS.yaml").unwrap();
    assert_eq!(settings(), before);
    has_all(&before, &["PickN", "50%", "ClusterRole"]);
    assert_eq!(app.on("member-1", "cm a", "{.data.key}"), "2");
    assert!(exists(fleet, "member-1", "clusterrole kept"));
}

fn printed_objects_work_like_the_command(fleet: &Fleet) {
    let app = App::new(fleet, "printed");
    let print = |objects: &[String]| {
        app.write(&refs(objects));
        app.run("KUBECONFIG=/nowhere windlass place $NS -f $NS.yaml --print")
            .unwrap()
    };
    let mut objects = many(120, "yes");
    let first = print(&objects);
    objects.reverse();
    assert_eq!(print(&objects), first);
    fleet.apply("hub", &first);
    app.wait();
    objects[0] = config_map("c119", "0777");
    let second = print(&objects);
    let new = second
        .lines()
        .filter(|line| !first.lines().any(|it| it == *line));
    assert_eq!(
        new.count(),
        3,
        "the value, and the digest in the label and in the selector"
    );
    // A tool may apply the placement first.
    let (envelopes, placement) = second.rsplit_once("---\n").unwrap();
    fleet.apply("hub", placement);
    app.says("on the hub as app printed lists them");
    fleet.apply("hub", envelopes);
    app.wait();
    assert_eq!(
        ["cm c119", "cm c0"].map(|it| app.on("member-1", it, "{.data.key}")),
        ["0777", "yes"]
    );
    has_all(
        &app.run("windlass place $NS -f $NS.yaml").unwrap(),
        &["unchanged"],
    );
    assert_eq!(app.index(), "1");
}

fn tenant_is_confined_to_its_namespace(fleet: &Fleet) {
    let app = App::new(fleet, "tenant");
    app.select(&[]);
    app.wait();
    let web = deployment("web", "", "").replace(", namespace: $NS", "");
    has_all(&app.try_place(&[&web], "-n tenant").unwrap(), &["is ready"]);
    // The placement of the whole Namespace leaves the envelopes to the tenant's.
    assert_eq!(app.index(), "0");
    assert!(exists(fleet, "member-2", "deploy web -n tenant"));
    let model = deployment(
        "model",
        "",
        "volumes: [{name: m, image: {reference: 'model:1'}}],",
    );
    app.try_place(&[&web, &model], "-n tenant --dry-run")
        .unwrap();
    for (object, why) in [
        (NAMESPACE, "only objects of its own namespace"),
        (
            "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: other}}",
            "only objects of its own namespace",
        ),
        (
            "{apiVersion: v1, kind: ResourceQuota, metadata: {name: a}}",
            "can't place a ResourceQuota",
        ),
        (&deployment("host", "", "hostNetwork: true,"), "hostNetwork"),
    ] {
        has_all(
            &app.try_place(&[&web, object], "-n tenant").unwrap_err(),
            &["tenant.yaml:", why],
        );
    }
    // The hub refuses it, too.
    let flags = "-n tenant --no-wait --allowed-in-namespaced-placements pod-security";
    app.try_place(
        &[&web, &deployment("host", "", "hostNetwork: true,")],
        flags,
    )
    .unwrap();
    eventually("the hub refuses", || {
        app.on("hub", "rp tenant", "{.status}")
            .contains("can't set rights, pod security")
    });
    assert!(!exists(fleet, "member-1", "deploy host -n tenant"));
}

fn placement_of_a_namespace_becomes_an_app_without_recreating_objects(fleet: &Fleet) {
    let (app, web) = (App::new(fleet, "converted"), deployment("web", "", ""));
    app.select(&[&web, &config_map("other", "1")]);
    app.wait();
    let uid = app.on("member-1", "deploy web", "{.metadata.uid}");
    has_all(
        &app.try_place(&[NAMESPACE, &web], "").unwrap_err(),
        &["drops ConfigMap converted/other"],
    );
    app.place(&[&web], "--prune");
    assert_eq!(
        (
            app.index(),
            app.on("member-1", "deploy web", "{.metadata.uid}")
        ),
        ("1".into(), uid)
    );
}

fn rollback_and_protection_work_across_a_merge_of_envelopes(fleet: &Fleet) {
    let app = App::new(fleet, "merged");
    app.try_place(&refs(&many(60, "1")), "").unwrap();
    app.try_place(&refs(&many(2, "2")), "--prune").unwrap();
    assert_eq!(envelopes(app).len(), 1);
    app.run("windlass rollback $NS").unwrap();
    eventually("the earlier version is back", || {
        MEMBERS
            .iter()
            .all(|it| exists(fleet, it, "cm c59 -n merged"))
    });
    app.run("windlass resume $NS").unwrap();
    app.try_place(&refs(&many(60, "3")), "").unwrap();
    fleet.kubectl(
        "hub",
        "annotate crp merged windlass.dev/deletion-protection=true",
    );
    app.try_place(&refs(&many(2, "4")), "--no-wait --prune")
        .unwrap();
    eventually("the change arrives", || {
        MEMBERS
            .iter()
            .any(|it| app.on(it, "cm c1", "{.data.key}") == "4")
    });
    assert!(!app.status().contains("is also in"), "{}", app.status());
}

fn refusals_of_reserved_namespaces_name_the_way(fleet: &Fleet) {
    let app = App::new(fleet, "circle");
    let api = "apiVersion: placement.kubernetes-fleet.io/v1beta1";
    let envelope = format!(
        "{{{api}, kind: ClusterResourceEnvelope, metadata: {{name: circle}},
          data: {{a: {{apiVersion: v1, kind: ConfigMap, metadata: {{name: circle, namespace: kube-system}}}}}}}}"
    );
    fleet.apply("hub", &envelope);
    for (selector, start) in [
        (
            "group: placement.kubernetes-fleet.io, version: v1beta1, kind: ClusterResourceEnvelope, name: circle",
            "only cluster-scoped objects",
        ),
        (
            "group: '', version: v1, kind: Namespace, name: kube-system",
            "is reserved and can't be placed",
        ),
    ] {
        fleet.apply("hub", &format!("{{{api}, kind: ClusterResourcePlacement, metadata: {{name: circle}}, spec: {{resourceSelectors: [{{{selector}}}]}}}}"));
        app.says(start);
        app.says("windlass place NAME -f FILES --reserved-namespaces kube-system");
    }
}

fn app_brings_its_own_reserved_namespace(fleet: &Fleet) {
    let app = App::new(fleet, "kube-flannel");
    let objects = [NAMESPACE, &config_map("a", "1")];
    let flag = "--reserved-namespaces kube-flannel";
    has_all(&app.try_place(&objects, "").unwrap_err(), &[flag]);
    app.try_place(&objects, flag).unwrap();
    assert_eq!(app.on(MEMBERS[0], "configmap a", "{.data.key}"), "1");
    assert!(!exists(fleet, "hub", "ns kube-flannel"));
}
