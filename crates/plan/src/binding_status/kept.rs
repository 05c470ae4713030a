//! The binding's status if its cluster keeps a version that the hub does not know.

use jiff::Timestamp;
use windlass_api::binding::BindingStatus;
use windlass_api::conditions::{Stage, Status};
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::Binding;
use windlass_api::{Condition, ObjectKey};
use windlass_render::revision::{Kept, Record, ReplicaCountsRevision, Unknown};
use windlass_status::conditions::find;
use windlass_status::ready::Readiness;

use super::refused::UNCHANGED;
use super::report::Report;

use crate::record::REPLACE_VERSION;

/// What the cluster of a binding records about the unknown version that it keeps; none if it keeps none.
#[must_use]
pub fn kept_record(binding: &Binding) -> Option<&str> {
    version_kept_condition(binding)?;
    binding.status.as_ref()?.kept_version.as_deref()
}

fn version_kept_condition(binding: &Binding) -> Option<&Condition> {
    find(binding.conditions(), condition_types::VERSION_KEPT)
}

/// How a rollout counts a binding whose cluster keeps a version that the hub does not know.
///
/// The rollout skips it: whatever the binding asks for, nothing is sent to the cluster until somebody accepts the
/// hub's version. After that, it may be sent at any moment.
pub(crate) fn readiness(binding: &Binding, found: Readiness) -> Readiness {
    let Some(kept) = kept_record(binding) else {
        return found;
    };
    let accepted = REPLACE_VERSION.raw_value(binding);
    match found {
        Readiness::Withheld | Readiness::Failed(_) if accepted.is_some_and(|it| it == kept) => {
            Readiness::Failed(Stage::WorkSynchronized)
        }
        Readiness::Withheld => Readiness::Undisturbed,
        Readiness::Failed(Stage::WorkSynchronized) => Readiness::Failed(Stage::Overridden),
        other => other,
    }
}

/// Carries over the VersionKept condition. It holds until something is delivered, regardless of the rest of the status.
pub(crate) fn carry_over(binding: &Binding, status: &mut BindingStatus) {
    let conditions = status.conditions.get_or_insert_default();
    if let Some(kept) = version_kept_condition(binding)
        && find(conditions, condition_types::VERSION_KEPT).is_none()
    {
        conditions.push(kept.clone());
        status.kept_version = kept_record(binding).map(str::to_owned);
    }
}

/// Whether the cluster is known to run the objects of a different placement with the same name.
pub fn has_other_placement(binding: &Binding) -> bool {
    version_kept_condition(binding)
        .is_some_and(|synced| synced.reason == reason_of(Unknown::Placement))
}

/// When the first report about a binding's cluster was made, as far as its status shows.
#[must_use]
pub fn reported(binding: &Binding) -> Option<Timestamp> {
    let status = binding.status.as_ref()?;
    let conditions = status.conditions.iter().flatten();
    status.observed_digest.as_ref()?;
    conditions
        .map(|condition| condition.last_transition_time.0)
        .min()
}

/// The reason of the condition and of the event.
#[must_use]
pub const fn reason_of(why: Unknown) -> &'static str {
    match why {
        Unknown::Version => reasons::UNKNOWN_VERSION,
        Unknown::Placement => reasons::OTHER_PLACEMENT,
    }
}

/// A message that names the version that the cluster runs, and tells the user what to do.
#[must_use]
pub fn explain(binding: &Binding, placement: &ObjectKey, kept: &Kept) -> String {
    let cluster = &binding.spec.target_cluster;
    let revision = Record::parse(&kept.record).revision;
    let version = match revision {
        Some(revision) => format!("version {}", revision.index),
        None => "a version".to_owned(),
    };
    let what = match kept.why {
        Unknown::Version if ReplicaCountsRevision::of(&kept.record).is_some() => format!(
            "cluster {cluster} runs {version} of placement {placement}, and this hub does not know that version or \
             its replica counts; the hub may have been restored from an older backup"
        ),
        Unknown::Version => format!(
            "cluster {cluster} runs {version} of placement {placement}, which this hub does not know; the hub may \
             have been restored from an older backup"
        ),
        Unknown::Placement => format!(
            "cluster {cluster} runs {version} of an earlier placement {placement} or of another hub's, and it \
             differs from this placement"
        ),
    };
    format!(
        "{what}; to compare the versions and choose one: windlass recover {placement}; {UNCHANGED}"
    )
}

impl Report<'_> {
    /// Reports that the cluster keeps a version that the hub does not know.
    pub fn version_kept(&mut self, kept: &Kept, message: String) {
        self.sync_kept(message);
        self.status.kept_version = Some(kept.record.clone());
        let message = format!("The cluster keeps what it records as {}", kept.record);
        self.add_condition(
            condition_types::VERSION_KEPT,
            Status::True,
            reason_of(kept.why),
            message,
        );
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn kept_version_is_carried_over() {
        let status = json!({"keptVersion": "d/u/5/h", "conditions": [{"type": condition_types::VERSION_KEPT, "status": "True",
                "reason": "UnknownVersion", "message": "", "lastTransitionTime": Timestamp::UNIX_EPOCH}]});
        let binding = Binding {
            status: serde_json::from_value(status).unwrap(),
            ..Binding::default()
        };
        assert_eq!(kept_record(&binding), Some("d/u/5/h"));
        let mut next = BindingStatus::default();
        carry_over(&binding, &mut next);
        assert_eq!(next.kept_version.as_deref(), Some("d/u/5/h"));
    }

    #[test]
    fn kept_version_is_recorded_and_explained_in_the_status() {
        for (why, named) in [
            (Unknown::Version, "version 5 of placement web"),
            (Unknown::Placement, "version 5 of an earlier placement web"),
        ] {
            let mut binding = Binding::default();
            assert_eq!(kept_record(&binding), None);
            let kept = Kept {
                why,
                record: "d/u/5/h".to_owned(),
            };
            let message = explain(&binding, &ObjectKey::cluster("web"), &kept);
            assert!(
                message.contains(named) && message.ends_with(UNCHANGED),
                "{message}"
            );
            let empty = binding.clone();
            let mut report = Report {
                binding: &empty,
                previous: &[],
                now: jiff::Timestamp::UNIX_EPOCH,
                status: BindingStatus::default(),
            };
            report.version_kept(&kept, message);
            binding.status = Some(report.status);
            assert_eq!(kept_record(&binding), Some("d/u/5/h"));
            assert!(crate::binding_status::refused::is_refused(&binding));
        }
    }
}
