//! Protection from deletion: the annotation [`keys::DELETION_PROTECTION`] on a placement.
//!
//! | on the hub | on the clusters |
//! |---|---|
//! | an object is deleted, or no longer selected | it stays as in the latest resource snapshot |
//! | it is created or selected again | it follows the hub's object again |
//! | the placement is deleted | everything stays, and the placement waits (`deletion`) |
//! | an override is deleted with the objects that it changes | it still applies (`overrides::resolved::deleted`) |
//! | the policy no longer picks a cluster | with the value `all`, the cluster keeps its version; otherwise as without protection |
//! | a cluster is evicted, or leaves | as without protection |
//! | the annotation is removed | the postponed deletions continue |

use std::collections::BTreeSet;
use std::sync::Arc;

use windlass_api::binding::BindingState;
use windlass_api::gitops::LASTING_HINT;
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement};
use windlass_objects::deletion::Protection;
use windlass_objects::fields::app_of;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::manifests_or_self;

use crate::identifier::{id_of, identifier_in};
use crate::selection::held::format_first_names;
use crate::selection::order;
use crate::selection::outcome::{Selection, hash_of};

/// Whether a placement is protected. Only the value `false` turns protection off: any other value shows that somebody
/// wants it.
#[must_use]
pub fn is_protected(placement: &Placement) -> bool {
    level(placement) != Protection::Off
}

/// How much the annotation protects.
#[must_use]
pub fn level(placement: &Placement) -> Protection {
    Protection::of(placement)
}

/// Whether protection also holds removals from envelopes and charts, overrides of type Delete, and clusters that the
/// policy deselects.
#[must_use]
pub(crate) fn protects_all(placement: &Placement) -> bool {
    level(placement) == Protection::All
}

/// Whether a binding stays although the policy has deselected its cluster. The hub still delivers its last version.
#[must_use]
pub fn holds_deselected(placement: &Placement, binding: &Binding) -> bool {
    binding.spec.state == BindingState::Unscheduled && is_kept_if_deselected(placement, binding)
}

/// Whether a binding stays if the policy deselects its cluster.
pub(super) fn is_kept_if_deselected(placement: &Placement, binding: &Binding) -> bool {
    protects_all(placement)
        && binding.metadata.deletion_timestamp.is_none()
        && !binding.spec.resource_snapshot_name.is_empty()
}

/// A message about the deselected clusters that keep their resources; none if there are none.
pub(super) fn held_clusters_message(
    placement: &Placement,
    bindings: &[Arc<Binding>],
) -> Option<String> {
    let held = bindings.iter().filter(|b| holds_deselected(placement, b));
    let held: BTreeSet<&str> = held.map(|b| b.spec.target_cluster.as_str()).collect();
    (!held.is_empty()).then(|| {
        format!(
            "clusters that are no longer selected keep their last version: {}. Select them again. Or, to delete the \
             resources there, set the annotation {} to true {LASTING_HINT}",
            format_first_names(held.into_iter()),
            keys::DELETION_PROTECTION
        )
    })
}

/// The resources to place.
#[derive(Clone)]
pub struct Protected {
    /// The objects that the selectors find.
    pub found: Arc<Selection>,
    /// The found objects, plus the objects that are kept.
    pub selection: Arc<Selection>,
    /// A message about the kept objects; none if there are none.
    pub kept: Option<String>,
}

impl Protected {
    /// A selection for which protection keeps no objects.
    pub fn nothing(found: Arc<Selection>) -> Self {
        Self {
            selection: Arc::clone(&found),
            found,
            kept: None,
        }
    }

    /// The objects that are kept.
    #[must_use]
    pub fn held(&self) -> Vec<Arc<Manifest>> {
        match self.kept {
            Some(_) => missing(&self.found.manifests, &self.selection.manifests),
            None => Vec::new(),
        }
    }

    /// Adds the objects that are in the latest snapshot but that the selectors no longer find.
    pub fn of(found: Arc<Selection>, stored: &[Arc<Manifest>]) -> Self {
        let missing = missing(&found.manifests, stored);
        if missing.is_empty() {
            return Self::nothing(found);
        }
        let kept = kept_objects_message(missing.iter().map(|manifest| &manifest.id));
        Self::keeping(found, missing, kept)
    }

    /// Adds objects that the selectors no longer find. `kept` is the message about them.
    pub fn keeping(found: Arc<Selection>, missing: Vec<Arc<Manifest>>, kept: String) -> Self {
        let mut selection = Selection::clone(&found);
        selection.manifests.extend(missing);
        selection
            .manifests
            .sort_by_cached_key(|manifest| order::key(&manifest.id));
        selection.hash = hash_of(&selection.manifests);
        selection.idle.push(kept.clone());
        Self {
            found,
            selection: Arc::new(selection),
            kept: Some(kept),
        }
    }
}

/// The objects of a snapshot that are no longer found in any version.
#[must_use]
pub fn missing(found: &[Arc<Manifest>], stored: &[Arc<Manifest>]) -> Vec<Arc<Manifest>> {
    let mut known: BTreeSet<ManifestId> = found.iter().map(|m| m.id.any_version()).collect();
    // `windlass place` can take over objects that the placement has selected directly.
    let of_apps = found
        .iter()
        .filter(|it| app_of(&it.object).is_some())
        .flat_map(|it| manifests_or_self(&it.object));
    known.extend(of_apps.map(|it| id_of(&identifier_in(it)).any_version()));
    // If a new render of an Addon lacks an envelope, the envelope was replaced with all its content, not deleted.
    let rendered: BTreeSet<_> = found.iter().filter_map(|m| envelope_owner(m)).collect();
    stored
        .iter()
        .filter(|manifest| !known.contains(&manifest.id.any_version()))
        .filter(|manifest| envelope_owner(manifest).is_none_or(|it| !rendered.contains(&it)))
        .cloned()
        .collect()
}

/// The Addon whose render an envelope holds, or its app.
fn envelope_owner(manifest: &Manifest) -> Option<EnvelopeOwner<'_>> {
    if let Some(app) = app_of(&manifest.object) {
        return Some(EnvelopeOwner::App(app));
    }
    let metadata = manifest.object.get("metadata")?;
    metadata.get("annotations")?.get(keys::ADDON_VOUCHED)?;
    metadata
        .get("labels")?
        .get(keys::ADDON)?
        .as_str()
        .map(EnvelopeOwner::Addon)
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum EnvelopeOwner<'a> {
    Addon(&'a str),
    App(&'a str),
}

fn kept_objects_message<'a>(kept: impl ExactSizeIterator<Item = &'a ManifestId>) -> String {
    format!(
        "deleted or no longer selected on the hub, but kept on the clusters: {}. Create or select them again, \
         or remove the annotation {} to delete them on the clusters, with any data in them",
        format_first_names(kept),
        keys::DELETION_PROTECTION
    )
}

#[cfg(test)]
mod tests {
    use kube_core::ResourceExt;
    use serde_json::{Value, json};
    use windlass_api::registry::keys::{ADDON, ADDON_VOUCHED};

    use super::*;

    fn object(kind: &str, name: &str, value: &str) -> Arc<Manifest> {
        Arc::new(Manifest::of_snapshot(json!({
            "apiVersion": "v1", "kind": kind, "metadata": {"name": name}, "data": {"a": value},
        })))
    }

    fn envelope(name: &str, addon: &str) -> Arc<Manifest> {
        Arc::new(Manifest::of_snapshot(json!({
            "apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ClusterResourceEnvelope",
            "metadata": {"name": name, "labels": {ADDON: addon},
                         "annotations": {ADDON_VOUCHED: "d"}},
        })))
    }

    fn selection(manifests: Vec<Arc<Manifest>>) -> Arc<Selection> {
        Arc::new(Selection {
            hash: hash_of(&manifests),
            manifests,
            idle: Vec::new(),
            again: None,
            former: Default::default(),
        })
    }

    #[test]
    fn protection_keeps_objects_that_selectors_no_longer_find() {
        let config = |name: &str, value: &str| object("ConfigMap", name, value);
        let namespace = || object("Namespace", "shop", "");
        let newer = |name: &str| {
            let mut object = config(name, "1").object.clone();
            object["apiVersion"] = json!("v2");
            Arc::new(Manifest::of_snapshot(object))
        };
        // Columns: description, the objects in the snapshot, the found objects, the placed objects.
        let rows = [
            (
                "everything is deleted",
                vec![namespace(), config("a", "1")],
                vec![],
                vec!["shop", "a 1"],
            ),
            (
                "one is deleted, another one changed",
                vec![namespace(), config("a", "1"), config("b", "1")],
                vec![namespace(), config("b", "2")],
                vec!["shop", "a 1", "b 2"],
            ),
            (
                "it is there again, otherwise",
                vec![config("a", "1")],
                vec![config("a", "2")],
                vec!["a 2"],
            ),
            (
                "it is selected in another version",
                vec![config("a", "1")],
                vec![newer("a")],
                vec!["a 1"],
            ),
            (
                "an Addon renders fewer envelopes",
                vec![envelope("web-0", "web"), envelope("web-1", "web")],
                vec![envelope("web-0", "web")],
                vec!["web-0"],
            ),
            (
                "an Addon is deleted, another one stays",
                vec![envelope("api-0", "api"), envelope("web-0", "web")],
                vec![envelope("api-0", "api")],
                vec!["api-0", "web-0"],
            ),
        ];
        for (what, stored, found, expected) in rows {
            let grows = expected.len() > found.len();
            let protected = Protected::of(selection(found), &stored);
            let placed = protected.selection.manifests.iter().map(|manifest| {
                let value = manifest.object.pointer("/data/a").and_then(Value::as_str);
                format!("{} {}", manifest.id.name, value.unwrap_or_default())
            });
            let placed: Vec<String> = placed.map(|text| text.trim().to_owned()).collect();
            assert_eq!(placed, expected, "{what}");
            assert_eq!(protected.kept.is_some(), grows, "{what}");
            assert_eq!(protected.selection.idle.len(), usize::from(grows), "{what}");
        }
    }

    #[test]
    fn kept_objects_do_not_change_the_hash() {
        let all = vec![
            object("Namespace", "shop", ""),
            object("ConfigMap", "a", "1"),
        ];
        for found in [
            vec![],
            vec![all[0].clone()],
            vec![all[1].clone()],
            all.clone(),
        ] {
            let protected = Protected::of(selection(found), &all);
            assert_eq!(protected.selection.hash, hash_of(&all));
        }
    }

    #[test]
    fn message_names_five_kept_objects_and_counts_the_rest() {
        let stored: Vec<_> = (0..7)
            .map(|n| object("ConfigMap", &format!("c{n}"), ""))
            .collect();
        let kept = Protected::of(selection(Vec::new()), &stored).kept;
        let kept = kept.unwrap_or_default();
        assert!(kept.contains("ConfigMap c4 and 2 more"), "{kept}");
        assert!(kept.contains(keys::DELETION_PROTECTION), "{kept}");
    }

    #[test]
    fn any_annotation_value_except_false_enables_protection() {
        for (value, expected) in [
            (None, false),
            (Some("true"), true),
            (Some("all"), true),
            (Some("false"), false),
            (Some("enabled"), true),
            (Some(""), true),
        ] {
            let mut placement = Placement::new("web", Default::default());
            let key = keys::DELETION_PROTECTION.to_owned();
            let annotation = value.map(|value| (key, value.to_owned()));
            placement.annotations_mut().extend(annotation);
            assert_eq!(is_protected(&placement), expected, "{value:?}");
            assert_eq!(protects_all(&placement), value == Some("all"), "{value:?}");
        }
    }
}
