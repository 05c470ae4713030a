//! Compares a simulated server's responses with those of a real API server, recorded in `answers.json`. The `simulator`
//! suite records that file, and checks that it is up to date.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::disallowed_methods,
    reason = "it is a test"
)]

mod run;

use std::path::Path;

use serde_json::{Value, json};
use windlass_simulator::Server;

#[tokio::test]
async fn simulated_responses_match_those_recorded_from_a_real_server() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/requests");
    let steps = run::steps(&std::fs::read_to_string(folder.join("requests.txt")).unwrap());
    let recorded = std::fs::read_to_string(folder.join("answers.json")).unwrap();
    let recorded: Vec<Value> = recorded
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let server = Server::new();
    let answers = run::run(&server.client(), &steps).await;
    let asked = steps.iter().filter(|step| {
        !["WAIT", "GONE"]
            .iter()
            .any(|verb| step.line.starts_with(verb))
    });
    let mut wrong = 0;
    for ((step, answer), expected) in asked.zip(&answers).zip(&recorded) {
        if answer != expected {
            wrong += 1;
            let patch = json_patch::diff(expected, answer);
            eprintln!(
                "\n{} {}\n{}",
                step.line,
                step.body,
                json!(patch).to_string().replace("},{", "},\n  {")
            );
        }
    }
    assert_eq!(
        (wrong, answers.len()),
        (0, recorded.len()),
        "answers that differ"
    );
}
