//! Staged update runs: roll out a version to the clusters of a placement, stage by stage. Pure.
//!
//! ```text
//!   run ──init──▶ stages, clusters, overrides fixed in its status
//!    │
//!    └──advance──▶ its next status ──then──▶ bindings to change, bindings to delete
//! ```
//!
//! Both functions are called again on every change, and return everything that must be written. The start of a
//! cluster is recorded before its binding is written. So a resumed run knows every binding that it may have changed.
//! A changed binding records the run, so that a write that was never sent can be distinguished from one that somebody
//! has reverted. Nothing is polled: [`RunPlan::wake_at`] is the next deadline, if there is one.

mod advance;
mod back;
mod clusters;
mod gates;
mod holder;
mod init;
mod paused;
mod reconcile;
mod regression;
mod removal;
mod replacements;
mod room;
mod stage;
mod stamp;
mod tasks;
mod threshold;
mod unstaged;
mod view;
mod walk;

pub use advance::{fail, hold, is_initialized, is_over, next_step};
pub use back::has_nothing_to_go_back_to;
pub use gates::{RunGates, Wait, available_since, first_change_available_at, measured_stages};
pub use holder::{holder, superseded};
pub use init::{Init, InitView, Snapshot, init, refuse, wait};
pub use paused::PausedCluster;
pub use stage::concurrency_limit;
pub use stamp::ConditionStamp;
pub use unstaged::UnstagedClusters;
pub use view::{
    Ask, ClusterUnavailability, MAX_BAKE_TIME, Member, Move, ReportedFailure, RunAbortReason,
    RunBinding, RunCluster, RunInput, RunPlan, RunView, Stability, Target,
};
