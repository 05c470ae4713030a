//! Formats the moves and the divided replicas in a preview.

use jiff::SignedDuration;
use windlass_hub::preview::moves::{Count, Move, Moves, Replicas};
use windlass_status::duration;
use windlass_views::table::{cells, line, table};

/// How many clusters of a workload are shown without `--all`.
const SHOWN: usize = 20;

/// The bake time, and the sections MOVES and REPLICAS. `all` shows every cluster.
#[must_use]
pub fn text(moves: &Moves, all: bool) -> String {
    let mut text = moves.bake_seconds.map_or_else(String::new, |seconds| {
        format!(
            "The first clusters whose Pods are replaced must stay available for {seconds} s before the others \
             follow (unavailablePeriodSeconds).\n"
        )
    });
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
    let number = |count: Option<u32>| count.map_or_else(|| "-".to_owned(), |it| it.to_string());
    let row = |it: &Count| {
        let then = number(it.after) + if it.unhealthy { " (unhealthy)" } else { "" };
        cells([&workload, &it.name, &number(it.before), &then])
    };
    let mut rows: Vec<_> = shown.map(row).collect();
    if rows.len() < clusters.len() {
        let more = format!("{} more; --all shows them", clusters.len() - rows.len());
        rows.push(cells([&workload, &more, "", ""]));
    }
    let sum = |count: fn(&Count) -> Option<u32>| {
        let counts = clusters.iter().filter_map(count);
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
    rows.push(cells([&workload, "sum", &show(sum(|it| it.before)), &then]));
    rows
}

/// `Deployment.apps/shop/web` as `Deployment shop/web`.
fn workload_display_name(key: &str) -> String {
    let (kind, name) = key.split_once('/').unwrap_or((key, ""));
    let kind = kind.split_once('.').map_or(kind, |(kind, _)| kind);
    line(&format!("{kind} {}", name.trim_start_matches('/')))
}
