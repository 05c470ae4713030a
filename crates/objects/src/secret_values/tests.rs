use proptest::prelude::*;
use windlass_api::registry::keys::GENERATED;

use super::*;
use crate::app_overrides::AppOverride;
use crate::fields::encode_base64;

const MARK: &str = "marked-password";

fn secret(field: &str, value: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db", "namespace": "n"}, field: {"a": value}})
}

fn envelope(object: &Value) -> Value {
    json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourceEnvelope",
        "metadata": {"name": "e", "namespace": "n"}, "data": {"one/1": object}})
}

fn patch(kind: &str, path: &str, value: &Value) -> Value {
    json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourceOverride",
        "metadata": {"name": "o", "namespace": "n"},
        "spec": {"resourceSelectors": [{"group": "", "version": "v1", "kind": kind, "name": "db"}],
            "policy": {"overrideRules": [{"jsonPatchOverrides": [{"op": "add", "path": path, "value": value}]}]}}})
}

fn annotated(mut object: Value, key: &str, text: &str) -> Value {
    object["metadata"]["annotations"] = json!({key: text});
    object
}

fn shows_mark(object: &Value) -> bool {
    let text = object.to_string();
    text.contains(MARK) || text.contains(&encode_base64(MARK))
}

#[test]
fn values_become_references_and_come_back_unchanged() {
    let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}, "data": {"a": MARK}});
    let (encoded, plain) = (encode_base64(MARK), secret("data", ""));
    for (object, is_value) in [
        (secret("data", &encoded), true),
        (secret("data", &format!("{encoded}\n")), true),
        (secret("stringData", MARK), true),
        (
            annotated(plain.clone(), "kapp.k14s.io/original", MARK),
            true,
        ),
        (annotated(plain, "windlass.dev/hook", MARK), false),
        (patch("Secret", "/data/a", &json!(encoded)), true),
        (patch("Secret", "/stringData", &json!({"a": MARK})), true),
        (patch("Namespace", "/stringData/a", &json!(MARK)), true),
        (patch("Secret", "/metadata/labels/a", &json!(MARK)), false),
        (patch("ConfigMap", "/data/a", &json!(MARK)), false),
        (
            annotated(config.clone(), GENERATED, r#"{"copies":["/data/a"]}"#),
            true,
        ),
        (config, false),
    ] {
        for original in [envelope(&object), object] {
            let mut stored = concealed(&original).into_owned();
            assert_eq!(shows_mark(&stored), !is_value, "{stored}");
            assert_eq!(has_references(&stored), is_value, "{stored}");
            assert_eq!(*concealed(&stored), stored, "a second time changes nothing");
            let secret =
                ValuesSecret::of_app(&ObjectKey::cluster("e")).with(&SecretValues::of([&original]));
            SecretValues::in_secret(secret).reveal(&mut stored);
            assert_eq!(stored, original);
        }
    }
}

#[test]
fn missing_or_edited_value_leaves_the_reference() {
    let original = secret("stringData", MARK);
    let mut edited = SecretValues::of([&original]);
    edited
        .0
        .values_mut()
        .for_each(|it| it.0 = b"\"other\"".to_vec());
    for values in [SecretValues::default(), edited] {
        let mut stored = concealed(&envelope(&original)).into_owned();
        values.reveal(&mut stored);
        assert_eq!(
            first_with_references([&stored]).as_deref(),
            Some("Secret n/db")
        );
    }
}

#[test]
fn secret_with_references_is_not_valid() {
    let data = concealed(&secret("data", "YQ==")).into_owned();
    assert!(serde_json::from_value::<Secret>(data).is_err());
    let texts = concealed(&secret("stringData", "a")).into_owned();
    assert_eq!(texts["stringData"][INVALID_KEY], "");
}

#[test]
fn override_has_the_same_outline_with_references() {
    let text = json!(format!(
        "{MARK}-${{MEMBER-CLUSTER-NAME}}-${{MEMBER-CLUSTER-LABEL-KEY-env}}"
    ));
    let original = patch("Secret", "/stringData/a", &text);
    let outline = |it: &Value| {
        AppOverride::read(it, Some("n"), false)
            .unwrap()
            .into_outline()
    };
    assert_eq!(outline(&concealed(&original)), outline(&original));
}

#[test]
fn only_the_envelopes_of_apps_and_addons_have_a_secret() {
    for (metadata, expected) in [
        (
            json!({"name": "e", "namespace": "n", "labels": {keys::APP: "a"}}),
            Some("n/windlass-app-e-"),
        ),
        (
            json!({"name": "e", "labels": {keys::APP: "a"}}),
            Some("windlass-secrets/windlass-app-e-"),
        ),
        (
            json!({"name": "e", "namespace": "n", "annotations": {keys::ADDON_VOUCHED: ""}}),
            Some("windlass-secrets/windlass-addon-e-"),
        ),
        (json!({"name": "e", "namespace": "n"}), None),
    ] {
        let mut object = envelope(&Value::Null);
        object["metadata"] = metadata;
        let found =
            ValuesSecret::of_selected(&Manifest::of_snapshot(object)).map(|it| it.key.to_string());
        assert_eq!(found.as_deref().map(|it| &it[..it.len() - 10]), expected);
    }
}

#[test]
fn reference_is_foreign_where_we_do_not_write_one() {
    let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c"}, "data": {"a": MARK}});
    let marked = annotated(config, GENERATED, r#"{"copies":["/data/a"]}"#);
    let of_secret = patch("Secret", "/data/a", &json!(MARK));
    let mut of_both = of_secret.clone();
    of_both["spec"]["resourceSelectors"] = json!([{"kind": "Secret"}, {"kind": "ConfigMap"}]);
    let holders = [
        json!({"name": "by-hand", "namespace": "n"}),
        json!({"name": "app", "namespace": "n", "labels": {keys::APP: "a"}}),
        json!({"name": "addon", "namespace": "n", "annotations": {keys::ADDON_VOUCHED: ""}}),
    ];
    let is_foreign =
        |it: &Value| first_with_foreign_references(&Manifest::of_snapshot(it.clone())).is_some();
    for (object, expected) in [
        (secret("stringData", MARK), [true, false, false]),
        (of_secret, [true, false, false]),
        (of_both, [true, true, false]),
        (marked, [true, true, false]),
    ] {
        assert!(!is_foreign(&object) && is_foreign(&concealed(&object)));
        let in_envelopes = holders.clone().map(|metadata| {
            let mut holder = envelope(&concealed(&object));
            holder["metadata"] = metadata;
            is_foreign(&holder)
        });
        assert_eq!(in_envelopes, expected, "{object}");
    }
}

proptest! {
    #[test]
    fn any_value_comes_back_and_base64_takes_no_extra_room(bytes: Vec<u8>, text: String) {
        let data = secret("data", &STANDARD.encode(&bytes));
        let stored = SecretValues::of([&data]).0.into_values().map(|it| it.0.len());
        prop_assert_eq!(stored.sum::<usize>(), bytes.len());
        for original in [data, secret("stringData", &text)] {
            let mut stored = concealed(&original).into_owned();
            SecretValues::of([&original]).reveal(&mut stored);
            prop_assert_eq!(stored, original);
        }
    }
}
