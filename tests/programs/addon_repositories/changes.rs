//! User actions on repositories: fix, sync, suspend, change and delete.

use serde_json::{Value, json};
use windlass_status::kstatus::Status;
use windlass_tests::charts::{Auth, Chart, Registry, Reply};
use windlass_tests::eventually;

use super::faults::INDEX;
use super::{Bed, HEALTHY, conditions_of, text_of};

/// An index with these charts, each in one version.
fn index(charts: &[&str]) -> Reply {
    let mut text = "apiVersion: v1\nentries:\n".to_owned();
    for chart in charts {
        text.push_str(&format!(
            "  {chart}:\n  - {{apiVersion: v2, name: {chart}, version: 1.0.0, urls: [{chart}.tgz]}}\n"
        ));
    }
    Reply::text(&text)
}

/// Covers a stalled repository that was never fetched, and one that was. Both must lose their stale conditions.
pub(super) fn stalled_repository_recovers_after_the_server_is_fixed(bed: &Bed) {
    for name in ["fresh-404", "latched-401"] {
        let before = conditions_of(&bed.object(name));
        assert!(before.contains("Stalled=True"), "{before}");
        let folder = name.replace('-', "/");
        bed.web
            .reply(&format!("/{folder}/index.yaml"), Reply::text(INDEX));
        bed.sync(name, "mended");
        let object = bed.stands(name, HEALTHY, Status::Current);
        assert!(object["status"]["consecutiveFetchFailures"].is_null());
        assert_eq!(bed.offers(name), ["web: 1.0.0"]);
        bed.fleet.kubectl(
            "hub",
            &format!("wait addonrepo/{name} --for=condition=Ready --timeout=60s"),
        );
    }
}

pub(super) fn each_sync_request_causes_one_fetch(bed: &Bed) {
    let asked = bed.asked("/charts");
    bed.sync("classic", "monday");
    let object = bed.stands("classic", HEALTHY, Status::Current);
    assert_eq!(bed.asked("/charts"), asked + 1);
    // Repeating the request, or changing something else, doesn't cause another sync.
    bed.ask("classic", "monday");
    bed.fleet.kubectl("hub", "label addonrepo classic team=web");
    bed.sync("some", "monday");
    let now = bed.object("classic");
    assert_eq!(now["status"], object["status"]);
    assert_eq!(bed.asked("/charts"), asked + 2, "one of each repository");
    bed.sync("classic", "tuesday");
    assert_eq!(bed.asked("/charts"), asked + 3);
}

pub(super) fn suspended_repository_is_not_fetched(bed: &Bed) {
    let asked = bed.asked("/charts");
    bed.patch("some", "{\"spec\":{\"suspend\":true}}");
    let suspended = "Ready=True/Suspended Synced=True/Success";
    bed.stands("some", suspended, Status::Current);
    bed.ask("some", "in-vain");
    // Sync another repository, to be sure that the hub has worked through its queue.
    bed.sync("classic", "wednesday");
    let object = bed.stands("some", suspended, Status::Current);
    assert_ne!(object["status"]["lastHandledSyncRequest"], "in-vain");
    assert_eq!(bed.asked("/charts"), asked + 1);
    assert_eq!(bed.offers("some"), ["web: 2.0.0-rc.1 1.10.0 (3 more)"]);
    // A repository that is suspended from the start is never fetched.
    let url = format!("{}/charts", bed.web.url());
    bed.repository("asleep", &format!("{{url: '{url}', suspend: true}}"));
    let unread = "Ready=Unknown/AwaitingInitialSync Reconciling=True/Suspended";
    let object = bed.stands("asleep", unread, Status::InProgress);
    assert!(super::message(&object, "Ready").contains("spec.suspend is true"));
    assert_eq!(bed.asked("/charts"), asked + 1);
    bed.patch("some", "{\"spec\":{\"suspend\":false}}");
    let object = bed.stands("some", HEALTHY, Status::Current);
    assert_eq!(
        object["status"]["lastHandledSyncRequest"], "in-vain",
        "it is answered now"
    );
    assert_eq!(bed.asked("/charts"), asked + 2, "at once, and once");
    bed.fleet.kubectl("hub", "delete addonrepo asleep");
}

pub(super) fn spec_change_triggers_an_immediate_sync(bed: &Bed) {
    bed.web.reply("/one/index.yaml", index(&["a", "b"]));
    bed.web.reply("/two/index.yaml", index(&["b", "c"]));
    let spec = |path: &str| format!("{{url: '{}{path}'}}", bed.web.url());
    // Changing a missing URL to a valid one clears the Stalled condition.
    bed.repository("moves", &spec("/nowhere"));
    let missing = "Ready=False/SourceNotFound Synced=False/SyncFailed Stalled=True/SourceNotFound";
    bed.stands("moves", missing, Status::Failed);
    bed.repository("moves", &spec("/one"));
    bed.stands("moves", HEALTHY, Status::Current);
    assert_eq!(bed.offers("moves"), ["a: 1.0.0", "b: 1.0.0"]);
    let of_b = |bed: &Bed| {
        let all = bed.charts("moves");
        let of = all
            .iter()
            .find(|chart| chart["spec"]["chart"] == "b")
            .unwrap();
        text_of(&of["metadata"]["uid"]).to_owned()
    };
    let before = of_b(bed);
    bed.repository("moves", &spec("/two"));
    eventually("it offers what the other one does", || {
        bed.offers("moves") == ["b: 1.0.0", "c: 1.0.0"]
    });
    assert_eq!(of_b(bed), before, "what both offer is not made anew");
    // A successful fetch from the old URL doesn't make the new one Ready.
    bed.web.reply("/three/index.yaml", Reply::status(503));
    bed.repository("moves", &spec("/three"));
    let unread = "Ready=Unknown/AwaitingInitialSync Synced=False/SyncFailed Reconciling=True/ProgressingWithRetry";
    bed.stands("moves", unread, Status::InProgress);
    assert_eq!(
        bed.offers("moves"),
        ["b: 1.0.0", "c: 1.0.0"],
        "nothing is pruned"
    );
    // Switch between a classic repository and a registry.
    let registry = Registry::start("addon-repositories", Auth::Open, None);
    let archive = bed.helm.pack("pushed", &Chart::new("d", "0.1.0"));
    registry.push(&bed.helm, &archive, "team", None);
    bed.repository(
        "moves",
        &format!("{{url: 'oci://{}/team/d'}}", registry.host()),
    );
    bed.stands("moves", HEALTHY, Status::Current);
    assert_eq!(bed.offers("moves"), ["d: 0.1.0"]);
    bed.repository("moves", &spec("/one"));
    bed.stands("moves", HEALTHY, Status::Current);
    assert_eq!(bed.offers("moves"), ["a: 1.0.0", "b: 1.0.0"]);
}

/// An Addon of a version of a chart.
fn addon(name: &str, chart: &str) -> String {
    format!(
        "{{apiVersion: addons.windlass.dev/v1alpha1, kind: Addon, metadata: {{name: {name}}}, \
         spec: {{chart: {{repository: upstream, name: {chart}, version: 1.0.0}}, values: {{}}, namespace: {name}, \
         placement: {{inline: {{}}}}}}}}"
    )
}

pub(super) fn charts_removed_upstream_are_pruned_unless_in_use(bed: &Bed) {
    bed.web
        .reply("/upstream/index.yaml", index(&["kept", "stays", "unused"]));
    bed.repository(
        "upstream",
        &format!("{{url: '{}/upstream'}}", bed.web.url()),
    );
    bed.stands("upstream", HEALTHY, Status::Current);
    bed.fleet.apply("hub", &addon("uses", "kept"));
    eventually("the hub has seen the Addon", || {
        let what = "addons.addons.windlass.dev uses";
        !bed.fleet
            .get("hub", what, "{.status.conditions}")
            .is_empty()
    });
    bed.web.reply("/upstream/index.yaml", index(&["stays"]));
    bed.sync("upstream", "gone");
    assert_eq!(bed.offers("upstream"), ["kept: 1.0.0", "stays: 1.0.0"]);
    let kept = &bed.charts("upstream")[0]["spec"];
    assert_eq!(kept["versions"][0]["unavailable"], "RemovedFromRepository");
    let object = bed.stands("upstream", HEALTHY, Status::Current);
    assert_eq!(object["status"]["chartCount"], 1, "what it offers itself");
    // The chart reappears in the index. Later, a valid but empty index removes all charts.
    bed.web.reply("/upstream/index.yaml", index(&["kept"]));
    bed.sync("upstream", "back");
    assert_eq!(bed.offers("upstream"), ["kept: 1.0.0"]);
    assert!(bed.charts("upstream")[0]["spec"]["versions"][0]["unavailable"].is_null());
    bed.fleet.kubectl(
        "hub",
        "delete addons.addons.windlass.dev uses --timeout=30s",
    );
    bed.web.reply(
        "/upstream/index.yaml",
        Reply::text("apiVersion: v1\nentries: {}\n"),
    );
    bed.sync("upstream", "empty");
    let object = bed.stands("upstream", HEALTHY, Status::Current);
    assert_eq!(object["status"]["chartCount"], 0);
    eventually("nothing is left", || bed.charts("upstream").is_empty());
}

/// The verbs for read-only access.
const READ: [&str; 3] = ["get", "list", "watch"];

/// Sets the verbs that the hub may use on a resource.
fn may(bed: &Bed, resource: &str, verbs: &[&str]) {
    let text = bed.fleet.get("hub", "clusterrole windlass-hub-write", "{}");
    let mut role: Value = serde_json::from_str(&text).unwrap();
    let mut changed = 0;
    for rule in role["rules"].as_array_mut().unwrap() {
        if rule["resources"][0] == resource {
            rule["verbs"] = json!(verbs);
            changed += 1;
        }
    }
    assert_eq!(changed, 1, "{resource}");
    let done = bed
        .fleet
        .try_kubectl("hub", "replace -f -", Some(&role.to_string()));
    done.unwrap();
    // The API server picks up the change with a delay.
    let (kind, part) = resource.split_once('/').unwrap_or((resource, ""));
    let can = format!(
        "auth can-i update {kind} --subresource={part} --as=system:serviceaccount:fleet-system:windlass"
    );
    eventually(&format!("the hub may {verbs:?} {resource}"), || {
        bed.fleet.try_kubectl("hub", &can, None).is_ok() == verbs.contains(&"update")
    });
}

/// The hub must not forget to restore a deleted AddonChart, even if the fetch and the status write both fail.
pub(super) fn deleted_addon_chart_is_restored_despite_failed_status_writes(bed: &Bed) {
    bed.web.reply("/wished/index.yaml", index(&["a"]));
    bed.repository("wished", &format!("{{url: '{}/wished'}}", bed.web.url()));
    bed.stands("wished", HEALTHY, Status::Current);
    may(bed, "addonrepositories/status", &["get"]);
    bed.web.reply("/wished/index.yaml", Reply::status(404));
    let asked = bed.asked("/wished");
    let name = bed.charts("wished")[0]["metadata"]["name"].clone();
    let delete = format!("delete addonchart {} --timeout=20s", text_of(&name));
    bed.fleet.kubectl("hub", &delete);
    eventually("the hub wants it back, and can't read of it", || {
        bed.asked("/wished") > asked
    });
    bed.web.reply("/wished/index.yaml", index(&["a"]));
    // If the hub could record a 404 that is still on its way, it would rightly wait for an hour.
    let asked = bed.asked("/wished");
    eventually("the hub tries again", || bed.asked("/wished") > asked);
    may(bed, "addonrepositories/status", &["update"]);
    eventually("it is back", || bed.offers("wished") == ["a: 1.0.0"]);
    bed.stands("wished", HEALTHY, Status::Current);
}

pub(super) fn failure_to_write_addon_charts_is_reported(bed: &Bed) {
    may(bed, "addoncharts", &READ);
    bed.web.reply("/unwritten/index.yaml", index(&["a", "b"]));
    bed.repository(
        "unwritten",
        &format!("{{url: '{}/unwritten'}}", bed.web.url()),
    );
    let conditions =
        "Ready=True/Success Synced=False/CatalogUpdateFailed Reconciling=True/ProgressingWithRetry";
    let object = bed.stands("unwritten", conditions, Status::InProgress);
    let said = super::message(&object, "Synced");
    assert!(
        said.contains("addoncharts") && said.contains("forbidden"),
        "{said}"
    );
    assert!(
        object["status"]["consecutiveFetchFailures"].is_null(),
        "it was read"
    );
    assert!(object["status"]["lastSuccessfulSyncTime"].is_null());
    let all = [&READ[..], &["create", "update", "delete"]].concat();
    may(bed, "addoncharts", &all);
}

/// The hub retries the writes by itself after 30 s.
pub(super) fn failed_addon_chart_writes_are_retried(bed: &Bed) {
    bed.stands("unwritten", HEALTHY, Status::Current);
    assert_eq!(bed.offers("unwritten"), ["a: 1.0.0", "b: 1.0.0"]);
}

/// Deletes a healthy repository, a stalled one, and one that is retrying.
pub(super) fn deleting_a_repository_deletes_its_addon_charts(bed: &Bed) {
    assert!(!bed.charts("latched-500").is_empty() && !bed.charts("classic").is_empty());
    for name in ["classic", "latched-500", "fresh-403"] {
        bed.fleet
            .kubectl("hub", &format!("delete addonrepo {name} --timeout=20s"));
    }
    eventually("their AddonCharts are collected", || {
        bed.charts("latched-500").is_empty() && bed.charts("classic").is_empty()
    });
    assert!(!bed.charts("some").is_empty());
}
