//! Tests reading a repository through a proxy.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

use windlass_addons::http::{Ask, Http};
use windlass_cluster::proxy::Proxies;

use crate::server::{Server, index, source};

/// The proxy is the only server in this test, so a direct request fails.
#[tokio::test]
async fn requests_use_the_proxy_unless_no_proxy_matches() {
    let proxy = Server::start(|_, _| index()).await;
    let address = proxy.url.strip_prefix("http://").unwrap().to_owned();
    let repository = "http://0.0.0.0:1/index.yaml";
    let ask = async |value: String, direct: &'static str| {
        let proxies = Proxies::new(move |name| match name {
            "HTTP_PROXY" => Some(value.clone()),
            "NO_PROXY" => Some(direct.to_owned()),
            _ => None,
        });
        let http = Http::behind(proxies, &source(repository, &[], &[])).unwrap();
        let answer = http.send(&Ask::get(repository.parse().unwrap())).await;
        answer
            .map(|answer| answer.status())
            .map_err(|failure| failure.to_string())
    };
    let given = format!("http://robot:hunter2@{address}");
    assert_eq!(ask(given.clone(), "").await, Ok(200));
    let seen = &proxy.seen()[0];
    assert_eq!(seen.path, repository);
    assert_eq!(
        seen.header("proxy-authorization"),
        Some("Basic cm9ib3Q6aHVudGVyMg==")
    );

    for (value, direct, expected) in [
        (given, "0.0.0.0/32", "can't be reached"),
        (
            format!("gopher://robot:hunter2@{address}"),
            "",
            "the hub's HTTP_PROXY uses none of http",
        ),
        (
            format!("socks5://{address}"),
            "",
            "works only for API servers",
        ),
    ] {
        let error = ask(value, direct).await.unwrap_err();
        assert!(
            error.contains(expected) && !error.contains("hunter2"),
            "{error}"
        );
    }
    assert_eq!(proxy.seen().len(), 1);
}
