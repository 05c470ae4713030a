//! Tests which objects report their own readiness.

use serde_json::{Value, json};
use windlass_status::health::is_tracked;

use super::says;

/// The status of a tracked object determines the availability of its placement.
#[test]
fn only_custom_resources_that_report_readiness_are_tracked() {
    let says = |kind: &str| says(&[(kind, "False", "")]);
    let odd = |conditions: Value| json!({"status": {"conditions": conditions}});
    let rows = [
        ("no status", "x.io/v1", "Foo", json!({}), false),
        ("Ready", "x.io/v1", "Foo", says("Ready"), true),
        ("Available", "x.io/v1", "Foo", says("Available"), true),
        ("Reconciling", "x.io/v1", "Foo", says("Reconciling"), true),
        ("Stalled", "x.io/v1", "Foo", says("Stalled"), true),
        (
            "not a standard one",
            "x.io/v1",
            "Foo",
            says("Synced"),
            false,
        ),
        ("another case", "x.io/v1", "Foo", says("ready"), false),
        (
            "Degraded of others",
            "x.io/v1",
            "Foo",
            says("Degraded"),
            false,
        ),
        (
            "no list",
            "x.io/v1",
            "Foo",
            odd(json!({"Ready": true})),
            false,
        ),
        (
            "not objects",
            "x.io/v1",
            "Foo",
            odd(json!(["Ready"])),
            false,
        ),
        (
            "no status at all",
            "x.io/v1",
            "Foo",
            json!({"status": 5}),
            false,
        ),
        (
            "one of them can't be read",
            "x.io/v1",
            "Foo",
            odd(json!([5, {"type": "Ready", "status": "True"}])),
            true,
        ),
        (
            "of a CRD",
            "gateway.networking.k8s.io/v1",
            "Foo",
            says("Ready"),
            true,
        ),
        ("built in", "batch/v1", "Job", says("Ready"), false),
        ("the core group", "v1", "Pod", says("Ready"), false),
        (
            "served",
            "apiregistration.k8s.io/v1",
            "APIService",
            says("Available"),
            false,
        ),
        (
            "ours",
            "workloads.windlass.dev/v1alpha1",
            "Runtime",
            json!({}),
            true,
        ),
        (
            "ours, Degraded",
            "addons.windlass.dev/v1alpha1",
            "AddonChart",
            says("Degraded"),
            true,
        ),
        (
            "ours, silent",
            "addons.windlass.dev/v1alpha1",
            "AddonChart",
            json!({}),
            false,
        ),
        (
            "of a group that ends alike",
            "notwindlass.dev/v1",
            "Runtime",
            json!({}),
            false,
        ),
    ];
    for (what, version, kind, mut object, expected) in rows {
        object["apiVersion"] = json!(version);
        object["kind"] = json!(kind);
        assert_eq!(is_tracked(&object), expected, "{what}");
    }
}
