//! The commands with rights in only one namespace.

use windlass_tests::{Fleet, eventually};

use super::expect;

const TENANT: &str = r"
{apiVersion: v1, kind: Namespace, metadata: {name: tenant}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: c, namespace: tenant}, data: {k: '1'}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: team, namespace: tenant}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: team, namespace: tenant}
rules: [{apiGroups: ['', placement.kubernetes-fleet.io], resources: ['*'], verbs: [get, list, watch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: team, namespace: tenant}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: team}
subjects: [{kind: ServiceAccount, name: team, namespace: tenant}]
---
apiVersion: placement.kubernetes-fleet.io/v1beta1
kind: ResourcePlacement
metadata: {name: app, namespace: tenant}
spec:
  resourceSelectors: [{group: '', version: v1, kind: ConfigMap, name: c}]
  policy: {placementType: PickFixed, clusterNames: [member-2]}
";
const OWN_CREDENTIALS: &str =
    "diff tenant/app --cluster member-2 --member-kubeconfig member-2.kubeconfig";

#[track_caller]
fn as_tenant(fleet: &Fleet, command: &str, code: i32, part: &str) {
    expect(
        fleet,
        &format!("KUBECONFIG=$PWD/hub-team.kubeconfig windlass {command}"),
        code,
        part,
    );
}

pub(super) fn commands_work_with_rights_in_one_namespace(fleet: &mut Fleet) {
    fleet.kill_hub();
    fleet.start_hub();
    fleet.kubectl("member-2", "create ns tenant");
    fleet.apply("hub", TENANT);
    drop(fleet.account_of("hub", "tenant", "team"));
    for (command, code, part) in [
        ("wait tenant/app --timeout 2m", 0, "is ready"),
        ("status tenant/app", 0, "member-2"),
        ("status -n tenant", 0, "tenant/app"),
        ("status", 1, "add -n NAMESPACE"),
        ("plan app", 1, "add -n NAMESPACE"),
        ("plan app -n tenant", 0, "is unchanged, with 1 object"),
        (
            "plan tenant/app",
            0,
            "can't show which clusters the policy picks",
        ),
        (
            "plan tenant/app -o json",
            0,
            "\"currentClusters\": [\n      \"member-2\"",
        ),
        (
            "plan tenant/app --set 'spec.resourceSelectors[0].name=d'",
            1,
            "This edit is held",
        ),
        (
            "plan tenant/app --set 'spec.resourceSelectors[0].kind=Typo'",
            1,
            "has no kind Typo",
        ),
        ("plan tenant/app --delete", 0, "delete   ConfigMap tenant/c"),
        (
            "diff app -n tenant",
            2,
            "all differences only with ReportDiff",
        ),
        (
            "diff tenant/app --cluster typo",
            2,
            "does not select cluster typo",
        ),
        (OWN_CREDENTIALS, 0, ""),
        ("run list tenant/app", 0, "there are no update runs"),
        (
            "run list tenant/typo",
            1,
            "there is no placement tenant/typo",
        ),
        ("rollback tenant/app", 1, "no earlier version is known"),
        (
            "recover tenant/app --cluster member-2",
            0,
            "nothing to decide",
        ),
        ("recover tenant/app --cluster typo", 1, "typo"),
    ] {
        as_tenant(fleet, command, code, part);
    }
    differences_come_from_a_current_status(fleet);
}

fn differences_come_from_a_current_status(fleet: &mut Fleet) {
    let report = r#"{"spec":{"strategy":{"applyStrategy":{"type":"ReportDiff"}}}}"#;
    fleet.kubectl(
        "hub",
        &format!("patch rp app -n tenant --type merge -p {report}"),
    );
    as_tenant(fleet, "wait tenant/app --timeout 2m", 0, "is ready");
    as_tenant(
        fleet,
        "diff tenant/app",
        0,
        "this is the last report of each cluster",
    );

    fleet.kill_hub();
    fleet.kubectl(
        "hub",
        r#"patch cm c -n tenant --type merge -p {"data":{"k":"2"}}"#,
    );
    as_tenant(fleet, "diff tenant/app", 2, "the comparison is incomplete");
    as_tenant(fleet, OWN_CREDENTIALS, 1, "+  k: \"2\"");
    as_tenant(fleet, "plan tenant/app", 0, "Version 1 is new");
    as_tenant(fleet, "wait tenant/app --timeout 3", 3, "is not ready");

    fleet.start_hub();
    as_tenant(fleet, "wait tenant/app --timeout 2m", 0, "is ready");
    as_tenant(fleet, "diff tenant/app", 1, "+/data/k: 2");
    fleet.kubectl("hub", "delete rp app -n tenant --wait=false");
    eventually("the placement is gone", || {
        fleet.get("hub", "rp app -n tenant", "{.kind}").is_empty()
    });
}
