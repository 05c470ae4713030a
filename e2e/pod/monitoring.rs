//! A real Prometheus discovers and scrapes the hub's Pod with the chart's configuration.

use std::net::SocketAddr;
use std::time::Duration;

use serde_json::{Value, json};
use windlass_tests::nodes::{CLIENT, Link, NodeFleet, fetch};
use windlass_tests::programs::{built, documents, free_port};
use windlass_tests::{condition, eventually, within};

use super::CHART;

/// One of each problem: a placement that fails, a run that waits, a run that fails, an Addon without a chart,
/// placements that each kind of gate holds back, and a claim that will be retained.
const PROBLEMS: &str = "
{apiVersion: v1, kind: Namespace, metadata: {name: broken}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: staged}}
---
{API, kind: ResourceEnvelope, metadata: {name: a, namespace: broken},
 data: {a: {apiVersion: example.com/v1, kind: Unknown, metadata: {name: a, namespace: broken}}}}
---
{API, kind: ClusterResourcePlacement, metadata: {name: broken},
 spec: {resourceSelectors: [{group: '', version: v1, kind: Namespace, name: broken}]}}
---
{API, kind: ClusterResourcePlacement, metadata: {name: staged},
 spec: {resourceSelectors: [{group: '', version: v1, kind: Namespace, name: staged}], strategy: {type: External}}}
---
{API, kind: ClusterStagedUpdateStrategy, metadata: {name: ask},
 spec: {stages: [{name: all, labelSelector: {}, beforeStageTasks: [{type: Approval}]}]}}
---
{API, kind: ClusterStagedUpdateRun, metadata: {name: waits},
 spec: {placementName: staged, stagedRolloutStrategyName: ask, state: Run}}
---
{API, kind: ClusterStagedUpdateRun, metadata: {name: fails},
 spec: {placementName: broken, stagedRolloutStrategyName: ask, state: Run}}
---
{apiVersion: addons.windlass.dev/v1alpha1, kind: AddonRepository, metadata: {name: down}, spec: {url: 'http://SERVER'}}
---
{apiVersion: addons.windlass.dev/v1alpha1, kind: Addon, metadata: {name: dns},
 spec: {chart: {repository: down, name: dns, version: 1.0.0}, namespace: dns, placement: {inline: {}}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: without-url, namespace: fleet-system}}
---
{apiVersion: placement.windlass.dev/v1alpha1, kind: PlacementClass, metadata: {name: gated}, spec: {
 autoRun: {strategyName: at-once}, notifications: [{secretRef: {name: without-url}}],
 checks: [{name: up, prometheus: {url: 'http://SERVER/missing'}, query: up, min: '1', interval: 1s}]}}
---
{API, kind: ClusterStagedUpdateStrategy, metadata: {name: at-once},
 spec: {stages: [{name: all, labelSelector: {}, maxConcurrency: 100%}]}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: checked}}
---
{API, kind: ClusterResourcePlacement, metadata: {name: checked, annotations: {windlass.dev/class: gated}},
 spec: {resourceSelectors: [{group: '', version: v1, kind: Namespace, name: checked}], strategy: {type: External}}}
---
{API, kind: ClusterResourcePlacement, metadata: {name: classless, annotations: {windlass.dev/class: missing}},
 spec: {resourceSelectors: [{group: '', version: v1, kind: Namespace, name: checked}]}}
---
{API, kind: ClusterResourcePlacement, metadata: {name: dependent, annotations: {windlass.dev/depends-on: broken}},
 spec: {resourceSelectors: [{group: '', version: v1, kind: Namespace, name: checked}]}}
---
{API, kind: ClusterResourcePlacement, metadata: {name: paused, annotations: {windlass.dev/pause: 'true'}},
 spec: {resourceSelectors: [{group: '', version: v1, kind: Namespace, name: staged}], strategy: {type: External}}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: data}}
---
{API, kind: ResourceEnvelope, metadata: {name: claim, namespace: data},
 data: {a: {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: a, namespace: data},
 spec: {volumeName: a, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}}
---
{API, kind: ClusterResourcePlacement, metadata: {name: data},
 spec: {resourceSelectors: [{group: '', version: v1, kind: Namespace, name: data}],
 strategy: {rollingUpdate: {maxUnavailable: 100%, unavailablePeriodSeconds: 1}}}}
";

fn has_data(port: u16, expression: &str) -> bool {
    let encoded: String = expression
        .bytes()
        .map(|byte| format!("%{byte:02X}"))
        .collect();
    let response = fetch(
        SocketAddr::new(CLIENT.into(), port),
        &format!("/api/v1/query?query={encoded}"),
    )
    .unwrap_or_default();
    response.matches(r#""value":"#).count() > response.matches(r#""NaN""#).count()
}

fn retain_the_claim(fleet: &NodeFleet, port: u16) {
    eventually("the claim is placed", || {
        condition(fleet, "data", "Applied", "status") == "True"
    });
    let patch = json!([{"op": "add", "path": "/spec/resourceSelectors/0/selectionScope", "value": "NamespaceOnly"}]);
    fleet.run(&format!("kubectl patch crp data --type=json -p '{patch}'"));
    eventually("the claim is retained", || {
        has_data(port, "windlass_placement_retained_objects")
    });
}

/// The expressions of a dashboard or of rules. An alert counts without its threshold, so that it need not fire.
fn expressions(value: &Value) -> Vec<String> {
    if let Some(expression) = value["expr"].as_str() {
        let query = if value["alert"].is_null() {
            expression
        } else {
            expression.rsplitn(3, ' ').last().unwrap()
        };
        return vec![
            query
                .replace("$placement", ".*")
                .replace("$cluster", ".*")
                .replace("$__rate_interval", "1m"),
        ];
    }
    if let Some(variable) = value["query"]
        .as_str()
        .and_then(|query| query.strip_prefix("label_values("))
    {
        return vec![variable.replace(", ", "{").replace(')', "!=''}")];
    }
    match value {
        Value::Array(items) => items.iter().flat_map(expressions).collect(),
        Value::Object(fields) => fields.values().flat_map(expressions).collect(),
        _ => Vec::new(),
    }
}

pub(super) fn every_alert_and_dashboard_query_returns_data(fleet: &NodeFleet) {
    // A provider has its series before its first run.
    let provider = r#"credentialProviders.providers=[{"name":"a","execConfig":{"command":"a"},"allowedHosts":["a.test"]}]"#;
    super::change_release(
        fleet,
        &format!(
            "upgrade {CHART} --set monitoring.prometheusConfig=true,monitoring.grafanaDashboard=true \
         --set flags.cluster-unhealthy-threshold=10s --set-json '{provider}'"
        ),
    );
    let file = |map: &str, name: &str| {
        let data = documents(&fleet.get(
            "hub",
            &format!("cm windlass-{map} -n fleet-system"),
            "{.data}",
        ));
        documents(data[0][name].as_str().unwrap()).remove(0)
    };
    let (mut config, rules) = (
        file("prometheus", "prometheus.yml"),
        file("prometheus", "rules.yml"),
    );
    // This Prometheus runs outside the cluster, with short intervals.
    config["scrape_configs"][0]["kubernetes_sd_configs"][0]["kubeconfig_file"] =
        json!(fleet.kubeconfig("hub"));
    config["global"] = json!({"scrape_interval": "2s", "evaluation_interval": "2s"});
    fleet.write("prometheus.yml", &config.to_string());
    fleet.write("rules.yml", &rules.to_string());
    let (program, port) = (built("prometheus"), free_port());
    let flags = "--config.file=prometheus.yml --storage.tsdb.path=tsdb --log.level=warn";
    let command = format!(
        "{} {flags} --web.listen-address={CLIENT}:{port}",
        program.display()
    );
    let _prometheus = super::in_background(fleet, &command);
    eventually("Prometheus scrapes the leader", || {
        has_data(port, "windlass_leader{pod=~'windlass-hub-.*'} == 1")
    });

    super::roll_out(fleet, "measured");
    let problems = PROBLEMS.replace("API", "apiVersion: placement.kubernetes-fleet.io/v1beta1");
    fleet.apply(
        "hub",
        &problems.replace("SERVER", &format!("{CLIENT}:{port}")),
    );
    eventually("an alert is pending", || {
        has_data(port, "ALERTS{alertname='WindlassPlacementFailing'}")
    });
    eventually("a check is measured", || {
        has_data(
            port,
            "rate(windlass_check_measurements_total{outcome='error'}[1m]) > 0",
        )
    });
    retain_the_claim(fleet, port);
    // The version of a deleted run counts as not rolled out.
    fleet.run("kubectl delete csur -l windlass.dev/auto-run");
    fleet.set_link("member-2", Link::Disconnected);
    let all = [
        expressions(&rules),
        expressions(&file("dashboard", "windlass.json")),
    ]
    .concat();
    assert!(all.len() > 40);
    for expression in all {
        within(Duration::from_secs(90), &expression, || {
            has_data(port, &expression)
        });
    }
    fleet.set_link("member-2", Link::Connected);
    super::roll_out(fleet, "resumed");
}
