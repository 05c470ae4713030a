//! The version that a cluster runs (docs/development/design.md#versions-per-cluster). Its binding may ask for another
//! one.
//!
//! | the binding's status | version |
//! |---|---|
//! | the cluster keeps a version that the hub does not know | the one that the cluster records, if it is of this placement |
//! | the cluster has reported on what the binding asks for | that one |
//! | otherwise | the last one that the cluster reported on; none if it never did |

use std::collections::BTreeMap;

use kube_core::ResourceExt;
use windlass_api::binding::BindingStatus;
use windlass_api::conditions::Stage;
use windlass_api::registry::condition_types::HOOKS_SUCCEEDED;
use windlass_api::scoped::Binding;
use windlass_api::{labels, names};
use windlass_objects::revision::Record;
use windlass_status::freshness::Freshness;

use super::kept::{has_other_placement, kept_record};
use super::refused::retract_previous_availability;
use crate::snapshots::Groups;

/// Index of the resource snapshot that a binding's cluster runs.
#[must_use]
pub fn index(placement: &str, binding: &Binding, fresh: Freshness) -> Option<u64> {
    if let Some(record) = kept_record(binding) {
        let revision = Record::parse(record).revision?;
        return (!has_other_placement(binding)).then_some(revision.index);
    }
    let status = binding.status.as_ref()?;
    let name = match fresh.state(binding).has_result() {
        true => &binding.spec.resource_snapshot_name,
        false => status.observed_resource_snapshot_name.as_ref()?,
    };
    names::master_snapshot_index(placement, name)
}

/// Whether it would mislead to report the index of the version that a cluster keeps. That is so if:
///
/// - this hub's snapshot with that index has other content;
/// - this hub has no such snapshot, so the next one may get that index; or
/// - the cluster has applied only a part of the version.
pub(crate) fn is_kept_index_ambiguous(binding: &Binding, groups: &Groups) -> bool {
    let record = kept_record(binding).map(Record::parse).unwrap_or_default();
    record.revision.is_some_and(|kept| {
        let hashes = groups.hashes();
        let own = hashes.get(&kept.index);
        record.digest.is_none() || own.is_none_or(|hash| !hash.starts_with(&kept.hash))
    })
}

/// Corrects a status about a version that was not sent. `recorded` is the index that the cluster's AppliedWork or
/// Works have. They keep their index while the content stays the same, so they count only in these cases:
///
/// - The binding is new, or was restored without its status.
/// - The binding changed again before the last result was written.
/// - The status names the version that was not sent, which proves nothing about the cluster.
pub fn correct(binding: &Binding, status: &mut BindingStatus, recorded: u64) {
    let Some(placement) = binding.labels().get(labels::PARENT_PLACEMENT) else {
        return;
    };
    let name = &mut status.observed_resource_snapshot_name;
    let reported = name
        .as_ref()
        .filter(|name| **name != binding.spec.resource_snapshot_name)
        .and_then(|name| names::master_snapshot_index(placement, name));
    if reported < Some(recorded) {
        *name = Some(names::master_snapshot(placement, recorded));
    }
}

/// What the AppliedWork of a placement records, as an index of its snapshots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordedIndex {
    Nothing,
    /// Its delivery has begun. Any part of it may be applied.
    Partial(u64),
    Complete(u64),
}

impl RecordedIndex {
    /// Corrects the status of a cluster that doesn't get its binding's version, and has other content than it last
    /// reported: it was restored, or a crash has lost the report. `hashes` are those of the snapshots.
    pub fn write_to(
        self,
        status: &mut BindingStatus,
        placement: &str,
        hashes: &BTreeMap<u64, String>,
    ) {
        let name = status.observed_resource_snapshot_name.as_ref();
        let reported = name.and_then(|it| names::master_snapshot_index(placement, it));
        let recorded = match self {
            Self::Nothing => None,
            // A status that names a later version must also say that not everything is applied.
            Self::Partial(index)
                if reported < Some(index) && !status.state.is_blocked_by_pre_hook() =>
            {
                return;
            }
            Self::Partial(index) | Self::Complete(index) => Some(index),
        };
        // The record keeps its index while the content stays the same.
        let hash = |index: Option<u64>| index.map(|it| hashes.get(&it));
        if hash(reported) != hash(recorded) {
            status.observed_resource_snapshot_name =
                recorded.map(|it| names::master_snapshot(placement, it));
            retract_previous_availability(status);
        }
        if matches!(self, Self::Partial(_)) && status.state.is_blocked_by_pre_hook() {
            note_partial_version(status, placement);
        }
    }
}

/// The conditions are about the hook's version, so nothing else shows that the named one is incomplete.
fn note_partial_version(status: &mut BindingStatus, placement: &str) {
    let name = status.observed_resource_snapshot_name.as_ref();
    let Some(index) = name.and_then(|it| names::master_snapshot_index(placement, it)) else {
        return;
    };
    let note = format!(
        ". The delivery of version {index} did not finish, so objects may be missing or have another version"
    );

    for condition in status.conditions.iter_mut().flatten() {
        if [Stage::Applied.as_str(), HOOKS_SUCCEEDED].contains(&condition.type_.as_str())
            && !condition.message.contains(&note)
        {
            condition.message = format!("{}{note}", condition.message.trim_end_matches('.'));
        }
    }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use windlass_api::binding::{Progress, Runs};
    use windlass_objects::report::Reached;
    use windlass_objects::revision::{Kept, Unknown};
    use windlass_status::digest::Digest;
    use windlass_status::ready::delivered;

    use super::*;
    use crate::binding_status::refused::filled;
    use crate::binding_status::report::Report;
    use crate::render::Refusal;

    type Fill = fn(&mut Report<'_>);

    fn asking_for(binding: &mut Binding, index: u64) -> Digest {
        let label = (labels::PARENT_PLACEMENT.to_owned(), "web".to_owned());
        binding.labels_mut().extend([label]);
        binding.spec.resource_snapshot_name = names::master_snapshot("web", index);
        *binding.metadata.generation.get_or_insert(0) += 1;
        Digest::of_bytes(&index.to_be_bytes())
    }

    /// The index after a report on the version with the given index.
    fn report(binding: &mut Binding, wanted: u64, fill: Fill) -> Option<u64> {
        let digest = asking_for(binding, wanted);
        let about = Some((digest, binding.spec.resource_snapshot_name.as_str()));
        binding.status = Some(filled(binding, about, Timestamp::UNIX_EPOCH, fill));
        index("web", binding, Freshness::of(binding, Some(digest)))
    }

    fn arrived(report: &mut Report<'_>) {
        report.set_desired_state_reached();
    }

    fn not_applied(report: &mut Report<'_>, progress: Progress) {
        report.reach(Reached::new(progress, String::new()));
    }

    fn keep(report: &mut Report<'_>, why: Unknown) {
        let record = "digest/uid/7/hash".to_owned();
        report.version_kept(&Kept { why, record }, String::new());
    }

    #[test]
    fn running_index_changes_only_when_the_cluster_reports_a_result() {
        // Columns: description, the report on index 1, the result for a new cluster, and for one that ran index 0.
        let rows: [(&str, Fill, Option<u64>, Option<u64>); 8] = [
            ("available", arrived, Some(1), Some(1)),
            (
                "partly applied",
                |it| not_applied(it, Progress::ApplyFailed),
                Some(1),
                Some(1),
            ),
            (
                "a silent agent",
                |it| not_applied(it, Progress::Applying),
                None,
                Some(0),
            ),
            (
                "an override",
                |it| it.refused(&Refusal::Override(String::new())),
                None,
                Some(0),
            ),
            (
                "an envelope",
                |it| it.refused(&Refusal::Content(String::new())),
                None,
                Some(0),
            ),
            (
                "a refused write",
                |it| it.sync_failed(String::new()),
                None,
                Some(0),
            ),
            (
                "an unknown version",
                |it| keep(it, Unknown::Version),
                Some(7),
                Some(7),
            ),
            (
                "another placement",
                |it| keep(it, Unknown::Placement),
                None,
                None,
            ),
        ];
        for (about, fill, if_new, after_0) in rows {
            assert_eq!(report(&mut Binding::default(), 1, fill), if_new, "{about}");
            let mut binding = Binding::default();
            report(&mut binding, 0, arrived);
            assert_eq!(report(&mut binding, 1, fill), after_0, "{about}");
            assert_eq!(report(&mut binding, 1, fill), after_0, "{about}, again");
        }
    }

    #[test]
    fn cluster_keeps_its_running_index_until_it_reports() {
        let mut binding = Binding::default();
        report(&mut binding, 0, arrived);
        let digest = asking_for(&mut binding, 1);
        assert_eq!(
            index("web", &binding, Freshness::of(&binding, Some(digest))),
            Some(0)
        );
    }

    #[test]
    fn cluster_that_has_lost_its_version_neither_names_it_nor_counts_as_available() {
        let hashes = BTreeMap::from(
            [(0, "a"), (1, "b"), (2, "b"), (3, "c")].map(|(at, it)| (at, it.to_owned())),
        );
        // Index 2 was available, and index 4 can't be built.
        for (recorded, expected, counts) in [
            (RecordedIndex::Complete(2), Some(2), Runs::Available),
            (RecordedIndex::Complete(1), Some(2), Runs::Available),
            (RecordedIndex::Partial(3), Some(2), Runs::Available),
            (RecordedIndex::Complete(0), Some(0), Runs::Unproven),
            (RecordedIndex::Partial(0), Some(0), Runs::Unproven),
            (RecordedIndex::Nothing, None, Runs::Unproven),
        ] {
            let mut binding = Binding::default();
            report(&mut binding, 2, arrived);
            report(&mut binding, 4, |it| {
                it.refused(&Refusal::Content(String::new()));
            });
            recorded.write_to(binding.status.as_mut().unwrap(), "web", &hashes);
            let found = (index("web", &binding, Freshness::All), delivered(&binding));
            assert_eq!(found, (expected, counts), "{recorded:?}");
        }
    }

    #[test]
    fn index_recorded_on_the_cluster_corrects_the_status() {
        // The binding asks for index 5. Columns: the index in the status, the recorded index, the result.
        for (reported, recorded, expected) in [
            (None, 0, 0),
            (Some(2), 3, 3),
            (Some(5), 3, 3),
            (Some(4), 3, 4),
        ] {
            let name = |index| names::master_snapshot("web", index);
            let mut binding = Binding::default();
            asking_for(&mut binding, 5);
            let mut status = BindingStatus {
                observed_resource_snapshot_name: reported.map(name),
                ..BindingStatus::default()
            };
            correct(&binding, &mut status, recorded);
            assert_eq!(
                status.observed_resource_snapshot_name,
                Some(name(expected)),
                "{reported:?}"
            );
        }
    }
}
