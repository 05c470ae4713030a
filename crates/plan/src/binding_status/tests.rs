//! The state that delivery stores must be the one that its conditions show. Otherwise, an upgrade would rewrite statuses.

use jiff::{SignedDuration, Timestamp};
use proptest::prelude::*;
use windlass_api::binding::{ClusterState, Progress};
use windlass_api::cause::Cause;
use windlass_api::scoped::Binding;
use windlass_objects::found::FoundCopy;
use windlass_objects::replicas::ReplicaReport;
use windlass_objects::report::Reached;
use windlass_objects::revision::{Kept, Unknown};
use windlass_status::digest::Digest;
use windlass_status::processing::Contact;

use super::clock::{About, Terms};
use super::found::status_with_copy;
use super::proven::record_past_availability;
use super::refused::filled;
use super::report::{RemovalWait, Report};
use crate::render::Refusal;

fn reach(report: &mut Report<'_>, progress: Progress, only_lacks_pods: bool) {
    report.reach(Reached::new(progress, String::new()));
    report.set_serving(&ReplicaReport {
        only_lacks_pods,
        ..ReplicaReport::default()
    });
}

const RESULTS: [fn(&mut Report<'_>); 15] = [
    |it| reach(it, Progress::Applying, false),
    |it| reach(it, Progress::ApplyFailed, false),
    |it| reach(it, Progress::Applied, false),
    |it| reach(it, Progress::Applied, true),
    |it| reach(it, Progress::Available, false),
    |it| reach(it, Progress::Untracked, false),
    |it| reach(it, Progress::Comparing, false),
    |it| reach(it, Progress::CompareFailed, false),
    |it| reach(it, Progress::Compared, false),
    |it| {
        reach(it, Progress::Applied, false);
        it.set_failing(Cause::CrashLoop, String::new());
    },
    |it| it.refused(&Refusal::Override(String::new())),
    |it| it.refused(&Refusal::Content(String::new())),
    |it| {
        let (why, record) = (Unknown::Placement, "d/u/5/h".to_owned());
        it.version_kept(&Kept { why, record }, String::new());
    },
    |it| it.removing(RemovalWait::Routine(String::new())),
    |it| it.removing(RemovalWait::Blocked(String::new())),
];

/// Stores one of the results, a found copy, or a request that the cluster has rejected.
fn report(binding: &mut Binding, event: usize, now: Timestamp) {
    let generation = binding.metadata.generation.unwrap_or_default();
    let digest = Digest::of_bytes(&generation.to_be_bytes());
    let status = if let Some(fill) = RESULTS.get(event) {
        let mut status = filled(binding, Some((digest, "s")), now, fill);
        record_past_availability(binding, &mut status, now);
        status
    } else if event == RESULTS.len() {
        let (record, is_available) = (String::new(), generation % 2 == 0);
        status_with_copy(
            binding,
            &FoundCopy {
                record,
                is_available,
            },
            now,
        )
    } else {
        let terms = Terms {
            timeout: Some(SignedDuration::from_secs(1)),
            contact: Contact {
                reachable_since: Some(Timestamp::UNIX_EPOCH),
                heard: Some(now),
            },
            now,
        };
        let fill = |it: &mut Report<'_>| it.sync_failed(String::new());
        terms.status(binding, About::NotTaken(digest), fill).0
    };
    binding.status = Some(status);
}

proptest! {
    #[test]
    fn state_can_be_restored_from_its_conditions(
        steps in proptest::collection::vec((0..RESULTS.len() + 4, proptest::bool::weighted(0.2)), 1..30)
    ) {
        let mut binding = Binding::default();
        for (second, (event, is_new_version)) in (0..).zip(steps) {
            *binding.metadata.generation.get_or_insert(1) += i64::from(is_new_version);
            report(&mut binding, event, Timestamp::from_second(second).unwrap());
            let mut earlier = binding.clone();
            earlier.status.as_mut().unwrap().state = ClusterState::default();
            windlass_migrate::upgrade(&mut earlier);
            // Each condition may have changed since the first report, so its time can't be restored exactly.
            let reported_since = binding.state().reported_since;
            prop_assert_eq!(earlier.state().reported_since.is_some(), reported_since.is_some());
            let restored = ClusterState { reported_since, ..earlier.state() };
            prop_assert_eq!(restored, binding.state());
        }
    }
}
