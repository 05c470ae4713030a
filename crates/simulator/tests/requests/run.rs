//! Sends the requests in `requests.txt` to a server, and normalizes the responses so that runs can be compared.

use std::time::Duration;

use futures::AsyncBufReadExt;
use futures::TryStreamExt;
use http::{Request, header};
use kube::Client;
use kube::client::Body;
use serde_json::{Map, Value, json};

const TABLE: &str = "application/json;as=Table;v=v1;g=meta.k8s.io,application/json";
const METADATA: [&str; 2] = [
    "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1",
    "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1",
];

/// One step of `requests.txt`: the request line, and an optional body.
pub(crate) struct Step {
    pub line: String,
    pub body: String,
}

/// Parses steps that are separated by blank lines. Lines that start with `#` are comments.
pub(crate) fn steps(text: &str) -> Vec<Step> {
    let blocks = text
        .split("\n\n")
        .map(|block| block.lines().filter(|line| !line.starts_with('#')));
    let steps = blocks.filter_map(|mut lines| {
        let line = lines.next()?.to_owned();
        Some(Step {
            line,
            body: lines.collect::<Vec<_>>().join("\n"),
        })
    });
    steps.filter(|step| !step.line.is_empty()).collect()
}

/// The current values of the placeholders `$rv`, `$uid` and `$next`.
#[derive(Default)]
struct Last {
    version: String,
    uid: String,
    next: String,
}

/// Runs the steps, and returns the normalized responses in order. WAIT and GONE steps have no response.
pub(crate) async fn run(client: &Client, steps: &[Step]) -> Vec<Value> {
    let mut last = Last::default();
    let mut answers = Vec::new();
    for step in steps {
        let fill = |text: &str| {
            text.replace("$rv", &last.version)
                .replace("$uid", &last.uid)
                .replace("$next", &last.next)
        };
        let (line, body) = (fill(&step.line), fill(&step.body));
        let words: Vec<&str> = line.splitn(4, ' ').collect();
        let answer = match words.as_slice() {
            ["WATCH", count, path] => watched(client, path, count.parse().unwrap()).await,
            ["WAIT", path, pointer, value] => {
                let value: Value = serde_json::from_str(value).unwrap();
                wait(client, path, |answer| {
                    answer.pointer(pointer) == Some(&value)
                })
                .await;
                continue;
            }
            ["GONE", path] => {
                wait(client, path, |answer| {
                    answer["code"] == 404 || answer["http"] == 404
                })
                .await;
                continue;
            }
            [verb, path] => send(client, verb, path, &body).await,
            _ => panic!("{line}"),
        };
        if let Some(version) = answer
            .pointer("/metadata/resourceVersion")
            .and_then(Value::as_str)
        {
            // Only POST and GET set `$rv`, so that a watch from `$rv` sees the updates that follow them.
            if step.line.starts_with("POST") || step.line.starts_with("GET") {
                version.clone_into(&mut last.version);
            }
        }
        if let Some(uid) = answer.pointer("/metadata/uid").and_then(Value::as_str) {
            uid.clone_into(&mut last.uid);
        }
        if let Some(next) = answer.pointer("/metadata/continue").and_then(Value::as_str) {
            next.clone_into(&mut last.next);
        }
        let mut answer = answer;
        // Controllers write a Deployment's status and annotations at unpredictable times.
        if answer["kind"] == "Deployment" {
            answer["status"] = Value::Null;
            drop(
                answer["metadata"]
                    .as_object_mut()
                    .unwrap()
                    .remove("annotations"),
            );
        }
        // These kinds are not stored, so their metadata does not matter.
        if matches!(
            answer["kind"].as_str(),
            Some("TokenRequest" | "SelfSubjectAccessReview")
        ) {
            answer["metadata"] = Value::Null;
        }
        answers.push(normal("", answer));
    }
    answers
}

async fn wait(client: &Client, path: &str, holds: impl Fn(&Value) -> bool) {
    for _ in 0..600 {
        if holds(&send(client, "GET", path, "").await) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("{path} did not come to be as it should");
}

fn request(verb: &str, path: &str, body: &str) -> Request<Body> {
    let (method, content) = match verb {
        "TABLE" | "META" => ("GET", ""),
        "JSON" => ("PATCH", "application/json-patch+json"),
        "MERGE" => ("PATCH", "application/merge-patch+json"),
        "STRATEGIC" => ("PATCH", "application/strategic-merge-patch+json"),
        "APPLY" => ("PATCH", "application/apply-patch+yaml"),
        method => (method, "application/json"),
    };
    let is_object = path
        .split('?')
        .next()
        .unwrap_or_default()
        .split('/')
        .count()
        % 2
        == 1;
    let accept = match verb {
        "TABLE" => TABLE,
        "META" => METADATA[usize::from(!is_object)],
        _ => "application/json",
    };
    let mut request = Request::builder()
        .method(method)
        .uri(path)
        .header(header::ACCEPT, accept);
    request = request.header(header::USER_AGENT, "requests/1");
    if !body.is_empty() {
        request = request.header(header::CONTENT_TYPE, content);
    }
    request.body(Body::from(body.as_bytes().to_vec())).unwrap()
}

async fn send(client: &Client, verb: &str, path: &str, body: &str) -> Value {
    let response = client.send(request(verb, path, body)).await.unwrap();
    let (head, body) = response.into_parts();
    let bytes = body.collect_bytes().await.unwrap();
    let mut answer = serde_json::from_slice(&bytes)
        .unwrap_or_else(|_| json!({ "text": String::from_utf8_lossy(&bytes) }));
    let warnings = head
        .headers
        .get_all(header::WARNING)
        .iter()
        .map(|warning| json!(warning.to_str().unwrap()));
    let warnings: Vec<Value> = warnings.collect();
    if !warnings.is_empty() {
        answer["warnings"] = json!(warnings);
    }
    if answer["kind"] != "Status" {
        answer["http"] = json!(head.status.as_u16());
    }
    answer
}

async fn watched(client: &Client, path: &str, count: usize) -> Value {
    let request = request("GET", path, "").map(|_| Vec::new());
    let lines = client.request_stream(request).await.unwrap().lines();
    let mut events = Vec::new();
    futures::pin_mut!(lines);
    while events.len() < count {
        let line = tokio::time::timeout(Duration::from_secs(60), lines.try_next()).await;
        let Ok(Ok(Some(line))) = line else {
            events.push(json!("nothing more"));
            break;
        };
        events.push(serde_json::from_str(&line).unwrap());
    }
    Value::Array(events)
}

/// Masks the values that differ between runs, such as UIDs and timestamps.
fn normal(key: &str, value: Value) -> Value {
    const OF_THE_MOMENT: [&str; 13] = [
        "token",
        "expirationTimestamp",
        "uid",
        "resourceVersion",
        "creationTimestamp",
        "deletionTimestamp",
        "time",
        "lastTransitionTime",
        "continue",
        "clusterIP",
        "clusterIPs",
        "remainingItemCount",
        "description",
    ];
    match value {
        Value::Null => Value::Null,
        _ if OF_THE_MOMENT.contains(&key) => json!("…"),
        Value::Object(map) => {
            let map = map
                .into_iter()
                .filter(|(field, _)| field != "storageVersionHash");
            let map = map.map(|(key, value)| {
                let value = normal(&key, value);
                (
                    key.split('"').map(word).collect::<Vec<_>>().join("\""),
                    value,
                )
            });
            Value::Object(map.collect::<Map<String, Value>>())
        }
        Value::Array(items) => {
            let mut items: Vec<Value> = items.into_iter().map(|item| normal("", item)).collect();
            if key == "managedFields" {
                items.retain(|entry| entry["manager"] != "kube-controller-manager");
                items.sort_by_key(|entry| {
                    (
                        entry["manager"].to_string(),
                        entry["operation"].to_string(),
                        entry["subresource"].to_string(),
                    )
                });
            }
            Value::Array(items)
        }
        Value::String(text) => {
            let mut text = text.as_str();
            // Cut messages at these phrases, because the rest contains details of the Go implementation.
            for words in [
                "decoding patch: ",
                " key is not valid: ",
                " json: ",
                " converting (",
                " no kind ",
                ", got ",
                " for bound claims",
            ] {
                text = text.split(words).next().unwrap_or_default();
            }
            let text = text.split("StorageError: ").map(|part| {
                part.split("AdditionalErrorMsg: ")
                    .last()
                    .unwrap_or_default()
            });
            let text: String = text.collect();
            json!(text.split(' ').map(word).collect::<Vec<_>>().join(" "))
        }
        other => other,
    }
}

/// Masks a word of a message if it is a UID, a resourceVersion, an age or a timestamp.
fn word(word: &str) -> String {
    let bare = word.trim_matches(|c: char| !c.is_ascii_alphanumeric());
    let is_uid = bare.len() == 36 && bare.chars().all(|c| c == '-' || c.is_ascii_hexdigit());
    let is_number = !bare.is_empty()
        && bare.chars().all(|c| c.is_ascii_digit())
        && (bare.len() > 3 || word.starts_with('('));
    let is_age = bare
        .strip_suffix('s')
        .is_some_and(|seconds| !seconds.is_empty() && seconds.chars().all(|c| c.is_ascii_digit()));
    let is_time = bare.parse::<jiff::Timestamp>().is_ok();
    if is_uid || is_number || is_age || is_time {
        word.replace(bare, "…")
    } else {
        word.to_owned()
    }
}
