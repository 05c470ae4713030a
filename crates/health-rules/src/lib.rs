//! The health rules of placement classes: CEL expressions that decide whether an object is available. The apply engine
//! gets them as a trait object.
//!
//! The crate `cel` is not used. In a debug build, its parser needs 160 KiB of stack for each bracket. Its interpreter
//! can't limit its cost, and many of its functions differ from the specification without an error.
//!
//! | module | job |
//! |---|---|
//! | `time` | timestamps, durations and time zones |
//! | `value` | values, with their types, equality and order |
//! | `cost` | the budget of an evaluation, and why an evaluation fails |
//! | `pattern` | regular expressions |
//! | `functions` | operators and functions, with their costs |
//! | `tree` | the form of an expression |
//! | `tokens`, `syntax` | parse an expression, within limits |
//! | `evaluate` | evaluates it for an object |
//! | `rules` | which rule applies, and what its expressions mean together |
//!
//! # Where a change goes
//!
//! - **Health rules of classes:** functions and limits: this crate; which rules a binding uses: the table in
//!   `crates/hub/src/delivery/health_rules.rs`; in its status: `crates/plan/src/binding_status/health_rules.rs`.

mod cost;
mod evaluate;
mod functions;
mod pattern;
mod rules;
mod syntax;
#[cfg(test)]
mod tests;
mod time;
mod tokens;
mod tree;
mod value;

pub use rules::Rules;
