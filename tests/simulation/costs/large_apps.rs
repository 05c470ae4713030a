//! What an app with large CRDs costs in push mode.

use std::collections::HashMap;

use serde_json::{Value, json};

use super::{Fleet, Sent, on_fleet};
use crate::apps::{API, large, path};
use crate::fleet::{HUB, apply, ask, merge};
use crate::scale::{PLACEMENTS, is_available, start, write};

/// The bytes of JSON that the hub delivers at once, according to the page on performance.
const AT_ONCE: usize = 16 << 20;

/// The most members that are between their first and their last request about a definition at one time.
fn most_at_once(requests: &[Sent]) -> usize {
    let mut spans = HashMap::new();
    for (at, sent) in requests.iter().enumerate() {
        if is_about_definition(sent) {
            spans.entry(&sent.server).or_insert(at..at).end = at + 1;
        }
    }
    let open = |at| spans.values().filter(|it| it.contains(&at)).count();
    (0..requests.len()).map(open).max().unwrap()
}

fn is_about_definition(sent: &Sent) -> bool {
    sent.server != HUB && sent.path.contains("s.example.com")
}

/// A delivery holds many times its app's size in memory.
#[test]
fn bytes_in_delivery_do_not_grow_with_the_clusters() {
    const CLUSTERS: usize = 20;
    on_fleet(CLUSTERS, 0, async |fleet| {
        let size = large::place(&fleet.hub);
        assert!(CLUSTERS * size > AT_ONCE * 5 / 4, "{size}");
        let most = most_at_once(&fleet.requests_within(30).await);
        assert!(is_available(&fleet.hub.objects(PLACEMENTS)[0], "0"));
        let allowed = AT_ONCE / 2..=AT_ONCE;
        assert!(allowed.contains(&(most * size)), "{most} of {size} bytes");
    });
}

#[test]
fn unchanged_definitions_cost_no_request_and_an_edit_without_a_hub_is_reverted() {
    on_fleet(1, 0, async |fleet| {
        let count = |all: Vec<Sent>| all.into_iter().filter(is_about_definition).count();
        large::place(&fleet.hub);
        assert_eq!(
            count(fleet.requests_within(30).await),
            2 * large::DEFINITIONS
        );
        write(&fleet.hub, large::NAME, 1);
        assert_eq!(count(fleet.requests_within(30).await), 0);
        fleet.process.kill();
        fleet.process = start(&fleet.folder.join(HUB));
        assert_eq!(count(fleet.requests_within(60).await), 0);

        fleet.process.kill();
        let (wanted, mut edited) = (large::definition(3), large::definition(3));
        let field = "/spec/versions/0/schema/openAPIV3Schema/properties/field9/type";
        *edited.pointer_mut(field).unwrap() = json!("integer");
        assert!(merge(&fleet.members[0], &path(&wanted), &edited));
        fleet.process = start(&fleet.folder.join(HUB));
        fleet.requests_within(60).await;
        let (_, live) = ask(
            &fleet.members[0],
            "GET",
            &path(&wanted),
            "application/json",
            &Value::Null,
        );
        assert_eq!(live.pointer(field), Some(&json!("string")));
        write(&fleet.hub, large::NAME, 2);
        assert_eq!(count(fleet.requests_within(30).await), 0);
    });
}

/// Places the large app. Returns a placement `other` for one of its definitions and the namespace `other`.
async fn sharer_of_a_definition(fleet: &Fleet) -> Value {
    large::place(&fleet.hub);
    fleet.requests_within(30).await;
    let mut same = large::definition(0);
    same["metadata"]["labels"] = json!({ "app": "other" });
    let envelope = json!({ "apiVersion": API, "kind": "ClusterResourceEnvelope",
        "metadata": { "name": "other" }, "data": { "definition": same } });
    apply(&fleet.hub, &path(&envelope), &envelope);
    let selectors = json!([{ "group": "", "version": "v1", "kind": "Namespace", "name": "other" },
        { "group": "placement.kubernetes-fleet.io", "version": "v1beta1", "kind": envelope["kind"], "name": "other" }]);
    json!({ "apiVersion": API, "kind": "ClusterResourcePlacement",
        "metadata": { "name": "other" }, "spec": { "resourceSelectors": selectors } })
}

#[test]
fn health_rule_sees_the_schema_of_a_shared_definition() {
    on_fleet(1, 0, async |fleet| {
        let mut other = sharer_of_a_definition(fleet).await;
        let rule = json!({ "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "current": "has(spec.versions[0].schema)" });
        let class = json!({ "apiVersion": "placement.windlass.dev/v1alpha1", "kind": "PlacementClass",
            "metadata": { "name": "schemas" }, "spec": { "healthRules": [rule] } });
        let classes = "/apis/placement.windlass.dev/v1alpha1/placementclasses";
        apply(&fleet.hub, &format!("{classes}/schemas"), &class);
        other["metadata"]["annotations"] = json!({ "windlass.dev/class": "schemas" });
        for version in 0..2 {
            write(&fleet.hub, "other", version);
            apply(&fleet.hub, &path(&other), &other);
            fleet.requests_within(90).await;
            let stored = &fleet.hub.objects(PLACEMENTS)[1];
            assert!(is_available(stored, &version.to_string()), "{stored}");
        }
    });
}

#[test]
fn shared_definition_is_read_once() {
    on_fleet(1, 0, async |fleet| {
        let other = sharer_of_a_definition(fleet).await;
        for (version, reads) in [(0, 1), (1, 0)] {
            write(&fleet.hub, "other", version);
            apply(&fleet.hub, &path(&other), &other);
            let requests = fleet.requests_within(90).await;
            let about_it = requests.iter().filter(|it| it.path.contains("thing0s."));
            assert_eq!(about_it.count(), reads);
            assert!(is_available(
                &fleet.hub.objects(PLACEMENTS)[1],
                &version.to_string()
            ));
        }
    });
}
