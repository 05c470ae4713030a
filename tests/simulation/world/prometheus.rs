//! The answers of the fake Prometheus. They depend on what runs on each cluster, and go into the history.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::{Value, json};
use windlass_cluster::clock::{self, Instant};
use windlass_cluster::simulated::Wire;
use windlass_fakes::prometheus as fake;

use super::Stage;
use super::troubles::Troubles;
use crate::fleet::HUB;
use crate::oracle::history::{Cluster, Event, Sample, Verdict};
use crate::oracle::rules::{ERRORS, STAGES, UPTIME};
use crate::oracle::view::{self, condition, items};
use crate::script::MetricFault as Fault;
use crate::wish::Wish;

/// A fault that may concern only one cluster.
#[derive(Clone, Copy)]
pub(super) struct Glitch {
    pub fault: Fault,
    pub cluster: Cluster,
    pub until: Instant,
}

#[derive(Default)]
pub(super) struct State {
    pub glitch: Option<Glitch>,
    pub queries: u64,
    /// Whether a stage's query leaves out the clusters that have a bad version and that the run has not started.
    is_corrected: bool,
}

pub(super) struct Prometheus {
    pub stage: Stage,
    pub troubles: Troubles,
    pub state: Mutex<State>,
}

fn label<'a>(query: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = query.split_once(&format!("{name}=\""))?;
    rest.split('"').next()
}

impl Prometheus {
    pub(super) fn wire(self: &Arc<Self>) -> Wire {
        let server = Arc::clone(self);
        fake::serve(move |asked| Arc::clone(&server).answer(asked.query))
    }

    /// Ends its fault, and lets users correct their query.
    pub(super) fn calm_down(&self) {
        let mut state = self.state.lock();
        (state.glitch, state.is_corrected) = (None, true);
    }

    async fn answer(self: Arc<Self>, query: String) -> fake::Sample {
        clock::sleep(Duration::from_millis(20)).await;
        self.state.lock().queries += 1;
        let glitch = self
            .state
            .lock()
            .glitch
            .filter(|it| it.until > clock::monotonic());
        let fault = glitch.map(|it| it.fault);
        if fault == Some(Fault::Hangs) {
            return fake::Sample::Held;
        }
        let series = self.series(&query, glitch);
        match fault {
            Some(Fault::Refuses) => fake::Sample::Refused,
            Some(Fault::Unavailable) => {
                let answer = json!({ "status": "error", "errorType": "unavailable" });
                fake::Sample::Raw(503, answer.to_string())
            }
            Some(Fault::Warns) => fake::Sample::vector(&series, &["a store is down"]),
            _ => fake::Sample::vector(&series, &[]),
        }
    }

    /// The clusters that a stage's query matches: those of the run, where a replacement has the lost cluster's stage.
    fn clusters(&self, wish: &Wish, stage: &str) -> Vec<Cluster> {
        let run = view::open_run(self.stage.fleet.server(HUB), wish.name).unwrap_or_default();
        let listed = items(&run["status"]["stagesStatus"]).filter(|it| it["stageName"] == stage);
        let entries = listed
            .flat_map(|it| items(&it["clusters"]))
            .filter(|it| condition(it, "Skipped") != "True");
        let is_corrected = self.state.lock().is_corrected;
        let cluster = |entry: &Value| {
            let cluster = self.stage.fleet.member(entry["clusterName"].as_str()?)?;
            let is_bad = || {
                view::deployed(&self.stage.fleet, wish, cluster)
                    .is_some_and(|it| wish.is_bad(it.version))
            };
            (!is_corrected || condition(entry, "Started") == "True" || !is_bad()).then_some(cluster)
        };
        entries.filter_map(cluster).collect()
    }

    /// One series for each cluster that matches the query, answers, and has Pods of the app.
    fn series(&self, query: &str, glitch: Option<Glitch>) -> Vec<Value> {
        let Stage { fleet, oracle, .. } = &self.stage;
        let check = if query.starts_with(ERRORS) {
            ERRORS
        } else {
            UPTIME
        };
        let (app, stage) = (label(query, "app").unwrap(), label(query, "stage").unwrap());
        // A simulation that has failed ends while runs go on.
        let Some(wish) = oracle.wish(app) else {
            return Vec::new();
        };
        let named = label(query, "cluster").and_then(|it| fleet.member(it));
        let mut all = Vec::new();
        for cluster in named.map_or_else(|| self.clusters(&wish, stage), |it| vec![it]) {
            let copy = view::deployed(fleet, &wish, cluster);
            // A cluster without a share of divided replicas has a series, so that no run waits for it forever.
            let copy = copy.filter(|it| {
                (it.available > 0 || it.replicas == 0) && !self.troubles.is_down(cluster)
            });
            let version = copy.map(|it| it.version);
            let glitch = glitch.filter(|it| {
                it.cluster == cluster || !matches!(it.fault, Fault::NotANumber | Fault::Spike)
            });
            let fault = glitch.map(|it| it.fault);
            let verdict = verdict(&wish, copy, fault);
            let value = match (verdict, check) {
                (Verdict::Good | Verdict::Error, ERRORS) => "0.01",
                (Verdict::Good | Verdict::Error, _) => "0.99",
                (Verdict::Bad, _) => "0.5",
                _ => "NaN",
            };
            if version.is_some() && fault != Some(Fault::Empty) {
                all.push(fake::series(&json!({ "cluster": cluster }), value));
            }
            let stage = STAGES.iter().position(|it| *it == stage).unwrap();
            oracle.add(
                app,
                Event::Sample(Sample {
                    check,
                    stage,
                    cluster,
                    version,
                    verdict,
                }),
            );
        }
        all
    }
}

fn verdict(wish: &Wish, copy: Option<view::Deployed>, fault: Option<Fault>) -> Verdict {
    match (fault, copy) {
        (Some(Fault::Unavailable | Fault::Refuses), _) => Verdict::Error,
        (Some(Fault::Warns), copy) if !copy.is_some_and(|it| wish.is_bad(it.version)) => {
            Verdict::Error
        }
        (Some(Fault::Empty | Fault::NotANumber), _) | (_, None) => Verdict::NoData,
        (Some(Fault::Spike), _) => Verdict::Bad,
        (_, Some(copy)) if wish.is_bad(copy.version) => Verdict::Bad,
        _ => Verdict::Good,
    }
}
