//! Gives each cluster generated values of its own, as `helm install` there would.
//!
//! A version has the values of the hub's render, which no cluster gets. The hub renders the chart again for a cluster
//! when that needs values, and stores the result ([`OwnRenders`]). Delivery puts them into the version. The cluster
//! then keeps what it has, as in a takeover.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_api::raw::stored_size;
use windlass_status::digest::Digest;

use super::{GeneratedFields, LiveCounterpart, ObjectWithGeneratedFields, TextReplacements};
use crate::fields;
use crate::manifest::Manifest;
use crate::object::ObjectId;

/// As many as a placement keeps versions by default, so that a rollback needs no render.
const MOST_RENDERS: usize = 10;
/// They must fit into one Secret.
const MOST_BYTES: usize = 1000 * 1024;

/// What a version needs of one Addon for a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnValuesNeed {
    pub addon: String,
    /// It changes only if the hub's generated values do.
    key: Digest,
    /// See [`settings_of`].
    settings: BTreeSet<String>,
}

impl OwnValuesNeed {
    /// `variant` has the cluster's manifests before overrides.
    #[must_use]
    pub fn all_of(variant: &[Arc<Manifest>]) -> Vec<Self> {
        let mut by_addon = BTreeMap::<String, (Vec<Value>, BTreeSet<String>)>::new();
        for manifest in variant {
            let Some(mut marks) =
                marks_awaiting_values(manifest).filter(GeneratedFields::needs_live_object)
            else {
                continue;
            };
            let (all, settings) = by_addon.entry(marks.addon.clone()).or_default();
            settings.extend(settings_of(&manifest.object));
            marks.copies.clear();
            all.push(json!([manifest.id, marks]));
        }
        let need = |(addon, (marks, settings))| Self {
            addon,
            key: Digest::of_json(&Value::Array(marks)),
            settings,
        };
        by_addon.into_iter().map(need).collect()
    }

    /// Whether a render with these objects generates the same fields, with the same text around the random parts.
    #[must_use]
    pub fn fits(&self, render: &[Value]) -> bool {
        self.settings
            .is_subset(&BTreeSet::from_iter(render.iter().flat_map(settings_of)))
    }
}

/// Each generated field of an object, with the digest of its words that are not random.
fn settings_of(object: &Value) -> Vec<String> {
    let marks = GeneratedFields::of(object).unwrap_or_default();
    let describe = |it: &String| {
        json!([ObjectId::of(object).to_string(), it, marks.settings.get(it)]).to_string()
    };
    marks.value_fields().map(describe).collect()
}

/// Only a render of the hub can ask for an Addon's values.
fn marks_awaiting_values(manifest: &Manifest) -> Option<GeneratedFields> {
    GeneratedFields::of(&manifest.object)
        .filter(|it| manifest.vouched && !it.addon.is_empty() && !it.is_own)
}

/// The renders of one Addon for one cluster, the latest last. This is a storage format.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct OwnRenders(Vec<OwnRender>);

#[derive(Clone, Serialize, Deserialize)]
struct OwnRender {
    key: Digest,
    /// Those with generated values.
    objects: Vec<Value>,
}

impl OwnRenders {
    /// The objects whose values the next render keeps.
    #[must_use]
    pub fn latest(&self) -> &[Value] {
        self.0.last().map_or(&[], |it| &it.objects)
    }

    #[must_use]
    pub fn get(&self, need: &OwnValuesNeed) -> Option<&[Value]> {
        Some(&self.0.iter().find(|it| it.key == need.key)?.objects)
    }

    pub fn add(&mut self, need: &OwnValuesNeed, mut objects: Vec<Value>) {
        objects.retain(|it| GeneratedFields::of(it).is_some_and(|it| it.needs_live_object()));
        self.0.push(OwnRender {
            key: need.key,
            objects,
        });
        while self.0.len() > MOST_RENDERS || self.0.len() > 1 && stored_size(self) > MOST_BYTES {
            self.0.remove(0);
        }
    }
}

/// A cluster's manifests with its own values.
pub struct ManifestsWithOwnValues {
    pub manifests: Vec<Arc<Manifest>>,
    /// Describes the first field that still has the hub's value, because the cluster's render lacks it.
    pub lacking: Option<String>,
}

/// Puts the values of a cluster's `own` render into its `manifests`. A field that an override has changed from the
/// `variant` stays as it is.
#[must_use]
pub fn with_own_values(
    manifests: &[Arc<Manifest>],
    variant: &[Arc<Manifest>],
    need: &OwnValuesNeed,
    own: &[Value],
) -> ManifestsWithOwnValues {
    // The marks come from the variant, because an override can remove them, or clear `Manifest::vouched`.
    let marked = variant
        .iter()
        .filter_map(|it| Some((&it.id, (it, marks_awaiting_values(it)?))));
    let awaiting = BTreeMap::from_iter(marked.filter(|(_, (_, marks))| marks.addon == need.addon));
    let (mut all, mut replacements) = (Vec::new(), TextReplacements::default());
    for (at, manifest) in manifests.iter().enumerate() {
        let Some((rendered, generated)) = awaiting.get(&manifest.id) else {
            continue;
        };
        let own = own
            .iter()
            .find(|it| ObjectId::of(it) == ObjectId::of(&manifest.object));
        let mut marked = ObjectWithGeneratedFields {
            object: manifest.object.clone(),
            generated: generated.clone(),
            live: own.map(|it| LiveCounterpart {
                object: it.clone(),
                is_ours: true,
            }),
        };
        let missing = adopt_own_values(&mut marked, &rendered.object, &mut replacements);
        all.push((at, marked, missing));
    }
    let (mut adapted, mut lacking) = (manifests.to_vec(), None);
    for (at, mut marked, missing) in all {
        // A field that the cluster's render lacks may repeat one that it has, as in a hook that was skipped then.
        for pointer in marked.generated.copies.iter().chain(&missing) {
            fields::edit_text(&mut marked.object, pointer, &|it| replacements.apply(it));
        }
        let is_hubs = |it: &&String| marked.object.pointer(it) == manifests[at].object.pointer(it);
        lacking = lacking.or_else(|| Some(marked.describe_field(missing.iter().find(is_hubs)?)));
        marked.generated.write_to(&mut marked.object);
        adapted[at] = Arc::new(manifests[at].with_object(marked.object));
    }
    ManifestsWithOwnValues {
        manifests: adapted,
        lacking,
    }
}

/// Returns the fields that the cluster's render lacks.
fn adopt_own_values(
    marked: &mut ObjectWithGeneratedFields,
    rendered: &Value,
    replacements: &mut TextReplacements,
) -> Vec<String> {
    let (marks, mut missing) = (marked.generated.clone(), Vec::new());
    for pointer in marks.value_fields() {
        let is_overridden = marked.object.pointer(pointer) != rendered.pointer(pointer);
        if !is_overridden
            && marked.adopt_live_value(pointer, replacements).is_none()
            && !marks.is_shared
        {
            missing.push(pointer.clone());
        }
    }
    marked.adopt_own_marks();
    missing
}

#[cfg(test)]
mod tests;
