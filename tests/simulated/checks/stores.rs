//! Stores that need more than a fixed URL and token, and answers that can't be trusted.

use serde_json::{Value, json};
use windlass_tests::charts::{Reply, Web};
use windlass_tests::checks::{CheckedApp, FakePrometheus, Sample, series};
use windlass_tests::discover::secret;
use windlass_tests::provider::Provider;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBER: &str = "member-1";
const STAGES: &str = "[{name: all, labelSelector: {}}]";

pub(super) fn tests() -> Group {
    let list = scenarios! { set_up;
        a_cluster_has_its_own_url_tenant_and_parameters,
        an_oauth_token_is_cached_and_replaced_when_it_is_rejected,
        a_providers_token_goes_only_to_its_hosts,
        an_outage_passes_nothing_and_a_warning_hides_no_bad_value,
    };
    list.build()
}

struct Bed {
    fleet: Fleet,
    provider: Provider,
}

fn set_up() -> Bed {
    let mut fleet = fleets::with_crds("stores", 1);
    let provider = Provider::new(&fleet, "metrics");
    fleet.start_hub_with(&[&provider.flag()]);
    fleets::join(&fleet, &[MEMBER]);
    Bed { fleet, provider }
}

impl Bed {
    /// Starts a run with one check, and returns the check's object.
    fn start(&self, name: &str, prometheus: &Value, more: &str) -> String {
        let app = CheckedApp::new(&self.fleet, name);
        app.set_checks(&[format!(
            "name: errors, prometheus: {prometheus}, query: {name}_errors, max: '0.01', interval: 1s, passes: 1000, {more}"
        )]);
        app.place(STAGES);
        app.start_run("");
        app.check("errors")
    }

    fn says(&self, check: &str, words: &str) {
        eventually(words, || {
            self.fleet
                .get("hub", check, "{.status.message}")
                .contains(words)
        });
    }

    fn secret(&self, name: &str, entries: &[(&str, &str)]) {
        let metadata = json!({ "name": name, "namespace": "fleet-system" });
        self.fleet.apply("hub", &secret(&metadata, entries));
    }
}

fn answer_only(store: &FakePrometheus, token: &str, value: &'static str) {
    store.require_token(token);
    store.script("", &[Sample::Value(value)]);
}

fn a_cluster_has_its_own_url_tenant_and_parameters(bed: &Bed) {
    let (store, stranger) = (FakePrometheus::start(), FakePrometheus::start());
    let port = |it: &FakePrometheus| it.url().rsplit(':').next().unwrap().to_owned();
    let label = |port: &str| {
        bed.fleet.kubectl(
            "hub",
            &format!("label --overwrite cluster {MEMBER} port={port}"),
        )
    };
    answer_only(&store, "key", "0.001");
    bed.secret("tenant", &[("headers", "Authorization: Bearer key\n")]);
    label(&port(&store));
    let prometheus = json!({
        "url": "http://127.0.0.1:${MEMBER-CLUSTER-LABEL-KEY-port}/${MEMBER-CLUSTER-NAME}?namespace=${PLACEMENT-NAME}",
        "headers": [{ "key": "X-Scope-OrgID", "value": "${STAGE-NAME}" }],
        "secretRef": { "name": "tenant" }, "allowedHosts": [format!("127.0.0.1:{}", port(&store))],
    });
    let check = bed.start("tenant", &prometheus, "");
    bed.says(&check, "0.001 on cluster member-1 is within the limits");
    let request = &store.asked("")[0];
    assert_eq!(request.uri.path(), "/member-1/api/v1/query");
    assert!(
        request
            .uri
            .query()
            .unwrap()
            .starts_with("namespace=tenant&query=tenant_errors"),
        "{request:?}"
    );
    assert_eq!(request.headers["x-scope-orgid"], "all");
    label(&port(&stranger));
    bed.says(&check, "allowedHosts does not have");
    assert_eq!(stranger.asked("").len(), 0);
}

fn an_oauth_token_is_cached_and_replaced_when_it_is_rejected(bed: &Bed) {
    let (web, store) = (Web::start(), FakePrometheus::start());
    let issue = |token: &str, value| {
        let answer =
            Reply::text(&json!({ "access_token": token, "expires_in": "3600" }).to_string());
        // The client's ID and secret, each escaped as in a form.
        web.reply(
            "/token",
            Reply::Guarded("Basic aHViOmElMkJi".to_owned(), Box::new(answer)),
        );
        answer_only(&store, token, value);
    };
    issue("first", "0.001");
    let url = format!("{}/token", web.url());
    let mut entries = [
        ("tokenURL", &*url),
        ("clientID", "hub"),
        ("clientSecret", "a+b\n"),
        ("scopes", "a, b"),
    ];
    bed.secret("oauth", &entries);
    let check = bed.start(
        "oauth",
        &json!({ "url": store.url(), "secretRef": { "name": "oauth" } }),
        "",
    );
    eventually("the hub has asked three times", || {
        store.asked("").len() >= 3
    });
    let bodies = || Vec::from_iter(web.requests("/token").into_iter().map(|it| it.body));
    assert_eq!(bodies(), ["grant_type=client_credentials&scope=a+b"]);
    issue("second", "0.002");
    bed.says(&check, "0.002 is within the limits");
    entries[2].1 = "wrong";
    bed.secret("oauth", &entries);
    bed.says(
        &check,
        "requesting a token from the Secret's tokenURL failed: the server answered HTTP 401",
    );
    assert!(
        bodies()
            .iter()
            .any(|it| it.ends_with("client_id=hub&client_secret=wrong"))
    );
}

fn a_providers_token_goes_only_to_its_hosts(bed: &Bed) {
    let (store, stranger) = (FakePrometheus::start(), FakePrometheus::start());
    bed.provider.issue("metrics", Some("issued"));
    answer_only(&store, "issued", "0.001");
    let check = bed.start(
        "provided",
        &json!({ "url": store.url(), "credentialProvider": "cloud" }),
        "",
    );
    bed.says(&check, "0.001 is within the limits");
    let check = bed.start(
        "refused",
        &json!({ "url": stranger.url(), "credentialProvider": "elsewhere" }),
        "",
    );
    bed.says(
        &check,
        "credential provider elsewhere does not allow this server",
    );
    assert_eq!(stranger.asked("").len(), 0);
}

fn an_outage_passes_nothing_and_a_warning_hides_no_bad_value(bed: &Bed) {
    let store = FakePrometheus::start();
    store.script("thanos_errors", &[Sample::Empty]);
    store.script("up", &[Sample::Empty]);
    let check = bed.start(
        "thanos",
        &json!({ "url": store.url() }),
        "onNoData: Pass, requiredQuery: up",
    );
    bed.says(&check, "requiredQuery returns no value");
    assert_eq!(bed.fleet.get("hub", &check, "{.status.passes}"), "0");
    store.script("up", &[Sample::Value("1")]);
    bed.says(&check, "of 1000 passed");
    for (value, expected) in [
        ("0", "the result has warnings"),
        ("0.9", "0.9 is above max 0.01"),
    ] {
        store.script(
            "thanos_errors",
            &[Sample::vector(
                &[series(&json!({}), value)],
                &["a store is down"],
            )],
        );
        bed.says(&check, expected);
    }
    CheckedApp::new(&bed.fleet, "thanos").wait_for("Succeeded", "False");
}
