//! What a controller completes in webhooks, APIServices and conversions.

use serde_json::{Value, json};
use windlass_tests::{Fleet, eventually};

use super::{App, MEMBER, MUTATING, VALIDATING, edit, get, rest, restart, rule, webhooks};

const CA: &str = "/webhooks/0/clientConfig/caBundle";
const POLICY: &str = "/webhooks/0/failurePolicy";
const RULES: &str = "/webhooks/0/rules";

/// The validating webhook is lenient and wide until its controller runs. The mutating one is empty.
fn unfinished(name: &'static str) -> App {
    let lenient = json!({"failurePolicy": "Ignore", "clientConfig": {"caBundle": "dGJk"},
        "rules": [rule("*", &["routes", "gateways"])]});
    let empty = json!({"clientConfig": {"caBundle": ""}, "rules": [], "namespaceSelector": {}});
    App::new(
        name,
        [
            webhooks(VALIDATING, name, &lenient),
            webhooks(MUTATING, name, &empty),
        ],
    )
}

fn complete(fleet: &Fleet, app: &App) {
    let exclusion = json!({"key": "example.com/exclude", "operator": "DoesNotExist"});
    let fields = json!({CA: "Y2E=", POLICY: "Fail", "/webhooks/0/clientConfig/service/path": "/check",
        RULES: [rule("v1", &["gateways", "gateways/status"]), rule("v1", &["routes"])],
        "/webhooks/0/namespaceSelector": {"matchExpressions": [exclusion]}});
    for object in &app.objects {
        edit(fleet, object, "operator", &fields);
    }
}

fn contents(fleet: &Fleet, app: &App) -> Vec<String> {
    Vec::from_iter(app.objects.iter().map(|it| get(fleet, it, "{.webhooks}")))
}

pub(super) fn completed_webhooks_stay_with_every_apply_strategy(fleet: &mut Fleet) {
    let full = "FullComparison";
    for (name, strategy) in [
        ("always", json!({})),
        ("unforced", json!({"type": "ServerSideApply"})),
        ("undrifted", json!({"whenToApply": "IfNotDrifted"})),
        ("full", json!({"comparisonOption": full})),
    ] {
        let mut app = unfinished(name);
        app.strategy = json!({"applyStrategy": strategy});
        app.place(fleet);
        complete(fleet, &app);
        let (completed, versions) = (contents(fleet, &app), app.resource_versions(fleet));
        app.assert_untouched(fleet, &versions);
        restart(fleet);
        app.assert_untouched(fleet, &versions);
        let drift = app.status(
            fleet,
            "{.status.placementStatuses[*].driftedPlacements[*].kind}",
        );
        assert!(
            !drift.contains("Webhook"),
            "{name}: {}",
            app.status(fleet, "{.status}")
        );

        for _ in 0..2 {
            app.place(fleet);
            assert_eq!(contents(fleet, &app), completed, "{name}");
        }
        app.strategy = json!({"applyStrategy": {"type": "ReportDiff"}});
        app.write(fleet);
        eventually("it is compared", || {
            app.status(fleet, "{.status}").contains("DiffReported")
        });
        rest(fleet);
        assert_eq!(
            app.status(fleet, "{.status.placementStatuses[*].diffedPlacements}"),
            ""
        );
        app.remove(fleet);
    }
}

pub(super) fn changed_value_of_the_manifest_arrives(fleet: &Fleet) {
    let mut app = unfinished("rotated");
    app.place(fleet);
    complete(fleet, &app);
    let state = |app: &App| {
        let path = "{.webhooks[0].clientConfig.caBundle} {.webhooks[0].failurePolicy} {.webhooks[0].rules[*].resources}";
        get(fleet, &app.objects[0], path)
    };
    let both = r#"["gateways","gateways/status"] ["routes"]"#;
    for (pointer, value, expected) in [
        (CA, json!("bmV3"), format!("bmV3 Fail {both}")),
        (
            RULES,
            json!([rule("*", &["routes"])]),
            r#"bmV3 Fail ["routes"]"#.to_owned(),
        ),
        (POLICY, json!("Fail"), r#"bmV3 Fail ["routes"]"#.to_owned()),
        (
            POLICY,
            json!("Ignore"),
            r#"bmV3 Ignore ["routes"]"#.to_owned(),
        ),
    ] {
        *app.objects[0].pointer_mut(pointer).unwrap() = value;
        app.place(fleet);
        assert_eq!(state(&app), expected);
    }
    app.remove(fleet);
}

pub(super) fn certificates_of_an_api_service_and_a_conversion_stay(fleet: &Fleet) {
    let service = json!({"name": "check", "namespace": "served"});
    let api = json!({"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService",
        "metadata": {"name": "v1.served.example.com"},
        "spec": {"group": "served.example.com", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1,
            "service": service, "caBundle": "dGJk"}});
    let crd = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "flows.converted.example.com"},
        "spec": {"group": "converted.example.com", "scope": "Namespaced", "names": {"kind": "Flow", "plural": "flows"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}}],
            "conversion": {"strategy": "Webhook", "webhook": {"conversionReviewVersions": ["v1"],
                "clientConfig": {"service": service, "caBundle": "Cg=="}}}}});
    let mut app = App::new("served", [api.clone(), crd.clone()]);
    app.publish(fleet);
    edit(fleet, &api, "injector", &json!({"/spec/caBundle": "Y2E="}));
    edit(
        fleet,
        &crd,
        "injector",
        &json!({"/spec/conversion/webhook/clientConfig/service/path": "/convert"}),
    );
    let specs = || [&api, &crd].map(|it| get(fleet, it, "{.spec}"));
    let completed = specs();
    rest(fleet);
    assert_eq!(specs(), completed);
    app.publish(fleet);
    assert_eq!(specs(), completed);
    // An API whose server is missing would keep every Namespace from being deleted.
    app.remove(fleet);
}

pub(super) fn switching_a_webhook_off_is_drift(fleet: &Fleet) {
    let never = json!({"matchLabels": {"never": "set"}});
    let rows: [(&str, &str, &str, Value); 8] = [
        ("lenient", "operator", POLICY, json!("Ignore")),
        ("ruleless", "operator", RULES, json!([])),
        (
            "narrowed",
            "operator",
            RULES,
            json!([rule("v1", &["routes"])]),
        ),
        (
            "misdirected",
            "operator",
            "/webhooks/0/clientConfig/service/name",
            json!("other"),
        ),
        ("hookless", "operator", "/webhooks", json!([])),
        (
            "unmatched",
            "operator",
            "/webhooks/0/matchConditions",
            json!([{"name": "off", "expression": "false"}]),
        ),
        (
            "unselected",
            "kubectl-edit",
            "/webhooks/0/namespaceSelector",
            never.clone(),
        ),
        (
            "unlabelled",
            "kubectl-edit",
            "/webhooks/0/objectSelector",
            never,
        ),
    ];
    for (name, writer, pointer, value) in rows {
        let object = webhooks(
            VALIDATING,
            name,
            &json!({"rules": [rule("*", &["routes", "gateways"])]}),
        );
        let mut app = App::new(name, [object.clone()]);
        app.place(fleet);
        let (before, switch) = (contents(fleet, &app), json!({pointer: value}));
        edit(fleet, &object, writer, &switch);
        eventually(&format!("{name} is reverted"), || {
            contents(fleet, &app) == before
        });

        app.strategy = json!({"applyStrategy": {"whenToApply": "IfNotDrifted"}});
        app.write(fleet);
        rest(fleet);
        edit(fleet, &object, writer, &switch);
        eventually(&format!("{name} is reported"), || {
            app.failure(fleet).contains("has drifted at /webhooks")
        });
        app.remove(fleet);
    }
}

pub(super) fn webhook_is_switched_on_and_keeps_its_selector_after_kubectl_replace(fleet: &Fleet) {
    let selector = json!({"namespaceSelector": {"matchLabels": {"guarded": "yes"}}});
    let mut file = webhooks(VALIDATING, "replaced", &selector);
    fleet.apply(MEMBER, &file.to_string());
    let mut app = App::new("replaced", [webhooks(VALIDATING, "replaced", &json!({}))]);
    app.place(fleet);
    let before = contents(fleet, &app);
    file["webhooks"][0]["failurePolicy"] = json!("Ignore");
    file["webhooks"][0]["matchConditions"] = json!([{"name": "off", "expression": "false"}]);
    file["metadata"]["resourceVersion"] = get(fleet, &file, "{.metadata.resourceVersion}").into();
    let replaced = fleet.try_kubectl(MEMBER, "replace -f -", Some(&file.to_string()));
    replaced.unwrap();
    eventually("only the switches are reverted", || {
        contents(fleet, &app) == before
    });
    app.remove(fleet);
}

pub(super) fn selector_from_before_a_takeover_stays(fleet: &Fleet) {
    let selector = json!({"namespaceSelector": {"matchLabels": {"guarded": "yes"}}});
    fleet.apply(
        MEMBER,
        &webhooks(VALIDATING, "taken", &selector).to_string(),
    );
    let object = webhooks(VALIDATING, "taken", &json!({}));
    let mut app = App::new("taken", [object.clone()]);
    app.place(fleet);
    let before = contents(fleet, &app);
    assert!(before[0].contains("guarded"), "{before:?}");
    edit(fleet, &object, "kubectl", &json!({POLICY: "Ignore"}));
    eventually("only the new switch is reverted", || {
        contents(fleet, &app) == before
    });
    app.place(fleet);
    assert_eq!(contents(fleet, &app), before);
    app.remove(fleet);
}
