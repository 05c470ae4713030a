//! The status of a binding whose cluster turns out to run the app already.

use jiff::Timestamp;
use windlass_api::binding::{BindingStatus, ForeignCopy, Progress, Runs};
use windlass_api::conditions::{Stage, Status};
use windlass_api::names::master_snapshot_index;
use windlass_api::registry::{condition_types, reasons};
use windlass_api::scoped::Binding;
use windlass_objects::found::{FoundCopy, MayReplace};
use windlass_objects::report::Reached;
use windlass_status::ready::delivered;

use super::refused::filled;
use crate::content::Content;
use crate::record::{PROVISIONAL, ROLLED_BACK, replacement_of};

/// Name of the last snapshot that the binding itself has brought to its cluster.
fn delivered_snapshot(binding: &Binding) -> Option<&str> {
    let name = binding
        .status
        .as_ref()?
        .observed_resource_snapshot_name
        .as_deref();
    name.filter(|_| delivered(binding) != Runs::Unknown)
}

/// Whether the hub knows from a binding's own deliveries what its cluster has.
pub(crate) fn has_delivered(binding: &Binding) -> bool {
    binding.state().has_result() || delivered_snapshot(binding).is_some()
}

/// Whether the cluster may still decline the binding's version. The annotation stays longer, which saves a write.
#[must_use]
pub fn is_provisional(binding: &Binding) -> bool {
    PROVISIONAL.is_set(binding) && !binding.state().has_result()
}

/// After the first delivery, another copy can only come from a later binding that a restore has lost.
fn is_undelivered_replacement(binding: &Binding) -> bool {
    replacement_of(binding).is_some_and(|it| !it.was_available)
        && !binding.state().progress.has_passed(Stage::Applied)
}

/// Which copies a binding's content may change that the binding has not placed.
#[must_use]
pub fn may_replace(binding: &Binding, content: &Content) -> MayReplace {
    if is_provisional(binding) {
        return MayReplace::Nothing;
    }
    // A replacement gets the version that served, also over a later one that has failed.
    if ROLLED_BACK.is_set(binding) || is_undelivered_replacement(binding) {
        return MayReplace::Anything;
    }
    let delivered = delivered_snapshot(binding)
        .and_then(|it| master_snapshot_index(&content.placement.name, it));
    MayReplace::UpToIndex(content.index.max(delivered.unwrap_or_default()))
}

/// The condition of the copy that delivery has found on a binding's cluster, even if its turn has come since.
pub(crate) fn found_copy_state(binding: &Binding) -> Option<Runs> {
    let state = binding.state();
    (state.foreign == Some(ForeignCopy::Found)).then_some(state.runs)
}

/// The copy on the cluster of a binding that has no version, or whose version the cluster has declined.
#[must_use]
pub fn waiting_copy(binding: &Binding) -> Option<FoundCopy> {
    let (status, found) = (binding.status.as_ref()?, found_copy_state(binding)?);
    let is_declined =
        is_provisional(binding) && status.state.observed_generation == binding.metadata.generation;
    (is_declined || binding.spec.resource_snapshot_name.is_empty()).then(|| FoundCopy {
        record: status.kept_version.clone().unwrap_or_default(),
        is_available: found == Runs::Available,
    })
}

/// The status that [`waiting_copy`] reads.
#[must_use]
pub fn status_with_copy(binding: &Binding, copy: &FoundCopy, now: Timestamp) -> BindingStatus {
    let message = format!(
        "Cluster {} already runs the app in another version, and keeps that until the rolling update or an update run \
         reaches it",
        binding.spec.target_cluster
    );
    let (runs, reason) = match copy.is_available {
        true => (Runs::Available, reasons::COPY_AVAILABLE),
        false => (Runs::Unproven, reasons::COPY_UNAVAILABLE),
    };
    filled(binding, None, now, |report| {
        report.reach(Reached::new(Progress::Waiting, message.clone()));
        report.status.state.runs = runs;
        report.status.state.foreign = Some(ForeignCopy::Found);
        report.add_condition(condition_types::COPY_FOUND, Status::True, reason, message);
        report.status.kept_version = Some(copy.record.clone()).filter(|it| !it.is_empty());
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::Provisional;

    #[test]
    fn a_copy_waits_until_its_binding_gets_another_version_or_its_turn() {
        let copy = FoundCopy {
            record: "d/u/5/h".to_owned(),
            is_available: true,
        };
        for (about, snapshot, generation, mark, waits) in [
            (
                "declined",
                "web-6-snapshot",
                1,
                Some(Provisional::Install),
                true,
            ),
            ("taken back", "", 2, Some(Provisional::Install), true),
            (
                "recovered",
                "web-5-snapshot",
                2,
                Some(Provisional::Recover),
                false,
            ),
            ("its turn", "web-6-snapshot", 1, None, false),
        ] {
            let mut binding = Binding::default();
            binding.metadata.generation = Some(1);
            binding.status = Some(status_with_copy(&binding, &copy, Timestamp::UNIX_EPOCH));
            binding.metadata.generation = Some(generation);
            binding.spec.resource_snapshot_name = snapshot.to_owned();
            PROVISIONAL.set(&mut binding, mark.as_ref());
            assert_eq!(
                waiting_copy(&binding).as_ref(),
                waits.then_some(&copy),
                "{about}"
            );
            assert!(!has_delivered(&binding), "{about}");
        }
    }
}
