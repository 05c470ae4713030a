//! Update runs, and the actions on them.

use serde_json::json;
use windlass_tests::root;

use super::Bed;

pub(super) fn create(bed: &Bed, name: &str, state: &str) {
    let run = json!({ "apiVersion": "placement.kubernetes-fleet.io/v1beta1", "kind": "ClusterStagedUpdateRun",
        "metadata": { "name": name }, "spec": { "placementName": "web", "stagedRolloutStrategyName": "careful", "state": state } });
    bed.fleet.apply("hub", &run.to_string());
}

/// Clicks an action, reads its question, and confirms it.
pub(super) fn confirm(bed: &Bed, action: &str, question: &str) {
    bed.browser.click(action);
    bed.browser.shows("form", question);
    bed.browser.click_on("#confirm");
}

pub(super) fn a_run_is_started_stopped_approved_and_rolled_back(bed: &mut Bed) {
    for example in ["app", "staged"] {
        bed.fleet.apply(
            "hub",
            &std::fs::read_to_string(root().join(format!("docs/examples/{example}.yaml"))).unwrap(),
        );
    }
    create(bed, "web-1", "Initialize");
    let browser = bed.open("/runs");
    browser.shows("#r-web-1", "Initialized");
    browser.click("web-1");
    browser.click("Start");
    browser.click("Cancel");
    assert_eq!(
        bed.fleet.get("hub", "csur web-1", "{.spec.state}"),
        "Initialize"
    );
    confirm(bed, "Start", "Start web-1?");
    browser.shows(".stages > li:first-child", "member-1 Updated");
    browser.shows(".stages > li:last-child", "Waits for approval");
    confirm(bed, "Stop", "Stop web-1?");
    browser.shows("h1", "Stopped");
    confirm(bed, "Resume", "Resume web-1?");
    browser.shows("h1", "Waiting");
    confirm(bed, "Approve prod", "2 clusters get version 0 of web");
    browser.shows("h1", "Succeeded");
    browser.shows(".stages", "member-2 Updated member-3 Updated");

    let name = json!({ "metadata": { "annotations": { "windlass.dev/revision": "3f2a9c1",
        "windlass.dev/author": "Demo", "windlass.dev/message": "Add a replica", "windlass.dev/link": "https://example.com/3f2a9c1" } } });
    let name = name.to_string().replace(' ', "\\u0020");
    bed.kubectl(&format!("patch crp web --type=merge -p {name}"));
    bed.kubectl("-n web scale deployment app --replicas=4");
    bed.open("/placements/web").shows("h1", "Progressing");
    create(bed, "web-2", "Run");
    browser.shows("#summary", "1 ready 2 behind");
    browser.shows("#summary", "web-2 Waiting Stage prod waits for approval");
    bed.fits_on_screen(&["#approvals a"]);
    bed.inspect("placement");
    bed.open("/runs/web-2")
        .shows(".stages", "Waits for approval");
    browser.shows("#change", "3f2a9c1 version 1 Add a replica by Demo");
    browser.shows("#change", "Compare with version 0");
    browser.shows("#stage-line", "prod Waiting");
    bed.fits_on_screen(&["#stage-line", "#change", "#actions .primary"]);
    bed.inspect("run");
    bed.open("/")
        .shows("#news", "1 approval waits: web in prod");
    browser.shows("#g-web [data-column=canary]", "3f2a9c1 version 1 1 ready");
    browser.shows(
        "#g-web [data-column=prod]",
        "version 0 2 behind prod waits for approval",
    );
    bed.fits_on_screen(&["#news a", "#g-web [data-column=prod] a"]);
    bed.inspect("approval");
    bed.open("/placements")
        .shows("#p-web", "version 1 on 1 version 0 on 2");
    bed.inspect("placements");
    bed.open("/runs").shows("#r-web-2", "Waiting for approval");
    bed.inspect("runs");

    browser.click("web-2");
    browser.click("Roll back");
    browser.shows("form", "from version 1 to version 0");
    browser.shows("form", "Run web-2 is in progress, and ends");
    bed.inspect("confirm");
    browser.fill("[name=reason]", "too many replicas");
    browser.click_on("#confirm");
    browser.shows("h1", "web-rollback-0-");
    // Only the canary has the version.
    browser.shows(".stages > li:last-child", "Approval skipped");
    browser.shows("h1", "Succeeded");
    assert_eq!(
        bed.fleet
            .get("member-1", "deployment app -n web", "{.spec.replicas}"),
        "3"
    );
    bed.open("/placements/web/log")
        .shows("#table-Log", "too many replicas");
}
