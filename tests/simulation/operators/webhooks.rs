//! A controller completes its webhooks while versions arrive, and while a person switches one off.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::{Value, json};

use super::{APP, BOTH_MODES, Trial, Verdict, edit, ensure, has_fields, live, play};
use crate::fleet::Fleet;
use crate::net::{once_in, one_of};

const VERSIONS: u64 = 12;

fn rules(resource: &str) -> Value {
    json!([{ "apiGroups": ["example.com"], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": [resource],
        "scope": "*" }])
}

/// The first webhook is lenient and empty until its controller runs. The second one only lacks its certificate.
fn manifest(version: u64) -> Value {
    let webhook = |name: &str, certificate: &str, rules: Value| {
        json!({ "name": name, "sideEffects": "None", "admissionReviewVersions": ["v1"], "timeoutSeconds": version,
            "clientConfig": { "service": { "name": APP, "namespace": APP }, "caBundle": certificate }, "rules": rules })
    };
    let mut lenient = webhook("lenient.example.com", "dGJk", json!([]));
    lenient["failurePolicy"] = json!("Ignore");
    json!({ "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": { "name": APP }, "webhooks": [lenient, webhook("strict.example.com", "", rules("gateways"))] })
}

fn completion(certificate: &str) -> Value {
    json!({ "/webhooks/0/clientConfig/caBundle": certificate, "/webhooks/1/clientConfig/caBundle": certificate,
        "/webhooks/0/failurePolicy": "Fail", "/webhooks/0/rules": rules("routes") })
}

fn switch_off(trial: &mut Trial, member: &str) {
    let switches = [
        json!({ "/webhooks/1/failurePolicy": "Ignore" }),
        json!({ "/webhooks/1/rules": [] }),
        json!({ "/webhooks/1/matchConditions": [{ "name": "off", "expression": "false" }] }),
        json!({ "/webhooks/1/namespaceSelector": { "matchLabels": { "never": "set" } } }),
    ];
    let switch = one_of(&mut trial.random, &switches.each_ref());
    trial.net.note(|| format!("STEP {member} gets {switch}"));
    edit(
        trial.fleet.server(member),
        &manifest(1),
        "kubectl-edit",
        switch,
    );
}

/// Whether all members have the strict webhook of the last version.
fn are_switched_on(fleet: &Fleet) -> bool {
    fleet.members().into_iter().all(|member| {
        let object = live(fleet.server(member), &manifest(1)).unwrap_or_default();
        let webhook = &object["webhooks"][1];
        webhook["timeoutSeconds"] == VERSIONS
            && webhook["failurePolicy"] == "Fail"
            && webhook["rules"] == rules("gateways")
            && webhook["matchConditions"][0].is_null()
            && webhook["namespaceSelector"]["matchLabels"].is_null()
    })
}

async fn complete_and_switch_off(trial: &mut Trial) -> Verdict {
    let completed = Arc::new(Mutex::new(BTreeMap::<&str, Value>::new()));
    let expected = Arc::clone(&completed);
    trial.require(move |fleet| {
        expected.lock().iter().try_for_each(|(member, fields)| {
            let object = live(fleet.server(member), &manifest(1)).unwrap_or_default();
            ensure(has_fields(&object, fields), || {
                format!("{member} has lost some of {fields}: {object}")
            })
        })
    });
    let complete = |trial: &mut Trial, member| {
        let fields = completion(one_of(&mut trial.random, &["b25l", "dHdv", "c2l4"]));
        if edit(
            trial.fleet.server(member),
            &manifest(1),
            "operator",
            &fields,
        ) {
            trial.net.note(|| format!("STEP {member} gets {fields}"));
            completed.lock().insert(member, fields);
        }
    };
    trial.start_faults();
    for version in 1..=VERSIONS {
        trial.publish(&manifest(version));
        trial.crash();
        trial.pause().await;
        let member = trial.any_member();
        match once_in(&mut trial.random, 3) {
            true => switch_off(trial, member),
            false => complete(trial, member),
        }
        trial.pause().await;
    }
    trial
        .until("the last version is on", are_switched_on)
        .await?;
    // No version follows, so only a revert can undo this.
    for member in trial.fleet.members() {
        complete(trial, member);
        switch_off(trial, member);
    }
    trial.crash();
    trial
        .until("the webhooks are on again", are_switched_on)
        .await?;
    trial.rest().await
}

#[test]
fn completed_webhooks_stay_and_one_that_is_switched_off_is_restored() {
    play(BOTH_MODES, complete_and_switch_off);
}
