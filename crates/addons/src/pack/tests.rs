use proptest::prelude::*;
use windlass_api::registry::keys;

use super::*;

fn allow() -> Rules<'static> {
    Rules {
        refuses: &|_| None,
        is_reserved: &|_| false,
        permitted: &[],
    }
}

fn map(namespace: Option<&str>, name: &str, bytes: usize) -> Value {
    match namespace {
        Some(_) => json!({"apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": name, "namespace": namespace}, "data": {"x": "x".repeat(bytes)}}),
        None => json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
            "metadata": {"name": name, "annotations": {"x": "x".repeat(bytes)}}}),
    }
}

fn mark(addon: &str) -> Mark {
    Mark {
        addon: addon.to_owned(),
        render: Digest::of_bytes(b"inputs"),
        owner: OwnerReference {
            api_version: "addons.windlass.dev/v1alpha1".to_owned(),
            kind: "Addon".to_owned(),
            name: addon.to_owned(),
            uid: "6f1c6c1e-0a39-4c53-8d4c-3f2a8d9b4f10".to_owned(),
            controller: Some(true),
            block_owner_deletion: Some(true),
        },
    }
}

fn written(addon: &str, objects: Vec<Value>) -> Vec<Value> {
    let envelopes = pack(addon, objects, &allow()).unwrap();
    let parts = envelopes.len();
    envelopes
        .iter()
        .map(|envelope| envelope.object(&mark(addon), parts))
        .collect()
}

fn places(envelopes: &[Envelope]) -> BTreeMap<(Option<String>, String), String> {
    let all = envelopes.iter().flat_map(|envelope| {
        let keys = envelope.data.keys();
        keys.map(|key| {
            (
                (envelope.namespace.clone(), key.clone()),
                envelope.name.clone(),
            )
        })
    });
    all.collect()
}

#[test]
fn packed_objects_are_unchanged_when_envelopes_are_opened() {
    let objects = vec![
        map(None, "system:reader", 1),
        map(Some("team"), "a", 1),
        map(Some("other"), "a", 1),
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "a", "namespace": "team"}}),
        // The same name and kind in another group.
        json!({"apiVersion": "old.io/v1", "kind": "Deployment", "metadata": {"name": "a", "namespace": "team"}}),
    ];
    let envelopes = written("web", objects.clone());
    let named: Vec<_> = envelopes
        .iter()
        .map(|envelope| ObjectId::of(envelope).to_string())
        .collect();
    let expected = [
        "ClusterResourceEnvelope web-0",
        "ResourceEnvelope other/web-0",
        "ResourceEnvelope team/web-0",
    ];
    assert_eq!(named, expected);
    let keys: Vec<_> = envelopes[2]["data"].as_object().unwrap().keys().collect();
    let expected = ["configmap_a", "deployment.apps_a", "deployment.old.io_a"];
    assert_eq!(keys, expected);
    for envelope in &envelopes {
        assert_eq!(envelope["metadata"]["labels"][keys::ADDON], "web");
        assert_eq!(envelope["metadata"]["annotations"][keys::ADDON_PARTS], "3");
        assert_eq!(envelope["metadata"]["ownerReferences"][0]["name"], "web");
    }
    let opened = open(envelopes, &|_| None);
    assert_eq!(opened.problems, Vec::<String>::new());
    for object in &objects {
        let count = opened.parts.iter().filter(|p| p.object == *object).count();
        assert_eq!(count, 1, "{}", ObjectId::of(object));
    }
    assert_eq!(opened.parts.len(), objects.len());
}

#[test]
fn only_selected_namespaces_get_envelopes() {
    let namespace =
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "rendered"}});
    let maps = ["own", "other", "rendered"].map(|it| map(Some(it), "a", 1));
    let objects = [&maps[..], &[namespace]].concat();
    let shape = |envelopes: Vec<Envelope>| {
        json!(Vec::from_iter(
            envelopes.iter().map(|it| (&it.namespace, it.data.len()))
        ))
    };
    let for_hub = pack_for_namespace("web", objects.clone(), &allow(), "own").unwrap();
    assert_eq!(shape(for_hub), json!([[null, 3], ["own", 1]]));
    let for_user = pack("web", objects, &allow()).unwrap();
    assert_eq!(
        shape(for_user),
        json!([[null, 2], ["other", 1], ["own", 1]])
    );
}

#[test]
fn one_name_in_many_namespaces_is_split_over_envelopes() {
    let objects = (0..3 * MOST).map(|it| map(Some(&format!("team-{it}")), "a", 1));
    let envelopes = pack_for_namespace("web", objects.collect(), &allow(), "own").unwrap();
    assert_eq!(places(&envelopes).len(), 3 * MOST);
}

#[test]
fn packing_error_names_the_rejected_object() {
    let object = |version: &str, kind: &str, namespace: Option<&str>| json!({"apiVersion": version, "kind": kind, "metadata": {"name": "x", "namespace": namespace}});
    let envelope = object(
        "placement.kubernetes-fleet.io/v1beta1",
        "ResourceEnvelope",
        Some("team"),
    );
    for (objects, expected) in [
        (
            vec![envelope],
            "ResourceEnvelope team/x is of a kind that only the hub uses",
        ),
        (
            vec![object(
                "cluster.kubernetes-fleet.io/v1",
                "MemberCluster",
                None,
            )],
            "MemberCluster x is of a kind that only the hub uses",
        ),
        (
            vec![object("addons.windlass.dev/v1alpha1", "Addon", None)],
            "Addon x is of a kind that only the hub uses",
        ),
        (
            vec![object("v1", "Secret", Some("kube-system"))],
            "Secret kube-system/x: namespace kube-system is reserved",
        ),
        (
            vec![object("v1", "Secret", Some("mine"))],
            "Secret mine/x: namespace mine is reserved",
        ),
        (
            vec![
                object("v1", "Secret", Some("a")),
                object("v2", "Secret", Some("a")),
            ],
            "the chart renders Secret a/x twice, with different content",
        ),
        (
            vec![
                object("x.io/v1", "Odd", Some("a")),
                object("x.io/v2", "Odd", Some("a")),
            ],
            "the chart renders Odd a/x twice, with different content",
        ),
        (vec![object("v1", "Pod", Some("a"))], "no Pods here"),
        (
            vec![map(Some("a"), "large", LARGEST)],
            "ConfigMap a/large has 800 KiB, but an object must be smaller than 796 KiB to be placed",
        ),
    ] {
        let rules = Rules {
            refuses: &|object| {
                (ObjectId::of(object).kind == "Pod").then(|| "no Pods here".to_owned())
            },
            is_reserved: &|name| name == "mine",
            permitted: &[],
        };
        let error = pack("web", objects, &rules).unwrap_err();
        assert!(error.message.contains(expected), "{error}");
        assert!(error.fault.is_terminal());
    }
}

#[test]
fn envelope_names_and_keys_are_valid_and_unique() {
    let long = "a".repeat(250);
    let names = ["web", "web-1", "web-1-0", "w.eb", &long, &"a".repeat(249)].map(|addon| {
        let name = pack(addon, vec![map(None, "x", 1)], &allow())
            .unwrap()
            .remove(0)
            .name;
        assert!(name.len() < 64 && addon_label(addon).len() < 64, "{name}");
        name
    });
    assert_eq!(
        names
            .iter()
            .collect::<std::collections::BTreeSet<_>>()
            .len(),
        names.len()
    );
    assert_eq!(addon_label("web"), "web");
    let objects = ["a:b", "a-b", "a;b", &long, &format!("{long}b")].map(|name| map(None, name, 1));
    let count = objects.len();
    let envelope = pack("web", objects.into(), &allow()).unwrap().remove(0);
    assert_eq!(envelope.data.len(), count);
    for key in envelope.data.keys() {
        let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
        assert!(key.len() <= 253 && key.chars().all(plain), "{key}");
    }
}

fn some_objects() -> impl Strategy<Value = Vec<Value>> {
    let sizes = prop_oneof![30 => 1..200_usize, 1 => 1..400_000_usize];
    let namespace = prop_oneof![Just(None), Just(Some("a")), Just(Some("b"))];
    let one = (namespace, sizes);
    proptest::collection::btree_map(0..400_u32, one, 1..150).prop_map(|all| {
        let each = all.into_iter();
        each.map(|(n, (namespace, size))| map(namespace, &format!("o{n}"), size))
            .collect()
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn every_object_is_packed_once_within_envelope_limits(objects in some_objects(), turn in 0..1000_usize) {
        let envelopes = pack("web", objects.clone(), &allow()).unwrap();
        for envelope in &envelopes {
            let text = envelope.object(&mark("web"), envelopes.len()).to_string();
            prop_assert!(text.len() <= LARGEST && envelope.data.len() <= MOST);
            prop_assert!(!envelope.data.is_empty());
        }
        let mut inside: Vec<_> = envelopes.iter().flat_map(|e| e.data.values()).collect();
        let mut given: Vec<_> = objects.iter().collect();
        let order = |object: &&Value| ObjectId::of(object).to_string();
        inside.sort_by_key(order);
        given.sort_by_key(order);
        prop_assert_eq!(inside, given);

        let mut turned = objects;
        let by = turn % turned.len();
        turned.rotate_left(by);
        prop_assert_eq!(pack("web", turned, &allow()).unwrap(), envelopes);
    }

    #[test]
    fn adding_an_object_splits_at_most_one_envelope(objects in some_objects(), size in 1..400_000_usize) {
        let before = pack("web", objects.clone(), &allow()).unwrap();
        let mut more = objects;
        more.push(map(Some("a"), "another", size));
        let after = pack("web", more, &allow()).unwrap();
        let (was, is) = (places(&before), places(&after));
        let moved = was.iter().filter(|(object, place)| is[*object] != **place);
        let left: std::collections::BTreeSet<_> =
            moved.map(|((namespace, _), place)| (namespace.clone(), place.clone())).collect();
        prop_assert!(left.len() <= 1, "{left:?}");
    }
}

/// Charts often repeat the objects of their subcharts.
#[test]
fn duplicate_objects_are_packed_once() {
    let object = |version: &str, kind: &str, namespace: Option<&str>| {
        let metadata = json!({"name": "x", "namespace": namespace});
        json!({"apiVersion": version, "kind": kind, "metadata": metadata})
    };
    let crd = |kept: bool| {
        let mut crd = object("apiextensions.k8s.io/v1", "CustomResourceDefinition", None);
        crd["spec"] = json!({ "preserveUnknownFields": kept });
        crd
    };
    let secret = || object("v1", "Secret", Some("a"));
    let rules = Rules {
        refuses: &|_| None,
        is_reserved: &|_| false,
        permitted: &[],
    };
    let objects = vec![crd(true), secret(), crd(false), secret()];
    let packed = pack("web", objects, &rules).unwrap();
    let held: Vec<&Value> = packed.iter().flat_map(|held| held.data.values()).collect();
    assert_eq!(held, [&crd(true), &secret()], "Helm installs the first");
}

#[test]
fn reserved_namespaces_are_allowed_only_if_the_addon_lists_them() {
    let binding = |namespace: &str| {
        json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding",
            "metadata": {"name": "reader", "namespace": namespace}})
    };
    let into = |namespaces: &[&str], permitted: &[&str]| {
        let permitted: Vec<String> = permitted.iter().map(ToString::to_string).collect();
        let rules = Rules {
            refuses: &|_| None,
            is_reserved: &|name| name == "mine",
            permitted: &permitted,
        };
        let objects = namespaces.iter().map(|name| binding(name)).collect();
        pack("web", objects, &rules)
    };
    let packed = into(&["kube-system", "mine", "web"], &["kube-system", "mine"]).unwrap();
    let held: Vec<_> = packed
        .iter()
        .map(|held| {
            (
                held.namespace.as_deref(),
                held.data.keys().collect::<Vec<_>>(),
            )
        })
        .collect();
    let group = "rolebinding.rbac.authorization.k8s.io";
    let reserved = ["kube-system", "mine"].map(|name| format!("{group}_{name}_reader"));
    let own = format!("{group}_reader");
    assert_eq!(
        held,
        [(None, reserved.iter().collect()), (Some("web"), vec![&own])]
    );

    let allow = "allow it in spec.reservedNamespaces, or choose";
    for (namespace, permitted, expected) in [
        ("kube-system", "kube-public", allow),
        ("mine", "kube-system", allow),
        ("fleet-system", "fleet-system", "reserved; choose"),
        ("fleet-member-a", "fleet-member-a", "reserved; choose"),
    ] {
        let error = into(&[namespace], &[permitted]).unwrap_err();
        assert!(error.message.contains(expected), "{error}");
    }
}
