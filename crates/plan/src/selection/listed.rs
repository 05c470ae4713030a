//! Envelopes that `windlass place` has written. Like an Addon's render ([`super::renders`]), a version may take several
//! envelopes, and is placed only when all of them match a list. Here the list is a selector of the placement, with the
//! digest of each envelope. So one write of the placement switches from one version to the next.
//!
//! | envelope | result |
//! |---|---|
//! | listed, with that content | it is placed; the hub vouches for a ClusterResourceEnvelope |
//! | its label is listed, but no longer matches its content | the placement stays as it is, and is stalled |
//! | listed, but overwritten or deleted, and the latest snapshot has it | the snapshot's copy is placed |
//! | listed, and nowhere | the placement stays as it is |
//! | not listed | it is skipped, also by other placements |

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};
use windlass_api::names::is_hub_namespace;
use windlass_api::placement::ResourceSelectorTerm;
use windlass_api::registry::keys;
use windlass_api::registry::keys::ADDON_VOUCHED;
use windlass_api::{PLACEMENT_GROUP, STORAGE_VERSION, text};
use windlass_objects::fields::{annotation, app_of};
use windlass_objects::manifest::Manifest;
use windlass_objects::secret_values::concealed;
use windlass_objects::{ObjectId, manifests_or_self};
use windlass_status::digest::Digest;

use super::error::SelectError;
use super::rules::ApiFilter;

/// The envelopes of one version of an app.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppEnvelopeList {
    pub app: String,
    pub digests: BTreeSet<String>,
    /// The [`keys::SECRET_SOURCE`] of each Secret that the app's files create on the hub.
    pub secret_sources: BTreeSet<String>,
}

impl AppEnvelopeList {
    /// The list in a selector, if it has one.
    #[must_use]
    pub fn of(term: &ResourceSelectorTerm) -> Option<Self> {
        let selector = term
            .label_selector
            .as_ref()
            .filter(|_| term.group == PLACEMENT_GROUP)?;
        let values = |key: &str, operator: &str| {
            let mut expressions = selector.match_expressions.iter().flatten();
            let found = expressions.find(|it| it.key == key && it.operator == operator)?;
            Some(BTreeSet::from_iter(found.values.iter().flatten().cloned()))
        };
        Some(Self {
            app: selector.match_labels.as_ref()?.get(keys::APP)?.clone(),
            digests: values(keys::CONTENT, "In")?,
            secret_sources: values(keys::SECRET_SOURCE, "NotIn").unwrap_or_default(),
        })
    }

    /// The selector with this list, for envelopes of a kind.
    #[must_use]
    pub fn selector(&self, kind: &str) -> Value {
        let mut expressions =
            vec![json!({"key": keys::CONTENT, "operator": "In", "values": self.digests})];
        if !self.secret_sources.is_empty() {
            // Every envelope matches this. An annotation would not change the placement's generation, by which tools
            // tell an outdated status, and another selector for the Secrets would overlap with the author's.
            expressions.push(json!({"key": keys::SECRET_SOURCE, "operator": "NotIn", "values": self.secret_sources}));
        }
        json!({
            "group": PLACEMENT_GROUP, "version": STORAGE_VERSION, "kind": kind,
            "labelSelector": {"matchLabels": {keys::APP: self.app}, "matchExpressions": expressions},
        })
    }

    /// The listed envelopes among some objects, with their digests.
    pub(crate) fn find_envelopes<'a>(
        &'a self,
        objects: &'a [Arc<Manifest>],
    ) -> impl Iterator<Item = (String, &'a Arc<Manifest>)> {
        let own = objects
            .iter()
            .filter(|it| app_of(&it.object) == Some(&self.app));
        // A snapshot's copy of an envelope has the values of its Secrets.
        own.filter_map(|it| {
            let listed =
                |envelope: &Value| Some(digest(envelope)).filter(|it| self.digests.contains(it));
            Some((
                listed(&it.object).or_else(|| listed(&concealed(&it.object)))?,
                it,
            ))
        })
    }
}

/// The digest of an envelope's name and content. Nulls don't count, because a merge patch drops them.
#[must_use]
pub fn digest(envelope: &Value) -> String {
    fn without_nulls(value: &Value) -> Value {
        match value {
            Value::Array(items) => items.iter().map(without_nulls).collect(),
            Value::Object(fields) => {
                let mut kept = serde_json::Map::new();
                let set = fields.iter().filter(|(_, it)| !it.is_null());
                kept.extend(set.map(|(name, it)| (name.clone(), without_nulls(it))));
                kept.into()
            }
            other => other.clone(),
        }
    }
    let basis = json!([
        envelope["metadata"]["name"],
        without_nulls(&envelope["data"])
    ]);
    Digest::of_json(&basis).short(20)
}

/// Replaces the listed envelopes by the form in which they are placed, and removes the others.
///
/// # Errors
/// An envelope was edited, or has an object for a reserved namespace that its author has not asked for.
pub fn settle(
    selectors: &[ResourceSelectorTerm],
    manifests: Vec<Arc<Manifest>>,
    filter: &ApiFilter,
) -> Result<Vec<Arc<Manifest>>, SelectError> {
    let (written, mut settled): (Vec<_>, Vec<_>) = manifests.into_iter().partition(|it| {
        app_of(&it.object).is_some() && it.object["metadata"]["labels"][keys::CONTENT].is_string()
    });
    let mut seen = BTreeSet::new();
    for list in selectors.iter().filter_map(AppEnvelopeList::of) {
        for (digest, envelope) in list.find_envelopes(&written) {
            reject_reserved_namespaces(envelope, &list.app, filter)?;
            settled.extend(
                seen.insert(digest)
                    .then(|| Arc::new(normalize_envelope(envelope, &list.app))),
            );
        }
        reject_edited_envelopes(&list, &written, &seen)?;
    }
    Ok(settled)
}

/// One write sets an envelope's content and its label. So if only the label is listed, no waiting will help.
fn reject_edited_envelopes(
    list: &AppEnvelopeList,
    written: &[Arc<Manifest>],
    found: &BTreeSet<String>,
) -> Result<(), SelectError> {
    let edited = written.iter().find(|it| {
        let label = it.object["metadata"]["labels"][keys::CONTENT].as_str();
        app_of(&it.object) == Some(&list.app)
            && label.is_some_and(|it| list.digests.contains(it) && !found.contains(it))
    });
    edited.map_or(Ok(()), |envelope| {
        Err(SelectError::User(format!(
            "{} was edited, so the clusters keep their version. If a tool such as Kustomize or Flux changes it, apply \
             that setting to the app's files instead. Then apply the output of --print, or run: windlass place {} -f FILES",
            envelope.id, list.app
        )))
    })
}

/// The namespace that an object is in, or that it is.
#[must_use]
pub fn namespace_of<'a>(id: &ObjectId<'a>) -> Option<&'a str> {
    id.namespace
        .or(Some(id.name).filter(|_| (id.group, id.kind) == ("", "Namespace")))
}

/// Whether an object is a Namespace that an app may bring along even if its name is reserved, such as `kube-flannel`.
#[must_use]
pub fn is_allowed_app_namespace(id: &ObjectId<'_>) -> bool {
    let of_kubernetes = ["default", "kube-system", "kube-public", "kube-node-lease"];
    (id.group, id.kind) == ("", "Namespace")
        && !of_kubernetes.contains(&id.name)
        && !is_hub_namespace(id.name)
}

fn reject_reserved_namespaces(
    envelope: &Manifest,
    app: &str,
    filter: &ApiFilter,
) -> Result<(), SelectError> {
    let allowed = annotation(&envelope.object, keys::RESERVED_NAMESPACES).unwrap_or_default();
    for id in manifests_or_self(&envelope.object).map(ObjectId::of) {
        let is_refused = |it: &&str| {
            *it != "default" && filter.is_reserved(it) && !allowed.split(',').any(|one| one == *it)
        };
        if let Some(namespace) = namespace_of(&id).filter(is_refused) {
            return Err(SelectError::User(format!(
                "{id} is in a reserved namespace; to place it there, run: windlass place {app} -f FILES \
                 --reserved-namespaces {namespace}"
            )));
        }
    }
    Ok(())
}

/// The envelope without the metadata that tools add, so that only its content makes new versions.
fn normalize_envelope(envelope: &Manifest, app: &str) -> Manifest {
    let mut object = envelope.object.clone();
    object["metadata"] = json!({"name": envelope.id.name, "labels": {keys::APP: app}});
    match &envelope.id.namespace {
        Some(namespace) => object["metadata"]["namespace"] = namespace.as_str().into(),
        // Whoever may write such an envelope can already grant every right on the clusters.
        None => object["metadata"]["annotations"] = json!({ADDON_VOUCHED: ""}),
    }
    Manifest::of_snapshot(object).made_from(envelope.source.clone())
}

/// Whether the settled envelopes lack one that a selector lists.
#[must_use]
pub fn lacks_listed_envelope(
    selectors: &[ResourceSelectorTerm],
    settled: &[Arc<Manifest>],
) -> bool {
    selectors
        .iter()
        .filter_map(AppEnvelopeList::of)
        .any(|list| {
            let own = settled
                .iter()
                .filter(|it| app_of(&it.object) == Some(&list.app));
            own.count() < list.digests.len()
        })
}

/// Adds the `stored` copies of the listed envelopes that the hub no longer has. Returns a note about them.
///
/// # Errors
/// A listed envelope has not been written yet.
pub fn add_missing_envelopes(
    selectors: &[ResourceSelectorTerm],
    settled: &mut Vec<Arc<Manifest>>,
    stored: &[Arc<Manifest>],
) -> Result<Vec<String>, SelectError> {
    let mut notes = Vec::new();
    for list in selectors.iter().filter_map(AppEnvelopeList::of) {
        let found = BTreeSet::from_iter(list.find_envelopes(settled).map(|it| it.0));
        let copies = list
            .find_envelopes(stored)
            .filter(|it| !found.contains(&it.0));
        let copies = Vec::from_iter(copies.map(|it| Arc::clone(it.1)));
        let (app, all) = (&list.app, list.digests.len());
        let again =
            format!("apply the whole output of --print, or run: windlass place {app} -f FILES");
        if found.len() + copies.len() < all {
            return Err(SelectError::Unwritten(format!(
                "{} on the hub as app {app} lists them; until all are, the placed resources stay as they are. If that \
                 lasts, {again}",
                text::part_are(found.len(), all, "envelope")
            )));
        }
        if !copies.is_empty() {
            notes.push(format!(
                "app {app} keeps its version, although {} changed or deleted on the hub. To change the app, {again}",
                text::count_are(copies.len(), "envelope")
            ));
        }
        settled.extend(copies);
    }
    Ok(notes)
}
