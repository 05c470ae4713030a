//! Runs have the form `NAME INDEX CLUSTER:OVERRIDE ...`, with `-` for no override. `!` after a cluster means that its
//! update failed, and `?` that it has not started. `<RUN` marks a rollback, and `undone` a run that rolled itself back.

use serde_json::{Value, json};
use windlass_api::registry::keys::OVERRIDES_BEFORE;

use super::*;

#[derive(Default)]
struct Fleet {
    runs: Vec<UpdateRun>,
    bindings: BTreeMap<String, Binding>,
}

fn condition(type_: &str, second: usize) -> Value {
    json!({"type": type_, "status": "True", "reason": "R", "message": "",
        "lastTransitionTime": format!("2026-01-01T00:00:{second:02}Z")})
}

impl Fleet {
    fn after(runs: &[&str]) -> Self {
        let mut fleet = Self::default();
        for run in runs {
            fleet.play(&run.split(' ').collect::<Vec<_>>());
        }
        fleet
    }

    fn play(&mut self, words: &[&str]) {
        let (before, second) = (self.bindings.clone(), self.runs.len());
        let clusters = words.iter().filter_map(|word| word.split_once(':'));
        let clusters: Vec<Value> = clusters
            .map(|(cluster, given)| self.update(cluster, words[1], given))
            .collect();
        let undoes = words.iter().find_map(|word| word.strip_prefix('<'));
        let is_undone = words.contains(&"undone");
        if is_undone {
            self.bindings = before;
        }
        let run = json!({
            "metadata": {"name": words[0], "creationTimestamp": "2026-01-01T00:00:00Z",
                "annotations": undoes.map(|run| json!({OVERRIDES_BEFORE: run}))},
            "spec": {"placementName": "web", "stagedRolloutStrategyName": "s"},
            "status": {"resourceSnapshotIndexUsed": words[1], "stagesStatus": [{"stageName": "s", "clusters": clusters}],
                "conditions": is_undone.then(|| [condition("RolledBack", second)])}});
        self.runs.push(serde_json::from_value(run).unwrap());
    }

    fn update(&mut self, cluster: &str, index: &str, given: &str) -> Value {
        let name = given.trim_end_matches(['!', '?']);
        let list = (name != "-").then(|| vec![name.to_owned()]);
        let mut entry = json!({"clusterName": cluster, "clusterResourceOverrideSnapshots": list});
        if given.ends_with('?') {
            return entry;
        }
        let spec = &mut self.bindings.entry(cluster.to_owned()).or_default().spec;
        let previous = spec.clone();
        spec.target_cluster = cluster.to_owned();
        spec.resource_snapshot_name = format!("web-{index}-snapshot");
        spec.cluster_resource_override_snapshots = list;
        if *spec != previous {
            entry["previous"] = json!(previous);
        }
        let types = ["Started", "Succeeded"];
        let types = &types[..2 - usize::from(given.ends_with('!'))];
        entry["conditions"] = types
            .iter()
            .map(|type_| condition(type_, self.runs.len()))
            .collect();
        entry
    }

    fn history(&self, placement: &Placement) -> History<'_> {
        let bindings: Vec<&Binding> = self.bindings.values().collect();
        History::of(placement, self.runs.iter().rev().collect(), &bindings)
    }
}

fn web() -> Placement {
    Placement::new("web", Default::default())
}

fn overrides(history: &History<'_>, index: u64, run: Option<&str>) -> String {
    let each = history
        .before(index, run)
        .unwrap()
        .into_iter()
        .map(|(cluster, ran)| {
            let name = ran.snapshots().pop().map_or("-".to_owned(), |key| key.name);
            format!("{cluster}:{name}")
        });
    each.collect::<Vec<_>>().join(" ")
}

#[test]
fn rollback_restores_the_overrides_last_used_with_the_snapshot() {
    let rows: [(&[&str], &str); 8] = [
        (&["r1 0 a:o-0", "r2 1 a:o-1"], "a:o-0"),
        (&["r1 0 a:-", "r2 1 a:o-0"], "a:-"),
        (&["r1 0 a:o-0", "r2 1 a:-"], "a:o-0"),
        (&["r1 0 a:o-0", "r2 0 a:o-1", "r3 1 a:o-2"], "a:o-1"),
        (&["r1 0 a:o-0", "r2 0 a:o-1!", "r3 1 a:o-2"], "a:o-0"),
        (&["r1 0 a:o-0", "r2 0 a:o-1 undone", "r3 1 a:o-2"], "a:o-0"),
        (&["r1 0 a:o-0 b:p-0", "r2 1 a:o-1! b:p-1?"], "a:o-0 b:p-0"),
        (&["r1 0 a:o-0", "r2 1 a:o-1 new:o-1"], "a:o-0"),
    ];
    for (runs, expected) in rows {
        let fleet = Fleet::after(runs);
        let history = fleet.history(&web());
        assert_eq!(history.override_change(1), None, "{runs:?}");
        assert_eq!(
            overrides(&history, 0, history.run_after(0)),
            expected,
            "{runs:?}"
        );
    }
}

#[test]
fn change_of_only_overrides_can_be_rolled_back() {
    let rows: [(&[&str], Option<&str>); 11] = [
        (&["r1 0 a:o-0"], None),
        (&["r1 0 a:o-0", "r2 0 a:o-1"], Some("a:o-0")),
        (&["r1 0 a:o-0", "r2 0 a:o-1", "r3 0 a:o-1"], Some("a:o-0")),
        (
            &["r1 0 a:o-0 b:o-0", "r2 0 a:o-1! b:o-1?"],
            Some("a:o-0 b:o-0"),
        ),
        (&["r1 0 a:o-0", "r2 0 a:o-1!", "r3 0 a:o-2"], Some("a:o-0")),
        (&["r1 0 a:o-0", "r2 0 a:o-1 undone"], None),
        // Each rollback goes further back, once it has reached every cluster.
        (
            &["r1 0 a:-", "r2 0 a:o-0", "r3 0 a:o-1", "b1 0 a:o-0 <r3"],
            Some("a:-"),
        ),
        (
            &["r1 0 a:-", "r2 0 a:o-0", "r3 1 a:o-1", "b1 0 a:o-0 <r3"],
            Some("a:-"),
        ),
        (
            &["r1 0 a:-", "r2 0 a:o-0", "r3 0 a:o-1", "b1 0 a:o-0? <r3"],
            Some("a:o-0"),
        ),
        (&["r1 0 a:o-0", "r2 0 a:o-1", "b1 0 a:o-0 <r2"], None),
        (
            &["r1 0 a:o-0", "r2 0 a:o-1", "b1 0 a:o-0 <r2", "r3 0 a:o-2"],
            Some("a:o-0"),
        ),
    ];
    for (runs, expected) in rows {
        let fleet = Fleet::after(runs);
        let history = fleet.history(&web());
        let found = history
            .override_change(0)
            .map(|run| overrides(&history, 0, Some(run)));
        assert_eq!(found.as_deref(), expected, "{runs:?}");
    }
}

#[test]
fn history_of_a_deleted_run_is_recovered_from_the_next() {
    let mut fleet = Fleet::after(&["r1 0 a:o-0", "r2 1 a:o-1"]);
    fleet.runs.remove(0);
    let history = fleet.history(&web());
    assert_eq!(overrides(&history, 0, history.run_after(0)), "a:o-0");
    assert!(history.before(0, Some("r1")).is_none());
}

#[test]
fn history_ignores_runs_of_other_placements() {
    let fleet = Fleet::after(&["r1 0 a:o-0", "r2 1 a:o-1"]);
    let mut recreated = web();
    recreated.metadata.creation_timestamp =
        serde_json::from_value(json!("2026-01-02T00:00:00Z")).unwrap();
    for other in [
        recreated,
        web().within("team"),
        Placement::new("shop", Default::default()),
    ] {
        assert!(fleet.history(&other).before(0, Some("r2")).is_none());
    }
}

#[test]
fn a_tenant_cannot_bring_back_or_undo_a_cluster_wide_override() {
    let mut fleet = Fleet::after(&["r1 0 a:lax-0", "r2 0 a:strict-0"]);
    for run in &mut fleet.runs {
        run.metadata.namespace = Some("team".to_owned());
    }
    let history = fleet.history(&web().within("team"));
    assert_eq!(history.override_change(0), None);
    assert_eq!(overrides(&history, 0, Some("r2")), "a:-");
}
