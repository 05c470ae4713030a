//! Writes to the terminal, or to a pipe.

pub(crate) mod follow;
pub(crate) mod list;
pub(crate) mod list_watch;
pub(crate) mod output;
pub(crate) mod screen;
