use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use http::Response;
use http_body_util::BodyExt;
use jiff::Timestamp;
use kube::client::{Body, DynBody};
use serde_json::json;
use windlass_cluster::simulated::{self, Wire};

use super::*;
use crate::observe::checks::CheckMetrics;

fn asking(url: &str, query: usize) -> ClusterQuery {
    ClusterQuery {
        cluster: Some(query.to_string()),
        question: MetricQueryRequest {
            url: url.parse().unwrap(),
            headers: Vec::new(),
            query: query.to_string(),
            required_query: None,
        },
    }
}

/// Starts servers on which every nth query hangs. The others take a second, and have a warning. Returns the count of
/// queries.
fn serve(origins: impl IntoIterator<Item = String>, nth: usize) -> Arc<AtomicUsize> {
    let sent = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&sent);
    let wire: Wire = Arc::new(move |request| {
        counter.fetch_add(1, Relaxed);
        let mut pairs = form_urlencoded::parse(request.uri().query().unwrap().as_bytes());
        let hangs = pairs.next().unwrap().1.parse::<usize>().unwrap() % nth == 0;
        Box::pin(async move {
            clock::sleep(if hangs { TIMEOUT * 9 } else { TIMEOUT / 10 }).await;
            let answer = json!({"status": "success", "warnings": ["a"], "data": {"resultType": "vector", "result": []}});
            let body: Box<DynBody> =
                Box::new(Body::from(answer.to_string().into_bytes()).map_err(Into::into));
            Ok(Response::new(body))
        })
    });
    let wires = origins
        .into_iter()
        .map(|origin| (origin, Arc::clone(&wire)));
    simulated::begin(Timestamp::UNIX_EPOCH, 0, wires.collect());
    sent
}

async fn measure(semaphores: &ServerSemaphores, questions: Vec<ClusterQuery>) -> Vec<QueryReply> {
    let spec = json!({"name": "a", "prometheus": {"url": "http://a"}, "query": "a", "max": "1"});
    let metrics = CheckMetrics::new(&prometheus::Registry::new()).unwrap();
    let measurement = Measurement {
        check: &Check::new(&serde_json::from_value(spec).unwrap()).unwrap(),
        login: CheckAuth::default(),
        semaphores,
        series: &metrics.series_for("class", "check"),
    };
    measurement.query_all_servers(questions).await
}

#[tokio::test(start_paused = true)]
async fn a_measurement_of_1000_clusters_gives_up_only_a_server_on_which_many_queries_fail() {
    // The servers, and every nth query times out. Then the most queries and seconds, and the replies.
    let rows = [
        (1, 1, 15, 10, 8),
        (1, 2, 30, 15, 20),
        (1, 200, 1000, 135, 1000),
        (1000, 2, 1000, 100, 1000),
    ];
    for (servers, nth, most_queries, most_seconds, most_replies) in rows {
        let url = |at: usize| format!("http://s{}", at % servers);
        let (sent, begun) = (serve((0..servers).map(url), nth), clock::monotonic());
        let replies = measure(
            &ServerSemaphores::default(),
            (0..1000).map(|at| asking(&url(at), at)).collect(),
        )
        .await;
        let seconds = (clock::monotonic() - begun).as_secs();
        simulated::end();
        assert!(
            sent.load(Relaxed) <= most_queries && seconds <= most_seconds,
            "{nth}: {seconds} s"
        );
        assert!(replies.len() <= most_replies, "{nth}");
        assert_eq!(replies.len() == 1000, most_replies == 1000, "{nth}");
        assert!(
            replies.is_sorted_by_key(|it| it.query.parse::<usize>().unwrap()),
            "{nth}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn checks_share_the_limit_of_their_server_and_of_no_other() {
    let rows: [(&[&str], usize); 3] = [
        (&["http://a"], PER_MEASUREMENT),
        (
            &["http://a", "http://a/x", "http://a/y", "http://a"],
            PER_SERVER,
        ),
        (
            &["http://a", "http://a", "http://a", "http://b"],
            PER_SERVER + PER_MEASUREMENT,
        ),
    ];
    for (urls, expected) in rows {
        let (sent, semaphores) = (
            serve(["http://a", "http://b"].map(String::from), 1),
            ServerSemaphores::default(),
        );
        let all = urls
            .iter()
            .map(|url| measure(&semaphores, (0..100).map(|at| asking(url, at)).collect()));
        assert!(
            tokio::time::timeout(TIMEOUT / 2, futures::future::join_all(all))
                .await
                .is_err()
        );
        simulated::end();
        assert_eq!(sent.load(Relaxed), expected, "{urls:?}");
    }
}

#[test]
fn the_query_goes_below_the_path_of_the_url_and_after_its_parameters() {
    let long = "a".repeat(MAX_IN_URL);
    for (base, query, expected) in [
        (
            "http://a:9090",
            "a+b{c=\"&\"}",
            "http://a:9090/api/v1/query?query=a%2Bb%7Bc%3D%22%26%22%7D&timeout=10s",
        ),
        (
            "https://a/0%20/p/",
            "b",
            "https://a/0%20/p/api/v1/query?query=b&timeout=10s",
        ),
        (
            "https://a?namespace=n&timeout=5s",
            "b",
            "https://a/api/v1/query?namespace=n&timeout=5s&query=b",
        ),
        (
            "https://a/p?namespace=n",
            &long,
            "https://a/p/api/v1/query?namespace=n",
        ),
    ] {
        let request = build_request(&asking(base, 0).question, query).unwrap();
        assert_eq!(request.url.as_str(), expected);
    }
}
