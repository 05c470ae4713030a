//! Packs rendered objects into envelopes. This module is pure.
//!
//! Namespaced objects go into ResourceEnvelopes in their namespace, if the placement can select that on the hub. All
//! others go into ClusterResourceEnvelopes, which need no namespace there:
//!
//! | the object's namespace | why the placement doesn't select it |
//! |---|---|
//! | is reserved | no placement can |
//! | is among the objects | it would be placed twice |
//! | is not the release's, and the hub creates the placement | it belongs to somebody else, on the hub and on the clusters |
//!
//! An envelope that would exceed 800 KiB or 50 objects is split by a hash of each object's group, kind and name.
//! Objects whose first bit is 0 stay, and the others move to a new envelope. If needed, each half is split again by the
//! next bit. So adding, removing or resizing an object moves other objects only when an envelope is split or merged,
//! which keeps rollouts small.
//!
//! The first envelope of the Addon `web` is `web-0`. Splitting it by the first bit creates `web-1`. Splitting by the
//! second bit creates `web-2` from `web-0`, and `web-3` from `web-1`. Names of different Addons can't collide, because
//! the part after the last hyphen is always the number.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use serde_json::{Value, json};
use windlass_api::names::{is_hub_namespace, is_reserved_namespace};
use windlass_api::raw::stored_size;
use windlass_api::registry::keys;
use windlass_api::registry::keys::ADDON_VOUCHED;
use windlass_api::text::start_chars;
use windlass_api::{PLACEMENT_GROUP, STORAGE_VERSION, addon};
use windlass_objects::fields::annotation;
use windlass_objects::{ObjectId, open};
use windlass_status::Digest;

use crate::render_error::{RenderError, RenderFault};

/// Maximum size of an envelope as compact JSON, in bytes.
pub(crate) const LARGEST: usize = 800 * 1024;
/// Maximum size of an app's envelope with several objects. A client-side `kubectl apply` can record 256 KiB.
const LARGEST_OF_APP: usize = 240 * 1024;
/// Maximum number of objects in one envelope.
pub(crate) const MOST: usize = 50;
/// The part of [`LARGEST`] that is reserved for fields other than `data`.
const FRAME: usize = 4 * 1024;
/// Maximum length of an envelope's name, which is used as a label value.
const LONGEST_NAME: usize = 63;
/// The length of the name's suffix: a hyphen and a 32-bit number.
const NUMBER: usize = 11;
/// Maximum number of times that an envelope can be split.
const BITS: u32 = 32;
/// Maximum length of a key. Longer keys are truncated and get a hash suffix.
const LONGEST_KEY: usize = 200;

/// A ResourceEnvelope or ClusterResourceEnvelope with some of the objects of a render.
#[derive(Clone, Debug, PartialEq)]
pub struct Envelope {
    /// The namespace of a ResourceEnvelope, or `None` for a ClusterResourceEnvelope.
    pub namespace: Option<String>,
    /// The Addon's name, shortened if needed, followed by a hyphen and a number.
    pub name: String,
    /// The objects by key. Keys consist of letters, digits, `.`, `-` and `_`.
    pub data: BTreeMap<String, Value>,
}

/// The metadata that all envelopes of a render share.
#[derive(Clone, Debug, PartialEq)]
pub struct Mark {
    /// The name of the Addon.
    pub addon: String,
    /// The digest of the render's inputs.
    pub render: Digest,
    /// The owner reference to the Addon.
    pub owner: OwnerReference,
}

impl Envelope {
    /// Returns the envelope's Kubernetes kind.
    #[must_use]
    pub const fn kind(&self) -> &'static str {
        match self.namespace {
            None => "ClusterResourceEnvelope",
            Some(_) => "ResourceEnvelope",
        }
    }

    /// Builds the object to write. `parts` is the total number of envelopes in the render.
    #[must_use]
    pub fn object(&self, mark: &Mark, parts: usize) -> Value {
        let mut object = self.to_selected_object();
        let metadata = json!({
            "name": self.name,
            "labels": { keys::ADDON: addon_label(&mark.addon) },
            "annotations": {
                keys::ADDON_RENDER: mark.render.to_string(),
                keys::ADDON_PARTS: parts.to_string(),
            },
            "ownerReferences": [mark.owner],
        });
        object["metadata"] = metadata;
        if let Some(namespace) = &self.namespace {
            object["metadata"]["namespace"] = namespace.as_str().into();
        }
        object
    }

    /// Builds the envelope as a placement sees it, with the annotation that marks it as rendered by the hub.
    #[must_use]
    pub fn to_selected_object(&self) -> Value {
        json!({
            "apiVersion": format!("{PLACEMENT_GROUP}/{STORAGE_VERSION}"),
            "kind": self.kind(),
            "metadata": {
                "name": self.name, "namespace": self.namespace, "annotations": {ADDON_VOUCHED: ""},
            },
            "data": self.data,
        })
    }
}

/// The hub's restrictions on what an Addon may place, in addition to the rules for all envelopes.
pub struct Rules<'a> {
    /// Returns the reason if an object must be rejected.
    pub refuses: &'a dyn Fn(&Value) -> Option<String>,
    /// Whether a namespace is reserved, in addition to those that always are.
    pub is_reserved: &'a dyn Fn(&str) -> bool,
    /// Reserved namespaces that this Addon is allowed to write to.
    pub permitted: &'a [String],
}

impl Rules<'_> {
    fn reserves_namespace(&self, namespace: &str) -> bool {
        is_reserved_namespace(namespace) || (self.is_reserved)(namespace)
    }

    fn permits_namespace(&self, namespace: &str) -> bool {
        !is_hub_namespace(namespace) && self.permitted.iter().any(|name| name == namespace)
    }
}

/// Packs an Addon's objects into envelopes. The result doesn't depend on the order of the objects.
/// ClusterResourceEnvelopes come first, then ResourceEnvelopes by namespace.
///
/// # Errors
/// If an object can't be placed, appears twice with different content, or is too large for an envelope. The error names
/// the object.
pub fn pack(
    addon: &str,
    objects: Vec<Value>,
    rules: &Rules<'_>,
) -> Result<Vec<Envelope>, RenderError> {
    let ids = objects.iter().map(ObjectId::of);
    let namespaces = ids.filter(|it| (it.group, it.kind) == ("", "Namespace"));
    let rendered = BTreeSet::from_iter(namespaces.map(|it| it.name.to_owned()));
    pack_selecting(addon, objects, rules, &|it| !rendered.contains(it))
}

/// As [`pack`], for a placement that selects no other namespace on the hub than the `release`'s.
///
/// # Errors
/// See [`pack`].
pub fn pack_for_namespace(
    addon: &str,
    objects: Vec<Value>,
    rules: &Rules<'_>,
    release: &str,
) -> Result<Vec<Envelope>, RenderError> {
    pack_selecting(addon, objects, rules, &|it| it == release)
}

fn pack_selecting(
    addon: &str,
    objects: Vec<Value>,
    rules: &Rules<'_>,
    is_selected: &dyn Fn(&str) -> bool,
) -> Result<Vec<Envelope>, RenderError> {
    if let Some(why) = rejection_reason(&objects, rules) {
        return Err(RenderError::new(RenderFault::ObjectRejected, why));
    }
    let mut by_namespace: BTreeMap<Option<String>, BTreeMap<String, EnvelopeItem>> =
        BTreeMap::new();
    for object in objects {
        let id = ObjectId::of(&object);
        let is_reserved = id
            .namespace
            .is_some_and(|name| rules.reserves_namespace(name));
        let namespace = id.namespace.filter(|it| !is_reserved && is_selected(it));
        let mut item = EnvelopeItem::of(&object, &id, namespace.is_none())?;
        // A chart may render one name in many namespaces, and only the key has the namespace.
        if namespace != id.namespace && !is_reserved {
            item.bits = short_digest(&item.key);
        }
        let is_crd = id.kind == "CustomResourceDefinition";
        let namespace = namespace.map(str::to_owned);
        let description = id.to_string();
        let item = EnvelopeItem { object, ..item };
        let items = by_namespace.entry(namespace).or_default();
        let Some(first) = items.get(&item.key) else {
            items.insert(item.key.clone(), item);
            continue;
        };
        // Charts often repeat the CRDs of their subcharts. If the copies differ, Helm installs the first.
        if !is_crd && first.object != item.object {
            return Err(RenderError::new(
                RenderFault::ObjectRejected,
                format!("the chart renders {description} twice, with different content"),
            ));
        }
    }
    let (base, mut envelopes) = (format!("{}-", envelope_name_prefix(addon)), Vec::new());
    for (namespace, items) in by_namespace {
        envelopes.extend(fill_envelopes(
            &base,
            namespace.as_deref(),
            items.into_values().collect(),
            LARGEST,
        )?);
    }
    validate_envelopes(&envelopes, rules)?;
    Ok(envelopes)
}

/// Packs the different objects of an app into envelopes of one kind: ResourceEnvelopes if there is a `namespace`. Their
/// names, such as `web-part0`, can't be those of an Addon's.
///
/// # Errors
/// An object is too large for an envelope.
pub fn pack_app(
    app: &str,
    namespace: Option<&str>,
    objects: Vec<Value>,
) -> Result<Vec<Envelope>, RenderError> {
    let mut items = Vec::with_capacity(objects.len());
    for object in objects {
        let item = EnvelopeItem::of(&object, &ObjectId::of(&object), namespace.is_none())?;
        // The key has the namespace, so many objects of one name can be split.
        let bits = short_digest(&item.key);
        items.push(EnvelopeItem {
            bits,
            object,
            ..item
        });
    }
    let base = truncate_with_hash(app, LONGEST_NAME - NUMBER - "part".len());
    fill_envelopes(&format!("{base}-part"), namespace, items, LARGEST_OF_APP)
}

/// Checks one object for [`pack_app`].
///
/// # Errors
/// It is too large for an envelope.
pub fn check_size(object: &Value) -> Result<(), RenderError> {
    EnvelopeItem::of(object, &ObjectId::of(object), true).map(drop)
}

fn fill_envelopes(
    prefix: &str,
    namespace: Option<&str>,
    items: Vec<EnvelopeItem>,
    largest: usize,
) -> Result<Vec<Envelope>, RenderError> {
    let mut leaves = Vec::new();
    split_by_hash(items, largest, 0, 0, &mut leaves)?;
    leaves.sort_unstable_by_key(|(number, _)| *number);
    let envelopes = leaves.into_iter().map(|(number, items)| Envelope {
        namespace: namespace.map(str::to_owned),
        name: format!("{prefix}{number}"),
        data: items
            .into_iter()
            .map(|item| (item.key, item.object))
            .collect(),
    });
    Ok(envelopes.collect())
}

/// Returns the value of [`keys::ADDON`]: the Addon's name, shortened if it is too long for a label.
#[must_use]
pub(crate) fn addon_label(addon: &str) -> String {
    truncate_with_hash(addon, LONGEST_NAME)
}

struct EnvelopeItem {
    key: String,
    bits: u32,
    size: usize,
    object: Value,
}

impl EnvelopeItem {
    /// Computes all fields except `object`, which the caller sets. `is_mixed`: the envelope is for any namespace.
    fn of(object: &Value, id: &ObjectId<'_>, is_mixed: bool) -> Result<Self, RenderError> {
        let mut key = envelope_data_key(id, id.namespace.filter(|_| is_mixed));
        let mut called = format!("{}/{}/{}", id.group, id.kind, id.name);
        // Each variant has its own form of an object.
        if let Some(variants) = annotation(object, keys::ADDON_VARIANTS) {
            key = format!("{key}_v{:08x}", short_digest(variants));
            called = format!("{called}/{variants}");
        }
        let size = stored_size(object) + key.len() + "\"\":,".len();
        if size > LARGEST - FRAME {
            return Err(RenderError::new(
                RenderFault::ObjectTooLarge,
                format!(
                    "{id} has {} KiB, but an object must be smaller than {} KiB to be placed",
                    size / 1024,
                    (LARGEST - FRAME) / 1024
                ),
            ));
        }
        Ok(Self {
            bits: short_digest(&called),
            key,
            size,
            object: Value::Null,
        })
    }
}

/// Splits the items recursively until each group fits in an envelope. A group's number consists of the hash bits that
/// its items share, with the first bit as the lowest.
fn split_by_hash(
    items: Vec<EnvelopeItem>,
    largest: usize,
    depth: u32,
    number: u32,
    leaves: &mut Vec<(u32, Vec<EnvelopeItem>)>,
) -> Result<(), RenderError> {
    let size: usize = items.iter().map(|item| item.size).sum();
    if items.len() <= 1 || items.len() <= MOST && size <= largest - FRAME {
        if !items.is_empty() {
            leaves.push((number, items));
        }
        return Ok(());
    }
    if depth == BITS {
        let what = "some objects of the chart have the same 32-bit digest; rename one";
        return Err(RenderError::new(RenderFault::ObjectRejected, what));
    }
    let (go, stay): (Vec<_>, Vec<_>) = items
        .into_iter()
        .partition(|item| item.bits >> depth & 1 == 1);
    split_by_hash(stay, largest, depth + 1, number, leaves)?;
    split_by_hash(go, largest, depth + 1, number | 1 << depth, leaves)
}

fn rejection_reason(objects: &[Value], rules: &Rules<'_>) -> Option<String> {
    let ids = || objects.iter().map(ObjectId::of);
    if let Some(id) = ids().find(|it| it.group == addon::GROUP) {
        return Some(format!(
            "{id} is of a kind that only the hub uses, so it can't be placed"
        ));
    }
    let refused = |name: &&str| rules.reserves_namespace(name) && !rules.permits_namespace(name);
    let (id, namespace) = ids().find_map(|it| Some((it, it.namespace.filter(refused)?)))?;
    // One change of the Addon must be enough.
    let all = BTreeSet::from_iter(ids().filter_map(|it| it.namespace.filter(refused)));
    let all = Vec::from_iter(all.into_iter().filter(|it| !is_hub_namespace(it)));
    let permit = match (is_hub_namespace(namespace), all.as_slice()) {
        (true, _) => String::new(),
        (false, [_]) => "allow it in spec.reservedNamespaces, or ".to_owned(),
        (false, all) => format!(
            "allow {} in spec.reservedNamespaces, or ",
            all.join(" and ")
        ),
    };
    Some(format!(
        "{id}: namespace {namespace} is reserved; {permit}choose another one if the chart has a value for it"
    ))
}

/// Validates the envelopes with the code that opens them for delivery, so that the rules exist in only one place.
fn validate_envelopes(envelopes: &[Envelope], rules: &Rules<'_>) -> Result<(), RenderError> {
    let objects = envelopes.iter().map(Envelope::to_selected_object).collect();
    let opened = open(objects, rules.refuses);
    // One rejected object fails the whole Addon.
    let refused = opened.parts.into_iter().filter_map(|part| part.refused);
    let problems: Vec<String> = opened.problems.into_iter().chain(refused).collect();
    let Some(first) = problems.first() else {
        return Ok(());
    };
    let more = match problems.len() - 1 {
        0 => String::new(),
        more => format!(" (and {more} more)"),
    };
    let what = format!("the chart renders objects that can't be placed: {first}{more}");
    Err(RenderError::new(RenderFault::ObjectRejected, what))
}

/// Builds an object's key: `kind.group_name`, or `kind_name` in the core group, or `kind.group_namespace_name` if a
/// namespace is given. This is unambiguous, because kinds, groups and namespaces contain no underscores.
fn envelope_data_key(id: &ObjectId<'_>, namespace: Option<&str>) -> String {
    let kind = id.kind.to_lowercase();
    let dot = if id.group.is_empty() { "" } else { "." };
    let namespace = namespace.map(|name| format!("{name}_")).unwrap_or_default();
    let whole = format!("{kind}{dot}{}_{namespace}{}", id.group, id.name);
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-');
    // Names can contain other characters, as in the Role `system:reader`.
    if id.name.chars().all(plain) && whole.len() <= LONGEST_KEY {
        return whole;
    }
    let replaced: String = whole
        .chars()
        .map(|c| if plain(c) || c == '_' { c } else { '-' })
        .take(LONGEST_KEY)
        .collect();
    format!("{replaced}_{:08x}", short_digest(&whole))
}

fn envelope_name_prefix(addon: &str) -> String {
    truncate_with_hash(addon, LONGEST_NAME - NUMBER)
}

/// Truncates a long name and appends its hash, so that different names stay different.
fn truncate_with_hash(name: &str, longest: usize) -> String {
    if name.len() <= longest {
        return name.to_owned();
    }
    let tail = format!("-{:08x}", short_digest(name));
    let head = start_chars(name, longest - tail.len());
    format!("{}{tail}", head.trim_end_matches(['-', '.']))
}

fn short_digest(text: &str) -> u32 {
    let digest = Digest::of_bytes(text.as_bytes()).to_string();
    // The first 8 hexadecimal digits are 32 bits.
    let digits = digest.get(..8).unwrap_or_default();
    u32::from_str_radix(digits, 16).unwrap_or_default()
}

#[cfg(test)]
mod tests;
