//! The rights of an envelope's author decide whether its Roles and quotas are placed.

use windlass_tests::place::{App, config_map, has_all};
use windlass_tests::{Fleet, Group, eventually, root, scenarios};

const MEMBER: &str = "member-1";
const POLICY: &str = "validatingadmissionpolicybinding windlass-envelope-authors";
const TENANT: &str = "
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: tenant}, rules: [
  {apiGroups: [placement.kubernetes-fleet.io], resources: [resourceenvelopes], verbs: ['*']},
  {apiGroups: [rbac.authorization.k8s.io], resources: [roles, rolebindings], verbs: [create, update]},
  {apiGroups: [rbac.authorization.k8s.io], resources: [clusterroles], resourceNames: [view], verbs: [bind]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: tenant},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: tenant},
  subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: tenant}]}";
const ROLE: &str = "{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: r, namespace: $NS}, rules: []}";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { || set_up("authors", &[]);
        administrator_places_a_quota_and_a_role_that_a_tenant_can_not_change,
        tenant_needs_the_rights_for_what_it_writes,
        envelope_from_a_gap_in_the_policy_needs_a_confirmation,
    };
    let flagged = scenarios! { || set_up("authors-flag", &["--allowed-in-namespaced-placements=rbac"]);
        flag_still_frees_every_tenant,
    };
    vec![list.build(), flagged.build()]
}

fn set_up(suite: &str, flags: &[&str]) -> Fleet {
    let mut fleet = Fleet::real(suite, 1);
    fleet.apply("hub", &fleet.windlass(&["crds"]).unwrap());
    fleet.kubectl(
        "hub",
        "wait --for=condition=Established crd --all --timeout=30s",
    );
    fleet.start_hub_with(flags);
    fleet.join(MEMBER);
    fleet.apply("hub", TENANT);
    eventually("the hub relies on the policy", || !code(&fleet).is_empty());
    fleet
}

fn code(fleet: &Fleet) -> String {
    fleet.get(
        "hub",
        "cm windlass-envelope-authors -n fleet-system",
        "{.data.code}",
    )
}

fn quota(pods: u32) -> String {
    format!(
        "{{apiVersion: v1, kind: ResourceQuota, metadata: {{name: q, namespace: $NS}}, spec: {{hard: {{pods: '{pods}'}}}}}}"
    )
}

fn binding(role: &str) -> String {
    format!("{{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {{name: b, namespace: $NS}},
        roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {role}}}}}")
}

fn envelope(name: &str, objects: &[&str]) -> String {
    let data = Vec::from_iter(
        objects
            .iter()
            .enumerate()
            .map(|(at, it)| format!("o{at}: {it}")),
    )
    .join(", ");
    format!(
        "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ResourceEnvelope, metadata: {{name: {name}, namespace: $NS}}, data: {{{data}}}}}"
    )
}

fn as_tenant(app: App<'_>, envelope: &str) -> Result<String, String> {
    app.fleet.try_kubectl(
        "hub",
        "apply --server-side --force-conflicts --as=tenant -f -",
        Some(&app.text(&[envelope])),
    )
}

fn pods(app: App<'_>) -> String {
    app.on(MEMBER, "quota q", "{.spec.hard.pods}")
}

fn administrator_places_a_quota_and_a_role_that_a_tenant_can_not_change(fleet: &Fleet) {
    let app = App::new(fleet, "limited");
    app.select(&[&envelope("limits", &[&quota(5), ROLE, &binding("edit")])]);
    app.wait();
    assert_eq!(
        (
            pods(app),
            app.on(MEMBER, "rolebinding b", "{.roleRef.name}")
        ),
        ("5".into(), "edit".into())
    );
    has_all(
        &as_tenant(app, &envelope("limits", &[&quota(500)])).unwrap_err(),
        &["windlass-envelope-authors"],
    );
    for args in [
        "delete resourceenvelope limits",
        "delete resourceenvelopes --all",
        "label resourceenvelope limits windlass.dev/app=mine",
        r#"patch resourceenvelope limits --type=json -p [{"op":"replace","path":"/data","value":{"a":{}}}]"#,
    ] {
        let refused = fleet.try_kubectl("hub", &format!("{args} -n limited --as=tenant"), None);
        has_all(&refused.unwrap_err(), &["needs the right to"]);
    }
    app.select(&[&envelope("limits", &[&quota(6)])]);
    app.wait();
    assert_eq!(pods(app), "6");
    // Pod security can't be checked that way.
    let host = windlass_tests::place::deployment("web", "", "hostNetwork: true,");
    app.select(&[&envelope("limits", &[&quota(7), &host])]);
    app.says("hostNetwork");
}

fn tenant_needs_the_rights_for_what_it_writes(fleet: &Fleet) {
    let app = App::new(fleet, "rights");
    app.select(&[]);
    for (object, right) in [
        (ROLE, "escalate"),
        (&binding("cluster-admin"), "bind their roles"),
        (&quota(1), "ResourceQuota"),
    ] {
        has_all(
            &as_tenant(app, &envelope("mine", &[object])).unwrap_err(),
            &[right],
        );
    }
    as_tenant(
        app,
        &envelope("mine", &[&binding("view"), &config_map("a", "1")]),
    )
    .unwrap();
    app.wait();
    assert_eq!(app.on(MEMBER, "rolebinding b", "{.roleRef.name}"), "view");
    // The hub doesn't take the mark from a tenant, and the policy knows the kinds by the same words as the hub.
    let forged = envelope(
        "forged",
        &[&quota(1).replace("apiVersion: v1", "apiVersion: /v1")],
    );
    as_tenant(
        app,
        &forged.replace(
            "name: forged",
            "name: forged, annotations: {windlass.dev/author-checked: 'true'}",
        ),
    )
    .unwrap();
    app.says("can't place a ResourceQuota");
}

fn envelope_from_a_gap_in_the_policy_needs_a_confirmation(fleet: &Fleet) {
    let (checked, planted) = (App::new(fleet, "checked"), App::new(fleet, "planted"));
    checked.select(&[&envelope("limits", &[&quota(5)])]);
    planted.select(&[]);
    checked.wait();
    let earlier = code(fleet);
    fleet.kubectl("hub", &format!("delete {POLICY}"));
    let confirmed = format!("name: mine, annotations: {{windlass.dev/confirmed: '{earlier}'}}");
    let mine = envelope("mine", &[&quota(500)]).replace("name: mine", &confirmed);
    eventually("nothing stops the tenant", || {
        code(fleet).is_empty() && as_tenant(planted, &mine).is_ok()
    });
    planted.says("can't place a ResourceQuota");
    fleet.kubectl(
        "hub",
        &format!(
            "apply --server-side -k {}",
            root().join("deploy/guard-rails").display()
        ),
    );
    planted.says("is older than the check of its author's rights");
    let annotate = format!(
        "annotate --overwrite resourceenvelope mine -n planted windlass.dev/confirmed={}",
        code(fleet)
    );
    planted.says(&annotate);
    fleet
        .try_kubectl("hub", &format!("{annotate} --as=tenant"), None)
        .unwrap_err();
    assert_eq!(pods(planted), "");
    fleet.kubectl("hub", &annotate);
    planted.wait();
    checked.wait();
    assert_eq!((pods(planted), checked.index()), ("500".into(), "0".into()));
}

fn flag_still_frees_every_tenant(fleet: &Fleet) {
    let app = App::new(fleet, "free");
    app.select(&[]);
    as_tenant(app, &envelope("mine", &[ROLE])).unwrap();
    app.wait();
    assert_eq!(app.on(MEMBER, "role r", "{.metadata.name}"), "r");
    as_tenant(app, &envelope("mine", &[&quota(1)])).unwrap_err();
}
