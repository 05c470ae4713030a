//! The placement among an app's files. It has no selector for these files, but may select objects on the hub.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::{Value, json};
use windlass_api::ObjectKey;
use windlass_api::placement::{ResourceSelectorTerm, SelectionScope};
use windlass_files::located::{DocumentPosition, LocatedManifest};
use windlass_objects::app_overrides::selectors_of;
use windlass_objects::{ObjectId, is_cluster_scoped};
use windlass_plan::selection::matcher::{self, Choice, Term, is_namespace};
use windlass_plan::selection::rules::ApiFilter;
use windlass_preview::plan::proposal::{is_placement, key_of_manifest};

use super::kept::NamespaceFlags;

const BOUNDING: Option<SelectionScope> = Some(SelectionScope::NamespaceWithResourceSelectors);

/// Whether an override may be meant for an object that these terms select on the hub.
pub(super) fn may_select_target_of(terms: &[Term], one: &Value) -> bool {
    terms.iter().any(|term| {
        term.scope == Some(SelectionScope::NamespaceWithResources)
            || selectors_of(one).any(|it| {
                it["kind"] == term.kind.kind
                    && !matches!(&term.choice, Choice::Name(name) if it["name"] != *name)
            })
    })
}

/// What the arguments say about an app's placement.
#[derive(Clone, Copy, Default)]
pub(crate) struct RequestedApp<'a> {
    pub name: Option<&'a str>,
    pub namespace: Option<&'a str>,
}

impl<'a> From<&'a ObjectKey> for RequestedApp<'a> {
    fn from(key: &'a ObjectKey) -> Self {
        Self {
            name: Some(&key.name),
            namespace: Some(key.namespace.as_str()).filter(|it| !it.is_empty()),
        }
    }
}

pub(crate) struct PlacementFile {
    pub at: DocumentPosition,
    pub manifest: Value,
    terms: Vec<Term>,
}

/// Whether a placement can only be meant for an app's files. `is_app`: the hub has it as an app already.
pub(crate) fn is_for_files(manifest: &Value, is_app: bool) -> bool {
    let selectors = manifest["spec"]["resourceSelectors"].as_array();
    let selectors = selectors.map_or(&[][..], Vec::as_slice);
    let is_secret = |it: &Value| it["kind"] == "Secret";
    let is_bounding = |it: &Value| it["selectionScope"] == "NamespaceWithResourceSelectors";
    match is_app {
        true => selectors.iter().all(|it| is_secret(it) || is_bounding(it)),
        false if manifest["kind"] == "ResourcePlacement" => selectors.is_empty(),
        false => selectors.iter().all(is_secret),
    }
}

impl RequestedApp<'_> {
    /// The key of the placement, before the other files are checked.
    pub(crate) fn key_among(
        self,
        all: &[LocatedManifest],
        flags: &NamespaceFlags,
    ) -> Result<ObjectKey, String> {
        let placements = all.iter().filter(|it| is_placement(&it.value));
        let file = PlacementFile::extract(&mut placements.cloned().collect())?;
        self.key(file.as_ref(), flags.usual_namespace())
    }

    /// The key of the placement. `usual` is the namespace of a ResourcePlacement that has none.
    pub(super) fn key(
        self,
        file: Option<&PlacementFile>,
        usual: &str,
    ) -> Result<ObjectKey, String> {
        match (file, self.name) {
            (Some(file), _) => key_of_manifest(&file.manifest, self.name, self.namespace, usual)
                .map_err(|why| format!("{}: {why}", file.at)),
            (None, Some(name)) => Ok(ObjectKey::namespaced(self.namespace.unwrap_or_default(), name)),
            (None, None) => Err(
                "the files have no placement; add a ClusterResourcePlacement or a ResourcePlacement, or name the app"
                    .to_owned(),
            ),
        }
    }
}

/// A placement with an empty spec is valid, and uses all clusters. So a misplaced key must not be ignored.
fn shape_error(manifest: &Value) -> Option<String> {
    let known: [(&str, &[&str]); 2] = [
        ("", &["apiVersion", "kind", "metadata", "spec", "status"]),
        (
            "/metadata",
            &[
                "name",
                "namespace",
                "labels",
                "annotations",
                "creationTimestamp",
            ],
        ),
    ];
    for (parent, names) in known {
        let mut keys = manifest.pointer(parent)?.as_object()?.keys();
        if let Some(key) = keys.find(|it| !names.contains(&it.as_str())) {
            return Some(format!(
                "the placement can't have the field {parent}/{key}; check its name and indentation"
            ));
        }
    }
    let is_map = |it: &Value| it.is_null() || it.is_object();
    let mut maps = [
        "/metadata/labels",
        "/metadata/annotations",
        "/spec",
        "/spec/policy",
        "/spec/strategy",
    ]
    .into_iter();
    let wrong = maps.find(|it| !manifest.pointer(it).is_none_or(is_map))?;
    Some(format!("the placement's {wrong} must be a map"))
}

impl PlacementFile {
    /// Takes the placement out of the files.
    pub(super) fn extract(all: &mut Vec<LocatedManifest>) -> Result<Option<Self>, String> {
        let mut found =
            Vec::from_iter(all.extract_if(.., |it| is_placement(&it.value))).into_iter();
        let Some(LocatedManifest { at, value }) = found.next() else {
            return Ok(None);
        };
        if let Some(second) = found.next() {
            return Err(format!(
                "{}: there is also a placement at {at}; an app has only one",
                second.at
            ));
        }
        if let Some(why) = shape_error(&value) {
            return Err(format!("{at}: {why}"));
        }
        let spec = &value["spec"];
        let terms = Option::<Vec<ResourceSelectorTerm>>::deserialize(&spec["resourceSelectors"])
            .map_err(|it| it.to_string())
            .and_then(|it| matcher::read(&it.unwrap_or_default()))
            .map_err(|why| format!("{at}: spec.resourceSelectors: {why}"))?;
        Ok(Some(Self {
            at,
            manifest: value,
            terms,
        }))
    }

    /// Whether the author has chosen the type of the strategy.
    pub(crate) fn names_strategy(&self) -> bool {
        let strategy = &self.manifest["spec"]["strategy"];
        !strategy["type"].is_null() || !strategy["rollingUpdate"].is_null()
    }

    pub(super) fn selectors(&self) -> impl Iterator<Item = &Value> {
        let all = self.manifest["spec"]["resourceSelectors"].as_array();
        all.into_iter().flatten()
    }

    /// Whether a selector chooses an object of this kind, name and labels.
    pub(super) fn selects(&self, id: &ObjectId<'_>, labels: &Value) -> bool {
        let labels = Deserialize::deserialize(labels).unwrap_or_default();
        self.terms.iter().any(|it| {
            (it.kind.group.as_str(), it.kind.kind.as_str()) == (id.group, id.kind)
                && it.scope != BOUNDING
                && it.choice.picks(id.name, &labels)
        })
    }

    /// Whether an override may be meant for an object on the hub.
    pub(super) fn may_select_target_of(&self, one: &Value) -> bool {
        may_select_target_of(&self.terms, one)
    }

    /// The namespace on the hub from which the selectors choose objects, if they do. A ClusterResourcePlacement gets a
    /// selector for it, unless it has one.
    pub(super) fn resolve_hub_namespace(
        &mut self,
        key: &ObjectKey,
        objects: &[LocatedManifest],
        filter: &ApiFilter,
    ) -> Result<Option<String>, String> {
        if !key.namespace.is_empty() {
            return Ok(Some(key.namespace.clone()));
        }
        let named = self.terms.iter().find_map(|it| match &it.choice {
            Choice::Name(name) if it.scope == BOUNDING => Some(name.clone()),
            _ => None,
        });
        let is_namespaced =
            |it: &Term| is_cluster_scoped(&it.kind.group, &it.kind.kind) == Some(false);
        let namespace = match named {
            Some(named) => named,
            None if self.terms.iter().any(|it| is_namespace(&it.kind)) => return Ok(None),
            None if self.terms.iter().any(is_namespaced) => self.add_namespace_selector(objects)?,
            None => return Ok(None),
        };
        if filter.is_reserved(&namespace) {
            return Err(format!(
                "{}: no placement can select objects in namespace {namespace} on the hub; give the app a namespace of \
                 its own",
                self.at
            ));
        }
        Ok(Some(namespace))
    }

    fn add_namespace_selector(&mut self, objects: &[LocatedManifest]) -> Result<String, String> {
        let used = objects
            .iter()
            .filter_map(|it| ObjectId::of(&it.value).namespace);
        let [namespace] = Vec::from_iter(BTreeSet::from_iter(used))[..] else {
            return Err(format!(
                "{}: the files don't show which namespace the selectors mean; add the selector {{group: \"\", \
                 version: v1, kind: Namespace, name: NAME, selectionScope: NamespaceWithResourceSelectors}}",
                self.at
            ));
        };
        let selector = json!({"group": "", "version": "v1", "kind": "Namespace", "name": namespace, "selectionScope": BOUNDING});
        let all = Value::from_iter([selector].into_iter().chain(self.selectors().cloned()));
        self.manifest["spec"]["resourceSelectors"] = all;
        Ok(namespace.to_owned())
    }
}
