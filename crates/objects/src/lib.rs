//! Renders the manifests of a snapshot for one cluster. This crate does no I/O.
//!
//! [`open`] extracts the manifests from the envelopes of a snapshot, once for all clusters. [`render`] applies the
//! overrides for one cluster. A manifest that no override changes is not copied. [`effects`] summarizes the effect of
//! the overrides on a cluster, to compare two clusters or two moments without rendering.
//!
//! ```text
//!  snapshot ──open──▶ parts ──┐
//!  override snapshots ────────┼──render──▶ per part: unchanged, left out, or changed
//!  cluster: name, labels ─────┘            or an error: cluster, object, override, rule, path
//! ```
//!
//! # Where a change goes
//!
//! - **Why a workload is not available:** `cause.rs`; when and with which requests:
//!   `crates/member/src/watch/causes.rs`; in the status: `crates/plan/src/binding_status/cause.rs`.
//! - **Whether a version cuts a Service off:** `services.rs`; on a cluster: `crates/member/src/sync/services.rs`; with
//!   KubeFleet's agent: `crates/hub/src/delivery/services.rs`.
//! - **A fact that the apply engine learns about a cluster:** a field of `Findings` in `sync.rs`; on the cluster:
//!   `crates/member/src/sync/deliver.rs`; in the status: `crates/hub/src/delivery/report.rs`.
//! - **What a namespaced placement may carry:** `confine.rs`.
//! - **What differs per cluster:** this crate; snapshots of overrides: `crates/plan/src/overrides`,
//!   `crates/hub/src/override_snapshots.rs`; the overrides in an app's files: `app_overrides.rs`.
//! - **Whether an object is deleted, handed over, orphaned or held:** `deletion.rs`; its input: `deletion/facts.rs`;
//!   what a cluster says: `crates/member/src/removal/examiner.rs`; the cause: `crates/plan/src/removal/causes.rs`; what
//!   a placement wants: `crates/plan/src/demand.rs`; what is in a Namespace: `crates/member/src/removal/contents.rs`.
//! - **Which objects hold data; when it may go:** `volumes.rs`; `crates/plan/src/removal.rs`; in a placement's status:
//!   `crates/plan/src/planner/left_data.rs`; in previews: `crates/preview/src/forecast/deletions/data.rs`.
//! - **When a CRD from a chart's `crds/` is applied:** the table in `chart_crds.rs`; on a cluster:
//!   `crates/member/src/sync/inspect/chart_crds.rs`.
//! - **Which fields are kept out of custom resources:** the table in `secret_values.rs`; the reads and writes:
//!   `crates/hub/src/secret_values.rs`.
//! - **What clusters add by themselves:** the table in `added.rs`.
//! - **Which version a cluster has, and whether this hub may change it:** `revision.rs`; what is reported:
//!   `crates/plan/src/binding_status/kept.rs`.

pub mod added;
pub mod app_overrides;
pub mod availability;
pub mod cause;
pub mod chart_crds;
pub mod cluster_rules;
pub mod config;
pub mod confine;
pub mod data;
pub mod deletion;
pub mod differences;
mod envelope;
mod error;
pub mod fields;
pub mod forward;
pub mod found;
pub mod generated;
pub mod hooks;
mod idle;
pub mod ignore_rules;
pub mod immutable;
pub mod manifest;
mod object;
pub mod operated;
pub mod outdated_pods;
mod overrides;
pub mod parent;
mod patch;
pub mod pods;
pub mod pointer;
pub mod replicas;
pub mod report;
pub mod revision;
mod scope;
pub mod secret_values;
pub mod services;
pub mod spelling;
mod subject;
pub mod succession;
pub mod sync;
#[cfg(test)]
mod testing;
pub mod variables;
pub mod variants;
pub mod volumes;

use serde_json::Value;
use windlass_api::placement::EnvelopeIdentifier;

pub use confine::Confinement;
pub use envelope::{Opened, envelopes, is_divisible_envelope, open, placed};
pub use envelope::{manifests_or_self, reserved_namespace_advice};
pub use error::RenderError;
pub use fields::is_vouched;
pub use idle::Placed;
pub use object::{ObjectId, is_cluster_scoped};
pub use overrides::{Override, effects};
pub use patch::everywhere::certain_failure;
pub use scope::{Scope, is_confined, refusal};
pub use subject::{PlacementKey, Subject};

/// The cluster that manifests are rendered for.
#[derive(Clone, Copy, Debug)]
pub struct Cluster<'a> {
    /// The name of the MemberCluster.
    pub name: &'a str,
    /// The labels of the MemberCluster.
    pub labels: &'a std::collections::BTreeMap<String, String>,
}

/// One manifest of an opened snapshot.
#[derive(Clone, Copy, Debug)]
pub struct Part<'a> {
    /// The manifest before overrides are applied.
    pub object: &'a Value,
    /// The envelope that contains the manifest, if any.
    pub envelope: Option<&'a EnvelopeIdentifier>,
    /// Whether the hub rendered the envelope from an administrator's Addon.
    pub vouched: bool,
}

/// What happens to a manifest on a cluster.
#[derive(Clone, Debug, PartialEq)]
pub enum Rendered {
    /// The manifest is unchanged, so clusters can share one copy.
    Same,
    /// An override of type Delete excludes the manifest from this cluster.
    LeftOut,
    /// Overrides changed the manifest to this value.
    Changed(Value),
}

/// The input of [`render`].
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    /// The placement that the manifests belong to.
    pub placement: PlacementKey<'a>,
    /// The cluster to render for.
    pub cluster: Cluster<'a>,
    /// The overrides in the order in which they are applied: ClusterResourceOverrides by name, then ResourceOverrides
    /// by namespace and name. So ResourceOverrides take precedence.
    pub overrides: &'a [Override<'a>],
    /// Which objects the placement can contain.
    pub scope: Scope<'a>,
    /// The limits on namespaced placements, and on ResourceEnvelopes and ResourceOverrides in any placement.
    pub confinement: &'a Confinement,
}

/// Applies the overrides. Returns one entry per part, in order.
///
/// Overrides, their matching rules and the patches of each rule all apply in order. After a Delete, later rules and
/// overrides are skipped for that object.
///
/// # Errors
/// Returns all errors in order, and at least one. The cluster then keeps its current version.
pub fn render(view: &View<'_>, parts: &[Part<'_>]) -> Result<Vec<Rendered>, Vec<RenderError>> {
    let mut errors = scope::confinement_errors(view, parts);
    let effective = overrides::matching_overrides(view, &mut errors);
    let mut rendered = Vec::with_capacity(parts.len());
    for part in parts {
        match patch::render_part(view, &effective, part) {
            Ok(result) => rendered.push(result),
            Err(error) => errors.push(*error),
        }
    }
    if errors.is_empty() {
        Ok(rendered)
    } else {
        Err(errors)
    }
}
