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

mod additions;
pub mod applier;
mod apply;
mod autoscalers;
mod causes;
pub mod claim;
mod claimant;
pub mod compare;
pub mod contents;
pub mod credentials;
pub mod decision;
pub mod deliver;
pub mod demand;
pub mod diff;
mod drift;
pub mod extract;
mod field_path;
mod filled;
mod hand_over;
pub mod ignored;
mod inspect;
pub mod install;
pub mod inventory;
mod item;
mod jobs;
pub mod member;
pub mod memory;
pub mod merge;
pub mod object;
pub mod outcome;
mod overwrite;
pub mod ownership;
mod parent;
pub mod preview;
mod promised;
mod prune;
pub mod regroup;
pub mod release;
pub mod remove;
mod remove_work;
mod replace_jobs;
pub mod report;
mod report_diff;
mod resolve;
pub mod schema;
mod share;
mod stamps;
pub mod takeover;
mod unmarked;
pub mod watches;
pub mod waves;
mod writer;

pub use member::{Member, MemberOptions};
pub use outcome::{Desired, Outcome};
pub use remove::Removal;
pub use windlass_api::quantity;
pub use windlass_api::work::RemovalMode;
pub use windlass_render::parent::{Parent, Rival, unique};
pub use windlass_render::report::ManifestOutcome;
pub use windlass_render::{availability, manifest, revision};
