//! Released items that the product no longer uses. They only keep existing programs compiling.

use kube_core::ResourceExt;

use crate::division::{REPLICAS, Shares};
use crate::scoped::Binding;

impl Shares {
    /// The record on a binding; none if it has none.
    #[must_use]
    pub fn of(binding: &Binding) -> Option<Result<Self, serde_json::Error>> {
        Some(serde_json::from_str(binding.annotations().get(REPLICAS)?))
    }
}

pub(crate) mod moves {
    use kube_core::ResourceExt;

    use crate::moves::{FAILED_OVER, MOVES_TO};
    use crate::scoped::Binding;

    /// Whether other clusters do the work of a binding's cluster.
    #[must_use]
    pub fn is_failed_over(binding: &Binding) -> bool {
        binding.annotations().contains_key(FAILED_OVER)
    }

    /// Whether a move removes a binding as soon as that is safe.
    #[must_use]
    pub fn is_moving_away(binding: &Binding) -> bool {
        binding.annotations().contains_key(MOVES_TO)
    }
}

pub(crate) mod root {

    /// Served versions of evictions and disruption budgets before `v1` was added.
    #[deprecated(note = "they are served in the versions of SERVED_VERSIONS_OF_OVERRIDES")]
    pub const SERVED_VERSIONS_OF_EVICTIONS: [&str; 2] = ["v1alpha1", "v1beta1"];
}
