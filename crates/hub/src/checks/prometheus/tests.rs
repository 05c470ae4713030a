use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use jiff::Timestamp;
use windlass_cluster::simulated::{self, Wire};

use super::*;
use crate::observe::checks::CheckMetrics;

fn questions(count: usize) -> Vec<Question> {
    let question = |at: usize| (Some(at.to_string()), at.to_string());
    (0..count).map(question).collect()
}

#[tokio::test(start_paused = true)]
async fn a_measurement_of_1000_clusters_ends_early_only_if_many_queries_fail() {
    // Every nth query times out, and the others take a second. Then the most queries and seconds, and the readings.
    let rows = [(1, 15, 10, 8), (2, 30, 15, 20), (200, 1000, 135, 1000)];
    for (nth, most_queries, most_seconds, most_readings) in rows {
        let (begun, sent) = (clock::monotonic(), AtomicUsize::new(0));
        let ask = |query: String| {
            sent.fetch_add(1, Relaxed);
            let fails = query.parse::<usize>().unwrap() % nth == 0;
            async move {
                clock::sleep(if fails { TIMEOUT } else { TIMEOUT / 10 }).await;
                if fails { Err(query) } else { Ok(Vec::new()) }
            }
        };
        let readings = ask_all(questions(1000), ask).await;
        let seconds = (clock::monotonic() - begun).as_secs();
        assert!(
            sent.into_inner() <= most_queries && seconds <= most_seconds,
            "{nth}: {seconds} s"
        );
        assert!(readings.len() <= most_readings, "{nth}");
        assert_eq!(readings.len() == 1000, most_readings == 1000, "{nth}");
        let place = |(cluster, _): &Reading| cluster.as_ref().unwrap().parse::<usize>().unwrap();
        assert!(readings.is_sorted_by_key(place), "{nth}");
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
    let series = CheckMetrics::new(&prometheus::Registry::new())
        .unwrap()
        .of("class", "check");
    for (urls, expected) in rows {
        let sent = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&sent);
        let hangs: Wire = Arc::new(move |_| {
            counter.fetch_add(1, Relaxed);
            Box::pin(std::future::pending())
        });
        let wires = ["http://a", "http://b"].map(|origin| (origin.to_owned(), Arc::clone(&hangs)));
        simulated::begin(Timestamp::UNIX_EPOCH, 0, BTreeMap::from(wires));
        let slots = Slots::default();
        let measure = async |url: &&str| {
            let url = query_url(url).unwrap();
            let (slots, access) = (slots.of(url.origin()), Arc::default());
            let server = Server {
                url,
                access,
                slots,
                gaps: Mutex::default(),
            };
            ask_all(questions(100), |query| server.ask(query, &series)).await
        };
        let all = futures::future::join_all(urls.iter().map(measure));
        assert!(tokio::time::timeout(TIMEOUT / 2, all).await.is_err());
        simulated::end();
        assert_eq!(sent.load(Relaxed), expected, "{urls:?}");
    }
}

#[test]
fn the_query_goes_below_the_path_of_the_url() {
    let rows = [
        ("http://a:9090", "http://a:9090"),
        ("https://a/", "https://a"),
        (
            "https://a/select/0%20/prometheus/",
            "https://a/select/0%20/prometheus",
        ),
    ];
    for (base, start) in rows {
        let request = request(query_url(base).unwrap(), "a+b{c=\"&\"}");
        let expected = format!("{start}/api/v1/query?query=a%2Bb%7Bc%3D%22%26%22%7D&timeout=10s");
        assert_eq!(request.url.as_str(), expected);
    }
}
