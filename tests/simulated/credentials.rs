//! Credential providers and short-lived tokens. The suite also runs on real control planes.

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::ByteString;
use serde_json::Value;
use windlass_tests::metrics::sum;
use windlass_tests::place::has_all;
use windlass_tests::provider::Provider;
use windlass_tests::shop::{PICK_ONE, Shop};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

/// On a tie, PickN chooses the last name.
const HOME: &str = "member-2";
const PROVIDER: &str = "--credential-provider cloud --subject system:serviceaccount:default:hub";
const READER: &str = "
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: reader},
 rules: [{apiGroups: ['*'], resources: ['*'], verbs: [get]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: reader},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: reader},
 subjects: [{kind: ServiceAccount, name: hub, namespace: default}]}
";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! {
        a_provider_replaces_a_token_only_if_it_works,
        a_failing_provider_starts_no_failover,
        a_short_lived_token_stays_one_and_is_renewed_early,
    };
    vec![list.build()]
}

fn with_provider(suite: &str, members: &[&str]) -> (Fleet, Provider) {
    let mut fleet = fleets::with_crds(suite, members.len());
    let provider = Provider::new(&fleet, "${MEMBER-CLUSTER-NAME}");
    for member in members {
        provider.issue(member, Some(&Provider::identity(&fleet, member, "hub")));
    }
    fleet.start_hub_with(&[&provider.flag()]);
    (fleet, provider)
}

fn run(fleet: &Fleet, command: &str, member: &str) -> Result<String, String> {
    let [hub, own] = ["hub", member].map(|it| fleet.kubeconfig(it).display().to_string());
    let line = format!("{command} --hub-kubeconfig {hub} --member-kubeconfig {own}");
    fleet.windlass(&Vec::from_iter(line.split_whitespace()))
}

fn join(fleet: &Fleet, member: &str, flags: &str) -> Result<String, String> {
    run(fleet, &format!("join {member} {flags}"), member)
}

fn secret(fleet: &Fleet, member: &str, path: &str) -> String {
    let name = windlass_api::names::credentials_secret(member);
    fleet.get("hub", &format!("secret {name} -n fleet-system"), path)
}

fn stored(fleet: &Fleet, member: &str) -> Value {
    let bytes: ByteString =
        serde_json::from_value(secret(fleet, member, "{.data.kubeconfig}").into()).unwrap();
    serde_json::from_slice(&bytes.0).unwrap()
}

fn stored_user(fleet: &Fleet, member: &str) -> Value {
    stored(fleet, member)["users"][0]["user"].take()
}

fn subjects(fleet: &Fleet, member: &str) -> String {
    fleet.get(
        member,
        "clusterrolebinding windlass-hub",
        "{.subjects[*].name}",
    )
}

fn has_account(fleet: &Fleet, member: &str) -> bool {
    !fleet
        .get(member, "sa windlass-hub -n fleet-system", "{.kind}")
        .is_empty()
}

fn a_provider_replaces_a_token_only_if_it_works() {
    const MEMBER: &str = "member-1";
    let (fleet, provider) = with_provider("provider-join", &[MEMBER]);
    fleets::join(&fleet, &[MEMBER]);
    let token = stored_user(&fleet, MEMBER);
    // A repaired program counts at once.
    provider.issue(MEMBER, None);
    has_all(
        &join(&fleet, MEMBER, PROVIDER).unwrap_err(),
        &["status.token"],
    );
    fleet.await_reason(MEMBER, "CredentialsValid", "CredentialsValid");
    provider.issue(MEMBER, Some(&Provider::identity(&fleet, MEMBER, "hub")));
    for (flags, why) in [
        (
            "--credential-provider typo --subject a",
            "is not configured",
        ),
        (
            "--credential-provider elsewhere --subject a",
            "does not allow this server",
        ),
        (
            "--credential-provider cloud --subject somebody-else",
            "has no rights on the cluster",
        ),
    ] {
        has_all(
            &join(&fleet, MEMBER, flags).unwrap_err(),
            &[why, "earlier credentials again"],
        );
        fleet.await_reason(MEMBER, "CredentialsValid", "CredentialsValid");
        assert_eq!(stored_user(&fleet, MEMBER), token);
        assert_eq!(subjects(&fleet, MEMBER), "windlass-hub");
    }
    // A user who may only read does not pass.
    fleet.apply(MEMBER, READER);
    let said = join(&fleet, MEMBER, "--credential-provider cloud --subject typo");
    has_all(&said.unwrap_err(), &["may read the cluster"]);
    fleet.kubectl(MEMBER, "delete clusterrolebinding reader");
    for flags in [
        &format!("{PROVIDER} --credential-provider-config a=kept"),
        PROVIDER,
        "",
    ] {
        has_all(
            &join(&fleet, MEMBER, flags).unwrap(),
            &["credential provider cloud"],
        );
        assert_eq!(stored_user(&fleet, MEMBER), serde_json::json!({}));
        assert_eq!(
            subjects(&fleet, MEMBER),
            "system:serviceaccount:default:hub"
        );
        assert!(!has_account(&fleet, MEMBER));
        has_all(&stored(&fleet, MEMBER).to_string(), &["kept"]);
    }
    let said = join(&fleet, MEMBER, "--credential-provider cloud --subject typo");
    has_all(
        &said.unwrap_err(),
        &["has no rights", "earlier credentials again"],
    );
    assert_eq!(
        subjects(&fleet, MEMBER),
        "system:serviceaccount:default:hub"
    );
    let shop = Shop {
        fleet: &fleet,
        name: "shop",
    };
    shop.make_room(&[MEMBER]);
    shop.set_class("");
    shop.deploy("hub", 1, "web:1", false);
    shop.place(PICK_ONE, "");
    shop.wait_for("Ready", "True");
    let metrics = fleet.http("/metrics").unwrap();
    assert!(sum(&metrics, "windlass_credential_provider_runs_total") > 0.0);
    assert!(!metrics.contains("windlass_member_token_expiry_timestamp_seconds{"));
    run(&fleet, "diff shop", MEMBER).unwrap();

    join(&fleet, MEMBER, "--short-lived-token").unwrap();
    fleet.await_reason(MEMBER, "CredentialsValid", "CredentialsValid");
    assert_eq!(subjects(&fleet, MEMBER), "windlass-hub");
    join(&fleet, MEMBER, PROVIDER).unwrap();
    fleet.leave(MEMBER, &[]).unwrap();
    eventually("the rights are gone", || {
        subjects(&fleet, MEMBER).is_empty()
    });
    assert_eq!(shop.field(MEMBER, "{.spec.replicas}"), "1");
}

fn a_failing_provider_starts_no_failover() {
    let members = ["member-1", HOME];
    let (fleet, provider) = with_provider("provider-failover", &members);
    for member in members {
        join(&fleet, member, PROVIDER).unwrap();
    }
    let shop = Shop {
        fleet: &fleet,
        name: "shop",
    };
    shop.make_room(&members);
    shop.set_class("failover: {after: 1s}");
    shop.deploy("hub", 1, "web:1", false);
    shop.place(PICK_ONE, "");
    shop.wait_for("Ready", "True");

    for token in [None, Some("one-that-the-cluster-rejects")] {
        provider.issue(HOME, token);
        fleet.await_reason(HOME, "FailoverAllowed", "CredentialsInvalid");
        eventually("the placement says why it stays", || {
            shop.wait_for("Failover", "False Waiting")
                .contains("while its credentials are invalid")
        });
        assert_eq!(shop.field("member-1", "{.kind}"), "");
        provider.issue(HOME, Some(&Provider::identity(&fleet, HOME, "hub")));
        fleet.await_reason(HOME, "CredentialsValid", "ProviderTokenAccepted");
        fleet.await_reason(HOME, "FailoverAllowed", "");
    }
    assert!(!fleet.log().contains("one-that-the-cluster-rejects"));
    fleet.control("stop", HOME);
    eventually("a real outage fails over", || {
        shop.field("member-1", "{.kind}") == "Deployment"
    });
}

fn a_short_lived_token_stays_one_and_is_renewed_early() {
    let mut fleet = fleets::with_crds("short-lived", 2);
    fleet.start_hub();
    fleet.join_with("member-1", &["--short-lived-token"]);
    fleet.join("member-1");
    fleet.join_pull(HOME, &["--short-lived-token"]);
    fleet.join_pull(HOME, &[]);
    #[allow(clippy::disallowed_methods, reason = "the hub runs on the real clock")]
    let now = Timestamp::now();
    let hours = |metric: &str, member: &str| {
        let metrics = fleet.http("/metrics").unwrap();
        let series =
            format!("windlass_member_token_{metric}_timestamp_seconds{{cluster=\"{member}\"}} ");
        let second: i64 = metrics
            .lines()
            .find_map(|line| line.strip_prefix(&series))?
            .parse()
            .ok()?;
        Some((second - now.as_second() + 1800) / 3600)
    };
    for member in ["member-1", HOME] {
        eventually(&format!("the token of {member} is for a day"), || {
            [hours("renewal", member), hours("expiry", member)] == [Some(6), Some(24)]
        });
    }
    let before = stored_user(&fleet, "member-1");
    let [issued, expires] = [-7, 17].map(|hours| now + SignedDuration::from_hours(hours));
    let name = windlass_api::names::credentials_secret("member-1");
    let aged = format!("windlass.dev/token-issued={issued} windlass.dev/token-expires={expires}");
    fleet.kubectl(
        "hub",
        &format!("annotate --overwrite secret {name} -n fleet-system {aged}"),
    );
    eventually("the hub has another token for a day", || {
        stored_user(&fleet, "member-1") != before && hours("expiry", "member-1") == Some(24)
    });
}
