//! A stand-in for Prometheus. It knows one metric, `error_ratio`, whose value depends on the image that a simulated
//! cluster runs.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::body::Bytes;
use axum::extract::{RawQuery, State};
use axum::routing::get;
use axum::{Json, Router};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use windlass_cluster::clock;
use windlass_frontend::Failure;
use windlass_simulator::Server;

use super::app::FAULTY_IMAGE;
use crate::simulated::SimulatedFleet;

/// The error ratios of good and faulty versions. Successive answers cycle through them, as real values vary.
const GOOD: [&str; 3] = ["0.002", "0.004", "0.003"];
const FAULTY: [&str; 3] = ["0.04", "0.07", "0.06"];

struct FakePrometheus {
    clusters: BTreeMap<String, Server>,
    answers: AtomicUsize,
}

/// Answers instant queries on 127.0.0.1 until the process ends. Returns the server's URL.
pub(crate) async fn start(fleet: &SimulatedFleet) -> Result<String, Failure> {
    let clusters = fleet.members().cloned().zip(fleet.servers().cloned());
    let stand_in = FakePrometheus {
        clusters: clusters.collect(),
        answers: AtomicUsize::new(0),
    };
    let router = Router::new()
        .route("/api/v1/query", get(handle_query).post(handle_query))
        .with_state(Arc::new(stand_in));
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await;
    let listener =
        listener.map_err(|error| format!("can't start the stand-in for Prometheus: {error}"))?;
    let url = format!("http://{}", listener.local_addr()?);
    clock::spawn("prometheus", axum::serve(listener, router).into_future());
    Ok(url)
}

async fn handle_query(
    State(stand_in): State<Arc<FakePrometheus>>,
    RawQuery(in_url): RawQuery,
    form: Bytes,
) -> Json<Value> {
    let in_url = in_url.unwrap_or_default();
    let parse = url::form_urlencoded::parse;
    let mut parameters = parse(&form).chain(parse(in_url.as_bytes()));
    let query = parameters.find(|(name, _)| name == "query");
    let value = query.and_then(|(_, query)| stand_in.evaluate_query(&query));
    let series =
        value.map(|value| json!({"metric": {}, "value": [clock::now().as_second(), value]}));
    Json(
        json!({"status": "success", "data": {"resultType": "vector", "result": series.as_slice()}}),
    )
}

impl FakePrometheus {
    /// The result of `error_ratio{app="NAMESPACE", cluster="NAME"}`. Any other query has no data.
    fn evaluate_query(&self, query: &str) -> Option<&'static str> {
        let selector = query.trim().strip_prefix("error_ratio{")?;
        let label = |name: &str| {
            selector
                .split(&format!("{name}=\""))
                .nth(1)?
                .split('"')
                .next()
        };
        let (app, cluster) = (label("app")?, self.clusters.get(label("cluster")?)?);
        let deployments = cluster.objects("deployments.apps");
        let deployment = deployments
            .iter()
            .find(|deployment| deployment["metadata"]["namespace"] == app)?;
        let image = deployment.pointer("/spec/template/spec/containers/0/image")?;
        let values = if image == FAULTY_IMAGE { FAULTY } else { GOOD };
        let turn = self.answers.fetch_add(1, Ordering::Relaxed);
        Some(values[turn % values.len()])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster_with(image: &str) -> Server {
        let server = Server::new();
        let namespace =
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}});
        server.put("/api/v1/namespaces", &namespace);
        let labels = json!({"app": "shop"});
        let deployment = json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "app", "namespace": "shop"},
            "spec": {"selector": {"matchLabels": labels}, "template": {
                "metadata": {"labels": labels}, "spec": {"containers": [{"name": "shop", "image": image}]}}},
        });
        server.put("/apis/apps/v1/namespaces/shop/deployments", &deployment);
        server
    }

    #[tokio::test]
    async fn the_error_ratio_depends_on_the_image_on_the_cluster() {
        let clusters = [("a", FAULTY_IMAGE), ("b", "example/shop:1")];
        let clusters = clusters.map(|(name, image)| (name.to_owned(), cluster_with(image)));
        let stand_in = FakePrometheus {
            clusters: clusters.into(),
            answers: AtomicUsize::new(0),
        };
        for (query, is_faulty) in [
            (r#"error_ratio{app="shop", cluster="a"}"#, Some(true)),
            (r#"error_ratio{cluster="a",app="shop"}"#, Some(true)),
            (r#"error_ratio{app="shop", cluster="b"}"#, Some(false)),
            (r#"error_ratio{app="shop", cluster="c"}"#, None),
            (r#"error_ratio{app="web", cluster="a"}"#, None),
            (r#"latency{app="shop", cluster="a"}"#, None),
            ("error_ratio{", None),
        ] {
            let found = stand_in
                .evaluate_query(query)
                .map(|value| FAULTY.contains(&value));
            assert_eq!(found, is_faulty, "{query}");
        }
    }
}
