//! Runtimes on a real control plane, whose pods kwok pretends to run: the operator has the rights of deploy/operator
//! and no others, so that a missing one shows.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

mod bed;
mod care;
mod deaths;
mod rows;
