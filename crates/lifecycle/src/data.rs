//! Says what a drain or a purge does with the data on a cluster.

use std::collections::BTreeSet;

use kube::ResourceExt;
use windlass_api::member::{LeftData, MemberCluster};
use windlass_api::{ObjectKey, text};
use windlass_preview::forecast::deletions::eviction::{DataEffect, JointEviction, PlacedObjects};
use windlass_views::left_data;
use windlass_views::table::line;

/// How many placements a sentence names.
const NAMED: usize = 10;

/// What happens to the data of an app that leaves a cluster.
#[derive(Clone, Debug)]
pub(crate) struct AppData {
    pub placement: ObjectKey,
    pub effect: DataEffect,
    pub is_deleted: bool,
}

impl AppData {
    pub(crate) fn of(
        eviction: &JointEviction<'_>,
        placed: &PlacedObjects,
        cluster: &MemberCluster,
    ) -> Self {
        let mut effect = eviction.data_effect(placed);
        let mut earlier = LeftData::on(cluster).iter();
        let earlier = earlier.find(|it| it.placement_key() == placed.placement);
        if let Some(earlier) = earlier.filter(|_| placed.deletes_earlier_data) {
            effect.deleted.extend(left_data::objects(earlier));
        }
        Self {
            placement: placed.placement.clone(),
            effect,
            is_deleted: placed.deletes_data,
        }
    }
}

/// A title with indented rows; empty without rows.
pub(crate) fn section(title: &str, rows: impl Iterator<Item = String>) -> String {
    let rows = String::from_iter(rows.map(|it| format!("  {}\n", line(&it))));
    if rows.is_empty() {
        rows
    } else {
        format!("{title}\n{rows}")
    }
}

/// Lists the data that is deleted, and that which stays. Empty if the apps have none.
pub(crate) fn describe(apps: &[&AppData], cluster: &MemberCluster) -> String {
    let cluster = cluster.name_any();
    let list = |title: String, part: fn(&DataEffect) -> &BTreeSet<String>| {
        let rows = apps.iter().flat_map(|app| {
            let objects = part(&app.effect).iter();
            objects.map(|object| format!("{}: {object}", app.placement))
        });
        section(&title, rows)
    };
    let unknown = apps
        .iter()
        .filter(|it| it.is_deleted && it.effect.is_partial);
    let unknown = text::some_of(unknown.map(|it| &it.placement), NAMED);
    let mut parts = vec![
        list(
            format!("Data that is deleted on {cluster}, for good:"),
            |it| &it.deleted,
        ),
        list(format!("Data that stays on {cluster}:"), |it| &it.left),
        list(
            "These keep running there, because they would take data with them:".to_owned(),
            |it| &it.running,
        ),
    ];
    parts.extend((!unknown.is_empty()).then(|| {
        format!(
            "warning: more data of {unknown} may be deleted: you can't read the versions or overrides, or there are \
             too many claims to list.\n"
        )
    }));
    parts.concat()
}

/// The apps that have data on the cluster after these have left, with or without a placement there.
pub(crate) fn apps_with_left_data(
    apps: &[&AppData],
    cluster: &MemberCluster,
) -> BTreeSet<ObjectKey> {
    let mut all = BTreeSet::from_iter(LeftData::on(cluster).iter().map(LeftData::placement_key));
    for app in apps {
        if !app.effect.left.is_empty() {
            all.insert(app.placement.clone());
        } else if app.is_deleted {
            all.remove(&app.placement);
        }
    }
    all
}
