//! A custom resource fails as those of Flux do: only its conditions name the latest generation.

use serde_json::{Value, json};
use windlass_simulator::{Server, text};

use super::{APP, BOTH_MODES, Trial, Verdict, ensure, live, placement, play, readiness};
use crate::apps::{gadget_definition, path};
use crate::fleet::{Fleet, apply, merge};
use crate::oracle::view::items;

const LAST: u64 = 5;
/// The versions that work.
const GOOD: [u64; 2] = [2, LAST];
const REASON: &str = "ArtifactFailed";

/// The version is also the index of its snapshot.
fn manifest(version: u64) -> Value {
    json!({ "apiVersion": "example.com/v1", "kind": "Gadget", "metadata": { "name": APP },
        "spec": { "path": version } })
}

fn cause(version: u64) -> String {
    format!("{REASON}: path {version} not found")
}

fn operate(server: &Server, fails: bool) {
    let gadget = live(server, &manifest(0)).unwrap();
    let generation = &gadget["metadata"]["generation"];
    let status = match fails {
        true => {
            json!({ "observedGeneration": gadget["status"]["observedGeneration"].as_i64().unwrap_or(-1),
            "conditions": [
                { "type": "Reconciling", "status": "True", "reason": "Retry", "observedGeneration": generation },
                { "type": "Ready", "status": "False", "reason": REASON, "observedGeneration": generation,
                    "message": format!("path {} not found", gadget["spec"]["path"]) }] })
        }
        false => json!({ "observedGeneration": generation,
            "conditions": [{ "type": "Ready", "status": "True", "observedGeneration": generation }] }),
    };
    assert!(merge(
        server,
        &(path(&gadget) + "/status"),
        &json!({ "status": status })
    ));
}

fn failure(entry: &Value) -> &str {
    text(&entry["failedPlacements"][0], "/condition/message")
}

fn blames_no_other_version(fleet: &Fleet) -> Verdict {
    items(&placement(fleet)["status"]["placementStatuses"]).try_for_each(|entry| {
        let own = text(entry, "/observedResourceIndex").parse().map(cause);
        let is_right = !failure(entry).contains(REASON) || own.is_ok_and(|it| it == failure(entry));
        ensure(is_right, || {
            format!("the cause is not that of its version: {entry}")
        })
    })
}

fn reports(fleet: &Fleet, cause: &str) -> bool {
    let (placement, ready) = (placement(fleet), readiness(fleet));
    let entries = items(&placement["status"]["placementStatuses"]);
    entries.filter(|it| failure(it) == cause).count() == fleet.members().len()
        && ready["status"] == "False"
        && text(&ready, "/message").contains(cause)
}

async fn fail_and_recover(trial: &mut Trial) -> Verdict {
    let (fleet, members) = (trial.fleet.clone(), trial.fleet.members());
    let mut definition = gadget_definition();
    definition["spec"]["scope"] = json!("Cluster");
    for member in &members {
        apply(fleet.server(member), &path(&definition), &definition);
    }
    trial.require(blames_no_other_version);
    trial.start_faults();
    for version in 0..=LAST {
        let object = manifest(version);
        trial.publish(&object);
        trial.crash();
        let has_it = |member: &&str| {
            live(fleet.server(member), &object).is_some_and(|it| it["spec"] == object["spec"])
        };
        trial
            .until("the version has arrived", |_| members.iter().all(has_it))
            .await?;
        // Meanwhile the resource still has the message of the version before.
        trial.pause().await;
        let fails = !GOOD.contains(&version);
        members
            .iter()
            .for_each(|it| operate(fleet.server(it), fails));
        trial.crash();
        if fails {
            let cause = cause(version);
            trial.until(&cause, |fleet| reports(fleet, &cause)).await?;
        }
    }
    trial.rest().await
}

#[test]
fn cause_of_a_failing_resource_is_its_own_message_for_that_version() {
    play(BOTH_MODES, fail_and_recover);
}
