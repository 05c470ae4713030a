//! The state of a simulation, which belongs to its thread.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use http::{Request, Response};
use jiff::Timestamp;
use kube::client::{Body, DynBody};
use parking_lot::Mutex;
use tokio::task::AbortHandle;
use tokio::time::Instant;
use tower::BoxError;

/// The future response of a simulated server.
pub(crate) type Exchange =
    Pin<Box<dyn Future<Output = Result<Response<Box<DynBody>>, BoxError>> + Send>>;
/// Replaces the connection to a server.
pub type Wire = Arc<dyn Fn(Request<Body>) -> Exchange + Send + Sync>;

/// Random numbers that are determined by a seed (splitmix64).
#[derive(Clone, Debug)]
pub struct Random(pub u64);

impl Random {
    /// The next number.
    #[allow(
        clippy::should_implement_trait,
        reason = "it never ends, so it is no iterator"
    )]
    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// A number from 0 to `end` - 1.
    pub fn below(&mut self, end: u64) -> u64 {
        self.next() % end
    }
}

pub(crate) struct Simulation {
    pub epoch: Timestamp,
    pub begun: Instant,
    pub random: Random,
    pub wires: BTreeMap<String, Wire>,
}

thread_local! {
    pub(crate) static SIMULATION: RefCell<Option<Simulation>> = const { RefCell::new(None) };
}

tokio::task_local! {
    pub(crate) static PROCESS: Process;
}

/// Whether this thread runs a simulation.
pub(crate) fn is_simulating() -> bool {
    SIMULATION.with_borrow(Option::is_some)
}

pub(crate) fn now() -> Option<Timestamp> {
    SIMULATION.with_borrow(|simulation| {
        let simulation = simulation.as_ref()?;
        simulation
            .epoch
            .checked_add(simulation.begun.elapsed())
            .ok()
    })
}

/// The next random number of this thread.
pub(crate) fn random() -> Option<u64> {
    SIMULATION.with_borrow_mut(|simulation| Some(simulation.as_mut()?.random.next()))
}

/// Tasks that end together, like those of a process.
#[derive(Clone, Debug, Default)]
pub struct Process(Arc<Mutex<Vec<AbortHandle>>>);

impl Process {
    /// Makes a task and everything that it spawns a part of this process.
    pub(crate) fn scope_task<F: Future>(
        &self,
        task: F,
    ) -> impl Future<Output = F::Output> + use<F> {
        PROCESS.scope(self.clone(), task)
    }

    pub(crate) fn register_task(&self, task: AbortHandle) {
        self.0.lock().push(task);
    }

    /// Ends the whole process at once.
    pub fn kill(&self) {
        let tasks = std::mem::take(&mut *self.0.lock());
        tasks.iter().for_each(AbortHandle::abort);
    }

    /// Whether both are the same process.
    #[must_use]
    pub fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// The process of the current task.
    #[must_use]
    pub fn current() -> Option<Self> {
        PROCESS.try_with(Clone::clone).ok()
    }
}
