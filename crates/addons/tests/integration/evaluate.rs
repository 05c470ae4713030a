//! Tests the status and schedule of repositories and Addons, with tables, examples and models.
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
