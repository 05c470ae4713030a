//! Filter, score, spread, pick: selects the clusters of a placement.
//!
//! [`schedule`] is one function from a [`SchedulingView`] to a [`Schedule`]. It writes nothing, so a crash can't
//! leave half a decision. The same view always gives the same decision, whatever the order of its parts. If a term is
//! faulty (a property that is not a number, a selector with an unknown operator), the term matches nothing, and the
//! decision's reason names it. It never stops the placement.
//!
//! | policy | new clusters | clusters selected under this policy | clusters selected under an earlier policy |
//! |---|---|---|---|
//! | PickAll | all that pass the filters | stay | stay if they pass; a temporary problem of the cluster is ignored |
//! | PickN | the best that pass and are healthy, up to N | stay, reduced if N decreases | compete with the new ones and win ties; a temporary problem is ignored |
//! | PickFixed | those in the list, if eligible | stay while in the list | stay while in the list |
//!
//! A cluster that no longer exists or is leaving is never selected. Filters, scores and spread are those of
//! KubeFleet, with these differences: an unhealthy cluster is not dropped for its health when the policy changes, PickN
//! adds no unhealthy cluster, PickFixed without names is fulfilled, an unreadable property does not stop the
//! placement, and one pass selects all clusters of a placement with topology spread.
//!
//! # Where a change goes
//!
//! - **Where something is placed:** this crate; the return to clusters with data:
//!   `crates/plan/src/planner/data_affinity.rs`.

mod affinity;
mod context;
mod decision;
pub mod division;
pub mod eligibility;
mod pick_n;
mod pool;
mod property;
mod reason;
mod schedule;
pub mod selector;
mod spread;
mod taint;
mod unselected;
mod view;

pub use decision::{MAX_DECISIONS, MAX_UNSELECTED, Schedule};
pub use eligibility::{HEARTBEAT_TOLERANCE, may_become_eligible};
pub use reason::with_short_reason;
pub use schedule::schedule;
pub use taint::tolerates;
pub use unselected::{Obstacle, Unselected};
pub use view::{ClusterView, ExistingBinding, Health, Membership, Namespaces, SchedulingView};
