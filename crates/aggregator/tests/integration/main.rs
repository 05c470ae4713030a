//! Tests the status of placements.

mod clusters;
mod common;
mod matrix;
mod properties;
mod seed;
mod sizes;
