//! What all kinds have in common: conditions, digests, freshness, defaults, readiness and the processing clock; and
//! the status of objects of any kind: [`kstatus`], [`health`].
//!
//! Pure: no client, no clock, no randomness. Time is a parameter, and nothing here can fail.
//!
//! # Where a change goes
//!
//! - **Hashes of snapshots, and when an existing one contains a selection:** `kubefleet.rs`,
//!   `crates/hub/src/select/stored.rs`.
//! - **Processing time and timeouts:** `clock.rs`, for bindings, Addons and components.
//! - **The health of an object of any kind:** `kstatus` has the library's verdicts to the letter, `health.rs` our
//!   exceptions, `own_cause.rs` the choice of a custom resource's message; how that becomes availability:
//!   `crates/objects/src/availability.rs`; DaemonSets that lose their Pods: `crates/member/src/rules/daemon_sets.rs`.

pub mod addon_transitions;
pub mod assignment;
pub mod clock;
pub mod conditions;
pub mod decisions;
pub mod defaults;
pub mod digest;
pub mod duration;
pub mod freshness;
pub mod health;
pub mod health_rules;
pub mod kstatus;
pub mod kubefleet;

pub mod managed_fields;
pub mod omissions;
pub mod own_cause;
pub mod processing;
pub mod ready;
pub mod run_transitions;
pub mod runs;
pub mod transitions;

pub use conditions::NewCondition;
pub use digest::Digest;
