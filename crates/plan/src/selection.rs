//! Which objects a placement selects, and in which form they are stored.

mod admitted;
pub mod app_secrets;
pub mod authored;
pub mod authors;
pub mod chosen;
pub mod counts;
pub mod emptied;
pub(crate) mod enveloped;
pub mod error;
pub mod forms;
pub mod held;
pub mod interest;
pub mod left_out;
pub mod listed;
pub mod local;
pub mod matcher;
pub mod order;
pub mod outcome;
pub mod proposed;
pub mod renders;
pub mod rules;
pub mod sanitise;
pub mod skipped;
pub mod tool_objects;
pub mod waiting;
pub mod written;
