//! Which objects change on which clusters, and the hooks that run.

use std::collections::BTreeMap;

use windlass_api::text::{count, some_of};
use windlass_views::groups::{self, Group, SharedText, counted};
use windlass_views::table::line;

use super::super::View;
use super::super::changes::{ChangeAction, ClusterChangeGroup, ObjectChangeView};
use super::{NAMED_OBJECTS, named_objects, titled};
use crate::forecast::Decided;
use crate::forecast::hooks::HookGroup;

/// How many changes are named, and how many changed lines they show together.
const CHANGES: usize = 6;
const DIFF_LINES: usize = 8;
/// How many groups of clusters are shown with their overrides, and with their hooks.
const GROUPS: usize = 3;

/// A change of an object. Its diff has no context, because overrides make that differ between clusters.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct ObjectNews {
    title: SharedText,
    changed_lines: SharedText,
}

impl ObjectNews {
    fn of(object: &ObjectChangeView, cluster: &str) -> Self {
        let diff = object.diff(usize::MAX);
        let is_changed =
            |it: &&str| object.action == ChangeAction::Change && it.starts_with(['-', '+']);
        let changed = Vec::from_iter(diff.lines().filter(is_changed)).join("\n");
        Self {
            title: SharedText::of(&format!("{} {}", object.action, object.name()), cluster),
            changed_lines: SharedText::of(&changed, cluster),
        }
    }

    fn new_on_cluster(group: &ClusterChangeGroup, overrides: &[String]) -> Self {
        let with = match overrides {
            [] => String::new(),
            [only] => format!(", with override {only}"),
            all => format!(", with overrides {}", all.join(", ")),
        };
        Self {
            title: SharedText::plain(&line(&format!("{}{with}", group.first_objects()))),
            changed_lines: SharedText::default(),
        }
    }
}

/// Each change once, with all clusters that get it. The most widespread come first.
fn distinct_changes(view: &View) -> Vec<Group<ObjectNews>> {
    let mut news = Vec::new();
    let (new, existing): (Vec<&ClusterChangeGroup>, Vec<_>) =
        view.changes.iter().partition(|it| it.is_new);
    for group in new {
        news.extend(group.clusters.chunks(1).map(|cluster| {
            let overrides = view.override_names.get(&cluster[0]);
            let overrides = overrides.map(Vec::as_slice).unwrap_or_default();
            (ObjectNews::new_on_cluster(group, overrides), cluster)
        }));
    }
    for group in existing {
        // Clusters with equal objects have none of their names in them.
        let own_name = match &group.clusters[..] {
            [only] => only.as_str(),
            _ => "",
        };
        let changes = group.objects.iter().map(|it| ObjectNews::of(it, own_name));
        news.extend(changes.map(|it| (it, &group.clusters[..])));
    }
    let each = news.iter();
    let each = each.flat_map(|(news, clusters)| clusters.iter().map(move |it| (it, news)));
    let own = |it: Group<&ObjectNews>| Group {
        news: it.news.clone(),
        clusters: it.clusters,
    };
    let mut changes = Vec::from_iter(groups::group(each).into_iter().map(own));
    changes.sort_by(|a, b| {
        let by_size = b.clusters.len().cmp(&a.clusters.len());
        by_size.then_with(|| a.clusters.cmp(&b.clusters))
    });
    changes
}

pub(super) fn section(view: &View) -> String {
    let changes = distinct_changes(view);
    let (shown, hidden) = changes.split_at(changes.len().min(CHANGES));
    let has_diff = |it: &&Group<ObjectNews>| it.news.changed_lines != SharedText::default();
    let room = DIFF_LINES / shown.iter().filter(has_diff).count().max(1);
    let (mut lines, mut last) = (Vec::new(), None);
    for Group { news, clusters } in shown {
        if last.replace(clusters) != Some(clusters) {
            lines.push(format!("on {}:", counted(clusters)));
        }
        let diff = news.changed_lines.on(clusters);
        let total = diff.lines().count();
        // A removed line alone would mislead.
        let fitting = if total <= room.max(2) || room >= 4 {
            room.max(2)
        } else {
            0
        };
        let rest = match total > fitting {
            true => format!(" ({} differ)", count(total, "line")),
            false => String::new(),
        };
        lines.push(format!("  {}{rest}", news.title.on(clusters)));
        lines.extend(diff.lines().take(fitting).map(|it| format!("    {it}")));
    }
    if !hidden.is_empty() {
        lines.push(format!("and {}", count(hidden.len(), "more change")));
    }
    // The diffs already show what overrides do to a change.
    if view.changes.iter().all(|it| it.is_new) {
        lines.extend(view.preview.decided.iter().flat_map(override_lines));
    }
    titled("OBJECTS", &lines)
}

fn override_lines(decided: &Decided) -> Vec<String> {
    let mut news = BTreeMap::new();
    for variant in &decided.variants {
        let changed = variant.resources.iter().filter(|it| it.changed);
        let effects = [
            ("change", named_objects(changed.map(|it| &it.id))),
            ("leave out", named_objects(&variant.left_out)),
        ];
        for (verb, objects) in effects.into_iter().filter(|(_, it)| !it.is_empty()) {
            let clusters: &mut Vec<String> = news.entry((verb, objects)).or_default();
            clusters.extend_from_slice(&variant.clusters);
        }
    }
    let lines = news.iter().map(|((verb, objects), clusters)| {
        format!("overrides {verb} {objects} on {}", counted(clusters))
    });
    first_lines(lines.collect())
}

pub(super) fn hooks(all: &[HookGroup]) -> String {
    let describe = |group: &HookGroup| {
        let hooks = group.hooks.iter();
        let hooks = hooks.map(|it| format!("{}: {}", it.event, it.object));
        let hooks = line(&some_of(hooks, NAMED_OBJECTS));
        format!("on {}: {hooks}", counted(&group.clusters))
    };
    titled("HOOKS", &first_lines(all.iter().map(describe).collect()))
}

fn first_lines(mut lines: Vec<String>) -> Vec<String> {
    if lines.len() > GROUPS {
        let more = lines.split_off(GROUPS - 1).len();
        lines.push(format!("and {more} more groups of clusters"));
    }
    lines
}
