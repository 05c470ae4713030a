//! What moves change in the bindings of a placement, before its rollout continues.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kube_core::ResourceExt;
use serde_json::json;
use windlass_api::moves::{
    FAILED_OVER, MOVES_TO, MOVING_REPLICAS, MoveReason, REPLACEMENT, REPLACES, Replacement,
};
use windlass_api::scoped::Binding;

use super::gates::holds::Holds;
use super::stand_in::Taken;

/// The changes, by cluster.
#[derive(Debug, Default)]
pub(super) struct Edits {
    pub records: BTreeMap<String, Record>,
    /// Copies to delete now.
    pub removed: BTreeSet<String>,
    /// Copies that a rolling update neither changes nor counts: they are unhealthy, and others do their work.
    pub set_aside: BTreeSet<String>,
    /// Copies that must keep their version for now.
    pub pinned: BTreeSet<String>,
    /// Deselected copies that stay until other clusters have their replicas.
    pub draining: BTreeSet<String>,
    /// Number of copies that a rolling update counts in addition to those that the policy asks for.
    pub extra: usize,
    /// Number of slots that it does not count at all, because other clusters run their replicas.
    pub absent: usize,
}

/// What a binding records about moves.
#[derive(Clone, Debug, Default)]
pub(super) struct Record {
    /// The home's cluster, and the move that has added this copy.
    pub replaces: Option<(String, Replacement)>,
    pub failed_over: Option<Timestamp>,
    pub moves_to: Option<String>,
    /// Why its replicas are moving to the other clusters, or back.
    pub sharing: Option<MoveReason>,
    /// The version that the copy takes from another one now.
    pub version: Option<Taken>,
}

impl Edits {
    /// Changes the binding of a selected cluster.
    pub fn apply(&self, holds: &Holds<'_>, binding: &mut Binding) {
        let Some(record) = self.records.get(&binding.spec.target_cluster) else {
            return;
        };
        let replaces = record.replaces.as_ref();
        for (key, value) in [
            (REPLACES, replaces.map(|(home, _)| home.clone())),
            (REPLACEMENT, replaces.map(|(_, it)| json!(it).to_string())),
            (FAILED_OVER, record.failed_over.map(|at| format!("{at:.0}"))),
            (MOVES_TO, record.moves_to.clone()),
            (MOVING_REPLICAS, record.sharing.map(|it| it.to_string())),
        ] {
            if let Some(value) = value {
                binding.annotations_mut().insert(key.to_owned(), value);
            } else if let Some(annotations) = &mut binding.metadata.annotations {
                annotations.remove(key);
            }
        }
        if let Some(version) = &record.version {
            version.write_to(holds, binding);
        }
    }
}
