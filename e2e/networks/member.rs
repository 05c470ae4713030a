//! Tests a push-mode member behind the load balancer.

use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Instant;

use windlass_tests::{eventually, within};

use super::{AFTER_SILENCE, Balancer, Fixture, app, requests_to};

const MEMBER: &str = "member-1";

pub(super) fn one_connection_serves_a_member_and_is_replaced_when_silent(
    Fixture { hub, fleet, .. }: &Fixture,
) {
    let text = std::fs::read_to_string(fleet.kubeconfig(MEMBER)).unwrap();
    let config: serde_json::Value = windlass_files::yaml::read(&text).unwrap();
    let server = config["clusters"][0]["cluster"]["server"].as_str().unwrap();
    let balancer: Arc<Balancer> = Arc::default();
    let port = balancer.serve(server.replace("https://", ""));
    let address = format!("https://127.0.0.1:{port}");
    let authority = fleet.tls_of(MEMBER).authority;
    let authority = authority.to_str().unwrap();
    let count = |verb: &str| requests_to(hub, MEMBER, &[&format!("verb=\"{verb}\"")]);
    let earlier_watches = count("watch");
    let flags = ["--server", &address, "--certificate-authority", authority];
    fleet.join_with(MEMBER, &flags);
    let has = |setting: &str| fleet.get(MEMBER, "cm c -n web", "{.data.v}") == setting;
    fleet.apply("hub", &app("behind"));
    eventually("several watches share one connection", || {
        has("behind") && count("watch") > earlier_watches + 2 && balancer.open.load(SeqCst) == 1
    });

    let before = ["list", "watch"].map(count);
    let connections = balancer.accepted.load(SeqCst);
    balancer.silent_below.store(connections, SeqCst);
    let began = Instant::now();
    fleet.apply("hub", &app("after silence"));
    within(AFTER_SILENCE, "the change arrives", || has("after silence"));
    println!(
        "{} watches on one connection; delivered after {:?}, with {} lists and {} new watches",
        before[1] - earlier_watches,
        began.elapsed(),
        count("list") - before[0],
        count("watch") - before[1],
    );
}
