//! What the status of a placement says about divided replicas.

use jiff::Timestamp;

/// The state of a placement's division.
#[derive(Debug, Default)]
pub struct DivisionReport {
    pub wake_at: Option<Timestamp>,
}
