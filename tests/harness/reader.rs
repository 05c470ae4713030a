//! An in-process `kubectl get -o jsonpath`. Suites poll, and starting kubectl costs a hundred times as much as the
//! request. For an unsupported query, [`Reader::get`] returns `None`, and the caller runs kubectl.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::Path;

use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::core::Request;
use kube::core::params::ListParams;
use kube::{Client, Config};
use serde_json::{Value, json};
use windlass_simulator::jsonpath;

use crate::Fleet;
use crate::time::Tasks;

/// The `Accept` header for aggregated discovery.
const DISCOVERY: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";

/// A kind from discovery.
#[derive(Clone)]
pub(crate) struct Kind {
    /// `api/v1` or `apis/GROUP/VERSION`.
    pub(crate) prefix: String,
    pub(crate) plural: String,
    pub(crate) is_namespaced: bool,
}

/// Keeps a client and the discovered kinds for each API server.
pub(crate) struct Reader {
    /// The async runtime. It is created on first use, because dropping a runtime inside another one panics.
    runtime: Option<Tasks>,
    servers: BTreeMap<String, Server>,
}

pub(crate) struct Server {
    pub(crate) client: Client,
    /// The user to impersonate.
    pub(crate) user: Option<String>,
    kinds: BTreeMap<String, Kind>,
}

/// The parsed arguments of `kubectl get`.
#[derive(Debug, Default, PartialEq)]
struct Query<'a> {
    kinds: Vec<&'a str>,
    names: Vec<&'a str>,
    namespace: Option<&'a str>,
    labels: Option<&'a str>,
    everywhere: bool,
}

impl<'a> Query<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let mut query = Self::default();
        let mut words = text.split_whitespace();
        while let Some(word) = words.next() {
            match word {
                "-n" => query.namespace = Some(words.next()?),
                "-l" => query.labels = Some(words.next()?),
                "-A" => query.everywhere = true,
                word if word.starts_with('-') => return None,
                kinds if query.kinds.is_empty() => query.kinds = kinds.split(',').collect(),
                name => query.names.push(name),
            }
        }
        if query.kinds.is_empty() {
            return None;
        }
        let is_plain = query.labels.is_none() && !query.everywhere && query.kinds.len() == 1;
        (query.names.is_empty() || is_plain).then_some(query)
    }
}

/// A client for the API server in a kubeconfig.
pub(crate) async fn connect(kubeconfig: &Path) -> Client {
    windlass_cluster::clock::install_crypto();
    let kubeconfig = Kubeconfig::read_from(kubeconfig).expect("the kubeconfig can be read");
    let config = Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await;
    let config = config.expect("it says where");
    match windlass_cluster::simulated::simulated_service(&config) {
        Some(wire) => Client::new(wire, "default"),
        None => Client::try_from(config).expect("a client can be made"),
    }
}

impl Reader {
    pub(crate) fn new() -> Self {
        Self {
            runtime: None,
            servers: BTreeMap::new(),
        }
    }

    fn server(&mut self, kubeconfig: &Path) -> (&Tasks, &mut Server) {
        let runtime = self.runtime.get_or_insert_with(Tasks::new);
        let name = kubeconfig.to_string_lossy().into_owned();
        let server = match self.servers.entry(name) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(Server {
                user: None,
                client: runtime.block_on(connect(kubeconfig)),
                kinds: BTreeMap::new(),
            }),
        };
        (runtime, server)
    }

    /// Runs a kubectl command in this process; see [`crate::kubectl`].
    pub(crate) fn kubectl(
        &mut self,
        kubeconfig: &Path,
        args: &str,
        input: Option<&str>,
    ) -> Result<String, String> {
        let mut run = || {
            let (runtime, server) = self.server(kubeconfig);
            runtime.block_on(crate::kubectl::run(server, args, input))
        };
        if tokio::runtime::Handle::try_current().is_err() {
            return run();
        }
        // Blocking on a runtime inside another one panics.
        std::thread::scope(|scope| {
            scope
                .spawn(run)
                .join()
                .unwrap_or_else(|_| Err("kubectl has panicked".to_owned()))
        })
    }

    /// Returns what kubectl would print, or an empty string for NotFound. `None` means that kubectl must be run.
    pub(crate) fn get(&mut self, kubeconfig: &Path, what: &str, path: &str) -> Option<String> {
        // Blocking on a runtime inside another one panics.
        if tokio::runtime::Handle::try_current().is_ok() {
            return None;
        }
        let query = Query::parse(what)?;
        let template = jsonpath::parse(path)?;
        let (runtime, server) = self.server(kubeconfig);
        let answer = server.query(&query);
        let limit = std::time::Duration::from_secs(5);
        let answer = runtime.block_on(async { tokio::time::timeout(limit, answer).await });
        match answer {
            Ok(Ok(found)) => Some(jsonpath::print(&template, &found)),
            Ok(Err(kube::Error::Api(status))) if status.code == 404 => {
                if status.details.is_none_or(|details| details.name.is_empty()) {
                    server.kinds.clear();
                }
                Some(String::new())
            }
            Ok(Err(_)) | Err(_) => None,
        }
    }
}

impl Fleet {
    /// Returns the output of `kubectl get WHAT -o json`, without starting kubectl.
    ///
    /// # Panics
    /// If the request fails.
    #[must_use]
    pub fn object(&self, name: &str, what: &str) -> Value {
        let text = self.as_kubectl(name, &format!("get {what} -o json"), None);
        let text = text.unwrap_or_else(|error| panic!("kubectl get {what} on {name}: {error}"));
        text.parse().expect("it is JSON")
    }

    /// Returns the output of `kubectl get WHAT -o jsonpath=PATH`. It is empty if the object, kind or entry doesn't
    /// exist. Inside a wait, a failed request causes a retry.
    ///
    /// # Panics
    /// If the request fails outside a wait.
    #[must_use]
    pub fn get(&self, name: &str, what: &str, path: &str) -> String {
        // A panic during a read leaves the reader consistent.
        let reader = self.reader.lock();
        let mut reader = reader.unwrap_or_else(std::sync::PoisonError::into_inner);
        if let Some(read) = reader.get(&self.kubeconfig(name), what, path) {
            return read;
        }
        drop(reader);
        self.get_by_kubectl(name, what, path)
    }
}

fn not_found() -> kube::Error {
    let status: kube::core::Status =
        serde_json::from_value(json!({"status": "Failure", "code": 404})).expect("it is a Status");
    kube::Error::Api(Box::new(status))
}

impl Server {
    async fn query(&mut self, query: &Query<'_>) -> Result<Value, kube::Error> {
        let mut found = Vec::new();
        for kind in &query.kinds {
            let kind = self.kind(kind).await?;
            let mut folder = format!("/{}", kind.prefix);
            if kind.is_namespaced && !query.everywhere {
                let namespace = query.namespace.unwrap_or("default");
                folder = format!("{folder}/namespaces/{namespace}");
            }
            folder = format!("{folder}/{}", kind.plural);
            for name in &query.names {
                found.push(self.fetch(&format!("{folder}/{name}"), None).await?);
            }
            if query.names.is_empty() {
                let labels = query.labels.unwrap_or_default();
                let path = format!("{folder}?labelSelector={}", labels.replace('=', "%3D"));
                let mut list = self.fetch(&path, None).await?;
                if let Some(items) = list["items"].as_array_mut() {
                    // The hub's claim on the cluster is an AppliedWork, too, but belongs to no placement.
                    items.retain(|item| {
                        kind.plural != "appliedworks" || item["metadata"]["name"] != "windlass-hub"
                    });
                    found.append(items);
                }
            }
        }
        if query.names.len() == 1 {
            return found.pop().ok_or_else(not_found);
        }
        Ok(json!({"apiVersion": "v1", "kind": "List", "items": found}))
    }

    async fn fetch(&self, path: &str, accept: Option<&str>) -> Result<Value, kube::Error> {
        let request = Request::new("/").list(&ListParams::default());
        let mut request = request.map_err(kube::Error::BuildRequest)?;
        *request.uri_mut() = path.parse().expect("it is a path");
        if let Some(accept) = accept {
            let accept = accept.parse().expect("it is a header's value");
            request.headers_mut().insert("accept", accept);
        }
        self.client.request(request).await
    }

    /// Like [`Self::kind`], with kubectl's error message.
    pub(crate) async fn known(&mut self, name: &str) -> Result<Kind, String> {
        let kind = self.kind(name).await;
        kind.map_err(|error| match error {
            kube::Error::Api(status) if status.code == 404 => {
                format!("error: the server doesn't have a resource type {name:?}\n")
            }
            error => error.to_string(),
        })
    }

    /// Looks up a kind by group, version and name.
    pub(crate) async fn of_type(
        &mut self,
        group: &str,
        version: &str,
        kind: &str,
    ) -> Result<Kind, String> {
        let missing = || {
            format!(
                "error: no matches for kind {kind:?} in version {version:?} of group {group:?}\n"
            )
        };
        let prefix = match group {
            "" => format!("api/{version}"),
            group => format!("apis/{group}/{version}"),
        };
        let list = match self.fetch(&format!("/{prefix}"), None).await {
            Err(kube::Error::Api(status)) if status.code == 404 => return Err(missing()),
            answer => answer.map_err(|error| error.to_string())?,
        };
        let found = list["resources"].as_array().into_iter().flatten();
        let mut found = found.filter(|found| {
            found["kind"] == kind
                && found["name"]
                    .as_str()
                    .is_some_and(|name| !name.contains('/'))
        });
        let found = found.next().ok_or_else(missing)?;
        Ok(Kind {
            prefix,
            plural: found["name"].as_str().unwrap_or_default().to_owned(),
            is_namespaced: found["namespaced"] == true,
        })
    }

    /// Looks up a kind by any name that kubectl accepts. An unknown name refreshes discovery, because the kind may be
    /// new.
    async fn kind(&mut self, name: &str) -> Result<Kind, kube::Error> {
        if let Some(known) = self.kinds.get(name) {
            return Ok(known.clone());
        }
        self.kinds.clear();
        for root in ["/api", "/apis"] {
            let all = self.fetch(root, Some(DISCOVERY)).await?;
            for (name, kind) in discovered(&all) {
                self.kinds.entry(name).or_insert(kind);
            }
        }
        self.kinds.get(name).cloned().ok_or_else(not_found)
    }
}

/// Lists each kind under each of its names, in kubectl's order of precedence.
fn discovered(answer: &Value) -> Vec<(String, Kind)> {
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let mut all = Vec::new();
    for group in list(&answer["items"]) {
        let name = text(&group["metadata"]["name"]);
        for version in list(&group["versions"]) {
            let number = text(&version["version"]);
            let prefix = match name.as_str() {
                "" => format!("api/{number}"),
                group => format!("apis/{group}/{number}"),
            };
            for resource in list(&version["resources"]) {
                let plural = text(&resource["resource"]);
                let kind = Kind {
                    prefix: prefix.clone(),
                    plural: plural.clone(),
                    is_namespaced: resource["scope"] == "Namespaced",
                };
                let short = list(&resource["shortNames"]);
                let mut names: Vec<String> = short.iter().map(text).collect();
                names.extend([text(&resource["singularResource"]), plural.clone()]);
                let lowercase = text(&resource["responseKind"]["kind"]).to_lowercase();
                names.extend([format!("{lowercase}.{number}.{name}"), lowercase]);
                names.push(format!("{}.{name}", text(&resource["singularResource"])));
                names.push(format!("{plural}.{name}"));
                names.push(format!("{plural}.{number}.{name}"));
                all.extend(names.into_iter().map(|name| (name, kind.clone())));
            }
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsupported_queries_are_left_to_kubectl() {
        let query = Query::parse("cm new old -n kept").unwrap();
        assert_eq!(
            (query.kinds, query.names, query.namespace),
            (vec!["cm"], vec!["new", "old"], Some("kept"))
        );
        let query = Query::parse("crb,crs -l a=b").unwrap();
        assert_eq!(
            (query.kinds, query.labels),
            (vec!["crb", "crs"], Some("a=b"))
        );
        let query = Query::parse("-n kept cm new").unwrap();
        assert_eq!((query.kinds, query.names), (vec!["cm"], vec!["new"]));
        assert!(Query::parse("works -A").unwrap().everywhere);
        for other in ["", "cm -w", "cm --all-namespaces", "cm,svc a", "cm -n"] {
            assert_eq!(Query::parse(other), None, "{other}");
        }
    }
}
