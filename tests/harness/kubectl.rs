//! An in-process subset of kubectl, so that simulated suites run on machines without it. Error messages imitate those
//! of kubectl. An unsupported command returns an error.

mod args;
mod write;

use std::time::Duration;

use kube::client::Body;
use serde_json::{Value, json};
use windlass_simulator::jsonpath;

use self::args::Args;
use crate::reader::{Kind, Server};

/// The default timeout.
const PATIENCE: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(50);
const TABLE: &str = "application/json;as=Table;v=v1;g=meta.k8s.io,application/json";

/// A command's result. The error is a message in kubectl's format.
type OrStderr<T> = Result<T, String>;

/// Runs a command, and returns its output.
pub(crate) async fn run(server: &mut Server, args: &str, input: Option<&str>) -> OrStderr<String> {
    let args = Args::parse(args)?;
    let input = input.unwrap_or_default();
    server.user = args.value("--as").map(str::to_owned);
    match args.words.first().map_or("", String::as_str) {
        "get" => get(server, &args).await,
        "wait" => wait(server, &args).await,
        "apply" => write::apply(server, &args, input).await,
        "create" => write::create(server, &args, input).await,
        "replace" => write::replace(server, &args, input).await,
        "delete" => write::delete(server, &args, input).await,
        "patch" => write::patch(server, &args, input).await,
        "label" | "annotate" => write::mark(server, &args).await,
        "scale" => write::scale(server, &args).await,
        "auth" => can_i(server, &args).await,
        other => Err(format!(
            "kubectl {other} is not known here; run this suite on real control planes"
        )),
    }
}

/// Sends a request as kubectl would, and turns a failure `Status` into kubectl's error message.
async fn send(
    server: &Server,
    verb: &str,
    path: &str,
    type_: &str,
    body: Option<&Value>,
) -> OrStderr<Value> {
    let mut request = http::Request::builder()
        .method(verb)
        .uri(path)
        .header("user-agent", "kubectl/1");
    if !type_.is_empty() {
        let header = if verb == "GET" {
            "accept"
        } else {
            "content-type"
        };
        request = request.header(header, type_);
    }
    if let Some(user) = &server.user {
        request = request.header("impersonate-user", user);
    }
    let body = body
        .map(|body| body.to_string().into_bytes())
        .unwrap_or_default();
    let request = request
        .body(Body::from(body))
        .map_err(|error| error.to_string())?;
    let response = server
        .client
        .send(request)
        .await
        .map_err(|error| error.to_string())?;
    let bytes = response
        .into_body()
        .collect_bytes()
        .await
        .map_err(|error| error.to_string())?;
    let answer: Value =
        serde_json::from_slice(&bytes).unwrap_or_else(|_| json!(String::from_utf8_lossy(&bytes)));
    if answer["kind"] == "Status" && answer["status"] == "Failure" {
        let (reason, message) = (
            answer["reason"].as_str().unwrap_or_default(),
            answer["message"].as_str().unwrap_or_default(),
        );
        return Err(match reason {
            "Invalid" => format!("The request is invalid: {message}\n"),
            reason => format!("Error from server ({reason}): {message}\n"),
        });
    }
    Ok(answer)
}

/// The collection path of a kind, in the namespace that the arguments name.
fn folder(kind: &Kind, args: &Args) -> String {
    match kind.is_namespaced && !args.has("-A") {
        true => format!(
            "/{}/namespaces/{}/{}",
            kind.prefix,
            args.namespace(),
            kind.plural
        ),
        false => format!("/{}/{}", kind.prefix, kind.plural),
    }
}

fn selection(args: &Args) -> String {
    let labels = args
        .value("-l")
        .map(|labels| format!("labelSelector={}", escaped(labels)));
    let fields = args
        .value("--field-selector")
        .map(|fields| format!("fieldSelector={}", escaped(fields)));
    let all: Vec<String> = labels.into_iter().chain(fields).collect();
    if all.is_empty() {
        String::new()
    } else {
        format!("?{}", all.join("&"))
    }
}

fn escaped(text: &str) -> String {
    text.replace('=', "%3D")
        .replace('!', "%21")
        .replace(',', "%2C")
        .replace(' ', "%20")
}

/// Resolves a kind's name, and returns the kind and the object's path.
async fn object(
    server: &mut Server,
    args: &Args,
    kind: &str,
    name: &str,
) -> OrStderr<(Kind, String)> {
    let kind = server.known(kind).await?;
    let path = format!("{}/{name}", folder(&kind, args));
    Ok((kind, path))
}

async fn get(server: &mut Server, args: &Args) -> OrStderr<String> {
    if let Some(path) = args.value("--raw") {
        let answer = send(server, "GET", path, "", None).await?;
        return Ok(answer
            .as_str()
            .map_or_else(|| answer.to_string(), str::to_owned));
    }
    let output = args.value("-o").unwrap_or_default();
    let (mut found, mut text) = (Vec::new(), String::new());
    let is_one = args.targets()?.iter().all(|(_, name)| name.is_some());
    for (kind, name) in args.targets()? {
        let kind = server.known(&kind).await?;
        let path = match &name {
            Some(name) => format!("{}/{name}", folder(&kind, args)),
            None => format!("{}{}", folder(&kind, args), selection(args)),
        };
        let accept = if output.is_empty() || output == "wide" {
            TABLE
        } else {
            ""
        };
        let answer = match send(server, "GET", &path, accept, None).await {
            Err(error) if error.contains("(NotFound)") && args.has("--ignore-not-found") => {
                drop(error);
                continue;
            }
            answer => answer?,
        };
        if answer["kind"] == "Table" {
            text += &table(&answer, output == "wide");
        } else if name.is_some() {
            found.push(answer);
        } else {
            found.extend(answer["items"].as_array().cloned().unwrap_or_default());
        }
    }
    if output.is_empty() || output == "wide" {
        return Ok(text);
    }
    if !args.has("--show-managed-fields") {
        for object in &mut found {
            if let Some(metadata) = object["metadata"].as_object_mut() {
                metadata.remove("managedFields");
            }
        }
    }
    let all = match found.as_slice() {
        [] if is_one => return Ok(String::new()),
        [one] if is_one => one.clone(),
        all => json!({ "apiVersion": "v1", "kind": "List", "items": all }),
    };
    printed(&all, output)
}

fn printed(object: &Value, output: &str) -> OrStderr<String> {
    if let Some(template) = output.strip_prefix("jsonpath=") {
        let template =
            jsonpath::parse(template).ok_or_else(|| format!("{template} is not known here"))?;
        return Ok(jsonpath::print(&template, object));
    }
    match output {
        "json" => serde_json::to_string_pretty(object).map_err(|error| error.to_string()),
        "yaml" => windlass_files::yaml::write(object).map_err(|error| error.to_string()),
        "name" => {
            let items = object["items"]
                .as_array()
                .cloned()
                .unwrap_or_else(|| vec![object.clone()]);
            let line = |item: &Value| {
                let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
                let group = text(&item["apiVersion"])
                    .split_once('/')
                    .map(|(group, _)| format!(".{group}"));
                let kind = text(&item["kind"]).to_lowercase();
                format!(
                    "{kind}{}/{}\n",
                    group.unwrap_or_default(),
                    text(&item["metadata"]["name"])
                )
            };
            Ok(items.iter().map(line).collect())
        }
        other => Err(format!("-o {other} is not known here")),
    }
}

/// A table as kubectl prints it.
fn table(answer: &Value, is_wide: bool) -> String {
    let columns = answer["columnDefinitions"]
        .as_array()
        .cloned()
        .unwrap_or_default();
    let shown: Vec<usize> = (0..columns.len())
        .filter(|place| is_wide || columns[*place]["priority"] == 0)
        .collect();
    let head = shown.iter().map(|place| {
        columns[*place]["name"]
            .as_str()
            .unwrap_or_default()
            .to_uppercase()
    });
    let mut lines: Vec<Vec<String>> = vec![head.collect()];
    for row in answer["rows"].as_array().into_iter().flatten() {
        let cell = |place: &usize| match &row["cells"][*place] {
            Value::Null => String::new(),
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        lines.push(shown.iter().map(cell).collect());
    }
    if lines.len() == 1 {
        return String::new();
    }
    let widths: Vec<usize> = (0..shown.len())
        .map(|place| {
            lines
                .iter()
                .map(|line| line[place].len())
                .max()
                .unwrap_or_default()
        })
        .collect();
    let line = |cells: &Vec<String>| {
        let padded = cells
            .iter()
            .zip(&widths)
            .map(|(cell, width)| format!("{cell:<width$}"));
        format!("{}\n", padded.collect::<Vec<_>>().join("   ").trim_end())
    };
    lines.iter().map(line).collect()
}

/// `auth can-i VERB KIND[/NAME]`.
async fn can_i(server: &mut Server, args: &Args) -> OrStderr<String> {
    let [_, _, verb, what] = args.words.as_slice() else {
        return Err("auth can-i needs a verb and a kind".to_owned());
    };
    let (kind, name) = what.split_once('/').unwrap_or((what, ""));
    let kind = server.known(kind).await?;
    let group = kind
        .prefix
        .split('/')
        .nth(1)
        .filter(|_| kind.prefix.starts_with("apis/"));
    let namespace = if args.has("-A") { "" } else { args.namespace() };
    let review = json!({ "apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview",
        "spec": { "resourceAttributes": { "verb": verb, "group": group.unwrap_or_default(), "resource": kind.plural,
            "subresource": args.value("--subresource"), "name": name, "namespace": namespace } } });
    let path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
    let answer = send(server, "POST", path, "application/json", Some(&review)).await?;
    match answer.pointer("/status/allowed") {
        Some(Value::Bool(true)) => Ok("yes\n".to_owned()),
        _ => Err("no\n".to_owned()),
    }
}

/// The paths of the objects that a command names, or of all matching objects of a kind.
async fn paths(server: &mut Server, args: &Args) -> OrStderr<Vec<String>> {
    let mut paths = Vec::new();
    for (kind, name) in args.targets()? {
        let kind = server.known(&kind).await?;
        let folder = folder(&kind, args);
        if let Some(name) = name {
            paths.push(format!("{folder}/{name}"));
            continue;
        }
        let path = format!("{folder}{}", selection(args));
        let all = send(server, "GET", &path, "", None).await?;
        let items = all["items"].as_array().into_iter().flatten();
        let names = items.filter_map(|item| item["metadata"]["name"].as_str());
        paths.extend(names.map(|name| format!("{folder}/{name}")));
    }
    Ok(paths)
}

async fn wait(server: &mut Server, args: &Args) -> OrStderr<String> {
    let wanted = args.value("--for").ok_or("--for is needed")?.to_owned();
    let limit = args
        .duration("--timeout")
        .unwrap_or(Duration::from_secs(30));
    let deadline = tokio::time::Instant::now() + limit;
    let paths = paths(server, args).await?;
    for path in paths {
        while !holds(server, &path, &wanted).await? {
            if tokio::time::Instant::now() > deadline {
                return Err(format!(
                    "error: timed out waiting for the condition on {path}\n"
                ));
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
    Ok("condition met\n".to_owned())
}

async fn holds(server: &Server, path: &str, wanted: &str) -> OrStderr<bool> {
    let object = match send(server, "GET", path, "", None).await {
        Err(error) if error.contains("(NotFound)") && wanted == "delete" => {
            drop(error);
            return Ok(true);
        }
        answer => answer?,
    };
    let Some(condition) = wanted.strip_prefix("condition=") else {
        return Ok(false);
    };
    let (type_, status) = condition.split_once('=').unwrap_or((condition, "True"));
    let conditions = object["status"]["conditions"]
        .as_array()
        .into_iter()
        .flatten();
    let mut conditions = conditions.filter(|condition| {
        condition["type"]
            .as_str()
            .is_some_and(|found| found.eq_ignore_ascii_case(type_))
    });
    Ok(conditions.any(|condition| {
        condition["status"]
            .as_str()
            .is_some_and(|found| found.eq_ignore_ascii_case(status))
    }))
}
