//! The rules of placement classes (docs/reference/classes.md). Pure.
//!
//! [`Class`] is a validated PlacementClass. The hub's plan asks [`windows`] whether an update may start, [`check`]
//! whether a stage is released, and [`dependencies`] which placements must be ready first.
//!
//! # Where a change goes
//!
//! - **When a window is open; what a measurement means; how a dependency's name resolves:** the tables in `windows.rs`,
//!   `check/measure.rs` and `dependencies.rs`.
//! - **A check's URL and headers; warnings and `requiredQuery`; its credentials:** the tables in `check/server.rs` and
//!   `question.rs`; `crates/hub/src/checks/login.rs`.
//! - **Which change causes a notification, and its body:** `notification`; how it is sent:
//!   `crates/hub/src/notifications`.

pub mod check;
mod class;
pub mod dependencies;
mod failover;
pub mod notification;
mod problem;
mod query;
mod variables;
pub mod windows;

pub use class::{Class, SETTLE_TIME};
pub use failover::Failover;
pub use problem::Problem;
