//! The status of a binding.

#[doc(hidden)]
pub mod app_overrides;
mod cause;
pub mod clock;
mod differences;
#[doc(hidden)]
pub mod extensions;
#[doc(hidden)]
pub mod first_status;
#[doc(hidden)]
pub mod found;
pub mod health_rules;
mod hooks;
pub mod incomplete;
pub mod kept;
mod missing;
#[doc(hidden)]
pub mod proven;
#[doc(hidden)]
pub mod pruning;
pub mod refused;
#[doc(hidden)]
pub mod replicas;
pub mod report;
pub mod running;
pub(crate) mod serving;
#[doc(hidden)]
pub mod workloads;
