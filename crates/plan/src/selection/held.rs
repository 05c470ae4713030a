//! Objects of the latest snapshot that the selection no longer finds. Such an object leaves the placement only if
//! somebody has deleted or deselected it. Otherwise it stays in its last version. The first matching row applies:
//!
//! | the object | result |
//! |---|---|
//! | is an envelope of an Addon's render | it is dropped, because the Addon's list decides (`renders`) |
//! | no longer matches the selectors, or its Namespace does not | it is dropped, unless nothing is selected any more (`emptied`) |
//! | is of a kind that the hub's flags exclude, or that the hub's API server no longer has | it stays |
//! | exists on the hub, so a selection rule skips it | it stays |
//! | is a CRD | it stays, because a cluster would delete all objects of its kind with it |
//! | was deleted while its CRD was, or the CRD has been replaced since | it stays |
//! | was deleted | it is dropped |

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use kube_core::{GroupVersionKind, ResourceExt};
use serde_json::json;
use windlass_api::gitops::LASTING_HINT;
use windlass_api::placement::{ResourceIdentifier, SelectionScope};
use windlass_api::registry::keys;
use windlass_api::registry::keys::DELETE_HELD;
use windlass_api::scoped::{Placement, Snapshot};
use windlass_api::{ObjectKey, text};
use windlass_objects::fields::app_of;
use windlass_objects::manifest::{Manifest, ManifestId, Source};
use windlass_objects::{is_cluster_scoped, is_vouched};
use windlass_status::digest::Digest;

use super::chosen::Meta;
use super::matcher::Term;
use super::rules::ApiFilter;
use crate::identifier::{id_of, identifier_in};
use crate::snapshots::per_object;

/// Stands for a CRD that was gone before the hub could record its UID. It matches no CRD.
pub const LOST_DEFINITION: &str = "-";
/// How many objects a message names for each reason.
const NAMED: usize = 5;

/// Why an object stays although the selection does not contain it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Why {
    /// The hub's flags exclude the object's kind.
    KindExcluded,
    /// The object is a PersistentVolumeClaim, and the hub's cluster runs its own workloads.
    HubWorkloads,
    /// The object's namespace is reserved.
    NamespaceExcluded,
    /// A namespaced placement may not contain the object's kind.
    Confined,
    /// A selection rule skips the object.
    Rule,
    /// The object is a deleted CRD, or the CRD of its kind was deleted.
    Definition,
}

impl Why {
    const fn text(self) -> &'static str {
        match self {
            Self::KindExcluded => {
                "the hub's flag --allowed-propagating-apis or --skipped-propagating-apis excludes the kind; change \
                 the flag to get updates again"
            }
            Self::HubWorkloads => {
                "the hub's flag --enable-workload excludes claims; put them into an envelope to get updates again"
            }
            Self::NamespaceExcluded => {
                "the hub's flag --skipped-propagating-namespaces excludes the namespace; change the flag to get \
                 updates again"
            }
            Self::Confined => {
                "the hub's flag --allowed-in-namespaced-placements does not allow the kind; change the flag to get \
                 updates again"
            }
            Self::Rule => "still on the hub, but the hub's selection rules skip such objects",
            Self::Definition => {
                "the CustomResourceDefinition was deleted on the hub; create it and the objects again to get updates"
            }
        }
    }
}

/// What the hub's watches show of an object.
#[derive(Clone, Debug)]
pub enum Sighting {
    /// The placement has no watch of the object's kind.
    Unwatched,
    /// The object does not exist, or is being deleted.
    Gone,
    /// The object exists.
    Present(Arc<Meta>),
}

/// What happens to an object that the selection no longer finds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The object leaves the placement.
    Goes,
    /// The object stays in the placement.
    Stays(Why),
    /// The object was deleted. [`went_with_definition`] decides whether it stays.
    AskDefinition,
}

/// Decides which missing objects stay in a placement.
pub struct Judge<'a> {
    placement: &'a ObjectKey,
    terms: &'a [Term],
    filter: &'a ApiFilter,
    stored: &'a [Arc<Manifest>],
    look: &'a dyn Fn(&ManifestId) -> Sighting,
}

impl<'a> Judge<'a> {
    /// Creates the judge for one placement. `stored` are the objects of the latest snapshot.
    #[must_use]
    pub const fn new(
        placement: &'a ObjectKey,
        terms: &'a [Term],
        filter: &'a ApiFilter,
        stored: &'a [Arc<Manifest>],
        look: &'a dyn Fn(&ManifestId) -> Sighting,
    ) -> Self {
        Self {
            placement,
            terms,
            filter,
            stored,
            look,
        }
    }

    /// Decides whether an object that the selection no longer finds stays in the placement or leaves it.
    #[must_use]
    pub fn verdict(&self, missing: &Manifest) -> Verdict {
        let id = &missing.id;
        let sighting = (self.look)(id);
        if is_vouched(&missing.object) || !self.selects(id, &current_labels(missing, &sighting)) {
            return Verdict::Goes;
        }
        let kind = id.gvk();
        // Without any metadata, only the rule for claims can apply.
        if self.filter.passes_over(&kind, &ObjectMeta::default()) {
            return Verdict::Stays(Why::HubWorkloads);
        }
        let is_definition =
            id.group == "apiextensions.k8s.io" && id.kind == "CustomResourceDefinition";
        match sighting {
            Sighting::Unwatched if !self.filter.allows(&kind) => Verdict::Stays(Why::KindExcluded),
            Sighting::Unwatched => Verdict::Stays(Why::Definition),
            Sighting::Present(_) => Verdict::Stays(Why::Rule),
            Sighting::Gone if is_definition => Verdict::Stays(Why::Definition),
            Sighting::Gone if may_be_custom(id) => Verdict::AskDefinition,
            Sighting::Gone => Verdict::Goes,
        }
    }

    /// The objects of the latest snapshot that the selectors no longer match, without those that an Addon rendered.
    pub(super) fn deselected_objects(&self) -> impl Iterator<Item = (&ManifestId, Sighting)> {
        let written = self
            .stored
            .iter()
            .filter(|it| !is_vouched(&it.object) || app_of(&it.object).is_some());
        written.filter_map(|manifest| {
            let sighting = (self.look)(&manifest.id);
            let is_selected = self.selects(&manifest.id, &current_labels(manifest, &sighting));
            (!is_selected).then_some((&manifest.id, sighting))
        })
    }

    /// The Namespace of an object. None for a namespaced placement, which is deleted with its Namespace.
    pub(super) fn namespace_of(&self, id: &ManifestId) -> Option<(ManifestId, Sighting)> {
        let name = id.namespace.as_ref();
        let id = ManifestId::of_namespace(name.filter(|_| self.placement.namespace.is_empty())?);
        let sighting = (self.look)(&id);
        Some((id, sighting))
    }

    /// Whether the selectors match an object, whatever flags and rules say.
    fn selects(&self, id: &ManifestId, labels: &BTreeMap<String, String>) -> bool {
        let is_named = self.terms.iter().any(|term| {
            term.kind.group == id.group
                && term.kind.kind == id.kind
                && term.choice.picks(&id.name, labels)
        });
        let Some(namespace) = &id.namespace else {
            return is_named;
        };
        if !self.placement.namespace.is_empty() {
            return is_named;
        }
        let Some(labels) = self.labels_of_namespace(namespace) else {
            return false;
        };
        let terms = self.terms.iter();
        terms
            .filter(|term| term.choice.picks(namespace, &labels))
            .any(|term| match term.scope {
                Some(SelectionScope::NamespaceWithResources) => true,
                Some(SelectionScope::NamespaceWithResourceSelectors) => is_named,
                Some(SelectionScope::NamespaceOnly) | None => false,
            })
    }

    /// The labels of a Namespace; none if it was deleted.
    fn labels_of_namespace(&self, name: &str) -> Option<BTreeMap<String, String>> {
        let id = ManifestId::of_namespace(name);
        match (self.look)(&id) {
            Sighting::Present(meta) => Some(meta.labels().clone()),
            Sighting::Gone => None,
            Sighting::Unwatched => {
                let stored = self.stored.iter().find(|manifest| manifest.id == id);
                stored.map(|namespace| labels_of(namespace))
            }
        }
    }
}

/// The labels of an object on the hub, or else in the snapshot.
fn current_labels(stored: &Manifest, sighting: &Sighting) -> BTreeMap<String, String> {
    match sighting {
        Sighting::Present(meta) => meta.labels().clone(),
        Sighting::Gone | Sighting::Unwatched => labels_of(stored),
    }
}

pub(super) fn labels_of(manifest: &Manifest) -> BTreeMap<String, String> {
    let labels = manifest.object["metadata"]["labels"].as_object();
    let labels = labels.into_iter().flatten();
    labels
        .filter_map(|(key, value)| Some((key.clone(), value.as_str()?.to_owned())))
        .collect()
}

/// Whether a CRD may define the kind of an object.
#[must_use]
pub fn may_be_custom(id: &ManifestId) -> bool {
    is_cluster_scoped(&id.group, &id.kind).is_none()
}

/// The form in which the UID of a CRD is recorded; none while the CRD is being deleted.
#[must_use]
pub fn definition_uid(definition: &ObjectMeta) -> Option<String> {
    let uid = definition.uid.as_deref()?;
    let stands = definition.deletion_timestamp.is_none();
    stands.then(|| Source::new(uid, None).uid)
}

/// Whether a deleted object may have been deleted with its CRD. `definition` is the CRD of its kind now, and
/// `recorded` the UID that the CRD had while the object existed. KubeFleet's snapshots record none, so their age
/// (`stored_at`) shows whether the CRD is a new one.
#[must_use]
pub fn went_with_definition(
    definition: &ObjectMeta,
    recorded: Option<&str>,
    stored_at: Option<&Time>,
) -> bool {
    match (definition_uid(definition), recorded) {
        (None, _) => true,
        (Some(uid), Some(recorded)) => uid != recorded,
        (Some(_), None) => definition.creation_timestamp.as_ref() > stored_at,
    }
}

/// Records on a new snapshot part the CRD of each of its objects.
pub fn record_definitions<'a>(part: &mut Snapshot, of: impl Fn(&ManifestId) -> Option<&'a str>) {
    let objects = part.spec.selected_resources.iter();
    let ids = objects.map(|raw| id_of(&identifier_in(&raw.0)).any_version());
    let uids: Vec<&str> = ids.map(|id| of(&id).unwrap_or_default()).collect();
    if uids.iter().any(|uid| !uid.is_empty()) {
        let record = (keys::DEFINITION_UIDS.to_owned(), uids.join(" "));
        part.annotations_mut().extend([record]);
    }
}

/// The recorded CRD of each object of a part. An annotation that does not match the part is ignored.
#[must_use]
pub fn definitions_of(part: &Snapshot) -> Vec<Option<String>> {
    per_object(part, keys::DEFINITION_UIDS, str::to_owned)
}

/// The message about held objects; none if there are none, or if somebody has confirmed their deletion. The
/// confirmation is valid for these objects in this snapshot only, so an annotation that is left behind does no harm.
#[must_use]
pub fn message(
    placement: &Placement,
    snapshot: &str,
    held: &[(ManifestId, Why)],
) -> Option<String> {
    let mut names: Vec<String> = held
        .iter()
        .map(|(id, _)| format!("{} {id}", id.group))
        .collect();
    names.sort_unstable();
    let code = Digest::of_json(&json!([placement.uid(), snapshot, names])).short(8);
    let is_confirmed = placement.annotations().get(keys::DELETE_HELD) == Some(&code);
    (!held.is_empty() && !is_confirmed).then(|| {
        format!(
            "{}. To delete them on the clusters, with all their data, annotate the placement {LASTING_HINT} with \
             {DELETE_HELD}={code}",
            held_objects_message(held)
        )
    })
}

/// The message while the selectors can't be used, if a flag or a deleted CRD is the cause. `placed` are the objects
/// that were selected before, and `unserved` is a kind that the hub's API server does not have.
#[must_use]
pub fn message_while_stuck(
    placement: &ObjectKey,
    placed: &[ResourceIdentifier],
    filter: &ApiFilter,
    unserved: Option<&GroupVersionKind>,
) -> Option<String> {
    let why = |id: &ManifestId| {
        let is_namespace = id.group.is_empty() && id.kind == "Namespace";
        let namespace = id.namespace.as_ref().or(is_namespace.then_some(&id.name));
        let is_confined = || filter.confinement().kind(&id.group, &id.kind).is_err();
        if unserved == Some(&id.gvk()) {
            Some(Why::Definition)
        } else if namespace.is_some_and(|namespace| filter.is_reserved(namespace)) {
            Some(Why::NamespaceExcluded)
        } else {
            (!placement.namespace.is_empty() && is_confined()).then_some(Why::Confined)
        }
    };
    let ids = placed.iter().filter(|id| id.envelope.is_none()).map(id_of);
    let held: Vec<_> = ids.filter_map(|id| why(&id).map(|why| (id, why))).collect();
    (!held.is_empty()).then(|| {
        format!(
            "{}. If you take them out of the selectors, they are deleted on the clusters, with all their data",
            held_objects_message(&held)
        )
    })
}

fn held_objects_message(held: &[(ManifestId, Why)]) -> String {
    let mut by_reason: BTreeMap<Why, Vec<&ManifestId>> = BTreeMap::new();
    for (id, why) in held {
        by_reason.entry(*why).or_default().push(id);
    }
    let groups = by_reason.into_iter();
    let groups: Vec<String> = groups
        .map(|(why, ids)| format!("{} ({})", format_first_names(ids.into_iter()), why.text()))
        .collect();
    format!(
        "kept on the clusters in their last version: {}",
        groups.join(", ")
    )
}

/// The first few names, and the number of the others.
pub(crate) fn format_first_names(all: impl ExactSizeIterator<Item = impl ToString>) -> String {
    text::some_of(all, NAMED)
}

#[cfg(test)]
mod tests;
