//! The released form of the deletion decision, which knows nothing about claims, Pods or retention.

use jiff::Timestamp;
use serde_json::Value;
use windlass_api::ObjectKey;

use crate::data::{AffectedVolumes, DataRetention};
use crate::deletion::facts::{DeletionFacts, HubFacts, ObjectFacts, OwnerFacts, SurveyFacts};
use crate::deletion::{
    Cause, CoOwner, Contents, Protection, Rollout, Verdict, Want, decide_deletion,
};
use crate::manifest::ManifestId;

/// The input of [`decide`] for one object.
#[derive(Clone, Debug)]
#[non_exhaustive]
#[allow(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Case<'a> {
    /// The object that may be deleted.
    pub id: &'a ManifestId,
    /// The placement that owns the object now.
    pub placement: &'a ObjectKey,
    /// Why the object should be deleted. `None` if nobody asked for its deletion.
    pub cause: Option<Cause>,
    /// The placements that want, or may want, the object on this cluster.
    pub wants: &'a [Want],
    /// The object's UID on the cluster, if known.
    pub uid: Option<&'a str>,
    /// The object existed before a placement took it over.
    pub is_adopted: bool,
    /// An annotation keeps the object on the cluster ([`crate::deletion::is_kept`]).
    pub is_kept: bool,
    /// Deleting the object may delete data ([`crate::deletion::holds_data`]).
    pub holds_data: bool,
    /// The object has a deletion timestamp.
    pub is_terminating: bool,
    /// Objects that depend on this one still exist. For a Job that must be replaced, its Pods have not finished.
    pub has_dependents: bool,
    /// The object's owner besides this placement.
    pub co_owner: CoOwner,
    /// The objects inside, if this is a Namespace or CustomResourceDefinition.
    pub contents: Contents,
    /// The placement's deletion protection.
    pub protection: Protection,
    /// The rollout progress of the placement's other objects.
    pub rollout: Rollout,
}

impl<'a> Case<'a> {
    /// Creates the case for an object that the placement created. `object` is its manifest or the live object.
    #[must_use]
    pub fn new(
        (id, object): (&'a ManifestId, &'a Value),
        placement: &'a ObjectKey,
        cause: Option<Cause>,
        wants: &'a [Want],
    ) -> Self {
        let facts = ObjectFacts::of(id, object);
        Self {
            id,
            placement,
            cause,
            wants,
            uid: object["metadata"]["uid"].as_str(),
            is_adopted: false,
            is_kept: facts.is_kept,
            holds_data: facts.holds_data,
            is_terminating: facts.is_terminating,
            has_dependents: false,
            co_owner: CoOwner::Nobody,
            contents: Contents::Unknown,
            protection: Protection::Off,
            rollout: Rollout::Available,
        }
    }

    /// The facts for a deletion with this cause.
    #[doc(hidden)]
    #[must_use]
    pub fn facts(&self, cause: Cause) -> DeletionFacts<'a> {
        DeletionFacts {
            object: ObjectFacts {
                is_minimum: false,
                id: self.id,
                uid: self.uid.map(str::to_owned),
                is_kept: self.is_kept,
                holds_data: self.holds_data,
                is_terminating: self.is_terminating,
                retained_since: None,
            },
            placement: self.placement,
            protection: self.protection,
            hub: HubFacts {
                cause,
                wants: self.wants.to_vec(),
                is_kept: false,
                keeps_inherited: false,
                retention: DataRetention::Off,
                is_deleted_on_hub: false,
            },
            owners: OwnerFacts {
                is_adopted: self.is_adopted,
                is_inherited: false,
                co_owner: self.co_owner.clone(),
            },
            survey: SurveyFacts::without_survey(AffectedVolumes::None, self.contents.clone()),
            rollout: self.rollout,
            may_go_first: false,
            has_dependents: self.has_dependents,
            serves_retained: false,
            now: Timestamp::UNIX_EPOCH,
        }
    }
}

/// Decides what happens to an object that its placement no longer places on a cluster, or can't update there.
#[must_use]
pub fn decide(case: &Case<'_>) -> Verdict {
    case.cause.map_or(Verdict::Release, |cause| {
        decide_deletion(&case.facts(cause))
    })
}
