//! Tests discovery with a server whose kinds appear later, and the limits of the transport.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU16, Ordering};
use std::time::Duration;

use kube::client::ClientBuilder;
use kube::core::GroupVersionKind;
use prometheus::Registry;
use serde_json::{Value, json};
use tower::limit::ConcurrencyLimitLayer;
use windlass_cluster::discovery::KnownKind;
use windlass_cluster::{ApiError, Discovery, RequestCounter, Writer, clock};

use crate::common::{self, Log, Reply, Seen, drain, refusal};

fn resource(plural: &str, kind: &str, scope: &str) -> Value {
    json!({"resource": plural, "responseKind": {"group": "", "version": "", "kind": kind}, "scope": scope,
           "verbs": ["get", "list", "watch"]})
}

fn groups(items: &Value) -> Reply {
    Reply::Json(
        200,
        json!({"kind": "APIGroupDiscoveryList", "apiVersion": "apidiscovery.k8s.io/v2", "items": items}),
    )
}

/// A server with Namespaces and two versions of the group `autoscaling`, of which the older one has an additional kind.
/// It also has Widgets after they are installed.
struct Server {
    installed: Arc<AtomicBool>,
    /// The status code with which all requests fail; 0 for none.
    down: Arc<AtomicU16>,
    discovery: Discovery,
    log: Log,
}

impl Server {
    fn new() -> Self {
        let (installed, down) = (
            Arc::new(AtomicBool::new(false)),
            Arc::new(AtomicU16::new(0)),
        );
        let (widgets, refuse) = (Arc::clone(&installed), Arc::clone(&down));
        let (client, log) = common::server(move |seen| match refuse.load(Ordering::Relaxed) {
            0 => answer(seen, widgets.load(Ordering::Relaxed)),
            code => refusal(code, "", "down"),
        });
        Self {
            installed,
            down,
            discovery: Discovery::new(client),
            log,
        }
    }
}

fn answer(seen: &Seen, widgets: bool) -> Reply {
    match seen.path.as_str() {
        "/api" => groups(&json!([{"metadata": {"name": ""}, "versions": [
            {"version": "v1", "resources": [resource("namespaces", "Namespace", "Cluster")]}]}])),
        "/apis" => groups(&json!([
            {"metadata": {"name": "autoscaling"}, "versions": [
                {"version": "v2", "resources": [resource("horizontalpodautoscalers", "HorizontalPodAutoscaler", "Namespaced")]},
                {"version": "v1", "resources": [resource("horizontalpodautoscalers", "HorizontalPodAutoscaler", "Namespaced"),
                                                  resource("olds", "Old", "Namespaced")]}]},
            {"metadata": {"name": "empty"}, "versions": []},
        ])),
        "/apis/example.com/v1" if widgets => Reply::Json(
            200,
            json!({"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": "example.com/v1", "resources": [
                {"name": "widgets", "singularName": "widget", "namespaced": true, "kind": "Widget", "verbs": ["get", "list", "watch"]},
                {"name": "widgets/status", "singularName": "", "namespaced": true, "kind": "Widget", "verbs": ["get"]}]}),
        ),
        _ => refusal(
            404,
            "NotFound",
            "the server could not find the requested resource",
        ),
    }
}

fn widget() -> GroupVersionKind {
    GroupVersionKind::gvk("example.com", "v1", "Widget")
}

#[tokio::test(start_paused = true)]
async fn all_kinds_are_fetched_once_until_invalidated() {
    let s = Server::new();
    let KnownKind {
        resource: namespace,
        namespaced,
        ..
    } = s
        .discovery
        .kind(&GroupVersionKind::gvk("", "v1", "Namespace"))
        .await
        .unwrap()
        .unwrap();
    assert_eq!(
        (
            namespace.plural.as_str(),
            namespace.api_version.as_str(),
            namespaced
        ),
        ("namespaces", "v1", false)
    );
    let hpa = GroupVersionKind::gvk("autoscaling", "v1", "HorizontalPodAutoscaler");
    let kind = s.discovery.kind(&hpa).await.unwrap().unwrap();
    assert_eq!(
        (
            kind.resource.api_version.as_str(),
            kind.namespaced,
            kind.watchable,
            kind.preferred
        ),
        ("autoscaling/v1", true, true, false)
    );
    let preferred: Vec<String> = s
        .discovery
        .preferred()
        .await
        .unwrap()
        .iter()
        .map(|k| format!("{} {}", k.resource.api_version, k.resource.kind))
        .collect();
    assert_eq!(
        preferred,
        [
            "v1 Namespace",
            "autoscaling/v2 HorizontalPodAutoscaler",
            "autoscaling/v1 Old"
        ]
    );
    assert_eq!(drain(&s.log), ["GET /apis", "GET /api"]);
    s.discovery.invalidate();
    assert!(s.discovery.kind(&hpa).await.unwrap().is_some());
    assert_eq!(drain(&s.log), ["GET /apis", "GET /api"]);
}

#[tokio::test(start_paused = true)]
async fn unknown_kind_is_looked_up_at_most_once_per_second() {
    let s = Server::new();
    for _ in 0..5 {
        assert_eq!(s.discovery.kind(&widget()).await, Ok(None));
    }
    assert_eq!(
        drain(&s.log),
        ["GET /apis", "GET /api", "GET /apis/example.com/v1"]
    );
    s.installed.store(true, Ordering::Relaxed);
    assert_eq!(s.discovery.kind(&widget()).await, Ok(None));
    clock::sleep(Duration::from_secs(1)).await;
    let KnownKind {
        resource,
        namespaced,
        ..
    } = s.discovery.kind(&widget()).await.unwrap().unwrap();
    assert_eq!((resource.plural.as_str(), namespaced), ("widgets", true));
    assert_eq!(
        s.discovery
            .kind(&GroupVersionKind::gvk("example.com", "v1", "Gadget"))
            .await,
        Ok(None)
    );
    assert_eq!(drain(&s.log), ["GET /apis/example.com/v1"]);
    s.discovery.preferred().await.unwrap();
    assert_eq!(
        drain(&s.log),
        ["GET /apis", "GET /api"],
        "which version of a Widget is preferred was not told"
    );
}

#[tokio::test(start_paused = true)]
async fn refresh_keeps_the_generation_if_the_kinds_are_unchanged() {
    let s = Server::new();
    assert!(s.discovery.refresh().await, "nothing was known");
    s.discovery.preferred().await.unwrap();
    let generation = s.discovery.generation();
    assert!(!s.discovery.refresh().await);
    assert_eq!(s.discovery.generation(), generation);
    drain(&s.log);
    s.discovery.preferred().await.unwrap();
    assert!(drain(&s.log).is_empty(), "what is known counts still");
    s.down.store(503, Ordering::Relaxed);
    assert!(s.discovery.refresh().await, "nothing is known");
    assert_ne!(s.discovery.generation(), generation);
}

#[tokio::test(start_paused = true)]
async fn outage_is_reported_as_an_error_not_a_missing_kind() {
    let s = Server::new();
    s.down.store(503, Ordering::Relaxed);
    let widget = widget();
    let asked = futures::future::join_all((0..5).map(|_| s.discovery.kind(&widget))).await;
    assert!(
        asked
            .iter()
            .all(|answer| *answer == Err(ApiError::transient("down"))),
        "{asked:?}"
    );
    assert_eq!(
        drain(&s.log),
        ["GET /apis"],
        "whoever waited takes the same answer"
    );
    s.down.store(0, Ordering::Relaxed);
    clock::sleep(Duration::from_secs(1)).await;
    assert_eq!(s.discovery.kind(&widget).await, Ok(None));
}

#[tokio::test(start_paused = true)]
async fn server_without_aggregated_discovery_is_an_error() {
    let (client, _) = common::server(|_| {
        Reply::Json(
            200,
            json!({"kind": "APIGroupList", "apiVersion": "v1", "groups": []}),
        )
    });
    assert!(matches!(
        Discovery::new(client).kind(&widget()).await,
        Err(ApiError::Rejected(_))
    ));
}

#[tokio::test(start_paused = true)]
async fn hung_request_frees_its_permit_and_every_request_is_counted() {
    let registry = Registry::new();
    let requests = RequestCounter::new(&registry).unwrap();
    let (service, _) = common::service(|seen| match seen.path.as_str() {
        "/api/v1/nodes/silent" => Reply::Silence,
        "/api/v1/nodes/broken" => Reply::Break,
        _ => Reply::Json(200, json!({"metadata": {"name": "fine"}})),
    });
    let client = ClientBuilder::new(service, "default")
        .with_layer(&requests.layer("m1", Duration::from_secs(30)))
        .with_layer(&ConcurrencyLimitLayer::new(1))
        .build();
    let writer = Writer::new(client, "windlass").with_timeout(Duration::from_secs(3600));
    let get = |name: &'static str| {
        let writer = writer.clone();
        async move {
            writer
                .get::<k8s_openapi::api::core::v1::Node>(None, name)
                .await
        }
    };
    // The silent request holds the only concurrency permit for 30 s, not for the hour that its caller would wait.
    let (silent, fine, broken) = futures::join!(get("silent"), get("fine"), get("broken"));
    assert!(
        silent
            .unwrap_err()
            .message()
            .contains("has not answered within 30s")
    );
    assert!(fine.unwrap().is_some());
    assert!(broken.unwrap_err().message().contains("connection reset"));
    // Here the caller cancels the request before it times out.
    drop(tokio::time::timeout(Duration::from_secs(1), get("silent")).await);
    let mut codes: Vec<String> = registry.gather()[0]
        .get_metric()
        .iter()
        .map(|metric| {
            let labels: Vec<&str> = metric
                .get_label()
                .iter()
                .map(prometheus::proto::LabelPair::value)
                .collect();
            format!("{} {}", labels.join(" "), metric.get_counter().get_value())
        })
        .collect();
    codes.sort();
    assert_eq!(
        codes,
        [
            "200 nodes m1 get 1",
            "cancelled nodes m1 get 1",
            "error nodes m1 get 1",
            "timeout nodes m1 get 1"
        ]
    );
}

/// A CRD is added while all kinds are being fetched, so the response may be outdated.
#[tokio::test(start_paused = true)]
async fn invalidation_during_a_fetch_causes_another_fetch() {
    let slot: Arc<std::sync::Mutex<Option<Discovery>>> = Arc::default();
    let watch = Arc::clone(&slot);
    let (client, log) = common::server(move |seen| {
        let generation = watch.lock().unwrap().take();
        if let Some(discovery) = generation {
            discovery.invalidate();
        }
        answer(seen, false)
    });
    let discovery = Discovery::new(client);
    *slot.lock().unwrap() = Some(discovery.clone());
    for asked in [1, 2, 2] {
        discovery.preferred().await.unwrap();
        let all = log.lock().unwrap();
        let times = all.iter().filter(|seen| seen.path == "/apis").count();
        assert_eq!(times, asked);
    }
}

/// A caller that asks for all kinds gets them, even if others invalidate them repeatedly. If they were unknown for a
/// moment, existing objects would seem to be missing, and would be deleted.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn concurrent_invalidation_never_hides_a_kind() {
    let s = Server::new();
    s.installed.store(true, Ordering::Relaxed);
    let asks = |_| {
        let discovery = s.discovery.clone();
        clock::spawn("asks", async move {
            let mut wrong = 0;
            for _ in 0..250 {
                discovery.invalidate();
                let all = discovery.all().await.unwrap();
                let one = discovery.kind(&widget()).await.unwrap();
                wrong += usize::from(all.preferred.len() != 3 || one.is_none());
            }
            wrong
        })
    };
    let wrong = futures::future::join_all((0..8).map(asks)).await;
    assert_eq!(wrong.into_iter().map(Result::unwrap).sum::<usize>(), 0);
}
