//! Troubles of a server that still answers.

use crate::refusal::StatusError;

/// Makes a server refuse to create and change objects. Leases and access reviews are exempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteFault {
    /// An admission webhook for all resources can't be reached.
    WebhookDown,
    /// Storage is full for this resource, such as `configmaps`, or for all.
    StorageFull(Option<&'static str>),
}

impl WriteFault {
    /// Fails if the fault concerns a request. `verb` is its letter.
    pub(crate) fn check(self, verb: char, resource: &str) -> Result<(), StatusError> {
        if !"cup".contains(verb) || resource == "leases" || resource.ends_with("reviews") {
            return Ok(());
        }
        let message = match self {
            Self::StorageFull(Some(full)) if full != resource => return Ok(()),
            Self::StorageFull(_) => "etcdserver: mvcc: database space exceeded",
            Self::WebhookDown => {
                "Internal error occurred: failed calling webhook \"check.example.com\": failed to call webhook: \
                 service \"policy-engine\" not found"
            }
        };
        Err(StatusError::internal_error(message))
    }
}
