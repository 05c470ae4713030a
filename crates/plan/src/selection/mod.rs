//! Which objects a placement selects, and in which form they are stored.

pub mod authored;
#[cfg(test)]
mod authored_test;
pub mod chosen;
#[doc(hidden)]
pub mod emptied;
pub mod enveloped;
pub mod error;
pub mod former;
pub mod held;
#[cfg(test)]
mod held_test;
pub mod interest;
pub mod left_out;
pub mod local;
pub mod matcher;
pub mod order;
pub mod outcome;
pub mod renders;
pub mod rules;
pub mod sanitise;
pub mod skipped;
pub mod waiting;
pub mod written;
