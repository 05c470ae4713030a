//! Flags that several commands share, and the parsers of their values.

pub mod app;
pub mod cluster;
pub mod connection;
pub mod global;
pub mod hub_flags;
pub mod join;
pub mod members;
pub mod namespace;
pub mod pausable;
pub mod placement;
pub mod providers;
pub mod reference;
pub mod selection;
pub mod values;
