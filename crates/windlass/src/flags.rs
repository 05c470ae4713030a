//! Flags that several commands share, and the parsers of their values.

pub(crate) mod app;
pub(crate) mod cluster;
pub(crate) mod connection;
pub(crate) mod global;
pub(crate) mod hub_flags;
pub(crate) mod join;
pub(crate) mod members;
pub(crate) mod namespace;
pub(crate) mod pausable;
pub(crate) mod placement;
pub(crate) mod providers;
pub(crate) mod reference;
pub(crate) mod selection;
pub(crate) mod values;
