//! The rolling planner, which decides which bindings can change now, and the eviction planner. Pure.
//!
//! [`plan_rolling`] reads all bindings of a placement, and decides which ones to update, bind and remove. The hub
//! itself never makes more clusters unavailable than `maxUnavailable` allows, and never gives more clusters the
//! resources at the same time than `maxSurge` allows. The function is called again on every change, and does not wait
//! itself. [`plan_evictions`] does the same for evictions within a placement's disruption budget
//! (docs/development/design.md#budgets).
//!
//! # Where a change goes
//!
//! - **Evictions and disruption budgets:** `eviction.rs`; how they are carried out:
//!   `crates/hub/src/placement/evictions.rs`.

mod budget;
mod eviction;
mod ledger;
mod rolling;
pub mod run;
mod strategy;
mod view;

pub use budget::resolve;
pub use eviction::{
    EvictionBinding, EvictionPlan, EvictionTarget, EvictionView, Outcome, Verdict, Why, is_over,
    plan_evictions,
};
pub use rolling::{RollingPlan, plan_rolling};
pub use strategy::touches_no_object;
pub use view::{Readiness, RollingView, RolloutBinding, target_count};
