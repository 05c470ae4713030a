//! Tests how a component's objects are validated and ordered, and which action each one needs.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

mod inventory;

use std::collections::HashMap;

use jiff::Timestamp;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use serde_json::{Value, json};
use windlass_api::{ObjectKey, Time};
use windlass_cluster::discovery::KnownKind;
use windlass_component::decision::{Facts, Need, need};
use windlass_component::dependent::{Dependent, Parsed, ProvidedType, Reading};
use windlass_component::inventory::planned;
use windlass_component::owner::Owner;
use windlass_component::policy::Policies;
use windlass_member::manifest::ManifestId;
use windlass_status::Digest;

const US: &str = "demo.example.com";

fn owner(name: &str) -> Owner {
    Owner::new(US, "c", &ObjectKey::namespaced("n", name))
}

fn kinds() -> HashMap<ManifestId, KnownKind> {
    let known = [
        ("", "v1", "Namespace", false),
        ("", "v1", "ConfigMap", true),
        ("", "v1", "Secret", true),
        ("", "v1", "Service", true),
        ("", "v1", "ServiceAccount", true),
        ("apps", "v1", "Deployment", true),
        ("rbac.authorization.k8s.io", "v1", "ClusterRole", false),
        ("rbac.authorization.k8s.io", "v1", "RoleBinding", true),
        (
            "apiextensions.k8s.io",
            "v1",
            "CustomResourceDefinition",
            false,
        ),
        ("apiregistration.k8s.io", "v1", "APIService", false),
        (
            "admissionregistration.k8s.io",
            "v1",
            "ValidatingWebhookConfiguration",
            false,
        ),
        ("scheduling.k8s.io", "v1", "PriorityClass", false),
    ];
    let known = known.map(|(group, version, kind, namespaced)| {
        let id = ManifestId {
            group: group.into(),
            version: version.into(),
            kind: kind.into(),
            ..ManifestId::default()
        };
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind));
        let kind = KnownKind {
            resource,
            namespaced,
            watchable: true,
            preferred: true,
            has_status: false,
        };
        (id, kind)
    });
    known.into()
}

/// An object whose annotation keys get the reconciler's prefix.
fn object(version: &str, kind: &str, name: &str, annotations: &[(&str, &str)]) -> Value {
    let mut object = json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}});
    for (key, value) in annotations {
        object["metadata"]["annotations"][format!("{US}/{key}")] = json!(value);
    }
    object
}

fn config_map(name: &str, annotations: &[(&str, &str)]) -> Value {
    object("v1", "ConfigMap", name, annotations)
}

fn in_namespace(mut object: Value, namespace: &str) -> Value {
    object["metadata"]["namespace"] = json!(namespace);
    object
}

fn crd(group: &str, kind: &str, annotations: &[(&str, &str)]) -> Value {
    let mut crd = object(
        "apiextensions.k8s.io/v1",
        "CustomResourceDefinition",
        &format!("x.{group}"),
        annotations,
    );
    crd["spec"] = json!({"group": group, "names": {"kind": kind}, "scope": "Namespaced"});
    crd
}

fn read(objects: Vec<Value>) -> Result<Vec<Dependent>, String> {
    let reading = Reading {
        reconciler: US,
        namespace: "n",
        policies: Policies::default(),
        component: Digest::of_bytes(b"c"),
        home: "own-ground",
        own: &ProvidedType {
            group: "own.example.com".into(),
            kind: "Thing".into(),
        },
        managed: &[ProvidedType {
            group: "brought.example.com".into(),
            kind: "Brought".into(),
        }],
    };
    let parsed = Parsed::of(objects).map_err(|error| error.to_string())?;
    parsed
        .finish(&kinds(), &reading)
        .map_err(|error| error.to_string())
}

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

#[test]
fn action_depends_on_owner_policy_and_live_state() {
    use Need::{Again, Change, Create, Delete, Nothing, Refused, Wait};
    const NOW: i64 = 100_000;
    let refused = |words: &str| Refused(words.to_owned());
    let change = |put_back| Change { put_back };
    // The live object: its owner, its digest (`=` for the desired one), and its data. A row has a name, the desired
    // object's annotations, the live object, the time of the last apply, and the expected action.
    type Live<'a> = Option<(&'a str, &'a str, &'a str)>;
    type Row<'a> = (
        &'a str,
        &'a [(&'a str, &'a str)],
        Live<'a>,
        Option<i64>,
        Need,
    );
    let recent = Some(NOW - 60);
    let long_ago = Some(NOW - 3600);
    let (always, never) = (
        &[("adoption-policy", "always")],
        &[("adoption-policy", "never")],
    );
    let (once, recreate) = (
        &[("reconcile-policy", "once")],
        &[("update-policy", "recreate")],
    );
    let anew = &[("update-policy", "recreate"), ("adoption-policy", "always")];
    let rows: &[Row<'_>] = &[
        ("none", &[], None, None, Create),
        ("none any more", &[], None, recent, Create),
        ("none, once", once, None, recent, Create),
        (
            "is going",
            &[],
            Some(("ours, going", "=", "1")),
            recent,
            Wait,
        ),
        (
            "another's",
            &[],
            Some(("other", "=", "1")),
            None,
            refused("it belongs to c/n/other"),
        ),
        (
            "another's by now",
            &[],
            Some(("other", "=", "1")),
            recent,
            refused("it belongs to c/n/other"),
        ),
        (
            "another's by now, always",
            always,
            Some(("other", "=", "1")),
            recent,
            refused("it belongs to c/n/other"),
        ),
        (
            "another's, never",
            never,
            Some(("other", "=", "1")),
            None,
            refused("it belongs to c/n/other"),
        ),
        (
            "another's, always",
            always,
            Some(("other", "=", "1")),
            None,
            change(false),
        ),
        (
            "another's, always, recreate",
            anew,
            Some(("other", "x", "1")),
            None,
            change(false),
        ),
        (
            "a controller's",
            &[],
            Some(("controller", "=", "1")),
            None,
            refused("it belongs to ReplicaSet r"),
        ),
        (
            "nobody's",
            &[],
            Some(("nobody", "=", "1")),
            None,
            change(false),
        ),
        (
            "nobody's, never",
            never,
            Some(("nobody", "=", "1")),
            None,
            refused("it already exists, and the adoption policy doesn't allow taking it over"),
        ),
        (
            "nobody's, always",
            always,
            Some(("nobody", "=", "1")),
            None,
            change(false),
        ),
        (
            "nobody's, was ours",
            &[],
            Some(("nobody", "=", "1")),
            recent,
            change(true),
        ),
        (
            "nobody's, was ours, never",
            never,
            Some(("nobody", "=", "1")),
            recent,
            change(true),
        ),
        (
            "nobody's, came after ours, never",
            never,
            Some(("nobody anew", "=", "1")),
            recent,
            refused("it already exists, and the adoption policy doesn't allow taking it over"),
        ),
        (
            "nobody's, came after ours",
            &[],
            Some(("nobody anew", "=", "1")),
            recent,
            change(false),
        ),
        (
            "another digest",
            &[],
            Some(("ours", "x", "1")),
            recent,
            change(false),
        ),
        (
            "another digest, recreate",
            recreate,
            Some(("ours", "x", "1")),
            recent,
            Delete,
        ),
        (
            "becomes once",
            once,
            Some(("ours", "x", "1")),
            recent,
            change(false),
        ),
        ("once", once, Some(("ours", "=", "2")), recent, Nothing),
        (
            "once, long ago",
            once,
            Some(("ours", "=", "2")),
            long_ago,
            Nothing,
        ),
        (
            "ours, never noted",
            &[],
            Some(("ours", "=", "1")),
            None,
            Again,
        ),
        ("due", &[], Some(("ours", "=", "1")), long_ago, Again),
        (
            "almost due",
            &[],
            Some(("ours", "=", "1")),
            Some(NOW - 3599),
            Nothing,
        ),
        (
            "due, recreate",
            recreate,
            Some(("ours", "=", "1")),
            long_ago,
            Nothing,
        ),
        (
            "differs",
            &[],
            Some(("ours", "=", "2")),
            recent,
            change(true),
        ),
        (
            "differs, recreate",
            recreate,
            Some(("ours", "=", "2")),
            recent,
            change(true),
        ),
        ("as wanted", &[], Some(("ours", "=", "1")), recent, Nothing),
    ];
    let us = owner("a");
    for (row, annotations, live, applied, expected) in rows {
        let mut one = config_map("a", annotations);
        one["data"] = json!({"k": "1"});
        let wanted = read(vec![one.clone()]).unwrap().remove(0);
        let mut item = planned(std::slice::from_ref(&wanted), &[])
            .unwrap()
            .remove(0);
        item.last_applied_at = applied.map(|second| Time(at(second)));
        item.uid = applied.map(|_| "u".to_owned());
        let live = live.map(|(whose, digest, data)| {
            one["data"] = json!({"k": data});
            one["metadata"]["namespace"] = json!("n");
            one["metadata"]["uid"] = json!(if whose == "nobody anew" { "another" } else { "u" });
            let digest = if digest == "=" { &wanted.digest } else { digest };
            one["metadata"]["annotations"][format!("{US}/digest")] = json!(digest);
            let of = match whose {
                "ours" | "ours, going" => Some(owner("a")),
                "other" => Some(owner("other")),
                _ => None,
            };
            if let Some(of) = of {
                one["metadata"]["labels"][format!("{US}/owner-id")] = json!(of.hash());
                one["metadata"]["annotations"][format!("{US}/owner-id")] = json!(of.id());
            }
            if whose == "controller" {
                one["metadata"]["ownerReferences"] = json!([{"apiVersion": "apps/v1", "kind": "ReplicaSet",
                    "name": "r", "uid": "u", "controller": true}]);
            }
            if whose.ends_with("going") {
                one["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
            }
            serde_json::from_value::<DynamicObject>(one.clone()).unwrap()
        });
        let facts = Facts {
            owner: &us,
            reconciler: US,
            is_as_left: false,
            now: at(NOW),
        };
        assert_eq!(
            need(&wanted, &item, live.as_ref(), &facts),
            *expected,
            "{row}"
        );
    }
}

fn error(objects: Vec<Value>) -> String {
    read(objects)
        .map(|_| String::new())
        .unwrap_or_else(|error| error)
}

#[test]
fn invalid_object_sets_are_rejected_with_a_reason() {
    let novel = || object("new.example.com/v1", "Novel", "a", &[]);
    let home = |annotations: &[(&str, &str)]| object("v1", "Namespace", "home", annotations);
    let inside = |annotations: &[(&str, &str)]| in_namespace(config_map("a", annotations), "home");
    let first = &[("apply-order", "1")][..];
    let rows = [
        (vec![], ""),
        (
            vec![
                config_map("a", &[]),
                in_namespace(config_map("a", &[]), "other"),
            ],
            "",
        ),
        (
            vec![config_map("a", &[]), config_map("a", &[])],
            "ConfigMap n/a occurs twice",
        ),
        (
            vec![
                json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "own-ground"}}),
            ],
            "Namespace own-ground can't be one of the component's objects, because the component itself needs it; \
             remove it",
        ),
        (
            vec![crd("own.example.com", "Thing", &[])],
            "CustomResourceDefinition x.own.example.com can't be one of the component's objects, because the \
             component itself needs it; remove it",
        ),
        (
            vec![
                config_map("a", &[]),
                in_namespace(config_map("a", &[]), "n"),
            ],
            "ConfigMap n/a occurs twice",
        ),
        (
            vec![
                json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"generateName": "a"}}),
            ],
            "a ConfigMap has generateName; set metadata.name instead",
        ),
        (
            vec![in_namespace(home(&[]), "n")],
            "Namespace home is cluster-scoped, but has a namespace; remove metadata.namespace",
        ),
        (
            vec![novel()],
            "the kind Novel of new.example.com/v1 does not exist on this cluster; install its CustomResourceDefinition",
        ),
        (vec![novel(), crd("new.example.com", "Novel", &[])], ""),
        // A managed kind may be unknown, because one of the other objects may install it.
        (
            vec![object("brought.example.com/v1", "Brought", "a", &[])],
            "",
        ),
        (
            vec![novel(), crd("new.example.com", "Novel", first)],
            "Novel n/a needs CustomResourceDefinition x.new.example.com: its apply-order must not be lower, and its \
             delete-order must not be higher",
        ),
        (
            vec![
                novel(),
                crd("new.example.com", "Novel", &[("delete-order", "-1")]),
            ],
            "Novel n/a needs CustomResourceDefinition x.new.example.com: its apply-order must not be lower, and its \
             delete-order must not be higher",
        ),
        (vec![home(&[]), inside(&[])], ""),
        (vec![home(&[]), inside(first)], ""),
        (
            vec![home(first), inside(&[])],
            "ConfigMap home/a needs Namespace home: its apply-order must not be lower, and its delete-order must not \
             be higher",
        ),
        (
            vec![home(&[]), inside(&[("delete-order", "1")])],
            "ConfigMap home/a needs Namespace home: its apply-order must not be lower, and its delete-order must not \
             be higher",
        ),
    ];
    for (objects, expected) in rows {
        assert_eq!(error(objects.clone()), expected, "{objects:?}");
    }
    let one = read(vec![config_map("a", &[])]).unwrap().remove(0);
    assert_eq!(
        one.id().namespace.as_deref(),
        Some("n"),
        "a missing namespace is filled in"
    );
}

#[test]
fn objects_are_applied_by_wave_and_then_by_kind() {
    let rbac = "rbac.authorization.k8s.io/v1";
    let service = object(
        "apiregistration.k8s.io/v1",
        "APIService",
        "v1.served.example.com",
        &[],
    );
    let service = {
        let mut service = service;
        service["spec"] = json!({"group": "served.example.com"});
        service
    };
    // The stages in apply order. The objects of one stage are applied together.
    let stages = [
        vec![config_map("early", &[("apply-order", "-1")])],
        vec![object("v1", "Namespace", "home", &[])],
        vec![object(
            "admissionregistration.k8s.io/v1",
            "ValidatingWebhookConfiguration",
            "w",
            &[],
        )],
        vec![
            crd("new.example.com", "Novel", &[]),
            object(rbac, "ClusterRole", "r", &[]),
            object("scheduling.k8s.io/v1", "PriorityClass", "p", &[]),
        ],
        vec![
            config_map("c", &[]),
            object("v1", "Secret", "s", &[]),
            object("v1", "ServiceAccount", "a", &[]),
            object(rbac, "RoleBinding", "b", &[]),
        ],
        vec![
            object("apps/v1", "Deployment", "d", &[]),
            object("v1", "Service", "s", &[]),
        ],
        vec![service],
        vec![
            object("new.example.com/v1", "Novel", "a", &[]),
            object("brought.example.com/v1", "Brought", "a", &[]),
        ],
        vec![config_map("late", &[("apply-order", "1")])],
    ];
    let all = read(stages.iter().flatten().cloned().collect()).unwrap();
    let mut ranks: Vec<_> = all.iter().map(Dependent::rank).collect();
    ranks.dedup();
    assert_eq!(ranks.len(), stages.len());
    assert!(ranks.is_sorted(), "{ranks:?}");
    // Each of these must be ready before the next starts: waves, and within a wave, providers of kinds before their
    // instances.
    let mut gates: Vec<_> = ranks.iter().map(|rank| rank.stage()).collect();
    gates.dedup();
    assert_eq!(gates, [(-1, 0), (0, 0), (0, 1), (0, 2), (1, 0)]);
}
