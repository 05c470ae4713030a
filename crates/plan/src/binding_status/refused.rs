//! The status of a binding whose new content is not sent to its cluster. The preview reports the same status.

use jiff::Timestamp;
use windlass_api::binding::{BindingStatus, ClusterState, Progress, Runs};
use windlass_api::conditions::{BindingReason, Stage, Status};
use windlass_api::registry::condition_types;
use windlass_api::registry::condition_types::WORKLOAD_FAILING;
use windlass_api::scoped::Binding;
use windlass_objects::report::Reached;
use windlass_status::conditions::find;
use windlass_status::digest::Digest;
use windlass_status::ready::delivered;

use super::old_failures;
use super::report::Report;
use crate::render::Refusal;

/// The end of the message if nothing is sent to the cluster.
pub const UNCHANGED: &str = "nothing was changed on the cluster";

const UNPROVEN: &str = "The previous version may not have been available";
const UNTRACKED: &str = "Its health is not tracked until the new version can be built.";

/// Takes back that the previous version was available, because the cluster no longer has that one.
pub(super) fn retract_previous_availability(status: &mut BindingStatus) {
    if !is_unsent(status.state.progress) || status.state.runs != Runs::Available {
        return;
    }
    status.state.runs = Runs::Unproven;
    for condition in status.conditions.iter_mut().flatten() {
        if condition.type_ == Stage::Available.as_str() {
            BindingReason::NotAllWorkAreAvailable
                .as_str()
                .clone_into(&mut condition.reason);
            condition.message = format!("{UNPROVEN}. {UNTRACKED}");
        }
    }
}

const fn is_unsent(progress: Progress) -> bool {
    matches!(
        progress.stage(),
        Stage::Overridden | Stage::WorkSynchronized
    )
}

/// Whether the status says that what the binding asks for now was not sent to its cluster.
pub(crate) fn was_not_sent(binding: &Binding) -> bool {
    let state = binding.state();
    is_unsent(state.progress) && state.observed_generation == binding.metadata.generation
}

/// Why the cluster does not run what the binding asks for now, according to the binding's status.
pub fn why(binding: &Binding) -> Option<&str> {
    let stage = binding.state().progress.stage();
    let shown = find(binding.conditions(), stage.as_str()).filter(|_| was_not_sent(binding))?;
    Some(&shown.message)
}

/// Whether nothing is sent to the cluster for a binding, in push and in pull mode. If something is sent, the status
/// has a clock that runs until the cluster has applied it.
pub fn is_refused(binding: &Binding) -> bool {
    let status = binding.status.as_ref();
    was_not_sent(binding) && status.is_some_and(|status| status.processing_since.is_none())
}

/// The status of a binding whose content can't be built. `snapshot` is the name of its snapshot.
pub fn status(
    binding: &Binding,
    digest: Digest,
    snapshot: &str,
    refusal: &Refusal,
    now: Timestamp,
) -> BindingStatus {
    filled(binding, Some((digest, snapshot)), now, |report| {
        report.refused(refusal);
    })
}

/// The status of a binding whose cluster has reached the desired state, as a preview assumes. `about` is as in
/// [`filled`].
pub fn arrived(binding: &Binding, about: Option<(Digest, &str)>, now: Timestamp) -> BindingStatus {
    filled(binding, about, now, |report| {
        report.set_desired_state_reached();
    })
}

/// The rebuilt status of a binding. `about` is what the binding asks for, and the name of its snapshot.
pub(crate) fn filled(
    binding: &Binding,
    about: Option<(Digest, &str)>,
    now: Timestamp,
    fill: impl FnOnce(&mut Report<'_>),
) -> BindingStatus {
    let previous = binding.status.clone().unwrap_or_default();
    let mut conditions = previous.conditions.unwrap_or_default();
    let mut before = previous.state;
    let observed = previous.observed_digest.as_deref();
    if let Some((digest, _)) = about
        && observed.is_none_or(|observed| !digest.is(observed))
    {
        // The old availability is not about the new content, so its clock starts again.
        before = ClusterState {
            serving_since: None,
            awaits_status_since: None,
            hook: None,
            failing: None,
            ..before
        };
        if before.progress.stage() == Stage::Available {
            (before.progress, before.since) = (Progress::Unknown, None);
        }
        let outdated = [
            Stage::Available.as_str(),
            WORKLOAD_FAILING,
            condition_types::STILL_SERVING,
            condition_types::HOOKS_SUCCEEDED,
            condition_types::STATUS_PENDING,
        ];
        conditions.retain(|condition| !outdated.contains(&condition.type_.as_str()));
    }
    let mut report = Report {
        binding,
        before,
        previous: &conditions,
        now,
        status: BindingStatus {
            failures: previous.failures.map(old_failures::without_report),
            ..BindingStatus::default()
        },
    };
    fill(&mut report);
    report.status.state.reported_since = about.map(|_| report.since(before.reported_since));
    let mut status = report.status;
    status.observed_digest = about.map(|(digest, _)| digest.to_string());
    // The cluster counts as running its previous version until it reports on the new version.
    let reached = about.filter(|_| status.state.has_result());
    status.observed_resource_snapshot_name = reached
        .map(|(_, snapshot)| snapshot.to_owned())
        .or(previous.observed_resource_snapshot_name);
    status
}

impl Report<'_> {
    /// Reports that the content can't be built for the cluster.
    pub fn refused(&mut self, refusal: &Refusal) {
        match refusal {
            Refusal::Override(why) => self.override_failed(why),
            Refusal::Content(why) => self.sync_kept(format!("{why}; {UNCHANGED}")),
        }
    }

    /// Reports that the hub sent nothing on purpose, so the cluster keeps running its previous version.
    pub(crate) fn sync_kept(&mut self, message: String) {
        self.reach(Reached::new(Progress::SyncFailed, message));
        self.record_previous_availability(Some(BindingReason::SyncWorkFailed));
    }

    /// Reports that an override failed. The hub sent nothing, and does not track the health of the cluster.
    pub(crate) fn override_failed(&mut self, why: &str) {
        let message = format!("{why}; {UNCHANGED}");
        self.reach(Reached::new(Progress::OverrideFailed, message));
        self.record_previous_availability(Some(BindingReason::OverriddenFailed));
    }

    /// Reports that the hub could not deliver to the cluster, although the content can be built.
    pub fn sync_failed(&mut self, message: String) {
        self.reach(Reached::new(Progress::SyncFailed, message));
        self.record_previous_availability(None);
    }

    /// Records whether the previous version was available, if nothing has been sent since. The rollout counts the
    /// cluster accordingly. The hub knows nothing else about that version.
    fn record_previous_availability(&mut self, refused: Option<BindingReason>) {
        let (runs, reason, was) = match (delivered(self.binding), refused) {
            (Runs::Unknown, _) => return,
            (Runs::Available, Some(refused)) => (
                Runs::Available,
                refused,
                "The previous version was available",
            ),
            _ => (
                Runs::Unproven,
                BindingReason::NotAllWorkAreAvailable,
                UNPROVEN,
            ),
        };
        self.status.state.runs = runs;
        let message = format!("{was}. {UNTRACKED}");
        self.add_stage_condition(Stage::Available, Status::Unknown, reason, message);
    }
}

#[cfg(test)]
mod tests {
    use jiff::{SignedDuration, Timestamp};
    use windlass_api::scoped::Binding;
    use windlass_status::conditions::{find, status};
    use windlass_status::processing::Contact;
    use windlass_status::ready::{Facts, Readiness, classify};

    use super::*;
    use crate::binding_status::clock::{About, Terms};

    /// Updates the binding's status to report that its content was rejected.
    fn refuse(binding: &mut Binding, refusal: &Refusal, second: i64) {
        let now = Timestamp::from_second(second).unwrap();
        binding.status = Some(filled(binding, None, now, |it| it.refused(refusal)));
    }

    fn binding(progress: Option<Progress>) -> Binding {
        let mut binding = Binding::default();
        binding.metadata.generation = Some(1);
        let reached = progress.map(|it| Reached::new(it, String::new()));
        binding.status = reached.map(|reached| {
            filled(&binding, None, Timestamp::UNIX_EPOCH, |it| {
                it.reach(reached);
            })
        });
        binding
    }

    /// Only unbuildable content prevents a change of the cluster's delivery mode.
    #[test]
    fn unbuildable_content_is_distinguished_from_a_failed_delivery() {
        let bad_override = Refusal::Override("no such path".to_owned());
        let bad_content = Refusal::Content("no such scope".to_owned());
        for (about, refusal, generation, expected) in [
            ("an override", Some(&bad_override), 1, Some("no such path")),
            ("the content", Some(&bad_content), 1, Some("no such scope")),
            ("what was wanted before", Some(&bad_override), 2, None),
            ("nothing", None, 1, None),
        ] {
            let mut binding = binding(Some(Progress::Available));
            if let Some(refusal) = refusal {
                refuse(&mut binding, refusal, 10);
            }
            binding.metadata.generation = Some(generation);
            let expected = expected.map(|why| format!("{why}; {UNCHANGED}"));
            assert_eq!(why(&binding), expected.as_deref(), "{about}");
            assert_eq!(is_refused(&binding), expected.is_some(), "{about}");
        }
        let mut binding = binding(None);
        let fill = |report: &mut Report<'_>| report.sync_failed("no rights".to_owned());
        let terms = Terms {
            timeout: None,
            contact: Contact {
                reachable_since: None,
                heard: None,
            },
            now: Timestamp::UNIX_EPOCH,
        };
        let wanted = Digest::of_bytes(b"wanted");
        let (status, _) = terms.status(&binding, About::NotTaken(wanted), fill);
        binding.status = Some(status);
        assert_eq!(why(&binding), Some("no rights"));
        assert!(!is_refused(&binding), "another owner may have them");
    }

    #[test]
    fn availability_becomes_unknown_when_content_is_refused() {
        use Readiness::{Failed, Undisturbed, Withheld};
        let bad_override = Refusal::Override("no such path".to_owned());
        let bad_content = Refusal::Content("no such scope".to_owned());
        let unknown = Some(Status::Unknown);
        let not_available = Failed(Stage::Available);
        let sync = Failed(Stage::WorkSynchronized);
        for (refusal, before, said, class) in [
            (
                &bad_override,
                Some(Progress::Available),
                unknown,
                Undisturbed,
            ),
            (
                &bad_override,
                Some(Progress::Applied),
                unknown,
                not_available,
            ),
            (
                &bad_override,
                Some(Progress::Applying),
                unknown,
                not_available,
            ),
            (&bad_override, None, None, Failed(Stage::Overridden)),
            (&bad_content, Some(Progress::Available), unknown, Withheld),
            (&bad_content, Some(Progress::Applied), unknown, sync),
            (&bad_content, Some(Progress::Applying), unknown, sync),
            (&bad_content, None, None, sync),
        ] {
            let mut binding = binding(before);
            refuse(&mut binding, refusal, 10);
            let first = binding.status.clone().unwrap();
            // Rejecting the content again does not change the result.
            refuse(&mut binding, refusal, 20);
            assert_eq!(binding.status, Some(first.clone()), "{before:?}");
            let conditions = first.conditions.unwrap();
            assert_eq!(
                find(&conditions, "Available").map(status),
                said,
                "{refusal:?} {before:?}"
            );
            let facts = Facts {
                binding: &binding,
                desired_digest: None,
                unreachable: false,
                unavailable_period: SignedDuration::ZERO,
            };
            let found = classify(&facts, Timestamp::UNIX_EPOCH);
            assert_eq!(found, class, "{refusal:?} {before:?}");
        }
    }
}
