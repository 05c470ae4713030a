//! The life cycle of member clusters.
//!
//! The binary has the flags, the prompts and the output formats. Functions here take plain options, and print their
//! progress through `windlass_frontend::stdio`.
//!
//! | module | what it does |
//! |---|---|
//! | `join` | gives the hub credentials on a cluster, or installs an agent there |
//! | `leave` | removes a cluster from the fleet |
//! | `migrate` | changes a cluster between push mode and pull mode |
//! | `taint` | cordons and uncordons a cluster |
//! | `drain` | evicts the placements of a cluster |
//! | `discover` | joins the clusters of an inventory, once or as a controller |
//! | `recover` | compares and accepts versions that clusters keep and the hub does not know |
//! | `orphans` | finds, adopts and deletes objects that no placement owns |
//! | `restore` | brings objects back from a cluster to the hub, for `recover` and `orphans` |
//! | `data` | says what a drain or a purge does with data |
//! | `fleet` | reads and edits MemberClusters, for the other modules |
//!
//! # Where a change goes
//!
//! - **Which cluster may have a name; labels of clusters that have left:** `join/identity.rs`;
//!   `crates/hub/src/members/former.rs`.
//! - **What `discover` does with a source:** the table in `discover/decide.rs`; its credentials: `access.rs`; a new
//!   address: `address.rs`.
//! - **Which credentials `join` creates and revokes; when a token is renewed:** `join/method.rs` and `grant.rs`;
//!   `crates/member/src/join/lifetime.rs`.

mod data;
pub mod discover;
pub mod drain;
mod fleet;
pub mod join;
pub mod leave;
pub mod migrate;
pub mod orphans;
pub mod recover;
mod restore;
pub mod taint;
