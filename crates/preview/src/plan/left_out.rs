//! The objects and fields that a placement selects but does not deliver, for `plan` and `status`.

use kube::Client;
use serde::Serialize;
use windlass_api::scoped::Placement;
use windlass_api::text::some_of;
use windlass_plan::selection::left_out::{LeftOut, Reason};
use windlass_plan::selection::rules::ApiFilter;
use windlass_views::groups;
use windlass_views::table::{cells, line, table};

use crate::forecast;

/// How many rows are shown without `--all`.
const SHOWN: usize = 20;
/// How many objects the default text names for one cause.
const NAMED: usize = 3;

/// A selected object or field that is not delivered.
#[derive(Serialize)]
pub struct Row {
    group: String,
    version: String,
    kind: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    namespace: Option<String>,
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    field: Option<String>,
    reason: Reason,
    message: &'static str,
    #[serde(skip)]
    object: String,
}

impl Row {
    fn of(left_out: LeftOut) -> Self {
        let LeftOut {
            reason, id, field, ..
        } = left_out;
        Self {
            object: id.to_string(),
            group: id.group,
            version: id.version,
            kind: id.kind,
            namespace: id.namespace,
            name: id.name,
            field,
            reason,
            message: reason.text(),
        }
    }
}

/// Reads the selected objects and fields that are not delivered.
///
/// # Errors
/// A sentence that says why the list is unknown.
pub async fn read(
    client: &Client,
    placement: &Placement,
    filter: ApiFilter,
) -> Result<Vec<Row>, String> {
    let all = forecast::left_out(client, placement, filter).await;
    let all = all.map_err(|error| format!("can't list what is left out: {error}"))?;
    Ok(all.into_iter().map(Row::of).collect())
}

/// Formats the objects and fields that are not delivered; empty if there are none. The objects that every namespace has
/// are shown only with `all`.
pub fn text(rows: &[Row], all: bool) -> String {
    let rows = rows
        .iter()
        .filter(|row| all || row.reason != Reason::Everywhere);
    let rows: Vec<&Row> = rows.collect();
    if rows.is_empty() {
        return String::new();
    }
    let shown = if all {
        rows.len()
    } else {
        rows.len().min(SHOWN)
    };
    let mut lines = vec![cells(["OBJECT", "FIELD", "WHY"])];
    lines.extend(rows[..shown].iter().map(|row| {
        let field = line(row.field.as_deref().unwrap_or("-"));
        cells([&line(&row.object), &field, row.message])
    }));
    let more = match rows.len() - shown {
        0 => String::new(),
        more => format!("and {more} more; --all shows them\n"),
    };
    format!("\nLEFT OUT\n{}{more}", table(&lines))
}

/// As [`text`], with one line for each cause.
pub(super) fn summary(rows: &[Row]) -> String {
    let rows = rows.iter().filter(|row| row.reason != Reason::Everywhere);
    let named = rows.map(|row| match &row.field {
        Some(field) => (format!("{field} of {}", row.object), row.message),
        None => (row.object.clone(), row.message),
    });
    let lines = groups::group(named)
        .into_iter()
        .map(|it| line(&format!("{}: {}", some_of(&it.clusters, NAMED), it.news)) + "\n");
    match String::from_iter(lines) {
        lines if lines.is_empty() => lines,
        lines => format!("\nLEFT OUT\n{lines}"),
    }
}
