//! The schemas of the Kubernetes types that our kinds contain.
//!
//! k8s-openapi has them as a feature, but only for all its types at once, which more than doubles its build time. So
//! a field of such a type names its stand-in: `#[schemars(with = "Option<schema::Time>")]`. `schema.json` is generated
//! from k8s-openapi, and a test compares the two.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use schemars::{JsonSchema, Schema, SchemaGenerator};

macro_rules! stand_ins {
    ($($name:ident = $original:path,)*) => {
        $(
            #[doc = concat!("Has the schema of Kubernetes' `", stringify!($name), "`.")]
            pub struct $name;

            impl JsonSchema for $name {
                fn schema_name() -> Cow<'static, str> {
                    recorded_schema(stringify!($name)).0.as_str().into()
                }

                fn json_schema(_: &mut SchemaGenerator) -> Schema {
                    recorded_schema(stringify!($name)).1.clone()
                }
            }
        )*

        #[cfg(test)]
        fn originals() -> RecordedSchemas {
            RecordedSchemas::from([$((stringify!($name).to_owned(), tests::record::<$original>())),*])
        }
    };
}

stand_ins! {
    Affinity = k8s_openapi::api::core::v1::Affinity,
    Condition = k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition,
    IntOrString = k8s_openapi::apimachinery::pkg::util::intstr::IntOrString,
    LabelSelector = k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector,
    Quantity = k8s_openapi::apimachinery::pkg::api::resource::Quantity,
    Time = k8s_openapi::apimachinery::pkg::apis::meta::v1::Time,
}

/// For each stand-in, the name and the schema of the original.
type RecordedSchemas = BTreeMap<String, (String, Schema)>;

#[allow(
    clippy::expect_used,
    reason = "the file is compiled in, and a test reads every entry"
)]
fn recorded_schema(name: &str) -> &'static (String, Schema) {
    static ALL: LazyLock<Option<RecordedSchemas>> =
        LazyLock::new(|| serde_json::from_str(include_str!("schema.json")).ok());
    let entry = ALL.as_ref().and_then(|all| all.get(name));
    entry.expect("schema.json has each stand-in")
}

#[cfg(test)]
mod tests {
    use schemars::generate::SchemaSettings;

    use super::*;

    pub(super) fn record<T: JsonSchema>() -> (String, Schema) {
        let settings = SchemaSettings::default().with(|settings| settings.inline_subschemas = true);
        let schema = T::json_schema(&mut settings.into_generator());
        (T::schema_name().into_owned(), schema)
    }

    #[test]
    fn stand_in_schemas_match_k8s_openapi() {
        let originals = originals();
        if std::env::var_os("WINDLASS_RECORD").is_some() {
            let text = serde_json::to_string_pretty(&originals).unwrap() + "\n";
            let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/schema.json");
            return std::fs::write(path, text).unwrap();
        }
        for (name, original) in originals {
            assert!(
                *recorded_schema(&name) == original,
                "{name} has changed; run this test with WINDLASS_RECORD=1"
            );
        }
    }
}
