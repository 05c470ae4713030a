//! The view models that the CLI prints and the dashboard draws, and their text. Pure: the caller passes the objects and
//! the time.
//!
//! # Where a change goes
//!
//! - **The default text of `status`; how clusters are grouped:** `app_summary.rs`; `groups.rs`.
//! - **How commands name a placement; objects that they can't read; what they know with rights in one namespace:**
//!   `reference.rs`; `crates/client/src/objects.rs`; `crates/hub/src/preview/tenant.rs`.

pub mod addon;
#[doc(hidden)]
pub mod app_summary;
#[doc(hidden)]
pub mod fleet;
#[doc(hidden)]
pub mod groups;
#[doc(hidden)]
pub mod history;
#[doc(hidden)]
pub mod image_search;
mod legacy;
#[doc(hidden)]
pub mod log;
pub mod manifest;
pub mod naming;
pub mod object;
#[doc(hidden)]
pub mod overview;
pub mod placement;
#[doc(hidden)]
pub mod placement_list;
pub mod reference;
pub mod run;
#[doc(hidden)]
pub mod running;
#[doc(hidden)]
pub mod scheduling;
pub mod table;
#[cfg(test)]
mod testing;
pub mod timeouts;
pub mod tone;
