//! Watches on the cluster, and the state in memory.

pub(crate) mod causes;
pub mod memory;
pub mod placed;
pub(crate) mod unmarked;
pub(crate) mod watchers;
