//! A Kubernetes API server in memory, with the controllers that a cluster needs to look alive: for the demo, for suites
//! on whole fleets, and for simulations.
//!
//! A [`Server`] is faithful where the hub, the command line and kubectl look. The suite `simulator` sends the same requests to it
//! and to a real server, and compares the answers; `docs/simulated-clusters.md` lists what it does not do.
//!
//! | module | what it does |
//! |---|---|
//! | `call`, `selector`, `proto` | what a request asks for |
//! | `read`, `watch`, `table`, [`jsonpath`], `discovery` | answers |
//! | `write`, `patch`, `strategic`, `scale`, `delete` | writes |
//! | `store`, `state`, `events` | objects, their history, and who changes them |
//! | [`builtin`], `types`, `decode`, `defaults`, `checks` | the kinds that every server has |
//! | `roles`, `admission` | what users may do, and what policies refuse |
//! | `custom`, `structural` | the kinds of CustomResourceDefinitions |
//! | `fields`, `typed`, `managed` | who manages which fields, and server-side apply |
//! | `control`, `workloads`, `pods`, `accounts` | the cluster's own controllers |
//! | `service`, `listen`, `served` | the ways to a server, in the process and over TLS, and how many requests came |

mod accounts;
mod action;
mod admission;
pub mod builtin;
mod call;
mod checks;
mod conditions;
mod control;
mod custom;
mod decode;
mod defaults;
mod delete;
mod discovery;
mod events;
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
mod watch;
mod workloads;
mod write;

pub use kinds::text;
pub use listen::Certificate;
pub use server::{Answer, Backup, Node, Server};
pub use service::Service;
pub use state::Workloads;
