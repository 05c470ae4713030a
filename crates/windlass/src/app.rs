//! An app from files, for `place` and `plan`: its objects, and the envelopes and the placement that carry them.

mod argo_cd;
pub(crate) mod envelopes;
mod hooks;
pub(crate) mod kept;
mod labels;
pub(crate) mod mistakes;
pub(crate) mod name;
pub(crate) mod namespaces;
pub(crate) mod objects;
pub(crate) mod overrides;
pub(crate) mod placement;
pub(crate) mod policy;
pub(crate) mod secrets;
#[cfg(test)]
pub(crate) mod tests;
pub(crate) mod version;
