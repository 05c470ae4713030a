//! Reads a repository with either protocol, classic or OCI.

use crate::catalogue::{InUse, Reading, Validators};
use crate::failure::Failure;
use crate::helm;
use crate::oci::{self, KnownTags};
use crate::source::{Protocol, Source};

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
            helm::read(source, in_use, known, &helm::Limits::default()).await
        }
        Protocol::Oci => {
            let limits = oci::Limits::default();
            let reading = oci::read(source, in_use, &before.tags, &limits).await?;
            Ok(Reading::Read {
                catalogue: reading.catalogue,
                validators: None,
                pending: reading.pending,
            })
        }
    }
}
