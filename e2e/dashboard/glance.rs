//! What the dashboard shows without scrolling, and the actions on a placement.

use serde_json::json;

use super::{Bed, MARKUP, pages, runs};

/// Places a ConfigMap in the namespace `pay`, after the name of its version.
fn place(bed: &Bed, greeting: &str, revision: &str) {
    let annotations = json!({ "windlass.dev/revision": revision, "windlass.dev/author": MARKUP,
        "windlass.dev/message": format!("Say {greeting}"), "windlass.dev/link": "https://example.com/change" });
    let placement = pages::placement("pay", "strategy: {rollingUpdate: {maxUnavailable: 100%}}");
    let mut placement: serde_json::Value = windlass_files::yaml::read(&placement).unwrap();
    placement["metadata"]["annotations"] = annotations;
    let map = json!({ "apiVersion": "v1", "kind": "ConfigMap", "data": { "greeting": greeting },
        "metadata": { "name": "settings", "namespace": "pay" } });
    let mut objects = [placement, map];
    if greeting == "hi" {
        objects.reverse();
    }
    for object in objects {
        bed.fleet.apply("hub", &object.to_string());
    }
}

pub(super) fn a_failing_app_is_rolled_back_resumed_and_paused(bed: &mut Bed) {
    pages::reject_bad_greetings(bed);
    bed.kubectl("create namespace pay");
    place(bed, "hi", "1111111");
    let browser = bed.open("/");
    browser.shows("#g-pay", "1111111 version 0 3 ready");
    place(bed, "bad", "2222222");
    browser.shows("#news", "1 app fails: pay on 1 cluster");
    browser.shows("#g-pay", "2 ready 1 failed");
    assert_eq!(browser.text("#news .good"), "");
    bed.fits_on_screen(&["#news a", "#g-pay td .bad"]);
    browser.click_on("#by-stage");
    browser.click("Show");
    browser.shows(
        "#g-pay [data-column=prod]",
        "2222222 version 1 1 ready 1 failed",
    );
    browser.shows("#g-pay [data-column=canary]", "2222222 version 1 1 ready");
    assert_eq!(browser.eval("location.search"), "?by=stage");
    bed.inspect("grid");

    browser.click("pay on 1 cluster");
    browser.shows(
        "#versions",
        &format!("2222222 version 1 Say bad by {MARKUP} Source"),
    );
    bed.fits_on_screen(&["#blocker .bad", "#actions .primary"]);
    bed.inspect("named");
    runs::confirm(bed, "Roll back", "from version 1 to version 0");
    browser.shows("#summary", "3 ready");
    browser.shows("#summary", "1111111 version 0 on 3");
    browser.click("Whole log");
    browser.shows("#table-Log", "Placed version 1 (2222222");
    browser.shows("#table-Log", "olled back");
    bed.inspect("log");
    bed.open("/").shows("#news", "1 rollout is paused: pay");

    place(bed, "hello", "3333333");
    bed.open("/placements/pay").shows("#versions", "3333333");
    browser.click("Resume");
    browser.shows("form", "The hub has version 2 (3333333");
    browser.shows("form", "This ends the rollback to version 0");
    browser.fill("[name=reason]", "the greeting is fixed");
    browser.click_on("#confirm");
    browser.shows("#summary", "3333333 version 2 on 3");
    bed.open("/placements/pay/log")
        .shows("#table-Log", "the greeting is fixed");
    browser.click("Pause");
    browser.fill("[name=reason]", "a freeze");
    browser.click_on("#confirm");
    browser.shows("#gate-Paused", "a freeze");
    browser.click("Roll back");
    browser.shows("form", "a freeze");
    browser.shows("form", "The rollback replaces this pause");
    bed.browser
        .open(&bed.local.http.url("/placements/pay/pause"));
    browser.shows("#problem", "pay is already paused");
    bed.kubectl("delete crp pay");
}
