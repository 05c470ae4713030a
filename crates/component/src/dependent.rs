//! Parses, validates and orders the generated objects of a component.

use std::collections::{BTreeMap, HashMap, HashSet};

use serde_json::{Value, json};
use windlass_cluster::discovery::KnownKind;
use windlass_member::manifest::{Manifest, ManifestId};
use windlass_status::Digest;

use crate::digest;
use crate::error::Error;
use crate::policy::{Policies, Treatment};
use crate::status::InventoryItem;

/// A provided kind, or all kinds of a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ProvidedType {
    /// API group.
    pub group: String,
    /// Kind; `*` matches all.
    pub kind: String,
}

impl ProvidedType {
    /// Whether this type matches the kind of an object.
    #[must_use]
    pub fn has(&self, id: &ManifestId) -> bool {
        self.is(&id.group, &id.kind)
    }

    /// Whether this type matches the group and kind.
    #[must_use]
    pub fn is(&self, group: &str, kind: &str) -> bool {
        self.group == group && (self.kind == "*" || self.kind == kind)
    }

    /// Whether this type covers a whole group, as an APIService does.
    #[must_use]
    pub fn is_of_service(&self) -> bool {
        self.kind == "*"
    }

    /// Formats the type for the inventory.
    #[must_use]
    pub fn text(&self) -> String {
        format!("{}.{}", self.kind, self.group)
    }

    /// Parses the format of the inventory.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (kind, group) = text.split_once('.')?;
        Some(Self {
            group: group.to_owned(),
            kind: kind.to_owned(),
        })
    }
}

/// The desired state of one object.
#[derive(Clone, Debug)]
pub struct Dependent {
    /// The object.
    pub manifest: Manifest,
    /// The object's policies and waves.
    pub treatment: Treatment,
    /// The value of the object's digest annotation.
    pub digest: String,
    /// Kinds that the object provides.
    pub provides: Vec<ProvidedType>,
    /// Whether the component also provides the object's kind.
    pub is_instance: bool,
}

/// An object's position in the apply order. Each stage must be ready before the next one starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Rank {
    wave: i32,
    class: u8,
    kind: i8,
}

impl Rank {
    /// The wave, and the class within that wave. A stage must be ready before the next one starts.
    #[must_use]
    pub fn stage(self) -> (i32, u8) {
        (self.wave, self.class)
    }
}

impl Dependent {
    /// The object's identifier.
    #[must_use]
    pub fn id(&self) -> &ManifestId {
        &self.manifest.id
    }

    /// The object's position in the apply order.
    #[must_use]
    pub fn rank(&self) -> Rank {
        let id = self.id();
        let class = match (self.is_instance, is_api_service(id)) {
            (true, _) => 2,
            (false, true) => 1,
            (false, false) => 0,
        };
        Rank {
            wave: self.treatment.apply_order,
            class,
            kind: kind_order(id),
        }
    }
}

/// The order within a class: Namespaces, webhooks, CRDs and similar definitions, objects that others mount or are bound
/// by, the rest, APIServices.
fn kind_order(id: &ManifestId) -> i8 {
    match (id.group.as_str(), id.kind.as_str()) {
        ("", "Namespace") => -4,
        (
            "admissionregistration.k8s.io",
            "ValidatingWebhookConfiguration" | "MutatingWebhookConfiguration",
        ) => -3,
        ("apiextensions.k8s.io", "CustomResourceDefinition")
        | ("networking.k8s.io", "IngressClass")
        | ("storage.k8s.io", "StorageClass")
        | ("scheduling.k8s.io", "PriorityClass")
        | ("rbac.authorization.k8s.io", "ClusterRole" | "Role") => -2,
        ("", "ConfigMap" | "Secret" | "ServiceAccount")
        | ("rbac.authorization.k8s.io", "ClusterRoleBinding" | "RoleBinding") => -1,
        ("apiregistration.k8s.io", "APIService") => 1,
        _ => 0,
    }
}

/// Whether an object is an APIService, which delegates an API group to another server.
#[must_use]
pub fn is_api_service(id: &ManifestId) -> bool {
    id.group == "apiregistration.k8s.io" && id.kind == "APIService"
}

/// Whether an object is a Namespace.
#[must_use]
pub fn is_namespace(id: &ManifestId) -> bool {
    id.group.is_empty() && id.kind == "Namespace"
}

fn is_crd(id: &ManifestId) -> bool {
    id.group == "apiextensions.k8s.io" && id.kind == "CustomResourceDefinition"
}

/// The kinds that an object provides: the kind of a CRD, or the whole group of an APIService.
#[must_use]
pub fn provided_by(manifest: &Manifest) -> Vec<ProvidedType> {
    let text = |pointer: &str| {
        let value = manifest.object.pointer(pointer).and_then(Value::as_str);
        value.unwrap_or_default().to_owned()
    };
    let kind = if is_crd(&manifest.id) {
        text("/spec/names/kind")
    } else if is_api_service(&manifest.id) {
        "*".to_owned()
    } else {
        return Vec::new();
    };
    vec![ProvidedType {
        group: text("/spec/group"),
        kind,
    }]
}

/// Whether a generated CRD defines a kind as namespaced. `None` if there is no such CRD.
fn is_namespaced_by_crd(crds: &[(ProvidedType, bool)], id: &ManifestId) -> Option<bool> {
    let of_kind = |(it, _): &&(ProvidedType, bool)| it.group == id.group && it.kind == id.kind;
    crds.iter().find(of_kind).map(|known| known.1)
}

/// The context for parsing the objects of a component.
pub struct Reading<'a> {
    /// Name of the reconciler, which is the prefix of its annotations.
    pub reconciler: &'a str,
    /// Default namespace of the objects.
    pub namespace: &'a str,
    /// Default policies of the objects.
    pub policies: Policies,
    /// Digest of the component.
    pub component: Digest,
    /// Namespace of the component itself.
    pub home: &'a str,
    /// Kind of the component itself.
    pub own: &'a ProvidedType,
    /// Kinds that the component provides besides those of its CRDs and APIServices.
    pub managed: &'a [ProvidedType],
}

/// Parsed objects whose kinds still need discovery.
pub struct Parsed {
    manifests: Vec<Manifest>,
    /// Kinds that the generated CRDs define, and whether they are namespaced.
    defined: Vec<(ProvidedType, bool)>,
}

impl Parsed {
    /// Parses the output of a generator.
    ///
    /// # Errors
    /// An object has no name or kind, or uses `generateName`.
    pub fn of(objects: Vec<Value>) -> Result<Self, Error> {
        let mut manifests = Vec::with_capacity(objects.len());
        for object in objects {
            if object.pointer("/metadata/generateName").is_some() {
                let kind = object.get("kind").and_then(Value::as_str);
                return Err(Error::Failed(format!(
                    "a {} has generateName; set metadata.name instead",
                    kind.unwrap_or("object without a kind")
                )));
            }
            let manifest = Manifest::of_snapshot(object);
            if let Some(problem) = manifest.problem {
                return Err(Error::Failed(problem.message));
            }
            manifests.push(manifest);
        }
        let defined = manifests
            .iter()
            .filter(|m| is_crd(&m.id))
            .filter_map(|crd| {
                let kind = provided_by(crd).pop()?;
                let scope = crd.object.pointer("/spec/scope").and_then(Value::as_str);
                Some((kind, scope != Some("Cluster")))
            });
        let defined = defined.collect();
        Ok(Self { manifests, defined })
    }

    /// The identifiers of the objects.
    pub fn ids(&self) -> impl Iterator<Item = &ManifestId> {
        self.manifests.iter().map(|manifest| &manifest.id)
    }

    /// Fills in namespaces, reads annotations, and validates the set.
    ///
    /// # Errors
    /// An object is invalid. The message names the object and the problem.
    pub fn finish(
        self,
        kinds: &HashMap<ManifestId, KnownKind>,
        reading: &Reading<'_>,
    ) -> Result<Vec<Dependent>, Error> {
        let Self { manifests, defined } = self;
        let mut all = Vec::with_capacity(manifests.len());
        for manifest in manifests {
            let known = kinds
                .get(&kind_of(&manifest.id))
                .map(|kind| kind.namespaced);
            // One of the objects may install a managed kind later. Assume that it is namespaced, like most kinds.
            let managed = reading.managed.iter().any(|kind| kind.has(&manifest.id));
            let scope = known
                .or_else(|| is_namespaced_by_crd(&defined, &manifest.id))
                .or(managed.then_some(true));
            let Some(namespaced) = scope else {
                return Err(unknown_kind_error(&manifest.id));
            };
            all.push(parse_dependent(manifest, namespaced, reading)?);
        }
        let provided: HashSet<ProvidedType> = all
            .iter()
            .flat_map(|one: &Dependent| one.provides.clone())
            .chain(reading.managed.iter().cloned())
            .collect();
        for one in &mut all {
            one.is_instance = provided.iter().any(|kind| kind.has(&one.manifest.id));
        }
        check_duplicates_and_order(&all)?;
        reject_own_prerequisites(&all, reading)?;
        Ok(all)
    }
}

/// The error is transient, because somebody can install the kind at any time.
fn unknown_kind_error(id: &ManifestId) -> Error {
    let version = id.api_version();
    Error::retriable(
        format!(
            "the kind {} of {version} does not exist on this cluster; install its CustomResourceDefinition",
            id.kind
        ),
        None,
    )
}

fn parse_dependent(
    manifest: Manifest,
    namespaced: bool,
    reading: &Reading<'_>,
) -> Result<Dependent, Error> {
    let mut object = manifest.object;
    let id = &manifest.id;
    match (&id.namespace, namespaced) {
        (None, true) => object["metadata"]["namespace"] = json!(reading.namespace),
        (Some(_), false) => {
            return Err(Error::Failed(format!(
                "{} {} is cluster-scoped, but has a namespace; remove metadata.namespace",
                id.kind, id.name
            )));
        }
        _ => {}
    }
    let manifest = Manifest::of_snapshot(object);
    let treatment = Treatment::of(&manifest.object, reading.reconciler, reading.policies)?;
    let policy = treatment.policies.reconcile;
    Ok(Dependent {
        digest: digest::of_object(&manifest.object, policy, reading.component),
        provides: provided_by(&manifest),
        is_instance: false,
        treatment,
        manifest,
    })
}

/// A component can't own its namespace or its CRD: they would have to be deleted before the component.
fn reject_own_prerequisites(all: &[Dependent], reading: &Reading<'_>) -> Result<(), Error> {
    let is_prerequisite = |one: &&Dependent| {
        is_namespace(one.id()) && one.id().name == reading.home
            || one.provides.iter().any(|kind| kind == reading.own)
    };
    match all.iter().find(is_prerequisite) {
        Some(one) => Err(Error::Failed(format!(
            "{} can't be one of the component's objects, because the component itself needs it; remove it",
            one.id()
        ))),
        None => Ok(()),
    }
}

/// Checks that no object occurs twice, and that dependencies are applied first and deleted last.
fn check_duplicates_and_order(all: &[Dependent]) -> Result<(), Error> {
    let mut seen = HashSet::new();
    for one in all {
        if !seen.insert(one.id().any_version()) {
            return Err(Error::Failed(format!("{} occurs twice", one.id())));
        }
    }
    let namespaces: BTreeMap<&str, &Dependent> = all
        .iter()
        .filter(|one| is_namespace(one.id()))
        .map(|one| (one.id().name.as_str(), one))
        .collect();
    for one in all {
        let namespace = one.id().namespace.as_deref();
        let home = namespace.and_then(|name| namespaces.get(name).copied());
        let providers = all.iter().filter(|other| {
            one.is_instance && other.provides.iter().any(|kind| kind.has(one.id()))
        });
        for base in home.into_iter().chain(providers) {
            let (needs, is) = (&base.treatment, &one.treatment);
            if is.apply_order < needs.apply_order || is.delete_order > needs.delete_order {
                return Err(Error::Failed(format!(
                    "{} needs {}: its apply-order must not be lower, and its delete-order must not be higher",
                    one.id(),
                    base.id()
                )));
            }
        }
    }
    Ok(())
}

/// The group, version and kind of an object, as a lookup key.
#[must_use]
pub fn kind_of(id: &ManifestId) -> ManifestId {
    ManifestId {
        group: id.group.clone(),
        version: id.version.clone(),
        kind: id.kind.clone(),
        ..ManifestId::default()
    }
}

/// The identifier of an inventory item.
#[must_use]
pub fn id_of(item: &InventoryItem) -> ManifestId {
    ManifestId {
        group: item.group.clone(),
        version: item.version.clone(),
        kind: item.kind.clone(),
        namespace: item.namespace.clone(),
        name: item.name.clone(),
    }
}
