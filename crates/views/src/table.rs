//! Text tables.

use jiff::Timestamp;
use windlass_api::{ObjectKey, Time, text};

/// Formats an age as kubectl does.
pub fn age(since: Timestamp, now: Timestamp) -> String {
    let seconds = now.duration_since(since).as_secs().max(0);
    match seconds {
        0..120 => format!("{seconds}s"),
        120..7200 => format!("{}m", seconds / 60),
        7200..172_800 => format!("{}h", seconds / 3600),
        _ => format!("{}d", seconds / 86_400),
    }
}

/// Formats the age of a timestamp, or a dash if there is none.
pub(crate) fn age_or_dash(time: Option<&Time>, now: Timestamp) -> String {
    time.map_or_else(|| "-".to_owned(), |time| age(time.0, now))
}

/// A table with at most `limit` rows below the heading, followed by the number of omitted rows. Omitted rows are
/// never formatted.
pub(crate) fn truncated_table(
    heading: Vec<String>,
    mut rows: impl ExactSizeIterator<Item = Vec<String>>,
    limit: Option<usize>,
) -> String {
    let mut shown = vec![heading];
    shown.extend(rows.by_ref().take(limit.unwrap_or(usize::MAX)));
    match rows.len() {
        0 => table(&shown),
        more => format!("{}and {more} more\n", table(&shown)),
    }
}

/// Replaces control characters with spaces, so that the text stays on one line and can't control a terminal.
pub fn line(text: &str) -> String {
    text.split(|c: char| c.is_control())
        .filter(|part| !part.is_empty())
        .collect::<Vec<_>>()
        .join(" ")
}

/// The sort key for display: namespace, then name, with `web-2` before `web-10`.
pub fn by_key(key: &ObjectKey) -> impl Ord + use<> {
    (text::natural(&key.namespace), text::natural(&key.name))
}

/// Builds a table row from its cell texts.
pub fn cells<const N: usize>(texts: [&str; N]) -> Vec<String> {
    texts.into_iter().map(str::to_owned).collect()
}

/// Aligns the rows in columns, three spaces apart.
pub fn table(rows: &[Vec<String>]) -> String {
    let columns = rows.iter().map(Vec::len).max().unwrap_or(0);
    let mut widths = vec![0; columns];
    for (column, cell) in rows.iter().flat_map(|row| row.iter().enumerate()) {
        widths[column] = cell.chars().count().max(widths[column]);
    }
    let mut text = String::new();
    for row in rows {
        let cells: Vec<String> = row
            .iter()
            .zip(&widths)
            .map(|(cell, width)| format!("{cell:width$}"))
            .collect();
        text.push_str(cells.join("   ").trim_end());
        text.push('\n');
    }
    text
}
