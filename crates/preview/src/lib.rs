//! Shows what a change would do before anybody makes it. This crate sends only reads and dry runs, with the caller's
//! credentials.
//!
//! | module | job |
//! |---|---|
//! | [`forecast`] | reads the hub, and runs its planner to the end of the rollout |
//! | [`comparison`] | compares the objects on clusters with what the hub would deliver |
//! | [`rebalance`] | the moves of a rebalance |
//! | [`plan`] | the input of `windlass plan`, and its result as a view, as text and as Markdown |
//!
//! # Where a change goes
//!
//! - **Previews of an app's files:** `plan/review.rs`; how selection sees them: `crates/hub/src/select/proposed.rs`;
//!   Addons: `crates/hub/src/addons/draft.rs`.

pub mod comparison;
pub mod forecast;
pub mod plan;
pub mod rebalance;
