//! The selected objects that belong to a GitOps tool, and so stay on the hub. The first matching row applies:
//!
//! | the object | result |
//! |---|---|
//! | is named by a selector, or a placed workload uses it | it is placed |
//! | applies the placement, or references lead to it from there | it stays |
//! | was such an object earlier | it stays, because a key outlives the reference to it |
//! | is a new applier for the same source, and not in the app's files | it stays, because a rename starts like that |
//! | is a Secret for Argo CD, which applies the placement | it stays, unless the app's files have it for another Argo CD |
//! | is a hook of Argo CD or Helm | it stays, unless it can hold data or is our hook, too |
//! | is new, not in the app's files, and may belong to a missing applier or source | it stays while that is missing |

#[cfg(test)]
mod tests;
mod used;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::{Value, json};
use windlass_api::gitops::objects::{
    ARGO_CD_GROUP, ARGO_CD_SECRET_TYPE, FLUX_SOURCE_GROUP, ToolReference, group_of, is_tool_hook,
    labelled_application, marked_appliers, references_of,
};
use windlass_api::registry::keys;
use windlass_api::{PLACEMENT_GROUP, text};
use windlass_objects::deletion::holds_data;
use windlass_objects::fields::annotation;
use windlass_objects::manifest::{Manifest, ManifestId};

pub use self::used::WorkloadUses;
use super::held::format_first_names;
use super::left_out::{LeftOut, Reason};

/// How many objects one selection reads, and one placement records.
const MOST: usize = 200;

/// IDs without versions.
type Ids = BTreeSet<ManifestId>;

/// What a placement's metadata says about the tool that applies it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ToolMarks {
    appliers: Vec<ToolReference>,
    labelled: Option<ToolReference>,
    /// The objects that are known to be the tool's, without versions.
    pub recorded: BTreeSet<ManifestId>,
}

impl ToolMarks {
    #[must_use]
    pub fn of(placement: &ObjectMeta) -> Self {
        let metadata = json!({"labels": placement.labels, "annotations": placement.annotations});
        let record = metadata["annotations"][keys::TOOL_OBJECTS].as_str();
        Self {
            appliers: marked_appliers(&metadata),
            labelled: labelled_application(&metadata),
            recorded: record
                .and_then(|it| serde_json::from_str(it).ok())
                .unwrap_or_default(),
        }
    }

    #[must_use]
    pub fn has_applier(&self) -> bool {
        !self.appliers.is_empty()
    }
}

/// The API server's answer about an object of a tool.
#[derive(Clone, Debug)]
pub enum ToolLookup {
    Found(Value),
    Missing,
    /// The reader lacks the right, or the hub has no such kind because the tool runs elsewhere.
    Unknown,
}

/// The result for one selection.
#[derive(Clone, Debug, Default)]
pub struct ToolObjects {
    pub left_out: Vec<LeftOut>,
    /// The selected objects that are the tool's, without versions. This includes those that are placed anyway.
    pub own: BTreeSet<ManifestId>,
    /// Notes about placed appliers and hooks that the hub's tool runs, too.
    pub warnings: Vec<String>,
}

impl ToolObjects {
    /// The value of the placement's annotation [`keys::TOOL_OBJECTS`].
    #[must_use]
    pub fn record(&self) -> Option<String> {
        let first = Vec::from_iter(self.own.iter().take(MOST));
        (!first.is_empty()).then(|| json!(first).to_string())
    }

    /// The notes about objects that should have stayed on the hub, but that the latest snapshot has `stored`.
    #[must_use]
    pub fn already_placed_notes(&self, stored: &[Arc<Manifest>]) -> Vec<String> {
        let stored: Ids = stored.iter().map(|it| it.id.any_version()).collect();
        let names = |reason: Reason| {
            let all = self.left_out.iter().filter(|it| it.reason == reason);
            let placed = Vec::from_iter(all.filter(|it| stored.contains(&it.id.any_version())));
            (!placed.is_empty()).then(|| format_first_names(placed.into_iter()))
        };
        let own = names(Reason::OfTool).map(|names| {
            format!(
                "the clusters already have the GitOps tool's own {names}: replace any keys among them on the hub, \
                 where the new ones stay"
            )
        });
        let advice = Reason::ToolHook.text();
        let hooks = names(Reason::ToolHook).map(|it| format!("no longer updated: {it} ({advice})"));
        own.into_iter().chain(hooks).collect()
    }
}

/// Follows the references from a placement to the objects of its tool.
pub struct ToolSearch<'a> {
    marks: &'a ToolMarks,
    selected: &'a [Arc<Manifest>],
    /// The selected Secrets and objects of the tools' kinds. An object that generates a Secret has that Secret's ID.
    candidates: Vec<(ManifestId, &'a Manifest)>,
    read: BTreeMap<ManifestId, ToolLookup>,
}

impl<'a> ToolSearch<'a> {
    #[must_use]
    pub fn new(marks: &'a ToolMarks, selected: &'a [Arc<Manifest>]) -> Self {
        let candidates = selected
            .iter()
            .filter_map(|it| Some((candidate_id(it)?, &**it)));
        Self {
            marks,
            selected,
            candidates: candidates.collect(),
            read: BTreeMap::new(),
        }
    }

    /// The next object to read from the API server. A watch won't do: it may report a key before its user.
    #[must_use]
    pub fn next_to_read(&self) -> Option<ManifestId> {
        if self.candidates.is_empty() || self.read.len() >= MOST {
            return None;
        }
        let mut all = self.reachable(self.appliers());
        all.extend(self.resolve(self.marks.labelled.as_slice()));
        all.into_iter()
            .find(|it| it.kind != "Secret" && !self.read.contains_key(it))
    }

    pub fn add(&mut self, id: ManifestId, answer: ToolLookup) {
        self.read.insert(id, answer);
    }

    /// Applies the table. `named` are the objects that selectors name.
    #[must_use]
    pub fn finish(
        &self,
        named: &HashSet<ManifestId>,
        was_placed: &dyn Fn(&ManifestId) -> bool,
    ) -> ToolObjects {
        let appliers = self.appliers();
        let is_stranger = |it: &Manifest| !self.is_in_app_files(it) && !was_placed(&it.id);
        let mut roots = self.candidates_where(|id, it| {
            self.marks.recorded.contains(&it.id.any_version())
                || self.is_secret_of_argo_cd(it, &appliers)
                || (appliers
                    .iter()
                    .any(|applier| self.shares_source(id, applier))
                    && is_stranger(it))
        });
        roots.extend(appliers.iter().cloned());
        let own = self.reachable(roots);
        let doubtful = self.reachable(self.candidates_where(|id, it| {
            self.may_belong_to_missing(id, &appliers) && is_stranger(it)
        }));
        let (mut result, mut staying, mut placed) =
            (ToolObjects::default(), Vec::new(), Vec::new());
        for manifest in self.selected {
            let id = candidate_id(manifest);
            let is_in = |ids: &Ids| id.as_ref().is_some_and(|it| ids.contains(it));
            let reason = if is_in(&own) {
                result.own.insert(manifest.id.any_version());
                Some(Reason::OfTool)
            } else if is_hook_for_the_hub(manifest) && !can_hold_data(manifest) {
                Some(Reason::ToolHook)
            } else {
                (is_in(&doubtful) && !was_placed(&manifest.id)).then_some(Reason::MaybeOfTool)
            };
            match reason.filter(|_| !named.contains(&manifest.id)) {
                Some(reason) => staying.push((id, LeftOut::object(manifest.id.clone(), reason))),
                None => placed.push(&**manifest),
            }
        }
        if !staying.is_empty() {
            let uses = WorkloadUses::new(&placed, self.selected);
            staying.retain(|(id, it)| !uses.contains(id.as_ref().unwrap_or(&it.id)));
        }
        result.left_out = staying.into_iter().map(|(_, it)| it).collect();
        result.warnings.extend(self.applier_warning(&placed, named));
        result.warnings.extend(data_hook_warning(&placed, named));
        result.warnings.extend(double_hook_warning(&placed));
        result
    }

    fn candidates_where(&self, holds: impl Fn(&ManifestId, &Manifest) -> bool) -> Ids {
        let matching = self.candidates.iter().filter(|(id, it)| holds(id, it));
        matching.map(|(id, _)| id.clone()).collect()
    }

    /// The objects that marks may name. Argo CD's own namespace matters only if its objects are selected.
    fn resolve(&self, marks: &[ToolReference]) -> Ids {
        let mut all = Ids::new();
        for mark in marks {
            if mark.namespace.is_some() {
                all.insert(target_of(mark, None));
                continue;
            }
            let of_argo =
                self.candidates_where(|id, it| id.group == ARGO_CD_GROUP || has_secret_type(it));
            all.extend(
                of_argo
                    .iter()
                    .map(|it| target_of(mark, it.namespace.as_ref())),
            );
        }
        all
    }

    fn appliers(&self) -> Ids {
        let mut all = self.resolve(self.marks.labelled.as_slice());
        // Only an Application that the hub's Argo CD runs can have set the label.
        all.retain(|id| {
            self.object(id)
                .is_some_and(|it| it["status"]["resources"].is_array())
        });
        all.extend(self.resolve(&self.marks.appliers));
        all
    }

    fn selected_object(&self, id: &ManifestId) -> Option<&Value> {
        let found = self.candidates.iter().find(|(it, _)| it == id);
        found.map(|(_, it)| &it.object)
    }

    fn object(&self, id: &ManifestId) -> Option<&Value> {
        match self.read.get(id) {
            Some(ToolLookup::Found(object)) => Some(object),
            _ => self.selected_object(id),
        }
    }

    fn references(&self, id: &ManifestId) -> Vec<ManifestId> {
        if id.kind == "Secret" {
            return Vec::new();
        }
        let all = self.object(id).into_iter().flat_map(references_of);
        all.map(|it| target_of(&it, id.namespace.as_ref()))
            .collect()
    }

    fn reachable(&self, roots: Ids) -> Ids {
        let (mut open, mut all) = (Vec::from_iter(roots), Ids::new());
        while let Some(id) = open.pop() {
            if all.insert(id.clone()) {
                open.extend(self.references(&id));
            }
        }
        all
    }

    /// Whether the placement's applier has also applied this object.
    fn is_in_app_files(&self, manifest: &Manifest) -> bool {
        let appliers = marked_appliers(&manifest.object["metadata"]);
        appliers.iter().any(|it| self.marks.appliers.contains(it))
    }

    fn is_secret_of_argo_cd(&self, manifest: &Manifest, appliers: &Ids) -> bool {
        let mut applications = appliers.iter().filter(|it| it.group == ARGO_CD_GROUP);
        has_secret_type(manifest)
            && applications.any(|it| {
                let is_beside = it.namespace == manifest.id.namespace && self.object(it).is_some();
                is_beside || !self.is_in_app_files(manifest)
            })
    }

    /// Whether another applier has the same files, or needs a source that is left out. The name of any other source
    /// proves nothing: members often have their own of that name.
    fn shares_source(&self, other: &ManifestId, applier: &ManifestId) -> bool {
        if other.kind != applier.kind {
            return false;
        }
        let (Some(one), Some(two)) = (self.object(other), self.object(applier)) else {
            return false;
        };
        let files = [
            "sourceRef",
            "path",
            "chart",
            "chartRef",
            "source",
            "sources",
        ];
        let needed = self.references(other);
        files.iter().all(|it| one["spec"][it] == two["spec"][it])
            || self.references(applier).iter().any(|it| {
                it.group == FLUX_SOURCE_GROUP
                    && needed.contains(it)
                    && self.selected_object(it).is_some()
            })
    }

    fn may_belong_to_missing(&self, id: &ManifestId, appliers: &Ids) -> bool {
        let missing = self
            .read
            .iter()
            .filter(|(_, it)| matches!(it, ToolLookup::Missing));
        let mut of_flux = missing
            .map(|(it, _)| it)
            .filter(|it| it.group != ARGO_CD_GROUP);
        of_flux.any(|gone| {
            let is_source = gone.group == FLUX_SOURCE_GROUP && gone.kind != "HelmChart";
            // Flux reads Secrets only from the referrer's namespace.
            let may_be_used = match id.kind.as_str() {
                "Secret" => id.namespace == gone.namespace,
                kind => kind == gone.kind || id.group == FLUX_SOURCE_GROUP,
            };
            may_be_used && (is_source || appliers.contains(gone))
        })
    }

    fn applier_warning(&self, placed: &[&Manifest], named: &HashSet<ManifestId>) -> Option<String> {
        let mut appliers = placed.to_vec();
        appliers.retain(|it| {
            !it.id.group.is_empty() && is_tool_kind(&it.id) && !named.contains(&it.id)
        });
        if appliers.is_empty() {
            return None;
        }
        let marks = placed
            .iter()
            .flat_map(|it| marked_appliers(&it.object["metadata"]));
        let running = self.resolve(&Vec::from_iter(marks));
        appliers.retain(|it| running.contains(&it.id.any_version()));
        (!appliers.is_empty()).then(|| {
            format!(
                "{} {} on the hub and on the clusters, which also get the selected sources and Secrets: put what is \
                 for the clusters into an envelope, and what is for the hub into another namespace",
                format_first_names(appliers.iter().map(|it| &it.id)),
                text::agree(appliers.len(), "runs", "run")
            )
        })
    }
}

fn target_of(reference: &ToolReference, default_namespace: Option<&String>) -> ManifestId {
    ManifestId {
        group: reference.group.to_owned(),
        version: String::new(),
        kind: reference.kind.clone(),
        namespace: reference.namespace.as_ref().or(default_namespace).cloned(),
        name: reference.name.clone(),
    }
}

fn is_tool_kind(id: &ManifestId) -> bool {
    group_of(&id.kind) == Some(id.group.as_str()) && id.kind != "ServiceAccount"
}

/// The ID by which a tool would refer to an object, or to the Secret that each cluster would generate from it.
fn candidate_id(manifest: &Manifest) -> Option<ManifestId> {
    let id = &manifest.id;
    match (id.group.as_str(), id.kind.as_str()) {
        ("bitnami.com", "SealedSecret") | ("external-secrets.io", "ExternalSecret") => {
            let target = manifest.object["spec"]["target"]["name"].as_str();
            Some(ManifestId {
                kind: "Secret".to_owned(),
                namespace: id.namespace.clone(),
                name: target.unwrap_or(&id.name).to_owned(),
                ..ManifestId::default()
            })
        }
        _ => is_tool_kind(id).then(|| id.any_version()),
    }
}

/// Whether a candidate is a Secret for Argo CD, or generates one.
fn has_secret_type(manifest: &Manifest) -> bool {
    let places = ["", "/spec/template", "/spec/target/template"];
    let mut secrets = places.iter().filter_map(|it| manifest.object.pointer(it));
    secrets.any(|it| it["metadata"]["labels"][ARGO_CD_SECRET_TYPE].is_string())
}

fn is_hook_for_the_hub(manifest: &Manifest) -> bool {
    is_tool_hook(&manifest.object)
        && manifest.id.group != PLACEMENT_GROUP
        && annotation(&manifest.object, keys::HOOK).is_none()
}

/// Charts also use hooks to create an object early. One that can hold data must reach the placement's successor.
fn can_hold_data(manifest: &Manifest) -> bool {
    holds_data(&manifest.id, &manifest.object) || manifest.id.kind == "StatefulSet"
}

fn data_hook_warning(placed: &[&Manifest], named: &HashSet<ManifestId>) -> Option<String> {
    let mut hooks = placed.to_vec();
    hooks.retain(|it| can_hold_data(it) && is_hook_for_the_hub(it) && !named.contains(&it.id));
    (!hooks.is_empty()).then(|| {
        format!(
            "placed like any other object: {} (a hook of Argo CD or Helm that can hold data; remove its hook \
             annotation, or the tool may delete it when it next runs its hooks)",
            format_first_names(hooks.iter().map(|it| &it.id))
        )
    })
}

/// The tool waits for such a hook before it applies the rest, so the clusters would run it without its version.
fn double_hook_warning(placed: &[&Manifest]) -> Option<String> {
    let mut hooks = placed.to_vec();
    hooks.retain(|it| {
        ["Job", "Pod"].contains(&it.id.kind.as_str())
            && is_tool_hook(&it.object)
            && annotation(&it.object, keys::HOOK).is_some()
    });
    (!hooks.is_empty()).then(|| {
        format!(
            "also a hook of Argo CD or Helm: {} (the tool runs it on the hub, and waits for it there; put it into an \
             envelope, or remove the tool's hook annotation)",
            format_first_names(hooks.iter().map(|it| &it.id))
        )
    })
}
