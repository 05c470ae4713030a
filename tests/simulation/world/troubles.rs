//! Lets servers fail and recover. Users keep working meanwhile, if they can.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::json;
use windlass_cluster::clock::{self, Instant};
use windlass_simulator::{Workloads, WriteFault};

use super::Stage;
use crate::fleet::{Delivery, HUB, add_node, delete, merge, workloads};
use crate::oracle::Sight;
use crate::script::{Failure, Name};

const NODE: &str = "/api/v1/nodes/node-1";

#[derive(Clone, Copy)]
struct Trouble {
    how: Failure,
    until: Instant,
}

#[derive(Clone)]
pub(crate) struct Troubles {
    stage: Stage,
    all: Arc<Mutex<BTreeMap<&'static str, Trouble>>>,
}

impl Troubles {
    pub(crate) fn new(stage: &Stage) -> Self {
        let (stage, all) = (stage.clone(), Arc::default());
        Self { stage, all }
    }

    pub(crate) fn of(&self, server: &str) -> Option<Failure> {
        self.all.lock().get(server).map(|it| it.how)
    }

    /// Whether a server answers nobody.
    pub(crate) fn is_down(&self, server: &str) -> bool {
        matches!(self.of(server), Some(Failure::Down | Failure::Hangs))
    }

    /// Returns none if the server has a failure. If the hub's API server goes down, this waits until it is back.
    pub(crate) async fn fail(
        &self,
        server: &'static str,
        how: Failure,
        lasts: Duration,
    ) -> Option<()> {
        if self.of(server).is_some() || server == HUB && !how.is_silent() {
            return None;
        }
        if how == Failure::LockedOut
            && (server == HUB || self.stage.fleet.delivery(server) != Delivery::Push)
        {
            return None;
        }
        let until = clock::monotonic() + lasts;
        self.all.lock().insert(server, Trouble { how, until });
        self.stage.net.note(|| format!("FAILS {server}: {how:?}"));
        self.stage.oracle.fails(server, how, lasts);
        self.start(server, how);
        self.stage.oracle.look(&self.stage.fleet, Sight::Members);
        let troubles = self.clone();
        let end = clock::spawn("failure", async move {
            clock::sleep_until(until).await;
            if troubles
                .all
                .lock()
                .get(server)
                .is_some_and(|it| it.until == until)
            {
                troubles.recover(server);
            }
        });
        if server == HUB && how == Failure::Down {
            end.await.unwrap();
        }
        Some(())
    }

    fn start(&self, name: &'static str, how: Failure) {
        let server = self.stage.fleet.server(name);
        match how {
            Failure::Down => server.set_up(false),
            Failure::Hangs => server.set_frozen(true),
            Failure::Refuses => server.set_write_fault(Some(WriteFault::WebhookDown(None))),
            Failure::Cut if name == HUB || self.stage.fleet.delivery(name) == Delivery::Push => {
                self.stage.net.part(Some(name));
            }
            Failure::Cut => self.stage.net.sever(name, true),
            Failure::LockedOut => super::provider::adopt(self.stage.fleet.server(HUB), name),
            Failure::Full | Failure::Pods => {
                merge(
                    server,
                    &format!("{NODE}/status"),
                    &json!({ "status": { "allocatable": { "cpu": "100m" } } }),
                );
            }
            Failure::Nodes => {
                delete(server, NODE);
                server.set_workloads(Workloads {
                    ready_after: None,
                    ..workloads(name)
                });
            }
        }
        if how == Failure::Pods {
            // The controllers create new Pods, which find no node.
            server.set_workloads(workloads(name));
        }
        if matches!(how, Failure::Pods | Failure::Nodes) {
            for app in Name::ALL.map(Name::text) {
                let status = json!({ "status": { "availableReplicas": null, "readyReplicas": null, "unavailableReplicas": 1 } });
                let has_pods = crate::oracle::view::object(server, "deployments.apps", app, "app")
                    .is_some_and(|it| it["spec"]["replicas"] != 0);
                if has_pods {
                    merge(
                        server,
                        &format!("/apis/apps/v1/namespaces/{app}/deployments/app/status"),
                        &status,
                    );
                }
            }
        }
    }

    pub(crate) fn recover(&self, name: &'static str) {
        let Some(Trouble { how, .. }) = self.all.lock().remove(name) else {
            return;
        };
        let (net, server) = (&self.stage.net, self.stage.fleet.server(name));
        net.note(|| format!("RECOVERS {name}"));
        match how {
            Failure::Down => server.set_up(true),
            Failure::Hangs => server.set_frozen(false),
            Failure::Refuses => server.set_write_fault(None),
            Failure::LockedOut => {}
            Failure::Cut => {
                net.part(None);
                net.sever(name, false);
            }
            Failure::Full | Failure::Pods | Failure::Nodes => {
                add_node(server);
                server.set_workloads(workloads(name));
            }
        }
        self.stage.oracle.recovers(name, how);
    }

    pub(crate) fn recover_all(&self) {
        let all = Vec::from_iter(self.all.lock().keys().copied());
        all.into_iter().for_each(|it| self.recover(it));
    }
}
