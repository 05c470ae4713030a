//! The kubectl commands that modify objects.

use std::path::Path;

use serde_json::{Value, json};
use windlass_simulator::text;

use super::args::Args;
use super::{OrStderr, PATIENCE, PAUSE, object, paths, send};
use crate::reader::Server;

const JSON: &str = "application/json";
const MERGE: &str = "application/merge-patch+json";

/// Reads the objects from a file, standard input or a kustomization.
fn documents(args: &Args, input: &str) -> OrStderr<Vec<Value>> {
    if let Some(folder) = args.value("-k") {
        return kustomized(Path::new(folder));
    }
    match args.value("-f") {
        None | Some("-" | "/dev/stdin") => read(input),
        Some(path) => {
            read(&std::fs::read_to_string(path).map_err(|error| format!("{path}: {error}"))?)
        }
    }
}

fn read(text: &str) -> OrStderr<Vec<Value>> {
    let mut found = Vec::new();
    for document in windlass_files::documents(text) {
        let document = windlass_files::yaml::read(document)
            .map_err(|error| format!("error parsing: {error}"))?;
        match document["items"].as_array() {
            Some(items) if document["kind"] == "List" => found.extend(items.iter().cloned()),
            _ if document.is_null() => {}
            _ => found.push(document),
        }
    }
    Ok(found)
}

/// The resources of a kustomization. Patches and images are ignored, because no simulated suite tests them.
fn kustomized(folder: &Path) -> OrStderr<Vec<Value>> {
    let path = folder.join("kustomization.yaml");
    let text =
        std::fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
    let list: Value = windlass_files::yaml::read(&text).map_err(|error| error.to_string())?;
    let mut found = Vec::new();
    for name in list["resources"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
    {
        let path = folder.join(name);
        if path.is_dir() {
            found.extend(kustomized(&path)?);
        } else {
            let text = std::fs::read_to_string(&path)
                .map_err(|error| format!("{}: {error}", path.display()))?;
            found.extend(read(&text)?);
        }
    }
    Ok(found)
}

/// Returns the object's collection path and name.
async fn place(server: &mut Server, args: &Args, object: &Value) -> OrStderr<(String, String)> {
    let (group, version) = text(object, "/apiVersion")
        .split_once('/')
        .unwrap_or(("", text(object, "/apiVersion")));
    let kind = server
        .of_type(group, version, text(object, "/kind"))
        .await?;
    let namespace = match text(object, "/metadata/namespace") {
        "" => args.namespace(),
        given => given,
    };
    let folder = match kind.is_namespaced {
        true => format!("/{}/namespaces/{namespace}/{}", kind.prefix, kind.plural),
        false => format!("/{}/{}", kind.prefix, kind.plural),
    };
    Ok((folder, text(object, "/metadata/name").to_owned()))
}

fn query(args: &Args, manager: &str) -> String {
    let manager = args.value("--field-manager").unwrap_or(manager);
    let dry = if args.value("--dry-run") == Some("server") {
        "&dryRun=All"
    } else {
        ""
    };
    format!("fieldManager={manager}&fieldValidation=Strict{dry}")
}

fn told(object: &Value, done: &str) -> String {
    format!(
        "{}/{} {done}\n",
        text(object, "/kind").to_lowercase(),
        text(object, "/metadata/name")
    )
}

/// Runs the action for each object, and continues after errors.
async fn each(
    server: &mut Server,
    args: &Args,
    input: &str,
    done: &str,
    action: impl AsyncFn(&Server, &str, &str, &Value) -> OrStderr<Value>,
) -> OrStderr<String> {
    let (mut output, mut wrong) = (String::new(), String::new());
    for document in documents(args, input)? {
        let result = match place(server, args, &document).await {
            Ok((folder, name)) => action(server, &folder, &name, &document).await,
            Err(error) => Err(error),
        };
        match result {
            Ok(object) if args.value("-o") == Some("json") => output += &object.to_string(),
            Ok(object)
                if args
                    .value("-o")
                    .is_some_and(|form| form.starts_with("jsonpath")) =>
            {
                output += &super::printed(&object, args.value("-o").unwrap_or_default())?;
            }
            Ok(object) => output += &told(&object, done),
            Err(error) => wrong += &error,
        }
    }
    if wrong.is_empty() {
        Ok(output)
    } else {
        Err(output + &wrong)
    }
}

pub(super) async fn apply(server: &mut Server, args: &Args, input: &str) -> OrStderr<String> {
    // A client-side apply overwrites the fields of other managers.
    let is_server_side = args.has("--server-side");
    let force = !is_server_side || args.has("--force-conflicts");
    let manager = if is_server_side {
        "kubectl"
    } else {
        "kubectl-client-side-apply"
    };
    let query = format!("{}&force={force}", query(args, manager));
    each(
        server,
        args,
        input,
        "serverside-applied",
        async |server, folder, name, object| {
            let path = format!("{folder}/{name}?{query}");
            send(
                server,
                "PATCH",
                &path,
                "application/apply-patch+yaml",
                Some(object),
            )
            .await
        },
    )
    .await
}

pub(super) async fn create(server: &mut Server, args: &Args, input: &str) -> OrStderr<String> {
    let words: Vec<&str> = args.words.iter().skip(1).map(String::as_str).collect();
    let literals = || -> Value {
        let pairs = args
            .values("--from-literal")
            .filter_map(|pair| pair.split_once('='));
        pairs
            .map(|(key, value)| (key.to_owned(), json!(value)))
            .collect::<serde_json::Map<_, _>>()
            .into()
    };
    let object = match words.as_slice() {
        [] => {
            let query = query(args, "kubectl-create");
            return each(
                server,
                args,
                input,
                "created",
                async |server, folder, _, object| {
                    send(
                        server,
                        "POST",
                        &format!("{folder}?{query}"),
                        JSON,
                        Some(object),
                    )
                    .await
                },
            )
            .await;
        }
        ["token", name] => {
            let path = format!(
                "/api/v1/namespaces/{}/serviceaccounts/{name}/token",
                args.namespace()
            );
            let seconds = args.duration("--duration").map(|time| time.as_secs());
            let request = json!({ "spec": { "expirationSeconds": seconds } });
            let answer = send(server, "POST", &path, JSON, Some(&request)).await?;
            return Ok(text(&answer, "/status/token").to_owned());
        }
        ["ns" | "namespace", name] => json!({ "kind": "Namespace", "metadata": { "name": name } }),
        ["sa" | "serviceaccount", name] => {
            json!({ "kind": "ServiceAccount", "metadata": { "name": name } })
        }
        ["cm" | "configmap", name] => {
            json!({ "kind": "ConfigMap", "metadata": { "name": name }, "data": literals() })
        }
        ["secret", "generic", name] => {
            json!({ "kind": "Secret", "metadata": { "name": name }, "stringData": literals() })
        }
        other => return Err(format!("kubectl create {other:?} is not known here")),
    };
    let mut object = object;
    object["apiVersion"] = json!("v1");
    let (folder, _) = place(server, args, &object).await?;
    let path = format!("{folder}?{}", query(args, "kubectl-create"));
    send(server, "POST", &path, JSON, Some(&object))
        .await
        .map(|object| told(&object, "created"))
}

pub(super) async fn replace(server: &mut Server, args: &Args, input: &str) -> OrStderr<String> {
    let query = query(args, "kubectl-replace");
    let subresource = args.value("--subresource");
    let subresource = subresource.map_or(String::new(), |it| format!("/{it}"));
    each(
        server,
        args,
        input,
        "replaced",
        async |server, folder, name, object| {
            let path = format!("{folder}/{name}");
            let mut object = object.clone();
            if text(&object, "/metadata/resourceVersion").is_empty() {
                let live = send(server, "GET", &path, "", None).await?;
                object["metadata"]["resourceVersion"] = live["metadata"]["resourceVersion"].clone();
            }
            send(
                server,
                "PUT",
                &format!("{path}{subresource}?{query}"),
                JSON,
                Some(&object),
            )
            .await
        },
    )
    .await
}

pub(super) async fn delete(server: &mut Server, args: &Args, input: &str) -> OrStderr<String> {
    let paths = if args.value("-f").or(args.value("-k")).is_some() {
        let mut paths = Vec::new();
        for document in documents(args, input)? {
            let (folder, name) = place(server, args, &document).await?;
            paths.push(format!("{folder}/{name}"));
        }
        paths
    } else {
        paths(server, args).await?
    };
    let policy = match args.value("--cascade") {
        Some("orphan") => "Orphan",
        Some("foreground") => "Foreground",
        _ => "Background",
    };
    let waits = args.value("--wait") != Some("false");
    let mut uids = Vec::new();
    for path in paths {
        let answer = send(
            server,
            "DELETE",
            &path,
            JSON,
            Some(&json!({ "propagationPolicy": policy })),
        )
        .await;
        match answer {
            Err(error) if error.contains("(NotFound)") && args.has("--ignore-not-found") => {
                drop(error);
            }
            answer => {
                let answer = answer?;
                let uid = answer
                    .pointer("/metadata/uid")
                    .or_else(|| answer.pointer("/details/uid"));
                uids.push((path, uid.cloned()));
            }
        }
    }
    let deadline = tokio::time::Instant::now() + args.duration("--timeout").unwrap_or(PATIENCE);
    for (path, uid) in uids.iter().filter(|_| waits) {
        // A recreated object has another UID, and counts as deleted.
        while send(server, "GET", path, "", None)
            .await
            .is_ok_and(|live| live.pointer("/metadata/uid") == uid.as_ref())
        {
            if tokio::time::Instant::now() > deadline {
                return Err(format!(
                    "error: timed out waiting for the condition on {path}\n"
                ));
            }
            tokio::time::sleep(PAUSE).await;
        }
    }
    Ok(uids
        .iter()
        .map(|(path, _)| format!("{path} deleted\n"))
        .collect())
}

/// The paths of the objects that a command names.
async fn places(server: &mut Server, args: &Args) -> OrStderr<Vec<String>> {
    let mut paths = Vec::new();
    for (kind, name) in args.targets()? {
        let name = name.ok_or("which object?")?;
        let (_, path) = object(server, args, &kind, &name).await?;
        paths.push(path);
    }
    Ok(paths)
}

pub(super) async fn patch(server: &mut Server, args: &Args, input: &str) -> OrStderr<String> {
    let patch = args.value("-p").unwrap_or(input);
    let patch: Value = windlass_files::yaml::read(patch)
        .map_err(|error| format!("the patch can't be read: {error}"))?;
    let type_ = match args.value("--type") {
        Some("json") => "application/json-patch+json",
        Some("merge") => MERGE,
        _ => "application/strategic-merge-patch+json",
    };
    let subresource = args
        .value("--subresource")
        .map_or(String::new(), |name| format!("/{name}"));
    let mut output = String::new();
    for path in places(server, args).await? {
        let path = format!("{path}{subresource}?{}", query(args, "kubectl-patch"));
        output += &told(
            &send(server, "PATCH", &path, type_, Some(&patch)).await?,
            "patched",
        );
    }
    Ok(output)
}

/// Labels and annotations: `key=value` sets one, `key-` removes it.
pub(super) async fn mark(server: &mut Server, args: &Args) -> OrStderr<String> {
    let (command, field) = match args.words[0].as_str() {
        "label" => ("kubectl-label", "labels"),
        _ => ("kubectl-annotate", "annotations"),
    };
    let marks = args
        .words
        .iter()
        .skip(1)
        .filter_map(|word| match word.split_once('=') {
            Some((key, value)) => Some((key.to_owned(), json!(value))),
            None => Some((word.strip_suffix('-')?.to_owned(), Value::Null)),
        });
    let marks: serde_json::Map<String, Value> = marks.collect();
    let mut output = String::new();
    for path in paths(server, args).await? {
        let live = send(server, "GET", &path, "", None).await?;
        let taken = marks.iter().find(|(key, value)| {
            let old = &live["metadata"][field][key.as_str()];
            !value.is_null() && !old.is_null() && old != *value
        });
        if let Some((key, _)) = taken.filter(|_| !args.has("--overwrite")) {
            return Err(format!(
                "error: '{key}' already has a value, and --overwrite is false\n"
            ));
        }
        let patch = json!({ "metadata": { field: marks } });
        let manager = args.value("--field-manager").unwrap_or(command);
        let path = format!("{path}?fieldManager={manager}");
        output += &told(
            &send(server, "PATCH", &path, MERGE, Some(&patch)).await?,
            "changed",
        );
    }
    Ok(output)
}

pub(super) async fn scale(server: &mut Server, args: &Args) -> OrStderr<String> {
    let replicas = args.value("--replicas").unwrap_or_default().parse::<u32>();
    let patch = json!({ "spec": { "replicas": replicas.map_err(|_| "how many replicas?")? } });
    for path in places(server, args).await? {
        let path = format!("{path}/scale?fieldManager=kubectl");
        send(server, "PATCH", &path, MERGE, Some(&patch)).await?;
    }
    Ok("scaled\n".to_owned())
}
