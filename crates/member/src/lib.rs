//! The apply engine for one cluster. The hub uses it to deliver in push mode, and components use it to apply their
//! objects.
//!
//! [`Member::deliver_among`] takes a desired state and does what is missing, in an order that survives a crash:
//! create the AppliedWork, record the objects, apply them by waves, prune, record the digest, report. It skips objects
//! that are up to date, so a settled cluster costs no request. Watches on the placed objects, filtered by a label,
//! wake the caller when one of them changes.
//!
//! [`Member`] is a facade. Each folder calls only those below it in this table:
//!
//! | folder | job | public modules |
//! |---|---|---|
//! | `pass` | one pass over a placement | [`deliver`], [`outcome`], [`preview`] |
//! | `removal` | deletes, releases and moves objects | [`remove`], [`release`], [`regroup`], [`demand`], [`contents`] |
//! | `join` | the hub's account, and which hub may write | [`install`], [`credentials`], [`claim`] |
//! | `client` | requests and AppliedWorks; deletes a placed object only with a permit | [`applier`] |
//! | `watch` | watches, and the state in memory | [`watches`], [`memory`] |
//! | `properties` | the cluster's resources and custom properties | [`properties`] |
//! | `rules` | pure decisions about one object | [`decision`], [`object`], [`compare`], [`diff`] and others |

mod client;
mod compat;
mod join;
pub mod member;
mod pass;
pub mod properties;
mod removal;
mod rules;
#[cfg(test)]
mod testing;
mod watch;

pub use client::applier;
#[doc(hidden)]
pub use join::lifetime;
pub use join::{claim, credentials, install};
pub use pass::{deliver, outcome, preview};
pub use removal::{contents, demand, regroup, release, remover as remove};
pub use rules::{
    changed_fields as diff, decision, extract, ignored, inventory, marks as object, merge,
    ownership, schema, subset as compare, takeover, waves,
};
pub use watch::{memory, placed as watches};

pub use compat::root::*;
pub use member::{Member, MemberOptions};
pub use pass::outcome::{Desired, Outcome};
#[doc(hidden)]
pub use removal::preview::{RemovalAction, RemovalPreview};
pub use removal::remover::Removal;
pub use windlass_render::manifest;
pub use windlass_render::parent::{Parent, Rival};
