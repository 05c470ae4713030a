//! Why an object stays with its placement for now, and how a status says that.

use jiff::Timestamp;
use windlass_api::ObjectKey;
use windlass_api::registry::keys;

use crate::data::RetainedObject;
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
    /// The object holds data, and its retention has not ended.
    Retained {
        /// When the retention began.
        since: Timestamp,
        /// When it ends.
        until: Timestamp,
    },
    /// A retained object of the same placement needs the object.
    ForRetained,
    /// The Namespace or CRD contains the given object, which another placement retains.
    RetainedInside(String),
    /// The object holds data, and only a rollback has dropped it.
    RolledBack,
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
                "{id}, which is protected; to delete it, with any data in it, remove the annotation {} from the \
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
            &Self::Retained { since, until } => {
                let id = id.clone();
                RetainedObject { id, since, until }.explain()
            }
            Self::ForRetained => format!("{id}, which stays as long as retained data needs it"),
            Self::RetainedInside(what) => format!(
                "{id}, which holds {what} that another placement retains; that placement's status says until when"
            ),
            Self::RolledBack => format!(
                "{id}, which holds data, so a rollback does not delete it; if its data is not needed, delete it on \
                 the cluster"
            ),
            Self::Placed(what) => format!(
                "{id}, which holds {what} that this placement did not create but another one places; it stays until \
                 that placement has left the cluster; to finish now, let another placement select {id}"
            ),
            Self::Contents(what) => format!(
                "{id}, which holds {what} that this placement did not create; move it, or delete it if its data is \
                 not needed; to delete {id} with all data in it, annotate it with {}=true",
                keys::ALLOW_CASCADE
            ),
        }
    }
}
