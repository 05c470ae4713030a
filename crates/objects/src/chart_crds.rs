//! The objects in a chart's folder `crds/` are a minimum (docs/reference/chart-crds.md). Their authors count on Helm,
//! which only creates what is missing. The hub marks each with its chart and version ([`source`]).
//!
//! The first matching row decides about an object that exists:
//!
//! | the cluster's object | the chart's is applied |
//! |---|---|
//! | was not created by this placement | never |
//! | is from a later version of the chart | never |
//! | has schemas that somebody else has written since | if it is later or adds something, and removes nothing |
//! | is from an earlier version of the chart | yes |
//! | is from the same version, or the two have no order | if it removes nothing |
//!
//! [`crate::deletion`] keeps such an object when a version drops it.

mod gaps;
pub mod source;

use std::cmp::Ordering;
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use windlass_api::text;

use self::gaps::gaps;
pub use self::source::{is_minimum, may_be_minimum};
use crate::manifest::ManifestId;

/// How many gaps a message names.
const NAMED: usize = 3;
/// The most bytes of a message about one object.
const LONGEST: usize = 800;

/// Who has written the object on the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Authorship {
    /// This placement has created it, and has written its schemas.
    Own,
    /// This placement has created it, and somebody else has replaced its schemas.
    Edited,
    /// Somebody else has created it.
    Foreign,
}

/// What happens to an object that exists.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CrdAction {
    Apply,
    /// It stays as it is. There is a cause if the status must say so.
    Keep(Option<KeepCause>),
}

/// Why a cluster keeps a CRD in place of the chart's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum KeepCause {
    /// Somebody else has created it.
    Foreign { lacks: String },
    /// It is from a later version of the chart.
    Later { lacks: String },
    /// The chart's would remove something.
    Diverged { removes: String },
    /// The chart's drops a version in which resources may still be stored, and which the cluster no longer writes.
    StoredVersion { version: String },
    /// The chart's drops the version in which the cluster stores its resources.
    StorageVersion { version: String },
    /// The cluster rejects the chart's.
    Rejected { why: String },
}

/// Decides by the module's table.
#[must_use]
pub fn decide(manifest: &Value, live: &Value, authorship: Authorship) -> CrdAction {
    let lacks = || first_gaps(live, manifest);
    let order = source::compare_versions(manifest, live);
    match (authorship, order) {
        (Authorship::Foreign, _) => {
            CrdAction::Keep(lacks().map(|lacks| KeepCause::Foreign { lacks }))
        }
        (_, Some(Ordering::Less)) => {
            CrdAction::Keep(lacks().map(|lacks| KeepCause::Later { lacks }))
        }
        (Authorship::Own, Some(Ordering::Greater)) => CrdAction::Apply,
        // Somebody has only added to what the chart asks for.
        (Authorship::Edited, None | Some(Ordering::Equal)) if lacks().is_none() => {
            CrdAction::Keep(None)
        }
        _ => match first_gaps(manifest, live) {
            Some(removes) => CrdAction::Keep(Some(KeepCause::Diverged { removes })),
            None => CrdAction::Apply,
        },
    }
}

/// What a CRD lacks of another one, for a message. The order stays, because missing versions matter most.
fn first_gaps(crd: &Value, other: &Value) -> Option<String> {
    let all = gaps(crd, other);
    let named = all[..all.len().min(NAMED)].join(", ");
    match all.len().saturating_sub(NAMED) {
        0 => (!all.is_empty()).then_some(named),
        more => Some(format!("{named} and {more} more")),
    }
}

impl KeepCause {
    /// The cause if a manifest drops a version in which the cluster may have stored resources. Every server refuses that.
    #[must_use]
    pub fn of_stored_versions(manifest: &Value, live: &Value) -> Option<Self> {
        let stored = live["status"]["storedVersions"].as_array()?.iter();
        let mut dropped = stored
            .filter_map(Value::as_str)
            .filter(|name| gaps::find_version(manifest, name).is_none());
        let is_storage =
            |name: &&str| gaps::find_version(live, name).is_some_and(|it| it["storage"] == true);
        let storage = dropped.clone().find(is_storage).map(str::to_owned);
        match storage {
            Some(version) => Some(Self::StorageVersion { version }),
            None => dropped.next().map(|it| Self::StoredVersion {
                version: it.to_owned(),
            }),
        }
    }
}

/// A CRD that a cluster keeps although the chart's has more.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct KeptCrd {
    pub id: ManifestId,
    pub cause: KeepCause,
}

impl fmt::Display for KeptCrd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rest = match &self.cause {
            KeepCause::Foreign { lacks } => format!(
                "lacks {lacks}, and stays because this Addon did not create it; upgrade it with the tool that manages \
                 it, or apply the chart's on the cluster"
            ),
            KeepCause::Later { lacks } => {
                format!("lacks {lacks}, and stays because it is from a later version of the chart")
            }
            KeepCause::Diverged { removes } => format!(
                "stays, because the chart's would remove {removes}; if no resource needs that, apply the chart's on \
                 the cluster"
            ),
            KeepCause::StoredVersion { version } => format!(
                "is not upgraded, because the chart's drops {version}, in which resources may be stored; write each \
                 resource again, and then remove {version} from its status.storedVersions"
            ),
            KeepCause::StorageVersion { version } => format!(
                "is not upgraded, because the chart's drops {version}, in which the cluster stores its resources; \
                 first go to a version of the chart that has {version} and stores another, or delete it on the \
                 cluster with all its resources"
            ),
            KeepCause::Rejected { why } => {
                format!("is not upgraded, because the cluster rejects the chart's: {why}")
            }
        };
        write!(f, "{} {}", self.id, text::shortened(&rest, LONGEST))
    }
}

#[cfg(test)]
mod tests;
