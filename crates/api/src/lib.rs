//! The placement API: kinds, conditions, reasons, names and labels.
//!
//! Every other crate uses these types. They mirror the API groups `placement.kubernetes-fleet.io` and
//! `cluster.kubernetes-fleet.io`, field by field (see `docs/reference/extensions.md`, `docs/reference/records.md`), and
//! [`crd`] turns them into the CustomResourceDefinitions that `windlass crds` prints.
//!
//! Both served versions, `v1` and `v1beta1` (storage), share one schema: a field that upstream has in
//! only one of them exists in both here, so that a write through either never drops one. That is why
//! there is one Rust type per kind and no conversion.
//!
//! Nothing here talks to a server, reads a clock or decides anything.
//!
//! # Two scopes
//!
//! Placements, snapshots and bindings exist in two scopes, with one type each (`scoped.rs`). An object's namespace says
//! which kind it is. Caches, queue keys and writes use namespace and name.
//!
//! # Where a change goes
//!
//! - **Pauses, skips, aborts and retries:** their annotations: `registry/keys.rs`; the commands' writes:
//!   `crates/frontend/src/decisions.rs`; their effect: the tables in `crates/plan/src/planner/decisions.rs` and
//!   `paused.rs`.
//! - **Whether a cluster is healthy; which version a replacement gets; when the next cluster is tried:** `health.rs`;
//!   `crates/plan/src/planner/moves`; `attempts.rs` in that folder.
//! - **A delay that doubles with each retry:** `backoff.rs`.
//! - **Counts, lists of names and long texts in messages:** `text.rs`. A message loses its middle, so put the object
//!   first, and the cause and the advice last.

#![allow(
    clippy::duplicated_attributes,
    reason = "printer columns repeat their keys"
)]

pub mod addon;
pub mod backoff;
pub mod binding;
pub mod cause;
mod cel;
pub mod class;
pub mod conditions;
pub mod crd;
pub mod decisions;
pub mod division;
pub mod eviction;

pub mod finalizers;
pub mod gitops;
pub mod gzip;
pub mod health;
pub mod hooks;
pub mod hosts;
mod key;
pub mod labels;
pub mod log;
pub mod member;
pub mod moves;
pub mod names;
pub mod overrides;
pub mod placement;
pub mod profile;
pub mod pull;
pub mod quantity;
pub mod raw;
pub mod reference;
pub mod registry;
pub mod run;
pub mod runtime;
pub mod schema;
pub mod scoped;
pub mod snapshot;
pub mod status_copy;
pub mod text;
pub mod values;
pub mod version;
mod words;
pub mod work;

pub use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, LabelSelector, Time};
pub use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
pub use key::ObjectKey;

/// API group of placements, snapshots, bindings and works.
pub const PLACEMENT_GROUP: &str = "placement.kubernetes-fleet.io";
/// API group of member clusters.
pub const CLUSTER_GROUP: &str = "cluster.kubernetes-fleet.io";
/// The version objects are stored and written in.
pub const STORAGE_VERSION: &str = "v1beta1";
/// Every served version; the first is the one that discovery prefers.
pub(crate) const SERVED_VERSIONS: [&str; 2] = ["v1", "v1beta1"];
/// Served versions of overrides, evictions, disruption budgets, and the cluster-scoped kinds of update runs. Many
/// existing manifests still use `v1alpha1`.
pub(crate) const SERVED_VERSIONS_WITH_ALPHA: [&str; 3] = ["v1", "v1alpha1", "v1beta1"];
