//! Released items that the product no longer uses. They only keep existing programs compiling.

use windlass_api::work::AppliedWork;

use crate::revision::{Record, text_of};

impl Record {
    /// Reads the record of an AppliedWork. The record is empty if `status.digest` is not set.
    #[must_use]
    pub fn of(work: &AppliedWork) -> Self {
        text_of(work).map(Self::parse).unwrap_or_default()
    }
}

pub(crate) mod deletion;

pub(crate) mod report {
    use crate::report::Summary;

    /// The former name of [`Summary`].
    #[deprecated(note = "use `Summary`")]
    pub type Told<'a> = Summary<'a>;
}
