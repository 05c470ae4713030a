//! One placement: from its selectors to its status.
//!
//! `reconcile` takes a placement's name from the queue. `observed_state` reads everything that decides about it, the
//! pure function [`plan`](windlass_plan::planner::plan) returns everything to do, and the other modules write it in
//! its order, so that the state is valid after each write.

pub(crate) mod actor;
mod cached;
mod clusters;
pub(crate) mod copy;
pub(crate) mod debounce;
mod decision;
mod deleted_overrides;
pub(crate) mod deletion;
pub(crate) mod evictions;

mod gates;
mod missing;
mod moves;
mod name_times;
mod namespaces;
mod naming;
mod observed_state;
mod overrides;
mod pacing;
mod reconcile;
mod runs;
mod secret_wait;
pub(crate) mod snapshot_marks;
mod state;
pub(crate) mod status;
mod successors;
mod sync_inputs;
mod syncs;
pub(crate) mod unreachable;
mod write;
pub(crate) mod write_failures;

#[cfg(test)]
mod tests;
