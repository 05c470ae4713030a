//! The hub: connects the World, the actors and the planners.
//!
//! Watches fill the [`world`], and changes put names into queues. The actor of a placement ([`placement::actor`])
//! selects resources ([`select`]), makes snapshots, schedules, rolls out and writes the status. [`delivery`] applies
//! the desired content of bindings on their clusters, and [`members`] maintains the connections. If several processes
//! run, only one acts at a time ([`windlass_cluster::lease::lead`]). [`observe`] reports to people and monitoring.
//!
//! # Modules
//!
//! Each imports only modules in its own row or above it.
//!
//! | module | what it does |
//! |---|---|
//! | `heartbeat`, `rate_limit`, `own_statuses`, `fleet_changes`, `failovers`, `log_inbox`, `queues`, `lanes`, `awaited`, `confirmed`, `installed`, `decisions`, `dependents`, `retainers`, `history`, `image_sets`, `owner` | heartbeats, queues, rate limits and owner references; the failover rate limit; statuses that wait for agents; the check of the installed CRDs and rights; what placements have decided, what their snapshots contain, and which images their clusters get |
//! | `secret_values` | the Secrets with the values of envelopes, snapshots and Works |
//! | `observe`, `worker` | metrics, events, log lines, traces; the loop around every actor |
//! | `caches` | watched objects by kind, with indexes |
//! | `restores` | how a hub without leader election notices a restore |
//! | `triggers` | which change triggers which reconcile |
//! | `world` | the caches together |
//! | `contents`, `select`, `mirror` | the content of snapshots; what selectors choose; statuses copied to the hub's objects |
//! | `authors` | finds out whether the policy for the authors of envelopes is in force, and records since when |
//! | `pull`, `members` | Works; connections, health and credentials of clusters, joining and leaving |
//! | `storage` | the metrics of the hub's share of etcd |
//! | `delivery` | what a binding asks for, on its cluster |
//! | `endpoint` | requests to Prometheus and to webhooks, and their Secrets, headers and OAuth tokens |
//! | `notifications` | the queues of webhooks, with retries and signatures |
//! | `override_snapshots`, `placement`, `addons` | the actors of overrides, placements and Addons |
//! | `checks` | the actor that measures metric checks |
//! | `log` | the actor that writes the logs of placements |
//! | `run` | the process |
//!
//! # Mechanisms
//!
//! - **Failed writes.** If a write fails, the placement's actor adds the failure to the observed state and plans again
//!   (`placement/reconcile.rs` has the table). It checks an eviction once more against the current bindings and budget,
//!   because an eviction can't be undone.
//! - **One sync after a restart.** The hub enqueues every binding, and a sync waits for the lists that it needs. So the
//!   first list of a watch on a member triggers no reconcile, unless a sync has stopped waiting for a list
//!   (`crates/member/src/watch/first_list.rs`). A selection waits for the first lists of its kinds, too, for up to a
//!   second (`select/watches.rs`).
//! - **Watches report in any order.** Where that would do harm, the hub asks the API server. A placement's first
//!   selection lists each kind whose watch was running already (`select/reconcile/catch_up.rs`), and the overrides.
//!   That costs one list per kind and namespace, once. The lists only add objects, so a deletion just before may reach
//!   only the second version. Before a deletion rolls out, the hub reads the placement again.
//!   `tests/simulation/races.rs` tests such cases with a delayed watch.
//! - **Own writes.** A status that the hub has written itself does not trigger its writer, except while a cluster
//!   leaves or changes its mode.
//! - **Large apps.** A budget limits the bytes that are delivered at once (`delivery/budget.rs`). The hub keeps the
//!   content of a snapshot while it is the latest or a binding names it, for at most three snapshots per placement.
//! - **Add-ons.** The actor of an Addon renders a chart and writes envelopes. The Addon's status first lists what they
//!   will contain. Selection uses them only when all of them contain it, so a render is rolled out whole, wherever the
//!   hub dies. From there on it is a placement like any other. Several runs of Helm show which fields are generated,
//!   and whether the chart only passes variables on (`crates/addons/src/release.rs`). All variants are in one snapshot,
//!   and `crates/objects` chooses a cluster's before it applies overrides.
//! - **Pull mode.** The hub caches the metadata of Works, and the parts of their statuses that report problems. It
//!   writes a binding's status once per change, when the agent has answered. If that takes more than a few seconds, the
//!   placement sees a status that exists only in memory (`awaited.rs`).
//! - **Migration.** `windlass migrate` changes a cluster's mode (`members/migrate.rs` has the table). AppliedWorks have
//!   the same names in both modes. KubeFleet's agent has several per placement, so the hub or our agent first moves
//!   objects between them (`crates/member/src/removal/regroup.rs`).
//!
//! # Where a change goes
//!
//! - **How often snapshots are made:** `placement/debounce.rs`; during a sync of Argo CD or Flux, `placement/syncs.rs`.
//! - **Which reconcile a change triggers:** `triggers.rs`; how often: `rate_limit.rs`.
//! - **Writes to the hub that keep failing:** `placement/write_failures.rs`.
//! - **A metric, an event, a field of the log:** `observe` and `docs/reference/metrics.md`; what becomes an event:
//!   `crates/status/src/transitions.rs`.

pub mod addons;
mod authors;
mod awaited;
pub mod caches;
mod checks;
pub(crate) mod confirmed;
mod contents;
mod decisions;
mod delivery;
mod dependents;
mod endpoint;
mod failovers;
mod fleet_changes;
mod heartbeat;
mod history;
mod image_sets;
pub mod installed;
mod lanes;
mod log;
mod log_inbox;
pub mod members;
mod mirror;
mod notifications;
mod observe;
mod override_snapshots;
mod own_statuses;
mod owner;
mod placement;
mod pull;
mod queues;
mod rate_limit;
mod restores;
mod retainers;
pub mod run;
pub mod secret_values;
pub mod select;
mod storage;
mod triggers;
mod worker;
mod world;

pub use notifications::trial;
pub use run::{FIELD_MANAGER, HubError, HubOptions, run};
