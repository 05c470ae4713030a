//! Takes objects away from a placement.

pub mod contents;
pub mod demand;
mod hand_over;
pub mod regroup;
pub mod release;
pub(crate) mod remove_work;
pub mod remover;
