//! Released items that the product no longer uses. They only keep existing programs compiling.

pub(crate) mod root {

    /// Served versions of evictions and disruption budgets before `v1` was added.
    #[deprecated(note = "they are served in the versions of SERVED_VERSIONS_OF_OVERRIDES")]
    pub const SERVED_VERSIONS_OF_EVICTIONS: [&str; 2] = ["v1alpha1", "v1beta1"];
}
