//! An in-memory Kubernetes API server, with simulated controllers. The demo, the fleet test suites and the simulations
//! use it.
//!
//! A [`Server`] behaves like a real API server in the areas that the hub, the CLI and kubectl use. The `simulator`
//! suite sends the same requests to both and compares the responses. `docs/development/simulated-clusters.md` lists the
//! limits.
//!
//! | modules | purpose |
//! |---|---|
//! | `call`, `selector`, `proto` | parse requests |
//! | `read`, `watch`, `table`, [`jsonpath`], `discovery` | serve reads |
//! | `write`, `patch`, `strategic`, `scale`, `delete` | serve writes |
//! | `store`, `state`, `events`, `contents` | store objects and their history; save and load them |
//! | [`builtin`], `types`, `decode`, `defaults`, `checks` | decode, default and validate built-in kinds |
//! | `schema_check` | check manifests against the same schemas, for `windlass place` and `windlass plan` |
//! | `user`, `roles`, `admission` | identify the sender, and enforce RBAC and admission policies |
//! | `custom`, `structural` | serve and validate custom resources |
//! | `fields`, `typed`, `managed` | track managedFields, and implement server-side apply |
//! | `control`, `workloads`, `pods`, `crashes`, `accounts` | simulate the cluster's controllers |
//! | `service`, `listen`, `served` | accept requests in-process and over TLS, and count them |
//!
//! # Where a change goes
//!
//! - **How a simulated API server answers:** this crate; first the request in `crates/simulator/tests/requests/requests.txt`.

mod accounts;
mod action;
mod admission;
mod builtin;
mod call;
mod checks;
mod conditions;
mod contents;
mod control;
mod crashes;
mod custom;
mod decode;
mod defaults;
mod delete;
mod discovery;
mod events;
mod faults;
mod fields;
pub mod jsonpath;
mod kinds;
mod listen;
mod managed;
mod patch;
mod pods;
mod proto;
mod read;
mod refusal;
mod registry;
mod roles;
mod scale;
pub mod schema_check;
mod selector;
mod served;
mod server;
mod service;
mod shape;
mod shared;
mod state;
mod store;
mod strategic;
mod structural;
mod table;
mod typed;
mod types;
mod user;
mod watch;
mod workloads;
mod write;

pub use contents::Contents;
pub use faults::WriteFault;
pub use kinds::text;
pub use listen::Certificate;
pub use server::{Answer, Backup, Node, Server};
pub use state::Workloads;
