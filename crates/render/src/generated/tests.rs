use super::*;

fn object(value: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"v": value}})
}

/// `live` is the cluster's value, and the marks that it was applied with.
fn marked(marks: &Value, hub: &str, live: Option<(&str, &Value)>) -> Marked {
    let live = live.map(|(own, marks)| {
        let mut object = object(own);
        if !marks.is_null() {
            annotate(&mut object, GENERATED, &marks.to_string());
        }
        Live {
            object,
            is_ours: !marks.is_null(),
        }
    });
    Marked {
        object: object(hub),
        generated: serde_json::from_value(marks.clone()).unwrap(),
        live,
    }
}

fn adapted<const N: usize>(mut all: [Marked; N]) -> Result<[String; N], String> {
    adapt(&mut all)?;
    Ok(all.map(|it| fields::text(&it.object, "/data/v").unwrap()))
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
            adapted([copy, source]),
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
        match (adapted([source, marked(marks, "hub-hash", live)]), expected) {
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
    assert!(adapted([own(), marked(&kept(0), "-----BEGIN key", None)]).is_err());
    assert!(adapted([own(), marked(&kept(0), "a-password", None)]).is_ok());
}

#[test]
fn chart_changes_a_kept_field_only_in_its_own_lineage() {
    let marks = |lineage: &str, hub: &str| json!({"kept": ["/data/v"], "lineage": lineage, "digests": {"/data/v": short_digest(&json!(hub))}});
    for (lineage, own, expected) in [
        ("a", "old", Some("new")),
        ("b", "old", Some("old")),
        ("a", "own", None),
    ] {
        let result = adapted([marked(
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
