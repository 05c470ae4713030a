//! The status of a custom resource on its cluster determines the placement's availability. The tests write these
//! statuses as a controller would.

use serde_json::{Value, json};
use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, condition, eventually, fleets, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const NO_SECRET: &str = "Secret shop/openai is not there; create it";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        resource_without_a_status_is_reported_as_untrackable,
        progressing_and_failed_resources_are_reported_per_cluster after [
            resource_without_a_status_is_reported_as_untrackable,
        ],
        resource_scaled_to_zero_is_available_and_reported after [resource_without_a_status_is_reported_as_untrackable],
        rollout_stops_at_a_failing_cluster after [progressing_and_failed_resources_are_reported_per_cluster],
        own_message_is_the_cause_while_the_observed_generation_lags after [rollout_stops_at_a_failing_cluster],
        windlass_kinds_are_unavailable_until_their_controller_reports after [
            resource_without_a_status_is_reported_as_untrackable,
        ],
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let fleet = fleets::in_virtual_time::joined("health", &MEMBERS);
    for manifest in [
        "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}",
        &crd("sites", "Site", "demo.example.com"),
        &crd("probes", "Probe", "demo.windlass.dev"),
    ] {
        fleet.apply("hub", manifest);
    }
    fleet.kubectl("hub", "wait --for=condition=Established crd/sites.demo.example.com crd/probes.demo.windlass.dev --timeout=30s");
    fleet.apply("hub", &site("a", 1));
    fleet.apply("hub", &site("quiet", 1));
    fleet.apply("hub", &placement());
    fleet
}

/// A CRD that accepts any status.
fn crd(plural: &str, kind: &str, group: &str) -> String {
    let any = "{type: object, x-kubernetes-preserve-unknown-fields: true}";
    format!(
        "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {{name: {plural}.{group}}}
spec:
  group: {group}
  names: {{kind: {kind}, plural: {plural}}}
  scope: Namespaced
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources: {{status: {{}}}}
    schema: {{openAPIV3Schema: {{type: object, properties: {{spec: {any}, status: {any}}}}}}}
"
    )
}

fn site(name: &str, size: u32) -> String {
    format!(
        "{{apiVersion: demo.example.com/v1alpha1, kind: Site, metadata: {{name: {name}, namespace: shop}}, spec: {{size: {size}}}}}"
    )
}

fn placement() -> String {
    let crds = ["sites.demo.example.com", "probes.demo.windlass.dev"].map(|name| {
        format!("{{group: apiextensions.k8s.io, version: v1, kind: CustomResourceDefinition, name: {name}}}")
    });
    Placement::new("shop")
        .also_select(&crds.join(", "))
        .strategy("rollingUpdate: {maxUnavailable: 1, unavailablePeriodSeconds: 1}")
        .yaml()
}

/// Writes an object's status on a cluster for generation `of`. Each condition is (type, status, reason, message).
fn says(fleet: &Fleet, cluster: &str, what: &str, of: i64, list: &[(&str, &str, &str, &str)]) {
    let conditions: Vec<Value> = list
        .iter()
        .map(|(type_, status, reason, message)| {
            json!({"type": type_, "status": status, "reason": reason, "message": message})
        })
        .collect();
    let patch = json!({"status": {"observedGeneration": of, "conditions": conditions}});
    let args =
        format!("patch {what} -n shop --subresource=status --type=merge --patch-file=/dev/stdin");
    fleet
        .try_kubectl(cluster, &args, Some(&patch.to_string()))
        .unwrap();
}

const READY: (&str, &str, &str, &str) = ("Ready", "True", "Ok", "");

/// A field of the cluster's entry in the placement's status.
fn entry(fleet: &Fleet, cluster: &str, path: &str) -> String {
    let path = format!("{{.status.placementStatuses[?(@.clusterName==\"{cluster}\")]{path}}}");
    fleet.get("hub", "crp shop", &path)
}

fn available(fleet: &Fleet, cluster: &str, field: &str) -> String {
    entry(
        fleet,
        cluster,
        &format!(".conditions[?(@.type==\"Available\")].{field}"),
    )
}

/// The objects that are not available on a cluster: names, reasons and messages; empty if there are none.
fn failed(fleet: &Fleet, cluster: &str) -> [String; 3] {
    ["name", "condition.reason", "condition.message"]
        .map(|field| entry(fleet, cluster, &format!(".failedPlacements[*].{field}")))
}

fn none_failed() -> [String; 3] {
    Default::default()
}

fn failure(name: &str, reason: &str, message: &str) -> [String; 3] {
    [name, reason, message].map(str::to_owned)
}

fn resource_without_a_status_is_reported_as_untrackable(fleet: &Fleet) {
    eventually("it is placed everywhere", || {
        condition(fleet, "shop", "Available", "status") == "True"
    });
    for member in MEMBERS {
        assert_eq!(
            available(fleet, member, "reason"),
            "NotAllWorkAreAvailabilityTrackable"
        );
    }
}

fn progressing_and_failed_resources_are_reported_per_cluster(fleet: &Fleet) {
    let waits = ("Ready", "False", "Building", "1 of 2 pages");
    says(fleet, "member-1", "sites/a", 1, &[waits]);
    says(
        fleet,
        "member-2",
        "sites/a",
        1,
        &[
            ("Ready", "False", "ConfigurationInvalid", ""),
            ("Stalled", "True", "ConfigurationInvalid", NO_SECRET),
        ],
    );
    let under_way = failure("a", "ManifestNotAvailableYet", "Building: 1 of 2 pages");
    let why = format!("ConfigurationInvalid: {NO_SECRET}");
    eventually("each cluster says how it stands there", || {
        failed(fleet, "member-1") == under_way
            && failed(fleet, "member-2") == failure("a", "Failed", &why)
    });
    for (member, why) in [("member-1", "Building: 1 of 2 pages"), ("member-2", &why)] {
        assert_eq!(available(fleet, member, "status"), "False");
        assert_eq!(
            available(fleet, member, "message"),
            format!("1 object is not available; the first is Site shop/a: {why}")
        );
    }
    assert_eq!(condition(fleet, "shop", "Available", "status"), "False");
    let notes = || {
        let path = "{range .items[?(@.regarding.name==\"shop\")]}{.note}{\"\\n\"}{end}";
        fleet.get("hub", "events.events.k8s.io -n default", path)
    };
    eventually("an event names cluster, object and Secret", || {
        notes().lines().any(|note| {
            note.contains("cluster member-2")
                && note.contains("Site shop/a")
                && note.contains(NO_SECRET)
        })
    });
    status_command_shows_the_blocking_resource(fleet);

    frequent_status_changes_are_coalesced(fleet);
    for member in MEMBERS {
        says(fleet, member, "sites/a", 1, &[READY]);
    }
    eventually(
        "both are available, and the other object is still not tracked",
        || {
            condition(fleet, "shop", "Available", "status") == "True"
                && MEMBERS.iter().all(|member| {
                    failed(fleet, member) == none_failed()
                        && available(fleet, member, "message")
                            .ends_with("the first is Site shop/quiet")
                })
        },
    );
}

/// The hub reports the latest message, but doesn't write a status for every change.
fn frequent_status_changes_are_coalesced(fleet: &Fleet) {
    let reports = || -> u64 {
        let lines = fleet.writes();
        let numbers = lines
            .iter()
            .filter(|line| line.contains("\"clusterresourcebindings/status\""))
            .filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok());
        numbers.sum()
    };
    let before = reports();
    assert_ne!(before, 0, "they are counted");
    for page in 2..=9 {
        let message = format!("{page} of 9 pages");
        let waits = ("Ready", "False", "Building", message.as_str());
        says(fleet, "member-1", "sites/a", 1, &[waits]);
    }
    let last = failure("a", "ManifestNotAvailableYet", "Building: 9 of 9 pages");
    eventually("the last word is told", || {
        failed(fleet, "member-1") == last
    });
    let written = reports() - before;
    assert!(written < 4, "8 messages, {written} writes");
}

fn status(fleet: &Fleet, cluster: &str, args: &[&str]) -> Result<String, String> {
    let kubeconfig = fleet.kubeconfig(cluster);
    let kubeconfig = ["--kubeconfig", &kubeconfig.to_string_lossy()];
    fleet.windlass(&[&["status"], args, &kubeconfig].concat())
}

fn status_command_shows_the_blocking_resource(fleet: &Fleet) {
    let shown = status(fleet, "hub", &["shop"]).unwrap();
    let mut failed = shown.lines().skip_while(|line| !line.starts_with("Failed"));
    let (row, why) = (failed.next().unwrap(), failed.next().unwrap());
    assert!(row.ends_with("member-2"), "{shown}");
    assert!(
        why.contains(NO_SECRET) && why.contains("times out in "),
        "{shown}"
    );
    assert_eq!(
        status(fleet, "hub", &["crp/shop"]).unwrap().lines().count(),
        shown.lines().count()
    );
    let told = status(fleet, "hub", &["shop", "-o", "json"]).unwrap();
    let told: Value = serde_json::from_str(&told).unwrap();
    for cluster in told["clusters"].as_array().unwrap() {
        let time =
            |field: &str| -> jiff::Timestamp { cluster[field].as_str().unwrap().parse().unwrap() };
        let (since, deadline) = (time("processingSince"), time("processingDeadline"));
        assert_eq!(deadline.duration_since(since).as_secs(), 600, "{told:#}");
    }

    // A component reports its own deadline.
    let clock = json!({"status": {"state": "Processing", "processingSince": "2026-01-01T00:00:00Z",
                                  "processingDigest": "ed14", "processingDeadline": "2026-01-01T00:10:00Z"}});
    fleet
        .try_kubectl(
            "member-2",
            "patch sites/a -n shop --subresource=status --type=merge --patch-file=/dev/stdin",
            Some(&clock.to_string()),
        )
        .unwrap();
    for words in [&["sites.demo.example.com/a"][..], &["Site", "a"]] {
        let shown = status(fleet, "member-2", &[words, &["-n", "shop"]].concat()).unwrap();
        for expected in [
            "Site shop/a: Failed; state Processing; Ready=False (ConfigurationInvalid)\n",
            NO_SECRET,
            "2026-01-01T00:00:00Z, ",
            "2026-01-01T00:10:00Z, ",
            "ed14",
        ] {
            assert!(shown.contains(expected), "{expected}: {shown}");
        }
    }
    for (args, expected) in [
        (
            &["sites/nope", "-n", "shop"][..],
            "there is no Site shop/nope",
        ),
        (
            &["sites/a"],
            "there is no Site default/a; for another namespace, use -n NAMESPACE",
        ),
        (
            &["sitez/a"],
            "the API server has no kind sitez; to list its kinds, use kubectl api-resources",
        ),
        (
            &["sites.example.com/a"],
            "but it has sites.demo.example.com",
        ),
        (&["a"], "to make it a hub, run"),
    ] {
        let told = status(fleet, "member-2", args).unwrap_err();
        assert!(told.contains(expected), "{args:?}: {told}");
    }
    let told = status(fleet, "hub", &["nope"]).unwrap_err();
    assert!(
        told.contains("there is no app nope; to list the apps"),
        "{told}"
    );
}

fn resource_scaled_to_zero_is_available_and_reported(fleet: &Fleet) {
    says(
        fleet,
        "member-1",
        "sites/a",
        1,
        &[
            ("Available", "False", "ScaledToZero", ""),
            ("Ready", "True", "ScaledToZero", ""),
        ],
    );
    eventually("the cluster's entry shows it", || {
        available(fleet, "member-1", "message").ends_with("; ScaledToZero: Site shop/a")
    });
    assert_eq!(available(fleet, "member-1", "status"), "True");
    assert_eq!(condition(fleet, "shop", "Available", "status"), "True");
    let shown = status(fleet, "hub", &["shop"]).unwrap();
    assert!(shown.contains("; ScaledToZero: Site shop/a"), "{shown}");
    assert_eq!(entry(fleet, "member-1", ".scaledToZero"), "true");
    says(fleet, "member-1", "sites/a", 1, &[READY]);
    eventually("it runs again", || {
        !available(fleet, "member-1", "message").contains("ScaledToZero")
    });
    assert_eq!(entry(fleet, "member-1", ".scaledToZero"), "");
}

fn size(fleet: &Fleet, member: &str) -> String {
    fleet.get(member, "sites a -n shop", "{.spec.size}")
}

/// Flux leaves `status.observedGeneration` behind while it fails.
fn own_message_is_the_cause_while_the_observed_generation_lags(fleet: &Fleet) {
    fleet.apply("hub", &site("a", 3));
    let moved = || MEMBERS.into_iter().find(|it| size(fleet, it) == "3");
    eventually("a cluster has it", || moved().is_some());
    let first = moved().unwrap();
    let other = MEMBERS.into_iter().find(|it| *it != first).unwrap();
    let own = "ArtifactFailed: path not found";
    for (observed, of_condition, expected) in [
        (2, 3, own),
        (
            2,
            2,
            "its controller has seen generation 2, but the latest is 3",
        ),
        (-1, 3, own),
    ] {
        let patch = json!({"status": {"observedGeneration": observed, "conditions": [
            {"type": "Reconciling", "status": "True", "reason": "Retry", "observedGeneration": of_condition},
            {"type": "Ready", "status": "False", "reason": "ArtifactFailed", "message": "path not found",
             "observedGeneration": of_condition}]}});
        let args =
            "patch sites/a -n shop --subresource=status --type=merge --patch-file=/dev/stdin";
        fleet
            .try_kubectl(first, args, Some(&patch.to_string()))
            .unwrap();
        eventually("the cluster's entry and the summary have the cause", || {
            failed(fleet, first) == failure("a", "ManifestNotAvailableYet", expected)
                && fleet
                    .get(
                        "hub",
                        "crp shop",
                        "{.status.conditions[?(@.type==\"Ready\")].message}",
                    )
                    .contains(expected)
        });
        let shown = status(fleet, first, &["sites/a", "-n", "shop"]).unwrap();
        assert!(shown.contains(expected), "{shown}");
    }
    assert_eq!(size(fleet, other), "2");

    says(fleet, first, "sites/a", 3, &[READY]);
    eventually("the other one gets it then", || size(fleet, other) == "3");
    says(fleet, other, "sites/a", 3, &[READY]);
    eventually("all have it", || {
        condition(fleet, "shop", "Available", "status") == "True"
    });
}

fn rollout_stops_at_a_failing_cluster(fleet: &Fleet) {
    fleet.apply("hub", &site("a", 2));
    let unseen = "its controller has seen generation 1, but the latest is 2";
    let moved = || {
        MEMBERS
            .into_iter()
            .find(|member| failed(fleet, member) == failure("a", "ManifestNotAvailableYet", unseen))
    };
    eventually(
        "a cluster has it, and its controller has not seen it",
        || moved().is_some(),
    );
    let first = moved().unwrap();
    let other = MEMBERS.into_iter().find(|member| *member != first).unwrap();
    let stalled = ("Stalled", "True", "BadSize", "2 is too large");
    says(fleet, first, "sites/a", 2, &[stalled]);
    eventually(
        "it is said to have failed there, and the placement waits",
        || {
            failed(fleet, first) == failure("a", "Failed", "BadSize: 2 is too large")
                && condition(fleet, "shop", "RolloutStarted", "status") == "False"
        },
    );
    // Another status change triggers a reconcile, which must not advance the rollout either.
    says(
        fleet,
        first,
        "sites/quiet",
        1,
        &[("Ready", "False", "Slow", "")],
    );
    eventually("more is said of the cluster", || {
        available(fleet, first, "message").starts_with("2 objects are not available")
    });
    assert_eq!(
        (size(fleet, first), size(fleet, other)),
        ("2".into(), "1".into())
    );
    assert_eq!(available(fleet, other, "status"), "True");

    says(fleet, first, "sites/a", 2, &[READY]);
    says(fleet, first, "sites/quiet", 1, &[READY]);
    eventually("the other one gets it then", || size(fleet, other) == "2");
    says(fleet, other, "sites/a", 2, &[READY]);
    eventually("all have it", || {
        condition(fleet, "shop", "Available", "status") == "True"
    });
}

fn windlass_kinds_are_unavailable_until_their_controller_reports(fleet: &Fleet) {
    fleet.apply("hub", "{apiVersion: demo.windlass.dev/v1alpha1, kind: Probe, metadata: {name: p, namespace: shop}, spec: {}}");
    let silent = "its controller has not reported yet whether it is ready";
    let mut done = Vec::new();
    for _ in MEMBERS {
        let waits = || {
            MEMBERS.into_iter().find(|member| {
                failed(fleet, member) == failure("p", "ManifestNotAvailableYet", silent)
            })
        };
        eventually("a cluster waits for its controller", || waits().is_some());
        let member = waits().unwrap();
        says(fleet, member, "probes/p", 1, &[READY]);
        eventually("it is available there", || {
            available(fleet, member, "status") == "True"
        });
        done.push(member);
    }
    done.sort_unstable();
    assert_eq!(done, MEMBERS, "one after the other");
}
