//! Jobs that run once. A cluster deletes a finished Job after its `ttlSecondsAfterFinished`, and the hub must not
//! create it again. Pure.
//!
//! The Job may finish and be deleted while no hub watches. So the inventory records that it has started, and a Job
//! that is missing then counts as finished, unless the hub saw that it was deleted before its end. A finalizer would
//! be exact, but would keep Jobs on a cluster whose hub no longer exists.
//!
//! The record is the entry's digest: `DIGEST/Started` or `DIGEST/Failed`. A field of its own would be dropped by
//! clusters that have an older CustomResourceDefinition of AppliedWork.

use kube::core::DynamicObject;
use serde_json::Value;
use windlass_api::work::AppliedResourceMeta;
use windlass_render::availability::{Availability, holds};
use windlass_render::manifest::{Manifest, ManifestId};

const TTL: &str = "/spec/ttlSecondsAfterFinished";

/// The state of a Job with a TTL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JobState {
    Unfinished,
    /// It has completed, or the hub did not see its end.
    Finished,
    Failed,
}

impl JobState {
    /// None unless the object is a Job with a TTL.
    pub fn of(id: &ManifestId, live: &DynamicObject) -> Option<Self> {
        has_ttl(id, &live.data).then(|| match (holds(live, "Failed"), holds(live, "Complete")) {
            (true, _) => Self::Failed,
            (false, true) => Self::Finished,
            (false, false) => Self::Unfinished,
        })
    }

    /// The digest for the Job's entry. It omits the rules for ignored fields, so a new rule does not rerun the Job.
    pub fn record(self, manifest: &Manifest) -> String {
        let state = if self == Self::Failed {
            "Failed"
        } else {
            "Started"
        };
        format!("{}/{state}", manifest.digest)
    }

    /// How a missing Job has ended according to its entry; none if this manifest has never started.
    pub fn recorded(entry: &AppliedResourceMeta, manifest: &Manifest) -> Option<Self> {
        let record = entry.digest.as_deref()?;
        let (digest, state) = match record.split_once('/') {
            Some((digest, "Failed")) => (digest, Self::Failed),
            Some((digest, "Started")) => (digest, Self::Finished),
            // Earlier versions recorded only the digest.
            None if has_ttl(&manifest.id, &manifest.object) => (record, Self::Finished),
            _ => return None,
        };
        manifest.digest.is(digest).then_some(state)
    }

    /// The availability of the Job after its deletion.
    pub fn availability(self) -> Availability {
        match self {
            Self::Failed => Availability::Failed(
                "the Job failed, and was deleted on the cluster; change it on the hub to run it again".to_owned(),
            ),
            Self::Unfinished | Self::Finished => Availability::NotTrackable,
        }
    }
}

fn has_ttl(id: &ManifestId, object: &Value) -> bool {
    id.group == "batch" && id.kind == "Job" && object.pointer(TTL).is_some_and(Value::is_number)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::JobState::{Failed, Finished, Unfinished};
    use super::*;

    #[test]
    fn a_record_counts_only_for_its_manifest() {
        let job = |ttl: Option<u8>| {
            Manifest::of_snapshot(
                json!({"apiVersion": "batch/v1", "kind": "Job", "spec": {"ttlSecondsAfterFinished": ttl}}),
            )
        };
        let (once, changed, without_ttl) = (job(Some(0)), job(Some(1)), job(None));
        for (digest, manifest, expected) in [
            (None, &once, None),
            (Some(Unfinished.record(&once)), &once, Some(Finished)),
            (Some(Failed.record(&once)), &once, Some(Failed)),
            (Some(Finished.record(&once)), &changed, None),
            (Some(once.digest.to_string()), &once, Some(Finished)),
            (Some(without_ttl.digest.to_string()), &without_ttl, None),
            // A webhook on the cluster has added the TTL.
            (
                Some(Finished.record(&without_ttl)),
                &without_ttl,
                Some(Finished),
            ),
        ] {
            let entry = AppliedResourceMeta {
                digest,
                ..AppliedResourceMeta::default()
            };
            assert_eq!(JobState::recorded(&entry, manifest), expected, "{entry:?}");
        }
    }
}
