//! The default text of a plan. It fits on one screen for a fleet of any size: only warnings and the loss of data are
//! never cut. [`View::text`] has all details.

mod clusters;
mod objects;
mod removals;
mod rollout;
#[cfg(test)]
mod tests;

use windlass_api::ObjectKey;
use windlass_api::moves::MoveCondition;
use windlass_api::placement::ResourceIdentifier;
use windlass_api::registry::condition_types::REPLICAS_DIVIDED;
use windlass_api::text::{count, some_of};
use windlass_plan::identifier::id_of;
use windlass_views::groups::{self, SharedText, counted};
use windlass_views::table::line;

use super::{SchedulingProblems, View, deletions, left_out, moves, switch};
use crate::forecast::{Decided, End};

/// How many objects a line names.
const NAMED_OBJECTS: usize = 3;

/// The default text of one plan. The warnings are apart, so that those of several plans can all come first.
pub struct PlanSummary {
    pub placement: ObjectKey,
    pub warnings: Vec<String>,
    pub text: String,
}

impl View {
    /// `deletes` is set if the plan previews a deletion.
    #[must_use]
    pub fn summary(&self, deletes: bool) -> PlanSummary {
        let preview = &self.preview;
        let namespace = preview.namespace.as_deref().unwrap_or_default();
        let placement = ObjectKey::namespaced(namespace, &preview.name);
        let mut text = format!(
            "{} {placement}: {}\n",
            preview.kind,
            super::text::fate(preview, deletes)
        );
        text += &self.version_line();
        text += &removals::section(&self.deletions);
        text += &switch::summary(switch::SWITCH, &self.switch_to_apply);
        text += &switch::summary(switch::TAKEOVER, &self.takeovers);
        text += &objects::section(self);
        text += &left_out::summary(&self.left_out);
        text += &objects::hooks(&self.hooks);
        text += &self.clusters_section(deletes);
        text += &moves::summary(&self.moves);
        text += &rollout::section(preview.decided.as_ref(), self.gates.as_ref());
        if deletes {
            text += &removals::outcome(self);
        }
        PlanSummary {
            placement,
            warnings: self.all_warnings(),
            text,
        }
    }

    fn version_line(&self) -> String {
        let Some(version) = self.version() else {
            return String::new();
        };
        let state = if version.new { "new" } else { "unchanged" };
        let objects = self.objects();
        let content = match objects.len() {
            0 => String::new(),
            number => format!(
                ", with {}: {}",
                count(number, "object"),
                named_objects(objects)
            ),
        };
        format!("Version {} is {state}{content}\n", version.index)
    }

    /// The objects that a cluster gets, with those in envelopes. Empty if no cluster gets any.
    fn objects(&self) -> Vec<&ResourceIdentifier> {
        let variants = self.preview.decided.iter().flat_map(|it| &it.variants);
        match variants.max_by_key(|it| it.resources.len()) {
            Some(variant) => {
                let delivered = variant.resources.iter().map(|it| &it.id);
                delivered.chain(&variant.left_out).collect()
            }
            None => self.outline.iter().flat_map(|it| &it.resources).collect(),
        }
    }

    fn clusters_section(&self, deletes: bool) -> String {
        match (&self.preview.decided, &self.outline, &self.preview.deleting) {
            (Some(decided), ..) => clusters::choices(decided, &self.placement),
            (_, Some(outline), _) if outline.current_clusters.is_empty() => {
                "\nselected now: none\n".to_owned()
            }
            (_, Some(outline), _) => {
                format!("\nselected now: {}\n", counted(&outline.current_clusters))
            }
            (.., Some(deleting)) if !deletes => clusters::leaving(deleting),
            _ => String::new(),
        }
    }

    /// All that the user may not expect, with the loss of data first.
    fn all_warnings(&self) -> Vec<String> {
        let loses_data = self.deletions.iter().any(deletions::loses_data);
        let mut all =
            Vec::from_iter(loses_data.then(|| deletions::summary(&self.deletions).to_owned()));
        all.extend(self.scheduling_problems());
        all.extend(self.warnings.iter().cloned());
        all.extend(self.outline.iter().flat_map(|it| it.problems.clone()));
        let gates = self.gates.as_ref().map(|it| &it.forecast);
        let problems = gates.iter().flat_map(|it| &it.problems);
        all.extend(problems.map(|it| format!("no cluster is updated: {}", it.message)));
        let Some(decided) = &self.preview.decided else {
            return all;
        };
        all.extend(fault_warnings(decided));
        all.extend(decided.idle_overrides.iter().cloned());
        let is_about_moves =
            |type_: &str| type_ == REPLICAS_DIVIDED || MoveCondition::parse(type_).is_some();
        let blocked = decided.conditions.iter();
        let blocked = blocked.filter(|it| it.status == "False" && is_about_moves(&it.type_));
        all.extend(blocked.map(|it| it.message.clone()));
        let is_stuck = matches!(decided.rollout.end, End::Stuck { .. });
        if is_stuck && !gates.is_some_and(|it| it.holds_back) {
            all.push("the rollout would not reach all clusters".to_owned());
        }
        all
    }

    /// The problems in the condition Scheduled.
    fn scheduling_problems(&self) -> Vec<String> {
        let Some(scheduled) = &self.preview.scheduled else {
            return Vec::new();
        };
        let SchedulingProblems {
            shortage, notes, ..
        } = &self.scheduling;
        if scheduled.status != "True" && shortage.is_none() {
            return vec![scheduled.message.clone()];
        }
        shortage.iter().chain(notes).cloned().collect()
    }
}

/// A warning for each group of clusters whose manifests can't be rendered.
fn fault_warnings(decided: &Decided) -> Vec<String> {
    let faults = decided.variants.iter().flat_map(|variant| {
        let fault = variant.fault.iter();
        fault.flat_map(|fault| {
            let why = line(&format!("{}: {}", super::text::blame(fault), fault.error));
            let clusters = variant.clusters.iter();
            clusters.map(move |it| (it, SharedText::of(&without_cluster(&why, it), it)))
        })
    });
    let describe = |it: groups::Group<SharedText>| {
        let (clusters, why) = (counted(&it.clusters), it.news.on(&it.clusters));
        format!("{clusters} can't get this version, because {why}")
    };
    groups::group(faults).into_iter().map(describe).collect()
}

/// Each error of a render names its cluster, but a warning already begins with the clusters.
fn without_cluster(why: &str, cluster: &str) -> String {
    let remove = |text: String, before: &str| {
        let text = text.replace(&format!("{before}cluster {cluster}, "), before);
        text.replace(&format!("{before}cluster {cluster}: "), before)
    };
    [": ", "; ", ", "].into_iter().fold(why.to_owned(), remove)
}

fn named_objects<'a>(ids: impl IntoIterator<Item = &'a ResourceIdentifier>) -> String {
    line(&some_of(ids.into_iter().map(id_of), NAMED_OBJECTS))
}

/// A section with a title; empty if it has no lines.
fn titled(title: &str, lines: &[String]) -> String {
    match lines {
        [] => String::new(),
        _ => format!("\n{title}\n{}\n", lines.join("\n")),
    }
}
