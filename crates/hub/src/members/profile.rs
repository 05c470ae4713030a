//! The ClusterProfile of a member, as a pure function of its MemberCluster.
//!
//! | the member agent's entry | ControlPlaneHealthy | reason |
//! |---|---|---|
//! | missing | Unknown | MemberAgentReportedNoStatus |
//! | without Healthy | Unknown | MemberAgentReportedNoHealthInfo |
//! | no heartbeat within the threshold | False | MemberAgentHeartbeatLost |
//! | Healthy is Unknown | Unknown | MemberAgentReportedNoHealthInfo |
//! | Healthy is False | False | MemberClusterAPIServerUnhealthy |
//! | Healthy is True | True | MemberClusterAPIServerHealthy |

use std::collections::BTreeSet;

use jiff::Timestamp;
use k8s_openapi::ByteString;
use kube::config::Cluster;
use kube::{Resource, ResourceExt};
use serde_json::{Value, json};
use windlass_api::conditions::Status;
use windlass_api::member::{MemberCluster, PropertyValue};
use windlass_api::names::HUB_NAMESPACE;
use windlass_api::profile::{
    AccessCluster, AccessProvider, CLUSTER_MANAGER, CLUSTER_MANAGER_LABEL, ClusterManager,
    ClusterProfile, ClusterProfileSpec, ClusterProfileStatus, ClusterVersion,
};
use windlass_api::registry::condition_types::CONTROL_PLANE_HEALTHY;
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_cluster::providers::ENV_EXTENSION;
use windlass_member::properties::{CA_DATA, ENTRYPOINT, VERSION};
use windlass_status::conditions::{find, is_true, status};

use super::status::{condition_setter, conditions_of, member_agent_status};

/// The CRD's limits for a property.
const LONGEST_NAME: usize = 253;
const LONGEST_VALUE: usize = 1024;

/// Whether a cluster should have a profile: it has joined, and is not leaving.
#[must_use]
pub(crate) fn is_wanted(cluster: &MemberCluster) -> bool {
    cluster.metadata.deletion_timestamp.is_none()
        && is_true(conditions_of(cluster), condition_types::JOINED)
}

/// Whether a profile belongs to a fleet, and not to another manager.
#[must_use]
pub(crate) fn is_ours(profile: &ClusterProfile) -> bool {
    profile.spec.cluster_manager.name == CLUSTER_MANAGER
}

/// The profile to create, or to replace the existing one; none if that is up to date.
#[must_use]
pub(crate) fn desired(
    cluster: &MemberCluster,
    live: Option<&ClusterProfile>,
) -> Option<ClusterProfile> {
    let name = cluster.name_any();
    let mut next = live.cloned().unwrap_or_else(|| {
        let mut profile = ClusterProfile::new(&name, ClusterProfileSpec::default());
        profile.metadata.namespace = Some(HUB_NAMESPACE.to_owned());
        profile.spec.cluster_manager = ClusterManager {
            name: CLUSTER_MANAGER.to_owned(),
        };
        profile
    });
    next.spec.display_name = Some(name);
    let labels = next.labels_mut();
    labels.insert(CLUSTER_MANAGER_LABEL.to_owned(), CLUSTER_MANAGER.to_owned());
    // The profile is deleted with the cluster, whatever the reason.
    if let Some(owner) = cluster.owner_ref(&()) {
        let owners = next.owner_references_mut();
        owners.retain(|other| other.kind != owner.kind || other.uid == owner.uid);
        if !owners.iter().any(|other| other.uid == owner.uid) {
            owners.push(owner);
        }
    }
    record_owned_properties(cluster, &mut next);
    (live != Some(&next)).then_some(next)
}

/// How the hub reaches a cluster in push mode.
pub(super) struct ClusterAccessRoute {
    /// The cluster in the stored kubeconfig.
    pub cluster: Cluster,
    pub provider: Option<String>,
}

/// The status to write; none if the existing one is up to date. `silent`: the cluster has not sent a heartbeat within
/// the threshold.
pub(super) fn desired_status(
    cluster: &MemberCluster,
    live: &ClusterProfile,
    route: Option<&ClusterAccessRoute>,
    silent: bool,
    now: Timestamp,
) -> Option<ClusterProfileStatus> {
    let previous = live.status.clone().unwrap_or_default();
    let mut next = previous.clone();
    if is_true(
        conditions_of(cluster),
        condition_types::CLUSTER_PROPERTY_COLLECTION_SUCCEEDED,
    ) {
        set_version_and_provider(cluster, &mut next);
        set_properties(cluster, live, &mut next);
        set_access_providers(route, &mut next);
    }
    let (health, reason, message) = health_condition(cluster, silent);
    let list = next.conditions.get_or_insert_default();
    let mut put = condition_setter(list, live.metadata.generation, now);
    put(CONTROL_PLANE_HEALTHY, health, reason, message);
    if let Some(joined) = find(conditions_of(cluster), condition_types::JOINED) {
        put(
            &joined.type_,
            status(joined),
            &joined.reason,
            &joined.message,
        );
    }
    drop(put);
    (next != previous).then_some(next)
}

fn set_version_and_provider(cluster: &MemberCluster, next: &mut ClusterProfileStatus) {
    let properties = cluster
        .status
        .as_ref()
        .and_then(|status| status.properties.as_ref());
    let property = |name: &str| properties?.get(name).map(|property| property.value.clone());
    if let Some(version) = property(VERSION) {
        next.version = Some(ClusterVersion {
            kubernetes: Some(version),
        });
    }
    let providers = next.access_providers.get_or_insert_default();
    let position = providers
        .iter()
        .position(|provider| provider.name == CLUSTER_MANAGER);
    let position = position.unwrap_or_else(|| {
        providers.push(AccessProvider {
            name: CLUSTER_MANAGER.to_owned(),
            ..Default::default()
        });
        providers.len() - 1
    });
    let access = providers[position]
        .cluster
        .get_or_insert_with(AccessCluster::default);
    // An agent may not know the address. Like KubeFleet's hub, this one writes only the known fields.
    access.server = property(ENTRYPOINT).unwrap_or_default();
    access.certificate_authority_data = property(CA_DATA).map(|pem| ByteString(pem.into_bytes()));
}

/// The properties that have no field of their own, and that the CRD accepts.
fn publishable_properties(
    cluster: &MemberCluster,
) -> impl Iterator<Item = (&String, &PropertyValue)> {
    let all = cluster
        .status
        .iter()
        .flat_map(|it| it.properties.iter().flatten());
    all.filter(|(name, property)| {
        ![VERSION, ENTRYPOINT, CA_DATA].contains(&name.as_str())
            && name.len() <= LONGEST_NAME
            && (1..=LONGEST_VALUE).contains(&property.value.len())
    })
}

fn listed_properties(profile: &ClusterProfile) -> &[Value] {
    let listed = profile
        .status
        .as_ref()
        .and_then(|it| it.rest.get("properties")?.as_array());
    listed.map_or(&[], Vec::as_slice)
}

fn is_own_property(profile: &ClusterProfile, name: &Value) -> bool {
    let names = profile.annotations().get(keys::PUBLISHED_PROPERTIES);
    names.is_some_and(|names| names.split(',').any(|own| name == own))
}

/// Records a property before the status has it, and until the status has lost it.
fn record_owned_properties(cluster: &MemberCluster, next: &mut ClusterProfile) {
    let listed = listed_properties(next).iter().map(|it| &it["name"]);
    let listed = listed
        .filter(|name| is_own_property(next, name))
        .filter_map(Value::as_str);
    let mut names = BTreeSet::new();
    names.extend(listed.chain(publishable_properties(cluster).map(|(name, _)| name.as_str())));
    let names = Vec::from_iter(names).join(",");
    match names.is_empty() {
        true => next.annotations_mut().remove(keys::PUBLISHED_PROPERTIES),
        false => next
            .annotations_mut()
            .insert(keys::PUBLISHED_PROPERTIES.to_owned(), names),
    };
    next.metadata.annotations.take_if(|all| all.is_empty());
}

/// The properties of others stay. An unchanged value keeps its time, so that an idle cluster causes no write.
fn set_properties(cluster: &MemberCluster, live: &ClusterProfile, next: &mut ClusterProfileStatus) {
    let mut entries = listed_properties(live).to_vec();
    entries.retain(|it| {
        !is_own_property(live, &it["name"])
            || publishable_properties(cluster).any(|(name, _)| it["name"] == **name)
    });
    for (name, property) in publishable_properties(cluster) {
        let new = json!({ "name": name, "value": property.value, "lastObservedTime": property.observation_time });
        match entries.iter_mut().find(|it| it["name"] == **name) {
            Some(old) if old["value"] == new["value"] => {}
            Some(old) => *old = new,
            None => entries.push(new),
        }
    }
    match entries.is_empty() {
        true => next.rest.remove("properties"),
        false => next.rest.insert("properties".to_owned(), entries.into()),
    };
}

/// Completes the fleet's entry, and repeats it under the name of the cluster's credential provider. A consumer with
/// the same file of providers then finds its program.
fn set_access_providers(route: Option<&ClusterAccessRoute>, next: &mut ClusterProfileStatus) {
    let providers = next.access_providers.get_or_insert_default();
    let own = providers.iter_mut().find(|it| it.name == CLUSTER_MANAGER);
    let Some(own) = own.and_then(|it| it.cluster.as_mut()) else {
        return;
    };
    let stored = route.map(|route| &route.cluster);
    // The proxy's password is the hub's own.
    let proxy = stored
        .and_then(|it| it.proxy_url.clone())
        .filter(|url| !url.contains('@'));
    let name = stored.and_then(|it| it.tls_server_name.clone());
    for (key, value) in [("proxy-url", proxy), ("tls-server-name", name)] {
        match value {
            Some(value) => own.rest.insert(key.to_owned(), value.into()),
            None => own.rest.remove(key),
        };
    }
    let mut copy = own.clone();
    let provider = route.and_then(|it| it.provider.as_ref());
    let provider = provider.filter(|name| *name != CLUSTER_MANAGER);
    let mark = json!({ "name": keys::PUBLISHED, "extension": {} });
    let is_copy = |entry: &AccessProvider| {
        let extensions = entry
            .cluster
            .as_ref()
            .and_then(|it| it.rest.get("extensions")?.as_array());
        extensions.is_some_and(|all| all.contains(&mark))
    };
    providers.retain(|entry| !is_copy(entry) || Some(&entry.name) == provider);
    let Some(provider) = provider else { return };
    let extensions = stored
        .into_iter()
        .flat_map(|it| it.extensions.iter().flatten());
    // Additional environment variables may have secrets.
    let extensions = extensions
        .filter(|it| it.name != ENV_EXTENSION && it.name != keys::FOLLOWED_ADDRESS)
        .map(|it| json!(it));
    copy.rest.insert(
        "extensions".to_owned(),
        extensions.chain([mark.clone()]).collect(),
    );
    match providers.iter_mut().find(|entry| entry.name == *provider) {
        Some(entry) if is_copy(entry) => entry.cluster = Some(copy),
        Some(_) => {}
        None => providers.push(AccessProvider {
            name: provider.clone(),
            cluster: Some(copy),
            ..Default::default()
        }),
    }
}

fn health_condition(cluster: &MemberCluster, silent: bool) -> (Status, &'static str, &'static str) {
    let Some(agent) = member_agent_status(cluster) else {
        return (
            Status::Unknown,
            reasons::MEMBER_AGENT_REPORTED_NO_STATUS,
            "The cluster has not reported its status yet",
        );
    };
    let reported = find(
        agent.conditions.as_deref().unwrap_or_default(),
        condition_types::HEALTHY,
    )
    .map(status);
    match reported {
        None => (
            Status::Unknown,
            reasons::MEMBER_AGENT_REPORTED_NO_HEALTH_INFO,
            "The cluster has reported its status but not its health",
        ),
        Some(_) if silent => (
            Status::False,
            reasons::MEMBER_AGENT_HEARTBEAT_LOST,
            "The cluster no longer sends heartbeats",
        ),
        Some(Status::Unknown) => (
            Status::Unknown,
            reasons::MEMBER_AGENT_REPORTED_NO_HEALTH_INFO,
            "The cluster reports that its health is unknown",
        ),
        Some(Status::False) => (
            Status::False,
            reasons::MEMBER_CLUSTER_API_SERVER_UNHEALTHY,
            "The cluster's API server is not healthy",
        ),
        Some(Status::True) => (
            Status::True,
            reasons::MEMBER_CLUSTER_API_SERVER_HEALTHY,
            "The cluster's API server is healthy",
        ),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn now() -> Timestamp {
        Timestamp::from_second(1000).unwrap()
    }

    fn condition(type_: &str, status: &str) -> Value {
        json!({ "type": type_, "status": status, "reason": "R", "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z" })
    }

    fn cluster(conditions: &[Value], agents: &Value, properties: &Value) -> MemberCluster {
        let properties: Value = properties
            .as_object()
            .unwrap()
            .iter()
            .map(|(name, value)| {
                (
                    name.clone(),
                    json!({ "value": value, "observationTime": "2026-01-01T00:00:00Z" }),
                )
            })
            .collect();
        serde_json::from_value(json!({
            "metadata": { "name": "a", "uid": "u1" },
            "spec": { "identity": { "kind": "User", "name": "u" } },
            "status": { "conditions": conditions, "agentStatus": agents, "properties": properties },
        }))
        .unwrap()
    }

    fn agent(health: Option<&str>) -> Value {
        let conditions: Vec<Value> = health
            .iter()
            .map(|status| condition("Healthy", status))
            .collect();
        json!([{ "type": "MemberAgent", "conditions": conditions }])
    }

    #[test]
    fn profile_health_follows_agent_report_and_heartbeat() {
        for (agents, silent, status, reason) in [
            (json!([]), false, "Unknown", "MemberAgentReportedNoStatus"),
            (json!([]), true, "Unknown", "MemberAgentReportedNoStatus"),
            (
                json!([{ "type": "Other" }]),
                false,
                "Unknown",
                "MemberAgentReportedNoStatus",
            ),
            (
                agent(None),
                true,
                "Unknown",
                "MemberAgentReportedNoHealthInfo",
            ),
            (
                agent(Some("True")),
                true,
                "False",
                "MemberAgentHeartbeatLost",
            ),
            (
                agent(Some("Unknown")),
                true,
                "False",
                "MemberAgentHeartbeatLost",
            ),
            (
                agent(Some("Unknown")),
                false,
                "Unknown",
                "MemberAgentReportedNoHealthInfo",
            ),
            (
                agent(Some("False")),
                false,
                "False",
                "MemberClusterAPIServerUnhealthy",
            ),
            (
                agent(Some("True")),
                false,
                "True",
                "MemberClusterAPIServerHealthy",
            ),
        ] {
            let cluster = cluster(&[], &agents, &json!({}));
            let profile = desired(&cluster, None).unwrap();
            let stated = desired_status(&cluster, &profile, None, silent, now())
                .unwrap()
                .conditions
                .unwrap();
            assert_eq!(
                (stated[0].status.as_str(), stated[0].reason.as_str()),
                (status, reason),
                "{agents} {silent}"
            );
        }
    }

    #[test]
    fn up_to_date_profile_is_not_written_again() {
        let properties =
            json!({ VERSION: "v1.36.3", ENTRYPOINT: "https://a:6443", CA_DATA: "-----BEGIN" });
        let known = [
            condition("Joined", "True"),
            condition(
                condition_types::CLUSTER_PROPERTY_COLLECTION_SUCCEEDED,
                "True",
            ),
        ];
        let cluster = cluster(&known, &agent(Some("True")), &properties);
        assert!(is_wanted(&cluster));
        let mut profile = desired(&cluster, None).unwrap();
        assert!(is_ours(&profile));
        profile.status = desired_status(&cluster, &profile, None, false, now());
        assert_eq!(desired(&cluster, Some(&profile)), None);
        assert_eq!(desired_status(&cluster, &profile, None, false, now()), None);
        let written = serde_json::to_value(&profile).unwrap();
        assert_eq!(written["metadata"]["namespace"], "fleet-system");
        assert_eq!(
            written["metadata"]["labels"],
            json!({ "x-k8s.io/cluster-manager": "KubeFleet" })
        );
        assert_eq!(written["metadata"]["ownerReferences"][0]["uid"], "u1");
        assert_eq!(
            written["spec"],
            json!({ "displayName": "a", "clusterManager": { "name": "KubeFleet" } })
        );
        assert_eq!(
            written["status"]["version"],
            json!({ "kubernetes": "v1.36.3" })
        );
        assert_eq!(
            written["status"]["accessProviders"],
            json!([{ "name": "KubeFleet", "cluster": { "server": "https://a:6443", "certificate-authority-data": "LS0tLS1CRUdJTg==" } }])
        );
    }

    #[test]
    fn profile_update_keeps_fields_set_by_others() {
        let joined = cluster(
            &[condition(
                condition_types::CLUSTER_PROPERTY_COLLECTION_SUCCEEDED,
                "True",
            )],
            &agent(Some("True")),
            &json!({ ENTRYPOINT: "https://a" }),
        );
        let theirs: ClusterProfile = serde_json::from_value(json!({
            "metadata": { "name": "a", "namespace": "fleet-system", "ownerReferences": [
                { "apiVersion": "cluster.kubernetes-fleet.io/v1beta1", "kind": "MemberCluster", "name": "a", "uid": "earlier" },
                { "apiVersion": "v1", "kind": "ConfigMap", "name": "x", "uid": "x" },
            ] },
            "spec": { "clusterManager": { "name": "KubeFleet" }, "more": 1 },
            "status": {
                "properties": [{ "name": "cost", "value": "3" }],
                "conditions": [condition("Theirs", "True")],
                "accessProviders": [{ "name": "other", "cluster": { "server": "https://b" } }],
            },
        }))
        .unwrap();
        let profile = serde_json::to_value(desired(&joined, Some(&theirs)).unwrap()).unwrap();
        assert_eq!(profile["spec"]["more"], 1);
        let uids: Vec<&Value> = profile["metadata"]["ownerReferences"]
            .as_array()
            .unwrap()
            .iter()
            .map(|o| &o["uid"])
            .collect();
        assert_eq!(uids, ["x", "u1"]);
        let status = desired_status(&joined, &theirs, None, false, now()).unwrap();
        let status = serde_json::to_value(status).unwrap();
        assert_eq!(
            status["properties"],
            json!([{ "name": "cost", "value": "3" }])
        );
        assert_eq!(status["conditions"].as_array().unwrap().len(), 2);
        assert_eq!(
            status["accessProviders"][0]["cluster"]["server"],
            "https://b"
        );
        assert_eq!(
            status["accessProviders"][1]["cluster"],
            json!({ "server": "https://a" })
        );
    }

    #[test]
    fn profile_omits_properties_if_their_collection_failed() {
        let cluster = cluster(
            &[condition(
                condition_types::CLUSTER_PROPERTY_COLLECTION_SUCCEEDED,
                "False",
            )],
            &agent(Some("True")),
            &json!({ VERSION: "v1" }),
        );
        let profile = desired(&cluster, None).unwrap();
        assert_eq!(
            desired_status(&cluster, &profile, None, false, now())
                .unwrap()
                .version,
            None
        );
        assert!(!is_wanted(&cluster), "it has not joined");
    }

    #[test]
    fn a_property_that_the_cluster_loses_leaves_the_profile_and_those_of_others_stay() {
        let theirs = json!({ "properties": [{ "name": "theirs", "value": "3" }] });
        let profile = json!({ "metadata": {}, "spec": { "clusterManager": { "name": "KubeFleet" } }, "status": theirs });
        let mut live: ClusterProfile = serde_json::from_value(profile).unwrap();
        for (own, expected) in [
            ("a=1 b=2 c=", "theirs=3 a=1 b=2"),
            ("b=4", "theirs=3 b=4"),
            ("", "theirs=3"),
        ] {
            let property =
                |(name, value)| (name, json!({ "value": value, "observationTime": now() }));
            let own: Value = own
                .split(' ')
                .filter_map(|it| it.split_once('='))
                .map(property)
                .collect();
            let status = json!({ "properties": own, "conditions": [condition(condition_types::CLUSTER_PROPERTY_COLLECTION_SUCCEEDED, "True")] });
            let spec = json!({ "identity": { "kind": "User", "name": "a" } });
            let cluster = json!({ "metadata": { "name": "a" }, "spec": spec, "status": status });
            let cluster: MemberCluster = serde_json::from_value(cluster).unwrap();
            for _ in 0..2 {
                live = desired(&cluster, Some(&live)).unwrap_or(live);
                live.status = desired_status(&cluster, &live, None, false, now()).or(live.status);
            }
            let shown = |it: &Value| format!("{}={}", it["name"], it["value"]).replace('"', "");
            assert_eq!(
                Vec::from_iter(listed_properties(&live).iter().map(shown)).join(" "),
                expected
            );
            assert_eq!(desired(&cluster, Some(&live)), None);
        }
    }
}
