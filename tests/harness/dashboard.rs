//! An HTTP client for the dashboard, and test data for a large fleet.

use std::io::{BufRead, BufReader};
use std::ops::Range;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use futures::{StreamExt, stream};
use kube::api::{Api, ApiResource, DynamicObject, Patch, PatchParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use reqwest::blocking::{Client, RequestBuilder, Response};
use serde_json::{Value, json};
use windlass_api::binding::ClusterResourceBinding;
use windlass_api::conditions::Stage;
use windlass_api::labels::PARENT_PLACEMENT;
use windlass_api::member::MemberCluster;
use windlass_api::placement::ClusterResourcePlacement;

use crate::programs::Background;
use crate::{Fleet, binary, eventually};

pub(crate) fn client() -> Client {
    windlass_cluster::clock::install_crypto();
    let builder = Client::builder()
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none());
    builder
        .tls_certs_only([])
        .timeout(Duration::from_secs(150))
        .build()
        .expect("a client can be built")
}

/// A client of a dashboard on 127.0.0.1.
pub struct Http {
    client: Client,
    /// The dashboard's port.
    pub port: u16,
    /// The cookie that each request carries, as `NAME=VALUE`.
    pub cookie: Option<String>,
}

/// Names and values of headers.
pub type Headers<'a> = &'a [(&'a str, &'a str)];

impl Http {
    /// Waits until the dashboard listens.
    #[must_use]
    pub fn at(port: u16) -> Self {
        eventually("the dashboard listens", || {
            std::net::TcpStream::connect(("127.0.0.1", port)).is_ok()
        });
        Self {
            client: client(),
            port,
            cookie: None,
        }
    }

    /// Opens the address that a local dashboard has printed, and keeps its cookie.
    ///
    /// # Panics
    /// If the dashboard sets none.
    #[must_use]
    pub fn entering(url: &str) -> Self {
        let rest = url.strip_prefix("http://127.0.0.1:");
        let port = rest.and_then(|rest| rest.split('/').next()?.parse().ok());
        let mut http = Self::at(port.unwrap_or_else(|| panic!("{url:?} is no address")));
        let answer = http.send(http.client.get(url), &[]);
        let cookie = answer.headers()["set-cookie"].to_str().expect("it is text");
        http.cookie = cookie.split(';').next().map(str::to_owned);
        http
    }

    /// The URL of a path.
    #[must_use]
    pub fn url(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}{path}", self.port)
    }

    fn send(&self, request: RequestBuilder, headers: Headers<'_>) -> Response {
        let cookie = self.cookie.as_deref().map(|cookie| ("cookie", cookie));
        let request = headers
            .iter()
            .chain(&cookie)
            .fold(request, |request, (name, value)| {
                request.header(*name, *value)
            });
        request.send().expect("the dashboard answers")
    }

    /// Sends a GET request, and returns the whole response.
    #[must_use]
    pub fn response(&self, path: &str, headers: Headers<'_>) -> Response {
        self.send(self.client.get(self.url(path)), headers)
    }

    /// Returns the status code and the body, once the dashboard has finished its initial lists.
    #[must_use]
    pub fn get(&self, path: &str, headers: Headers<'_>) -> (u16, String) {
        let mut page = (0, String::new());
        eventually("the page has read everything", || {
            let response = self.response(path, headers);
            page = (
                response.status().as_u16(),
                response.text().unwrap_or_default(),
            );
            !page.1.contains("is still reading")
        });
        page
    }

    /// Sends an encoded form.
    #[must_use]
    pub fn post(&self, path: &str, headers: Headers<'_>, form: &str) -> (u16, String) {
        let response = self.send(
            self.client.post(self.url(path)).body(form.to_owned()),
            headers,
        );
        (
            response.status().as_u16(),
            response.text().unwrap_or_default(),
        )
    }

    /// Opens the update stream of a page. The path must have no query.
    #[must_use]
    pub fn follow(&self, page: &str, headers: Headers<'_>) -> Updates {
        Updates(BufReader::new(
            self.response(&format!("/stream?page={page}"), headers),
        ))
    }
}

/// The stream of an open page.
pub struct Updates(BufReader<Response>);

impl Updates {
    /// Reads until a line contains this text, and returns that line.
    ///
    /// # Panics
    /// If that takes more than a minute, or the stream ends.
    pub fn until(&mut self, text: &str) -> String {
        // Use a deadline, because heartbeats keep the stream busy. Counting them fails, because old ones may be unread.
        let deadline = Instant::now() + Duration::from_secs(60);
        for line in (&mut self.0).lines().map_while(Result::ok) {
            if line.contains(text) {
                return line;
            }
            assert!(Instant::now() < deadline, "the page does not show {text}");
        }
        panic!("the stream has ended before {text}")
    }
}

/// A process of `windlass dashboard`.
pub struct Dashboard {
    /// An HTTP client for this dashboard.
    pub http: Http,
    /// The URL that the process printed.
    pub url: String,
    /// The process. It is killed when this is dropped.
    pub process: Background,
}

impl Dashboard {
    /// Starts a dashboard, and reads its port from the URL that it prints. `browser` is the program that it opens.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn start(kubeconfig: &Path, flags: &[&str], browser: &Path) -> Self {
        let mut command = Command::new(binary());
        command
            .arg("dashboard")
            .arg("--kubeconfig")
            .arg(kubeconfig)
            .args(flags)
            .env("BROWSER", browser);
        let mut process = Background(
            command
                .stdout(Stdio::piped())
                .spawn()
                .expect("the binary exists"),
        );
        let mut line = String::new();
        drop(BufReader::new(process.0.stdout.as_mut().expect("it is piped")).read_line(&mut line));
        let url = line.split_whitespace().last().unwrap_or_default();
        Self {
            http: Http::entering(url),
            url: url.to_owned(),
            process,
        }
    }
}

/// The sum of the hub API server's metrics with this name, whose labels contain all these texts.
#[must_use]
pub fn served(fleet: &Fleet, name: &str, labels: &[&str]) -> u64 {
    let metrics = fleet.kubectl("hub", "get --raw /metrics");
    let lines = metrics.lines().filter(|line| {
        line.strip_prefix(name)
            .is_some_and(|rest| rest.starts_with('{'))
            && labels.iter().all(|label| line.contains(label))
    });
    lines
        .filter_map(|line| line.rsplit_once(' ')?.1.parse::<u64>().ok())
        .sum()
}

fn condition(type_: &str) -> Value {
    json!({ "type": type_, "status": "True", "reason": type_, "message": format!("The condition {type_} holds"),
        "observedGeneration": 1, "lastTransitionTime": "2026-01-01T00:00:00Z" })
}

fn cluster(number: usize) -> Value {
    let property =
        |value: &str| json!({ "value": value, "observationTime": "2026-01-01T00:00:00Z" });
    let labels = json!({ "env": (["dev", "prod"][number % 2]), "region": format!("region-{}", number % 20) });
    json!({
        "metadata": { "name": format!("store-{number:04}"), "labels": labels },
        "spec": { "identity": { "kind": "User", "name": "agent" } },
        "status": {
            "conditions": [condition("Joined"), condition("Healthy")],
            "properties": { "k8s.io/k8s-version": property("v1.34.1"), "kubernetes-fleet.io/node-count": property("3") },
            "resourceUsage": { "allocatable": { "cpu": "24", "memory": "96Gi" }, "available": { "cpu": "7500m", "memory": "40Gi" } },
        },
    })
}

/// The placement `app-NUMBER`, which is ready on these clusters.
#[must_use]
pub fn placement(number: usize, clusters: Range<usize>, index: usize) -> Value {
    let stages = [
        "Scheduled",
        "RolloutStarted",
        "Overridden",
        "WorkSynchronized",
        "Applied",
        "Available",
    ];
    let entry = |cluster: usize| {
        json!({ "clusterName": format!("store-{cluster:04}"), "observedResourceIndex": index.to_string(),
            "conditions": stages.map(condition) })
    };
    json!({
        "metadata": { "name": format!("app-{number:03}") },
        "spec": { "resourceSelectors": [{ "group": "", "version": "v1", "kind": "Namespace", "name": "app" }] },
        "status": {
            "observedResourceIndex": index.to_string(),
            "conditions": stages.map(|stage| condition(&format!("ClusterResourcePlacement{stage}"))),
            "versions": [{ "index": index, "clusters": clusters.len(), "started": clusters.len(),
                "revision": format!("{number:04x}{index:03x}"), "author": "Release bot", "message": "Update the dependencies",
                "imageSets": [{ "id": "a", "images": [format!("registry.example.com/app-{number:03}:{index}")] }] }],
            "placementStatuses": clusters.map(entry).collect::<Vec<_>>(),
        },
    })
}

/// The hidden fields of a page's last form, encoded.
#[must_use]
pub fn hidden_fields(page: &str) -> String {
    let form = page.rsplit("<form").next().unwrap_or_default();
    let fields = form.split("type=\"hidden\" name=\"").skip(1);
    let pairs =
        fields.filter_map(|field| Some(field.split("\">").next()?.replace("\" value=\"", "=")));
    pairs.collect::<Vec<_>>().join("&")
}

/// Stores clusters and placements with their statuses, for a hub API server on which no hub runs. The first placement
/// is on all clusters, and each other one on ten.
pub fn seed(fleet: &Fleet, clusters: usize, placements: usize) {
    store::<MemberCluster>(fleet, (0..clusters).map(cluster));
    store::<ClusterResourcePlacement>(
        fleet,
        (0..placements).map(|number| placement(number, clusters_of(number, clusters), 0)),
    );
}

fn clusters_of(placement: usize, clusters: usize) -> Range<usize> {
    match placement {
        0 => 0..clusters,
        _ => placement * 10 % clusters..placement * 10 % clusters + 10,
    }
}

/// Stores the bindings of the placements that [`seed`] has stored.
pub fn seed_bindings(fleet: &Fleet, clusters: usize, placements: usize) {
    let binding = |number: usize, cluster: usize| {
        let (placement, cluster) = (format!("app-{number:03}"), format!("store-{cluster:04}"));
        json!({
            "metadata": { "name": format!("{placement}-{cluster}"), "labels": { PARENT_PLACEMENT: placement } },
            "spec": { "state": "Bound", "targetCluster": cluster,
                "resourceSnapshotName": format!("{placement}-0-snapshot"),
                "schedulingPolicySnapshotName": format!("{placement}-0"),
                "clusterDecision": { "clusterName": cluster, "selected": true, "reason": "It matches the policy" } },
            "status": { "conditions": Stage::APPLY.map(|stage| condition(stage.as_str())),
                "running": { "index": 0, "imageSet": "a", "started": true, "since": "2026-01-01T00:00:00Z" } },
        })
    };
    let of = |number| clusters_of(number, clusters).map(move |cluster| binding(number, cluster));
    store::<ClusterResourceBinding>(fleet, (0..placements).flat_map(of));
}

/// Applies objects and their statuses.
///
/// # Panics
/// If the API server rejects one.
pub fn store<K: kube::Resource<DynamicType = ()>>(
    fleet: &Fleet,
    objects: impl IntoIterator<Item = Value>,
) {
    let kind = ApiResource::erase::<K>(&());
    let kubeconfig = Kubeconfig::read_from(fleet.kubeconfig("hub")).expect("it was written");
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .expect("a runtime can be made");
    runtime.block_on(async {
        let config = kube::Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await;
        let client = kube::Client::try_from(config.expect("it is valid")).expect("it is valid");
        let api: Api<DynamicObject> = Api::all_with(client, &kind);
        let write = async |mut object: Value| {
            let name = object["metadata"]["name"].as_str().unwrap_or_default().to_owned();
            let status = json!({ "status": object.as_object_mut().and_then(|object| object.remove("status")) });
            (object["apiVersion"], object["kind"]) = (json!(kind.api_version), json!(kind.kind));
            api.patch(&name, &PatchParams::apply("suite"), &Patch::Apply(&object)).await.expect("it is valid");
            api.patch_status(&name, &PatchParams::default(), &Patch::Merge(&status)).await.expect("it is valid");
        };
        stream::iter(objects).for_each_concurrent(8, write).await;
    });
}
