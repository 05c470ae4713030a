//! Runs an installed agent, because simulated clusters run no Pods.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::ByteString;
use serde_json::{Value, json};
use windlass_agent::AgentOptions;
use windlass_api::names::{AGENT, HUB_NAMESPACE};
use windlass_cluster::clock;
use windlass_cluster::lease::step::Timing;
use windlass_cluster::simulated::Process;
use windlass_simulator::{Server, text};

use crate::fleet::{address, ask};

/// The lifetime of the Pod's token, in seconds. It is longer than any simulation.
const TOKEN_LIFE: u64 = 365 * 24 * 3600;

/// What a Pod gets from its cluster.
#[derive(PartialEq, Eq)]
struct Installed {
    hub_kubeconfig: Vec<u8>,
    /// The UID of the ServiceAccount.
    account: String,
}

/// One replica of a member's agent.
#[derive(Clone)]
pub(super) struct Pod {
    pub member: String,
    pub server: Server,
    /// The folder for the files that the Pod mounts.
    pub folder: PathBuf,
    /// Whether the agent takes part in a leader election.
    pub elects: bool,
    /// How often the kubelet looks at the cluster.
    pub period: Duration,
}

impl Pod {
    pub(super) fn new(member: &str, server: &Server, folder: PathBuf) -> Self {
        Self {
            member: member.to_owned(),
            server: server.clone(),
            folder,
            elects: false,
            period: Duration::from_secs(3),
        }
    }

    /// Runs the agent while it is installed. Starts it again when it has ended, or has got other credentials.
    pub(super) async fn run(self, started: impl Fn(&Process), ended: impl Fn(String)) {
        let mut mounted = None;
        loop {
            let installed = self.installed();
            if installed != mounted && installed.as_ref().is_none_or(|it| self.mount(it)) {
                mounted = installed;
            }
            if mounted.is_some() {
                let process = Running(Process::default());
                started(&process.0);
                let agent = windlass_agent::run(self.options(), std::future::pending());
                tokio::select! {
                    biased;
                    result = process.0.run(agent) => ended(match result {
                        Ok(result) => format!("ends: {result:?}"),
                        Err(_) => "is dead".to_owned(),
                    }),
                    () = self.until_replaced(mounted.as_ref()) => ended("is replaced".to_owned()),
                }
            }
            clock::sleep(Duration::from_secs(1)).await;
        }
    }

    async fn until_replaced(&self, mounted: Option<&Installed>) {
        while self.installed().as_ref() == mounted {
            clock::sleep(self.period).await;
        }
    }

    fn find(&self, resource: &str) -> Option<Arc<Value>> {
        let mut all = self.server.objects(resource).into_iter();
        all.find(|it| {
            it["metadata"]["name"] == AGENT && it["metadata"]["namespace"] == HUB_NAMESPACE
        })
    }

    fn installed(&self) -> Option<Installed> {
        self.find("deployments.apps")?;
        let encoded = self.find("secrets")?["data"]["kubeconfig"].clone();
        Some(Installed {
            hub_kubeconfig: serde_json::from_value::<ByteString>(encoded).ok()?.0,
            account: text(&*self.find("serviceaccounts")?, "/metadata/uid").to_owned(),
        })
    }

    /// Writes the Pod's files. Returns false if the member is down.
    fn mount(&self, installed: &Installed) -> bool {
        let path = format!("/api/v1/namespaces/{HUB_NAMESPACE}/serviceaccounts/{AGENT}/token");
        let request = json!({ "spec": { "expirationSeconds": TOKEN_LIFE } });
        let (is_refused, issued) = ask(&self.server, "POST", &path, "application/json", &request);
        if !is_refused {
            let mut own = self.server.kubeconfig(&self.member, &address(&self.member));
            own["users"][0]["user"]["token"] = issued["status"]["token"].clone();
            std::fs::write(self.file("member"), own.to_string()).unwrap();
            std::fs::write(self.file("hub"), &installed.hub_kubeconfig).unwrap();
        }
        !is_refused
    }

    fn file(&self, server: &str) -> PathBuf {
        self.folder.join(format!("{}-to-{server}", self.member))
    }

    fn options(&self) -> AgentOptions {
        AgentOptions {
            name: self.member.clone(),
            hub_kubeconfig: self.file("hub"),
            kubeconfig: Some(self.file("member")),
            context: None,
            metrics_bind_address: None,
            leader_election: self.elects.then(Timing::default),
        }
    }
}

/// A process that ends with its Pod.
struct Running(Process);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.kill();
    }
}
