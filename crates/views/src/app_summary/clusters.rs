//! The table of an app's clusters, with a row for each group. Problems come first.

use std::collections::BTreeMap;

use jiff::Timestamp;
use windlass_aggregator::is_change_pending;
use windlass_aggregator::reachable::mark_of;

use super::{AppSummary, ClusterEvidence};
use crate::groups::{self, Group, SharedText};
use crate::overview::{ClusterCopyView, CopyState, Overview, UnlistedClusters};
use crate::placement::{cluster_details, cluster_summary_condition, pending_change};
use crate::table::{age, cells, line};

/// How many rows one state may have.
const ROWS_PER_STATE: usize = 4;

/// What the clusters in a row have in common.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct CopyNews {
    state: CopyState,
    /// None for the row with the remaining clusters of a state.
    report: Option<SharedReport>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct SharedReport {
    version: Option<u64>,
    replicas: String,
    details: SharedText,
}

struct GroupTable<'a> {
    by_name: BTreeMap<&'a str, &'a ClusterCopyView<'a>>,
    evidence: &'a ClusterEvidence,
    pending_change: &'static str,
    now: Timestamp,
}

pub(super) fn table(
    overview: &Overview<'_>,
    evidence: &ClusterEvidence,
    now: Timestamp,
) -> AppSummary {
    let table = GroupTable {
        by_name: overview.clusters.iter().map(|it| (it.name, it)).collect(),
        evidence,
        pending_change: pending_change(overview.placement),
        now,
    };
    let news = overview.clusters.iter().map(|it| (it.name, table.news(it)));
    let groups = groups::limit(groups::group(news), ROWS_PER_STATE, |it| CopyNews {
        state: it.state,
        report: None,
    });
    let mut rows = vec![table.heading()];
    rows.extend(groups.iter().map(|it| table.row(it)));
    rows.extend(table.unlisted_row(overview.unlisted));
    let is_abridged =
        |it: &Group<CopyNews>| it.news.report.is_none() || groups::is_abridged(&it.clusters);
    AppSummary {
        is_abridged: groups.iter().any(is_abridged),
        text: match rows.len() {
            1 => String::new(),
            _ => format!("\n{}", groups::table_with_details(rows)),
        },
    }
}

impl GroupTable<'_> {
    fn news(&self, on: &ClusterCopyView<'_>) -> CopyNews {
        let entry = on.entry;
        let mut details = Vec::from_iter(cluster_details(entry));
        if is_change_pending(entry) {
            details.push(format!("waits for {}", self.pending_change));
        }
        details.retain(|it| !it.is_empty());
        let mut details = line(&details.join("; "));
        if on.state == CopyState::Unreachable {
            let is_fine = cluster_summary_condition(entry).is_some_and(|it| it.status == "True");
            details = match (details.is_empty(), is_fine) {
                (false, _) => format!("last report: {details}"),
                (true, true) => "last report: ready".to_owned(),
                (true, false) => details,
            };
        }
        CopyNews {
            state: on.state,
            report: Some(SharedReport {
                version: on.version,
                replicas: self.evidence.replicas.cell(on.name),
                details: SharedText::of(&details, on.name),
            }),
        }
    }

    /// Adds the column REPLICAS to a row, if the app divides any.
    fn with_replicas(&self, mut row: Vec<String>, cell: &str) -> Vec<String> {
        if !self.evidence.replicas.is_empty() {
            row.insert(2, cell.to_owned());
        }
        row
    }

    fn heading(&self) -> Vec<String> {
        let row = cells(["STATE", "VERSION", "AGE", "COUNT", "CLUSTERS", "DETAILS"]);
        self.with_replicas(row, &self.evidence.replicas.heading("REPLICAS"))
    }

    fn row(&self, Group { news, clusters }: &Group<CopyNews>) -> Vec<String> {
        let report = news.report.as_ref();
        let details = report.map_or_else(
            || "their versions or details differ".to_owned(),
            |it| it.details.on(clusters),
        );
        let details = [details].into_iter().filter(|it| !it.is_empty());
        let row = cells([
            news.state.badge().1,
            &version_cell(report.and_then(|it| it.version)),
            &self.age_cell(clusters),
            &clusters.len().to_string(),
            &groups::named(clusters),
            &Vec::from_iter(details.chain(self.first_timeout(clusters))).join("; "),
        ]);
        self.with_replicas(row, report.map_or("-", |it| &it.replicas))
    }

    /// The clusters that a large status omits, for a user who can't read the bindings.
    fn unlisted_row(&self, unlisted: UnlistedClusters) -> Option<Vec<String>> {
        let row = cells([
            unlisted.state.badge().1,
            &version_cell(unlisted.version),
            "-",
            &unlisted.count.to_string(),
            "(not listed in the status)",
            "",
        ]);
        (unlisted.count > 0).then(|| self.with_replicas(row, "-"))
    }

    /// How long the first of these clusters has been in its state.
    fn age_cell(&self, clusters: &[String]) -> String {
        let times = clusters.iter().filter_map(|name| {
            let entry = self.by_name.get(name.as_str())?.entry;
            let shown = mark_of(entry).or_else(|| cluster_summary_condition(entry))?;
            Some(shown.last_transition_time.0)
        });
        times
            .min()
            .map_or_else(|| "-".to_owned(), |it| age(it, self.now))
    }

    fn first_timeout(&self, clusters: &[String]) -> Option<String> {
        let clocks = self.evidence.clocks.as_ref()?;
        let deadlines = clusters
            .iter()
            .filter_map(|it| clocks.get(it)?.ends.deadline());
        let first = deadlines.min().filter(|it| *it > self.now)?;
        Some(format!("times out in {}", age(self.now, first)))
    }
}

fn version_cell(version: Option<u64>) -> String {
    version.map_or_else(|| "-".to_owned(), |it| it.to_string())
}
