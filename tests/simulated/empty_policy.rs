//! An edit of the policy that leaves an app without a cluster is held.

use windlass_tests::place::{App, NAMESPACE, deployment, has_all};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        typo_from_git_is_held_across_a_restart_until_it_is_corrected,
        previews_show_the_hold_and_its_code_confirms_only_that_edit,
        label_on_a_cluster_ends_the_hold,
        zero_clusters_and_a_deletion_end_an_app_whose_edit_is_held,
        resource_placement_is_held,
        held_edit_starts_no_automatic_run,
        confirmation_also_removes_divided_replicas,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let fleet = fleets::in_virtual_time::joined("empty-policy", &MEMBERS);
    for member in MEMBERS {
        fleet.kubectl("hub", &format!("label cluster {member} env=prod"));
    }
    fleet
}

/// Applies the app as a GitOps tool does, which asks no question.
fn sync(app: App<'_>, flags: &str) {
    let printed = app.run(&format!(
        "windlass place $NS -f $NS.yaml --print {flags} 2>/dev/null"
    ));
    app.fleet.apply("hub", &printed.unwrap());
}

/// Returns the app, and the UIDs of its workload.
fn create<'a>(fleet: &'a Fleet, name: &'a str, flags: &str) -> (App<'a>, [String; 2]) {
    let app = App::new(fleet, name);
    app.write(&[NAMESPACE, &deployment("web", "", "")]);
    sync(app, flags);
    until_ready(app, "crp");
    (app, uids(app))
}

fn uids(app: App<'_>) -> [String; 2] {
    MEMBERS.map(|it| app.on(it, "deploy web", "{.metadata.uid}"))
}

fn condition(app: App<'_>, kind: &str, type_: &str, field: &str) -> String {
    let reference = format!("{kind} {0} -n {0}", app.name);
    app.fleet.condition(&reference, type_, field)
}

fn until_ready(app: App<'_>, kind: &str) {
    let generation = app.on(
        "hub",
        &format!("{kind} {}", app.name),
        "{.metadata.generation}",
    );
    eventually("the placement is ready", || {
        condition(app, kind, "Ready", "status") == "True"
            && condition(app, kind, "Ready", "observedGeneration") == generation
    });
}

/// Waits until the edit is held, and the hub is at rest. Returns the confirming annotation.
fn until_held(app: App<'_>, kind: &str, cause: &str) -> String {
    let message = || condition(app, kind, "Stalled", "message");
    eventually(&format!("the edit is held: {cause}"), || {
        message().contains(cause)
    });
    drop(app.fleet.settled(|_| true));
    assert_eq!(
        condition(app, kind, "Stalled", "reason"),
        "NoClusterSelected"
    );
    message().rsplit_once(' ').unwrap().1.to_owned()
}

fn confirm(app: App<'_>, kind: &str, annotation: &str) {
    app.kubectl(
        "hub",
        &format!("annotate {kind} {} {annotation} --overwrite", app.name),
    );
}

fn until_gone(app: App<'_>) {
    eventually("the clusters lose the app", || uids(app) == ["", ""]);
}

fn typo_from_git_is_held_across_a_restart_until_it_is_corrected(fleet: &mut Fleet) {
    let (app, before) = create(fleet, "shop", "--clusters env=prod");
    sync(app, "--clusters env=prd");
    let annotation = until_held(app, "crp", "none matches env=prd");
    let said = app
        .run("windlass wait $NS --timeout 30s; echo exit $?")
        .unwrap();
    has_all(
        &said,
        &["exit 4", "stays on member-1, member-2", &annotation],
    );
    assert!(!app.status().contains("selectors are invalid"));

    fleet.kill_hub();
    sync(App::new(fleet, "shop"), "--clusters env=prdo");
    fleet.start_hub();
    let app = App::new(fleet, "shop");
    until_held(app, "crp", "none matches env=prdo");
    sync(app, "--clusters env=prod");
    until_ready(app, "crp");
    assert_eq!(uids(app), before);
    assert!(!app.status().contains("DeletionHeld"));
}

fn previews_show_the_hold_and_its_code_confirms_only_that_edit(fleet: &Fleet) {
    let (right, typo) = ("--cluster-names member-1", "--cluster-names membr-1");
    let (app, before) = create(fleet, "planned", right);
    let previews = [
        format!("place $NS -f $NS.yaml {typo} --dry-run"),
        format!("place $NS -f $NS.yaml {typo}"),
        "plan $NS --set 'spec.policy.clusterNames=[membr-1]'".to_owned(),
    ];
    let previews = previews.map(|it| app.run(&format!("windlass {it}")).unwrap_err());
    sync(app, typo);
    let annotation = until_held(app, "crp", "membr-1 is not in the fleet");
    for said in previews {
        has_all(&said, &["This edit of the policy is held", &annotation]);
    }
    assert_eq!(uids(app), before);
    confirm(app, "crp", &annotation);
    until_gone(app);

    sync(app, right);
    until_ready(app, "crp");
    sync(app, typo);
    assert_ne!(until_held(app, "crp", "membr-1"), annotation);
}

fn label_on_a_cluster_ends_the_hold(fleet: &Fleet) {
    let (app, [_, second]) = create(fleet, "early", "--clusters env=prod");
    sync(app, "--clusters tier=gold");
    until_held(app, "crp", "No cluster has the label tier");
    fleet.kubectl("hub", "label cluster member-2 tier=gold");
    eventually("only that cluster has the app", || {
        uids(app) == ["", &second]
    });
}

fn zero_clusters_and_a_deletion_end_an_app_whose_edit_is_held(fleet: &Fleet) {
    let held = |name| {
        let (app, before) = create(fleet, name, "--number-of-clusters 2 --clusters env=prod");
        sync(app, "--number-of-clusters 2 --clusters env=prd");
        until_held(app, "crp", "none matches env=prd");
        assert_eq!(uids(app), before);
        app
    };
    let app = held("zero");
    sync(app, "--number-of-clusters 0 --clusters env=prd");
    until_gone(app);
    let app = held("deleted");
    app.kubectl("hub", "delete crp deleted --wait=false");
    until_gone(app);
}

fn resource_placement_is_held(fleet: &Fleet) {
    let app = App::new(fleet, "tenant");
    app.select(&[]);
    until_ready(app, "crp");
    app.write(&[&deployment("web", "", "")]);
    sync(app, "-n $NS --clusters env=prod");
    until_ready(app, "rp");
    let before = uids(app);
    sync(app, "-n $NS --clusters env=prd");
    let annotation = until_held(app, "rp", "none matches env=prd");
    assert_eq!(uids(app), before);
    confirm(app, "rp", &annotation);
    until_gone(app);
}

fn held_edit_starts_no_automatic_run(fleet: &Fleet) {
    fleet.apply(
        "hub",
        "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateStrategy, metadata: {name: all},
          spec: {stages: [{name: all, labelSelector: {}, maxConcurrency: 2}]}}\n---\n\
         {apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {name: auto},
          spec: {autoRun: {strategyName: all}}}",
    );
    let flags = |env| format!("--class auto --strategy External --clusters env={env}");
    let runs = || {
        fleet.get(
            "hub",
            "clusterstagedupdateruns",
            "{.items[*].metadata.name}",
        )
    };
    let (app, placed) = create(fleet, "staged", &flags("prod"));
    let before = (placed, runs());
    sync(app, &flags("prd"));
    let annotation = until_held(app, "crp", "none matches env=prd");
    assert_eq!((uids(app), runs()), before);
    confirm(app, "crp", &annotation);
    until_gone(app);
}

fn confirmation_also_removes_divided_replicas(fleet: &Fleet) {
    fleet.apply(
        "hub",
        "{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {name: shared},
          spec: {replicas: {clusters: [{labelSelector: {}}]}}}",
    );
    let app = App::new(fleet, "divided");
    let marked = "metadata: {annotations: {windlass.dev/divide-replicas: 'true'}, ";
    let web = deployment("web", "replicas: 4,", "").replacen("metadata: {", marked, 1);
    app.write(&[NAMESPACE, &web]);
    sync(app, "--class shared --clusters env=prod");
    until_ready(app, "crp");
    sync(app, "--class shared --clusters env=prd");
    confirm(app, "crp", &until_held(app, "crp", "none matches env=prd"));
    until_gone(app);
}
