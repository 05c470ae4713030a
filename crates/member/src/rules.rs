//! Pure decisions about one object. Nothing here sends a request or reads the clock.
//!
//! [`subset`] answers whether a live object contains its manifest, and never returns values. [`changed_fields`] lists
//! the fields that differ, with their values, for a status or a preview.

pub(crate) mod additions;
pub(crate) mod admission;
pub mod changed_fields;
pub(crate) mod completed;
pub(crate) mod daemon_sets;
pub mod decision;
pub(crate) mod disputes;
pub(crate) mod dropped;
pub mod extract;
pub(crate) mod field_path;
pub(crate) mod filled;
pub(crate) mod forward;
pub mod ignored;
pub mod inventory;
pub(crate) mod jobs;
pub(crate) mod kept_keys;
pub mod marks;
pub mod merge;
pub(crate) mod overwritten;
pub mod ownership;
pub(crate) mod pods;
pub(crate) mod reclaim;
pub(crate) mod released;
pub(crate) mod removal_delay;
pub mod schema;
pub(crate) mod stamps;
pub mod subset;
pub(crate) mod takeover;
pub(crate) mod tracking;
pub(crate) mod waves;
pub(crate) mod webhooks;
