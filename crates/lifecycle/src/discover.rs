//! Joins the clusters that Cluster API, Argo CD, ClusterProfiles or a kubeconfig list.
//!
//! | module | what it does |
//! |---|---|
//! | `cluster_api`, `argo_cd`, `cluster_profile`, `name` | turn an inventory's objects into a `source`; pure |
//! | `decide` | the next step for a source; pure |
//! | `origin`, `hub` | the requests to the inventory, and to the hub |
//! | `access`, `cloud` | choose the credentials for a source, and connect |
//! | `address` | follows a changed address |
//! | `settle` | carries out the steps |
//! | `once` | the import from the command line |
//! | `inventory`, `report`, `watch` | the long-running process |

mod access;
mod address;
mod argo_cd;
mod cloud;
mod cluster_api;
mod cluster_profile;
mod decide;
mod hub;
mod inventory;
mod name;
pub mod once;
mod origin;
mod outcome;
mod report;
mod settings;
mod settle;
mod source;
pub mod watch;

pub use self::access::ProcessCredentials;
pub use self::outcome::SourceState;
pub use self::settings::{CopiedValue, DiscoverMode, Settings};
pub use self::source::SourceKind;
