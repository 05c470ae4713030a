//! The objects that a placement's clusters retain because they hold data.

use std::collections::BTreeMap;

use serde::Serialize;
use windlass_api::conditions::placement_data_retained;
use windlass_api::placement::ResourceIdentifier;
use windlass_api::scoped::{Binding, Placement, Scope};
use windlass_api::{Condition, Time};
use windlass_plan::identifier::{id_of, identifier_of};
use windlass_plan::planner::retention::retained_objects;
use windlass_render::data::deadline_text;
use windlass_status::conditions::find;

use crate::groups::{Group, counted, group};
use crate::table::{cells, line, table};

/// An object that a cluster retains.
#[derive(Clone, Debug, PartialEq, Serialize)]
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
    find(placement.conditions(), type_)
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

/// Formats the table of retained objects; empty if there are none. Without `all`, the clusters that delete an object
/// on the same day share a row, which has the first deadline.
#[must_use]
pub fn text(rows: &[RetainedObjectRow], all: bool) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let mut deadlines = BTreeMap::new();
    let news = rows.iter().map(|row| {
        let (object, until) = (line(&id_of(&row.id).to_string()), row.until.0);
        let day = until.strftime("%F").to_string();
        let news = (object, day, all.then_some(&row.cluster));
        deadlines.entry(news.clone()).or_insert(until);
        (&row.cluster, news)
    });
    let mut rows = vec![cells(["RETAINED OBJECT", "CLUSTERS", "DELETED AT"])];
    for Group { news, clusters } in group(news) {
        let until = deadlines.get(&news).copied().map(deadline_text);
        rows.push(vec![news.0, counted(&clusters), until.unwrap_or_default()]);
    }
    format!("\n{}", table(&rows))
}
