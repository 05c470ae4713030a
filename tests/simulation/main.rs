//! Deterministic simulation of a hub and its clusters, in one thread and with virtual time. Each seed produces other
//! events and faults, and replays identically. `docs/development/simulated-clusters.md` says how to use it.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test that can't go on fails"
)]

mod agents;
mod apps;
mod causes;
mod chart_crds;
mod costs;
mod expected;
mod flapping;
mod fleet;
mod net;
mod operators;
mod oracle;
mod races;
mod reconciles;
mod sabotage;
mod scale;
mod scenes;
mod script;
mod seeds;
mod sharing;
mod wish;
mod world;

use std::cell::Cell;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn number(variable: &str) -> Option<u64> {
    let text = std::env::var(variable).ok()?;
    Some(
        text.parse()
            .unwrap_or_else(|_| panic!("{variable}={text} is no number")),
    )
}

thread_local! {
    static HAS_PANICKED: Cell<bool> = const { Cell::new(false) };
}

/// Records panics, because a hub survives them and may recover before any check notices.
fn note_panics() {
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        HAS_PANICKED.set(true);
        report(panic);
    }));
}

/// Runs a future in its own thread, with its own virtual time. The order of a hash map depends on how many maps its
/// thread has created.
fn alone<T, F>(what: impl FnOnce() -> F + Send + 'static) -> Result<T, String>
where
    T: Send + 'static,
    F: Future<Output = Result<T, String>>,
{
    let thread = std::thread::Builder::new().stack_size(16 << 20);
    let run = thread.spawn(move || {
        let runtime = fleet::runtime();
        let played = runtime.block_on(what());
        runtime.shutdown_background();
        match HAS_PANICKED.get() {
            true => Err("a hub has panicked, and has gone on".to_owned()),
            false => played,
        }
    });
    run.unwrap()
        .join()
        .unwrap_or_else(|_| Err("it has panicked".to_owned()))
}

/// `WINDLASS_CLUSTERS` and `WINDLASS_PLACEMENTS` set the fleet's size.
#[test]
#[ignore = "it is no test: hack/simulate --clusters N runs it"]
fn measure_the_cost_of_a_large_fleet() {
    let placements = number("WINDLASS_PLACEMENTS").unwrap_or(1000);
    let clusters = number("WINDLASS_CLUSTERS").unwrap_or(1000);
    scale::run(
        usize::try_from(clusters).unwrap(),
        usize::try_from(placements).unwrap(),
    );
}
