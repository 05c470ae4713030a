//! Prints the demo's steps, one line each. A terminal updates the line in place; a pipe gets only its final form.

use std::io::IsTerminal;
use std::sync::Arc;
use std::time::Duration;

use kube::runtime::watcher::Config;
use kube::{Api, Client};
use tokio::sync::watch;
use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::ObjectKey;
use windlass_api::member::MemberCluster;
use windlass_api::scoped::Placement;
use windlass_client::Failure;
use windlass_cluster::{Cache, CacheOptions, clock};
use windlass_hub::caches::scoped::api_in;
use windlass_status::processing::reachable_since;
use windlass_views::placement::{cluster_summary_condition, has_failing_workload, selected};
use windlass_views::table::line;

use crate::kubernetes::wait;
use crate::terminal::stdio;

const PLACEMENT: &str = "web";
/// How long a step may take, on a slow machine.
const TIMEOUT: Duration = Duration::from_secs(300);
/// The width of a progress bar, in characters.
const BAR: usize = 10;

struct Progress {
    /// The number of clusters that have finished the step.
    done: usize,
    is_over: bool,
}

/// Watches the hub to show the progress of each step.
pub struct Steps {
    members: Cache<MemberCluster>,
    placement: Cache<Placement>,
    changes: watch::Receiver<()>,
    clusters: usize,
}

impl Steps {
    pub fn watch(hub: &Client, clusters: usize) -> Self {
        let (notifier, changes) = watch::channel(());
        let options = CacheOptions {
            on_change: Arc::new(wait::notify(&notifier)),
            ..CacheOptions::default()
        };
        let clusters_api = Api::all(hub.clone());
        let members = Cache::start("clusters", clusters_api, Config::default(), options);
        let api = api_in(hub.clone(), "");
        let placement = wait::watch_one("placement", api, PLACEMENT, wait::notify(&notifier));
        Self {
            members,
            placement,
            changes,
            clusters,
        }
    }

    /// Waits until all clusters answer.
    pub async fn joined(&self, title: &str) -> Result<(), Failure> {
        self.show(title, || {
            let members = self.members.list();
            let done = members
                .iter()
                .filter_map(|one| reachable_since(one))
                .count();
            let is_over = done == self.clusters;
            Progress { done, is_over }
        })
        .await
    }

    /// Waits until a version is available everywhere.
    pub async fn ready(&self, title: &str, index: u64) -> Result<(), Failure> {
        let is_over = |found: &Readiness, _: &Placement| found.state == State::Ready;
        self.show(title, || self.rollout(index, is_over)).await
    }

    /// Waits until the rollout is blocked and `broken` clusters report a failing workload. Returns the summary.
    pub async fn blocked(&self, title: &str, index: u64, broken: usize) -> Result<String, Failure> {
        let is_over = |found: &Readiness, placement: &Placement| {
            let entries = selected(placement).into_iter();
            found.is_blocked()
                && entries.filter(|entry| has_failing_workload(entry)).count() == broken
        };
        self.show(title, || self.rollout(index, is_over)).await?;
        let placement = self.placement.get(&ObjectKey::cluster(PLACEMENT));
        let found = placement.and_then(|placement| Readiness::reported(&placement));
        Ok(found.map(|found| line(&found.message)).unwrap_or_default())
    }

    fn rollout(&self, index: u64, is_over: impl Fn(&Readiness, &Placement) -> bool) -> Progress {
        let index = Some(index.to_string());
        let is_current = |placement: &Arc<Placement>| {
            let mut status = placement.status.iter();
            status.any(|status| status.observed_resource_index == index)
        };
        let placement = self.placement.get(&ObjectKey::cluster(PLACEMENT));
        let Some(placement) = placement.filter(is_current) else {
            return Progress {
                done: 0,
                is_over: false,
            };
        };
        let entries = selected(&placement).into_iter();
        let updated = entries.filter(|entry| entry.observed_resource_index == index);
        let updated = updated.filter_map(cluster_summary_condition);
        let found = Readiness::reported(&placement);
        let done = match &found {
            // Count all clusters as done, because a large status omits some of them.
            Some(found) if found.state == State::Ready => self.clusters,
            _ => updated.filter(|shown| shown.status == "True").count(),
        };
        let is_over = found.is_some_and(|found| is_over(&found, &placement));
        Progress { done, is_over }
    }

    async fn show(&self, title: &str, check: impl Fn() -> Progress) -> Result<(), Failure> {
        let (began, is_terminal) = (clock::monotonic(), std::io::stdout().is_terminal());
        let mut changes = self.changes.clone();
        loop {
            changes.mark_unchanged();
            let progress = check();
            let text = text(title, progress.done, self.clusters);
            let start = if is_terminal { "\r\x1b[K" } else { "" };
            if progress.is_over {
                let seconds = (clock::monotonic() - began).as_secs_f64();
                return stdio::print(&format!("{start}{text}  {seconds:.1} s\n"));
            }
            if is_terminal {
                stdio::print(&format!("{start}{text}"))?;
            }
            let changed = tokio::time::timeout_at(began + TIMEOUT, changes.changed()).await;
            if !matches!(changed, Ok(Ok(()))) {
                return Err(format!("the step \"{title}\" takes too long").into());
            }
        }
    }
}

impl Drop for Steps {
    fn drop(&mut self) {
        self.members.stop();
        self.placement.stop();
    }
}

/// The progress line. It must fit into 80 columns, because a wrapped line can't be redrawn.
fn text(title: &str, done: usize, clusters: usize) -> String {
    let filled = "#".repeat(BAR * done / clusters);
    format!("{title:<45} [{filled:.<BAR$}] {done}/{clusters}")
}
