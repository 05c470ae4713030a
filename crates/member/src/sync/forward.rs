//! Lets a rollback pass an object that can't go back, and reports what stays.
//!
//! [`crate::rules::forward`] knows the usual fields. Of the others, such as those with a transition rule in a custom
//! resource, only a refusal tells.

use windlass_api::conditions::ManifestReason;
use windlass_objects::chart_crds::may_be_minimum;
use windlass_objects::forward::{KeptValue, OneWay};
use windlass_objects::hooks::record::RolloutDirection;
use windlass_objects::immutable::is_immutable;
use windlass_objects::manifest::{ManifestId, Problem};
use windlass_objects::replicas::covers;

use crate::rules::forward;
use crate::sync::facts::SyncContext;
use crate::sync::item::SyncItem;

/// How many notes a report has.
const MOST_NOTES: usize = 20;

/// In a rollback, turns the refusals because of immutable fields into notes. Call it after the writes of a sync.
pub(crate) fn pass_refused_objects(items: &mut [SyncItem<'_>], facts: &SyncContext) {
    if facts.terms.direction != Some(RolloutDirection::Back) {
        return;
    }
    let is_final = |it: &mut Problem| {
        it.reason == ManifestReason::ManifestApplyFailed && is_immutable(&it.message)
    };
    for item in items.iter_mut().filter(|it| !runs_pods(it.id())) {
        if item
            .live
            .as_deref()
            .is_some_and(|it| facts.owns(item.id(), it))
        {
            item.refusal = item.problem.take_if(is_final).map(|it| it.message);
        }
    }
}

/// A rollback that leaves the Pods of the bad version must not look like a success.
fn runs_pods(id: &ManifestId) -> bool {
    matches!(
        (id.group.as_str(), id.kind.as_str()),
        ("apps" | "batch", _) | ("", "Pod" | "ReplicationController")
    )
}

/// The notes about the applied objects. A field that an ignore rule leaves to the cluster needs none.
pub(crate) fn kept_values(items: &[SyncItem<'_>]) -> Vec<KeptValue> {
    let note = |item: &SyncItem<'_>| {
        let of_field = || {
            let (field, value) = forward::kept(item.manifest, item.live.as_deref()?)?;
            let mut ignored = item.ignored.pointers.iter();
            (!ignored.any(|it| covers(it, field))).then_some(value)
        };
        let value = item
            .refusal
            .clone()
            .map(OneWay::Content)
            .or_else(of_field)?;
        let id = item.id().clone();
        Some(KeptValue { id, value })
    };
    // The CRDs of a chart's folder `crds/` have their own notes.
    let applied = items
        .iter()
        .filter(|it| it.problem.is_none() && !(it.is_shared && may_be_minimum(it.manifest)));
    applied.filter_map(note).take(MOST_NOTES).collect()
}
