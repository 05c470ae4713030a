//! A copy of an app that a delivery finds on its cluster, and that its binding has not placed there
//! (docs/reference/restores.md#copies-without-a-record).

use serde::{Deserialize, Serialize};

use crate::deletion::{holds_data, is_kept, is_workload};
use crate::manifest::Manifest;
use crate::revision::{Record, Revision};

/// Which of these copies a version may change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum MayReplace {
    /// The cluster has not had its turn.
    Nothing,
    /// A later index would go back, and nobody has asked for that.
    UpToIndex(u64),
    #[default]
    Anything,
}

impl MayReplace {
    #[must_use]
    pub(crate) const fn is_anything(&self) -> bool {
        matches!(self, Self::Anything)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FoundCopy {
    /// Its version, as the text of a [`Record`]. Empty if the cluster records none.
    pub record: String,
    pub is_available: bool,
}

impl FoundCopy {
    /// Its version, unless that was only attempted. A record from Works has neither a digest nor a binding.
    #[must_use]
    pub fn applied_revision(&self) -> Option<Revision> {
        let Record {
            digest, revision, ..
        } = Record::parse(&self.record);
        revision.filter(|it| digest.is_some() || it.binding.is_empty())
    }

    /// Its version, if that came from this placement.
    #[must_use]
    pub fn revision_of(&self, placement_uid: &str) -> Option<Revision> {
        let revision = Record::parse(&self.record).revision;
        revision.filter(|it| it.placement_uid == placement_uid)
    }
}

/// Tells the objects that show that an app runs from those that a removal may leave behind. `app` has all its objects.
pub fn shows_running_app<'a>(mut app: impl Iterator<Item = &'a Manifest>) -> fn(&Manifest) -> bool {
    match app.any(|it| is_workload(&it.id)) {
        true => |it| is_workload(&it.id),
        false => |it| !holds_data(&it.id, &it.object) && !is_kept(&it.object),
    }
}
