//! The fields of an Addon that were added after its Rust types were released. Those types can't gain a field.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Deref;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use kube_core::Resource;
use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use serde_json::Value;

use super::Addon;
use crate::raw::any_object_schema;
use crate::schema;

/// An Addon with all its fields. Whoever replaces an Addon must use this type, or the write would erase some.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ExtendedAddon {
    pub addon: Addon,
    /// The rest of the spec.
    pub options: AddonSpecExtension,
    /// The rest of the status.
    pub details: AddonStatusExtension,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AddonSpecExtension {
    /// Whether the chart's hooks run on the clusters. `Run` runs those of installs, upgrades and rollbacks.
    /// `RunWithDelete` also runs `pre-delete` hooks, which may delete data. Defaults to Skip.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hooks: Option<HookPolicy>,
    /// Whether the files in the chart's folder `crds/` are placed. CRDs among the templates always are. Defaults to
    /// Place.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub crds: Option<CrdPolicy>,
    /// Whether the values are checked against the chart's `values.schema.json`. Defaults to Check.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub values_schema: Option<SchemaPolicy>,
    /// Values for some clusters, or with variables. Every rule that matches a cluster applies, in order, on top of
    /// `values`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 32))]
    #[schemars(extend("x-kubernetes-list-type" = "atomic", "x-kubernetes-validations" = [
        {"rule": "self.all(a, self.exists_one(b, a.name == b.name))", "message": "each rule needs its own name"}]))]
    pub cluster_values: Option<Vec<ValuesRule>>,
    /// A number for each Secret whose generated values you rotate, by its name. Raise the number to replace the
    /// values on all clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(extend("maxProperties" = 50))]
    pub rotations: Option<BTreeMap<String, u64>>,
}

#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default, JsonSchema)]
pub enum HookPolicy {
    #[default]
    Skip,
    Run,
    RunWithDelete,
}

#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default, JsonSchema)]
pub enum CrdPolicy {
    #[default]
    Place,
    Skip,
}

#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, Default, JsonSchema)]
pub enum SchemaPolicy {
    #[default]
    Check,
    Skip,
}

/// Values for the clusters that a selector matches.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ValuesRule {
    /// Name of the rule in statuses.
    #[schemars(
        length(min = 1, max = 63),
        regex(pattern = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$")
    )]
    pub name: String,
    /// Selects clusters by their labels. Defaults to all clusters.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<schema::LabelSelector>")]
    pub label_selector: Option<LabelSelector>,
    /// The values. Strings and keys can contain `${MEMBER-CLUSTER-NAME}`, `${MEMBER-CLUSTER-LABEL-KEY-key}` and
    /// `${MEMBER-CLUSTER-VALUE-key}`.
    #[schemars(schema_with = "any_object_schema")]
    pub values: Value,
}

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Default, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AddonStatusExtension {
    /// The combinations of `spec.clusterValues` that the hub has rendered, or has tried to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub variants: Option<Vec<VariantStatus>>,
    /// Objects with generated values that each cluster keeps, as `kind/name`. Lists at most 50.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub generated_values: Option<Vec<String>>,
    /// What the hub could not check of the chart's `values.schema.json`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unchecked_schema: Option<String>,
    /// The chart versions that clusters run, for people: `1.0.0`, or `1.0.0, 1.1.0` during a rollout.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub running_version: Option<String>,
    /// The same for each version that clusters run. Oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub running: Vec<RunningChart>,
}

/// A version of the Addon that clusters run.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RunningChart {
    /// Number of the placement's version.
    pub index: u64,
    /// The chart's version. Unset if the app's version doesn't record it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
}

/// The clusters that match the same rules of `spec.clusterValues`.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct VariantStatus {
    /// Names of the rules, in order.
    pub rules: Vec<String>,
    /// Number of member clusters that match exactly these rules, whether the placement selects them or not.
    pub clusters: i32,
    /// Rendered, Failed, or WaitingForValues while no cluster has all the labels and values that the rules use.
    pub state: VariantState,
    /// Why the variant has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

#[derive(Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
pub enum VariantState {
    Rendered,
    Failed,
    WaitingForValues,
}

impl AddonSpecExtension {
    #[must_use]
    pub fn values_rules(&self) -> &[ValuesRule] {
        self.cluster_values.as_deref().unwrap_or_default()
    }
}

/// The name of the variant with these rules, for people.
#[must_use]
pub fn variant_name(rules: &[String]) -> String {
    match rules.is_empty() {
        true => "(no rule)".to_owned(),
        false => rules.join("+"),
    }
}

impl Deref for ExtendedAddon {
    type Target = Addon;

    fn deref(&self) -> &Addon {
        &self.addon
    }
}

fn add_fields(to: Option<&mut Value>, from: Value) {
    if let (Some(Value::Object(to)), Value::Object(from)) = (to, from) {
        to.extend(from);
    }
}

impl Serialize for ExtendedAddon {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let whole = || {
            let mut all = serde_json::to_value(&self.addon)?;
            add_fields(all.get_mut("spec"), serde_json::to_value(&self.options)?);
            add_fields(all.get_mut("status"), serde_json::to_value(&self.details)?);
            Ok::<_, serde_json::Error>(all)
        };
        whole().map_err(ser::Error::custom)?.serialize(serializer)
    }
}

impl ExtendedAddon {
    fn of(all: Value) -> serde_json::Result<Self> {
        Ok(Self {
            options: Option::deserialize(&all["spec"])?.unwrap_or_default(),
            details: Option::deserialize(&all["status"])?.unwrap_or_default(),
            addon: serde_json::from_value(all)?,
        })
    }
}

impl<'de> Deserialize<'de> for ExtendedAddon {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::of(Value::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}

impl Resource for ExtendedAddon {
    type DynamicType = ();
    type Scope = <Addon as Resource>::Scope;

    fn kind((): &()) -> Cow<'_, str> {
        Addon::kind(&())
    }

    fn group((): &()) -> Cow<'_, str> {
        Addon::group(&())
    }

    fn version((): &()) -> Cow<'_, str> {
        Addon::version(&())
    }

    fn plural((): &()) -> Cow<'_, str> {
        Addon::plural(&())
    }

    fn meta(&self) -> &ObjectMeta {
        &self.addon.metadata
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.addon.metadata
    }
}

/// Adds the fields of this module to the CRD of [`Addon`].
pub(crate) fn add_to_crd(crd: &mut Value) {
    let generator = || {
        let settings = SchemaSettings::openapi3().with(|it| it.inline_subschemas = true);
        let settings = settings.with_transform(kube_core::schema::OptionalEnum);
        settings.into_generator()
    };
    for (part, schema) in [
        (
            "spec",
            generator().into_root_schema_for::<AddonSpecExtension>(),
        ),
        (
            "status",
            generator().into_root_schema_for::<AddonStatusExtension>(),
        ),
    ] {
        let path = format!("/spec/versions/0/schema/openAPIV3Schema/properties/{part}/properties");
        add_fields(
            crd.pointer_mut(&path),
            schema.to_value()["properties"].take(),
        );
    }
}
