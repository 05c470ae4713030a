//! The status of a binding.

pub mod app_overrides;
mod cause;
pub mod clock;
mod differences;
pub mod errors;

pub mod first_status;
pub mod found;
pub mod health_rules;
mod hooks;
pub mod incomplete;
pub mod kept;
mod missing;
pub mod old_failures;
pub mod proven;
pub mod refused;
pub mod replicas;
pub mod report;
pub mod running;
pub(crate) mod serving;
pub mod workloads;

#[cfg(test)]
mod tests;
