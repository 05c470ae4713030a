//! Formats the moves and the divided replicas in a preview.

use jiff::SignedDuration;
use windlass_status::duration;
use windlass_views::groups::{self, Group};
use windlass_views::table::{cells, line, table};

use crate::forecast::moves::{Count, Move, Moves, Replicas};

/// How many clusters of a workload are shown without `--all`.
const SHOWN: usize = 20;
/// How many moves and how many rows of replicas the default text has.
const SUMMARY_MOVES: usize = 4;
const SUMMARY_ROWS: usize = 8;
/// How many rows the clusters of one workload may have there, apart from the unhealthy ones.
const ROWS_PER_WORKLOAD: usize = 4;

/// The sections MOVES and REPLICAS. `all` shows every cluster.
#[must_use]
pub fn text(moves: &Moves, all: bool) -> String {
    let mut text = String::new();
    if !moves.moves.is_empty() {
        text += "\nMOVES\n";
        text.extend(moves.moves.iter().map(|step| describe_move(step) + "\n"));
    }
    if !moves.replicas.is_empty() {
        let rows = moves.replicas.iter().flat_map(|it| replica_rows(it, all));
        let heading = cells(["WORKLOAD", "CLUSTER", "NOW", "THEN"]);
        text += "\nREPLICAS\n";
        text += &table(&Vec::from_iter([heading].into_iter().chain(rows)));
    }
    text
}

/// The first moves, and the replicas of each group of clusters.
pub(super) fn summary(moves: &Moves) -> String {
    let mut text = String::new();
    if !moves.moves.is_empty() {
        text += "\nMOVES\n";
        let shown = moves.moves.iter().take(SUMMARY_MOVES);
        text.extend(shown.map(|step| describe_move(step) + "\n"));
    }
    if let more @ 1.. = moves.moves.len().saturating_sub(SUMMARY_MOVES) {
        text += &format!("and {more} more\n");
    }
    text + &replica_summary(&Vec::from_iter(&moves.replicas), SUMMARY_ROWS)
}

/// The table of replicas. No further workload starts after `most` rows.
pub(super) fn replica_summary(all: &[&Replicas], most: usize) -> String {
    let mut rows = vec![cells(["WORKLOAD", "CLUSTERS", "NOW", "THEN"])];
    let mut rest = all.iter();
    while rows.len() <= most
        && let Some(replicas) = rest.next()
    {
        rows.extend(grouped_replica_rows(replicas));
    }
    match (all.len(), rest.len()) {
        (0, _) => String::new(),
        (_, 0) => format!("\nREPLICAS\n{}", table(&rows)),
        (_, more) => format!("\nREPLICAS\n{}and {more} more\n", table(&rows)),
    }
}

fn grouped_replica_rows(replicas: &Replicas) -> Vec<Vec<String>> {
    let news = replicas.clusters.iter();
    let news = news.map(|it| (&it.name, (it.unhealthy, Some((it.before, it.after)))));
    let all = groups::limit(groups::group(news), ROWS_PER_WORKLOAD, |it| (it.0, None));
    let workload = workload_display_name(&replicas.workload);
    let row = |Group { news, clusters }: Group<_>| {
        let (is_unhealthy, shares): (bool, Option<_>) = news;
        let [now, then] = shares.map_or_else(
            || ["various", "various"].map(str::to_owned),
            |(before, after)| [share_cell(before), share_cell(after)],
        );
        let then = then + if is_unhealthy { " (unhealthy)" } else { "" };
        cells([&workload, &groups::counted(&clusters), &now, &then])
    };
    all.into_iter()
        .map(row)
        .chain([sum_row(replicas)])
        .collect()
}

fn share_cell(count: Option<u32>) -> String {
    count.map_or_else(|| "-".to_owned(), |it| it.to_string())
}

/// A step of a move, with its reason and its delay.
fn describe_move(step: &Move) -> String {
    format!(
        "{}{}: {}",
        step.reason,
        delay_suffix(step),
        line(&step.message)
    )
}

/// Such as ` in 5m`; empty if no timer delays the step.
pub(super) fn delay_suffix(step: &Move) -> String {
    match step.in_seconds {
        ..=0 => String::new(),
        seconds => format!(" in {}", duration::show(SignedDuration::from_secs(seconds))),
    }
}

/// The workload, a cluster, and its counts before and after, followed by a row with the sums.
/// If rows are omitted, those that change stay.
pub(super) fn replica_rows(replicas: &Replicas, all: bool) -> Vec<Vec<String>> {
    let (workload, clusters) = (
        workload_display_name(&replicas.workload),
        &replicas.clusters,
    );
    let is_long = !all && clusters.len() > SHOWN;
    let matters = |it: &&Count| !is_long || it.unhealthy || it.before != it.after;
    let shown = clusters
        .iter()
        .filter(matters)
        .take(if all { usize::MAX } else { SHOWN });
    let row = |it: &Count| {
        let then = share_cell(it.after) + if it.unhealthy { " (unhealthy)" } else { "" };
        cells([&workload, &it.name, &share_cell(it.before), &then])
    };
    let mut rows: Vec<_> = shown.map(row).collect();
    if rows.len() < clusters.len() {
        let more = format!("{} more; --all shows them", clusters.len() - rows.len());
        rows.push(cells([&workload, &more, "", ""]));
    }
    rows.push(sum_row(replicas));
    rows
}

fn sum_row(replicas: &Replicas) -> Vec<String> {
    let sum = |count: fn(&Count) -> Option<u32>| {
        let counts = replicas.clusters.iter().filter_map(count);
        counts.map(u64::from).reduce(|a, b| a + b)
    };
    let show = |sum: Option<u64>| sum.map_or_else(|| "-".to_owned(), |it| it.to_string());
    let mut then = show(sum(|it| it.after));
    if sum(|it| it.after.filter(|_| it.unhealthy)).is_some() {
        let healthy = sum(|it| it.after.filter(|_| !it.unhealthy));
        then = format!(
            "{then} ({} on healthy clusters)",
            healthy.unwrap_or_default()
        );
    }
    let workload = workload_display_name(&replicas.workload);
    cells([&workload, "sum", &show(sum(|it| it.before)), &then])
}

/// `Deployment.apps/shop/web` as `Deployment shop/web`.
fn workload_display_name(key: &str) -> String {
    let (kind, name) = key.split_once('/').unwrap_or((key, ""));
    let kind = kind.split_once('.').map_or(kind, |(kind, _)| kind);
    line(&format!("{kind} {}", name.trim_start_matches('/')))
}
