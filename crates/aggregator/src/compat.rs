//! Released items that the product no longer uses. They only keep existing programs compiling.

pub(crate) mod root {
    use jiff::Timestamp;

    use crate::reachable::Unreachable;
    use crate::{Aggregate, AggregateView, aggregate_with};

    /// As [`aggregate_with`], if all clusters are reachable.
    #[must_use]
    pub fn aggregate(view: &AggregateView<'_>, now: Timestamp) -> Aggregate {
        aggregate_with(view, &Unreachable::new(), now)
    }
}
