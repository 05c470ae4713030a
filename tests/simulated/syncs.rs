//! One sync of Argo CD or Flux is one version.

use std::time::Duration;

use serde_json::json;
use windlass_tests::manifests::{self, Placement};
use windlass_tests::metrics::Requests;
use windlass_tests::place::{App, NAMESPACE, config_map};
use windlass_tests::programs::documents;
use windlass_tests::time::monotonic;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const API: &str = "apiVersion: placement.kubernetes-fleet.io/v1beta1";
const ARGO_CD: &str = "apply --field-manager=argocd-controller";
const FLUX: &str = "apply --server-side --force-conflicts --field-manager=kustomize-controller";
const PERSON: &str = "apply --server-side --force-conflicts";
const PRUNE: &str = "delete --wait=false";
/// Argo CD's pause between two waves.
const WAVE: Duration = Duration::from_secs(2);

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        sync_is_one_version_whichever_write_comes_first,
        first_sync_is_one_version_although_the_placement_comes_first,
        first_sync_into_a_persons_namespace_is_one_version,
        ready_ends_although_an_envelope_is_missing,
        waiting_placement_prepares_no_snapshot,
        update_that_only_removes_a_field_waits,
        tracking_mark_alone_makes_a_write_wait,
        resource_placement_waits_only_for_its_own_objects,
        sync_without_a_change_writes_nothing,
        persons_edits_of_a_synced_app_do_not_wait,
        printed_app_does_not_wait,
        tool_that_never_pauses_gets_versions,
        runs_start_with_the_whole_commit,
        rollback_undoes_the_overrides_of_all_waves,
        restart_in_the_middle_of_a_sync_does_not_split_it,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    fleets::in_virtual_time::joined("syncs", &MEMBERS)
}

fn send(app: App<'_>, how: &str, object: &str) {
    let (args, text) = (format!("{how} -f -"), app.text(&[object]));
    app.fleet.try_kubectl("hub", &args, Some(&text)).unwrap();
}

/// An override that gives a ConfigMap the key `patched`.
fn override_of(name: &str, value: &str) -> String {
    format!(
        "{{{API}, kind: ResourceOverride, metadata: {{name: {name}, namespace: $NS}}, spec: {{
          resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: {name}}}],
          policy: {{overrideRules: [{{clusterSelector: {{clusterSelectorTerms: []}},
            jsonPatchOverrides: [{{op: add, path: /data/patched, value: '{value}'}}]}}]}}}}}}"
    )
}

fn first_commit(app: App<'_>, how: &str, placement: &Placement) {
    send(app, how, NAMESPACE);
    for name in ["a", "b", "c"] {
        send(app, how, &config_map(name, "0"));
    }
    send(app, how, &override_of("a", "0"));
    send(app, how, &placement.yaml());
}

fn deploy(app: App<'_>, how: &str) {
    first_commit(app, how, &Placement::new(app.name));
    until_ready(app, "0");
}

fn ready(app: App<'_>, field: &str) -> String {
    app.fleet
        .condition(&format!("crp {}", app.name), "Ready", field)
}

fn until_ready(app: App<'_>, index: &str) {
    eventually(&format!("{} is ready", app.name), || {
        ready(app, "status") == "True"
    });
    assert_eq!(app.index(), index, "{}", app.name);
}

fn on_members(app: App<'_>) -> [String; 2] {
    MEMBERS.map(|it| app.on(it, "cm", "{.items[*].data}"))
}

/// Calls a check again and again, until the next wave is due.
fn until_next_wave(check: impl Fn()) {
    let start = monotonic();
    eventually("the next wave is due", || {
        check();
        monotonic() - start >= WAVE
    });
}

fn at_once(what: &str, holds: impl FnMut() -> bool) {
    let start = monotonic();
    eventually(what, holds);
    assert!(monotonic() - start < WAVE, "too late: {what}");
}

/// Sends a write that must end `Ready`, and reach no member before the next wave.
fn wave(app: App<'_>, how: &str, object: &str) {
    let before = on_members(app);
    send(app, how, object);
    let what = format!("{} waits after {how} {object}", app.name);
    at_once(&what, || ready(app, "reason") == "SnapshotPending");
    until_next_wave(|| {
        assert_eq!(on_members(app), before, "{what}");
        assert_eq!(ready(app, "reason"), "SnapshotPending", "{what}");
    });
}

/// One write of each sort.
fn writes(app: &str, how: &'static str) -> [(&'static str, String); 6] {
    let one_cluster = "policy: {placementType: PickAll, affinity: {clusterAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: {clusterSelectorTerms: [{labelSelector: {matchLabels: {first: a}}}]}}}}";
    [
        (how, config_map("a", "1")),
        (how, config_map("new", "1")),
        (PRUNE, config_map("c", "0")),
        (how, override_of("b", "1")),
        (PRUNE, override_of("a", "0")),
        (how, Placement::new(app).fields(one_cluster).yaml()),
    ]
}

fn sync_is_one_version_whichever_write_comes_first(fleet: &Fleet) {
    fleet.kubectl("hub", "label --overwrite cluster member-1 first=a");
    for (tool, how) in [("argo", ARGO_CD), ("flux", FLUX)] {
        for first in 0..6 {
            let name = format!("{tool}-{first}");
            let (app, mut writes) = (App::new(fleet, &name), writes(&name, how));
            deploy(app, how);
            writes.rotate_left(first);
            for (how, object) in &writes {
                wave(app, how, object);
            }
            until_ready(app, "1");
            assert_eq!(app.on("member-1", "cm b", "{.data.patched}"), "1");
        }
    }
}

fn first_sync_is_one_version_although_the_placement_comes_first(fleet: &Fleet) {
    let app = App::new(fleet, "first");
    wave(app, ARGO_CD, &Placement::new(app.name).yaml());
    for object in [
        NAMESPACE,
        &config_map("a", "0"),
        &override_of("a", "0"),
        &config_map("b", "0"),
    ] {
        wave(app, ARGO_CD, object);
    }
    until_ready(app, "0");
}

fn first_sync_into_a_persons_namespace_is_one_version(fleet: &Fleet) {
    let app = App::new(fleet, "prepared");
    send(app, PERSON, NAMESPACE);
    wave(app, ARGO_CD, &Placement::new(app.name).yaml());
    wave(app, ARGO_CD, &config_map("a", "0"));
    until_ready(app, "0");
}

fn print_version(app: App<'_>, version: &str) -> String {
    app.write(&[NAMESPACE, &config_map("a", version)]);
    app.run("windlass place $NS -f $NS.yaml --print 2>/dev/null")
        .unwrap()
}

fn ready_ends_although_an_envelope_is_missing(fleet: &Fleet) {
    let app = App::new(fleet, "mixed");
    send(app, FLUX, &print_version(app, "0"));
    until_ready(app, "0");
    let mut objects = documents(&print_version(app, "1"));
    objects.retain(|it| it["kind"] == "ClusterResourcePlacement");
    let selectors = objects[0]["spec"]["resourceSelectors"].as_array_mut();
    let added = json!({"group": "", "version": "v1", "kind": "Namespace", "name": "mixed-more"});
    selectors.unwrap().push(added);
    wave(app, FLUX, &objects[0].to_string());
}

/// Each snapshot of an app with a ServiceAccount costs a list of all ClusterRoleBindings.
fn waiting_placement_prepares_no_snapshot(fleet: &Fleet) {
    let app = App::new(fleet, "thrifty");
    let lists = || Requests::parse(&fleet.metrics()).count("hub list clusterrolebindings");
    // Without a field, an object has no manager.
    let account = "{apiVersion: v1, kind: ServiceAccount, metadata: {name: app, namespace: $NS, labels: {a: b}}}";
    deploy(app, FLUX);
    wave(app, FLUX, account);
    let before = lists();
    for name in ["a", "b", "c"] {
        wave(app, FLUX, &config_map(name, "1"));
    }
    assert_eq!(lists(), before);
    until_ready(app, "1");
    assert!(lists() > before);
}

fn update_that_only_removes_a_field_waits(fleet: &Fleet) {
    let app = App::new(fleet, "removed");
    deploy(app, ARGO_CD);
    send(
        app,
        ARGO_CD,
        &config_map("b", "0").replace("key:", "old: a, key:"),
    );
    app.says("Argo CD is syncing");
    until_ready(app, "1");
    app.kubectl(
        "hub",
        r#"patch cm b --field-manager=argocd-controller --type merge -p {"data":{"old":null}}"#,
    );
    wave(app, ARGO_CD, &config_map("c", "0"));
    wave(app, ARGO_CD, &config_map("c", "1"));
    until_ready(app, "2");
}

fn tracking_mark_alone_makes_a_write_wait(fleet: &Fleet) {
    let app = App::new(fleet, "marked");
    deploy(app, PERSON);
    for value in ["1", "2", "3", "4"] {
        let mark = "$NS, labels: {kustomize.toolkit.fluxcd.io/name: apps}";
        wave(app, PERSON, &config_map("a", value).replace("$NS", mark));
    }
    until_ready(app, "1");
}

fn resource_placement_waits_only_for_its_own_objects(fleet: &Fleet) {
    let app = App::new(fleet, "team");
    first_commit(
        app,
        FLUX,
        &Placement::new(app.name).select_scope(app.name, "NamespaceOnly"),
    );
    until_ready(app, "0");
    let status = |name: &str| fleet.condition(&format!("rp {name} -n team"), "Ready", "status");
    for name in ["a", "b"] {
        let placement = Placement::new(name).in_namespace(app.name);
        send(
            app,
            FLUX,
            &placement
                .select(&manifests::selector("ConfigMap", name))
                .yaml(),
        );
        eventually("the placement is ready", || status(name) == "True");
    }
    for object in [
        override_of("a", "1"),
        config_map("a", "1"),
        config_map("a", "2"),
    ] {
        send(app, FLUX, &object);
        at_once("Ready ends", || status("a") == "False");
        until_next_wave(|| assert_eq!([status("a"), status("b")], ["False", "True"]));
    }
    eventually("the placement is ready", || status("a") == "True");
    assert_eq!(
        app.on("hub", "rp a", "{.status.observedResourceIndex}"),
        "1"
    );
}

fn sync_without_a_change_writes_nothing(fleet: &Fleet) {
    let app = App::new(fleet, "same");
    deploy(app, PERSON);
    drop(fleet.settled(|_| true));
    let before = app.status();
    // The first one hands the objects to Flux, which the hub records.
    let [first, second] = [(); 2].map(|()| {
        first_commit(app, FLUX, &Placement::new(app.name));
        until_next_wave(|| assert_eq!(app.status(), before));
        fleet.settled(|_| true)
    });
    assert_eq!(first, second);
}

fn persons_edits_of_a_synced_app_do_not_wait(fleet: &Fleet) {
    let app = App::new(fleet, "edited");
    deploy(app, FLUX);
    let narrowed = Placement::new(app.name).select_scope(app.name, "NamespaceOnly");
    for object in [
        config_map("a", "1"),
        config_map("new", "1"),
        override_of("a", "1"),
        narrowed.yaml(),
    ] {
        send(app, PERSON, &object);
        until_next_wave(|| assert!(!app.status().contains("is syncing"), "{object}"));
    }
    until_ready(app, "3");
}

fn printed_app_does_not_wait(fleet: &Fleet) {
    let app = App::new(fleet, "printed");
    for version in ["0", "1"] {
        send(app, FLUX, &print_version(app, version));
        at_once("the version has a snapshot", || app.index() == version);
    }
}

fn tool_that_never_pauses_gets_versions(fleet: &Fleet) {
    let app = App::new(fleet, "endless");
    deploy(app, FLUX);
    let start = monotonic();
    while app.on("member-2", "cm a", "{.data.key}") == "0" {
        let seconds = (monotonic() - start).as_secs();
        assert!(seconds < 80, "{}", app.status());
        send(app, FLUX, &config_map("a", &format!("after {seconds}")));
        until_next_wave(|| ());
    }
    assert!((monotonic() - start).as_secs() >= 60);
    let pause = monotonic();
    eventually("the tool has paused", || monotonic() - pause > 10 * WAVE);
    wave(app, FLUX, &config_map("a", "of the next sync"));
}

fn runs_start_with_the_whole_commit(fleet: &Fleet) {
    let strategy = format!(
        "{{{API}, kind: ClusterStagedUpdateStrategy, metadata: {{name: all}},
          spec: {{stages: [{{name: all, labelSelector: {{}}}}]}}}}"
    );
    fleet.apply("hub", &strategy);
    for (name, class) in [
        ("staged", "windows: []"),
        ("automatic", "autoRun: {strategyName: all}"),
    ] {
        let app = App::new(fleet, name);
        fleet.apply("hub", &manifests::class(name, class));
        first_commit(
            app,
            FLUX,
            &Placement::new(name)
                .class(name)
                .fields("strategy: {type: External}"),
        );
        for index in ["0", "1"] {
            let value = format!("commit {index}");
            wave(app, FLUX, &config_map("a", &value));
            if name == "staged" {
                let run = format!(
                    "{{{API}, kind: ClusterStagedUpdateRun, metadata: {{name: staged-{index}}},
                      spec: {{placementName: $NS, stagedRolloutStrategyName: all, state: Run}}}}"
                );
                send(app, FLUX, &run);
            }
            wave(app, FLUX, &override_of("a", &value));
            wave(app, FLUX, &config_map("b", &value));
            until_ready(app, index);
        }
        let runs = fleet.get("hub", "csur", "{.items[*].spec.placementName}");
        assert_eq!(runs.matches(name).count(), 2, "{runs}");
    }
}

fn rollback_undoes_the_overrides_of_all_waves(fleet: &Fleet) {
    let app = App::new(fleet, "undone");
    deploy(app, ARGO_CD);
    let before = on_members(app);
    for name in ["a", "b", "c"] {
        wave(app, ARGO_CD, &override_of(name, "1"));
    }
    until_ready(app, "0");
    app.run("windlass rollback $NS").unwrap();
    eventually("the members have the first commit", || {
        on_members(app) == before
    });
}

fn restart_in_the_middle_of_a_sync_does_not_split_it(fleet: &mut Fleet) {
    fleet.kubectl("hub", "label --overwrite cluster member-1 first=a");
    for first in 0..6 {
        let name = format!("restart-{first}");
        let (how, object) = &writes(&name, FLUX)[first];
        deploy(App::new(fleet, &name), FLUX);
        let before = on_members(App::new(fleet, &name));
        fleet.kill_hub();
        send(App::new(fleet, &name), how, object);
        fleet.start_hub();
        let app = App::new(fleet, &name);
        app.says("Flux is syncing");
        wave(app, FLUX, &config_map("b", "1"));
        assert_eq!(on_members(app), before, "{object}");
        until_ready(app, "1");
    }
}
