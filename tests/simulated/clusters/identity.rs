//! Tests that a name in the fleet always refers to the same cluster.

use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use super::{APPS, change, condition, has, is_on, placement, secret_of, store, stored};

const UID: &str = "{.metadata.annotations.windlass\\.dev/cluster-uid}";

pub(super) fn tests() -> Group {
    let list = scenarios! {
        reusing_a_name_for_another_cluster_requires_replace,
        unreachable_cluster_can_be_replaced,
        cluster_behind_edited_credentials_inherits_no_proof,
        hub_notices_credentials_that_were_edited_while_it_was_off,
        join_checks_identity_even_without_a_recorded_uid,
        hub_rejects_credentials_that_belong_to_another_cluster,
    };
    list.build()
}

/// Runs `join` for a name, with the kubeconfig of any control plane.
pub(super) fn join_as(
    fleet: &Fleet,
    name: &str,
    plane: &str,
    flags: &str,
) -> Result<String, String> {
    run_with(fleet, &format!("join {name} {flags}"), plane)
}

pub(super) fn run_with(fleet: &Fleet, command: &str, plane: &str) -> Result<String, String> {
    let (hub, member) = (fleet.kubeconfig("hub"), fleet.kubeconfig(plane));
    let (hub, member) = (hub.to_string_lossy(), member.to_string_lossy());
    let mut words: Vec<&str> = command.split_whitespace().collect();
    words.extend(["--hub-kubeconfig", &hub, "--member-kubeconfig", &member]);
    fleet.windlass(&words)
}

/// Sets the value `a` to `prod` on clusters with the label `env=prod`.
pub(super) const OVERRIDE: &str = r"
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourceOverride
metadata: {name: prod, namespace: app}
spec:
  resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: c}]
  policy:
    overrideRules:
    - clusterSelector: {clusterSelectorTerms: [{labelSelector: {matchLabels: {env: prod}}}]}
      jsonPatchOverrides: [{op: replace, path: /data/a, value: prod}]
";

pub(super) fn uid_of(fleet: &Fleet, plane: &str) -> String {
    fleet.get(plane, "ns kube-system", "{.metadata.uid}")
}

/// The ConfigMap's UID and version, which change with any write.
pub(super) fn state(fleet: &Fleet, plane: &str) -> String {
    let path = "{.metadata.uid}/{.metadata.resourceVersion}";
    fleet.get(plane, "cm c -n app", path)
}

/// The app runs on member-1. The second cluster is in no fleet.
fn set_up(suite: &str) -> Fleet {
    let mut fleet = fleets::with_crds(suite, 2);
    fleet.start_hub();
    fleets::join(&fleet, &["member-1"]);
    fleet.apply("hub", &format!("{APPS}---{OVERRIDE}"));
    fleet.apply("hub", &placement("app"));
    eventually("it is placed", || is_on(&fleet, "app", &["member-1"]));
    fleet
}

fn assert_refused(fleet: &Fleet) {
    let credentials = stored(fleet, "member-1");
    let error = join_as(fleet, "member-1", "member-2", "--label env=prod").unwrap_err();
    for words in ["name of another cluster", "--replace", "keep running"] {
        assert!(error.contains(words), "{error}");
    }
    assert_eq!(stored(fleet, "member-1"), credentials);
    let label = fleet.get("hub", "cluster member-1", "{.metadata.labels.env}");
    assert_eq!(label, "");
    let role = fleet.get("member-2", "clusterrole windlass-hub", "{.kind}");
    assert_eq!(role, "");
}

fn reusing_a_name_for_another_cluster_requires_replace() {
    let fleet = set_up("replace");
    assert_refused(&fleet);
    let before = state(&fleet, "member-1");
    // The status must describe the new cluster, which rejects the app at first.
    let full = "{apiVersion: v1, kind: Namespace, metadata: {name: app}}\n---\n\
        {apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: app}, immutable: true, data: {a: theirs}}";
    fleet.apply("member-2", full);
    let said = join_as(&fleet, "member-1", "member-2", "--replace --label env=prod").unwrap();
    assert!(said.contains("--cascade=orphan"), "{said}");
    let recorded = fleet.get("hub", "cluster member-1", UID);
    assert_eq!(recorded, uid_of(&fleet, "member-2"));
    eventually("the status names what the new cluster refuses", || {
        let failed = "{.status.placementStatuses[*].failedPlacements[*].name}";
        fleet.get("hub", "crp app", failed) == "c" && !is_on(&fleet, "app", &["member-1"])
    });
    fleet.kubectl("member-2", "delete cm c -n app");
    eventually("the new cluster has the app", || {
        has(&fleet, "member-2", "prod") && is_on(&fleet, "app", &["member-1"])
    });
    fleet.kubectl("hub", "delete crp app --timeout=60s");
    assert_eq!(state(&fleet, "member-1"), before, "the old one keeps it");
}

fn unreachable_cluster_can_be_replaced() {
    let fleet = set_up("replace-dead");
    fleet.kubectl("hub", "label cluster member-1 env=prod");
    fleet.control("stop", "member-1");
    assert!(join_as(&fleet, "member-1", "member-2", "").is_err());
    join_as(&fleet, "member-1", "member-2", "--replace").unwrap();
    let server = stored(&fleet, "member-1")["clusters"][0]["cluster"]["server"].clone();
    let address = "{.status.properties.k8s\\.io/cluster-entrypoint.value}";
    eventually("the new cluster has the app and the status", || {
        has(&fleet, "member-2", "prod")
            && is_on(&fleet, "app", &["member-1"])
            && condition(&fleet, "member-1", "Healthy", "status") == "True"
            && server == fleet.get("hub", "cluster member-1", address)
    });
}

fn cluster_behind_edited_credentials_inherits_no_proof() {
    assert_swap_discards_proof(set_up("replace-edited"), |fleet| swap_credentials(fleet));
}

fn hub_notices_credentials_that_were_edited_while_it_was_off() {
    assert_swap_discards_proof(set_up("replace-unseen"), |fleet| {
        fleet.kill_hub();
        swap_credentials(fleet);
        fleet.start_hub();
    });
}

fn swap_credentials(fleet: &Fleet) {
    let other = std::fs::read_to_string(fleet.kubeconfig("member-2")).unwrap();
    store(
        fleet,
        "member-1",
        &windlass_files::yaml::read(&other).unwrap(),
    );
}

fn assert_swap_discards_proof(mut fleet: Fleet, swap: fn(&mut Fleet)) {
    let proof = "{.items[*].metadata.annotations.windlass\\.dev/last-available}";
    let has_proof = |fleet: &Fleet| {
        !fleet
            .get("hub", "clusterresourcebindings", proof)
            .is_empty()
    };
    change(&fleet, "1");
    eventually("the first version is proven", || has_proof(&fleet));
    fleet.apply(
        "member-2",
        &serde_json::json!(windlass_api::crd::applied_work().unwrap()).to_string(),
    );
    swap(&mut fleet);
    eventually("the new cluster has the app, and no history", || {
        has(&fleet, "member-2", "1") && !has_proof(&fleet) && is_on(&fleet, "app", &["member-1"])
    });
}

fn join_checks_identity_even_without_a_recorded_uid() {
    let fleet = set_up("replace-unrecorded");
    fleet.kubectl("hub", "annotate cluster member-1 windlass.dev/cluster-uid-");
    assert_refused(&fleet);
    fleet.join("member-1");
    let recorded = fleet.get("hub", "cluster member-1", UID);
    assert_eq!(recorded, uid_of(&fleet, "member-1"));
}

/// Sets up the state after `join --replace` has crashed between its two writes.
fn hub_rejects_credentials_that_belong_to_another_cluster() {
    let fleet = set_up("replace-half");
    let (secret, other) = (secret_of("member-1"), uid_of(&fleet, "member-2"));
    let mark = format!("annotate {secret} --overwrite windlass.dev/cluster-uid={other}");
    fleet.kubectl("hub", &mark);
    eventually("the cluster's status says what to do", || {
        let message = condition(&fleet, "member-1", "CredentialsValid", "message");
        message.contains("run windlass join member-1 --replace --member-context CONTEXT")
    });
    change(&fleet, "1");
    drop(fleet.settled(|line| !line.contains("memberclusters")));
    assert!(has(&fleet, "member-1", "0"));
    join_as(&fleet, "member-1", "member-2", "--replace").unwrap();
    eventually("the change arrives", || has(&fleet, "member-2", "1"));
    assert!(has(&fleet, "member-1", "0"));
}
