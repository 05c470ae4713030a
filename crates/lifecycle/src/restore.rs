//! Restores objects that the hub has lost from a cluster that still runs them. The cluster is only read.
//!
//! 1. [`reconstruct_objects`] reads the manifests off the cluster's objects.
//! 2. [`check_selection`] finds out whether a placement would select just these once they are on the hub.
//! 3. [`write`] creates and replaces them there.

mod check;
pub(crate) mod kept;
mod read;
pub(crate) mod settle;
pub(crate) mod snapshots;
pub(crate) mod works;
mod write;

use serde_json::Value;
use windlass_api::work::{AppliedResourceMeta, AppliedWork};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_plan::selection::authored;

pub(crate) use self::check::check_selection;
pub(crate) use self::read::{objects_from_manifests, reconstruct_objects};
pub(crate) use self::write::write;

/// An object as the hub had it.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RestoredObject {
    pub id: ManifestId,
    /// The object in the form that snapshots store.
    pub manifest: Value,
}

impl RestoredObject {
    fn new(mut manifest: Value) -> Self {
        authored::enveloped(&mut manifest);
        Self {
            id: Manifest::of_snapshot(manifest.clone()).id,
            manifest,
        }
    }
}

/// Whether the manifests describe exactly these objects.
pub(crate) fn matches_manifests<'a>(
    objects: &[RestoredObject],
    manifests: impl ExactSizeIterator<Item = &'a Manifest>,
) -> bool {
    manifests.len() == objects.len()
        && manifests.into_iter().all(|manifest| {
            let mut stored = manifest.object.clone();
            authored::enveloped(&mut stored);
            objects.iter().any(|object| object.manifest == stored)
        })
}

/// The error message for problems that were found before anything was written.
pub(crate) fn refusal_message(problems: &[String]) -> String {
    format!("nothing was changed:\n  {}", problems.join("\n  "))
}

/// The objects that an AppliedWork lists.
pub(crate) fn applied_resources(work: &AppliedWork) -> &[AppliedResourceMeta] {
    let status = work.status.as_ref();
    let entries = status.and_then(|status| status.applied_resources.as_deref());
    entries.unwrap_or_default()
}
