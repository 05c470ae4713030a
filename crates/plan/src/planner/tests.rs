//! Tests of the pure planners of a placement.

mod bindings;
mod empty_policy;
mod moves;
mod overrides;
mod pending;
mod policy;
mod snapshots;
mod whole;
