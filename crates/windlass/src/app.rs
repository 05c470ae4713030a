//! An app from files, for `place` and `plan`: its objects, and the envelopes and the placement that carry them.

mod argo_cd;
mod hooks;
mod labels;
pub mod mistakes;
pub mod name;
pub mod namespaces;
pub mod objects;
pub mod overrides;
pub mod placement;
pub mod policy;
pub mod secrets;
#[cfg(test)]
mod tests;
pub mod version;
