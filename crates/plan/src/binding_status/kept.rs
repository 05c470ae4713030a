//! The binding's status if its cluster keeps a version that the hub does not know.

use windlass_api::ObjectKey;
use windlass_api::binding::{BindingStatus, ForeignCopy};
use windlass_api::conditions::{Stage, Status};
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::Binding;
use windlass_objects::revision::{Kept, Record, ReplicaCountsRevision, Unknown};
use windlass_status::conditions::find;
use windlass_status::ready::Readiness;

use super::refused::UNCHANGED;
use super::report::Report;

use crate::record::REPLACE_VERSION;

/// What the cluster of a binding records about the unknown version that it keeps; none if it keeps none.
#[must_use]
pub fn kept_record(binding: &Binding) -> Option<&str> {
    let status = binding.status.as_ref()?;
    status.kept_version.as_deref().filter(|_| is_kept(status))
}

const fn is_kept(status: &BindingStatus) -> bool {
    matches!(
        status.state.foreign,
        Some(ForeignCopy::UnknownVersion | ForeignCopy::OtherPlacement)
    )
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

/// Carries over the kept version. It holds until something is delivered, regardless of the rest of the status.
pub(crate) fn carry_over(binding: &Binding, status: &mut BindingStatus) {
    let conditions = status.conditions.get_or_insert_default();
    if let Some(before) = binding.status.as_ref().filter(|it| is_kept(it))
        && status.state.foreign.is_none()
    {
        conditions.extend(find(binding.conditions(), condition_types::VERSION_KEPT).cloned());
        status.state.foreign = before.state.foreign;
        status.kept_version.clone_from(&before.kept_version);
    }
}

/// Whether the cluster is known to run the objects of a different placement with the same name.
pub fn has_other_placement(binding: &Binding) -> bool {
    binding.state().foreign == Some(ForeignCopy::OtherPlacement)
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
        self.status.state.foreign = Some(match kept.why {
            Unknown::Version => ForeignCopy::UnknownVersion,
            Unknown::Placement => ForeignCopy::OtherPlacement,
        });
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
    use jiff::Timestamp;
    use serde_json::json;

    use super::*;
    use crate::binding_status::refused::{filled, is_refused};

    #[test]
    fn kept_version_is_carried_over() {
        let status = json!({"keptVersion": "d/u/5/h", "state": {"foreign": "UnknownVersion"}});
        let binding = Binding {
            status: serde_json::from_value(status).unwrap(),
            ..Binding::default()
        };
        assert_eq!(kept_record(&binding), Some("d/u/5/h"));
        let mut next = BindingStatus::default();
        carry_over(&binding, &mut next);
        assert_eq!(next.kept_version.as_deref(), Some("d/u/5/h"));
        assert!(is_kept(&next));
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
            let fill = |it: &mut Report<'_>| it.version_kept(&kept, message);
            binding.status = Some(filled(&binding, None, Timestamp::UNIX_EPOCH, fill));
            assert_eq!(kept_record(&binding), Some("d/u/5/h"));
            assert!(is_refused(&binding));
        }
    }
}
