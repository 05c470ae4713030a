//! Redraws the progress of an operation until it is done.

use std::time::Duration;

use tokio::sync::watch;
use windlass_frontend::Failure;

use super::screen::Screen;

/// How often to redraw. No watch event reports that an age has grown, or that an object has become unreadable.
const REDRAW: Duration = Duration::from_secs(1);

/// The progress of the operation on the screen.
pub(crate) enum FollowProgress {
    Open,
    /// The operation is done if nothing changes for this long.
    Settles(Duration),
    /// The operation is done, or the output is closed.
    Over,
}

/// Calls `check` to redraw after each change and each second, until the operation is done.
pub(crate) async fn redraw_until_done(
    mut changes: watch::Receiver<()>,
    mut screen: Screen,
    mut check: impl FnMut(&mut Screen) -> Result<FollowProgress, Failure>,
) -> Result<(), Failure> {
    loop {
        changes.mark_unchanged();
        let (pause, settles) = match check(&mut screen)? {
            FollowProgress::Over => return Ok(()),
            FollowProgress::Settles(pause) => (pause, true),
            FollowProgress::Open => (REDRAW, false),
        };
        let is_quiet = tokio::time::timeout(pause, changes.changed())
            .await
            .is_err();
        if is_quiet && settles {
            return Ok(());
        }
    }
}

/// Applies an optional timeout. `late` builds the error message from the timeout in seconds.
pub(crate) async fn with_timeout(
    limit: Option<Duration>,
    followed: impl Future<Output = Result<(), Failure>>,
    late: impl FnOnce(u64) -> String,
) -> Result<(), Failure> {
    let Some(limit) = limit else {
        return followed.await;
    };
    let result = tokio::time::timeout(limit, followed).await;
    result.unwrap_or_else(|_| Err(late(limit.as_secs()).into()))
}
