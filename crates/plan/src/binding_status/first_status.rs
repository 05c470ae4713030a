//! The wait for the first status of a custom resource (docs/reference/readiness.md#custom-resources-without-a-status).
//! Delivery ends the wait when the time is over, so its readers need no clock.

use std::sync::Arc;
use std::time::Duration;

use jiff::SignedDuration;
use windlass_api::binding::Progress;
use windlass_api::conditions::Status;
use windlass_api::registry::condition_types::STATUS_PENDING;
use windlass_api::scoped::Placement;
use windlass_objects::deletion::is_crd;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_status::defaults::EffectiveRolling;
use windlass_status::duration::saturating_add;

use super::report::Report;

/// A period can be longer than any timer.
const LONGEST_DELAY: SignedDuration = SignedDuration::from_hours(24);

/// A custom resource whose kind has a status.
#[derive(Clone, Copy)]
pub enum AwaitedStatus<'a> {
    /// It has none yet.
    Missing(&'a ManifestId),
    /// KubeFleet's agent doesn't say whether it has one.
    Unreported(&'a ManifestId),
}

/// How long a placement waits for a first status.
#[must_use]
pub fn period_of(placement: &Placement) -> SignedDuration {
    let strategy = placement.spec.strategy.as_ref();
    EffectiveRolling::of(strategy.and_then(|it| it.rolling_update.as_ref())).unavailable_period
}

/// Whether a CRD among the manifests gives the object's kind a status subresource.
#[must_use]
pub fn defines_status(manifests: &[Arc<Manifest>], id: &ManifestId) -> bool {
    let crds = manifests.iter().filter(|it| is_crd(&it.id));
    crds.map(|crd| &crd.object["spec"])
        .filter(|spec| spec["group"] == id.group && spec["names"]["kind"] == id.kind)
        .flat_map(|spec| spec["versions"].as_array().into_iter().flatten())
        .any(|it| it["name"] == id.version && it["subresources"]["status"].is_object())
}

impl Report<'_> {
    /// Reports the wait while it lasts, and returns when to check again. Call this once the progress is set.
    pub fn await_status(
        &mut self,
        awaited: Option<AwaitedStatus<'_>>,
        placement: &Placement,
    ) -> Option<Duration> {
        let is_untracked = self.status.state.progress == Progress::Untracked;
        let (status, what) = match awaited.filter(|_| is_untracked)? {
            AwaitedStatus::Missing(id) => (
                Status::True,
                format!("{id} has no status yet; check that its controller runs"),
            ),
            AwaitedStatus::Unreported(id) => (
                Status::Unknown,
                format!("KubeFleet's agent doesn't report the status of {id}"),
            ),
        };
        let since = match self.before.awaits_status_since {
            // The version has been accepted, so the wait is over.
            None if self.before.progress == Progress::Untracked => return None,
            before => self.since(before),
        };
        let period = period_of(placement);
        let until = saturating_add(since, period);
        if until <= self.now {
            return None;
        }
        let seconds = period.as_secs();
        let message = format!(
            "{what}. It counts as ready after {seconds} s (unavailablePeriodSeconds), at {until:.0}"
        );
        self.status.state.awaits_status_since = Some(since);
        self.status.state.lacks_status = status == Status::True;
        self.add_condition(STATUS_PENDING, status, STATUS_PENDING, message);
        Some(
            until
                .duration_since(self.now)
                .min(LONGEST_DELAY)
                .unsigned_abs(),
        )
    }
}

#[cfg(test)]
mod tests {
    use windlass_api::binding::Progress::{Available as TRACKED, Untracked as UNTRACKED};
    use windlass_api::scoped::Binding;
    use windlass_objects::report::Reached;
    use windlass_status::digest::Digest;
    use windlass_status::ready::{awaits_status, pending_status};

    use super::*;
    use crate::binding_status::refused::filled;

    #[test]
    fn each_version_waits_once_and_an_accepted_one_does_not() {
        let (id, mut binding) = (ManifestId::default(), Binding::default());
        let missing = Some(AwaitedStatus::Missing(&id));
        for (what, second, version, progress, awaited, expected) in [
            ("an earlier release", 0, "a", UNTRACKED, None, None),
            ("the upgrade", 1, "a", UNTRACKED, missing, None),
            ("a new version", 10, "b", UNTRACKED, missing, Some(60)),
            ("a restart", 30, "b", UNTRACKED, missing, Some(40)),
            ("another version", 40, "c", UNTRACKED, missing, Some(60)),
            ("the end", 100, "c", UNTRACKED, missing, None),
            ("a later restart", 101, "c", UNTRACKED, missing, None),
            ("a status", 110, "c", TRACKED, None, None),
            ("created again", 120, "c", UNTRACKED, missing, Some(60)),
            ("a status of any form", 121, "c", UNTRACKED, None, None),
        ] {
            let about = Some((Digest::of_bytes(version.as_bytes()), version));
            let (now, mut left) = (jiff::Timestamp::from_second(second).unwrap(), None);
            binding.status = Some(filled(&binding, about, now, |report| {
                report.reach(Reached::new(progress, String::new()));
                left = report.await_status(awaited, &Placement::default());
            }));
            assert_eq!(left, expected.map(Duration::from_secs), "{what}");
            assert_eq!(awaits_status(&binding), left.is_some(), "{what}");
            assert_eq!(pending_status(&binding).is_some(), left.is_some(), "{what}");
        }
    }
}
