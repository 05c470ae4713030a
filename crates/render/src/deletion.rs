//! Whether an object may be deleted on a cluster. [`decide`] is the only source of a [`Permit`], and the code that
//! deletes placed objects requires one.
//!
//! The first matching row counts:
//!
//! | the object | verdict |
//! |---|---|
//! | nobody asked for its deletion | release |
//! | must be replaced, but holds data, is kept, was adopted, or is protected (a Job: from everything) | hold |
//! | must be replaced, but is a Job that has not finished | hold |
//! | must be replaced | delete |
//! | is still wanted by its own placement | hold |
//! | is wanted by another placement, and is not being deleted | hand over |
//! | was adopted, has an annotation that keeps it, or is needed by the hub | release |
//! | has an owner that is no placement, and its placement goes on | hold |
//! | has another owner | release |
//! | is being deleted | hold |
//! | may be wanted by a placement that has not decided yet | hold |
//! | is protected from this cause | hold |
//! | is dropped by a version that is not applied yet | hold |
//! | holds data, or is a ConfigMap or Secret, and is dropped by a version whose workloads are not available yet | hold |
//! | must outlive objects that are not deleted yet | hold |
//! | is a Namespace or CRD whose contents are unknown | inspect, and decide again |
//! | is a Namespace or CRD with objects that must stay | release |
//! | is a Namespace or CRD with objects of others | hold |
//! | any other | delete |

use std::fmt;

use serde_json::Value;
use windlass_api::{ObjectKey, labels};

use crate::manifest::{ManifestId, is_own};

/// Why an object is deleted. Nothing else deletes one: not a flag or a new version of the hub, a deleted
/// CustomResourceDefinition, a new UID, or a decision that no longer holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cause {
    /// Somebody deleted it on the hub, or took it out of a selector, envelope or chart.
    Removed,
    /// Somebody deleted it on the hub, and created it with another value in an immutable field. Or it is a Job, and
    /// its Pod template has changed.
    Replaced,
    /// An override of type Delete applies to it.
    Override,
    /// Somebody deleted its placement.
    PlacementDeleted,
    /// The policy no longer selects the cluster.
    Deselected,
    /// The placement was evicted from the cluster.
    Evicted,
    /// The cluster leaves the fleet, and somebody asked to purge it.
    Purged,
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
            Self::Override => "an override of type Delete applies to it",
            Self::PlacementDeleted => "its placement was deleted",
            Self::Deselected => "the policy no longer selects the cluster",
            Self::Evicted => "the placement was evicted from the cluster",
            Self::Purged => "the cluster is purged",
        })
    }
}

/// What a placement wants of an object on a cluster. Placements that don't want it are not listed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Want {
    /// The placement wants it there, now or when its rollout arrives.
    Wanted(ObjectKey),
    /// The placement may want it: the hub has not decided that yet, or can't.
    Undecided(ObjectKey),
}

/// The deletion protection of a placement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Protection {
    /// None.
    #[default]
    Off,
    /// Against deletions on the hub.
    On,
    /// Against everything except evictions and purges.
    All,
}

/// How far the version that drops an object has got on the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Rollout {
    /// Some of its objects are not applied.
    Applying,
    /// All are applied, but some workloads are not available.
    Applied,
    /// All are applied, and the workloads are available.
    #[default]
    Available,
}

/// Who else owns an object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum CoOwner {
    /// Nobody.
    #[default]
    Nobody,
    /// Another AppliedWork.
    Work,
    /// This object, as kind and name.
    Other(String),
}

/// What would be deleted together with a Namespace or CustomResourceDefinition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Contents {
    /// Nobody has checked.
    #[default]
    Unknown,
    /// Nothing that matters.
    Nothing,
    /// An object that outlives its placement: a kept object, or a claim of a StatefulSet.
    Staying,
    /// This object of somebody else, as kind and name.
    Foreign(String),
    /// This object of another placement.
    Placed(String),
}

/// Everything that the decision about one object depends on.
#[derive(Clone, Debug)]
#[non_exhaustive]
#[allow(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Case<'a> {
    /// The object.
    pub id: &'a ManifestId,
    /// The placement that has it now.
    pub placement: &'a ObjectKey,
    /// Why it should be deleted; none: nobody asked for that.
    pub cause: Option<Cause>,
    /// What all placements want of it on this cluster.
    pub wants: &'a [Want],
    /// Its UID on the cluster, if that is known.
    pub uid: Option<&'a str>,
    /// It existed before a placement took it over.
    pub is_adopted: bool,
    /// See [`is_kept`].
    pub is_kept: bool,
    /// See [`holds_data`].
    pub holds_data: bool,
    /// Its deletion has begun.
    pub is_terminating: bool,
    /// Objects that depend on it are not deleted yet. For a Job that must be replaced: its Pods have not finished.
    pub has_dependents: bool,
    /// Its other owner.
    pub co_owner: CoOwner,
    /// What it contains.
    pub contents: Contents,
    /// The protection of the placement.
    pub protection: Protection,
    /// The progress of the placement's other objects.
    pub rollout: Rollout,
}

impl<'a> Case<'a> {
    /// The case of an object that the placement has created. `object` is its manifest, or its form on the cluster.
    #[must_use]
    pub fn new(
        (id, object): (&'a ManifestId, &'a Value),
        placement: &'a ObjectKey,
        cause: Option<Cause>,
        wants: &'a [Want],
    ) -> Self {
        let metadata = &object["metadata"];
        Self {
            id,
            placement,
            cause,
            wants,
            uid: metadata["uid"].as_str(),
            is_adopted: false,
            is_kept: is_kept(object),
            holds_data: holds_data(id, object),
            is_terminating: metadata["deletionTimestamp"].is_string(),
            has_dependents: false,
            co_owner: CoOwner::Nobody,
            contents: Contents::Unknown,
            protection: Protection::Off,
            rollout: Rollout::Available,
        }
    }
}

/// The permission to delete one object. Only [`decide`] creates it.
#[derive(Debug, PartialEq, Eq)]
#[must_use]
pub struct Permit {
    id: ManifestId,
    uid: Option<String>,
    cause: Cause,
    holds_data: bool,
}

impl Permit {
    /// The object.
    #[must_use]
    pub const fn id(&self) -> &ManifestId {
        &self.id
    }

    /// Its UID. The permit is not valid for another object of the same name.
    #[must_use]
    pub fn uid(&self) -> Option<&str> {
        self.uid.as_deref()
    }

    /// Why it is deleted.
    #[must_use]
    pub const fn cause(&self) -> Cause {
        self.cause
    }

    /// See [`holds_data`].
    #[must_use]
    pub const fn holds_data(&self) -> bool {
        self.holds_data
    }
}

/// What happens to an object.
#[derive(Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Verdict {
    /// It is deleted.
    Delete(Permit),
    /// It belongs to this placement from now on. Nothing else about it changes.
    HandOver(ObjectKey),
    /// It stays, and no longer belongs to the placement.
    Release,
    /// It stays with the placement for now.
    Hold(Hold),
    /// [`Case::contents`] must be filled in first.
    Inspect,
}

/// Why an object stays with its placement for now.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Hold {
    /// It must not be deleted to change an immutable field.
    Immutable,
    /// A later version of its placement contains it.
    Wanted,
    /// This placement may want it.
    Undecided(ObjectKey),
    /// This object owns it, too.
    CoOwned(String),
    /// Its deletion has begun.
    Terminating,
    /// The placement is protected.
    Protected,
    /// The new version is not applied yet.
    NotApplied,
    /// The workloads of the new version are not available yet.
    NotAvailable,
    /// Objects that depend on it are not deleted yet.
    Dependents,
    /// It contains this object of somebody else.
    Contents(String),
    /// It contains this object of another placement.
    Placed(String),
}

impl Hold {
    /// Names the object, why it stays, and the next step if there is one.
    #[must_use]
    pub fn explain(&self, id: &ManifestId) -> String {
        match self {
            Self::Immutable => format!("{id}, which is never deleted to change an immutable field"),
            Self::Wanted => format!("{id}, which stays because the placement selects it again"),
            Self::Undecided(placement) => format!(
                "{id}, which stays until the hub knows whether placement {placement} wants it on this cluster"
            ),
            Self::CoOwned(owner) => format!("{id} can't be deleted: it is also owned by {owner}"),
            Self::Terminating => format!("{id} to be gone"),
            Self::Protected => format!(
                "{id}, which is protected; to delete it, with any data in it, remove the annotation {} from the \
                 placement",
                labels::DELETION_PROTECTION
            ),
            Self::NotApplied => format!("{id}, which stays until the new version is applied"),
            Self::NotAvailable => {
                format!(
                    "{id}, which stays until the workloads of the new version are available and updated"
                )
            }
            Self::Dependents => format!("{id}, which is deleted after the objects that need it"),
            Self::Placed(what) => format!(
                "{id}, which holds {what} that this placement did not create but another one places; to finish, let \
                 another placement select {id}, or delete the other placement, with its data"
            ),
            Self::Contents(what) => format!(
                "{id}, which holds {what} that this placement did not create; move it, or delete it if its data is \
                 not needed; to delete {id} with all data in it, annotate it with {}=true",
                labels::ALLOW_CASCADE
            ),
        }
    }
}

/// Decides about an object that its placement no longer places on a cluster, or can't update there. See the module.
#[must_use]
pub fn decide(case: &Case<'_>) -> Verdict {
    let Some(cause) = case.cause else {
        return Verdict::Release;
    };
    let objection = match cause {
        Cause::Replaced => against_recreation(case),
        _ => for_others(case, cause)
            .or_else(|| too_early(case, cause).map(Verdict::Hold))
            .or_else(|| for_contents(case)),
    };
    objection.unwrap_or_else(|| {
        Verdict::Delete(Permit {
            id: case.id.clone(),
            uid: case.uid.map(str::to_owned),
            cause,
            holds_data: case.holds_data,
        })
    })
}

fn against_recreation(case: &Case<'_>) -> Option<Verdict> {
    // A Job gets a new template without a deletion on the hub.
    let is_protected = match is_job(case.id) {
        true => case.protection == Protection::All,
        false => case.protection != Protection::Off,
    };
    if case.holds_data || case.is_kept || case.is_adopted || is_protected {
        return Some(Verdict::Hold(Hold::Immutable));
    }
    (is_job(case.id) && case.has_dependents).then_some(Verdict::Hold(Hold::Dependents))
}

/// The verdict if somebody still has a use for the object. It does not wait for the rollout: otherwise two placements
/// that swap objects would wait for each other.
fn for_others(case: &Case<'_>, cause: Cause) -> Option<Verdict> {
    let wanting = || {
        case.wants.iter().filter_map(|want| match want {
            Want::Wanted(placement) if !is_own(case.id) => Some(placement),
            Want::Wanted(_) | Want::Undecided(_) => None,
        })
    };
    if wanting().any(|placement| placement == case.placement) {
        return Some(Verdict::Hold(Hold::Wanted));
    }
    if let Some(heir) = wanting().min().filter(|_| !case.is_terminating) {
        return Some(Verdict::HandOver(heir.clone()));
    }
    // Earlier versions placed the hub's own objects. They are released, because they would be deleted with their owner.
    if case.is_adopted || case.is_kept || is_own(case.id) {
        return Some(Verdict::Release);
    }
    match &case.co_owner {
        CoOwner::Nobody => None,
        CoOwner::Other(owner) if cause.is_pruning() => {
            Some(Verdict::Hold(Hold::CoOwned(owner.clone())))
        }
        CoOwner::Work | CoOwner::Other(_) => Some(Verdict::Release),
    }
}

fn too_early(case: &Case<'_>, cause: Cause) -> Option<Hold> {
    let undecided = case.wants.iter().find_map(|want| match want {
        Want::Undecided(placement) => Some(placement),
        Want::Wanted(_) => None,
    });
    let is_protected = match cause {
        Cause::PlacementDeleted => case.protection != Protection::Off,
        Cause::Removed | Cause::Override | Cause::Deselected => case.protection == Protection::All,
        Cause::Replaced | Cause::Evicted | Cause::Purged => false,
    };
    if case.is_terminating {
        Some(Hold::Terminating)
    } else if let Some(placement) = undecided {
        Some(Hold::Undecided(placement.clone()))
    } else if is_protected {
        Some(Hold::Protected)
    } else if cause.is_pruning() && case.rollout == Rollout::Applying {
        Some(Hold::NotApplied)
    } else if cause.is_pruning()
        && case.rollout == Rollout::Applied
        && (case.holds_data || is_mounted(case.id))
    {
        Some(Hold::NotAvailable)
    } else {
        case.has_dependents.then_some(Hold::Dependents)
    }
}

fn for_contents(case: &Case<'_>) -> Option<Verdict> {
    match &case.contents {
        _ if !is_container(case.id) => None,
        Contents::Unknown => Some(Verdict::Inspect),
        Contents::Staying => Some(Verdict::Release),
        Contents::Foreign(what) => Some(Verdict::Hold(Hold::Contents(what.clone()))),
        Contents::Placed(what) => Some(Verdict::Hold(Hold::Placed(what.clone()))),
        Contents::Nothing => None,
    }
}

/// Whether an annotation leaves an object on the clusters, whatever happens to it on the hub.
#[must_use]
pub fn is_kept(object: &Value) -> bool {
    let annotations = &object["metadata"]["annotations"];
    keeps(|key| annotations[key].as_str())
}

/// As [`is_kept`], for a function that looks up annotations. Only `false` turns `windlass.dev/keep` off: any other
/// value shows that somebody wants it. Helm ignores case and spaces in its value.
pub fn keeps<'a>(annotation: impl Fn(&str) -> Option<&'a str>) -> bool {
    annotation(labels::KEEP).is_some_and(|value| value != "false")
        || annotation(labels::HELM_RESOURCE_POLICY)
            .is_some_and(|value| value.trim().eq_ignore_ascii_case("keep"))
}

/// Whether deleting an object may delete data that the hub can't restore.
#[must_use]
pub fn holds_data(id: &ManifestId, object: &Value) -> bool {
    match (id.group.as_str(), id.kind.as_str()) {
        ("", "PersistentVolumeClaim" | "PersistentVolume")
        | ("snapshot.storage.k8s.io", "VolumeSnapshot" | "VolumeSnapshotContent") => true,
        ("apps", "StatefulSet") => {
            object["spec"]["persistentVolumeClaimRetentionPolicy"]["whenDeleted"] == "Delete"
        }
        _ => is_container(id),
    }
}

/// Whether an object contains others that are deleted with it.
#[must_use]
pub fn is_container(id: &ManifestId) -> bool {
    matches!(
        (id.group.as_str(), id.kind.as_str()),
        ("", "Namespace") | ("apiextensions.k8s.io", "CustomResourceDefinition")
    )
}

/// Whether an object is a Job.
#[must_use]
pub fn is_job(id: &ManifestId) -> bool {
    id.group == "batch" && id.kind == "Job"
}

/// Whether the Pods of an earlier version may still need an object.
fn is_mounted(id: &ManifestId) -> bool {
    id.group.is_empty() && matches!(id.kind.as_str(), "ConfigMap" | "Secret")
}

/// Whether the availability of an object shows that the Pods of the earlier version are gone. Custom resources count,
/// because many of them run Pods.
#[must_use]
pub fn is_workload(id: &ManifestId) -> bool {
    match id.group.as_str() {
        "" => matches!(id.kind.as_str(), "Pod" | "ReplicationController"),
        "apps" | "batch" => true,
        "autoscaling" | "policy" => false,
        group => !group.ends_with(".k8s.io"),
    }
}

#[cfg(test)]
#[path = "deletion_test.rs"]
mod tests;
