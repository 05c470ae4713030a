//! Add-ons: reads Helm chart repositories, reports their status, and renders charts to manifests.
//!
//! ```text
//! AddonRepository + Secrets ─▶ source ─▶ helm or oci (fetch) ─▶ catalogue ─▶ AddonCharts
//!                                               │ failure
//!                                               ▼
//!                        schedule ─────▶ evaluate ─▶ the whole status, and when to come again
//!
//! Addon + AddonChart ─▶ version (which) ─▶ archive (its bytes) ─▶ release (runs of Helm) ─▶ pack ─▶ envelopes
//! ```
//!
//! [`evaluate`], [`schedule`], [`version`], [`catalogue`] and [`failure`] are pure: time and jitter come in
//! as parameters. The rest talks to repositories, never to an API server: `crates/hub/src/addons` does that.
//!
//! # Where a change goes
//!
//! - **Add-on repositories, versions and renders:** this crate; their actors: `crates/hub/src/addons`.

#![forbid(unsafe_code)]

pub mod archive;
pub mod catalogue;
pub mod evaluate;
pub mod failure;
pub mod helm;
pub mod http;
mod link_local;
pub mod manifests;
pub mod oci;
pub mod pack;
pub mod placed;
pub mod range;
mod reading;
pub mod release;
pub mod render;
mod render_error;
pub mod schedule;
pub mod source;
pub mod version;

pub use self::catalogue::Reading;
pub use self::failure::{Failure, Fault};
pub use self::reading::{Before, read};
pub use self::source::Source;
