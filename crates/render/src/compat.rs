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

pub(crate) mod immutable {
    use windlass_api::registry::keys;

    use crate::immutable::{RecreateOption, add_immutable_field_advice};
    use crate::manifest::ManifestId;

    /// Appends advice to an API server's message if it is about an immutable field. `applier` is "the hub" or "the
    /// agent".
    #[must_use]
    pub fn with_advice(id: &ManifestId, message: &str, applier: &str) -> String {
        let refusals = ["with its data", "is not recreated", keys::ALLOW_RECREATE];
        let is_refused = refusals.iter().any(|it| message.contains(it));
        let recreation = match is_refused || applier == "the agent" {
            true => RecreateOption::RuledOut,
            false => RecreateOption::NeedsAnnotation,
        };
        add_immutable_field_advice(id, message, applier, recreation)
    }
}

pub(crate) mod report {
    use crate::report::Summary;

    /// The former name of [`Summary`].
    #[deprecated(note = "use `Summary`")]
    pub type Told<'a> = Summary<'a>;
}
