//! Runs the stand-in for KubeFleet's member agent. It polls, and its requests have no faults of their own.

use std::time::Duration;

use http::Method;
use serde_json::Value;
use windlass_cluster::clock;
use windlass_fakes::agent::{APPLY, Agent, Behaviour, Connection, Reply};

use crate::fleet::{Delivery, HUB, ask};
use crate::net::{Observer, Write};
use crate::oracle::conduct::WORKS;
use crate::oracle::view;
use crate::script::Failure;
use crate::world::Stage;
use crate::world::troubles::Troubles;

const CLUSTERS: &str = "internalmemberclusters.cluster.kubernetes-fleet.io";
const HEARTBEAT: Duration = Duration::from_secs(15);

pub(crate) fn start(stage: &Stage, troubles: &Troubles, member: &'static str) {
    let to = |server| Judged {
        stage: stage.clone(),
        server,
    };
    let mut agent = Agent::new(to(HUB));
    (agent.member, agent.behaviour) = (Some(to(member)), Behaviour::Observes);
    let (fleet, troubles) = (stage.fleet.clone(), troubles.clone());
    drop(clock::spawn("KubeFleet's agent", async move {
        let (hub, namespace) = (fleet.server(HUB), format!("fleet-member-{member}"));
        let mut last_beat = clock::monotonic();
        // Users remove it before they install ours.
        while fleet.delivery(member) != Delivery::Agent {
            clock::sleep(Duration::from_secs(2)).await;
            if troubles.is_down(HUB) || troubles.of(member).is_some_and(Failure::is_silent) {
                continue;
            }
            let cluster = view::object(hub, CLUSTERS, &namespace, member);
            let joins = cluster
                .as_ref()
                .is_some_and(|it| it["spec"]["state"] == "Join");
            if joins && last_beat.elapsed() >= HEARTBEAT {
                last_beat = clock::monotonic();
                agent.beat();
            }
            let mut works = hub.objects(WORKS);
            works.retain(|it| it["metadata"]["namespace"] == namespace);
            // The next poll tries again.
            drop(agent.reconcile(cluster.as_deref(), &works).await);
        }
    }));
}

/// A connection that lets the oracle judge each change of a placed object.
struct Judged {
    stage: Stage,
    server: &'static str,
}

impl Connection for Judged {
    async fn send(&self, method: Method, url: &str, type_: &str, body: &Value) -> Reply {
        let Stage { fleet, net, oracle } = &self.stage;
        let (server, path) = (fleet.server(self.server), url.split('?').next().unwrap());
        let before =
            (type_ == APPLY).then(|| ask(server, "GET", path, "application/json", &Value::Null).1);
        let (is_refused, answer) = ask(server, method.as_str(), url, type_, body);
        if is_refused {
            return Err(answer);
        }
        let has_changed = before.is_some_and(|it| {
            it["metadata"]["resourceVersion"] != answer["metadata"]["resourceVersion"]
        });
        if has_changed || method == Method::DELETE {
            net.note(|| format!("KubeFleet's agent: {} {method} {path}", self.server));
            net.count_change();
            let write = Write {
                server: self.server,
                method: &method,
                path,
                sent: clock::monotonic(),
            };
            oracle.written(fleet, &write);
        } else if path.contains("/works/") && path.ends_with("/status") {
            net.count_change();
        }
        Ok(answer)
    }
}
