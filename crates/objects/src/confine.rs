//! Limits what a namespaced placement or a ResourceEnvelope can contain, and what a ResourceOverride can change
//! (docs/development/design.md#one-namespace).
//!
//! A user may have rights in only one namespace of the hub. But the hub applies that user's objects with its own
//! rights, on clusters where the user may have none. So a namespaced placement can't contain anything outside its
//! namespace. An administrator must also allow the following with `--allowed-in-namespaced-placements`: objects that
//! grant rights (Role, RoleBinding), objects that set limits (ResourceQuota, LimitRange), and pod security settings
//! that the hub's admission has not checked.
//!
//! Selectors, envelopes and overrides share one list of such kinds (`required_privilege`) and one list of such settings
//! (`pod_security_settings`), so that users can't bypass the limits on one by using another.

mod baseline;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::object::{ObjectId, is_cluster_scoped};

/// A privilege that an administrator can grant with `--allowed-in-namespaced-placements`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Privilege {
    /// Placing Roles and RoleBindings, and changing RBAC fields.
    Rbac,
    /// Changing pod security settings.
    PodSecurity,
    /// Placing, changing and removing ResourceQuotas and LimitRanges.
    Quota,
}

impl Privilege {
    /// Every privilege that the flag accepts.
    pub const ALL: [Self; 3] = [Self::Rbac, Self::PodSecurity, Self::Quota];

    /// Returns the privilege's name in `--allowed-in-namespaced-placements`.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Rbac => "rbac",
            Self::PodSecurity => "pod-security",
            Self::Quota => "quota",
        }
    }
}

/// Why an object or a change is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The object is outside the placement's namespace.
    #[error("a ResourcePlacement can place only objects of its own namespace, {namespace}")]
    Outside {
        /// The placement's namespace.
        namespace: String,
    },
    /// The object grants rights or sets limits.
    #[error(
        "a ResourcePlacement or ResourceEnvelope can't place a {kind} unless an administrator allows it \
         (--allowed-in-namespaced-placements={})", required_privilege("", .kind).unwrap_or(Privilege::Rbac).as_str()
    )]
    Rights {
        /// The kind of the rejected object.
        kind: String,
    },
    /// A change that requires an administrator's permission.
    #[error(
        "it changes {field}, but a ResourceOverride can't change rights, pod security or quotas unless an \
         administrator allows it (--allowed-in-namespaced-placements={})",
        .needs.as_str()
    )]
    Change {
        /// The path of the field.
        field: String,
        /// The privilege that the change requires.
        needs: Privilege,
    },
    /// The removal of an object that requires an administrator's permission.
    #[error(
        "it removes a {kind}, but a ResourceOverride can't change rights, pod security or quotas unless an \
         administrator allows it (--allowed-in-namespaced-placements={})",
        .needs.as_str()
    )]
    LeaveOut {
        /// The kind of the object that the override removes.
        kind: String,
        /// The privilege that the removal requires.
        needs: Privilege,
    },
    /// The patch changes the object's group, kind, namespace or name.
    #[error("a patch can't change the identity of the object")]
    Identity,
}

/// `--allowed-in-namespaced-placements` contains an unknown value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("--allowed-in-namespaced-placements: {0:?} is not valid; use rbac, pod-security or quota")]
pub struct PrivilegeError(String);

/// Checks objects and overrides against the privileges that an administrator has granted. The default grants none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Confinement {
    allowed: BTreeSet<Privilege>,
}

/// API groups whose namespaced kinds grant rights.
const RIGHTS: [&str; 2] = ["rbac.authorization.k8s.io", "authorization.openshift.io"];
/// Fields of RBAC objects that determine who has which rights.
const RIGHTS_FIELDS: [&str; 6] = [
    "roleRef",
    "subjects",
    "rules",
    "aggregationRule",
    "userNames",
    "groupNames",
];
/// Core kinds that limit a namespace. The usual roles for users of a namespace can't write them.
const LIMITS: [&str; 2] = ["ResourceQuota", "LimitRange"];
/// Fields that determine what a Pod can do on its node (the Pod Security Standards), in any template.
const POD_SECURITY: [&str; 7] = [
    "securityContext",
    "hostNetwork",
    "hostPID",
    "hostIPC",
    "hostUsers",
    "hostPort",
    "hostPath",
];
/// Volume types that the restricted Pod Security Standard does not allow.
const VOLUMES: [&str; 20] = [
    "awsElasticBlockStore",
    "azureDisk",
    "azureFile",
    "cephfs",
    "cinder",
    "fc",
    "flexVolume",
    "flocker",
    "gcePersistentDisk",
    "gitRepo",
    "glusterfs",
    "iscsi",
    "nfs",
    "photonPersistentDisk",
    "portworxVolume",
    "quobyte",
    "rbd",
    "scaleIO",
    "storageos",
    "vsphereVolume",
];
/// Probes and handlers in which users can set any `host`.
const HANDLERS: [&str; 2] = ["httpGet", "tcpSocket"];
/// Fields of core ConfigMaps and Secrets, in which users can choose any keys.
const CONTENT: [&str; 3] = ["data", "binaryData", "stringData"];
/// Prefixes of labels and annotations that control pod security.
const POD_SECURITY_KEYS: [&str; 3] = [
    "pod-security.kubernetes.io/",
    "container.apparmor.security.beta.kubernetes.io/",
    "seccomp.security.alpha.kubernetes.io/",
];

impl Confinement {
    /// Parses the value of `--allowed-in-namespaced-placements`: words separated by commas or semicolons.
    ///
    /// # Errors
    /// The list contains an unknown word.
    pub fn new(list: &str) -> Result<Self, PrivilegeError> {
        let entries = list.split([',', ';']).map(str::trim);
        let allowed = entries
            .filter(|word| !word.is_empty())
            .map(|word| {
                let known = Privilege::ALL.into_iter().find(|p| p.as_str() == word);
                known.ok_or_else(|| PrivilegeError(word.to_owned()))
            })
            .collect::<Result<_, _>>()?;
        Ok(Self { allowed })
    }

    /// Checks that a namespaced placement may contain objects of this kind. Does not check that the kind is namespaced.
    ///
    /// # Errors
    /// The kind requires a privilege that is not granted.
    pub fn kind(&self, group: &str, kind: &str) -> Result<(), Refusal> {
        if self.missing_privilege(group, kind).is_some() {
            return Err(Refusal::Rights {
                kind: kind.to_owned(),
            });
        }
        Ok(())
    }

    /// Checks that a placement in `namespace` may contain an object. This applies to selected, enveloped and overridden
    /// objects alike. Only the member cluster knows which custom kinds are cluster-scoped, so those are rejected there.
    ///
    /// # Errors
    /// The object is outside the namespace, or requires a privilege that is not granted.
    pub fn object(&self, namespace: &str, object: &Value) -> Result<(), Refusal> {
        let id = ObjectId::of(object);
        let is_inside = id.namespace == Some(namespace)
            && !namespace.is_empty()
            && is_cluster_scoped(id.group, id.kind) != Some(true);
        if !is_inside {
            return Err(Refusal::Outside {
                namespace: namespace.to_owned(),
            });
        }
        self.kind(id.group, id.kind)
    }

    /// Checks that a ResourceOverride may change `before` to `after`. Compares the objects, so the patch's paths don't
    /// matter.
    ///
    /// # Errors
    /// The change alters the object's identity, or requires a privilege that is not granted.
    pub fn change(&self, before: &Value, after: &Value) -> Result<(), Refusal> {
        let (was, is) = (ObjectId::of(before), ObjectId::of(after));
        if (was.group, was.kind, was.namespace, was.name)
            != (is.group, is.kind, is.namespace, is.name)
        {
            return Err(Refusal::Identity);
        }
        let (needs, fields) = guarded_fields(&was);
        for field in fields {
            if before.get(field) != after.get(field) {
                self.require_privilege(needs, &format!("/{field}"))?;
            }
        }
        // The hub's own annotations can turn an object into a hook, or have it ignored or deleted.
        if required_privilege(was.group, was.kind).is_some()
            && windlass_annotations(before) != windlass_annotations(after)
        {
            self.require_privilege(needs, "/metadata/annotations")?;
        }
        let (was, is) = (pod_security_settings(before), pod_security_settings(after));
        let changed = was.keys().chain(is.keys());
        match changed
            .filter(|field| was.get(*field) != is.get(*field))
            .min()
        {
            Some(field) => self.require_privilege(Privilege::PodSecurity, field),
            None => Ok(()),
        }
    }

    /// Checks that a ResourceOverride may remove an object. That requires the same privilege as changing it.
    ///
    /// # Errors
    /// The kind requires a privilege that is not granted.
    pub(crate) fn leave_out(&self, object: &Value) -> Result<(), Refusal> {
        let id = ObjectId::of(object);
        match self.missing_privilege(id.group, id.kind) {
            None => Ok(()),
            Some(needs) => Err(Refusal::LeaveOut {
                kind: id.kind.to_owned(),
                needs,
            }),
        }
    }

    /// Checks the fields of an object in a ResourceEnvelope. The hub's admission checks selected objects, but not those
    /// in envelopes. So an envelope can't set the fields that an override can't change, except for values that give a
    /// Pod no extra access to its node.
    pub(crate) fn check_enveloped_object(&self, object: &Value) -> Result<(), String> {
        let (needs, fields) = guarded_fields(&ObjectId::of(object));
        let fields = fields.iter().filter(|field| object.get(field).is_some());
        let wide = pod_security_settings_where(object, baseline::exceeds_baseline).into_keys();
        let mut found = fields
            .map(|field| (format!("/{field}"), needs))
            .chain(wide.map(|path| (path, Privilege::PodSecurity)));
        match found.find(|(_, needs)| !self.allows(*needs)) {
            None => Ok(()),
            Some((field, needs)) => Err(format!(
                "it sets {field}, but a ResourceEnvelope can't set rights, pod security or quotas unless an \
                 administrator allows it (--allowed-in-namespaced-placements={})",
                needs.as_str()
            )),
        }
    }

    /// Returns the privilege that a kind requires, unless it is granted.
    fn missing_privilege(&self, group: &str, kind: &str) -> Option<Privilege> {
        required_privilege(group, kind).filter(|needs| !self.allows(*needs))
    }

    /// Whether an administrator has granted this privilege.
    #[must_use]
    pub fn allows(&self, what: Privilege) -> bool {
        self.allowed.contains(&what)
    }

    fn require_privilege(&self, needs: Privilege, field: &str) -> Result<(), Refusal> {
        if self.allows(needs) {
            return Ok(());
        }
        Err(Refusal::Change {
            field: field.to_owned(),
            needs,
        })
    }
}

/// Returns the privilege required to place, change or remove objects of a kind.
fn required_privilege(group: &str, kind: &str) -> Option<Privilege> {
    if RIGHTS.contains(&group) {
        return Some(Privilege::Rbac);
    }
    (group.is_empty() && LIMITS.contains(&kind)).then_some(Privilege::Quota)
}

/// Returns the object's protected top-level fields, and the privilege that they require.
fn guarded_fields(id: &ObjectId<'_>) -> (Privilege, &'static [&'static str]) {
    match required_privilege(id.group, id.kind) {
        Some(Privilege::Quota) => (Privilege::Quota, &["spec"]),
        Some(needs) => (needs, &RIGHTS_FIELDS),
        // In other kinds, fields such as `rules` may be unrelated to RBAC, so protect only `roleRef` and `subjects`.
        None => (Privilege::Rbac, &RIGHTS_FIELDS[..2]),
    }
}

fn windlass_annotations(object: &Value) -> Vec<(&String, &Value)> {
    let annotations = object["metadata"]["annotations"]
        .as_object()
        .into_iter()
        .flatten();
    annotations
        .filter(|it| it.0.contains("windlass.dev/"))
        .collect()
}

fn is_pod_security(parent: &str, field: &str) -> bool {
    match parent {
        "volumes" if VOLUMES.contains(&field) => true,
        parent if HANDLERS.contains(&parent) && field == "host" => true,
        _ => {
            POD_SECURITY.contains(&field)
                || POD_SECURITY_KEYS.iter().any(|key| field.starts_with(key))
        }
    }
}

/// Collects the pod security settings of an object, by path. List items are identified by name, not by position. So
/// adding a container changes no setting, but moving a setting to another container does. Items without a name are
/// identified by their content.
fn pod_security_settings(object: &Value) -> BTreeMap<String, Vec<String>> {
    pod_security_settings_where(object, |_, _| true)
}

/// Like [`pod_security_settings`], but collects only the settings for which `counts` returns true.
fn pod_security_settings_where(
    object: &Value,
    counts: fn(&str, &Value) -> bool,
) -> BTreeMap<String, Vec<String>> {
    let id = ObjectId::of(object);
    let free = match (id.group, id.kind) {
        ("", "ConfigMap" | "Secret") => CONTENT.as_slice(),
        _ => &[],
    };
    let mut found = BTreeMap::<_, Vec<_>>::new();
    let mut note = |path, name: &str, value: &Value| {
        if counts(name, value) {
            found.entry(path).or_default().push(value.to_string());
        }
    };
    for (name, value) in object.as_object().into_iter().flatten() {
        if !free.contains(&name.as_str()) {
            visit_security_field("", name, value, "", &mut note);
        }
    }
    for values in found.values_mut() {
        values.sort();
    }
    found
}

fn visit_security_field(
    parent: &str,
    name: &str,
    value: &Value,
    path: &str,
    found: &mut impl FnMut(String, &str, &Value),
) {
    let path = format!("{path}/{name}");
    if is_pod_security(parent, name) {
        found(path, name, value);
    } else {
        visit_security_settings(name, value, &path, found);
    }
}

fn visit_security_settings(
    parent: &str,
    node: &Value,
    path: &str,
    found: &mut impl FnMut(String, &str, &Value),
) {
    match node {
        Value::Object(fields) => {
            for (name, value) in fields {
                visit_security_field(parent, name, value, path, found);
            }
        }
        Value::Array(items) => {
            for item in items {
                match item.get("name").and_then(Value::as_str) {
                    Some(name) => {
                        visit_security_settings(parent, item, &format!("{path}/{name}"), found);
                    }
                    None => visit_security_settings(parent, item, path, found),
                }
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests;
