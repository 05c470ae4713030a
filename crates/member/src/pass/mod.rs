//! One pass over a placement.

pub(crate) mod apply;
pub(crate) mod autoscalers;
pub mod deliver;
pub(crate) mod dry_run;
pub(crate) mod inspect;
pub(crate) mod item;
pub mod outcome;
pub(crate) mod overwrite;
pub mod preview;
pub(crate) mod prune;
pub(crate) mod replace_jobs;
pub mod report;
pub(crate) mod report_only;
pub(crate) mod resolve;
pub(crate) mod share;
