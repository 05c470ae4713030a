//! Released items that the product no longer uses. They only keep existing programs compiling.

pub(crate) mod processing {
    use windlass_api::binding::BindingStatus;

    use crate::processing::{Facts, Wake, apply_timeout};

    /// The former name of [`apply_timeout`].
    #[deprecated(note = "use `apply_timeout`")]
    pub fn tell(status: &mut BindingStatus, facts: &Facts<'_>) -> Wake {
        apply_timeout(status, facts)
    }
}
