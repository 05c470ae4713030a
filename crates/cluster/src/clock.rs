//! Real time, randomness and task spawning. Nothing else in the project uses them directly.
#![allow(
    clippy::disallowed_methods,
    reason = "this is the module that the other ones are sent to"
)]

use std::future::Future;
use std::hash::{BuildHasher, Hasher};
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use jiff::{SignedDuration, Timestamp};
use tokio::task::JoinHandle;
pub use tokio::time::Instant;

use crate::{sim_state, testing};

/// Number of running tasks.
static RUNNING: AtomicUsize = AtomicUsize::new(0);
/// Whether the process ends when a task panics.
static ENDS: AtomicBool = AtomicBool::new(false);
/// How far a test has set this process's wall clock ahead.
static SKEW: LazyLock<SignedDuration> = LazyLock::new(|| {
    let seconds = testing::setting("WINDLASS_CLOCK_SKEW_SECONDS");
    SignedDuration::from_secs(seconds.and_then(|it| it.parse().ok()).unwrap_or(0))
});
/// Exit code of a process with a bug, as in sysexits(3).
pub const PANICKED: i32 = 70;

/// Wall-clock time, truncated to seconds as API times are.
#[must_use]
pub fn now() -> Timestamp {
    Timestamp::from_second(precise_now().as_second()).unwrap_or(Timestamp::UNIX_EPOCH)
}

/// Exact wall-clock time, to order or name things within a second, such as logs and events.
#[must_use]
pub fn precise_now() -> Timestamp {
    sim_state::now().unwrap_or_else(|| {
        let now = Timestamp::now();
        now.checked_add(*SKEW).unwrap_or(now)
    })
}

/// The local monotonic clock. All deadlines use it.
#[must_use]
pub fn monotonic() -> Instant {
    Instant::now()
}

/// Runs a task. Its name is logged if it panics, because nobody may be waiting for its result.
pub fn spawn<F>(name: &'static str, task: F) -> JoinHandle<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    // Tokio's task code is large. With a boxed future, it is compiled once per type of output and not per task.
    spawn_boxed(name, task.boxed())
}

fn spawn_boxed<T: Send + 'static>(
    name: &'static str,
    task: BoxFuture<'static, T>,
) -> JoinHandle<T> {
    let task = async move {
        let _running = RunningTaskGuard::begin();
        match AssertUnwindSafe(task).catch_unwind().await {
            Ok(output) => output,
            Err(panic) => {
                tracing::error!(task = name, "a task has panicked");
                if ENDS.load(Ordering::Relaxed) {
                    std::process::exit(PANICKED);
                }
                resume_unwind(panic)
            }
        }
    };
    match sim_state::Process::current() {
        Some(process) => {
            let handle = tokio::spawn(process.scope_task(task).boxed());
            process.register_task(handle.abort_handle());
            handle
        }
        None => tokio::spawn(task.boxed()),
    }
}

/// Runs blocking or long computations on a separate thread. This work can't be stopped from outside, so it must end
/// by itself when nobody waits for it. Its name is logged if it panics.
pub fn spawn_blocking<F, T>(name: &'static str, work: F) -> JoinHandle<T>
where
    F: FnOnce() -> T + Send + 'static,
    T: Send + 'static,
{
    let work = move || {
        let _running = RunningTaskGuard::begin();
        std::panic::catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
            tracing::error!(task = name, "a task has panicked");
            resume_unwind(panic)
        })
    };
    // A simulation has one thread.
    match sim_state::is_simulating() {
        true => tokio::spawn(async move { work() }.boxed()),
        false => tokio::task::spawn_blocking::<Box<dyn FnOnce() -> T + Send>, T>(Box::new(work)),
    }
}

/// From now on, the process ends with code [`PANICKED`] if a task of [`spawn`] panics, because nobody else would do
/// its work, and a restarted process loses nothing. A panic during a reconcile is caught earlier ([`crate::worker`]),
/// and a panic in blocking work is reported to the waiting caller.
pub fn end_on_panic() {
    ENDS.store(true, Ordering::Relaxed);
}

/// Number of running tasks. If it only increases, there is a leak.
#[must_use]
pub fn running_tasks() -> usize {
    RUNNING.load(Ordering::Relaxed)
}

/// Counts a task for as long as it exists, however it ends.
struct RunningTaskGuard;

impl RunningTaskGuard {
    fn begin() -> Self {
        RUNNING.fetch_add(1, Ordering::Relaxed);
        Self
    }
}

impl Drop for RunningTaskGuard {
    fn drop(&mut self) {
        RUNNING.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Waits for a duration.
pub async fn sleep(duration: Duration) {
    tokio::time::sleep(duration).await;
}

/// Waits until a moment of the monotonic clock.
pub async fn sleep_until(deadline: Instant) {
    tokio::time::sleep_until(deadline).await;
}

/// A random number. Not for secrets.
#[must_use]
pub fn random() -> u64 {
    sim_state::random().unwrap_or_else(|| std::hash::RandomState::new().build_hasher().finish())
}

/// Random bytes for a secret; none if the operating system has no randomness.
#[must_use]
pub fn secret() -> Option<[u8; 32]> {
    let mut bytes = [0; 32];
    let source = rustls::crypto::ring::default_provider().secure_random;
    source.fill(&mut bytes).ok().map(|()| bytes)
}

/// A duration within ± `fraction` of the given one, so that many clients don't act at the same time.
#[must_use]
pub fn jitter(duration: Duration, fraction: f64) -> Duration {
    // The upper 53 bits fill the mantissa of an f64.
    let unit = (random() >> 11) as f64 / (1u64 << 53) as f64;
    let factor = (1.0 + fraction * (2.0 * unit - 1.0)).max(0.0);
    Duration::try_from_secs_f64(duration.as_secs_f64() * factor).unwrap_or(duration)
}

/// Selects the TLS implementation of the process. Call this first in `main`.
pub fn install_crypto() {
    // An error means that there is already a provider, which is sufficient.
    drop(rustls::crypto::ring::default_provider().install_default());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jitter_stays_within_its_fraction() {
        let second = Duration::from_secs(1);
        for _ in 0..1000 {
            let jittered = jitter(second, 0.2);
            assert!(
                jittered >= Duration::from_millis(800) && jittered <= Duration::from_millis(1200)
            );
        }
        assert_eq!(jitter(second, 0.0), second);
        assert!(
            jitter(Duration::MAX, 1.0) > Duration::ZERO,
            "does not overflow"
        );
    }

    #[tokio::test]
    async fn task_panic_is_returned_through_the_join_handle() {
        let handle = spawn("test", async { panic!("on purpose") });
        assert!(handle.await.unwrap_err().is_panic());
        let handle = spawn_blocking("test", || panic!("on purpose"));
        assert!(handle.await.unwrap_err().is_panic());
    }

    /// The test starts itself as a child process, which then panics.
    #[test]
    fn end_on_panic_exits_the_process_when_a_task_panics() {
        const CHILD: &str = "WINDLASS_TEST_ENDS_ON_PANIC";
        let runtime = tokio::runtime::Runtime::new().unwrap();
        if std::env::var_os(CHILD).is_some() {
            end_on_panic();
            runtime.block_on(async {
                drop(spawn("test", async { panic!("on purpose") }));
                std::future::pending::<()>().await;
            });
        }
        let mut itself = std::process::Command::new(std::env::current_exe().unwrap());
        itself.args([
            "--exact",
            "clock::tests::end_on_panic_exits_the_process_when_a_task_panics",
        ]);
        let ended = itself.env(CHILD, "1").output().unwrap();
        assert_eq!(ended.status.code(), Some(PANICKED));
    }
}
