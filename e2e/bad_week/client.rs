//! The client outside the clusters. It asks node ports, and reads what the placements promise.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use kube::config::{KubeConfigOptions, Kubeconfig};
use parking_lot::Mutex;
use serde_json::Value;
use windlass_tests::nodes::{address, fetch};

use super::judge::Answer;

/// The pause between two samples.
pub(super) const PERIOD: Duration = Duration::from_millis(500);
/// How long a busy hub may take to list the placements.
const REPLY: Duration = Duration::from_secs(10);

pub(super) fn ask(cluster: &str, port: u16) -> Option<Answer> {
    let body = fetch(SocketAddr::from((address(cluster), port)), "/")?;
    let mut words = body.split_whitespace().map(String::from);
    Some(Answer {
        version: words.next()?,
        file: words.next(),
    })
}

/// The latest list of placements. It has its own thread, so that a hub without power delays no sample.
pub(super) struct Placements(Arc<Mutex<Value>>);

impl Placements {
    pub(super) fn follow(kubeconfig: &Path) -> Self {
        const LIST: &str = "/apis/placement.kubernetes-fleet.io/v1beta1/clusterresourceplacements";
        let kubeconfig = Kubeconfig::read_from(kubeconfig).unwrap();
        let latest = Arc::new(Mutex::new(Value::Null));
        let weak = Arc::downgrade(&latest);
        let poll = async move {
            windlass_cluster::clock::install_crypto();
            let config =
                kube::Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default())
                    .await;
            let client = kube::Client::try_from(config.unwrap()).unwrap();
            while let Some(latest) = weak.upgrade() {
                let request = http::Request::get(LIST).body(Vec::new()).unwrap();
                let list = tokio::time::timeout(REPLY, client.request::<Value>(request)).await;
                *latest.lock() = list.ok().and_then(Result::ok).unwrap_or_default();
                tokio::time::sleep(4 * PERIOD).await;
            }
        };
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap();
        std::thread::spawn(move || runtime.block_on(poll));
        Self(latest)
    }

    /// The clusters of a placement, if it is `Ready` in this generation or a later one.
    pub(super) fn ready_on(&self, name: &str, generation: i64) -> Option<Vec<String>> {
        let list = self.0.lock();
        let mut placements = list["items"].as_array()?.iter();
        let status = &placements.find(|it| it["metadata"]["name"] == name)?["status"];
        let mut conditions = status["conditions"].as_array()?.iter();
        let is_ready = conditions.any(|it| it["type"] == "Ready" && it["status"] == "True");
        let entries = status["placementStatuses"].as_array()?.iter();
        let clusters = entries.filter_map(|it| it["clusterName"].as_str().map(String::from));
        (is_ready && status["observedGeneration"].as_i64()? >= generation)
            .then(|| clusters.collect())
    }
}
