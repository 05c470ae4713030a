//! The metric checks in `windlass run show` and `run watch`, and `windlass run skip`. A user who can't read them still
//! sees the rest of the run.

use std::sync::Arc;

use kube::runtime::watcher;
use kube::{Client, ResourceExt};
use tokio::sync::watch;
use windlass_api::scoped::{MetricCheck, Placement, UpdateRun};
use windlass_cluster::{ApiError, Cache, clock};
use windlass_frontend::kubernetes::wait;
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, api_failure, checks};
use windlass_views::run::may_have_checks;
use windlass_views::run::skip::Request;
use windlass_views::table::line;

use super::DETAILS_TIMEOUT;
use super::subject::{CurrentRun, RunRefArgs};
const READING: &str = "reading the metric checks";

/// Reads the checks of a run, if it may have any.
pub(crate) async fn read(
    hub: &Client,
    run: &UpdateRun,
    placement: Option<&Placement>,
) -> Vec<MetricCheck> {
    if !may_have_checks(run, placement) {
        return Vec::new();
    }
    let found = checks::list(hub, run).await;
    found.inspect_err(warn).unwrap_or_default()
}

fn warn(error: &ApiError) {
    if !matches!(error, ApiError::NotFound(_)) {
        eprintln!("windlass: {}", api_failure(READING, error));
    }
}

/// A watch of a run's checks. It starts only when the run may have any.
pub(crate) struct MetricCheckWatch {
    hub: Client,
    notifier: watch::Sender<()>,
    cache: Option<Cache<MetricCheck>>,
}

impl MetricCheckWatch {
    pub(super) const fn new(hub: Client, notifier: watch::Sender<()>) -> Self {
        Self {
            hub,
            notifier,
            cache: None,
        }
    }

    /// The checks that are known so far.
    pub(super) fn get(
        &mut self,
        run: &UpdateRun,
        placement: Option<&Placement>,
    ) -> Vec<Arc<MetricCheck>> {
        if self.cache.is_none() && may_have_checks(run, placement) {
            let (api, selector) = checks::of_run(&self.hub, run);
            let only = watcher::Config::default().labels(&selector);
            self.cache = Some(wait::watch_all(
                "checks",
                api,
                only,
                wait::notify_on_change(&self.notifier),
            ));
        }
        self.cache.as_ref().map(Cache::list).unwrap_or_default()
    }

    /// Waits for the first list, because a run that has ended is shown only once.
    pub(crate) async fn wait_for_first_list(
        &mut self,
        run: &UpdateRun,
        placement: Option<&Placement>,
    ) {
        self.get(run, placement);
        let Some(cache) = &self.cache else { return };
        let until = clock::monotonic() + DETAILS_TIMEOUT;
        let answer = wait::for_cache_sync(cache, READING, until, Some("no answer")).await;
        if let Some(error) = answer.err().and_then(|_| cache.failure()) {
            warn(&error);
            if !error.is_outage() {
                cache.stop();
            }
        }
    }
}

impl Drop for MetricCheckWatch {
    fn drop(&mut self) {
        self.cache.iter().for_each(Cache::stop);
    }
}

pub(crate) async fn skip(
    mut of: RunRefArgs,
    check: &str,
    stage: Option<&str>,
) -> Result<(), Failure> {
    let (hub, run) = of.read(CurrentRun::NewestInProgress).await?;
    let class = match of.read_placement(&hub, &run).await {
        Some(placement) => checks::class(hub.client(), &placement).await,
        None => None,
    };
    let flags = of.at.suggested_flags();
    let request = Request {
        check,
        stage,
        class: class.as_ref(),
        flags: &flags,
    };
    let skipped = checks::skip(&hub, &run, &request).await?;
    let (stage, by) = (&skipped.stage, line(&skipped.by));
    print_line(&match skipped.is_new {
        true => format!(
            "check \"{check}\" of stage {stage} is skipped by {by}; {} no longer waits for it",
            run.name_any()
        ),
        false => format!("check \"{check}\" of stage {stage} is already skipped by {by}"),
    });
    Ok(())
}
