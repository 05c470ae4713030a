//! Builds the objects that a member's agent needs on the hub. Pure.

use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::api::rbac::v1::{PolicyRule, Role, RoleBinding, RoleRef, Subject};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use kube::ResourceExt;
use windlass_api::member::{Identity, MemberCluster};
use windlass_api::pull::{InternalMemberCluster, InternalMemberClusterSpec, MembershipState};
use windlass_api::{labels, names};

use crate::caches::works::BYPASS_ROLE;
use crate::owner::owner_reference;

const RBAC: &str = "rbac.authorization.k8s.io";
/// Heartbeat period if the cluster does not set one.
const DEFAULT_PERIOD: i32 = 60;

/// The member's namespace.
#[must_use]
pub(crate) fn namespace(cluster: &MemberCluster) -> Namespace {
    let name = names::member_namespace(&cluster.name_any());
    Namespace {
        metadata: ObjectMeta {
            namespace: None,
            ..metadata(cluster, name)
        },
        ..Namespace::default()
    }
}

/// The agent's rights in that namespace. Unlike in KubeFleet, they cover only what agents do, not everything in the
/// fleet's API groups. The hub can grant only rights that it has (deploy/base/rights.yaml), and it must not have the
/// right to delete clusters.
#[must_use]
pub(crate) fn role(cluster: &MemberCluster) -> Role {
    let (cluster_group, placement_group) =
        (windlass_api::CLUSTER_GROUP, windlass_api::PLACEMENT_GROUP);
    let changes = ["get", "list", "watch", "update", "patch"];
    let status_verbs = ["get", "update", "patch"];
    Role {
        metadata: metadata(cluster, names::member_role(&cluster.name_any())),
        rules: Some(vec![
            rule(cluster_group, &["internalmemberclusters"], &changes),
            rule(
                cluster_group,
                &["internalmemberclusters/status"],
                &status_verbs,
            ),
            rule(placement_group, &["works"], &changes),
            rule(
                placement_group,
                &["works/status", "works/finalizers"],
                &status_verbs,
            ),
            rule("networking.fleet.azure.com", &["*"], &["*"]),
            rule(
                "",
                &["events"],
                &["get", "list", "update", "patch", "watch", "create"],
            ),
        ]),
    }
}

/// The rule for the values of Works. The hub can grant it only if it may read Secrets itself.
#[must_use]
pub(crate) fn read_secrets() -> PolicyRule {
    rule("", &["secrets"], &["get"])
}

fn rule(group: &str, resources: &[&str], verbs: &[&str]) -> PolicyRule {
    let strings = |words: &[&str]| Vec::from_iter(words.iter().map(|it| (*it).to_owned()));
    PolicyRule {
        api_groups: Some(strings(&[group])),
        resources: Some(strings(resources)),
        verbs: strings(verbs),
        ..PolicyRule::default()
    }
}

/// Grants the agent its Role.
#[must_use]
pub(crate) fn role_binding(cluster: &MemberCluster) -> RoleBinding {
    let name = cluster.name_any();
    build_role_binding(
        cluster,
        names::member_role_binding(&name),
        "Role",
        &names::member_role(&name),
    )
}

/// Exempts the agent from the guard rails in its own namespace.
#[must_use]
pub(crate) fn bypass(cluster: &MemberCluster) -> RoleBinding {
    let name = names::member_bypass(&cluster.name_any());
    build_role_binding(cluster, name, "ClusterRole", BYPASS_ROLE)
}

fn build_role_binding(
    cluster: &MemberCluster,
    name: String,
    kind: &str,
    role: &str,
) -> RoleBinding {
    RoleBinding {
        metadata: metadata(cluster, name),
        role_ref: RoleRef {
            api_group: RBAC.to_owned(),
            kind: kind.to_owned(),
            name: role.to_owned(),
        },
        subjects: Some(vec![subject(&cluster.spec.identity)]),
    }
}

/// Whether a live binding grants another role than it should: too few rights or too many.
#[must_use]
pub(crate) fn is_of_another_role(live: &RoleBinding, wanted: &RoleBinding) -> bool {
    live.role_ref != wanted.role_ref
}

fn subject(identity: &Identity) -> Subject {
    let some = |text: &Option<String>| text.clone().filter(|text| !text.is_empty());
    // Set the API group that the server would default, so that the live object equals the desired one.
    let group = match identity.kind.as_str() {
        "User" | "Group" => Some(RBAC.to_owned()),
        _ => None,
    };
    Subject {
        api_group: some(&identity.api_group).or(group),
        kind: identity.kind.clone(),
        name: identity.name.clone(),
        namespace: some(&identity.namespace),
    }
}

/// The InternalMemberCluster, which holds the instructions for the agent.
#[must_use]
pub(crate) fn internal(cluster: &MemberCluster, state: MembershipState) -> InternalMemberCluster {
    let name = cluster.name_any();
    let mut object = InternalMemberCluster::new(
        &name,
        InternalMemberClusterSpec {
            state,
            heartbeat_period_seconds: Some(period(cluster)),
        },
    );
    object.metadata = metadata(cluster, name.clone());
    object.metadata.labels = None;
    object
}

/// How often the agent should report, in seconds.
#[must_use]
pub(crate) fn period(cluster: &MemberCluster) -> i32 {
    cluster
        .spec
        .heartbeat_period_seconds
        .unwrap_or(DEFAULT_PERIOD)
        .clamp(1, 600)
}

fn metadata(cluster: &MemberCluster, name: String) -> ObjectMeta {
    ObjectMeta {
        namespace: Some(names::member_namespace(&cluster.name_any())),
        name: Some(name),
        labels: Some([(labels::IS_FLEET_RESOURCE.to_owned(), "true".to_owned())].into()),
        owner_references: Some(vec![OwnerReference {
            block_owner_deletion: None,
            ..owner_reference(cluster)
        }]),
        ..ObjectMeta::default()
    }
}

/// Whether a live object has the desired labels and owners.
#[must_use]
pub(crate) fn is_marked(live: &ObjectMeta, wanted: &ObjectMeta) -> bool {
    let labels = live.labels.as_ref();
    let owners = live.owner_references.as_deref().unwrap_or_default();
    wanted
        .labels
        .iter()
        .flatten()
        .all(|(key, value)| labels.and_then(|labels| labels.get(key)) == Some(value))
        && wanted
            .owner_references
            .iter()
            .flatten()
            .all(|owner| owners.iter().any(|live| live.uid == owner.uid))
}

/// Sets the desired labels and owners on an object, and removes other owners of the same kind, such as an earlier
/// cluster of that name.
pub(crate) fn mark(live: &mut ObjectMeta, wanted: &ObjectMeta) {
    live.labels
        .get_or_insert_default()
        .extend(wanted.labels.clone().unwrap_or_default());
    let owners = live.owner_references.get_or_insert_default();
    let new = wanted.owner_references.clone().unwrap_or_default();
    owners.retain(|owner| new.iter().all(|new| new.kind != owner.kind));
    owners.extend(new);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(kind: &str) -> MemberCluster {
        let mut cluster = MemberCluster::default();
        cluster.metadata.name = Some("east".into());
        cluster.metadata.uid = Some("u1".into());
        cluster.spec.identity = Identity {
            kind: kind.into(),
            name: "agent".into(),
            ..Identity::default()
        };
        cluster
    }

    #[test]
    fn agent_objects_are_in_the_member_namespace_and_cluster_owned() {
        let cluster = cluster("User");
        let all = [
            role(&cluster).metadata,
            role_binding(&cluster).metadata,
            bypass(&cluster).metadata,
            internal(&cluster, MembershipState::Join).metadata,
        ];
        for metadata in all {
            assert_eq!(metadata.namespace.as_deref(), Some("fleet-member-east"));
            let owner = &metadata.owner_references.unwrap()[0];
            assert_eq!((owner.uid.as_str(), owner.controller), ("u1", Some(true)));
            assert_eq!(owner.block_owner_deletion, None);
        }
        assert_eq!(namespace(&cluster).name_any(), "fleet-member-east");
        assert_eq!(namespace(&cluster).namespace(), None);
    }

    #[test]
    fn agent_role_grants_only_the_rights_an_agent_needs() {
        let rules = role(&cluster("User")).rules.unwrap();
        let may = |verb: &str, group: &str, resource: &str| {
            let has =
                |list: &[String], what: &str| list.iter().any(|one| one == "*" || one == what);
            rules.iter().any(|rule| {
                has(rule.api_groups.as_deref().unwrap_or_default(), group)
                    && has(rule.resources.as_deref().unwrap_or_default(), resource)
                    && has(&rule.verbs, verb)
            })
        };
        let (of_cluster, of_placement) =
            (windlass_api::CLUSTER_GROUP, windlass_api::PLACEMENT_GROUP);
        for (verb, group, resource, expected) in [
            ("watch", of_placement, "works", true),
            ("patch", of_placement, "works", true),
            ("update", of_placement, "works/status", true),
            ("update", of_cluster, "internalmemberclusters/status", true),
            ("create", "", "events", true),
            (
                "create",
                "networking.fleet.azure.com",
                "endpointsliceexports",
                true,
            ),
            ("delete", of_placement, "works", false),
            ("create", of_placement, "resourceplacements", false),
            ("create", of_placement, "resourceoverrides", false),
            ("delete", of_cluster, "internalmemberclusters", false),
            ("get", of_cluster, "memberclusters", false),
            ("get", "", "secrets", false),
        ] {
            assert_eq!(may(verb, group, resource), expected, "{verb} {resource}");
        }
    }

    #[test]
    fn role_binding_with_a_different_role_is_detected() {
        let wanted = role_binding(&cluster("User"));
        let given = |kind: &str, name: &str| {
            let mut live = wanted.clone();
            live.role_ref.kind = kind.to_owned();
            live.role_ref.name = name.to_owned();
            // The subjects and labels don't affect the result.
            live.subjects = None;
            live.metadata.labels = None;
            live
        };
        for (kind, name, expected) in [
            ("Role", "fleet-role-east", false),
            ("ClusterRole", "fleet-role-east", true),
            ("ClusterRole", "view", true),
            ("ClusterRole", "cluster-admin", true),
        ] {
            let other = is_of_another_role(&given(kind, name), &wanted);
            assert_eq!(other, expected, "{kind} {name}");
        }
    }

    #[test]
    fn subjects_get_the_api_group_that_the_server_defaults() {
        for (kind, group) in [
            ("User", Some(RBAC)),
            ("Group", Some(RBAC)),
            ("ServiceAccount", None),
        ] {
            let subjects = role_binding(&cluster(kind)).subjects.unwrap();
            assert_eq!(subjects[0].api_group.as_deref(), group, "{kind}");
        }
    }

    #[test]
    fn namespace_of_an_earlier_cluster_gets_the_new_owner() {
        let (wanted, mut old) = (namespace(&cluster("User")), cluster("User"));
        old.metadata.uid = Some("u0".into());
        let mut live = namespace(&old).metadata;
        live.labels = None;
        assert!(!is_marked(&live, &wanted.metadata));
        mark(&mut live, &wanted.metadata);
        assert!(is_marked(&live, &wanted.metadata));
        assert_eq!(live.owner_references.unwrap().len(), 1);
    }
}
