//! Prints the demo's steps, one line each. A terminal updates the line in place; a pipe gets only its final form.

use std::io::IsTerminal;
use std::sync::Arc;
use std::time::Duration;

use kube::runtime::watcher::Config;
use kube::{Api, Client, ResourceExt};
use tokio::sync::watch;
use windlass_aggregator::readiness::{Readiness, State};
use windlass_api::conditions::RunCondition;
use windlass_api::member::MemberCluster;
use windlass_api::run::{ClusterStatus, StageStatus};
use windlass_api::scoped::{Placement, UpdateRun};
use windlass_api::{ObjectKey, text};
use windlass_cluster::{Cache, clock};
use windlass_frontend::kubernetes::wait;
use windlass_frontend::{Failure, stdio};
use windlass_hub::caches::scoped::api_in;
use windlass_status::processing::reachable_since;
use windlass_status::runs;
use windlass_views::placement::{cluster_summary_condition, has_failing_workload, selected};
use windlass_views::table::line;

/// The placement with rolling updates.
const PLACEMENT: &str = "web";
/// The placement with automatic runs.
const GATED: &str = "shop";
/// How long a step may take, on a slow machine.
const TIMEOUT: Duration = Duration::from_secs(300);
/// The width of a progress bar, in characters.
const BAR: usize = 10;

struct DemoStepProgress {
    /// The number of clusters that have finished the step.
    done: usize,
    is_over: bool,
}

/// An update run that has rolled back.
pub(crate) struct RolledBackRun {
    pub run: String,
    pub summary: String,
}

/// Watches the hub to show the progress of each step.
pub(crate) struct StepWatcher {
    members: Cache<MemberCluster>,
    placement: Cache<Placement>,
    runs: Cache<UpdateRun>,
    changes: watch::Receiver<()>,
    clusters: usize,
}

impl StepWatcher {
    pub(super) fn watch(hub: &Client, clusters: usize) -> Self {
        let (notifier, changes) = watch::channel(());
        let clusters_api = Api::all(hub.clone());
        let members = wait::watch_all(
            "clusters",
            clusters_api,
            Config::default(),
            wait::notify_on_change(&notifier),
        );
        let placement = wait::watch_placement(hub, &ObjectKey::cluster(PLACEMENT), &notifier);

        let runs = wait::watch_all(
            "runs",
            api_in(hub.clone(), ""),
            Config::default(),
            wait::notify_on_change(&notifier),
        );
        Self {
            members,
            placement,
            runs,
            changes,
            clusters,
        }
    }

    /// Waits until all clusters answer.
    pub(crate) async fn wait_until_joined(&self, title: &str) -> Result<(), Failure> {
        self.show_progress(title, self.clusters, || {
            let members = self.members.list();
            let done = members
                .iter()
                .filter_map(|one| reachable_since(one))
                .count();
            let is_over = done == self.clusters;
            DemoStepProgress { done, is_over }
        })
        .await
    }

    /// Waits until a version is available everywhere.
    pub(super) async fn wait_until_ready(&self, title: &str, index: u64) -> Result<(), Failure> {
        let is_over = |found: &Readiness, _: &Placement| found.state == State::Ready;
        self.show_progress(title, self.clusters, || {
            self.rollout_progress(index, is_over)
        })
        .await
    }

    /// Waits until the rollout is blocked and `broken` clusters report a failing workload. Returns the summary.
    pub(crate) async fn wait_until_blocked(
        &self,
        title: &str,
        index: u64,
        broken: usize,
    ) -> Result<String, Failure> {
        let is_over = |found: &Readiness, placement: &Placement| {
            let entries = selected(placement).into_iter();
            found.is_blocked()
                && entries.filter(|entry| has_failing_workload(entry)).count() == broken
        };
        self.show_progress(title, self.clusters, || {
            self.rollout_progress(index, is_over)
        })
        .await?;
        let placement = self.placement.get(&ObjectKey::cluster(PLACEMENT));
        let found = placement.and_then(|placement| Readiness::reported(&placement));
        Ok(found.map(|found| line(&found.message)).unwrap_or_default())
    }

    /// Waits, without a line of its own, until the automatic run of a version has succeeded.
    pub(crate) async fn wait_until_run_succeeded(&self, index: u64) -> Result<(), Failure> {
        let (until, mut changes) = (clock::monotonic() + TIMEOUT, self.changes.clone());
        while !self.is_run_condition_true(index, RunCondition::Succeeded) {
            wait_for_change(&mut changes, until, &format!("Place the app {GATED}")).await?;
        }
        Ok(())
    }

    /// Waits until the automatic run of a version has updated the canaries. Returns their number.
    pub(crate) async fn wait_until_canaries_updated(
        &self,
        title: &str,
        index: u64,
    ) -> Result<usize, Failure> {
        let canaries = || {
            let run = self.find_run(index);
            let stages = run
                .as_ref()
                .and_then(|run| run.status.as_ref()?.stages_status.as_ref());
            let first = stages.and_then(|stages| stages.first());
            first.map_or((0, 0), |stage| {
                (finished_cluster_count(stage), stage.clusters.len())
            })
        };
        self.show_progress(title, self.clusters, || {
            let (done, all) = canaries();
            let is_over = all > 0 && done == all;
            DemoStepProgress { done, is_over }
        })
        .await?;
        Ok(canaries().1)
    }

    /// Waits until the automatic run of a version has rolled the canaries back.
    pub(crate) async fn wait_until_rolled_back(
        &self,
        title: &str,
        index: u64,
        canaries: usize,
    ) -> Result<RolledBackRun, Failure> {
        self.show_progress(title, canaries, || {
            let is_over = self.is_run_condition_true(index, RunCondition::RolledBack);
            let run = self.find_run(index);
            let stages = run
                .as_ref()
                .and_then(|run| run.status.as_ref()?.rollback_status.as_ref());
            let done = stages
                .into_iter()
                .flatten()
                .map(finished_cluster_count)
                .sum();
            DemoStepProgress { done, is_over }
        })
        .await?;
        let run = self
            .find_run(index)
            .ok_or("somebody has deleted the demo's update run")?;
        let status = run.status.as_ref();
        let end = status.and_then(|status| runs::find(&status.conditions, RunCondition::Succeeded));
        let spared = runs::clusters(&run).filter(|cluster| cluster.previous.is_none());
        let summary = format!(
            "Update run {}: {}.\n{} never got this version.",
            run.name_any(),
            end.map(|end| line(&end.message)).unwrap_or_default(),
            text::count(spared.count(), "other cluster")
        );
        let run = run.name_any();
        Ok(RolledBackRun { run, summary })
    }

    fn find_run(&self, index: u64) -> Option<Arc<UpdateRun>> {
        let mut all = self.runs.list().into_iter();
        all.find(|run| run.spec.placement_name == GATED && runs::index_used(run) == Some(index))
    }

    fn is_run_condition_true(&self, index: u64, type_: RunCondition) -> bool {
        let run = self.find_run(index);
        let status = run.as_ref().and_then(|run| run.status.as_ref());
        status.is_some_and(|status| runs::is(&status.conditions, type_))
    }

    fn rollout_progress(
        &self,
        index: u64,
        is_over: impl Fn(&Readiness, &Placement) -> bool,
    ) -> DemoStepProgress {
        let index = Some(index.to_string());
        let is_current = |placement: &Arc<Placement>| {
            let mut status = placement.status.iter();
            status.any(|status| status.observed_resource_index == index)
        };
        let placement = self.placement.get(&ObjectKey::cluster(PLACEMENT));
        let Some(placement) = placement.filter(is_current) else {
            return DemoStepProgress {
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
        DemoStepProgress { done, is_over }
    }

    async fn show_progress(
        &self,
        title: &str,
        clusters: usize,
        check: impl Fn() -> DemoStepProgress,
    ) -> Result<(), Failure> {
        let (began, is_terminal) = (clock::monotonic(), std::io::stdout().is_terminal());
        let mut changes = self.changes.clone();
        loop {
            changes.mark_unchanged();
            let progress = check();
            let text = progress_line(title, progress.done, clusters);
            let start = if is_terminal { "\r\x1b[K" } else { "" };
            if progress.is_over {
                let seconds = (clock::monotonic() - began).as_secs_f64();
                return stdio::print(&format!("{start}{text}  {seconds:.1} s\n"));
            }
            if is_terminal {
                stdio::print(&format!("{start}{text}"))?;
            }
            wait_for_change(&mut changes, began + TIMEOUT, title).await?;
        }
    }
}

impl Drop for StepWatcher {
    fn drop(&mut self) {
        self.members.stop();
        self.placement.stop();
        self.runs.stop();
    }
}

async fn wait_for_change(
    changes: &mut watch::Receiver<()>,
    until: clock::Instant,
    step: &str,
) -> Result<(), Failure> {
    match tokio::time::timeout_at(until, changes.changed()).await {
        Ok(Ok(())) => Ok(()),
        _ => Err(format!("the step \"{step}\" takes too long").into()),
    }
}

/// The number of clusters that have finished a stage.
fn finished_cluster_count(stage: &StageStatus) -> usize {
    let is_done = |cluster: &&ClusterStatus| runs::is(&cluster.conditions, RunCondition::Succeeded);
    stage.clusters.iter().filter(is_done).count()
}

/// The progress line. It must fit into 80 columns, because a wrapped line can't be redrawn.
fn progress_line(title: &str, done: usize, clusters: usize) -> String {
    let filled = "#".repeat(BAR * done / clusters);
    format!("{title:<45} [{filled:.<BAR$}] {done}/{clusters}")
}
