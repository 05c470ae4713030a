//! Helpers for the tests of several modules.

use crate::manifest::ManifestId;

/// Returns an ID with version v1 and no name.
pub(crate) fn id(group: &str, kind: &str) -> ManifestId {
    ManifestId {
        group: group.into(),
        version: "v1".into(),
        kind: kind.into(),
        ..Default::default()
    }
}
