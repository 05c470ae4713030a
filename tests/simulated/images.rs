//! Which images each cluster runs, in `status`, `status --image` and `history`.

use serde_json::{Value, json};
use windlass_tests::place::{App, deployment, has_all, workload};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const NO_NODE: &str = "nodeSelector: {node: none},";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { || fleets::in_virtual_time::joined("images", &MEMBERS);
        each_cluster_names_its_images_after_overrides,
        an_image_runs_until_its_successor_has_started,
        a_failing_override_leaves_the_images_as_they_are,
        on_delete_keeps_a_version_from_starting,
        images_with_the_clusters_name_are_stored_once_and_survive_a_restart,
    };
    vec![list.build()]
}

fn web(image: &str, pod: &str) -> String {
    deployment("web", "", pod).replace("example/app:1", image)
}

/// An override on the hub that patches `path` in the Deployment's container, on the clusters with these terms.
fn set_image(app: App<'_>, terms: &str, path: &str, image: &str) {
    let manifest = format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceOverride, metadata: {{name: pin, namespace: $NS}},
          spec: {{placement: {{name: $NS}}, resourceSelectors: [{{group: apps, version: v1, kind: Deployment, name: web}}],
          policy: {{overrideRules: [{{clusterSelector: {{clusterSelectorTerms: [{terms}]}}, jsonPatchOverrides:
            [{{op: replace, path: /spec/template/spec/containers/0/{path}, value: '{image}'}}]}}]}}}}}}"
    );
    app.fleet.apply("hub", &app.text(&[&manifest]));
}

fn json_of(app: App<'_>, command: &str) -> Value {
    let output = app.run(&format!("windlass {command} -o json 2>/dev/null"));
    serde_json::from_str(&output.unwrap()).unwrap()
}

/// Waits until `status --image` has these clusters, images and states, and knows all others.
fn finds(app: App<'_>, image: &str, expected: &[&str]) {
    eventually(&format!("{image} runs as {expected:?}"), || {
        let found = json_of(app, &format!("status --image {image}"));
        let row = |it: &Value| {
            ["cluster", "image", "state"]
                .map(|name| it[name].as_str().unwrap())
                .join(" ")
        };
        let rows = Vec::from_iter(found["matches"].as_array().unwrap().iter().map(row));
        rows == expected && found["unknown"] == json!([])
    });
}

fn each_cluster_names_its_images_after_overrides(fleet: &Fleet) {
    let app = App::new(fleet, "pay");
    fleet.kubectl("hub", "label membercluster member-1 env=canary");
    app.select(&[&web("example/pay:3", "")]);
    set_image(
        app,
        "{labelSelector: {matchLabels: {env: canary}}}",
        "image",
        "example/pay:9-hotfix",
    );
    finds(
        app,
        "pay",
        &[
            "member-1 example/pay:9-hotfix Started",
            "member-2 example/pay:3 Started",
        ],
    );
    finds(app, "pay:3", &["member-2 example/pay:3 Started"]);
    finds(app, "pay:9", &[]);
    let running = &json_of(app, "status $NS")["clusters"][0]["running"];
    assert_eq!(running["images"], json!(["example/pay:9-hotfix"]));
    assert!(
        running["since"].is_string() && running["started"] == true,
        "{running}"
    );
    has_all(
        &app.run("windlass status $NS").unwrap(),
        &["member-1   example/pay:9-hotfix"],
    );
    has_all(
        &app.run("windlass history $NS").unwrap(),
        &[
            "started on member-1: example/pay:9-hotfix",
            "started on member-2: example/pay:3",
        ],
    );
}

fn an_image_runs_until_its_successor_has_started(fleet: &Fleet) {
    let app = App::new(fleet, "cart");
    app.place(
        &[&web("example/cart:1", "")],
        "--revision one --author Author",
    );
    app.place(
        &[&web("example/cart:2", NO_NODE)],
        "--revision two --no-wait",
    );
    finds(
        app,
        "cart",
        &[
            "member-1 example/cart:1 BeingReplaced",
            "member-1 example/cart:2 NotStarted",
            "member-2 example/cart:1 Started",
        ],
    );
    has_all(
        &app.run("windlass status").unwrap(),
        &["REVISION", "one, two"],
    );
    has_all(
        &app.run("windlass status $NS").unwrap(),
        &["version 0: one by Author"],
    );
    let history = app.run("windlass history $NS").unwrap();
    let row = history.lines().find(|it| it.starts_with("1 ")).unwrap();
    assert!(
        row.contains("two") && !row.contains("member-1"),
        "{history}"
    );
    app.run("windlass rollback $NS").unwrap();
    finds(
        app,
        "cart",
        &[
            "member-1 example/cart:1 Started",
            "member-2 example/cart:1 Started",
        ],
    );
}

fn a_failing_override_leaves_the_images_as_they_are(fleet: &Fleet) {
    let app = App::new(fleet, "mail");
    app.select(&[&web("example/mail:1", "")]);
    app.wait();
    set_image(app, "", "absent/image", "example/mail:2");
    app.says("OverriddenFailed");
    finds(
        app,
        "mail",
        &[
            "member-1 example/mail:1 Started",
            "member-2 example/mail:1 Started",
        ],
    );
}

fn on_delete_keeps_a_version_from_starting(fleet: &Fleet) {
    let app = App::new(fleet, "vault");
    let set = workload(
        "StatefulSet",
        "db",
        "replicas: 2, updateStrategy: {type: OnDelete},",
        "",
    );
    app.place(
        &[&set.replace("example/app", "example/vault")],
        "--cluster-names member-1",
    );
    // The simulated controller updates all Pods.
    let report = |updated: u8| {
        let status = json!({"status": {"updatedReplicas": updated}});
        app.kubectl(
            MEMBERS[0],
            &format!("patch sts db --subresource=status --type=merge -p {status}"),
        );
    };
    for updated in [0, 1] {
        report(updated);
        let note = format!("StatefulSet vault/db: {updated} of 2 Pods updated; delete the others");
        eventually(&note, || {
            app.run("windlass status $NS").unwrap().contains(&note)
        });
        // The first version can't know which images the other Pods have.
        let found = json_of(app, "status --image vault");
        assert_eq!(found["matches"][0]["state"], "NotStarted", "{found}");
        assert_eq!(found["unknown"][0]["cluster"], "member-1", "{found}");
    }
    report(2);
    finds(app, "vault", &["member-1 example/vault:1 Started"]);
    eventually("the note ends", || !app.status().contains("PodsOutdated"));
}

fn images_with_the_clusters_name_are_stored_once_and_survive_a_restart(fleet: &mut Fleet) {
    let app = App::new(fleet, "edge");
    app.select(&[&web("example/edge:1", "")]);
    set_image(app, "", "image", "${MEMBER-CLUSTER-NAME}.example/edge:1");
    let expected = [
        "member-1 member-1.example/edge:1 Started",
        "member-2 member-2.example/edge:1 Started",
    ];
    finds(app, "edge", &expected);
    let before = json_of(app, "status $NS");
    assert_eq!(before["versions"].to_string().matches("edge:1").count(), 1);
    fleet.kill_hub();
    fleet.start_hub();
    let app = App::new(fleet, "edge");
    finds(app, "member-2.example/edge", &expected[1..]);
    // The hub has queued everything that it found before it sees this app.
    App::new(fleet, "later").place(&[], "");
    let after = json_of(app, "status $NS");
    assert_eq!(
        after["clusters"][0]["running"],
        before["clusters"][0]["running"]
    );
}
