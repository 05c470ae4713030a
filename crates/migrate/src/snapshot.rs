//! The rules by which each release made its snapshots of resources and of overrides, and by which they are opened.
//!
//! A snapshot never changes, and a rollback can reach any. So each keeps its rules, and a selection that differs only
//! by the rules makes no new version. If the stored or the delivered form of an object changes, add an [`Edition`].

mod former;
mod hashes;

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::{Value, json};
use windlass_api::PLACEMENT_GROUP;
use windlass_api::registry::keys;
use windlass_api::scoped::SnapshotMeta;
use windlass_status::kubefleet::is_namespace;

pub use self::former::{Former, SelectionSteps};
pub use self::hashes::{ResourceHashes, is_former_hash};

/// The annotation [`keys::SELECTION_RULES`] of a new snapshot.
pub const RULES: &str = "6";

/// The rules of a snapshot, oldest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Edition {
    /// KubeFleet and `62c5b1e` also place what the hub's own cluster has written.
    First,
    /// `365299bc` leaves out node ports, volumes, endpoints and more, even if people have written them.
    Third,
    /// `087f31fc` places the values of the hub's admission.
    Fourth,
    /// `4e4f1c5a` and `d42ee3e8` limit division and variables for all but the apps of `windlass place`.
    Fifth,
    /// The current rules.
    Latest,
}

impl Edition {
    /// Reads the edition from the master of a snapshot.
    #[must_use]
    pub fn of(master: Option<&SnapshotMeta>) -> Self {
        master.map_or(Self::First, |it| Self::of_metadata(&it.metadata))
    }

    /// Reads the edition from the metadata of any snapshot.
    #[must_use]
    pub fn of_metadata(metadata: &ObjectMeta) -> Self {
        let named = metadata
            .annotations
            .as_ref()
            .and_then(|all| all.get(keys::SELECTION_RULES));
        match named.map(String::as_str) {
            None => Self::First,
            // No release wrote 2, and the third rules are closest to it.
            Some("2" | "3") => Self::Third,
            Some("4") => Self::Fourth,
            Some("5") => Self::Fifth,
            Some(_) => Self::Latest,
        }
    }

    /// Whether the rules ask who wrote something before they leave it out, such as a node port or an EndpointSlice.
    #[must_use]
    pub fn places_what_authors_wrote(self) -> bool {
        self >= Self::Fourth
    }

    /// Whether a Deployment can be divided in an envelope that a person wrote.
    #[must_use]
    pub fn divides_in_written_envelopes(self) -> bool {
        self > Self::Fifth
    }

    /// Whether the variables of an override on the hub become numbers and booleans in any field that has one.
    #[must_use]
    pub fn converts_in_any_field(self) -> bool {
        self > Self::Fifth
    }

    /// Converts an object of a snapshot before it is compared with the hub's. `62c5b1e` stored a Namespace without the
    /// spec that every API server gives it.
    pub fn upgrade_namespace(self, object: &mut Value) {
        if self == Self::First && is_namespace(object) && object.get("spec").is_none() {
            object["spec"] = json!({"finalizers": ["kubernetes"]});
        }
    }

    /// Converts an object of a snapshot before it is opened. If an envelope has the same object under several keys, the
    /// third rules placed the first, and all others place the last.
    pub fn upgrade_envelope(self, object: &mut Value) {
        if self == Self::Third
            && group_of(object) == PLACEMENT_GROUP
            && text(&object["kind"]).ends_with("ResourceEnvelope")
            && let Some(data) = object.get_mut("data")
        {
            for keys in keys_by_object(data) {
                let manifests = Vec::from_iter(keys.iter().map(|key| data[key].take()));
                for (key, manifest) in keys.iter().rev().zip(manifests) {
                    data[key] = manifest;
                }
            }
        }
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn group_of(object: &Value) -> &str {
    let parts = text(&object["apiVersion"]).split_once('/');
    parts.map_or("", |(group, _)| group)
}

/// The sorted keys of each object in an envelope's data.
fn keys_by_object(data: &Value) -> Vec<Vec<String>> {
    let mut all: BTreeMap<[&str; 4], Vec<String>> = BTreeMap::new();
    for (key, manifest) in data.as_object().into_iter().flatten() {
        let [namespace, name] = ["namespace", "name"].map(|it| text(&manifest["metadata"][it]));
        if !name.is_empty() {
            let id = [group_of(manifest), text(&manifest["kind"]), namespace, name];
            all.entry(id).or_default().push(key.clone());
        }
    }
    all.values_mut().for_each(|keys| keys.sort_unstable());
    all.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_namespace_of_the_first_rules_gets_a_missing_spec() {
        let (usual, own) = (
            json!({"finalizers": ["kubernetes"]}),
            json!({"finalizers": []}),
        );
        for (edition, mut stored, spec) in [
            (
                Edition::First,
                json!({"apiVersion": "v1", "kind": "Namespace"}),
                &usual,
            ),
            (
                Edition::First,
                json!({"apiVersion": "v1", "kind": "Namespace", "spec": own}),
                &own,
            ),
            (
                Edition::First,
                json!({"apiVersion": "v1", "kind": "Secret"}),
                &Value::Null,
            ),
            (
                Edition::Third,
                json!({"apiVersion": "v1", "kind": "Namespace"}),
                &Value::Null,
            ),
        ] {
            edition.upgrade_namespace(&mut stored);
            assert_eq!(&stored["spec"], spec, "{edition:?} {stored}");
        }
    }

    #[test]
    fn only_the_third_rules_get_their_duplicates_reversed() {
        let config = |name: &str, value: u8| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": value});
        let envelope = |values: [u8; 3]| {
            json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourceEnvelope",
                "data": {"a": config("x", values[0]), "b": config("y", values[1]), "c": config("x", values[2]), "d": 1}})
        };
        for (edition, expected) in [
            (Edition::First, [1, 2, 3]),
            (Edition::Third, [3, 2, 1]),
            (Edition::Latest, [1, 2, 3]),
        ] {
            let mut stored = envelope([1, 2, 3]);
            edition.upgrade_envelope(&mut stored);
            assert_eq!(stored, envelope(expected), "{edition:?}");
        }
    }
}
