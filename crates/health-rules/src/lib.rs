//! The health rules of placement classes: CEL expressions that decide whether an object is available. The apply engine
//! gets them as a trait object.
//!
//! The library `cel` parses and evaluates them. It limits only the number of iterations, its errors quote values, and
//! it differs from Flux in a few places. So each node of an expression becomes a *step*, which the library calls back.
//!
//! | module | job |
//! |---|---|
//! | `cost` | the budget of an evaluation, and why an evaluation fails |
//! | `pattern` | regular expressions |
//! | `conversions` | the conversions in which the library differs from Flux |
//! | `functions` | the functions that rules may call, their prices, and those that the library lacks |
//! | `escapes` | hides from the parser what it would refuse |
//! | `steps` | parses an expression within limits, and divides it into steps |
//! | `evaluate` | runs the steps for an object |
//! | `rules` | which rule applies, and what its expressions mean together |
//!
//! # Where a change goes
//!
//! - **Health rules of classes:** functions and limits: this crate; which rules a binding uses: the table in
//!   `crates/hub/src/delivery/health_rules.rs`; in its status: `crates/plan/src/binding_status/health_rules.rs`.

mod conversions;
mod cost;
mod escapes;
mod evaluate;
mod functions;
mod pattern;
mod rules;
mod steps;
#[cfg(test)]
mod tests;

pub use rules::Rules;
