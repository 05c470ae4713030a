//! Many agents lose the hub's API server at once. They run in this process, each with its own account, connections and
//! simulated member. `WINDLASS_TEST_AGENTS` sets their number.
#![allow(clippy::disallowed_methods, reason = "the figures use real time")]

use std::fmt::Write as _;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::path::Path;
use std::time::{Duration, Instant};

use kube::config::Kubeconfig;
use serde_json::{Value, json};
use tokio::runtime::Runtime;
use windlass_agent::AgentOptions;
use windlass_cluster::{ConnectOptions, RequestCounter, connect};
use windlass_simulator::{Backup, Certificate, Server};
use windlass_tests::deaths::ALONE;
use windlass_tests::metrics::Requests;
use windlass_tests::programs::free_port;
use windlass_tests::{Fleet, Group, fleets, scenarios, within};

use super::{WRITE, app};

const LIMIT: Duration = Duration::from_secs(900);
const HEARTBEAT: &str = "hub internalmemberclusters/status";

pub(super) fn tests() -> Group {
    scenarios! { agents_reconnect_with_a_few_requests_each }.build()
}

struct Agent {
    member: Server,
    /// The port of its metrics.
    port: u16,
}

impl Agent {
    fn requests(&self) -> Requests {
        let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port)).unwrap();
        stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
        let mut text = String::new();
        stream.read_to_string(&mut text).unwrap();
        Requests::parse(&text)
    }

    fn has(&self, value: &str) -> bool {
        let configs = self.member.objects("configmaps");
        configs.iter().any(|it| it["data"]["v"] == value)
    }
}

/// Creates the clusters and their accounts as `join --pull` does.
fn register(fleet: &Fleet, names: &[String]) {
    let mut objects =
        "{apiVersion: v1, kind: Namespace, metadata: {name: fleet-agents}}\n".to_owned();
    for name in names {
        let account = format!("name: {name}, namespace: fleet-agents");
        writeln!(
            objects,
            "---\n{{apiVersion: v1, kind: ServiceAccount, metadata: {{{account}}}}}
---\n{{apiVersion: cluster.kubernetes-fleet.io/v1beta1, kind: MemberCluster, metadata: {{name: {name}}},
              spec: {{identity: {{kind: ServiceAccount, {account}}}, heartbeatPeriodSeconds: 600}}}}"
        )
        .unwrap();
    }
    fleet.apply("hub", &objects);
    within(LIMIT, "the hub has prepared all clusters", || {
        let last = names.last().unwrap();
        let cluster = format!("internalmembercluster {last} -n fleet-member-{last}");
        !fleet.get("hub", &cluster, "{.kind}").is_empty()
    });
}

/// A member with the CRD AppliedWork and the agent's namespace.
fn template(crds: &str) -> Backup {
    let crd = crds
        .split("\n---\n")
        .find(|it| it.contains("name: appliedworks."));
    let crd: Value = windlass_files::yaml::read(crd.unwrap()).unwrap();
    let server = Server::new();
    server.put(
        "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
        &crd,
    );
    server.put(
        "/api/v1/namespaces",
        &json!({"metadata": {"name": "fleet-system"}}),
    );
    server.backup()
}

async fn start(hub: &Path, crds: &str, names: &[String]) -> Vec<Agent> {
    let counter = RequestCounter::new(&prometheus::Registry::new()).unwrap();
    let admin = Kubeconfig::read_from(hub).unwrap();
    let admin = connect(admin, &ConnectOptions::new("hub"), &counter)
        .await
        .unwrap();
    let mut config: Value =
        windlass_files::yaml::read(&std::fs::read_to_string(hub).unwrap()).unwrap();
    let (template, certificate) = (template(crds), Certificate::new().unwrap().with_http2());
    let mut agents = Vec::new();
    for name in names {
        let path = format!("/api/v1/namespaces/fleet-agents/serviceaccounts/{name}/token");
        let body = json!({"spec": {"expirationSeconds": 90 * 24 * 3600}}).to_string();
        let request = http::Request::post(path).header("content-type", "application/json");
        let granted: Value = admin
            .request(request.body(body.into()).unwrap())
            .await
            .unwrap();
        config["users"][0]["user"] = json!({"token": granted["status"]["token"]});
        let member = Server::of(&template);
        let own = member.listen(name, &certificate).await.unwrap();
        let write = |suffix: &str, config: &Value| {
            let path = hub.with_file_name(format!("{name}.{suffix}"));
            std::fs::write(&path, config.to_string()).unwrap();
            path
        };
        let port = free_port();
        let options = AgentOptions {
            name: name.clone(),
            hub_kubeconfig: write("hub", &config),
            kubeconfig: Some(write("member", &own)),
            context: None,
            metrics_bind_address: Some((Ipv4Addr::LOCALHOST, port).into()),
            leader_election: None,
        };
        let agent = tokio::spawn(windlass_agent::run(options, std::future::pending()));
        // Until the agent has bound its port, the next member could get it.
        while tokio::net::TcpStream::connect((Ipv4Addr::LOCALHOST, port))
            .await
            .is_err()
        {
            assert!(!agent.is_finished(), "{name}: {:?}", agent.await);
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        agents.push(Agent { member, port });
    }
    agents
}

/// Waits until each agent's requests since `before` satisfy a condition, and returns them.
fn each_has(
    agents: &[Agent],
    before: &[Requests],
    what: &str,
    holds: impl Fn(&Requests) -> bool,
) -> Vec<Requests> {
    let wait = |(agent, before): (&Agent, &Requests)| {
        let mut added = Requests::default();
        within(LIMIT, what, || {
            added = agent.requests().since(before);
            holds(&added)
        });
        added
    };
    agents.iter().zip(before).map(wait).collect()
}

fn roll_out(fleet: &Fleet, agents: &[Agent], value: &str) {
    let begin = Instant::now();
    for agent in agents {
        within(LIMIT, "each member has the value", || agent.has(value));
    }
    within(LIMIT, "the placement is ready", || {
        app::is_ready(fleet, "crowd")
    });
    println!(
        "value {value} is on all clusters after {:.1?}",
        begin.elapsed()
    );
}

fn total(all: &[Requests]) -> Requests {
    let mut total = Requests::default();
    for (key, count) in all.iter().flat_map(|it| &it.0) {
        *total.0.entry(key.clone()).or_default() += count;
    }
    total
}

fn agents_reconnect_with_a_few_requests_each() {
    let count: usize = std::env::var("WINDLASS_TEST_AGENTS").map_or(200, |it| it.parse().unwrap());
    let names: Vec<String> = (0..count).map(|at| format!("c-{at:04}")).collect();
    let mut fleet = fleets::with_crds("agent-crowd", 0);
    let crds = fleet.windlass(&["crds"]).unwrap();
    fleet.start_hub_with(&ALONE);
    register(&fleet, &names);
    let runtime = Runtime::new().unwrap();
    let agents = runtime.block_on(start(&fleet.kubeconfig("hub"), &crds, &names));
    let none = vec![Requests::default(); count];
    let beat = format!("{HEARTBEAT} 200");
    each_has(&agents, &none, "each has joined", |it| it.count(&beat) > 0);
    fleet.apply("hub", &app::small("crowd", "Always"));
    roll_out(&fleet, &agents, "1");

    let before = each_has(&agents, &none, "each has reported", |it| {
        it.count("hub works/status 200") > 0
    });
    let begin = Instant::now();
    fleet.control("stop", "hub");
    each_has(&agents, &before, "each has lost the hub", |it| {
        it.count("hub error|503") > 1
    });
    fleet.control("start", "hub");
    let (outage, begin) = (begin.elapsed(), Instant::now());
    let added = each_has(&agents, &before, "each watches again", |it| {
        it.count("watch works 200") > 0 && it.count("watch internalmemberclusters 200") > 0
    });
    let (time, sum) = (begin.elapsed(), total(&added));
    println!("{count} agents are back {time:.1?} after an outage of {outage:.1?}: {sum:#?}");
    for (name, added) in names.iter().zip(&added) {
        // Each of the two watches needs a list, and may first ask for the server's version.
        let served = added.count("hub 200") - added.count(&beat);
        // A starting server refuses watches. After each refusal, the agent checks the version to notice a restore.
        let refused = added.count("hub watch 429");
        assert!(served <= 6 + refused, "{name}: {added:#?}");
        assert!(added.count(&beat) <= 2, "{name}: {added:#?}");
        assert_eq!(added.count("hub works/status"), 0, "{name}: {added:#?}");
        assert_eq!(
            added.count(&format!("member {WRITE}")),
            0,
            "{name}: {added:#?}"
        );
        // The pauses between attempts grow with the outage, so even one of ten minutes causes fewer.
        assert!(added.count("hub") <= 100, "{name}: {added:#?}");
    }

    app::set(&fleet, "hub", "crowd", "2");
    roll_out(&fleet, &agents, "2");
    let reports = |it: &Requests| it.count("hub works/status");
    let added = each_has(&agents, &before, "each has reported", |it| reports(it) > 0);
    assert_eq!(reports(&total(&added)), count as u64);
}
