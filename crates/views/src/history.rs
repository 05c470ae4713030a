//! The versions of a placement: when each was made, what it changes, where it runs, and how its update runs ended.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use jiff::Timestamp;
use kube_core::ResourceExt;
use serde::Serialize;
use serde_json::Value;
use windlass_api::conditions::RunCondition;
use windlass_api::gitops::remove_tracking_marks;
use windlass_api::scoped::{Binding, Placement, Snapshot, UpdateRun};
use windlass_api::version::VersionName;
use windlass_api::{Time, labels, text};
use windlass_objects::manifest::Manifest;
use windlass_objects::secret_values::conceal;
use windlass_plan::images::{self, Images};
use windlass_status::decisions::paused_condition;
use windlass_status::runs::{emptied_clusters, has_succeeded, is};

use crate::log::Log;
use crate::run::state::Phase;
use crate::run::{has_ended, view};
use crate::running::groups::{RunningGroup, groups};
use crate::running::{PodState, by_cluster, describe_with_link};
use crate::table::{age_or_dash, cells, line, table};

/// How many clusters, images or objects a line names, unless the output is wide.
const NAMED: usize = 3;

/// The versions of a placement.
#[derive(Serialize, Default)]
#[serde(rename_all = "camelCase")]
pub struct History {
    /// Who has paused the placement, if it is paused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub paused: Option<String>,
    /// Oldest first.
    pub versions: Vec<HistoryVersion>,
    pub log: Log,
}

/// One resource snapshot. Its changes are those from the snapshot before it that still exists.
#[derive(Serialize, Default)]
#[serde(rename_all = "camelCase")]
pub struct HistoryVersion {
    index: u64,
    /// Name of the snapshot.
    pub snapshot: String,
    created: Option<Time>,
    #[serde(flatten)]
    name: VersionName,
    /// The first index with the same content, if this one is a revert.
    #[serde(skip_serializing_if = "Option::is_none")]
    same_as: Option<u64>,
    /// Those in its objects, and those that its own overrides set.
    images: Images,
    changed_images: Vec<String>,
    added: Vec<String>,
    changed: Vec<String>,
    removed: Vec<String>,
    /// The clusters that last reported this version.
    clusters: Vec<String>,
    /// Where its Pods run or fail to start, with the images after overrides.
    running: Vec<RunningGroup>,
    /// Oldest first. A change of overrides is another run of the same index.
    runs: Vec<HistoryRun>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct HistoryRun {
    name: String,
    state: Phase,
    since: Option<Time>,
    message: String,
    notes: Vec<String>,
    /// The clusters that it empties, or has emptied.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    removes_from: Vec<String>,
}

/// The clusters of a run's deletion stage that it has reached.
fn started_removals(run: &UpdateRun) -> Vec<String> {
    let stage = run.status.iter().flat_map(|it| &it.deletion_stage_status);
    let started = stage.flat_map(|it| &it.clusters).filter(|it| {
        is(&it.conditions, RunCondition::Started) && !is(&it.conditions, RunCondition::Skipped)
    });
    started.map(|it| it.cluster_name.clone()).collect()
}

/// The objects of a version, by their names in messages. Those of envelopes count one by one.
type ObjectsByName = BTreeMap<String, Value>;

fn objects_by_name(parts: Vec<Snapshot>) -> ObjectsByName {
    let selected = parts.into_iter().flat_map(|it| it.spec.selected_resources);
    let opened = windlass_objects::open(selected.map(|it| it.0).collect(), &|_| None);
    let mut objects = ObjectsByName::new();
    for mut manifest in opened
        .parts
        .into_iter()
        .map(|it| Manifest::of_snapshot(it.object))
    {
        remove_tracking_marks(&mut manifest.object);
        conceal(&mut manifest.object);
        objects.insert(manifest.id.to_string(), manifest.object);
    }
    objects
}

impl History {
    /// `runs` has the newest run last.
    pub fn of(
        placement: &Placement,
        snapshots: Vec<Snapshot>,
        bindings: &[Binding],
        runs: &[UpdateRun],
        log: Log,
    ) -> Self {
        let mut by_index: BTreeMap<u64, Vec<Snapshot>> = BTreeMap::new();
        for snapshot in snapshots {
            if let Some(index) = snapshot
                .labels()
                .get(labels::RESOURCE_INDEX)
                .and_then(|it| it.parse().ok())
            {
                by_index.entry(index).or_default().push(snapshot);
            }
        }
        let (mut versions, mut first_with) = (Vec::<HistoryVersion>::new(), BTreeMap::new());
        let mut before = ObjectsByName::new();
        for (index, parts) in by_index {
            let master = parts
                .iter()
                .find_map(|it| Some((it, it.annotations().get(labels::RESOURCE_HASH)?)));
            let Some((master, hash)) = master else {
                continue;
            };
            let mut version = HistoryVersion {
                index,
                snapshot: master.name_any(),
                name: VersionName::from_annotations(master.annotations()),
                created: master.creation_timestamp(),
                same_as: Some(*first_with.entry(hash.clone()).or_insert(index))
                    .filter(|it| *it != index),
                ..HistoryVersion::default()
            };
            let now = objects_by_name(parts);
            version.record_changes(&before, &now);
            version.record_clusters_and_runs(bindings, runs);
            versions.push(version);
            before = now;
        }
        for group in groups(&by_cluster(placement.versions(), bindings)) {
            let mut versions = versions.iter_mut();
            if let Some(version) = versions.find(|it| it.index == group.version.index) {
                version.running.push(group);
            }
        }
        Self {
            paused: paused_condition(placement).map(|it| it.message.clone()),
            versions,
            log,
        }
    }

    /// A table with a row per version, each followed by its objects and runs.
    pub fn text(&self, wide: bool, now: Timestamp) -> String {
        if self.versions.is_empty() {
            return "the placement has no version yet\n".to_owned();
        }
        let most = if wide { usize::MAX } else { NAMED };
        let mut rows = vec![cells([
            "VERSION",
            "AGE",
            "RUNS ON",
            "RESULT",
            "CHANGED IMAGES",
        ])];
        rows.extend(self.versions.iter().map(|it| it.row(most, now)));
        let labels = Vec::from_iter(self.versions.iter().map(|it| it.name.label()));
        if labels.iter().any(Option::is_some) {
            let column = labels.iter().map(|it| it.as_deref().unwrap_or("-"));
            for (row, cell) in rows.iter_mut().zip(["REVISION"].into_iter().chain(column)) {
                row.insert(row.len() - 1, line(cell));
            }
        }
        let table = table(&rows);
        let mut rows = table.lines();
        let mut all = format!("{}\n", rows.next().unwrap_or_default());
        for (row, version) in rows.zip(&self.versions) {
            let _ = writeln!(all, "{row}");
            for detail in version.detail_lines(most, now) {
                let _ = writeln!(all, "  {}", line(&detail));
            }
        }
        if let Some(paused) = &self.paused {
            let _ = writeln!(all, "\n{}", line(paused));
        }
        all
    }
}

impl HistoryVersion {
    fn record_changes(&mut self, before: &ObjectsByName, now: &ObjectsByName) {
        self.images = images::images_in_objects(now.values());
        let changes =
            images::image_changes(&images::images_in_objects(before.values()), &self.images);
        self.changed_images = changes.iter().map(ToString::to_string).collect();
        for (name, object) in now {
            match before.get(name) {
                None => self.added.push(name.clone()),
                Some(old) if old != object => self.changed.push(name.clone()),
                Some(_) => {}
            }
        }
        self.removed.extend(
            before
                .keys()
                .filter(|name| !now.contains_key(*name))
                .cloned(),
        );
    }

    fn record_clusters_and_runs(&mut self, bindings: &[Binding], runs: &[UpdateRun]) {
        let reports_it = |binding: &&Binding| {
            let status = binding.status.as_ref();
            status.and_then(|it| it.observed_resource_snapshot_name.as_ref())
                == Some(&self.snapshot)
        };
        self.clusters = bindings
            .iter()
            .filter(reports_it)
            .map(|it| it.spec.target_cluster.clone())
            .collect();
        self.clusters.sort_by(|a, b| text::natural_order(a, b));
        let own = runs
            .iter()
            .map(|run| (run, view::of(run)))
            .filter(|(_, view)| view.index == Some(self.index.to_string()));
        self.runs.extend(own.map(|(run, mut view)| {
            let planned = run.status.iter().flat_map(emptied_clusters);
            let mut emptied = Vec::from_iter(planned.map(str::to_owned));
            if !emptied.is_empty() && has_ended(run) && !has_succeeded(run) {
                emptied = started_removals(run);
                view.changes = (!emptied.is_empty())
                    .then(|| format!("Has removed the app from {}", text::list(&emptied)));
            }
            HistoryRun {
                notes: view
                    .notes_for_approvers()
                    .into_iter()
                    .map(str::to_owned)
                    .collect(),
                removes_from: emptied,
                name: view.run,
                state: view.state,
                since: view.since,
                message: view.message,
            }
        }));
    }

    fn row(&self, most: usize, now: Timestamp) -> Vec<String> {
        let some = |all: &[String]| match all {
            [] => "-".to_owned(),
            all => line(&text::some_of(all, most)),
        };
        cells([
            &self.index.to_string(),
            &age_or_dash(self.created.as_ref(), now),
            &some(&self.clusters_with_pods()),
            self.runs.last().map_or("-", |run| run.state.text()),
            &some(&self.changed_images),
        ])
    }

    /// The clusters on which it has started, and is not replaced yet.
    fn clusters_with_pods(&self) -> Vec<String> {
        let groups = self
            .running
            .iter()
            .filter(|it| it.state != PodState::NotStarted);
        Vec::from_iter(BTreeSet::from_iter(
            groups.flat_map(|it| it.clusters.iter().cloned()),
        ))
    }

    /// A line for each group of clusters, unless the row says it all.
    fn running_lines(&self, most: usize) -> Vec<String> {
        let is_plain = |it: &RunningGroup| {
            let has_own_images = it
                .version
                .images
                .iter()
                .all(|all| all.iter().eq(&self.images));
            it.state == PodState::Started && has_own_images
        };
        if self.running.iter().all(is_plain) {
            return Vec::new();
        }
        let describe = |group: &RunningGroup| {
            let place = format!(
                "{} on {}",
                group.state.text(),
                text::some_of(&group.clusters, most)
            );
            match group.version.images.iter().flatten().next() {
                Some(_) => format!("{place}: {}", group.images_text(most)),
                None => place,
            }
        };
        let shown = most.saturating_mul(NAMED);
        let more = self.running.len().checked_sub(shown).filter(|it| *it > 0);
        let more = more.map(|it| format!("and {it} more; add -o wide"));
        self.running
            .iter()
            .take(shown)
            .map(describe)
            .chain(more)
            .collect()
    }

    fn detail_lines(&self, most: usize, now: Timestamp) -> Vec<String> {
        let is_more_than_label = |it: &String| Some(it) != self.name.label().as_ref();
        let mut lines = Vec::from_iter(describe_with_link(&self.name).filter(is_more_than_label));
        lines.extend(self.running_lines(most));
        lines.extend(
            self.same_as
                .map(|index| format!("has the content of version {index}")),
        );
        for (what, names) in [
            ("added", &self.added),
            ("changed", &self.changed),
            ("removed", &self.removed),
        ] {
            lines.extend(
                (!names.is_empty()).then(|| format!("{what}: {}", text::some_of(names, most))),
            );
        }
        for (at, run) in self.runs.iter().enumerate() {
            let (state, age) = (run.state.text(), age_or_dash(run.since.as_ref(), now));
            lines.push(format!(
                "run {}: {state} {age} ago: {}",
                run.name, run.message
            ));
            // The row has the images of the first run. A later one may change them through overrides.
            let notes = run
                .notes
                .iter()
                .filter(|_| at > 0 || most > NAMED || !run.removes_from.is_empty());
            lines.extend(notes.map(|note| format!("- {note}")));
        }
        lines
    }
}
