//! Membership of the cluster in a fleet.

pub mod claim;
pub(crate) mod claimant;
pub mod credentials;
pub mod install;
