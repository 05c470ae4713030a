//! What only real API servers can show about `join --pull`: rights, tokens and admission. The hub has the guard rails.

use k8s_openapi::ByteString;
use serde_json::{Value, json};
use windlass_tests::metrics::sum;
use windlass_tests::{Fleet, Group, condition, eventually, scenarios};

/// Limits the lifetime of tokens to one day.
const SHORT_TOKENS: (&str, &str) = (
    "WINDLASS_FLAGS_KUBE_APISERVER",
    "--service-account-max-token-expiration=24h",
);
/// The name of the kubeconfig with the credentials of member-1's agent for the hub.
const AGENT_ON_HUB: &str = "member-1-to-hub";
const AGENT_ON_MEMBER: &str = "member-1-windlass-agent";

const RIGHTS: &str = "[{apiGroups: [''], resources: [namespaces, configmaps], verbs: ['*']}]";

const SETTING: &str = r"
{apiVersion: v1, kind: Namespace, metadata: {name: app}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: app}, data: {a: '0'}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: app}
spec:
  resourceSelectors: [{group: '', version: v1, kind: Namespace, name: app}]
  strategy: {rollingUpdate: {maxUnavailable: 100%}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: tenant}
rules: [{apiGroups: ['', rbac.authorization.k8s.io], resources: ['*'], verbs: ['*']}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: tenant}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: tenant}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: tenant}]
";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        agent_needs_no_more_than_its_rights_on_the_member,
        pod_passes_the_restricted_level_and_applied_works_are_guarded,
        printed_manifests_replace_push_mode_with_either_kind_of_apply,
        account_reaches_only_its_own_namespace_and_token after [
            printed_manifests_replace_push_mode_with_either_kind_of_apply,
        ],
        guard_rails_protect_the_accounts,
        deleting_the_member_cluster_revokes_every_token,
    };
    let lasting = scenarios! { tokens_that_never_expire_are_announced_counted_and_replaced };
    vec![list.build(), lasting.build()]
}

fn set_up() -> Fleet {
    let mut fleet = Fleet::real_with("agent-rights", 2, &[SHORT_TOKENS]);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.start_hub();
    fleet.apply("hub", SETTING);
    let rights = fleet.kubeconfig("hub").with_file_name("rights.yaml");
    std::fs::write(&rights, RIGHTS).unwrap();
    fleet.join_pull("member-1", &["--rights", &rights.to_string_lossy()]);
    roll_out(&fleet, "member-1", "start");
    fleet
}

fn roll_out(fleet: &Fleet, member: &str, value: &str) {
    let patch = format!(r#"patch cm c -n app --type=merge -p {{"data":{{"a":"{value}"}}}}"#);
    fleet.kubectl("hub", &patch);
    eventually(&format!("{member} has the value {value}"), || {
        fleet.get(member, "cm c -n app", "{.data.a}") == value
            && condition(fleet, "app", "Available", "status") == "True"
    });
}

#[track_caller]
fn assert_refused(fleet: &Fleet, plane: &str, request: &str, words: &str) {
    let answer = fleet.try_kubectl(plane, request, None);
    assert!(
        answer.as_ref().is_err_and(|error| error.contains(words)),
        "{request}: {answer:?}"
    );
}

/// This agent elects a leader, as in its Pod.
fn agent_needs_no_more_than_its_rights_on_the_member(fleet: &Fleet) {
    fleet.kill_agent("member-1");
    let agent = fleet.spawn_agent("member-1", &[], &[]);
    eventually("the agent is ready and leads", || {
        agent.is_ready() && agent.leads()
    });
    fleet.kubectl(
        "member-1",
        "create cm windlass-properties -n fleet-system --from-literal=example.com__gpus=4",
    );
    eventually("the hub has the custom property", || {
        fleet
            .get("hub", "cluster member-1", "{.status.properties}")
            .contains("example.com/gpus")
    });
    roll_out(fleet, "member-1", "limited");
    let copies = "secrets -n fleet-system -l windlass.dev/work-copy";
    assert_eq!(fleet.get("member-1", copies, "{.items[*].type}"), "Opaque");
    let log = fleet.agent_log();
    assert!(!log.contains("forbidden"), "{log}");
    for request in [
        "get secrets -n default",
        "get leases -n kube-system",
        "create token windlass-agent -n fleet-system",
        "delete clusterrole windlass-agent",
        "delete deployment windlass-agent -n fleet-system",
    ] {
        assert_refused(fleet, AGENT_ON_MEMBER, request, "forbidden");
    }
    drop(agent);
    fleet.start_agent("member-1");
}

fn pod_passes_the_restricted_level_and_applied_works_are_guarded(fleet: &Fleet) {
    fleet.kubectl(
        "member-1",
        "label ns fleet-system pod-security.kubernetes.io/enforce=restricted",
    );
    let spec = fleet.get(
        "member-1",
        "deployment windlass-agent -n fleet-system",
        "{.spec.template.spec}",
    );
    let spec: Value = serde_json::from_str(&spec).unwrap();
    let mut pod =
        json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "probe" }, "spec": spec });
    let create = |pod: &Value| {
        let request = "create -n fleet-system --dry-run=server -f -";
        fleet.try_kubectl("member-1", request, Some(&pod.to_string()))
    };
    create(&pod).unwrap();
    pod["spec"]["securityContext"] = json!({});
    assert!(create(&pod).unwrap_err().contains("PodSecurity"));

    for what in [
        "appliedwork app-work",
        "crd appliedworks.placement.kubernetes-fleet.io",
    ] {
        let request = format!("delete {what} --dry-run=server");
        eventually(&format!("{what} is guarded"), || {
            let answer = fleet.try_kubectl("member-1", &request, None);
            answer.is_err_and(|error| error.contains("windlass-appliedworks"))
        });
    }
    fleet.kubectl(
        AGENT_ON_MEMBER,
        "delete appliedwork app-work --dry-run=server",
    );
}

fn printed_manifests_replace_push_mode_with_either_kind_of_apply(fleet: &Fleet) {
    fleet.join("member-2");
    roll_out(fleet, "member-2", "pushed");
    let uid = || fleet.get("member-2", "cm c -n app", "{.metadata.uid}");
    let (before, hub) = (uid(), fleet.kubeconfig("hub"));
    let command = [
        "migrate",
        "member-2",
        "--to",
        "pull",
        "--print",
        "--hub-kubeconfig",
        &hub.to_string_lossy(),
    ];
    let manifests = fleet.windlass(&command).unwrap();
    fleet
        .try_kubectl("member-2", "apply --server-side -f -", Some(&manifests))
        .unwrap();
    fleet.start_agent("member-2");
    eventually("the hub's account is gone", || {
        fleet
            .get("member-2", "clusterrole windlass-hub", "{.kind}")
            .is_empty()
    });
    fleet
        .try_kubectl("member-2", "apply -f -", Some(&manifests))
        .unwrap();
    roll_out(fleet, "member-2", "pulled");
    assert_eq!(uid(), before);
}

fn account_reaches_only_its_own_namespace_and_token(fleet: &Fleet) {
    fleet.kubectl(AGENT_ON_HUB, "get works -n fleet-member-member-1");
    fleet.kubectl(AGENT_ON_HUB, "create token member-1 -n fleet-agents");
    for request in [
        "create token member-2 -n fleet-agents",
        "create token windlass -n fleet-system",
        "get serviceaccounts -n fleet-agents",
        "delete serviceaccount member-1 -n fleet-agents",
        "get secret windlass-agent-member-2 -n fleet-agents",
        "get works -n fleet-member-member-2",
        "get works --all-namespaces",
        "get internalmemberclusters -n fleet-member-member-2",
        "get memberclusters",
        "get clusterresourcesnapshots",
        "get configmaps -n app",
    ] {
        assert_refused(fleet, AGENT_ON_HUB, request, "forbidden");
    }
    // The hub may delete the accounts that `join` has created, and no other.
    fleet.kubectl("hub", "create serviceaccount theirs -n fleet-agents");
    let delete = |name| format!("delete serviceaccount {name} -n fleet-agents --dry-run=server");
    fleet.kubectl("hub-windlass", &delete("member-2"));
    assert_refused(fleet, "hub-windlass", &delete("theirs"), "forbidden");
    assert_refused(
        fleet,
        "hub-windlass",
        "create token member-2 -n fleet-agents",
        "forbidden",
    );
}

/// RBAC allows the tenant all of this.
fn guard_rails_protect_the_accounts(fleet: &Fleet) {
    for request in [
        "create token member-1",
        "delete serviceaccount member-1",
        "label serviceaccount member-1 windlass.dev/agent-account-",
        "create secret generic planted",
        "delete rolebinding windlass-hub-member-1",
    ] {
        let request = format!("{request} -n fleet-agents --as=tenant");
        assert_refused(fleet, "hub", &request, "windlass-agent-accounts");
    }
    let unlabel = "label ns fleet-agents windlass.dev/agent-accounts- --as=tenant";
    assert_refused(fleet, "hub", unlabel, "windlass-namespaces");
    fleet.kubectl("hub", "create secret generic own -n default --as=tenant");
}

fn deleting_the_member_cluster_revokes_every_token(fleet: &Fleet) {
    // This hub grants tokens for a day, so the agent has one that does not expire.
    let lasting = "secret windlass-agent-member-1 -n fleet-agents";
    let token = fleet.get("hub", lasting, "{.data.token}");
    let token: ByteString = serde_json::from_value(token.into()).unwrap();
    let mounted = std::fs::read_to_string(fleet.kubeconfig(AGENT_ON_HUB)).unwrap();
    assert!(!token.0.is_empty() && mounted.contains(std::str::from_utf8(&token.0).unwrap()));
    let renewed = fleet.kubectl(AGENT_ON_HUB, "create token member-1 -n fleet-agents");

    // From here on, the hub can read the account only with the right that `join` has granted.
    let rules = r#"{"rules":[{"apiGroups":[""],"resources":["namespaces","configmaps"],"verbs":["get","list","watch"]}]}"#;
    fleet.kubectl(
        "hub",
        &format!("patch clusterrole windlass-hub-read --type=merge -p {rules}"),
    );
    fleet.kubectl("hub", "delete cluster member-1 --timeout=60s");
    for flag in [String::new(), format!("--token={}", renewed.trim())] {
        eventually("the token is rejected", || {
            let answer =
                fleet.try_kubectl(AGENT_ON_HUB, &format!("get --raw /version {flag}"), None);
            answer.is_err_and(|error| error.contains("logged in"))
        });
    }
    eventually("nothing of the account is left", || {
        let left = fleet.kubectl(
            "hub",
            "get serviceaccounts,secrets,roles,rolebindings -n fleet-agents -o name",
        );
        !left.contains("member-1")
    });
    let owners = "{.metadata.name}{.metadata.ownerReferences}";
    assert_eq!(fleet.get("member-1", "cm c -n app", owners), "c");
}

fn tokens_that_never_expire_are_announced_counted_and_replaced() {
    let mut fleet = Fleet::real_with("lasting-tokens", 2, &[SHORT_TOKENS]);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.start_hub();
    let join = |member: &str, flags: &str| {
        let [hub, own] = ["hub", member].map(|it| fleet.kubeconfig(it).display().to_string());
        let line =
            format!("join {member} --hub-kubeconfig {hub} --member-kubeconfig {own} {flags}");
        fleet
            .installing_agent(member, &Vec::from_iter(line.split_whitespace()))
            .unwrap()
    };
    let count = || {
        sum(
            &fleet.http("/metrics").unwrap(),
            "windlass_member_token_never_expires",
        )
    };
    let members = [
        ("member-1", "", "member-1", "secrets -n fleet-system"),
        (
            "member-2",
            "--pull --image windlass:test",
            "hub",
            "secrets -n fleet-agents",
        ),
    ];
    for (member, flags, plane, secrets) in members {
        let types = || fleet.get(plane, secrets, "{.items[*].type}");
        assert!(join(member, flags).contains("has a token that never expires"));
        eventually("the metric counts the token", || count() > 0.0);
        assert_eq!(types(), "kubernetes.io/service-account-token");
        let said = join(member, &format!("{flags} --short-lived-token"));
        assert!(said.contains("that never expires is revoked"), "{said}");
        assert!(!join(member, flags).contains("never expires"));
        assert_eq!(types(), "");
        eventually("the metric counts none", || count() < 1.0);
        fleet.await_reason(member, "CredentialsValid", "CredentialsValid");
    }
}
