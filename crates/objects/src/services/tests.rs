use std::sync::Arc;

use kube_core::DynamicObject;
use serde_json::Value;

use super::*;
use crate::manifest::Manifest;

fn object(api: &str, kind: &str, name: &str, spec: &Value) -> Value {
    json!({"apiVersion": api, "kind": kind, "metadata": {"name": name, "namespace": "n"}, "spec": spec})
}

fn with(mut object: Value, path: &str, value: Value) -> Value {
    *path.split(' ').fold(&mut object, |it, key| &mut it[key]) = value;
    object
}

fn service(app: &str, ports: &Value) -> Value {
    object(
        "v1",
        "Service",
        "web",
        &json!({"selector": {"app": app}, "ports": ports}),
    )
}

fn selecting(app: &str) -> Value {
    service(app, &json!([{"port": 80, "targetPort": 8080}]))
}

fn targeting(target: impl Into<Value>) -> Value {
    service("web", &json!([{"port": 80, "targetPort": target.into()}]))
}

fn running(name: &str, container: &Value) -> Value {
    let template =
        json!({"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}});
    object(
        "apps/v1",
        "Deployment",
        name,
        &json!({"template": template}),
    )
}

fn declaring(name: &str, number: u16) -> Value {
    json!({"ports": [{"name": name, "containerPort": number}]})
}

fn workload(name: &str) -> Value {
    running(name, &declaring("http", 8080))
}

fn web() -> Value {
    workload("web")
}

fn relabelled(app: &str) -> Value {
    with(web(), "spec template metadata labels app", json!(app))
}

fn stopped(workload: Value) -> Value {
    with(workload, "spec replicas", json!(0))
}

fn pod(app: &str, ready: &str) -> Arc<DynamicObject> {
    let pod = object(
        "v1",
        "Pod",
        app,
        &json!({"containers": [declaring("http", 8080)]}),
    );
    let pod = with(
        pod,
        "status conditions",
        json!([{"type": "Ready", "status": ready}]),
    );
    Arc::new(serde_json::from_value(with(pod, "metadata labels app", json!(app))).unwrap())
}

fn manifests(objects: &[Value]) -> Vec<Arc<Manifest>> {
    Vec::from_iter(
        objects
            .iter()
            .cloned()
            .map(Manifest::of_snapshot)
            .map(Arc::new),
    )
}

/// The stored record after some versions.
fn record(versions: &[Vec<Value>], pods: &[Arc<DynamicObject>]) -> RouteRecord {
    let mut metadata = ObjectMeta::default();
    for pair in versions.windows(2) {
        let (old, new) = (manifests(&pair[0]), manifests(&pair[1]));
        let (before, after) = (&Topology::of(&old), &Topology::of(&new));
        let (change, mut record) = (TopologyChange { before, after }, RouteRecord::of(&metadata));
        let read = if change.pod_queries().is_empty() {
            &[]
        } else {
            pods
        };
        record.add_endangered(change, &Topology::of_pods(read));
        record.write_to(&mut metadata);
    }
    RouteRecord::of(&metadata)
}

/// Asserts why the last version is not available. An empty text means that it is.
#[track_caller]
fn check(versions: &[Vec<Value>], pods: &[Arc<DynamicObject>], expected: &str) {
    let last = manifests(versions.last().unwrap());
    let (app, live) = (Topology::of(&last), Topology::of_pods(pods));
    let mut routes = record(versions, pods).routes.into_iter();
    let found = routes.find_map(|it| match it.judge(&app, PodEvidence::Pods(&live)) {
        RouteState::CutOff(why) | RouteState::Waiting(why) => Some(why),
        RouteState::Resolved | RouteState::Idle => None,
    });
    let found = found.unwrap_or_default();
    assert!(
        found.contains(expected) && found.is_empty() == expected.is_empty(),
        "{found:?}, not {expected:?}: {}",
        json!(versions)
    );
}

#[test]
fn mismatch_is_named_although_the_earlier_pod_is_still_ready() {
    let same = || selecting("web");
    let on_delete = with(
        relabelled("new"),
        "spec updateStrategy type",
        json!("OnDelete"),
    );
    #[rustfmt::skip]
    let rows = [
        (vec![selecting("wep"), web()], "port 80 leads to no Pod: the selector has app=wep, but the Pods of Deployment n/web have app=web;"),
        (vec![with(same(), "spec selector tier", json!("a")), web()], "have no label tier"),
        (vec![with(same(), "spec selector", Value::Null), web()], "has no selector"),
        (vec![same(), relabelled("new")], "have app=new"),
        (vec![same(), workload("renamed")], "Deployment n/renamed have app=renamed"),
        (vec![targeting("htp"), web()], "targetPort is \"htp\", but the Pods of Deployment n/web declare only 8080 (http)"),
        (vec![targeting(8081), web()], "targetPort is 8081"),
        (vec![service("web", &json!([{"port": 81}])), web()], "targetPort is 81"),
        (vec![same(), running("web", &declaring("http", 9090))], "only 9090"),
        (vec![same(), running("web", &with(declaring("http", 9090), "args", json!(["http://api:8080"])))], "only 9090"),
        (vec![service("web", &json!([{"port": 80, "targetPort": 8080, "protocol": "UDP"}])), web()], "port 80/UDP"),
        (vec![service("wep", &json!([{"name": "new", "port": 81, "targetPort": 8080}])), web()], "port 81 "),
        (vec![selecting("green"), web(), stopped(workload("green"))], "n/green, which is scaled to zero"),
        (vec![selecting("gren"), stopped(web()), workload("green")], "have app=green"),
        (vec![selecting("wep"), web(), with(workload("wep"), "metadata namespace", json!("m"))], "app=wep"),
        (vec![selecting("new"), on_delete], "keep an earlier template"),
    ];
    for (after, expected) in rows {
        check(
            &[vec![same(), web()], after],
            &[pod("web", "True")],
            expected,
        );
    }
}

#[test]
fn harmless_changes_stay_available() {
    let without_selector = || with(selecting("web"), "spec selector", Value::Null);
    #[rustfmt::skip]
    let rows = [
        vec![selecting("new"), relabelled("new")],
        vec![selecting("green"), web(), workload("green")],
        vec![selecting("green"), workload("green")],
        vec![targeting("http"), web()],
        vec![targeting(9090), running("web", &declaring("http", 9090))],
        vec![targeting(9090), running("web", &with(declaring("http", 8080), "args", json!(["--admin=:9090"])))],
        vec![selecting("web"), running("web", &json!({}))],
        vec![selecting("wep"), stopped(web())],
        vec![selecting("web"), stopped(web()), workload("other")],
        vec![selecting("web"), running("worker", &json!({}))],
        vec![selecting("web")],
        vec![web()],
        vec![with(without_selector(), "spec type", json!("ExternalName")), web()],
        vec![without_selector(), web(), object("v1", "Endpoints", "web", &Value::Null)],
        vec![with(selecting("wep"), "metadata annotations", json!({keys::ALLOW_NO_PODS: "true"})), web()],
    ];
    for after in rows {
        check(&[vec![selecting("web"), web()], after], &[], "");
    }
}

#[test]
fn only_a_port_that_has_led_to_pods_counts() {
    let probed = |port| {
        running(
            "web",
            &json!({"readinessProbe": {"httpGet": {"port": port}}}),
        )
    };
    let script = || {
        running(
            "web",
            &json!({"command": ["sh", "-c", "httpd -p 8080 -h /tmp; sleep 9999"]}),
        )
    };
    let with_variable = with(
        declaring("http", 8080),
        "env",
        json!([{"name": "PORT", "value": "9090"}]),
    );
    let bare = || running("web", &json!({}));
    let dead = json!({"name": "b", "port": 80, "protocol": "UDP", "targetPort": "none"});
    let beside = |target| {
        service(
            "web",
            &json!([dead, {"name": "a", "port": 80, "targetPort": target}]),
        )
    };
    #[rustfmt::skip]
    let rows = [
        ([targeting("http"), web()], [targeting("http"), running("web", &declaring("web", 8080))], "only 8080 (web)"),
        ([targeting(8080), probed(8080)], [targeting(8081), probed(8080)], "only 8080"),
        ([targeting(8080), probed(8080)], [targeting(8080), probed(9090)], "only 9090"),
        ([service("web", &Value::Null), web()], [service("wep", &Value::Null), web()], "it leads to no Pod"),
        ([beside("http"), web()], [beside("htp"), web()], "port 80 leads"),
        ([beside("http"), web()], [service("web", &json!([dead])), web()], ""),
        ([targeting(8080), script()], [targeting(9999), script()], "targetPort is 9999"),
        ([targeting(8080), web()], [targeting(9090), running("web", &with_variable)], ""),
        ([targeting(8080), bare()], [targeting(8081), bare()], ""),
        ([selecting("a"), web()], [selecting("b"), web()], ""),
        ([selecting("web"), stopped(web())], [selecting("wep"), web()], ""),
    ];
    for (before, after, expected) in rows {
        check(&[before.into(), after.into()], &[], expected);
    }
}

#[test]
fn verdict_outlasts_further_versions_until_a_fix() {
    let mut versions = vec![vec![selecting("web"), web()]];
    for (next, expected) in [
        ([selecting("wep"), web()], "app=wep"),
        ([selecting("wex"), web()], "app=wex"),
        ([selecting("wex"), stopped(web())], ""),
        ([selecting("wex"), web()], "app=wex"),
        ([selecting("wex"), workload("renamed")], "app=wex"),
        ([selecting("renamed"), workload("renamed")], ""),
    ] {
        versions.push(next.into());
        check(&versions, &[], expected);
    }
}

#[test]
fn pods_decide_where_no_template_does() {
    let database = |labels: Value| {
        object(
            "example.com/v1",
            "Database",
            "db",
            &json!({"podLabels": labels}),
        )
    };
    let plain = || database(Value::Null);
    let pods = [pod("db", "True"), pod("starting", "False")];
    #[rustfmt::skip]
    let rows = [
        ([selecting("web"), web()], [selecting("db"), web()], ""),
        ([selecting("web"), web()], [selecting("starting"), web()], "Pods that are not ready"),
        ([selecting("db"), plain()], [selecting("bd"), plain()], "its earlier Pods have app=db"),
        ([selecting("starting"), plain()], [selecting("bd"), plain()], ""),
        ([selecting("db"), database(json!({"app": "db"}))], [selecting("db"), database(json!({"app": "bd"}))], "Database n/db have app=bd"),
    ];
    for (before, after, expected) in rows {
        check(&[before.into(), after.into()], &pods, expected);
    }
}

#[test]
fn ordinary_change_needs_no_record_but_one_of_both_sides_does() {
    let labelled = with(web(), "spec template metadata labels version", json!("2"));
    for (after, expected) in [
        ([selecting("web"), labelled], 0),
        ([selecting("web"), stopped(web())], 0),
        ([targeting("http"), web()], 0),
        ([selecting("new"), relabelled("new")], 1),
    ] {
        let found = record(&[vec![selecting("web"), web()], after.into()], &[]);
        assert_eq!(found.routes.len(), expected, "{found:?}");
    }
}

#[test]
fn new_copy_inherits_each_broken_route_once() {
    let old = manifests(&[selecting("web"), web()]);
    for (new, is_connected, expected) in [
        (vec![selecting("wep"), web()], false, 1),
        (vec![targeting(8081), web()], false, 1),
        (vec![selecting("web"), workload("renamed")], false, 1),
        (vec![selecting("web"), stopped(web())], false, 0),
        (vec![selecting("web")], false, 0),
        (vec![selecting("new"), relabelled("new")], true, 0),
    ] {
        let placed = manifests(&new);
        let (before, after) = (&Topology::of(&old), &Topology::of(&placed));
        let routes = TopologyChange { before, after }.broken_routes();
        let mut record = RouteRecord::default();
        record.inherit(&routes, |_| true);
        record.inherit(&routes, |_| true);
        assert_eq!(after.is_connected(), is_connected, "{new:?}");
        assert_eq!(record.routes.len(), expected, "{new:?}");
    }
}

#[test]
fn record_of_very_many_ports_fits_into_an_annotation() {
    let ports = Value::from_iter((1..500).map(|it| json!({"name": format!("p{it}"), "port": it})));
    let versions = ["web", "wep"].map(|it| vec![service(it, &ports), web()]);
    let bytes = json!(record(&versions, &[]).routes).to_string().len();
    assert!((MAX_BYTES / 2..=MAX_BYTES).contains(&bytes), "{bytes}");
}
