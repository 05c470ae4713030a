//! The input of [`decide_deletion`](super::decide_deletion), grouped by where each fact comes from.
//!
//! These structs have no defaults. Build them with literals that name every field, so that the compiler demands a new
//! fact from every path that deletes, or that previews a deletion.
//!
//! | a fact is | how a caller says so | effect |
//! |---|---|---|
//! | not read from the cluster yet | [`SurveyedFact::Unknown`], [`Contents::Unknown`] | no deletion that it could prevent |
//! | not decided by the hub yet | [`Want::Undecided`] | the object is held |
//! | out of the caller's reach | [`OwnerFacts::ASSUMED`], [`SurveyFacts::without_survey`] | the assumption counts |

use serde::{Deserialize, Serialize};
use serde_json::Value;
use windlass_api::ObjectKey;

use super::kinds::may_hold_data_without_claims;
use super::{Cause, CoOwner, Contents, Protection, Rollout, Want, holds_data, is_kept};
use crate::chart_crds::is_minimum;
use crate::data::AffectedVolumes;
use crate::manifest::{ManifestId, is_own};

/// Everything that decides whether one object is deleted.
#[derive(Clone, Debug)]
pub struct DeletionFacts<'a> {
    pub object: ObjectFacts<'a>,
    /// The placement that owns the object now.
    pub placement: &'a ObjectKey,
    pub protection: Protection,
    pub hub: HubFacts,
    pub owners: OwnerFacts,
    pub survey: SurveyFacts,
    /// The rollout progress of the placement's other objects.
    pub rollout: Rollout,
    /// The object need not wait until the new version is available, for example because it is in that version's way.
    pub may_go_first: bool,
    /// Objects that depend on this one still exist. For a Job or a hook, its Pods have not finished.
    pub has_dependents: bool,
    /// An object that this placement leaves is inside the object, or needs it in order to be used again.
    pub serves_left: bool,
}

impl DeletionFacts<'_> {
    /// Whether the object's kind or the survey says that deleting it may delete data.
    #[must_use]
    pub fn has_data(&self) -> bool {
        self.object.holds_data || self.survey.has_volumes()
    }

    pub(super) const fn is_kept(&self) -> bool {
        self.object.is_kept || self.hub.is_kept
    }

    /// Whether the object stays because its deletion would delete data that nobody has named.
    #[must_use]
    pub fn keeps_data(&self) -> bool {
        !self.hub.deletes_data
            && (self.survey.has_bound_volumes() || may_hold_data_without_claims(self.object.id))
    }

    /// Whether the placement is deleted and protected. No placement remains that could hold its objects.
    pub(super) fn leaves_everything(&self) -> bool {
        self.hub.cause == Cause::PlacementDeleted && self.protection != Protection::Off
    }

    /// Why the object is left, if that is the verdict.
    #[must_use]
    pub fn why_left(&self) -> &'static str {
        if self.leaves_everything() {
            "it is protected"
        } else if self.survey.has_bound_volumes() {
            "it holds data"
        } else if self.is_kept() {
            "an annotation keeps it"
        } else if self.keeps_data() {
            "it may hold data"
        } else {
            "other objects may need it"
        }
    }

    /// Why the object is orphaned, if that is the verdict.
    #[must_use]
    pub fn why_orphaned(&self) -> &'static str {
        if self.owners.is_adopted {
            "it existed before, and stays"
        } else if self.is_kept() {
            "an annotation keeps it"
        } else if self.object.is_minimum && self.hub.cause.is_pruning() {
            "it is from a chart's folder crds/, and stays"
        } else if self.owners.co_owner != CoOwner::Nobody {
            "it has another owner, and stays"
        } else if !is_own(self.object.id) {
            "other objects may need it, so it stays"
        } else {
            "the hub needs it"
        }
    }
}

/// What the object itself says.
#[derive(Clone, Debug)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct ObjectFacts<'a> {
    pub id: &'a ManifestId,
    /// The object's UID on the cluster. A manifest has none.
    pub uid: Option<String>,
    /// An annotation keeps the object on the cluster ([`is_kept`]).
    pub is_kept: bool,
    /// The object is from a chart's folder `crds/` ([`crate::chart_crds`]).
    pub is_minimum: bool,
    /// Objects of its kind may hold data ([`holds_data`]).
    pub holds_data: bool,
    pub is_terminating: bool,
}

impl<'a> ObjectFacts<'a> {
    /// Reads a live object or a manifest.
    #[must_use]
    pub fn of(id: &'a ManifestId, object: &Value) -> Self {
        let metadata = &object["metadata"];
        Self {
            id,
            uid: metadata["uid"].as_str().map(str::to_owned),
            is_kept: is_kept(object),
            is_minimum: is_minimum(object),
            holds_data: holds_data(id, object),
            is_terminating: metadata["deletionTimestamp"].is_string(),
        }
    }
}

/// What only the hub knows about the object. It answers an agent's question with these, as JSON.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HubFacts {
    pub cause: Cause,
    /// The placements that want, or may want, the object on this cluster.
    pub wants: Vec<Want>,
    /// The object's last version on the hub had a keep annotation. That version may never have reached the cluster.
    pub is_kept: bool,
    /// The placement must keep the object if it got it in an ownership transfer: a later version adds the object, or
    /// only a flag of the hub excludes it.
    pub keeps_inherited: bool,
    /// A person has named the placement's data for deletion, and no protection prevents that.
    #[serde(default, rename = "retention", with = "retention")]
    pub deletes_data: bool,
}

/// The protocol's words for [`HubFacts::deletes_data`]. Only one of them lets data go.
mod retention {
    use serde::{Deserialize, Deserializer, Serializer};
    use serde_json::Value;

    const OFF: &str = "Off";

    #[allow(
        clippy::trivially_copy_pass_by_ref,
        reason = "serde passes a reference"
    )]
    pub(super) fn serialize<S: Serializer>(deletes: &bool, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(if *deletes { OFF } else { "Unlimited" })
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<bool, D::Error> {
        Ok(Value::deserialize(from)? == OFF)
    }
}

/// What the cluster's inventory and the object's owner references say.
#[derive(Clone, Debug)]
pub struct OwnerFacts {
    /// The object existed before a placement took it over.
    pub is_adopted: bool,
    /// The placement got the object in an ownership transfer, and none of its versions has contained it since.
    pub is_inherited: bool,
    /// The object's owner besides this placement.
    pub co_owner: CoOwner,
}

impl OwnerFacts {
    /// For a caller that can't read the cluster: the placement has created the object, and is its only owner.
    pub const ASSUMED: Self = Self {
        is_adopted: false,
        is_inherited: false,
        co_owner: CoOwner::Nobody,
    };
}

/// A fact that costs requests to the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SurveyedFact<T> {
    /// The cluster has not been asked.
    Unknown,
    Known(T),
}

/// What other objects on the cluster say. A caller reads them only if the verdict is
/// [`Inspect`](super::Verdict::Inspect) without them.
#[derive(Clone, Debug)]
pub struct SurveyFacts {
    /// What the cluster would delete with the object.
    pub volumes: SurveyedFact<AffectedVolumes>,
    /// The other claims among those, with their UIDs. They only go into the permit.
    pub claims: Vec<(ManifestId, String)>,
    /// The name of an unfinished Pod that the object must wait for.
    pub used_by: SurveyedFact<Option<String>>,
    /// The objects inside, if this is a Namespace or CustomResourceDefinition.
    pub contents: Contents,
}

impl SurveyFacts {
    /// The cluster has not been asked anything.
    pub const UNKNOWN: Self = Self {
        volumes: SurveyedFact::Unknown,
        claims: Vec::new(),
        used_by: SurveyedFact::Unknown,
        contents: Contents::Unknown,
    };

    /// For a caller that never surveys the cluster: manifests and reports show all volumes and contents, and no Pod
    /// needs the object.
    #[must_use]
    pub const fn without_survey(volumes: AffectedVolumes, contents: Contents) -> Self {
        Self {
            volumes: SurveyedFact::Known(volumes),
            claims: Vec::new(),
            used_by: SurveyedFact::Known(None),
            contents,
        }
    }

    pub(super) fn has_volumes(&self) -> bool {
        matches!(self.volumes, SurveyedFact::Known(it) if it != AffectedVolumes::None)
    }

    #[must_use]
    pub fn has_bound_volumes(&self) -> bool {
        self.volumes == SurveyedFact::Known(AffectedVolumes::Bound)
    }

    /// Whether a fact is unknown that could prevent a deletion with this cause.
    pub(super) fn is_incomplete(&self, cause: Cause) -> bool {
        // Every field is named, so that a new one must be considered here. Contents have their own rule.
        let Self {
            volumes,
            claims: _,
            used_by,
            contents: _,
        } = self;
        *volumes == SurveyedFact::Unknown || cause.is_pruning() && *used_by == SurveyedFact::Unknown
    }
}
