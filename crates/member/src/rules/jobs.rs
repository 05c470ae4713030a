//! Jobs that run once. A cluster deletes a finished Job after its `ttlSecondsAfterFinished`, and the hub must not
//! create it again. Pure.
//!
//! The Job may finish and be deleted while no hub watches. So the inventory records that it has started, and a Job
//! that is missing then counts as finished, unless the hub saw that it was deleted before its end. A finalizer would
//! be exact, but would keep Jobs on a cluster whose hub no longer exists.
//!
//! The record is the entry's digest: `DIGEST/TEMPLATE/Started` or `DIGEST/TEMPLATE/Failed`, with the digests of the
//! manifest and its Pod template. A field of its own would be dropped by clusters that have an older
//! CustomResourceDefinition of AppliedWork.
//!
//! If a health rule is for the Job, the rule decides whether it has failed. Until its end, the record is
//! `DIGEST/TEMPLATE/Awaited`, because a rollout that waits for the Job must not assume that it has completed.

use kube::core::DynamicObject;
use serde_json::Value;
use windlass_api::work::AppliedResourceMeta;
use windlass_objects::availability::{Availability, holds};
use windlass_objects::deletion::is_job;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_status::digest::Digest;

const TTL: &str = "/spec/ttlSecondsAfterFinished";

/// The state of a Job with a TTL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JobState {
    Unfinished,
    /// The Job has completed, or the hub did not see how it ended.
    Finished,
    Failed,
    /// A health rule waits for the Job, and the hub has not seen its end.
    Awaited,
}

impl JobState {
    /// The state of a live Job; none unless the object is a Job with a TTL.
    pub(crate) fn of(id: &ManifestId, live: &DynamicObject) -> Option<Self> {
        has_ttl(id, &live.data).then(|| match (holds(live, "Failed"), holds(live, "Complete")) {
            (true, _) => Self::Failed,
            (false, true) => Self::Finished,
            (false, false) => Self::Unfinished,
        })
    }

    /// The state of a live Job, given the result of its health rule, if it has one. A Job that has ended no longer
    /// changes, so it has failed unless it is available.
    pub(crate) const fn with_health_verdict(self, verdict: Option<&Availability>) -> Self {
        match (self, verdict) {
            (_, None) => self,
            (Self::Unfinished | Self::Awaited, _) => Self::Awaited,
            (_, Some(Availability::Available)) => Self::Finished,
            _ => Self::Failed,
        }
    }

    /// The digest for the Job's entry. It omits the rules for ignored fields, so a new rule does not rerun the Job.
    pub(crate) fn inventory_digest(self, manifest: &Manifest) -> String {
        let state = match self {
            Self::Failed => "Failed",
            Self::Awaited => "Awaited",
            Self::Unfinished | Self::Finished => "Started",
        };
        format!("{}/{}/{state}", manifest.digest, template_digest(manifest))
    }

    /// How a missing Job has ended according to its entry; none if it must run. A completed Job runs again with another
    /// template, and a failed one with any change.
    pub(crate) fn from_inventory_entry(
        entry: &AppliedResourceMeta,
        manifest: &Manifest,
    ) -> Option<Self> {
        let parts: Vec<&str> = entry.digest.as_deref()?.split('/').collect();
        let (digest, state) = match parts[..] {
            [_, ran, "Started"] => {
                return template_digest(manifest).is(ran).then_some(Self::Finished);
            }
            [_, ran, "Awaited"] => {
                return template_digest(manifest).is(ran).then_some(Self::Awaited);
            }
            [digest, .., "Failed"] => (digest, Self::Failed),
            // Earlier versions recorded no template, or only the digest.
            [digest, "Started"] => (digest, Self::Finished),
            [digest] if has_ttl(&manifest.id, &manifest.object) => (digest, Self::Finished),
            _ => return None,
        };
        manifest.digest.is(digest).then_some(state)
    }

    /// The availability of the Job after its deletion.
    pub(crate) fn availability(self) -> Availability {
        match self {
            Self::Failed => Availability::Failed(
                "the Job failed, and was deleted on the cluster; change it on the hub to run it again".to_owned(),
            ),
            Self::Unfinished | Self::Finished | Self::Awaited => Availability::Available,
        }
    }

    /// As [`Self::availability`], if a health rule is for the Job.
    pub(crate) fn availability_by_rule(self) -> Availability {
        match self {
            Self::Finished => Availability::Available,
            Self::Failed => self.availability(),
            Self::Unfinished | Self::Awaited => Availability::NotYet(
                "the Job was deleted on the cluster before the hub saw how it ended; change its Pod template on the \
                 hub to run it again"
                    .to_owned(),
            ),
        }
    }
}

fn template_digest(manifest: &Manifest) -> Digest {
    Digest::of_json(&manifest.object["spec"]["template"])
}

fn has_ttl(id: &ManifestId, object: &Value) -> bool {
    is_job(id) && object.pointer(TTL).is_some_and(Value::is_number)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::JobState::{Failed, Finished, Unfinished};
    use super::*;

    #[test]
    fn recorded_job_state_applies_only_to_the_job_that_ran() {
        let job = |ttl: Option<u8>, template: &str| {
            Manifest::of_snapshot(
                json!({"apiVersion": "batch/v1", "kind": "Job", "spec": {"ttlSecondsAfterFinished": ttl, "template": template}}),
            )
        };
        let (once, changed, without_ttl) = (job(Some(0), "a"), job(Some(0), "b"), job(None, "a"));
        let same_template = job(Some(1), "a");
        let earlier = |state: &str| Some(format!("{}/{state}", once.digest));
        for (digest, manifest, expected) in [
            (None, &once, None),
            (
                Some(Unfinished.inventory_digest(&once)),
                &once,
                Some(Finished),
            ),
            (Some(Failed.inventory_digest(&once)), &once, Some(Failed)),
            (Some(Finished.inventory_digest(&once)), &changed, None),
            (
                Some(Finished.inventory_digest(&once)),
                &same_template,
                Some(Finished),
            ),
            (Some(Failed.inventory_digest(&once)), &same_template, None),
            (earlier("Started"), &once, Some(Finished)),
            (earlier("Failed"), &once, Some(Failed)),
            (earlier("Started"), &changed, None),
            (Some(once.digest.to_string()), &once, Some(Finished)),
            (Some(without_ttl.digest.to_string()), &without_ttl, None),
            // A webhook on the cluster has added the TTL.
            (
                Some(Finished.inventory_digest(&without_ttl)),
                &without_ttl,
                Some(Finished),
            ),
        ] {
            let entry = AppliedResourceMeta {
                digest,
                ..AppliedResourceMeta::default()
            };
            assert_eq!(
                JobState::from_inventory_entry(&entry, manifest),
                expected,
                "{entry:?}"
            );
        }
    }
}
