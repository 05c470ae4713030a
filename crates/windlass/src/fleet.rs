//! Adds clusters to a fleet, and has what the commands about member clusters share.

pub mod cleanup;
pub mod join;
pub mod simulated;
pub mod taint;
