//! Replaces the clock, randomness, connections and processes in a simulation. All of it belongs to the thread of the
//! simulation, and the rest of the program does not notice.
//!
//! The thread needs its own tokio runtime with one thread and paused time.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::task::{Context, Poll};

use http::{HeaderValue, Request, Response, header};
use jiff::{SignedDuration, Timestamp};
use kube::Config;
use kube::client::{Body, DynBody};
use tower::{BoxError, Service};

use crate::clock;
pub(crate) use crate::sim_state::Exchange;
use crate::sim_state::{PROCESS, SIMULATION, Simulation};
pub use crate::sim_state::{Process, Random, Wire};

/// From now on, time on this thread starts at `epoch` and follows its runtime, `seed` determines all random numbers,
/// and connections use these wires, by the address of the server.
pub fn begin(epoch: Timestamp, seed: u64, wires: BTreeMap<String, Wire>) {
    let begun = clock::monotonic();
    SIMULATION.set(Some(Simulation {
        epoch,
        begun,
        random: Random(seed),
        wires,
    }));
}

/// Ends the simulation of this thread.
pub fn end() {
    SIMULATION.set(None);
}

/// Changes the wall clock but not the monotonic one.
pub fn jump(by: SignedDuration) {
    SIMULATION.with_borrow_mut(|simulation| {
        if let Some(simulation) = simulation
            && let Ok(then) = simulation.epoch.checked_add(by)
        {
            simulation.epoch = then;
        }
    });
}

impl Process {
    /// Runs a task, and everything that it spawns, as a part of this process.
    pub fn run<F>(&self, task: F) -> tokio::task::JoinHandle<F::Output>
    where
        F: Future + Send + 'static,
        F::Output: Send + 'static,
    {
        PROCESS.sync_scope(self.clone(), || clock::spawn("process", task))
    }
}

/// The wire to a server that is no API server, by its origin, such as `http://prometheus:9090`. Returns `None` outside
/// a simulation. A simulation never uses the network, so an unknown server refuses each request.
#[must_use]
pub fn wire_to(origin: &str) -> Option<Wire> {
    SIMULATION.with_borrow(|simulation| {
        let known = simulation.as_ref()?.wires.get(origin).cloned();
        let refuse = |_| -> Exchange { Box::pin(async { Err("connection refused".into()) }) };
        Some(known.unwrap_or_else(|| Arc::new(refuse)))
    })
}

/// The service for the server in a configuration, if it is simulated.
#[must_use]
pub fn simulated_service(config: &Config) -> Option<SimulatedService> {
    let wire = SIMULATION.with_borrow(|simulation| {
        let wires = &simulation.as_ref()?.wires;
        let address = config.cluster_url.to_string();
        wires.get(address.trim_end_matches('/')).cloned()
    })?;
    // The token is not a plain text in the configuration, but is one when the kubeconfig is serialized.
    let user = serde_json::to_value(&config.auth_info).ok()?;
    let token = user["token"].as_str().unwrap_or_default();
    let authorization = HeaderValue::from_str(&format!("Bearer {token}")).ok()?;
    Some(SimulatedService {
        wire,
        authorization,
    })
}

/// A service that sends requests to a simulated server.
pub struct SimulatedService {
    wire: Wire,
    authorization: HeaderValue,
}

impl Service<Request<Body>> for SimulatedService {
    type Response = Response<Box<DynBody>>;
    type Error = BoxError;
    type Future = Exchange;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<Body>) -> Exchange {
        let headers = request.headers_mut();
        let own = || self.authorization.clone();
        headers.entry(header::AUTHORIZATION).or_insert_with(own);
        (self.wire)(request)
    }
}
