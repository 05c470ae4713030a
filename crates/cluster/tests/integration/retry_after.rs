//! Tests how a client handles the header `Retry-After`, with a server on a loopback address.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

use std::time::Duration;

use http::StatusCode;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use kube::api::ListParams;
use kube::config::Kubeconfig;
use prometheus::Registry;
use windlass_cluster::{ApiError, ConnectOptions, RequestCounter, clock, connect};

async fn error_of(code: u16, header: &'static str, body: &'static str) -> ApiError {
    clock::install_crypto();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let kubeconfig = Kubeconfig::from_yaml(&format!(
        "current-context: c\ncontexts: [{{name: c, context: {{cluster: c}}}}]\n\
         clusters: [{{name: c, cluster: {{server: 'http://{}'}}}}]\n",
        listener.local_addr().unwrap()
    ));
    let code = StatusCode::from_u16(code).unwrap();
    let server =
        axum::Router::new().fallback(async move || (code, [("retry-after", header)], body));
    clock::spawn("server", axum::serve(listener, server).into_future());
    let requests = RequestCounter::new(&Registry::new()).unwrap();
    let client = connect(kubeconfig.unwrap(), &ConnectOptions::new("m1"), &requests).await;
    let api: Api<ConfigMap> = Api::all(client.unwrap());
    ApiError::from_kube(api.list(&ListParams::default()).await.unwrap_err())
}

#[tokio::test]
async fn error_carries_the_delay_from_the_retry_after_header() {
    let status = r#"{"kind": "Status", "code": 429, "message": "wait"}"#;
    for (code, header, body, seconds) in [
        (429, "8", "wait\n", Some(8)),
        (429, "8", status, Some(8)),
        (503, "2", "wait", Some(2)),
        (429, "86400", "wait", Some(300)),
        (429, "Fri, 01 Jan 2100 00:00:00 GMT", "wait", Some(300)),
        (429, "Sat, 01 Jan 2000 00:00:00 GMT", "wait", None),
        (429, "soon", "wait", None),
    ] {
        let expected = ApiError::Transient {
            message: "wait".to_owned(),
            retry_after: seconds.map(Duration::from_secs),
        };
        assert_eq!(error_of(code, header, body).await, expected, "{header}");
    }
}
