//! Which claims and volumes a cluster would delete with an object: directly, through owner references, or because the
//! object is their Namespace, or the CRD of one of their owners.

use kube_core::DynamicObject;
use serde_json::Value;

use crate::data::AffectedVolumes;
use crate::deletion::{contains, is_container, is_workload};
use crate::manifest::ManifestId;
use crate::pods::items;

/// The kind of claims.
pub const CLAIM: &str = "PersistentVolumeClaim";
/// The kind of volumes.
pub const VOLUME: &str = "PersistentVolume";

/// An owner of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner {
    /// The owner, in the namespace of what it owns. It may really be cluster-scoped.
    pub id: ManifestId,
    /// The owner's UID.
    pub uid: String,
}

impl Owner {
    /// The direct owners of an object.
    #[must_use]
    pub fn all_of(metadata: &kube_core::ObjectMeta) -> Vec<Self> {
        let references = metadata.owner_references.iter().flatten();
        let owners = references.map(|owner| {
            let api_version = &*owner.api_version;
            let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
            let id = ManifestId {
                group: group.to_owned(),
                version: version.to_owned(),
                kind: owner.kind.clone(),
                namespace: metadata.namespace.clone(),
                name: owner.name.clone(),
            };
            let uid = owner.uid.clone();
            Self { id, uid }
        });
        owners.collect()
    }
}

/// A claim or a volume on a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VolumeOrClaim {
    /// The claim or volume.
    pub id: ManifestId,
    /// Its UID.
    pub uid: String,
    /// A volume always counts as bound.
    pub is_bound: bool,
    /// Its owners; after they are traced, also their owners.
    pub owners: Vec<Owner>,
    /// An owner could not be read, so there may be more.
    pub has_unknown_owners: bool,
}

impl VolumeOrClaim {
    /// Reads an object of the kind [`CLAIM`] or [`VOLUME`]. None if its data ends anyway: it is being deleted, or is
    /// the ephemeral volume of a Pod.
    #[must_use]
    pub fn of(kind: &str, live: &DynamicObject) -> Option<Self> {
        let (metadata, name) = (&live.metadata, live.metadata.name.clone()?);
        let owners = Owner::all_of(metadata);
        let is_its_pod = |owner: &Owner| {
            let rest = name.strip_prefix(&owner.id.name);
            owner.id.kind == "Pod" && rest.is_some_and(|rest| rest.starts_with('-'))
        };
        if metadata.deletion_timestamp.is_some() || owners.iter().any(is_its_pod) {
            return None;
        }
        // After a restore of the cluster, a claim names its volume before its status says so.
        let names_volume = live.data["spec"]["volumeName"].as_str().unwrap_or_default() != "";
        Some(Self {
            id: ManifestId {
                group: String::new(),
                version: "v1".to_owned(),
                kind: kind.to_owned(),
                namespace: metadata.namespace.clone(),
                name,
            },
            uid: metadata.uid.clone()?,
            is_bound: kind == VOLUME || names_volume || live.data["status"]["phase"] == "Bound",
            owners,
            has_unknown_owners: false,
        })
    }
}

/// An object that may be deleted.
#[derive(Clone, Copy, Debug)]
pub struct DeletionCandidate<'a> {
    /// The object.
    pub id: &'a ManifestId,
    /// Its UID on the cluster.
    pub uid: &'a str,
    /// Its content, from the cluster or its manifest. Only that of a CRD is read.
    pub object: &'a Value,
}

impl DeletionCandidate<'_> {
    /// Whether a claim or volume is known to be deleted with the object.
    #[must_use]
    pub fn cascades_to(&self, volume: &VolumeOrClaim) -> bool {
        let owners = volume.owners.iter().map(|owner| &owner.id);
        let mut ids = std::iter::once(&volume.id).chain(owners);
        let is_inside = is_container(self.id) && ids.any(|id| contains(self.id, self.object, id));
        is_inside || volume.uid == self.uid || volume.owners.iter().any(|it| it.uid == self.uid)
    }

    /// What would be deleted with the object. If an owner can't be read, every workload or custom resource in the
    /// claim's namespace may be behind it.
    #[must_use]
    pub fn affected_volumes<'v>(
        &self,
        all: impl IntoIterator<Item = &'v VolumeOrClaim>,
    ) -> AffectedVolumes {
        let may_take = |volume: &VolumeOrClaim| {
            volume.has_unknown_owners
                && is_workload(self.id)
                && volume.id.namespace == self.id.namespace
        };
        let taken = all
            .into_iter()
            .filter(|it| self.cascades_to(it) || may_take(it));
        let sorts = taken.map(|volume| match volume.is_bound {
            true => AffectedVolumes::Bound,
            false => AffectedVolumes::Unbound,
        });
        sorts.max().unwrap_or_default()
    }
}

/// Whether an object is a claim or a volume.
#[must_use]
pub fn is_volume(id: &ManifestId) -> bool {
    id.group.is_empty() && [CLAIM, VOLUME].contains(&id.kind.as_str())
}

/// The start of the names of the claims that an object creates, `TEMPLATE-SET-`, if it is a StatefulSet.
pub fn claim_prefixes<'a>(id: &'a ManifestId, object: &'a Value) -> impl Iterator<Item = String> {
    let templates = items(&object["spec"]["volumeClaimTemplates"]);
    let names = templates.filter_map(|it| it["metadata"]["name"].as_str());
    let names = names.filter(|_| id.group == "apps" && id.kind == "StatefulSet");
    names.map(|it| format!("{it}-{}-", id.name))
}

/// Whether a claim has the name that a StatefulSet gives its claims. Kubernetes records nothing else.
#[must_use]
pub fn is_claim_of(set: &ManifestId, object: &Value, claim: &ManifestId) -> bool {
    let has_prefix = |prefix: String| {
        let ordinal = claim.name.strip_prefix(&prefix);
        ordinal.is_some_and(|it| it.parse::<u32>().is_ok())
    };
    claim.kind == CLAIM
        && claim.namespace == set.namespace
        && claim_prefixes(set, object).any(has_prefix)
}

/// Whether some StatefulSet may have created an object. Only its name shows that, `TEMPLATE-SET-ORDINAL`, because the
/// StatefulSet may be long gone.
#[must_use]
pub fn may_be_stateful_set_claim(kind: &str, name: &str) -> bool {
    let parts = name.rsplit_once('-').filter(|_| kind == CLAIM);
    parts.is_some_and(|(rest, ordinal)| rest.contains('-') && ordinal.parse::<u32>().is_ok())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::manifest::Manifest;

    fn claim(change: impl FnOnce(&mut Value)) -> Option<VolumeOrClaim> {
        let owner = json!({"apiVersion": "example.com/v1", "kind": "Database", "name": "main", "uid": "db"});
        let mut object = json!({"status": {"phase": "Bound"},
            "metadata": {"name": "main-1", "namespace": "shop", "uid": "claim", "ownerReferences": [owner]}});
        change(&mut object);
        VolumeOrClaim::of(CLAIM, &serde_json::from_value(object).unwrap())
    }

    fn volumes(
        volume: Option<&VolumeOrClaim>,
        api_version: &str,
        kind: &str,
        name: &str,
        uid: &str,
    ) -> AffectedVolumes {
        let namespace =
            (!["Namespace", "CustomResourceDefinition"].contains(&kind)).then_some("shop");
        let manifest = Manifest::of_snapshot(json!({"apiVersion": api_version, "kind": kind,
            "metadata": {"name": name, "namespace": namespace},
            "spec": {"group": "example.com", "names": {"kind": name}}}));
        let (id, object) = (&manifest.id, &manifest.object);
        DeletionCandidate { id, uid, object }.affected_volumes(volume)
    }

    #[test]
    fn a_claim_goes_with_its_owners_its_namespace_and_their_definition() {
        let (bound, crd) = (claim(|_| ()), "apiextensions.k8s.io/v1");
        for (api_version, kind, name, uid, expected) in [
            ("v1", CLAIM, "main-1", "claim", AffectedVolumes::Bound),
            (
                "example.com/v1",
                "Database",
                "main",
                "db",
                AffectedVolumes::Bound,
            ),
            (
                "example.com/v1",
                "Database",
                "main",
                "recreated",
                AffectedVolumes::None,
            ),
            ("v1", "Namespace", "shop", "n", AffectedVolumes::Bound),
            ("v1", "Namespace", "other", "n", AffectedVolumes::None),
            (
                crd,
                "CustomResourceDefinition",
                "Database",
                "c",
                AffectedVolumes::Bound,
            ),
            (
                crd,
                "CustomResourceDefinition",
                "Backup",
                "c",
                AffectedVolumes::None,
            ),
            ("v1", "ConfigMap", "shop", "c", AffectedVolumes::None),
        ] {
            let found = volumes(bound.as_ref(), api_version, kind, name, uid);
            assert_eq!(found, expected, "{kind} {name} {uid}");
        }
    }

    #[test]
    fn only_a_claim_with_a_lasting_volume_is_bound() {
        type Change = fn(&mut Value);
        let rows: [(Change, AffectedVolumes); 4] = [
            (|it| it["status"] = json!({}), AffectedVolumes::Unbound),
            (
                |it| (it["status"], it["spec"]) = (json!({}), json!({"volumeName": "v"})),
                AffectedVolumes::Bound,
            ),
            (
                |it| it["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z"),
                AffectedVolumes::None,
            ),
            (
                |it| it["metadata"]["ownerReferences"][0]["kind"] = json!("Pod"),
                AffectedVolumes::None,
            ),
        ];
        for (at, (change, expected)) in rows.into_iter().enumerate() {
            let found = volumes(claim(change).as_ref(), "v1", "Namespace", "shop", "n");
            assert_eq!(found, expected, "{at}");
        }
    }

    #[test]
    fn a_stateful_set_has_the_claims_with_its_template_its_name_and_an_ordinal() {
        let set = Manifest::of_snapshot(json!({"apiVersion": "apps/v1", "kind": "StatefulSet",
            "metadata": {"name": "db", "namespace": "shop"},
            "spec": {"volumeClaimTemplates": [{"metadata": {"name": "data"}}]}}));
        for (namespace, name, expected) in [
            ("shop", "data-db-0", true),
            ("shop", "data-db-12", true),
            ("other", "data-db-0", false),
            ("shop", "logs-db-0", false),
            ("shop", "data-db-replica-0", false),
            ("shop", "data-db-", false),
        ] {
            let found = claim(|it| {
                it["metadata"] = json!({"name": name, "namespace": namespace, "uid": "u"});
            });
            assert_eq!(
                is_claim_of(&set.id, &set.object, &found.unwrap().id),
                expected,
                "{name}"
            );
        }
    }

    #[test]
    fn an_unreadable_owner_may_belong_to_any_workload_beside_it() {
        let mut volume = claim(|_| ()).unwrap();
        volume.has_unknown_owners = true;
        let of = |api_version, kind| volumes(Some(&volume), api_version, kind, "x", "x");
        assert_eq!(of("example.com/v1", "Shop"), AffectedVolumes::Bound);
        assert_eq!(of("v1", "ConfigMap"), AffectedVolumes::None);
    }
}
