//! The operator of Runtimes (`workloads.windlass.dev`). It runs on their cluster, creates their objects, and reports
//! their status. [`windlass_component`] watches and applies the objects; this crate has the rules.
//!
//! | module | purpose |
//! |---|---|
//! | [`objects`] | the objects of a Runtime; pure |
//! | [`evaluate`] | its status; pure |
//! | [`events`] | the events for a change of its status; pure |
//! | [`owned`], [`extras`] | who owns an object, and whether it differs; pure |
//! | `world` | caches and triggers |
//! | `controller` | one reconcile |
//! | [`run()`] | the process |

mod controller;
pub mod evaluate;
mod events;
mod extras;
mod metrics;
pub mod objects;
mod owned;
mod reasons;
mod run;
mod world;

pub use run::{OperatorOptions, run};
