//! Tests of the pure planners of a placement.

mod bindings;
mod extensions;
mod moves;
mod overrides;
mod pending;
mod policy;
mod snapshots;
mod whole;
