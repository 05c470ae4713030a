//! Staged update runs: tables of user actions, and random worlds.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test that can't go on fails"
)]

mod classes;
mod fleet;
mod gates;
mod init;
mod laws;
mod membership;
mod model;
mod regression;
mod rollback;
mod stages;
mod stop;
mod threshold;
mod world;
