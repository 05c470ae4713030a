//! Watches that wake the caller, and the state that survives between syncs. Nothing here writes to the cluster.

pub(crate) mod autoscalers;
pub(crate) mod causes;
pub(crate) mod claims;
pub(crate) mod crashes;
pub(crate) mod echoes;
pub(crate) mod first_list;
pub(crate) mod health_rules;
mod impact;
pub mod memory;
pub mod placed;
pub(crate) mod reverts;
pub(crate) mod unmarked;
pub(crate) mod watchers;
