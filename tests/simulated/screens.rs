//! Default output for 40 clusters fits on one screen, starts with what matters, and has no internal words.

use windlass_tests::place::{App, NAMESPACE, config_map, deployment, has_all};
use windlass_tests::{Fleet, Group, fleets, scenarios};

const CLUSTERS: usize = 40;
const LINES: usize = 40;
const INTERNAL: [&str; 9] = [
    "score",
    "cordon-key",
    "AllWork",
    "=True",
    "=False",
    "ClusterUnschedulable",
    "cluster(s)",
    "INDEX",
    "index ",
];
const STAGES: &str = "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterStagedUpdateStrategy,
    metadata: {name: stages}, spec: {stages: [{name: staging, labelSelector: {matchLabels: {env: staging}}},
    {name: canary, labelSelector: {matchLabels: {env: canary}}, beforeStageTasks: [{type: Approval}]},
    {name: prod, labelSelector: {matchLabels: {env: prod}}, maxConcurrency: 8}]}}
---
{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {name: stages},
    spec: {autoRun: {strategyName: stages}}}";
const CLAIM: &str =
    "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: $NS},
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        an_app_fits_on_one_screen_from_its_first_preview_to_its_deletion,
        a_staged_rollout_fits_on_one_screen,
    };
    vec![list.build()]
}

/// Four clusters for staging, four canaries, and the others for production. The last one is cordoned.
fn set_up() -> Fleet {
    let names = Vec::from_iter((1..=CLUSTERS).map(|it| format!("member-{it}")));
    let members = Vec::from_iter(names.iter().map(String::as_str));
    let fleet = fleets::in_virtual_time::joined("screens", &members);
    for (at, name) in names.iter().enumerate() {
        let env = ["staging", "canary"].get(at / 4).unwrap_or(&"prod");
        fleet.kubectl("hub", &format!("label cluster {name} env={env}"));
    }
    fleet.apply("hub", STAGES);
    App::new(&fleet, "any")
        .run("windlass cordon member-40")
        .unwrap();
    fleet
}

/// Runs a command, checks the rules of default output, and that the text has these parts.
fn screen(app: App<'_>, command: &str, parts: &[&str]) -> String {
    let text = app.run(&format!("windlass {command} 2>&1")).unwrap();
    assert!(text.lines().count() <= LINES, "{command}:\n{text}");
    for word in INTERNAL {
        assert!(!text.contains(word), "{command} says {word}:\n{text}");
    }
    has_all(&text, parts);
    text
}

fn an_app_fits_on_one_screen_from_its_first_preview_to_its_deletion(fleet: &Fleet) {
    const ALL: &str = "39 clusters (member-1, member-2, member-3 and 36 more)";
    let (app, web) = (App::new(fleet, "shop"), deployment("web", "", ""));
    let preview = "place $NS -f $NS.yaml --dry-run";
    app.write(&[NAMESPACE, &web, CLAIM]);
    screen(app, preview, &["would be new", ALL, "cordoned", "-o wide"]);
    let wide = app.run(&format!("windlass {preview} -o wide")).unwrap();
    has_all(&wide, &["\nmember-17 ", "AFFINITY"]);

    app.place(&[&web, CLAIM], "--max-unavailable 100%");
    screen(app, "status $NS", &["shop: Ready for ", "and 36 more"]);
    screen(app, "status", &["39/39"]);
    screen(app, "history $NS", &["and 36 more"]);
    let wide = app.run("windlass status $NS -o wide").unwrap();
    has_all(&wide, &["\nmember-17 ", "REASON"]);

    fleet.kubectl("hub", "annotate crp shop windlass.dev/disposable-data=true");
    app.write(&[NAMESPACE, &web.replace("app:1", "app:2")]);
    let data = "PersistentVolumeClaim shop/data   holds data";
    for (command, part) in [
        (preview, "+      - image: example/app:2"),
        ("plan $NS --delete", "its placement would be deleted"),
    ] {
        let text = screen(app, command, &[part, data, ALL]);
        assert!(text.starts_with("warning: This would delete"), "{text}");
    }
}

fn a_staged_rollout_fits_on_one_screen(fleet: &Fleet) {
    let app = App::new(fleet, "staged");
    app.write(&[NAMESPACE, &config_map("a", "1")]);
    let stages = [
        "1. stage staging: member-1, member-2, member-3, member-4",
        "before: approval",
        "3. stage prod: 31 clusters (",
    ];
    screen(
        app,
        "place $NS -f $NS.yaml --class stages --dry-run",
        &stages,
    );
    app.run("windlass place $NS -f $NS.yaml --class stages --no-wait")
        .unwrap();
    app.says("Stage canary waits");
    screen(app, "run show $NS", &["to approve: ", "and 28 more"]);
    screen(app, "status $NS", &["Waiting", "and 32 more"]);
}
