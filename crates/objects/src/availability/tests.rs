mod jobs;
mod own_causes;

use super::*;
use crate::testing::id;
use serde_json::json;

fn judge(id: &ManifestId, live: &Value) -> Availability {
    assess(id, &serde_json::from_value(live.clone()).unwrap())
}

#[test]
fn deployment_is_available_when_all_replicas_are_updated_and_available() {
    let live = |observed: i64, available: i64, updated: i64, unavailable: i64| {
        json!({"metadata": {"generation": 2}, "spec": {"replicas": 3},
               "status": {"observedGeneration": observed, "availableReplicas": available,
                          "updatedReplicas": updated, "unavailableReplicas": unavailable}})
    };
    for (live, expected) in [
        (live(2, 3, 3, 0), true),
        (live(1, 3, 3, 0), false),
        (live(2, 2, 3, 1), false),
        (live(2, 3, 2, 0), false),
        (live(2, 3, 3, 1), false),
        (json!({"metadata": {"generation": 1}}), false),
    ] {
        assert_eq!(
            judge(&id("apps", "Deployment"), &live) == Availability::Available,
            expected,
            "{live}"
        );
    }
}

#[test]
fn deployment_whose_old_replicas_serve_says_what_it_waits_for() {
    for ([wanted, all, updated, available], expected) in [
        (
            [1, 2, 1, 1],
            "1 new replica is not available yet, 1 old replica is still running",
        ),
        ([1, 2, 1, 2], "1 old replica is still running"),
        (
            [4, 6, 2, 4],
            "2 new replicas are not available yet, 4 old replicas are still running, 2 of 4 replicas are up to date",
        ),
        (
            [2, 2, 2, 1],
            "1 of 2 replicas is available, 2 are up to date",
        ),
    ] {
        let live = json!({"metadata": {"generation": 1}, "spec": {"replicas": wanted},
            "status": {"observedGeneration": 1, "replicas": all, "updatedReplicas": updated,
                       "availableReplicas": available, "unavailableReplicas": all - available}});
        assert_eq!(
            judge(&id("apps", "Deployment"), &live),
            Availability::NotYet(expected.to_owned())
        );
    }
}

/// The statuses are those that Kubernetes 1.34 writes when it rejects Pods.
#[test]
fn unavailable_workload_reports_why_its_pods_are_rejected() {
    let security = "pods \"web-6d4cf56db6-7xk2p\" is forbidden: violates PodSecurity \"restricted:latest\": \
        allowPrivilegeEscalation != false (container \"web\" must set securityContext.allowPrivilegeEscalation=false)";
    let quota = "pods \"web-6d4cf56db6-fj9qz\" is forbidden: exceeded quota: q, requested: pods=1, used: pods=1, limited: pods=1";
    let limit = "pods \"web-6d4cf56db6-lz8sd\" is forbidden: maximum cpu usage per Container is 200m, but limit is 500m";
    let long = "é".repeat(WHY_LIMIT);
    let failure = |status: &str, message: &str| json!({"type": "ReplicaFailure", "status": status, "reason": "FailedCreate", "message": message});
    let deployment = |available: i64, conditions: Value| {
        json!({"metadata": {"generation": 1}, "spec": {"replicas": 1},
               "status": {"observedGeneration": 1, "availableReplicas": available, "updatedReplicas": available,
                          "unavailableReplicas": 1 - available, "conditions": conditions}})
    };
    let progressing = json!({"type": "Progressing", "status": "True", "reason": "NewReplicaSetCreated",
                             "message": "Created new replica set \"web-6d4cf56db6\""});
    let counts = "0 of 1 replica is available, 0 are up to date";
    let says = |why: &str| Some(format!("{counts}: {why}"));
    let bare = |conditions: Value| {
        json!({"metadata": {"generation": 1}, "spec": {"replicas": 1},
        "status": {"observedGeneration": 1, "replicas": 0, "conditions": conditions}})
    };
    let rows = [
        (
            "Deployment",
            deployment(0, json!([progressing, failure("True", security)])),
            says(security),
        ),
        (
            "Deployment",
            deployment(0, json!([failure("True", quota)])),
            says(quota),
        ),
        (
            "Deployment",
            deployment(0, json!([failure("True", limit)])),
            says(limit),
        ),
        (
            "Deployment",
            deployment(0, json!([failure("True", "")])),
            says("FailedCreate"),
        ),
        (
            "Deployment",
            deployment(0, json!([failure("False", quota)])),
            Some(counts.to_owned()),
        ),
        (
            "Deployment",
            deployment(0, json!([progressing])),
            Some(counts.to_owned()),
        ),
        (
            "Deployment",
            deployment(0, json!([failure("True", &long)])),
            says(&format!("{0}…{0}", "é".repeat(255))),
        ),
        (
            "ReplicaSet",
            bare(json!([failure("True", quota)])),
            Some(quota.to_owned()),
        ),
        (
            "StatefulSet",
            bare(Value::Null),
            Some(format!("0 of 1 replica is available{EVENTS}")),
        ),
        (
            "DaemonSet",
            json!({"metadata": {"generation": 1}, "status": {"observedGeneration": 1, "desiredNumberScheduled": 2,
                   "currentNumberScheduled": 0, "numberReady": 0, "numberUnavailable": 2}}),
            Some(format!("0 of 2 pods are available{EVENTS}")),
        ),
    ];
    for (kind, live, expected) in rows {
        let expected = expected.map(Availability::NotYet);
        assert_eq!(Some(judge(&id("apps", kind), &live)), expected, "{live}");
    }
    // A claim reports no rejection, so it doesn't block a rollout.
    let claim = json!({"metadata": {}, "spec": {"accessModes": ["ReadWriteOnce"]}, "status": {"phase": "Pending"}});
    let found = judge(&id("", "PersistentVolumeClaim"), &claim);
    assert_eq!(found, Availability::NotTrackable);
}

#[test]
fn a_replica_set_is_available_with_all_its_pods() {
    for id in [id("apps", "ReplicaSet"), id("", "ReplicationController")] {
        for (observed, available, expected) in [(2, 3, true), (2, 2, false), (1, 3, false)] {
            let live = json!({"metadata": {"generation": 2}, "spec": {"replicas": 3},
                "status": {"observedGeneration": observed, "availableReplicas": available}});
            let is_available = judge(&id, &live) == Availability::Available;
            assert_eq!(is_available, expected, "{id} {live}");
        }
    }
}

/// Builds a custom resource of generation 2. Each condition is (type, status, reason, message).
fn says(list: &[(&str, &str, &str, &str)]) -> Value {
    let conditions: Vec<Value> = list
        .iter()
        .map(|(type_, status, reason, message)| {
            json!({"type": type_, "status": status, "reason": reason, "message": message})
        })
        .collect();
    json!({"metadata": {"generation": 2}, "spec": {"observedGeneration": 1, "conditions": 5},
           "status": {"observedGeneration": 2, "conditions": conditions}})
}

fn changed(mut object: Value, pointer: &str, value: Value) -> Value {
    *object.pointer_mut(pointer).unwrap() = value;
    object
}

#[test]
fn custom_resource_availability_follows_its_conditions() {
    use Availability::{Available, Failed, NotTrackable, NotYet, ScaledToZero};
    let not_yet = |why: &str| NotYet(why.to_owned());
    let failed = |why: &str| Failed(why.to_owned());
    let ready = || says(&[("Ready", "True", "Ok", "")]);
    let no_secret = "Secret shop/openai is not there; create it";
    let invalid = |type_: &'static str| {
        says(&[
            ("Available", "True", "RuntimeAvailable", ""),
            ("Ready", "False", "ConfigurationInvalid", "no"),
            (type_, "True", "ConfigurationInvalid", no_secret),
        ])
    };
    let zero = says(&[
        ("Available", "False", "ScaledToZero", ""),
        ("Ready", "True", "ScaledToZero", ""),
    ]);
    let deleted = json!({"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"},
                         "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
    let unread = json!([{"type": "Ready", "status": "True", "message": 5}]);
    let rollout = |observed: &str, available: &str| {
        let live = says(&[
            ("Progressing", "True", "NewReplicaSetAvailable", ""),
            ("Available", available, "AvailableReason", "of a Rollout"),
        ]);
        changed(live, "/status/observedGeneration", json!(observed))
    };
    let rows = [
        ("ready", "example.com", ready(), Available),
        (
            "not ready",
            "example.com",
            says(&[("Ready", "False", "Waits", "1 of 2 shards")]),
            not_yet("Waits: 1 of 2 shards"),
        ),
        (
            "nothing known",
            "example.com",
            says(&[("Ready", "Unknown", "", "")]),
            not_yet("it reports that it is not ready"),
        ),
        (
            "ready, and its controller at work",
            "example.com",
            says(&[
                ("Reconciling", "True", "Upgrading", "to 2"),
                ("Ready", "True", "Ok", ""),
            ]),
            not_yet("Upgrading: to 2"),
        ),
        (
            "stalled",
            "example.com",
            says(&[("Stalled", "True", "BadSpec", "size: 0 is not possible")]),
            failed("BadSpec: size: 0 is not possible"),
        ),
        (
            "nothing abnormal",
            "example.com",
            says(&[("Stalled", "False", "", "")]),
            Available,
        ),
        (
            "not seen since the change",
            "example.com",
            changed(ready(), "/status/observedGeneration", json!(1)),
            not_yet("its controller has seen generation 1, but the latest is 2"),
        ),
        (
            "being deleted",
            "example.com",
            deleted,
            not_yet("it is being deleted"),
        ),
        (
            "not readable",
            "example.com",
            changed(ready(), "/status/conditions", unread),
            NotTrackable,
        ),
        (
            "a hash for a generation",
            "argoproj.io",
            changed(ready(), "/status/observedGeneration", json!("6d9f")),
            NotTrackable,
        ),
        (
            "a Rollout that is available",
            "argoproj.io",
            rollout("2", "True"),
            Available,
        ),
        (
            "a Rollout that is not",
            "argoproj.io",
            rollout("2", "False"),
            not_yet("AvailableReason: of a Rollout"),
        ),
        (
            "a Rollout that its controller has not seen",
            "argoproj.io",
            rollout("1", "True"),
            not_yet("its controller has seen generation 1, but the latest is 2"),
        ),
        (
            "no standard condition",
            "example.com",
            says(&[("Synced", "False", "R", "")]),
            NotTrackable,
        ),
        (
            "without a word",
            "example.com",
            json!({"metadata": {"generation": 1}}),
            NotTrackable,
        ),
        (
            "Degraded of others",
            "example.com",
            says(&[("Ready", "True", "", ""), ("Degraded", "True", "", "")]),
            Available,
        ),
        (
            "ours, without a word",
            "workloads.windlass.dev",
            json!({"metadata": {"generation": 1}}),
            not_yet("its controller has not reported yet whether it is ready"),
        ),
        (
            "ours, stalled",
            "workloads.windlass.dev",
            invalid("Stalled"),
            failed("ConfigurationInvalid: Secret shop/openai is not there; create it"),
        ),
        (
            "ours, degraded",
            "workloads.windlass.dev",
            invalid("Degraded"),
            failed("ConfigurationInvalid: Secret shop/openai is not there; create it"),
        ),
        ("ours, ready", "workloads.windlass.dev", ready(), Available),
        ("at zero", "workloads.windlass.dev", zero, ScaledToZero),
        (
            "served by the API server itself",
            "networking.k8s.io",
            says(&[("Ready", "False", "R", "")]),
            NotTrackable,
        ),
    ];
    for (what, group, live, expected) in rows {
        for version in ["v1", "v1alpha1"] {
            let id = ManifestId {
                version: version.into(),
                ..id(group, "Thing")
            };
            assert_eq!(judge(&id, &live), expected, "{what}");
        }
    }
}

#[test]
fn services_crds_and_jobs_have_their_own_availability_rules() {
    use Availability::{Available, NotTrackable};
    let established = json!({"status": {"conditions": [
        {"type": "Established", "status": "True"}, {"type": "NamesAccepted", "status": "True"}]}});
    let rows = [
        ("", "ConfigMap", json!({"metadata": {}}), Some(Available)),
        (
            "",
            "Service",
            json!({"spec": {"clusterIPs": ["None"]}}),
            Some(Available),
        ),
        ("", "Service", json!({"spec": {}}), None),
        (
            "",
            "Service",
            json!({"spec": {"type": "ExternalName"}}),
            Some(NotTrackable),
        ),
        (
            "",
            "Service",
            json!({"spec": {"type": "LoadBalancer"}}),
            None,
        ),
        (
            "apiextensions.k8s.io",
            "CustomResourceDefinition",
            established,
            Some(Available),
        ),
        (
            "apiextensions.k8s.io",
            "CustomResourceDefinition",
            json!({"metadata": {}}),
            None,
        ),
        ("batch", "Job", json!({"metadata": {}}), None),
        (
            "example.com",
            "Thing",
            json!({"metadata": {}}),
            Some(NotTrackable),
        ),
        (
            "apps",
            "DaemonSet",
            json!({"metadata": {"generation": 1}, "status": {"observedGeneration": 1}}),
            Some(Available),
        ),
    ];
    for (group, kind, live, expected) in rows {
        let found = judge(&id(group, kind), &live);
        match expected {
            Some(expected) => assert_eq!(found, expected, "{kind} {live}"),
            None => assert!(matches!(found, Availability::NotYet(_)), "{kind} {live}"),
        }
    }
    let failed =
        json!({"status": {"conditions": [{"type": "Failed", "status": "True", "message": "m"}]}});
    assert_eq!(
        judge(&id("batch", "Job"), &failed),
        Availability::Failed("m".into())
    );
}

#[test]
fn stateful_set_availability_respects_partition_and_on_delete() {
    let on_delete = json!({"type": "OnDelete"});
    let partition = |at: i64| json!({"type": "RollingUpdate", "rollingUpdate": {"partition": at}});
    // The StatefulSet has three replicas. The controller keeps the old currentRevision in all of these cases.
    for (strategy, observed, available, updated, expected) in [
        (on_delete.clone(), 2, 3, 0, true),
        (on_delete.clone(), 2, 3, 1, true),
        (on_delete.clone(), 2, 3, 3, true),
        (on_delete.clone(), 2, 2, 1, false),
        (on_delete, 1, 3, 0, false),
        (partition(1), 2, 3, 2, true),
        (partition(1), 2, 3, 3, true),
        (partition(1), 2, 3, 1, false),
        (partition(1), 2, 2, 2, false),
        (partition(1), 1, 3, 2, false),
        (partition(3), 2, 3, 0, true),
        (partition(9), 2, 3, 0, true),
        (partition(0), 2, 3, 2, false),
        (json!(null), 2, 3, 2, false),
    ] {
        let live = json!({"metadata": {"generation": 2}, "spec": {"replicas": 3, "updateStrategy": strategy},
            "status": {"observedGeneration": observed, "replicas": 3, "availableReplicas": available,
                       "updatedReplicas": updated, "currentReplicas": 3 - updated,
                       "currentRevision": "old", "updateRevision": "new"}});
        let id = id("apps", "StatefulSet");
        assert_eq!(
            judge(&id, &live) == Availability::Available,
            expected,
            "{live}"
        );
        let live = serde_json::from_value(live).unwrap();
        assert_eq!(has_earlier_pods(&id, &live), updated < 3);
    }
}

#[test]
fn stateful_set_that_goes_back_waits_for_each_pod_that_it_replaces() {
    // Both revisions are the same again, and a Pod that is stopping counts as available.
    for (partition, all, updated, expected) in [
        (0, 4, 1, false),
        (0, 4, 3, false),
        (0, 4, 4, true),
        (0, 5, 4, false),
        (2, 4, 2, false),
        (2, 4, 4, true),
        (4, 4, 2, true),
    ] {
        let live = json!({"metadata": {"generation": 3},
            "spec": {"replicas": 4, "updateStrategy": {"rollingUpdate": {"partition": partition}}},
            "status": {"observedGeneration": 3, "replicas": all, "availableReplicas": 4,
                       "updatedReplicas": updated, "currentReplicas": updated,
                       "currentRevision": "good", "updateRevision": "good"}});
        let found = judge(&id("apps", "StatefulSet"), &live);
        assert_eq!(found == Availability::Available, expected, "{live}");
    }
}

#[test]
fn old_replica_does_not_stand_in_for_a_new_one() {
    let live = json!({"metadata": {"generation": 2}, "spec": {"replicas": 1},
        "status": {"observedGeneration": 2, "replicas": 2, "updatedReplicas": 1, "availableReplicas": 1}});
    assert_eq!(
        judge(&id("apps", "Deployment"), &live),
        Availability::NotYet("1 old replica is still running".to_owned())
    );
}

#[test]
fn status_of_an_earlier_generation_makes_nothing_available() {
    let allowed =
        json!({"type": "DisruptionAllowed", "status": "True", "reason": "SufficientPods"});
    for (group, kind, mut status) in [
        (
            "apps",
            "Deployment",
            json!({"availableReplicas": 1, "updatedReplicas": 1}),
        ),
        (
            "apps",
            "StatefulSet",
            json!({"availableReplicas": 1, "currentReplicas": 1, "updatedReplicas": 1}),
        ),
        (
            "apps",
            "DaemonSet",
            json!({"desiredNumberScheduled": 1, "currentNumberScheduled": 1,
                   "updatedNumberScheduled": 1, "numberAvailable": 1}),
        ),
        (
            "policy",
            "PodDisruptionBudget",
            json!({"disruptionsAllowed": 1, "conditions": [allowed]}),
        ),
    ] {
        let found = [json!(2), json!(1), Value::Null].map(|observed| {
            status["observedGeneration"] = observed;
            let live =
                json!({"metadata": {"generation": 2}, "spec": {"replicas": 1}, "status": status});
            judge(&id(group, kind), &live) == Availability::Available
        });
        assert_eq!(found, [true, false, false], "{kind}");
    }
}

#[test]
fn on_delete_daemon_set_is_available_with_outdated_pods() {
    let not_yet = |why: &str| Availability::NotYet(format!("{why}{EVENTS}"));
    let updating = "2 of 2 pods are available, and its update is in progress";
    for (strategy, available, updated, expected) in [
        ("OnDelete", 2, 0, Availability::Available),
        ("OnDelete", 2, 2, Availability::Available),
        ("OnDelete", 0, 1, not_yet("0 of 2 pods are available")),
        ("RollingUpdate", 2, 2, Availability::Available),
        ("RollingUpdate", 2, 1, not_yet(updating)),
    ] {
        let live = json!({"metadata": {"generation": 2}, "spec": {"updateStrategy": {"type": strategy}},
            "status": {"observedGeneration": 2, "desiredNumberScheduled": 2, "currentNumberScheduled": 2,
                       "numberAvailable": available, "updatedNumberScheduled": updated}});
        let id = id("apps", "DaemonSet");
        assert_eq!(judge(&id, &live), expected, "{live}");
        let live = serde_json::from_value(live).unwrap();
        assert_eq!(has_earlier_pods(&id, &live), updated < 2);
    }
}

#[test]
fn gateway_api_object_is_available_when_its_controller_has_accepted_it() {
    let conditions = |all: &[(&str, &str, i64)]| -> Value {
        let one = |(type_, status, at): &(&str, &str, i64)| json!({"type": type_, "status": status, "reason": "Why", "observedGeneration": at});
        all.iter().map(one).collect()
    };
    let (accepted, programmed) = (("Accepted", "True", 2), ("Programmed", "True", 2));
    let own = |all: &[_]| json!({"conditions": conditions(all)});
    let parent = |name: &str, all: &[_]| json!({"parents": [{"parentRef": {"name": name, "kind": "Gateway"}, "conditions": conditions(all)}]});
    let unresolved = ("ResolvedRefs", "False", 2);
    let listener = json!({"conditions": conditions(&[accepted, programmed]),
        "listeners": [{"name": "https", "conditions": conditions(&[unresolved])}]});
    let ancestor = json!({"ancestors": [own(&[("Accepted", "False", 2)])]});
    for (kind, status, problem) in [
        ("GatewayClass", own(&[accepted]), None),
        (
            "GatewayClass",
            own(&[("Accepted", "Unknown", 2)]),
            Some("Accepted is Unknown"),
        ),
        ("Gateway", own(&[accepted, programmed]), None),
        (
            "Gateway",
            own(&[accepted]),
            Some("has not reported Programmed"),
        ),
        (
            "Gateway",
            own(&[("Accepted", "True", 1), programmed]),
            Some(UNOBSERVED),
        ),
        (
            "Gateway",
            listener,
            Some("listener https: ResolvedRefs is False"),
        ),
        ("HTTPRoute", parent("g", &[accepted]), None),
        (
            "HTTPRoute",
            parent("old", &[accepted]),
            Some("no controller has accepted it"),
        ),
        (
            "GRPCRoute",
            parent("g", &[accepted, unresolved]),
            Some("ResolvedRefs is False"),
        ),
        ("TLSRoute", json!({}), Some("no controller has accepted it")),
        ("BackendTLSPolicy", ancestor, Some("Accepted is False")),
        ("ReferenceGrant", json!({}), None),
    ] {
        let live = json!({"metadata": {"generation": 2}, "spec": {"parentRefs": [{"name": "g"}]}, "status": status});
        match (
            judge(&id("gateway.networking.k8s.io", kind), &live),
            problem,
        ) {
            (Availability::Available, None) => {}
            (Availability::NotYet(why), Some(words)) => assert!(why.contains(words), "{why}"),
            (found, _) => panic!("{kind} with {status} is {found:?}"),
        }
    }
}

#[test]
fn only_a_custom_resource_that_no_controller_has_seen_lacks_a_status() {
    for (group, status, expected) in [
        ("example.com", json!(null), true),
        ("example.com", json!({}), true),
        ("example.com", json!({"observedGeneration": -1}), true),
        ("example.com", json!({"observedGeneration": 1}), false),
        ("example.com", json!({"phase": "Running"}), false),
        ("networking.k8s.io", json!({}), false),
    ] {
        let id = ManifestId {
            group: group.to_owned(),
            ..ManifestId::default()
        };
        let live = serde_json::from_value(json!({"metadata": {}, "status": status})).unwrap();
        assert_eq!(lacks_status(&id, &live), expected, "{group} {status}");
    }
}
