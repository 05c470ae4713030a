//! Why an object stays with its placement for now, and how a status says that.

use windlass_api::ObjectKey;
use windlass_api::registry::keys;

use crate::manifest::ManifestId;

/// Why an object stays with its placement for now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Hold {
    /// The object must not be deleted to change an immutable field.
    Immutable,
    /// A later version of the same placement contains the object.
    Wanted,
    /// The given placement may want the object.
    Undecided(ObjectKey),
    /// The object also has the given owner.
    CoOwned(String),
    /// The object is already being deleted.
    Terminating,
    /// The placement has deletion protection.
    Protected,
    /// The new version is not applied yet.
    NotApplied,
    /// The workloads of the new version are not available yet.
    NotAvailable,
    /// Objects that depend on this one still exist.
    Dependents,
    /// The Namespace or CRD contains the given object, which no placement created.
    Contents(String),
    /// The Namespace or CRD contains the given object, which belongs to another placement.
    Placed(String),
    /// The unfinished Pod with the given name refers to the object.
    InUse(String),
}

impl Hold {
    /// Returns a message that names the object, why it stays, and the next step if there is one.
    #[must_use]
    pub fn explain(&self, id: &ManifestId) -> String {
        match self {
            Self::Immutable => format!("{id}, which is never deleted to change an immutable field"),
            Self::Wanted => format!(
                "{id}, which stays because the placement selects it again, or in a later version"
            ),
            Self::Undecided(placement) => format!(
                "{id}, which stays until the hub knows whether placement {placement} wants it on this cluster"
            ),
            Self::CoOwned(owner) => format!("{id} can't be deleted: it is also owned by {owner}"),
            Self::Terminating => format!("{id} to be gone"),
            Self::Protected => format!(
                "{id}, which is protected; to let it go, remove the annotation {} from the \
                 placement",
                keys::DELETION_PROTECTION
            ),
            Self::NotApplied => format!("{id}, which stays until the new version is applied"),
            Self::NotAvailable => {
                format!(
                    "{id}, which stays until the workloads of the new version are available and updated"
                )
            }
            Self::Dependents => format!("{id}, which is deleted after the objects that need it"),
            Self::InUse(pod) => format!("{id}, which stays while Pod {pod} refers to it"),
            Self::Placed(what) => format!(
                "{id}, which holds {what} that this placement did not create but another one places; it stays until \
                 that placement has left the cluster; to finish now, let another placement select {id}"
            ),
            Self::Contents(what) => format!(
                "{id}, which holds {what} that this placement did not create; move it, or delete it; to delete it \
                 with {id}, annotate that with {}=true",
                keys::ALLOW_CASCADE
            ),
        }
    }
}
