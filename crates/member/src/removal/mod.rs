//! Takes objects away from a placement.

pub mod contents;
pub mod demand;
pub(crate) mod hand_over;
pub(crate) mod promised;
pub mod regroup;
pub mod release;
pub(crate) mod remove_work;
pub mod remover;
