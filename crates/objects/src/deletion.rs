//! Decides whether an object may be deleted on a cluster. One function is the only source of a [`Permit`], and the
//! code that deletes placed objects requires one.
//!
//! The first matching row applies:
//!
//! | the object | verdict |
//! |---|---|
//! | is a hook that has ended, but holds data, was adopted, has another owner or still runs | hold |
//! | is a hook that has ended | delete |
//! | must be replaced, but holds data, is kept, was adopted, or is protected (for a Job: [`Protection::All`]) | hold |
//! | must be replaced, but is a Job that has not finished | hold |
//! | must be replaced | delete |
//! | is still wanted by its own placement | hold |
//! | is wanted by another placement, and is not being deleted | hand over |
//! | was adopted, or is needed by the hub | orphan; leave if it holds data |
//! | is from a chart's folder `crds/`, and its placement stays on the cluster | orphan |
//! | has a mark that keeps it | leave |
//! | has an owner that is not a placement, and its placement stays on the cluster | hold |
//! | has another owner | orphan |
//! | belongs to a protected placement that is deleted | leave |
//! | is being deleted | hold |
//! | may be wanted by a placement that has not decided yet | hold |
//! | is protected from this cause | hold |
//! | is dropped by a version that is not applied yet | hold |
//! | holds data, and is dropped by a version whose workloads are not available yet | hold |
//! | serves, or is needed by what serves, and is dropped by such a version, unless it may go first | hold |
//! | is configuration that an unfinished Pod refers to | hold |
//! | must outlive objects that are not deleted yet | hold |
//! | would take data with it, and no person has named that data | leave |
//! | is needed by an object that is left | leave |
//! | is a Namespace, CRD or volume whose contents are unknown | inspect, and decide again |
//! | is a Namespace, CRD or volume with objects that must stay | leave |
//! | is a CRD with somebody else's resources, and its data is named for deletion | hold |
//! | is a Namespace or CRD that contains somebody else's objects | hold; leave if its placement is deleted, or if a version drops it and no placement has those |
//! | any other | delete |
//!
//! A removal that deletes data lists nothing as left: it orphans instead.
//!
//! While a fact is unknown that could prevent the deletion, the verdict is "inspect" instead of "delete".

pub mod facts;
mod hold;
mod kinds;

use std::fmt;

use kube_core::{ObjectMeta, ResourceExt};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use windlass_api::registry::keys;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, gitops, labels};

use self::facts::{DeletionFacts, SurveyedFact};
pub use self::hold::Hold;
use self::kinds::is_needed_for_serving;
pub use self::kinds::{
    can_block_other_objects, contains, is_crd, is_pod_dependency, may_hold_data_without_claims,
};
pub use self::kinds::{has_contents, holds_data, is_container, is_job, is_workload};
use crate::manifest::{ManifestId, is_own};

/// Why an object is deleted. These are the only causes. A hub flag, a hub upgrade, a deleted CustomResourceDefinition,
/// a new UID or an outdated decision never deletes an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    /// The object was deleted on the hub, or removed from a selector, envelope or chart.
    Removed,
    /// The object was recreated on the hub with another value in an immutable field, or it is a Job whose Pod template
    /// has changed.
    Replaced,
    /// An override of type Delete applies to the object, or the cluster's variant of an Addon lacks it.
    Override,
    /// The object's placement was deleted.
    PlacementDeleted,
    /// The policy no longer selects the cluster.
    Deselected,
    /// The placement was evicted from the cluster.
    Evicted,
    /// A user asked to purge a cluster that leaves the fleet, or an orphan.
    Purged,
    /// The object is a hook that has done its work, or that must run again.
    HookEnded,
}

impl Cause {
    /// Whether the placement stays on the cluster with its other objects.
    #[must_use]
    pub const fn is_pruning(self) -> bool {
        matches!(self, Self::Removed | Self::Override)
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Removed => "it was deleted on the hub, or is no longer selected",
            Self::Replaced => "a new object replaces it, because an immutable field differs",
            Self::Override => {
                "an override of type Delete applies to it, or its cluster's variant lacks it"
            }
            Self::PlacementDeleted => "its placement was deleted",
            Self::Deselected => "the policy no longer selects the cluster",
            Self::Evicted => "the placement was evicted from the cluster",
            Self::Purged => "the cluster is purged",
            Self::HookEnded => "it is a hook that has ended",
        })
    }
}

/// A placement's interest in an object on a cluster. Placements that don't want the object have no entry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Want {
    /// The placement wants the object on the cluster, now or when its rollout gets there.
    Wanted(ObjectKey),
    /// The placement may want the object, but the hub has not decided that yet, or can't decide it.
    Undecided(ObjectKey),
}

/// The deletion protection of a placement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Protection {
    /// Objects are not protected.
    #[default]
    Off,
    /// Objects stay when the placement is deleted. Only Jobs may be recreated to change an immutable field.
    On,
    /// Only evictions and purges delete objects.
    All,
}

impl Protection {
    /// Reads a placement's annotation. Only the value `false` turns protection off: any other value shows that somebody
    /// wants it.
    #[must_use]
    pub fn of(placement: &Placement) -> Self {
        let value = placement.annotations().get(keys::DELETION_PROTECTION);
        match value.map(String::as_str) {
            None | Some("false") => Self::Off,
            Some("all") => Self::All,
            Some(_) => Self::On,
        }
    }

    /// Whether an object that is dropped for this cause stays. Replacements have their own rule.
    #[must_use]
    pub fn prevents_deletion(self, cause: Cause) -> bool {
        match cause {
            Cause::PlacementDeleted => self != Self::Off,
            Cause::Removed | Cause::Override | Cause::Deselected => self == Self::All,
            Cause::Replaced | Cause::Evicted | Cause::Purged | Cause::HookEnded => false,
        }
    }
}

/// The rollout progress, on one cluster, of the version that no longer contains the object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rollout {
    /// Some objects of the version are not applied yet.
    Applying,
    /// All objects are applied, but some workloads are not available.
    Applied,
    /// All objects are applied, and the workloads are available.
    #[default]
    Available,
}

/// Whether an object has an owner besides the placement.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum CoOwner {
    /// The object has no other owner.
    #[default]
    Nobody,
    /// Another AppliedWork also owns the object.
    Work,
    /// An owner that is not an AppliedWork, given as kind and name.
    Other(String),
}

/// The objects that would be deleted together with a Namespace or CustomResourceDefinition, or the claim of a volume.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Contents {
    /// The contents have not been listed yet.
    #[default]
    Unknown,
    /// No object inside prevents the deletion.
    Nothing,
    /// The contents include an object that outlives its placement, such as a kept or left one.
    Staying,
    /// The contents include an object that no placement created, given as kind and name.
    Foreign(String),
    /// The contents include an object that belongs to another placement.
    Placed(String),
}

/// The permission to delete one object. Only a [`Verdict`] carries it.
#[derive(Debug, PartialEq, Eq)]
#[must_use]
pub struct Permit {
    id: ManifestId,
    uid: Option<String>,
    cause: Cause,
    claims: Vec<(ManifestId, String)>,
}

impl Permit {
    /// Returns the object that may be deleted.
    #[must_use]
    pub const fn id(&self) -> &ManifestId {
        &self.id
    }

    /// Returns the object's UID. The permit is not valid for another object of the same name.
    #[must_use]
    pub fn uid(&self) -> Option<&str> {
        self.uid.as_deref()
    }

    /// Returns why the object is deleted.
    #[must_use]
    pub const fn cause(&self) -> Cause {
        self.cause
    }

    /// Returns the claims that are deleted, with their UIDs: the object itself, and those that go with it.
    pub fn deleted_volume_claims(&self) -> impl Iterator<Item = (&ManifestId, &str)> {
        let own = (&self.id, self.uid().unwrap_or_default());
        let others = self.claims.iter().map(|(id, uid)| (id, uid.as_str()));
        let all = std::iter::once(own).chain(others);
        all.filter(|(id, _)| id.kind == "PersistentVolumeClaim")
    }
}

/// What happens to an object.
#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Delete the object.
    Delete(Permit),
    /// Transfer the object to this placement, and change nothing else.
    HandOver(ObjectKey),
    /// Leave the object on the cluster, and remove the placement's ownership.
    Release,
    /// Leave the object with the placement for now.
    Hold(Hold),
    /// Read the unknown facts, such as the contents, from the cluster, and decide again.
    Inspect,
    /// As [`Self::Release`], and record on the cluster that any placement may take the object back.
    Leave,
}

/// Decides what happens to an object that its placement no longer places on a cluster, or can't update there.
#[must_use]
pub fn decide_deletion(facts: &DeletionFacts<'_>) -> Verdict {
    let cause = facts.hub.cause;
    let inspection = || {
        facts
            .survey
            .is_incomplete(cause)
            .then_some(Verdict::Inspect)
    };
    let objection = match cause {
        Cause::Replaced => recreation_blocker(facts).or_else(inspection),
        Cause::HookEnded => hook_deletion_blocker(facts)
            .map(Verdict::Hold)
            .or_else(inspection),
        _ => verdict_if_kept_or_shared(facts, cause)
            .or_else(|| facts.leaves_everything().then(|| staying(facts)))
            .or_else(|| premature_deletion_hold(facts, cause).map(Verdict::Hold))
            .or_else(|| (facts.keeps_data() || facts.serves_left).then(|| staying(facts)))
            .or_else(|| contained_objects_verdict(facts))
            .or_else(inspection),
    };
    objection.unwrap_or_else(|| {
        Verdict::Delete(Permit {
            id: facts.object.id.clone(),
            uid: facts.object.uid.clone(),
            cause,
            claims: facts.survey.claims.clone(),
        })
    })
}

fn recreation_blocker(facts: &DeletionFacts<'_>) -> Option<Verdict> {
    // A Job is replaced whenever its template changes, without a deletion on the hub. So only `All` protects it.
    let is_protected = match is_job(facts.object.id) {
        true => facts.protection == Protection::All,
        false => facts.protection != Protection::Off,
    };
    if facts.has_data() || facts.is_kept() || facts.owners.is_adopted || is_protected {
        return Some(Verdict::Hold(Hold::Immutable));
    }
    (is_job(facts.object.id) && facts.has_dependents).then_some(Verdict::Hold(Hold::Dependents))
}

/// Protection doesn't count, because a protected placement could otherwise run each hook only once.
fn hook_deletion_blocker(facts: &DeletionFacts<'_>) -> Option<Hold> {
    match &facts.owners.co_owner {
        _ if facts.has_data() || facts.owners.is_adopted => Some(Hold::Immutable),
        CoOwner::Other(owner) => Some(Hold::CoOwned(owner.clone())),
        CoOwner::Work => Some(Hold::CoOwned("another placement".to_owned())),
        CoOwner::Nobody => facts.has_dependents.then_some(Hold::Dependents),
    }
}

/// Returns a verdict if the object is still wanted, is kept, or has another owner. This does not wait for the rollout;
/// otherwise two placements that swap objects would wait for each other.
fn verdict_if_kept_or_shared(facts: &DeletionFacts<'_>, cause: Cause) -> Option<Verdict> {
    let wanting = || {
        facts.hub.wants.iter().filter_map(|want| match want {
            Want::Wanted(placement) if !is_own(facts.object.id) => Some(placement),
            Want::Wanted(_) | Want::Undecided(_) => None,
        })
    };
    let keeps_inherited =
        facts.hub.keeps_inherited && facts.owners.is_inherited && !is_own(facts.object.id);
    if keeps_inherited || wanting().any(|placement| placement == facts.placement) {
        return Some(Verdict::Hold(Hold::Wanted));
    }
    if let Some(successor) = wanting().min().filter(|_| !facts.object.is_terminating) {
        return Some(Verdict::HandOver(successor.clone()));
    }
    let object = &facts.object;
    // What existed before the placement is no orphan, unless a successor may need it in order to get the data back.
    let is_others = facts.owners.is_adopted
        && !facts.leaves_everything()
        && !facts.serves_left
        && (!object.holds_data || is_container(object.id));
    let is_dropped_definition =
        cause.is_pruning() && is_crd(object.id) && (object.is_minimum || facts.is_kept());
    // KubeFleet may have placed the objects that the hub needs. Orphan them, or they would go with their owner.
    if is_others || is_dropped_definition || is_own(object.id) {
        return Some(Verdict::Release);
    }
    if facts.owners.is_adopted || facts.is_kept() {
        return Some(staying(facts));
    }
    match &facts.owners.co_owner {
        CoOwner::Nobody => None,
        CoOwner::Other(owner) if cause.is_pruning() => {
            Some(Verdict::Hold(Hold::CoOwned(owner.clone())))
        }
        CoOwner::Work | CoOwner::Other(_) => Some(Verdict::Release),
    }
}

/// The verdict about an object that stays without its placement.
fn staying(facts: &DeletionFacts<'_>) -> Verdict {
    let can_be_listed = !facts.hub.deletes_data
        && !facts.object.is_terminating
        && facts.owners.co_owner == CoOwner::Nobody;
    match can_be_listed {
        true => Verdict::Leave,
        false => Verdict::Release,
    }
}

fn premature_deletion_hold(facts: &DeletionFacts<'_>, cause: Cause) -> Option<Hold> {
    let undecided = facts.hub.wants.iter().find_map(|want| match want {
        Want::Undecided(placement) => Some(placement),
        Want::Wanted(_) => None,
    });
    if facts.object.is_terminating {
        Some(Hold::Terminating)
    } else if let Some(placement) = undecided {
        Some(Hold::Undecided(placement.clone()))
    } else if facts.protection.prevents_deletion(cause) {
        Some(Hold::Protected)
    } else if cause.is_pruning() && facts.rollout == Rollout::Applying {
        Some(Hold::NotApplied)
    } else if cause.is_pruning()
        && facts.rollout == Rollout::Applied
        && (facts.has_data() || is_needed_for_serving(facts.object.id) && !facts.may_go_first)
    {
        Some(Hold::NotAvailable)
    } else if cause.is_pruning()
        && let SurveyedFact::Known(Some(pod)) = &facts.survey.used_by
    {
        Some(Hold::InUse(pod.clone()))
    } else {
        facts.has_dependents.then_some(Hold::Dependents)
    }
}

fn contained_objects_verdict(facts: &DeletionFacts<'_>) -> Option<Verdict> {
    match &facts.survey.contents {
        _ if !has_contents(facts.object.id) => None,
        Contents::Unknown => Some(Verdict::Inspect),
        Contents::Nothing => None,
        Contents::Staying => Some(staying(facts)),
        // The resources may stand for the data that is to go, and only their operator can delete that.
        Contents::Foreign(what) if facts.hub.deletes_data && is_crd(facts.object.id) => {
            Some(Verdict::Hold(Hold::Contents(what.clone())))
        }
        // A GitOps tool waits for the deletion, and may bring the successor only afterwards.
        _ if facts.hub.cause == Cause::PlacementDeleted => Some(staying(facts)),
        // The rest of a version, such as a bad one after its rollback, must not stay for them.
        Contents::Foreign(_) if facts.hub.cause.is_pruning() => Some(staying(facts)),
        Contents::Foreign(what) => Some(Verdict::Hold(Hold::Contents(what.clone()))),
        Contents::Placed(what) => Some(Verdict::Hold(Hold::Placed(what.clone()))),
    }
}

/// Whether a mark keeps the object on the clusters, regardless of what happens to it on the hub.
#[must_use]
pub fn is_kept(object: &Value) -> bool {
    let annotations = &object["metadata"]["annotations"];
    keeps(|key| annotations[key].as_str())
        || gitops::has_keep_label(|key| object["metadata"]["labels"][key].as_str())
}

/// Like [`is_kept`], for decoded metadata.
#[must_use]
pub fn has_keep_mark(metadata: &ObjectMeta) -> bool {
    keeps(|key| Some(metadata.annotations.as_ref()?.get(key)?.as_str()))
        || gitops::has_keep_label(|key| Some(metadata.labels.as_ref()?.get(key)?.as_str()))
}

/// Like [`is_kept`], but takes a function that looks up annotations. Every value of `windlass.dev/keep` except `false`
/// keeps the object. Helm's annotation ignores case and surrounding spaces, as in Helm. Flux's marks can also be
/// labels, which this function doesn't see.
pub(crate) fn keeps<'a>(annotation: impl Fn(&str) -> Option<&'a str>) -> bool {
    keeps_hook(&annotation) || gitops::has_keep_annotation(annotation)
}

/// The marks of Argo CD and Flux are about pruning, so they don't keep a hook that has ended.
pub(crate) fn keeps_hook<'a>(annotation: impl Fn(&str) -> Option<&'a str>) -> bool {
    annotation(keys::KEEP).is_some_and(|value| value != "false")
        || annotation(labels::HELM_RESOURCE_POLICY)
            .is_some_and(|value| value.trim().eq_ignore_ascii_case("keep"))
}

#[cfg(test)]
mod tests;
