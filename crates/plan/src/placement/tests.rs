//! Tables for the pure planners of a placement, and what its actor must not do.

mod bindings;
mod overrides;
mod pending;
mod policy;
mod snapshots;
mod whole;
