//! The client of any API server, of the hub or of a member. This is the only crate that writes, reads the clock or
//! spawns tasks.
//!
//! Data flows in one direction. A [`cache::Cache`] stores the objects of a watch and reports every change to its
//! owner, which puts a key into a [`queue::Queue`]. A worker takes the key, reads the caches, decides, and sends
//! writes through the only [`writer::Writer`]. Their answers are added to the caches at once, so that the next
//! reconcile sees them.
//!
//! | module | purpose |
//! |---|---|
//! | [`clock`] | real time, randomness, tasks: all other code gets them as inputs |
//! | [`kubeconfig`], [`client`], `target` | from stored credentials to a client with limits and counters |
//! | `providers` | tokens from the programs that an administrator has mounted |
//! | [`proxy`] | the proxy for a server |
//! | `rate` | an optional limit for the requests per second |
//! | [`requests`] | counts requests by target, verb, resource and answer |
//! | [`signals`] | when the process must end |
//! | [`simulated`] | replaces the clock, randomness and connections in simulations |
//! | [`discovery`] | the kinds that the server knows |
//! | [`cache`], [`queue`] | see above |
//! | [`events`] | Kubernetes events, which never block anything |
//! | [`writer`], [`error`] | writes, and the meaning of their errors; `failpoint` makes them fail in tests |
//! | [`testing`] | settings that only the tests' builds have |
//! | [`lease`] | ensures that only one process at a time writes |
//! | [`process`] | starts, leads and ends the process of a controller |
//! | [`worker`] | the loop of every worker of a queue |
//!
//! # Delta-encoded caches
//!
//! The number of bindings, and of objects on members, is the number of placements times their clusters. Those that were
//! not used recently are stored as their differences from a similar object (`cache/delta.rs`). A large object counts as
//! several. Objects that are only compared, as with `ReportDiff`, are always stored that way. Code that needs only keys
//! uses `keys_by_index`, which unpacks nothing.
//!
//! # Where a change goes
//!
//! - **Credential providers; when their programs run:** `providers.rs`; the table in `providers/tokens.rs`; allowed
//!   hosts: `crates/api/src/hosts.rs`.
//! - **How a process starts, leads and ends:** `process.rs`.
//! - **Requests, watches, outages, proxies, the lease:** this crate; connections and pings: its `src/client`; when a
//!   watch resumes: the table in `src/cache/feed.rs`.

mod apply_body;
pub mod cache;
pub mod client;
pub mod clock;
mod decode;
pub mod discovery;
pub mod error;
pub mod events;
mod exchange;
mod failpoint;
pub mod gate;
mod kind_of;
pub mod kubeconfig;
pub mod lease;
mod managed_fields;
pub mod process;
pub mod process_group;
pub mod providers;
pub mod proxy;
pub mod queue;
mod rate;
pub mod requests;
pub mod retry;
pub mod signal;
pub mod signals;
mod sim_state;
pub mod simulated;
mod target;
pub mod testing;
mod timing;
mod transport;
pub mod worker;
pub mod writer;

pub use cache::{Cache, CacheOptions, CacheSet, Change, Index, Unreadable, version};
pub use client::{ConnectError, ConnectOptions, connect};
pub use discovery::Discovery;
pub use error::ApiError;
pub use events::{Events, NewEvent};
pub use gate::Gate;
pub use kind_of::KindOf;
pub use kubeconfig::parse_stored_kubeconfig;
pub use queue::Queue;
pub use rate::Rate;
pub use requests::RequestCounter;
pub use writer::{Propagation, Writer};
