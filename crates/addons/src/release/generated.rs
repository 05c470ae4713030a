//! Finds the generated values of a render by comparing runs of Helm, and marks them for the clusters
//! ([`windlass_render::generated`]). Pure.
//!
//! A field is *random* if a run that finds nothing with `lookup` gives it another value.
//!
//! | a random field | mark |
//! |---|---|
//! | turns into the other run's value if the kept values inside it are exchanged | a copy |
//! | of an object that the chart looks up, and that keeps its value then | kept |
//! | of a hook that only an install creates | kept |
//! | elsewhere, and equal in two runs that look up the same | derived |
//! | a certificate or a password hash, which differs each time even for the same input | derived |
//! | any other | none: it changes with each render, as under Helm |

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use windlass_api::addon::extended::Options;
use windlass_api::collections::CollectMap;
use windlass_api::hooks::HELM_HOOK;
use windlass_api::text;
use windlass_render::fields::{self, annotation, leaves};
use windlass_render::generated::{
    Generated, Live, Marked, Replacements, SHORTEST_COPIED, adapt, is_pem, short_digest,
};
use windlass_render::hooks::{Hook, words};
use windlass_render::manifest::Manifest;

use crate::manifests::Key;

/// `spec.rotations`, and those that the last release has made.
pub(super) struct Rotations {
    asked: BTreeMap<String, u64>,
    made: BTreeMap<Key, u64>,
}

impl Rotations {
    pub fn of(options: &Options, previous: &[Value]) -> Self {
        let made = previous
            .iter()
            .filter_map(|it| Some((Key::of(it), Generated::of(it)?.rotation)));
        Self {
            asked: options.rotations.clone().unwrap_or_default(),
            made: made.collect_map(),
        }
    }

    fn made(&self, key: &Key) -> u64 {
        self.made.get(key).copied().unwrap_or_default()
    }

    /// Reverting the Addon's spec undoes no rotation.
    fn number(&self, key: &Key) -> u64 {
        self.asked
            .get(&key.name)
            .map_or(0, |it| *it)
            .max(self.made(key))
    }

    /// Whether an object of the last release gets new values.
    pub fn is_due(&self, object: &Value) -> bool {
        let key = Key::of(object);
        self.number(&key) > self.made(&key)
    }
}

/// What the runs of one variant have shown ([`super::variant`]).
pub(super) struct Evidence<'a> {
    pub previous: &'a [Value],
    pub first: &'a [Value],
    /// What the second run could look up.
    pub existing: &'a [Value],
    pub blind: Option<&'a [Value]>,
    pub looked_up: &'a BTreeSet<Key>,
    /// The chart may keep values in a way that these runs don't show.
    pub has_unanswered_lookups: bool,
    pub rotations: &'a Rotations,
}

/// A random field.
struct Random {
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

/// Marks the objects of the second run, and gives them the previous values that `lookup` could not.
///
/// # Errors
/// The previous values don't fit the new ones.
pub(super) fn mark(evidence: &Evidence<'_>, objects: &mut Vec<Value>) -> Result<(), String> {
    evidence.add_omitted(objects);
    let random = evidence.random_fields(objects);
    let mut marks = classify(&random, &fixed_secrets(objects, &random));
    for (at, mark) in &mut marks {
        fields::store_strings(&mut objects[*at]);
        if !mark.kept.is_empty() {
            mark.rotation = evidence.rotations.number(&Key::of(&objects[*at]));
        }
    }
    evidence.check_rotation(objects, &marks)?;
    if random.iter().any(|it| it.is_source && !it.is_stable) {
        evidence.take_previous(objects, &marks)?;
    }
    let kept = marks
        .iter()
        .flat_map(|(at, mark)| mark.kept.iter().map(|it| objects[*at].pointer(it)));
    let derived_from = short_digest(&json!(Vec::from_iter(kept)));
    let rotations = marks
        .values()
        .map(|it| it.rotation)
        .fold(0, u64::saturating_add);
    for (at, mut mark) in marks {
        if !mark.derived.is_empty() {
            (mark.derived_from, mark.rotations) = (derived_from.clone(), rotations);
        }
        evidence.add_lineage(&objects[at], &mut mark);
        mark.write_to(&mut objects[at]);
    }
    Ok(())
}

impl Evidence<'_> {
    fn previous_of(&self, object: &Value) -> Option<&Value> {
        let key = Key::of(object);
        self.previous.iter().find(|it| Key::of(it) == key)
    }

    fn add_lineage(&self, object: &Value, mark: &mut Generated) {
        if !mark.kept.is_empty() {
            let digests = mark
                .kept
                .iter()
                .map(|it| (it.clone(), short_digest(&json!(fields::text(object, it)))));
            mark.digests = digests.collect_map();
            let previous = self
                .previous_of(object)
                .filter(|it| !self.rotations.is_due(it));
            let inherited = previous.and_then(Generated::of).map(|it| it.lineage);
            mark.lineage = inherited.unwrap_or_else(|| short_digest(&json!(mark.digests)));
        }
    }

    /// One certificate may have signed another, so they are rotated together.
    fn check_rotation(
        &self,
        objects: &[Value],
        marks: &BTreeMap<usize, Generated>,
    ) -> Result<(), String> {
        let certified = marks.iter().filter(|(at, mark)| {
            let mut texts = mark
                .kept
                .iter()
                .filter_map(|it| fields::text(&objects[**at], it));
            texts.any(|it| it.contains("-----BEGIN CERTIFICATE"))
        });
        let previous = certified.filter_map(|(at, _)| self.previous_of(&objects[*at]));
        let (rotated, left): (Vec<_>, Vec<_>) = previous.partition(|it| self.rotations.is_due(it));
        match rotated.is_empty() || left.is_empty() {
            true => Ok(()),
            false => Err(format!(
                "The new certificates may not match those that stay; also raise spec.rotations for {}",
                text::list(left.iter().map(|it| Key::of(it).name))
            )),
        }
    }

    /// Some charts leave an object out once it exists. It must stay in the placement.
    fn add_omitted(&self, objects: &mut Vec<Value>) {
        let rendered = BTreeSet::from_iter(objects.iter().map(Key::of));
        let (blind, existing) = (
            Key::index(self.blind.unwrap_or_default()),
            Key::index(self.existing),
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

    fn random_fields(&self, objects: &[Value]) -> Vec<Random> {
        let (first, others) = (
            Key::index(self.existing),
            Key::index(self.blind.unwrap_or(self.first)),
        );
        let mut all = Vec::new();
        for (at, object) in objects.iter().enumerate() {
            let key = Key::of(object);
            let Some(other) = others.get(&key).filter(|it| **it != object) else {
                continue;
            };
            let is_made_once =
                is_install_only(object) || self.has_unanswered_lookups && fields::is_secret(object);
            let [object, other, first] =
                [object, other, first.get(&key).unwrap_or(other)].map(stored);
            // A checksum follows the hub's values, which change only in a rotation.
            let counts =
                |it: &String| !it.starts_with("/metadata/") && !fields::is_pod_annotation(it);
            for pointer in leaves(&object).into_keys().filter(counts) {
                let (Some(text), Some(other)) = (
                    fields::text(&object, &pointer),
                    fields::text(&other, &pointer),
                ) else {
                    continue;
                };
                let is_stable = object.pointer(&pointer) == first.pointer(&pointer);
                let is_source =
                    is_made_once && !is_bcrypt(&text) || is_stable && self.looked_up.contains(&key);
                if text != other {
                    all.push(Random {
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

    /// Treats the last release like a cluster.
    fn take_previous(
        &self,
        objects: &mut [Value],
        marks: &BTreeMap<usize, Generated>,
    ) -> Result<(), String> {
        let previous = Key::index(self.previous);
        let marked = marks.iter().map(|(at, mark)| Marked {
            object: objects[*at].clone(),
            generated: mark.clone(),
            live: previous.get(&Key::of(&objects[*at])).map(|it| Live {
                object: stored(it),
                is_ours: true,
            }),
        });
        let mut marked = Vec::from_iter(marked);
        adapt(&mut marked)
            .map_err(|why| format!("Clusters with the last render can't get this one: {why}"))?;
        for (at, marked) in marks.keys().zip(marked) {
            objects[*at] = marked.object;
        }
        Ok(())
    }
}

fn classify(random: &[Random], fixed_secrets: &Value) -> BTreeMap<usize, Generated> {
    let sources = Vec::from_iter(random.iter().filter(|it| it.is_source));
    let has_pem = sources.iter().any(|it| is_pem(&it.text));
    let mut marks = BTreeMap::<usize, Generated>::new();
    for field in random.iter().filter(|_| !sources.is_empty()) {
        let mut replacements = Replacements::default();
        let is_inside = |it: &&&Random| !field.is_source || it.text.len() < field.text.len();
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
        } else if field.is_source {
            marks.entry(field.at).or_default().kept.push(pointer);
        } else if field.is_stable || is_salted {
            // A cluster with its own values is held when this changes.
            let digest = short_digest(&match (field.is_stable, is_bcrypt(&field.text)) {
                (true, _) => json!(field.text),
                (false, true) => fixed_secrets.clone(),
                (false, false) => Value::Null,
            });
            marks
                .entry(field.at)
                .or_default()
                .derived
                .insert(pointer, digest);
        }
    }
    marks
}

/// Helm creates such a hook once. A placement applies it in every event.
fn is_install_only(object: &Value) -> bool {
    let Some(events) = annotation(object, HELM_HOOK) else {
        return false;
    };
    let hook = Hook::in_manifest(&Manifest::of_snapshot(object.clone()));
    hook.is_some_and(|it| !it.is_transient()) && !words(events).any(|it| it.ends_with("-upgrade"))
}

fn stored(object: &Value) -> Value {
    let mut object = object.clone();
    fields::store_strings(&mut object);
    object
}

fn is_bcrypt(text: &str) -> bool {
    ["$2a$", "$2b$", "$2y$"].iter().any(|it| text.contains(it))
}

/// The data of all Secrets that is not random. A password hash may be made from it.
fn fixed_secrets(objects: &[Value], random: &[Random]) -> Value {
    let secrets = objects
        .iter()
        .enumerate()
        .filter(|(_, it)| fields::is_secret(it));
    let texts = secrets.flat_map(|(at, secret)| {
        let secret = stored(secret);
        let is_fixed = |pointer: &String| {
            pointer.starts_with("/data/")
                && !random
                    .iter()
                    .any(|it| it.at == at && it.pointer == *pointer)
        };
        Vec::from_iter(
            leaves(&secret)
                .into_keys()
                .filter(is_fixed)
                .map(|it| fields::text(&secret, &it)),
        )
    });
    texts.collect()
}

#[cfg(test)]
mod tests;
