//! Metric checks against a real Prometheus, with TLS and a password, and against a real VictoriaMetrics.

use std::path::PathBuf;
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use windlass_tests::charts::{Registry, Reply, Web};
use windlass_tests::checks::CheckedApp;
use windlass_tests::programs::{Background, built, free_port, packaged};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBER: &str = "member-1";
const STAGES: &str = "[{name: all, labelSelector: {}}]";

struct Bed {
    // It must stop before the fleet deletes its folder.
    _prometheus: Background,
    fleet: Fleet,
    url: String,
    /// The app's metrics, which Prometheus scrapes.
    target: Web,
}

impl Bed {
    fn check(&self, name: &str, secret: &str, query: &str, more: &str) -> String {
        let (url, query) = (&self.url, json!(query));
        format!(
            "name: {name}, prometheus: {{url: '{url}', secretRef: {{name: {secret}}}}}, query: {query}, \
             max: '0.01', interval: 1s, {more}"
        )
    }

    fn expose(&self, ratio: &str) {
        let text = format!(
            "error_ratio{{cluster=\"{MEMBER}\"}} {ratio}\nload{{zone=\"a.b\"}} 0.002\nload{{zone=\"axb\"}} 7\n"
        );
        let headers = vec![("content-type", "text/plain; version=0.0.4".to_owned())];
        self.target
            .reply("/metrics", Reply::With(200, headers, text.into()));
    }
}

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        each_kind_of_result_has_its_outcome,
        a_scraped_error_ratio_rolls_a_version_back,
        a_target_that_is_down_passes_nothing,
        victoria_metrics_gets_parameters_for_each_cluster,
    };
    vec![list.build()]
}

fn set_up() -> Bed {
    let mut fleet = fleets::with_crds("checks-prometheus", 1);
    fleet.start_hub();
    fleet.join(MEMBER);
    fleet.kubectl("hub", &format!("label cluster {MEMBER} zone=a.b"));
    eventually("the member is healthy", || {
        let path = "{.status.conditions[?(@.type==\"Healthy\")].status}";
        fleet.get("hub", &format!("cluster {MEMBER}"), path) == "True"
    });
    let (target, address) = (Web::start(), format!("127.0.0.1:{}", free_port()));
    let ca = STANDARD.encode(std::fs::read(fleet.tls().authority).unwrap());
    let [user, password] = [Registry::USER, Registry::PASSWORD].map(|text| STANDARD.encode(text));
    let secrets = [
        (
            "complete",
            json!({"ca.crt": ca, "username": user, "password": password}),
        ),
        ("no-ca", json!({"username": user, "password": password})),
        ("no-password", json!({"ca.crt": ca})),
    ];
    for (name, data) in secrets {
        let metadata = json!({"name": name, "namespace": "fleet-system"});
        let secret =
            json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data});
        fleet.apply("hub", &secret.to_string());
    }
    let bed = Bed {
        _prometheus: start_prometheus(&fleet, &target, &address),
        url: format!("https://{address}"),
        fleet,
        target,
    };
    bed.expose("0");
    bed
}

fn start_prometheus(fleet: &Fleet, target: &Web, address: &str) -> Background {
    let folder: PathBuf = fleet.kubeconfig("hub").with_file_name("prometheus");
    std::fs::create_dir_all(&folder).unwrap();
    let targets = json!([{"targets": [target.url().trim_start_matches("http://")]}]);
    let job = json!({"job_name": "app", "scrape_interval": "1s", "static_configs": targets});
    std::fs::write(
        folder.join("prometheus.yml"),
        json!({"scrape_configs": [job]}).to_string(),
    )
    .unwrap();
    let tls = fleet.tls();
    let web = json!({
        "tls_server_config": {"cert_file": tls.certificate, "key_file": tls.key},
        "basic_auth_users": {Registry::USER: Registry::PASSWORD_HASH},
    });
    std::fs::write(folder.join("web.yml"), web.to_string()).unwrap();
    let mut command = Command::new(built("prometheus"));
    command.args([
        "--web.config.file=web.yml",
        "--log.level=error",
        "--web.listen-address",
        address,
    ]);
    Background(command.current_dir(folder).spawn().unwrap())
}

fn each_kind_of_result_has_its_outcome(bed: &Bed) {
    let long = format!("{}vector(0.003){}", "(".repeat(900), ")".repeat(900));
    let rows = [
        ("complete", "0.001", "0.001 is within the limits"),
        ("complete", "load", "7 is above max 0.01"),
        (
            "complete",
            r#"load{zone=~"${MEMBER-CLUSTER-LABEL-KEY-zone}"}"#,
            "0.002 on cluster member-1 is within",
        ),
        (
            "complete",
            "load{zone=~`${MEMBER-CLUSTER-LABEL-KEY-zone}`} # it's fine",
            "0.002 on cluster member-1 is within",
        ),
        ("complete", &long, "0.003 is within the limits"),
        // Prometheus adds a hint that this may not be a counter.
        ("complete", "rate(load[1m])", "0 is within the limits"),
        ("complete", "vector(1) / 0", "+Inf is above max 0.01"),
        ("complete", "vector(0) / 0", "the query returns no data"),
        ("complete", "missing", "the query returns no data"),
        ("complete", "load[1m]", "the result is a range vector"),
        ("complete", "'text'", "the result is a string"),
        ("complete", "quantile(2, load)", "+Inf is above max 0.01"),
        ("complete", "quantile(-1, load)", "the result has warnings"),
        ("complete", "load{", "HTTP 400; try the query on the server"),
        (
            "complete",
            "load + on() load",
            "HTTP 422; try the query on the server",
        ),
        ("no-ca", "0", "the TLS connection failed"),
        ("no-password", "0", "HTTP 401; check the credentials"),
    ];
    let app = CheckedApp::new(&bed.fleet, "results");
    let check = |(at, (secret, query, _)): (usize, &(&str, &str, &str))| {
        bed.check(&format!("c{at}"), secret, query, "maxFailures: 1000")
    };
    app.set_checks(&rows.iter().enumerate().map(check).collect::<Vec<_>>());
    app.place(STAGES);
    app.start_run("");
    for (at, (_, query, expected)) in rows.into_iter().enumerate() {
        let check = app.check(&format!("c{at}"));
        eventually(&format!("{query}: {expected}"), || {
            bed.fleet
                .get("hub", &check, "{.status.message}")
                .contains(expected)
        });
    }
    bed.fleet.kubectl("hub", "delete csur results");
}

fn a_scraped_error_ratio_rolls_a_version_back(bed: &Bed) {
    let app = CheckedApp::new(&bed.fleet, "shop");
    let query = r#"error_ratio{cluster="${MEMBER-CLUSTER-NAME}"}"#;
    app.set_checks(&[bed.check("errors", "complete", query, "")]);
    app.place(STAGES);
    app.start_run("");
    app.wait_for("Succeeded", "True");
    app.set_checks(&[bed.check("errors", "complete", query, "passes: 1000")]);
    app.set_version("2");
    app.start_run("failureThreshold: {maxFailures: 0, onExceeded: Rollback}");
    eventually("the member has the bad version", || {
        app.versions(&[MEMBER]) == "2"
    });
    bed.expose("0.25");
    app.wait_for("RolledBack", "True");
    assert_eq!(app.versions(&[MEMBER]), "1");
    let why = app.condition("Succeeded", "message");
    assert!(
        why.contains("0.25 on cluster member-1 is above max 0.01"),
        "{why}"
    );
}

fn says(bed: &Bed, check: &str, words: &str) {
    eventually(words, || {
        bed.fleet
            .get("hub", check, "{.status.message}")
            .contains(words)
    });
}

fn a_target_that_is_down_passes_nothing(bed: &Bed) {
    bed.expose("0");
    let app = CheckedApp::new(&bed.fleet, "outage");
    let guarded = "onNoData: Pass, requiredQuery: up, passes: 1000";
    app.set_checks(&[
        bed.check("errors", "complete", "error_ratio > 1", guarded),
        bed.check(
            "warned",
            "complete",
            "quantile(-1, vector(1))",
            "onWarnings: Ignore",
        ),
    ]);
    app.place(STAGES);
    app.start_run("");
    says(bed, &app.check("warned"), "-Inf is within the limits");
    says(bed, &app.check("errors"), "of 1000 passed");
    bed.target.reply("/metrics", Reply::status(503));
    says(
        bed,
        &app.check("errors"),
        "requiredQuery returns no value other than 0",
    );
    bed.fleet.kubectl("hub", "delete csur outage");
    bed.expose("0");
}

fn victoria_metrics_gets_parameters_for_each_cluster(bed: &Bed) {
    let folder = bed
        .fleet
        .kubeconfig("hub")
        .with_file_name("victoria-metrics");
    std::fs::create_dir_all(&folder).unwrap();
    let (target, address) = (Web::start(), format!("127.0.0.1:{}", free_port()));
    target.reply(
        "/metrics",
        Reply::text("errors{cluster=\"member-1\"} 0.002\nerrors{cluster=\"other\"} 0.9\n"),
    );
    let targets = json!([{"targets": [target.url().trim_start_matches("http://")]}]);
    let job = json!({"job_name": "app", "scrape_interval": "1s", "static_configs": targets});
    std::fs::write(
        folder.join("scrape.yml"),
        json!({"scrape_configs": [job]}).to_string(),
    )
    .unwrap();
    let mut command = Command::new(packaged("victoria-metrics"));
    command.args([
        "-promscrape.config=scrape.yml",
        "-storageDataPath=data",
        "-search.latencyOffset=1s",
    ]);
    command.args(["-loggerLevel=ERROR", "-httpListenAddr", &address]);
    command.args([
        "-httpAuth.username",
        Registry::USER,
        "-httpAuth.password",
        Registry::PASSWORD,
    ]);
    let _server = Background(command.current_dir(folder).spawn().unwrap());

    let own = "?extra_label=cluster=${MEMBER-CLUSTER-NAME}&deny_partial_response=1";
    let rows = [
        (
            own,
            "errors",
            "requiredQuery: errors",
            "0.002 on cluster member-1 is within the limits",
        ),
        ("/prometheus", "errors", "", "0.9 is above max 0.01"),
        (own, "missing", "", "the query returns no data"),
        (
            own,
            "missing",
            "onNoData: Pass, requiredQuery: gone",
            "requiredQuery returns no value",
        ),
        ("", "errors{", "", "; try the query on the server"),
    ];
    let check = |(at, (rest, query, more, _)): (usize, &(&str, &str, &str, &str))| {
        let check = bed.check(
            &format!("c{at}"),
            "no-ca",
            query,
            &format!("maxFailures: 1000, {more}"),
        );
        check.replace(&bed.url, &format!("http://{address}{rest}"))
    };
    let app = CheckedApp::new(&bed.fleet, "victoria");
    app.set_checks(&rows.iter().enumerate().map(check).collect::<Vec<_>>());
    app.place(STAGES);
    app.start_run("");
    for (at, (.., expected)) in rows.into_iter().enumerate() {
        says(bed, &app.check(&format!("c{at}")), expected);
    }
    bed.fleet.kubectl("hub", "delete csur victoria");
}
