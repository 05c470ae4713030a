//! The input and the result of a delivery.

use std::sync::Arc;
use std::time::Duration;

use windlass_api::placement::{ApplyStrategy, IgnoredDifferences};
use windlass_cluster::ApiError;
use windlass_render::differences::ObjectDiff;
use windlass_render::manifest::{Manifest, ManifestId};
use windlass_render::parent::Parent;
pub use windlass_render::report::ManifestOutcome;
use windlass_status::digest::Digest;

/// The desired state of a placement on a member.
pub struct Desired {
    /// The placement.
    pub parent: Parent,
    /// Name of the Work ([`crate::Member::work_name`]).
    pub work_name: String,
    /// The hub namespace in which the Work would be.
    pub work_namespace: String,
    /// Digest of the whole desired state.
    pub digest: Digest,
    /// The apply strategy.
    pub strategy: ApplyStrategy,
    /// Whether the result must contain the objects. Every change of their status is then reported.
    pub mirror: bool,
    /// Fields that are left to the cluster.
    pub ignored: Vec<IgnoredDifferences>,
    /// Whether the placement is protected against deletion.
    pub is_protected: bool,
    /// The manifests.
    pub manifests: Arc<[Arc<Manifest>]>,
}

/// The result of a delivery.
#[derive(Debug, Default)]
pub struct Outcome {
    /// One result per manifest, in order.
    pub manifests: Vec<ManifestOutcome>,
    /// Objects that have drifted or differ, in order.
    pub differences: Vec<ObjectDiff>,
    /// Objects that are no longer desired but still exist, with the reason; sorted.
    pub leftovers: Vec<String>,
    /// The leftovers that have existed for a while, or whose deletion the cluster rejects; in order.
    pub stuck: Vec<(ManifestId, String)>,
    /// Why nothing was changed: the cluster is not prepared, another hub manages it,
    /// or it is also in a fleet under another name.
    pub unsupported: Option<String>,
    /// When to deliver again even if nothing changes.
    pub retry: Option<Duration>,
    /// The cluster could not be reached, so nothing is known.
    pub error: Option<ApiError>,
}

impl Outcome {
    /// An outcome that reports why nothing was changed.
    pub(crate) fn unsupported(why: String, retry: Option<Duration>) -> Self {
        Self {
            unsupported: Some(why),
            retry,
            ..Self::default()
        }
    }

    /// Whether everything is applied; with ReportDiff, whether everything is compared.
    #[must_use]
    pub fn is_applied(&self) -> bool {
        self.error.is_none()
            && self.unsupported.is_none()
            && self
                .manifests
                .iter()
                .all(|manifest| manifest.problem.is_none())
    }
}
