//! The CustomResourceDefinitions, in controller-gen's form.
//!
//! The schemas are derived from the types. [`normalise`] converts them to the form that Go tools generate, so that the
//! two can be compared. [`rules`] adds CEL rules, and [`checks`] adds the checks of KubeFleet's webhooks. All served
//! versions get the same schema.

mod admit;
mod bounds;
mod checks;
mod classes;
mod envelope;
mod fields;
mod normalise;
mod rules;
mod runs;
mod status_copy;
pub mod structural;
mod twin;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube_core::{CustomResourceExt, Resource};
use serde_json::{Value, json};

pub use self::admit::admit;
pub use self::fields::HUB_FIELDS;
use self::twin::NamespacedTwin;
use crate::addon::{self, Addon, AddonChart, AddonRepository};
use crate::binding::ClusterResourceBinding;
use crate::eviction::{ClusterResourcePlacementDisruptionBudget, ClusterResourcePlacementEviction};
use crate::member::MemberCluster;
use crate::overrides::{
    ClusterResourceOverride, ClusterResourceOverrideSnapshot, ResourceOverride,
    ResourceOverrideSnapshot,
};
use crate::placement::ClusterResourcePlacement;
use crate::pull::{InternalMemberCluster, Work};
use crate::runtime::{self, Runtime};
use crate::snapshot::{ClusterResourceSnapshot, ClusterSchedulingPolicySnapshot};
use crate::work::AppliedWork;
use crate::{SERVED_VERSIONS, SERVED_VERSIONS_WITH_ALPHA, STORAGE_VERSION};

/// Every CRD of the API as JSON, in a fixed order.
///
/// # Errors
/// A schema can't be serialised. A test rules that out.
pub fn all_crds() -> Result<Vec<Value>, serde_json::Error> {
    let mut crds = hub_crds()?;
    crds.push(applied_work()?);
    crds.push(runtime()?);
    Ok(crds)
}

/// The CRDs that a hub needs.
///
/// # Errors
/// As [`all_crds`].
pub fn hub_crds() -> Result<Vec<Value>, serde_json::Error> {
    let mut crds = [
        MemberCluster::crd(),
        ClusterResourcePlacement::crd(),
        ClusterSchedulingPolicySnapshot::crd(),
        ClusterResourceSnapshot::crd(),
        ClusterResourceBinding::crd(),
        InternalMemberCluster::crd(),
        Work::crd(),
    ]
    .into_iter()
    .map(|crd| finish_crd(crd, &SERVED_VERSIONS))
    .collect::<Result<Vec<_>, _>>()?;
    crds.extend(namespaced_crds()?);
    let copy =
        status_copy::from_placement_crd(serde_json::to_value(ClusterResourcePlacement::crd())?);
    crds.push(finish_with_served_versions(copy, &SERVED_VERSIONS));
    crds.extend(override_and_eviction_crds()?);
    crds.extend(envelope::crds());
    crds.extend(runs::crds()?);
    crds.extend(addon_crds()?);
    crds.extend(classes::crds()?);
    Ok(crds)
}

/// The CRD that a member needs.
///
/// # Errors
/// As [`all_crds`].
pub fn applied_work() -> Result<Value, serde_json::Error> {
    finish_crd(AppliedWork::crd(), &SERVED_VERSIONS)
}

/// The CRD for a cluster that runs `windlass operator`. A hub needs it only to place Runtimes.
///
/// # Errors
/// As [`all_crds`].
pub(crate) fn runtime() -> Result<Value, serde_json::Error> {
    let crd = serde_json::to_value(Runtime::crd())?;
    let mut crd = default_observed_generation(finish_with_one_version(crd, runtime::VERSION));
    let spec = "/spec/versions/0/schema/openAPIV3Schema/properties/spec";
    if let Some(spec) = crd.pointer_mut(spec) {
        bounds::add(spec);
    }
    Ok(crd)
}

fn override_and_eviction_crds() -> Result<Vec<Value>, serde_json::Error> {
    [
        ClusterResourceOverride::crd(),
        ResourceOverride::crd(),
        ClusterResourceOverrideSnapshot::crd(),
        ResourceOverrideSnapshot::crd(),
        ClusterResourcePlacementEviction::crd(),
        ClusterResourcePlacementDisruptionBudget::crd(),
    ]
    .into_iter()
    .map(|crd| finish_crd(crd, &SERVED_VERSIONS_WITH_ALPHA))
    .collect()
}

fn addon_crds() -> Result<[Value; 3], serde_json::Error> {
    let finished =
        |crd| serde_json::to_value(crd).map(|crd| finish_with_one_version(crd, addon::VERSION));
    Ok([
        default_observed_generation(finished(AddonRepository::crd())?),
        finished(AddonChart::crd())?,
        default_observed_generation(finished(Addon::crd())?),
    ])
}

/// Defaults `status.observedGeneration` to -1, so that kstatus doesn't report an unreconciled object as Current.
fn default_observed_generation(mut crd: Value) -> Value {
    let status = "/spec/versions/0/schema/openAPIV3Schema/properties/status";
    if let Some(status) = crd.pointer_mut(status) {
        status["default"] = json!({ "observedGeneration": -1 });
    }
    crd
}

/// The namespaced kinds that have the same schema as a cluster-scoped one.
fn namespaced_crds() -> Result<Vec<Value>, serde_json::Error> {
    let twins = [
        (
            ClusterResourcePlacement::crd(),
            NamespacedTwin {
                kind: "ResourcePlacement",
                plural: "resourceplacements",
                short: "rp",
                about: "ResourcePlacement selects resources in its own namespace on the hub and places them on \
                        member clusters.",
            },
            &SERVED_VERSIONS[..],
        ),
        (
            ClusterSchedulingPolicySnapshot::crd(),
            NamespacedTwin {
                kind: "SchedulingPolicySnapshot",
                plural: "schedulingpolicysnapshots",
                short: "sps",
                about: "SchedulingPolicySnapshot is one version of a ResourcePlacement's policy, with the decisions \
                        made for it.",
            },
            &[STORAGE_VERSION][..],
        ),
        (
            ClusterResourceSnapshot::crd(),
            NamespacedTwin {
                kind: "ResourceSnapshot",
                plural: "resourcesnapshots",
                short: "rs",
                about: "ResourceSnapshot is one version of a ResourcePlacement's resources, or a part of one.",
            },
            &[STORAGE_VERSION][..],
        ),
        (
            ClusterResourceBinding::crd(),
            NamespacedTwin {
                kind: "ResourceBinding",
                plural: "resourcebindings",
                short: "rb",
                about: "ResourceBinding records which version of a ResourcePlacement one cluster runs, and its status \
                        there.",
            },
            &[STORAGE_VERSION][..],
        ),
    ];
    twins
        .into_iter()
        .map(|(crd, twin, versions)| {
            let namespaced = twin.convert_crd(serde_json::to_value(crd)?);
            Ok(finish_with_served_versions(namespaced, versions))
        })
        .collect()
}

fn finish_crd(crd: CustomResourceDefinition, served: &[&str]) -> Result<Value, serde_json::Error> {
    serde_json::to_value(crd).map(|crd| finish_with_served_versions(crd, served))
}

fn finish_with_one_version(crd: Value, version: &str) -> Value {
    finish_with_storage_version(crd, &[version], version)
}

fn finish_with_served_versions(crd: Value, served: &[&str]) -> Value {
    let crd = match crd["spec"]["names"]["kind"].as_str() {
        Some("ClusterResourcePlacement" | "ResourcePlacement") => default_observed_generation(crd),
        _ => crd,
    };
    finish_with_storage_version(crd, served, STORAGE_VERSION)
}

fn finish_with_storage_version(mut crd: Value, served: &[&str], stored: &str) -> Value {
    let kind = crd["spec"]["names"]["kind"]
        .as_str()
        .unwrap_or_default()
        .to_owned();
    let mut version = crd["spec"]["versions"][0].take();
    let schema = &mut version["schema"]["openAPIV3Schema"];
    normalise::schema(schema);
    normalise::complete_root_schema(schema);
    rules::add(&kind, schema);
    checks::add(&kind, schema);
    // A Work doesn't require a spec; without one, it has no manifests.
    if kind == Work::kind(&())
        && let Some(root) = schema.as_object_mut()
    {
        root.remove("required");
        // The hub and the agent read this field with their own types, so `WorkStatus` lacks it.
        root["properties"]["status"]["properties"]["report"] = json!({
            "type": "string",
            "description": "The Windlass agent's report on the whole placement, as JSON. Only the placement's first \
                            Work has it.",
        });
    }
    let versions: Vec<Value> = served
        .iter()
        .map(|name| {
            let mut version = version.clone();
            version["name"] = json!(name);
            version["served"] = json!(true);
            version["storage"] = json!(*name == stored);
            version
        })
        .collect();
    crd["spec"]["versions"] = Value::Array(versions);
    crd["spec"]["names"]["listKind"] = json!(format!("{kind}List"));
    crd["spec"]["conversion"] = json!({ "strategy": "None" });
    crd
}
