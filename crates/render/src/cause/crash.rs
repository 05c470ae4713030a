//! Decides how long a container that has crashed doesn't count as available, although it is ready again. A Pod's status
//! has all that this needs, so a restart of the hub or the agent loses nothing.
//!
//! | last exit | the container must run |
//! |---|---|
//! | after 10 minutes or more, or because the node went down | not at all |
//! | the first, in one Pod among several | not at all |
//! | any other first exit | twice as long as before, from 15 to 60 s |
//! | a later one | twice as long as before, but at most 60 s longer; at least 15 s per exit, up to 60 s |

use std::time::Duration;

use jiff::Timestamp;
use kube_core::DynamicObject;
use serde::Deserialize;

use super::container::{BACK_OFF_RESET, RECOVERED};
use super::objects::{ContainerStatus, ContainerStatuses};
use crate::availability::integer_or_zero;

/// Seconds that each exit adds to the shortest wait. An app that only waited for its database has few of them.
const PER_EXIT: i64 = 15;
/// The reasons of a container that has ended with its node or its runtime.
const LOST: [&str; 2] = ["Unknown", "ContainerStatusUnknown"];

/// The last crash of each container of a Pod. It decodes from the Pod's status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Option<ContainerStatuses>")]
pub struct PodCrashes(Box<[ContainerCrash]>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct ContainerCrash {
    container: String,
    exits: i64,
    /// How many seconds the container had run.
    last_run: i64,
    is_running: bool,
    restarted: Option<Timestamp>,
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
        Self(all.filter_map(ContainerCrash::of).collect())
    }
}

impl ContainerCrash {
    fn of(status: ContainerStatus) -> Option<Self> {
        let (state, exit) = (status.state, status.last_state.terminated);
        let exit = state.terminated.or(exit);
        // The kubelet counts an exit only when it starts the container again.
        let exits =
            i64::from(status.restart_count) + i64::from(state.running.is_none() && exit.is_some());
        let exit = exit.unwrap_or_default();
        let times = exit.finished_at.zip(exit.started_at);
        let last_run = times.map_or(RECOVERED / 2, |(end, start)| {
            end.duration_since(start).as_secs()
        });
        (exits > 0 && last_run < BACK_OFF_RESET && !LOST.contains(&&*exit.reason)).then(|| Self {
            container: status.name,
            exits,
            last_run,
            is_running: state.running.is_some(),
            restarted: state.running.and_then(|it| it.started_at),
        })
    }

    const fn is_loop(&self) -> bool {
        self.exits > 1
    }

    fn uptime(&self, now: Timestamp) -> i64 {
        self.restarted
            .map_or(0, |it| now.duration_since(it).as_secs())
    }

    /// How many more seconds the container must run.
    fn seconds_left(&self, now: Timestamp) -> i64 {
        let most = RECOVERED + if self.is_loop() { self.last_run } else { 0 };
        let least = (PER_EXIT * self.exits).min(RECOVERED);
        (self.last_run * 2).min(most).max(least) - self.uptime(now)
    }
}

impl PodCrashes {
    /// Whether no container has crashed.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Dates the restarts by our clock, because the node's may differ. `before` is the last result for this Pod; none
    /// if nobody has watched it, so that only the node knows the time.
    #[must_use]
    pub fn seen_at(mut self, before: Option<&Self>, now: Timestamp) -> Self {
        for crash in self.0.iter_mut().filter(|it| it.is_running) {
            let mut known = before.iter().flat_map(|it| it.0.iter());
            let known = known.find(|it| {
                it.is_running && it.exits == crash.exits && it.container == crash.container
            });
            // A time that is far back means that the watch was interrupted.
            let is_stated = match before {
                Some(_) => crash.uptime(now) >= BACK_OFF_RESET,
                None => crash.uptime(now) > 0,
            };
            if !is_stated {
                // A clock that is slightly ahead counts, or our next process would wait longer than this one.
                let ahead = crash
                    .restarted
                    .filter(|it| *it > now && crash.uptime(now) > -RECOVERED);
                crash.restarted = known.and_then(|it| it.restarted).or(ahead).or(Some(now));
            }
        }
        self
    }

    /// Whether a crash can still affect the workload's availability.
    #[must_use]
    pub fn is_recent(&self, now: Timestamp) -> bool {
        self.0
            .iter()
            .any(|it| it.uptime(now) < BACK_OFF_RESET + RECOVERED)
    }

    fn unrecovered(&self, now: Timestamp) -> impl Iterator<Item = &ContainerCrash> {
        self.0.iter().filter(move |it| it.seconds_left(now) > 0)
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
    /// `pods` are the workload's Pods that have ever crashed.
    #[must_use]
    pub fn of(live: &DynamicObject, pods: &[&PodCrashes], now: Timestamp) -> Option<Self> {
        let counts = [
            "/spec/replicas",
            "/status/replicas",
            "/status/desiredNumberScheduled",
        ];
        let total = counts.into_iter().map(|it| integer_or_zero(live, it)).max();
        let total = u32::try_from(total?).ok()?;
        let count =
            |is: &dyn Fn(&PodCrashes) -> bool| pods.iter().map(|it| u32::from(is(it))).sum::<u32>();
        let looping = count(&|it| it.unrecovered(now).any(ContainerCrash::is_loop));
        if looping == 0 && total > 1 && count(&|it| it.is_recent(now)) == 1 {
            return None;
        }
        let crashes = || pods.iter().flat_map(|it| it.unrecovered(now));
        let left = crashes()
            .filter(|it| it.is_running)
            .map(|it| it.seconds_left(now).unsigned_abs());
        Some(Self {
            container: crashes().map(|it| &it.container).min()?.clone(),
            outside_loop: (looping > 0).then(|| total.saturating_sub(looping)),
            next_recovery: left.min().map(Duration::from_secs),
            unaffected: total.saturating_sub(count(&|it| it.unrecovered(now).next().is_some())),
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
