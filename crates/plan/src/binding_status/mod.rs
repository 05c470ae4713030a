//! The status of a binding.

pub mod clock;
mod differences;
pub mod kept;
pub mod refused;
pub mod report;
