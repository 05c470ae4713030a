//! Delivery in pull mode: the hub writes the desired content of each binding into Works. The member's agent applies
//! them and reports the result.
//!
//! [`plan`] decides what to write, and [`read`] interprets the reports; both are pure. [`caches`] contains the
//! objects in the members' namespaces. Works are cached without their specs and without objects that have no
//! problems. A digest in an annotation shows whether a Work is up to date ([`work`]).

pub(crate) mod abandon;
pub(crate) mod deliver;
pub(crate) mod desired_state;
pub(crate) mod end;
pub(crate) mod left;
pub(crate) mod packs;
mod withheld;
