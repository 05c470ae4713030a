//! `--max-unreachable`: how many unreachable clusters `windlass wait` accepts.

use std::str::FromStr;

use windlass_aggregator::reachable::mark_of;
use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::placement::PlacementStatus;
use windlass_api::registry::reasons::READY_WHERE_REACHABLE;
use windlass_status::omissions::omitted_clusters;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MaxUnreachable {
    Clusters(usize),
    Percent(usize),
}

impl FromStr for MaxUnreachable {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parsed = match text.strip_suffix('%') {
            Some(number) => number.parse().ok().filter(|n| *n <= 100).map(Self::Percent),
            None => text.parse().ok().map(Self::Clusters),
        };
        parsed.ok_or("use a number of clusters, or a whole percentage from 0% to 100%")
    }
}

/// How many of the selected clusters are unreachable.
#[derive(Clone, Copy)]
pub(crate) struct UnreachableCount {
    pub unreachable: usize,
    pub total: usize,
}

impl MaxUnreachable {
    pub(crate) const fn is_zero(self) -> bool {
        matches!(self, Self::Clusters(0) | Self::Percent(0))
    }

    /// Reports Ready if the only unfinished clusters are unreachable, and their number is within the limit.
    pub(super) fn apply(
        self,
        found: Readiness,
        UnreachableCount { unreachable, total }: UnreachableCount,
    ) -> Readiness {
        if found.reason != READY_WHERE_REACHABLE {
            return found;
        }
        let allowed = match self {
            Self::Clusters(number) => number,
            Self::Percent(percent) => total * percent / 100,
        };
        if unreachable <= allowed {
            return Readiness::new(State::Ready, &found.reason, &found.message);
        }
        let advice = format!("To accept that, use --max-unreachable {unreachable}.");
        Readiness::new(
            found.state,
            &found.reason,
            &format!("{} {advice}", found.message),
        )
    }
}

/// Returns the numbers of unreachable and of selected clusters, assuming that all reachable ones are done. A truncated
/// status drops finished clusters before unreachable ones. So if it lists no finished cluster, all omitted clusters
/// count as unreachable.
pub(crate) fn count_unreachable(status: &PlacementStatus) -> UnreachableCount {
    let entries = status.placement_statuses.iter().flatten();
    let listed = entries.filter(|entry| entry.cluster_name.is_some());
    let marked = listed.clone().filter_map(mark_of).count();
    let (listed, omitted) = (listed.count(), omitted_clusters(status));
    // Allow one reachable entry: truncation can fill the space of a dropped large entry with a small one.
    let unknown = if listed - marked <= 1 { omitted } else { 0 };
    UnreachableCount {
        unreachable: marked + unknown,
        total: listed + omitted,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreachable_clusters_are_tolerated_up_to_the_limit() {
        for (limit, unreachable, total, is_ready) in [
            ("0", 1, 1, false),
            ("1", 1, 1, true),
            ("1", 2, 100, false),
            ("0%", 1, 5000, false),
            ("99%", 1, 1, false),
            ("100%", 1, 1, true),
            ("10%", 1, 10, true),
            ("10%", 2, 19, false),
        ] {
            let tolerance: MaxUnreachable = limit.parse().unwrap();
            let state = |reason| {
                let found = Readiness::new(State::Reconciling, reason, "");
                tolerance
                    .apply(found, UnreachableCount { unreachable, total })
                    .state
            };
            assert_eq!(
                state(READY_WHERE_REACHABLE) == State::Ready,
                is_ready,
                "{limit} {total}"
            );
            assert_eq!(state("Unreachable"), State::Reconciling);
        }
    }

    #[test]
    fn invalid_max_unreachable_values_are_rejected() {
        for text in ["", "%", "-1", "1.5", "101%", "ten", "5 %"] {
            assert!(text.parse::<MaxUnreachable>().is_err(), "{text}");
        }
    }
}
