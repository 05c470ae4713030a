//! The objects that a change would delete or recreate on clusters, and those that stay although the placement drops
//! them.
//!
//! [`read`] asks the hub, and no cluster. `dropped` compares what the bindings have delivered with the end of the
//! rollout. The verdicts come from [`decide_deletion`], as in the hub.

pub mod changes;
mod dropped;
pub mod eviction;
mod read;
mod retention;
mod rivals;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::Serialize;
use windlass_api::collections::StableSort;
use windlass_api::placement::ResourceIdentifier;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, Time};
use windlass_plan::identifier::identifier_of;
use windlass_plan::works::retain::{contains, expected_contents};
use windlass_render::deletion::facts::{DeletionFacts, HubFacts, SurveyFacts};
use windlass_render::deletion::{
    Cause, Contents, Hold, Protection, Verdict, Want, decide_deletion, is_container, is_job,
    is_kept,
};
use windlass_render::manifest::{Manifest, ManifestId};

use self::dropped::{ClusterDrops, DroppedObject};
pub use self::read::read;
pub use self::read::read_changes;
use self::retention::RetentionSpan;
pub use self::rivals::read_rivals;

/// The effect of a change on existing objects.
#[derive(Clone, Debug, Default)]
pub struct Deletions {
    /// The objects, sorted by action. Those that hold data come first.
    pub objects: Vec<Deletion>,
    /// Why the list may be wrong, which workloads keep old values, and which Services are cut off.
    pub warnings: Vec<String>,
}

/// What happens to an object on some clusters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Deletion {
    /// Identifier of the object.
    #[serde(flatten)]
    pub id: ResourceIdentifier,
    /// What happens to the object.
    #[serde(flatten)]
    pub effect: Effect,
    /// The clusters, by name.
    pub clusters: Vec<String>,
    /// For a retained object, the first deadline on these clusters. If the retention has not begun, the earliest that
    /// it can be.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retained_until: Option<Time>,
}

const PLACEMENT_DELETED: &str = "placementDeleted";

/// What happens to an object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Effect {
    /// The action that the hub takes.
    pub action: Action,
    /// Machine-readable reason why the placement drops or replaces the object.
    pub cause: &'static str,
    /// Whether deleting the object may delete data.
    pub holds_data: bool,
    /// The placement that takes the object over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub handed_over_to: Option<String>,
    /// Human-readable cause and reason for the action.
    pub message: String,
    /// What the message says after the cause.
    #[serde(skip)]
    after_cause: String,
}

/// The action that the hub takes on a dropped or replaced object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Action {
    /// The object is deleted.
    Delete,
    /// The object is deleted and created again, if the cluster can't update it.
    Recreate,
    /// The object stays with the placement for now.
    Hold,
    /// The object stays, and belongs to another placement.
    HandOver,
    /// The object stays, and belongs to no placement.
    Keep,
    /// The object stays until its deadline because it holds data, and is then deleted.
    Retain,
    /// The object is retained now, and the placement wants it again.
    TakeBack,
}

impl Action {
    /// The action's name for display.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Delete => "delete",
            Self::Recreate => "recreate",
            Self::Hold => "hold",
            Self::HandOver => "hand over",
            Self::Keep => "keep",
            Self::Retain => "retain",
            Self::TakeBack => "take back",
        }
    }
}

impl Effect {
    /// Words the message for a placement that nobody has deleted yet.
    pub fn suppose_deletion(&mut self) {
        if self.cause == PLACEMENT_DELETED {
            self.message = format!("its placement would be deleted{}", self.after_cause);
        }
    }

    /// Whether data is deleted.
    #[must_use]
    pub fn loses_data(&self) -> bool {
        self.holds_data && self.action == Action::Delete
    }
}

/// The objects that a cluster gets from a placement.
type Manifests = Arc<[Arc<Manifest>]>;

/// Another placement, and the objects that it wants on each cluster.
struct OtherPlacement {
    key: ObjectKey,
    wanted: BTreeMap<String, Manifests>,
}

/// Identifies an object regardless of its API version.
type VersionlessObjectId<'a> = (&'a str, &'a str, Option<&'a str>, &'a str);

fn versionless_id(id: &ManifestId) -> VersionlessObjectId<'_> {
    (&id.group, &id.kind, id.namespace.as_deref(), &id.name)
}

/// The clusters on which an object has the same result.
#[derive(Default)]
struct DeletionClusterGroup<'a> {
    clusters: BTreeSet<&'a String>,
    /// Deadlines differ by seconds between clusters, so they don't separate groups.
    span: Option<RetentionSpan>,
}

impl<'a> DeletionClusterGroup<'a> {
    fn add(&mut self, cluster: &'a String, span: Option<RetentionSpan>) {
        self.clusters.insert(cluster);
        self.span = self
            .span
            .into_iter()
            .chain(span)
            .reduce(RetentionSpan::merge);
    }

    fn into_deletion(self, id: &ManifestId, mut effect: Effect) -> Deletion {
        if let Some(span) = self.span {
            let explained = format!(" {}", span.explain());
            effect.message += &explained;
            effect.after_cause += &explained;
        }
        Deletion {
            id: identifier_of(id),
            effect,
            clusters: self.clusters.into_iter().cloned().collect(),
            retained_until: self.span.map(|span| Time(span.until)),
        }
    }
}

/// Decides about each dropped object. Clusters with the same result share an entry.
fn decide_deletions(
    placement: &Placement,
    losses: &[ClusterDrops],
    others: &[OtherPlacement],
) -> Vec<Deletion> {
    let key = ObjectKey::of(placement);
    let mut clusters: BTreeMap<(&ManifestId, Effect), DeletionClusterGroup<'_>> = BTreeMap::new();
    for loss in losses {
        let theirs = others
            .iter()
            .filter_map(|other| Some((&other.key, other.wanted.get(&loss.cluster)?)));
        let all: Vec<_> = theirs.chain([(&key, &loss.remaining)]).collect();
        let wants = references_by_object(&all);
        let (containers, objects): (Vec<_>, Vec<_>) = loss
            .dropped
            .iter()
            .partition(|it| is_container(&it.manifest.id));
        let mut staying = Vec::new();
        for dropped in objects.into_iter().chain(containers) {
            let (manifest, id) = (&*dropped.manifest, &dropped.manifest.id);
            let hub = HubFacts {
                cause: dropped.cause,
                wants: wants.get(&versionless_id(id)).cloned().unwrap_or_default(),
                is_kept: is_kept(&manifest.object),
                // Only a cluster knows what was handed over, and no snapshot lists that.
                keeps_inherited: false,
                retention: loss.data.retention(id, dropped.cause),
                is_deleted_on_hub: dropped.is_deleted_on_hub,
            };
            let contents = match is_container(id) {
                true => container_contents(manifest, loss, &all),
                false => Contents::Unknown,
            };
            let survey =
                SurveyFacts::without_survey(loss.data.volumes(manifest, &staying), contents);
            let facts = loss.data.deletion_facts(&key, manifest, hub, survey);
            let (effect, span) = deletion_effect(dropped, &facts);
            staying.extend((effect.action != Action::Delete).then_some(id));
            let entry = clusters.entry((id, effect));
            entry.or_default().add(&loss.cluster, span);
        }
        for id in &loss.taken_back {
            let entry = clusters.entry((id, reselected_effect()));
            entry.or_default().add(&loss.cluster, None);
        }
    }
    let entries = clusters.into_iter();
    let entries = entries.map(|((id, effect), group)| group.into_deletion(id, effect));
    let mut all: Vec<Deletion> = entries.collect();
    all.stable_sort_by_key(|Deletion { effect, .. }| {
        let deletes = matches!(
            effect.action,
            Action::Delete | Action::Recreate | Action::Retain
        );
        (!deletes, effect.action, !effect.holds_data)
    });
    all
}

fn references_by_object<'a>(
    all: &[(&ObjectKey, &'a Manifests)],
) -> BTreeMap<VersionlessObjectId<'a>, Vec<Want>> {
    let mut wants: BTreeMap<_, Vec<Want>> = BTreeMap::new();
    for (placement, manifests) in all {
        for manifest in manifests.iter() {
            let of_object = wants.entry(versionless_id(&manifest.id)).or_default();
            of_object.push(Want::Wanted((*placement).clone()));
        }
    }
    wants
}

/// The known contents of a Namespace or CustomResourceDefinition.
fn container_contents(
    container: &Manifest,
    loss: &ClusterDrops,
    wanted: &[(&ObjectKey, &Manifests)],
) -> Contents {
    let dropped = loss.dropped.iter().map(|dropped| &*dropped.manifest);
    let kept = dropped.clone().filter(|it| is_kept(&it.object));
    match expected_contents(container, kept, dropped, loss.data.delivery) {
        Contents::Nothing => {
            let mut wanted = wanted.iter().flat_map(|(_, manifests)| manifests.iter());
            let inside = wanted.find(|manifest| contains(container, &manifest.id));
            inside.map_or(Contents::Nothing, |manifest| {
                Contents::Placed(manifest.id.to_string())
            })
        }
        known => known,
    }
}

fn reselected_effect() -> Effect {
    Effect {
        action: Action::TakeBack,
        cause: "selectedAgain",
        holds_data: true,
        handed_over_to: None,
        message: "it is retained, and the placement wants it again; it keeps its data if the rollout gets there \
                  before its deadline".to_owned(),
        after_cause: String::new(),
    }
}

/// What happens to an object. For a retention, [`RetentionSpan::explain`] completes the message.
fn deletion_effect(
    dropped: &DroppedObject,
    facts: &DeletionFacts<'_>,
) -> (Effect, Option<RetentionSpan>) {
    let verdict = decide_deletion(facts);
    let (action, detail) = match (&verdict, &dropped.waits) {
        (Verdict::Delete(_), _) if dropped.cause == Cause::Replaced => (Action::Recreate, None),
        (Verdict::Delete(_) | Verdict::Retain { .. }, Some(waits)) => {
            (Action::Hold, Some(format!("waiting for {waits}")))
        }
        (Verdict::Retain { .. }, None) => (Action::Retain, Some("it will be retained".to_owned())),
        (Verdict::Hold(Hold::Retained { .. }), _) => {
            (Action::Retain, Some("it is retained".to_owned()))
        }
        (Verdict::HandOver(new_owner), _) => (
            Action::HandOver,
            Some(format!("placement {new_owner} wants it")),
        ),
        (Verdict::Release, _) => (Action::Keep, Some(facts.why_orphaned().to_owned())),
        (Verdict::Leave, _) => (
            Action::Keep,
            Some(format!(
                "{}, so a deletion by Argo CD or Flux leaves it until a placement takes it back, or you delete it",
                facts.why_left()
            )),
        ),
        (Verdict::Hold(hold), _) => (Action::Hold, Some(hold_message(hold, facts))),
        _ => (Action::Delete, None),
    };
    let (cause, why) = cause_name_and_text(dropped.cause, facts.object.id);
    let span = RetentionSpan::of(&verdict).filter(|_| action == Action::Retain);
    let after_cause = detail.map(|it| format!("; {it}")).unwrap_or_default();
    let effect = Effect {
        action,
        cause,
        holds_data: facts.has_data(),
        handed_over_to: match verdict {
            Verdict::HandOver(new_owner) => Some(new_owner.to_string()),
            _ => None,
        },
        message: why + &after_cause,
        after_cause,
    };
    (effect, span)
}

/// The machine-readable name and the human-readable text of a cause.
fn cause_name_and_text(cause: Cause, id: &ManifestId) -> (&'static str, String) {
    let name = match cause {
        Cause::Replaced if is_job(id) => {
            let why = "its Pod template changes, which takes a new Job once this one has finished";
            return ("replaced", why.to_owned());
        }
        Cause::Replaced => {
            // Only the cluster knows all immutable fields.
            let why = "it was created anew on the hub, and an immutable field may differ";
            return ("replaced", why.to_owned());
        }
        Cause::Override => "override",
        Cause::PlacementDeleted => PLACEMENT_DELETED,
        Cause::Deselected => "deselected",
        Cause::Evicted => "evicted",
        Cause::Purged => "purged",
        _ => "removed",
    };
    (name, cause.to_string())
}

fn hold_message(hold: &Hold, facts: &DeletionFacts<'_>) -> String {
    match hold {
        // A placement wants an object that it drops only if its selection holds the object.
        Hold::Wanted if facts.protection == Protection::Off => {
            "nobody asked for its deletion; see the condition DeletionHeld".to_owned()
        }
        Hold::Protected | Hold::Wanted => "the placement is protected".to_owned(),
        Hold::Immutable => "the hub reports such a conflict, and deletes nothing".to_owned(),
        Hold::Placed(what) => format!("it contains {what}, which is still placed"),
        other => other.explain(facts.object.id),
    }
}
