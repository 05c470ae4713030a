//! The hub's metrics and events, and `windlass status --watch`.

use std::collections::BTreeSet;
use std::sync::Mutex;

use windlass_tests::charts::{Reply, Web};
use windlass_tests::checks::{CheckedApp, FakePrometheus, Sample};
use windlass_tests::provider::Provider;
use windlass_tests::{Fleet, Group, eventually, fleets, is_available_at, root, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];

const PLACEMENT: &str = r"
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: shop}
spec:
  resourceSelectors: [{group: '', version: v1, kind: Namespace, name: shop}]
  policy: {placementType: PickN, numberOfClusters: 2}
  strategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 2}, applyStrategy: {whenToTakeOver: Never}}
";

fn settings(value: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: settings, namespace: shop}}, data: {{a: '{value}'}}}}"
    )
}

/// A fleet, and the metric names that the scenarios have seen.
struct Metrics {
    fleet: Fleet,
    names: Mutex<BTreeSet<String>>,
}

impl Metrics {
    fn page(&self) -> String {
        let page = self.fleet.http("/metrics").unwrap_or_default();
        let types = page.lines().filter_map(|line| line.strip_prefix("# TYPE "));
        let names = types.filter_map(|line| line.split(' ').next());
        self.names.lock().unwrap().extend(names.map(str::to_owned));
        page
    }

    /// The value of the first series with this name and all these labels.
    fn value(&self, name: &str, labels: &[&str]) -> Option<f64> {
        let page = self.page();
        let line = page.lines().find(|line| {
            line.split(['{', ' ']).next() == Some(name)
                && labels.iter().all(|label| line.contains(label))
        })?;
        line.rsplit(' ').next()?.parse().ok()
    }
}

/// `type reason regarding related` of each event, oldest first.
fn events(fleet: &Fleet) -> Vec<String> {
    let path = "{range.items[*]}{.eventTime}{\"\\t\"}{.type}/{.reason}/{.regarding.name}/{.related.name}/{.reportingController}{\"\\n\"}{end}";
    let text = fleet.get("hub", "events.events.k8s.io -n default", path);
    let mut lines: Vec<&str> = text
        .lines()
        .filter(|line| line.ends_with("/windlass.dev/hub"))
        .collect();
    lines.sort_unstable();
    let shown = lines.into_iter().filter_map(|line| line.split_once('\t'));
    shown
        .map(|(_, event)| {
            event
                .trim_end_matches("/windlass.dev/hub")
                .replace('/', " ")
                .trim()
                .to_owned()
        })
        .collect()
}

fn has_event(fleet: &Fleet, event: &str) -> bool {
    events(fleet).iter().any(|known| known == event)
}

fn status(fleet: &Fleet, args: &[&str]) -> Result<String, String> {
    let kubeconfig = fleet.kubeconfig("hub");
    let kubeconfig = kubeconfig.to_string_lossy();
    let always = ["status", "shop", "--kubeconfig", &kubeconfig];
    fleet.windlass(&[&always, args].concat())
}

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        apply_failure_appears_in_metrics_until_it_is_fixed,
        idle_hub_emits_no_events after [apply_failure_appears_in_metrics_until_it_is_fixed],
        binding_status_change_does_not_repeat_the_selection after [apply_failure_appears_in_metrics_until_it_is_fixed],
        status_watch_follows_a_rollout_to_completion after [apply_failure_appears_in_metrics_until_it_is_fixed],
        cluster_outage_appears_in_metrics_and_events,
        waiting_update_run_appears_in_metrics_and_events,
        measurements_of_a_check_appear_in_metrics,
        addon_repository_state_appears_in_metrics_and_events,
        held_placement_appears_in_metrics_until_it_is_deleted,
        retained_claim_appears_in_metrics_until_it_is_deleted,
        token_that_never_expires_is_counted,
        metric_series_are_removed_with_their_objects after [apply_failure_appears_in_metrics_until_it_is_fixed],
        documented_metrics_match_the_served_metrics after [
            token_that_never_expires_is_counted,
            status_watch_follows_a_rollout_to_completion,
            cluster_outage_appears_in_metrics_and_events,
            waiting_update_run_appears_in_metrics_and_events,
            measurements_of_a_check_appear_in_metrics,
            addon_repository_state_appears_in_metrics_and_events,
            held_placement_appears_in_metrics_until_it_is_deleted,
            retained_claim_appears_in_metrics_until_it_is_deleted,
            metric_series_are_removed_with_their_objects,
        ],
    };
    vec![list.build()]
}

fn set_up() -> Metrics {
    let mut fleet = fleets::with_crds("observe", MEMBERS.len());
    let provider = Provider::new(&fleet, "unused");
    fleet.start_hub_with(&[&provider.flag()]);
    fleets::join(&fleet, &MEMBERS);
    Metrics {
        fleet,
        names: Mutex::default(),
    }
}

fn apply_failure_appears_in_metrics_until_it_is_fixed(metrics: &Metrics) {
    let fleet = &metrics.fleet;
    let namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}";
    fleet.apply("hub", namespace);
    fleet.apply("hub", &settings("1"));
    // On one member, the namespace already exists, and the placement may not take it over.
    fleet.apply("member-2", namespace);
    fleet.apply("hub", PLACEMENT);
    let pair = [
        "placement=\"shop\"",
        "cluster=\"member-2\"",
        "condition=\"Applied\"",
    ];
    eventually("the failing pair has a series", || {
        metrics.value("windlass_failing", &pair) == Some(1.0)
    });
    let by = |status: &str| {
        let status = format!("status=\"{status}\"");
        metrics.value(
            "windlass_placement_clusters",
            &["placement=\"shop\"", "condition=\"Applied\"", &status],
        )
    };
    eventually("clusters are counted by condition", || {
        by("True") == Some(1.0) && by("False") == Some(1.0) && by("Unknown").is_none()
    });
    assert_eq!(
        metrics.value("windlass_cluster_failed_placements", &["member-2"]),
        Some(1.0)
    );
    assert_eq!(
        metrics.value("windlass_cluster_failed_placements", &["member-1"]),
        Some(0.0)
    );
    assert_eq!(
        metrics.value("windlass_failing", &["cluster=\"member-1\""]),
        None
    );
    eventually(
        "the failure is an event about the placement and the cluster",
        || has_event(fleet, "Warning NotAllWorkHaveBeenApplied shop member-2"),
    );
    let told = status(fleet, &["-o", "json"]).unwrap();
    assert!(
        told.contains("\"complete\": false") && told.contains("member-2"),
        "{told}"
    );
    let late = status(fleet, &["--watch", "--timeout", "1"]).unwrap_err();
    assert!(
        late.contains("not complete within 1 s")
            && late.contains("Blocked on member-2: Namespace shop already"),
        "{late}"
    );

    fleet.kubectl("member-2", "delete ns shop --timeout=60s");
    eventually("it is available everywhere", || {
        is_available_at(fleet, "shop", "0")
    });
    eventually("the series of the failure is gone", || {
        metrics.value("windlass_failing", &pair).is_none()
            && by("False").is_none()
            && metrics.value("windlass_cluster_failed_placements", &["member-2"]) == Some(0.0)
    });
    assert_eq!(metrics.value("windlass_failing_dropped", &[]), Some(0.0));
    assert_eq!(
        metrics.value(
            "windlass_placement_clusters_by_index",
            &["shop", "index=\"0\""]
        ),
        Some(2.0)
    );
    assert_eq!(
        metrics.value("windlass_rollout_duration_seconds_count", &[]),
        Some(1.0)
    );
    for event in [
        "Normal MemberClusterJoined member-1",
        "Normal MemberClusterJoined member-2",
        "Normal RolloutStarted shop",
        "Normal ResourceAvailable shop",
    ] {
        eventually(event, || has_event(fleet, event));
    }
}

fn idle_hub_emits_no_events(metrics: &Metrics) {
    let fleet = &metrics.fleet;
    let count = |fleet: &Fleet| {
        let path = "{range.items[*]}{.metadata.resourceVersion}{\"\\n\"}{end}";
        fleet.get("hub", "events.events.k8s.io -n default", path)
    };
    let (before, news) = (count(fleet), events(fleet));
    // An idle hub only probes its members. Several rounds of probes must cause no event.
    let probes = |member: &str| {
        let labels = [member, "resource=\"/version\"", "code=\"200\""];
        metrics.value("windlass_api_requests_total", &labels)
    };
    for (member, start) in MEMBERS.map(|member| (member, probes(member).unwrap())) {
        eventually("the hub has probed the member three more times", || {
            probes(member) >= Some(start + 3.0)
        });
    }
    assert_eq!(count(fleet), before, "{news:#?}\n{:#?}", events(fleet));
}

/// A binding's status triggers a reconcile of the placement, but no new selection. The test retries, because for 30 s
/// after its start the hub reselects anyway, in case more kinds appear.
fn binding_status_change_does_not_repeat_the_selection(metrics: &Metrics) {
    let fleet = &metrics.fleet;
    let names = fleet.get("hub", "crb", "{.items[*].metadata.name}");
    let name = names.split(' ').next().unwrap();
    let count = |name: &str, labels: &[&str]| metrics.value(name, labels).unwrap();
    let selections = || count("windlass_selections_total", &[]);
    let looks = || {
        let name = "windlass_reconcile_duration_seconds_count";
        count(name, &["actor=\"placement\""])
    };
    let mut number = 0;
    eventually("a report comes without a selection", || {
        number += 1;
        let before = (selections(), looks());
        let patch = format!(
            "patch crb {name} --subresource=status --type json -p \
             [{{\"op\":\"replace\",\"path\":\"/status/conditions/0/message\",\"value\":\"m{number}\"}}]"
        );
        fleet.kubectl("hub", &patch);
        eventually("the placement is looked at", || looks() > before.1);
        selections() == before.0
    });
}

fn status_watch_follows_a_rollout_to_completion(metrics: &Metrics) {
    let fleet = &metrics.fleet;
    let followed = std::thread::scope(|scope| {
        // Asking for a third cluster, which doesn't exist, keeps the rollout incomplete while the command watches.
        fleet.kubectl(
            "hub",
            "patch crp shop --type merge -p {\"spec\":{\"policy\":{\"numberOfClusters\":3}}}",
        );
        eventually("three clusters are asked for", || {
            metrics.value("windlass_placement_scheduled", &["shop"]) == Some(0.0)
        });
        let follower = scope.spawn(|| status(fleet, &["--watch", "--timeout", "60"]));
        fleet.apply("hub", &settings("2"));
        eventually("the change is everywhere", || {
            is_available_at(fleet, "shop", "1")
        });
        fleet.kubectl(
            "hub",
            "patch crp shop --type merge -p {\"spec\":{\"policy\":{\"numberOfClusters\":2}}}",
        );
        follower.join().unwrap()
    });
    let lines = followed.unwrap();
    let last = lines.lines().last().unwrap();
    assert!(
        last.ends_with("shop 2/2 clusters on version 1; available 2/2; complete"),
        "{lines}"
    );
    assert!(lines.lines().count() > 1, "{lines}");
    assert_eq!(
        metrics.value(
            "windlass_placement_clusters_by_index",
            &["shop", "index=\"1\""]
        ),
        Some(2.0)
    );
    assert_eq!(
        metrics.value(
            "windlass_placement_clusters_by_index",
            &["shop", "index=\"0\""]
        ),
        None
    );
    for cluster in MEMBERS {
        assert_eq!(
            metrics.value("windlass_cluster_lagging_placements", &[cluster]),
            Some(0.0)
        );
    }
    for event in [
        "Warning SchedulingPolicyUnfulfilled shop",
        "Normal SchedulingPolicyFulfilled shop",
    ] {
        eventually(event, || has_event(fleet, event));
    }
    let started = |known: &&String| *known == "Normal RolloutStarted shop";
    eventually("each index is news once", || {
        events(fleet).iter().filter(started).count() == 2
    });
}

fn cluster_outage_appears_in_metrics_and_events(metrics: &Metrics) {
    let fleet = &metrics.fleet;
    fleet.control("stop", "member-2");
    eventually("the cluster is unhealthy", || {
        metrics.value("windlass_member_healthy", &["member-2"]) == Some(0.0)
            && has_event(fleet, "Warning MemberClusterUnreachable member-2")
    });
    fleet.control("start", "member-2");
    eventually("the cluster is healthy again", || {
        metrics.value("windlass_member_healthy", &["member-2"]) == Some(1.0)
            && has_event(fleet, "Normal MemberClusterHealthy member-2")
    });
}

fn metric_series_are_removed_with_their_objects(metrics: &Metrics) {
    let fleet = &metrics.fleet;
    fleet.kubectl("hub", "delete crp shop --timeout=60s");
    eventually("no series tells of the placement", || {
        let page = metrics.page();
        !page.is_empty() && !page.contains("\"shop\"")
    });
    let kubeconfig = fleet.kubeconfig("hub");
    let leave = [
        "leave",
        "member-2",
        "--hub-kubeconfig",
        &kubeconfig.to_string_lossy(),
    ];
    fleet.windlass(&leave).unwrap();
    eventually("no series tells of the cluster", || {
        let page = metrics.page();
        page.contains("\"member-1\"") && !page.contains("\"member-2\"")
    });
    eventually("its leaving is news", || {
        has_event(fleet, "Normal MemberClusterGone member-2")
    });
    assert!(
        !events(fleet)
            .iter()
            .any(|event| event.contains("WaitingForClusters")),
        "a removal that just goes on is no news: {:#?}",
        events(fleet)
    );
}

fn measurements_of_a_check_appear_in_metrics(metrics: &Metrics) {
    let (fleet, prometheus) = (&metrics.fleet, FakePrometheus::start());
    let samples = [
        Sample::Empty,
        Sample::Empty,
        Sample::Raw(503, String::new()),
        Sample::Value("2"),
    ];
    prometheus.script("errors", &samples);
    let app = CheckedApp::new(fleet, "measured");
    let url = prometheus.url();
    app.set_checks(&[format!(
        "name: errors, prometheus: {{url: '{url}'}}, query: errors, max: '1', interval: 1s"
    )]);
    app.place("[{name: all, labelSelector: {}}]");
    app.start_run("");
    app.wait_for("Succeeded", "False");
    let [class, check] = ["class=\"measured\"", "check=\"errors\""];
    let count = |outcome| {
        let labels = [class, check, &format!("outcome=\"{outcome}\"")];
        metrics.value("windlass_check_measurements_total", &labels)
    };
    eventually("each measurement is counted once", || {
        ["pass", "fail", "no_data", "error"].map(count) == [0.0, 1.0, 2.0, 1.0].map(Some)
    });
    assert_eq!(
        metrics.value("windlass_check_queries_total", &[class, check]),
        Some(4.0)
    );
    assert_eq!(
        metrics.value("windlass_check_query_duration_seconds_count", &[]),
        Some(4.0)
    );
    fleet.kubectl("hub", "delete csur measured");
    fleet.kubectl("hub", "delete crp measured");

    let webhooks = r#"{"spec":{"notifications":[{"secretRef":{"name":"chat"}}]}}"#;
    fleet.kubectl(
        "hub",
        &format!("patch pclass measured --type merge -p {webhooks}"),
    );
    eventually("a webhook has a series before its first failure", || {
        let labels = [class, "receiver=\"chat\"", "result=\"failed\""];
        metrics.value("windlass_notifications_total", &labels) == Some(0.0)
    });
}

/// The series disappear when the run is deleted.
fn waiting_update_run_appears_in_metrics_and_events(metrics: &Metrics) {
    let fleet = &metrics.fleet;
    fleet.apply(
        "hub",
        "
{apiVersion: v1, kind: Namespace, metadata: {name: staged}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: staged}
spec:
  resourceSelectors: [{group: '', version: v1, kind: Namespace, name: staged}]
  strategy: {type: External}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterStagedUpdateStrategy
metadata: {name: asks}
spec: {stages: [{name: all, labelSelector: {}, beforeStageTasks: [{type: Approval}]}]}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterStagedUpdateRun
metadata: {name: waits}
spec: {placementName: staged, stagedRolloutStrategyName: asks, state: Run}
",
    );
    let run = ["placement=\"staged\"", "run=\"waits\""];
    let [placement, name] = run;
    eventually("the run waits, and since when", || {
        metrics.value(
            "windlass_update_run_state",
            &[placement, name, "state=\"waiting\""],
        ) == Some(1.0)
            && metrics
                .value("windlass_update_run_waiting_since_timestamp_seconds", &run)
                .is_some()
    });
    let waiting = [placement, name, "outcome=\"waiting\""];
    let clusters = metrics.value("windlass_update_run_clusters", &waiting);
    assert_eq!(clusters, Some(2.0));
    let news = "Normal UpdateRunWaiting";
    eventually("that is news", || {
        events(fleet).iter().any(|event| event.starts_with(news))
    });
    fleet.kubectl("hub", "delete csur waits");
    fleet.kubectl("hub", "delete crp staged");
    eventually("no series tells of the run", || {
        !metrics.page().contains("run=\"waits\"")
    });
}

/// The Addon can't be rendered. The series of both objects disappear when the objects are deleted.
fn addon_repository_state_appears_in_metrics_and_events(metrics: &Metrics) {
    let fleet = &metrics.fleet;
    let web = Web::start();
    let index = "{apiVersion: v1, entries: {web: [{name: web, version: 1.0.0, urls: [web.tgz]}]}}";
    web.reply("/index.yaml", Reply::text(&format!("# Charts\n{index}")));
    let manifests = format!(
        "
{{apiVersion: addons.windlass.dev/v1alpha1, kind: AddonRepository, metadata: {{name: charts}}, spec: {{url: '{}'}}}}
---
apiVersion: addons.windlass.dev/v1alpha1
kind: Addon
metadata: {{name: pages}}
spec: {{chart: {{repository: charts, name: web}}, values: {{}}, namespace: pages, placement: {{inline: {{}}}}}}
",
        web.url()
    );
    fleet.apply("hub", &manifests);
    let of = |what: &str| {
        let name = format!("windlass_addon_repository_{what}");
        metrics.value(&name, &["repository=\"charts\""])
    };
    eventually("the repository is ready", || {
        of("ready") == Some(1.0) && of("synced") == Some(1.0) && of("charts") == Some(1.0)
    });
    assert_eq!(of("failures"), Some(0.0));
    let [last, next] = ["last", "next"].map(|when| of(&format!("{when}_sync_timestamp_seconds")));
    assert!(last.is_some() && next > last, "{last:?} {next:?}");
    web.reply("/index.yaml", Reply::status(404));
    let ask = "windlass.dev/sync-requested-at=now";
    fleet.kubectl("hub", &format!("annotate addonrepo charts {ask}"));
    eventually("the repository is stalled", || {
        of("ready") == Some(0.0) && of("synced") == Some(0.0) && of("failures") == Some(5.0)
    });
    for event in ["Normal Success charts", "Warning SourceNotFound charts"] {
        eventually(event, || has_event(fleet, event));
    }
    let addon = || metrics.value("windlass_addon_ready", &["addon=\"pages\""]);
    eventually("the Addon is not ready", || addon() == Some(0.0));
    eventually("the Addon's placement is named", || {
        let labels = ["addon=\"pages\"", "placement=\"addon-pages\""];
        metrics.value("windlass_addon_placement_info", &labels) == Some(1.0)
    });
    fleet.kubectl(
        "hub",
        "delete addons.addons.windlass.dev/pages addonrepo/charts --timeout=30s",
    );
    eventually("no series tells of them", || {
        of("ready").is_none() && of("next_sync_timestamp_seconds").is_none() && addon().is_none()
    });
}

fn held_placement_appears_in_metrics_until_it_is_deleted(metrics: &Metrics) {
    let metadata = "{name: held, annotations: {windlass.dev/class: missing}}";
    let placement = PLACEMENT
        .replace("{name: shop}", metadata)
        .replace("name: shop", "name: held");
    metrics.fleet.apply("hub", &placement);
    let labels = ["placement=\"held\"", "reason=\"ClassNotFound\""];
    let held = || metrics.value("windlass_placement_held", &labels);
    eventually("the placement is held", || held() == Some(1.0));
    metrics
        .fleet
        .kubectl("hub", "delete crp held --timeout=30s");
    eventually("its series is removed", || held().is_none());
}

fn retained_claim_appears_in_metrics_until_it_is_deleted(metrics: &Metrics) {
    let fleet = &metrics.fleet;
    let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: files},
      spec: {accessModes: [ReadWriteOnce], storageClassName: a, resources: {requests: {storage: 1Gi}}}}";
    fleet.apply(
        "hub",
        "{apiVersion: v1, kind: Namespace, metadata: {name: files}}",
    );
    fleet.apply("hub", claim);
    // The removal waits until the other copy is available, which a claim is only after this period.
    let placement = PLACEMENT.replace("name: shop", "name: files").replace(
        "rollingUpdate: {",
        "rollingUpdate: {unavailablePeriodSeconds: 0, ",
    );
    fleet.apply("hub", &placement);
    let bind = r#"patch pvc data -n files --subresource status --type merge -p {"status":{"phase":"Bound"}}"#;
    for member in MEMBERS {
        eventually("the claim is placed", || {
            !fleet.get(member, "pvc data -n files", "{.kind}").is_empty()
        });
        fleet.kubectl(member, bind);
    }
    fleet.apply(
        "hub",
        &placement.replace("numberOfClusters: 2", "numberOfClusters: 1"),
    );
    let left = || {
        metrics.value(
            "windlass_placement_retained_objects",
            &["placement=\"files\""],
        )
    };
    eventually("the claim is counted", || left().is_some());
    fleet.kubectl("hub", "delete crp files --timeout=90s");
    for member in MEMBERS {
        fleet.kubectl(member, "delete pvc data -n files");
    }
    eventually("its series is removed", || left().is_none());
}

fn token_that_never_expires_is_counted(metrics: &Metrics) {
    let secret = "secret windlass-cluster-member-1 -n fleet-system";
    let annotate = format!("annotate --overwrite {secret} windlass.dev/token-expires=never");
    metrics.fleet.kubectl("hub", &annotate);
    let count = |cluster| metrics.value("windlass_member_token_never_expires", &[cluster]);
    eventually("the token is counted", || count("member-1").is_some());
    assert_eq!(count("member-2"), None);
}

fn documented_metrics_match_the_served_metrics(metrics: &Metrics) {
    let page = std::fs::read_to_string(root().join("docs/reference/metrics.md")).unwrap();
    // The rest of the page lists the operator's metrics, which its own suite tests.
    let (of_hub, _) = page.split_once("\n## The operator\n").unwrap();
    let listed: BTreeSet<String> = of_hub
        .lines()
        .filter_map(|line| line.strip_prefix("| `")?.split('`').next())
        .filter(|name| name.starts_with("windlass_") || name.starts_with("process_"))
        .map(str::to_owned)
        .collect();
    assert_eq!(listed, *metrics.names.lock().unwrap());
}
