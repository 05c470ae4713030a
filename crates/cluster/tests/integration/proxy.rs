//! Tests connecting to an API server through a proxy with CONNECT.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

use std::sync::{Arc, Mutex};

use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use kube::config::Kubeconfig;
use prometheus::Registry;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use windlass_cluster::{ApiError, ConnectOptions, RequestCounter, clock, connect};

/// A proxy that accepts one user. Returns its address and the requested targets.
async fn proxy(credentials: &'static str) -> (String, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let asked = Arc::<Mutex<Vec<String>>>::default();
    let notes = Arc::clone(&asked);
    clock::spawn("proxy", async move {
        while let Ok((stream, _)) = listener.accept().await {
            let notes = Arc::clone(&notes);
            clock::spawn("tunnel", tunnel(stream, credentials, notes));
        }
    });
    (address, asked)
}

async fn tunnel(stream: TcpStream, credentials: &'static str, notes: Arc<Mutex<Vec<String>>>) {
    let mut stream = BufReader::new(stream);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        stream.read_line(&mut head).await.unwrap();
    }
    let target = head.split(' ').nth(1).unwrap().to_owned();
    notes
        .lock()
        .unwrap()
        .push(head.lines().next().unwrap().to_owned());
    if !head.contains(&format!("Proxy-Authorization: Basic {credentials}\r\n")) {
        let refusal = b"HTTP/1.1 407 Proxy Authentication Required\r\n\r\n";
        return stream.write_all(refusal).await.unwrap();
    }
    let mut server = TcpStream::connect(target).await.unwrap();
    stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
    drop(copy_bidirectional(&mut stream, &mut server).await);
}

/// A server that answers one request per connection with an empty list.
async fn server() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    clock::spawn("server", async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut request = [0; 4096];
            drop(stream.read(&mut request).await);
            let body = r#"{"kind":"ConfigMapList","apiVersion":"v1","metadata":{"resourceVersion":"1"},"items":[]}"#;
            let length = body.len();
            let answer = format!(
                "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}"
            );
            drop(stream.write_all(answer.as_bytes()).await);
        }
    });
    address
}

#[tokio::test]
async fn the_kubeconfigs_proxy_is_used_with_its_credentials() {
    clock::install_crypto();
    // Base64 of `robot:ses@me`.
    let (proxy, asked) = proxy("cm9ib3Q6c2VzQG1l").await;
    let server = server().await;
    let list = async |user: &str| {
        let kubeconfig = Kubeconfig::from_yaml(&format!(
            "current-context: c\ncontexts: [{{name: c, context: {{cluster: c}}}}]\n\
             clusters: [{{name: c, cluster: {{server: 'http://{server}', proxy-url: 'http://{user}{proxy}'}}}}]\n"
        ));
        let requests = RequestCounter::new(&Registry::new()).unwrap();
        let client = connect(kubeconfig.unwrap(), &ConnectOptions::new("m"), &requests)
            .await
            .unwrap();
        let list = Api::<ConfigMap>::all(client)
            .list(&Default::default())
            .await;
        list.map(|list| list.items.len())
            .map_err(ApiError::from_kube)
    };
    assert_eq!(list("robot:ses%40me@").await, Ok(0));
    assert_eq!(
        *asked.lock().unwrap(),
        [format!("CONNECT {server} HTTP/1.1")]
    );

    let error = list("robot:hunter2@").await.unwrap_err();
    assert!(error.is_transient(), "{error}");
    let error = error.to_string();
    assert!(
        error.contains("proxy authorization required") && !error.contains("hunter2"),
        "{error}"
    );
}
