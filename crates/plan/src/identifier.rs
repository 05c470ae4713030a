//! Converts object identifiers between `ResourceIdentifier` (in statuses) and `ManifestId` (in plans).

use serde_json::Value;
use windlass_api::placement::{EnvelopeIdentifier, ResourceIdentifier};
use windlass_objects::manifest::{Manifest, ManifestId};

/// The identifier of a manifest's object, as statuses show it.
#[must_use]
pub fn identifier(manifest: &Manifest) -> ResourceIdentifier {
    identifier_of(&manifest.id)
}

/// Converts a manifest ID to the identifier that statuses show.
#[must_use]
pub fn identifier_of(id: &ManifestId) -> ResourceIdentifier {
    ResourceIdentifier {
        group: Some(id.group.clone()).filter(|group| !group.is_empty()),
        version: id.version.clone(),
        kind: id.kind.clone(),
        name: id.name.clone(),
        namespace: id
            .namespace
            .clone()
            .filter(|namespace| !namespace.is_empty()),
        envelope: None,
    }
}

/// Converts an identifier from a status to a manifest ID.
#[must_use]
pub fn id_of(object: &ResourceIdentifier) -> ManifestId {
    ManifestId {
        group: object.group.clone().unwrap_or_default(),
        version: object.version.clone(),
        kind: object.kind.clone(),
        namespace: object.namespace.clone(),
        name: object.name.clone(),
    }
}

/// The identifier of a JSON object, as statuses show it.
pub fn identifier_in(object: &Value) -> ResourceIdentifier {
    let id = windlass_objects::ObjectId::of(object);
    ResourceIdentifier {
        group: Some(id.group.to_owned()).filter(|group| !group.is_empty()),
        version: id.version.to_owned(),
        kind: id.kind.to_owned(),
        name: id.name.to_owned(),
        namespace: id.namespace.map(str::to_owned),
        envelope: None,
    }
}

/// The identifier of a delivered object, with the envelope that it came in.
pub(crate) fn placed_identifier(
    id: &ManifestId,
    envelope: Option<&EnvelopeIdentifier>,
) -> ResourceIdentifier {
    ResourceIdentifier {
        envelope: envelope.cloned(),
        ..identifier_of(id)
    }
}
