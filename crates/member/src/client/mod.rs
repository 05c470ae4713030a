//! Requests to the cluster.

pub mod applier;
pub(crate) mod connection;
pub(crate) mod works;
pub(crate) mod writer;
