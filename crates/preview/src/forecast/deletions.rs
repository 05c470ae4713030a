//! The objects that a change would delete or recreate on clusters, and those that stay although the placement drops
//! them.
//!
//! [`read`] asks the hub, and no cluster. `dropped` compares what the bindings have delivered with the end of the
//! rollout. The verdicts come from [`decide_deletion`], as in the hub.

pub mod changes;
mod data;
mod dropped;
pub mod eviction;
mod read;
mod rivals;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::Serialize;
use windlass_api::ObjectKey;
use windlass_api::placement::ResourceIdentifier;
use windlass_api::scoped::Placement;
use windlass_objects::deletion::facts::{DeletionFacts, HubFacts, SurveyFacts};
use windlass_objects::deletion::{
    Cause, Contents, Hold, Protection, Verdict, Want, decide_deletion, is_container, is_job,
    is_kept, may_hold_data_without_claims,
};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::volumes::is_volume;
use windlass_plan::identifier::identifier_of;
use windlass_plan::works::retain::{contains, expected_contents};

use self::data::has_created;
use self::dropped::{ClusterDrops, DroppedObject};
pub use self::read::read;
pub use self::read::read_changes;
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
    /// Whether the object is data, or would take data with it.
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
        }
    }
}

impl Effect {
    fn new(action: Action, cause: Cause, id: &ManifestId, detail: Option<String>) -> Self {
        let (cause, why) = cause_name_and_text(cause, id);
        let after_cause = detail.map(|it| format!("; {it}")).unwrap_or_default();
        Self {
            action,
            cause,
            holds_data: false,
            handed_over_to: None,
            message: why + &after_cause,
            after_cause,
        }
    }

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

/// Decides about each dropped object. Clusters with the same result share an entry.
fn decide_deletions(
    placement: &Placement,
    losses: &[ClusterDrops],
    others: &[OtherPlacement],
) -> Vec<Deletion> {
    let key = ObjectKey::of(placement);
    let mut clusters: BTreeMap<(&ManifestId, Effect), BTreeSet<&String>> = BTreeMap::new();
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
        let (mut staying, mut effects) = (Vec::new(), Vec::new());
        for dropped in objects.into_iter().chain(containers) {
            let (manifest, id) = (&*dropped.manifest, &dropped.manifest.id);
            let hub = HubFacts {
                cause: dropped.cause,
                wants: wants.get(&versionless_id(id)).cloned().unwrap_or_default(),
                is_kept: is_kept(&manifest.object),
                // Only a cluster knows what was handed over, and no snapshot lists that.
                keeps_inherited: false,
                deletes_data: loss.data.deletes_data(dropped.cause),
            };
            let contents = match is_container(id) {
                true => container_contents(manifest, loss, &all, &hub),
                false => Contents::Nothing,
            };
            let survey =
                SurveyFacts::without_survey(loss.data.volumes(manifest, &staying), contents);
            let facts = loss.data.deletion_facts(&key, manifest, hub, survey);
            let effect = deletion_effect(dropped, &facts);
            staying.extend((effect.action != Action::Delete).then_some(id));
            effects.push((manifest, effect));
        }
        let claims = created_claims(loss, &effects);
        let own = effects.into_iter().map(|(it, effect)| (&it.id, effect));
        for entry in own.chain(claims) {
            clusters.entry(entry).or_default().insert(&loss.cluster);
        }
    }
    let entries = clusters.into_iter();
    let entries = entries.map(|((id, effect), clusters)| Deletion {
        id: identifier_of(id),
        effect,
        clusters: clusters.into_iter().cloned().collect(),
    });
    let mut all: Vec<Deletion> = entries.collect();
    all.sort_by_key(|Deletion { effect, .. }| {
        let deletes = matches!(effect.action, Action::Delete | Action::Recreate);
        (!deletes, effect.action, !effect.holds_data)
    });
    all
}

/// What happens to the claims that no manifest has, because a StatefulSet or an operator has created them.
fn created_claims<'a>(
    loss: &'a ClusterDrops,
    effects: &[(&Manifest, Effect)],
) -> Vec<(&'a ManifestId, Effect)> {
    let decide = |claim: &'a ManifestId| {
        if effects
            .iter()
            .any(|(it, _)| versionless_id(&it.id) == versionless_id(claim))
        {
            return None;
        }
        let set = effects.iter().position(|(it, _)| has_created(it, claim));
        let dropped = set.and_then(|at| {
            loss.dropped
                .iter()
                .find(|it| it.manifest.id == effects[at].0.id)
        });
        let cause = dropped.map(|it| it.cause).or(loss.removal)?;
        let mut effect = match set.map(|at| &effects[at].1) {
            _ if cause == Cause::Replaced => return None,
            Some(of_set) if of_set.action != Action::Delete => of_set.clone(),
            _ if loss.data.deletes_data(cause) => Effect::new(Action::Delete, cause, claim, None),
            _ => Effect::new(Action::Keep, cause, claim, Some(stays("it holds data"))),
        };
        effect.holds_data = true;
        Some((claim, effect))
    };
    loss.data.claims().iter().filter_map(decide).collect()
}

fn stays(why: &str) -> String {
    format!("{why}, so it stays until a placement takes it back, or you delete it")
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
    hub: &HubFacts,
) -> Contents {
    let dropped = loss.dropped.iter().map(|dropped| &*dropped.manifest);
    let kept = dropped.clone().filter(|it| is_kept(&it.object));
    match expected_contents(container, kept, dropped, hub) {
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

/// What happens to an object.
fn deletion_effect(dropped: &DroppedObject, facts: &DeletionFacts<'_>) -> Effect {
    let verdict = decide_deletion(facts);
    let (action, detail) = match (&verdict, &dropped.waits) {
        (Verdict::Delete(_), _) if dropped.cause == Cause::Replaced => (Action::Recreate, None),
        (Verdict::Delete(_), Some(waits)) => (Action::Hold, Some(format!("waiting for {waits}"))),
        (Verdict::HandOver(new_owner), _) => (
            Action::HandOver,
            Some(format!("placement {new_owner} wants it")),
        ),
        (Verdict::Release, _) => (Action::Keep, Some(facts.why_orphaned().to_owned())),
        (Verdict::Leave, _) => (Action::Keep, Some(stays(facts.why_left()))),
        (Verdict::Hold(hold), _) => (Action::Hold, Some(hold_message(hold, facts))),
        _ => (Action::Delete, None),
    };
    let id = facts.object.id;
    Effect {
        // A claim that may be deleted is named even if its cluster has not reported it yet.
        holds_data: facts.survey.has_bound_volumes()
            || may_hold_data_without_claims(id)
            || facts.hub.deletes_data && is_volume(id),
        handed_over_to: match verdict {
            Verdict::HandOver(new_owner) => Some(new_owner.to_string()),
            _ => None,
        },
        ..Effect::new(action, dropped.cause, id, detail)
    }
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
