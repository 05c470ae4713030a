//! The hub: connects the World, the actors and the planners.
//!
//! Watches fill the [`world`], and changes put names into queues. The actor of a placement ([`placement::actor`])
//! selects resources ([`select`]), makes snapshots, schedules, rolls out and writes the status. [`delivery`] applies
//! the desired content of bindings on their clusters, and [`members`] maintains the connections. If several processes
//! run, only one acts at a time ([`windlass_cluster::lease::lead`]). [`observe`] reports to people and monitoring,
//! and [`preview`] shows what would happen.

pub mod addons;
mod authors;
mod awaited;
pub mod caches;
mod checks;
mod compat;
pub(crate) mod confirmed;
pub mod contents;
mod decisions;
pub mod delivery;
mod dependents;
mod endpoint;
mod failovers;
mod fleet_changes;
pub mod heartbeat;
mod history;
pub mod installed;
mod lanes;
pub mod members;
pub mod mirror;
mod notifications;
pub mod observe;
pub mod override_snapshots;
mod own_statuses;
mod owner;
pub mod placement;
pub mod preview;
pub mod pull;
pub mod queues;
mod rate_limit;
mod restores;
mod retainers;
pub mod run;
pub mod select;
mod storage;
pub mod triggers;
mod worker;
pub mod world;

pub use compat::root::*;
#[doc(hidden)]
pub use notifications::trial;
pub use run::{FIELD_MANAGER, HubError, HubOptions, run, run_in_context};
pub use windlass_aggregator::{ExternalUnset, StatusForm};
pub use windlass_cluster::lease::step::Timing;
pub use windlass_plan::selection::rules::ApiFilter;
pub use windlass_render::Confinement;
