//! Tests envelopes, overrides and confinement.

mod common;
mod confined;
mod envelopes;
mod overrides;
