//! A forgotten flag, a forgotten file or a mistyped name changes nothing.

use windlass_tests::place::{App, NAMESPACE, config_map, deployment, has_all};
use windlass_tests::{Fleet, eventually};

use super::{MEMBERS, exists};

const PLACEMENT: &str =
    "{apiVersion: placement.kubernetes-fleet.io/v1beta1, kind: ClusterResourcePlacement,
    metadata: {name: $NS}, spec: {policy: {placementType: PickAll}}}";

pub(super) fn app_keeps_its_flags_for_clusters_and_namespaces(fleet: &Fleet) {
    let app = App::new(fleet, "forgetful");
    let map = |value: &str| config_map("a", value).replace(", namespace: $NS", "");
    let flags = "--clusters env=prod --default-namespace $NS --create-namespace";
    app.try_place(&[&map("1"), PLACEMENT], flags).unwrap();
    for command in ["place -f $NS.yaml --dry-run", "plan -f $NS.yaml"] {
        let printed = app.run(&format!("windlass {command}")).unwrap();
        has_all(&printed, &["Version 0 is unchanged", "keeps the clusters"]);
    }
    let printed = app.try_place(&[&map("2"), PLACEMENT], "").unwrap();
    has_all(
        &printed,
        &["keeps the clusters that earlier flags have chosen"],
    );
    assert_eq!(
        MEMBERS.map(|it| app.on(it, "cm a", "{.data.key}")),
        ["2", ""]
    );
    let moved = app.try_place(&[&map("2"), PLACEMENT], "--default-namespace default");
    has_all(
        &moved.unwrap_err(),
        &[
            "drops ConfigMap forgetful/a",
            "in namespace default instead of forgetful",
        ],
    );
}

pub(super) fn only_configuration_that_was_replaced_goes_without_prune(fleet: &Fleet) {
    let app = App::new(fleet, "partial");
    let service = "{apiVersion: v1, kind: Service, metadata: {name: db, namespace: $NS},
        spec: {type: ExternalName, externalName: db.example.com}}";
    let place = |hash: &str, more: &[&str], flags: &str| {
        let name = format!("settings-{hash}");
        let web = deployment(
            "web",
            "",
            &format!("volumes: [{{name: v, configMap: {{name: {name}}}}}],"),
        );
        app.try_place(
            &[&[NAMESPACE, &web, &config_map(&name, "1")], more].concat(),
            flags,
        )
    };
    let rest = [service, &config_map("unused", "1")];
    place("a", &rest, "").unwrap();
    has_all(
        &place("b", &rest, "").unwrap(),
        &["This version drops ConfigMap partial/settings-a\n"],
    );
    has_all(
        &place("b", &[], "").unwrap_err(),
        &["drops ConfigMap partial/unused, Service partial/db. Nothing was changed"],
    );
    assert_eq!(app.index(), "1");
    has_all(
        &place("c", &[], "--prune").unwrap(),
        &["drops ConfigMap partial/settings-b, ConfigMap partial/unused, Service partial/db"],
    );
    eventually("they are gone", || {
        !exists(fleet, "member-1", "service db -n partial")
    });
}

pub(super) fn new_app_with_the_workload_of_another_must_name_its_clusters(fleet: &Fleet) {
    let web = deployment("web", "", "");
    let (packed, selected) = (App::new(fleet, "canary"), App::new(fleet, "on-hub"));
    packed.place(&[&web], "--clusters env=prod");
    selected.select(&[&web]);
    selected.wait();
    selected.write(&[NAMESPACE, &web]);
    for (app, flags) in [
        (packed, ""),
        (packed, "--dry-run"),
        (packed, "--prune"),
        (selected, ""),
    ] {
        let refused = app.run(&format!("windlass place shopp -f $NS.yaml {flags}"));
        let cause = format!(
            "ClusterResourcePlacement {0} already has Deployment {0}/web",
            app.name
        );
        has_all(&refused.unwrap_err(), &[&cause, "--clusters"]);
    }
    assert!(!exists(fleet, "hub", "crp shopp"));
    let preview = |flags| {
        packed.run(&format!(
            "windlass place shopp -f $NS.yaml --dry-run {flags}"
        ))
    };
    preview("--cluster-names member-2").unwrap();
    let everywhere = preview("--set spec.policy.placementType=PickAll");
    // In pull mode, the preview can't read the other app's objects on the cluster.
    assert_eq!(everywhere.is_ok(), windlass_tests::is_pull());
    has_all(&everywhere.unwrap_or_else(|it| it), &["would be new"]);

    let api = deployment("api", "", "").replace(", namespace: $NS", "");
    let tenant = App::new(fleet, "api");
    tenant
        .try_place(&[&api], "-n on-hub --clusters env=prod")
        .unwrap();
    for command in ["api", "apj -n on-hub"] {
        let refused = tenant.run(&format!("windlass place {command} -f $NS.yaml"));
        has_all(
            &refused.unwrap_err(),
            &["already has Deployment on-hub/api"],
        );
    }
}
