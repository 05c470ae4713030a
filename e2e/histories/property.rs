//! Every kind, tool and order, with seeded variants. The cases are objects of one placement, so they run together.

use serde_json::{Value, json};
use windlass_tests::{Fleet, eventually};

use super::cases::{ENVELOPE, is_applied, place, rests};
use super::variants::{Dice, KINDS, variant};
use crate::drift::app::{App, MEMBER, list};

const NAME: &str = "property";
const EDIT: &str = "edit";
const TOOLS: [&str; 4] = [
    "apply",
    "create",
    EDIT,
    "apply --server-side --force-conflicts",
];

/// When another tool writes the other variant of the object to the cluster.
#[derive(Clone, Copy, Debug, PartialEq)]
enum When {
    Before,
    /// After the hub has placed the other variant, and before it places the final manifest.
    Between,
    After,
}

#[derive(Debug)]
struct Case {
    tool: &'static str,
    when: When,
    /// Whether the object is in an envelope, where the hub's API server adds no defaults.
    is_enveloped: bool,
    manifest: Value,
    other: Value,
}

pub(super) fn objects_converge_to_their_manifests_after_any_edit_history(fleet: &Fleet) {
    let seed = std::env::var("PROPTEST_RNG_SEED").map_or(1, |seed| seed.parse().unwrap());
    let cases = cases(&mut Dice(seed));
    println!("seed {seed}: {} cases", cases.len());
    let app = App::new(fleet, NAME);
    put_on_cluster(fleet, &cases, When::Before);
    put_on_hub(app, &cases, |case| {
        if case.when == When::Between {
            &case.other
        } else {
            &case.manifest
        }
    });
    let roles = json!({"group": "rbac.authorization.k8s.io", "version": "v1", "kind": "ClusterRole",
        "labelSelector": {"matchLabels": {"part-of": NAME}}});
    place(app, &[roles]);
    is_applied(app);
    put_on_cluster(fleet, &cases, When::Between);
    put_on_cluster(fleet, &cases, When::After);
    put_on_hub(app, &cases, |case| &case.manifest);

    let expected = as_created(fleet, &cases);
    let mut last = String::new();
    eventually("all objects match their manifests", || {
        let read = format!(
            "get {} -n {NAME} -l part-of={NAME} -o json",
            KINDS.join(",")
        );
        let live = objects(&fleet.kubectl(MEMBER, &read));
        let mut pairs = cases.iter().zip(&expected);
        let wrong = pairs.find_map(|(case, expected)| {
            let live = live
                .iter()
                .find(|live| live["metadata"]["name"] == case.manifest["metadata"]["name"]);
            let live = content(live.unwrap());
            // These tools add fields to the placed object, and an addition stays unless it conflicts.
            let may_add = case.when == When::After && case.tool.starts_with("apply");
            let is_right = live == *expected || may_add && contains(&live, expected);
            (!is_right).then(|| {
                format!(
                    "{} {:?} from {}\nhas   {live}\nwants {expected}",
                    case.tool, case.when, case.other
                )
            })
        });
        if let Some(wrong) = wrong.as_ref().filter(|wrong| **wrong != last) {
            println!("{wrong}");
            last.clone_from(wrong);
        }
        wrong.is_none()
    });
    rests(app);
}

fn cases(dice: &mut Dice) -> Vec<Case> {
    let mut cases = Vec::new();
    for kind in KINDS {
        for tool in TOOLS {
            for when in [When::Before, When::Between, When::After] {
                let name = format!("case-{}", cases.len());
                cases.push(Case {
                    tool,
                    when,
                    is_enveloped: kind != "ClusterRole" && dice.roll(2) == 0,
                    manifest: variant(dice, kind, NAME, &name, false),
                    other: variant(dice, kind, NAME, &name, when == When::Between),
                });
            }
        }
    }
    cases
}

fn put_on_hub(app: App<'_>, cases: &[Case], version: impl Fn(&Case) -> &Value) {
    let mut contents = json!({});
    for (index, case) in cases.iter().enumerate() {
        let object = version(case);
        if case.is_enveloped {
            contents[index.to_string()] = object.clone();
        } else if case.when == When::Between && app.status() != Value::Null {
            // An apply would leave defaults and the keys of stringData behind on the hub.
            app.fleet
                .try_kubectl("hub", "replace -f -", Some(&object.to_string()))
                .unwrap();
        } else {
            app.fleet.apply("hub", &object.to_string());
        }
    }
    app.put("hub", ENVELOPE, "e", json!({"data": contents}));
}

fn put_on_cluster(fleet: &Fleet, cases: &[Case], when: When) {
    let run = |command: &str, objects: &[&Value]| {
        let all = json!({"apiVersion": "v1", "kind": "List", "items": objects});
        fleet.try_kubectl(MEMBER, &format!("{command} -f -"), Some(&all.to_string()))
    };
    for tool in TOOLS {
        let chosen = || {
            cases
                .iter()
                .filter(|case| case.when == when && case.tool == tool)
        };
        let others: Vec<&Value> = chosen().map(|case| &case.other).collect();
        match (tool, when) {
            (EDIT, _) => {
                if when == When::Before {
                    run(
                        "create",
                        &chosen().map(|case| &case.manifest).collect::<Vec<_>>(),
                    )
                    .unwrap();
                }
                others.into_iter().for_each(|object| edit(fleet, object));
            }
            (_, When::Before) => drop(run(tool, &others).unwrap()),
            ("create", _) => drop(run("replace", &others).unwrap()),
            // The cluster rejects some of these merges. A person would then edit the object.
            _ => {
                let errors = run(tool, &others).err().unwrap_or_default();
                let is_rejected =
                    |object: &&Value| errors.contains(&object["metadata"]["name"].to_string());
                others
                    .into_iter()
                    .filter(is_rejected)
                    .for_each(|object| edit(fleet, object));
            }
        }
    }
}

/// Simulates a `kubectl edit` that rewrites everything but the metadata.
fn edit(fleet: &Fleet, object: &Value) {
    let fields = object.as_object().unwrap().iter();
    let steps: Vec<Value> = fields
        .filter(|(field, _)| !["apiVersion", "kind", "metadata"].contains(&field.as_str()))
        .map(|(field, value)| json!({"op": "add", "path": format!("/{field}"), "value": value}))
        .collect();
    let patch = format!(
        "patch -f - --field-manager=kubectl-edit --type=json -p {}",
        json!(steps)
    );
    fleet
        .try_kubectl(MEMBER, &patch, Some(&object.to_string()))
        .unwrap();
}

/// The objects that the API server would create from the manifests, without any history.
fn as_created(fleet: &Fleet, cases: &[Case]) -> Vec<Value> {
    let renamed = cases.iter().map(|case| {
        let mut object = case.manifest.clone();
        object["metadata"]["name"] = json!("fresh");
        object
    });
    let all = json!({"apiVersion": "v1", "kind": "List", "items": renamed.collect::<Vec<_>>()});
    let create = "create --dry-run=server -o json -f -";
    let created = objects(
        &fleet
            .try_kubectl(MEMBER, create, Some(&all.to_string()))
            .unwrap(),
    );
    assert_eq!(created.len(), cases.len());
    created.iter().map(content).collect()
}

fn objects(output: &str) -> Vec<Value> {
    let documents = serde_json::Deserializer::from_str(output).into_iter::<Value>();
    let each =
        documents
            .map(Result::unwrap)
            .flat_map(|document| match document["items"].as_array() {
                Some(items) => items.clone(),
                None => vec![document],
            });
    each.collect()
}

/// An object without its metadata, its status, and the values that the cluster allocates.
fn content(object: &Value) -> Value {
    match object {
        Value::Object(fields) => {
            let omitted = ["metadata", "status", "clusterIP", "clusterIPs", "nodePort"];
            let kept = fields
                .iter()
                .filter(|(field, _)| !omitted.contains(&field.as_str()));
            Value::Object(
                kept.map(|(field, value)| (field.clone(), content(value)))
                    .collect(),
            )
        }
        Value::Array(items) => items.iter().map(content).collect(),
        other => other.clone(),
    }
}

fn contains(live: &Value, wanted: &Value) -> bool {
    match wanted {
        Value::Object(fields) => fields
            .iter()
            .all(|(field, value)| contains(&live[field], value)),
        Value::Array(items) => items
            .iter()
            .all(|item| list(live).iter().any(|other| contains(other, item))),
        _ => live == wanted,
    }
}
