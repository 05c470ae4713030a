//! Finds the generated values of a render by comparing runs of Helm, and marks them for the clusters
//! ([`windlass_objects::generated`]). Pure.
//!
//! A field is *random* if a run that finds nothing with `lookup` gives it another value.
//!
//! | a random field | mark |
//! |---|---|
//! | turns into the other run's value if the kept values inside it are exchanged | a copy |
//! | of an object that the chart looks up, and that keeps its value then | kept |
//! | of a hook that only an install creates | kept |
//! | that `helm install` would keep, with an object that no render has | kept |
//! | kept in the last release, and of an object that the chart doesn't look up any more | kept, until it is rotated |
//! | elsewhere, and equal in two runs that look up the same | derived |
//! | a certificate or a password hash, which differs each time even for the same input | derived |
//! | any other in a Secret or ConfigMap, if a kept value differs in each run, which hides what depends on it | derived |
//! | any other in a Secret, and then any certificate | volatile: it changes with each render, and differs per cluster |
//! | contains a volatile value | a copy |
//! | any other | none: it changes with each render, as under Helm |

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use windlass_api::addon::render::RenderOptions;
use windlass_api::hooks::HELM_HOOK;
use windlass_api::text;
use windlass_objects::fields::{self, annotation, leaves};
use windlass_objects::generated::{
    GeneratedFields, LiveCounterpart, ObjectWithGeneratedFields, SHORTEST_COPIED, TextReplacements,
    is_pem, preserve_live_values, short_digest,
};
use windlass_objects::hooks::{Hook, split_annotation_list};
use windlass_objects::manifest::Manifest;

use super::proof::RenderedField;
use crate::manifests::RenderedObjectKey;

/// `spec.rotations`, and those that the last release has made.
pub(super) struct Rotations {
    asked: BTreeMap<String, u64>,
    made: BTreeMap<RenderedObjectKey, u64>,
}

impl Rotations {
    /// `previous` has the objects of all variants. A cluster that changes its variant must not find a higher number.
    pub(super) fn of(options: &RenderOptions, previous: &[Value]) -> Self {
        let mut made = BTreeMap::new();
        for object in previous {
            if let Some(generated) = GeneratedFields::of(object) {
                let highest = made.entry(RenderedObjectKey::of(object)).or_default();
                *highest = generated.rotation.max(*highest);
            }
        }
        Self {
            asked: options.rotations.clone().unwrap_or_default(),
            made,
        }
    }

    fn completed_count(&self, key: &RenderedObjectKey) -> u64 {
        self.made.get(key).copied().unwrap_or_default()
    }

    /// Reverting the Addon's spec undoes no rotation.
    fn effective_count(&self, key: &RenderedObjectKey) -> u64 {
        self.asked
            .get(&key.name)
            .map_or(0, |it| *it)
            .max(self.completed_count(key))
    }

    /// Whether an object of the last release gets new values.
    pub(super) fn is_due(&self, object: &Value) -> bool {
        let key = RenderedObjectKey::of(object);
        self.effective_count(&key) > self.completed_count(&key)
    }
}

/// What the runs of one variant have shown ([`super::variant`]).
pub(super) struct VariantRuns<'a> {
    pub addon: &'a str,
    /// The Addon's values, and those of the variant's rules.
    pub values: &'a [Value],
    pub previous: &'a [Value],
    pub first: &'a [Value],
    /// What the second run could look up.
    pub existing: &'a [Value],
    pub blind: Option<&'a [Value]>,
    pub looked_up: &'a BTreeSet<RenderedObjectKey>,
    /// The chart may keep values in a way that these runs don't show.
    pub has_unanswered_lookups: bool,
    /// The random fields that the chart would keep on a cluster.
    pub kept_on_clusters: &'a [RenderedField],
    pub rotations: &'a Rotations,
}

/// A random field.
struct RandomField {
    /// The position of its object in the result.
    at: usize,
    pointer: String,
    text: String,
    /// Its value in the other run.
    other: String,
    /// Whether the first and the second run agree.
    is_stable: bool,
    is_source: bool,
}

impl RandomField {
    /// See [`GeneratedFields::settings`]. None for a certificate or a time, whose words are equal in two runs by
    /// chance.
    fn settings(&self) -> Option<String> {
        let words = |text| {
            let words = str::split(text, |it: char| {
                !it.is_alphanumeric() && !"+/=.$_-".contains(it)
            });
            words.filter(|it| it.len() > 1)
        };
        let others = BTreeSet::from_iter(words(&self.other));
        let (common, random): (Vec<_>, Vec<_>) =
            words(&self.text).partition(|it| others.contains(it));
        let mut characters = random.iter().flat_map(|it| it.chars());
        let is_time = characters.all(|it| it.is_ascii_digit() || "TZm=.+-".contains(it));
        (!is_time && !is_pem(&self.text)).then(|| short_digest(&json!(common)))
    }
}

/// Marks the objects of the second run, and gives them the previous values that `lookup` could not.
///
/// # Errors
/// The previous values don't fit the new ones.
pub(super) fn mark_generated_values(
    evidence: &VariantRuns<'_>,
    objects: &mut Vec<Value>,
) -> Result<(), String> {
    evidence.restore_omitted_objects(objects);
    let random = evidence.random_fields(objects);
    let mut marks = classify_random_fields(&random, &given_passwords(evidence.values));
    mark_volatile_fields(&random, objects, &mut marks);
    evidence.add_rotations(objects, &mut marks);
    for at in marks.keys() {
        fields::move_string_data_to_data(&mut objects[*at]);
    }
    evidence.check_rotation(objects, &marks)?;
    if random.iter().any(|it| it.is_source && !it.is_stable) {
        evidence.reuse_previous_values(objects, &marks, &random)?;
    }
    let kept = marks
        .iter()
        .flat_map(|(at, mark)| mark.kept.iter().map(|it| objects[*at].pointer(it)));
    let derived_from = short_digest(&json!(Vec::from_iter(kept)));
    let shared = BTreeSet::from_iter(
        marks
            .iter()
            .filter(|(at, mark)| evidence.is_shared(&objects[**at], mark))
            .map(|it| *it.0),
    );
    let has_own = marks.iter().any(|(at, mark)| {
        !mark.volatile.is_empty() || !mark.kept.is_empty() && !shared.contains(at)
    });
    for (at, mut mark) in marks {
        if has_own {
            (mark.addon, mark.is_shared) = (evidence.addon.to_owned(), shared.contains(&at));
        }
        if !mark.derived.is_empty() {
            mark.derived_from.clone_from(&derived_from);
        }
        evidence.add_lineage(&objects[at], &mut mark);
        mark.write_to(&mut objects[at]);
    }
    Ok(())
}

impl VariantRuns<'_> {
    fn previous_object(&self, object: &Value) -> Option<&Value> {
        let key = RenderedObjectKey::of(object);
        self.previous
            .iter()
            .find(|it| RenderedObjectKey::of(it) == key)
    }

    /// A Secret or ConfigMap keeps its number while the values set its password. Otherwise, removing that password from
    /// the values would repeat the rotation.
    fn add_rotations(&self, objects: &[Value], marks: &mut BTreeMap<usize, GeneratedFields>) {
        for (at, object) in objects.iter().enumerate() {
            let number = self
                .rotations
                .effective_count(&RenderedObjectKey::of(object));
            let may_keep = fields::is_secret(object)
                || object["kind"] == "ConfigMap"
                || marks.get(&at).is_some_and(|it| !it.kept.is_empty());
            if number > 0 && may_keep {
                marks.entry(at).or_default().rotation = number;
            }
        }
        let sources = marks.values().filter(|it| !it.kept.is_empty());
        let sum = sources.map(|it| it.rotation).fold(0, u64::saturating_add);
        for mark in marks.values_mut().filter(|it| !it.derived.is_empty()) {
            mark.rotations = sum;
        }
    }

    /// The marks of an object in the last release, unless it gets new values.
    fn inherited_marks(&self, object: &Value) -> GeneratedFields {
        let previous = self.previous_object(object);
        let previous = previous.filter(|it| !self.rotations.is_due(it));
        previous.and_then(GeneratedFields::of).unwrap_or_default()
    }

    /// Whether an object keeps values that all clusters have got. Only a rotation gives each its own.
    fn is_shared(&self, object: &Value, mark: &GeneratedFields) -> bool {
        let previous = self
            .previous_object(object)
            .filter(|it| !self.rotations.is_due(it));
        let previous = previous.map(normalize_string_data).unwrap_or_default();
        let inherited = self.inherited_marks(object);
        mark.kept.iter().any(|it| previous.pointer(it).is_some())
            && (inherited.addon.is_empty() || inherited.is_shared)
    }

    fn add_lineage(&self, object: &Value, mark: &mut GeneratedFields) {
        let inherited = self.inherited_marks(object);
        // A render without `lookup` has recorded another digest for the same text. That must not look like a change.
        let previous = self.previous_object(object).unwrap_or(&Value::Null);
        for (pointer, digest) in inherited.derived {
            if mark.derived.contains_key(&pointer)
                && previous.pointer(&pointer) == object.pointer(&pointer)
            {
                mark.derived.insert(pointer, digest);
            }
        }
        if !mark.kept.is_empty() {
            mark.record_value_digests(object);
            mark.lineage = match inherited.lineage.is_empty() {
                true => short_digest(&json!(mark.digests)),
                false => inherited.lineage,
            };
        }
    }

    /// One certificate may have signed another, so they are rotated together.
    fn check_rotation(
        &self,
        objects: &[Value],
        marks: &BTreeMap<usize, GeneratedFields>,
    ) -> Result<(), String> {
        let certified = marks.iter().filter(|(at, mark)| {
            let mut texts = mark
                .kept
                .iter()
                .filter_map(|it| fields::decoded_text(&objects[**at], it));
            texts.any(|it| it.contains("-----BEGIN CERTIFICATE"))
        });
        let previous = certified.filter_map(|(at, _)| self.previous_object(&objects[*at]));
        let (rotated, left): (Vec<_>, Vec<_>) = previous.partition(|it| self.rotations.is_due(it));
        match rotated.is_empty() || left.is_empty() {
            true => Ok(()),
            false => Err(format!(
                "The new certificates may not match those that stay; also raise spec.rotations for {}",
                text::list(left.iter().map(|it| RenderedObjectKey::of(it).name))
            )),
        }
    }

    /// Some charts leave an object out once it exists. It must stay in the placement.
    fn restore_omitted_objects(&self, objects: &mut Vec<Value>) {
        let rendered = BTreeSet::from_iter(objects.iter().map(RenderedObjectKey::of));
        let (blind, existing) = (
            RenderedObjectKey::index_objects(self.blind.unwrap_or_default()),
            RenderedObjectKey::index_objects(self.existing),
        );
        let omitted = self
            .looked_up
            .iter()
            .filter(|it| !rendered.contains(it) && blind.contains_key(it));
        objects.extend(
            omitted
                .filter_map(|it| existing.get(it))
                .map(|it| (*it).clone()),
        );
    }

    fn random_fields(&self, objects: &[Value]) -> Vec<RandomField> {
        let (first, others) = (
            RenderedObjectKey::index_objects(self.existing),
            RenderedObjectKey::index_objects(self.blind.unwrap_or(self.first)),
        );
        let mut all = Vec::new();
        for (at, object) in objects.iter().enumerate() {
            let key = RenderedObjectKey::of(object);
            let Some(other) = others.get(&key).filter(|it| **it != object) else {
                continue;
            };
            let is_made_once =
                is_install_only(object) || self.has_unanswered_lookups && fields::is_secret(object);
            let [object, other, first] =
                [object, other, first.get(&key).unwrap_or(other)].map(normalize_string_data);
            let is_looked_up = self.looked_up.contains(&key);
            let kept_before = self.inherited_marks(&object).kept;
            for pointer in leaves(&object).into_keys().filter(|it| can_be_kept(it)) {
                let (Some(text), Some(other)) = (
                    fields::decoded_text(&object, &pointer),
                    fields::decoded_text(&other, &pointer),
                ) else {
                    continue;
                };
                let is_stable = object.pointer(&pointer) == first.pointer(&pointer);
                let is_listed = |it: &RenderedField| it.object == key && it.pointer == pointer;
                let is_source = is_made_once && !is_bcrypt(&text)
                    || self.kept_on_clusters.iter().any(is_listed)
                    || is_stable && is_looked_up
                    || !is_stable && !is_looked_up && kept_before.contains(&pointer);
                if text != other {
                    all.push(RandomField {
                        at,
                        pointer,
                        text,
                        other,
                        is_stable,
                        is_source,
                    });
                }
            }
        }
        all
    }

    /// Treats the last release like a cluster, for the values that `lookup` has not taken from it.
    fn reuse_previous_values(
        &self,
        objects: &mut [Value],
        marks: &BTreeMap<usize, GeneratedFields>,
        random: &[RandomField],
    ) -> Result<(), String> {
        let marked = marks.iter().map(|(at, mark)| {
            let (mut generated, previous) = (mark.clone(), self.previous_object(&objects[*at]));
            for taken in random.iter().filter(|it| it.at == *at && it.is_stable) {
                generated.kept.retain(|it| *it != taken.pointer);
                generated.derived.remove(&taken.pointer);
            }
            // The kept values stay, so a derived field with another digest has other inputs.
            let recorded = previous.and_then(GeneratedFields::of);
            generated.derived_from = recorded.map(|it| it.derived_from).unwrap_or_default();
            ObjectWithGeneratedFields {
                object: objects[*at].clone(),
                generated,
                live: previous.map(|it| LiveCounterpart {
                    object: normalize_string_data(it),
                    is_ours: true,
                }),
            }
        });
        let mut marked = Vec::from_iter(marked);
        preserve_live_values(&mut marked)
            .map_err(|why| format!("Clusters with the last render can't get this one: {why}"))?;
        for (at, marked) in marks.keys().zip(marked) {
            objects[*at] = marked.object;
        }
        Ok(())
    }
}

fn classify_random_fields(
    random: &[RandomField],
    given_passwords: &Value,
) -> BTreeMap<usize, GeneratedFields> {
    let sources = Vec::from_iter(random.iter().filter(|it| it.is_source));
    let has_pem = sources.iter().any(|it| is_pem(&it.text));
    let is_blind = sources.iter().any(|it| !it.is_stable);
    let mut marks = BTreeMap::<usize, GeneratedFields>::new();
    for field in random.iter().filter(|_| !sources.is_empty()) {
        let mut replacements = TextReplacements::default();
        let is_inside = |it: &&&RandomField| !field.is_source || it.text.len() < field.text.len();
        for source in sources.iter().filter(is_inside) {
            replacements.add(&source.text, &source.other);
        }
        let is_copy =
            field.text.len() >= SHORTEST_COPIED && replacements.apply(&field.text) == field.other;
        let is_salted = has_pem && is_pem(&field.text) || is_bcrypt(&field.text);
        let contains_source = replacements.apply(&field.text) != field.text;
        let pointer = field.pointer.clone();
        if is_copy || contains_source && !field.is_source && !field.is_stable && !is_salted {
            marks.entry(field.at).or_default().copies.push(pointer);
        } else if field.is_source
            || field.is_stable
            || is_salted
            || is_blind && pointer.starts_with("/data/")
        {
            let mark = marks.entry(field.at).or_default();
            mark.settings
                .extend(field.settings().map(|it| (pointer.clone(), it)));
            if field.is_source {
                mark.kept.push(pointer);
                continue;
            }
            // A cluster with its own values is held when this changes.
            let digest = short_digest(&match (field.is_stable, is_bcrypt(&field.text)) {
                (true, _) => json!(field.text),
                (false, true) => given_passwords.clone(),
                (false, false) => Value::Null,
            });
            mark.derived.insert(pointer, digest);
        }
    }
    marks
}

fn mark_volatile_fields(
    random: &[RandomField],
    objects: &[Value],
    marks: &mut BTreeMap<usize, GeneratedFields>,
) {
    let is_unmarked = |field: &&RandomField| {
        let mark = marks.get(&field.at);
        mark.is_none_or(|it| {
            it.value_fields()
                .chain(&it.copies)
                .all(|it| *it != field.pointer)
        })
    };
    let unmarked = Vec::from_iter(random.iter().filter(is_unmarked));
    let is_in_secret = |field: &RandomField| fields::is_secret(&objects[field.at]);
    let mut replacements = TextReplacements::default();
    let sources = Vec::from_iter(unmarked.iter().filter(|it| is_in_secret(it)));
    sources
        .iter()
        .for_each(|it| replacements.add(&it.text, &it.other));
    for field in unmarked.iter().filter(|_| !sources.is_empty()) {
        let pointer = field.pointer.clone();
        if is_in_secret(field) || is_pem(&field.text) {
            let digest = short_digest(&json!(field.text));
            marks
                .entry(field.at)
                .or_default()
                .volatile
                .insert(pointer, digest);
        } else if replacements.apply(&field.text) != field.text {
            marks.entry(field.at).or_default().copies.push(pointer);
        }
    }
}

/// Whether a cluster can keep its own value in a field. A checksum follows the hub's values, which change only in a
/// rotation.
pub(super) fn can_be_kept(pointer: &str) -> bool {
    !pointer.starts_with("/metadata/") && !fields::is_pod_annotation(pointer)
}

/// Helm creates such a hook once. A placement applies it in every event.
fn is_install_only(object: &Value) -> bool {
    let Some(events) = annotation(object, HELM_HOOK) else {
        return false;
    };
    let hook = Hook::from_manifest(&Manifest::of_snapshot(object.clone()));
    hook.is_some_and(|it| !it.is_transient())
        && !split_annotation_list(events).any(|it| it.ends_with("-upgrade"))
}

pub(super) fn normalize_string_data(object: &Value) -> Value {
    let mut object = object.clone();
    fields::move_string_data_to_data(&mut object);
    object
}

fn is_bcrypt(text: &str) -> bool {
    ["$2a$", "$2b$", "$2y$"].iter().any(|it| text.contains(it))
}

/// The passwords among the values, judged by their keys. A password hash may be made from one of them.
fn given_passwords(values: &[Value]) -> Value {
    let all = values.iter().flat_map(leaves);
    let passwords =
        all.filter(|(pointer, it)| it.is_string() && pointer.to_lowercase().contains("pass"));
    passwords.map(|(_, it)| it.clone()).collect()
}

#[cfg(test)]
mod tests;
