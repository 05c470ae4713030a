//! Reaches the rows of the operator's table (`crates/operator/src/evaluate.rs`) on a real cluster.

use serde_json::json;
use windlass_tests::{Group, eventually, scenarios};

use super::bed::{
    APPLY_FAILED, AT_ZERO, AVAILABLE, Bed, CHECK_FAILED, NAMESPACE, NO_PODS, NONE_ASKED_FOR,
    PENDING, PLANE, PROGRESSING, READY, SECRET_MISSING, TOO_LATE, UNAVAILABLE, crashing,
};

pub(super) fn tests() -> Group {
    scenarios! { || Bed::up("runtimes-rows", "12");
        a_runtime_becomes_ready,
        missing_secrets_are_reported_until_they_are_created,
        running_deployment_is_unchanged_while_its_secret_is_missing after [
            missing_secrets_are_reported_until_they_are_created,
        ],
        a_foreign_object_is_left_alone,
        terminating_deployment_is_recreated_once_it_is_gone after [a_foreign_object_is_left_alone],
        runtime_scales_to_zero_and_back after [a_runtime_becomes_ready],
        runtime_is_not_ready_during_a_rollout after [a_runtime_becomes_ready],
        unschedulable_or_crashing_pods_exceed_the_progress_deadline,
        exceeded_quota_is_reported_as_a_replica_failure,
        forbidden_secret_lookup_affects_only_runtimes_with_secrets after [
            a_runtime_becomes_ready,
            missing_secrets_are_reported_until_they_are_created,
        ],
    }
    .build()
}

/// Covers rows 10 to 12 of the operator's table.
fn a_runtime_becomes_ready(bed: &Bed) {
    let watched = bed.recorder();
    bed.without_controllers(|| {
        bed.apply("plain", &json!({"replicas": 2}));
        bed.stands("plain", PENDING, UNAVAILABLE);
    });
    bed.stands("plain", READY, AVAILABLE);
    bed.tells("plain", &["RuntimeProgressing", "RuntimeReady"]);
    eventually("all that it said is recorded", || {
        let said = watched.said("plain");
        let has = |row: &str| said.iter().any(|said| said.1 == row);
        // Before the first reconcile, `observedGeneration` is -1.
        said[0].0 == -1 && [PENDING, READY].into_iter().all(has)
    });
    let status = bed.object(&format!("rt plain -n {NAMESPACE}"))["status"].clone();
    for (field, expected) in [
        ("desiredReplicas", json!(2)),
        ("readyReplicas", json!(2)),
        ("availableReplicas", json!(2)),
        ("currentImage", json!("registry.example.com/chat:v1")),
        ("endpoint", json!("http://plain.ai.svc.cluster.local:9000")),
    ] {
        assert_eq!(status[field], expected, "{field}");
    }
    let shown = bed.kubectl(&format!("get rt plain -n {NAMESPACE}"));
    let words: Vec<&str> = shown.split_whitespace().collect();
    assert_eq!(
        words[..8],
        [
            "NAME",
            "READY",
            "DESIRED",
            "AVAILABLE",
            "PROVIDER",
            "MODEL",
            "IMAGE",
            "AGE"
        ]
    );
    assert_eq!(
        words[8..15],
        [
            "plain",
            "True",
            "2",
            "2",
            "openai",
            "gpt-4o-mini",
            "registry.example.com/chat:v1"
        ]
    );
}

/// Covers row 3 of the operator's table. Once the Secrets exist, the Runtime becomes ready without an edit.
fn missing_secrets_are_reported_until_they_are_created(bed: &Bed) {
    let refers = json!({"provider": {"type": "openai", "model": "m",
        "credentialsSecretRef": {"name": "keys", "key": "token"},
        "secretRefs": [{"name": "more", "key": "token", "env": "MORE"}]}, "imagePullSecrets": [{"name": "pull"}]});
    bed.apply("keyed", &refers);
    bed.stands("keyed", SECRET_MISSING, UNAVAILABLE);
    for type_ in ["ConfigurationValid", "Ready", "Degraded", "Stalled"] {
        let words = bed.message("keyed", type_);
        assert!(
            words.starts_with("Secrets keys, more, pull are missing in namespace ai: create them"),
            "{type_}: {words}"
        );
    }
    bed.tells("keyed", &["!ConfigurationInvalid", "!RuntimeDegraded"]);
    for kind in ["cm", "sa", "svc", "deploy", "pdb"] {
        let found = bed.get(
            &format!("{kind} -n {NAMESPACE}"),
            "{.items[*].metadata.name}",
        );
        assert!(
            !found.split(' ').any(|name| name == "keyed"),
            "{kind}: {found}"
        );
    }
    bed.secret("more", "a");
    bed.secret("pull", "b");
    eventually("only one is missing", || {
        bed.message("keyed", "Ready")
            .starts_with("Secret keys is missing in namespace ai: create it")
    });
    assert_eq!(bed.events("keyed").len(), 2, "another message is no news");
    bed.secret("keys", "c");
    bed.stands("keyed", READY, AVAILABLE);
    let told = bed.events("keyed");
    assert!(told.contains(&"RuntimeRecovered".to_owned()), "{told:?}");
    eventually("it tells that it is ready", || {
        bed.events("keyed").last().unwrap() == "RuntimeReady"
    });
}

/// Covers row 3 of the operator's table, for a Runtime that already runs.
fn running_deployment_is_unchanged_while_its_secret_is_missing(bed: &Bed) {
    bed.kubectl(&format!("delete secret keys -n {NAMESPACE}"));
    bed.stands("keyed", SECRET_MISSING, AVAILABLE);
    bed.patch("keyed", &json!({"image": {"tag": "v2"}, "replicas": 3}));
    bed.stands("keyed", SECRET_MISSING, AVAILABLE);
    let deployment = bed.object(&format!("deploy keyed -n {NAMESPACE}"));
    assert_eq!(deployment["status"]["availableReplicas"], 1);
    assert_eq!(deployment["spec"]["replicas"], 1);
    let image = deployment.pointer("/spec/template/spec/containers/0/image");
    assert_eq!(image.unwrap(), "registry.example.com/chat:v1");
    bed.secret("keys", "c");
    bed.stands("keyed", READY, AVAILABLE);
    let now = bed.get(&format!("deploy keyed -n {NAMESPACE}"), "{.spec.replicas}");
    assert_eq!(now, "3");
}

/// Covers row 4 of the operator's table.
fn a_foreign_object_is_left_alone(bed: &Bed) {
    bed.kubectl(&format!(
        "create service clusterip taken -n {NAMESPACE} --tcp=80:80"
    ));
    let before = bed.object(&format!("svc taken -n {NAMESPACE}"));
    bed.apply("taken", &json!({}));
    bed.stands("taken", APPLY_FAILED, UNAVAILABLE);
    let words = bed.message("taken", "Ready");
    assert_eq!(
        words,
        "Service ai/taken already exists, and the operator did not create it: the operator leaves it unchanged. \
         Delete or rename it, or give Runtime taken another name"
    );
    let told = || -> Vec<String> {
        let mut told = bed.events("taken");
        told.sort();
        told
    };
    eventually("it is told once, then as a series", || {
        told() == ["!ReconciliationFailed", "!RuntimeDegraded"]
    });
    eventually("the repetitions are counted", || {
        let events = bed.object(&format!("events.events.k8s.io -n {NAMESPACE}"));
        events["items"].as_array().unwrap().iter().any(|event| {
            event["regarding"]["name"] == "taken"
                && event["reason"] == "ReconciliationFailed"
                && event["series"]["count"]
                    .as_i64()
                    .is_some_and(|count| count >= 2)
        })
    });
    let metrics = bed.operator.as_ref().unwrap().http("/metrics").unwrap();
    let refused = metrics.lines().filter(|line| {
        let has = |label: &str| line.contains(label);
        has("windlass_api_requests_total{") && has("resource=\"services\"") && has("code=\"409\"")
    });
    let counts: Vec<&str> = refused.filter_map(|line| line.rsplit(' ').next()).collect();
    assert_eq!(counts, ["1"], "it is looked at, not made again and again");
    assert_eq!(bed.object(&format!("svc taken -n {NAMESPACE}")), before);
    let made = bed.get(
        &format!("deploy -n {NAMESPACE}"),
        "{.items[*].metadata.name}",
    );
    assert!(!made.contains("taken"), "{made}");
    bed.kubectl(&format!("delete svc taken -n {NAMESPACE}"));
    bed.stands("taken", READY, AVAILABLE);
}

/// Covers row 5 of the operator's table.
fn terminating_deployment_is_recreated_once_it_is_gone(bed: &Bed) {
    let held = r#"{"metadata":{"finalizers":["example.com/held"]}}"#;
    bed.kubectl(&format!(
        "patch deploy taken -n {NAMESPACE} --type=merge -p {held}"
    ));
    bed.kubectl(&format!("delete deploy taken -n {NAMESPACE} --wait=false"));
    eventually("its Deployment counts as gone", || {
        let (said, _) = bed.now("taken");
        said == PROGRESSING
            && bed.message("taken", "Ready")
                == "Deployment ai/taken is being deleted; it will be recreated"
    });
    let freed = r#"{"metadata":{"finalizers":null}}"#;
    bed.kubectl(&format!(
        "patch deploy taken -n {NAMESPACE} --type=merge -p {freed}"
    ));
    bed.stands("taken", READY, AVAILABLE);
}

/// Covers rows 6 and 7 of the operator's table.
fn runtime_scales_to_zero_and_back(bed: &Bed) {
    let before = bed.events("plain").len();
    bed.without_controllers(|| {
        bed.patch("plain", &json!({"replicas": 0}));
        bed.stands("plain", PENDING, UNAVAILABLE);
    });
    bed.stands("plain", AT_ZERO, NONE_ASKED_FOR);
    eventually("it tells that it is at zero", || {
        bed.events("plain")[before..]
            .last()
            .is_some_and(|last| last == "RuntimeScaledToZero")
    });
    let pods = || {
        bed.get(
            &format!("pods -n {NAMESPACE} -l app.kubernetes.io/instance=plain"),
            "{.items[*].metadata.name}",
        )
    };
    eventually("no pod is left", || pods().is_empty());
    bed.patch("plain", &json!({"replicas": 2}));
    bed.stands("plain", READY, AVAILABLE);
}

/// Covers rows 11 and 8 of the operator's table, while the old Pods stay available.
fn runtime_is_not_ready_during_a_rollout(bed: &Bed) {
    let watched = bed.recorder();
    bed.patch("plain", &json!({"podMetadata": crashing()}));
    bed.stands("plain", PROGRESSING, AVAILABLE);
    let counts = |path: &str| bed.get(&format!("deploy plain -n {NAMESPACE}"), path);
    // The Deployment reports its new generation before it counts the new Pod.
    eventually("a new pod is created", || {
        counts("{.status.updatedReplicas}") == "1"
    });
    assert_eq!(
        counts("{.status.readyReplicas} {.status.availableReplicas} {.status.updatedReplicas}"),
        "2 2 1",
        "the old pods are as many, ready and available as asked for"
    );
    bed.stands("plain", TOO_LATE, AVAILABLE);
    let generation =
        bed.object(&format!("rt plain -n {NAMESPACE}"))["metadata"]["generation"].clone();
    let said = watched.said("plain");
    let of_this = said.iter().filter(|row| json!(row.0) == generation);
    let never = of_this.clone().count() >= 2
        && of_this
            .clone()
            .all(|row| !row.1.contains("True/RuntimeReady"));
    assert!(never, "it is never said to be ready: {said:?}");
    bed.patch("plain", &json!({"podMetadata": null}));
    bed.stands("plain", READY, AVAILABLE);
}

/// Covers row 8 of the operator's table, without any available Pod.
fn unschedulable_or_crashing_pods_exceed_the_progress_deadline(bed: &Bed) {
    bed.apply(
        "lost",
        &json!({"scheduling": {"nodeSelector": {"gpu": "none-has-it"}}}),
    );
    bed.apply("crashing", &json!({"podMetadata": crashing()}));
    // Pods crash like this if a variable refers to a missing Secret key.
    bed.secret("half", "x");
    let lacks_key = json!({"podMetadata": crashing(), "provider": {"type": "openai", "model": "m",
        "credentialsSecretRef": {"name": "half", "key": "nowhere"}}});
    bed.apply("keyless", &lacks_key);
    bed.stands("lost", TOO_LATE, UNAVAILABLE);
    bed.stands("crashing", TOO_LATE, UNAVAILABLE);
    let words = bed.message("crashing", "Degraded");
    assert!(words.contains("exceeded its progress deadline"), "{words}");
    bed.stands("keyless", TOO_LATE, UNAVAILABLE);
    let words = bed.message("keyless", "Ready");
    assert!(
        words.contains("check its Pods: image, Secret keys"),
        "{words}"
    );
    assert!(bed.events("lost").contains(&"!RuntimeDegraded".to_owned()));
    bed.patch("lost", &json!({"scheduling": null}));
    bed.stands("lost", READY, AVAILABLE);
}

/// Covers row 9 of the operator's table.
fn exceeded_quota_is_reported_as_a_replica_failure(bed: &Bed) {
    bed.kubectl("create namespace full");
    bed.kubectl("create quota none -n full --hard=pods=0");
    eventually("the quota counts", || {
        bed.get("quota none -n full", "{.status.hard.pods}") == "0"
    });
    bed.apply_in("full", "chat", &json!({}));
    bed.stands_in("full", "chat", NO_PODS, UNAVAILABLE);
    let words = bed.get(
        "rt chat -n full",
        "{.status.conditions[?(@.type==\"Ready\")].message}",
    );
    assert!(words.contains("exceeded quota: none"), "{words}");
    bed.kubectl("delete quota none -n full");
    // The cluster retries by itself, but slowly. A change triggers a retry at once.
    let asks = r#"{"spec":{"podMetadata":{"annotations":{"try":"again"}}}}"#;
    bed.kubectl(&format!("patch rt chat -n full --type=merge -p {asks}"));
    bed.stands_in("full", "chat", READY, AVAILABLE);
}

/// Covers row 2 of the operator's table.
fn forbidden_secret_lookup_affects_only_runtimes_with_secrets(bed: &mut Bed) {
    bed.stop();
    bed.take_right("secrets");
    bed.start();
    bed.stands("keyed", CHECK_FAILED, AVAILABLE);
    let words = bed.message("keyed", "ConfigurationValid");
    assert!(
        words.contains("cannot check whether its Secrets exist") && words.contains("forbidden"),
        "{words}"
    );
    bed.stands("plain", READY, AVAILABLE);
    eventually("it is told", || {
        bed.events("keyed")
            .contains(&"!ReconciliationFailed".to_owned())
    });
    bed.fleet.install_operator(PLANE);
    bed.stands("keyed", READY, AVAILABLE);
}
