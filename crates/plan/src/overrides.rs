//! Overrides: which versions apply to a placement, and their effect on its clusters.

pub mod copies;
pub mod kind;
pub mod missing;
pub mod permission;
pub mod pinned;
pub mod plan;
pub mod resolved;
#[cfg(test)]
mod tests;
pub mod version;
