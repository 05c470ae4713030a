//! Apps against stages, or against the values of a cluster label.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::member::MemberCluster;
use windlass_api::run::StageConfig;
use windlass_api::scoped::UpdateRun;
use windlass_api::text;
use windlass_scheduler::selector;
use windlass_views::overview::CopyState;

use super::app::{App, Approval};
use crate::route::PageRoute;

/// How many stages or values get a column of their own. More don't fit on a laptop's screen.
pub(crate) const MAX_COLUMNS: usize = 6;
/// How many label keys a page offers. The URL can name any other.
const MAX_KEYS: usize = 50;

type Labels = BTreeMap<String, String>;

pub(crate) struct Grid<'a> {
    pub columns: Vec<Column<'a>>,
    pub rows: Vec<Row<'a>>,
    /// The number of apps that match the search.
    pub apps: usize,
    /// The number of stages or values in these rows.
    pub values: usize,
    /// The label keys to choose from.
    pub keys: Vec<&'a str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Column<'a> {
    /// A stage, or a value of the label.
    Value(&'a str),
    /// The values without a column of their own.
    Others,
    /// The clusters that are in no stage, or lack the label.
    Without,
    /// The clusters whose names are unknown, because the status omits them.
    Unlisted,
}

pub(crate) struct Row<'a> {
    pub app: &'a App<'a>,
    pub cells: Cells<'a>,
}

pub(crate) enum Cells<'a> {
    /// The app has no stages, or the viewer can't read labels.
    Whole(Cell<'a>),
    Split(BTreeMap<Column<'a>, Cell<'a>>),
}

#[derive(Default)]
pub(crate) struct Cell<'a> {
    /// The number of clusters, by version and state.
    counts: BTreeMap<Option<u64>, BTreeMap<CopyState, usize>>,
    pub approvals: Vec<&'a Approval>,
}

impl Cell<'_> {
    fn add(&mut self, version: Option<u64>, state: CopyState, count: usize) {
        *self
            .counts
            .entry(version)
            .or_default()
            .entry(state)
            .or_default() += count;
    }

    fn absorb(&mut self, other: Self) {
        self.approvals.extend(other.approvals);
        for (version, states) in other.counts {
            for (state, count) in states {
                self.add(version, state, count);
            }
        }
    }

    fn has(&self, state: CopyState) -> bool {
        self.counts.values().any(|it| it.contains_key(&state))
    }

    /// The versions with their clusters by state. Those that fail come first, and then the newest.
    pub(crate) fn versions(&self) -> Vec<(Option<u64>, &BTreeMap<CopyState, usize>)> {
        let mut all = Vec::from_iter(self.counts.iter().rev().map(|(index, it)| (*index, it)));
        all.sort_by_cached_key(|(_, states)| !states.contains_key(&CopyState::Failed));
        all
    }
}

/// Builds the first `route.rows` rows. `clusters` is None if the viewer can't read them.
pub(crate) fn grid<'a>(
    apps: &'a [App<'a>],
    clusters: Option<&'a [Arc<MemberCluster>]>,
    route: &PageRoute,
) -> Grid<'a> {
    let named = clusters.into_iter().flatten();
    let named = named.filter_map(|it| Some((it.metadata.name.as_deref()?, it.labels())));
    let labels: HashMap<&str, &Labels> = named.collect();
    let matching = apps
        .iter()
        .filter(|app| app.overview.key.to_string().contains(&route.search));
    let row = |app: &'a App<'a>| {
        let cells = match (route.by.as_str(), Stages::of(app)) {
            ("", Some(stages)) => by_stage(app, &stages, &labels),
            (key, _) if !key.is_empty() && clusters.is_some() => {
                Cells::Split(split(app, &|name| {
                    Some(labels.get(name)?.get(key)?.as_str())
                }))
            }
            _ => whole(app),
        };
        Row { app, cells }
    };
    let mut rows = Vec::from_iter(matching.clone().take(route.rows).map(row));
    let values = match route.by.is_empty() {
        true => stage_order(&rows),
        false => value_order(&rows),
    };
    let shown = choose_values(&values, &rows, route.skip);
    fold_other_values(&mut rows, &shown);
    let further = [Column::Others, Column::Without, Column::Unlisted];
    let further = further
        .into_iter()
        .filter(|it| cells(&rows).any(|(column, _)| column == *it));
    Grid {
        columns: shown
            .into_iter()
            .map(Column::Value)
            .chain(further)
            .collect(),
        apps: matching.count(),
        values: values.len(),
        keys: label_keys(labels.values().copied()),
        rows,
    }
}

fn split<'a>(
    app: &'a App<'a>,
    value_of: &dyn Fn(&str) -> Option<&'a str>,
) -> BTreeMap<Column<'a>, Cell<'a>> {
    let mut all: BTreeMap<Column<'a>, Cell<'a>> = BTreeMap::new();
    for on in &app.overview.clusters {
        let column = value_of(on.name).map_or(Column::Without, Column::Value);
        all.entry(column).or_default().add(on.version, on.state, 1);
    }
    let unlisted = app.overview.unlisted;
    if unlisted.count > 0 {
        let cell = all.entry(Column::Unlisted).or_default();
        cell.add(unlisted.version, unlisted.state, unlisted.count);
    }
    all
}

fn whole<'a>(app: &'a App<'a>) -> Cells<'a> {
    let mut all = Cell::default();
    for cell in split(app, &|_| None).into_values() {
        all.absorb(cell);
    }
    Cells::Whole(all)
}

/// The stages of an app's newest run that has any.
struct Stages<'a> {
    run: &'a UpdateRun,
    configs: &'a [StageConfig],
}

impl<'a> Stages<'a> {
    fn of(app: &App<'a>) -> Option<Self> {
        app.runs.iter().find_map(|run| {
            let configs = &run.status.as_ref()?.strategy_snapshot.as_ref()?.stages;
            (!configs.is_empty()).then_some(Self { run, configs })
        })
    }

    /// The stage of each cluster that a run has in one of these stages.
    fn members(&self, run: &'a UpdateRun) -> impl Iterator<Item = (&'a str, &'a str)> {
        let all = run
            .status
            .iter()
            .flat_map(|it| it.stages_status.iter().flatten());
        let known = all.filter(|it| {
            self.configs
                .iter()
                .any(|config| config.name == it.stage_name)
        });
        known.flat_map(|stage| {
            stage
                .clusters
                .iter()
                .map(|it| (&*it.cluster_name, &*stage.stage_name))
        })
    }

    fn selecting(&self, labels: &Labels) -> Option<&'a str> {
        let selects = |config: &&StageConfig| {
            let selector = config.label_selector.as_ref();
            selector.is_some_and(|it| selector::matches(it, labels).unwrap_or(false))
        };
        self.configs.iter().find(selects).map(|it| &*it.name)
    }
}

/// A run that only catches up or rolls back leaves out clusters. Their labels decide then, or else an earlier run.
fn by_stage<'a>(
    app: &'a App<'a>,
    stages: &Stages<'a>,
    labels: &HashMap<&str, &Labels>,
) -> Cells<'a> {
    let now: HashMap<&str, &str> = stages.members(stages.run).collect();
    let earlier = app.runs.iter().rev().filter(|_| labels.is_empty());
    let earlier: HashMap<&str, &str> = earlier.flat_map(|run| stages.members(run)).collect();
    let stage_of = |name: &str| {
        let in_run = now.get(name).or_else(|| earlier.get(name)).copied();
        in_run.or_else(|| stages.selecting(labels.get(name)?))
    };
    let mut all = split(app, &stage_of);
    for approval in &app.approvals {
        let cell = all.entry(Column::Value(&approval.stage)).or_default();
        cell.approvals.push(approval);
    }
    Cells::Split(all)
}

fn cells<'r, 'a>(rows: &'r [Row<'a>]) -> impl Iterator<Item = (Column<'a>, &'r Cell<'a>)> {
    let split = rows.iter().filter_map(|row| match &row.cells {
        Cells::Split(all) => Some(all),
        Cells::Whole(_) => None,
    });
    split.flatten().map(|(column, cell)| (*column, cell))
}

fn value_order<'a>(rows: &[Row<'a>]) -> Vec<&'a str> {
    let mut seen = HashSet::new();
    let values = cells(rows).filter_map(|(column, _)| match column {
        Column::Value(value) => seen.insert(value).then_some(value),
        _ => None,
    });
    let mut all = Vec::from_iter(values);
    all.sort_by_cached_key(|value| (text::natural(value), *value));
    all
}

/// Merges the stages of all apps. A new stage goes before the first known one that follows it in its app.
fn stage_order<'a>(rows: &[Row<'a>]) -> Vec<&'a str> {
    let mut all: Vec<&str> = Vec::new();
    for stages in rows.iter().filter_map(|row| Stages::of(row.app)) {
        let mut at = all.len();
        for name in stages.configs.iter().rev().map(|it| &*it.name) {
            match all.iter().position(|known| *known == name) {
                Some(known) => at = known,
                None => all.insert(at, name),
            }
        }
    }
    // An older run of another strategy can wait for an approval, too.
    let used = value_order(rows);
    let further = Vec::from_iter(used.iter().filter(|it| !all.contains(it)));
    all.extend(further);
    all.retain(|name| used.contains(name));
    all
}

/// The values that get a column, in their order. If there are too many, those with bad news are preferred.
fn choose_values<'a>(values: &[&'a str], rows: &[Row<'a>], skip: usize) -> Vec<&'a str> {
    let mut urgency: BTreeMap<Column<'a>, [bool; 3]> = BTreeMap::new();
    for (column, cell) in cells(rows) {
        let news = [
            cell.has(CopyState::Failed),
            !cell.approvals.is_empty(),
            cell.has(CopyState::Unreachable),
        ];
        let worst = urgency.entry(column).or_default();
        *worst = news.max(*worst);
    }
    let mut ranked = values.to_vec();
    ranked.sort_by_cached_key(|value| Reverse(urgency.get(&Column::Value(value)).copied()));
    let skip = if skip < ranked.len() { skip } else { 0 };
    let chosen = Vec::from_iter(ranked.into_iter().skip(skip).take(MAX_COLUMNS));
    values
        .iter()
        .copied()
        .filter(|it| chosen.contains(it))
        .collect()
}

fn fold_other_values(rows: &mut [Row<'_>], shown: &[&str]) {
    for row in rows {
        let Cells::Split(all) = &mut row.cells else {
            continue;
        };
        for (column, cell) in std::mem::take(all) {
            let column = match column {
                Column::Value(value) if !shown.contains(&value) => Column::Others,
                column => column,
            };
            all.entry(column).or_default().absorb(cell);
        }
    }
}

/// The keys that most clusters have, sorted by name.
fn label_keys<'a>(clusters: impl Iterator<Item = &'a Labels>) -> Vec<&'a str> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for key in clusters.flat_map(BTreeMap::keys) {
        *counts.entry(key).or_default() += 1;
    }
    let mut keys = Vec::from_iter(counts.keys().copied());
    keys.sort_by_cached_key(|key| Reverse(counts.get(key)));
    keys.truncate(MAX_KEYS);
    keys.sort_unstable();
    keys
}

#[cfg(test)]
mod tests;
