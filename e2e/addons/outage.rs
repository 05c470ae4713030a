//! Tests Addons whose repository can't be read.

use windlass_tests::charts::Reply;
use windlass_tests::eventually;

use super::bed::{Bed, addon, of};

fn runs(bed: &Bed, value: &str) -> bool {
    bed.is_everywhere("cm small -n steady", "{.data.value}", value)
}

fn steady(value: &str) -> String {
    let values = format!("  values: {{value: {value}}}");
    addon("steady", "small", "2.0.0", &values)
}

/// Makes the index and the chart's archive fail.
fn break_down(bed: &Bed) {
    bed.reply("index.yaml", Reply::status(404));
    bed.reply("small-2.0.0.tgz", Reply::status(503));
    bed.sync();
    assert_eq!(
        bed.get("addonrepository charts", &of("Stalled", "status")),
        "True"
    );
}

pub(super) fn repository_outage_does_not_affect_running_addons(bed: &Bed) {
    bed.apply(&steady("one"));
    bed.ready("steady");
    let trace = bed.trace("steady");
    break_down(bed);
    drop(
        bed.fleet
            .settled(|line| !line.contains("memberclusters/status")),
    );
    assert_eq!(bed.condition("steady", "Ready", "status"), "True");
    assert_eq!(bed.trace("steady"), trace);
    bed.apply(&steady("two"));
    bed.says("steady", "ChartNotAvailable", "503");
    assert!(!bed.is_stalled("steady"), "it may pass");
    assert_eq!(bed.trace("steady"), trace);
    assert!(runs(bed, "one"));
    bed.mend("small-2.0.0.tgz");
    bed.mend("index.yaml");
    bed.sync();
    bed.ready("steady");
    eventually("it goes on", || runs(bed, "two"));
    assert_eq!(
        bed.get("addonrepository charts", &of("Ready", "status")),
        "True"
    );
    assert_eq!(bed.status("steady", "consecutiveFailures"), "");
}

/// The hub restores the envelope even during a long delay that the server has requested with `Retry-After`.
pub(super) fn deleted_envelope_is_restored_during_a_repository_outage(bed: &Bed) {
    bed.apply(&steady("one"));
    bed.ready("steady");
    let trace = bed.trace("steady");
    let later = vec![("retry-after", "600".to_owned())];
    bed.reply("small-2.0.0.tgz", Reply::With(503, later, Vec::new()));
    bed.apply(&steady("two"));
    bed.says("steady", "ChartNotAvailable", "503");
    let next = bed.status("steady", "nextAttemptTime");
    let uid = || {
        let all = "resourceenvelope -n steady";
        bed.get(all, "{.items[*].metadata.uid}")
    };
    let before = uid();
    bed.fleet
        .kubectl("hub", "delete resourceenvelope -n steady --all");
    eventually("the envelope is there again", || {
        let now = uid();
        !now.is_empty() && now != before
    });
    assert_eq!(bed.status("steady", "nextAttemptTime"), next, "not tried");
    assert_eq!(bed.trace("steady"), trace);
    bed.mend("small-2.0.0.tgz");
    bed.apply(&steady("one"));
    bed.ready("steady");
}

/// Each repository has its own queue of downloads.
pub(super) fn hanging_repository_blocks_only_its_own_addons(bed: &Bed) {
    bed.web.serve("/hangs", &bed.helm.path("charts"));
    let repository = bed.repository().replace("name: charts", "name: hangs");
    bed.apply(&repository.replace("/charts'", "/hangs', timeout: 20s"));
    eventually("the repository is read", || {
        bed.get("addonrepository hangs", &of("Ready", "status")) == "True"
    });
    bed.web
        .reply("/hangs/small-2.0.0.tgz", Reply::Stuck(Vec::new()));
    let names = ["hangs-a", "hangs-b", "hangs-c"];
    for name in names {
        let text = addon(name, "small", "2.0.0", "");
        bed.apply(&text.replace("repository: charts", "repository: hangs"));
    }
    let queued = || {
        let is = |name: &&&str| bed.condition(name, "Ready", "reason") == "ChartQueued";
        names.iter().filter(is).count()
    };
    eventually("two are fetched, one waits and says so", || queued() == 1);
    bed.apply(&addon("prompt", "small", "2.0.0", ""));
    bed.ready("prompt");
    for name in names {
        assert_ne!(bed.condition(name, "Ready", "status"), "True", "{name}");
    }
    let archive = std::fs::read(bed.helm.path("charts").join("small-2.0.0.tgz")).unwrap();
    bed.web
        .reply("/hangs/small-2.0.0.tgz", Reply::Whole(200, archive));
    for name in ["hangs-a", "hangs-b"] {
        bed.delete(name);
    }
    bed.ready("hangs-c");
    bed.delete("hangs-c");
    bed.delete("prompt");
    bed.fleet
        .kubectl("hub", "delete addonrepository hangs --timeout=30s");
}

pub(super) fn addon_can_be_deleted_after_its_repository(bed: &Bed) {
    bed.fleet
        .kubectl("hub", "delete addonrepository charts --timeout=30s");
    eventually("its charts go with it", || {
        bed.get("addoncharts", "{.items}") == "[]"
    });
    assert_eq!(bed.condition("steady", "Ready", "status"), "True");
    assert!(runs(bed, "two"));
    bed.apply(&steady("three"));
    bed.says("steady", "RepositoryNotFound", "charts");
    bed.delete("steady");
    eventually("nothing of it is left", || {
        let names = "{.items[*].metadata.name}";
        bed.get("resourceenvelope -n steady", names).is_empty()
            && bed.get("crp addon-steady", "{.metadata.name}").is_empty()
            && bed.is_everywhere("cm small -n steady", "{.metadata.name}", "")
    });
    assert_eq!(bed.get("ns steady", "{.status.phase}"), "Active");
    bed.apply(&bed.repository());
    eventually("the repository is read", || {
        bed.get("addonrepository charts", &of("Ready", "status")) == "True"
    });
}
