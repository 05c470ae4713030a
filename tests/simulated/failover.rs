//! A member stops and starts again, and the hub is killed in between. The scenarios run in order, and each checks all
//! apps, so that one outage covers every mode, strategy and scope. The suite also runs on real control planes.

use std::time::{Duration, SystemTime};

use jiff::Timestamp;
use windlass_tests::manifests::{class, versioned};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBERS: [&str; 3] = ["member-1", "member-2", "member-3"];
/// On a tie, PickN chooses the last name.
const HOME: &str = "member-3";
const REPLACEMENT: &str = "member-2";
const AFTER: Duration = Duration::from_secs(2);
const GROUP: &str = "apiVersion: placement.kubernetes-fleet.io/v1beta1";
const PICK_ONE: &str = "policy: {placementType: PickN, numberOfClusters: 1}";

const DIVIDED: &str = "{apiVersion: apps/v1, kind: Deployment,
  metadata: {name: web, namespace: divided, annotations: {windlass.dev/divide-replicas: 'true'}},
  spec: {replicas: 6, selector: {matchLabels: {app: web}},
    template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: 'web:1'}]}}}}";

/// Each app, its class, and the members that have it before, during and after the outage.
const APPS: [(&str, &str, [&str; 3]); 10] = [
    ("divided", "divided", ["1 2 3", "1 2 3", "1 2 3"]),
    ("back", "return", ["3", "2 3", "3"]),
    ("stay", "stay", ["3", "2 3", "2"]),
    ("both", "both", ["3", "2 3", "2 3"]),
    ("never", "never", ["3", "3", "3"]),
    ("staged", "return", ["3", "2 3", "3"]),
    ("tenant", "return", ["3", "2 3", "3"]),
    ("budget", "return", ["3", "2 3", "2 3"]),
    ("data", "return", ["3", "3", "3"]),
    ("consent", "volumes", ["3", "2 3", "2 3"]),
];

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up; class_with_a_mistake_is_rejected_or_reported }
        .then(
            "apps_move_when_a_member_stops",
            &[],
            apps_move_when_a_member_stops,
        )
        .then(
            "new_hub_finishes_the_way_back",
            &["apps_move_when_a_member_stops"],
            new_hub_finishes_the_way_back,
        )
        .then(
            "recovered_member_counts_at_once_after_n_is_raised",
            &[],
            recovered_member_counts_at_once_after_n_is_raised,
        );
    vec![list.build()]
}

fn set_up() -> Fleet {
    let mut fleet = fleets::in_virtual_time::with_crds("failover", MEMBERS.len());
    fleet.start_hub();
    fleets::join(&fleet, &MEMBERS);
    for member in MEMBERS {
        let patch = r#"{"spec":{"heartbeatPeriodSeconds":1}}"#;
        fleet.kubectl(
            "hub",
            &format!("patch cluster {member} --type merge -p {patch}"),
        );
        fleet.apply(
            member,
            "{apiVersion: v1, kind: Namespace, metadata: {name: tenant}}",
        );
    }
    let times = format!("after: {}s, returnAfter: 2s", AFTER.as_secs());
    let mut all = vec![class("never", "")];
    for (name, more) in [
        ("return", ""),
        ("stay", "onReturn: Stay"),
        ("both", "onReturn: Both"),
        ("volumes", "allowVolumes: true"),
    ] {
        all.push(class(name, &format!("failover: {{{times}, {more}}}")));
    }
    all.push(class(
        "divided",
        &format!("failover: {{{times}}}, replicas: {{}}"),
    ));
    all.extend(APPS.map(|(name, class, _)| app(name, class)));
    fleet.apply("hub", &all.join("\n---\n"));
    wait_for_members(&fleet, 0);
    // Version 2 of `staged` waits for a run that never comes.
    fleet.apply("hub", &versioned("staged", "2"));
    fleet
}

fn app(name: &str, class: &str) -> String {
    let mut all = vec![
        format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}"),
        versioned(name, "1"),
    ];
    let mut kind = "ClusterResourcePlacement".to_owned();
    let mut metadata = format!("name: {name}, annotations: {{windlass.dev/class: '{class}'}}");
    let mut selector = format!("kind: Namespace, name: {name}");
    let mut strategy = "rollingUpdate: {unavailablePeriodSeconds: 1}";
    let (mut policy, mut later) = (PICK_ONE, Vec::new());
    match name {
        "tenant" => {
            kind = "ResourcePlacement".to_owned();
            metadata += ", namespace: tenant";
            selector = "kind: ConfigMap, name: app".to_owned();
        }
        "staged" => {
            strategy = "type: External";
            all.push(format!(
                "{{{GROUP}, kind: ResourceOverride, metadata: {{name: where, namespace: staged}},
                  spec: {{placement: {{name: staged}}, resourceSelectors: [{{group: '', version: v1, kind: ConfigMap, name: app}}],
                    policy: {{overrideRules: [{{clusterSelector: {{clusterSelectorTerms: []}},
                      jsonPatchOverrides: [{{op: add, path: /data/cluster, value: '${{MEMBER-CLUSTER-NAME}}'}}]}}]}}}}}}"
            ));
            all.push(format!(
                "{{{GROUP}, kind: ClusterStagedUpdateStrategy, metadata: {{name: all}},
                  spec: {{stages: [{{name: all, labelSelector: {{}}}}]}}}}"
            ));
            later.push(format!(
                "{{{GROUP}, kind: ClusterStagedUpdateRun, metadata: {{name: first}},
                  spec: {{placementName: staged, stagedRolloutStrategyName: all, state: Run}}}}"
            ));
        }
        "divided" => {
            policy = "policy: {placementType: PickAll}";
            all.push(DIVIDED.to_owned());
        }
        "budget" => all.push(format!(
            "{{{GROUP}, kind: ClusterResourcePlacementDisruptionBudget, metadata: {{name: budget}}, spec: {{minAvailable: 2}}}}"
        )),
        "data" | "consent" => all.push(format!(
            "{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data, namespace: {name}}},
              spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}}}"
        )),
        _ => {}
    }
    all.push(format!(
        "{{{GROUP}, kind: {kind}, metadata: {{{metadata}}},
          spec: {{resourceSelectors: [{{group: '', version: v1, {selector}}}], {policy}, strategy: {{{strategy}}}}}}}"
    ));
    all.extend(later);
    all.join("\n---\n")
}

fn on(fleet: &Fleet, member: &str, app: &str, path: &str) -> String {
    fleet.get(member, &format!("-n {app} configmap app"), path)
}

/// Waits until each app is on the members of one column of [`APPS`].
fn wait_for_members(fleet: &Fleet, column: usize) {
    for (app, _, expected) in APPS {
        eventually(
            &format!("{app} is on the members {}", expected[column]),
            || {
                let has = |member: &&str| !on(fleet, member, app, "{.data.version}").is_empty();
                let found = MEMBERS
                    .into_iter()
                    .filter(has)
                    .map(|it| &it["member-".len()..]);
                Vec::from_iter(found).join(" ") == expected[column]
            },
        );
    }
}

/// Waits until each of these members runs this many replicas of the divided app.
fn wait_for_replicas(fleet: &Fleet, members: &[&str], count: &str) {
    eventually(&format!("{members:?} have {count} replicas each"), || {
        members
            .iter()
            .all(|it| fleet.get(it, "-n divided deploy web", "{.spec.replicas}") == count)
    });
}

/// Waits until the condition Failover has a reason, and returns its message.
fn wait_for(fleet: &Fleet, app: &str, reason: &str) -> String {
    let object = match app {
        "tenant" => "-n tenant rp tenant".to_owned(),
        _ => format!("crp {app}"),
    };
    fleet.wait_for_reason(&object, "Failover", reason)
}

fn class_with_a_mistake_is_rejected_or_reported(fleet: &Fleet) {
    let typo = class("typo", "replicas: {clusters: [{min: 3, max: 2}]}");
    match fleet.try_kubectl("hub", "apply -f -", Some(&typo)) {
        Err(why) => assert!(why.contains("min must not be more than max"), "{why}"),
        // A simulated API server evaluates no rules.
        Ok(_) => {
            fleet.apply("hub", &app("typo", "typo"));
            eventually("the placement names the mistake", || {
                fleet
                    .condition("crp typo", "ClassReady", "message")
                    .contains("min 3 is more than max 2")
            });
        }
    }
    for spec in [
        "failover: {after: soon}",
        "failover: {onReturn: Maybe}",
        "replicas: {clusters: [{weight: -1}]}",
    ] {
        let applied = fleet.try_kubectl("hub", "apply -f -", Some(&class("bad", spec)));
        assert!(
            applied.is_err() || std::env::var_os("WINDLASS_REAL").is_none(),
            "{spec}"
        );
    }
}

fn apps_move_when_a_member_stops(fleet: &mut Fleet) {
    wait_for(fleet, "back", "NotNeeded");
    wait_for_replicas(fleet, &MEMBERS, "2");
    fleet.control("stop", HOME);
    let message = wait_for(fleet, "back", "FailedOver");
    print_delay(fleet);
    assert_eq!(
        message,
        "Cluster member-2 replaces member-3, which is unhealthy"
    );
    for (app, _, members) in APPS {
        let moves = members[1].contains('2');
        if moves {
            wait_for(fleet, app, "FailedOver");
        }
        let expected = if moves { "1" } else { "" };
        assert_eq!(
            on(fleet, REPLACEMENT, app, "{.data.version}"),
            expected,
            "{app}"
        );
    }
    assert_eq!(
        on(fleet, REPLACEMENT, "staged", "{.data.cluster}"),
        REPLACEMENT
    );
    assert!(wait_for(fleet, "data", "HasVolumes").contains("allowVolumes"));
    assert_eq!(fleet.condition("crp never", "Failover", "reason"), "");
    wait_for_replicas(fleet, &MEMBERS[..2], "3");
    let states = fleet.get("hub", "crb", "{.items[*].spec.state}");
    assert!(!states.contains("Unscheduled"), "{states}");
    // The lost cluster does not hold up the next version.
    fleet.apply("hub", &versioned("back", "2"));
    eventually("the replacement has version 2", || {
        on(fleet, REPLACEMENT, "back", "{.data.version}") == "2"
    });
}

/// Prints the figure of docs/reference/performance.md.
fn print_delay(fleet: &Fleet) {
    let allowed = fleet.condition(
        &format!("cluster {HOME}"),
        "FailoverAllowed",
        "lastTransitionTime",
    );
    let due = SystemTime::from(allowed.parse::<Timestamp>().unwrap()) + AFTER;
    let now = SystemTime::from(windlass_tests::time::now());
    let delay = now
        .duration_since(due)
        .expect("no failover comes before the end of `after`");
    println!("from the end of `after` to an available replacement: {delay:.1?}");
}

fn new_hub_finishes_the_way_back(fleet: &mut Fleet) {
    fleet.kill_hub();
    fleet.control("start", HOME);
    let uids = |fleet: &Fleet| {
        ["back", "staged", "data"].map(|app| on(fleet, HOME, app, "{.metadata.uid}"))
    };
    eventually("the member answers", || {
        uids(fleet).iter().all(|uid| !uid.is_empty())
    });
    let before = uids(fleet);
    fleet.start_hub();
    for app in ["back", "stay", "staged", "tenant", "data", "divided"] {
        wait_for(fleet, app, "NotNeeded");
    }
    assert!(wait_for(fleet, "both", "FailedOver").contains("member-2"));
    assert!(wait_for(fleet, "consent", "HasVolumes").contains("both stay"));
    assert!(wait_for(fleet, "budget", "RemovalBlocked").contains("DisruptionBudget budget"));
    wait_for_members(fleet, 2);
    wait_for_replicas(fleet, &MEMBERS, "2");
    assert_eq!(uids(fleet), before);
    assert_eq!(on(fleet, HOME, "back", "{.data.version}"), "2");
    assert_eq!(on(fleet, HOME, "staged", "{.data.version}"), "1");

    fleet.kubectl("hub", "delete crpdb budget");
    wait_for(fleet, "budget", "NotNeeded");
    fleet.apply(
        "hub",
        &format!(
            "{{{GROUP}, kind: ClusterResourcePlacementEviction, metadata: {{name: extra}},
              spec: {{placementName: consent, clusterName: {REPLACEMENT}}}}}"
        ),
    );
    wait_for(fleet, "consent", "NotNeeded");
    for app in ["budget", "consent"] {
        eventually(&format!("{app} has left the replacement"), || {
            on(fleet, REPLACEMENT, app, "{.data.version}").is_empty()
        });
    }
}

fn recovered_member_counts_at_once_after_n_is_raised(fleet: &mut Fleet) {
    let pick = |count: &str| {
        let policy = PICK_ONE.replace('1', count);
        app("shop", "patient").replace(PICK_ONE, &policy)
    };
    let patient = class("patient", "failover: {after: 2s, returnAfter: 24h}");
    fleet.apply("hub", &patient);
    fleet.apply("hub", &pick("2"));
    let is_ready = |fleet: &Fleet| fleet.condition("crp shop", "Ready", "status") == "True";
    eventually("the app is ready on two members", || is_ready(fleet));
    fleet.control("stop", HOME);
    wait_for(fleet, "shop", "FailedOver");
    fleet.apply("hub", &pick("3"));
    fleet.control("start", HOME);
    wait_for(fleet, "shop", "NotNeeded");
    eventually("the app is ready on three members", || is_ready(fleet));
    for member in MEMBERS {
        assert_eq!(on(fleet, member, "shop", "{.data.version}"), "1");
    }
}
