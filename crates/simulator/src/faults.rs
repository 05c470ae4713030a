//! Troubles of a server that still answers.

use crate::refusal::StatusError;

/// Makes a server refuse writes. Leases and access reviews are exempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteFault {
    /// An admission webhook for this resource, such as `configmaps`, or for all can't be reached.
    WebhookDown(Option<&'static str>),
    /// Storage is full for this resource, or for all.
    StorageFull(Option<&'static str>),
}

impl WriteFault {
    /// Fails if the fault concerns a request. `verb` is its letter.
    pub(crate) fn check(self, verb: char, resource: &str) -> Result<(), StatusError> {
        if !"cupd".contains(verb) || resource == "leases" || resource.ends_with("reviews") {
            return Ok(());
        }
        let message = match self {
            // A deletion frees space.
            Self::StorageFull(_) if verb == 'd' => return Ok(()),
            Self::StorageFull(Some(only)) | Self::WebhookDown(Some(only)) if only != resource => {
                return Ok(());
            }
            Self::StorageFull(_) => "etcdserver: mvcc: database space exceeded",
            Self::WebhookDown(_) => {
                "Internal error occurred: failed calling webhook \"check.example.com\": failed to call webhook: \
                 service \"policy-engine\" not found"
            }
        };
        Err(StatusError::internal_error(message))
    }
}
