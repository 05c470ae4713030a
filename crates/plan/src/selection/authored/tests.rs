//! Tests that each field that an author wrote is either placed or reported.

use serde_json::{Value, json};
use windlass_api::labels::KUBECTL_LAST_APPLIED;
use windlass_migrate::snapshot::Edition;
use windlass_objects::manifest::Manifest;

use super::super::forms::{Forms, forms};
use super::super::left_out::{LeftOut, Reason};
use super::super::rules::ApiFilter;
use super::super::written::Written;
use super::super::{authored, sanitise};
use crate::render::open_envelopes_for_edition;

const PORT: &str = r#"k:{"port":80,"protocol":"TCP"}"#;
const CONTROLLER: &str = "kube-controller-manager";

/// A managed fields entry in which `manager` owns one path.
fn by(manager: &str, operation: &str, path: &[&str]) -> Value {
    let fields = path
        .iter()
        .rev()
        .fold(json!({}), |below, key| json!({*key: below}));
    json!({"manager": manager, "operation": operation, "fieldsV1": fields})
}

fn object(kind: &str, mut object: Value) -> Value {
    object["apiVersion"] = json!("v1");
    object["kind"] = json!(kind);
    object["metadata"]["name"] = json!("a");
    object["metadata"]["namespace"] = json!("web");
    object
}

fn select(live: &Value, managers: &[Value]) -> (Written, Forms) {
    let mut live = live.clone();
    live["metadata"]["managedFields"] = json!(managers);
    let written = Written::of(&serde_json::from_value(live.clone()).unwrap());
    let mut sanitised = live.clone();
    sanitise::selected(&mut sanitised);
    let forms = forms(&written, &live, &sanitised);
    (written, forms)
}

fn service() -> Value {
    object(
        "Service",
        json!({"spec": {"clusterIP": "10.0.0.9", "clusterIPs": ["10.0.0.9"], "healthCheckNodePort": 30002,
        "ports": [{"port": 81, "nodePort": 30081}, {"port": 80, "nodePort": 30080}]}}),
    )
}

fn token() -> Value {
    object(
        "Secret",
        json!({"type": "kubernetes.io/service-account-token", "data": {"token": "dA==", "extra": "eA=="}}),
    )
}

fn envelope(data: &Value) -> Value {
    json!({"apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ResourceEnvelope",
        "metadata": {"name": "e", "namespace": "web"}, "data": data})
}

fn reported(left_out: &[LeftOut]) -> Vec<(&str, Reason)> {
    let fields = left_out.iter();
    fields
        .map(|field| (field.field.as_deref().unwrap(), field.reason))
        .collect()
}

#[test]
fn cluster_specific_field_is_placed_only_if_an_author_wrote_it() {
    let claim = object(
        "PersistentVolumeClaim",
        json!({"spec": {"volumeName": "orders"}}),
    );
    let volume = object(
        "PersistentVolume",
        json!({"spec": {"claimRef": {"name": "orders", "uid": "u"}}}),
    );
    let rows: [(Value, &[&str], &str); 6] = [
        (
            service(),
            &["f:spec", "f:ports", PORT, "f:nodePort"],
            "/spec/ports/1/nodePort",
        ),
        (
            service(),
            &["f:spec", "f:healthCheckNodePort"],
            "/spec/healthCheckNodePort",
        ),
        (service(), &["f:spec", "f:clusterIPs"], "/spec/clusterIPs"),
        (claim, &["f:spec", "f:volumeName"], "/spec/volumeName"),
        (
            volume,
            &["f:spec", "f:claimRef", "f:name"],
            "/spec/claimRef/name",
        ),
        (token(), &["f:data", "f:extra"], "/data/extra"),
    ];
    for (live, path, pointer) in rows {
        for (manager, operation, arrives) in [
            ("kubectl", "Apply", true),
            ("kubectl-create", "Update", true),
            ("a-script", "Update", true),
            (CONTROLLER, "Update", false),
        ] {
            let (_, forms) = select(&live, &[by(manager, operation, path)]);
            let placed = &forms.manifest.object;
            let expected = live.pointer(pointer).filter(|_| arrives);
            assert_eq!(placed.pointer(pointer), expected, "{pointer} by {manager}");
            assert_eq!(placed.pointer("/spec/ports/0/nodePort"), None);
            assert_eq!(placed.pointer("/data/token"), None);
            assert_eq!(forms.left_out, []);
        }
    }
}

#[test]
fn a_node_port_is_reported_if_an_edit_has_renumbered_its_port() {
    // Columns: manager, its fields of the port, whether `kubectl apply` recorded the node port, whether it is placed.
    let rows: [(&str, &[&str], bool, bool); 5] = [
        ("kubectl-edit", &["f:port", "f:nodePort"], false, false),
        ("kubectl-patch", &["f:port", "f:nodePort"], false, false),
        ("kubectl-edit", &["f:port", "f:nodePort"], true, true),
        ("kubectl-edit", &["f:nodePort"], false, true),
        ("helm", &["f:port", "f:nodePort"], false, true),
    ];
    for (manager, fields, is_recorded, arrives) in rows {
        let mut live = service();
        if is_recorded {
            let recorded = json!({"spec": {"ports": [{}, {"nodePort": 30080}]}});
            live["metadata"]["annotations"][KUBECTL_LAST_APPLIED] = recorded.to_string().into();
        }
        let entry = |field: &&str| by(manager, "Update", &["f:spec", "f:ports", PORT, field]);
        let (_, forms) = select(&live, &fields.iter().map(entry).collect::<Vec<_>>());
        let placed = forms.manifest.object.pointer("/spec/ports/1/nodePort");
        assert_eq!(placed.is_some(), arrives, "{manager} {fields:?}");
        let report = (!arrives).then_some(("spec.ports[1].nodePort", Reason::UnclearPort));
        assert_eq!(reported(&forms.left_out), Vec::from_iter(report));
    }
}

#[test]
fn cluster_ip_is_placed_only_if_an_author_clearly_chose_it() {
    let address = |manager, operation| by(manager, operation, &["f:spec", "f:clusterIP"]);
    let both = vec![
        address("kubectl", "Apply"),
        by("kubectl", "Apply", &["f:spec", "f:clusterIPs"]),
    ];
    for (what, managers, recorded, arrives, is_reported) in [
        ("allocated", vec![], None, false, false),
        (
            "created",
            vec![address("helm", "Update")],
            None,
            true,
            false,
        ),
        (
            "applied, perhaps empty",
            vec![address("kubectl", "Apply")],
            None,
            false,
            true,
        ),
        ("applied with the list", both, None, true, false),
        ("recorded by kubectl", vec![], Some("10.0.0.9"), true, false),
        ("recorded as empty", vec![], Some(""), false, false),
        (
            "older than its managers",
            vec![address("before-first-apply", "Update")],
            None,
            false,
            false,
        ),
    ] {
        let mut live = service();
        if let Some(address) = recorded {
            let last = json!({"spec": {"clusterIP": address}}).to_string();
            live["metadata"]["annotations"] = json!({KUBECTL_LAST_APPLIED: last});
        }
        let (_, forms) = select(&live, &managers);
        assert_eq!(
            forms.manifest.object["spec"].get("clusterIP").is_some(),
            arrives,
            "{what}"
        );
        let expected = is_reported.then_some(("spec.clusterIP", Reason::UnclearAddress));
        assert_eq!(
            reported(&forms.left_out),
            Vec::from_iter(expected),
            "{what}"
        );
    }
}

#[test]
fn dropped_field_is_reported_only_if_a_person_wrote_it() {
    let with = |kind, metadata: Value| object(kind, json!({"metadata": metadata}));
    let rows: [(Value, &[&str], _); 6] = [
        (
            with("ConfigMap", json!({"finalizers": ["example.com/f"]})),
            &["f:metadata", "f:finalizers"],
            Some(("metadata.finalizers", Reason::Finalizers)),
        ),
        (
            with(
                "PersistentVolumeClaim",
                json!({"finalizers": ["kubernetes.io/pvc-protection"]}),
            ),
            &["f:metadata", "f:finalizers"],
            None,
        ),
        (
            with(
                "ConfigMap",
                json!({"ownerReferences": [{"apiVersion": "v1", "kind": "K", "name": "n", "uid": "u"}]}),
            ),
            &["f:metadata", "f:ownerReferences"],
            Some(("metadata.ownerReferences", Reason::OneCluster)),
        ),
        (
            with(
                "Namespace",
                json!({"labels": {"field.cattle.io/projectId": "p"}}),
            ),
            &["f:metadata", "f:labels", "f:field.cattle.io/projectId"],
            Some((
                "metadata.labels.field.cattle.io/projectId",
                Reason::OneCluster,
            )),
        ),
        (
            token(),
            &["f:data", "f:token"],
            Some(("data.token", Reason::OneCluster)),
        ),
        (
            with(
                "ConfigMap",
                json!({"annotations": {KUBECTL_LAST_APPLIED: "{}"}}),
            ),
            &[
                "f:metadata",
                "f:annotations",
                "f:kubectl.kubernetes.io/last-applied-configuration",
            ],
            None,
        ),
    ];
    for (live, path, expected) in rows {
        let (_, forms) = select(&live, &[by("kubectl", "Apply", path)]);
        assert_eq!(
            reported(&forms.left_out),
            Vec::from_iter(expected),
            "{live}"
        );
        let (_, forms) = select(&live, &[by("an-operator", "Update", path)]);
        assert_eq!(forms.left_out, [], "{live}");
    }
}

#[test]
fn earlier_selection_rules_omit_fields_that_an_author_set() {
    let claim = object(
        "PersistentVolumeClaim",
        json!({"spec": {"volumeName": "orders"}}),
    );
    // The first rules placed every volume.
    for (live, field, first_lacks) in [
        (service(), "f:healthCheckNodePort", true),
        (claim, "f:volumeName", false),
    ] {
        let unpinned = select(&live, &[]).1.manifest.digest;
        let (_, forms) = select(&live, &[by("kubectl", "Apply", &["f:spec", field])]);
        let (former, today) = (forms.former.unwrap(), forms.manifest.digest);
        assert_ne!(today, unpinned);
        assert_eq!(former.in_edition(Edition::Third, today), Some(unpinned));
        assert_eq!(former.in_edition(Edition::Latest, today), Some(today));
        let editions = [
            Edition::First,
            Edition::Third,
            Edition::Fourth,
            Edition::Latest,
        ];
        let lacks = editions.map(|edition| former.is_incomplete_in(edition));
        assert_eq!(lacks, [first_lacks, true, false, false], "{field}");
    }
}

#[test]
fn hand_written_service_accounts_and_endpoints_are_recognized() {
    let account = |rest| object("ServiceAccount", rest);
    let secrets = || account(json!({"imagePullSecrets": [{"name": "registry"}]}));
    let endpoints =
        |address: Value| object("Endpoints", json!({"subsets": [{"addresses": [address]}]}));
    let outside = || endpoints(json!({"ip": "192.0.2.7"}));
    let of_pod = endpoints(json!({"ip": "192.0.2.7", "targetRef": {"kind": "Pod"}}));
    let of_node = endpoints(json!({"ip": "192.0.2.7", "targetRef": {"kind": "Node"}}));
    let no_token = account(json!({"automountServiceAccountToken": false}));
    let role = account(json!({"metadata": {"annotations": {"example.com/role": "r"}}}));
    let restored = account(json!({"metadata": {"labels": {"velero.io/backup-name": "b"}}}));
    for (live, manager, field, expected) in [
        (secrets(), "kubectl-patch", "f:imagePullSecrets", true),
        (
            secrets(),
            "openshift-controller-manager",
            "f:imagePullSecrets",
            false,
        ),
        (no_token, "kubectl", "f:automountServiceAccountToken", true),
        (role, "kubectl-annotate", "f:metadata", true),
        (restored, "velero", "f:metadata", false),
        (outside(), "kubectl", "f:subsets", true),
        (outside(), CONTROLLER, "f:subsets", false),
        (outside(), "kubectl-label", "f:metadata", false),
        (of_pod, "an-operator", "f:subsets", false),
        (of_node, "an-operator", "f:subsets", false),
        (outside(), "a-script", "f:subsets", true),
    ] {
        let (written, forms) = select(&live, &[by(manager, "Update", &[field])]);
        let found = authored::is_hand_written(&written, &forms.manifest.object);
        assert_eq!(found, expected, "{live} by {manager}");
    }
}

#[test]
fn enveloped_objects_keep_explicit_values_only_under_the_latest_rules() {
    let unset = json!({"spec": {"clusterIP": "", "clusterIPs": [], "ports": [{"port": 80, "nodePort": 0}]}});
    let unpinned = json!({"ports": [{"port": 81}, {"port": 80}]});
    for (edition, written, field, expected) in [
        (
            Edition::Latest,
            service(),
            "spec",
            service()["spec"].clone(),
        ),
        (
            Edition::Latest,
            object("Service", unset),
            "spec",
            json!({"ports": [{"port": 80}]}),
        ),
        (Edition::Latest, token(), "data", json!({"extra": "eA=="})),
        (Edition::Third, service(), "spec", unpinned.clone()),
        (Edition::First, service(), "spec", unpinned),
        (Edition::Third, token(), "data", Value::Null),
    ] {
        let objects = vec![envelope(&json!({"a": written}))];
        let opened = open_envelopes_for_edition(edition, objects, &[], &ApiFilter::default());
        assert_eq!(
            opened.manifests[0].object[field], expected,
            "{edition:?} {written}"
        );
    }
}

#[test]
fn fields_dropped_from_enveloped_objects_are_reported() {
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "j", "uid": "u"},
        "spec": {"selector": {"matchLabels": {"controller-uid": "u"}}}, "status": {"active": 1}});
    let envelope = Manifest::of_snapshot(envelope(
        &json!({"a": job, "b": service(), "c": token(), "d": 1}),
    ));
    let left_out = authored::left_out_of_envelope(&envelope);
    let left_out: Vec<String> = left_out.iter().map(ToString::to_string).collect();
    let expected = [
        "spec.selector.matchLabels.controller-uid of Job j",
        "data.token of Secret web/a",
    ];
    assert_eq!(left_out, expected);
}

#[test]
fn envelope_accepts_hand_written_service_accounts_and_endpoint_slices() {
    let mut account = object(
        "ServiceAccount",
        json!({"imagePullSecrets": [{"name": "registry"}]}),
    );
    account["metadata"]["name"] = json!("default");
    let slice = |manager: &str| {
        json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
            "metadata": {"name": "s", "labels": {"endpointslice.kubernetes.io/managed-by": manager}}})
    };
    let filter = ApiFilter::default();
    for (written, is_placed) in [
        (account, true),
        (slice("staff"), true),
        (slice("endpointslice-controller.k8s.io"), false),
    ] {
        assert_eq!(
            filter.refuses_enveloped(&written).is_none(),
            is_placed,
            "{written}"
        );
        assert!(
            filter
                .why_refused_in_envelope(Edition::Third, &written)
                .is_some()
        );
    }
}

#[test]
fn last_envelope_key_wins_for_duplicate_objects() {
    let config = |key: &str| object("ConfigMap", json!({"data": {"key": key}}));
    let other = object("Secret", json!({"data": {"key": "b"}}));
    let objects = vec![envelope(
        &json!({"a": config("a"), "b": other, "c": config("c"), "d": config("d")}),
    )];
    for (edition, keys) in [
        (Edition::Latest, ["d", "b", "c", "a"]),
        (Edition::First, ["d", "b", "c", "a"]),
        (Edition::Third, ["a", "b", "c", "d"]),
    ] {
        let opened =
            open_envelopes_for_edition(edition, objects.clone(), &[], &ApiFilter::default());
        let manifests = || opened.manifests.iter();
        let found: Vec<_> = manifests()
            .map(|m| m.object["data"]["key"].as_str().unwrap())
            .collect();
        assert_eq!(found, keys, "{edition:?}");
        let counts: Vec<bool> = manifests().map(|m| m.problem.is_none()).collect();
        assert_eq!(counts, [true, true, false, false], "{edition:?}");
    }
}

#[test]
fn class_from_the_hubs_admission_is_not_placed_and_an_upgrade_makes_no_version() {
    let mut live = object(
        "Ingress",
        json!({"spec": {"ingressClassName": "hub", "rules": [{"host": "a"}]}}),
    );
    live["apiVersion"] = json!("networking.k8s.io/v1");
    let owns = |field| by("kubectl", "Apply", &["f:spec", field]);
    let (_, chosen) = select(&live, &[owns("f:rules"), owns("f:ingressClassName")]);
    let (_, defaulted) = select(&live, &[owns("f:rules")]);
    let class = |forms: &Forms| forms.manifest.object["spec"]["ingressClassName"].clone();
    assert_eq!(
        [class(&chosen), class(&defaulted)],
        [json!("hub"), Value::Null]
    );
    let stored = defaulted
        .former
        .unwrap()
        .in_edition(Edition::Fourth, defaulted.manifest.digest);
    assert_eq!(stored, Some(chosen.manifest.digest));
}
