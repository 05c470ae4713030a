//! A library for operators whose custom resources each stand for a set of objects.
//!
//! You write the type of the spec, and a function that generates the objects. The library loads what the spec refers
//! to, detects changes by a digest, applies the objects in waves, keeps an inventory, waits until they are ready,
//! reports timeouts, and deletes the objects at the end. `README.md` has a whole operator.
//!
//! ```text
//!  watch ──▶ [controller] ──▶ load references ──▶ digest ──▶ [state]::open ──▶ generate ──▶ [inventory]
//!                 ▲                                             │ digest changed                │ stored
//!                 │                                             ▼                               ▼
//!              status ◀──────────────────────────────── [state]::close ◀──────────── apply by waves, remove
//! ```
//!
//! | module | purpose |
//! |---|---|
//! | [`component`] | what you provide: settings, generator, hooks |
//! | [`reference`] | finds and loads what a spec refers to |
//! | [`digest`] | detects changes |
//! | [`state`], [`backoff`] | the state of a component, its timeout, and when to reconcile it again |
//! | [`status`] | the fields of its status |
//! | [`policy`], [`dependent`], [`inventory`] | its objects, their policies and their order |
//! | [`decision`], [`owner`], [`ready`] | what each object needs, who owns it, and whether it is ready |
//! | `helm` (a feature) | a generator that renders Helm charts |
//! | `object` | brings one object to its desired state, with the apply engine of `crates/member` |
//! | `engine`, [`controller`] | waves, inventory and deletion; the loop around them |
//! | [`owned`] | the alternative for objects that the garbage collector deletes |
//!
//! The modules from [`digest`] to [`ready`] are pure.
//!
//! # Where a change goes
//!
//! - **Components and Runtimes:** this crate, `crates/operator`; both write objects in `object.rs`.

#![warn(missing_docs)]

pub mod backoff;
pub mod component;
pub mod controller;
pub mod decision;
pub mod dependent;
pub mod digest;
mod engine;
pub mod error;
#[cfg(feature = "helm")]
pub mod helm;
pub mod inventory;
mod object;
pub mod owned;
pub mod owner;
pub mod policy;
pub mod process;
pub mod ready;
pub mod reference;
pub mod state;
pub mod status;

pub use component::{Component, Context, Generator, Hook, Moment, Settings};
pub use controller::{Controller, ControllerError};
pub use error::Error;
pub use status::ComponentStatus;
