//! The connection to the cluster, and its AppliedWorks. All writes of the engine use [`writer`] or [`applier`].

pub mod applier;
pub(crate) mod connection;
pub(crate) mod left_objects;
pub(crate) mod survey;
pub(crate) mod works;
pub(crate) mod writer;
