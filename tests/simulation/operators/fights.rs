//! A controller keeps changing a field. No request fails here, because that would be another cause to report.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use serde_json::{Value, json};
use windlass_cluster::clock;
use windlass_cluster::process::Tasks;
use windlass_simulator::{Server, text};

use super::{APP, Trial, Verdict, edit, ensure, has_fields, is_ready, live, play, readiness};
use crate::fleet::{Delivery, Fleet, MEMBERS};

const MESSAGE: &str = "field manager tuner keeps changing /metadata/labels/team on the cluster";
const FIELD: &str = "/metadata/labels/team";
/// How often a controller looks, in milliseconds. A fast and a slow one are recognised in different ways.
const PERIODS: [u64; 3] = [200, 3000, 20_000];

fn manifest() -> Value {
    json!({ "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
        "metadata": { "name": APP, "labels": { "team": "ours" } } })
}

async fn tune(server: Server, period: Duration, rounds: Arc<AtomicU64>) {
    let fields = json!({ FIELD: "theirs" });
    loop {
        if live(&server, &manifest()).is_some_and(|it| !has_fields(&it, &fields)) {
            edit(&server, &manifest(), "tuner", &fields);
            rounds.fetch_add(1, Ordering::Relaxed);
        }
        clock::sleep(period).await;
    }
}

/// The condition `Ready` changes only once, to add that the rollout has timed out.
fn stays(mut report: Value) -> impl FnMut(&Fleet) -> Verdict {
    move |fleet| {
        let now = readiness(fleet);
        if now["reason"] == "Timeout" && report["reason"] != "Timeout" {
            let message = format!("{} The rollout has timed out.", text(&report, "/message"));
            (report["reason"], report["message"]) = (json!("Timeout"), json!(message));
        }
        ensure(now == report, || format!("{report} became {now}"))
    }
}

/// `interrupt` is called during the fight, and once more when the controller has stopped.
async fn fight(trial: &mut Trial, interrupt: fn(&mut Trial)) -> Verdict {
    trial.publish(&manifest());
    trial.until("it is ready", is_ready).await?;
    let (mut tuner, rounds) = (Tasks::default(), Arc::<AtomicU64>::default());
    let server = trial.fleet.server(MEMBERS[0]).clone();
    let period =
        Duration::from_millis(PERIODS[usize::try_from(trial.seed).unwrap() % PERIODS.len()]);
    tuner.spawn("tuner", tune(server.clone(), period, Arc::clone(&rounds)));
    let is_reported = |fleet: &Fleet| text(&readiness(fleet), "/message").contains(MESSAGE);
    trial.until("the fight is reported", is_reported).await?;

    let report = readiness(&trial.fleet);
    ensure(report["status"] == "False", || report.to_string())?;
    trial.require(stays(report));
    rounds.store(0, Ordering::Relaxed);
    for _ in 0..8 {
        interrupt(trial);
        clock::sleep(Duration::from_secs(20 + trial.random.below(120))).await;
    }
    let rounds = rounds.load(Ordering::Relaxed);
    ensure(rounds >= 3, || {
        format!("the field was restored only {rounds} times")
    })?;

    drop(tuner);
    let mut has_ended = false;
    trial.require(move |fleet| {
        has_ended |= is_ready(fleet);
        ensure(is_ready(fleet) || !has_ended && is_reported(fleet), || {
            readiness(fleet).to_string()
        })
    });
    interrupt(trial);
    let stopped = clock::monotonic();
    trial.until("the fight has ended", is_ready).await?;
    let (took, object) = (
        stopped.elapsed(),
        live(&server, &manifest()).unwrap_or_default(),
    );
    let is_restored = text(&object, FIELD) == "ours";
    ensure(is_restored && took < Duration::from_mins(5), || {
        format!("after {took:?}: {object}")
    })?;
    trial.rest().await
}

#[test]
fn fight_has_one_steady_report_until_its_writer_stops() {
    for mode in [&[Delivery::Push], &[Delivery::Agent]] {
        play(mode, async |trial| fight(trial, |_| ()).await);
    }
}

#[test]
fn report_of_a_fight_outlasts_crashes_in_push_mode() {
    play(&[Delivery::Push], async |trial| {
        fight(trial, Trial::crash).await
    });
}

#[test]
fn report_of_a_fight_outlasts_crashes_with_our_agent() {
    play(&[Delivery::Agent], async |trial| {
        fight(trial, Trial::crash).await
    });
}
