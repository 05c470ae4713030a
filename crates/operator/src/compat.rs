//! Released items that the product no longer uses. They only keep existing programs compiling.

use crate::reasons::Type;

impl Type {
    /// The types that every status has.
    pub const STANDING: [Self; 5] = [
        Self::ConfigurationValid,
        Self::Progressing,
        Self::Available,
        Self::Ready,
        Self::Degraded,
    ];
}

pub(crate) mod objects {
    use windlass_api::runtime::Runtime;

    use crate::objects::{Deadline, Owned, Variables, objects_with};

    /// As [`objects_with`], with all variables.
    #[must_use]
    pub fn objects(runtime: &Runtime, deadline: Deadline) -> Vec<Owned> {
        objects_with(runtime, deadline, Variables::All)
    }
}

pub(crate) mod owned {
    use kube::api::DynamicObject;
    use windlass_member::manifest::Manifest;

    use crate::objects::Kind;
    use crate::owned::first_difference;

    /// The former name of [`first_difference`].
    #[deprecated(note = "use `first_difference`")]
    #[must_use]
    pub fn astray(kind: Kind, wanted: &Manifest, live: &DynamicObject) -> Option<String> {
        first_difference(kind, wanted, live)
    }
}
