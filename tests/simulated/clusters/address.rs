//! The address at which the hub reaches a member, and a `join` that fails.

use std::net::TcpListener;

use serde_json::{Value, json};
use windlass_tests::charts::{Reply, Web};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

use super::identity::join_as;
use super::{condition, stored};

const MEMBER: &str = "member-1";

pub(super) fn tests() -> Group {
    let list = scenarios! {
        server_address_persists_until_a_join_overrides_it,
        a_failed_join_removes_only_an_account_that_it_created,
        join_warns_about_loopback_if_the_hub_runs_in_a_pod,
    };
    list.build()
}

fn join(fleet: &Fleet, flags: &str) -> Result<String, String> {
    join_as(fleet, MEMBER, MEMBER, flags)
}

fn server_of(kubeconfig: &Value) -> String {
    let server = kubeconfig["clusters"][0]["cluster"]["server"].as_str();
    server.unwrap().to_owned()
}

fn server_address_persists_until_a_join_overrides_it() {
    let mut fleet = fleets::with_crds("address", 1);
    fleet.start_hub();
    let other = fleet.forwarded(MEMBER);
    let authority = fleet.tls_of(MEMBER).authority;
    let new_authority = format!("--certificate-authority {}", authority.display());
    for flags in [format!("--server {other}"), String::new(), new_authority] {
        let said = join(&fleet, &flags).unwrap();
        assert!(!said.contains("untested"), "{said}");
        assert_eq!(server_of(&stored(&fleet, MEMBER)), other);
    }
    eventually("the hub reaches the cluster", || {
        condition(&fleet, MEMBER, "Healthy", "status") == "True"
    });
    fleet.kill_hub();
    let closed = TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap();
    let said = join(&fleet, &format!("--server {closed}")).unwrap();
    assert!(said.contains("credentials are untested"), "{said}");
    assert_eq!(
        server_of(&stored(&fleet, MEMBER)),
        format!("https://{closed}")
    );
}

fn a_failed_join_removes_only_an_account_that_it_created() {
    let fleet = fleets::with_crds("failed-join", 1);
    let account = || {
        [
            "clusterrole windlass-hub",
            "clusterrolebinding windlass-hub",
            "sa windlass-hub -n fleet-system",
            "appliedwork windlass-hub",
        ]
        .map(|what| !fleet.get(MEMBER, what, "{.metadata.uid}").is_empty())
    };
    // A proxy that accepts only its own tokens.
    let proxy = Web::start();
    let path = "/apis/placement.kubernetes-fleet.io/v1beta1/appliedworks";
    proxy.reply(path, Reply::status(401));
    let behind_proxy = format!("--server {}", proxy.url());

    let error = join(&fleet, &behind_proxy).unwrap_err();
    for words in ["rejected the new token", "--server", "is removed"] {
        assert!(error.contains(words), "{error}");
    }
    assert!(!error.contains("kubeconfig's credentials"), "{error}");
    eventually("the account is gone", || account() == [false; 4]);
    assert_eq!(fleet.get("hub", "cluster member-1", "{.kind}"), "");

    join(&fleet, "").unwrap();
    let before = stored(&fleet, MEMBER);
    let error = join(&fleet, &behind_proxy).unwrap_err();
    assert!(!error.contains("is removed"), "{error}");
    assert_eq!((account(), stored(&fleet, MEMBER)), ([true; 4], before));
}

fn join_warns_about_loopback_if_the_hub_runs_in_a_pod() {
    let fleet = fleets::with_crds("loopback", 1);
    let warns = || {
        join(&fleet, "--quiet")
            .unwrap()
            .contains("is a loopback address")
    };
    assert!(!warns());
    let labels = json!({"app": "hub"});
    let hub = json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": "windlass-hub", "namespace": "fleet-system"},
        "spec": {"selector": {"matchLabels": labels},
                 "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "i"}]}}}});
    fleet.apply("hub", &hub.to_string());
    assert!(warns());
}
