//! The notes about what a cluster keeps because it can only go forward
//! (docs/reference/drift.md#what-can-only-go-forward).

use std::fmt;

use serde::{Deserialize, Serialize};
use windlass_api::text;

use crate::manifest::ManifestId;

/// The most bytes of a note.
const LONGEST: usize = 800;

/// What an object keeps although its manifest says otherwise.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum OneWay {
    /// The size of a claim.
    Size(String),
    /// The API version in which a definition stores its resources.
    StorageVersion(String),
    /// The other API versions in which resources may still be stored.
    StoredVersions(Vec<String>),
    /// The field `immutable` of a ConfigMap or Secret.
    Immutable,
    /// All its content, because the cluster refuses the manifest of a rollback with this message.
    Content(String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct KeptValue {
    pub id: ManifestId,
    pub value: OneWay,
}

impl fmt::Display for KeptValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rest = match &self.value {
            OneWay::Size(size) => format!(
                "keeps its size of {size}, because a claim can't shrink; put that size into the next version"
            ),
            OneWay::StorageVersion(version) => format!(
                "keeps {version} as its storage version, because resources may be stored in it; put {version} into \
                 the next version of the definition"
            ),
            OneWay::StoredVersions(versions) => format!(
                "keeps {0}, in which resources may be stored; write each resource again, and then remove {0} from \
                 its status.storedVersions",
                text::list(versions)
            ),
            OneWay::Immutable => {
                "stays immutable, because that can't be undone; to change its data, give it another name".to_owned()
            }
            OneWay::Content(why) => format!("is not rolled back: {why}"),
        };
        write!(f, "{} {}", self.id, text::shortened(&rest, LONGEST))
    }
}
