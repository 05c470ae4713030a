//! The rows of the table in `crates/component/src/state.rs`, each reached by an action of a user.

use std::cell::Cell;
use std::time::Instant;

use serde_json::json;
use windlass_component::state::MISSING_AGAIN;

use super::Case;
use super::bed::{At, Bed, WORK, condition, config_map, message, part, thing};
use super::thing::asked;

pub(super) fn all() -> Vec<Case> {
    cases![
        new_component_goes_from_pending_through_processing_to_ready,
        component_waits_for_missing_config_maps_and_secrets,
        changed_reference_triggers_a_reconcile_before_the_next_retry,
        component_waits_for_a_custom_reference_type,
        changed_digest_restarts_processing,
        timeout_is_reported_and_clears_once_objects_are_ready,
        timeout_is_reported_before_the_next_retry,
        generator_and_hook_errors_are_reported_and_retried,
        suspended_component_applies_nothing,
        each_state_transition_emits_one_event,
    ]
}

async fn new_component_goes_from_pending_through_processing_to_ready(bed: &Bed) {
    let at = config_map("first");
    bed.thing(
        "first",
        json!({"objects": [at.with(json!({"data": {"a": "1"}}))]}),
    )
    .await;
    let status = bed.ready("first").await;
    let expected = ["Pending/FirstSeen", "Processing/Processing", "Ready/Ready"];
    bed.went("first", &expected).await;
    assert_eq!(status["note"], "all is well", "a hook's words");
    assert_eq!(
        (&status["appliedGeneration"], &status["revision"]),
        (&json!(1), &json!(1))
    );
    assert!(status.get("processingSince").is_none() && status.get("processingDeadline").is_none());
    assert_eq!(condition(&status, "Reconciling"), json!(null));
    let item = &status["inventory"][0];
    assert_eq!(
        (&item["phase"], &item["status"]),
        (&json!("Ready"), &json!("Current"))
    );
    assert_eq!(
        bed.field(&thing("first"), "/metadata/finalizers/0").await,
        "things.parts.example.com/finalizer"
    );
    // One reconcile follows at once, and perhaps one that was already due. The next comes after the requeue interval.
    let looks = || {
        asked("first")
            .iter()
            .filter(|state| *state == "Ready")
            .count()
    };
    bed.until("first is looked at once more", || async { looks() > 0 })
        .await;
    // A Thing with a short interval shows that the controller has had many chances to reconcile.
    bed.thing("ticks", json!({"requeueMs": 200, "timeoutMs": 60_000}))
        .await;
    bed.ready("ticks").await;
    bed.reconciled_again("ticks", 10).await;
    let at_first = looks();
    assert!(at_first <= 2, "{:?}", asked("first"));
    bed.reconciled_again("ticks", 10).await;
    assert_eq!(looks(), at_first, "{:?}", asked("first"));
    bed.delete(&thing("ticks")).await;
    bed.gone(&thing("ticks")).await;
}

async fn component_waits_for_missing_config_maps_and_secrets(bed: &Bed) {
    let (config, secret) = (
        config_map("waits-config"),
        At("v1", "Secret", WORK.into(), "waits-secret".into()),
    );
    let object = config_map("waits-made").with(json!({"data": {"a": "$(config)"}}));
    bed.thing(
        "waits",
        json!({"objects": [object], "timeoutMs": 600_000,
        "config": {"name": "waits-config", "key": "a"},
        "secret": {"name": "waits-secret", "key": "password"}}),
    )
    .await;
    let says = |words| says(bed, "waits", words);
    says("ConfigMap work/waits-config does not exist; create it").await;
    bed.put(config.with(json!({"data": {"b": "1"}}))).await;
    says("ConfigMap work/waits-config has no key a; add it").await;
    bed.put(config.with(json!({"data": {"a": "one"}}))).await;
    says("Secret work/waits-secret does not exist; create it").await;
    bed.put(secret.with(json!({"stringData": {"user": "x"}})))
        .await;
    says("Secret work/waits-secret has no key password; add it").await;
    let status = bed.stands("waits", "Pending/Retrying").await;
    assert_eq!(
        status.get("processingDigest"),
        None,
        "no digest before everything is loaded"
    );
    bed.put(secret.with(json!({"stringData": {"password": "s3cr3t-waits"}})))
        .await;
    bed.ready("waits").await;
    assert_eq!(bed.field(&config_map("waits-made"), "/data/a").await, "one");
    let expected = [
        "Pending/FirstSeen",
        "Pending/Retrying",
        "Processing/Processing",
        "Ready/Ready",
    ];
    bed.went("waits", &expected).await;
    // Delete the Secret again. The applied objects stay, and the timeout starts.
    bed.delete(&secret).await;
    let status = bed.stands("waits", "Pending/Retrying").await;
    assert!(status["processingSince"].is_string() && status["processingDigest"].is_string());
    assert_eq!(bed.field(&config_map("waits-made"), "/data/a").await, "one");
    bed.put(secret.with(json!({"stringData": {"password": "s3cr3t-other"}})))
        .await;
    bed.ready("waits").await;
}

async fn says(bed: &Bed, name: &str, words: &str) {
    bed.until(&format!("{name} says: {words}"), || async {
        message(&bed.field(&thing(name), "/status").await).contains(words)
    })
    .await;
}

/// No retry comes sooner than [`MISSING_AGAIN`], so one round that is faster proves the watch. A slow round proves
/// nothing on a busy machine, so another one follows.
async fn changed_reference_triggers_a_reconcile_before_the_next_retry(bed: &Bed) {
    for (kind, field, data) in [
        ("ConfigMap", "config", "data"),
        ("Secret", "secret", "stringData"),
    ] {
        let rounds = Cell::new(0);
        bed.until(&format!("a {kind} wakes its Thing"), || async {
            let name = format!("woken-{field}-{}", rounds.replace(rounds.get() + 1));
            let at = At("v1", kind, WORK.into(), name.clone());
            let begin = Instant::now();
            bed.thing(&name, json!({field: {"name": name, "key": "a"}}))
                .await;
            says(bed, &name, "does not exist").await;
            bed.put(at.with(json!({data: {"b": "1"}}))).await;
            says(bed, &name, "has no key a").await;
            bed.put(at.with(json!({data: {"a": "1"}}))).await;
            bed.ready(&name).await;
            begin.elapsed() < MISSING_AGAIN
        })
        .await;
    }
}

async fn component_waits_for_a_custom_reference_type(bed: &Bed) {
    let lease = At("coordination.k8s.io/v1", "Lease", WORK.into(), "own".into());
    let object = config_map("own-made").with(json!({"data": {"a": "$(holder)"}}));
    bed.thing("own", json!({"objects": [object], "holder": {"lease": ""}, "requeueMs": 300, "timeoutMs": 60_000})).await;
    let status = bed.stands("own", "Pending/Retrying").await;
    assert_eq!(message(&status), "spec.holder: nobody holds it");
    for holder in ["anna", "bert"] {
        bed.put(lease.with(json!({"spec": {"holderIdentity": holder}})))
            .await;
        bed.field_is(&config_map("own-made"), "/data/a", json!(holder))
            .await;
    }
    let status = bed.ready("own").await;
    assert_eq!(status["revision"], 2);
}

async fn changed_digest_restarts_processing(bed: &Bed) {
    let secret = At("v1", "Secret", WORK.into(), "anew-secret".into());
    bed.put(secret.with(json!({"stringData": {"password": "s3cr3t-1"}})))
        .await;
    let spec = |value: &str| {
        json!({"objects": [config_map("anew").with(json!({"data": {"a": value}}))],
        "secret": {"name": "anew-secret", "key": "password"}})
    };
    bed.thing("anew", spec("1")).await;
    let mut digest = bed.ready("anew").await["processingDigest"].clone();
    let restarts = || {
        bed.history("anew")
            .iter()
            .filter(|stand| *stand == "Pending/Restarting")
            .count()
    };
    for (what, revision) in [("spec", 2), ("annotation", 3), ("secret", 4)] {
        match what {
            "spec" => bed.thing("anew", spec("2")).await,
            "annotation" => {
                bed.patch(
                    &thing("anew"),
                    json!({"metadata": {"annotations": {"note": "x"}}}),
                )
                .await;
            }
            _ => {
                bed.put(secret.with(json!({"stringData": {"password": "s3cr3t-2"}})))
                    .await;
            }
        }
        bed.field_is(&thing("anew"), "/status/revision", json!(revision))
            .await;
        let status = bed.ready("anew").await;
        assert_ne!(status["processingDigest"], digest, "{what}");
        digest = status["processingDigest"].clone();
        bed.until("anew was seen to start anew", || async {
            restarts() == revision - 1
        })
        .await;
    }
    // Metadata that doesn't affect the objects doesn't change the digest.
    let noise = json!({"metadata": {"labels": {"a": "b"},
        "annotations": {"windlass.dev/note": "x", "kubectl.kubernetes.io/last-applied-configuration": "{}"}}});
    bed.patch(&thing("anew"), noise).await;
    bed.patch(
        &thing("anew"),
        json!({"metadata": {"annotations": {"note": null}}}),
    )
    .await;
    bed.field_is(&thing("anew"), "/status/revision", json!(5))
        .await;
}

async fn timeout_is_reported_and_clears_once_objects_are_ready(bed: &Bed) {
    let at = part("late");
    bed.unready_part("late").await;
    bed.thing(
        "late",
        json!({"objects": [at.with(json!({"spec": {}}))], "timeoutMs": 8000}),
    )
    .await;
    let status = bed.stands("late", "Processing/Processing").await;
    assert!(
        message(&status).contains("Part work/late: not yet"),
        "{}",
        message(&status)
    );
    let status = bed.stands("late", "Error/Timeout").await;
    assert_eq!(condition(&status, "Stalled")["reason"], "Timeout");
    assert_eq!(condition(&status, "Ready")["status"], "False");
    assert!(
        message(&status).starts_with("Not ready within 8s: "),
        "{}",
        message(&status)
    );
    // The controller keeps working after the timeout.
    bed.part_is("late", true).await;
    let status = bed.ready("late").await;
    assert_eq!(
        (condition(&status, "Stalled"), status.get("processingSince")),
        (json!(null), None)
    );
    // The timeout also applies to a component that was ready before.
    bed.part_is("late", false).await;
    let status = bed.stands("late", "Processing/Processing").await;
    assert!(status["processingSince"].is_string());
    assert_eq!(
        status["inventory"][0]["phase"], "Ready",
        "an object that was ready keeps its phase"
    );
    bed.stands("late", "Error/Timeout").await;
    bed.part_is("late", true).await;
    bed.ready("late").await;
}

async fn timeout_is_reported_before_the_next_retry(bed: &Bed) {
    // The next retry is in ten minutes, but the timeout is reported on time.
    bed.thing(
        "between",
        json!({"fails": "passing: come back later", "timeoutMs": 8000, "retryMs": 600_000}),
    )
    .await;
    let status = bed.stands("between", "Pending/Retrying").await;
    assert_eq!(message(&status), "come back later");
    let status = bed.stands("between", "Pending/Timeout").await;
    assert_eq!(condition(&status, "Stalled")["status"], "True");
}

async fn generator_and_hook_errors_are_reported_and_retried(bed: &Bed) {
    bed.thing(
        "errs",
        json!({"fails": "lasting: the chart has no such value", "timeoutMs": 8000}),
    )
    .await;
    let status = bed.stands("errs", "Error/Error").await;
    assert_eq!(message(&status), "the chart has no such value");
    assert_eq!(
        condition(&status, "Reconciling")["status"],
        "True",
        "it is tried again"
    );
    bed.stands("errs", "Error/Timeout").await;
    bed.thing("errs", json!({"fails": null, "timeoutMs": 60_000}))
        .await;
    bed.ready("errs").await;
    // The retry interval is the time between two attempts.
    bed.thing(
        "tries",
        json!({"fails": "passing: not yet", "retryMs": 300}),
    )
    .await;
    bed.until("tries was tried again and again", || async {
        asked("tries").len() > 12
    })
    .await;
    bed.stands("tries", "Pending/Retrying").await;
    // Errors of hooks are treated like those of the generator.
    bed.thing("hooked", json!({"stopsAt": "PreReconcile"}))
        .await;
    assert_eq!(
        message(&bed.stands("hooked", "Pending/Retrying").await),
        "stopped at PreReconcile"
    );
    bed.thing("hooked", json!({"stopsAt": "PostReconcile"}))
        .await;
    assert_eq!(
        message(&bed.stands("hooked", "Pending/Retrying").await),
        "stopped at PostReconcile"
    );
    bed.thing("hooked", json!({"stopsAt": null})).await;
    bed.ready("hooked").await;
}

async fn suspended_component_applies_nothing(bed: &Bed) {
    let objects = json!([config_map("still").with(json!({}))]);
    bed.thing(
        "still",
        json!({"suspended": true, "objects": objects, "timeoutMs": 500}),
    )
    .await;
    let status = bed.stands("still", "Pending/Suspended").await;
    assert!(status.get("processingSince").is_none());
    assert_eq!(bed.get(&config_map("still")).await, None);
    bed.thing(
        "still",
        json!({"suspended": false, "objects": objects, "timeoutMs": 60_000}),
    )
    .await;
    bed.ready("still").await;
}

async fn each_state_transition_emits_one_event(bed: &Bed) {
    let at = part("told");
    bed.unready_part("told").await;
    bed.thing(
        "told",
        json!({"objects": [at.with(json!({}))], "timeoutMs": 8000}),
    )
    .await;
    bed.stands("told", "Error/Timeout").await;
    bed.part_is("told", true).await;
    let status = bed.ready("told").await;
    let reasons = ["FirstSeen", "Processing", "Timeout", "Ready"];
    bed.until("told has its events", || async {
        bed.events("told").await.len() >= reasons.len()
    })
    .await;
    let events = bed.events("told").await;
    for reason in reasons {
        let of: Vec<_> = events
            .iter()
            .filter(|event| event["reason"] == reason)
            .collect();
        assert_eq!(of.len(), 1, "{reason}: {events:#?}");
        let expected = if reason == "Timeout" {
            "Warning"
        } else {
            "Normal"
        };
        assert_eq!(of[0]["type"], expected, "{reason}");
        let digest = &of[0]["metadata"]["annotations"]["things.parts.example.com/digest"];
        assert_eq!(*digest, status["processingDigest"], "{reason}");
    }
    assert_eq!(events.len(), reasons.len(), "{events:#?}");
}
