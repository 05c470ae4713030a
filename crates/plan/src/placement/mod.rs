//! Plans the snapshots, bindings, update runs and status of one placement.

mod auto_run;
pub mod bindings;
mod division;
pub mod evictions;
pub mod forecast;
pub mod gates;
mod health_rules;
pub mod history;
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
mod run_facts;
pub mod runs;
pub mod status;
pub mod status_copy;
mod summary;
#[cfg(test)]
mod tests;
pub mod tried;
pub mod versions;
pub mod waiting;
mod writes;
