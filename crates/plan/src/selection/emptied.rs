//! An edit that makes a placement select nothing is more often a mistake than a request to delete everything. The hub
//! holds it, as it holds selectors that it can't use, while one object of the latest snapshot counts:
//!
//! | the object | counts |
//! |---|---|
//! | is an envelope of an Addon's render | no, because the Addon's list decides (`renders`) |
//! | was deleted or is being deleted, or its Namespace is | no |
//! | still matches the selectors, so a flag or a rule skips it | no; `held` decides about it |
//! | exists on the hub, or the hub can't tell | yes |

use std::collections::BTreeSet;
use std::sync::Arc;

use kube_core::ResourceExt;
use serde_json::json;
use windlass_api::gitops::LASTING_HINT;
use windlass_api::registry::keys::{DELETE_HELD, DELETION_PROTECTION};
use windlass_api::scoped::Placement;
use windlass_objects::deletion::Protection;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_status::digest::Digest;

use super::held::{Judge, Sighting, format_first_names};

/// Whether what a placement no longer selects still exists on the hub.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeselectedObjectsOnHub {
    /// No object counts, so the empty selection is rolled out.
    Nothing,
    /// An object exists.
    Something,
    /// That depends on these objects, whose kinds have no watch.
    Unknown(BTreeSet<ManifestId>),
}

/// Applies the module's table to the objects of the latest snapshot.
#[must_use]
pub fn deselected_objects_on_hub(judge: &Judge<'_>) -> DeselectedObjectsOnHub {
    let mut unknown = BTreeSet::new();
    for (id, sighting) in judge.deselected_objects() {
        let namespace = judge.namespace_of(id);
        match (sighting, namespace) {
            (Sighting::Gone, _) | (_, Some((_, Sighting::Gone))) => {}
            (Sighting::Unwatched, _) => drop(unknown.insert(id.clone())),
            (_, Some((namespace, Sighting::Unwatched))) => drop(unknown.insert(namespace)),
            (Sighting::Present(_), _) => return DeselectedObjectsOnHub::Something,
        }
    }
    if unknown.is_empty() {
        DeselectedObjectsOnHub::Nothing
    } else {
        DeselectedObjectsOnHub::Unknown(unknown)
    }
}

/// The selectors of a placement that find nothing, and the snapshot that they would replace.
pub struct EmptySelectionEdit<'a> {
    /// The placement, with these selectors.
    pub placement: &'a Placement,
    /// Name of the latest snapshot.
    pub snapshot: &'a str,
}

impl EmptySelectionEdit<'_> {
    /// The code is valid for these selectors and this snapshot only, so an annotation that is left behind confirms no
    /// other edit. It lacks the generation, so that `windlass plan` can show it before the edit.
    fn confirmation_code(&self) -> String {
        let selectors = &self.placement.spec.resource_selectors;
        let basis = json!([self.placement.uid(), self.snapshot, selectors]);
        Digest::of_json(&basis).short(8)
    }

    /// Whether somebody has confirmed the edit.
    #[must_use]
    pub fn is_confirmed(&self) -> bool {
        self.placement.annotations().get(DELETE_HELD) == Some(&self.confirmation_code())
    }

    /// The message while the edit is held. `idle` says why each selector finds nothing.
    #[must_use]
    pub fn message(
        &self,
        idle: &[String],
        stored: &[Arc<Manifest>],
        protection: Protection,
    ) -> String {
        let why = match idle {
            [] => String::new(),
            _ => format!(": {}", format_first_names(idle.iter())),
        };
        let unprotect = match protection {
            Protection::Off => String::new(),
            _ => format!("remove the annotation {DELETION_PROTECTION} and "),
        };
        format!(
            "no object on the hub is selected any more{why}. This edit is held, and the clusters keep their version \
             of {}. Correct the selectors, or the labels on the hub. Or, to delete these objects on the clusters, \
             {unprotect}annotate the placement {LASTING_HINT} with \
             {DELETE_HELD}={}",
            format_first_names(stored.iter().map(|manifest| &manifest.id)),
            self.confirmation_code()
        )
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;
    use windlass_api::ObjectKey;
    use windlass_api::registry::keys::{ADDON, ADDON_VOUCHED};

    use super::*;
    use crate::selection::matcher;
    use crate::selection::rules::ApiFilter;

    fn placement(namespace: &str, selector: &Value) -> Placement {
        let spec = serde_json::from_value(json!({"resourceSelectors": [selector]})).unwrap();
        Placement::new("p", spec).within(namespace)
    }

    fn named(kind: &str, name: &str) -> Value {
        json!({"group": "", "version": "v1", "kind": kind, "name": name})
    }

    fn labelled(kind: &str) -> Value {
        json!({"group": "", "version": "v1", "kind": kind, "labelSelector": {"matchLabels": {"app": "shop"}}})
    }

    fn object(kind: &str, namespace: Option<&str>) -> Arc<Manifest> {
        let metadata = json!({"name": "shop", "namespace": namespace, "labels": {"app": "shop"}});
        let object = json!({"apiVersion": "v1", "kind": kind, "metadata": metadata});
        Arc::new(Manifest::of_snapshot(object))
    }

    fn present(app: &str) -> Sighting {
        let meta = json!({"metadata": {"name": "shop", "labels": {"app": app}}});
        Sighting::Present(Arc::new(serde_json::from_value(meta).unwrap()))
    }

    fn judged(
        placement: &Placement,
        stored: &[Arc<Manifest>],
        seen: &[Sighting; 2],
    ) -> DeselectedObjectsOnHub {
        let terms = matcher::read(&placement.spec.resource_selectors).unwrap();
        let look = |id: &ManifestId| seen[usize::from(id.kind != "Namespace")].clone();
        let (key, filter) = (ObjectKey::of(placement), ApiFilter::default());
        deselected_objects_on_hub(&Judge::new(&key, &terms, &filter, stored, &look))
    }

    #[test]
    fn only_deselected_objects_that_may_exist_hold_an_edit() {
        use DeselectedObjectsOnHub::{Nothing, Something};
        use Sighting::{Gone, Unwatched};
        let all = [object("Namespace", None), object("Secret", Some("shop"))];
        let unknown = |at: usize| DeselectedObjectsOnHub::Unknown([all[at].id.clone()].into());
        let there = || present("shop");
        // Columns: the placement's namespace, its selector, what the watches show of Namespace and Secret, the result.
        #[rustfmt::skip]
        let rows = [
            ("", named("Namespace", "shopp"), [there(), Unwatched], Something),
            ("", labelled("Namespace"), [present("other"), there()], Something),
            ("", named("Namespace", "shopp"), [Gone, there()], Nothing),
            ("", named("Namespace", "shop"), [Gone, Unwatched], Nothing),
            ("", named("Namespace", "shop"), [there(), there()], Nothing),
            ("", named("Node", "shop"), [Unwatched, there()], unknown(0)),
            ("shop", named("Secret", "shopp"), [Gone, there()], Something),
            ("shop", labelled("Secret"), [Unwatched, present("other")], Something),
            ("shop", labelled("Secret"), [Unwatched, there()], Nothing),
            ("shop", named("Secret", "shopp"), [Unwatched, Gone], Nothing),
            ("shop", named("ConfigMap", "shop"), [Unwatched, Unwatched], unknown(1)),
        ];
        for (namespace, selector, seen, expected) in rows {
            let stored = &all[usize::from(!namespace.is_empty())..];
            let found = judged(&placement(namespace, &selector), stored, &seen);
            assert_eq!(found, expected, "{namespace} {selector} {seen:?}");
        }
    }

    #[test]
    fn envelopes_of_an_addon_hold_no_edit() {
        let envelope = |annotations: Value| {
            [Arc::new(Manifest::of_snapshot(json!({
                "apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ClusterResourceEnvelope",
                "metadata": {"name": "shop", "labels": {ADDON: "a"}, "annotations": annotations},
            })))]
        };
        let typo = placement("", &named("Namespace", "shopp"));
        let seen = [Sighting::Gone, present("shop")];
        let rendered = envelope(json!({ADDON_VOUCHED: "d"}));
        assert_eq!(
            judged(&typo, &rendered, &seen),
            DeselectedObjectsOnHub::Nothing
        );
        let written = envelope(json!({}));
        assert_eq!(
            judged(&typo, &written, &seen),
            DeselectedObjectsOnHub::Something
        );
    }

    #[test]
    fn a_code_confirms_only_its_selectors_and_its_snapshot() {
        let edited = |name: &str| placement("", &named("Namespace", name));
        let (placement, snapshot) = (&edited("shopp"), "p-0");
        let edit = EmptySelectionEdit {
            placement,
            snapshot,
        };
        assert!(!edit.is_confirmed());
        let message = edit.message(&[], &[object("Namespace", None)], Protection::Off);
        let code = message.rsplit_once('=').unwrap().1;
        for (name, snapshot, expected) in [
            ("shopp", "p-0", true),
            ("shoq", "p-0", false),
            ("shopp", "p-2", false),
        ] {
            let placement = &mut edited(name);
            let annotation = (DELETE_HELD.to_owned(), code.to_owned());
            placement.annotations_mut().extend([annotation]);
            let edit = EmptySelectionEdit {
                placement,
                snapshot,
            };
            assert_eq!(edit.is_confirmed(), expected, "{name} {snapshot}");
        }
    }
}
