//! Tests the status of placements.

mod basics;
mod clusters;
mod common;
mod matrix;
mod properties;
mod sizes;
