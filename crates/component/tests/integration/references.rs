//! Tests that references are found anywhere in a spec, and that their markers don't appear in JSON.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

use std::collections::BTreeMap;

use futures::future::BoxFuture;
use kube::Client;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use windlass_component::error::Error;
use windlass_component::reference::walk::references;
use windlass_component::reference::{
    ConfigMapKeyReference, ConfigMapReference, NotOnDeletion, Ref, Reference, Referrer,
    SecretKeyReference, SecretReference,
};
use windlass_status::Digest;

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
struct Url {
    url: String,
}

impl Reference for Url {
    const KIND: &'static str = "Url";
    type Content = String;
    fn load_for<'a>(
        &'a self,
        _: &'a Client,
        _: Referrer<'a>,
    ) -> BoxFuture<'a, Result<String, Error>> {
        Box::pin(async { Ok(self.url.clone()) })
    }
    fn digest(content: &String) -> Digest {
        Digest::of_bytes(content.as_bytes())
    }
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
enum Choice {
    Inline(String),
    From(SecretReference),
    Deep { value: ConfigMapKeyReference },
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
struct Wrapped(SecretKeyReference);

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Inner {
    nested_one: ConfigMapReference,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Spec {
    #[serde(skip_serializing_if = "Option::is_none")]
    present: Option<SecretKeyReference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    absent: Option<SecretKeyReference>,
    list: Vec<ConfigMapReference>,
    map: BTreeMap<String, SecretReference>,
    choices: Vec<Choice>,
    wrapped: Wrapped,
    tuple: (i32, ConfigMapReference),
    custom: Ref<Url>,
    late: NotOnDeletion<Option<SecretReference>>,
    #[serde(flatten)]
    inner: Inner,
}

fn spec() -> Spec {
    let secret = |name: &str| SecretReference { name: name.into() };
    let config = |name: &str| ConfigMapReference { name: name.into() };
    let (name, key) = ("s".to_owned(), "k".to_owned());
    Spec {
        present: Some(SecretKeyReference {
            name: name.clone(),
            key: key.clone(),
        }),
        absent: None,
        list: vec![config("l0"), config("l1")],
        map: [("a/b".to_owned(), secret("m"))].into(),
        choices: vec![
            Choice::Inline("no reference".into()),
            Choice::From(secret("c")),
            Choice::Deep {
                value: ConfigMapKeyReference {
                    name: "d".into(),
                    key: key.clone(),
                },
            },
        ],
        wrapped: Wrapped(SecretKeyReference {
            name: "w".into(),
            key,
        }),
        tuple: (1, config("t")),
        custom: Ref(Url { url: "u".into() }),
        late: NotOnDeletion(Some(secret("z"))),
        inner: Inner {
            nested_one: config("f"),
        },
    }
}

#[test]
fn references_are_found_anywhere_in_a_spec() {
    let found = references(&spec()).unwrap();
    let rows: Vec<(String, &str, String, bool)> = found
        .into_iter()
        .map(|f| {
            (
                f.path_text(),
                f.kind,
                f.value.to_string(),
                f.not_on_deletion,
            )
        })
        .collect();
    let named = |name: &str| json!({"name": name}).to_string();
    let keyed = |name: &str| json!({"name": name, "key": "k"}).to_string();
    let row = |path: &str, kind, value, late| (path.to_owned(), kind, value, late);
    let expected = vec![
        row(r#"["present"]"#, "SecretKey", keyed("s"), false),
        row(r#"["list","0"]"#, "ConfigMap", named("l0"), false),
        row(r#"["list","1"]"#, "ConfigMap", named("l1"), false),
        row(r#"["map","a/b"]"#, "Secret", named("m"), false),
        row(r#"["choices","1","from"]"#, "Secret", named("c"), false),
        row(
            r#"["choices","2","value"]"#,
            "ConfigMapKey",
            keyed("d"),
            false,
        ),
        row(r#"["wrapped"]"#, "SecretKey", keyed("w"), false),
        row(r#"["tuple","1"]"#, "ConfigMap", named("t"), false),
        row(
            r#"["custom"]"#,
            "Url",
            json!({"url": "u"}).to_string(),
            false,
        ),
        row(r#"["late"]"#, "Secret", named("z"), true),
        row(r#"["nestedOne"]"#, "ConfigMap", named("f"), false),
    ];
    assert_eq!(rows, expected);
}

#[test]
fn reference_markers_do_not_appear_in_json() {
    let value = serde_json::to_value(spec()).unwrap();
    assert_eq!(value["present"], json!({"name": "s", "key": "k"}));
    assert_eq!(value["custom"], json!({"url": "u"}));
    assert_eq!(value["late"], json!({"name": "z"}));
    assert_eq!(serde_json::from_value::<Spec>(value).unwrap(), spec());
}

#[test]
fn reference_wrappers_have_the_schema_of_their_content() {
    let schema = serde_json::to_value(schemars::schema_for!(Spec)).unwrap();
    let text = schema.to_string();
    for expected in ["nestedOne", "\"url\"", "\"maxLength\":253"] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
}

#[test]
fn a_spec_that_is_nested_too_deeply_is_an_error() {
    let mut value = json!(1);
    for _ in 0..600 {
        value = json!([value]);
    }
    let error = references(&value).unwrap_err();
    assert!(error.to_string().contains("nested deeper"), "{error}");
    // Drop the value level by level, to avoid a stack overflow.
    while let serde_json::Value::Array(mut items) = value {
        value = items.pop().unwrap();
    }
}
