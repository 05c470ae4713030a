//! Keeps the values that a chart has generated, such as a password, as Helm's `lookup` would on each cluster.
//!
//! The hub marks the fields ([`GeneratedFields`]). Before an apply, [`preserve_live_values`] gives them the cluster's
//! values:
//!
//! | field | on a cluster whose kept values are the hub's, or missing | on a cluster that has its own |
//! |---|---|---|
//! | kept: the chart looks it up | the hub's | the cluster's, until it is rotated; a conflict if the chart changes it |
//! | a copy: it contains a kept or derived value, or its SHA-256 | the hub's | the hub's, with the cluster's values inside |
//! | volatile: new in each render | the hub's | the hub's |
//! | derived in another way, such as a hash | the hub's | the cluster's; a conflict if it is missing or must change |
//!
//! With [`own`], the hub's values are those that it has rendered for that cluster.
//!
//! Certificates and keys only fit each other. So it is also a conflict if a cluster has some of its own, and would get
//! others from the hub.

pub mod own;

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use windlass_api::registry::keys::GENERATED;
use windlass_status::digest::Digest;

use crate::fields::{self, annotate, annotation};
use crate::manifest::Manifest;
use crate::object::ObjectId;

/// A shorter value may be part of another one by chance, so nothing counts as its copy.
pub const SHORTEST_COPIED: usize = 8;

/// The generated fields of one object, as JSON pointers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct GeneratedFields {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<String>,
    /// A short digest of the hub's text of each kept field.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub digests: BTreeMap<String, String>,
    /// The same in all renders that have looked each other up. If a kept field differs between two of them, the chart
    /// has changed it on purpose.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub lineage: String,
    /// For kept and derived fields: a short digest of the words that are not random, such as the host in a URL. It
    /// shows a change between renders whose random values differ.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<String>,
    /// Each with a short digest of the hub's value.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub derived: BTreeMap<String, String>,
    /// Random fields that the chart doesn't keep, each with a short digest of the hub's value.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub volatile: BTreeMap<String, String>,
    /// With derived fields: a short digest of all kept values on the hub.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub derived_from: String,
    /// With derived fields: the sum of all rotations.
    #[serde(skip_serializing_if = "is_zero")]
    pub rotations: u64,
    /// A higher number than the cluster's replaces the kept values. So no rollback does.
    #[serde(skip_serializing_if = "is_zero")]
    pub rotation: u64,
    /// The Addon that the hub renders [for each cluster](own). Empty if all new clusters get the hub's values.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub addon: String,
    /// With an Addon: the kept values are still those that all new clusters get, because they are not rotated yet.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_shared: bool,
    /// The digests and the lineage are those of the render for one cluster.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_own: bool,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
const fn is_zero(number: &u64) -> bool {
    *number == 0
}

impl GeneratedFields {
    #[must_use]
    pub fn of(object: &Value) -> Option<Self> {
        serde_json::from_str(annotation(object, GENERATED)?).ok()
    }

    pub fn write_to(&self, object: &mut Value) {
        annotate(object, GENERATED, &json!(self).to_string());
    }

    /// Sets [`Self::digests`].
    pub fn record_value_digests(&mut self, object: &Value) {
        let digest = |it: &String| {
            (
                it.clone(),
                short_digest(&json!(fields::decoded_text(object, it))),
            )
        };
        self.digests = self.kept.iter().map(digest).collect();
    }

    fn has_changed_settings(&self, old: &Self, pointer: &str) -> bool {
        let both = self.settings.get(pointer).zip(old.settings.get(pointer));
        both.is_some_and(|(now, before)| now != before)
    }

    /// Whether [`preserve_live_values`] needs the object on the cluster.
    #[must_use]
    pub fn needs_live_object(&self) -> bool {
        self.value_fields().next().is_some()
    }

    /// Whether a path is at, above or below a marked field. Any item of a list counts, because a cluster's may be in
    /// another order.
    #[must_use]
    pub fn overlaps(&self, path: &str) -> bool {
        let is_index = |it: &str| it == "-" || it.parse::<usize>().is_ok();
        self.value_fields().chain(&self.copies).any(|field| {
            let mut steps = field.split('/').zip(path.split('/'));
            steps.all(|(ours, theirs)| ours == theirs || is_index(ours) && is_index(theirs))
        })
    }

    /// All marked fields but the copies.
    pub fn value_fields(&self) -> impl Iterator<Item = &String> {
        self.kept
            .iter()
            .chain(self.derived.keys())
            .chain(self.volatile.keys())
    }
}

/// An object with generated fields.
pub struct ObjectWithGeneratedFields {
    /// The manifest, which [`preserve_live_values`] changes.
    pub object: Value,
    pub generated: GeneratedFields,
    pub live: Option<LiveCounterpart>,
}

/// An object on the cluster.
#[derive(Clone)]
pub struct LiveCounterpart {
    pub object: Value,
    /// Whether the placement has applied it before. Taking an object over never rotates it.
    pub is_ours: bool,
}

/// The cluster's text for each of the hub's that differs.
#[derive(Default)]
pub struct TextReplacements(Vec<(String, String)>);

impl TextReplacements {
    pub fn add(&mut self, hub: &str, own: &str) {
        if hub.len() >= SHORTEST_COPIED && hub != own {
            self.0
                .push((fields::encode_base64(hub), fields::encode_base64(own)));
            self.0
                .extend((hub != hub.trim()).then(|| (hub.to_owned(), own.to_owned())));
            let sha256 = |it: &str| Digest::of_bytes(it.as_bytes()).to_string();
            self.0.push((sha256(hub), sha256(own)));
            // A template may drop the line break at the end of a certificate.
            self.0.push((hub.trim().to_owned(), own.trim().to_owned()));
        }
    }

    #[must_use]
    pub fn apply(&self, text: &str) -> String {
        let all = self.0.iter();
        all.fold(text.to_owned(), |text, (hub, own)| text.replace(hub, own))
    }
}

/// Too short to help in guessing a value.
#[must_use]
pub fn short_digest(value: &Value) -> String {
    Digest::of_json(value).to_string()[..6].to_owned()
}

#[must_use]
pub fn is_pem(text: &str) -> bool {
    text.contains("-----BEGIN ")
}

/// The name of the list item that has a field, such as a variable's. Its position may differ between versions.
fn item_name<'a>(object: &'a Value, pointer: &str) -> Option<&'a Value> {
    let (item, _) = pointer.rsplit_once('/')?;
    let (list, _) = item.rsplit_once('/')?;
    let is_item = object.pointer(list)?.is_array();
    object.pointer(item)?.get("name").filter(|_| is_item)
}

impl ObjectWithGeneratedFields {
    /// A manifest with generated fields, still without the cluster's object.
    #[must_use]
    pub fn of(manifest: &Manifest) -> Option<Self> {
        Some(Self {
            generated: GeneratedFields::of(&manifest.object)?,
            object: manifest.object.clone(),
            live: None,
        })
    }

    fn describe_field(&self, pointer: &str) -> String {
        format!("{pointer} of {}", ObjectId::of(&self.object))
    }

    fn live_generated_fields(&self) -> Option<GeneratedFields> {
        GeneratedFields::of(&self.live.as_ref()?.object)
    }

    /// Takes what the other object's marks say about its values, which are one cluster's.
    fn adopt_own_marks(&mut self) {
        let Some(own) = self.live_generated_fields() else {
            return;
        };
        let marks = &mut self.generated;
        for (pointer, digest) in &mut marks.derived {
            *digest = own.derived.get(pointer).unwrap_or(digest).clone();
        }
        (marks.digests, marks.settings) = (own.digests, own.settings);
        (marks.lineage, marks.derived_from) = (own.lineage, own.derived_from);
        marks.is_own = true;
        marks.write_to(&mut self.object);
    }

    fn is_rotated(&self) -> bool {
        let recorded = self.live_generated_fields().map(|it| it.rotation);
        let is_ours = self.live.as_ref().is_some_and(|it| it.is_ours);
        let recorded = recorded.or(is_ours.then_some(0));
        recorded.is_some_and(|it| self.generated.rotation > it)
    }

    /// Whether the chart has changed a kept field, such as the host in a URL with a password.
    ///
    /// # Errors
    /// It has, and the cluster has its own text there.
    fn is_changed_by_chart(&self, pointer: &str) -> Result<bool, String> {
        let (Some(old), new) = (self.live_generated_fields(), &self.generated) else {
            return Ok(false);
        };
        let [before, now] = [&old, new].map(|it| it.digests.get(pointer));
        let is_related = old.lineage == new.lineage;
        let is_edited = match is_related {
            true => before.zip(now).is_some_and(|(before, now)| before != now),
            false => new.has_changed_settings(&old, pointer),
        };
        if !is_edited {
            return Ok(false);
        }
        let live = self.live.as_ref();
        let own = live.and_then(|it| fields::decoded_text(&it.object, pointer));
        let is_the_hubs = |own: String| {
            Some(&own) == fields::decoded_text(&self.object, pointer).as_ref()
                || is_related && before == Some(&short_digest(&json!(own)))
        };
        match own.is_none_or(is_the_hubs) {
            true => Ok(true),
            false => Err(format!(
                "this version changes {}, but the cluster has its own generated value in it; update that field there \
                 and remove the object's annotation {GENERATED}, or raise spec.rotations to give all clusters a new \
                 value",
                self.describe_field(pointer)
            )),
        }
    }

    /// Gives a field the cluster's value. Returns whether that differs; none if the cluster has no value.
    fn adopt_live_value(
        &mut self,
        pointer: &str,
        replacements: &mut TextReplacements,
    ) -> Option<bool> {
        let live = &self.live.as_ref()?.object;
        if item_name(live, pointer) != item_name(&self.object, pointer) {
            return None;
        }
        let own = fields::decoded_text(live, pointer).filter(|it| !it.is_empty())?;
        let hub = fields::decoded_text(&self.object, pointer)?;
        if hub != own {
            *self.object.pointer_mut(pointer)? = live.pointer(pointer)?.clone();
            replacements.add(&hub, &own);
        }
        Some(hub != own)
    }

    /// Whether the hub's value of a derived field has changed in a way that the cluster's must follow.
    fn must_update_derived_field(&self, pointer: &str) -> bool {
        let new = &self.generated;
        self.live_generated_fields().is_some_and(|old| {
            let before = old.derived.get(pointer);
            let has_other_input =
                old.derived_from == new.derived_from && before != new.derived.get(pointer);
            let has_other_input = has_other_input || new.has_changed_settings(&old, pointer);
            before.is_some() && (new.rotations > old.rotations || has_other_input)
        })
    }

    /// Keeps the highest rotations that the cluster has had, so that the version after a rollback repeats none.
    fn keep_highest_rotations(&mut self) {
        let Some(old) = self.live_generated_fields() else {
            return;
        };
        let mut new = self.generated.clone();
        (new.rotation, new.rotations) = (
            new.rotation.max(old.rotation),
            new.rotations.max(old.rotations),
        );
        if new != self.generated {
            new.write_to(&mut self.object);
        }
    }
}

/// Gives the generated fields of a version the values that the cluster has, by the module's table.
///
/// # Errors
/// Values that belong together would not match. The message has no value in it.
pub fn preserve_live_values(all: &mut [ObjectWithGeneratedFields]) -> Result<(), String> {
    let mut replacements = TextReplacements::default();
    // A preview has no render for the cluster, and must not take the hub's values for a change of the chart.
    for marked in all
        .iter_mut()
        .filter(|it| !it.generated.is_own && !it.is_rotated())
    {
        let Some(own) = marked.live_generated_fields().filter(|it| it.is_own) else {
            continue;
        };
        marked.adopt_own_marks();
        for (pointer, digest) in &own.volatile {
            if marked.generated.volatile.get(pointer) == Some(digest) {
                marked.adopt_live_value(pointer, &mut replacements);
            }
        }
    }
    if let Some(own) = preserve_kept_fields(all, &mut replacements)? {
        for marked in all.iter_mut() {
            preserve_derived_fields(marked, &own, &mut replacements)?;
        }
    }
    for marked in all {
        for pointer in &marked.generated.copies {
            fields::edit_text(&mut marked.object, pointer, &|it| replacements.apply(it));
        }
        marked.keep_highest_rotations();
    }
    Ok(())
}

/// The manifests after [`preserve_live_values`]. `marked` has those with generated fields, by their position.
///
/// # Errors
/// See [`preserve_live_values`].
pub fn manifests_with_live_values(
    manifests: &[Arc<Manifest>],
    marked: BTreeMap<usize, ObjectWithGeneratedFields>,
) -> Result<Vec<Arc<Manifest>>, String> {
    let (positions, mut marked): (Vec<_>, Vec<_>) = marked.into_iter().unzip();
    preserve_live_values(&mut marked)?;
    let mut adapted = manifests.to_vec();
    for (at, marked) in positions.into_iter().zip(marked) {
        adapted[at] = Arc::new(manifests[at].with_object(marked.object));
    }
    Ok(adapted)
}

/// As [`manifests_with_live_values`], for a caller that knows which objects we have `placed`.
///
/// # Errors
/// See [`preserve_live_values`].
pub fn manifests_with_placed_values(
    manifests: &[Arc<Manifest>],
    placed: impl Fn(&Manifest) -> Option<Value>,
) -> Result<Vec<Arc<Manifest>>, String> {
    let marked = manifests.iter().enumerate().filter_map(|(at, manifest)| {
        let mut marked = ObjectWithGeneratedFields::of(manifest)?;
        marked.live = placed(manifest).map(|object| LiveCounterpart {
            object,
            is_ours: true,
        });
        Some((at, marked))
    });
    manifests_with_live_values(manifests, BTreeMap::from_iter(marked))
}

/// Whether any manifest has generated fields.
#[must_use]
pub fn has_generated_fields(manifests: &[Arc<Manifest>]) -> bool {
    let mut objects = manifests.iter().map(|it| &it.object);
    objects.any(|it| annotation(it, GENERATED).is_some())
}

/// Handles the kept fields. Returns the first one in which the cluster has its own value.
fn preserve_kept_fields(
    all: &mut [ObjectWithGeneratedFields],
    replacements: &mut TextReplacements,
) -> Result<Option<String>, String> {
    let (mut own, mut own_pem, mut new_pem) = (None, None, None);
    let mut lacking = Vec::new();
    for (at, marked) in all.iter_mut().enumerate() {
        let is_rotated = marked.is_rotated();
        for pointer in marked.generated.kept.clone() {
            if !is_rotated && marked.is_changed_by_chart(&pointer)? {
                continue;
            }
            let is_pem =
                fields::decoded_text(&marked.object, &pointer).is_some_and(|it| is_pem(&it));
            let differs = (!is_rotated).then(|| marked.adopt_live_value(&pointer, replacements));
            let field = || Some(marked.describe_field(&pointer));
            match differs.flatten() {
                Some(true) if is_pem => own_pem = own_pem.or_else(field),
                Some(true) => own = own.or_else(field),
                None if is_pem => new_pem = new_pem.or_else(field),
                None if !is_rotated => lacking.push((at, pointer)),
                Some(false) | None => {}
            }
        }
    }
    // A new field may repeat a value that the cluster has in another one.
    for (at, pointer) in lacking {
        fields::edit_text(&mut all[at].object, &pointer, &|it| replacements.apply(it));
    }
    match (own_pem, new_pem) {
        (Some(own), Some(new)) => Err(format!(
            "the cluster has its own certificate or key in {own}, and the hub's in {new} would not match it; to give \
             the cluster the hub's, delete the first object there, or raise spec.rotations for all certificates"
        )),
        (own_pem, _) => Ok(own_pem.or(own)),
    }
}

fn preserve_derived_fields(
    marked: &mut ObjectWithGeneratedFields,
    own: &str,
    replacements: &mut TextReplacements,
) -> Result<(), String> {
    for pointer in marked.generated.derived.clone().into_keys() {
        let (what, advice) = if marked.must_update_derived_field(&pointer) {
            let advice =
                format!("update that field there, and remove the object's annotation {GENERATED}");
            ("has changed in this version", advice)
        } else if marked.adopt_live_value(&pointer, replacements).is_none() {
            ("is missing on the cluster", "create it there".to_owned())
        } else {
            continue;
        };
        return Err(format!(
            "the cluster has its own generated value in {own}, but {} is derived from such values and {what}; \
             {advice}, or raise spec.rotations to give all clusters new values",
            marked.describe_field(&pointer)
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
