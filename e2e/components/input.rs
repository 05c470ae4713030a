//! Bad input causes a condition that says what to do. Nothing is lost, and other components are unaffected.

use serde_json::{Value, json};

use super::Case;
use super::bed::{At, Bed, WORK, config_map, crd, message, part};

pub(super) fn all() -> Vec<Case> {
    cases![
        invalid_objects_are_reported_and_existing_ones_stay,
        unknown_kind_is_retried_until_its_crd_is_installed,
        too_many_references_or_objects_are_rejected,
        unreadable_spec_is_reported_without_blocking_other_components,
        generator_panic_is_reported_and_the_controller_survives,
        api_server_errors_do_not_quote_secret_values,
    ]
}

fn bare(kind: &str, metadata: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": kind, "metadata": metadata})
}

async fn invalid_objects_are_reported_and_existing_ones_stay(bed: &Bed) {
    let good = config_map("bad-good").with(json!({}));
    bed.thing("bad", json!({"objects": [good]})).await;
    bed.ready("bad").await;
    let at = config_map("bad-a");
    let annotated = |name, value| vec![at.treated(&[(name, value)], json!({}))];
    let home = At("v1", "Namespace", String::new(), "bad-home".into());
    let inside = At("v1", "ConfigMap", "bad-home".into(), "a".into());
    let novel = At("bad.example.com/v1", "Novel", WORK.into(), "a".into());
    let mut late = crd("bad.example.com", "novels", "Novel");
    late["metadata"]["annotations"] = json!({"things.parts.example.com/apply-order": "1"});
    let rows: Vec<(Vec<Value>, &str)> = vec![
        (
            vec![bare("ConfigMap", &json!({"generateName": "a-"}))],
            "a ConfigMap has generateName; set metadata.name instead",
        ),
        (vec![bare("ConfigMap", &json!({}))], "name"),
        (vec![json!({"metadata": {"name": "a"}})], "kind"),
        (vec![json!("text")], ""),
        (
            vec![bare("ConfigMap", &json!({"name": "Not A Name"}))],
            "Not A Name",
        ),
        (
            vec![at.with(json!({})), at.with(json!({"data": {"a": "b"}}))],
            "ConfigMap work/bad-a occurs twice",
        ),
        (
            annotated("adoption-policy", "maybe"),
            "must be one of if-unowned, never, always",
        ),
        (
            annotated("reconcile-policy", "no"),
            "must be one of on-object-change",
        ),
        (
            annotated("update-policy", "patch"),
            "must be one of replace",
        ),
        (annotated("delete-policy", "keep"), "must be one of delete"),
        (
            annotated("apply-order", "32768"),
            "must be a number from -32768 to 32767",
        ),
        (annotated("delete-order", "x"), "must be a number"),
        (
            annotated("reapply-interval", "soon"),
            "must be a duration such as",
        ),
        (annotated("purge-order", "1"), "is not supported; remove it"),
        (
            vec![
                home.treated(&[("apply-order", "1")], json!({})),
                inside.with(json!({})),
            ],
            "its apply-order must not be lower",
        ),
        (
            vec![late, novel.with(json!({}))],
            "its apply-order must not be lower",
        ),
        (
            vec![home.with(json!({"metadata": {"namespace": "x"}}))],
            "is cluster-scoped, but has a namespace",
        ),
    ];
    for (objects, words) in rows {
        let mut all = objects;
        all.push(config_map("bad-new").with(json!({})));
        bed.thing("bad", json!({"objects": all})).await;
        let status = bed.stands("bad", "Error/Error").await;
        let text = message(&status);
        assert!(!text.is_empty() && text.contains(words), "{words}: {text}");
        // The existing object stays on the cluster and in the inventory.
        assert!(bed.get(&config_map("bad-good")).await.is_some(), "{words}");
        let known = status["inventory"].as_array().unwrap();
        assert!(
            known.iter().any(|item| item["name"] == "bad-good"),
            "{words}"
        );
    }
    bed.thing(
        "bad",
        json!({"objects": [config_map("bad-good").with(json!({}))]}),
    )
    .await;
    let status = bed.ready("bad").await;
    assert_eq!(status["inventory"].as_array().unwrap().len(), 1);
}

async fn unknown_kind_is_retried_until_its_crd_is_installed(bed: &Bed) {
    let novel = At("late.example.com/v1", "Novel", WORK.into(), "a".into());
    bed.thing(
        "unknown",
        json!({"objects": [novel.with(json!({}))], "retryMs": 500}),
    )
    .await;
    let status = bed.stands("unknown", "Pending/Retrying").await;
    let expected = "the kind Novel of late.example.com/v1 does not exist on this cluster; install its CustomResourceDefinition";
    assert_eq!(message(&status), expected);
    bed.put(crd("late.example.com", "novels", "Novel")).await;
    bed.ready("unknown").await;
}

async fn too_many_references_or_objects_are_rejected(bed: &Bed) {
    let many: Vec<Value> = (0..1001)
        .map(|n| json!({"name": format!("c{n}")}))
        .collect();
    bed.thing("many", json!({"many": many})).await;
    let status = bed.stands("many", "Error/Error").await;
    assert_eq!(
        message(&status),
        "the spec has 1001 references; the limit is 1000"
    );
    // The component has more objects than an inventory can hold.
    bed.thing(
        "huge",
        json!({"objects": [config_map("huge-a").with(json!({}))]}),
    )
    .await;
    bed.ready("huge").await;
    bed.thing(
        "huge",
        json!({"objects": [config_map("huge-a").with(json!({}))], "copies": 6000}),
    )
    .await;
    let status = bed.stands("huge", "Error/Error").await;
    assert!(
        message(&status).contains("too large") || message(&status).contains("the limit is"),
        "{}",
        message(&status)
    );
    assert_eq!(
        status["inventory"].as_array().unwrap().len(),
        1,
        "what is there is known"
    );
    assert_eq!(bed.get(&config_map("huge-0")).await, None);
    bed.thing(
        "huge",
        json!({"objects": [config_map("huge-a").with(json!({}))], "copies": 0}),
    )
    .await;
    bed.ready("huge").await;
}

async fn unreadable_spec_is_reported_without_blocking_other_components(bed: &Bed) {
    // The schema accepts this spec, but the operator can't decode it.
    bed.thing("unread", json!({"timeoutMs": "soon"})).await;
    bed.thing(
        "beside",
        json!({"objects": [config_map("beside").with(json!({}))]}),
    )
    .await;
    bed.ready("beside").await;
    let status = bed.stands("unread", "Error/Error").await;
    assert!(
        message(&status).starts_with("it can't be read: Invalid type string"),
        "{}",
        message(&status)
    );
    bed.until("unread has an event", || async {
        bed.events("unread")
            .await
            .iter()
            .any(|event| event["type"] == "Warning")
    })
    .await;
    bed.thing("unread", json!({"timeoutMs": 60_000})).await;
    bed.ready("unread").await;
}

async fn generator_panic_is_reported_and_the_controller_survives(bed: &Bed) {
    // Cause more panics than the controller has workers.
    for n in 0..10 {
        bed.thing(
            &format!("panics-{n}"),
            json!({"fails": "panic: as it is meant to"}),
        )
        .await;
    }
    for n in 0..10 {
        let status = bed.stands(&format!("panics-{n}"), "Error/Error").await;
        assert!(
            message(&status).contains("code panicked"),
            "{}",
            message(&status)
        );
    }
    bed.thing("panics-0", json!({"fails": null})).await;
    bed.ready("panics-0").await;
}

async fn api_server_errors_do_not_quote_secret_values(bed: &Bed) {
    let secret = At("v1", "Secret", WORK.into(), "quoted".into());
    bed.put(secret.with(json!({"stringData": {"password": "s3cr3t with spaces"}})))
        .await;
    let object = part("quoted").with(json!({"metadata": {"labels": {"a": "$(secret)"}}}));
    bed.thing(
        "quoted",
        json!({"objects": [object], "secret": {"name": "quoted", "key": "password"}}),
    )
    .await;
    let status = bed.stands("quoted", "Error/Error").await;
    assert!(
        message(&status).contains("Part work/quoted"),
        "{}",
        message(&status)
    );
    assert!(!message(&status).contains("s3cr3t"), "{}", message(&status));
}
