//! What the programs of a release have stored on a hub and its members.
//!
//! A fixture is the file `tests/releases/RELEASE.jsonl`. Its first line is a [`Header`], and each other line an
//! [`Entry`]. Addresses and the certificate authority differ in each fleet, so the file has placeholders for them.

use std::collections::BTreeMap;
use std::path::PathBuf;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_simulator::Contents;

use super::{KUBEFLEET, PULLED};
use crate::agents::Agents;
use crate::charts::{Reply, Web};
use crate::{Fleet, programs, root, time};

const DEFINITIONS: &str = "customresourcedefinitions.apiextensions.k8s.io";
const LEFT_OUT: [&str; 2] = ["events", "leases.coordination.k8s.io"];
/// The time between the end of a recording and the start of the loaded fleet.
const DOWNTIME: SignedDuration = SignedDuration::from_secs(5);

/// A recorded fleet.
pub struct Fixture {
    header: Header,
    /// The other lines.
    entries: String,
}

#[derive(Serialize, Deserialize)]
struct Header {
    /// What the binary printed for `--version`.
    version: String,
    /// When the recording ended.
    time: String,
    members: usize,
    /// The members that were down.
    stopped: Vec<String>,
    /// The files of the chart repository by path, in base64.
    charts: BTreeMap<String, String>,
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Entry {
    Object {
        cluster: String,
        resource: String,
        object: Value,
    },
    Token {
        cluster: String,
        token: Value,
    },
}

/// A fixture on simulated clusters, whose clock continues where the recording ended.
pub struct Loaded {
    kubefleet: Option<Agents>,
    _charts: Web,
    /// The fleet. It comes last, because it has the virtual time.
    pub fleet: Fleet,
}

impl Fixture {
    /// Where the fixture of a release is.
    #[must_use]
    pub fn path(release: &str) -> PathBuf {
        root().join(format!("tests/releases/{release}.jsonl"))
    }

    /// Reads the fixture of a release.
    #[must_use]
    pub fn read(release: &str) -> Self {
        let file = std::fs::read_to_string(Self::path(release)).unwrap_or_else(|error| {
            panic!("{release} has no fixture; see CONTRIBUTING.md: {error}")
        });
        let (header, entries) = file.split_once('\n').expect("it has a header");
        Self {
            header: serde_json::from_str(header).expect("the header is valid"),
            entries: entries.to_owned(),
        }
    }

    /// Writes the fixture of a release.
    pub fn write(&self, release: &str) {
        let file = format!("{}\n{}", json!(self.header), self.entries);
        std::fs::write(Self::path(release), file).expect("it can be written");
    }

    /// Records a fleet in which no hub or agent runs. `files` are what `charts` serves, by path.
    #[must_use]
    pub fn of(fleet: &Fleet, charts: &Web, files: &BTreeMap<String, Vec<u8>>) -> Self {
        let servers = fleet.simulated_servers();
        let mut entries = String::new();
        for (cluster, server) in &servers {
            for entry in entries_of(cluster, server.contents()) {
                entries += &serde_json::to_string(&entry).expect("it is JSON");
                entries.push('\n');
            }
        }
        for (placeholder, value) in placeholders(fleet, charts) {
            entries = entries.replace(&value, &placeholder);
        }
        let folder = fleet.dir.to_string_lossy();
        for local in ["127.0.0.1:", &folder, &root().to_string_lossy()] {
            let line = entries.lines().find(|line| line.contains(local));
            assert_eq!(line, None, "an object has {local}");
        }
        let is_stopped = |name: &&String| {
            let answer = servers[*name].answer(
                http::Request::get("/readyz")
                    .body(Default::default())
                    .expect("it is valid"),
            );
            !answer.status().is_success()
        };
        let encoded = |(path, bytes): (&String, _)| (path.clone(), STANDARD.encode(bytes));
        let version = fleet.windlass(&["--version"]).expect("it has a version");
        let header = Header {
            version: version.trim().to_owned(),
            time: time::now().to_string(),
            members: servers.len() - 1,
            stopped: servers.keys().filter(is_stopped).cloned().collect(),
            charts: files.iter().map(encoded).collect(),
        };
        Self { header, entries }
    }

    /// Loads the fixture into a fleet in virtual time, with today's CRDs on the hub. No hub or agent runs yet.
    #[must_use]
    pub fn load(&self, suite: &str) -> Loaded {
        let virtual_time = time::VirtualTime::begin();
        let recorded: Timestamp = self.header.time.parse().expect("the time is valid");
        windlass_cluster::simulated::jump((recorded + DOWNTIME).duration_since(time::now()));
        let mut fleet = Fleet::simulated(suite, self.header.members);
        fleet.virtual_time = Some(virtual_time);

        let charts = Web::start();
        for (path, encoded) in &self.header.charts {
            let bytes = STANDARD.decode(encoded).expect("it is base64");
            charts.reply(path, Reply::Whole(200, bytes));
        }
        // The hub parses an index on a thread of its own, which virtual time lacks. Its AddonCharts have the versions.
        charts.reply("/index.yaml", Reply::status(503));
        let mut entries = self.entries.clone();
        for (placeholder, value) in placeholders(&fleet, &charts) {
            entries = entries.replace(&placeholder, &value);
        }
        let crds = fleet.windlass(&["crds"]).expect("it prints them");
        for (cluster, contents) in contents_of(&entries, &programs::documents(&crds)) {
            time::entered(|| fleet.simulated_servers()[&cluster].load(contents));
        }
        fleet.apply("hub", &crds);
        for member in &self.header.stopped {
            fleet.control("stop", member);
        }
        Loaded {
            kubefleet: None,
            _charts: charts,
            fleet,
        }
    }
}

impl Loaded {
    /// Starts today's hub and agents. If the release had our agent, this upgrades it as the manual says.
    pub fn start(&mut self, hub_flags: &[&str]) {
        let fleet = &mut self.fleet;
        self.kubefleet = Some(Agents::on_member(fleet, KUBEFLEET));
        let agent = "deployment windlass-agent -n fleet-system";
        let has_agent = !fleet.get(PULLED, agent, "{.kind}").is_empty();
        if has_agent {
            fleet.start_agent(PULLED);
        }
        fleet.start_hub_with(hub_flags);
        if has_agent {
            fleet.join_pull(PULLED, &[]);
        }
    }
}

/// Each placeholder, and its value in this fleet.
fn placeholders(fleet: &Fleet, charts: &Web) -> BTreeMap<String, String> {
    let address = |url: &str| url.split("//").last().unwrap_or_default().to_owned();
    let mut all = BTreeMap::from([("${charts}".to_owned(), address(&charts.url()))]);
    for cluster in fleet.simulated_servers().into_keys() {
        let file = std::fs::read(fleet.kubeconfig(&cluster)).expect("it was written");
        let config: Value = serde_json::from_slice(&file).expect("it is JSON");
        let field = |name: &str| {
            let value = config["clusters"][0]["cluster"][name].as_str();
            value.expect("the kubeconfig has it")
        };
        all.insert(format!("${{{cluster}}}"), address(field("server")));
        // The clusters share it.
        let authority = field("certificate-authority-data").to_owned();
        all.insert("${authority}".to_owned(), authority);
    }
    all
}

fn entries_of(cluster: &str, contents: Contents) -> Vec<Entry> {
    let mut entries = Vec::new();
    for (resource, objects) in contents.objects {
        if LEFT_OUT.contains(&resource.as_str()) {
            continue;
        }
        for mut object in objects {
            if cluster == "hub" && resource == DEFINITIONS {
                // An upgrade replaces the schema, but snapshots refer to the UID.
                object["spec"].take();
                object["metadata"]["managedFields"] = json!([]);
            }
            if let Some(encoded) = kubeconfig_of(&resource, &mut object) {
                let bytes = STANDARD.decode(&*encoded).expect("it is base64");
                *encoded = String::from_utf8(bytes).expect("it is text");
            }
            entries.push(Entry::Object {
                cluster: cluster.to_owned(),
                resource: resource.clone(),
                object,
            });
        }
    }
    entries.extend(contents.tokens.into_iter().map(|token| Entry::Token {
        cluster: cluster.to_owned(),
        token,
    }));
    entries
}

/// Reverses [`entries_of`]. The hub's CRDs get their specs from `crds`.
fn contents_of(entries: &str, crds: &[Value]) -> BTreeMap<String, Contents> {
    let mut all = BTreeMap::<String, Contents>::new();
    for line in entries.lines() {
        match serde_json::from_str(line).expect("the line is an entry") {
            Entry::Token { cluster, token } => all.entry(cluster).or_default().tokens.push(token),
            Entry::Object {
                cluster,
                resource,
                mut object,
            } => {
                if cluster == "hub" && resource == DEFINITIONS {
                    let name = &object["metadata"]["name"];
                    let today = crds.iter().find(|it| it["metadata"]["name"] == *name);
                    object["spec"] = today.expect("the kind still exists")["spec"].clone();
                }
                if let Some(plain) = kubeconfig_of(&resource, &mut object) {
                    *plain = STANDARD.encode(&*plain);
                }
                let objects = &mut all.entry(cluster).or_default().objects;
                objects.entry(resource).or_default().push(object);
            }
        }
    }
    all
}

/// The kubeconfig in a Secret. A fixture has it without base64, so that it can contain placeholders.
fn kubeconfig_of<'a>(resource: &str, object: &'a mut Value) -> Option<&'a mut String> {
    match object.pointer_mut("/data/kubeconfig") {
        Some(Value::String(text)) if resource == "secrets" => Some(text),
        _ => None,
    }
}
