//! Behaviour that all commands share: how they name a placement, and that they report nothing false.

use serde_json::{Value, json};
use windlass_tests::pages::shell;
use windlass_tests::programs::documents;
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

const API: &str = "apiVersion: placement.kubernetes-fleet.io/v1beta1";
const PLACED: &str = r"
{apiVersion: v1, kind: Namespace, metadata: {name: team}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: services}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: team}}
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ClusterResourcePlacement
metadata: {name: web}
spec:
  resourceSelectors: [{group: '', version: v1, kind: Namespace, name: team, selectionScope: NamespaceOnly}]
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourcePlacement
metadata: {name: app, namespace: team}
spec:
  resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: c}]
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourcePlacement
metadata: {name: app, namespace: services}
spec:
  resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: c}]
";

pub(crate) const TENANT: &str = r"
{apiVersion: v1, kind: ServiceAccount, metadata: {name: ann, namespace: team}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: ann, namespace: team},
 rules: [{apiGroups: [placement.kubernetes-fleet.io], resources: ['*'], verbs: [get, list, watch]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: ann, namespace: team},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: ann},
 subjects: [{kind: ServiceAccount, name: ann, namespace: team}]}
";

const OLD_LEASE: &str = r"
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: {name: windlass-hub, namespace: fleet-system}
spec: {holderIdentity: earlier, leaseDurationSeconds: 1, renewTime: '2020-01-01T00:00:00.000000Z'}
";

pub(crate) fn tests() -> Vec<Group> {
    vec![
        scenarios! { set_up;
            every_command_accepts_every_form_of_placement_name,
            commands_fail_on_a_mistyped_name,
            a_mistake_is_answered_with_what_to_type_instead,
            a_tenant_without_a_namespace_gets_the_hint_first,
            cordon_keeps_new_placements_away_and_leaves_the_others,
            hub_without_leader_election_is_not_reported_as_stopped,
            unreadable_object_is_reported_and_never_treated_as_absent,
        }
        .build(),
    ]
}

fn set_up() -> Fleet {
    let fleet = fleets::joined("commands", &["member-1"]);
    fleet.apply("hub", PLACED);
    expect(&fleet, "wait web team/app --timeout 2m", 0, &[]);
    fleet
}

/// The exit code and all output of a command.
fn windlass(fleet: &Fleet, command: &str) -> (Option<i32>, String) {
    let out = shell(fleet, &format!("windlass {command}"))
        .output()
        .unwrap();
    (
        out.status.code(),
        String::from_utf8([out.stdout, out.stderr].concat()).unwrap(),
    )
}

#[track_caller]
fn expect(fleet: &Fleet, command: &str, code: i32, parts: &[&str]) -> String {
    let (actual, text) = windlass(fleet, command);
    assert!(
        actual == Some(code) && parts.iter().all(|part| text.contains(part)),
        "{command}: {actual:?}: {text}"
    );
    text
}

fn every_command_accepts_every_form_of_placement_name(fleet: &Fleet) {
    let long = "clusterresourceplacements.placement.kubernetes-fleet.io/web";
    let forms = [
        ("web", "web"),
        ("crp/web", "web"),
        (long, "web"),
        ("app -n team", "team/app"),
        ("rp/app -n team", "team/app"),
        ("team/app", "team/app"),
    ];
    for (form, key) in forms {
        expect(
            fleet,
            &format!("status {form}"),
            0,
            &[&format!("{key}: Ready")],
        );
        expect(
            fleet,
            &format!("wait {form}"),
            0,
            &[&format!("{key} is ready")],
        );
        expect(
            fleet,
            &format!("plan {form}"),
            0,
            &[&format!("{key}: exists")],
        );
        expect(fleet, &format!("diff {form}"), 0, &[]);
        expect(fleet, &format!("recover {form}"), 0, &["nothing to decide"]);
        expect(
            fleet,
            &format!("run list {form}"),
            0,
            &["there are no update runs"],
        );
        expect(fleet, &format!("history {form}"), 0, &["member-1"]);
        for command in ["show", "watch", "approve", "stop", "start", "abort"] {
            let why = ["has no update run, because it uses a rolling update"];
            expect(fleet, &format!("run {command} {form}"), 1, &why);
        }
        expect(
            fleet,
            &format!("rollback {form}"),
            1,
            &["no earlier version is known"],
        );
    }
    for command in [
        "status", "wait", "plan", "diff", "recover", "run list", "rollback", "run show",
    ] {
        expect(
            fleet,
            &format!("{command} team/app -n shop"),
            2,
            &["but -n chooses shop"],
        );
    }
    // This namespace has the name of a kind.
    expect(
        fleet,
        "status services/app",
        0,
        &["services/app: ", "version 0"],
    );
    expect(
        fleet,
        "status configmaps/c -n team",
        0,
        &["ConfigMap team/c"],
    );
}

fn commands_fail_on_a_mistyped_name(fleet: &Fleet) {
    for (command, code) in [
        ("status typo", 1),
        ("status team/typo", 1),
        ("status typo --watch", 1),
        ("wait typo", 1),
        ("plan typo", 1),
        ("plan typo --delete", 1),
        ("diff typo", 2),
        ("diff web --cluster typo", 2),
        ("rollback typo", 1),
        ("run list typo", 1),
        ("run show typo", 1),
        ("run approve team/typo", 1),
        ("run approve crp/typo", 1),
        ("run approve addon/typo", 1),
        ("run list addon/typo", 1),
        ("status addon/typo", 1),
        ("wait addon/typo", 1),
        ("plan addon/typo", 1),
        ("diff addon/typo", 2),
        ("rebalance addon/typo", 1),
        ("recover addon/typo", 1),
        ("run list team/typo --watch", 1),
        ("recover typo", 1),
        ("recover typo --accept hub", 1),
        ("recover team/typo -o json", 1),
        ("recover -n typo", 1),
        ("recover --cluster typo", 1),
        ("recover web --cluster typo --accept hub", 1),
        ("orphans --cluster typo", 1),
        ("orphans delete web-work --cluster typo --yes", 1),
        ("orphans adopt web-work --cluster typo", 1),
        ("cordon typo", 1),
        ("drain typo", 1),
        ("uncordon typo", 1),
        ("leave typo", 1),
        ("migrate typo --to pull --agent User:a", 1),
        ("leave typo --ignore-not-found", 0),
    ] {
        expect(fleet, command, code, &["typo"]);
    }
}

fn a_mistake_is_answered_with_what_to_type_instead(fleet: &Fleet) {
    for (command, code, part) in [
        ("status wbe", 1, "there is no app wbe; did you mean web?"),
        (
            "status app",
            1,
            "services/app, team/app? To choose a namespace, use -n",
        ),
        ("history web -n team", 1, "did you mean crp/web?"),
        (
            "history cluster/member-1",
            1,
            "use: windlass status cluster/member-1",
        ),
        ("rollback web --to 3f2a9c1", 1, "windlass history web"),
        ("rm web", 2, "windlass remove APP"),
        ("-n team delete app", 2, "windlass remove APP"),
        ("staus web", 2, "'status'"),
    ] {
        expect(fleet, command, code, &[part]);
    }
}

fn a_tenant_without_a_namespace_gets_the_hint_first(fleet: &Fleet) {
    fleet.apply("hub", TENANT);
    let account = fleet.account_of("hub", "team", "ann");
    let flag = format!("--kubeconfig {}", account.display());
    for command in ["status", "plan", "history", "wait", "run show"] {
        let text = expect(fleet, &format!("{command} app {flag}"), 1, &[]);
        let hint = "windlass: if your rights are for one namespace, add -n NAMESPACE; ";
        assert!(text.starts_with(hint), "{command}: {text}");
        assert!(!text.contains("connecting"), "{command}: {text}");
    }
    for (command, part) in [
        ("status apps -n team", "did you mean team/app?"),
        (
            "history cluster/member-1",
            "windlass status cluster/member-1",
        ),
    ] {
        expect(fleet, &format!("{command} {flag}"), 1, &[part]);
    }
}

fn cordon_keeps_new_placements_away_and_leaves_the_others(fleet: &Fleet) {
    let taints = || fleet.get("hub", "membercluster member-1", "{.spec.taints[*].key}");
    let spare = r#"{"spec":{"taints":[{"key":"spare","effect":"NoSchedule"}]}}"#;
    let patch = |json| format!("patch membercluster member-1 --type merge -p {json}");
    fleet.kubectl("hub", &patch(spare));
    for _ in 0..2 {
        let said = ["member-1 is cordoned", "windlass uncordon member-1"];
        expect(fleet, "cordon member-1", 0, &said);
        assert_eq!(taints(), "spare cordon-key");
    }
    expect(fleet, "uncordon member-1", 0, &[]);
    assert_eq!(taints(), "spare");
    fleet.kubectl("hub", &patch(r#"{"spec":{"taints":null}}"#));

    expect(fleet, "cordon member-1", 0, &[]);
    eventually("the hub has seen the taint", || {
        let get = |path| fleet.get("hub", "membercluster member-1", path);
        get("{.status.conditions[0].observedGeneration}") == get("{.metadata.generation}")
    });
    fleet.apply(
        "hub",
        &format!(
            "{{apiVersion: v1, kind: Namespace, metadata: {{name: late}}}}
---
{{{API}, kind: ClusterResourcePlacement, metadata: {{name: late}},
 spec: {{resourceSelectors: [{{group: '', version: v1, kind: Namespace, name: late}}]}}}}"
        ),
    );
    fleet.kubectl("hub", "label namespace team updated=yes");
    expect(fleet, "wait web --timeout 2m", 0, &[]);
    let label = fleet.get("member-1", "namespace team", "{.metadata.labels.updated}");
    assert_eq!(label, "yes");
    eventually("the new placement is scheduled", || {
        fleet.get("hub", "crp late", "{.status.conditions[0].status}") == "True"
    });
    let clusters = "{.status.placementStatuses[*].clusterName}";
    assert_eq!(fleet.get("hub", "crp late", clusters), "");

    expect(fleet, "uncordon member-1", 0, &[]);
    eventually("the new placement arrives", || {
        fleet.get("hub", "crp late", clusters) == "member-1"
    });
    fleet.kubectl("hub", "delete crp late");
}

fn hub_without_leader_election_is_not_reported_as_stopped(fleet: &mut Fleet) {
    let is_called_stopped =
        |fleet: &Fleet| windlass(fleet, "status").1.contains("No hub is running");
    fleet.kill_hub();
    fleet.apply("hub", OLD_LEASE);
    assert!(is_called_stopped(fleet));
    let hub = fleet.spawn_hub(&["--leader-elect=false"]);
    eventually("the old Lease no longer counts", || {
        !is_called_stopped(fleet)
    });
    hub.signal("TERM");
    eventually("the end of the hub shows", || is_called_stopped(fleet));
    fleet.start_hub();
}

/// Lets the API server store anything, as the CRDs of a later version might.
fn loosen_crds(fleet: &Fleet) {
    for mut crd in documents(&fleet.windlass(&["crds"]).unwrap()) {
        for version in crd["spec"]["versions"].as_array_mut().unwrap() {
            version["schema"] = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
        }
        fleet.apply("hub", &crd.to_string());
    }
}

fn unreadable_object_is_reported_and_never_treated_as_absent(fleet: &mut Fleet) {
    fleet.kill_hub();
    loosen_crds(fleet);
    let later = "metadata: {name: later}";
    for object in [
        format!("{API}, kind: ClusterStagedUpdateRun, {later}, spec: {{state: Later}}"),
        format!(
            "apiVersion: addons.windlass.dev/v1alpha1, kind: Addon, {later}, spec: {{chart: 1}}"
        ),
        format!(
            "apiVersion: cluster.kubernetes-fleet.io/v1beta1, kind: MemberCluster, {later}, spec: {{identity: 1}}"
        ),
    ] {
        let object = format!("{{{object}}}");
        eventually("the object is stored", || {
            fleet
                .try_kubectl("hub", "create -f -", Some(&object))
                .is_ok()
        });
    }
    let patch = |what: &str, patch: &str| {
        let command = format!("patch {what} --type merge -p {patch}");
        eventually("the object is changed", || {
            fleet.try_kubectl("hub", &command, None).is_ok()
        });
    };
    patch(
        "crp web",
        r#"{"spec":{"policy":{"placementType":"PickBest"}}}"#,
    );
    let web = "web can't be read: spec.policy.placementType";
    let text = expect(fleet, "status", 0, &["team/app", web]);
    assert!(!text.contains("does not exist"), "{text}");
    for (command, code, parts) in [
        ("status -o name", 0, &["/app\n", "/web\n"][..]),
        (
            "status --watch --timeout 3",
            1,
            &["team/app", "unreadable", web],
        ),
        ("status web", 1, &[web]),
        ("wait web", 1, &[web]),
        ("diff web", 2, &[web]),
        ("status addons", 0, &["Addon later can't be read"]),
        (
            "run list",
            0,
            &["ClusterStagedUpdateRun later can't be read"],
        ),
        ("orphans", 0, &["checking later failed"]),
        ("plan team/app", 0, &["member-1"]),
        (
            "drain member-1 --ignore-namespaced",
            1,
            &["web: can't be read"],
        ),
    ] {
        expect(fleet, command, code, parts);
    }
    let listed = expect(fleet, "status -o json 2>/dev/null", 0, &[]);
    let listed: Vec<Value> = serde_json::from_str(&listed).unwrap();
    let states = listed.iter().map(|one| {
        (
            one["placement"].as_str().unwrap(),
            one["unreadable"].is_string(),
        )
    });
    assert_eq!(
        Vec::from_iter(states),
        [("app", false), ("app", false), ("web", true)]
    );

    let binding = fleet.get(
        "hub",
        "clusterresourcebindings",
        "{.items[0].metadata.name}",
    );
    patch(
        &format!("clusterresourcebinding {binding}"),
        r#"{"spec":{"applyStrategy":{"type":"Later"}}}"#,
    );
    for (command, code) in [
        ("orphans", 0),
        ("orphans delete web-work --cluster member-1 --yes", 1),
        ("recover", 1),
        ("recover --accept hub", 1),
        ("drain member-1 --ignore-namespaced", 1),
    ] {
        let text = expect(fleet, command, code, &[&binding, "can't be read"]);
        assert!(
            !text.contains("web-work") && !text.contains("nothing to decide"),
            "{text}"
        );
    }
    assert_eq!(
        fleet.get("member-1", "ns team", "{.status.phase}"),
        "Active"
    );
}
