//! The network between the hubs and the API servers: it delays, loses and repeats, and hubs die on it.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http::{Method, Request, Response};
use http_body::Frame;
use kube::client::{Body, DynBody};
use parking_lot::{Mutex, MutexGuard};
use windlass_cluster::clock;
use windlass_cluster::simulated::{Process, Random, Wire};

use crate::fleet::{Fleet, address};

type Error = Box<dyn std::error::Error + Send + Sync>;

/// The longest time that a request or an answer takes without a fault.
const LATENCY: Duration = Duration::from_millis(5);

/// True once in so many times.
pub fn once_in(random: &mut Random, times: u64) -> bool {
    random.below(times) == 0
}

pub fn one_of<T: Copy>(random: &mut Random, choices: &[T]) -> T {
    choices[usize::try_from(random.below(choices.len() as u64)).unwrap()]
}

/// A write that a server has answered.
pub struct Write<'a> {
    pub server: &'static str,
    pub method: &'a Method,
    pub path: &'a str,
    /// When the hub sent it. It may have arrived much later.
    pub sent: clock::Instant,
}

/// Checks a course of events while it runs.
pub trait Observer: Send + Sync + 'static {
    fn written(&self, fleet: &Fleet, write: &Write<'_>);

    /// A request to a server meets a fault that lasts so long.
    fn disturbed(&self, _server: &'static str, _lasts: Duration) {}
}

/// What happens to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Arrives,
    Lost,
    Twice,
    /// The answer does not come.
    Unanswered,
    /// The process that sends it dies, before or after it has arrived.
    Dies {
        arrives: bool,
    },
}

struct State {
    random: Random,
    /// Of how many requests one meets a fault; none: no more faults.
    faults: Option<u64>,
    /// At how many more writes a process dies.
    dies_in: Option<u64>,
    /// A server that the next process which asks it can't reach from then on.
    parts_from: Option<&'static str>,
    apart: Option<(Process, &'static str)>,
    /// Writes that are no heartbeat.
    writes: u64,
    /// Hash of all that was sent so far.
    course: u64,
}

/// An answer on its way. Watches last, and end when the network is cut.
struct Cable {
    net: Arc<Net>,
    name: &'static str,
    body: Box<DynBody>,
}

impl http_body::Body for Cable {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        if self.net.is_apart(self.name) {
            return Poll::Ready(Some(Err("the network is cut".into())));
        }
        Pin::new(&mut self.body).poll_frame(context)
    }
}

/// See the module.
pub struct Net {
    state: Mutex<State>,
    begun: clock::Instant,
    /// Whether everything is printed.
    is_loud: bool,
}

/// Whether something is written again and again in a fleet at rest, and may be.
fn is_heartbeat(path: &str) -> bool {
    let often = ["/leases/", "/events", "accessreviews", "/token"];
    often.iter().any(|part| path.contains(part))
        || path.contains("/memberclusters/") && path.ends_with("/status")
}

impl Net {
    pub fn new(seed: u64, is_loud: bool) -> Self {
        let mut random = Random(seed);
        let faults = one_of(&mut random, &[None, Some(200), Some(50), Some(15)]);
        Self {
            state: Mutex::new(State {
                random,
                faults,
                dies_in: None,
                parts_from: None,
                apart: None,
                writes: 0,
                course: 0,
            }),
            begun: clock::monotonic(),
            is_loud,
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// From now on nothing is lost.
    pub fn heal(&self) {
        let mut state = self.state();
        (state.faults, state.dies_in) = (None, None);
        drop(state);
        self.part(None);
    }

    /// One process, and no other, is cut off from a server; none: no longer.
    pub fn part(&self, server: Option<&'static str>) {
        let mut state = self.state();
        (state.parts_from, state.apart) = (server, None);
    }

    fn is_apart(&self, server: &'static str) -> bool {
        let Some(process) = Process::current() else {
            return false;
        };
        let mut state = self.state();
        if state.parts_from.take_if(|from| *from == server).is_some() {
            state.apart = Some((process.clone(), server));
        }
        let apart = state.apart.as_ref();
        apart.is_some_and(|(who, from)| *from == server && who.is(&process))
    }

    /// Has the process die that sends the write of that number from now on.
    pub fn kill_in(&self, writes: u64) {
        self.state().dies_in = Some(writes);
    }

    pub fn writes(&self) -> u64 {
        self.state().writes
    }

    /// What tells this course of events from every other one.
    pub fn course(&self) -> u64 {
        self.state().course
    }

    /// Prints what happens, for a person who replays a seed.
    pub fn note(&self, text: impl FnOnce() -> String) {
        if self.is_loud {
            println!("{:>9.3} {}", self.begun.elapsed().as_secs_f64(), text());
        }
    }

    fn fate(&self, is_write: bool, path: &str) -> (Fate, Duration, Duration) {
        let state = &mut *self.state();
        let mut hasher = DefaultHasher::new();
        (state.course, path, self.begun.elapsed()).hash(&mut hasher);
        state.course = hasher.finish();
        state.writes += u64::from(is_write && !is_heartbeat(path));
        let most = u64::from(LATENCY.subsec_micros());
        let mut delay = || Duration::from_micros(state.random.below(most));
        let (before, after) = (delay(), delay());
        if is_write && let Some(left) = &mut state.dies_in {
            if *left == 0 {
                state.dies_in = None;
                let arrives = once_in(&mut state.random, 2);
                return (Fate::Dies { arrives }, before, after);
            }
            *left -= 1;
        }
        let Some(faults) = state.faults else {
            return (Fate::Arrives, before, after);
        };
        if !once_in(&mut state.random, faults) {
            return (Fate::Arrives, before, after);
        }
        let fates = [Fate::Arrives, Fate::Lost, Fate::Twice, Fate::Unanswered];
        let fate = one_of(&mut state.random, &fates);
        let late = Duration::from_millis(state.random.below(40_000));
        match once_in(&mut state.random, 2) {
            true => (fate, late, after),
            false => (fate, before, late),
        }
    }

    /// What leads from the hubs to the servers.
    pub fn wires(
        self: &Arc<Self>,
        fleet: &Fleet,
        observer: &Arc<impl Observer>,
    ) -> BTreeMap<String, Wire> {
        let wires = fleet.servers().map(|(name, _)| {
            let (net, fleet, observer) = (Arc::clone(self), fleet.clone(), Arc::clone(observer));
            let wire: Wire = Arc::new(move |request| {
                let (net, fleet, observer) =
                    (Arc::clone(&net), fleet.clone(), Arc::clone(&observer));
                Box::pin(async move { net.carry(name, &fleet, &*observer, request).await })
            });
            (address(name), wire)
        });
        wires.collect()
    }

    async fn carry(
        self: &Arc<Self>,
        name: &'static str,
        fleet: &Fleet,
        observer: &dyn Observer,
        request: Request<Body>,
    ) -> Result<Response<Box<DynBody>>, Error> {
        let (parts, body) = request.into_parts();
        let body = body.collect_bytes().await?;
        let is_write = parts.method != Method::GET;
        let what = || format!("{name} {} {}", parts.method, parts.uri);
        let (fate, before, after) = self.fate(is_write, parts.uri.path());
        let sent = clock::monotonic();
        if (fate != Fate::Arrives || before + after > 2 * LATENCY)
            && !is_heartbeat(parts.uri.path())
        {
            observer.disturbed(name, before + after);
        }
        let again = || Request::from_parts(parts.clone(), Body::from(body.to_vec()));
        let server = fleet.server(name);
        let epoch = server.epoch();
        clock::sleep(before).await;
        if let Some((how, error)) = self.loss(name, fate, server.epoch() != epoch) {
            self.note(|| format!("{} {how}", what()));
            return Err(error.into());
        }
        if fate == (Fate::Dies { arrives: false }) {
            return self.die(what()).await;
        }
        if fate == Fate::Twice && is_write {
            drop(server.exchange(again()).await?);
        }
        let response = server.exchange(again()).await?;
        let is_change = is_write && !parts.uri.path().contains("/leases/");
        if is_change || fate != Fate::Arrives {
            self.note(|| format!("{} {fate:?} {}", what(), response.status()));
        }
        if is_change {
            let (server, method, path) = (name, &parts.method, parts.uri.path());
            observer.written(
                fleet,
                &Write {
                    server,
                    method,
                    path,
                    sent,
                },
            );
        }
        if fate == (Fate::Dies { arrives: true }) {
            return self.die(what()).await;
        }
        clock::sleep(after).await;
        match fate {
            Fate::Unanswered => Err("the connection was closed".into()),
            _ => Ok(response.map(|body| {
                let net = Arc::clone(self);
                Box::new(Cable { net, name, body }) as Box<DynBody>
            })),
        }
    }

    /// If a request does not reach its server: what the log says, and the error that the hub gets.
    fn loss(
        &self,
        name: &'static str,
        fate: Fate,
        has_restarted: bool,
    ) -> Option<(&'static str, &'static str)> {
        if self.is_apart(name) {
            Some(("does not get through", "the network is cut"))
        } else if has_restarted {
            // No request outlives its connection.
            Some(("is lost with its connection", "the connection was closed"))
        } else {
            (fate == Fate::Lost).then_some(("is lost", "the connection was closed"))
        }
    }

    async fn die<T>(&self, what: String) -> T {
        self.note(|| format!("{what}: the hub dies of it"));
        if let Some(process) = Process::current() {
            process.kill();
        }
        std::future::pending().await
    }
}
