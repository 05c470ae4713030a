//! The roll-up: computes the status of a placement from its bindings, per cluster and in total. For the rules, see
//! `#versions-per-cluster`, `#placement-conditions` and `#size-of-a-status` in docs/development/design.md.
//!
//! [`aggregate`] is one pure function. Its input is borrowed from caches ([`AggregateView`]), and its output is
//! the status to write. It never fails, does not depend on the order of its input, and keeps the transition time of
//! every condition whose status is unchanged.
//!
//! ```text
//! view ─▶ cluster: one entry per selected cluster ─▶ rollup: the placement's conditions ─▶ budget: what fits
//! ```
//!
//! The two strategies differ only in the roll-up:
//!
//! | | RollingUpdate | External |
//! |---|---|---|
//! | index | that of the latest snapshot | that of all selected clusters, if they have the same; otherwise none |
//! | conditions are about | the latest snapshot | that index |
//! | of False and Unknown | False wins | Unknown wins |
//!
//! # Where a change goes
//!
//! - **The status of a placement:** this crate, `crates/plan/src/planner/status.rs`; when it is written:
//!   `crates/hub/src/placement/status.rs` and `pacing.rs`.
//! - **The summary of a rollout, wherever it is shown:** `summary.rs`; its event and metric:
//!   `crates/hub/src/observe/blocked.rs`.

mod aggregate;
mod budget;
mod cluster;
pub mod reachable;
pub mod readiness;
mod rollup;
mod short;
pub mod summary;
mod view;
mod words;

pub use aggregate::{Aggregate, aggregate, order};
pub use cluster::is_change_pending;
pub use short::unlisted_objects;
pub use view::{
    AggregateView, BindingView, Budget, ExternalUnset, Mode, Scheduling, SnapshotView, StatusForm,
    bindings_by_cluster, unfilled_slots,
};
