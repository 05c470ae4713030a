//! Simulated servers follow two recordings of a real one: the kinds in `crates/simulator/src/builtin.txt`, and the answers in
//! `crates/simulator/tests/requests/answers.json`. This suite checks the recordings against a real server.
//!
//! A server of the simulated version must match them exactly. A server of another version must have exactly the
//! differences that are listed in `simulator/VERSION`.
//!
//! `WINDLASS_RECORD=1` writes these differences. On the simulated version, `WINDLASS_RECORD=FOLDER` writes the
//! recordings instead. FOLDER has the Go modules `k8s.io/*`, for the field numbers of protocol buffers.

#[path = "../crates/simulator/tests/requests/run.rs"]
mod run;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use kube::Client;
use kube::config::Kubeconfig;
use serde_json::Value;
use tokio::runtime::Runtime;
use windlass_tests::{Fleet, Group, builtin, root, scenarios};

const JSON: &str = "application/json";
const AGGREGATED: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";

pub(crate) fn tests() -> Vec<Group> {
    vec![
        scenarios! { set_up;
            recorded_builtin_kinds_match_a_real_api_server,
            recorded_responses_match_a_real_api_server,
        }
        .build(),
    ]
}

/// A real API server.
struct Server {
    client: Client,
    runtime: Runtime,
    /// The server's minor version, such as `1.34`.
    version: String,
    /// The version of simulated servers, and so of the recordings.
    simulated: String,
    /// The value of `WINDLASS_RECORD`.
    record: Option<PathBuf>,
    _fleet: Fleet,
}

fn set_up() -> Server {
    let fleet = Fleet::real("simulator", 1);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    let kubeconfig = Kubeconfig::read_from(fleet.kubeconfig("member-1")).unwrap();
    let client = runtime.block_on(async {
        let config = kube::Config::from_custom_kubeconfig(kubeconfig, &Default::default()).await;
        Client::try_from(config.unwrap()).unwrap()
    });
    Server {
        version: runtime.block_on(minor_version(&client)),
        simulated: runtime.block_on(async {
            let server = windlass_simulator::Server::new();
            minor_version(&server.client()).await
        }),
        record: std::env::var_os("WINDLASS_RECORD").map(PathBuf::from),
        client,
        runtime,
        _fleet: fleet,
    }
}

fn recorded_builtin_kinds_match_a_real_api_server(server: &Server) {
    let discovery = ["/api", "/apis"].map(|path| server.get(path, AGGREGATED));
    let index = server.get("/openapi/v3", JSON);
    let paths = index["paths"].as_object().unwrap().iter();
    let documents: Vec<Value> = paths
        .filter(|(path, _)| builtin::is_version(path))
        .map(|(_, document)| server.get(document["serverRelativeURL"].as_str().unwrap(), JSON))
        .collect();
    let recording = root().join("crates/simulator/src/builtin.txt");
    if server.writes_recordings() {
        let mut protos = Vec::new();
        if let Some(modules) = server.record.as_ref().filter(|folder| folder.is_dir()) {
            find_protos(modules, &mut protos);
        }
        assert!(
            !protos.is_empty(),
            "WINDLASS_RECORD must be a folder with the Go modules k8s.io/*"
        );
        std::fs::write(recording, builtin::text(&discovery, &documents, &protos)).unwrap();
        return;
    }
    let found = builtin::text(&discovery, &documents, &[]);
    let recorded = std::fs::read_to_string(recording).unwrap();
    server.compare("kinds.txt", &kind_facts(&recorded), &kind_facts(&found));
}

fn recorded_responses_match_a_real_api_server(server: &Server) {
    let folder = root().join("crates/simulator/tests/requests");
    let steps = run::steps(&std::fs::read_to_string(folder.join("requests.txt")).unwrap());
    let found = server.runtime.block_on(run::run(&server.client, &steps));
    let recording = folder.join("answers.json");
    if server.writes_recordings() {
        let lines: Vec<String> = found.iter().map(Value::to_string).collect();
        std::fs::write(recording, lines.join("\n") + "\n").unwrap();
        return;
    }
    let recorded: Vec<Value> = std::fs::read_to_string(recording)
        .unwrap()
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    assert_eq!(
        found.len(),
        recorded.len(),
        "the requests have changed; record their answers on Kubernetes {} first",
        server.simulated
    );
    server.compare(
        "answers.txt",
        &answer_facts(&recorded),
        &answer_facts(&found),
    );
}

impl Server {
    fn get(&self, path: &str, accept: &str) -> Value {
        self.runtime.block_on(get(&self.client, path, accept))
    }

    fn writes_recordings(&self) -> bool {
        self.record.is_some() && self.version == self.simulated
    }

    /// Checks that the server differs from a recording exactly as its version's file says, or writes that file.
    fn compare(&self, file: &str, recorded: &Facts, found: &Facts) {
        let (version, simulated) = (&self.version, &self.simulated);
        let actual = differences(recorded, found);
        if version == simulated {
            assert!(
                actual.is_empty(),
                "the server lacks (-) or adds (+) these parts of the recording:\n{actual}"
            );
            return;
        }
        let name = format!("e2e/simulator/{version}/{file}");
        let path = root().join(&name);
        let header = format!(
            "# What Kubernetes {version} lacks (-) or adds (+) compared with {simulated}. WINDLASS_RECORD=1 writes this file.\n"
        );
        let actual = header + &actual;
        if self.record.is_some() {
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, actual).unwrap();
            return;
        }
        let known = std::fs::read_to_string(path).unwrap_or_else(|error| {
            panic!(
                "the recordings are from Kubernetes {simulated}, and the differences of {version} are unknown \
                 ({name}: {error}); set WINDLASS_KUBERNETES_VERSION={simulated}, or record them with WINDLASS_RECORD=1"
            )
        });
        let [known, actual]: [Facts; 2] =
            [known, actual].map(|text| text.lines().map(str::to_owned).collect());
        assert!(
            known == actual,
            "{name} must lose (-) or gain (+) these lines; if that is right, run with WINDLASS_RECORD=1:\n{}",
            differences(&known, &actual)
        );
    }
}

/// Self-contained lines, whose order doesn't matter.
type Facts = BTreeSet<String>;

/// The lines of `builtin.txt`. The line of a field starts with the name of its type.
fn kind_facts(text: &str) -> Facts {
    let text = builtin::without_numbers(text);
    let mut owner = "";
    let facts = text.lines().map(|line| {
        if line.starts_with(' ') {
            return format!("type {owner}:{line}");
        }
        owner = line.split(' ').nth(1).unwrap_or_default();
        line.to_owned()
    });
    facts.collect()
}

/// One line for each value, with the answer's line number in `answers.json` and the value's path.
fn answer_facts(answers: &[Value]) -> Facts {
    let mut facts = Facts::new();
    for (index, answer) in answers.iter().enumerate() {
        add_values(&format!("answer {:03} ", index + 1), answer, &mut facts);
    }
    facts
}

fn add_values(path: &str, value: &Value, facts: &mut Facts) {
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            for (key, value) in fields {
                add_values(&format!("{path}.{key:?}"), value, facts);
            }
        }
        Value::Array(items) if !items.is_empty() => {
            for (index, item) in items.iter().enumerate() {
                add_values(&format!("{path}[{index}]"), item, facts);
            }
        }
        _ => {
            facts.insert(format!("{path} = {value}"));
        }
    }
}

/// The facts that only `old` has (-) and those that only `new` has (+), sorted.
fn differences(old: &Facts, new: &Facts) -> String {
    let sign = |fact| if old.contains(fact) { "- " } else { "+ " };
    let changed = old.symmetric_difference(new);
    changed.flat_map(|fact| [sign(fact), fact, "\n"]).collect()
}

async fn minor_version(client: &Client) -> String {
    let version = get(client, "/version", JSON).await;
    let minor = version["minor"].as_str().unwrap();
    format!("1.{}", minor.trim_end_matches('+'))
}

async fn get(client: &Client, path: &str, accept: &str) -> Value {
    let request = http::Request::get(path)
        .header("accept", accept)
        .body(Vec::new())
        .unwrap();
    client.request(request).await.unwrap()
}

/// Reads the files `generated.proto` below a folder.
fn find_protos(folder: &Path, protos: &mut Vec<String>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            find_protos(&path, protos);
        } else if path.ends_with("generated.proto") {
            protos.push(std::fs::read_to_string(path).unwrap());
        }
    }
}
