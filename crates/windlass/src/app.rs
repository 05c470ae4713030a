//! An app from files, for `place` and `plan`: its objects, and the envelopes and the placement that carry them.

mod labels;
pub mod objects;
pub mod policy;
#[cfg(test)]
mod tests;
pub mod version;
