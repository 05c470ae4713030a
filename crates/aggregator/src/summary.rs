//! The summary of a rollout: what blocks it, where, and how far it is. Conditions, events, metrics, update runs and
//! commands all show this one text:
//!
//! ```text
//! Blocked on member-2: Deployment web/app can't pull image "example/web:3" (ImagePullBackOff). 1 of 5 clusters
//! updated, 3 waiting.
//! ```

mod progress;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;

use jiff::Timestamp;
use windlass_api::cause::Cause;
use windlass_api::placement::RolloutStrategyType;
use windlass_api::text;

pub use self::progress::{Progress, Report};
use crate::view::Mode;

/// How many problems a summary explains, and how many clusters it names for each.
const SHOWN: usize = 3;
/// Bytes for all explanations together, so that a summary fits into an event.
const ROOM: usize = 660;

/// The state of a rollout on all selected clusters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    mode: Mode,
    counts: Counts,
    /// The failing clusters, grouped by problem, with the largest group first.
    failing: Vec<ClusterProblemGroup>,
    /// The clusters that have the latest version and don't have it available yet.
    updating: Option<ClusterProblemGroup>,
    /// The waiting clusters whose earlier version is not available.
    unavailable: Option<ClusterProblemGroup>,
    unreachable: Option<ClusterProblemGroup>,
    /// An unreachable cluster uses up part of the rollout's budget, which other clusters need.
    takes_room: bool,
    has_timed_out: bool,
    goal: Goal,
}

/// What the clusters of a summary are heading for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    /// The version on the hub.
    Latest,
    /// The earlier resource snapshot that an update run rolls out.
    Index(u64),
    /// The target of a rollback, with its version if that is the same for all clusters.
    Rollback(Option<u64>),
}

/// How many selected clusters are in each state. Each is counted once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// All selected clusters.
    pub total: usize,
    /// Clusters on which the latest version is available, or its differences are reported.
    pub updated: usize,
    /// Clusters that report a problem.
    pub failing: usize,
    /// Clusters whose version is not available yet.
    pub updating: usize,
    /// Clusters that the rollout has not reached.
    pub waiting: usize,
    /// Clusters that don't answer, regardless of their last report.
    pub unreachable: usize,
}

/// Clusters with the same problem.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ClusterProblemGroup {
    cause: Option<Cause>,
    /// The names of the first few clusters, in natural order.
    names: Vec<String>,
    size: usize,
    /// The problem as the first cluster reports it.
    text: String,
    /// Whether the clusters in the group report different details.
    varies: bool,
}

/// Summarizes the selected clusters, in any order.
#[must_use]
pub fn summarize<'a>(
    mode: Mode,
    strategy: RolloutStrategyType,
    clusters: impl IntoIterator<Item = (&'a str, Progress)>,
) -> Summary {
    let mut counts = Counts::default();
    let (mut failing, mut updating, mut unreachable) = (Vec::new(), Vec::new(), Vec::new());
    let (mut takes_room, mut has_timed_out) = (false, false);
    let mut unavailable = Vec::new();
    for (name, progress) in clusters {
        counts.total += 1;
        match progress {
            Progress::Updated => counts.updated += 1,
            Progress::Waiting => counts.waiting += 1,
            Progress::Unavailable(text) => unavailable.push((name, text)),
            Progress::Updating(text) => updating.push((name, text)),
            Progress::Failing {
                cause,
                text,
                is_final,
            } => {
                has_timed_out |= is_final;
                failing.push((cause, name, text));
            }
            Progress::Unreachable { since, is_awaited } => {
                // In a rolling update, an unreachable cluster counts as unavailable, regardless of its version.
                takes_room |= is_awaited || strategy == RolloutStrategyType::RollingUpdate;
                unreachable.push((name, since));
            }
        }
    }
    (counts.failing, counts.updating) = (failing.len(), updating.len());
    counts.waiting += unavailable.len();
    counts.unreachable = unreachable.len();
    Summary {
        mode,
        counts,
        failing: group_failing_clusters(failing),
        updating: ClusterProblemGroup::of(None, updating),
        unavailable: ClusterProblemGroup::of(None, unavailable),
        unreachable: unreachable_group(&unreachable),
        takes_room,
        has_timed_out,
        goal: Goal::Latest,
    }
}

/// Groups the failing clusters by problem, or by cause if there are too many problems for a summary.
fn group_failing_clusters(failing: Vec<(Cause, &str, String)>) -> Vec<ClusterProblemGroup> {
    let mut problems: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (cause, name, text) in failing {
        let problem = (cause, text.replace(&format!("cluster {name}"), ""));
        problems.entry(problem).or_default().push((name, text));
    }
    let is_detailed = problems.len() <= SHOWN;
    let mut merged: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for ((cause, detail), clusters) in problems {
        let key = (cause, is_detailed.then_some(detail));
        merged.entry(key).or_default().extend(clusters);
    }
    let group = |((cause, _), clusters)| ClusterProblemGroup::of(Some(cause), clusters);
    let mut groups: Vec<ClusterProblemGroup> = merged.into_iter().filter_map(group).collect();
    groups.sort_by(|a, b| {
        let by_name = || text::natural_order(&a.names[0], &b.names[0]);
        b.size.cmp(&a.size).then_with(by_name)
    });
    groups
}

fn unreachable_group(clusters: &[(&str, Timestamp)]) -> Option<ClusterProblemGroup> {
    let first = clusters.iter().map(|(_, since)| *since).min()?;
    let later = match clusters.iter().all(|(_, since)| *since == first) {
        true => "",
        false => " or later",
    };
    let text = format!("unreachable since {first}{later}");
    let clusters = clusters.iter().map(|(name, _)| (*name, text.clone()));
    ClusterProblemGroup::of(Some(Cause::Unreachable), clusters.collect())
}

impl ClusterProblemGroup {
    fn of(cause: Option<Cause>, mut clusters: Vec<(&str, String)>) -> Option<Self> {
        clusters.sort_by(|a, b| text::natural_order(a.0, b.0));
        let (_, first) = clusters.first()?;
        let named = clusters.iter().take(SHOWN);
        Some(Self {
            cause,
            names: named.map(|(name, _)| (*name).to_owned()).collect(),
            size: clusters.len(),
            text: first.clone(),
            varies: clusters.iter().any(|(_, text)| text != first),
        })
    }

    /// Names the group's clusters: "member-2", "a, b and c", "37 clusters" or "2 clusters, such as a".
    fn describe_clusters(&self) -> String {
        let count = text::count(self.size, "cluster");
        match self.names.as_slice() {
            [first, ..] if self.varies => format!("{count}, such as {first}"),
            [only] => only.clone(),
            [first @ .., last] if self.size <= SHOWN => format!("{} and {last}", first.join(", ")),
            _ => count,
        }
    }

    /// Formats the problem as "on member-2: TEXT", with the text shortened to `bytes`.
    fn explain(&self, bytes: usize) -> String {
        let text = text::shortened(self.text.trim_end_matches('.'), bytes);
        match text.is_empty() {
            true => format!("on {}", self.describe_clusters()),
            false => format!("on {}: {text}", self.describe_clusters()),
        }
    }
}

impl Summary {
    /// Says which version the progress of the clusters was judged against.
    #[must_use]
    pub const fn towards(mut self, goal: Goal) -> Self {
        self.goal = goal;
        self
    }

    /// How many clusters are in each state.
    #[must_use]
    pub const fn counts(&self) -> Counts {
        self.counts
    }

    /// Whether every cluster that answers is updated.
    #[must_use]
    pub const fn is_done_where_reachable(&self) -> bool {
        self.counts.updated + self.counts.unreachable == self.counts.total
    }

    /// Whether a cluster has exceeded the timeout with the latest version.
    #[must_use]
    pub const fn has_timed_out(&self) -> bool {
        self.has_timed_out
    }

    /// How many clusters have each problem, including those that are unreachable.
    #[must_use]
    pub fn causes(&self) -> BTreeMap<Cause, usize> {
        let mut causes = BTreeMap::new();
        for group in self.failing.iter().chain(&self.unreachable) {
            if let Some(cause) = group.cause {
                *causes.entry(cause).or_default() += group.size;
            }
        }
        causes
    }

    /// The causes that block the rollout, in the order in which [`Self::blocked`] explains them.
    pub fn blocking(&self) -> impl Iterator<Item = Cause> {
        self.blockers().filter_map(|group| group.cause)
    }

    /// The sentence "Blocked on member-2: …"; none if nothing blocks the rollout.
    #[must_use]
    pub fn blocked(&self) -> Option<String> {
        Self::blocked_message(&self.blockers().collect::<Vec<_>>())
    }

    /// Like [`Self::blocked`], for a caller that waits for every cluster, including unreachable ones.
    #[must_use]
    pub fn blocked_by_any(&self) -> Option<String> {
        Self::blocked_message(
            &self
                .failing
                .iter()
                .chain(&self.unreachable)
                .collect::<Vec<_>>(),
        )
    }

    /// As [`Self::blocked`], with the waiting clusters that are not available. No pause or gate may hide these.
    #[must_use]
    pub fn problems(&self) -> Option<String> {
        let Some(group) = &self.unavailable else {
            return self.blocked();
        };
        Some(match self.blocked() {
            Some(blocked) => format!("{blocked} Not available on {}.", group.describe_clusters()),
            None => format!("Not available {}.", group.explain(self.room_per_group())),
        })
    }

    const fn room_per_group(&self) -> usize {
        match self.updating.is_some() && self.unavailable.is_some() {
            true => ROOM / 2,
            false => ROOM,
        }
    }

    fn blocked_message(groups: &[&ClusterProblemGroup]) -> Option<String> {
        let (shown, rest) = groups.split_at(groups.len().min(SHOWN));
        let bytes = ROOM.checked_div(shown.len())?;
        let mut parts: Vec<String> = shown.iter().map(|group| group.explain(bytes)).collect();
        if !rest.is_empty() {
            let more: usize = rest.iter().map(|group| group.size).sum();
            let causes = rest.iter().filter_map(|group| group.cause);
            let causes: Vec<&str> = causes.map(Cause::as_str).collect();
            let more = text::count(more, "more cluster");
            parts.push(format!("on {more}: {}", causes.join(", ")));
        }
        Some(format!("Blocked {}.", parts.join("; ")))
    }

    fn blockers(&self) -> impl Iterator<Item = &ClusterProblemGroup> {
        let unreachable = self
            .unreachable
            .as_ref()
            .filter(|_| self.is_blocked_by_unreachable());
        self.failing.iter().chain(unreachable)
    }

    /// An unreachable cluster blocks the rollout only if other clusters wait, and none is being updated.
    const fn is_blocked_by_unreachable(&self) -> bool {
        self.takes_room && self.counts.waiting > 0 && self.counts.updating == 0
    }

    /// The sentence "8 of 40 clusters have version 3, 32 waiting."
    #[must_use]
    pub fn counts_sentence(&self) -> String {
        let counts = self.counts;
        // Some of them may never have had the version that a rollback takes away.
        let have = text::agree(counts.updated, "has", "have");
        let done = match (self.mode, self.goal) {
            (_, Goal::Rollback(Some(index))) => format!("{have} version {index}"),
            (_, Goal::Rollback(None)) => format!("{have} an earlier version"),
            (Mode::Apply, Goal::Latest) => "updated".to_owned(),
            (Mode::Apply, Goal::Index(index)) => format!("updated to version {index}"),
            (Mode::ReportDiff, Goal::Latest) => "compared".to_owned(),
            (Mode::ReportDiff, Goal::Index(index)) => format!("compared with version {index}"),
        };
        let total = text::count(counts.total, "cluster");
        let mut parts = vec![format!("{} of {total} {done}", counts.updated)];
        for (number, least, state) in [
            // Omit a count of one, because the summary has already named that cluster.
            (counts.failing, 2, "failing"),
            (counts.updating, 1, "in progress"),
            (counts.waiting, 1, "waiting"),
            (counts.unreachable, 1, "unreachable"),
        ] {
            if number >= least {
                parts.push(format!("{number} {state}"));
            }
        }
        parts.join(", ") + "."
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(problems) = self.problems() {
            write!(out, "{problems} ")?;
        }
        if let Some(group) = self.updating.as_ref().filter(|_| self.failing.is_empty()) {
            write!(
                out,
                "In progress {}. ",
                group.explain(self.room_per_group())
            )?;
        }
        if let Some(group) = self
            .unreachable
            .as_ref()
            .filter(|_| !self.is_blocked_by_unreachable())
        {
            let verb = if group.size == 1 { "has" } else { "have" };
            write!(
                out,
                "{} {verb} been {}. ",
                group.describe_clusters(),
                group.text
            )?;
        }
        out.write_str(&self.counts_sentence())?;
        if self.has_timed_out {
            out.write_str(match self.goal {
                Goal::Rollback(_) => " The rollback has timed out.",
                Goal::Latest | Goal::Index(_) => " The rollout has timed out.",
            })?;
        }
        Ok(())
    }
}
