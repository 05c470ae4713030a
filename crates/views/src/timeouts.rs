//! Processing clocks: when a wait began, and when it times out.

use std::collections::HashMap;

use jiff::{SignedDuration, Timestamp};
use kube_core::ResourceExt;
use windlass_api::binding::BindingStatus;
use windlass_api::conditions::BindingReason;
use windlass_api::member::MemberCluster;
use windlass_api::scoped::{Binding, Placement};
use windlass_status::clock::deadline;
use windlass_status::defaults::timeout;
use windlass_status::freshness::is_unreported;
use windlass_status::processing::reachable_since;

use crate::table;

/// A running processing clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Running {
    /// When the wait began.
    pub since: Timestamp,
    /// Digest of the version in progress.
    pub(crate) digest: Option<String>,
    /// When the wait times out.
    pub ends: Ends,
}

/// When a clock times out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ends {
    /// The clock times out at the given time, which may be in the past.
    At(Timestamp),
    /// The clock has no timeout.
    Never,
    /// The timeout is paused while the cluster is unreachable.
    Paused,
}

impl Ends {
    /// The time of the timeout, if there is one.
    pub const fn deadline(self) -> Option<Timestamp> {
        match self {
            Self::At(at) => Some(at),
            Self::Never | Self::Paused => None,
        }
    }

    /// The label that precedes the deadline, or that replaces it if there is none.
    pub const fn label(self) -> &'static str {
        match self {
            Self::At(_) => "timeout ",
            Self::Never => "no timeout",
            Self::Paused => "timeout paused",
        }
    }
}

impl Running {
    /// Formats how long the clock has been running.
    pub(crate) fn elapsed_text(&self, now: Timestamp) -> String {
        table::age(self.since, now)
    }

    /// The cell of the column TIMES OUT.
    pub(crate) fn timeout_text(&self, now: Timestamp) -> String {
        match self.ends {
            Ends::At(at) if at > now => format!("in {}", table::age(now, at)),
            Ends::At(at) => format!("{} ago", table::age(at, now)),
            Ends::Never => "never".to_owned(),
            Ends::Paused => "paused while silent".to_owned(),
        }
    }
}

/// The cells of the columns WAITING and TIMES OUT.
pub(crate) fn clock_cells(clock: Option<&Running>, now: Timestamp) -> [String; 2] {
    match clock {
        Some(clock) => [clock.elapsed_text(now), clock.timeout_text(now)],
        None => ["-", "-"].map(str::to_owned),
    }
}

/// The running clocks of a placement, by cluster name.
pub type Clocks = HashMap<String, Running>;

/// Computes the running clocks of a placement's clusters.
pub fn of<'a>(
    placement: &Placement,
    bindings: impl Iterator<Item = &'a Binding>,
    clusters: impl Iterator<Item = &'a MemberCluster>,
) -> Clocks {
    let limit = timeout(placement.spec.strategy.as_ref());
    let reachable: HashMap<String, Timestamp> = clusters
        .filter_map(|cluster| Some((cluster.name_any(), reachable_since(cluster)?)))
        .collect();
    let awaited = statuses_awaiting_agent(placement);
    bindings
        .filter(|binding| binding.metadata.deletion_timestamp.is_none())
        .filter_map(|binding| {
            let cluster = &binding.spec.target_cluster;
            let stored = binding.status.as_ref();
            let stored = stored.filter(|status| status.processing_since.is_some());
            let awaited = awaited.get(cluster.as_str());
            let awaited = awaited.filter(|_| stored.is_none() || is_unreported(binding));
            let status = awaited.or(stored)?;
            let running = running_clock(status, limit, reachable.get(cluster).copied())?;
            Some((cluster.clone(), running))
        })
        .collect()
}

/// The clocks of clusters whose agents have not reported yet. Their bindings have no status until the first report.
fn statuses_awaiting_agent(placement: &Placement) -> HashMap<&str, BindingStatus> {
    let status = placement.status.iter();
    let entries = status.flat_map(|status| status.placement_statuses.iter().flatten());
    entries
        .filter_map(|entry| {
            let waiting = entry.conditions.iter().flatten().find(|condition| {
                matches!(
                    BindingReason::parse(&condition.reason),
                    Some(BindingReason::ApplyInProgress | BindingReason::DiffReportInProgress)
                )
            })?;
            let status = BindingStatus {
                processing_since: Some(waiting.last_transition_time.clone()),
                ..BindingStatus::default()
            };
            Some((entry.cluster_name.as_deref()?, status))
        })
        .collect()
}

/// Computes a clock as the hub does: from `processingSince`, or from when the cluster became reachable again.
fn running_clock(
    status: &BindingStatus,
    limit: Option<SignedDuration>,
    reachable: Option<Timestamp>,
) -> Option<Running> {
    let since = status.processing_since.as_ref()?.0;
    let ends = |from: Timestamp| deadline(from, limit).map_or(Ends::Never, Ends::At);
    let ends = match reachable {
        Some(reachable) => ends(since.max(reachable)),
        // Keep reporting a timeout that has already occurred.
        None if status.state.timed_out => ends(since),
        None if limit.is_none() => Ends::Never,
        None => Ends::Paused,
    };
    Some(Running {
        since,
        digest: status.processing_digest.clone(),
        ends,
    })
}

/// Whether a clock runs for any cluster. If not, the caller needs no MemberClusters.
pub fn any_running(placement: &Placement, bindings: &[Binding]) -> bool {
    let mut statuses = bindings
        .iter()
        .filter_map(|binding| binding.status.as_ref());
    statuses.any(|status| status.processing_since.is_some())
        || !statuses_awaiting_agent(placement).is_empty()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn at(text: &str) -> Timestamp {
        format!("2026-01-01T00:{text}Z").parse().unwrap()
    }

    #[test]
    fn timeout_counts_only_while_the_cluster_is_reachable() {
        let late = json!({"timedOut": true});
        let ten = Some(SignedDuration::from_mins(10));
        let rows = [
            ("it answers", ten, Some("00:00"), json!({}), "in 8m"),
            ("since it came back", ten, Some("03:00"), json!({}), "in 9m"),
            ("it is over", ten, Some("00:00"), late.clone(), "in 8m"),
            (
                "it does not answer",
                ten,
                None,
                json!({}),
                "paused while silent",
            ),
            ("it had timed out before", ten, None, late, "in 8m"),
            ("no limit", None, Some("00:00"), json!({}), "never"),
            ("no limit, no answer", None, None, json!({}), "never"),
        ];
        for (what, limit, reachable, state, expected) in rows {
            let status = serde_json::from_value(json!({
                "processingSince": "2026-01-01T00:02:00Z", "processingDigest": "d", "state": state,
            }))
            .unwrap();
            let running = running_clock(&status, limit, reachable.map(at)).unwrap();
            assert_eq!(running.timeout_text(at("04:00")), expected, "{what}");
            assert_eq!(running.elapsed_text(at("04:00")), "2m", "{what}");
        }
        let ended = Running {
            since: at("00:00"),
            digest: None,
            ends: Ends::At(at("01:00")),
        };
        assert_eq!(ended.timeout_text(at("01:30")), "30s ago");
        let stands = BindingStatus::default();
        assert_eq!(running_clock(&stands, ten, Some(at("00:00"))), None);
    }

    #[test]
    fn deleted_binding_has_no_processing_clock() {
        let binding = |cluster: &str, deleted: bool| -> Binding {
            let mut binding: Binding = serde_json::from_value(json!({
                "metadata": {"name": cluster},
                "spec": {"targetCluster": cluster, "resourceSnapshotName": "s", "state": "Bound",
                         "schedulingPolicySnapshotName": "p",
                         "clusterDecision": {"clusterName": cluster, "selected": true, "reason": ""}},
                "status": {"processingSince": "2026-01-01T00:02:00Z"},
            }))
            .unwrap();
            if deleted {
                binding.metadata.deletion_timestamp = Some(windlass_api::Time(at("03:00")));
            }
            binding
        };
        let placement: Placement = serde_json::from_value(json!({
            "metadata": {"name": "web"},
            "spec": {"resourceSelectors": [], "strategy": {"timeout": "1h"}},
        }))
        .unwrap();
        let clusters: Vec<MemberCluster> = vec![
            serde_json::from_value(json!({
                "metadata": {"name": "east"},
                "spec": {"identity": {"kind": "User", "name": "u"}},
                "status": {"conditions": [{"type": "Healthy", "status": "True", "reason": "", "message": "",
                                           "lastTransitionTime": "2026-01-01T00:00:00Z"}]},
            }))
            .unwrap(),
        ];
        let clocks = of(
            &placement,
            [
                binding("east", false),
                binding("north", false),
                binding("west", true),
            ]
            .iter(),
            clusters.iter(),
        );
        let ends = |cluster: &str| clocks.get(cluster).map(|running| running.ends);
        let in_an_hour: Timestamp = "2026-01-01T01:02:00Z".parse().unwrap();
        assert_eq!(ends("east"), Some(Ends::At(in_an_hour)));
        assert_eq!(ends("north"), Some(Ends::Paused));
        assert_eq!(ends("west"), None);
    }
}
