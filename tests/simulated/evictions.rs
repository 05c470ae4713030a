//! Evictions and disruption budgets. Drains are in `real_servers/drains.rs`.

mod apps;

use serde_json::{Value, json};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use self::apps::{app, budget, is_whole, place};

const MEMBERS: [&str; 3] = ["member-1", "member-2", "member-3"];

/// The manifest of an eviction. `more` is appended to its spec.
fn eviction(name: &str, placement: &str, cluster: &str, more: &str) -> String {
    format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacementEviction, \
         metadata: {{name: {name}}}, spec: {{placementName: {placement}, clusterName: {cluster}{more}}}}}"
    )
}

/// The `Valid` and `Executed` conditions of an eviction.
fn outcome(fleet: &Fleet, name: &str) -> String {
    let valid = "{.status.conditions[?(@.type==\"Valid\")].status}";
    let executed = "{.status.conditions[?(@.type==\"Executed\")].status}";
    let of = |path| fleet.get("hub", &format!("crpe {name}"), path);
    format!("{} {}", of(valid), of(executed)).trim().to_owned()
}

fn message(fleet: &Fleet, name: &str, type_: &str) -> String {
    fleet.condition(&format!("crpe {name}"), type_, "message")
}

/// UID of the binding of a placement on a cluster.
fn binding(fleet: &Fleet, placement: &str, cluster: &str) -> String {
    let what = format!("crb -l kubernetes-fleet.io/parent-CRP={placement}");
    let path = format!("{{.items[?(@.spec.targetCluster==\"{cluster}\")].metadata.uid}}");
    fleet.get("hub", &what, &path)
}

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        invalid_budgets_and_evictions_are_rejected,
        evictions_respect_the_disruption_budget,
        retrying_eviction_waits_until_the_budget_allows_it after [invalid_budgets_and_evictions_are_rejected],
        evictions_restored_from_a_backup_are_not_executed after [
            evictions_respect_the_disruption_budget,
            retrying_eviction_waits_until_the_budget_allows_it,
        ],
        budget_also_protects_clusters_that_are_still_rolling_out,
        evictions_work_with_the_external_strategy,
        budget_counts_although_its_watch_has_not_reported_it,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let fleet = fleets::in_virtual_time::joined("evictions", &MEMBERS);
    place(&fleet);
    fleet
}

fn invalid_budgets_and_evictions_are_rejected(fleet: &Fleet) {
    let refused = |manifest: &str, words: &str| {
        let error = fleet.try_kubectl("hub", "apply --server-side -f -", Some(manifest));
        let error = error.unwrap_err();
        assert!(error.contains(words), "{manifest}: {error}");
    };
    for (spec, words) in [
        ("{maxUnavailable: 1, minAvailable: 1}", "mutually exclusive"),
        ("{maxUnavailable: -1}", "maxUnavailable must be"),
        ("{minAvailable: '101%'}", "minAvailable must be"),
        ("{minAvailable: '1'}", "minAvailable must be"),
    ] {
        refused(&budget("web", spec), words);
    }
    for (name, placement, words) in [
        (
            "no-1",
            "none",
            "Failed to find ClusterResourcePlacement targeted by eviction",
        ),
        (
            "no-2",
            "'Not/A?Name'",
            "Failed to find ClusterResourcePlacement targeted by eviction",
        ),
        (
            "no-3",
            "fixed",
            "Found ClusterResourcePlacement with PickFixed placement type targeted by eviction",
        ),
    ] {
        fleet.apply("hub", &eviction(name, placement, "member-3", ""));
        eventually("it is said to be invalid", || {
            outcome(fleet, name) == "False"
        });
        let said = message(fleet, name, "Valid");
        assert_eq!(said, words, "scripts compare it");
    }
    fleet.apply(
        "hub",
        &eviction("no-4", "web", "elsewhere", ", retry: WhenAllowed"),
    );
    eventually("it is said to be invalid", || {
        outcome(fleet, "no-4") == "False"
    });
    assert!(message(fleet, "no-4", "Valid").contains("Failed to find scheduler decision"));
    refused(
        &eviction("no-4", "all", "elsewhere", ""),
        "placementName is immutable",
    );
    refused(
        &eviction("no-4", "web", "member-1", ""),
        "clusterName is immutable",
    );
    // Older manifests use v1alpha1.
    let old = eviction("no-5", "none", "member-3", "").replace("v1beta1", "v1alpha1");
    fleet.apply("hub", &old);
    eventually("it is said to be invalid", || {
        outcome(fleet, "no-5") == "False"
    });
}

fn evictions_respect_the_disruption_budget(fleet: &Fleet) {
    // The budget also applies if it is in the same file as the eviction.
    let first = binding(fleet, "web", "member-1");
    let manifests = [
        budget("web", "{minAvailable: 3}"),
        eviction("web-1", "web", "member-1", ""),
    ];
    fleet.apply("hub", &manifests.join("\n---\n"));
    eventually("it is not allowed", || {
        outcome(fleet, "web-1") == "True False"
    });
    let said = message(fleet, "web-1", "Executed");
    assert!(
        said.contains("availablePlacements: 3, totalPlacements: 3"),
        "{said}"
    );
    let version = |name: &str| {
        fleet.get(
            "hub",
            &format!("crpe {name}"),
            "{.metadata.resourceVersion}",
        )
    };
    let before = version("web-1");
    fleet.apply("hub", &budget("web", "{minAvailable: 2}"));
    // Three evictions at once. The second and the third would violate the budget.
    let three: Vec<String> = MEMBERS
        .iter()
        .map(|member| eviction(&format!("web-of-{member}"), "web", member, ""))
        .collect();
    fleet.apply("hub", &three.join("\n---\n"));
    let outcomes = || -> Vec<String> {
        let of = |member| outcome(fleet, &format!("web-of-{member}"));
        MEMBERS.into_iter().map(of).collect()
    };
    eventually("one of them is executed", || {
        let mut outcomes = outcomes();
        outcomes.sort();
        // A later eviction may be allowed, too, if the first cluster was already scheduled again.
        outcomes
            .iter()
            .all(|outcome| outcome.starts_with("True ") && !outcome.ends_with("Unknown"))
            && outcomes.contains(&"True True".to_owned())
    });
    assert_eq!(outcomes()[0], "True True", "the oldest goes first");
    eventually("the cluster is chosen again", || {
        let now = binding(fleet, "web", "member-1");
        !now.is_empty() && now != first && is_whole(fleet, "web", 3)
    });
    assert_eq!(
        version("web-1"),
        before,
        "what is over is not looked at again"
    );
    assert_eq!(outcome(fleet, "web-1"), "True False");
}

/// Restored evictions have new UIDs and no status. The budget would allow them by now.
fn evictions_restored_from_a_backup_are_not_executed(fleet: &Fleet) {
    let bindings = || MEMBERS.map(|member| binding(fleet, "web", member));
    let before = bindings();
    for name in ["web-1", "web-of-member-1"] {
        let text = fleet.kubectl("hub", &format!("get crpe {name} -o json"));
        let mut object: Value = serde_json::from_str(&text).unwrap();
        object.as_object_mut().unwrap().remove("status");
        let metadata = object["metadata"].as_object_mut().unwrap();
        metadata.retain(|field, _| ["name", "annotations"].contains(&&**field));
        fleet.kubectl("hub", &format!("delete crpe {name}"));
        fleet.apply("hub", &object.to_string());
        eventually("it is said to be invalid", || {
            outcome(fleet, name) == "False"
        });
        let said = message(fleet, name, "Valid");
        assert!(said.contains("restored from a backup"), "{said}");
    }
    assert_eq!(bindings(), before);
}

fn retrying_eviction_waits_until_the_budget_allows_it(fleet: &Fleet) {
    fleet.apply("hub", &budget("web", "{minAvailable: 100%}"));
    let before = binding(fleet, "web", "member-2");
    fleet.apply(
        "hub",
        &eviction("waits", "web", "member-2", ", retry: WhenAllowed"),
    );
    eventually("it waits, and says for what", || {
        outcome(fleet, "waits") == "True Unknown"
            && message(fleet, "waits", "Executed").contains("is blocked by specified")
    });
    let rest = fleet.settled(|_| true);
    assert_eq!(rest, fleet.settled(|_| true), "who waits writes nothing");
    let metrics = fleet.http("/metrics").unwrap();
    for line in [
        "windlass_evictions{state=\"waiting\"} 1",
        "windlass_evictions{state=\"invalid\"} 5",
    ] {
        assert!(metrics.contains(line), "{line}");
    }
    assert_eq!(binding(fleet, "web", "member-2"), before);
    let more = eviction("waits-2", "web", "member-1", ", retry: WhenAllowed");
    fleet.apply("hub", &more);
    eventually("another one waits", || {
        outcome(fleet, "waits-2") == "True Unknown"
    });
    fleet.kubectl(
        "hub",
        "patch crpe waits-2 --type merge -p {\"spec\":{\"retry\":\"Never\"}}",
    );
    eventually("it gives up", || outcome(fleet, "waits-2") == "True False");
    fleet.apply("hub", &budget("web", "{maxUnavailable: 34%}"));
    eventually("it is carried out", || {
        outcome(fleet, "waits") == "True True"
    });
    eventually("the cluster is chosen again", || {
        let now = binding(fleet, "web", "member-2");
        !now.is_empty() && now != before && is_whole(fleet, "web", 3)
    });
    let events = "events.events.k8s.io -n default";
    eventually("an event tells of it", || {
        let of =
            format!("{events} --field-selector reason=ClusterResourcePlacementEvictionExecuted");
        let about = fleet.kubectl(
            "hub",
            &format!("get {of} -o jsonpath={{.items[*].regarding.name}}"),
        );
        about.split(' ').any(|name| name == "waits")
    });
}

/// A cluster in progress has not failed (docs/development/design.md#how-a-cluster-counts).
fn budget_also_protects_clusters_that_are_still_rolling_out(fleet: &Fleet) {
    let deployment = "
{apiVersion: apps/v1, kind: Deployment, metadata: {name: d, namespace: slow}, spec: {selector: {matchLabels: {a: b}}, \
 template: {metadata: {labels: {a: b}}, spec: {nodeSelector: {no: node}, containers: [{name: c, image: c}]}}}}";
    fleet.apply(
        "hub",
        "{apiVersion: v1, kind: Namespace, metadata: {name: slow}}",
    );
    fleet.apply("hub", deployment);
    fleet.apply("hub", &app("slow", "{placementType: PickAll}"));
    fleet.apply("hub", &budget("slow", "{minAvailable: 1}"));
    eventually("it is on its way", || {
        let path = "{.status.placementStatuses[*].conditions[?(@.type==\"Available\")].reason}";
        fleet.get("hub", "crp slow", path) == ["NotAllWorkAreAvailable"; 3].join(" ")
    });
    fleet.apply("hub", &eviction("slow-1", "slow", "member-1", ""));
    eventually("it is not allowed", || {
        outcome(fleet, "slow-1") == "True False"
    });
    let said = message(fleet, "slow-1", "Executed");
    assert!(
        said.contains("availablePlacements: 0, totalPlacements: 3"),
        "{said}"
    );
    fleet.kubectl("hub", "delete crpdb slow");
    let before = binding(fleet, "slow", "member-1");
    fleet.apply("hub", &eviction("slow-2", "slow", "member-1", ""));
    eventually("without a budget it is allowed", || {
        outcome(fleet, "slow-2") == "True True"
    });
    eventually("the binding goes", || {
        binding(fleet, "slow", "member-1") != before
    });
    fleet.kubectl("hub", "delete crp slow");
}

fn evictions_work_with_the_external_strategy(fleet: &Fleet) {
    let manifests = app(
        "ext",
        "{placementType: PickAll}\n  strategy: {type: External}",
    );
    fleet.apply("hub", &manifests);
    let of_first = || binding(fleet, "ext", "member-1");
    eventually("it is scheduled", || !of_first().is_empty());
    fleet.apply("hub", &eviction("ext-1", "ext", "member-1", ""));
    eventually("there is nothing to evict yet", || {
        outcome(fleet, "ext-1") == "True False"
            && message(fleet, "ext-1", "Executed")
                .contains("placement has not propagated resources to target cluster yet")
    });
    let name = "{.items[?(@.spec.targetCluster==\"member-1\")].metadata.name}";
    let name = fleet.get("hub", "crb -l kubernetes-fleet.io/parent-CRP=ext", name);
    let wish = "{\"spec\":{\"state\":\"Bound\",\"resourceSnapshotName\":\"ext-0-snapshot\"}}";
    fleet.kubectl("hub", &format!("patch crb {name} --type merge -p {wish}"));
    eventually("somebody rolls it out", || {
        fleet.get("member-1", "ns ext", "{.status.phase}") == "Active"
    });
    let before = of_first();
    fleet.apply("hub", &eviction("ext-2", "ext", "member-1", ""));
    eventually("it is evicted", || outcome(fleet, "ext-2") == "True True");
    eventually("it is off, and scheduled anew", || {
        let now = of_first();
        !now.is_empty()
            && now != before
            && fleet
                .get("member-1", "ns ext", "{.metadata.name}")
                .is_empty()
    });
    fleet.kubectl("hub", "delete crp ext");
}

fn budget_counts_although_its_watch_has_not_reported_it(fleet: &Fleet) {
    fleet.apply("hub", &app("unseen", "{placementType: PickAll}"));
    eventually("it is placed", || is_whole(fleet, "unseen", 3));
    let before = binding(fleet, "unseen", "member-1");
    // The rule for budgets also covers evictions, so the one that lets the hub update those takes over.
    let no_watch = |rule: &mut Value| {
        let resources = rule["resources"].to_string();
        if resources.contains("disruptionbudgets") {
            rule["verbs"] = json!(["get"]);
        } else if resources.contains("evictions") {
            rule["verbs"] = json!(["get", "list", "watch", "update"]);
        }
    };
    let mut groups = fleet.api_groups("hub");
    groups.retain(|it| it != "placement.kubernetes-fleet.io");
    let other_groups = |rule: &mut Value| rule["apiGroups"] = json!(groups);
    let evict = || {
        // A running watch outlasts its right.
        fleet.control("stop", "hub");
        fleet.control("start", "hub");
        fleet.apply("hub", &budget("unseen", "{minAvailable: 3}"));
        fleet.apply("hub", &eviction("unseen-1", "unseen", "member-1", ""));
        eventually("it is decided", || outcome(fleet, "unseen-1").contains(' '));
    };
    fleet.with_rules("hub", "windlass-hub-read", other_groups, || {
        fleet.with_rules("hub", "windlass-hub-write", no_watch, evict);
    });
    assert_eq!(outcome(fleet, "unseen-1"), "True False");
    assert_eq!(binding(fleet, "unseen", "member-1"), before);
}
