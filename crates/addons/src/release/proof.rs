//! Checks that filling in the placeholders gives what Helm renders with a cluster's real values. Pure.
//!
//! | difference | result |
//! |---|---|
//! | a field or a name that also differs between two equal runs | accepted |
//! | a checksum among the annotations of a Pod template | accepted; each cluster's values are mixed into it |
//! | Helm reads an unquoted value as a number, where Kubernetes needs a string | accepted; it stays that string |
//! | anything else | the variant fails |

use std::collections::BTreeSet;

use serde_json::Value;
use windlass_api::registry::reasons;
use windlass_api::text;
use windlass_objects::ObjectId;
use windlass_objects::fields::{self, leaves};
use windlass_objects::generated::is_pem;
use windlass_objects::variants::{CHECKSUM, placeholder};

use super::fleet::{SampleCluster, VariantGroup};
use crate::manifests::RenderedObjectKey;
use crate::placed::{Outcome, Why};

/// A field of an object.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RenderedField {
    pub object: RenderedObjectKey,
    pub pointer: String,
}

pub(super) struct PlaceholderVerifier<'a> {
    group: &'a VariantGroup,
    /// Another run with the same inputs as the result.
    first: &'a [Value],
    result: &'a [Value],
    pub checksums: BTreeSet<RenderedField>,
}

impl<'a> PlaceholderVerifier<'a> {
    /// # Errors
    /// A placeholder is where it can't be filled in.
    pub(super) fn new(
        group: &'a VariantGroup,
        first: &'a [Value],
        result: &'a [Value],
    ) -> Result<Self, Outcome> {
        let proof = Self {
            group,
            first,
            result,
            checksums: BTreeSet::new(),
        };
        for object in result.iter().filter(|_| !group.variables.is_empty()) {
            let id = ObjectId::of(object).to_string();
            if !proof.variables_in(&id).is_empty() {
                return Err(proof.failure(&format!("in the name or namespace of {id}"), &id));
            }
            for pointer in leaves(object).keys() {
                let content = fields::decoded_text(object, pointer)
                    .map(|it| certificate_text(&it))
                    .unwrap_or_default();
                if !proof.variables_in(&content).is_empty() {
                    return Err(proof.failure(
                        &format!("in the certificate at {pointer} of {id}"),
                        &content,
                    ));
                }
            }
        }
        Ok(proof)
    }

    /// Compares the result with Helm's objects for one cluster.
    pub(crate) fn compare_sample(
        &mut self,
        sample: &SampleCluster,
        real: &[Value],
    ) -> Result<(), Outcome> {
        let (first, result, real) = (
            RenderedObjectKey::index_objects(self.first),
            RenderedObjectKey::index_objects(self.result),
            RenderedObjectKey::index_objects(real),
        );
        let randomly_named = result.keys().filter(|it| !first.contains_key(it));
        let randomly_named = BTreeSet::from_iter(randomly_named.map(|it| &it.kind));
        for (key, object) in result.iter().chain(&real) {
            let is_in_both = result.contains_key(key) && real.contains_key(key);
            if !is_in_both && !randomly_named.contains(&key.kind) {
                let place = format!(
                    "to decide whether cluster {} gets {}",
                    sample.cluster,
                    ObjectId::of(object)
                );
                return Err(self.failure(&place, ""));
            }
        }
        for (key, object) in result {
            if let (Some(first), Some(real)) = (first.get(&key), real.get(&key)) {
                self.compare_object(sample, object, first, real)?;
            }
        }
        Ok(())
    }

    fn compare_object(
        &mut self,
        sample: &SampleCluster,
        object: &Value,
        first: &Value,
        real: &Value,
    ) -> Result<(), Outcome> {
        let (filled, first) = (
            sample.filling.fill_placeholders(object),
            sample.filling.fill_placeholders(first),
        );
        if filled == *real {
            return Ok(());
        }
        let (ours, helms) = (leaves(&filled), leaves(real));
        for pointer in ours.keys().chain(helms.keys()) {
            let (our, helm) = (filled.pointer(pointer), real.pointer(pointer));
            let text = our.and_then(Value::as_str).unwrap_or_default();
            let is_unquoted = helm.is_some_and(|it| it.is_number() || it.is_boolean())
                && sample.filling.texts().any(|it| it == text);
            if our == helm || is_unquoted && needs_string(object, pointer) {
                continue;
            }
            // A checksum may cover both a variable and a random value.
            let is_checksum = text.len() >= 8 && text.bytes().all(|it| it.is_ascii_hexdigit());
            if is_checksum && fields::is_pod_annotation(pointer) && helm.is_some() {
                self.checksums.insert(RenderedField {
                    object: RenderedObjectKey::of(object),
                    pointer: pointer.clone(),
                });
                continue;
            }
            if our != first.pointer(pointer) {
                continue;
            }
            let place = format!(
                "to compute {pointer} of {} for cluster {}",
                ObjectId::of(object),
                sample.cluster
            );
            return Err(self.failure(
                &place,
                &fields::decoded_text(object, pointer).unwrap_or_default(),
            ));
        }
        Ok(())
    }

    fn variables_in(&self, text: &str) -> Vec<String> {
        let text = text.to_lowercase();
        let found = self
            .group
            .variables
            .iter()
            .filter(|it| text.contains(&placeholder(it)));
        found.map(ToString::to_string).collect()
    }

    /// `trace` is a text that may show which variable is the cause.
    fn failure(&self, place: &str, trace: &str) -> Outcome {
        let mut suspects = self.variables_in(trace);
        if suspects.is_empty() {
            suspects.extend(self.group.variables.iter().map(ToString::to_string));
        }
        let mut place = place.to_owned();
        for variable in &self.group.variables {
            place = place.replace(&placeholder(variable), &variable.to_string());
        }
        let message = format!(
            "The chart uses {} {place}, but a variable must be text that the chart only passes on; set the value in \
             rules with a labelSelector instead",
            text::cut_chars(&suspects.join(" or "), 300)
        );
        Outcome::Refused(Why::new(reasons::VARIABLE_TRANSFORMED, message))
    }
}

/// The readable part of the certificates in a text, which includes their host names.
fn certificate_text(text: &str) -> String {
    let blocks = text
        .split("-----")
        .filter(|_| is_pem(text))
        .filter_map(fields::decode_base64_bytes);
    blocks
        .map(|it| String::from_utf8_lossy(&it).into_owned())
        .collect()
}

/// Whether Kubernetes accepts only a string in a field.
fn needs_string(object: &Value, pointer: &str) -> bool {
    const MAPS_AND_LISTS: [&str; 7] = [
        "labels",
        "annotations",
        "matchLabels",
        "nodeSelector",
        "args",
        "command",
        "stringData",
    ];
    let words = Vec::from_iter(pointer.split('/'));
    match words.as_slice() {
        ["", "data", _] => object["kind"] == "ConfigMap",
        [.., "env", _, "value"] => true,
        [.., parent, _] => MAPS_AND_LISTS.contains(parent),
        _ => false,
    }
}

/// Makes checksums depend on a cluster's values, so that its Pods restart when one changes.
pub(super) fn add_variables_to_checksums(
    checksums: &BTreeSet<RenderedField>,
    objects: &mut [Value],
) {
    for field in checksums {
        for object in objects
            .iter_mut()
            .filter(|it| RenderedObjectKey::of(it) == field.object)
        {
            fields::edit_text(object, &field.pointer, &|it| format!("{it}-{CHECKSUM}"));
        }
    }
}

#[cfg(test)]
mod tests;
