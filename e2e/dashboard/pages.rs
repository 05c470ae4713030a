//! Tests the content of the dashboard's pages.

use serde_json::json;
use windlass_tests::browser::{ENTER, TAB};
use windlass_tests::charts::{Chart, Helm, Web};
use windlass_tests::{eventually, manifests};

use super::{Bed, MARKUP};

/// Part of every value of the placed Secret, in plain text and in base64.
const SECRET: [&str; 2] = ["hunter", "aHVudGVy"];

/// The app `shop`. Its Role has markup in its name.
pub(super) fn shop(bed: &Bed, greeting: &str) {
    let objects = [
        json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "shop" } }),
        json!({ "apiVersion": "v1", "kind": "ConfigMap", "data": { "greeting": greeting },
            "metadata": { "name": "settings", "namespace": "shop", "annotations": { "note": MARKUP } } }),
        json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "login", "namespace": "shop" },
            "stringData": { "password": format!("{}-{greeting}", SECRET[0]) } }),
        json!({ "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role",
            "metadata": { "name": "<img id=injected src=x>&\"", "namespace": "shop" } }),
    ];
    let manifests = objects.map(|object| format!("---\n{object}\n")).concat();
    bed.fleet
        .try_kubectl("hub", "apply --server-side -f -", Some(&manifests))
        .unwrap();
}

/// A placement that selects the namespace with the placement's name.
pub(super) fn placement(name: &str, rest: &str) -> String {
    manifests::placement(name, rest).replace("/v1beta1", "/v1")
}

/// Changes one object, so that there is exactly one new version.
pub(super) fn greet(bed: &Bed, greeting: &str) {
    bed.kubectl(&format!(
        r#"patch cm settings -n shop -p {{"data":{{"greeting":"{greeting}"}}}}"#
    ));
}

fn has_no_secret(bed: &Bed) {
    let source = bed.source();
    assert!(
        !SECRET.iter().any(|value| source.contains(value)),
        "{source}"
    );
}

pub(super) fn cluster_list_can_be_filtered_and_sorted(bed: &mut Bed) {
    let browser = bed.open("/");
    browser.shows("main", "3 healthy");
    browser.shows("#c-member-1", "2 16 of 16 64 of 64 GiB");
    browser.fill("[name=selector]", &format!("stage in (prod){ENTER}"));
    browser.shows("main", "member-2");
    browser.click("Cluster");
    browser.shows("[aria-sort]", "Cluster");
    assert_eq!(
        browser.text("#table-Clusters tbody th"),
        "member-2 member-3"
    );
    assert_eq!(
        browser.eval("location.search"),
        "?selector=stage+in+%28prod%29&sort=name"
    );
    browser.fill("[name=selector]", &format!("{MARKUP}{ENTER}"));
    browser.shows("main", "is not a label selector");
    bed.inspect("selector");
}

pub(super) fn placement_list_shows_rollout_progress_live(bed: &mut Bed) {
    let browser = bed.open("/placements");
    browser.fill("[name=search]", "typed");
    shop(bed, "hello");
    bed.fleet.apply(
        "hub",
        &placement("shop", "strategy: {rollingUpdate: {maxUnavailable: 1}}"),
    );
    browser.shows("#p-shop", "Ready 3 ready version 0 on 3");
    greet(bed, "hi");
    browser.shows("#p-shop", "Ready 3 ready version 1 on 3");
    assert_eq!(
        browser.eval("document.activeElement.value"),
        "typed",
        "an update keeps focus and text"
    );
    let requests = browser.eval(
        "performance.getEntriesByType('resource').filter(r => !r.name.includes('/assets/')).length",
    );
    assert!(requests.as_u64().unwrap() < 2, "nothing polls: {requests}");
}

/// Makes member-2 reject the greeting `bad`, with markup in its message.
pub(super) fn reject_bad_greetings(bed: &Bed) {
    let rule = json!({ "apiGroups": [""], "apiVersions": ["v1"], "operations": ["*"], "resources": ["configmaps"] });
    let check = json!({ "expression": "object == null || object.?data.?greeting.orValue('') != 'bad'", "message": MARKUP });
    for (kind, spec) in [
        (
            "Policy",
            json!({ "matchConstraints": { "resourceRules": [rule] }, "validations": [check] }),
        ),
        (
            "PolicyBinding",
            json!({ "policyName": "polite", "validationActions": ["Deny"] }),
        ),
    ] {
        let object = json!({ "apiVersion": "admissionregistration.k8s.io/v1", "kind": format!("ValidatingAdmission{kind}"),
            "metadata": { "name": "polite" }, "spec": spec });
        bed.fleet.apply("member-2", &object.to_string());
    }
    eventually("the policy is in force", || {
        bed.fleet
            .try_kubectl(
                "member-2",
                "create cm probe --from-literal greeting=bad --dry-run=server",
                None,
            )
            .is_err()
    });
}

pub(super) fn failure_page_shows_the_error_from_the_cluster(bed: &mut Bed) {
    reject_bad_greetings(bed);
    let browser = bed.open("/placements/shop");
    greet(bed, "bad");
    browser.shows("#failures", "ConfigMap shop/settings member-2 Failed");
    browser.shows("#failures", MARKUP);
    browser.shows("#summary", "1 ready 1 behind 1 failed");
    browser.shows("#summary", "version 2 on 2 version 1 on 1");
    browser.shows("#summary", "Failed member-2 1 of 4 objects is not applied");
    browser.shows("#c-member-2", "Failed version 2");
    browser.shows("#c-member-2", "s ago, timeout in ");
    bed.inspect("failure");
    browser.click("ConfigMap shop/settings");
    browser.shows("#difference", "- greeting: hi + greeting: bad");
    browser.shows("#actual", MARKUP);
    bed.inspect("failed-object");
    // The rollout has not reached this cluster, so the earlier version is the desired one.
    bed.open("/placements/shop/clusters/member-3/object?kind=ConfigMap&in=shop&name=settings");
    browser.shows("#difference", "matches");
    bed.open("/").shows("#c-member-2", "Failed shop");
    browser.shows("#c-member-3", "Behind shop");
    bed.inspect("fleet");
    browser.click("member-3");
    browser.shows("#p-shop", "Behind version 1 version 2");
    bed.inspect("cluster");
    greet(bed, "hi");
    browser.shows("#p-shop", "Ready version 3 version 3 none Started");
}

pub(super) fn an_override_rolls_out_without_a_new_version(bed: &mut Bed) {
    let patch = json!({ "op": "replace", "path": "/data/greeting", "value": "bad" });
    let rule =
        json!({ "clusterSelector": { "clusterSelectorTerms": [] }, "jsonPatchOverrides": [patch] });
    let rude = json!({ "apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourceOverride",
        "metadata": { "name": "rude", "namespace": "shop" },
        "spec": { "placement": { "name": "shop" }, "policy": { "overrideRules": [rule] },
            "resourceSelectors": [{ "group": "", "version": "v1", "kind": "ConfigMap", "name": "settings" }] } });
    let browser = bed.open("/placements");
    bed.fleet.apply("hub", &rude.to_string());
    browser.shows("#p-shop", "1 ready 1 behind 1 failed version 3 on 3");
    bed.open("/placements/shop")
        .shows("#c-member-3", "changed overrides");
    let object = "object?kind=ConfigMap&in=shop&name=settings";
    bed.open(&format!("/placements/shop/clusters/member-2/{object}"))
        .shows("#difference", "- greeting: hi + greeting: bad");
    bed.open(&format!("/placements/shop/clusters/member-3/{object}"))
        .shows("#difference", "matches");
    bed.kubectl("delete resourceoverride rude -n shop");
    bed.open("/placements")
        .shows("#p-shop", "Ready 3 ready version 3 on 3");
}

pub(super) fn version_diff_redacts_secret_values(bed: &mut Bed) {
    let browser = bed.open("/placements/shop/versions");
    bed.kubectl(r#"patch secret login -n shop -p {"stringData":{"password":"hunter-2"}}"#);
    browser.shows("#v-4", "3 Compare with version 3");
    bed.inspect("versions");
    browser.click_on("#from0");
    browser.click_on("#to4");
    browser.click("Compare");
    browser.shows("main", "from version 0 to 4");
    browser.shows("main", "- greeting: hello + greeting: hi");
    browser.shows("main", "+ password: \"*** (after)\"");
    has_no_secret(bed);
    bed.inspect("diff");
}

pub(super) fn object_page_shows_a_live_diff_against_the_cluster(bed: &mut Bed) {
    let keep_drift = "strategy: {rollingUpdate: {maxUnavailable: 1}, applyStrategy: {whenToApply: IfNotDrifted}}";
    bed.fleet.apply("hub", &placement("shop", keep_drift));
    bed.kubectl("wait --for=condition=Ready crp/shop --timeout=1m");
    let browser = bed.open("/placements/shop/clusters/member-1");
    browser.shows("main", "Role shop/<img id=injected src=x>&\" Available");
    bed.inspect("objects");
    browser.click("Secret shop/login");
    browser.shows("#difference", "matches");
    let edit = |value: &str| {
        let patch =
            format!(r#"patch secret login -n shop -p {{"stringData":{{"password":"{value}"}}}}"#);
        bed.fleet.kubectl("member-1", &patch);
    };
    edit("hunter-3");
    browser.shows(
        "#difference",
        "- password: \"*** (before)\" + password: \"*** (after)\"",
    );
    has_no_secret(bed);
    bed.inspect("object");
    edit("hunter-2");
    browser.shows("#difference", "matches");
}

pub(super) fn pages_list_scheduling_decisions_and_events(bed: &mut Bed) {
    let prefer = "[{weight: 30, preference: {labelSelector: {matchLabels: {stage: canary}}}}]";
    let policy = format!(
        "policy: {{placementType: PickN, numberOfClusters: 1, affinity: {{clusterAffinity: \
         {{preferredDuringSchedulingIgnoredDuringExecution: {prefer}}}}}}}"
    );
    bed.kubectl("create namespace cache");
    bed.fleet.apply("hub", &placement("cache", &policy));
    let browser = bed.open("/placements/cache/scheduling");
    browser.shows("#c-member-1", "Chosen 30 0");
    browser.shows("#c-member-2", "Not chosen 0 0");
    browser.shows("h1", "Ready");
    bed.inspect("scheduling");
    bed.open("/placements/shop/events")
        .shows("tbody", "Warning");
    browser.shows("tbody", "Normal");
    bed.inspect("events");
}

pub(super) fn preview_page_shows_the_plan_for_an_edited_manifest(bed: &mut Bed) {
    let browser = bed.open("/placements/cache");
    browser.click("Preview a change");
    browser.shows("h1", "Preview");
    let manifest = browser.eval("document.querySelector('textarea').value");
    let edited = manifest
        .as_str()
        .unwrap()
        .replace("numberOfClusters: 1", "numberOfClusters: 2");
    let edited = format!("# {MARKUP}\n{edited}");
    browser.fill("textarea", &edited);
    browser.click_on("#preview");
    browser.shows("#plan", "add member-3");
    browser.shows("#c-member-1", "Kept 30");
    assert_eq!(
        browser.eval("document.querySelector('textarea').value"),
        edited
    );
    bed.inspect("preview");
    assert_eq!(
        bed.fleet
            .get("hub", "crp cache", "{.spec.policy.numberOfClusters}"),
        "1"
    );
    for (manifest, expected) in [
        (placement("shop", ""), "Secret shop/login"),
        (placement("cache", ""), "placementType is immutable"),
        ("[".repeat(1001), "more than 128 levels"),
        ("kind: [".to_owned(), "line 1: unclosed bracket"),
    ] {
        browser.fill("textarea", &manifest);
        browser.click_on("#preview");
        browser.shows("#plan", expected);
        has_no_secret(bed);
    }
}

pub(super) fn addons_page_shows_the_state_of_addons_and_repositories(bed: &mut Bed) {
    let (helm, web) = (Helm::new("dashboard"), Web::start());
    let template = "{apiVersion: v1, kind: ConfigMap, metadata: {name: agent}}";
    let chart = Chart::new("agent", "1.0.0")
        .with(&format!("description: '{MARKUP}'\n"))
        .file("templates/map.yaml", template);
    helm.pack("charts", &chart);
    let _ = helm.index("charts");
    web.serve("/charts", &helm.path("charts"));
    let browser = bed.open("/addons");
    let object = |kind: &str, name: &str, spec| {
        let object = json!({ "apiVersion": "addons.windlass.dev/v1alpha1", "kind": kind, "metadata": { "name": name }, "spec": spec });
        bed.fleet.apply("hub", &object.to_string());
    };
    object(
        "AddonRepository",
        "stable",
        json!({ "url": format!("{}/charts", web.url()) }),
    );
    object(
        "AddonRepository",
        "moved",
        json!({ "url": format!("{}/moved", web.url()) }),
    );
    let chart = json!({ "repository": "stable", "name": "agent" });
    object(
        "Addon",
        "agent",
        json!({ "chart": chart, "namespace": "agent", "placement": { "inline": {} } }),
    );
    browser.shows("#a-agent", "Ready stable/agent 1.0.0 addon-agent");
    browser.shows("#r-stable", "Ready");
    browser.shows("#r-moved", "404");
    browser.shows(
        "#Charts",
        &format!("agent Available stable 1.0.0 1 {MARKUP}"),
    );
    bed.inspect("addons");
}

pub(super) fn pages_can_be_navigated_by_keyboard(bed: &mut Bed) {
    let browser = bed.open("/placements?search=shop");
    // The first tab stop skips the header. The next are the news, two fields, their button, the table and its first link.
    let links = browser.eval("document.querySelectorAll('#news a').length");
    browser.press(&[TAB, ENTER]);
    browser.press(&vec![TAB; links.as_u64().unwrap() as usize]);
    browser.press(&[TAB, TAB, TAB, TAB, TAB, ENTER]);
    browser.shows("h1", "shop");
    browser.shows("#c-member-1 td:last-child time", " ago");
    browser.click_on("#exact");
    assert_eq!(
        browser.eval("document.querySelector('#c-member-1 td:last-child time').dateTime"),
        browser.text("#c-member-1 td:last-child time")
    );
    browser.click_on("#exact");
}
