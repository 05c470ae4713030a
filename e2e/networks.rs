//! The hub behind a load balancer that cuts idle connections, drops them silently, or answers 429.
#![allow(
    clippy::disallowed_methods,
    reason = "the balancer and the suite's figures use real time"
)]

mod member;
mod throttling;

use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, HubProcess, eventually, scenarios, unchanged_for, within};

/// The idle limit in kubeadm's example for HAProxy.
const IDLE_LIMIT: Duration = Duration::from_secs(35);
/// The hub notices a silent connection within 45 s. The remaining time is for the delivery.
const AFTER_SILENCE: Duration = Duration::from_secs(60);

/// A TCP proxy in front of one API server.
#[derive(Default)]
struct Balancer {
    accepted: AtomicUsize,
    open: AtomicUsize,
    /// Connections with a lower number drop all data.
    silent_below: AtomicUsize,
    idle_cuts: AtomicUsize,
}

impl Balancer {
    /// Returns the balancer's port.
    fn serve(self: &Arc<Self>, server: String) -> u16 {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (port, balancer) = (listener.local_addr().unwrap().port(), Arc::clone(self));
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let number = balancer.accepted.fetch_add(1, SeqCst);
                let Ok(server) = TcpStream::connect(&server) else {
                    continue;
                };
                let (ends, last) = (
                    Arc::new([client, server]),
                    Arc::new(Mutex::new(Instant::now())),
                );
                balancer.open.fetch_add(1, SeqCst);
                for from in [0, 1] {
                    let (balancer, ends, last) =
                        (Arc::clone(&balancer), Arc::clone(&ends), Arc::clone(&last));
                    std::thread::spawn(move || {
                        balancer.forward(number, &ends[from], &ends[1 - from], &last);
                        if from == 0 {
                            balancer.open.fetch_sub(1, SeqCst);
                        }
                    });
                }
            }
        });
        port
    }

    fn forward(
        &self,
        number: usize,
        mut from: &TcpStream,
        mut to: &TcpStream,
        last: &Mutex<Instant>,
    ) {
        let mut buffer = [0; 16384];
        from.set_read_timeout(Some(Duration::from_secs(1))).unwrap();
        loop {
            let read = from.read(&mut buffer);
            let is_silent = number < self.silent_below.load(SeqCst);
            match read {
                Err(error)
                    if [ErrorKind::WouldBlock, ErrorKind::Interrupted].contains(&error.kind()) =>
                {
                    if !is_silent && last.lock().unwrap().elapsed() > IDLE_LIMIT {
                        self.idle_cuts.fetch_add(1, SeqCst);
                        break;
                    }
                }
                Ok(0) | Err(_) if is_silent => return,
                Ok(0) | Err(_) => break,
                Ok(_) if is_silent => {}
                Ok(size) => {
                    *last.lock().unwrap() = Instant::now();
                    if to.write_all(&buffer[..size]).is_err() {
                        break;
                    }
                }
            }
        }
        drop((from.shutdown(Shutdown::Both), to.shutdown(Shutdown::Both)));
    }
}

struct Fixture {
    /// The hub comes first, so that it is dropped before its fleet.
    hub: HubProcess,
    fleet: Fleet,
    balancer: Arc<Balancer>,
}

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        idle_watches_share_a_connection_that_stays_open,
        watches_resume_after_a_connection_is_silently_dropped,
        throttling::throttled_watches_honour_retry_after_and_resume_without_relisting,
        member::one_connection_serves_a_member_and_is_replaced_when_silent,
        a_new_certificate_authority_is_used_without_a_restart,
    };
    vec![list.build()]
}

/// The hub's kubeconfig with the balancer's address, and with its token in a file.
fn kubeconfig_behind(fleet: &Fleet, balancer: &Arc<Balancer>) -> PathBuf {
    let text = std::fs::read_to_string(fleet.hub_kubeconfig()).unwrap();
    let mut config: serde_json::Value = serde_json::from_str(&text).unwrap();
    let server = &mut config["clusters"][0]["cluster"]["server"];
    let port = balancer.serve(server.as_str().unwrap().replace("https://", ""));
    *server = format!("https://127.0.0.1:{port}").into();
    let path = fleet.kubeconfig("hub-behind-balancer");
    let (user, token_file) = (
        &mut config["users"][0]["user"],
        path.with_extension("token"),
    );
    std::fs::write(
        &token_file,
        format!("{}\n", user["token"].as_str().unwrap()),
    )
    .unwrap();
    *user = serde_json::json!({ "tokenFile": token_file });
    std::fs::write(&path, config.to_string()).unwrap();
    path
}

fn set_up() -> Fixture {
    let fleet = Fleet::real("networks", 1);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    let balancer = Arc::default();
    let hub = fleet.spawn_hub_with(&kubeconfig_behind(&fleet, &balancer), &[], &[]);
    eventually("the hub leads", || hub.is_ready() && hub.leads());
    fleet.join("member-1");
    fleet.apply("hub", &app("1"));
    let available = "{.status.conditions[?(@.type==\"Ready\")].status}";
    eventually("the app runs", || {
        fleet.get("hub", "crp web", available) == "True"
    });
    Fixture {
        hub,
        fleet,
        balancer,
    }
}

fn app(setting: &str) -> String {
    format!(
        "
{{apiVersion: v1, kind: Namespace, metadata: {{name: web}}}}
---
{{apiVersion: v1, kind: ConfigMap, metadata: {{name: c, namespace: web}}, data: {{v: '{setting}'}}}}
---{}",
        Placement::new("web").yaml()
    )
}

/// The requests to the hub's API server whose labels contain these texts.
fn requests(hub: &HubProcess, labels: &[&str]) -> u64 {
    requests_to(hub, "hub", labels)
}

fn requests_to(hub: &HubProcess, target: &str, labels: &[&str]) -> u64 {
    let target = format!("target=\"{target}\"");
    let metrics = hub.http("/metrics").unwrap();
    let lines = metrics.lines().filter(|line| {
        line.starts_with("windlass_api_requests_total{")
            && line.contains(&target)
            && labels.iter().all(|label| line.contains(label))
    });
    lines
        .filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok())
        .sum()
}

fn idle_watches_share_a_connection_that_stays_open(Fixture { hub, balancer, .. }: &Fixture) {
    let lists = || requests(hub, &["verb=\"list\""]);
    unchanged_for(Duration::from_secs(5), lists);
    unchanged_for(IDLE_LIMIT + Duration::from_secs(5), lists);
    let (watches, connections) = (
        requests(hub, &["verb=\"watch\""]),
        balancer.accepted.load(SeqCst),
    );
    println!("{watches} watches on {connections} connections");
    assert_eq!(balancer.idle_cuts.load(SeqCst), 0);
    // The lease has a connection of its own, and a burst of requests may need another one.
    assert!(
        watches > 50 && connections <= 3,
        "{watches} watches on {connections} connections"
    );
}

fn watches_resume_after_a_connection_is_silently_dropped(
    Fixture {
        hub,
        fleet,
        balancer,
    }: &mut Fixture,
) {
    let of_configmaps = |verb: &str| {
        requests(
            hub,
            &["resource=\"configmaps\"", &format!("verb=\"{verb}\"")],
        )
    };
    let before = ["list", "watch"].map(of_configmaps);
    balancer
        .silent_below
        .store(balancer.accepted.load(SeqCst), SeqCst);
    let began = Instant::now();
    fleet.apply("hub", &app("2"));
    within(AFTER_SILENCE, "the change arrives", || {
        fleet.get("member-1", "cm c -n web", "{.data.v}") == "2"
    });
    println!("delivered after {:?}", began.elapsed());
    // Each new watch first asks for the server's version, which counts as a list.
    eventually("no other list was necessary", || {
        of_configmaps("list") - before[0] == of_configmaps("watch") - before[1]
    });
    assert!(hub.leads() && hub.ended().is_none());
}

fn a_new_certificate_authority_is_used_without_a_restart(Fixture { fleet, .. }: &Fixture) {
    let text = std::fs::read_to_string(fleet.hub_kubeconfig()).unwrap();
    let mut config: serde_json::Value = serde_json::from_str(&text).unwrap();
    let (path, tls) = (fleet.kubeconfig("hub-rotated"), fleet.tls());
    let (cluster, file) = (
        &mut config["clusters"][0]["cluster"],
        path.with_extension("crt"),
    );
    *cluster = serde_json::json!({"server": cluster["server"], "certificate-authority": file});
    std::fs::write(&path, config.to_string()).unwrap();
    // The server's certificate is not self-signed, so it doesn't work as a CA.
    std::fs::copy(&tls.certificate, &file).unwrap();
    let standby = fleet.spawn_hub_with(&path, &[], &[]);
    eventually("the server is not trusted", || {
        standby
            .http("/readyz")
            .is_ok_and(|page| page.contains("UnknownIssuer"))
    });
    std::fs::copy(&tls.authority, &file).unwrap();
    within(Duration::from_secs(120), "the standby is ready", || {
        standby.is_ready()
    });
}
