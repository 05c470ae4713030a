//! Reads a repository with either protocol, classic or OCI.

use crate::catalogue::{Catalogue, InUse, Pending};
use crate::failure::Failure;
use crate::helm::{self, Validators};
use crate::oci::{self, KnownTags};
use crate::source::{Protocol, Source};

/// The result of reading a repository.
#[derive(Clone, Debug, PartialEq)]
pub enum Reading {
    /// The index has not changed since the validators were issued.
    Unchanged,
    /// The repository's contents were read.
    Read {
        /// The charts in the repository.
        catalogue: Catalogue,
        /// The validators to send with the next read, or `None` for a registry.
        validators: Option<Validators>,
        /// Versions whose details have not been fetched yet.
        pending: Pending,
    },
}

/// Data from the previous read, used to avoid requests.
#[derive(Clone, Debug, Default)]
pub struct Before {
    /// The validators of a classic repository, if its last catalogue is still valid.
    pub validators: Option<Validators>,
    /// The known tags of a registry. Leave it empty to fetch everything again.
    pub tags: KnownTags,
}

/// Reads the charts and versions of a repository.
///
/// # Errors
/// The errors of [`helm::read`] or [`oci::read`].
pub async fn read(source: &Source, in_use: &InUse, before: &Before) -> Result<Reading, Failure> {
    match source.protocol {
        Protocol::Helm => {
            let known = before.validators.as_ref();
            let limits = helm::Limits::default();
            Ok(match helm::read(source, in_use, known, &limits).await? {
                helm::Reading::Unchanged => Reading::Unchanged,
                helm::Reading::Read {
                    catalogue,
                    validators,
                    ..
                } => Reading::Read {
                    catalogue,
                    validators: Some(validators),
                    pending: Pending::default(),
                },
            })
        }
        Protocol::Oci => {
            let limits = oci::Limits::default();
            let reading = oci::read(source, in_use, &before.tags, &limits).await?;
            Ok(Reading::Read {
                catalogue: reading.catalogue,
                validators: None,
                pending: Pending {
                    number: reading.pending,
                    cause: reading.cause,
                },
            })
        }
    }
}
