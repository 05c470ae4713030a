//! Simulated servers follow a real one: it answers the requests of `crates/sim/tests/requests` as `answers.json` says,
//! which the tests of `crates/sim` hold the simulated ones to, and it has the kinds of `builtin.txt`.
//!
//! For another version of Kubernetes, `WINDLASS_RECORD=FOLDER` writes both files anew. FOLDER has the Go modules
//! `k8s.io/*`, for the numbers of protocol buffers.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test that can't go on fails"
)]

#[path = "../../crates/sim/tests/requests/run.rs"]
mod run;

use std::collections::BTreeSet;
use std::path::Path;

use kube::Client;
use kube::config::Kubeconfig;
use serde_json::Value;
use windlass_tests::{Fleet, builtin, root};

const AGGREGATED: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";

#[tokio::test]
async fn a_real_server_is_as_simulated_ones_are() {
    let fleet = tokio::task::spawn_blocking(|| Fleet::real("simulator", 1))
        .await
        .unwrap();
    let kubeconfig = Kubeconfig::read_from(fleet.kubeconfig("member-1")).unwrap();
    let config = kube::Config::from_custom_kubeconfig(kubeconfig, &Default::default())
        .await
        .unwrap();
    let client = Client::try_from(config).unwrap();
    let modules = std::env::var_os("WINDLASS_RECORD");

    let discovery = [
        get(&client, "/api", AGGREGATED).await,
        get(&client, "/apis", AGGREGATED).await,
    ];
    let index = get(&client, "/openapi/v3", "application/json").await;
    let mut documents = Vec::new();
    let paths = index["paths"].as_object().unwrap().iter();
    for (_, document) in paths.filter(|(path, _)| builtin::is_version(path)) {
        let path = document["serverRelativeURL"].as_str().unwrap();
        documents.push(get(&client, path, "application/json").await);
    }
    let mut protos = Vec::new();
    if let Some(folder) = &modules {
        find(Path::new(folder), &mut protos);
    }
    let text = builtin::text(&discovery, &documents, &protos);
    let kinds = root().join("crates/sim/src/builtin.txt");

    let folder = root().join("crates/sim/tests/requests");
    let steps = run::steps(&std::fs::read_to_string(folder.join("requests.txt")).unwrap());
    let answers = run::run(&client, &steps).await;
    let answers: Vec<String> = answers.iter().map(Value::to_string).collect();
    if modules.is_some() {
        std::fs::write(&kinds, text).unwrap();
        std::fs::write(folder.join("answers.json"), answers.join("\n") + "\n").unwrap();
        return;
    }
    let known = std::fs::read_to_string(&kinds).unwrap();
    assert_eq!(
        differences(
            &builtin::without_numbers(&text),
            &builtin::without_numbers(&known)
        ),
        [const { Vec::<&str>::new() }; 2],
        "kinds"
    );
    let known = std::fs::read_to_string(folder.join("answers.json")).unwrap();
    let known: Vec<&str> = known.lines().collect();
    assert_eq!(answers.len(), known.len());
    for (number, (answer, known)) in answers.iter().zip(known).enumerate() {
        assert_eq!(answer, known, "answer {}", number + 1);
    }
}

async fn get(client: &Client, path: &str, accept: &str) -> Value {
    let request = http::Request::get(path)
        .header("accept", accept)
        .body(Vec::new())
        .unwrap();
    client.request(request).await.unwrap()
}

/// The files `generated.proto` below a folder.
fn find(folder: &Path, protos: &mut Vec<String>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            find(&path, protos);
        } else if path.ends_with("generated.proto") {
            protos.push(std::fs::read_to_string(path).unwrap());
        }
    }
}

/// Lines of the one that the other lacks, and the other way round.
fn differences<'a>(found: &'a str, known: &'a str) -> [Vec<&'a str>; 2] {
    let lacks = |one: &'a str, other: &str| {
        let others: BTreeSet<&str> = other.lines().collect();
        one.lines().filter(|line| !others.contains(line)).collect()
    };
    [lacks(found, known), lacks(known, found)]
}
