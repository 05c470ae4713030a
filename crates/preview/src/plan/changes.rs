//! How the objects on each cluster would change, without the values of Secrets.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write as _};
use std::sync::Arc;

use kube::Client;
use serde::Serialize;
use serde_json::Value;
use similar::TextDiff;
use windlass_api::placement::ResourceIdentifier;
use windlass_api::text;
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_objects::manifest::ManifestId;
use windlass_plan::identifier::{id_of, identifier_of};
use windlass_views::manifest::versions;
use windlass_views::table::line;

use super::names::names;
use super::switch::ClusterSwitchEffect;
use crate::forecast::HubState;
use crate::forecast::deletions::changes::{self, PreviewedObjectChange};
use crate::forecast::deletions::read_changes;

/// Clusters with the same changes.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ClusterChangeGroup {
    pub clusters: Vec<String>,
    /// The clusters have nothing of the placement yet, so their objects have no diffs.
    #[serde(rename = "new")]
    pub is_new: bool,
    /// The clusters were not asked, or did not answer, so the added objects may exist there.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unread: bool,
    pub objects: Vec<ObjectChangeView>,
}

impl ClusterChangeGroup {
    /// What clusters get that have nothing of the placement yet.
    pub(super) fn first_objects(&self) -> String {
        if self.unread {
            return format!(
                "add or take over {}",
                text::count(self.objects.len(), "object")
            );
        }
        let counted = |action| {
            let number = self.objects.iter().filter(|it| it.action == action).count();
            (number > 0).then(|| format!("{action} {}", text::count(number, "object")))
        };
        let parts = [ChangeAction::Add, ChangeAction::TakeOver].into_iter();
        Vec::from_iter(parts.filter_map(counted)).join(", ")
    }

    /// The part of the group that has these objects already. None stands for unknown objects.
    fn part(&self, clusters: Vec<String>, existing: Option<&BTreeSet<ManifestId>>) -> Self {
        let mut objects = self.objects.clone();
        let mut unread = false;
        for object in objects
            .iter_mut()
            .filter(|it| it.action == ChangeAction::Add)
        {
            unread |= existing.is_none();
            if existing.is_some_and(|it| it.contains(&id_of(&object.id).any_version())) {
                object.action = ChangeAction::TakeOver;
            }
        }
        Self {
            clusters,
            is_new: self.is_new,
            unread,
            objects,
        }
    }
}

/// Splits the groups that add objects by what their clusters have already.
pub(super) fn with_takeovers<'a>(
    groups: Vec<ClusterChangeGroup>,
    effects: impl Iterator<Item = &'a ClusterSwitchEffect>,
) -> Vec<ClusterChangeGroup> {
    let existing: BTreeMap<_, _> = effects
        .map(|it| (&it.cluster, it.existing.as_ref()))
        .collect();
    let mut all = Vec::new();
    for group in groups {
        let adds = group
            .objects
            .iter()
            .any(|it| it.action == ChangeAction::Add);
        let mut parts = BTreeMap::<_, Vec<String>>::new();
        for cluster in &group.clusters {
            let found = existing.get(cluster).copied().flatten().filter(|_| adds);
            parts.entry(found).or_default().push(cluster.clone());
        }
        all.extend(
            parts
                .into_iter()
                .map(|(found, clusters)| group.part(clusters, found)),
        );
    }
    all
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum ChangeAction {
    Add,
    TakeOver,
    Change,
    Drop,
}

impl fmt::Display for ChangeAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Add => "add",
            Self::TakeOver => "take over",
            Self::Change => "change",
            Self::Drop => "drop",
        })
    }
}

#[derive(Clone, Serialize)]
pub(super) struct ObjectChangeView {
    #[serde(flatten)]
    pub id: ResourceIdentifier,
    pub action: ChangeAction,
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
                (None, _) => ChangeAction::Add,
                (_, None) => ChangeAction::Drop,
                _ => ChangeAction::Change,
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
        unread: false,
    };
    Ok(groups.into_iter().map(shown).collect())
}

/// The plan's section on objects; empty if none changes.
pub(super) fn text(groups: &[ClusterChangeGroup]) -> String {
    let mut out = String::new();
    for group in groups {
        let _ = writeln!(out, "on {}:", names(&group.clusters));
        if group.is_new {
            let _ = writeln!(out, "  {}", group.first_objects());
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
