//! The agent: runs the apply engine on a member, with Works from the hub.
//!
//! Our agent is the second half of push delivery, moved to the member. The hub sends the apply engine's input as a
//! desired state, and the agent returns the engine's output as a report. Where the engine would ask the hub whether
//! another placement wants an object, the agent asks in its report. `crates/plan/src/works/agent.rs` has these
//! messages.
//!
//! # Where a change goes
//!
//! - **When the agent joins, leaves and reports; its credentials:** the tables in `membership.rs` and
//!   `connection/credentials.rs`.

mod connection;
mod delivery;
mod instructions;
mod membership;
mod report;
mod run;
mod site;

pub use delivery::copy_name;
pub use run::{AgentOptions, run};
