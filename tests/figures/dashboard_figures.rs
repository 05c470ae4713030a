//! Measures the dashboard's costs in headless Chromium, with a real API server and the release binary:
//!
//! ```text
//! cargo build --release --package windlass
//! WINDLASS_BINARY=target/release/windlass cargo run --package windlass-tests --example dashboard_figures
//! ```
//!
//! No hub runs; this program writes the statuses. Request counts are the API server's own.
#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a program for people who measure"
)]

use std::path::Path;
use std::time::Duration;

use windlass_api::placement::ClusterResourcePlacement;
use windlass_tests::browser::Browser;
use windlass_tests::dashboard::{Dashboard, placement, seed, seed_bindings, served, store};
use windlass_tests::{Fleet, eventually};

const ROUNDS: usize = 21;

fn main() {
    let fleet = Fleet::real("dashboard-figures", 0);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.kubectl("hub", "wait --for=condition=Established crd --all");
    let browser = Browser::start();
    for (clusters, placements) in [(10, 5), (1000, 500)] {
        seed(&fleet, clusters, placements);
        seed_bindings(&fleet, clusters, placements);
        println!("{clusters} clusters, {placements} placements");
        for path in [
            "/",
            "/grid",
            "/grid?by=region",
            "/grid?by=region&rows=500",
            "/placements",
            "/placements/app-000",
        ] {
            first_view(&fleet, &browser, path);
        }
        latency(&fleet, &browser);
    }
    browser.open("about:blank");
    for viewers in [1, 100] {
        cost(&fleet, viewers);
    }
}

fn start(fleet: &Fleet) -> Dashboard {
    Dashboard::start(
        &fleet.kubeconfig("hub"),
        &["--port=0", "--no-browser"],
        Path::new(""),
    )
}

/// The address of a page, with the token.
fn link(dashboard: &Dashboard, path: &str) -> String {
    let (_, token) = dashboard.url.split_once('?').unwrap();
    let separator = if path.contains('?') { '&' } else { '?' };
    dashboard.http.url(&format!("{path}{separator}{token}"))
}

fn sorted(values: impl Iterator<Item = f64>) -> Vec<f64> {
    let mut all: Vec<f64> = values.collect();
    all.sort_by(f64::total_cmp);
    all
}

/// Measures the uncompressed size of a page and its assets, and its load time.
fn first_view(fleet: &Fleet, browser: &Browser, path: &str) {
    let dashboard = start(fleet);
    let load = || {
        browser.open(&link(&dashboard, path));
        browser.shows("#connection", "Live");
        assert!(!browser.text("tbody").is_empty());
        browser
            .eval("performance.getEntriesByType('navigation')[0].duration")
            .as_f64()
            .unwrap()
    };
    let cold = load();
    let bytes = browser.eval(
        "performance.getEntries().reduce((sum, entry) => sum + (entry.decodedBodySize ?? 0), 0)",
    );
    let warm = sorted((0..ROUNDS).map(|_| load()))[ROUNDS / 2];
    println!(
        "  first view of {path}: {bytes} bytes; {cold:.0} ms after the start, then {warm:.0} ms (median)"
    );
}

/// Measures the time from the API server's response to a status write until the browser shows the change.
fn latency(fleet: &Fleet, browser: &Browser) {
    let dashboard = start(fleet);
    browser.open(&link(&dashboard, "/placements"));
    browser.shows("#connection", "Live");
    let times = sorted((100..100 + ROUNDS).map(|index| {
        browser.eval(&format!(
            "void (window.seen = new Promise(done => new MutationObserver(() => \
             document.getElementById('p-app-001').textContent.includes('version {index}') && requestAnimationFrame(() => done(Date.now()))) \
             .observe(document.body, {{ subtree: true, childList: true, characterData: true }})))"
        ));
        store::<ClusterResourcePlacement>(fleet, [placement(1, 0..10, index)]);
        let written = jiff::Timestamp::now().as_millisecond() as f64;
        browser.eval("window.seen").as_f64().unwrap() - written
    }));
    println!(
        "  from a status to the screen: {:.0} ms (median), {:.0} ms (worst of {ROUNDS})",
        times[ROUNDS / 2],
        times[ROUNDS - 1]
    );
}

/// Measures the cost of viewers who keep the list of placements open and see the same changes.
fn cost(fleet: &Fleet, viewers: usize) {
    let count = |name, verb| served(fleet, name, &[verb, "kubernetes-fleet.io"]);
    let (lists, watches) = (
        || count("apiserver_request_total", "\"LIST\""),
        || count("apiserver_longrunning_requests", "WATCH"),
    );
    let idle = windlass_tests::unchanged_for(Duration::from_secs(3), watches);
    let dashboard = start(fleet);
    let before = lists();
    let open = |_| {
        assert_eq!(dashboard.http.get("/placements", &[]).0, 200);
        dashboard.http.follow("/placements", &[])
    };
    let mut pages: Vec<_> = (0..viewers).map(open).collect();
    for index in 1000 * viewers..1000 * viewers + ROUNDS {
        store::<ClusterResourcePlacement>(fleet, [placement(1, 0..10, index)]);
        pages
            .iter_mut()
            .for_each(|page| drop(page.until(&format!("version {index}"))));
    }
    eventually("the watches are open", || watches() > idle);
    let (opened, open_watches) = (lists(), watches() - idle);
    std::thread::park_timeout(Duration::from_secs(30));
    let status =
        std::fs::read_to_string(format!("/proc/{}/status", dashboard.process.0.id())).unwrap();
    let memory = status
        .lines()
        .find_map(|line| line.strip_prefix("VmRSS:"))
        .unwrap()
        .trim();
    println!(
        "viewers: {viewers}; {memory}; of the fleet's kinds, {} lists, {open_watches} watches, and {} lists in 30 s at rest",
        opened - before,
        lists() - opened
    );
}
