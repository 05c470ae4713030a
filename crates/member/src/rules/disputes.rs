//! Describes what somebody on a cluster keeps undoing, and who that is. Pure.

use std::collections::BTreeSet;
use std::sync::Arc;

use kube::core::DynamicObject;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use windlass_api::registry::keys;
use windlass_api::{labels, text};
use windlass_objects::differences::FieldDiffs;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::pointer;
use windlass_status::managed_fields::is_user_tool;

use crate::rules::field_path::item_position;
use crate::rules::marks::{FIELD_MANAGER, as_json, has_hash_of, has_watch_label};
use crate::rules::subset::differing_paths;

/// How many fields a message names.
const NAMED: usize = 3;

/// What somebody has undone.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Dispute {
    Deletion,
    /// The hub's label or annotation with this key.
    Mark(String),
    Fields(DisputedFields),
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct DisputedFields {
    /// JSON pointers that an ignore rule can have.
    pointers: BTreeSet<String>,
    writers: BTreeSet<String>,
    /// False if only a dry run shows the fields.
    #[serde(rename = "inManifest")]
    are_in_manifest: bool,
    /// The object as they left it, if the fields are in the manifest. It is not stored, because it may be a Secret.
    #[serde(skip)]
    pub theirs: Option<Arc<DynamicObject>>,
}

impl Dispute {
    /// `sent` is the manifest as it is applied to `live`. That needs its managedFields to show the writers.
    pub(crate) fn of(
        sent: &Manifest,
        live: &Arc<DynamicObject>,
        compared: Option<&FieldDiffs>,
    ) -> Self {
        let managers = |pointer: &str, object: &Value| -> BTreeSet<String> {
            let entries = live.metadata.managed_fields.iter().flatten();
            let owning = entries.filter(|entry| {
                let fields = entry.fields_v1.as_ref();
                fields.is_some_and(|it| has_field(&it.0, pointer, object))
            });
            owning.filter_map(|entry| entry.manager.clone()).collect()
        };
        // Whoever changes a field takes it from the hub. So if the hub still owns one, the server has changed it.
        let mut paths = differing_paths(sent, live);
        paths.retain(|it| !managers(it, &sent.object).contains(FIELD_MANAGER));
        let (mut indexed, mut theirs) = (&sent.object, Some(Arc::clone(live)));
        let whole = as_json(live);
        if paths.is_empty() {
            let listed = compared.iter().flat_map(|it| &it.listed);
            paths.extend(listed.map(|it| it.path.trim_end_matches("/-").to_owned()));
            (indexed, theirs) = (&whole, None);
        }
        let all = paths.iter().flat_map(|it| managers(it, indexed));
        let writers: BTreeSet<String> = all.filter(|it| it != FIELD_MANAGER).collect();
        // Nobody owns a removed field, but neither one that the server drops.
        paths.retain(|it| writers.is_empty() || !managers(it, indexed).is_empty());
        let pointers: BTreeSet<String> = paths.iter().map(|it| rule_pointer(it, indexed)).collect();
        if pointers.is_empty() && !has_watch_label(live) {
            return Self::Mark(keys::PLACED.to_owned());
        }
        if pointers.is_empty() && !has_hash_of(live, sent) {
            return Self::Mark(labels::SPEC_HASH.to_owned());
        }
        Self::Fields(DisputedFields {
            pointers,
            writers,
            are_in_manifest: theirs.is_some(),
            theirs,
        })
    }

    /// Whether a message about this is still true after a later change.
    pub(crate) fn explains(&self, later: &Self) -> bool {
        match (self, later) {
            (Self::Deletion, Self::Deletion) | (Self::Mark(_), Self::Mark(_)) => true,
            (Self::Fields(this), Self::Fields(later)) => {
                let adds_writer = this.writers.is_empty() && !later.writers.is_empty();
                later.pointers.is_empty()
                    || !this.pointers.is_disjoint(&later.pointers) && !adds_writer
            }
            _ => false,
        }
    }

    /// Takes the object from a later change if this has none, as after a restart.
    pub(crate) fn complete_from(&mut self, later: &Self) {
        if let (Self::Fields(this), Self::Fields(later)) = (self, later) {
            this.theirs = this.theirs.take().or_else(|| later.theirs.clone());
        }
    }

    /// Whether the writer is known, and is no person.
    pub(crate) fn is_with_controller(&self) -> bool {
        matches!(self, Self::Fields(it) if it.writers.iter().any(|name| !is_user_tool(name)))
    }

    pub(crate) fn message(&self, id: &ManifestId) -> String {
        let (what, advice) = match self {
            Self::Deletion => (
                "somebody keeps deleting it".to_owned(),
                "stop that, or take it out of the placement".to_owned(),
            ),
            Self::Mark(key) => (
                format!("somebody keeps changing or removing the hub's mark {key}"),
                "the hub needs the mark, so make that writer keep it".to_owned(),
            ),
            Self::Fields(fields) => (fields.summary(), fields.advice(id)),
        };
        format!("{what} on the cluster; the hub restores it at increasing intervals; {advice}")
    }
}

impl DisputedFields {
    /// Whether another manifest still differs from their object in one of the fields.
    pub(crate) fn are_set_by(&self, sent: &Manifest, theirs: &DynamicObject) -> bool {
        let mut paths = differing_paths(sent, theirs).into_iter();
        paths.any(|it| self.pointers.contains(&rule_pointer(&it, &sent.object)))
    }

    /// Whether another manifest has dropped all the fields.
    pub(crate) fn are_dropped_by(&self, next: &Manifest) -> bool {
        let is_missing = |pointer: &String| next.object.pointer(pointer).is_none();
        self.are_in_manifest && self.pointers.iter().all(is_missing)
    }

    /// Nobody owns a field that was removed, so its writer is unknown.
    fn summary(&self) -> String {
        let writers = text::some_of(&self.writers, NAMED);
        let who = match self.writers.len() {
            0 => "somebody keeps".to_owned(),
            1 => format!("field manager {writers} keeps"),
            _ => format!("field managers {writers} keep"),
        };
        match self.pointers.is_empty() {
            true => format!("{who} changing it"),
            false => format!("{who} changing {}", text::some_of(&self.pointers, NAMED)),
        }
    }

    fn advice(&self, id: &ManifestId) -> String {
        let fields = match self.pointers.len() {
            0 => return "to leave a field to the cluster, add it to ignoreDifferences".to_owned(),
            count if count > NAMED && !self.writers.is_empty() => {
                format!("managedFieldsManagers: [{}]", text::list(&self.writers))
            }
            _ => {
                let named = self.pointers.iter().take(NAMED);
                format!("jsonPointers: [{}]", text::list(named))
            }
        };
        let parts = [
            ("group", id.group.as_str()),
            ("kind", &id.kind),
            ("namespace", id.namespace.as_deref().unwrap_or_default()),
            ("name", &id.name),
        ];
        let parts = parts.iter().filter(|(_, value)| !value.is_empty());
        let object: Vec<String> = parts.map(|(key, it)| format!("{key}: {it}")).collect();
        format!(
            "to leave that to the cluster, add {{{}, {fields}}} to ignoreDifferences",
            object.join(", ")
        )
    }
}

/// The pointer for an ignore rule. One for an item of a list would have no effect if the cluster deletes the item.
fn rule_pointer(path: &str, object: &Value) -> String {
    let parent = path.rsplit_once('/').map(|it| it.0);
    let list = parent.filter(|it| object.pointer(it).is_some_and(Value::is_array));
    list.unwrap_or(path).to_owned()
}

/// Whether a set of managed fields has the field at a pointer into `object`, a part of it, or a value that contains it.
fn has_field(mut fields: &Value, pointer: &str, mut object: &Value) -> bool {
    for (depth, name) in pointer.split('/').skip(1).enumerate() {
        let Some(elements) = fields.as_object().filter(|it| !it.is_empty()) else {
            return depth > 0 && fields.is_object();
        };
        let name = pointer::unescape(name);
        (fields, object) = match name.parse::<usize>() {
            Ok(index) if object.is_array() => {
                let mut items = elements.iter();
                let item = items.find(|(it, _)| item_position(it, object) == Some(index));
                (item.map_or(&Value::Null, |it| it.1), &object[index])
            }
            _ if depth == 0 && name == "stringData" => (&fields["f:data"], &object[&name]),
            _ => (&fields[format!("f:{name}")], &object[&name]),
        };
    }
    !fields.is_null()
}

#[cfg(test)]
mod tests;
