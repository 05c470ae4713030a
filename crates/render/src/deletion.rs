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
//! | was adopted, has a mark that keeps it, or is needed by the hub | orphan |
//! | is from a chart's folder `crds/`, and its placement stays on the cluster | orphan |
//! | has an owner that is not a placement, and its placement stays on the cluster | hold |
//! | has another owner | orphan |
//! | is being deleted | hold |
//! | may be wanted by a placement that has not decided yet | hold |
//! | is protected from this cause | hold |
//! | is dropped by a version that is not applied yet | hold |
//! | holds data, and is dropped by a version whose workloads are not available yet | hold |
//! | serves, or is needed by what serves, and is dropped by such a version, unless it may go first | hold |
//! | is configuration that an unfinished Pod refers to | hold |
//! | must outlive objects that are not deleted yet | hold |
//! | would take a claim or volume with it, and the hub has chosen the removal | hold; orphan if its placement leaves |
//! | is needed by a retained object, and would take no bound claim or volume with it | hold |
//! | is a Namespace or CRD whose contents are unknown | inspect, and decide again |
//! | is a Namespace or CRD with objects that must stay | orphan; hold in a rollback |
//! | is a Namespace or CRD that contains somebody else's objects | hold |
//! | would take a bound claim or a volume with it, and its retention has not ended | retain; from then on, hold |
//! | is needed by a retained object, or contains one | hold |
//! | any other | delete |
//!
//! If Argo CD or Flux has deleted the placement, no placement remains that could hold an object for long. So an object
//! is left for a successor if it is protected or kept, may take a bound claim, a volume or a snapshot with it, is
//! needed by an object that is left, or contains objects of others.
//!
//! While a fact is unknown that could prevent the deletion, the verdict is "inspect" instead of "delete" or "retain".

pub mod facts;
mod hold;
mod kinds;

use std::fmt;

use jiff::{SignedDuration, Timestamp};
use kube_core::{ObjectMeta, ResourceExt};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use windlass_api::registry::keys;
use windlass_api::scoped::Placement;
use windlass_api::{ObjectKey, gitops, labels};
use windlass_status::duration::saturating_add;

use self::facts::{DeletionFacts, SurveyedFact};
pub use self::hold::Hold;
use self::kinds::is_needed_for_serving;
pub use self::kinds::{
    can_block_other_objects, contains, is_crd, is_pod_dependency, may_hold_data_without_claims,
};
pub use self::kinds::{holds_data, is_container, is_job, is_workload};
use crate::data::DataRetention;
use crate::manifest::{ManifestId, is_own};

/// How far the clocks of two clusters may differ.
const MAX_CLOCK_SKEW: SignedDuration = SignedDuration::from_mins(10);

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
    /// The cluster is leaving the fleet, and a user asked to purge it.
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

/// The objects that would be deleted together with a Namespace or CustomResourceDefinition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Contents {
    /// The contents have not been listed yet.
    #[default]
    Unknown,
    /// No object inside prevents the deletion.
    Nothing,
    /// The contents include an object that outlives its placement: a kept object, or a StatefulSet's PVC.
    Staying,
    /// The contents include an object that no placement created, given as kind and name.
    Foreign(String),
    /// The contents include an object that belongs to another placement.
    Placed(String),
    /// The contents include an object that another placement retains.
    Retained(String),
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
    /// Record on the object that its retention begins, and leave it with the placement.
    Retain {
        /// When the retention begins.
        since: Timestamp,
        /// When it ends.
        until: Timestamp,
    },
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
        _ if facts.hub.is_deleted_by_tool() => tool_deletion_verdict(facts).or_else(inspection),
        _ => verdict_if_kept_or_shared(facts, cause)
            .or_else(|| {
                premature_deletion_hold(facts, cause).map(|hold| retain_or_hold(facts, hold))
            })
            .or_else(|| automatic_removal_verdict(facts, cause))
            .or_else(|| contained_objects_verdict(facts))
            .or_else(inspection)
            .or_else(|| retention_verdict(facts))
            .or_else(|| hold_for_retained_data(facts).map(Verdict::Hold)),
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
        return Some(Verdict::Hold(
            match facts.hub.is_rolled_back() && facts.object.holds_data {
                true => Hold::RolledBack,
                false => Hold::Wanted,
            },
        ));
    }
    if let Some(successor) = wanting().min().filter(|_| !facts.object.is_terminating) {
        return Some(Verdict::HandOver(successor.clone()));
    }
    // KubeFleet may have placed the objects that the hub needs. Orphan them, or they would go with their owner.
    if facts.owners.is_adopted || facts.is_kept() || is_own(facts.object.id) {
        return Some(Verdict::Release);
    }
    if facts.object.is_minimum && cause.is_pruning() {
        return Some(Verdict::Release);
    }
    match &facts.owners.co_owner {
        CoOwner::Nobody => None,
        CoOwner::Other(owner) if cause.is_pruning() => {
            Some(Verdict::Hold(Hold::CoOwned(owner.clone())))
        }
        CoOwner::Work | CoOwner::Other(_) => Some(Verdict::Release),
    }
}

/// A tool's sync waits for the deletion, and may bring the successor only afterwards.
fn tool_deletion_verdict(facts: &DeletionFacts<'_>) -> Option<Verdict> {
    let (object, cause) = (&facts.object, facts.hub.cause);
    let is_protected = facts.protection != Protection::Off;
    let can_be_left =
        !object.is_terminating && !is_own(object.id) && facts.owners.co_owner == CoOwner::Nobody;
    // What existed before the placement is no orphan, unless a successor may need it in order to get the data back.
    let is_apps = !facts.owners.is_adopted
        || facts.serves_retained
        || object.holds_data && !is_container(object.id);
    match verdict_if_kept_or_shared(facts, cause) {
        Some(Verdict::Release) | None if can_be_left && is_protected => {
            return Some(Verdict::Leave);
        }
        Some(Verdict::Release) if can_be_left && is_apps => return Some(Verdict::Leave),
        Some(verdict) => return Some(verdict),
        None => {}
    }
    if let Some(hold) = premature_deletion_hold(facts, cause) {
        return Some(Verdict::Hold(hold));
    }
    if facts.survey.has_bound_volumes()
        || facts.serves_retained
        || kinds::may_hold_data_without_claims(object.id)
    {
        return Some(Verdict::Leave);
    }
    match facts.survey.contents {
        Contents::Nothing => None,
        Contents::Unknown => is_container(object.id).then_some(Verdict::Inspect),
        _ => Some(Verdict::Leave),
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

/// A removal that nobody has asked for never deletes data.
fn automatic_removal_verdict(facts: &DeletionFacts<'_>, cause: Cause) -> Option<Verdict> {
    let has_data =
        facts.survey.has_volumes() || facts.object.holds_data && !is_container(facts.object.id);
    let stays = facts.hub.retention == DataRetention::Unlimited && has_data;
    stays.then_some(match cause.is_pruning() {
        true => Verdict::Hold(Hold::RolledBack),
        false => Verdict::Release,
    })
}

/// This comes after every other reason to stay, so that only objects that would be deleted now get a deadline.
fn retention_verdict(facts: &DeletionFacts<'_>) -> Option<Verdict> {
    retention_period_verdict(facts).filter(|_| facts.survey.has_bound_volumes())
}

/// An object whose retention runs is reported as retained, also while a rollout or an undecided placement holds it.
fn retain_or_hold(facts: &DeletionFacts<'_>, hold: Hold) -> Verdict {
    match (&hold, retention_period_verdict(facts)) {
        (
            Hold::NotApplied | Hold::NotAvailable | Hold::Dependents | Hold::Undecided(_),
            Some(retained @ Verdict::Hold(_)),
        ) => retained,
        _ => Verdict::Hold(hold),
    }
}

/// The retention of an object if it holds data; none if that has ended, or doesn't apply.
fn retention_period_verdict(facts: &DeletionFacts<'_>) -> Option<Verdict> {
    let DataRetention::Limited {
        seconds,
        confirmed,
        wanted,
    } = facts.hub.retention
    else {
        return None;
    };
    // Messages show whole seconds, and a person confirms with the time from a message.
    let now = Timestamp::from_second(facts.now.as_second()).unwrap_or(facts.now);
    // A clock that is behind the hub's must not start the retention again and again.
    let is_current = |since: &Timestamp| wanted.is_none_or(|it| *since >= it || now < it);
    let began = facts.object.retained_since.filter(is_current);
    let since = began.unwrap_or(now);
    let length = SignedDuration::from_secs(i64::try_from(seconds).unwrap_or(i64::MAX));
    let until = saturating_add(since, length);
    // A time in the future, such as the deadline, would also confirm the next mistake.
    let confirmed = confirmed.filter(|it| it.duration_since(now) <= MAX_CLOCK_SKEW);
    if now >= until || confirmed.is_some_and(|confirmed| since <= confirmed) {
        return None;
    }
    match began {
        Some(_) => Some(Verdict::Hold(Hold::Retained { since, until })),
        None => (!facts.hub.is_deleted_on_hub).then_some(Verdict::Retain { since, until }),
    }
}

fn hold_for_retained_data(facts: &DeletionFacts<'_>) -> Option<Hold> {
    match &facts.survey.contents {
        _ if facts.serves_retained => Some(Hold::ForRetained),
        Contents::Retained(what) => Some(Hold::RetainedInside(what.clone())),
        _ => None,
    }
}

fn contained_objects_verdict(facts: &DeletionFacts<'_>) -> Option<Verdict> {
    match &facts.survey.contents {
        _ if !is_container(facts.object.id) => None,
        // It stays whatever it contains, and needs no new deadline.
        Contents::Unknown
            if facts.serves_retained
                && (!facts.survey.has_bound_volumes() || facts.object.retained_since.is_some()) =>
        {
            None
        }
        Contents::Unknown => Some(Verdict::Inspect),
        Contents::Staying | Contents::Foreign(_) | Contents::Placed(_)
            if facts.hub.is_rolled_back() =>
        {
            Some(Verdict::Hold(Hold::RolledBack))
        }
        Contents::Staying => Some(Verdict::Release),
        Contents::Foreign(what) => Some(Verdict::Hold(Hold::Contents(what.clone()))),
        Contents::Placed(what) => Some(Verdict::Hold(Hold::Placed(what.clone()))),
        Contents::Nothing | Contents::Retained(_) => None,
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
#[path = "deletion_test.rs"]
mod tests;
