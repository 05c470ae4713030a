//! Decides how long a container that has crashed doesn't count as available, although it is ready again.
//!
//! | last exit | the container must run |
//! |---|---|
//! | after 10 minutes or more, or because the node went down | not at all |
//! | with code 0 after a minute or more, unless a probe is known to fail | not at all |
//! | the first in a row, in one Pod among several | not at all |
//! | any other first exit | twice as long as before, from 15 to 60 s |
//! | a later one | twice as long as before, but at most 60 s longer; at least 15 s per exit, up to 60 s |

use std::time::Duration;

use jiff::Timestamp;
use kube_core::DynamicObject;
use serde::Deserialize;
use windlass_api::cause::Cause;

use super::container::{BACK_OFF_RESET, RECOVERED};
use super::objects::{ContainerStatus, ContainerStatuses, Terminated};
use crate::availability::integer_or_zero;

/// Seconds that each exit adds to the shortest wait. An app that only waited for its database has few of them.
const PER_EXIT: i64 = 15;
/// The reasons of a container that has ended with its node or its runtime.
const LOST: [&str; 2] = ["Unknown", "ContainerStatusUnknown"];

/// The last exit of each container of a Pod. It decodes from the Pod's status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Option<ContainerStatuses>")]
pub struct PodCrashes(Box<[ContainerExit]>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct ContainerExit {
    container: String,
    kind: ExitKind,
    /// How often the container has ever exited.
    exits: i64,
    /// How many exits came before the present row of one kind. The status doesn't say, so only a watch finds any.
    earlier_exits: i64,
    /// How many seconds the container had run.
    last_run: i64,
    is_running: bool,
    restarted: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ExitKind {
    /// After a long run, or with the node.
    Harmless,
    /// A worker has ended on purpose, or a server has shut down because its probe failed. Their statuses are the same.
    Clean,
    Crash,
}

impl ExitKind {
    fn of(exit: &Terminated, last_run: i64) -> Self {
        if last_run >= BACK_OFF_RESET || LOST.contains(&&*exit.reason) {
            Self::Harmless
        } else if last_run >= RECOVERED && exit.exit_code == 0 && exit.reason != "OOMKilled" {
            Self::Clean
        } else {
            Self::Crash
        }
    }
}

impl From<Option<ContainerStatuses>> for PodCrashes {
    fn from(statuses: Option<ContainerStatuses>) -> Self {
        let statuses = statuses.unwrap_or_default();
        let is_done = |it: &ContainerStatus| {
            it.state
                .terminated
                .as_ref()
                .is_some_and(|exit| exit.exit_code == 0)
        };
        let init = statuses.init_container_statuses.into_iter();
        let all = init
            .filter(|it| !is_done(it))
            .chain(statuses.container_statuses);
        Self(all.filter_map(ContainerExit::of).collect())
    }
}

impl ContainerExit {
    fn of(status: ContainerStatus) -> Option<Self> {
        let (state, exit) = (status.state, status.last_state.terminated);
        let exit = state.terminated.or(exit);
        let is_running = state.running.is_some() || status.ready;
        // The kubelet counts an exit only when it starts the container again.
        let exits = i64::from(status.restart_count) + i64::from(!is_running && exit.is_some());
        let exit = exit.unwrap_or_default();
        let times = exit.finished_at.zip(exit.started_at);
        let last_run = times.map_or(RECOVERED / 2, |(end, start)| {
            end.duration_since(start).as_secs()
        });
        (exits > 0).then(|| Self {
            container: status.name,
            kind: ExitKind::of(&exit, last_run),
            exits,
            earlier_exits: 0,
            last_run,
            is_running,
            restarted: state.running.and_then(|it| it.started_at),
        })
    }

    const fn exits_in_a_row(&self) -> i64 {
        self.exits - self.earlier_exits
    }

    const fn is_loop(&self) -> bool {
        self.exits_in_a_row() > 1
    }

    fn is_recent(&self, now: Timestamp) -> bool {
        self.kind != ExitKind::Harmless && self.uptime(now) < BACK_OFF_RESET + RECOVERED
    }

    /// When a container has started that we see running for the first time at `now`.
    fn start_seen_at(&self, now: Timestamp) -> Timestamp {
        // A clock that is slightly ahead counts, or our next process would wait longer than this one.
        self.restarted
            .filter(|it| *it > now && self.uptime(now) > -RECOVERED)
            .unwrap_or(now)
    }

    fn uptime(&self, now: Timestamp) -> i64 {
        self.restarted
            .map_or(0, |it| now.duration_since(it).as_secs())
    }

    /// How many more seconds the container must run.
    fn seconds_left(&self, now: Timestamp) -> i64 {
        let most = RECOVERED + if self.is_loop() { self.last_run } else { 0 };
        let least = (PER_EXIT * self.exits_in_a_row()).min(RECOVERED);
        (self.last_run * 2).min(most).max(least) - self.uptime(now)
    }
}

impl PodCrashes {
    /// Whether no container has exited.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Counts the exits in a row, and dates the restarts by our clock, because the node's may differ. `before` is the
    /// last result for this Pod; none if nobody has watched it, so that only the node knows the time.
    #[must_use]
    pub fn seen_at(mut self, before: Option<&Self>, now: Timestamp) -> Self {
        for exit in &mut self.0 {
            let mut known = before.iter().flat_map(|it| it.0.iter());
            let known = known.find(|it| it.container == exit.container && it.exits <= exit.exits);
            exit.earlier_exits = known.map_or(0, |it| match it.kind == exit.kind {
                true => it.earlier_exits,
                false => it.exits.min(exit.exits - 1),
            });
            // In a watch, a time that is far back means that it was interrupted.
            let trusted_from = before.map_or(1, |_| BACK_OFF_RESET);
            if !exit.is_running || exit.uptime(now) >= trusted_from {
                continue;
            }
            let dated = known
                .filter(|it| it.exits == exit.exits)
                .and_then(|it| it.restarted);
            exit.restarted = Some(match before.is_none() && exit.restarted.is_none() {
                // Nothing says that it is recent, and our own start must make no workload unavailable.
                true => Timestamp::UNIX_EPOCH,
                false => dated.unwrap_or_else(|| exit.start_seen_at(now)),
            });
        }
        self
    }

    /// Whether an exit can still affect the workload's availability.
    #[must_use]
    pub fn is_recent(&self, now: Timestamp) -> bool {
        self.0.iter().any(|it| it.is_recent(now))
    }

    fn recent_crashes(&self, cause: Option<Cause>, now: Timestamp) -> Vec<&ContainerExit> {
        let recent = self.0.iter().filter(|it| it.is_recent(now));
        recent
            .filter(|it| it.kind == ExitKind::Crash || cause == Some(Cause::ProbeFailed))
            .collect()
    }
}

/// The Pods of a workload that have not recovered from a crash yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WorkloadCrashes {
    /// The name of a container that has crashed.
    pub container: String,
    /// How many Pods are not in a crash loop; none if no Pod is in one.
    pub outside_loop: Option<u32>,
    /// When a container that runs will have recovered.
    pub next_recovery: Option<Duration>,
    unaffected: u32,
}

impl WorkloadCrashes {
    /// `pods` are the workload's Pods in which a container has ever exited. `cause` is from its last diagnosis.
    #[must_use]
    pub fn of(
        live: &DynamicObject,
        pods: &[&PodCrashes],
        cause: Option<Cause>,
        now: Timestamp,
    ) -> Option<Self> {
        let counts = [
            "/spec/replicas",
            "/status/replicas",
            "/status/desiredNumberScheduled",
        ];
        let total = counts.into_iter().map(|it| integer_or_zero(live, it)).max();
        let total = u32::try_from(total?).ok()?;
        let pods = Vec::from_iter(pods.iter().map(|it| it.recent_crashes(cause, now)));
        let pods_with = |is: &dyn Fn(&ContainerExit) -> bool| {
            pods.iter()
                .map(|pod| u32::from(pod.iter().copied().any(is)))
                .sum::<u32>()
        };
        let looping = pods_with(&|it| it.is_loop() && it.seconds_left(now) > 0);
        if looping == 0 && total > 1 && pods_with(&|_| true) == 1 {
            return None;
        }
        let crashes = || pods.iter().flatten().filter(|it| it.seconds_left(now) > 0);
        let left = crashes()
            .filter(|it| it.is_running)
            .map(|it| it.seconds_left(now).unsigned_abs());
        Some(Self {
            container: crashes().map(|it| &it.container).min()?.clone(),
            outside_loop: (looping > 0).then(|| total.saturating_sub(looping)),
            next_recovery: left.min().map(Duration::from_secs),
            unaffected: total.saturating_sub(pods_with(&|it| it.seconds_left(now) > 0)),
        })
    }

    /// The workload with the counts that it has while these Pods are down. They are the same in each phase of a loop.
    #[must_use]
    pub fn subtract_from(&self, live: &DynamicObject) -> DynamicObject {
        let mut live = live.clone();
        for field in [
            "readyReplicas",
            "availableReplicas",
            "numberReady",
            "numberAvailable",
        ] {
            if let Some(count) = live.data.pointer_mut(&format!("/status/{field}"))
                && count.as_u64() > Some(u64::from(self.unaffected))
            {
                *count = self.unaffected.into();
            }
        }
        live
    }
}
