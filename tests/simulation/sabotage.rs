//! Each rule has a test in which it fires.
//!
//! A row plays a script with a real hub, and then makes that hub look faulty. It changes the hub's settings without
//! telling the oracle, or it stops the hub and writes in its place. `oracle/gates/tests.rs` has the rules that are easier
//! to break in a made-up history.

mod rows;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use http::{Method, Uri};
use parking_lot::Mutex;
use serde_json::{Value, json};
use windlass_cluster::clock;

use crate::apps::{collection, path};
use crate::fleet::{HUB, MEMBERS, Template, ask, delete, merge};
use crate::oracle::verdicts::Rule;
use crate::oracle::view::{self, Bound};
use crate::oracle::{BROKEN_HISTORIES, Sight};
use crate::script::Script;
use crate::seeds::{on_all_cores, outcome, template};
use crate::world::{Played, World};

const GROUP: &str = "/apis/placement.kubernetes-fleet.io/v1beta1";

/// Members have numbers from 1. Each value is a merge patch, and each object without a path belongs to the app `web`.
#[derive(Clone)]
enum Do {
    /// Steps of a script, separated by commas.
    Steps(&'static str),
    /// Stops the hub for good. The oracle believes that it runs.
    Stop,
    Class(Value),
    Strategy(Value),
    Placement(Value),
    Status(Value),
    /// Replaces fields of a condition of the placement.
    Condition(&'static str, Value),
    Binding(usize, Value),
    BindingStatus(usize, Value),
    /// Copies the binding of the first member to another one, with a change.
    Bind(usize, Value),
    Unbind(usize),
    OnHub(&'static str, Value),
    Patch(usize, &'static str, Value),
    /// Puts the workload that users have applied on a member.
    Copy(usize),
    Create(usize, Value),
    Delete(usize, &'static str),
    /// Lets the agent of a member send a deletion.
    AgentDeletes(usize, &'static str),
    /// From now on, something is written every second.
    Fidget,
    Panic,
    /// Plays the ending.
    End,
}

struct Row {
    rule: Rule,
    /// The lines of a script, separated by commas.
    script: String,
    deeds: Vec<Do>,
}

fn parse(text: &str) -> Script {
    text.replace(", ", "\n").parse().unwrap()
}

fn binding(world: &World, member: usize) -> Bound {
    let mut all = view::all_bindings(&world.stage.fleet, "web");
    all.find(|it| it.cluster == MEMBERS[member - 1]).unwrap()
}

fn patch(world: &World, server: &str, path: &str, change: &Value) {
    let server = world.stage.fleet.server(server);
    let (is_refused, answer) = ask(
        server,
        "PATCH",
        path,
        "application/merge-patch+json",
        change,
    );
    assert!(!is_refused, "{path}: {answer}");
}

fn bind(world: &World, member: usize, change: &Value) {
    let (first, name) = (binding(world, 1).object, MEMBERS[member - 1]);
    let metadata = json!({ "name": name, "namespace": first["metadata"]["namespace"],
        "labels": first["metadata"]["labels"], "annotations": change["annotations"] });
    let mut copy = json!({ "apiVersion": first["apiVersion"], "kind": first["kind"], "metadata": metadata, "spec": first["spec"] });
    copy["spec"]["targetCluster"] = json!(name);
    world.stage.fleet.server(HUB).put(&collection(&copy), &copy);
}

/// The placement's conditions, with other fields in one of them.
fn conditions_with(world: &World, type_: &str, fields: &Value) -> Value {
    let mut conditions =
        view::placement(world.stage.fleet.server(HUB), "web").unwrap()["status"]["conditions"]
            .clone();
    let mut all = conditions.as_array_mut().unwrap().iter_mut();
    let condition = all
        .find(|it| it["type"] == type_ || it["type"] == format!("ClusterResourcePlacement{type_}"))
        .unwrap();
    condition
        .as_object_mut()
        .unwrap()
        .extend(fields.as_object().unwrap().clone());
    conditions
}

fn write(world: &World, deed: &Do) {
    let (fleet, placement) = (
        &world.stage.fleet,
        format!("{GROUP}/clusterresourceplacements/web"),
    );
    let on_hub = |path: &str, change: &Value| patch(world, HUB, path, change);
    let status_of = |path: &str, status: &Value| {
        on_hub(&format!("{path}/status"), &json!({ "status": status }));
    };
    match deed {
        Do::Class(spec) => on_hub(
            "/apis/placement.windlass.dev/v1alpha1/placementclasses/web",
            &json!({ "spec": spec }),
        ),
        Do::Strategy(spec) => on_hub(
            &format!("{GROUP}/clusterstagedupdatestrategies/web"),
            &json!({ "spec": spec }),
        ),
        Do::Placement(change) => on_hub(&placement, change),
        Do::Status(status) => status_of(&placement, status),
        Do::Condition(type_, fields) => {
            let conditions = conditions_with(world, type_, fields);
            status_of(&placement, &json!({ "conditions": conditions }));
        }
        Do::Binding(member, change) => on_hub(&path(&binding(world, *member).object), change),
        Do::BindingStatus(member, status) => {
            status_of(&path(&binding(world, *member).object), status);
        }
        Do::Bind(member, change) => bind(world, *member, change),
        Do::Unbind(member) => fleet.delete(&path(&binding(world, *member).object)),
        Do::OnHub(path, change) => on_hub(path, change),
        Do::Patch(member, path, change) => assert!(
            merge(fleet.server(MEMBERS[member - 1]), path, change),
            "{path}"
        ),
        Do::Copy(member) => {
            let wish = world.stage.oracle.wish("web").unwrap();
            for object in [wish.namespace(), wish.deployment()] {
                fleet
                    .server(MEMBERS[member - 1])
                    .put(&collection(&object), &object);
            }
        }
        Do::Create(member, object) => fleet
            .server(MEMBERS[member - 1])
            .put(&collection(object), object),
        Do::Delete(member, path) => {
            delete(fleet.server(MEMBERS[member - 1]), path);
            world.stage.oracle.deletions.changed(MEMBERS[member - 1]);
        }
        Do::AgentDeletes(member, path) => {
            let (member, uri) = (MEMBERS[member - 1], Uri::from_static(path));
            world
                .stage
                .net
                .conduct()
                .agent_sends(member, member, &Method::DELETE, &uri);
        }
        Do::Steps(_) | Do::Stop | Do::Fidget | Do::Panic | Do::End => unreachable!(),
    }
    world.stage.oracle.look(fleet, Sight::Hub);
}

async fn play(template: &Template, script: &Script, deeds: Vec<Do>) -> Played {
    let mut world = World::new(
        template,
        script,
        std::env::var_os("WINDLASS_LOUD").is_some(),
    );
    world.begin().await;
    for step in &script.steps {
        world.take(*step).await;
    }
    assert!(!world.has_failed(), "the script breaks a rule by itself");
    for deed in deeds {
        let net = Arc::clone(&world.stage.net);
        match deed {
            Do::Steps(steps) => {
                for step in parse(steps).steps {
                    world.take(step).await;
                }
            }
            Do::Stop => world.hubs.stop(),
            Do::Fidget => drop(clock::spawn("fidget", async move {
                loop {
                    net.count_change();
                    clock::sleep(Duration::from_secs(1)).await;
                }
            })),
            Do::Panic => drop(clock::spawn("bug", async { panic!("on purpose") }).await),
            Do::End => return world.end().await,
            other => write(&world, &other),
        }
    }
    world.abandon()
}

/// `WINDLASS_RULE` selects the rows of one rule, and `WINDLASS_LOUD` prints their writes.
#[test]
fn each_sabotage_breaks_its_rule() {
    let (template, missed) = (template(), Mutex::new(Vec::new()));
    let only = std::env::var("WINDLASS_RULE").ok();
    let mut rows = rows::all();
    rows.retain(|it| {
        only.as_ref()
            .is_none_or(|name| *name == format!("{:?}", it.rule))
    });
    on_all_cores(
        rows.into_iter(),
        |Row {
             rule,
             script,
             deeds,
         }| {
            let (template, parsed) = (Arc::clone(&template), parse(&script));
            let found = outcome(async move || play(&template, &parsed, deeds).await)
                .verdicts
                .violations;
            if found.iter().all(|it| it.rule != rule) {
                let found = Vec::from_iter(found.iter().map(ToString::to_string));
                missed
                    .lock()
                    .push(format!("{rule:?} holds in `{script}`; it breaks {found:?}"));
            }
            true
        },
    );
    let missed = missed.into_inner();
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

#[test]
fn each_rule_has_a_test_in_which_it_fires() {
    let rows = rows::all().into_iter().map(|it| it.rule);
    let tested = BTreeSet::from_iter(rows.chain(BROKEN_HISTORIES.iter().map(|it| it.rule)));
    let untested = Vec::from_iter(Rule::ALL.iter().filter(|it| !tested.contains(it)));
    assert!(untested.is_empty(), "no test breaks {untested:?}");
}
