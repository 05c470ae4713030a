//! Builders for unit tests.

use windlass_render::manifest::ManifestId;

/// The object `a`, without a namespace.
pub(crate) fn id_for(api_version: &str, kind: &str) -> ManifestId {
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    ManifestId {
        group: group.into(),
        version: version.into(),
        kind: kind.into(),
        namespace: None,
        name: "a".into(),
    }
}
