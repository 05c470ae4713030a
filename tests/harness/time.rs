//! Real or virtual time for a scenario.
//!
//! In virtual time, the API servers, the hub and the agents are tasks on the scenario's thread. They run only while the
//! scenario calls the harness, and the clock jumps to the next timer when all are idle. Commands are still processes, so
//! time passes at its usual speed while one runs.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::simulated::{self, Process, Wire};

/// How long a request takes in virtual time. Without a delay, a loop of requests would stop the clock.
const LATENCY: Duration = Duration::from_millis(1);

thread_local! {
    static RUNTIME: RefCell<Option<Arc<Runtime>>> = const { RefCell::new(None) };
    static WIRES: RefCell<BTreeMap<String, Wire>> = const { RefCell::new(BTreeMap::new()) };
    static IS_AT_REAL_SPEED: Cell<bool> = const { Cell::new(false) };
}

/// This thread has virtual time until this is dropped.
pub(crate) struct VirtualTime(());

impl VirtualTime {
    pub(crate) fn begin() -> Self {
        let runtime = Builder::new_current_thread()
            .enable_all()
            .start_paused(true)
            .build();
        let earlier = RUNTIME.replace(Some(Arc::new(runtime.expect("a runtime can be made"))));
        assert!(earlier.is_none(), "only one fleet can have virtual time");
        entered(|| simulated::begin(clock::now(), 1, BTreeMap::new()));
        Self(())
    }
}

impl Drop for VirtualTime {
    fn drop(&mut self) {
        drop((RUNTIME.take(), WIRES.take(), IS_AT_REAL_SPEED.take()));
        simulated::end();
    }
}

fn virtual_runtime() -> Option<Arc<Runtime>> {
    RUNTIME.with_borrow(Clone::clone)
}

pub(crate) fn is_virtual() -> bool {
    virtual_runtime().is_some()
}

/// Calls a function that reads the clock.
pub(crate) fn entered<T>(call: impl FnOnce() -> T) -> T {
    let runtime = virtual_runtime();
    let _entered = runtime.as_deref().map(Runtime::enter);
    call()
}

/// The time of day on the hub's clock.
#[must_use]
pub fn now() -> jiff::Timestamp {
    entered(clock::precise_now)
}

/// The hub's monotonic clock.
#[must_use]
pub fn monotonic() -> Instant {
    entered(clock::monotonic)
}

/// How many seconds virtual time is ahead of the machine's clock, rounded up.
pub(crate) fn skew() -> Option<i64> {
    is_virtual().then(|| {
        now()
            .duration_since(jiff::Timestamp::now())
            .as_secs_f64()
            .ceil() as i64
    })
}

/// Lets time pass.
pub(crate) fn pass(duration: Duration) {
    match virtual_runtime() {
        Some(runtime) => runtime.block_on(clock::sleep(duration)),
        None => std::thread::park_timeout(duration),
    }
}

/// Does blocking work that may need an answer from the tasks. The clock doesn't jump meanwhile.
pub(crate) fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match virtual_runtime() {
        Some(runtime) => runtime
            .block_on(runtime.spawn_blocking(work))
            .expect("the work doesn't panic"),
        None => work(),
    }
}

/// Lets virtual time pass as fast as real time, for work that involves another process.
pub fn at_real_speed<T>(work: impl FnOnce() -> T) -> T {
    if !is_virtual() || IS_AT_REAL_SPEED.replace(true) {
        return work();
    }
    entered(tokio::time::resume);
    let result = work();
    entered(tokio::time::pause);
    IS_AT_REAL_SPEED.set(false);
    result
}

/// In virtual time, makes the tasks reach a server without the network.
pub(crate) fn add_wire(origin: &str, wire: Wire) {
    if !is_virtual() {
        return;
    }
    let delayed: Wire = Arc::new(move |request| {
        let wire = Arc::clone(&wire);
        Box::pin(async move {
            clock::sleep(LATENCY).await;
            wire(request).await
        })
    });
    WIRES.with_borrow_mut(|wires| {
        wires.insert(origin.to_owned(), delayed);
        entered(|| simulated::begin(clock::precise_now(), clock::random(), wires.clone()));
    });
}

/// Tasks that end when this is dropped. In real time, they have their own thread.
pub(crate) struct Tasks {
    runtime: Arc<Runtime>,
    pub(crate) process: Process,
}

impl Tasks {
    pub(crate) fn new() -> Self {
        let own = || {
            let runtime = Builder::new_multi_thread()
                .worker_threads(1)
                .enable_all()
                .build();
            Arc::new(runtime.expect("a runtime can be made"))
        };
        Self {
            runtime: virtual_runtime().unwrap_or_else(own),
            process: Process::default(),
        }
    }

    pub(crate) fn spawn<T: Send + 'static>(
        &self,
        task: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<T> {
        let _entered = self.runtime.enter();
        self.process.run(task)
    }

    pub(crate) fn block_on<T>(&self, work: impl Future<Output = T>) -> T {
        self.runtime.block_on(work)
    }
}

impl Drop for Tasks {
    fn drop(&mut self) {
        self.process.kill();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_hours(24);

    #[test]
    fn timers_fire_when_their_virtual_time_has_passed() {
        let _time = VirtualTime::begin();
        let (tasks, begun) = (Tasks::new(), now());
        let timer = tasks.spawn(clock::sleep(2 * DAY));
        pass(DAY);
        assert!(!timer.is_finished());
        pass(2 * DAY);
        assert!(timer.is_finished());
        assert_eq!(now().duration_since(begun).as_hours(), 72);
    }

    #[test]
    fn tasks_answer_blocking_work_and_no_timer_fires_meanwhile() {
        let _time = VirtualTime::begin();
        let (tasks, (sender, answer)) = (Tasks::new(), std::sync::mpsc::channel());
        let timer = tasks.spawn(clock::sleep(DAY));
        tasks.spawn(async move { sender.send(7) });
        assert_eq!(blocking(move || answer.recv()), Ok(7));
        assert!(!timer.is_finished());
    }
}
