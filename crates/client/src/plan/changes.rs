//! How the objects on each cluster would change, without the values of Secrets.

use std::fmt::Write as _;
use std::sync::Arc;

use kube::Client;
use serde::Serialize;
use serde_json::Value;
use similar::TextDiff;
use windlass_api::placement::ResourceIdentifier;
use windlass_api::text;
use windlass_hub::preview::HubState;
use windlass_hub::preview::deletions::changes::{self, PreviewedObjectChange};
use windlass_hub::preview::deletions::read_changes;
use windlass_plan::identifier::{id_of, identifier_of};
use windlass_views::manifest::versions;
use windlass_views::table::line;

use super::names::names;
use crate::Failure;
use crate::kubernetes::ApiErrorContext;

/// Clusters with the same changes.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ClusterChangeGroup {
    pub clusters: Vec<String>,
    /// The clusters have nothing of the placement yet, so their objects have no diffs.
    #[serde(rename = "new")]
    pub is_new: bool,
    pub objects: Vec<ObjectChangeView>,
}

#[derive(Serialize)]
pub(super) struct ObjectChangeView {
    #[serde(flatten)]
    pub id: ResourceIdentifier,
    pub action: &'static str,
    /// A unified diff without its header.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub diff: String,
}

impl ObjectChangeView {
    fn of(changed: &PreviewedObjectChange, is_new: bool) -> Self {
        let [before, after] =
            [&changed.before, &changed.after].map(|it| it.as_ref().map(|it| &it.object));
        let diff = after.filter(|_| !is_new).map(|after| {
            let [old, new] = versions(&changed.id, before.unwrap_or(&Value::Null), after);
            TextDiff::from_lines(&old, &new).unified_diff().to_string()
        });
        Self {
            id: identifier_of(&changed.id),
            action: match (before, after) {
                (None, _) => "add",
                (_, None) => "drop",
                _ => "change",
            },
            diff: diff.unwrap_or_default(),
        }
    }

    pub(super) fn name(&self) -> String {
        line(&id_of(&self.id).to_string())
    }

    /// The first lines of the diff, without control characters.
    pub(super) fn diff(&self, most: usize) -> String {
        let mut shown = String::new();
        for one in self.diff.lines().take(most) {
            shown.extend(
                one.chars()
                    .map(|c| if c.is_control() { ' ' } else { c })
                    .chain(['\n']),
            );
        }
        match self.diff.lines().count().saturating_sub(most) {
            0 => shown,
            more => format!("{shown}and {}\n", text::count(more, "more line")),
        }
    }
}

pub(super) async fn read(
    client: &Client,
    live: Arc<HubState>,
) -> Result<Vec<ClusterChangeGroup>, Failure> {
    let groups = read_changes(client, live).await;
    let groups = groups.context("reading the hub")?;
    let shown = |group: changes::ObjectChangeGroup| ClusterChangeGroup {
        objects: group
            .objects
            .iter()
            .map(|it| ObjectChangeView::of(it, group.is_new))
            .collect(),
        clusters: group.clusters,
        is_new: group.is_new,
    };
    Ok(groups.into_iter().map(shown).collect())
}

/// The plan's section on objects; empty if none changes.
pub(super) fn text(groups: &[ClusterChangeGroup]) -> String {
    let mut out = String::new();
    for group in groups {
        let _ = writeln!(out, "on {}:", names(&group.clusters));
        if group.is_new {
            let _ = writeln!(out, "  add {}", text::count(group.objects.len(), "object"));
            continue;
        }
        for object in &group.objects {
            let _ = writeln!(out, "  {} {}", object.action, object.name());
            out.extend(
                object
                    .diff(usize::MAX)
                    .lines()
                    .flat_map(|it| ["    ", it, "\n"]),
            );
        }
    }
    match out.is_empty() {
        true => out,
        false => format!("\nOBJECTS\n{out}"),
    }
}
