//! Parses the output of `helm template`, and decides which objects to place.
//!
//! | in the output | what happens |
//! |---|---|
//! | an object | placed |
//! | a list | its items are placed |
//! | an empty document | ignored. Helm prints no notes here |
//! | a CRD in `crds/` | placed with a mark (`crds_folder.rs`), and never as a hook. Helm doesn't print the `crd-install` hooks among the templates of Helm 2 charts |
//! | a test hook | skipped silently |
//! | any other hook | placed as a hook if the Addon asks for that; otherwise skipped and reported |
//! | `helm.sh/resource-policy: keep` | placed with the annotation, which keeps the object on clusters (`windlass_objects::deletion`) |
//! | the release's own Namespace | returned separately. The caller places that namespace anyway, and may need its labels (for example, for pod security) |
//! | any other Namespace | placed |
//! | an object without a name, or with only generateName unless it is a hook | an error, because a placement identifies objects by name |
//!
//! **Scope.** A chart may omit the namespace of its objects. Helm then asks the cluster whether a kind is namespaced,
//! but here there are many clusters. So the scope comes from the first source that knows the kind: the built-in kinds,
//! the CRDs in this render, or the caller (the hub's discovery).
//!
//! An unknown kind is assumed to be namespaced, as most kinds are. This way, a chart's `Certificate` is placed even if
//! only the members have cert-manager's CRDs. Such kinds are listed in [`Content::assumed`]. If the assumption is wrong
//! (as for a `ClusterIssuer`), the apply engine drops the namespace.
//!
//! As in Helm, a namespaced object without a namespace gets the release's, and a cluster-scoped object's namespace is
//! dropped.

pub(crate) mod crds_folder;
pub mod hooks;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde_json::{Map, Value};
use windlass_api::addon::render::HookPolicy;
use windlass_cluster::discovery::KnownKind;
use windlass_files::yaml;
use windlass_objects::{ObjectId, chart_crds, is_cluster_scoped};

use crate::render_error::{RenderError, RenderFault};

/// The identity of a rendered object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RenderedObjectKey {
    group: String,
    pub kind: String,
    pub namespace: Option<String>,
    pub name: String,
}

impl RenderedObjectKey {
    pub(crate) fn of(object: &Value) -> Self {
        let id = ObjectId::of(object);
        Self {
            group: id.group.to_owned(),
            kind: id.kind.to_owned(),
            namespace: id.namespace.map(str::to_owned),
            name: id.name.to_owned(),
        }
    }

    /// Some objects by their keys.
    pub(crate) fn index_objects(objects: &[Value]) -> BTreeMap<Self, &Value> {
        // Of two CRDs with one name, the first is placed.
        objects.iter().rev().map(|it| (Self::of(it), it)).collect()
    }
}

/// The scope of a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KindScope {
    /// The kind is cluster-scoped.
    Cluster,
    /// The kind is namespaced.
    Namespaced,
}

impl KindScope {
    fn of(namespaced: bool) -> Self {
        match namespaced {
            true => Self::Namespaced,
            false => Self::Cluster,
        }
    }
}

/// Looks up a scope by group and kind. Returns `None` for an unknown kind.
pub type ScopeOf<'a> = dyn Fn(&str, &str) -> Option<KindScope> + Send + Sync + 'a;

/// The scopes of the kinds that a cluster serves.
#[derive(Clone, Debug, Default)]
pub struct Scopes(HashMap<(String, String), KindScope>);

impl Scopes {
    /// Builds the table from a cluster's discovery results.
    #[must_use]
    pub fn of(kinds: Vec<KnownKind>) -> Self {
        let kinds = kinds.into_iter().map(|known| {
            let scope = KindScope::of(known.namespaced);
            ((known.resource.group, known.resource.kind), scope)
        });
        Self(kinds.collect())
    }

    /// Returns the scope of a kind, or `None` if the cluster doesn't serve it.
    #[must_use]
    pub fn get(&self, group: &str, kind: &str) -> Option<KindScope> {
        self.0.get(&(group.to_owned(), kind.to_owned())).copied()
    }
}

/// The objects of a render, split into those to place and those that are left out.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Content {
    /// The objects to place, in Helm's order. Each has an apiVersion, a kind and a name. It has a namespace if and only
    /// if its kind is namespaced.
    pub objects: Vec<Value>,
    /// The release's own Namespace, if the chart renders it.
    pub namespace: Option<Value>,
    /// Skipped hooks, as `Kind/name (events)`.
    pub skipped_hooks: Vec<String>,
    /// Unknown kinds that are assumed to be namespaced, as `Kind.group`.
    pub assumed: Vec<String>,
}

/// A rendered object and the template that produced it.
#[derive(Clone, Debug, PartialEq)]
pub struct Document {
    source: String,
    object: Value,
}

/// Parses the output of `helm template`.
///
/// # Errors
/// If a document is not valid YAML or not an object. The error names the template.
pub(crate) fn documents(output: &[u8]) -> Result<Vec<Document>, RenderError> {
    let text = std::str::from_utf8(output)
        .map_err(|_| object_rejected_error("the rendered chart is not UTF-8 text".to_owned()))?;
    let mut all = Vec::new();
    let mut budget = yaml::Budget::default();
    for chunk in windlass_files::documents(text) {
        let source = source_template(chunk);
        let value = yaml::read_within(chunk, &mut budget)
            .map_err(|error| object_rejected_error(format!("{source}: {}", error.why)))?;
        for value in windlass_files::items(value) {
            match value {
                Value::Null => {}
                Value::Object(object) if object.is_empty() => {}
                object @ Value::Object(_) => all.push(Document {
                    source: source.to_owned(),
                    object,
                }),
                _ => {
                    return Err(object_rejected_error(format!(
                        "{source}: this is not an object"
                    )));
                }
            }
        }
    }
    Ok(all)
}

fn source_template(chunk: &str) -> &str {
    let mut comments = chunk
        .lines()
        .filter_map(|line| line.strip_prefix("# Source: "));
    comments.next().map_or("the chart", str::trim)
}

impl Content {
    /// Classifies the documents of a render. `namespace` is the release's namespace.
    ///
    /// # Errors
    /// If an object has no apiVersion, kind or name. The error names the template.
    pub(crate) fn of(
        documents: Vec<Document>,
        namespace: &str,
        scope_of: &ScopeOf<'_>,
        policy: HookPolicy,
    ) -> Result<Self, RenderError> {
        let own = chart_crd_scopes(&documents);
        let known = |id: &ObjectId<'_>| {
            let cluster = is_cluster_scoped(id.group, id.kind);
            let built_in = cluster.map(|cluster| KindScope::of(!cluster));
            built_in
                .or_else(|| own.get(&(id.group.to_owned(), id.kind.to_owned())).copied())
                .or_else(|| scope_of(id.group, id.kind))
        };
        let mut content = Self::default();
        let mut assumed = BTreeSet::new();
        for Document { source, mut object } in documents {
            // Helm looks for hooks only among the templates.
            if !chart_crds::is_minimum(&object) {
                let translation = hooks::translate(&mut object, policy, &source);
                content.skipped_hooks.extend(translation.skipped);
                if !translation.is_placed {
                    continue;
                }
            }
            check_identity_fields(&object)
                .map_err(|why| object_rejected_error(format!("{source}: {why}")))?;
            let id = ObjectId::of(&object);
            let scope = known(&id).unwrap_or_else(|| {
                assumed.insert(describe_kind(&id));
                KindScope::Namespaced
            });
            if (id.group, id.kind, id.name) == ("", "Namespace", namespace) {
                content.namespace = Some(object);
                continue;
            }
            normalize_namespace(&mut object, scope, namespace);
            hooks::add_or_merge_object(&mut content.objects, object);
        }
        content.assumed = assumed.into_iter().collect();
        Ok(content)
    }
}

fn chart_crd_scopes(documents: &[Document]) -> HashMap<(String, String), KindScope> {
    crd_scopes(documents.iter().filter_map(|it| it.object.as_object()))
}

/// The scope of a kind according to an earlier render. Only objects without a namespace prove it.
pub(crate) fn scope_in_render(objects: &[Value], group: &str, kind: &str) -> Option<KindScope> {
    let mut ids = objects.iter().map(ObjectId::of);
    ids.any(|id| id.group == group && id.kind == kind && id.namespace.is_none())
        .then_some(KindScope::Cluster)
}

/// The scopes of the kinds that the CRDs among some objects define, by group and kind.
pub fn crd_scopes<'a>(
    objects: impl Iterator<Item = &'a Map<String, Value>>,
) -> HashMap<(String, String), KindScope> {
    let kinds = objects.filter_map(|object| {
        if object.get("kind")? != "CustomResourceDefinition" {
            return None;
        }
        let spec = object.get("spec")?;
        let scope = match spec["scope"].as_str()? {
            "Cluster" => KindScope::Cluster,
            "Namespaced" => KindScope::Namespaced,
            _ => return None,
        };
        let (group, kind) = (spec["group"].as_str()?, spec["names"]["kind"].as_str()?);
        Some(((group.to_owned(), kind.to_owned()), scope))
    });
    kinds.collect()
}

/// Checks that an object has an apiVersion, a kind and a name.
///
/// # Errors
/// What it lacks.
pub fn check_identity_fields(object: &Value) -> Result<(), String> {
    if !object.is_object() {
        return Err("this is not a Kubernetes object".to_owned());
    }
    let id = ObjectId::of(object);
    if id.version.is_empty() || id.kind.is_empty() {
        return Err("an object has no apiVersion or no kind".to_owned());
    }
    if !id.name.is_empty() {
        return Ok(());
    }
    Err(match object.pointer("/metadata/generateName") {
        Some(_) => format!(
            "a {} has generateName, which is not supported: a placement needs to know its name",
            id.kind
        ),
        None => format!("a {} has no name", id.kind),
    })
}

/// Gives a namespaced object without a namespace that of the `release`, and removes that of any other object.
pub fn normalize_namespace(object: &mut Value, scope: KindScope, release: &str) {
    let metadata = object.get_mut("metadata").and_then(Value::as_object_mut);
    // The object has a name, so it has metadata.
    let Some(metadata) = metadata else { return };
    let has_one = metadata
        .get("namespace")
        .and_then(Value::as_str)
        .is_some_and(|namespace| !namespace.is_empty());
    match scope {
        KindScope::Cluster => drop(metadata.remove("namespace")),
        KindScope::Namespaced if has_one => {}
        KindScope::Namespaced => drop(metadata.insert("namespace".to_owned(), release.into())),
    }
}

fn describe_kind(id: &ObjectId<'_>) -> String {
    format!("{}.{}", id.kind, id.group)
}

fn object_rejected_error(what: String) -> RenderError {
    RenderError::new(RenderFault::ObjectRejected, what)
}

#[cfg(test)]
mod tests;
