//! The package `windlass` under its former name.

pub use current::{execute, main};
