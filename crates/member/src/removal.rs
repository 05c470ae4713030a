//! Takes objects away from an AppliedWork: deletes or orphans them, or moves them to another AppliedWork.

pub mod contents;
pub(crate) mod examiner;
pub(crate) mod forecast;
pub(crate) mod late_hooks;
pub(crate) mod leave;
mod operators;
mod order;
pub(crate) mod ownership_transfer;
pub(crate) mod preview;
pub mod regroup;
pub mod release;
pub(crate) mod remove_work;
pub(crate) mod remover;
mod settle;
mod task;
pub mod wants;
