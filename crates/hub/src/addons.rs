//! Add-ons on the hub: the hub reads repositories ([`repository`]), writes their charts ([`catalogue`]), renders what
//! Addons ask for, and passes it to a placement (`reconcile`).
//!
//! `windlass_addons` interprets repositories and renders, and computes statuses. This module has the caches, the
//! writes and their order. The hub watches only the metadata of Secrets, and reads them when it reads a repository.
//! It uses only Secrets in its own namespace, whatever a repository refers to.

pub(crate) mod addon;
mod catalogue;
mod choice;
pub(crate) mod deletion;
mod download_limiter;
pub mod draft;
pub(crate) mod envelope_digests;
mod envelopes;
pub mod gates;
mod last_render;
mod own_values;
mod owner;
mod placement;
mod previous;
mod progress;
mod reconcile;
pub(crate) mod rendering;
pub(crate) mod repository;
mod source;
mod status;
mod wording;

use std::time::Duration;

use windlass_cluster::clock;

/// A random number from −1 to 1.
fn jitter() -> f64 {
    let second = Duration::from_secs(1);
    clock::jitter(second, 1.0).as_secs_f64() - 1.0
}
