use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use kube::client::{Body, DynBody};

use super::*;

fn get(url: &str, max_answer: Option<usize>) -> EndpointRequest {
    EndpointRequest {
        method: Method::GET,
        url: url.parse().unwrap(),
        headers: HeaderMap::new(),
        body: Vec::new(),
        timeout: Duration::from_secs(3),
        answer: max_answer.map_or(ExpectedBody::Start(3), ExpectedBody::Whole),
    }
}

#[test]
fn only_http_urls_without_credentials_or_link_local_hosts_are_allowed() {
    use EndpointError::{InvalidUrl, LinkLocal};
    let rows = [
        ("https://127.0.0.1:9090/a?b", Ok(())),
        ("ftp://127.0.0.1", Err(InvalidUrl)),
        ("http://ann@127.0.0.1", Err(InvalidUrl)),
        ("http://:word@127.0.0.1", Err(InvalidUrl)),
        ("http://169.254.1.1", Err(LinkLocal)),
        ("http://0xa9fe0101", Err(LinkLocal)),
        ("http://[::ffff:169.254.1.1]", Err(LinkLocal)),
        ("http://[fe80::1]", Err(LinkLocal)),
    ];
    for (url, expected) in rows {
        assert_eq!(check_url(&url.parse().unwrap()), expected, "{url}");
    }
}

/// Answers four bytes, with the status in the path. It hangs if the path is no status.
fn wire() -> Wire {
    Arc::new(|request| {
        Box::pin(async move {
            let Ok(code) = request.uri().path()[1..].parse::<u16>() else {
                return std::future::pending().await;
            };
            let body: Box<DynBody> = Box::new(Body::from(b"body".to_vec()).map_err(Into::into));
            Ok(Response::builder().status(code).body(body)?)
        })
    })
}

#[tokio::test(start_paused = true)]
async fn answers_are_limited_in_status_size_and_time() {
    // The wire replaces a socket that never answers.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let address = listener.local_addr().unwrap();
    let wires = BTreeMap::from([(format!("http://{address}"), wire())]);
    simulated::begin(Timestamp::UNIX_EPOCH, 0, wires);
    let rows = [
        ("http", "200", Some(4), "body"),
        (
            "http",
            "200",
            Some(3),
            "the server answered HTTP 200 with more than 3 bytes",
        ),
        ("http", "206", Some(4), "the server answered HTTP 206"),
        ("http", "204", None, ""),
        (
            "http",
            "401",
            None,
            "the server answered HTTP 401; check the credentials",
        ),
        ("http", "hang", None, "the server did not answer in time"),
        ("https", "200", None, "the server can't be reached"),
    ];
    for (scheme, path, max, expected) in rows {
        let request = get(&format!("{scheme}://{address}/{path}"), max);
        let found = match EndpointClient::default().send(request).await {
            Ok(body) => String::from_utf8(body).unwrap(),
            Err(error) => error.to_string(),
        };
        assert_eq!(found, expected, "{scheme} {path} {max:?}");
    }
    simulated::end();
    assert!(listener.accept().is_err(), "a simulation used the network");
}
