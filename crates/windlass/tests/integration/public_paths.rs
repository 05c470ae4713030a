//! Programs keep compiling against the paths of earlier versions. This file fails to compile if one is lost.
//!
//! `cargo semver-checks` can't check these items, because it does not follow re-exports from other crates.
#![allow(unused_imports, deprecated, reason = "the imports are the test")]

use std::panic::{RefUnwindSafe, UnwindSafe};

use windlass_cluster::{ObjectKey as _, cache::ObjectKey};
use windlass_hub::members::status::{CA_DATA, COLLECTED, ENTRYPOINT, NODE_COUNT, VERSION};
use windlass_hub::members::usage::{Usage, moved, thousandths, written};
use windlass_hub::{
    ApiFilter, Confinement, ExternalUnset, HubError, HubOptions, Timing, addons, contents,
    delivery, evictions, installed, matters, members, observe, overrides, placement, preview, pull,
    removal, render, report_back, run, scoped, select, update_runs, works, world,
};
use windlass_member::availability::{Availability, WHY_LIMIT, assess};
use windlass_member::deliver::Kept;
use windlass_member::install::{GUARD, SERVICE_ACCOUNT, is_own};
use windlass_member::manifest::{Manifest, ManifestId, Problem, Source};
use windlass_member::outcome::ManifestOutcome;
use windlass_member::ownership::{unite, without};
use windlass_member::quantity::nanos;
use windlass_member::remove::RemovalMode;
use windlass_member::report::{Failure, Told};
use windlass_member::revision::{Known, Record, Revision, Standing, Unknown, judge, text_of};
use windlass_member::{ManifestOutcome as _, Parent, RemovalMode as _, Rival, unique};
use windlass_scheduler::quantity::{Quantity, QuantityError};

const fn is_unwind_safe<T: UnwindSafe + RefUnwindSafe>() {}

const _: () = {
    is_unwind_safe::<windlass_cluster::Queue<ObjectKey>>();
    is_unwind_safe::<windlass_cluster::lease::lead::Lead>();
    is_unwind_safe::<windlass_member::memory::Memory>();
    is_unwind_safe::<windlass_sim::Server>();
};
