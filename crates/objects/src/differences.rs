//! Differences between an object on a cluster and its manifest, as a status reports them.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use windlass_api::placement::{EnvelopeIdentifier, PatchDetail};
use windlass_api::text;

use crate::manifest::ManifestId;

/// Replaces the values of Secrets in a status. KubeFleet's agent uses the same text.
pub const REDACTED: &str = "(redacted for security reasons)";
/// The path that stands for a whole object.
pub const WHOLE_OBJECT: &str = "/";

/// The fields of one object that differ.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FieldDiffs {
    /// The first differences, in order.
    pub listed: Vec<PatchDetail>,
    /// The number of differences that are not listed.
    pub omitted: usize,
    /// The cluster rejected the dry run, so the result is an estimate.
    pub is_degraded: bool,
}

impl FieldDiffs {
    /// Returns the difference for an object that is missing on the cluster.
    #[must_use]
    pub fn missing() -> Self {
        let whole = PatchDetail {
            path: WHOLE_OBJECT.to_owned(),
            value_in_hub: Some("(the whole object)".to_owned()),
            value_in_member: None,
        };
        Self {
            listed: vec![whole],
            ..Self::default()
        }
    }

    /// Whether no difference is listed.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.listed.is_empty()
    }

    /// Returns the first path and the number of remaining fields, for use in a message.
    #[must_use]
    pub fn summary(&self) -> String {
        let first = self.listed.first().map_or("", |first| &first.path);
        match self.listed.len().saturating_sub(1) + self.omitted {
            0 => first.to_owned(),
            more => format!("{first} and {}", text::count(more, "more field")),
        }
    }
}

/// The status list that reports an object's differences.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiffKind {
    /// `driftedPlacements`: the manifest was applied, and the object differs from it now.
    Drift,
    /// `diffedPlacements`: the manifest was only compared.
    Diff,
}

/// An object that differs from its manifest.
#[derive(Clone, Debug)]
pub struct ObjectDiff {
    /// The object that differs.
    pub id: ManifestId,
    /// The envelope that contains the object, if any.
    pub envelope: Option<Arc<EnvelopeIdentifier>>,
    /// The status list that reports the object.
    pub kind: DiffKind,
    /// The live object's generation: 0 if its kind has no generations, `None` if the object does not exist.
    pub generation: Option<i64>,
    /// The fields that differ. Empty only for a degraded result, in which case no status list reports the object.
    pub fields: Arc<FieldDiffs>,
}

/// Whether the value at a path must never be shown. That includes the annotations of a Secret, because tools copy
/// its data there.
#[must_use]
pub fn is_secret(group: &str, kind: &str, path: &str) -> bool {
    let is_public = [WHOLE_OBJECT, "/type", "/immutable"].contains(&path)
        || path.starts_with("/metadata/labels");
    group.is_empty() && kind == "Secret" && !is_public
}

/// Replaces the values of a difference if they are secret.
pub fn redact(group: &str, kind: &str, detail: &mut PatchDetail) {
    if is_secret(group, kind, &detail.path) {
        hide_values(detail);
    }
}

/// Replaces both values of a difference.
pub fn hide_values(detail: &mut PatchDetail) {
    for value in detail
        .value_in_hub
        .iter_mut()
        .chain(&mut detail.value_in_member)
    {
        REDACTED.clone_into(value);
    }
}
