//! Tests the dashboard while parts of the system stop and restart.

use std::path::Path;

use windlass_tests::dashboard::Dashboard;
use windlass_tests::eventually;

use super::{Bed, pages};

pub(super) fn member_outage_is_shown_until_it_recovers(bed: &mut Bed) {
    let only = |names: &str| {
        let policy = format!("policy: {{placementType: PickFixed, clusterNames: [{names}]}}");
        bed.fleet.apply("hub", &pages::placement("moved", &policy));
    };
    bed.kubectl("create namespace moved");
    only("member-1, member-3");
    bed.open("/placements").shows("#p-moved", "Ready 2 ready");
    let browser = bed.open("/");
    browser.shows("main", "3 healthy");
    bed.fleet.control("stop", "member-3");
    browser.shows("main", "2 healthy 1 unhealthy");
    browser.shows("#news", "1 cluster is lost: member-3");
    browser.shows("#table-Clusters tbody tr:first-child", "member-3 Unhealthy");
    bed.inspect("unhealthy");
    bed.open("/placements/shop/clusters/member-3/object?kind=ConfigMap&in=shop&name=settings")
        .shows("main", "this is its last report");
    bed.open("/placements/shop")
        .shows("#c-member-3", "Unreachable");
    // Deselect the unreachable cluster. The placement is complete, although its objects there can't be removed.
    only("member-1");
    bed.open("/placements")
        .shows("#p-moved", "1 ready 1 to be removed");
    bed.open("/placements/shop");
    bed.fleet.control("start", "member-3");
    browser.shows("#c-member-3", "Ready");
}

pub(super) fn lost_connections_are_shown_and_recover(bed: &mut Bed) {
    bed.open("/placements").eval("window.isSamePage = true");
    bed.local.process.0.kill().unwrap();
    bed.local.process.0.wait().unwrap();
    bed.browser.shows("#connection", "Connection lost");
    bed.inspect("lost");
    pages::greet(bed, "again");
    let port = format!("--port={}", bed.local.http.port);
    bed.local = Dashboard::start(
        &bed.fleet.kubeconfig("hub"),
        &[&port, "--no-browser"],
        Path::new(""),
    );
    let browser = &bed.browser;
    // The new address in another tab gives this page the new cookie, too.
    browser.eval(&format!("void fetch('{}')", bed.local.url));
    browser.shows("#connection", "Live");
    browser.shows("#p-shop", "version 5 on 3");

    bed.fleet.control("stop", "hub");
    browser.shows("#warnings", "not up to date");
    browser.shows("#p-shop", "version 5 on 3");
    bed.inspect("stale");
    bed.fleet.control("start", "hub");
    eventually("the warning disappears", || {
        browser.text("#warnings").is_empty()
    });
    bed.fleet.apply("hub", &pages::placement("after", ""));
    browser.shows("#p-after", "after");
    assert_eq!(browser.eval("window.isSamePage"), true);
}

pub(super) fn dashboard_warns_when_no_hub_is_running(bed: &mut Bed) {
    bed.open("/placements");
    bed.hub = None;
    bed.browser.shows("#warnings", "No hub is running");
    bed.browser.shows("#news", "Some states are not known");
}
