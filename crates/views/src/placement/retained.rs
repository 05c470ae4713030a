//! The objects that a placement's clusters retain because they hold data.

use serde::Serialize;
use windlass_api::conditions::placement_data_retained;
use windlass_api::placement::ResourceIdentifier;
use windlass_api::scoped::{Binding, Placement, Scope};
use windlass_api::{Condition, Time};
use windlass_plan::identifier::{id_of, identifier_of};
use windlass_plan::planner::retention::retained_objects;
use windlass_status::conditions::find;

use crate::table::{cells, line, truncated_table};

/// How many rows the table has, unless the user asks for all.
const ROWS: usize = 20;

/// An object that a cluster retains.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct RetainedObjectRow {
    /// Identifier of the object.
    #[serde(flatten)]
    pub id: ResourceIdentifier,
    /// Name of the cluster.
    pub cluster: String,
    /// When the cluster could first have deleted the object.
    pub since: Time,
    /// When the object is deleted.
    pub until: Time,
}

/// The condition that names the retained objects, if there are any.
#[must_use]
pub fn condition(placement: &Placement) -> Option<&Condition> {
    let type_ = placement_data_retained(Scope::of(placement));
    find(super::conditions(placement), type_)
}

/// The retained objects according to a placement's bindings. The next deadline comes first.
pub fn rows<'a>(bindings: impl IntoIterator<Item = &'a Binding>) -> Vec<RetainedObjectRow> {
    let all = retained_objects(bindings)
        .into_iter()
        .map(|one| RetainedObjectRow {
            id: identifier_of(&one.object.id),
            cluster: one.cluster,
            since: Time(one.object.since),
            until: Time(one.object.until),
        });
    all.collect()
}

/// Formats the table of retained objects; empty if there are none. `all` shows every row.
#[must_use]
pub fn text(rows: &[RetainedObjectRow], all: bool) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let rows = rows.iter().map(|row| {
        let object = line(&id_of(&row.id).to_string());
        cells([&object, &row.cluster, &row.until.0.to_string()])
    });
    let heading = cells(["RETAINED OBJECT", "CLUSTER", "DELETED AT"]);
    format!(
        "\n{}",
        truncated_table(heading, rows, (!all).then_some(ROWS))
    )
}
