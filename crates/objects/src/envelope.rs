//! Unpacks envelopes. The hub places the manifests in an envelope, not the envelope itself.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use serde_json::Value;
use windlass_api::names::{is_hub_namespace, is_reserved_namespace};
use windlass_api::placement::{EnvelopeIdentifier, EnvelopeType};
use windlass_api::registry::keys;
use windlass_api::{CLUSTER_GROUP, PLACEMENT_GROUP, class};
use windlass_migrate::snapshot::Edition;

use crate::app_overrides::{AppOverride, is_override};
use crate::error::describe;
use crate::fields::{annotation, app_of, is_vouched};
use crate::object::{ObjectId, is_cluster_scoped};
use crate::variants::is_table;
use crate::{hooks, replicas};

/// The manifests of a snapshot, with its envelopes unpacked.
#[derive(Clone, Debug, Default)]
pub struct Opened {
    /// All manifests in order. Each envelope is replaced by its manifests, sorted by key.
    pub parts: Vec<OpenedPart>,
    /// Errors in envelopes, in order. Each names the envelope and the key. Any error blocks the whole snapshot.
    pub problems: Vec<String>,
}

/// A manifest, and the envelope that contains it.
#[derive(Clone, Debug)]
pub struct OpenedPart {
    /// The manifest's content.
    pub object: Value,
    /// Index of the input object, or of its envelope.
    pub source: usize,
    /// The envelope that contains the manifest, if any.
    pub envelope: Option<Arc<EnvelopeIdentifier>>,
    /// If the manifest is a duplicate, the location of the original. Clusters reject duplicates and apply the rest.
    pub duplicate_of: Option<String>,
    /// Why the manifest is never placed, if the caller's `refuses` function rejected it.
    pub refused: Option<String>,
}

/// Extracts the manifests from the envelopes among `objects`.
///
/// | in | rejected |
/// |---|---|
/// | any envelope | a name of 64 characters or more; an envelope, or any other object in the hub's own API groups, except for an app's overrides |
/// | ClusterResourceEnvelope | an object with a namespace; a namespaced kind |
/// | ClusterResourceEnvelope from an Addon or from `windlass place` | an object of a namespaced kind without a namespace; the hub's own namespaces |
/// | ResourceEnvelope | an object without a namespace, or not in the envelope's; a cluster-scoped kind |
///
/// These manifests don't block the others: duplicates (in any API version), manifests without apiVersion, kind or name,
/// and manifests for which `refuses` returns a reason.
///
/// If an envelope has the same object under several keys, the last key wins, as in KubeFleet.
///
/// Only the scope of built-in kinds is checked here. The member cluster reports a wrong scope for other kinds.
#[must_use]
pub fn open(objects: Vec<Value>, refuses: &dyn Fn(&Value) -> Option<String>) -> Opened {
    let mut opened = Opened::default();
    let mut seen: HashMap<String, String> = HashMap::new();
    for object in &objects {
        if kind_of(object).is_none() {
            seen.insert(
                versionless_key(&ObjectId::of(object)),
                "the placement itself".into(),
            );
        }
    }
    for (source, object) in objects.into_iter().enumerate() {
        let Some(type_) = kind_of(&object) else {
            opened.parts.push(OpenedPart {
                object,
                source,
                envelope: None,
                duplicate_of: None,
                refused: None,
            });
            continue;
        };
        let id = ObjectId::of(&object);
        let envelope = Arc::new(EnvelopeIdentifier {
            name: id.name.to_owned(),
            namespace: id.namespace.map(str::to_owned),
            type_: Some(type_),
        });
        unpack(&envelope, source, object, refuses, &mut seen, &mut opened);
    }
    opened
}

/// Reverses the order of the entries that contain the same object. All other entries keep their positions.
fn reverse_duplicate_entries(entries: &mut [(String, Value)]) {
    let mut positions: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for (at, (_, manifest)) in entries.iter().enumerate() {
        let id = ObjectId::of(manifest);
        if !id.name.is_empty() {
            positions.entry(versionless_key(&id)).or_default().push(at);
        }
    }
    for same in positions.values() {
        let pairs = same.iter().zip(same.iter().rev());
        for (front, back) in pairs.take(same.len() / 2) {
            entries.swap(*front, *back);
        }
    }
}

/// Returns the IDs of the selected objects, with each envelope replaced by its manifests. Does not validate envelopes.
#[must_use]
pub fn placed<'a>(selected: impl Iterator<Item = &'a Value>) -> Vec<ObjectId<'a>> {
    selected
        .flat_map(manifests_or_self)
        .map(ObjectId::of)
        .collect()
}

/// The manifests that an envelope places, or else the object itself.
pub fn manifests_or_self(object: &Value) -> impl Iterator<Item = &Value> {
    let is_envelope = is_envelope(object);
    let data = object["data"].as_object().filter(|_| is_envelope);
    let own = Some(object).filter(|_| !is_envelope);
    let inner = data.into_iter().flat_map(|it| it.values());
    inner.filter(|it| !is_override(it)).chain(own)
}

/// Counts the envelopes among the selected objects.
#[must_use]
pub fn envelopes<'a>(selected: impl Iterator<Item = &'a Value>) -> usize {
    selected.filter(|object| kind_of(object).is_some()).count()
}

/// Whether an object is an envelope whose Deployments can be divided. An Addon's is not: its variants have different
/// totals, and its status knows a render by the envelope's exact content.
#[must_use]
pub fn is_divisible_envelope(object: &Value, edition: Edition) -> bool {
    let is_written = kind_of(object).is_some() && !is_vouched(object);
    app_of(object).is_some() || is_written && edition.divides_in_written_envelopes()
}

fn unpack(
    envelope: &Arc<EnvelopeIdentifier>,
    source: usize,
    mut object: Value,
    refuses: &dyn Fn(&Value) -> Option<String>,

    seen: &mut HashMap<String, String>,
    opened: &mut Opened,
) {
    // The name is used as a label value. Older envelopes were not validated for that length limit.
    if envelope.name.len() >= 64 {
        opened.problems.push(format!(
            "the name of {} has {} characters, but must have fewer than 64",
            describe(envelope),
            envelope.name.len()
        ));
        return;
    }
    let (is_vouched, app) = (is_vouched(&object), app_of(&object).map(str::to_owned));
    let data = object.get_mut("data").map(Value::take);
    let Some(Value::Object(data)) = data else {
        opened
            .problems
            .push(format!("{} has no data", describe(envelope)));
        return;
    };
    let mut entries: Vec<_> = data.into_iter().collect();
    entries.sort_by(|a, b| a.0.cmp(&b.0));
    reverse_duplicate_entries(&mut entries);
    for (name, mut manifest) in entries {
        hooks::resolve_generate_name(&mut manifest);
        if let Some(app) = &app {
            replicas::label_if_divided(&mut manifest, app);
        }
        let id = ObjectId::of(&manifest);
        let is_table = is_vouched && is_table(&manifest);
        let is_excused = is_table || is_vouched && is_allowed_in_any_namespace(envelope, &id);
        let is_override = app.is_some() && is_override(&manifest);
        let fault = match is_override {
            true => AppOverride::read(&manifest, envelope.namespace.as_deref(), is_vouched).err(),
            false => enveloped_object_error(envelope, &id).filter(|_| !is_excused),
        };
        let refused = refuses(&manifest).filter(|_| !is_table && !is_override);
        let mut duplicate_of = None;
        if fault.is_none() && refused.is_none() && !id.name.is_empty() {
            // Each variant has its own form of an object.
            let variants = annotation(&manifest, keys::ADDON_VARIANTS).filter(|_| is_vouched);
            let key =
                versionless_key(&id) + &variants.map(|it| format!(" {it}")).unwrap_or_default();
            duplicate_of = seen.get(&key).cloned();
            seen.entry(key)
                .or_insert_with(|| format!("{}, key {name:?}", describe(envelope)));
        }
        match fault {
            Some(why) => opened
                .problems
                .push(format!("{}, key {name:?}: {why}", describe(envelope))),
            None => opened.parts.push(OpenedPart {
                object: manifest,
                source,
                envelope: Some(Arc::clone(envelope)),
                duplicate_of,
                refused,
            }),
        }
    }
}

/// The groups of the kinds that only the hub uses.
const HUB_GROUPS: [&str; 3] = [PLACEMENT_GROUP, CLUSTER_GROUP, class::GROUP];

fn enveloped_object_error(envelope: &EnvelopeIdentifier, id: &ObjectId<'_>) -> Option<String> {
    if HUB_GROUPS.contains(&id.group) {
        return Some(format!(
            "{id} is of a kind that only the hub uses, so it can't be placed"
        ));
    }
    let scope = is_cluster_scoped(id.group, id.kind);
    match &envelope.namespace {
        None => match (id.namespace, scope) {
            (Some(_), _) | (None, Some(false)) => Some(format!(
                "{id} is namespaced, but a ClusterResourceEnvelope can contain only cluster-scoped objects; {}",
                match id.namespace.filter(|it| is_reserved_namespace(it)) {
                    Some(reserved) => reserved_namespace_advice(reserved),
                    None => "use a ResourceEnvelope in its namespace".to_owned(),
                }
            )),
            (None, _) => None,
        },
        Some(_) if scope == Some(true) => Some(format!(
            "{id} is cluster-scoped; use a ClusterResourceEnvelope"
        )),
        Some(own) => match id.namespace {
            Some(namespace) if namespace == own => None,
            Some(_) => Some(format!(
                "{id} must be in the namespace of the envelope, {own}"
            )),
            None => Some(format!(
                "{id} has no namespace; set metadata.namespace to the envelope's, {own}"
            )),
        },
    }
}

/// How to place objects in a reserved namespace, for the end of a message.
#[must_use]
pub fn reserved_namespace_advice(namespace: &str) -> String {
    match is_hub_namespace(namespace) {
        true => "the hub itself uses that namespace, so use another one".to_owned(),
        false => format!(
            "an administrator can place objects in {namespace} with: windlass place NAME -f FILES \
             --reserved-namespaces {namespace}"
        ),
    }
}

/// Whether a ClusterResourceEnvelope that the hub vouches for may contain this namespaced object. That is the only way
/// into reserved namespaces, which no placement can select.
fn is_allowed_in_any_namespace(envelope: &EnvelopeIdentifier, id: &ObjectId<'_>) -> bool {
    let is_own = HUB_GROUPS.contains(&id.group);
    let is_placed = |name: &str| !name.is_empty() && !is_hub_namespace(name);
    envelope.namespace.is_none()
        && !is_own
        && id.namespace.is_some_and(is_placed)
        && is_cluster_scoped(id.group, id.kind) != Some(true)
}

pub(crate) fn is_envelope(object: &Value) -> bool {
    kind_of(object).is_some()
}

fn kind_of(object: &Value) -> Option<EnvelopeType> {
    let id = ObjectId::of(object);
    match (id.group, id.kind) {
        (PLACEMENT_GROUP, "ClusterResourceEnvelope") => Some(EnvelopeType::ClusterResourceEnvelope),
        (PLACEMENT_GROUP, "ResourceEnvelope") => Some(EnvelopeType::ResourceEnvelope),
        _ => None,
    }
}

/// Returns a key that identifies an object regardless of its API version.
fn versionless_key(id: &ObjectId<'_>) -> String {
    let namespace = id.namespace.unwrap_or_default();
    format!("{}/{}/{namespace}/{}", id.group, id.kind, id.name)
}
