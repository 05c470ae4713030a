//! A cluster gets its replicas back only with the version of those that did its work, or with one that is being rolled
//! out.

use std::collections::BTreeMap;

use serde_json::Value;

use super::Scene;
use super::history::{Cluster, Phase};
use super::verdicts::{Rule, Situation, Verdicts};
use super::view::{self, Bound};
use crate::fleet::HUB;
use crate::script::{Failure, Tuning};

#[derive(Default)]
pub(super) struct Returns {
    /// What each binding asked for when it failed over.
    left_with: BTreeMap<Cluster, [Value; 3]>,
}

/// Whether the last run has failed, and has left its version in one of these bindings.
fn have_failed_version<'a>(
    scene: &Scene<'_>,
    mut bindings: impl Iterator<Item = &'a Bound>,
) -> bool {
    let runs = view::runs_of(scene.fleet.server(HUB), scene.wish.name);
    let last = runs
        .iter()
        .max_by_key(|it| it["metadata"]["creationTimestamp"].as_str());
    last.is_some_and(|run| {
        view::phase(&run["status"]) == Phase::Failed
            && !run["status"]["rollbackStatus"].is_array()
            && bindings.any(|it| it.run() == run["metadata"]["uid"].as_str())
    })
}

impl Returns {
    pub(super) fn judge(
        &mut self,
        scene: &Scene<'_>,
        old: &Bound,
        now: &Bound,
        verdicts: &mut Verdicts,
    ) {
        let (wish, asks_for) = (scene.wish, now.version().map(Value::clone));
        if !old.is_failed_over() {
            self.left_with.insert(now.cluster, asks_for);
            return;
        }
        let Some(own) = scene.copies.get(now.cluster) else {
            return;
        };
        let working = scene
            .bindings
            .iter()
            .filter(|it| it.cluster != now.cluster && !it.is_failed_over() && it.is_selected());
        let heard = working.filter(|it| !scene.failure(it.cluster).is_some_and(Failure::is_silent));
        let others = Vec::from_iter(heard.clone().filter_map(|it| scene.copies.get(it.cluster)));
        let is_even = wish.tuning.is_none_or(|(_, kind)| kind == Tuning::All);
        let is_behind = heard.clone().any(|it| !scene.is_silent(it.cluster))
            && !others.is_empty()
            && others.iter().all(|it| it.version > own.version && it.runs);
        if !(is_even && is_behind && wish.has_class() && wish.is_divided()) {
            return;
        }
        let is_override = others
            .iter()
            .all(|it| it.version.image == own.version.image);
        // The replicas may come together with the version.
        let follows = heard
            .clone()
            .any(|it| it.version() == now.version() && scene.copies.contains_key(it.cluster));
        let latest = view::latest_snapshots(scene.fleet.server(HUB), wish.name);
        let leads = self
            .left_with
            .get(&now.cluster)
            .is_some_and(|it| *it != asks_for)
            && latest.iter().any(|it| it == now.snapshot());
        verdicts.require_in(
            is_override.then_some(Situation::OverrideDuringFailover),
            Rule::ReturnsOutdated,
            now.is_failed_over()
                || now.is_leaving()
                || follows
                || leads
                || have_failed_version(scene, heard),
            || {
                format!(
                    "{} gets its replicas back with {:?}, which is outdated",
                    now.cluster, own.version
                )
            },
        );
    }
}
