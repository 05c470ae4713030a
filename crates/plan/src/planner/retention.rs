//! Objects that clusters retain because they hold data. The status reports them, and no decision waits for them.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use windlass_api::collections::StableSort;
use windlass_api::conditions::placement_data_retained;
use windlass_api::registry::reasons;
use windlass_api::scoped::{Binding, Placement, Scope};
use windlass_api::{Condition, text};
use windlass_render::data::{DataRecord, RetainedObject, deadline_text, retention_advice};
use windlass_render::manifest::ManifestId;

use crate::conditions::PlacementConditions;

/// How many objects the condition names.
const OBJECTS: usize = 10;
/// How many clusters the condition names for each object.
const CLUSTERS: usize = 5;

/// An object that a cluster retains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RetainedOnCluster {
    /// Name of the cluster.
    pub cluster: String,
    /// The object and its deadline.
    pub object: RetainedObject,
}

/// The objects that the bindings of a placement report as retained. The next deadline comes first.
pub fn retained_objects<'a>(
    bindings: impl IntoIterator<Item = &'a Binding>,
) -> Vec<RetainedOnCluster> {
    // While a new binding takes over, two bindings may report an object. The earlier deadline is the safer one to show.
    let mut found: BTreeMap<(&String, ManifestId), RetainedObject> = BTreeMap::new();
    for binding in bindings {
        for object in DataRecord::of(binding).retained {
            let key = (&binding.spec.target_cluster, object.id.any_version());
            if found.get(&key).is_none_or(|it| object.until < it.until) {
                found.insert(key, object);
            }
        }
    }
    let all = found
        .into_iter()
        .map(|((cluster, _), object)| RetainedOnCluster {
            cluster: cluster.clone(),
            object,
        });
    let mut all = Vec::from_iter(all);
    all.stable_sort_by_key(|it| (it.object.until, text::natural(&it.cluster)));
    all
}

/// Names the retained objects, their clusters and their deadlines, and says what to do. None if nothing is retained.
#[must_use]
pub fn message(bindings: &[Arc<Binding>]) -> Option<String> {
    let all = retained_objects(bindings.iter().map(Arc::as_ref));
    let since = all.iter().map(|it| it.object.since).max()?;
    let mut objects: BTreeMap<ManifestId, Vec<&RetainedOnCluster>> = BTreeMap::new();
    for one in &all {
        let copies = objects.entry(one.object.id.any_version());
        copies.or_default().push(one);
    }
    let mut objects = Vec::from_iter(objects.into_values());
    objects.stable_sort_by_key(|copies| copies.first().map(|it| it.object.until));
    let named = objects.iter().take(OBJECTS).filter_map(|it| describe(it));
    let mut named = Vec::from_iter(named);
    if let Some(more) = objects.len().checked_sub(OBJECTS).filter(|it| *it > 0) {
        named.push(format!("and {more} more"));
    }
    let (named, advice) = (named.join("; "), retention_advice(since));
    Some(match all.len() {
        1 => format!(
            "An object that holds data is no longer placed, and is deleted at its deadline: {named}; {advice}"
        ),
        _ => format!(
            "Objects that hold data are no longer placed, and are deleted at their deadlines: {named}. For each \
             object: {advice} (that deletes all of them)"
        ),
    })
}

/// One object on all its clusters, which are sorted by deadline.
fn describe(copies: &[&RetainedOnCluster]) -> Option<String> {
    let (first, last) = (&copies.first()?.object, &copies.last()?.object);
    let clusters = text::some_of(copies.iter().map(|it| &it.cluster), CLUSTERS);
    let deadline = match first.until == last.until {
        true => format!("at {}", deadline_text(first.until)),
        false => format!("between {} and {}", first.until, deadline_text(last.until)),
    };
    Some(format!("{} on {clusters}, {deadline}", first.id))
}

/// Sets the condition with this [`message`], or removes it. Returns whether that changes the list.
pub fn report(
    placement: &Placement,
    message: Option<String>,
    list: &mut Vec<Condition>,
    now: Timestamp,
) -> bool {
    let type_ = placement_data_retained(Scope::of(placement));
    let mut list = PlacementConditions {
        placement,
        list,
        now,
    };
    list.notice(type_, reasons::DELETION_SCHEDULED, message)
}
