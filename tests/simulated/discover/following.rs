//! Sources that need credential providers, and sources whose address changes.

use k8s_openapi::ByteString;
use serde_json::{Value, json};
use windlass_tests::discover::argo_secret;
use windlass_tests::place::has_all;
use windlass_tests::provider::Provider;
use windlass_tests::{Fleet, Group, fleets, scenarios};

use super::{empty_fleet, members, start};

pub(super) fn tests() -> Vec<Group> {
    let list = scenarios! {
        a_new_address_is_followed_only_with_the_stored_authority_and_uid,
        an_address_with_another_path_is_not_followed,
        profiles_and_cloud_entries_join_through_providers_and_are_published,
        a_cloud_entry_is_imported_with_the_users_own_context,
    };
    vec![list.build()]
}

pub(super) fn put_entry(fleet: &Fleet, name: &str, server: &str, config: &Value) {
    let entries = [
        ("name", name),
        ("server", server),
        ("config", &config.to_string()),
    ];
    fleet.apply("hub", &argo_secret(name, &entries));
}

fn secret_of(name: &str) -> String {
    format!(
        "secret {} -n fleet-system",
        windlass_api::names::credentials_secret(name)
    )
}

pub(super) fn stored_config(fleet: &Fleet, name: &str) -> Value {
    let encoded = fleet.get("hub", &secret_of(name), "{.data.kubeconfig}");
    let bytes: ByteString = serde_json::from_value(encoded.into()).unwrap();
    serde_json::from_slice(&bytes.0).unwrap()
}

fn store_config(fleet: &Fleet, name: &str, config: &Value) {
    let patch = json!({ "data": { "kubeconfig": ByteString(config.to_string().into_bytes()) } });
    fleet.kubectl(
        "hub",
        &format!("patch {} --type=merge -p {patch}", secret_of(name)),
    );
}

fn stored_server(fleet: &Fleet, name: &str) -> String {
    stored_config(fleet, name)["clusters"][0]["cluster"]["server"]
        .as_str()
        .unwrap()
        .to_owned()
}

fn a_new_address_is_followed_only_with_the_stored_authority_and_uid() {
    let fleet = empty_fleet("discover-address", 2);
    let (first, config) = fleet.argo_access("member-1");
    put_entry(&fleet, "east", &first, &config);
    let _process = start(&fleet, "--from argo-cd");
    fleet.await_reason("east", "Discovered", "SourceFound");

    let second = fleet.forwarded("member-1");
    put_entry(&fleet, "east", &second, &config);
    has_all(
        &fleet.await_source_event("hub", "east", "AddressFollowed"),
        &[&first, &second],
    );
    assert_eq!(stored_server(&fleet, "east"), second);
    fleet.await_discover("the hub uses the new address", || {
        fleet
            .get("hub", "membercluster east", "{.status.properties}")
            .contains(&second)
    });
    put_entry(&fleet, "east", &first, &config);
    fleet.await_discover("the hub follows the source back", || {
        stored_server(&fleet, "east") == first
    });

    let (other, its_config) = fleet.argo_access("member-2");
    put_entry(&fleet, "east", &other, &its_config);
    fleet.await_reason("east", "Discovered", "ClusterChanged");

    // The source's own certificate authority is right, but the stored one decides.
    let mut stored = stored_config(&fleet, "east");
    let other_authority =
        fleet.admin_config("member-2")["clusters"][0]["cluster"]["certificate-authority-data"]
            .take();
    let authority = &mut stored["clusters"][0]["cluster"]["certificate-authority-data"];
    *authority = if *authority == other_authority {
        Value::Null
    } else {
        other_authority
    };
    store_config(&fleet, "east", &stored);
    put_entry(&fleet, "east", &second, &config);
    fleet.await_reason("east", "Discovered", "AddressChanged");
    has_all(
        &fleet.await_source_event("hub", "east", "AddressChanged"),
        &[&first, &second, "windlass join east"],
    );
    assert_eq!(stored_server(&fleet, "east"), first);
}

fn an_address_with_another_path_is_not_followed() {
    let fleet = empty_fleet("discover-path", 1);
    let (first, config) = fleet.argo_access("member-1");
    put_entry(&fleet, "east", &first, &config);
    let _process = start(&fleet, "--from argo-cd");
    fleet.await_reason("east", "Discovered", "SourceFound");
    let (mut stored, with_path) = (stored_config(&fleet, "east"), format!("{first}/clusters/a"));
    stored["clusters"][0]["cluster"]["server"] = json!(with_path);
    store_config(&fleet, "east", &stored);
    put_entry(&fleet, "east", &fleet.forwarded("member-1"), &config);
    has_all(
        &fleet.await_source_event("hub", "east", "AddressChanged"),
        &["another path"],
    );
    assert_eq!(stored_server(&fleet, "east"), with_path);
}

fn install_profiles(fleet: &Fleet) {
    let schema = json!({ "openAPIV3Schema": { "type": "object", "x-kubernetes-preserve-unknown-fields": true } });
    let version = json!({ "name": "v1alpha1", "served": true, "storage": true, "schema": schema,
                          "subresources": { "status": {} } });
    let crd = json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": { "name": "clusterprofiles.multicluster.x-k8s.io" },
        "spec": { "group": "multicluster.x-k8s.io", "scope": "Namespaced", "versions": [version],
                  "names": { "kind": "ClusterProfile", "plural": "clusterprofiles", "singular": "clusterprofile" } },
    });
    fleet.apply("hub", &crd.to_string());
    fleet.kubectl(
        "hub",
        "wait --for=condition=Established crd/clusterprofiles.multicluster.x-k8s.io",
    );
}

fn put_profile(fleet: &Fleet, name: &str, provider: &str, cluster: &Value) {
    let profile = json!({
        "apiVersion": "multicluster.x-k8s.io/v1alpha1", "kind": "ClusterProfile",
        "metadata": { "name": name, "namespace": "argocd" }, "spec": { "clusterManager": { "name": "other" } },
    });
    fleet.apply("hub", &profile.to_string());
    let status =
        json!({ "status": { "accessProviders": [{ "name": provider, "cluster": cluster }] } });
    fleet.kubectl(
        "hub",
        &format!(
            "patch clusterprofile {name} -n argocd --subresource=status --type=merge -p {status}"
        ),
    );
}

fn profiles_and_cloud_entries_join_through_providers_and_are_published() {
    let mut fleet = fleets::with_crds("discover-providers", 2);
    let provider = Provider::new(&fleet, "${CONFIG-KEY-clusterName}");
    for member in ["member-1", "member-2"] {
        provider.issue(member, Some(&Provider::identity(&fleet, member, "cloud")));
        let binding = json!({
            "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding", "metadata": { "name": "cloud" },
            "roleRef": { "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin" },
            "subjects": [{ "kind": "ServiceAccount", "name": "cloud", "namespace": "default" }],
        });
        fleet.apply(member, &binding.to_string());
    }
    install_profiles(&fleet);
    fleet.start_hub_with(&[&provider.flag()]);
    drop(fleet.install_discover());
    let flags = format!("{} --subject ServiceAccount:default/cloud", provider.flag());
    let _profiles = start(&fleet, &format!("--from cluster-profile -n argocd {flags}"));
    let _argo_cd = start(&fleet, &format!("--from argo-cd {flags}"));

    let mut cluster = fleet.admin_config("member-1")["clusters"][0]["cluster"].take();
    let settings = json!({ "name": "client.authentication.k8s.io/exec", "extension": { "clusterName": "member-1" } });
    cluster["extensions"] = json!([settings]);
    for (name, provider, why) in [
        ("a", "unknown", "add one of them"),
        ("b", "elsewhere", "does not allow this server"),
    ] {
        put_profile(&fleet, name, provider, &cluster);
        has_all(
            &fleet.await_source_event("hub", name, "ProviderRefused"),
            &[why],
        );
    }
    put_profile(&fleet, "east", "cloud", &cluster);
    let (server, config) = fleet.argo_access("member-2");
    let tls = json!({ "caData": config["tlsClientConfig"]["caData"] });
    put_entry(
        &fleet,
        "west",
        &server,
        &json!({ "tlsClientConfig": tls, "awsAuthConfig": { "clusterName": "member-2" } }),
    );
    for name in ["east", "west"] {
        fleet.await_reason(name, "CredentialsValid", "ProviderTokenAccepted");
    }
    assert_eq!(members(&fleet), "east west");

    let published = |path| fleet.get("hub", "clusterprofile east -n fleet-system", path);
    fleet.await_discover("the hub publishes the cluster", || {
        published("{.status.accessProviders[*].name}") == "KubeFleet cloud"
    });
    has_all(
        &published("{.status.accessProviders[1].cluster}"),
        &["certificate-authority-data", "clusterName"],
    );
    has_all(
        &published("{.status.properties[*].name}"),
        &["kubernetes-fleet.io/node-count"],
    );
    has_all(
        &published("{.status.conditions[*].type}"),
        &["ControlPlaneHealthy", "Joined"],
    );
}

fn a_cloud_entry_is_imported_with_the_users_own_context() {
    let fleet = empty_fleet("discover-cloud", 1);
    let (server, config) = fleet.argo_access("member-1");
    let exec = json!({ "command": "argocd-k8s-auth", "args": ["gcp"], "apiVersion": "client.authentication.k8s.io/v1beta1" });
    let tls = json!({ "caData": config["tlsClientConfig"]["caData"] });
    put_entry(
        &fleet,
        "east",
        &server,
        &json!({ "tlsClientConfig": tls, "execProviderConfig": exec }),
    );
    let import = |kubeconfig: &str| {
        let file = fleet.kubeconfig(kubeconfig).display().to_string();
        fleet.windlass(&[
            "discover",
            "--once",
            "--from=argo-cd",
            "--hub-kubeconfig",
            &file,
        ])
    };
    has_all(&import("hub").unwrap_err(), &["gke-gcloud-auth-plugin"]);

    let (mut both, mut member) = (fleet.admin_config("hub"), fleet.admin_config("member-1"));
    member["contexts"][0]["context"] = json!({ "cluster": "own", "user": "own" });
    for list in ["clusters", "users", "contexts"] {
        member[list][0]["name"] = json!("own");
        both[list]
            .as_array_mut()
            .unwrap()
            .push(member[list][0].take());
    }
    std::fs::write(fleet.kubeconfig("both"), both.to_string()).unwrap();
    has_all(&import("both").unwrap(), &["joined"]);
    assert_eq!(members(&fleet), "east");
}
