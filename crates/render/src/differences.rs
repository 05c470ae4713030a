//! How an object on a cluster differs from its manifest, in the form of a status.

use std::sync::Arc;

use windlass_api::placement::{EnvelopeIdentifier, PatchDetail};
use windlass_api::text;

use crate::manifest::ManifestId;

/// Stands for a value of a Secret. KubeFleet's agent uses the same text.
pub const REDACTED: &str = "(redacted for security reasons)";
/// The path that stands for a whole object.
pub const WHOLE_OBJECT: &str = "/";

/// The fields of one object that differ.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FieldDiffs {
    /// The first ones, in order.
    pub listed: Vec<PatchDetail>,
    /// The number of further ones.
    pub omitted: usize,
    /// The cluster rejected the dry run, so the result is an estimate.
    pub is_degraded: bool,
}

impl FieldDiffs {
    /// For an object that the cluster does not have.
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

    /// Whether nothing differs.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.listed.is_empty()
    }

    /// The first path and the number of further ones, for a message.
    #[must_use]
    pub fn summary(&self) -> String {
        let first = self.listed.first().map_or("", |first| &first.path);
        match self.listed.len().saturating_sub(1) + self.omitted {
            0 => first.to_owned(),
            more => format!("{first} and {}", text::count(more, "more field")),
        }
    }
}

/// Which list of a status an object belongs in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiffKind {
    /// `driftedPlacements`: the manifest was applied, and the object differs from it now.
    Drift,
    /// `diffedPlacements`: the manifest was only compared.
    Diff,
}

/// An object that differs from its manifest.
#[derive(Clone, Debug)]
pub struct ObjectDiff {
    /// The object.
    pub id: ManifestId,
    /// The envelope that contains it.
    pub envelope: Option<Arc<EnvelopeIdentifier>>,
    /// The list that it belongs in.
    pub kind: DiffKind,
    /// Its generation on the cluster: 0 if its kind has none, and none if it does not exist.
    pub generation: Option<i64>,
    /// What differs. It is empty only if it is degraded, and the object is then in no list.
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
        for value in detail
            .value_in_hub
            .iter_mut()
            .chain(&mut detail.value_in_member)
        {
            REDACTED.clone_into(value);
        }
    }
}
