use std::collections::BTreeMap;
use windlass_api::registry::condition_types;

use super::*;

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

/// The status to write; none if the existing one is up to date.
fn desired(cluster: &MemberCluster, facts: &Facts, now: Timestamp) -> Option<MemberClusterStatus> {
    status_if_changed(
        cluster,
        desired_status(cluster, facts, MemberCredentialSource::Token, now),
    )
}

fn facts() -> Facts {
    Facts {
        healthy: Some(true),
        problem: String::new(),
        last_contact: Some(at(100)),
        credentials: Credentials::Valid(None),
        version: Some("v1.36.3".into()),
        endpoint: Some(Endpoint {
            server: "https://a:6443".into(),
            ca: Some("-----BEGIN".into()),
        }),
        collection: Collection::Done,
        usage: Some(Usage {
            nodes: 2,
            ..Usage::default()
        }),
        heartbeat_every: Duration::from_secs(60),
        is_settled: true,
    }
}

fn is_healthy(cluster: &MemberCluster) -> bool {
    let list = cluster.status.as_ref().and_then(|s| s.conditions.as_ref());
    find(list.unwrap(), "Healthy").is_some_and(|healthy| healthy.status == "True")
}

fn cluster(status: Option<MemberClusterStatus>) -> MemberCluster {
    let mut cluster = MemberCluster::new("a", Default::default());
    cluster.status = status;
    cluster
}

#[test]
fn wait_message_of_a_leaving_cluster_keeps_the_leftovers_report() {
    let message = |status: &MemberClusterStatus, type_: &str| {
        let list = status.conditions.as_deref().unwrap();
        find(list, type_).unwrap().message.clone()
    };
    let now = Timestamp::UNIX_EPOCH;
    for (how, joined) in [
        (Leaving::Left, "waits"),
        (Leaving::LeftBehind, "said before"),
    ] {
        let mut cluster = MemberCluster::default();
        cluster.status = leaving(&cluster, how, "said before", now);
        let next = leaving_waits(&cluster, "waits", now).unwrap();
        assert_eq!(message(&next, "ReadyToJoin"), "waits", "{how:?}");
        assert_eq!(message(&next, "Joined"), joined, "{how:?}");
        cluster.status = Some(next);
        assert_eq!(is_leaving(&cluster), Some(how));
        assert!(
            leaving_waits(&cluster, "waits", now).is_none(),
            "{how:?}: once"
        );
    }
}

#[test]
fn unchanged_cluster_status_is_written_once_per_heartbeat_interval() {
    let first = desired(&cluster(None), &facts(), at(100)).unwrap();
    let known = cluster(Some(first));
    assert!(is_healthy(&known));
    let later = Facts {
        last_contact: Some(at(159)),
        ..facts()
    };
    assert_eq!(desired(&known, &later, at(159)), None);
    let due = Facts {
        last_contact: Some(at(160)),
        ..facts()
    };
    let restarted = Facts {
        is_settled: false,
        ..due.clone()
    };
    assert_eq!(desired(&known, &restarted, at(160)), None);
    let next = desired(&known, &due, at(160)).unwrap();
    assert_eq!(
        find_member_agent(next.agent_status.as_deref())
            .unwrap()
            .last_received_heartbeat,
        Some(Time(at(160)))
    );
    assert_eq!(next.conditions, known.status.unwrap().conditions);
}

#[test]
fn a_silent_cluster_becomes_unhealthy_and_says_why() {
    let known = cluster(desired(&cluster(None), &facts(), at(100)));
    let silent = Facts {
        healthy: Some(false),
        problem: "no answer for 60 s".into(),
        ..facts()
    };
    let next = desired(&known, &silent, at(200)).unwrap();
    let list = next.conditions.unwrap();
    assert_eq!(
        find(&list, "Healthy").unwrap().message,
        "no answer for 60 s"
    );
    assert_eq!(
        find(&list, "Joined").unwrap().status,
        "True",
        "it has not left"
    );
    assert!(!is_healthy(&cluster(Some(MemberClusterStatus {
        conditions: Some(list),
        ..Default::default()
    }))));
}

#[test]
fn push_cluster_reports_the_same_properties_as_an_agent() {
    let status = desired(&cluster(None), &facts(), at(100)).unwrap();
    let properties: BTreeMap<String, String> = status
        .properties
        .clone()
        .unwrap()
        .into_iter()
        .map(|(name, property)| (name, property.value))
        .collect();
    let expected = [
        ("k8s.io/cluster-certificate-authority-data", "-----BEGIN"),
        ("k8s.io/cluster-entrypoint", "https://a:6443"),
        ("k8s.io/k8s-version", "v1.36.3"),
        ("kubernetes-fleet.io/node-count", "2"),
    ];
    assert_eq!(
        properties,
        expected.map(|(k, v)| (k.to_owned(), v.to_owned())).into()
    );
    let failed = Facts {
        collection: Collection::Failed("nodes can't be listed".into()),
        usage: None,
        ..facts()
    };
    let next = desired(&cluster(Some(status)), &failed, at(200)).unwrap();
    let reported = find(
        next.conditions.as_ref().unwrap(),
        condition_types::CLUSTER_PROPERTY_COLLECTION_SUCCEEDED,
    )
    .unwrap()
    .clone();
    assert_eq!(
        (reported.status.as_str(), reported.message.as_str()),
        ("False", "nodes can't be listed")
    );
    assert_eq!(
        next.properties.unwrap().len(),
        4,
        "what was known stays, with its time"
    );
}

#[test]
fn endpoint_is_read_from_the_kubeconfig() {
    let read = |cluster: &str| {
        let text = format!("{{clusters: [{{name: c, cluster: {cluster}}}]}}");
        Endpoint::of(&Kubeconfig::from_yaml(&text).unwrap())
    };
    let with_ca = "{server: 'https://a', certificate-authority-data: LS0tLS1CRUdJTg==}";
    let endpoint = |ca: Option<&str>| Endpoint {
        server: "https://a".into(),
        ca: ca.map(str::to_owned),
    };
    assert_eq!(read(with_ca), Some(endpoint(Some("-----BEGIN"))));
    assert_eq!(read("{server: 'https://a'}"), Some(endpoint(None)));
    assert_eq!(
        read("{server: 'https://a', certificate-authority-data: '%'}"),
        Some(endpoint(None))
    );
    assert_eq!(read("{}"), None);
}

#[test]
fn healthy_condition_is_absent_until_health_is_known() {
    let unknown = Facts {
        healthy: None,
        last_contact: None,
        usage: None,
        version: None,
        collection: Collection::Pending,
        ..facts()
    };
    let next = desired(&cluster(None), &unknown, at(1)).unwrap();
    assert!(find(next.conditions.as_ref().unwrap(), "Healthy").is_none());
    assert!(next.agent_status.is_none());
}
