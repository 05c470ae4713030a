//! Add-on repositories. The real Helm packs, indexes and pushes the charts. They are served by a web server that can
//! inject faults, and by a real registry.

mod changes;
mod faults;
mod healthy;
mod refused;
mod registry;
mod schedule;

use std::cell::RefCell;

use serde_json::Value;
use windlass_status::kstatus;
use windlass_tests::charts::{Helm, Registry, Web};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

/// The password of the classic repository that requires one.
const PASSWORD: &str = "bollard-and-cleat";
/// A password that every server rejects.
const WRONG_PASSWORD: &str = "guessed-by-a-gull";
/// A secret in a URL's query, and in the target of a redirect.
const IN_URL: &str = "token-in-a-url";

/// The conditions of a repository that was fetched, and whose AddonCharts were written.
const HEALTHY: &str = "Ready=True/Success Synced=True/Success";

/// The most verbose log level. Even this must not show credentials.
const LOUD: (&str, &str) = ("WINDLASS_LOG_LEVEL", "trace");

/// The fixture of all scenarios.
struct Bed {
    fleet: Fleet,
    helm: Helm,
    web: Web,
    /// The OCI registry behind the AddonRepository `registry`, once a scenario has pushed charts to it.
    registry: Option<Registry>,
}

impl Bed {
    fn repository(&self, name: &str, spec: &str) {
        self.fleet.apply("hub", &repository(name, spec));
    }

    /// Applies a merge patch, which must not contain spaces.
    fn patch(&self, name: &str, patch: &str) {
        let args = format!("patch addonrepo {name} --type merge -p {patch}");
        self.fleet.kubectl("hub", &args);
    }

    /// Reads a repository from the API server.
    fn object(&self, name: &str) -> Value {
        let text = self.fleet.get("hub", &format!("addonrepo {name}"), "{}");
        serde_json::from_str(&text).unwrap_or_default()
    }

    /// Waits until a repository has exactly these conditions and this kstatus verdict.
    fn stands(&self, name: &str, conditions: &str, verdict: kstatus::Status) -> Value {
        let seen = Last::default();
        eventually(&format!("{name}: {conditions}, {verdict}"), || {
            let object = self.object(name);
            let (told, says) = (conditions_of(&object), verdict_of(&object));
            let holds = told == conditions && says == verdict && is_of_now(&object);
            seen.note(format!("{told}, {says}: {}", object["status"]));
            holds
        });
        self.object(name)
    }

    /// The AddonCharts of a repository, by chart.
    fn charts(&self, repository: &str) -> Vec<Value> {
        let text = self.fleet.get("hub", "addoncharts", "{.items}");
        let all: Vec<Value> = serde_json::from_str(&text).unwrap_or_default();
        let mut ours: Vec<Value> = all
            .into_iter()
            .filter(|chart| chart["spec"]["repository"] == repository)
            .collect();
        ours.sort_by_key(|chart| chart["spec"]["chart"].to_string());
        ours
    }

    /// `CHART: VERSION VERSION` of each AddonChart, and ` (N more)` where some are left out.
    fn offers(&self, repository: &str) -> Vec<String> {
        let charts = self.charts(repository);
        charts.iter().map(|chart| offer(&chart["spec"])).collect()
    }

    /// Requests a sync, and waits until the hub has attempted it.
    fn sync(&self, name: &str, request: &str) {
        self.ask(name, request);
        eventually("the attempt was made", || {
            self.object(name)["status"]["lastHandledSyncRequest"] == request
        });
    }

    fn ask(&self, name: &str, request: &str) {
        let args = format!(
            "annotate addonrepo {name} --overwrite windlass.dev/sync-requested-at={request}"
        );
        self.fleet.kubectl("hub", &args);
    }

    /// The number of requests for a folder's index.
    fn asked(&self, folder: &str) -> usize {
        self.web.requests(&format!("{folder}/index.yaml")).len()
    }

    /// Notes of the events about a repository with this reason.
    fn events(&self, name: &str, reason: &str) -> Vec<String> {
        let text = self
            .fleet
            .get("hub", "events.events.k8s.io -n default", "{.items}");
        let all: Vec<Value> = serde_json::from_str(&text).unwrap_or_default();
        all.iter()
            .filter(|event| event["regarding"]["name"] == name && event["reason"] == reason)
            .map(|event| format!("{} {}", text_of(&event["type"]), text_of(&event["note"])))
            .collect()
    }
}

/// The last observed state, which is printed if the test fails.
#[derive(Default)]
struct Last(RefCell<String>);

impl Last {
    fn note(&self, seen: String) {
        *self.0.borrow_mut() = seen;
    }
}

impl Drop for Last {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("seen last: {}", self.0.borrow());
        }
    }
}

fn repository(name: &str, spec: &str) -> String {
    format!(
        "{{apiVersion: addons.windlass.dev/v1alpha1, kind: AddonRepository, metadata: {{name: {name}}}, spec: {spec}}}"
    )
}

/// A Secret in the hub's namespace.
fn secret(name: &str, data: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Secret, metadata: {{name: {name}, namespace: fleet-system}}, stringData: {data}}}"
    )
}

fn text_of(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn offer(spec: &Value) -> String {
    let versions = spec["versions"].as_array().unwrap();
    let versions: Vec<&str> = versions
        .iter()
        .map(|version| text_of(&version["version"]))
        .collect();
    let more = spec["omittedVersions"].as_u64();
    let more = more.map_or(String::new(), |more| format!(" ({more} more)"));
    format!("{}: {}{more}", text_of(&spec["chart"]), versions.join(" "))
}

/// `TYPE=STATUS/REASON` of all conditions, in their order.
fn conditions_of(object: &Value) -> String {
    let all = object["status"]["conditions"].as_array();
    let all = all.into_iter().flatten().map(|condition| {
        let of = |field: &str| text_of(&condition[field]);
        format!("{}={}/{}", of("type"), of("status"), of("reason"))
    });
    all.collect::<Vec<_>>().join(" ")
}

fn condition<'a>(object: &'a Value, type_: &str) -> &'a Value {
    let all = object["status"]["conditions"].as_array();
    all.into_iter()
        .flatten()
        .find(|condition| condition["type"] == type_)
        .unwrap_or(&Value::Null)
}

/// The message of a condition, or an empty string.
fn message<'a>(object: &'a Value, type_: &str) -> &'a str {
    text_of(&condition(object, type_)["message"])
}

fn verdict_of(object: &Value) -> kstatus::Status {
    kstatus::compute(object, jiff::Timestamp::UNIX_EPOCH).status
}

/// Whether the status and its conditions describe the current generation.
fn is_of_now(object: &Value) -> bool {
    let generation = &object["metadata"]["generation"];
    let all = object["status"]["conditions"].as_array();
    object["status"]["observedGeneration"] == *generation
        && all
            .into_iter()
            .flatten()
            .filter(|condition| condition["type"] != "Synced")
            .all(|condition| condition["observedGeneration"] == *generation)
}

fn time(value: &Value) -> jiff::Timestamp {
    text_of(value).parse().unwrap()
}

pub(crate) fn tests() -> Vec<Group> {
    vec![
        scenarios! { set_up;
            refused::invalid_repository_specs_are_rejected,
            changes::failure_to_write_addon_charts_is_reported,
            faults::each_server_fault_has_its_reason_and_retry_delay,
            healthy::classic_repository_is_synced_into_addon_charts,
            registry::registry_is_synced_once_its_credentials_are_valid,
            registry::tls_registry_needs_a_trusted_ca_or_skip_verify,
            changes::stalled_repository_recovers_after_the_server_is_fixed after [
                each_server_fault_has_its_reason_and_retry_delay,
            ],
            changes::each_sync_request_causes_one_fetch after [classic_repository_is_synced_into_addon_charts],
            changes::suspended_repository_is_not_fetched after [classic_repository_is_synced_into_addon_charts],
            changes::spec_change_triggers_an_immediate_sync,
            changes::charts_removed_upstream_are_pruned_unless_in_use,
            changes::deleted_addon_chart_is_restored_despite_failed_status_writes,
            changes::deleting_a_repository_deletes_its_addon_charts after [
                each_server_fault_has_its_reason_and_retry_delay,
                classic_repository_is_synced_into_addon_charts,
            ],
            changes::failed_addon_chart_writes_are_retried after [failure_to_write_addon_charts_is_reported],
            schedule::idle_hub_neither_writes_nor_fetches after [
                each_server_fault_has_its_reason_and_retry_delay,
                classic_repository_is_synced_into_addon_charts,
                registry_is_synced_once_its_credentials_are_valid,
                failed_addon_chart_writes_are_retried,
            ],
            schedule::leader_change_causes_no_fetch after [idle_hub_neither_writes_nor_fetches],
            // The next two scenarios need the new leader's short sync interval.
            schedule::failed_fetches_back_off_and_recover_automatically after [leader_change_causes_no_fetch],
            schedule::edited_addon_chart_of_a_registry_is_restored after [leader_change_causes_no_fetch],
            credentials_never_appear_in_logs_metrics_or_statuses after [
                each_server_fault_has_its_reason_and_retry_delay,
                registry_is_synced_once_its_credentials_are_valid,
            ],
        }
        .build(),
    ]
}

fn set_up() -> Bed {
    let mut fleet = fleets::with_crds("addon-repositories", 0);
    let account = fleet.hub_kubeconfig();
    fleet.start_hub_in(&account, &[], &[LOUD]);
    Bed {
        fleet,
        helm: Helm::new("addon-repositories"),
        web: Web::start(),
        registry: None,
    }
}

fn credentials_never_appear_in_logs_metrics_or_statuses(bed: &mut Bed) {
    drop(bed.registry.take());
    let mut all = vec![
        ("the log", bed.fleet.log()),
        ("the metrics", bed.fleet.http("/metrics").unwrap()),
    ];
    for (place, what) in [
        ("events", "events.events.k8s.io -A"),
        ("repositories", "addonrepositories"),
        ("charts", "addoncharts"),
    ] {
        let mut text = bed.fleet.get("hub", what, "{.items}");
        // Skip the spec: its URL is the user's own input.
        if what == "addonrepositories" {
            text = bed.fleet.get("hub", what, "{.items[*].status}");
        }
        assert!(!text.is_empty(), "{place}");
        all.push((place, text));
    }
    let basic = faults::basic(faults::USER, PASSWORD);
    let basic = basic.trim_start_matches("Basic ");
    for secret in [PASSWORD, WRONG_PASSWORD, IN_URL, Registry::PASSWORD, basic] {
        for (place, text) in &all {
            assert!(!text.contains(secret), "{secret} stands in {place}");
        }
    }
}
