//! Pull and push delivery side by side: 50 clusters with fake agents, and two members in push mode.

mod leaving;
mod modes;
mod names;
mod refused;

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};

use windlass_tests::agents::{Agents, Behaviour, may_bypass};
use windlass_tests::{Fleet, Group, condition, eventually, fleets, scenarios};

const AGENTS: usize = 50;

const APP: &str = r"
apiVersion: v1
kind: Namespace
metadata: {name: web}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: web}
data: {a: '1'}
";

const PLACEMENT: &str = r"
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: web}
spec:
  resourceSelectors: [{group: '', version: v1, kind: Namespace, name: web}]
  policy: {placementType: PickAll}
  strategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: '100%'}}
";

const DIFFS: &str = r"
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: diffs}
spec:
  resourceSelectors: [{group: '', version: v1, kind: Namespace, name: other}]
  policy: {placementType: PickFixed, clusterNames: [agent-00, agent-01]}
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: '100%'}
    applyStrategy: {type: ReportDiff}
";

fn agent(number: usize) -> String {
    format!("agent-{number:02}")
}

fn cluster(name: &str) -> String {
    format!(
        "apiVersion: cluster.kubernetes-fleet.io/v1beta1\nkind: MemberCluster\nmetadata: {{name: {name}}}\n\
         spec: {{identity: {{kind: User, name: user-{name}}}, heartbeatPeriodSeconds: 600}}\n---\n"
    )
}

/// The hub's successful writes so far, keyed by `verb resource[/subresource]`.
fn counts(fleet: &Fleet) -> BTreeMap<String, u64> {
    let label = |line: &str, key: &str| -> String {
        let value = line.split_once(&format!("{key}=\""));
        value
            .and_then(|(_, rest)| rest.split_once('"'))
            .map_or(String::new(), |(value, _)| value.to_owned())
    };
    let mut counts = BTreeMap::new();
    for line in fleet.writes() {
        if label(&line, "target") != "hub" || !label(&line, "code").starts_with('2') {
            continue;
        }
        let number: f64 = line.rsplit(' ').next().unwrap().parse().unwrap();
        let what = format!("{} {}", label(&line, "verb"), label(&line, "resource"));
        *counts.entry(what).or_insert(0) += number as u64;
    }
    counts
}

/// The hub's writes while `what` runs.
fn written(fleet: &Fleet, what: impl FnOnce()) -> BTreeMap<String, u64> {
    let before = counts(fleet);
    what();
    let mut after = counts(fleet);
    for (key, number) in &mut after {
        *number -= before.get(key).copied().unwrap_or_default();
    }
    after.retain(|_, number| *number > 0);
    after
}

fn is_available_at(fleet: &Fleet, index: &str) -> bool {
    fleet.get("hub", "crp web", "{.status.observedResourceIndex}") == index
        && condition(fleet, "web", "Available", "status") == "True"
}

/// A field of a cluster's entry in the status of placement `web`.
fn entry(fleet: &Fleet, cluster: &str, field: &str) -> String {
    let path = format!("{{.status.placementStatuses[?(@.clusterName==\"{cluster}\")].{field}}}");
    fleet.get("hub", "crp web", &path)
}

/// A fleet and its fake agents.
struct Bed {
    agents: Agents,
    fleet: Fleet,
}

impl Deref for Bed {
    type Target = Fleet;

    fn deref(&self) -> &Fleet {
        &self.fleet
    }
}

impl DerefMut for Bed {
    fn deref_mut(&mut self) -> &mut Fleet {
        &mut self.fleet
    }
}

pub(crate) fn tests() -> Vec<Group> {
    let mixed = scenarios! { set_up;
        joining_agents_get_a_namespace_and_report_their_status,
        agent_has_minimal_rights_in_only_its_own_namespace after [
            joining_agents_get_a_namespace_and_report_their_status,
        ],
        cluster_name_that_is_invalid_for_a_namespace_is_reported,
        placement_reaches_pull_and_push_clusters after [joining_agents_get_a_namespace_and_report_their_status],
        a_change_costs_three_writes_per_cluster after [placement_reaches_pull_and_push_clusters],
        extra_heartbeats_cause_no_hub_writes after [placement_reaches_pull_and_push_clusters],
        agent_failures_drift_and_timeouts_are_reported after [a_change_costs_three_writes_per_cluster],
        report_diff_shows_the_differences_found_by_agents after [
            joining_agents_get_a_namespace_and_report_their_status,
        ],
        placements_with_colliding_names_get_separate_works after [report_diff_shows_the_differences_found_by_agents],
        refused::unplaceable_object_in_an_envelope_is_listed_as_failed after [
            joining_agents_get_a_namespace_and_report_their_status,
        ],
        edited_work_and_deleted_role_are_restored after [agent_failures_drift_and_timeouts_are_reported],
        hub_restart_writes_nothing after [
            agent_has_minimal_rights_in_only_its_own_namespace,
            agent_failures_drift_and_timeouts_are_reported,
        ],
        cluster_keeps_its_objects_when_it_leaves after [agent_failures_drift_and_timeouts_are_reported],
        deleting_a_placement_removes_it_from_all_clusters after [placement_reaches_pull_and_push_clusters],
    };
    vec![mixed.build(), modes::tests(), leaving::tests()]
}

fn set_up() -> Bed {
    let mut fleet = fleets::with_crds("pull", 2);
    fleet.start_hub();
    for member in ["member-1", "member-2"] {
        fleet.join(member);
    }
    let agents = Agents::start(&fleet);
    Bed { agents, fleet }
}

fn joining_agents_get_a_namespace_and_report_their_status(fleet: &Fleet) {
    let all: String = (0..AGENTS).map(|number| cluster(&agent(number))).collect();
    let joined = written(fleet, || {
        fleet.apply("hub", &all);
        eventually("every agent has joined", || {
            let path = "{.items[*].status.conditions[?(@.type==\"Joined\")].status}";
            let states = fleet.get("hub", "cluster", path);
            states.matches("True").count() == AGENTS + 2
        });
    });
    let sum = |what: &str| joined.get(what).copied().unwrap_or_default() as usize;
    for kind in [
        "namespaces",
        "roles",
        "rolebindings",
        "internalmemberclusters",
    ] {
        assert_eq!(sum(&format!("create {kind}")), AGENTS, "{kind}: {joined:?}");
    }
    assert_eq!(sum("update memberclusters"), AGENTS, "{joined:?}");
    let statuses = sum("update memberclusters/status");
    // ReadyToJoin costs a separate write only if an agent takes more than two seconds.
    assert!((AGENTS..=2 * AGENTS).contains(&statuses), "{joined:?}");
    assert!(sum("create events") <= 10, "{joined:?}");
    let own = "ns fleet-member-agent-07";
    let label = r"{.metadata.labels.kubernetes-fleet\.io/is-fleet-resource}";
    assert_eq!(fleet.get("hub", own, label), "true");
    let status = |path: &str| fleet.get("hub", "cluster agent-07", path);
    assert_eq!(status("{.status.agentStatus[0].type}"), "MemberAgent");
    assert_eq!(status("{.status.resourceUsage.available.cpu}"), "5");
    assert_eq!(
        status(r"{.status.properties.kubernetes-fleet\.io/node-count.value}"),
        "3"
    );
}

fn agent_has_minimal_rights_in_only_its_own_namespace(fleet: &Fleet) {
    let may = |verb: &str, what: &str, namespace: &str| {
        let args = format!("auth can-i {verb} {what} -n {namespace} --as user-agent-07");
        fleet.try_kubectl("hub", &args, None).is_ok()
    };
    let own = "fleet-member-agent-07";
    for (verb, what) in [
        ("watch", "works.placement.kubernetes-fleet.io"),
        ("update", "works.placement.kubernetes-fleet.io/status"),
        (
            "update",
            "internalmemberclusters.cluster.kubernetes-fleet.io/status",
        ),
        ("create", "events"),
        ("get", "secrets"),
    ] {
        assert!(may(verb, what, own), "{verb} {what}");
        assert!(!may(verb, what, "fleet-member-agent-08"), "{verb} {what}");
    }
    for (verb, what) in [
        ("list", "secrets"),
        ("create", "secrets"),
        ("delete", "works.placement.kubernetes-fleet.io"),
        ("create", "resourceplacements.placement.kubernetes-fleet.io"),
        ("get", "memberclusters.cluster.kubernetes-fleet.io"),
    ] {
        assert!(!may(verb, what, own), "{verb} {what}");
    }
    // Guard rails that are installed later don't restrict an agent in its own namespace.
    let file = windlass_tests::root().join("deploy/guard-rails/bypass.yaml");
    fleet.kubectl("hub", &format!("apply --server-side -f {}", file.display()));
    eventually("every agent is let past the guard rails", || {
        let names = fleet.get("hub", "rolebindings -A", "{.items[*].metadata.name}");
        names.matches("fleet-guard-rails-agent-").count() == AGENTS
    });
    assert!(may_bypass(fleet, "user-agent-07", own));
    assert!(!may_bypass(fleet, "user-agent-07", "fleet-member-agent-08"));
}

fn cluster_name_that_is_invalid_for_a_namespace_is_reported(fleet: &Fleet) {
    fleet.apply("hub", &cluster("with.dots"));
    eventually("the cluster says what is wrong", || {
        let path = "{.status.conditions[?(@.type==\"ReadyToJoin\")].message}";
        let message = fleet.get("hub", "cluster with.dots", path);
        message.contains("fleet-member-with.dots")
    });
    fleet.kubectl("hub", "delete cluster with.dots --timeout=60s");
}

fn placement_reaches_pull_and_push_clusters(fleet: &Fleet) {
    fleet.apply("hub", APP);
    let placed = written(fleet, || {
        fleet.apply("hub", PLACEMENT);
        eventually("the placement is available everywhere", || {
            is_available_at(fleet, "0")
        });
    });
    let sum = |what: &str| placed.get(what).copied().unwrap_or_default() as usize;
    assert_eq!(sum("create works"), AGENTS, "{placed:?}");
    assert_eq!(sum("update works"), 0, "{placed:?}");
    assert_eq!(sum("create clusterresourcebindings"), AGENTS + 2);
    // One write per agent, unless it takes seconds to respond. The two members in push mode report each step.
    let statuses = sum("update clusterresourcebindings/status");
    assert!(statuses <= AGENTS * 3 / 2 + 2 * 4, "{placed:?}");
    let work = "work web-work -n fleet-member-agent-07";
    let label = |key: &str| {
        let path = format!(r"{{.metadata.labels.kubernetes-fleet\.io/{key}}}");
        fleet.get("hub", work, &path)
    };
    assert_eq!(label("parent-CRP"), "web");
    assert_eq!(label("parent-resource-snapshot-index"), "0");
    let binding = format!("crb {}", label("parent-resource-binding"));
    assert_eq!(
        fleet.get("hub", &binding, "{.spec.targetCluster}"),
        "agent-07"
    );
    let digests = fleet.get("hub", "crb", "{.items[*].status.observedDigest}");
    let mut digests: Vec<&str> = digests.split(' ').collect();
    assert_eq!(digests.len(), AGENTS + 2);
    digests.dedup();
    assert_eq!(digests.len(), 1, "both modes are about the same");
    // Every API server adds this finalizer. Without it, KubeFleet's agent would report a difference (FullComparison).
    let finalizers = "{.spec.workload.manifests[0].spec.finalizers[*]}";
    assert_eq!(fleet.get("hub", work, finalizers), "kubernetes");
    let owners = fleet.get("hub", work, "{.metadata.ownerReferences}");
    assert_eq!(owners, "", "no owner in another namespace");
    assert_eq!(
        fleet.get("member-1", "cm settings -n web", "{.data.a}"),
        "1"
    );
}

fn a_change_costs_three_writes_per_cluster(fleet: &Fleet) {
    let changed = written(fleet, || {
        fleet.apply("hub", &APP.replace("'1'", "'2'"));
        eventually("the change is everywhere", || is_available_at(fleet, "1"));
    });
    let sum = |what: &str| changed.get(what).copied().unwrap_or_default() as usize;
    assert_eq!(sum("update works"), AGENTS, "{changed:?}");
    assert_eq!(sum("create works") + sum("delete works"), 0, "{changed:?}");
    assert_eq!(sum("update clusterresourcebindings"), AGENTS + 2);
    let statuses = sum("update clusterresourcebindings/status");
    assert!(statuses <= AGENTS * 3 / 2 + 2 * 4, "{changed:?}");
    let work = "work web-work -n fleet-member-agent-07";
    let path = "{.spec.workload.manifests[1].data.a}";
    assert_eq!(fleet.get("hub", work, path), "2");
}

/// Extra heartbeats within one heartbeat period cause no writes by the hub.
fn extra_heartbeats_cause_no_hub_writes(Bed { agents, fleet }: &Bed) {
    let heard = |cluster: &str| {
        let path = "{.status.agentStatus[0].lastReceivedHeartbeat}";
        let imc = format!("imc {cluster} -n fleet-member-{cluster}");
        fleet.get("hub", &imc, path)
    };
    let before: Vec<_> = (0..5).map(|number| heard(&agent(number))).collect();
    let versions = || -> Vec<String> {
        let version = |number| {
            fleet.get(
                "hub",
                &format!("membercluster {}", agent(number)),
                "{.metadata.resourceVersion}",
            )
        };
        (0..AGENTS).map(version).collect()
    };
    let unchanged = versions();
    assert!(unchanged.iter().all(|version| !version.is_empty()));
    let mut beaten = written(fleet, || {
        for (number, before) in before.iter().enumerate() {
            eventually("a heartbeat of another second", || {
                agents.beat(&agent(number));
                heard(&agent(number)) != *before
            });
        }
        let _ = fleet.settled(|line| !line.contains("member-"));
    });
    // The counter includes the push members, whose own heartbeats can be due at any time.
    beaten.retain(|what, _| !what.ends_with("memberclusters/status"));
    assert_eq!(versions(), unchanged);
    assert_eq!(beaten, BTreeMap::new());
}

fn agent_failures_drift_and_timeouts_are_reported(Bed { agents, fleet }: &Bed) {
    agents.behave("agent-03", Behaviour::Fails);
    eventually("the failure is told", || {
        condition(fleet, "web", "Applied", "status") == "False"
    });
    let failed = entry(fleet, "agent-03", "failedPlacements[*].kind");
    assert_eq!(failed, "ConfigMap Namespace", "sorted");
    let why = entry(fleet, "agent-03", "failedPlacements[0].condition.message");
    assert_eq!(why, "ManifestApplyFailed, says the agent");
    assert_eq!(entry(fleet, "agent-04", "failedPlacements"), "");
    agents.behave("agent-03", Behaviour::Drifts);
    eventually("the drift is told", || {
        !entry(fleet, "agent-03", "driftedPlacements[*].name").is_empty()
            && is_available_at(fleet, "1")
    });
    let path = "driftedPlacements[0].observedDrifts[0].path";
    assert_eq!(entry(fleet, "agent-03", path), "/data/a");
    agents.behave("agent-03", Behaviour::NotAvailable);
    eventually("what is not available is told", || {
        condition(fleet, "web", "Available", "status") == "False"
    });
    fleet.apply(
        "hub",
        &PLACEMENT.replace("strategy: {", "strategy: {timeout: 1s, "),
    );
    eventually("that it takes too long, once the agent is heard of", || {
        agents.beat("agent-03");
        let reason = "conditions[?(@.type==\"Available\")].reason";
        entry(fleet, "agent-03", reason) == "Timeout"
    });
    fleet.apply("hub", PLACEMENT);
    agents.behave("agent-03", Behaviour::Untracked);
    eventually("what can't be tracked counts", || {
        let path = "conditions[?(@.type==\"Available\")].status";
        entry(fleet, "agent-03", path) == "True"
    });
    // A silent agent doesn't block the others, and the status shows it.
    agents.behave("agent-03", Behaviour::Silent);
    fleet.apply("hub", &APP.replace("'1'", "'3'"));
    eventually("all the others have it", || {
        entry(fleet, "agent-04", "observedResourceIndex") == "2"
            && entry(
                fleet,
                "agent-03",
                "conditions[?(@.type==\"Applied\")].status",
            ) != "True"
    });
    agents.behave("agent-03", Behaviour::Good);
    eventually("it has caught up", || is_available_at(fleet, "2"));
}

fn report_diff_shows_the_differences_found_by_agents(fleet: &Fleet) {
    fleet.apply("hub", &APP.replace("web", "other"));
    fleet.apply("hub", DIFFS);
    eventually("the differences are told", || {
        condition(fleet, "diffs", "DiffReported", "status") == "True"
    });
    let path = "{.status.placementStatuses[*].diffedPlacements[*].kind}";
    let kinds = fleet.get("hub", "crp diffs", path);
    assert_eq!(kinds.matches("ConfigMap").count(), 2, "{kinds}");
    fleet.kubectl("hub", "delete crp diffs --timeout=60s");
}

/// The Works of ClusterResourcePlacement `other.x` and ResourcePlacement `other/x` would have the same name.
fn placements_with_colliding_names_get_separate_works(fleet: &Fleet) {
    let policy = "policy: {placementType: PickFixed, clusterNames: [agent-05]}";
    fleet.apply(
        "hub",
        &format!(
            "apiVersion: placement.kubernetes-fleet.io/v1beta1\nkind: ClusterResourcePlacement\n\
             metadata: {{name: other.x}}\nspec:\n  resourceSelectors: [{{group: '', version: v1, kind: Namespace, \
             name: other, selectionScope: NamespaceOnly}}]\n  {policy}\n"
        ),
    );
    let works = |path: &str| fleet.get("hub", "works -n fleet-member-agent-05", path);
    let name =
        r"{.items[?(@.metadata.labels.kubernetes-fleet\.io/parent-CRP=='other.x')].metadata.name}";
    eventually("the first has the name", || works(name) == "other.x-work");
    fleet.apply(
        "hub",
        &format!(
            "apiVersion: placement.kubernetes-fleet.io/v1beta1\nkind: ResourcePlacement\n\
             metadata: {{name: x, namespace: other}}\nspec:\n  resourceSelectors: [{{group: '', version: v1, \
             kind: ConfigMap, name: settings}}]\n  {policy}\n"
        ),
    );
    let other = r"{.items[?(@.metadata.labels.kubernetes-fleet\.io/parent-placement-namespace=='other')].metadata.name}";
    eventually("the second has another", || !works(other).is_empty());
    let second = works(other);
    assert!(
        second.starts_with("other.x-") && second != "other.x-work",
        "{second}"
    );
    assert_eq!(works(name), "other.x-work");
    fleet.kubectl("hub", "delete rp x -n other --timeout=60s");
    fleet.kubectl("hub", "delete crp other.x --timeout=60s");
}

fn edited_work_and_deleted_role_are_restored(fleet: &Fleet) {
    let work = "work web-work -n fleet-member-agent-09";
    let patch = "patch work web-work -n fleet-member-agent-09 --type=json -p \
                 [{\"op\":\"replace\",\"path\":\"/spec/workload/manifests\",\"value\":[]}]";
    fleet.kubectl("hub", patch);
    eventually("the Work is as the hub left it", || {
        fleet.get("hub", work, "{.spec.workload.manifests[*].kind}") == "Namespace ConfigMap"
    });
    fleet.kubectl(
        "hub",
        "delete role fleet-role-agent-09 -n fleet-member-agent-09",
    );
    eventually("the Role is back", || {
        fleet.get(
            "hub",
            "role fleet-role-agent-09 -n fleet-member-agent-09",
            "{.kind}",
        ) == "Role"
    });
    eventually("all is well again", || is_available_at(fleet, "2"));
}

fn hub_restart_writes_nothing(fleet: &mut Fleet) {
    let _ = fleet.settled(|line| !line.contains("member-"));
    fleet.kill_hub();
    fleet.start_hub();
    let heartbeat = "resource=\"memberclusters/status\"";
    let writes = fleet.settled(|line| !line.contains(heartbeat));
    assert_eq!(writes, Vec::<String>::new());
    let metrics = fleet.metrics();
    let is_read = |line: &&str| line.contains(r#"resource="appliedworks",target="hub""#);
    let reads = Vec::from_iter(metrics.lines().filter(is_read));
    assert!(
        matches!(reads[..], [only] if only.ends_with(r#"verb="list"} 1"#)),
        "one list shows that no agent runs on the hub's cluster: {reads:?}"
    );
}

fn cluster_keeps_its_objects_when_it_leaves(Bed { agents, fleet }: &Bed) {
    let before = agents.removed();
    fleet.kubectl("hub", "delete cluster agent-10 --timeout=60s");
    assert_eq!(agents.removed(), before, "nothing was taken away");
    eventually("its namespace is gone", || {
        fleet
            .get("hub", "ns fleet-member-agent-10", "{.kind}")
            .is_empty()
    });
    let path = "{.status.placementStatuses[*].clusterName}";
    eventually("the placement has forgotten it", || {
        !fleet.get("hub", "crp web", path).contains("agent-10")
    });
    // The cluster can rejoin under the same name.
    fleet.apply("hub", &cluster("agent-10"));
    eventually("it has joined again, and has the placement", || {
        entry(fleet, "agent-10", "observedResourceIndex") == "2" && is_available_at(fleet, "2")
    });
}

fn deleting_a_placement_removes_it_from_all_clusters(Bed { agents, fleet }: &Bed) {
    fleet.kubectl("hub", "delete crp web --timeout=60s");
    assert_eq!(
        fleet.get("hub", "works -A", "{.items[*].metadata.name}"),
        ""
    );
    let removed = agents.removed();
    let of_web = |name: &&String| name.ends_with("/web-work");
    assert_eq!(removed.iter().filter(of_web).count(), AGENTS);
    eventually("it is gone from the members in push mode", || {
        fleet.get("member-1", "ns web", "{.kind}").is_empty()
    });
}
