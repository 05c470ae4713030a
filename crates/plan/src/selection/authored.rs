//! Ensures that each field that an author wrote is either placed, or reported in the status as left out.
//!
//! The other rules remove a field by its name. This module compares their result with the object, and decides about
//! each field that is gone. Managed fields tell who wrote a field of a selected object. The contents of an envelope
//! never passed through the hub's API server, so their author wrote all of them.
//!
//! | a field that an author wrote | result |
//! |---|---|
//! | node ports, cluster IPs and IP families of a Service; the volume of a claim; further keys of a token's Secret | it is placed |
//! | a cluster IP that was only set by server-side apply, which also owns the address if it asked for `""` | it is reported |
//! | the node port of a port that `kubectl edit` or `kubectl patch` has added or renumbered | it is reported |
//! | an empty value; the status; what servers and tools record about an object | nothing is lost |
//! | any other | it is reported |

use std::fmt::Write as _;

use serde_json::Value;
use windlass_api::PLACEMENT_GROUP;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::pods::items;

use super::left_out::{LeftOut, Reason};
use super::rules::asks_for_token;
use super::sanitise::{ANNOTATIONS, METADATA, RESTORED, sanitise};
use super::written::{AuthorshipEvidence, ObjectPathSegment, Written};

/// The keys that a cluster fills into a service account token's Secret.
const OF_A_TOKEN: [&str; 4] = ["token", "ca.crt", "namespace", "service-ca.crt"];

/// A field that the rules have removed.
struct RemovedField<'a> {
    path: Vec<ObjectPathSegment<'a>>,
    value: &'a Value,
}

/// What happens to a removed field if an author wrote it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RemovedFieldAction {
    Placed,
    /// The field is placed only if the author clearly chose its value.
    Address,
    Reported(Reason),
}

/// Puts the fields that an author wrote back into the `placed` form of a `live` object. Returns those that stay on
/// the hub although a person wrote them.
pub fn restore(written: &Written, live: &Value, placed: &mut Value) -> Vec<(String, Reason)> {
    let addresses = [
        ObjectPathSegment::Field("spec"),
        ObjectPathSegment::Field("clusterIPs"),
    ];
    let mut left_out = Vec::new();
    for (field, action) in removed_fields(live, placed) {
        let evidence = written.authorship_evidence(live, &field.path);
        match action {
            _ if evidence == AuthorshipEvidence::None => {}
            // Nobody applies an empty list of addresses.
            RemovedFieldAction::Address
                if evidence == AuthorshipEvidence::Applied
                    && written.authorship_evidence(live, &addresses)
                        == AuthorshipEvidence::None =>
            {
                left_out.push((field.display_path(), Reason::UnclearAddress));
            }
            RemovedFieldAction::Placed if written.is_carried_over_node_port(live, &field.path) => {
                left_out.push((field.display_path(), Reason::UnclearPort));
            }
            RemovedFieldAction::Placed | RemovedFieldAction::Address => field.restore_into(placed),
            // Operators also write finalizers and certificates, so report only those that a person wrote.
            RemovedFieldAction::Reported(reason)
                if written.is_set_by_user_tool(live, &field.path) =>
            {
                left_out.push((field.display_path(), reason));
            }
            RemovedFieldAction::Reported(_) => {}
        }
    }
    left_out
}

/// Turns an object in an envelope into the form in which it is placed.
pub fn enveloped(object: &mut Value) {
    let written = may_have_restorable_fields(object).then(|| object.clone());
    sanitise(object);
    let Some(written) = written else { return };
    for (field, action) in removed_fields(&written, object) {
        if !matches!(action, RemovedFieldAction::Reported(_)) {
            field.restore_into(object);
        }
    }
}

/// The fields of an envelope's objects that are not placed. There are none if the manifest is no envelope.
#[must_use]
pub(crate) fn left_out_of_envelope(envelope: &Manifest) -> Vec<LeftOut> {
    let mut left_out = Vec::new();
    for written in envelope_manifests(envelope) {
        let mut placed = written.clone();
        enveloped(&mut placed);
        for (field, action) in removed_fields(written, &placed) {
            if let RemovedFieldAction::Reported(reason) = action {
                left_out.push(LeftOut {
                    reason,
                    id: id_of(written),
                    field: Some(field.display_path()),
                });
            }
        }
    }
    left_out
}

/// The objects of an envelope that get a field back which [`sanitise`] removes.
pub(super) fn objects_with_restored_fields(
    envelope: &Manifest,
) -> impl Iterator<Item = ManifestId> {
    let pins = |written: &&Value| {
        let (mut sanitised, mut placed) = ((*written).clone(), (*written).clone());
        sanitise(&mut sanitised);
        enveloped(&mut placed);
        sanitised != placed
    };
    let candidates =
        envelope_manifests(envelope).filter(|written| may_have_restorable_fields(written));
    candidates.filter(pins).map(id_of)
}

/// Whether a person has written an object that clusters usually create themselves. Endpoints that refer to Pods or
/// Nodes are some controller's, and describe the hub's own cluster.
#[must_use]
pub fn is_hand_written(written: &Written, placed: &Value) -> bool {
    let subsets = items(&placed["subsets"]);
    let addresses = subsets
        .flat_map(|subset| items(&subset["addresses"]).chain(items(&subset["notReadyAddresses"])));
    let mut targets = addresses.chain(items(&placed["endpoints"]));
    match placed["kind"].as_str() {
        Some("ServiceAccount") => written.has_author() && has_content(placed),
        _ => {
            ["subsets", "addressType", "endpoints"].iter().any(|field| {
                written.authorship_evidence(placed, &[ObjectPathSegment::Field(field)])
                    != AuthorshipEvidence::None
            }) && !targets
                .any(|target| matches!(target["targetRef"]["kind"].as_str(), Some("Pod" | "Node")))
        }
    }
}

/// Whether an object has content besides its identity. Labels and annotations count as content.
pub(super) fn has_content(object: &Value) -> bool {
    let fields = object.as_object().into_iter().flatten();
    let fields = fields.filter(|(name, _)| !["apiVersion", "kind", "metadata"].contains(&&***name));
    let metadata = &object["metadata"];
    let mut values = fields
        .map(|(_, value)| value)
        .chain([&metadata["labels"], &metadata["annotations"]]);
    values.any(|value| !is_empty(value))
}

fn envelope_manifests(envelope: &Manifest) -> impl Iterator<Item = &Value> {
    let data = envelope.object["data"].as_object();
    let data = data.filter(|_| envelope.id.group == PLACEMENT_GROUP);
    data.into_iter().flat_map(|data| data.values())
}

fn id_of(object: &Value) -> ManifestId {
    Manifest::of_snapshot(object.clone()).id
}

fn is_core(object: &Value, kind: &str) -> bool {
    object["apiVersion"] == "v1" && object["kind"] == kind
}

fn may_have_restorable_fields(object: &Value) -> bool {
    is_core(object, "Service") || asks_for_token(object)
}

/// Whether a value asks for the default. Charts render such values for settings that are not used.
fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(_) => false,
        Value::Number(number) => number.as_i64() == Some(0),
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.iter().all(is_empty),
        Value::Object(fields) => fields.is_empty(),
    }
}

/// The fields of `written` that `placed` lacks and that are worth restoring or reporting.
fn removed_fields<'a>(
    written: &'a Value,
    placed: &Value,
) -> Vec<(RemovedField<'a>, RemovedFieldAction)> {
    let mut found = Vec::new();
    collect_removed_fields(written, placed, &mut Vec::new(), &mut found);
    let with_action = |field: RemovedField<'a>| field.action(written).map(|action| (field, action));
    found.into_iter().filter_map(with_action).collect()
}

fn collect_removed_fields<'a>(
    written: &'a Value,
    placed: &Value,
    path: &mut Vec<ObjectPathSegment<'a>>,
    found: &mut Vec<RemovedField<'a>>,
) {
    let mut descend = |step, written, placed| {
        path.push(step);
        if !is_bookkeeping_field(path) {
            collect_removed_fields(written, placed, path, found);
        }
        path.pop();
    };
    match (written, placed) {
        (Value::Object(fields), _) => {
            for (name, value) in fields {
                descend(ObjectPathSegment::Field(name), value, &placed[name]);
            }
        }
        (Value::Array(written), Value::Array(placed)) => {
            for (at, (written, placed)) in written.iter().zip(placed).enumerate() {
                descend(ObjectPathSegment::Item(at), written, placed);
            }
        }
        (value, Value::Null) if !is_empty(value) => found.push(RemovedField {
            path: path.clone(),
            value,
        }),
        _ => {}
    }
}

/// Whether a field is bookkeeping that a server or a tool adds to an object.
fn is_bookkeeping_field(path: &[ObjectPathSegment<'_>]) -> bool {
    use ObjectPathSegment::Field;
    match *path {
        [Field("status")] | [.., Field("metadata"), Field("creationTimestamp")] => true,
        [Field("metadata"), Field(name)] => name != "ownerReferences" && METADATA.contains(&name),
        [Field("metadata"), Field("annotations"), Field(key)] => ANNOTATIONS.contains(&key),
        [Field("metadata"), Field("labels"), Field(key)] => RESTORED.contains(&key),
        _ => false,
    }
}

impl RemovedField<'_> {
    /// What happens to the removed field; none if each cluster fills in the same value, so nothing is lost.
    fn action(&self, object: &Value) -> Option<RemovedFieldAction> {
        use ObjectPathSegment::{Field, Item};
        let is_service = is_core(object, "Service");
        let is_claim = is_core(object, "PersistentVolumeClaim");
        let is_built_in = |finalizer: &Value| {
            let finalizer = finalizer.as_str().unwrap_or_default();
            finalizer == "kubernetes" || finalizer.starts_with("kubernetes.io/")
        };
        Some(match self.path[..] {
            [Field("spec"), Field("ports"), Item(_), Field("nodePort")]
            | [Field("spec"), Field("healthCheckNodePort" | "ipFamilies")]
                if is_service =>
            {
                RemovedFieldAction::Placed
            }
            [Field("spec"), Field("clusterIP" | "clusterIPs")] if is_service => {
                RemovedFieldAction::Address
            }
            [Field("spec"), Field("volumeName")] if is_claim => RemovedFieldAction::Placed,
            // `Written::keep` removes the storage class only if no author chose it.
            [Field("spec"), Field("storageClassName")] if is_claim => return None,
            [Field("data"), Field(key)] if asks_for_token(object) && !OF_A_TOKEN.contains(&key) => {
                RemovedFieldAction::Placed
            }
            [_, Field("finalizers")] if items(self.value).all(is_built_in) => return None,
            [Field("metadata"), Field("finalizers")] => {
                RemovedFieldAction::Reported(Reason::Finalizers)
            }
            _ => RemovedFieldAction::Reported(Reason::OneCluster),
        })
    }

    /// The path as messages show it.
    fn display_path(&self) -> String {
        let mut name = String::new();
        for step in &self.path {
            // Writing to a string does not fail.
            let _ = match step {
                ObjectPathSegment::Field(field) => write!(name, ".{field}"),
                ObjectPathSegment::Item(at) => write!(name, "[{at}]"),
            };
        }
        name.trim_start_matches('.').to_owned()
    }

    fn restore_into(&self, object: &mut Value) {
        let place = self
            .path
            .iter()
            .try_fold(object, |parent, step| match step {
                ObjectPathSegment::Item(at) => parent.get_mut(at),
                ObjectPathSegment::Field(name) if parent.is_null() || parent.is_object() => {
                    Some(&mut parent[*name])
                }
                ObjectPathSegment::Field(_) => None,
            });
        if let Some(place) = place {
            place.clone_from(self.value);
        }
    }
}

#[cfg(test)]
mod tests;
