//! The decisions about a placement. This crate is pure.

pub mod binding_status;
pub mod brake;
pub mod catalog;
pub mod cluster;
pub mod cluster_change;
mod compat;
pub mod content;
pub mod demand;
mod effect;
pub mod identifier;
#[doc(hidden)]
pub mod images;
mod legacy;
pub mod lists;
pub mod loaded;
pub mod move_plan;
mod omission;
pub mod overrides;
pub mod owner;
pub mod packing;
#[doc(hidden)]
pub mod planner;
#[doc(hidden)]
pub mod record;
#[doc(hidden)]
pub mod related;
pub mod removal;
pub mod render;
pub mod report_back;
pub mod selection;
pub mod shares;
pub mod snapshots;
pub mod workloads;
pub mod works;

pub use self::compat::placement;
