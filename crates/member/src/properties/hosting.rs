//! What a cluster can host: whether a node is ready, and which namespaces exist. Pure.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use windlass_api::Condition;
use windlass_api::conditions::Status;
use windlass_api::registry::{condition_types, reasons};
use windlass_status::conditions::{NewCondition, find, remove, set};

/// A cluster with more namespaces reports none. A part of the list would keep placements off the cluster.
pub(super) const MOST_NAMESPACES: usize = 2000;

/// What a collector knows. What it does not know stays as it was last reported.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostingState {
    /// Whether the cluster has nodes, and none of them is ready.
    pub(super) are_nodes_down: Option<bool>,
    pub(super) namespaces: ObservedNamespaces,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum ObservedNamespaces {
    #[default]
    Unknown,
    /// They are watched, but not listed yet.
    Pending,
    /// They may not be listed, or are too many.
    Withheld,
    Known(BTreeSet<String>),
}

impl HostingState {
    /// Says that a list of namespaces will come, unless one was reported. The scheduler then waits for it.
    pub fn announce_namespaces(
        conditions: &mut Vec<Condition>,
        observed_generation: Option<i64>,
        now: Timestamp,
    ) {
        let pending = NewCondition {
            type_: condition_types::NAMESPACE_COLLECTION_SUCCEEDED,
            status: Status::Unknown,
            reason: reasons::NAMESPACES_WATCHED,
            message: "The cluster's namespaces are not listed yet".to_owned(),
            observed_generation,
        };
        if find(conditions, pending.type_).is_none() {
            set(conditions, pending, now);
        }
    }

    /// Writes the facts into the fields of a status.
    pub fn write_to_status(
        &self,
        conditions: &mut Vec<Condition>,
        namespaces: &mut Option<BTreeMap<String, String>>,
        observed_generation: Option<i64>,
        now: Timestamp,
    ) {
        let new = |type_, status, reason, message: &str| NewCondition {
            type_,
            status,
            reason,
            message: message.to_owned(),
            observed_generation,
        };
        let down = new(
            condition_types::NODES_READY,
            Status::False,
            reasons::NO_READY_NODES,
            "No node of the cluster is ready",
        );
        match self.are_nodes_down {
            Some(true) => set(conditions, down, now),
            Some(false) => remove(conditions, condition_types::NODES_READY),
            None => false,
        };
        match &self.namespaces {
            ObservedNamespaces::Unknown => {}
            ObservedNamespaces::Pending => {
                Self::announce_namespaces(conditions, observed_generation, now);
            }
            ObservedNamespaces::Withheld => {
                remove(conditions, condition_types::NAMESPACE_COLLECTION_SUCCEEDED);
                *namespaces = None;
            }
            ObservedNamespaces::Known(names) => {
                let message = "The cluster's namespaces are up to date";
                set(
                    conditions,
                    new(
                        condition_types::NAMESPACE_COLLECTION_SUCCEEDED,
                        Status::True,
                        reasons::NAMESPACES_WATCHED,
                        message,
                    ),
                    now,
                );
                *namespaces = Some(names.iter().map(|it| (it.clone(), String::new())).collect());
            }
        }
    }
}
