//! A cluster's membership in a fleet: the hub's account and credentials there, and which hub may write.

pub mod claim;
pub mod credentials;
pub mod install;
pub mod lifetime;
pub(crate) mod lock_client;
pub mod token_secrets;
