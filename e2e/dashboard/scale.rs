//! 1,000 clusters and 500 placements. The API server is real, but no hub runs, and the suite writes the statuses.

use windlass_api::placement::ClusterResourcePlacement;
use windlass_tests::dashboard::{placement, seed, store};
use windlass_tests::eventually;

use super::Bed;

const FIRST_VIEW: u64 = 60_000;

pub(super) fn large_fleet_loads_more_rows_on_scroll(bed: &mut Bed) {
    seed(&bed.fleet, 1000, 500);
    for (path, prefix, count) in [
        ("/", "c-store", 1000),
        ("/placements/app-000", "c-store", 1000),
        ("/placements", "p-app", 500),
        ("/grid?by=region", "g-app", 500),
    ] {
        assert_eq!(bed.local.http.get(path, &[]).0, 200);
        let browser = bed.open(path);
        browser.shows("#rest", "25 of ");
        let entries = "[...performance.getEntriesByType('navigation'), ...performance.getEntriesByType('resource')]";
        let bytes = browser.eval(&format!(
            "{entries}.reduce((sum, entry) => sum + entry.decodedBodySize, 0)"
        ));
        assert!(
            (20_000..FIRST_VIEW).contains(&bytes.as_u64().unwrap()),
            "{path}: {bytes} bytes"
        );
        eventually(&format!("{path} scrolls to its end"), || {
            browser.eval("scrollTo(0, document.body.scrollHeight)");
            browser.eval(&format!(
                "document.querySelectorAll('[id^={prefix}]').length"
            )) == count
        });
    }
    bed.open("/placements?rows=1000");
    let mut updates = bed.local.http.follow("/placements%3Frows=1000", &[]);
    updates.until("p-app-499");
    store::<ClusterResourcePlacement>(&bed.fleet, [placement(499, 0..10, 7)]);
    bed.browser.shows("#p-app-499", "version 7 on 10");
    let update = updates.until("p-app-499");
    assert!(
        update.len() < 2000,
        "only the changed row is sent: {update}"
    );
    bed.open("/grid?by=region")
        .shows("thead", "14 other values");
    bed.inspect("large-grid");
    bed.open("/placements/app-000");
    bed.inspect("large");
}
