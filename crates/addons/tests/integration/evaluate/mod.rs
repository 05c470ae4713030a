//! Status and schedule of a repository and of an Addon: tables of every branch, worked examples, and models of many
//! passes.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

mod clock;
mod failure;
mod machine;
mod model;
mod placed;
mod random;
mod schedule;
mod support;
mod table;
