//! Writes to the terminal, or to a pipe.

pub mod follow;
pub mod list;
pub mod list_watch;
pub mod output;
pub mod screen;
