//! Objects packed into envelopes. Pure.
//!
//! Cluster-scoped objects go into ClusterResourceEnvelopes, the others into ResourceEnvelopes of their namespace. Objects
//! for a reserved namespace, which no placement selects, go into ClusterResourceEnvelopes, too. Where one would be
//! larger than 800 KiB, or hold more than 50 objects, its objects are divided by a digest of what they are called:
//! those with a 0 as its first bit stay, the others go into another one; and each of the two by the second bit again,
//! if need be. So an object that comes, goes or grows moves others only where an envelope has to be divided or no
//! longer has to: what is rolled out anew stays small.
//!
//! The envelope of an Addon `web` is `web-0`; the one that is divided off it by the first bit is `web-1`, by
//! the second `web-2` (off `web-1`: `web-3`), and so on. No two Addons can come to the same name: what stands
//! behind the last hyphen is always the number.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use serde_json::{Map, Value, json};
use windlass_api::collections::CollectMap;
use windlass_api::names::{is_hub_namespace, is_reserved_namespace};
use windlass_api::raw::stored_size;
use windlass_api::text::start_chars;
use windlass_api::{PLACEMENT_GROUP, STORAGE_VERSION, addon, labels};
use windlass_render::{ObjectId, open};
use windlass_status::Digest;

use crate::render_error::{RenderError, RenderFault};

/// Largest envelope, as compact JSON, in bytes.
pub const LARGEST: usize = 800 * 1024;
/// Most objects in one envelope.
pub const MOST: usize = 50;
/// What everything but `data` may take of [`LARGEST`].
const FRAME: usize = 4 * 1024;
/// Longest name of an envelope: it becomes the value of a label.
const LONGEST_NAME: usize = 63;
/// What a hyphen and a number of 32 bits take of it.
const NUMBER: usize = 11;
/// How often an envelope can be divided.
const BITS: u32 = 32;
/// Longest key that is taken from a name as it is.
const LONGEST_KEY: usize = 200;

/// An envelope.
#[derive(Clone, Debug, PartialEq)]
pub struct Envelope {
    /// Namespace of a ResourceEnvelope; none for a ClusterResourceEnvelope.
    pub namespace: Option<String>,
    /// Name.
    pub name: String,
    /// The objects. Keys are made of letters, digits, `.`, `-` and `_`.
    pub data: BTreeMap<String, Value>,
}

/// What all envelopes of a render carry.
#[derive(Clone, Debug, PartialEq)]
pub struct Mark {
    /// Name of the Addon.
    pub addon: String,
    /// Digest of what the render depends on.
    pub render: Digest,
    /// The Addon.
    pub owner: OwnerReference,
}

impl Envelope {
    /// Its kind.
    #[must_use]
    pub const fn kind(&self) -> &'static str {
        match self.namespace {
            None => "ClusterResourceEnvelope",
            Some(_) => "ResourceEnvelope",
        }
    }

    /// The object to write; `parts` is how many envelopes the render has in all.
    #[must_use]
    pub fn object(&self, mark: &Mark, parts: usize) -> Value {
        let mut object = self.bare();
        let metadata = json!({
            "name": self.name,
            "labels": { labels::ADDON: addon_label(&mark.addon) },
            "annotations": {
                labels::ADDON_RENDER: mark.render.to_string(),
                labels::ADDON_PARTS: parts.to_string(),
            },
            "ownerReferences": [mark.owner],
        });
        object["metadata"] = metadata;
        if let Some(namespace) = &self.namespace {
            object["metadata"]["namespace"] = namespace.as_str().into();
        }
        object
    }

    /// As a placement has it once the hub vouches for it.
    fn bare(&self) -> Value {
        let data: Map<_, _> = self.data.clone().into_iter().collect();
        json!({
            "apiVersion": format!("{PLACEMENT_GROUP}/{STORAGE_VERSION}"),
            "kind": self.kind(),
            "metadata": {
                "name": self.name, "namespace": self.namespace, "annotations": {labels::ADDON_VOUCHED: ""},
            },
            "data": data,
        })
    }
}

/// What the hub refuses to place, besides what no envelope may hold.
pub struct Rules<'a> {
    /// Why an object is refused, if it is.
    pub refuses: &'a dyn Fn(&Value) -> Option<String>,
    /// Whether nothing is placed into a namespace, besides the reserved ones.
    pub is_reserved: &'a dyn Fn(&str) -> bool,
    /// Reserved namespaces that the Addon may write to all the same.
    pub permitted: &'a [String],
}

impl Rules<'_> {
    fn reserves(&self, namespace: &str) -> bool {
        is_reserved_namespace(namespace) || (self.is_reserved)(namespace)
    }

    fn permits(&self, namespace: &str) -> bool {
        !is_hub_namespace(namespace) && self.permitted.iter().any(|name| name == namespace)
    }
}

/// Packs the objects of a render of the Addon of that name. The same objects come to the same envelopes,
/// whatever order they are in. Those of the cluster come first, then namespace by namespace.
///
/// # Errors
/// For an object that can't be placed, is there twice in different forms, or is larger than an envelope: it is named.
pub fn pack(
    addon: &str,
    objects: Vec<Value>,
    rules: &Rules<'_>,
) -> Result<Vec<Envelope>, RenderError> {
    let mut by_namespace: BTreeMap<Option<String>, BTreeMap<String, Item>> = BTreeMap::new();
    for object in objects {
        let id = ObjectId::of(&object);
        if let Some(why) = refusal(&id, rules) {
            return Err(RenderError::new(RenderFault::ObjectRejected, why));
        }
        let is_reserved = id.namespace.is_some_and(|name| rules.reserves(name));
        let item = Item::of(&object, &id, is_reserved)?;
        let is_crd = id.kind == "CustomResourceDefinition";
        let namespace = id.namespace.filter(|_| !is_reserved).map(str::to_owned);
        let description = id.to_string();
        let item = Item { object, ..item };
        let items = by_namespace.entry(namespace).or_default();
        let Some(first) = items.get(&item.key) else {
            items.insert(item.key.clone(), item);
            continue;
        };
        // Charts share CRDs with their subcharts. Of different ones, Helm installs the first.
        if !is_crd && first.object != item.object {
            return Err(RenderError::new(
                RenderFault::ObjectRejected,
                format!("the chart renders {description} twice, with different content"),
            ));
        }
    }
    let base = base(addon);
    let mut envelopes = Vec::new();
    for (namespace, items) in by_namespace {
        let mut leaves = Vec::new();
        divide(items.into_values().collect(), 0, 0, &mut leaves)?;
        leaves.sort_unstable_by_key(|(number, _)| *number);
        envelopes.extend(leaves.into_iter().map(|(number, items)| {
            Envelope {
                namespace: namespace.clone(),
                name: format!("{base}-{number}"),
                data: items
                    .into_iter()
                    .map(|item| (item.key, item.object))
                    .collect_map(),
            }
        }));
    }
    check(&envelopes, rules)?;
    Ok(envelopes)
}

/// The value of [`labels::ADDON`] for an Addon: its name, cut if it is too long for a label.
#[must_use]
pub fn addon_label(addon: &str) -> String {
    shortened(addon, LONGEST_NAME)
}

struct Item {
    key: String,
    bits: u32,
    size: usize,
    object: Value,
}

impl Item {
    /// All but the object itself.
    fn of(object: &Value, id: &ObjectId<'_>, is_reserved: bool) -> Result<Self, RenderError> {
        let key = key(id, id.namespace.filter(|_| is_reserved));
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
        let called = format!("{}/{}/{}", id.group, id.kind, id.name);
        Ok(Self {
            bits: short_digest(&called),
            key,
            size,
            object: Value::Null,
        })
    }
}

/// The leaves that items come to, each with its number: the bits that all of it share, the first bit lowest.
fn divide(
    items: Vec<Item>,
    depth: u32,
    number: u32,
    leaves: &mut Vec<(u32, Vec<Item>)>,
) -> Result<(), RenderError> {
    let size: usize = items.iter().map(|item| item.size).sum();
    if items.len() <= MOST && size <= LARGEST - FRAME {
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
    divide(stay, depth + 1, number, leaves)?;
    divide(go, depth + 1, number | 1 << depth, leaves)
}

fn refusal(id: &ObjectId<'_>, rules: &Rules<'_>) -> Option<String> {
    if id.group == addon::GROUP {
        return Some(format!(
            "{id} is of a kind that only the hub uses, so it can't be placed"
        ));
    }
    let refused = |name: &&str| rules.reserves(name) && !rules.permits(name);
    let namespace = id.namespace.filter(refused)?;
    let permit = if is_hub_namespace(namespace) {
        ""
    } else {
        "allow it in spec.reservedNamespaces, or "
    };
    Some(format!(
        "{id}: namespace {namespace} is reserved; {permit}choose another one if the chart has a value for it"
    ))
}

/// Opens the envelopes as it will be done for the clusters, so that there is one place that knows what may
/// be in them.
fn check(envelopes: &[Envelope], rules: &Rules<'_>) -> Result<(), RenderError> {
    let objects = envelopes.iter().map(Envelope::bare).collect();
    let opened = open(objects, rules.refuses);
    // An Addon is placed as a whole, or not at all.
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

/// `kind.group_name`, or `kind_name` in the core group; with a namespace `kind.group_namespace_name`. No kind, group or
/// namespace holds an underscore.
fn key(id: &ObjectId<'_>, namespace: Option<&str>) -> String {
    let kind = id.kind.to_lowercase();
    let dot = if id.group.is_empty() { "" } else { "." };
    let namespace = namespace.map(|name| format!("{name}_")).unwrap_or_default();
    let whole = format!("{kind}{dot}{}_{namespace}{}", id.group, id.name);
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-');
    // Roles may be called `system:this`.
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

fn base(addon: &str) -> String {
    shortened(addon, LONGEST_NAME - NUMBER)
}

/// A name that fits, and is another one for another name.
fn shortened(name: &str, longest: usize) -> String {
    if name.len() <= longest {
        return name.to_owned();
    }
    let tail = format!("-{:08x}", short_digest(name));
    let head = start_chars(name, longest - tail.len());
    format!("{}{tail}", head.trim_end_matches(['-', '.']))
}

fn short_digest(text: &str) -> u32 {
    let digest = Digest::of_bytes(text.as_bytes()).to_string();
    // The first 8 of 64 hexadecimal digits.
    let digits = digest.get(..8).unwrap_or_default();
    u32::from_str_radix(digits, 16).unwrap_or_default()
}

#[cfg(test)]
mod tests;
