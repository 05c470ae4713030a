//! The view models that the CLI prints and the dashboard draws, and their text. Pure: the caller passes the objects and
//! the time.
//!
//! # Where a change goes
//!
//! - **The default text of `status`; how clusters are grouped:** `app_summary.rs`; `groups.rs`.
//! - **How commands name a placement; objects that they can't read; what they know with rights in one namespace:**
//!   `reference.rs`; `crates/frontend/src/objects.rs`; `crates/preview/src/forecast/tenant.rs`.

pub mod addon;
pub mod app_summary;
pub mod fleet;
pub mod groups;
pub mod history;
pub mod image_search;
pub mod left_data;
pub mod log;
pub mod manifest;
pub mod naming;
pub mod object;
pub mod overview;
pub mod placement;
pub mod placement_list;
pub mod reference;
pub mod run;
pub mod running;
pub mod table;
#[cfg(test)]
mod testing;
pub mod timeouts;
pub mod tone;
