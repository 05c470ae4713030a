//! Plans the snapshots, bindings, update runs and status of one placement.

mod auto_run;
pub mod bindings;
mod division;
pub mod evictions;
pub mod forecast;
pub mod gates;
mod health_rules;
pub mod history;
mod homecoming;
mod move_edits;
pub mod moves;
pub mod open;
pub mod other_clusters;
pub mod picture;
pub mod plan;
pub mod policy;
pub mod protection;
pub mod readiness;
mod records;
mod removals;
mod replicas;
#[doc(hidden)]
pub mod retention;
mod run_facts;
mod run_replacements;
pub mod runs;
mod scheduling;
mod slots;
mod stand_in;
pub mod status;
pub mod status_copy;
mod summary;
#[cfg(test)]
mod tests;
pub mod tried;
pub mod versions;
pub mod waiting;
mod writes;
