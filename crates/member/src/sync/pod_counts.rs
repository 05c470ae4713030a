//! How many Pods a workload wants, and how many are available, according to the workload itself.

use serde_json::Value;
use windlass_objects::manifest::ManifestId;

/// A count is none if the object doesn't state it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PodCounts {
    pub wanted: Option<u32>,
    /// Of any version.
    pub available: Option<u32>,
}

impl PodCounts {
    pub(super) fn of(id: &ManifestId, object: &Value) -> Self {
        let count = |pointer| count_at(object, pointer);
        let available = count("/status/availableReplicas");
        // Built-in kinds omit a count of zero.
        match (id.group.as_str(), id.kind.as_str()) {
            ("apps", "DaemonSet") => Self {
                wanted: count("/status/desiredNumberScheduled"),
                available: count("/status/numberAvailable").or(Some(0)),
            },
            ("" | "apps", _) => Self {
                wanted: count("/spec/replicas"),
                available: available.or(Some(0)),
            },
            _ => Self {
                wanted: count("/spec/replicas"),
                available: available.or_else(|| count("/status/readyReplicas")),
            },
        }
    }
}

pub(super) fn count_at(object: &Value, pointer: &str) -> Option<u32> {
    u32::try_from(object.pointer(pointer)?.as_u64()?).ok()
}
