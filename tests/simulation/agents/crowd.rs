//! A fleet of any size in which all clusters have an agent. It logs every request.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use http::{Method, Request, Uri, header};
use parking_lot::Mutex;
use serde_json::json;
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::process::Tasks;
use windlass_cluster::simulated::{Process, Wire};
use windlass_simulator::{Server, text};

use super::pod::Pod;
use crate::alone;
use crate::apps::{placement, rolling};
use crate::fleet::{HUB, join_pull};
use crate::oracle::conduct::is_periodic;
use crate::scale::{PLACEMENTS, is_available, servers, start, write};

/// How long a request takes.
const DELAY: Duration = Duration::from_millis(5);

#[derive(Debug)]
pub(super) struct Sent {
    pub at: Instant,
    pub server: String,
    /// The token of the agent that has sent the request; none for the hub.
    pub agent: Option<String>,
    pub method: Method,
    pub uri: Uri,
}

impl Sent {
    pub(super) fn is_periodic(&self) -> bool {
        let of_hub = ["/leases/", "/memberclusters/"];
        is_periodic(&self.uri) || of_hub.iter().any(|it| self.uri.path().contains(it))
    }

    pub(super) fn is_write(&self) -> bool {
        self.method != Method::GET && !self.is_periodic()
    }

    pub(super) fn is_from_agent_to_hub(&self) -> bool {
        self.agent.is_some() && self.server == HUB
    }
}

type Log = Arc<Mutex<Vec<Sent>>>;

fn wire(name: &str, server: &Server, log: &Log) -> Wire {
    let kubeconfig = server.kubeconfig(name, "");
    let admin = kubeconfig["users"][0]["user"]["token"].as_str().unwrap();
    let admin = format!("Bearer {admin}");
    let (name, server, log) = (name.to_owned(), server.clone(), Arc::clone(log));
    Arc::new(move |request: Request<_>| {
        let token = request.headers()[header::AUTHORIZATION].to_str().unwrap();
        log.lock().push(Sent {
            at: clock::monotonic(),
            server: name.clone(),
            agent: (token != admin).then(|| token.to_owned()),
            method: request.method().clone(),
            uri: request.uri().clone(),
        });
        let server = server.clone();
        Box::pin(async move {
            clock::sleep(DELAY).await;
            server.exchange(request).await
        })
    })
}

pub(super) struct Crowd {
    pub hub: Server,
    pub members: Vec<Server>,
    pub process: Process,
    pub folder: PathBuf,
    log: Log,
    agents: Arc<Mutex<Vec<Process>>>,
    pods: Tasks,
}

impl Drop for Crowd {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.folder));
    }
}

impl Crowd {
    /// Runs steps on an idle fleet whose apps are on all clusters.
    pub(super) fn play<T: Send + 'static>(
        clusters: usize,
        apps: usize,
        steps: impl AsyncFnOnce(&mut Self) -> T + Send + 'static,
    ) -> T {
        alone(async move || Ok(steps(&mut Self::new(clusters, apps).await).await)).unwrap()
    }

    async fn new(clusters: usize, apps: usize) -> Self {
        let log = Log::default();
        let (folder, hub, members) = servers(clusters, |name, server| wire(name, server, &log));
        let mut crowd = Self {
            process: start(&folder.join(HUB)),
            agents: Arc::default(),
            pods: Tasks::default(),
            hub,
            members,
            folder,
            log,
        };
        let names = Vec::from_iter((1..=clusters).map(|number| format!("member-{number}")));
        for (name, server) in names.iter().zip(&crowd.members) {
            // Agents elect no leader here, because the Leases would cost most of the time.
            let mut pod = Pod::new(name, server, crowd.folder.clone());
            pod.period = Duration::from_secs(3600);
            let agents = Arc::clone(&crowd.agents);
            let started = move |process: &Process| agents.lock().push(process.clone());
            crowd.pods.spawn("kubelet", pod.run(started, drop));
        }
        let joins = names.iter().map(|name| join_pull(name, &crowd.folder));
        for joined in futures::future::join_all(joins).await {
            joined.unwrap();
        }
        crowd.requests_within(10).await;
        for number in 1..=apps {
            crowd.place(&format!("app-{number}"));
        }
        crowd.requests_within(20).await;
        let placements = crowd.hub.objects(PLACEMENTS);
        assert!(
            placements.iter().all(|it| is_available(it, "0")),
            "{placements:?}"
        );
        crowd
    }

    pub(super) fn place(&self, app: &str) {
        write(&self.hub, app, 0);
        let policy = json!({ "placementType": "PickAll" });
        placement(&self.hub, app, &policy, &rolling(&json!("100%")));
    }

    pub(super) fn restart_agents(&self) {
        std::mem::take(&mut *self.agents.lock())
            .iter()
            .for_each(Process::kill);
    }

    pub(super) async fn requests_within(&self, seconds: u64) -> Vec<Sent> {
        self.log.lock().clear();
        clock::sleep(Duration::from_secs(seconds)).await;
        std::mem::take(&mut *self.log.lock())
    }

    /// For each member, the version of an app's ConfigMap; empty if that is missing.
    pub(super) fn versions(&self, app: &str) -> Vec<String> {
        let version = |member: &Server| {
            let all = member.objects("configmaps");
            let mut all = all.iter().filter(|it| it["metadata"]["namespace"] == app);
            let found = all.find(|it| it["metadata"]["name"] == "app");
            found.map_or("", |it| text(it, "/data/version")).to_owned()
        };
        self.members.iter().map(version).collect()
    }
}
