//! The apply engine for one cluster. The hub uses it to deliver in push mode, and components use it to apply their
//! objects.
//!
//! [`Member::sync`] takes an [`Order`] and returns a [report](windlass_objects::sync::Report). Before it deletes, it
//! asks [`wants::Wants`]. A delivery does what is missing, in a sequence that survives a crash:
//! create the AppliedWork, record the objects, apply them by waves, prune, record the digest, report. It skips objects
//! that are up to date, so a settled cluster costs no request. Watches on the placed objects, filtered by a label,
//! wake the caller when one of them changes.
//!
//! [`Member`] is a facade. Each folder calls only those above it in this table:
//!
//! | folder | job | public modules |
//! |---|---|---|
//! | `rules` | pure decisions about one object | [`decision`], [`object`], [`compare`], [`diff`] and others |
//! | `properties` | the cluster's resources and custom properties | [`properties`] |
//! | `watch` | watches, and the state in memory | [`watches`], [`memory`] |
//! | `client` | requests and AppliedWorks; deletes a placed object only with a permit | [`applier`] |
//! | `left_data` | which data the lists of left objects stand for | |
//! | `join` | the hub's account, and which hub may write | [`install`], [`credentials`], [`token_secrets`], [`claim`] |
//! | `removal` | deletes, orphans and moves objects | [`release`], [`regroup`], [`wants`], [`contents`] |
//! | `sync` | one sync of a placement | [`preview`] |
//!
//! # Mechanisms
//!
//! - **Hooks.** The apply engine runs them, so push mode and our agent share the code. The AppliedWork records each
//!   step before the write that depends on it. A sync never waits: the watch of a Job starts the next one.
//! - **Large apps.** The cache of a member's CRDs has no schemas: a generation proves that one is unchanged, and
//!   otherwise the engine reads it. The engine drops the schemas from the answer to an apply, too.
//! - **Lost owners.** An object stays a placement's while the inventory has its UID, and no other AppliedWork owns it.
//!   No write restores only the owner reference, so a sync tells the watches whom such an object must wake.
//! - **Own writes.** A watch may report a write before its answer arrives. So a change during a sync triggers another
//!   sync only if the sync did not write it (`watch/echoes.rs`).
//!
//! # Where a change goes
//!
//! - **A cluster's properties, in both modes:** `properties`.
//! - **The order of a removal; when an old workload goes first:** `removal/order.rs` and
//!   `crates/hub/src/delivery/dependents.rs`; the table in `crates/objects/src/succession.rs`.
//! - **Data that stays:** `removal/leave.rs` and `client/left_objects.rs`; its report: `left_data.rs`.
//! - **When a new webhook fails open:** the tables in `rules/webhooks.rs` and `sync/webhooks.rs`.
//! - **Restarts for a changed ConfigMap or Secret:** the checksum: `crates/objects/src/config.rs`; who gets it:
//!   `crates/plan/src/planner/checksums.rs`; when: `sync/restarts.rs` and `crates/plan/src/works/restarts.rs`.
//! - **When a crash counts; which Pod of a StatefulSet is deleted:** the tables in `crates/objects/src/cause/crash.rs` and
//!   `stuck.rs`; `sync/pods.rs`.
//! - **When the tracking marks of Argo CD and Flux are removed:** the table in `sync/tracking.rs`.
//! - **Which hub has a cluster:** `join/claim.rs`; how objects are orphaned: `removal/release.rs`.
//! - **What happens to a desired object on a cluster, for the hub, components and Runtimes:** the table in
//!   `rules/decision.rs`.
//! - **Which values a takeover must keep:** the table in `rules/overwritten.rs`.
//! - **Which fields of others an apply removes; which fields a cluster fills in:** the tables in `rules/additions.rs`
//!   and `filled.rs`; the dry runs for rejected applies: `sync/overwrite.rs`.
//! - **What can only go forward:** the table in `rules/forward.rs`; refusals in a rollback: `sync/forward.rs`.
//! - **What an app's controller may complete; what switches a webhook off:** the tables in `rules/completed.rs` and
//!   `admission.rs`.
//! - **When repeated changes are a fight; its message:** the table in `watch/reverts.rs`; `rules/disputes.rs`.
//! - **Dropped fields; keys in atomic maps; immutable fields:** the tables in `sync/update.rs` and
//!   `rules/kept_keys.rs`; `sync/recreate.rs`.
//! - **What counts as drift or as a difference:** `rules/changed_fields.rs`, `stamps.rs` and `ignored.rs`; which
//!   objects a rule is for: `crates/objects/src/ignore_rules.rs`; the requests and watches for it: `sync/dry_run.rs`,
//!   `watch/unmarked.rs`; the lists in a status: `crates/plan/src/binding_status/differences.rs`.

mod client;
mod join;
mod left_data;
mod member;
pub mod properties;
mod removal;
mod rules;
mod sync;
#[cfg(test)]
mod testing;
mod watch;

pub use client::applier;
pub use join::lifetime;
pub use join::{claim, credentials, install, token_secrets};
pub use removal::{contents, regroup, release, wants};
pub use rules::{
    changed_fields as diff, decision, extract, ignored, inventory, marks as object, merge,
    ownership, schema, subset as compare,
};
pub use sync::preview;
pub use watch::{memory, placed as watches};

pub use member::{Member, MemberOptions};
pub use removal::preview::{RemovalAction, RemovalPreview};
pub use removal::remover::{Removal, failure_report};
pub use sync::order::{Desired, Order};
pub use windlass_objects::manifest;
