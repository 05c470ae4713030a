//! Stores each distinct object of all variants once. Pure.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use windlass_api::registry::keys;
use windlass_api::registry::keys::DIVIDE_REPLICAS;
use windlass_objects::ObjectId;
use windlass_objects::fields::{annotate, annotation, unannotate};
use windlass_objects::variants::may_have_placeholder;

use crate::manifests::RenderedObjectKey;
use crate::render::{RenderError, RenderFault};

#[derive(Default)]
pub(super) struct VariantObjectStore {
    variants: usize,
    forms: BTreeMap<RenderedObjectKey, Vec<DistinctObject>>,
}

struct DistinctObject {
    object: Value,
    variants: BTreeSet<String>,
}

impl VariantObjectStore {
    pub(super) fn add(&mut self, variant: &str, objects: Vec<Value>) {
        self.variants += 1;
        for mut object in objects {
            // This also drops an empty map, as choosing a variant does. So a new variant changes no other's objects.
            unannotate(&mut object, keys::ADDON_VARIANTS);
            let forms = self
                .forms
                .entry(RenderedObjectKey::of(&object))
                .or_default();
            let is_repeated = forms.iter().any(|it| it.variants.contains(variant));
            if is_repeated && object["kind"] == "CustomResourceDefinition" {
                continue;
            }
            match forms.iter_mut().find(|it| it.object == object) {
                Some(form) => drop(form.variants.insert(variant.to_owned())),
                None => forms.push(DistinctObject {
                    object,
                    variants: [variant.to_owned()].into(),
                }),
            }
        }
    }

    /// The objects for the envelopes.
    pub(super) fn finish(self) -> Result<Vec<Value>, RenderError> {
        let mut objects = Vec::new();
        for forms in self.forms.into_values() {
            let uses: usize = forms.iter().map(|it| it.variants.len()).sum();
            let is_repeated =
                uses > BTreeSet::from_iter(forms.iter().flat_map(|it| &it.variants)).len();
            for DistinctObject {
                mut object,
                variants,
            } in forms
            {
                let is_common = variants.len() == self.variants;
                let is_divided =
                    annotation(&object, DIVIDE_REPLICAS).is_some_and(|it| it != "false");
                let problem = match (is_repeated, is_divided && !is_common) {
                    (true, _) => Some("is rendered twice, with different content"),
                    (_, true) => Some(
                        "has divided replicas, so it must be the same in all variants; use variables",
                    ),
                    _ => None,
                };
                if let Some(problem) = problem {
                    let what = format!("{} {problem}", ObjectId::of(&object));
                    return Err(RenderError::new(RenderFault::ObjectRejected, what));
                }
                if !is_common || may_have_placeholder(&object) {
                    annotate(
                        &mut object,
                        keys::ADDON_VARIANTS,
                        &Vec::from_iter(variants).join(" "),
                    );
                }
                objects.push(object);
            }
        }
        Ok(objects)
    }
}
