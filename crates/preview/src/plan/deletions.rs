//! Formats the list of objects that a change deletes.

use windlass_api::text::list;
use windlass_plan::identifier::id_of;
use windlass_views::table::{cells, line, table};

use crate::forecast::deletions::{Action, Deletion};

/// The label for an object that is data, or would take data with it.
pub const DATA: &str = "holds data";

/// Formats the plan's section on deletions; empty if no object is affected.
pub(crate) fn text(deletions: &[Deletion]) -> String {
    if deletions.is_empty() {
        return String::new();
    }
    let mut rows = vec![cells(["ACTION", "OBJECT", "DATA", "CLUSTERS", "WHY"])];
    rows.extend(deletions.iter().map(|deletion| {
        let effect = &deletion.effect;
        cells([
            effect.action.as_str(),
            &line(&id_of(&deletion.id).to_string()),
            if effect.holds_data { DATA } else { "-" },
            &list(&deletion.clusters),
            &line(&effect.message),
        ])
    }));
    format!("\nDELETIONS\n{}{}\n", table(&rows), summary(deletions))
}

/// Whether the hub deletes data.
pub fn loses_data(deletion: &Deletion) -> bool {
    deletion.effect.loses_data()
}

/// Says whether data is lost.
pub fn summary(deletions: &[Deletion]) -> &'static str {
    let deletes = |one: &Deletion| matches!(one.effect.action, Action::Delete | Action::Recreate);
    if deletions.iter().any(|one| one.effect.loses_data()) {
        "This would delete objects that hold data. The hub can't restore that data."
    } else if deletions.iter().any(deletes) {
        "This would delete no data."
    } else {
        "This would delete no object now."
    }
}
