use windlass_api::registry::keys;

use super::*;

fn object(value: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"v": value}})
}

/// `live` is the cluster's value, and the marks that it was applied with.
fn marked(marks: &Value, hub: &str, live: Option<(&str, &Value)>) -> ObjectWithGeneratedFields {
    let live = live.map(|(own, marks)| {
        let mut object = object(own);
        if !marks.is_null() {
            annotate(&mut object, keys::GENERATED, &marks.to_string());
        }
        LiveCounterpart {
            object,
            is_ours: !marks.is_null(),
        }
    });
    ObjectWithGeneratedFields {
        object: object(hub),
        generated: serde_json::from_value(marks.clone()).unwrap(),
        live,
    }
}

fn after<const N: usize>(mut all: [ObjectWithGeneratedFields; N]) -> Result<[String; N], String> {
    preserve_live_values(&mut all)?;
    Ok(all.map(|it| fields::decoded_text(&it.object, "/data/v").unwrap()))
}

fn kept(rotation: u64) -> Value {
    json!({"kept": ["/data/v"], "rotation": rotation})
}

#[test]
fn cluster_keeps_its_value_and_its_copies_until_a_higher_rotation() {
    for (rotation, live, expected) in [
        (0, None, "hub-value"),
        (0, Some(("", kept(0))), "hub-value"),
        (0, Some(("own-value", kept(0))), "own-value"),
        (1, Some(("own-value", Value::Null)), "own-value"),
        (1, Some(("own-value", kept(0))), "hub-value"),
        (1, Some(("own-value", kept(2))), "own-value"),
    ] {
        let source = marked(
            &kept(rotation),
            "hub-value",
            live.as_ref().map(|(own, marks)| (*own, marks)),
        );
        let copy = marked(&json!({"copies": ["/data/v"]}), "a:hub-value@b", None);
        assert_eq!(
            after([copy, source]),
            Ok([format!("a:{expected}@b"), expected.to_owned()]),
            "{live:?}"
        );
    }
}

#[test]
fn derived_value_comes_from_where_its_source_does() {
    let derived = |digest: &str| json!({"derived": {"/data/v": digest}, "derivedFrom": "x"});
    let (old, new) = (derived("1"), derived("2"));
    for (own, marks, live, expected) in [
        ("hub-value", &new, Some(("own-hash", &old)), Ok("hub-hash")),
        ("own-value", &old, Some(("own-hash", &old)), Ok("own-hash")),
        (
            "own-value",
            &new,
            Some(("own-hash", &old)),
            Err("has changed"),
        ),
        ("own-value", &old, None, Err("is missing")),
    ] {
        let source = marked(&kept(0), "hub-value", Some((own, &Value::Null)));
        match (after([source, marked(marks, "hub-hash", live)]), expected) {
            (Ok([_, hash]), Ok(expected)) => assert_eq!(hash, expected),
            (Err(why), Err(words)) => assert!(why.contains(words) && !why.contains(own), "{why}"),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn certificates_of_the_hub_and_of_a_cluster_are_never_mixed() {
    let own = || {
        marked(
            &kept(0),
            "-----BEGIN hub",
            Some(("-----BEGIN own", &Value::Null)),
        )
    };
    assert!(after([own(), marked(&kept(0), "-----BEGIN key", None)]).is_err());
    assert!(after([own(), marked(&kept(0), "a-password", None)]).is_ok());
}

#[test]
fn chart_changes_a_kept_field_only_in_its_own_lineage() {
    let marks = |lineage: &str, hub: &str| json!({"kept": ["/data/v"], "lineage": lineage, "digests": {"/data/v": short_digest(&json!(hub))}});
    for (lineage, own, expected) in [
        ("a", "old", Some("new")),
        ("b", "old", Some("old")),
        ("a", "own", None),
    ] {
        let result = after([marked(
            &marks(lineage, "new"),
            "new",
            Some((own, &marks("a", "old"))),
        )]);
        assert_eq!(
            result.ok(),
            expected.map(|it| [it.to_owned()]),
            "{lineage} {own}"
        );
    }
}

#[test]
fn new_field_that_repeats_a_value_gets_the_clusters() {
    let own = marked(&kept(0), "hub-value", Some(("own-value", &Value::Null)));
    let [repeated, other] = ["hub-value", "other-value"].map(|it| marked(&kept(0), it, None));
    assert_eq!(
        after([repeated, own, other]).unwrap(),
        ["own-value", "own-value", "other-value"]
    );
}

#[test]
fn changed_setting_holds_a_cluster_with_the_value_of_another_lineage() {
    let marks = |lineage: &str, host: &str| json!({"kept": ["/data/v"], "lineage": lineage, "settings": {"/data/v": host}});
    for (host, own, expected) in [
        ("old", "own", Some("own")),
        ("new", "own", None),
        ("new", "hub", Some("hub")),
    ] {
        let live = Some((own, &marks("a", "old")));
        let result = after([marked(&marks("b", host), "hub", live)]);
        assert_eq!(
            result.ok(),
            expected.map(|it| [it.to_owned()]),
            "{host} {own}"
        );
    }
}

#[test]
fn checksum_of_a_kept_value_follows_it() {
    let sha256 = |it: &str| Digest::of_bytes(it.as_bytes()).to_string();
    let source = marked(&kept(0), "hub-value", Some(("own-value", &Value::Null)));
    let copy = marked(&json!({"copies": ["/data/v"]}), &sha256("hub-value"), None);
    assert_eq!(after([source, copy]).unwrap()[1], sha256("own-value"));
}

#[test]
fn variable_never_gets_the_value_of_another_one_at_its_position() {
    let pod = |name: &str, value: &str| json!({"env": [{"name": name, "value": value}]});
    for (name, is_accepted) in [("HASH", true), ("OTHER", false)] {
        let source = marked(&kept(0), "hub-value", Some(("own-value", &Value::Null)));
        let derived = ObjectWithGeneratedFields {
            object: pod("HASH", "hub"),
            generated: serde_json::from_value(json!({"derived": {"/env/0/value": "1"}})).unwrap(),
            live: Some(LiveCounterpart {
                object: pod(name, "own"),
                is_ours: false,
            }),
        };
        assert_eq!(
            preserve_live_values(&mut [source, derived]).is_ok(),
            is_accepted
        );
    }
}
