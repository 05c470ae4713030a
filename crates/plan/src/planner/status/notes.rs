//! The notes in the message of the condition Scheduled.

use std::collections::BTreeSet;

use kube_core::ResourceExt;
use windlass_api::binding::BindingState;
use windlass_api::text;

use crate::planner::observed_state::{ObservedState, Writes};
use crate::planner::removals::{removal_messages, removals_by_runs_message};
use crate::removal::is_selected;
use crate::selection::held::format_first_names;

/// How many clusters a note names.
const LEFT_NAMED: usize = 5;

/// Messages that accompany the result of scheduling: selectors that match nothing; bindings that could not be
/// written; under External, changed labels that wait for a run, and clusters that keep their resources although they
/// are no longer selected.
pub(super) fn scheduling_notes(observed: &ObservedState) -> Vec<String> {
    let mut notes = observed.idle.clone();
    notes.extend(observed.idle_ignore_rules());
    notes.extend(removal_messages(observed));
    if let Writes::Rejected(why) = &observed.writes {
        notes.push(format!("can't write a binding: {why}"));
    }
    if observed.uses_runs() {
        let overrides = &observed.overrides;
        let relabelled = observed
            .bindings
            .iter()
            .filter(|binding| is_selected(binding) && overrides.has_relevant_label_change(binding));
        let relabelled = BTreeSet::from_iter(relabelled.map(|it| it.spec.target_cluster.as_str()));
        if !relabelled.is_empty() {
            notes.push(format!(
                "the labels of {} have changed; overrides use the earlier labels there until the next update run",
                format_first_names(relabelled.into_iter())
            ));
        }
        let left: BTreeSet<String> = observed
            .bindings
            .iter()
            .filter(|b| b.spec.state == BindingState::Unscheduled)
            .filter(|b| b.metadata.deletion_timestamp.is_none())
            .map(|b| {
                format!(
                    "{} ({} {})",
                    b.spec.target_cluster,
                    b.kind_text(),
                    b.name_any()
                )
            })
            .collect();
        notes.extend(removals_by_runs_message(observed));
        if !left.is_empty() {
            notes.push(format!(
                "clusters that are no longer selected keep their resources until an update run removes them, or \
                 until you delete their bindings, which deletes the resources and their data: {}",
                 text::some_of(left, LEFT_NAMED)
            ));
        }
    }
    notes
}
