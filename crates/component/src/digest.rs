//! Digests of a component's inputs and of each of its objects.
//!
//! A component's digest is the SHA-256 of the JSON `[{"annotations": …, "generation": …, "spec": …, "refs:<path>": …,
//! "renderer": …}]` with sorted keys. `<path>` is the path of a reference as a JSON list. `renderer` is present only if
//! the generator has a version. The digest excludes labels, name, status, finalizers, and annotations that only record
//! how the object was delivered ([`LEFT_OUT`]).

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};
use windlass_status::Digest;

use crate::policy::ReconcilePolicy;

/// Prefixes of the annotations that the digest ignores. kubectl and Windlass use them for bookkeeping and control. A
/// change to any other annotation restarts the component's timeout.
pub const LEFT_OUT: [&str; 3] = [
    "kubectl.kubernetes.io/last-applied-configuration",
    "kubernetes-fleet.io/",
    "windlass.dev/",
];

/// Digest of an object that is applied once.
pub const ONCE: &str = "__once__";

/// Key of the digest annotation on objects and on events about their component.
#[must_use]
pub fn key(reconciler: &str) -> String {
    format!("{reconciler}/digest")
}

/// The inputs of a component's digest.
#[derive(Clone, Copy, Debug)]
pub struct Inputs<'a> {
    /// All annotations of the component.
    pub annotations: Option<&'a BTreeMap<String, String>>,
    /// The component's generation.
    pub generation: i64,
    /// The component's spec.
    pub spec: &'a Value,
    /// Digests of the component's references. Each key is a path as a JSON list.
    pub references: &'a BTreeMap<String, String>,
    /// Version of the component's generator.
    pub renderer: Option<&'a str>,
}

/// Digest of a component.
#[must_use]
pub fn of_component(inputs: &Inputs<'_>) -> Digest {
    let is_left_out = |key: &str| LEFT_OUT.iter().any(|prefix| key.starts_with(prefix));
    let annotations: BTreeMap<_, _> = inputs
        .annotations
        .into_iter()
        .flatten()
        .filter(|(key, _)| !is_left_out(key))
        .collect();
    let mut all = Map::new();
    let annotations = Some(annotations).filter(|annotations| !annotations.is_empty());
    all.insert("annotations".to_owned(), json!(annotations));
    all.insert("generation".to_owned(), json!(inputs.generation));
    all.insert("spec".to_owned(), inputs.spec.clone());
    for (path, digest) in inputs.references {
        all.insert(format!("refs:{path}"), json!(digest));
    }
    if let Some(version) = inputs.renderer {
        all.insert("renderer".to_owned(), json!(version));
    }
    Digest::of_json(&json!([all]))
}

/// Digest of a desired object, for its annotation.
#[must_use]
pub fn of_object(object: &Value, policy: ReconcilePolicy, component: Digest) -> String {
    if policy == ReconcilePolicy::Once {
        return ONCE.to_owned();
    }
    let mut object = object.clone();
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        for field in ["resourceVersion", "generation", "managedFields"] {
            metadata.remove(field);
        }
    }
    let own = Digest::of_json(&object);
    match policy {
        ReconcilePolicy::OnObjectOrComponentChange => format!("{own}@{component}"),
        ReconcilePolicy::OnObjectChange | ReconcilePolicy::Once => own.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const PATH: &str = r#"["credentials"]"#;

    fn digest(
        secret: &str,
        replicas: i64,
        generation: i64,
        annotations: &[(&str, &str)],
        renderer: Option<&str>,
    ) -> String {
        let spec =
            json!({"replicas": replicas, "credentials": {"name": "creds", "key": "password"}});
        let secret = Digest::of_bytes(secret.as_bytes()).to_string();
        let annotations = annotations
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        let annotations: BTreeMap<String, String> = annotations.collect();
        let inputs = Inputs {
            annotations: Some(&annotations).filter(|annotations| !annotations.is_empty()),
            generation,
            spec: &spec,
            references: &[(PATH.to_owned(), secret)].into(),
            renderer,
        };
        of_component(&inputs).to_string()
    }

    /// Digests are stored in statuses, so they must not change between releases.
    #[test]
    fn component_digest_matches_the_recorded_values() {
        let first = "ed142597d695c5e43caaf4df642ac2ea332da8631c9dca571b4f57df8bf7a45f";
        assert_eq!(digest("s3cr3t", 2, 1, &[], None), first);
        assert_eq!(
            digest("s3cr3t2", 2, 1, &[], None),
            "04aa5faf013c5d50ad01f0c0b03641c64ca7bc09dab3969d641c3f256bfb49e1"
        );
        assert_eq!(
            digest("s3cr3t", 3, 2, &[], None),
            "bfab6f804f0498ed90cea20d273d13b3f9780cb047522009361a61a51cf1dfe9"
        );
        assert_eq!(
            digest("s3cr3t", 2, 1, &[("note", "x")], None),
            "077400627c370f89a12a672127d80142d40795fe5540e60b89a0263693b9c4a4"
        );
        // Ignored annotations don't change the digest; the renderer's version does.
        let noise = [
            ("kubectl.kubernetes.io/last-applied-configuration", "{}"),
            ("kubernetes-fleet.io/spec-hash", "x"),
            ("windlass.dev/sync-requested-at", "now"),
        ];
        assert_eq!(digest("s3cr3t", 2, 1, &noise, None), first);
        assert_ne!(digest("s3cr3t", 2, 1, &[], Some("helm v3.22.0")), first);
        assert_ne!(
            digest("s3cr3t", 2, 1, &[], Some("helm v3.22.0")),
            digest("s3cr3t", 2, 1, &[], Some("helm v3.22.1"))
        );
    }

    #[test]
    fn object_digest_follows_the_reconcile_policy() {
        use ReconcilePolicy::{OnObjectChange, OnObjectOrComponentChange, Once};
        let (one, other) = (Digest::of_bytes(b"1"), Digest::of_bytes(b"2"));
        let object = |data: &str, version: &str| json!({"kind": "ConfigMap", "data": {"k": data}, "metadata": {"name": "a", "resourceVersion": version}});
        let of =
            |data, version, policy, component| of_object(&object(data, version), policy, component);
        let plain = of("x", "1", OnObjectChange, one);
        assert_eq!(plain, of("x", "2", OnObjectChange, other));
        assert_ne!(plain, of("y", "1", OnObjectChange, one));
        let both = of("x", "1", OnObjectOrComponentChange, one);
        assert_eq!(both, format!("{plain}@{one}"));
        assert_ne!(both, of("x", "1", OnObjectOrComponentChange, other));
        assert_eq!(of("x", "1", Once, one), of("y", "2", Once, other));
    }

    /// Generates a JSON value as two texts, with the keys of its objects in opposite orders.
    fn twice() -> impl Strategy<Value = (String, String)> {
        let leaf = prop_oneof![
            any::<i32>().prop_map(|n| (n.to_string(), n.to_string())),
            "[a-z<>&é]{0,6}".prop_map(|s| (json!(s).to_string(), json!(s).to_string())),
            Just(("null".to_owned(), "null".to_owned())),
        ];
        leaf.prop_recursive(3, 24, 4, |inner| {
            prop_oneof![
                proptest::collection::vec(inner.clone(), 0..4).prop_map(|items| {
                    let join = |side: fn(&(String, String)) -> &String| {
                        let all: Vec<&str> = items.iter().map(|item| side(item).as_str()).collect();
                        format!("[{}]", all.join(","))
                    };
                    (join(|item| &item.0), join(|item| &item.1))
                }),
                proptest::collection::btree_map("[a-e]", inner, 0..4).prop_map(|map| {
                    let field = |key: &str, value: &str| format!("{}:{value}", json!(key));
                    let one: Vec<String> = map.iter().map(|(k, v)| field(k, &v.0)).collect();
                    let two: Vec<String> = map.iter().rev().map(|(k, v)| field(k, &v.1)).collect();
                    (
                        format!("{{{}}}", one.join(",")),
                        format!("{{{}}}", two.join(",")),
                    )
                }),
            ]
        })
    }

    fn of_spec(spec: &Value, annotation: &str, reference: &str, generation: i64) -> Digest {
        of_component(&Inputs {
            annotations: Some(&[("note".to_owned(), annotation.to_owned())].into()),
            generation,
            spec,
            references: &[(PATH.to_owned(), reference.to_owned())].into(),
            renderer: None,
        })
    }

    proptest! {
        #[test]
        fn key_order_does_not_change_the_digest((one, two) in twice()) {
            let parse = |text: &str| serde_json::from_str::<Value>(text).unwrap();
            prop_assert_eq!(of_spec(&parse(&one), "a", "r", 1), of_spec(&parse(&two), "a", "r", 1));
        }

        #[test]
        fn relevant_changes_change_the_digest((one, _) in twice(), (other, _) in twice(), text in "[a-z]{0,3}", generation in 1_i64..4) {
            let parse = |text: &str| serde_json::from_str::<Value>(text).unwrap();
            let (one, other) = (parse(&one), parse(&other));
            let digest = of_spec(&one, "a", "r", 1);
            prop_assert_eq!(digest == of_spec(&other, "a", "r", 1), one == other);
            prop_assert_eq!(digest == of_spec(&one, &text, "r", 1), text == "a");
            prop_assert_eq!(digest == of_spec(&one, "a", &text, 1), text == "r");
            prop_assert_eq!(digest == of_spec(&one, "a", "r", generation), generation == 1);
        }
    }
}
