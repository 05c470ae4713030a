//! Requests to API servers that several commands share.

pub mod connect;
pub mod crds;
pub mod update;
pub mod wait;
