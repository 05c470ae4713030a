//! Renders the content of a snapshot into the manifests for one cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;
use windlass_api::ObjectKey;
use windlass_api::conditions::ManifestReason;
use windlass_api::placement::ResourceIdentifier;
use windlass_migrate::snapshot::{Edition, ResourceHashes};
use windlass_objects::app_overrides::{AppOverride, without_overrides};
use windlass_objects::manifest::{Manifest, Problem, Source};
use windlass_objects::{
    Cluster, Confinement, Override, Part, RenderError, Rendered, Scope, View, is_confined,
    is_divisible_envelope, render, variants,
};

use crate::content::Content;
use crate::identifier::identifier_in;
use crate::overrides::missing::Missing;
use crate::overrides::resolved::placement_key;
use crate::overrides::version::Version;
use crate::selection::rules::ApiFilter;
use crate::selection::sanitise::sanitise;
use crate::selection::{authored, authors, listed};
use crate::snapshots::Group;

/// How many errors a message lists.
const NAMED: usize = 5;

/// The content of a snapshot, envelopes opened.
#[derive(Debug)]
pub struct Opened {
    /// The selected objects. Envelopes are listed as envelopes.
    pub selected: Vec<ResourceIdentifier>,
    /// The manifests to place. The content of an envelope takes the place of the envelope.
    pub manifests: Arc<[Arc<Manifest>]>,
    /// Errors in envelopes. If there are any, nothing is placed.
    pub problems: Vec<String>,
}

impl Opened {
    /// Converts the opened objects to the content of the snapshot group with this index.
    #[must_use]
    pub fn into_content(
        self,
        placement: ObjectKey,
        index: u64,
        group: &Group,
        hashes: ResourceHashes,
    ) -> Content {
        Content {
            placement,
            name: group.name().unwrap_or_default(),
            index,
            hash: group.hash().unwrap_or_default().to_owned(),
            hashes,
            manifests: self.manifests,
            selected: self.selected,
            problems: self.problems,
        }
    }
}

/// Where an object of a snapshot comes from.
#[derive(Clone, Default)]
pub struct Origin {
    /// The snapshot part that contains the object, numbered from 0.
    pub part: usize,
    /// The hub's object, if the snapshot records it.
    pub source: Option<Source>,
}

impl Origin {
    /// The origin of an object for which the snapshot records only the part.
    #[must_use]
    pub const fn in_part(part: usize) -> Self {
        Self { part, source: None }
    }
}

/// Opens the envelopes among the objects of a snapshot. `origins` has one entry per object. Manifests in envelopes
/// have not been sanitised before, and no selection rule has checked them.
#[must_use]
pub fn open(objects: Vec<Value>, origins: &[Origin], filter: &ApiFilter) -> Opened {
    open_envelopes_for_edition(Edition::Latest, objects, origins, filter)
}

/// As [`open`], by the rules that the snapshot was made with. So it means the same to every hub.
#[must_use]
pub fn open_stored(
    group: &Group,
    objects: Vec<Value>,
    origins: &[Origin],
    filter: &ApiFilter,
) -> Opened {
    open_envelopes_for_edition(
        Edition::of(group.master.as_deref()),
        objects,
        origins,
        filter,
    )
}

pub(crate) fn open_envelopes_for_edition(
    edition: Edition,
    mut objects: Vec<Value>,
    origins: &[Origin],
    filter: &ApiFilter,
) -> Opened {
    for object in &mut objects {
        edition.upgrade_envelope(object);
    }
    let selected = objects.iter().map(identifier_in).collect();
    let vouched: Vec<bool> = objects.iter().map(windlass_objects::is_vouched).collect();
    let checked: Vec<bool> = objects.iter().map(authors::is_checked).collect();
    let divisible = Vec::from_iter(objects.iter().map(|it| is_divisible_envelope(it, edition)));
    let brought = reserved_namespaces_of_apps(&objects, filter);
    let refuses = |manifest: &Value| {
        let is_brought = manifest["kind"] == "Namespace" && brought.contains(manifest);
        filter
            .why_refused_in_envelope(edition, manifest)
            .filter(|_| !is_brought)
    };
    let opened = windlass_objects::open(objects, &refuses);
    let manifests = opened.parts.into_iter().map(|part| {
        let mut object = part.object;
        let mut origin = origins.get(part.source).cloned().unwrap_or_default();
        if part.envelope.is_some() {
            match edition.places_what_authors_wrote() {
                true => authored::enveloped(&mut object),
                false => sanitise(&mut object),
            }
            origin.source = None;
        }
        let vouched = vouched.get(part.source) == Some(&true)
            || checked.get(part.source) == Some(&true) && authors::privilege_for(&object).is_some();
        let mut manifest = Manifest::of_snapshot(object).from(origin.part, part.envelope);
        manifest.is_in_divisible_envelope = divisible.get(part.source) == Some(&true);
        if let Some(message) = part.refused {
            manifest.problem = Some(Problem {
                reason: ManifestReason::ManifestApplyFailed,
                message,
            });
        } else if let Some(first) = part.duplicate_of {
            manifest.problem = Some(Problem {
                reason: ManifestReason::Duplicated,
                message: format!("{} is also in {first}; remove one of them", manifest.id),
            });
        }
        Arc::new(manifest.vouched(vouched).made_from(origin.source))
    });
    Opened {
        selected,
        manifests: manifests.collect(),
        problems: opened.problems,
    }
}

/// The reserved Namespaces that administrators have placed with their apps or Addons. The hub has checked that they
/// meant to.
fn reserved_namespaces_of_apps(objects: &[Value], filter: &ApiFilter) -> Vec<Value> {
    let of_apps = objects.iter().filter(|it| windlass_objects::is_vouched(it));
    let is_reserved = |it: &&Value| {
        let id = windlass_objects::ObjectId::of(it);
        listed::is_allowed_app_namespace(&id) && filter.is_reserved(id.name)
    };
    of_apps
        .flat_map(windlass_objects::manifests_or_self)
        .filter(is_reserved)
        .cloned()
        .collect()
}

/// Why new content is not sent to a cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Refusal {
    /// An override can't be applied.
    Override(String),
    /// The placement contains an object that can't be placed.
    Content(String),
}

/// The manifests of a cluster. If no override changes anything, they are the ones that all clusters share.
///
/// # Errors
/// See [`Refusal`].
pub fn manifests(
    content: &Content,
    versions: &[Result<Version, Missing>],
    cluster: &str,
    labels: &BTreeMap<String, String>,
    confinement: &Confinement,
) -> Result<Arc<[Arc<Manifest>]>, Refusal> {
    apply_overrides(
        content,
        &variant_manifests(content, cluster, labels)?,
        versions,
        cluster,
        labels,
        confinement,
    )
}

/// The manifests of a cluster's variant, before overrides.
///
/// # Errors
/// The cluster lacks a label or value, or the version lacks its variant.
pub fn variant_manifests(
    content: &Content,
    name: &str,
    labels: &BTreeMap<String, String>,
) -> Result<Arc<[Arc<Manifest>]>, Refusal> {
    let manifests = without_overrides(&content.manifests);
    variants::manifests_for_cluster(&manifests, Cluster { name, labels }).map_err(Refusal::Override)
}

/// As [`manifests`], with other manifests in place of the content's own.
pub(crate) fn apply_overrides(
    content: &Content,
    manifests: &Arc<[Arc<Manifest>]>,
    versions: &[Result<Version, Missing>],
    cluster: &str,
    labels: &BTreeMap<String, String>,
    confinement: &Confinement,
) -> Result<Arc<[Arc<Manifest>]>, Refusal> {
    if !content.problems.is_empty() {
        return Err(Refusal::Content(join_first_messages(&content.problems)));
    }
    let missing: Vec<String> = versions
        .iter()
        .filter_map(|version| version.as_ref().err())
        .map(|missing| format!("cluster {cluster}: {missing}"))
        .collect();
    if !missing.is_empty() {
        return Err(Refusal::Override(join_first_messages(&missing)));
    }
    let own = Vec::from_iter(AppOverride::find_in_manifests(&content.manifests));
    let overrides = merge_overrides(&own, versions);
    let namespace = content.placement.namespace.as_str();
    let scope = if namespace.is_empty() {
        Scope::Cluster
    } else {
        Scope::Namespace(namespace)
    };
    let parts: Vec<Part<'_>> = manifests
        .iter()
        .map(|manifest| Part {
            object: &manifest.object,
            envelope: manifest.envelope.as_deref(),
            vouched: manifest.vouched,
        })
        .collect();
    if overrides.is_empty() && !parts.iter().any(|part| is_confined(scope, part)) {
        return Ok(Arc::clone(manifests));
    }
    let view = View {
        placement: placement_key(&content.placement),
        cluster: Cluster {
            name: cluster,
            labels,
        },
        overrides: &overrides,
        scope,
        confinement,
    };
    let rendered = render(&view, &parts)
        .map_err(|errors| refusal_from_errors(errors, &own, &content.placement.name))?;
    if rendered.iter().all(|part| *part == Rendered::Same) {
        return Ok(Arc::clone(manifests));
    }
    // What a tenant may have patched must stay in its namespace, even if its kind turns out to be cluster-scoped.
    let has_tenant = |manifest: &Manifest| {
        let id = windlass_objects::ObjectId::of(&manifest.object);
        overrides
            .iter()
            .any(|it| it.is_confined() && it.selects(&id))
    };
    let put = |(manifest, part): (&Arc<Manifest>, Rendered)| match part {
        Rendered::Same => Some(Arc::clone(manifest)),
        Rendered::LeftOut => None,
        Rendered::Changed(object) => {
            let mut changed = Manifest::of_snapshot(object)
                .from(manifest.part, manifest.envelope.clone())
                .vouched(manifest.vouched && !has_tenant(manifest))
                .made_from(manifest.source.clone());
            changed.is_in_divisible_envelope = manifest.is_in_divisible_envelope;
            changed.problem = changed.problem.or_else(|| manifest.problem.clone());
            Some(Arc::new(changed))
        }
    };
    Ok(manifests.iter().zip(rendered).filter_map(put).collect())
}

/// An app's own overrides take the place of those with the same names on the hub. So an override can move into the
/// app's files, or out of them, without applying twice or in another order.
fn merge_overrides<'a>(
    own: &'a [AppOverride],
    versions: &'a [Result<Version, Missing>],
) -> Vec<Override<'a>> {
    let of_hub = versions.iter().flatten();
    if own.is_empty() {
        return of_hub.map(Version::as_override).collect();
    }
    let all = named_overrides(own, versions);
    all.into_iter().map(|(_, it)| it).collect()
}

fn named_overrides<'a>(
    own: &'a [AppOverride],
    versions: &'a [Result<Version, Missing>],
) -> Vec<(ObjectKey, Override<'a>)> {
    let of_hub = versions.iter().flatten();
    let mut all = Vec::from_iter(own.iter().map(|it| (it.key(), it.as_override())));
    all.extend(of_hub.map(|it| (it.parent(), it.as_override())));
    all.sort_by(|a, b| a.0.cmp(&b.0));
    all.dedup_by(|a, b| a.0 == b.0);
    all
}

/// The names of the overrides that select one of the objects, and have a rule for the cluster.
pub(crate) fn override_names(
    content: &Content,
    versions: &[Result<Version, Missing>],
    cluster: Cluster<'_>,
) -> Vec<String> {
    let own = Vec::from_iter(AppOverride::find_in_manifests(&content.manifests));
    let objects = without_overrides(&content.manifests);
    let applies = |one: &Override<'_>| {
        let mut ids = objects
            .iter()
            .map(|it| windlass_objects::ObjectId::of(&it.object));
        one.is_for(placement_key(&content.placement)) && ids.any(|it| one.selects(&it))
    };
    let all = named_overrides(&own, versions).into_iter();
    all.filter(|it| applies(&it.1))
        .filter_map(|(key, one)| one.describe_for(&key.to_string(), cluster))
        .collect()
}

/// Whether an envelope has a name that `windlass place` chooses, such as `web-part0`.
fn is_named_by_place(envelope: &str, app: &str) -> bool {
    let number = envelope
        .strip_prefix(app)
        .and_then(|it| it.strip_prefix("-part"));
    number.is_some_and(|it| it.starts_with(|c: char| c.is_ascii_digit()))
}

fn refusal_from_errors(mut errors: Vec<RenderError>, own: &[AppOverride], app: &str) -> Refusal {
    // The user has written files, and knows no such envelope.
    for error in &mut errors {
        error
            .envelope
            .take_if(|it| is_named_by_place(&it.name, app));
    }
    let describe = |error: &RenderError| {
        let is_author = |it: &&AppOverride| error.by.as_ref() == Some(&it.as_override().name);
        let Some(author) = own.iter().find(is_author) else {
            return error.to_string();
        };
        // It has no snapshot to name.
        let rest = RenderError {
            by: None,
            ..error.clone()
        };
        format!("{author} of the app's files, {rest}")
    };
    let texts: Vec<String> = errors.iter().map(describe).collect();
    let text = join_first_messages(&texts);
    if errors.iter().any(|error| error.by.is_some()) {
        Refusal::Override(text)
    } else {
        Refusal::Content(text)
    }
}

fn join_first_messages(texts: &[String]) -> String {
    let named = texts[..texts.len().min(NAMED)].join("; ");
    match texts.len().saturating_sub(NAMED) {
        0 => named,
        more => format!("{named}; and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn envelope(namespace: Option<&str>, manifest: &Value) -> Value {
        let kind = match namespace {
            Some(_) => "ResourceEnvelope",
            None => "ClusterResourceEnvelope",
        };
        json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": kind,
            "metadata": {"name": "e", "namespace": namespace}, "data": {"a": manifest}})
    }

    /// A team's envelope can't grant permissions, even in an administrator's placement.
    #[test]
    fn namespaced_envelope_is_confined_even_in_a_cluster_placement() {
        let rbac = "rbac.authorization.k8s.io/v1";
        let of_team = json!({"apiVersion": rbac, "kind": "RoleBinding", "metadata": {"name": "a", "namespace": "team"}});
        let of_cluster =
            json!({"apiVersion": rbac, "kind": "ClusterRole", "metadata": {"name": "a"}});
        for (object, allowed, carried) in [
            (of_team.clone(), "", true),
            (envelope(Some("team"), &of_team), "", false),
            (envelope(Some("team"), &of_team), "rbac", true),
            (envelope(None, &of_cluster), "", true),
        ] {
            let opened = open(vec![object.clone()], &[], &ApiFilter::default());
            assert!(opened.problems.is_empty(), "{:?}", opened.problems);
            let content = Content {
                placement: ObjectKey::cluster("web"),
                name: "web-0-snapshot".to_owned(),
                index: 0,
                hash: String::new(),
                hashes: ResourceHashes::of(&[]),
                manifests: opened.manifests,
                selected: opened.selected,
                problems: opened.problems,
            };
            let confinement = Confinement::new(allowed).unwrap();
            let result = manifests(&content, &[], "east", &BTreeMap::new(), &confinement);
            assert_eq!(result.is_ok(), carried, "{object} {allowed:?}: {result:?}");
        }
    }
}
