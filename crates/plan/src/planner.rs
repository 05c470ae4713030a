//! Plans the snapshots, bindings, update runs and status of one placement. [`plan`] is the only entry.
//!
//! The planner has one value per cluster (`cluster`). The list in `steps` refines these values, and `writes` turns them
//! into bindings.

mod auto_run;
pub mod bake;
pub mod bindings;
pub mod checksums;
mod choice;
pub(crate) mod cluster;
pub(crate) mod context;
mod data_affinity;
mod decisions;
mod desired;
mod division;
pub(crate) mod draft;
pub mod empty_policy;
mod entry;
pub mod evictions;
mod evidence;
pub mod forecast;
mod found;
mod gated;
pub mod gates;
mod health_rules;
pub(crate) mod holds;
mod inherited_version;
mod lag;
mod last_copy;
pub mod ledger;
pub mod left_data;
pub mod mismatched;
pub mod moves;
pub mod observed_state;
pub mod open;
pub(crate) mod other_clusters;
pub mod output;
mod paused_clusters;
mod pending_changes;
pub mod policy;
pub mod protection;
pub mod reader;
pub mod readiness;
mod recording;
mod removals;
mod renumbered;
mod replicas;
pub mod resource_snapshots;
pub mod rollback;
pub(crate) mod rolling;
pub mod runs;
mod scheduled_copies;
pub mod scheduling;
pub(crate) mod shortage;
mod stages;
pub mod status;
pub mod status_copy;
pub(crate) mod steps;
pub(crate) mod stored;
mod succeeded;
mod summary;
mod surplus;
#[cfg(test)]
mod tests;
pub mod tried;
mod turn;
mod unpaused_first;
mod version;
mod version_statuses;
pub mod waiting;
mod wanted;
pub(crate) mod writes;

pub use self::entry::{DesiredPlacement, plan, readiness_after_writes, summary_after};
