//! A simulated fleet. Its API servers run in this process, and its folder has the same kubeconfigs as with
//! `hack/fleet`.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use windlass_cluster::simulated::Wire;
use windlass_simulator::{Backup, Certificate, Node, Server, Workloads, WriteFault, text};

use crate::time::{self, Tasks};

/// The simulated API servers. They stop when this is dropped.
pub(crate) struct Simulated {
    pub(crate) servers: BTreeMap<String, Server>,
    backups: BTreeMap<String, Backup>,
    // Keeps the servers running.
    _runtime: Tasks,
}

/// Adds the same nodes as `hack/fleet` does.
fn add_nodes(server: &Server, member: &str) {
    let region = member.replace("member-", "region-");
    for (name, zone) in [("node-1", "a"), ("node-2", "b")] {
        let zone = format!("{region}-{zone}");
        let labels = [
            ("type", "kwok"),
            ("kubernetes.io/hostname", name),
            ("kubernetes.io/os", "linux"),
            ("kubernetes.io/arch", "amd64"),
            ("topology.kubernetes.io/region", &region),
            ("topology.kubernetes.io/zone", &zone),
        ];
        server.add_node(&Node {
            name,
            labels: &labels,
            cpu: "8",
            memory: "32Gi",
        });
    }
}

fn wire(server: Server) -> Wire {
    Arc::new(move |request| {
        let server = server.clone();
        Box::pin(async move { server.exchange(request).await })
    })
}

impl Simulated {
    /// Starts a hub's API server and those of its members.
    pub(crate) fn up(dir: &Path, members: usize) -> Self {
        windlass_cluster::clock::install_crypto();
        let runtime = Tasks::new();
        let certificate = Certificate::new().expect("a certificate can be made");
        let names = (1..=members).map(|number| format!("member-{number}"));
        let servers = std::iter::once("hub".to_owned()).chain(names).map(|name| {
            let files = dir.join("data").join(&name);
            std::fs::create_dir_all(&files).expect("a folder can be made");
            certificate.write(&files).expect("it can be written");
            let server = runtime.block_on(async {
                let server = Server::new();
                let kubeconfig = server.listen(&name, &certificate).await;
                let kubeconfig = kubeconfig.expect("there is a free port");
                let origin = text(&kubeconfig["clusters"][0], "/cluster/server");
                time::add_wire(origin, wire(server.clone()));
                std::fs::write(
                    dir.join(format!("{name}.kubeconfig")),
                    kubeconfig.to_string(),
                )
                .expect("it can be written");
                server
            });
            match name.as_str() {
                "hub" => server.set_workloads(Workloads {
                    ready_after: None,
                    ..Workloads::default()
                }),
                member => time::entered(|| add_nodes(&server, member)),
            }
            (name, server)
        });
        Self {
            servers: servers.collect(),
            backups: BTreeMap::new(),
            _runtime: runtime,
        }
    }

    /// The equivalent of `hack/fleet COMMAND DIR NAME`.
    pub(crate) fn control(&mut self, command: &str, name: &str) {
        let server = self
            .servers
            .get(name)
            .unwrap_or_else(|| panic!("{name} is not simulated"));
        match command {
            "stop" => server.set_up(false),
            "start" => server.set_up(true),
            "pause" => server.set_frozen(true),
            "resume" => server.set_frozen(false),
            // Otherwise, a workload that waits for a node gets another try only when it is written.
            "reschedule" => server.set_workloads(Workloads::default()),
            // `hack/fleet` has no commands for faults of writes, or for versions.
            "break-webhook" => server.set_write_fault(Some(WriteFault::WebhookDown(None))),
            "break-config-maps" => {
                server.set_write_fault(Some(WriteFault::WebhookDown(Some("configmaps"))));
            }
            "fill-storage" => server.set_write_fault(Some(WriteFault::StorageFull(None))),
            "fill-config-maps" => {
                server.set_write_fault(Some(WriteFault::StorageFull(Some("configmaps"))));
            }
            "accept-writes" => server.set_write_fault(None),
            "report-1.32" => server.set_minor_version(32),
            "report-1.33" => server.set_minor_version(33),
            "backup" => drop(self.backups.insert(name.to_owned(), server.backup())),
            "restore" => server.restore(&self.backups[name]),
            other => panic!("{other} is not simulated"),
        }
    }
}
