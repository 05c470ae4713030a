//! `windlass status NAME --watch`: follows a placement until its rollout is complete.

use std::time::Duration;

use jiff::Timestamp;
use kube::Client;
use tokio::sync::watch;
use windlass_api::ObjectKey;
use windlass_api::scoped::Placement;
use windlass_cluster::{Cache, clock};
use windlass_frontend::kubernetes::wait;
use windlass_frontend::stdio::PipeState;
use windlass_frontend::{Failure, lease, objects};
use windlass_views::app_summary::{self, ClusterEvidence};
use windlass_views::naming::placement_text;
use windlass_views::placement::progress::progress;
use windlass_views::placement::view::is_complete;
use windlass_views::placement::{self, of_clusters};
use windlass_views::running::{RunningByCluster, groups};

use crate::terminal::follow::{self, FollowProgress};
use crate::terminal::output::Output;
use crate::terminal::screen::{ROWS, Screen, ScreenContent};

/// How long a placement must stay complete. It may look complete only because the hub has not seen a new change yet.
const SETTLE: Duration = Duration::from_secs(1);

pub(crate) async fn follow(
    hub: &Client,
    key: &ObjectKey,
    output: Output,
    limit: Option<Duration>,
) -> Result<(), Failure> {
    let (notifier, changes) = watch::channel(());
    let cache = wait::watch_placement(hub, key, &notifier);
    let followed = follow_until_complete(&cache, key, changes, Screen::for_stdout(output));
    let result = follow::with_timeout(limit, followed, |seconds| {
        let last = cache.get(key).map(|it| progress(&it));
        let last = last.unwrap_or_else(|| "its status is unknown".to_owned());
        format!("the rollout did not complete within {seconds} s: {last}")
    });
    let result = lease::warn_during(hub, result).await;
    cache.stop();
    result
}

async fn follow_until_complete(
    cache: &Cache<Placement>,
    key: &ObjectKey,
    changes: watch::Receiver<()>,
    screen: Screen,
) -> Result<(), Failure> {
    if tokio::time::timeout(wait::SYNC_TIMEOUT, cache.wait_synced())
        .await
        .is_err()
    {
        let why = cache.last_error().unwrap_or_else(|| "no answer".to_owned());
        return Err(format!("watching the placement failed: {why}").into());
    }
    let draw = |screen: &mut Screen| {
        let placement = objects::current(cache, key)?
            .ok_or_else(|| format!("{} has been deleted", placement_text(key)))?;
        if screen.show(&*placement, clock::now())? == PipeState::Gone {
            return Ok(FollowProgress::Over);
        }
        Ok(if is_complete(&placement) {
            FollowProgress::Settles(SETTLE)
        } else {
            FollowProgress::Open
        })
    };
    follow::redraw_until_done(changes, screen, draw).await
}

impl ScreenContent for Placement {
    fn whole(&self, output: Output, now: Timestamp) -> String {
        let placement = self;
        let clusters = match output.is_wide() {
            true => {
                progress(placement)
                    + "\n\n"
                    + &of_clusters(placement, now, Some(ROWS), None, &Default::default())
            }
            false => app_summary::of_placement(placement, &ClusterEvidence::default(), now).text,
        };
        clusters + &groups::text(self.versions(), &RunningByCluster::new(), false, now)
    }

    fn line(&self) -> String {
        progress(self)
    }

    fn name(&self) -> String {
        placement::name(self)
    }

    fn json(&self) -> Result<String, Failure> {
        let view = super::view_with_versions(self);
        Ok(serde_json::to_string(&view)?)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::testing::placements;

    fn rolling() -> Placement {
        let version = json!({ "index": 2, "revision": "3f2a9c1", "author": "Ann", "clusters": 1, "started": 1 });
        let mut placement = placements::rolling();
        placement.status.get_or_insert_default().versions =
            serde_json::from_value(json!([version])).unwrap();
        placement
    }

    #[test]
    fn status_watch_names_the_versions() {
        let whole = rolling().whole(Output::Table, Timestamp::UNIX_EPOCH);
        assert!(whole.ends_with("\nversion 2: 3f2a9c1 by Ann\n"), "{whole}");
        let json: Value = serde_json::from_str(&rolling().json().unwrap()).unwrap();
        assert_eq!(json["versions"][0]["revision"], "3f2a9c1");
    }

    #[test]
    fn status_watch_prints_each_change_once() {
        let now: Timestamp = "2026-01-01T12:00:05Z".parse().unwrap();
        let later = now + Duration::from_secs(1);
        let mut lines = Screen::new(Output::Table, false);
        let first = lines.next_output(&rolling(), now).unwrap().unwrap();
        assert!(first.starts_with("12:00:05 web 1/2 clusters"), "{first}");
        assert!(first.ends_with("is not ready\n") && first.lines().count() == 1);
        assert_eq!(lines.next_output(&rolling(), later).unwrap(), None);

        let mut json = Screen::new(Output::Json, true);
        let first = json.next_output(&rolling(), now).unwrap().unwrap();
        assert!(serde_json::from_str::<Value>(&first).is_ok() && first.lines().count() == 1);
        assert_eq!(json.next_output(&rolling(), later).unwrap(), None);

        let mut terminal = Screen::new(Output::Table, true);
        let first = terminal.next_output(&rolling(), now).unwrap().unwrap();
        assert!(first.starts_with("\x1b[?7l\x1b[Jweb: "), "{first:?}");
        let drawn = first.matches('\n').count();
        let empty = placements::placement("web", &json!({}));
        let second = terminal.next_output(&empty, later).unwrap().unwrap();
        assert!(
            second.starts_with(&format!("\x1b[?7l\x1b[{drawn}A\x1b[J")),
            "{second:?}"
        );
    }
}
