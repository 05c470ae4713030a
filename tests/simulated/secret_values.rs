//! The values of placed Secrets are only in Secrets on the hub, and a missing one holds the delivery.

use serde_json::{Value, json};
use windlass_objects::fields::{decode_base64_text, encode_base64};
use windlass_plan::selection::listed::digest;
use windlass_tests::agents::Agents;
use windlass_tests::place::{App, NAMESPACE, config_map, has_all};
use windlass_tests::programs::documents;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const HOLDERS: &str =
    "clusterresourceenvelopes,clusterresourcesnapshots,clusterresourcebindings,works";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        no_custom_resource_has_a_value,
        rollback_works_after_the_originals_are_pruned,
        version_waits_for_its_values,
        lost_copy_is_made_again_or_holds_the_delivery,
        agent_gets_lost_values_again,
        copies_go_with_their_versions,
        envelope_with_values_stays_and_makes_no_new_version,
        other_placements_skip_an_apps_values,
        reference_that_a_user_writes_is_not_followed,
        recover_compares_values_and_never_references,
    };
    let replaced = scenarios! { || fleet_named("secret-values-kubefleet");
        kubefleets_agent_gets_values_when_it_replaces_ours,
    };
    vec![list.build(), replaced.build()]
}

fn set_up() -> Fleet {
    fleet_named("secret-values")
}

/// One member in push mode, and one with our agent.
fn fleet_named(name: &str) -> Fleet {
    let mut fleet = fleets::with_crds(name, 2);
    fleet.start_hub_with(&["--leader-elect=false"]);
    fleet.join(MEMBERS[0]);
    fleet.join_pull(MEMBERS[1], &[]);
    fleet
}

fn restart_hub(fleet: &mut Fleet) {
    fleet.kill_hub();
    fleet.start_hub_with(&["--leader-elect=false"]);
}

fn secret(password: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Secret, metadata: {{name: db, namespace: $NS}}, stringData: {{password: {password}}}}}"
    )
}

fn passwords(app: App<'_>) -> [String; 2] {
    MEMBERS.map(|it| decode_base64_text(&app.on(it, "secret db", "{.data.password}")).unwrap())
}

/// Selects the Secrets on the hub for one kind of holder.
fn values_for(holder: &str) -> String {
    format!("secrets -n windlass-secrets -l windlass.dev/values-for={holder}")
}

fn copies(app: App<'_>) -> usize {
    let own = format!(
        "{},kubernetes-fleet.io/parent-CRP={}",
        values_for("snapshot"),
        app.name
    );
    let names = app.fleet.get("hub", &own, "{.items[*].metadata.name}");
    names.split_whitespace().count()
}

/// The output of `--print` for an app with this password: its values, its envelope and its placement.
fn printed(app: App<'_>, password: &str) -> [Value; 3] {
    app.write(&[NAMESPACE, &secret(password)]);
    let text = app.run("windlass place $NS -f $NS.yaml --print 2>/dev/null");
    documents(&text.unwrap()).try_into().unwrap()
}

fn no_custom_resource_has_a_value(fleet: &Fleet) {
    let patch = "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceOverride, metadata: {name: own, namespace: $NS},
        spec: {resourceSelectors: [{group: '', version: v1, kind: Secret, name: db}], policy: {overrideRules: [
        {clusterSelector: {clusterSelectorTerms: []}, jsonPatchOverrides: [
        {op: replace, path: /stringData/password, value: 'marked-${MEMBER-CLUSTER-NAME}'}]}]}}}";
    let large = config_map("large", &"x".repeat(30_000));
    let (small, packed, selected) = (
        App::new(fleet, "small"),
        App::new(fleet, "packed"),
        App::new(fleet, "selected"),
    );
    small.place(&[&secret("marked-0"), patch], "");
    assert_eq!(passwords(small), ["marked-member-1", "marked-member-2"]);
    packed.place(&[&secret("marked-1"), &large], "");
    assert_eq!(passwords(packed), ["marked-1"; 2]);
    selected.select(&[&secret("marked-2")]);
    selected.wait();
    assert_eq!(passwords(selected), ["marked-2"; 2]);
    let stored = fleet.kubectl("hub", &format!("get {HOLDERS} -A -o json"));
    assert!(stored.contains("secret-value:") && stored.contains("zstd"));
    let stored = stored + &fleet.objects_in_works();
    assert!(
        !stored.contains("marked") && !stored.contains(&encode_base64("marked")),
        "{stored}"
    );
    let writes = fleet.served_writes("hub");
    has_all(
        &small
            .try_place(&[NAMESPACE, &secret("marked-0"), patch], "")
            .unwrap(),
        &["unchanged"],
    );
    let of_secrets =
        |all: Vec<String>| Vec::from_iter(all.into_iter().filter(|it| it.contains("secrets")));
    assert_eq!(of_secrets(fleet.served_writes("hub")), of_secrets(writes));
}

fn rollback_works_after_the_originals_are_pruned(fleet: &mut Fleet) {
    for password in ["one", "two"] {
        App::new(fleet, "pruned").place(&[&secret(password)], "");
    }
    fleet.kubectl("hub", &format!("delete {}", values_for("app")));
    restart_hub(fleet);
    let app = App::new(fleet, "pruned");
    app.wait();
    app.run("windlass rollback $NS --wait").unwrap();
    assert_eq!(passwords(app), ["one"; 2]);
}

fn version_waits_for_its_values(fleet: &Fleet) {
    let app = App::new(fleet, "waiting");
    printed(app, "one")
        .iter()
        .for_each(|it| fleet.apply("hub", &it.to_string()));
    app.wait();
    let [values, envelope, placement] = printed(app, "two");
    fleet.apply("hub", &format!("{envelope}\n---\n{placement}"));
    app.says("waits for the values of Secret waiting/db in Secret windlass-secrets/windlass-app-waiting-part0-");
    assert_eq!(
        (app.index(), passwords(app)),
        ("0".to_owned(), ["one"; 2].map(String::from))
    );
    fleet.apply("hub", &values.to_string());
    app.wait();
    assert_eq!(passwords(app), ["two"; 2]);
}

fn lost_copy_is_made_again_or_holds_the_delivery(fleet: &mut Fleet) {
    for password in ["one", "two"] {
        App::new(fleet, "lost").place(&[&secret(password)], "");
    }
    fleet.kubectl(
        "hub",
        &format!(
            "delete {},kubernetes-fleet.io/parent-CRP=lost",
            values_for("snapshot")
        ),
    );
    restart_hub(fleet);
    let app = App::new(fleet, "lost");
    eventually("the latest version has its copy again", || copies(app) == 1);
    app.wait();
    app.run("windlass rollback $NS").unwrap();
    app.says("lacks the values of Secret lost/db");
    assert_eq!(passwords(app), ["two"; 2]);
}

fn agent_gets_lost_values_again(fleet: &Fleet) {
    let app = App::new(fleet, "agent");
    app.place(&[&secret("one")], "");
    fleet.without_agents(|| {
        fleet.kubectl(
            "hub",
            "delete secrets -n fleet-member-member-2 -l windlass.dev/values-for=work",
        );
        fleet.kubectl(
            MEMBERS[1],
            "delete secrets -n fleet-system -l windlass.dev/work-copy",
        );
        app.kubectl(MEMBERS[1], "delete secret db");
    });
    eventually("the agent repairs the Secret", || {
        passwords(app) == ["one"; 2]
    });
    app.wait();
}

fn copies_go_with_their_versions(fleet: &Fleet) {
    let app = App::new(fleet, "expiring");
    for (password, colour, expected) in [
        ("one", "red", 1),
        ("one", "blue", 1),
        ("two", "blue", 2),
        ("two", "red", 1),
    ] {
        app.place(
            &[&secret(password), &config_map("paint", colour)],
            "--set spec.revisionHistoryLimit=2",
        );
        eventually("the versions that stay have their copies", || {
            copies(app) == expected
        });
    }
    app.place(&[&config_map("paint", "red")], "--prune");
    let keys = |place: &str| {
        let all: Value = fleet
            .kubectl("hub", &format!("get secrets -n {place} -o json"))
            .parse()
            .unwrap();
        let own = all["items"].as_array().unwrap().iter();
        let own = own.filter(|it| {
            it["metadata"]["name"]
                .as_str()
                .unwrap()
                .contains("-expiring-")
        });
        own.filter_map(|it| it["data"].as_object())
            .flatten()
            .count()
    };
    assert_eq!(
        [keys("windlass-secrets"), keys("fleet-member-member-2")],
        [1, 0]
    );
    app.run("windlass remove $NS --yes").unwrap();
    assert_eq!(copies(app), 0);
}

fn envelope_with_values_stays_and_makes_no_new_version(fleet: &Fleet) {
    let app = App::new(fleet, "earlier");
    let [_, mut envelope, mut placement] = printed(app, "one");
    let objects = envelope["data"].as_object_mut().unwrap().values_mut();
    objects
        .filter(|it| it["kind"] == "Secret")
        .for_each(|it| it["stringData"] = json!({"password": "one"}));
    let content = digest(&envelope);
    envelope["metadata"]["labels"]["windlass.dev/content"] = json!(content);
    placement["spec"]["resourceSelectors"][0]["labelSelector"]["matchExpressions"][0]["values"] =
        json!([content]);
    fleet.apply("hub", &format!("{envelope}\n---\n{placement}"));
    app.wait();
    assert_eq!(passwords(app), ["one"; 2]);
    let stored = || fleet.get("hub", "clusterresourceenvelope earlier-part0", "{.data}");
    assert!(!stored().contains("secret-value:"));
    app.place(&[&secret("one")], "");
    assert!(stored().contains("secret-value:"));
    assert_eq!(app.index(), "0");
}

fn other_placements_skip_an_apps_values(fleet: &Fleet) {
    let app = App::new(fleet, "team");
    app.select(&[]);
    app.write(&[&secret("one")]);
    app.run("windlass place inner -n $NS -f $NS.yaml --timeout 90s")
        .unwrap();
    app.wait();
    let names = |cluster| app.on(cluster, "secrets", "{.items[*].metadata.name}");
    assert!(names("hub").starts_with("windlass-app-inner-part0-"));
    assert_eq!(MEMBERS.map(names), ["db"; 2]);
}

fn reference_that_a_user_writes_is_not_followed(fleet: &Fleet) {
    let app = App::new(fleet, "copied");
    let own =
        "{apiVersion: v1, kind: Secret, metadata: {name: own, namespace: $NS}, stringData: {a: b}}";
    app.select(&[&secret("one"), own]);
    app.wait();
    let path = r#"{.spec.selectedResources[?(@.metadata.name=="db")].data.password}"#;
    let reference = fleet.get("hub", "clusterresourcesnapshot copied-0-snapshot", path);
    has_all(&reference, &["secret-value:"]);
    let annotations = || MEMBERS.map(|it| app.on(it, "secret own", "{.metadata.annotations.copy}"));

    app.kubectl("hub", &format!("annotate secret own copy={reference}"));
    app.says("Secret copied/own refers to the value of a Secret");
    app.kubectl("hub", "annotate secret own copy-");
    app.wait();
    assert_eq!(app.index(), "0");

    let patch = format!("{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceOverride, metadata: {{name: copy, namespace: $NS}},
        spec: {{resourceSelectors: [{{group: '', version: v1, kind: Secret, name: own}}], policy: {{overrideRules: [
        {{clusterSelector: {{clusterSelectorTerms: []}}, jsonPatchOverrides: [
        {{op: add, path: /metadata/annotations, value: {{copy: '{reference}'}}}}]}}]}}}}}}");
    fleet.apply("hub", &app.text(&[&patch]));
    app.says("an override writes a reference to the value of a Secret into Secret copied/own");
    assert_eq!(annotations(), ["", ""]);
}

fn recover_compares_values_and_never_references(fleet: &mut Fleet) {
    for (colour, action) in [("red", "backup"), ("blue", "restore")] {
        App::new(fleet, "restored").place(&[&secret("one"), &config_map("paint", colour)], "");
        fleet.kill_hub();
        fleet.control(action, "hub");
        restart_hub(fleet);
    }
    let app = App::new(fleet, "restored");
    eventually("both clusters keep their version", || {
        crate::recover::kept(fleet, app.name) == "True True"
    });
    let recover = |flags: &str| {
        app.run(&format!(
            "windlass recover $NS --member-kubeconfig '{{cluster}}.kubeconfig' {flags}"
        ))
    };
    let changes = recover("").unwrap();
    has_all(
        &changes,
        &["member-1, member-2:", "ConfigMap restored/paint"],
    );
    assert!(!changes.contains("restored/db"), "{changes}");

    let copies = format!(
        "{},kubernetes-fleet.io/parent-CRP=restored",
        values_for("snapshot")
    );
    fleet.kubectl("hub", &format!("delete {copies}"));
    let missing = ["the values of Secret restored/db are missing"];
    has_all(&recover("").unwrap_or_else(|it| it), &missing);
    assert_eq!(passwords(app), ["one"; 2]);
}

/// The manual says to change to push mode first. In a direct change, the stand-in recreates all objects, so UIDs change.
fn kubefleets_agent_gets_values_when_it_replaces_ours(fleet: &Fleet) {
    let app = App::new(fleet, "replaced");
    app.place(&[&secret("marked")], "");
    fleet.kill_agent(MEMBERS[1]);
    let _agent = Agents::on_member(fleet, MEMBERS[1]);
    eventually("the Works have the value", || {
        let objects = fleet.objects_in_works();
        objects.contains("marked") && !objects.contains("secret-value:")
    });
    app.wait();
    assert_eq!(passwords(app), ["marked"; 2]);
}
