//! Works: what an agent receives, and the meaning of the statuses it reports.

pub mod agent;
pub mod layout;
pub mod meta;
pub mod names;
pub mod packs;
pub mod plan;
pub mod read;
pub mod restarts;
pub mod retain;
pub mod withheld;
