//! What a namespaced placement or a ResourceEnvelope can contain, and what a ResourceOverride can change
//! (docs/design.md#one-namespace).
//!
//! Users with rights in one namespace of the hub have passed the hub's checks for what they write there. But the hub
//! then applies it with its own rights, on clusters where these users may have none. So a namespaced placement can't
//! contain anything outside its namespace. Objects that grant rights (Role, RoleBinding) or set limits (ResourceQuota,
//! LimitRange), and pod security settings that the hub's checks have not seen, are possible only if an administrator
//! allows them with `--allowed-in-namespaced-placements`.
//!
//! Selectors, envelopes and overrides share one list of such kinds (`privilege_of`) and one list of such settings
//! (`settings`), so that none of them is a way around the others.

mod baseline;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::object::{ObjectId, is_cluster_scoped};

/// What an administrator can allow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Privilege {
    /// Roles and RoleBindings, and changes of rights.
    Rbac,
    /// Changes of what Pods can do on their node.
    PodSecurity,
    /// Changes of the resources that a namespace can use.
    Quota,
}

impl Privilege {
    /// All of them.
    pub const ALL: [Self; 3] = [Self::Rbac, Self::PodSecurity, Self::Quota];

    /// The value in the flag.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Rbac => "rbac",
            Self::PodSecurity => "pod-security",
            Self::Quota => "quota",
        }
    }
}

/// Why something is rejected. The text explains what a user can do.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// It is not in this namespace.
    #[error("a ResourcePlacement can place only objects of its own namespace, {namespace}")]
    Outside {
        /// The placement's namespace.
        namespace: String,
    },
    /// It grants rights or sets limits.
    #[error(
        "a ResourcePlacement or ResourceEnvelope can't place a {kind} unless an administrator allows it \
         (--allowed-in-namespaced-placements={})", privilege_of("", .kind).unwrap_or(Privilege::Rbac).as_str()
    )]
    Rights {
        /// Its kind.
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
        /// The required permission.
        needs: Privilege,
    },
    /// The removal of an object that requires an administrator's permission.
    #[error(
        "it removes a {kind}, but a ResourceOverride can't change rights, pod security or quotas unless an \
         administrator allows it (--allowed-in-namespaced-placements={})",
        .needs.as_str()
    )]
    LeaveOut {
        /// Its kind.
        kind: String,
        /// The required permission.
        needs: Privilege,
    },
    /// The result is another object.
    #[error("a patch can't change the identity of the object")]
    Identity,
}

/// The value of the flag is not valid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("--allowed-in-namespaced-placements: {0:?} is not valid; use rbac, pod-security or quota")]
pub struct PrivilegeError(String);

/// See the module. By default, nothing is allowed that requires permission.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Confinement {
    allowed: BTreeSet<Privilege>,
}

/// API groups whose namespaced kinds grant rights.
const RIGHTS: [&str; 2] = ["rbac.authorization.k8s.io", "authorization.openshift.io"];
/// Fields of those kinds that determine who has which rights.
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
/// Volume types, in a list `volumes`, that the restricted standard does not allow.
const VOLUMES: [&str; 21] = [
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
    "image",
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
    /// There is an unknown word.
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

    /// Whether a namespaced placement can contain objects of a kind. Whether the kind is namespaced is checked
    /// elsewhere.
    ///
    /// # Errors
    /// The reason if it can't.
    pub fn kind(&self, group: &str, kind: &str) -> Result<(), Refusal> {
        if self.lacks(group, kind).is_some() {
            return Err(Refusal::Rights {
                kind: kind.to_owned(),
            });
        }
        Ok(())
    }

    /// Whether a placement in that namespace can contain an object, whether it was selected, came from an envelope,
    /// or was changed by overrides. Only the cluster knows which custom kinds are cluster-scoped. There, an object of
    /// such a kind with a namespace is rejected.
    ///
    /// # Errors
    /// The reason if it can't.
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

    /// Whether a namespaced override can change `before` to `after`, whatever paths it uses.
    ///
    /// # Errors
    /// The reason if it can't.
    pub fn change(&self, before: &Value, after: &Value) -> Result<(), Refusal> {
        let (was, is) = (ObjectId::of(before), ObjectId::of(after));
        let identity = |id: &ObjectId<'_>| {
            let text = |part: &str| part.to_owned();
            (
                text(id.group),
                text(id.kind),
                id.namespace.map(text),
                text(id.name),
            )
        };
        if identity(&was) != identity(&is) {
            return Err(Refusal::Identity);
        }
        let (needs, fields) = guarded_fields(&was);
        for field in fields {
            if before.get(field) != after.get(field) {
                self.require(needs, &format!("/{field}"))?;
            }
        }
        let (was, is) = (settings(before), settings(after));
        let changed = was.keys().chain(is.keys());
        match changed
            .filter(|field| was.get(*field) != is.get(*field))
            .min()
        {
            Some(field) => self.require(Privilege::PodSecurity, field),
            None => Ok(()),
        }
    }

    /// Whether a namespaced override can remove an object. It can't if it can't change the object's content.
    ///
    /// # Errors
    /// The reason if it can't.
    pub fn leave_out(&self, object: &Value) -> Result<(), Refusal> {
        let id = ObjectId::of(object);
        match self.lacks(id.group, id.kind) {
            None => Ok(()),
            Some(needs) => Err(Refusal::LeaveOut {
                kind: id.kind.to_owned(),
                needs,
            }),
        }
    }

    /// Whether a ResourceEnvelope can contain an object with these fields. The hub's API server checks a selected
    /// object, but not one in an envelope. So an envelope can't set what an override can't change, except for
    /// settings that give a Pod nothing on its node.
    pub(crate) fn enveloped(&self, object: &Value) -> Result<(), String> {
        let (needs, fields) = guarded_fields(&ObjectId::of(object));
        let fields = fields.iter().filter(|field| object.get(field).is_some());
        let wide = settings_where(object, baseline::exceeds).into_keys();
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

    /// The permission that objects of a kind require, if an administrator has not given it.
    fn lacks(&self, group: &str, kind: &str) -> Option<Privilege> {
        privilege_of(group, kind).filter(|needs| !self.allows(*needs))
    }

    /// Whether an administrator has allowed that.
    #[must_use]
    pub fn allows(&self, what: Privilege) -> bool {
        self.allowed.contains(&what)
    }

    fn require(&self, needs: Privilege, field: &str) -> Result<(), Refusal> {
        if self.allows(needs) {
            return Ok(());
        }
        Err(Refusal::Change {
            field: field.to_owned(),
            needs,
        })
    }
}

/// The permission that it takes to place, change or remove objects of a kind.
fn privilege_of(group: &str, kind: &str) -> Option<Privilege> {
    if RIGHTS.contains(&group) {
        return Some(Privilege::Rbac);
    }
    (group.is_empty() && LIMITS.contains(&kind)).then_some(Privilege::Quota)
}

/// The top-level fields of an object that require a permission.
fn guarded_fields(id: &ObjectId<'_>) -> (Privilege, &'static [&'static str]) {
    match privilege_of(id.group, id.kind) {
        Some(Privilege::Quota) => (Privilege::Quota, &["spec"]),
        Some(needs) => (needs, &RIGHTS_FIELDS),
        // Other kinds may have fields named rules and users, too.
        None => (Privilege::Rbac, &RIGHTS_FIELDS[..2]),
    }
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

/// The pod security settings of an object, by path. Items of a list are identified by name (of a container or
/// volume), not by position. So another container next to one changes nothing, and two can't be swapped. Items
/// without a name are identified by their content.
fn settings(object: &Value) -> BTreeMap<String, Vec<String>> {
    settings_where(object, |_, _| true)
}

/// As [`settings`], but only those whose field and value pass a test.
fn settings_where(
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
            collect_field("", name, value, "", &mut note);
        }
    }
    for values in found.values_mut() {
        values.sort();
    }
    found
}

fn collect_field(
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
        collect(name, value, &path, found);
    }
}

fn collect(parent: &str, node: &Value, path: &str, found: &mut impl FnMut(String, &str, &Value)) {
    match node {
        Value::Object(fields) => {
            for (name, value) in fields {
                collect_field(parent, name, value, path, found);
            }
        }
        Value::Array(items) => {
            for item in items {
                match item.get("name").and_then(Value::as_str) {
                    Some(name) => collect(parent, item, &format!("{path}/{name}"), found),
                    None => collect(parent, item, path, found),
                }
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests;
