//! Tests elections with a server that supports compare-and-swap, in simulated time.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test that can't go on fails"
)]

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use http::Method;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Client;
use serde_json::{Value, json};
use windlass_cluster::Writer;
use windlass_cluster::clock;
use windlass_cluster::gate::NOT_LEADER;
use windlass_cluster::lease::step::{Contender, Timing};
use windlass_cluster::lease::{Election, Leadership};

use crate::common::{self, Reply, Seen, refusal};

/// The content of the server, and its behaviour.
#[derive(Default)]
struct Server {
    namespace: bool,
    lease: Option<Value>,
    version: u64,
    writes: Vec<String>,
    silent: bool,
    /// The number of answers to writes that are lost.
    loses: usize,
}

type Shared = Arc<Mutex<Server>>;

impl Server {
    fn answer(&mut self, seen: &Seen) -> Reply {
        if self.silent {
            return Reply::Silence;
        }
        let live = self.lease.clone();
        let version = |object: &Option<Value>| {
            object
                .as_ref()
                .map(|object| object["metadata"]["resourceVersion"].clone())
        };
        match (&seen.method, seen.path.rsplit('/').next().unwrap()) {
            (&Method::GET, "l") => match live {
                Some(lease) => Reply::Json(200, lease),
                None => refusal(404, "NotFound", "leases \"l\" not found"),
            },
            // Watching is forbidden. The election must work without a watch.
            (&Method::GET, _) => refusal(403, "Forbidden", "no"),
            (&Method::POST, "namespaces") => {
                self.writes.push("create namespace".into());
                self.namespace = true;
                Reply::Json(201, seen.body.clone())
            }
            (&Method::POST, "leases") if !self.namespace => {
                refusal(404, "NotFound", "namespaces \"n\" not found")
            }
            (&Method::POST, "leases") if live.is_some() => refusal(409, "AlreadyExists", "no"),
            (&Method::PUT, "l") if version(&live) != version(&Some(seen.body.clone())) => {
                refusal(409, "Conflict", "no")
            }
            (&Method::POST, "leases") | (&Method::PUT, "l") => {
                let holder = &seen.body["spec"]["holderIdentity"];
                self.writes.push(format!("lease {holder}"));
                self.version += 1;
                let mut stored = seen.body.clone();
                stored["metadata"]["resourceVersion"] = self.version.to_string().into();
                self.lease = Some(stored.clone());
                if self.loses > 0 {
                    self.loses -= 1;
                    return Reply::Break;
                }
                Reply::Json(200, stored)
            }
            // Any other request is an ordinary write.
            _ => Reply::Json(200, seen.body.clone()),
        }
    }
}

fn server() -> (Client, Shared) {
    let shared = Shared::default();
    let server = Arc::clone(&shared);
    let (client, _) = common::server(move |seen| server.lock().unwrap().answer(seen));
    (client, shared)
}

fn start(client: &Client, identity: &str) -> Election {
    let contender = Contender {
        namespace: "n".into(),
        name: "l".into(),
        identity: identity.into(),
        timing: Timing::default(),
    };
    Election::start(client.clone(), "windlass", contender, async {})
}

async fn leads(election: &Election) {
    let mut leadership = election.leadership();
    leadership
        .wait_for(|state| matches!(state, Leadership::Leading { .. }))
        .await
        .unwrap();
}

async fn lost(election: &Election) -> String {
    let mut leadership = election.leadership();
    match &*leadership
        .wait_for(|state| matches!(state, Leadership::Lost(_)))
        .await
        .unwrap()
    {
        Leadership::Lost(why) => why.clone(),
        other => panic!("{other:?}"),
    }
}

fn config_map() -> ConfigMap {
    serde_json::from_value(json!({"metadata": {"name": "c", "namespace": "n"}})).unwrap()
}

#[tokio::test(start_paused = true)]
async fn standby_takes_over_soon_after_the_leader_releases_the_lease() {
    let (client, server) = server();
    let began = clock::monotonic();
    let first = start(&client, "a");
    leads(&first).await;
    assert_eq!(clock::monotonic(), began);
    assert_eq!(
        server.lock().unwrap().writes,
        ["create namespace", "lease \"a\""]
    );
    let second = start(&client, "b");
    clock::sleep(Duration::from_secs(60)).await;
    assert!(matches!(
        &*second.leadership().borrow(),
        Leadership::Following { holder: Some(holder) } if holder == "a"
    ));
    let renewals = server.lock().unwrap().writes.len() - 2;
    assert!((29..=30).contains(&renewals), "{renewals} in 60 s");

    assert!(first.release(Duration::from_secs(1)).await);
    let told = clock::monotonic();
    leads(&second).await;
    let took = clock::monotonic() - told;
    assert!(took <= Duration::from_secs(2), "{took:?} without a watch");
    assert!(second.gate().is_open());
    let writes = server.lock().unwrap().writes.clone();
    assert!(
        writes.ends_with(&["lease \"\"".into(), "lease \"b\"".into()]),
        "{writes:?}"
    );
}

/// Waits until a process that was the leader no longer acts.
async fn stands_by(election: &Election) {
    let mut leadership = election.leadership();
    leadership
        .wait_for(|state| matches!(state, Leadership::Following { .. }))
        .await
        .unwrap();
}

#[tokio::test(start_paused = true)]
async fn disconnected_leader_is_replaced_when_the_lease_expires() {
    let (client, server) = server();
    let is_cut_off = Arc::new(AtomicBool::new(false));
    let (cut_off, shared) = (Arc::clone(&is_cut_off), Arc::clone(&server));
    let (own, _) = common::server(move |seen| match cut_off.load(Ordering::SeqCst) {
        true => Reply::Silence,
        false => shared.lock().unwrap().answer(seen),
    });
    let first = start(&own, "a");
    leads(&first).await;
    let second = start(&client, "b");
    clock::sleep(Duration::from_secs(31)).await;
    is_cut_off.store(true, Ordering::SeqCst);
    let silent = clock::monotonic();
    // The leader stops acting before another process can take the lease.
    stands_by(&first).await;
    assert!(clock::monotonic() - silent <= Duration::from_secs(7));
    let writer = Writer::new(client.clone(), "windlass").with_gate(first.gate());
    let error = writer.create(&config_map()).await.unwrap_err();
    assert_eq!(error.message(), NOT_LEADER);
    leads(&second).await;
    let took = clock::monotonic() - silent;
    assert!(
        took > Duration::from_secs(8) && took < Duration::from_secs(15),
        "{took:?}"
    );
    let writer = Writer::new(client, "windlass").with_gate(second.gate());
    assert!(writer.create(&config_map()).await.is_ok());
    is_cut_off.store(false, Ordering::SeqCst);
    let why = lost(&first).await;
    assert!(why.contains("\"b\" has taken the lease"), "{why}");
    assert!(!first.gate().is_open() && second.gate().is_open());
}

#[tokio::test(start_paused = true)]
async fn leader_resumes_after_an_outage_if_nobody_took_over() {
    let (client, server) = server();
    let leader = start(&client, "a");
    leads(&leader).await;
    clock::sleep(Duration::from_secs(5)).await;
    server.lock().unwrap().silent = true;
    stands_by(&leader).await;
    assert!(!leader.gate().is_open());
    clock::sleep(Duration::from_secs(50)).await;
    assert!(!leader.gate().is_open());
    server.lock().unwrap().silent = false;
    let answers = clock::monotonic();
    leads(&leader).await;
    let took = clock::monotonic() - answers;
    assert!(took <= Duration::from_secs(3), "{took:?}");
    assert!(leader.gate().is_open());
    server.lock().unwrap().silent = true;
    let why = lost(&leader).await;
    assert!(why.contains("could not be renewed for 60 s"), "{why}");
}

#[tokio::test(start_paused = true)]
async fn leader_survives_lost_responses_and_a_deleted_lease() {
    let (client, server) = server();
    server.lock().unwrap().loses = 1;
    let leader = start(&client, "a");
    leads(&leader).await;
    server.lock().unwrap().loses = 1;
    clock::sleep(Duration::from_secs(5)).await;
    assert!(leader.gate().is_open());
    server.lock().unwrap().lease = None;
    clock::sleep(Duration::from_secs(20)).await;
    assert!(leader.gate().is_open());
    assert!(server.lock().unwrap().lease.is_some(), "it is made anew");
    server.lock().unwrap().lease.as_mut().unwrap()["spec"]["holderIdentity"] = "z".into();
    server.lock().unwrap().lease.as_mut().unwrap()["metadata"]["resourceVersion"] = "z".into();
    let why = lost(&leader).await;
    assert!(why.contains("\"z\" has taken the lease"), "{why}");
    assert!(leader.release(Duration::from_secs(1)).await);
    let lease = server.lock().unwrap().lease.clone().unwrap();
    assert_eq!(
        lease["spec"]["holderIdentity"], "z",
        "another's is left alone"
    );
}

#[tokio::test(start_paused = true)]
async fn contender_that_stops_before_it_is_ready_writes_nothing() {
    let (client, server) = server();
    let contender = Contender {
        namespace: "n".into(),
        name: "l".into(),
        identity: "a".into(),
        timing: Timing::default(),
    };
    let waits = Election::start(client, "windlass", contender, std::future::pending());
    clock::sleep(Duration::from_secs(60)).await;
    assert!(waits.release(Duration::from_secs(1)).await);
    assert_eq!(server.lock().unwrap().writes, Vec::<String>::new());
}
