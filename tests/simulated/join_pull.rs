//! `join --pull`, and `leave` and `migrate` for clusters with our agent.

mod expiry;
mod identity;
mod leaving;
mod modes;

use std::path::PathBuf;

use k8s_openapi::ByteString;
use serde_json::Value;
use windlass_tests::deaths::ALONE;
use windlass_tests::programs::documents;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const MEMBER: &str = "member-1";
const ACCOUNT: &str = "serviceaccount member-1 -n fleet-agents";
const AGENT: &str = "deployment windlass-agent -n fleet-system";
const IMAGE: &str = "{.spec.template.spec.containers[0].image}";

const APP: &str = r"
{apiVersion: v1, kind: Namespace, metadata: {name: app}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: app}, data: {a: '0'}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: app}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: web}]}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourceEnvelope
metadata: {name: wrapped, namespace: app}
data:
  inner.yaml: {apiVersion: v1, kind: ConfigMap, metadata: {name: inner, namespace: app}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: app}
spec:
  resourceSelectors: [{group: '', version: v1, kind: Namespace, name: app}]
  strategy: {rollingUpdate: {maxUnavailable: 100%}}
";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! {
        expiry::failed_renewal_is_reported_and_joining_again_replaces_the_expired_token,
        one_command_joins_a_cluster_and_running_it_again_upgrades_the_agent,
        printed_manifests_join_a_cluster_that_the_command_cannot_reach,
        wrong_arguments_change_nothing,
        missing_rights_are_listed_before_anything_changes,
        join_says_what_it_waits_for,
        hub_address_is_tested_and_kept,
        agent_delivers_with_limited_rights,
        identity::cluster_joins_under_one_name_and_never_as_the_hubs_own,
        identity::replaced_cluster_loses_its_access,
        identity::new_cluster_is_not_ready_before_its_own_agent_reports,
        identity::cluster_of_another_hub_requires_take_over,
        identity::kubefleet_agent_is_stopped_and_its_account_stays,
        leaving::leave_revokes_the_account_and_uninstalls_only_the_agent,
        leaving::every_way_of_leaving_revokes_the_account,
        leaving::join_that_dies_at_any_write_can_be_finished_or_undone,
        leaving::deleted_crd_keeps_the_account,
        modes::migrations_in_both_directions_keep_every_object,
        modes::hub_keeps_its_rights_until_the_printed_agent_has_reported,
        modes::placement_deleted_during_a_migration_leaves_no_work,
        modes::left_data_stays_and_is_shown_across_migrations,
    };
    vec![list.build()]
}

/// A running hub with the app, and members that are in no fleet.
fn set_up(suite: &str, members: usize) -> Fleet {
    let mut fleet = fleets::with_crds(suite, members);
    fleet.start_hub();
    fleet.apply("hub", APP);
    fleet
}

/// The words of a command for the hub, and for a member unless `plane` is empty.
fn words(fleet: &Fleet, command: &str, plane: &str) -> Vec<String> {
    let file = |name| fleet.kubeconfig(name).display().to_string();
    let mut words: Vec<String> = command.split_whitespace().map(str::to_owned).collect();
    if !command.contains("--hub-kubeconfig") {
        words.extend(["--hub-kubeconfig".to_owned(), file("hub")]);
    }
    if !plane.is_empty() {
        words.extend(["--member-kubeconfig".to_owned(), file(plane)]);
    }
    words
}

fn run(fleet: &Fleet, command: &str, plane: &str) -> Result<String, String> {
    let words = words(fleet, command, plane);
    fleet.windlass(&words.iter().map(String::as_str).collect::<Vec<_>>())
}

/// Runs a command that installs the agent on member-1, and starts that agent.
fn install(fleet: &Fleet, command: &str) -> String {
    let words = words(fleet, command, MEMBER);
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    fleet.installing_agent(MEMBER, &words).unwrap()
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in: {text}");
    }
}

fn exists(fleet: &Fleet, plane: &str, what: &str) -> bool {
    !fleet.get(plane, what, "{.metadata.name}").is_empty()
}

/// Changes the app, and waits until it arrives on a member.
fn roll_out(fleet: &Fleet, plane: &str, value: &str) {
    let patch = format!(r#"patch cm c -n app --type=merge -p {{"data":{{"a":"{value}"}}}}"#);
    fleet.kubectl("hub", &patch);
    eventually(&format!("{plane} has the value {value}"), || {
        fleet.get(plane, "cm c -n app", "{.data.a}") == value
            && exists(fleet, plane, "deployment web -n app")
            && exists(fleet, plane, "cm inner -n app")
    });
}

/// A value that changes if an object of the app is recreated, or if its Pods restart.
fn app_state(fleet: &Fleet) -> String {
    let of = |what, path| fleet.get(MEMBER, what, path);
    let uids = ["ns app", "cm c -n app", "cm inner -n app"].map(|what| of(what, "{.metadata.uid}"));
    let web = of("deployment web -n app", "{.metadata.uid}{.spec.template}");
    format!("{uids:?} {web}")
}

fn agent_kubeconfig(fleet: &Fleet, plane: &str) -> Value {
    let secret = "secret windlass-agent -n fleet-system";
    let encoded = fleet.get(plane, secret, "{.data.kubeconfig}");
    let bytes: ByteString = serde_json::from_value(encoded.into()).unwrap();
    serde_json::from_slice(&bytes.0).unwrap()
}

/// Saves the credentials that a member's agent has now, and returns the name under which kubectl uses them.
fn save_credentials(fleet: &Fleet, plane: &str, name: &'static str) -> &'static str {
    let text = agent_kubeconfig(fleet, plane).to_string();
    std::fs::write(fleet.kubeconfig(name), text).unwrap();
    name
}

fn is_accepted(fleet: &Fleet, credentials: &str) -> bool {
    let answer = fleet.try_kubectl(credentials, "get --raw /version", None);
    answer.is_ok()
}

fn write(fleet: &Fleet, name: &str, text: &str) -> PathBuf {
    let path = fleet.kubeconfig("hub").with_file_name(name);
    std::fs::write(&path, text).unwrap();
    path
}

fn one_command_joins_a_cluster_and_running_it_again_upgrades_the_agent() {
    let fleet = set_up("join-pull", 1);
    let said = install(
        &fleet,
        "join member-1 --pull --label env=prod --heartbeat-period-seconds 30",
    );
    assert_has(
        &said,
        &["is a loopback address", "renews it", "member-1 has joined"],
    );
    let of_hub = fleet.get("hub", "deployment windlass-hub -n fleet-system", IMAGE);
    assert_eq!(fleet.get(MEMBER, AGENT, IMAGE), of_hub);
    let path = "{.metadata.labels.env} {.spec.heartbeatPeriodSeconds} {.spec.identity.namespace}";
    assert_eq!(
        fleet.get("hub", "cluster member-1", path),
        "prod 30 fleet-agents"
    );
    assert_eq!(fleet.get("hub", ACCOUNT, "{.metadata.ownerReferences}"), "");
    assert!(exists(
        &fleet,
        MEMBER,
        "validatingadmissionpolicybinding windlass-appliedworks"
    ));
    assert!(!exists(&fleet, MEMBER, "clusterrole windlass-hub"));
    assert!(!exists(
        &fleet,
        "hub",
        "secret windlass-cluster-member-1 -n fleet-system"
    ));
    let admin = documents(&std::fs::read_to_string(fleet.kubeconfig("hub")).unwrap()).remove(0);
    let user = &agent_kubeconfig(&fleet, MEMBER)["users"][0]["user"];
    assert_eq!(user.as_object().unwrap().len(), 1);
    assert_ne!(user["token"], admin["users"][0]["user"]["token"]);
    roll_out(&fleet, MEMBER, "first");

    let (before, first) = (app_state(&fleet), save_credentials(&fleet, MEMBER, "first"));
    let said = install(
        &fleet,
        "join member-1 --pull --image windlass:next --taint gpu --quiet",
    );
    assert!(
        said.lines().all(|line| line.starts_with("warning:")),
        "{said}"
    );
    assert_eq!(fleet.get(MEMBER, AGENT, IMAGE), "windlass:next");
    assert_eq!(
        fleet.get("hub", "cluster member-1", path),
        "prod 30 fleet-agents"
    );
    assert!(
        is_accepted(&fleet, first),
        "the old Pod works until the new one is ready"
    );

    // A hub that was rebuilt from its objects has no account that accepts the agent's token.
    fleet.kubectl("hub", &format!("delete {ACCOUNT}"));
    install(&fleet, "join member-1 --pull");
    roll_out(&fleet, MEMBER, "second");
    assert_eq!(app_state(&fleet), before);

    let error = run(&fleet, "join member-1", MEMBER).unwrap_err();
    assert_has(&error, &["add --pull", "migrate member-1 --to push"]);
}

fn printed_manifests_join_a_cluster_that_the_command_cannot_reach() {
    let fleet = set_up("join-print", 2);
    let print = || run(&fleet, "join member-1 --pull --print --verbose", "").unwrap();
    let first = print();
    let objects = documents(&first);
    let kinds = objects
        .iter()
        .map(|object| object["kind"].as_str().unwrap());
    assert_eq!(
        kinds.collect::<Vec<_>>().join(" "),
        "Namespace CustomResourceDefinition ClusterRole ServiceAccount ClusterRoleBinding Role RoleBinding Secret \
         Deployment ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding"
    );
    for object in &objects[..2] {
        let annotations = object["metadata"]["annotations"].to_string();
        assert_has(&annotations, &["Prune=false", "fluxcd.io/prune"]);
    }
    assert!(!exists(&fleet, MEMBER, "ns fleet-system"));
    fleet.apply(MEMBER, &first);
    fleet.start_agent(MEMBER);
    roll_out(&fleet, MEMBER, "first");

    let again = documents(&print());
    let changed = objects.iter().zip(&again).filter(|(old, new)| old != new);
    let changed: Vec<&Value> = changed.map(|(old, _)| &old["kind"]).collect();
    assert_eq!(changed, ["Secret", "Deployment"]);
    roll_out(&fleet, MEMBER, "old-token");

    // The hub records the UID that the agent reports, so the same manifests place nothing on a second cluster.
    eventually("the agents know which cluster is meant", || {
        let annotations = "{.metadata.annotations}";
        fleet
            .get("hub", "imc member-1 -n fleet-member-member-1", annotations)
            .contains(&fleet.get(MEMBER, "ns kube-system", "{.metadata.uid}"))
    });
    fleet.apply("member-2", &first);
    let second = fleet.spawn_agent_as("member-2", MEMBER, &ALONE, &[]);
    eventually("the second agent refuses", || {
        fleet.agent_log().contains("so that agent applies nothing")
    });
    drop(second);
    assert!(!exists(&fleet, "member-2", "ns app"));
    for command in ["join member-1 --pull", "migrate member-1 --to push"] {
        let error = run(&fleet, command, "member-2").unwrap_err();
        assert_has(&error, &["name of another cluster", "--replace"]);
    }
    let error = run(&fleet, "join other --pull", MEMBER).unwrap_err();
    assert_has(&error, &["already in the fleet as member-1"]);
    install(&fleet, "join member-1 --pull");
    roll_out(&fleet, MEMBER, "direct");
}

fn wrong_arguments_change_nothing() {
    let fleet = fleets::with_crds("join-arguments", 1);
    let long = format!("join {} --pull", "a".repeat(51));
    #[rustfmt::skip]
    let rows = [
        ("join a --pull", "", "or print its manifests with --print"),
        ("join a --print", "", "--print requires --pull"),
        ("join a --image x", MEMBER, "--image requires --pull"),
        ("join a --no-wait", MEMBER, "--pull"),
        ("join a.b --pull", MEMBER, "without dots"),
        ("join default --pull", MEMBER, "choose another name"),
        (&long, MEMBER, "at most 50 characters"),
        ("join a --pull --server https://a", MEMBER, "use --hub-server"),
        ("join a --pull --hub-server https://me:secret@a", MEMBER, "without a user"),
        ("join a --pull --image https://a/b", MEMBER, "use an image such as"),
        ("join a --pull --hub-certificate-authority /no/file", MEMBER, "--hub-certificate-authority /no/file"),
        ("join a --pull --rights /no/file", MEMBER, "/no/file"),
        ("join a --pull --print --member-context b", "", "cannot be used with"),
        ("migrate a --to pull", "", "--member-context"),
        ("migrate a --to pull --agent User:a --image x", "", "requires --to pull without --agent"),
        ("migrate a --to push --print", MEMBER, "requires --to pull without --agent"),
        ("leave a", "nowhere", "nowhere.kubeconfig does not exist"),
    ];
    for (command, plane, expected) in rows {
        assert_has(&run(&fleet, command, plane).unwrap_err(), &[expected]);
    }
    assert_eq!(fleet.get("hub", "cluster", "{.items[*].kind}"), "");
    assert!(
        !exists(&fleet, "hub", "ns fleet-agents") && !exists(&fleet, MEMBER, "ns fleet-system")
    );
}

fn missing_rights_are_listed_before_anything_changes() {
    const READER: &str = r"
{apiVersion: v1, kind: ServiceAccount, metadata: {name: reader, namespace: default}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: reader}
rules: [{apiGroups: ['*'], resources: ['*'], verbs: [get, list]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: reader}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: reader}
subjects: [{kind: ServiceAccount, name: reader, namespace: default}]
";
    let fleet = fleets::with_crds("join-preflight", 1);
    let [hub, _] = ["hub", MEMBER].map(|plane| {
        fleet.apply(plane, READER);
        fleet.account_of(plane, "default", "reader")
    });
    let on_member = "on the member: create, patch deployments in namespace fleet-system";
    let command = format!("join member-1 --pull --hub-kubeconfig {}", hub.display());
    let error = run(&fleet, &command, "member-1-reader").unwrap_err();
    let on_hub = [
        "on the hub: create, update memberclusters",
        "create namespace fleet-agents",
    ];
    assert_has(&error, &[on_member, on_hub[0], on_hub[1]]);
    let error = run(&fleet, "join member-1 --pull", "member-1-reader").unwrap_err();
    assert!(
        error.contains(on_member) && !error.contains("on the hub"),
        "{error}"
    );
    assert!(
        !exists(&fleet, "hub", "cluster member-1") && !exists(&fleet, "hub", "ns fleet-agents")
    );
}

fn join_says_what_it_waits_for() {
    let mut fleet = fleets::with_crds("join-waits", 1);
    let join = |fleet: &Fleet| run(fleet, "join member-1 --pull --timeout 1", MEMBER).unwrap_err();
    assert_has(
        &join(&fleet),
        &["gets the image windlass:", "is the hub running?"],
    );
    fleet.start_hub();
    eventually("the hub is ready for the agent", || {
        fleet
            .get("hub", "cluster member-1", "{.status.conditions}")
            .contains("ReadyToJoin")
    });
    assert_has(
        &join(&fleet),
        &["has not reported yet", "--hub-server", "kubectl logs"],
    );
    let said = run(&fleet, "join member-1 --pull --no-wait", MEMBER).unwrap();
    assert_has(&said, &["joins when its agent runs"]);
}

fn hub_address_is_tested_and_kept() {
    let fleet = set_up("join-hub-address", 1);
    let join = |flags: &str| {
        run(
            &fleet,
            &format!("join member-1 --pull --no-wait {flags}"),
            MEMBER,
        )
    };
    let server = || agent_kubeconfig(&fleet, MEMBER)["clusters"][0]["cluster"]["server"].clone();
    let member = documents(&std::fs::read_to_string(fleet.kubeconfig(MEMBER)).unwrap()).remove(0);
    let wrong = format!(
        "--hub-server {} --hub-certificate-authority {}",
        member["clusters"][0]["cluster"]["server"].as_str().unwrap(),
        fleet.tls_of(MEMBER).authority.display()
    );
    let error = join(&wrong).unwrap_err();
    assert_has(
        &error,
        &["rejected the new token", "windlass leave member-1"],
    );
    assert!(!exists(&fleet, MEMBER, AGENT));
    // An address that has failed the test is not kept.
    join("").unwrap();

    let closed = format!(
        "https://127.0.0.1:{}",
        windlass_tests::programs::free_port()
    );
    assert_has(
        &join(&format!("--hub-server {closed}")).unwrap(),
        &["untested"],
    );
    join("").unwrap();
    assert_eq!(server(), closed);

    let authority = || {
        agent_kubeconfig(&fleet, MEMBER)["clusters"][0]["cluster"]["certificate-authority-data"]
            .clone()
    };
    // The test's clusters share one authority, so a bundle that has it twice stands for another.
    let shared = fleet.tls_of(MEMBER).authority;
    let (own, file) = (authority(), shared.with_extension("bundle"));
    std::fs::write(&file, std::fs::read(shared).unwrap().repeat(2)).unwrap();
    join(&format!("--hub-certificate-authority {}", file.display())).unwrap();
    let chosen = authority();
    join(&format!("--hub-server {closed}")).unwrap();
    assert_ne!(chosen, own);
    assert_eq!(authority(), chosen);

    // The hub loses the flags with the account.
    fleet.kubectl("hub", &format!("delete {ACCOUNT}"));
    assert_has(
        &join("").unwrap_err(),
        &[&closed, "Choose one with --hub-server"],
    );
    assert_eq!(server(), closed);
}

fn agent_delivers_with_limited_rights() {
    let fleet = set_up("join-rights", 1);
    let rules =
        "[{apiGroups: ['', apps], resources: [namespaces, configmaps, deployments], verbs: ['*']}]";
    let rights = write(&fleet, "rights.yaml", rules);
    install(
        &fleet,
        &format!("join member-1 --pull --rights {}", rights.display()),
    );
    roll_out(&fleet, MEMBER, "limited");
    let rules = fleet.get(MEMBER, "clusterrole windlass-agent", "{.rules}");
    assert!(
        !rules.contains("windlass-hub") && !rules.contains("secrets"),
        "{rules}"
    );
    let log = fleet.agent_log();
    assert!(!log.contains("forbidden"), "{log}");
}
