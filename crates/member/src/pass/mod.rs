//! One pass over a placement. [`deliver`] has the order of the steps; [`report_only`] and [`preview`] write nothing.

mod apply;
mod autoscalers;
mod data;
pub(crate) mod delete_hooks;
pub mod deliver;
mod dry_run;
mod facts;
mod follow;
mod generated;
mod hook_objects;
mod hook_runner;
mod hooks;
mod inspect;
mod item;
pub mod outcome;
mod overwrite;
mod planner;
pub mod preview;
mod prune;
mod record;
mod replace_jobs;
mod replicas;
mod report_only;
mod resolve;
mod share;
mod webhooks;
