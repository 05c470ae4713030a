//! The data that apps have left on clusters. It makes nothing unhealthy, but volumes cost money, so every view has it.

use windlass_api::conditions::placement_data_retained;
use windlass_api::member::{LeftData, MemberCluster};
use windlass_api::scoped::{Placement, Scope};
use windlass_api::{Condition, text};
use windlass_plan::planner::left_data::LeftOnCluster;
use windlass_status::conditions::find;

use crate::groups::{Group, group};
use crate::table::{cells, line, table};

/// The names of the left objects, and how many have none in the status.
#[must_use]
pub fn objects(data: &LeftData) -> Vec<String> {
    let count = usize::try_from(data.count).unwrap_or_default();
    let more = count.saturating_sub(data.objects.len());
    let more = (more > 0).then(|| format!("and {more} more"));
    data.objects.iter().cloned().chain(more).collect()
}

/// What the clusters report, sorted by app and cluster.
pub fn reported<'a>(clusters: impl IntoIterator<Item = &'a MemberCluster>) -> Vec<LeftOnCluster> {
    let mut all = Vec::new();
    for cluster in clusters {
        let left = LeftData::on(cluster).iter();
        all.extend(left.map(|data| LeftOnCluster::new(cluster, data.clone())));
    }
    all.sort_by_cached_key(|it| (it.data.placement.clone(), text::natural(&it.cluster)));
    all
}

/// A table in which the clusters with the same objects share a row. Empty if nothing is left.
#[must_use]
pub fn table_of(all: &[LeftOnCluster]) -> String {
    if all.is_empty() {
        return String::new();
    }
    let news = all
        .iter()
        .map(|it| (&it.cluster, (&it.data.placement, objects(&it.data))));
    let mut rows = vec![cells(["LEFT BY", "CLUSTERS", "DATA"])];
    for Group { news, clusters } in group(news) {
        rows.push(vec![
            line(news.0),
            text::list(&clusters),
            line(&news.1.join(", ")),
        ]);
    }
    format!("\n{}", table(&rows))
}

/// The table, and the advice for its first row.
#[must_use]
pub fn section(all: &[LeftOnCluster], flags: &str) -> String {
    let advice = all.first().map(|it| line(&it.advice(flags)) + "\n");
    table_of(all) + &advice.unwrap_or_default()
}

/// The condition that names a placement's left data. It is all that a user sees who can't read clusters.
#[must_use]
pub fn condition(placement: &Placement) -> Option<&Condition> {
    let type_ = placement_data_retained(Scope::of(placement));
    find(placement.conditions(), type_)
}

#[cfg(test)]
mod tests {
    use windlass_api::ObjectKey;
    use windlass_plan::planner::left_data::Cleanup;

    use super::*;

    #[test]
    fn clusters_with_the_same_data_share_a_row_and_unnamed_objects_are_counted() {
        let left = |cluster, claims: usize| {
            let objects = (10..10 + claims).map(|it| format!("c{it}")).collect();
            let app = ObjectKey::namespaced("blue", "db");
            LeftOnCluster::expected(&app, cluster, objects, Cleanup::Orphans)
        };
        let all = [left("a", 1), left("b", 22), left("c", 1), left("d", 0)];
        let text = section(&Vec::from_iter(all.into_iter().flatten()), " --context hub");
        let lines = Vec::from_iter(text.lines());
        assert_eq!(lines[2], "blue/db   a, c       c10");
        assert!(lines[3].ends_with("c29, and 2 more"), "{text}");
        assert!(lines[4].ends_with("orphans delete blue/db --cluster a --context hub"));
        assert_eq!(section(&[], ""), "");
    }
}
