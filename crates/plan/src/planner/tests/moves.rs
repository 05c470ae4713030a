//! Failover, failback and rebalancing. Numbers name the bug reports of Karmada that a test is about.
#![allow(
    clippy::needless_pass_by_value,
    reason = "the helpers take JSON literals"
)]

mod attempts;
mod choice;
mod failback;
mod failover;
mod holds;
mod last_copy;
mod paused_clusters;
mod properties;
mod readiness;
mod rebalance;
mod renumbered;
mod replicas;
mod retention;
mod runs;
mod serving;
mod versions;
mod world;
