//! The apply engine for one cluster. The hub uses it to deliver in push mode, and components use it to apply their
//! objects.
//!
//! [`Member::deliver`] takes a desired state and does what is missing, in an order that survives a crash: create the
//! AppliedWork, record the objects, apply them by waves, prune, record the digest, report. It skips objects that are
//! up to date, so a settled cluster costs no request. Watches on the placed objects, filtered by a label, wake the
//! caller when one of them changes.
//!
//! | module | purpose |
//! |---|---|
//! | [`manifest`], [`object`] | reads objects from a snapshot, and prepares them for sending |
//! | [`waves`] | the order |
//! | [`compare`], [`schema`], [`quantity`] | whether a live object contains everything in a manifest |
//! | [`diff`], `stamps` | the fields that differ, with their values |
//! | [`ignored`], `filled`, `field_path` | fields that are left to the cluster |
//! | `jobs` | Jobs that run once |
//! | [`decision`] | what happens to an object: the one table for the hub, components and Runtimes |
//! | [`takeover`], [`ownership`], `additions`, [`merge`] | objects that others created, fields that others own |
//! | [`extract`] | the manifest from which a live object was made |
//! | [`inventory`] | the objects that were applied or are about to be |
//! | [`revision`] | the version and placement of these objects, and whether the hub knows them |
//! | [`availability`], [`report`] | their status |
//! | `causes` | why workloads are not available |
//! | [`member`], [`watches`], `unmarked`, [`memory`] | the connection, and the state in memory |
//! | [`applier`] | applies one object, for the hub or a component |
//! | [`deliver`], `resolve`, `inspect`, `drift`, `replace_jobs`, `apply`, `overwrite`, `share`, `prune` | one pass |
//! | `report_diff`, [`preview`] | passes that write nothing |
//! | [`remove`], [`contents`] | removal, and what blocks it |
//! | [`demand`], `hand_over` | what other placements want, and how they get it |
//! | `writer` | sends all writes; deletes a placed object only with a permit |
//! | [`release`] | releases objects that stay, and checks them afterwards |
//! | [`claim`] | which hub may write |
//! | [`regroup`] | moves objects between AppliedWorks when a cluster changes its delivery mode |
//! | [`install`], [`credentials`] | the requirements for joining |
//!
//! The modules of the first half are pure.

mod client;
mod join;
pub mod member;
mod pass;
mod removal;
mod rules;
#[cfg(test)]
mod testing;
mod watch;

pub use client::applier;
pub use join::{claim, credentials, install};
pub use pass::{deliver, outcome, preview, report};
pub use removal::{contents, demand, regroup, release, remover as remove};
pub use rules::{
    changed_fields as diff, decision, extract, ignored, inventory, marks as object, merge,
    ownership, schema, subset as compare, takeover, waves,
};
pub use watch::{memory, placed as watches};

pub use member::{Member, MemberOptions};
pub use pass::outcome::{Desired, Outcome};
pub use removal::remover::Removal;
pub use windlass_api::quantity;
pub use windlass_api::work::RemovalMode;
pub use windlass_render::parent::{Parent, Rival, unique};
pub use windlass_render::report::ManifestOutcome;
pub use windlass_render::{availability, manifest, revision};
