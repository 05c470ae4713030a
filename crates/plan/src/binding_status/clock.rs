//! Tracks when a binding's delivery started, and whether it has timed out.

use jiff::{SignedDuration, Timestamp};
use windlass_aggregator::Mode;
use windlass_api::binding::BindingStatus;
use windlass_api::scoped::{Binding, Placement};
use windlass_status::defaults::timeout;
use windlass_status::digest::Digest;
use windlass_status::freshness::lag;
use windlass_status::processing::{Contact, Facts, Wake, apply_timeout, running_since};

use super::report::Report;
use super::{health_rules, kept, proven, refused};
use crate::content::Content;
use crate::works::read::Reading;

/// The content that a binding's status describes, and whether it was delivered.
#[derive(Clone, Copy)]
pub enum About<'a> {
    /// The desired content was sent to the cluster.
    Given(Digest, &'a Content),
    /// The desired content should be on the cluster, but the cluster does not accept it.
    NotTaken(Digest),
    /// The content can't be built, so it is not sent to the cluster.
    Refused(Digest, &'a Content),
    /// There is no content for the status to describe.
    Nothing,
}

impl<'a> About<'a> {
    /// The digest that the status will report as observed, and the name of its snapshot.
    fn observed_version(self) -> Option<(Digest, &'a str)> {
        match self {
            Self::Given(digest, content) | Self::Refused(digest, content) => {
                Some((digest, content.name.as_str()))
            }
            Self::NotTaken(_) | Self::Nothing => None,
        }
    }

    /// The digest being delivered. None if the cluster is left unchanged, because no timeout applies then.
    const fn digest_in_progress(self) -> Option<Digest> {
        match self {
            Self::Given(digest, _) | Self::NotTaken(digest) => Some(digest),
            Self::Refused(..) | Self::Nothing => None,
        }
    }
}

/// The inputs for checking whether a binding has timed out.
pub struct Terms {
    /// How long the cluster may take to become ready; `None` means no limit.
    pub timeout: Option<SignedDuration>,
    /// Whether the cluster is reachable, and when it last reported.
    pub contact: Contact,
    /// The current time.
    pub now: Timestamp,
}

impl Terms {
    /// The rebuilt status of a binding, and when to check its clock next.
    pub fn status(
        &self,
        binding: &Binding,
        about: About<'_>,
        fill: impl FnOnce(&mut Report<'_>),
    ) -> (BindingStatus, Wake) {
        let mut status = refused::filled(binding, about.observed_version(), self.now, fill);
        if !matches!(about, About::Given(..)) {
            kept::carry_over(binding, &mut status);
        }
        self.complete_status(binding, about, status)
    }

    /// As [`Self::status`], while the Windlass agent has not answered. Its last report still holds.
    #[must_use]
    pub fn status_awaiting_agent(
        &self,
        binding: &Binding,

        about: About<'_>,
        reading: Reading,
    ) -> (BindingStatus, Wake) {
        let mut status = refused::filled(binding, about.observed_version(), self.now, |report| {
            report.reading(reading, &[]);
            report.keep_rules();
            report.keep_replicas();
            report.keep_serving();
        });
        kept::carry_over(binding, &mut status);
        self.complete_status(binding, about, status)
    }

    /// The status after a delivery that failed for a temporary reason; none if the status stays as it is.
    #[must_use]
    pub fn after_transient_error(
        &self,
        binding: &Binding,

        digest: Digest,
        why: &str,
    ) -> Option<BindingStatus> {
        let mut status = binding.status.clone().unwrap_or_default();
        let observed = status.observed_digest.as_deref();
        if observed.is_some_and(|observed| digest.is(observed)) && lag(binding) <= 1 {
            // The earlier message still holds. It is repeated only to report the timeout.
            if running_since(&status, digest).is_none() || status.state.timed_out {
                return None;
            }
            self.add_processing_clock(binding, Some(digest), &mut status);
            return Some(status);
        }
        let about = About::NotTaken(digest);
        let cluster = &binding.spec.target_cluster;
        let message = format!("the hub can't work on cluster {cluster}: {why}");
        let fill = |report: &mut Report<'_>| report.sync_failed(message);
        let mut synced = refused::filled(binding, about.observed_version(), self.now, fill);
        health_rules::keep_health_rules_record(binding, &mut synced);
        self.add_processing_clock(binding, about.digest_in_progress(), &mut synced);
        if synced.state.timed_out {
            // The cluster still runs what it last reported.
            synced.running = status.running;
            return Some(synced);
        }
        status.processing_since = synced.processing_since;
        status.processing_digest = synced.processing_digest;
        Some(status)
    }

    /// Adds what still holds of the previous status, and the clock.
    fn complete_status(
        &self,
        binding: &Binding,

        about: About<'_>,
        mut status: BindingStatus,
    ) -> (BindingStatus, Wake) {
        health_rules::keep_health_rules_record(binding, &mut status);
        proven::record_past_availability(binding, &mut status, self.now);
        let wake = self.add_processing_clock(binding, about.digest_in_progress(), &mut status);
        (status, wake)
    }

    /// Adds the processing clock and any timeout to an otherwise complete status.
    fn add_processing_clock(
        &self,
        binding: &Binding,
        digest: Option<Digest>,
        status: &mut BindingStatus,
    ) -> Wake {
        let none = BindingStatus::default();
        let facts = Facts {
            previous: binding.status.as_ref().unwrap_or(&none),
            digest,
            chain: Mode::of(binding.spec.apply_strategy.as_ref()).chain(),
            timeout: self.timeout,
            contact: self.contact,
            generation: binding.metadata.generation,
            now: self.now,
        };
        apply_timeout(status, &facts)
    }
}

/// How long a placement's clusters may take to become ready; `None` means no limit.
pub fn timeout_of(placement: &Placement) -> Option<SignedDuration> {
    timeout(placement.spec.strategy.as_ref())
}

/// Whether a binding's processing clock is running.
pub fn is_under_way(binding: &Binding) -> bool {
    let status = binding.status.as_ref();
    status.is_some_and(|status| status.processing_since.is_some())
}

#[cfg(test)]
mod tests {
    use windlass_api::binding::Progress;
    use windlass_api::conditions::Stage;
    use windlass_objects::report::Reached;
    use windlass_status::conditions::find;

    use super::*;

    const LIMIT: SignedDuration = SignedDuration::from_secs(100);

    fn terms(now: i64, heard: i64) -> Terms {
        let at = |second| Timestamp::from_second(second).unwrap();
        Terms {
            timeout: Some(LIMIT),
            contact: Contact {
                reachable_since: Some(at(0)),
                heard: Some(at(heard)),
            },
            now: at(now),
        }
    }

    fn binding(observed: Digest, progress: Progress) -> Binding {
        let mut binding = Binding::default();
        binding.metadata.generation = Some(1);
        let fill = |it: &mut Report<'_>| it.reach(Reached::new(progress, "soon".to_owned()));
        binding.status = Some(refused::filled(
            &binding,
            Some((observed, "s")),
            Timestamp::UNIX_EPOCH,
            fill,
        ));
        binding
    }

    fn said(status: &BindingStatus, stage: Stage) -> (String, String) {
        let list = status.conditions.as_deref().unwrap();
        let condition = find(list, stage.as_str()).unwrap();
        (condition.reason.clone(), condition.message.clone())
    }

    #[test]
    fn reachable_cluster_with_repeated_transient_errors_times_out() {
        let (old, new) = (Digest::of_bytes(b"old"), Digest::of_bytes(b"new"));
        let mut binding = binding(old, Progress::Available);
        let before = binding.status.clone().unwrap();
        let first = terms(10, 10)
            .after_transient_error(&binding, new, "503")
            .unwrap();
        assert_eq!(first.conditions, before.conditions, "nothing was learnt");
        assert_eq!(first.observed_digest, before.observed_digest);
        assert!(running_since(&first, new).is_some(), "the clock runs");
        binding.status = Some(first.clone());
        for (now, heard) in [(50, 50), (200, 60)] {
            // No timeout: it is too early, or the cluster has not been heard from since the deadline.
            let again = terms(now, heard)
                .after_transient_error(&binding, new, "503")
                .unwrap();
            assert_eq!(again, first, "no write");
        }
        let late = terms(110, 110)
            .after_transient_error(&binding, new, "503")
            .unwrap();
        let (reason, message) = said(&late, Stage::WorkSynchronized);
        assert_eq!(reason, "Timeout");
        assert!(message.contains("503"), "{message}");
        binding.status = Some(late.clone());
        let again = terms(300, 300)
            .after_transient_error(&binding, new, "503")
            .unwrap();
        assert_eq!(again, late, "no write");
    }

    #[test]
    fn transient_errors_keep_the_last_status_until_the_timeout() {
        let digest = Digest::of_bytes(b"same");
        let ready = binding(digest, Progress::Available);
        assert_eq!(
            terms(500, 500).after_transient_error(&ready, digest, "503"),
            None
        );
        let mut waits = binding(digest, Progress::Applied);
        let mut synced = waits.status.clone().unwrap();
        terms(10, 10).add_processing_clock(&waits, Some(digest), &mut synced);
        waits.status = Some(synced);
        let soon = terms(50, 50).after_transient_error(&waits, digest, "503");
        assert_eq!(soon, waits.status, "no write");
        let late = terms(110, 110)
            .after_transient_error(&waits, digest, "503")
            .unwrap();
        let (reason, message) = said(&late, Stage::Available);
        assert_eq!(reason, "Timeout");
        assert!(message.ends_with(": soon"), "{message}");
        waits.status = Some(late);
        assert_eq!(
            terms(300, 300).after_transient_error(&waits, digest, "503"),
            None
        );
    }
}
