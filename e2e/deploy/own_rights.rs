//! A guard rail narrows the RBAC rights of the hub's account.

use windlass_tests::{Fleet, eventually};

use super::ACCOUNT;

pub(super) fn guard_rail_confines_the_hub_account_to_member_namespaces(fleet: &Fleet) {
    fleet.kubectl("hub", "create ns fleet-member-try");
    fleet.kubectl("hub", "create ns bystander");
    let role = |namespace: &str| {
        format!(
            "{{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {{name: try, \
             namespace: {namespace}}}, rules: []}}"
        )
    };
    let delete = |namespace: &str| {
        let args = format!("delete ns {namespace} --dry-run=server --as={ACCOUNT}");
        fleet.try_kubectl("hub", &args, None)
    };
    let create = |namespace: &str| {
        let args = format!("create --dry-run=server -f - --as={ACCOUNT}");
        fleet.try_kubectl("hub", &args, Some(&role(namespace)))
    };
    eventually("the guard rail is up", || {
        delete("bystander").is_err_and(|why| why.contains("fleet-member-*"))
    });
    assert!(create("bystander").unwrap_err().contains("fleet-member-*"));
    delete("fleet-member-try").unwrap();
    create("fleet-member-try").unwrap();
    fleet.kubectl("hub", "delete ns bystander fleet-member-try --wait=false");
}

pub(super) fn hub_account_deletes_only_the_placements_of_addons(fleet: &Fleet) {
    let addon = "{apiVersion: addons.windlass.dev/v1alpha1, kind: Addon, metadata: {name: try},
        spec: {chart: {repository: none, name: none}, namespace: try, placement: {ref: {name: none}}}}";
    fleet.apply("hub", addon);
    let uid = fleet.get("hub", "addons.addons.windlass.dev try", "{.metadata.uid}");
    let owner =
        format!("{{apiVersion: addons.windlass.dev/v1alpha1, kind: Addon, name: try, uid: {uid}}}");
    for (name, owners, is_allowed) in [
        ("try", "", false),
        ("try", &*owner, false),
        ("addon-try", "", false),
        ("addon-try", &*owner, true),
    ] {
        let placement = format!(
            "{{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacement,
              metadata: {{name: {name}, ownerReferences: [{owners}]}},
              spec: {{resourceSelectors: [{{group: '', version: v1, kind: Namespace, name: try}}]}}}}"
        );
        fleet.apply("hub", &placement);
        let delete = format!("delete crp {name} --dry-run=server --as={ACCOUNT}");
        match fleet.try_kubectl("hub", &delete, None) {
            Ok(_) => assert!(is_allowed, "{name} {owners}"),
            Err(why) => assert!(!is_allowed && why.contains("only those of Addons"), "{why}"),
        }
        fleet.kubectl("hub", &format!("delete crp {name}"));
    }
    fleet.kubectl("hub", "delete addons.addons.windlass.dev try");
}
