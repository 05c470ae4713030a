//! `windlass run watch`: follows a run until it has ended.

use std::fmt::Write;
use std::time::Duration;

use jiff::Timestamp;
use kube::Client;
use tokio::sync::watch;
use windlass_api::ObjectKey;
use windlass_api::scoped::{Placement, UpdateRun};
use windlass_cluster::{Cache, clock};
use windlass_frontend::kubernetes::wait;
use windlass_frontend::stdio::PipeState;
use windlass_frontend::{Failure, lease, objects};
use windlass_hub::caches::scoped::api_in;
use windlass_views::naming::run_text;
use windlass_views::run::state::Phase;
use windlass_views::run::text;
use windlass_views::run::view::{self, View};
use windlass_views::table::line;

use super::{DETAILS_TIMEOUT, checks};
use crate::terminal::follow::{self, FollowProgress};
use crate::terminal::output::Output;
use crate::terminal::screen::{ROWS, Screen, ScreenContent};

/// The run to follow.
pub(crate) struct FollowedRun {
    pub key: ObjectKey,
    pub placement: ObjectKey,
    /// The flags that suggested commands need to reach the same hub and namespace.
    pub flags: String,
}

/// Follows a run. Fails unless it succeeds.
pub(crate) async fn follow(
    hub: &Client,
    target: &FollowedRun,
    output: Output,
    limit: Option<Duration>,
) -> Result<(), Failure> {
    let (notifier, changes) = watch::channel(());
    let key = &target.key;
    let runs = api_in(hub.clone(), &key.namespace);
    let checks = checks::MetricCheckWatch::new(hub.clone(), notifier.clone());
    let cache = wait::watch_one("run", runs, &key.name, wait::notify_on_change(&notifier));
    // The placement shows what clusters are waiting for. Users who can't read it still see the run's own status.
    let placement = wait::watch_placement(hub, &target.placement, &notifier);
    let followed = follow_until_ended(
        &cache,
        &placement,
        checks,
        target,
        changes,
        Screen::for_stdout(output),
    );
    let result = follow::with_timeout(limit, followed, |seconds| {
        let last = cache.get(key).map(|run| text::progress(&view::of(&run)));
        let last = last.unwrap_or_else(|| "its state is unknown".to_owned());
        format!("the run did not end within {seconds} s: {last}")
    });
    let result = lease::warn_during(hub, result).await;
    cache.stop();
    placement.stop();
    result
}

async fn follow_until_ended(
    cache: &Cache<UpdateRun>,
    placements: &Cache<Placement>,
    mut checks: checks::MetricCheckWatch,
    target: &FollowedRun,
    changes: watch::Receiver<()>,
    screen: Screen,
) -> Result<(), Failure> {
    let until = clock::monotonic() + wait::SYNC_TIMEOUT;
    wait::for_cache_sync(cache, "watching the run", until, Some("no answer")).await?;
    // The placement tells whether the run may have checks. If it can't be read, the run itself does.
    let until = clock::monotonic() + DETAILS_TIMEOUT;
    drop(
        wait::for_cache_sync(
            placements,
            "watching the placement",
            until,
            Some("no answer"),
        )
        .await,
    );
    if let Some(run) = cache.get(&target.key) {
        checks
            .wait_for_first_list(&run, placements.get(&target.placement).as_deref())
            .await;
    }
    let draw = |screen: &mut Screen| {
        let run = objects::current(cache, &target.key)?
            .ok_or_else(|| format!("{} has been deleted", run_text(&target.key)))?;
        let placement = placements.get(&target.placement);
        let checks = checks.get(&run, placement.as_deref());
        let mut view = view::with_checks(&run, checks.iter().map(AsRef::as_ref));
        if let Some(placement) = placement {
            view.explain(&placement);
        }
        let shown = RunScreenContent {
            view: &view,
            flags: &target.flags,
        };
        if screen.show(&shown, clock::now())? == PipeState::Gone {
            return Ok(FollowProgress::Over);
        }
        if view.ended {
            return require_success(&view).map(|()| FollowProgress::Over);
        }
        Ok(FollowProgress::Open)
    };
    follow::redraw_until_done(changes, screen, draw).await
}

/// Fails unless the finished run has succeeded.
fn require_success(view: &View) -> Result<(), Failure> {
    if view.state == Phase::Succeeded {
        return Ok(());
    }
    let message = line(&view.message);
    Err(format!("{} {}: {message}", view.run, view.state.text()).into())
}

struct RunScreenContent<'a> {
    view: &'a View,
    flags: &'a str,
}

impl ScreenContent for RunScreenContent<'_> {
    fn whole(&self, output: Output, now: Timestamp) -> String {
        match output.is_wide() {
            true => text::show(self.view, self.flags, now, Some(ROWS)),
            false => text::summary(self.view, self.flags, now),
        }
    }

    fn line(&self) -> String {
        let mut line = text::progress(self.view);
        for (stage, _) in view::pending_approvals(self.view) {
            // The app's name would approve a later version if somebody copies this from an old log.
            let (run, flags) = (&self.view.run, self.flags);
            let _ = write!(
                line,
                "; to approve: windlass run approve {run} {stage}{flags}"
            );
        }
        line
    }

    fn name(&self) -> String {
        text::name(self.view)
    }

    fn json(&self) -> Result<String, Failure> {
        Ok(serde_json::to_string(self.view)?)
    }
}

#[cfg(test)]
mod tests {
    use crate::testing::runs::{asks, run};

    use super::*;

    #[test]
    fn watch_fails_unless_the_run_succeeded() {
        for (condition, expected) in [
            (("Succeeded", "True", "UpdateRunSucceeded"), None),
            (
                ("Succeeded", "False", "UpdateRunFailed"),
                Some("web-3 Failed: so it is"),
            ),
            (
                ("Initialized", "False", "UpdateRunInitializedFailed"),
                Some("web-3 Initialization failed: so it is"),
            ),
        ] {
            let (type_, status, reason) = condition;
            let run = run(
                "Run",
                &serde_json::json!({ "conditions": [{ "type": type_, "status": status, "reason": reason,
                    "message": "so it\nis", "lastTransitionTime": "2026-01-01T00:00:00Z" }] }),
            );
            let view = view::of(&run);
            assert!(view.ended);
            let error = require_success(&view).err().map(|error| error.to_string());
            assert_eq!(error.as_deref(), expected);
        }
    }

    #[test]
    fn watch_prints_one_line_per_change() {
        let view = view::of(&run("Run", &asks()));
        let now = "2026-01-01T12:00:05Z".parse().unwrap();
        let shown = RunScreenContent {
            view: &view,
            flags: "",
        };
        let mut lines = Screen::new(Output::Table, false);
        assert_eq!(
            lines.next_output(&shown, now).unwrap().unwrap(),
            "12:00:05 web-3 Waiting: Stage canary waits; 1 of 4 clusters done, 1 failed; to approve: windlass run \
             approve web-3 canary\n"
        );
        assert_eq!(lines.next_output(&shown, now).unwrap(), None);
        let mut terminal = Screen::new(Output::Table, true);
        let first = terminal.next_output(&shown, now).unwrap().unwrap();
        assert!(
            first.contains("to approve: windlass run approve web-3 canary"),
            "{first}"
        );
    }
}
