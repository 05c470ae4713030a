//! The health rules of a class decide whether placed objects are available. The tests end Jobs and write statuses as a
//! controller would.

use serde_json::{Value, json};
use windlass_tests::agents::Agents;
use windlass_tests::manifests::Placement;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBERS: [&str; 2] = ["member-1", "member-2"];
const API: &str = "placement.kubernetes-fleet.io/v1beta1";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        rolling_update_waits_for_a_job,
        update_run_waits_for_a_job_and_rolls_back_if_it_fails,
        deleted_job_keeps_the_result_of_its_rule,
        rule_follows_any_field_of_a_custom_resource_in_a_namespaced_placement,
        changed_rules_and_annotations_apply_without_a_write_to_members,
        invalid_or_deleted_class_keeps_its_last_rules,
        cluster_with_an_agent_reports_that_it_ignores_the_rules,
        restart_makes_nothing_available,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    fleets::in_virtual_time::joined("health-rules", &MEMBERS)
}

/// A class, a placement and a namespace with the same name.
struct App<'a>(&'a Fleet, &'a str);

impl App<'_> {
    fn apply(&self, object: &Value) {
        self.0.apply("hub", &object.to_string());
    }

    fn class(&self, rule: &Value) {
        self.apply(
            &json!({"apiVersion": "placement.windlass.dev/v1alpha1", "kind": "PlacementClass",
            "metadata": {"name": self.1}, "spec": {"healthRules": [rule]}}),
        );
    }

    fn namespace(&self) -> Value {
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.1}})
    }

    /// Places the namespace with one object in an envelope.
    fn place(&self, object: &Value, clusters: &[&str], strategy: &Value) {
        self.apply(&self.namespace());
        self.send(object);
        let placement = Placement::new(self.1)
            .class(self.1)
            .on(clusters)
            .spec(&format!("strategy: {strategy}"));
        self.0.apply("hub", &placement.yaml());
    }

    fn send(&self, object: &Value) {
        self.apply(&json!({"apiVersion": API, "kind": "ResourceEnvelope",
            "metadata": {"name": "e", "namespace": self.1}, "data": {"object.yaml": object}}));
    }

    /// Places a ConfigMap whose state is `a`, with a rule that waits for `b`.
    fn place_waiting_config(&self, clusters: &[&str]) {
        self.class(&config_rule("data.state == 'b'"));
        let config = json!({"apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": "c", "namespace": self.1}, "data": {"state": "a"}});
        self.place(&config, clusters, &json!({}));
    }

    /// A Job that does not start by itself.
    fn job(&self, image: &str) -> Value {
        json!({"apiVersion": "batch/v1", "kind": "Job",
            "metadata": {"name": "smoke", "namespace": self.1, "annotations": {"windlass.dev/ignore-fields": "/spec/suspend"}},
            "spec": {"suspend": true, "ttlSecondsAfterFinished": 3600,
                     "template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": image}]}}}})
    }

    fn image(&self, member: &str) -> String {
        let path = "{.spec.template.spec.containers[0].image}";
        self.0
            .get(member, &format!("job smoke -n {}", self.1), path)
    }

    fn patch(&self, member: &str, what: &str, patch: &Value) {
        let args = format!(
            "patch {what} -n {} --type=merge --patch-file=/dev/stdin",
            self.1
        );
        self.0
            .try_kubectl(member, &args, Some(&patch.to_string()))
            .unwrap();
    }

    fn awaits_job(&self, member: &str, image: &str) {
        eventually(&format!("{member} has the Job with {image}"), || {
            self.image(member) == image
        });
        self.shows(member, "False", "waits for `status.succeeded > 0`");
    }

    fn complete_job(&self, member: &str, image: &str) {
        self.awaits_job(member, image);
        self.patch(member, "job smoke", &json!({"spec": {"suspend": false}}));
    }

    fn fail_job(&self, member: &str, image: &str) {
        self.awaits_job(member, image);
        let conditions = ["FailureTarget", "Failed"]
            .map(|type_| json!({"type": type_, "status": "True", "reason": "BackoffLimitExceeded", "message": "limit"}));
        let status = json!({"status": {"failed": 1, "conditions": conditions}});
        self.patch(member, "job smoke --subresource=status", &status);
    }

    /// `STATUS: MESSAGE` of a condition of the cluster's binding.
    fn of_binding(&self, cluster: &str, type_: &str) -> String {
        let selector = format!("kubernetes-fleet.io/parent-CRP={}", self.1);
        let list = format!("get clusterresourcebindings,resourcebindings -A -l {selector} -o json");
        let list: Value = serde_json::from_str(&self.0.kubectl("hub", &list)).unwrap();
        let items = |list: &Value| list.as_array().cloned().unwrap_or_default();
        let mut bindings = items(&list["items"]).into_iter();
        let binding = bindings.find(|it| it["spec"]["targetCluster"] == cluster);
        let conditions = items(&binding.unwrap_or_default()["status"]["conditions"]);
        let found = conditions.iter().find(|it| it["type"] == type_);
        found.map_or_else(String::new, |it| {
            format!(
                "{}: {}",
                it["status"].as_str().unwrap(),
                it["message"].as_str().unwrap()
            )
        })
    }

    /// Waits for the condition Available of the cluster's binding.
    fn shows(&self, cluster: &str, status: &str, words: &str) {
        eventually(
            &format!("Available on {cluster} is {status}: {words}"),
            || {
                let found = self.of_binding(cluster, "Available");
                found.starts_with(status) && found.contains(words)
            },
        );
    }

    fn is_available(&self, cluster: &str) {
        self.shows(cluster, "True", "All objects are available");
    }

    fn condition(&self, what: &str, type_: &str, field: &str) -> String {
        self.0.condition(what, type_, field)
    }

    fn has_reason(&self, type_: &str, reason: &str) -> String {
        let placement = format!("crp {}", self.1);
        eventually(&format!("{type_} has the reason {reason:?}"), || {
            self.condition(&placement, type_, "reason") == reason
        });
        self.condition(&placement, type_, "message")
    }

    /// Makes the hub deliver again, and waits for that.
    fn redeliver(&self, member: &str) {
        self.0
            .kubectl(member, &format!("delete configmap c -n {}", self.1));
        eventually("the ConfigMap is back", || {
            self.0.get(
                member,
                &format!("configmap c -n {}", self.1),
                "{.data.state}",
            ) == "a"
        });
        drop(self.0.settled(|_| true));
    }
}

fn job_rule() -> Value {
    json!({"group": "batch", "kind": "Job", "current": "status.succeeded > 0", "failed": "status.failed > 0",
        "failedIsFinal": true})
}

fn config_rule(current: &str) -> Value {
    json!({"kind": "ConfigMap", "current": current})
}

fn rolling_update_waits_for_a_job(fleet: &Fleet) {
    let app = App(fleet, "rolling");
    app.class(&job_rule());
    let strategy = json!({"rollingUpdate": {"maxUnavailable": 1, "unavailablePeriodSeconds": 0}});
    app.place(&app.job("app:1"), &MEMBERS, &strategy);
    for member in MEMBERS {
        app.complete_job(member, "app:1");
        app.is_available(member);
    }
    app.send(&app.job("app:2"));
    let updated = || MEMBERS.iter().position(|it| app.image(it) == "app:2");
    eventually("one cluster has the new Job", || updated().is_some());
    let (first, second) = updated().map(|at| (MEMBERS[at], MEMBERS[1 - at])).unwrap();
    drop(fleet.settled(|_| true));
    assert_eq!(app.image(second), "app:1");
    app.complete_job(first, "app:2");
    app.awaits_job(second, "app:2");
}

fn update_run_waits_for_a_job_and_rolls_back_if_it_fails(fleet: &Fleet) {
    let app = App(fleet, "staged");
    app.class(&job_rule());
    app.place(&app.job("app:1"), &MEMBERS, &json!({"type": "External"}));
    app.apply(&json!({"apiVersion": API, "kind": "ClusterStagedUpdateStrategy", "metadata": {"name": "staged"},
        "spec": {"stages": [{"name": "all", "labelSelector": {}, "maxConcurrency": 1}]}}));
    let start = |name: &str| {
        app.apply(&json!({"apiVersion": API, "kind": "ClusterStagedUpdateRun", "metadata": {"name": name},
            "spec": {"placementName": "staged", "stagedRolloutStrategyName": "staged", "state": "Run",
                     "failureThreshold": {"maxFailures": 0, "onExceeded": "Rollback"}}}));
    };
    start("good");
    app.awaits_job(MEMBERS[0], "app:1");
    drop(fleet.settled(|_| true));
    assert_eq!(app.image(MEMBERS[1]), "");
    for member in MEMBERS {
        app.complete_job(member, "app:1");
    }
    eventually("the run succeeds", || {
        app.condition("csur good", "Succeeded", "status") == "True"
    });

    app.send(&app.job("app:2"));
    start("bad");
    app.fail_job(MEMBERS[0], "app:2");
    app.complete_job(MEMBERS[0], "app:1");
    eventually("the run is rolled back", || {
        app.condition("csur bad", "RolledBack", "status") == "True"
    });
    assert_eq!(app.image(MEMBERS[1]), "app:1");
    let why = fleet.get(
        "hub",
        "csur bad",
        "{.status.stagesStatus[0].clusters[0].conditions[*].message}",
    );
    assert!(
        why.contains("Job staged/smoke: its health rule reports a failure"),
        "{why}"
    );
}

fn deleted_job_keeps_the_result_of_its_rule(fleet: &Fleet) {
    let (app, [good, bad]) = (App(fleet, "expired"), MEMBERS);
    app.class(&job_rule());
    app.place(&app.job("app:1"), &MEMBERS, &json!({}));
    app.complete_job(good, "app:1");
    app.is_available(good);
    // The Job completes after a retry, and the rule calls that a failure.
    app.awaits_job(bad, "app:1");
    let status = json!({"succeeded": 1, "failed": 1, "conditions": [{"type": "Complete", "status": "True"}]});
    app.patch(
        bad,
        "job smoke --subresource=status",
        &json!({"status": status}),
    );
    app.shows(bad, "False", "reports a failure");
    for member in MEMBERS {
        fleet.kubectl(member, "delete job smoke -n expired");
    }
    app.shows(bad, "False", "was deleted on the cluster");
    drop(fleet.settled(|_| true));
    app.is_available(good);
    assert_eq!(MEMBERS.map(|member| app.image(member)), ["", ""]);
}

fn rule_follows_any_field_of_a_custom_resource_in_a_namespaced_placement(fleet: &Fleet) {
    let (app, member) = (App(fleet, "custom"), MEMBERS[0]);
    let crd = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "sites.demo.example.com"},
        "spec": {"group": "demo.example.com", "names": {"kind": "Site", "plural": "sites"}, "scope": "Namespaced",
            "versions": [{"name": "v1", "served": true, "storage": true, "subresources": {"status": {}},
                "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}});
    for cluster in ["hub", member] {
        fleet.apply(cluster, &format!("{crd}\n---\n{}", app.namespace()));
        fleet.kubectl(
            cluster,
            "wait --for=condition=Established crd/sites.demo.example.com --timeout=30s",
        );
    }
    let mut rule = json!({"apiVersion": "demo.example.com/v1", "kind": "Site",
        "current": "status.pages >= spec.pages", "failed": "status.?phase.orValue('') == 'Down'"});
    app.class(&rule);
    app.apply(&json!({"apiVersion": "demo.example.com/v1", "kind": "Site",
        "metadata": {"name": "a", "namespace": "custom"}, "spec": {"pages": 2}}));
    app.apply(&json!({"apiVersion": API, "kind": "ResourcePlacement",
        "metadata": {"name": "custom", "namespace": "custom", "annotations": {"windlass.dev/class": "custom"}},
        "spec": {"resourceSelectors": [{"group": "demo.example.com", "version": "v1", "kind": "Site", "name": "a"}],
                 "policy": {"placementType": "PickFixed", "clusterNames": [member]}}}));
    app.shows(member, "False", "the object has no field status");
    for (status, available, words) in [
        (
            json!({"pages": 2, "observedGeneration": 0}),
            "False",
            "has not observed the new generation",
        ),
        (
            json!({"observedGeneration": 1}),
            "True",
            "All objects are available",
        ),
        (
            json!({"pages": 1}),
            "False",
            "waits for `status.pages >= spec.pages`",
        ),
        (
            json!({"pages": "many"}),
            "False",
            "current of its health rule can't be evaluated",
        ),
        (json!({"phase": "Down"}), "False", "reports a failure"),
    ] {
        app.patch(
            member,
            "sites/a --subresource=status",
            &json!({"status": status}),
        );
        app.shows(member, available, words);
    }
    let status = json!({"status": {"pages": 9, "phase": "Up", "observedGeneration": 1}});
    app.patch(member, "sites/a --subresource=status", &status);
    app.is_available(member);
    // No controller observes the second generation, so the rule decides only if it opts out.
    app.patch("hub", "sites/a", &json!({"spec": {"pages": 3}}));
    app.shows(member, "False", "has not observed the new generation");
    rule["ignoreObservedGeneration"] = json!(true);
    app.class(&rule);
    app.is_available(member);
}

fn changed_rules_and_annotations_apply_without_a_write_to_members(fleet: &Fleet) {
    let (app, member) = (App(fleet, "changed"), MEMBERS[0]);
    app.place_waiting_config(&[member]);
    app.shows(member, "False", "data.state == 'b'");
    drop(fleet.settled(|_| true));
    let unchanged = || {
        let generations = fleet.get(
            "hub",
            "clusterresourcebindings",
            "{.items[*].metadata.generation}",
        );
        // An agent stores the rules in its copies, which are Secrets.
        let mut writes = fleet.served_writes(member);
        writes.retain(|line| !line.contains("\"secrets\""));
        (writes, generations)
    };
    let before = unchanged();
    app.class(&config_rule("data.state == 'a'"));
    app.is_available(member);
    app.class(&config_rule("data.state == 'c'"));
    app.shows(member, "False", "data.state == 'c'");
    fleet.kubectl("hub", "annotate crp changed windlass.dev/class-");
    app.is_available(member);
    fleet.kubectl("hub", "annotate crp changed windlass.dev/class=changed");
    app.shows(member, "False", "data.state == 'c'");
    app.class(&job_rule());
    app.is_available(member);
    assert_eq!(app.of_binding(member, "HealthRulesApplied"), "");
    assert_eq!(unchanged(), before);
}

fn invalid_or_deleted_class_keeps_its_last_rules(fleet: &Fleet) {
    let (app, member) = (App(fleet, "invalid"), MEMBERS[0]);
    app.place_waiting_config(&[member]);
    app.shows(member, "False", "data.state == 'b'");
    app.class(&config_rule("data.state =="));
    let why = app.has_reason("ClassReady", "ClassInvalid");
    assert!(why.contains("spec.healthRules[0].current: line 1"), "{why}");
    app.redeliver(member);
    app.shows(member, "False", "data.state == 'b'");
    fleet.kubectl("hub", "delete placementclass invalid");
    app.has_reason("ClassReady", "ClassNotFound");
    app.redeliver(member);
    app.shows(member, "False", "data.state == 'b'");
}

fn cluster_with_an_agent_reports_that_it_ignores_the_rules(fleet: &Fleet) {
    let (app, _agents) = (App(fleet, "pulled"), Agents::start(fleet));
    app.apply(
        &json!({"apiVersion": "cluster.kubernetes-fleet.io/v1beta1", "kind": "MemberCluster",
        "metadata": {"name": "agent-1"},
        "spec": {"identity": {"kind": "User", "name": "agent-1"}, "heartbeatPeriodSeconds": 600}}),
    );
    app.place_waiting_config(&["agent-1", MEMBERS[0]]);
    let why = app.has_reason("HealthRulesApplied", "AgentCannotEvaluateRules");
    assert!(why.contains("don't apply on agent-1, because"), "{why}");
    app.shows("agent-1", "True", "");
    let why = app.of_binding("agent-1", "HealthRulesApplied");
    assert!(
        why.starts_with("False") && why.contains("ConfigMap pulled/c"),
        "{why}"
    );
    app.class(&job_rule());
    app.has_reason("HealthRulesApplied", "");
}

fn restart_makes_nothing_available(fleet: &mut Fleet) {
    let member = MEMBERS[0];
    let path = "{.items[*].status.conditions[?(@.type==\"Available\")].lastTransitionTime}";
    for name in ["kept", "lost"] {
        App(fleet, name).place_waiting_config(&[member]);
        App(fleet, name).shows(member, "False", "data.state == 'b'");
    }
    let job = App(fleet, "unseen");
    job.class(&job_rule());
    job.place(&job.job("app:1"), &[member], &json!({}));
    job.awaits_job(member, "app:1");
    drop(fleet.settled(|_| true));
    let before = fleet.get("hub", "clusterresourcebindings", path);
    fleet.kill_hub();
    fleet.kubectl("hub", "delete placementclass lost");
    fleet.without_agents(|| drop(fleet.kubectl(member, "delete job smoke -n unseen")));
    fleet.start_hub();
    let lost = App(fleet, "lost");
    lost.shows(
        member,
        "False",
        "the health rules of PlacementClass lost are unknown",
    );
    App(fleet, "unseen").shows(member, "False", "before the hub saw how it ended");
    App(fleet, "kept").redeliver(member);
    assert_eq!(fleet.get("hub", "clusterresourcebindings", path), before);
    lost.class(&config_rule("data.state == 'a'"));
    lost.is_available(member);
}
