//! Tests that a namespaced placement never renders objects outside its namespace or RBAC objects, regardless of its
//! envelopes and overrides.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

use proptest::prelude::*;
use serde_json::{Value, json};
use windlass_objects::{
    Cluster, Confinement, ObjectId, Part, PlacementKey, Rendered, Scope, View, open, render,
};

use crate::common::*;

/// API version, kind, and whether it is cluster-scoped.
const KINDS: [(&str, &str, bool); 7] = [
    ("v1", "ConfigMap", false),
    ("v1", "Namespace", true),
    ("apps/v1", "Deployment", false),
    ("rbac.authorization.k8s.io/v1", "Role", false),
    ("rbac.authorization.k8s.io/v1", "RoleBinding", false),
    ("rbac.authorization.k8s.io/v1beta1", "ClusterRole", true),
    ("example.com/v1", "Thing", false),
];

/// Generates manifests, about half of them allowed. Otherwise almost every render would be rejected.
fn a_manifest() -> impl Strategy<Value = Value> {
    let kind = prop_oneof![Just(KINDS[0]), proptest::sample::select(KINDS.to_vec())];
    let namespace = prop_oneof![
        4 => Just(Some("app")),
        1 => proptest::sample::select(vec![None, Some("kube-system"), Some("other")]),
    ];
    (kind, namespace, "[ab]").prop_map(|((api_version, kind, _), namespace, name)| {
        json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "namespace": namespace},
            "data": {"a": "1"}})
    })
}

/// Generates an object of a snapshot: an envelope of either kind, or a plain manifest.
fn an_object() -> impl Strategy<Value = Value> {
    let envelope = |kind: &'static str, namespace: Option<&'static str>| {
        proptest::collection::vec(a_manifest(), 1..3).prop_map(move |all| {
            let data: serde_json::Map<String, Value> = all
                .into_iter()
                .enumerate()
                .map(|(at, manifest)| (at.to_string(), manifest))
                .collect();
            json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": kind,
                "metadata": {"name": "e", "namespace": namespace}, "data": data})
        })
    };
    prop_oneof![
        3 => a_manifest(),
        3 => envelope("ResourceEnvelope", Some("app")),
        1 => envelope("ResourceEnvelope", Some("other")),
        1 => envelope("ClusterResourceEnvelope", None),
    ]
}

/// Generates an override that patches one field of an object named `a` or `b`.
fn a_source() -> impl Strategy<Value = Source> {
    let path = proptest::sample::select(vec![
        "/data/a",
        "/kind",
        "/apiVersion",
        "/metadata/namespace",
        "/metadata/name",
        "/metadata",
        "/roleRef",
        "/metadata/labels",
    ]);
    let value = proptest::sample::select(vec![json!("kube-system"), json!({"a": "b"})]);
    let target = proptest::sample::select(KINDS.to_vec());
    (path, value, target, "[ab]", any::<bool>()).prop_map(|(path, value, target, name, of_team)| {
        let rules = json!([everywhere(json!([set(path, value)]))]);
        if of_team {
            ro("o", selector(target.0, target.1, &name), rules)
        } else {
            cro("o", namespace(), rules)
        }
    })
}

/// Returns the rendered objects, or `None` if unpacking or rendering fails.
fn gets(objects: Vec<Value>, sources: &[Source]) -> Option<Vec<Value>> {
    let opened = open(objects, &|_| None);
    if !opened.problems.is_empty() {
        return None;
    }
    let parts: Vec<Part<'_>> = opened
        .parts
        .iter()
        .map(|part| Part {
            object: &part.object,
            envelope: part.envelope.as_deref(),
            // Even an envelope that the hub rendered gives a namespaced placement no extra rights.
            vouched: true,
        })
        .collect();
    let overrides: Vec<_> = sources.iter().map(Source::view).collect();
    let view = View {
        placement: PlacementKey {
            namespace: Some("app"),
            name: "web",
        },
        cluster: Cluster {
            name: "east",
            labels: &labels(),
        },
        overrides: &overrides,
        scope: Scope::Namespace("app"),
        confinement: &Confinement::default(),
    };
    let rendered = render(&view, &parts).ok()?;
    let all = opened.parts.iter().zip(rendered);
    Some(
        all.filter_map(|(part, rendered)| match rendered {
            Rendered::Same => Some(part.object.clone()),
            Rendered::Changed(object) => Some(object),
            Rendered::LeftOut => None,
        })
        .collect(),
    )
}

proptest! {
    #[test]
    fn namespaced_placement_never_renders_outside_or_rbac_objects(
        objects in proptest::collection::vec(an_object(), 1..3),
        sources in proptest::collection::vec(a_source(), 0..3),
    ) {
        for object in gets(objects, &sources).into_iter().flatten() {
            let id = ObjectId::of(&object);
            prop_assert_eq!(id.namespace, Some("app"), "{}", object);
            prop_assert!(!id.group.contains("rbac"), "{}", object);
            let is_cluster_scoped = KINDS.iter().any(|kind| kind.1 == id.kind && kind.2);
            prop_assert!(!is_cluster_scoped, "{}", object);
        }
    }
}

/// Shows that the confinement property does not hold only because every render is rejected.
#[test]
fn allowed_object_is_rendered_with_its_override() {
    let harmless = json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourceEnvelope",
        "metadata": {"name": "e", "namespace": "app"}, "data": {"a": object()}});
    let change = ro(
        "o",
        config_map(),
        json!([everywhere(json!([set("/data/a", json!("2"))]))]),
    );
    let out = gets(vec![harmless], &[change]).unwrap();
    assert_eq!(out[0]["data"]["a"], "2");
}
