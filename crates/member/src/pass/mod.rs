//! One pass over a placement.

mod apply;
mod autoscalers;
pub mod deliver;
mod dry_run;
mod facts;
mod follow;
mod inspect;
mod item;
pub mod outcome;
mod overwrite;
mod planner;
pub mod preview;
mod prune;
mod record;
mod replace_jobs;
pub mod report;
mod report_only;
mod resolve;
mod share;
