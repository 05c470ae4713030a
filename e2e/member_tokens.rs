//! The hub's tokens for a member that grants only short-lived ones. They don't expire, so the hub must end them.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use windlass_tests::{Fleet, Group, eventually, fleets, scenarios};

/// Limits the lifetime of tokens to one day.
const SHORT_TOKENS: (&str, &str) = (
    "WINDLASS_FLAGS_KUBE_APISERVER",
    "--service-account-max-token-expiration=24h",
);
const MEMBER: &str = "member-1";
const STORED: &str = "secret windlass-cluster-member-1 -n fleet-system";
const ISSUED: &str = "windlass.dev/token-issued";
const NARROW: &str = "[{apiGroups: [''], resources: [configmaps], verbs: ['*']}]";
/// The next hub need not wait for the Lease of one that has died.
const HUB_FLAGS: [&str; 1] = ["--leader-elect=false"];
/// The only token that releases up to `d42ee3e8` created.
const FIRST_SECRET: &str = "
{apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token,
 metadata: {name: windlass-hub-token, namespace: fleet-system,
            annotations: {kubernetes.io/service-account.name: windlass-hub}}}";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        a_token_is_replaced_after_45_days_and_revoked_after_90,
        a_restored_hub_continues_with_the_token_that_came_later,
        a_second_join_revokes_all_earlier_tokens,
        a_crash_after_any_write_leaves_the_hub_a_token,
        the_token_of_an_earlier_release_is_replaced,
        narrow_rights_of_an_earlier_release_are_reported_until_the_next_join,
        the_rights_to_secrets_end_with_the_last_token,
        leave_removes_all_tokens,
    };
    vec![list.build()]
}

fn set_up() -> Fleet {
    let mut fleet = fleets::install_crds(Fleet::real_with("member-tokens", 1, &[SHORT_TOKENS]));
    fleet.start_hub_with(&HUB_FLAGS);
    fleet
}

fn join(fleet: &Fleet, rights: &str) {
    let file = fleet.kubeconfig("hub").with_file_name("rights.yaml");
    std::fs::write(&file, rights).unwrap();
    let file = file.display().to_string();
    let rights = if rights == "all" { rights } else { &file };
    let flags = [
        "--short-lived-token=false",
        "--heartbeat-period-seconds=1",
        "--rights",
        rights,
    ];
    fleet.join_with(MEMBER, &flags);
    fleet.await_reason(MEMBER, "CredentialsValid", "CredentialsValid");
}

fn read(fleet: &Fleet, plane: &str, what: &str) -> Value {
    let text = fleet.kubectl(plane, &format!("get {what} -o json"));
    text.parse().unwrap()
}

fn decode(value: &Value) -> String {
    let bytes = BASE64_STANDARD.decode(value.as_str().unwrap_or_default());
    String::from_utf8(bytes.unwrap()).unwrap()
}

fn stored_kubeconfig(fleet: &Fleet) -> Value {
    let text = decode(&read(fleet, "hub", STORED)["data"]["kubeconfig"]);
    text.parse().unwrap()
}

fn stored(fleet: &Fleet) -> String {
    let token = &stored_kubeconfig(fleet)["users"][0]["user"]["token"];
    token.as_str().unwrap().to_owned()
}

/// Gives the hub a token that was issued some days ago, as a restore does.
fn store(fleet: &Fleet, token: &str, days: i64) {
    let mut config = stored_kubeconfig(fleet);
    config["users"][0]["user"]["token"] = json!(token);
    let patch = json!({
        "metadata": { "annotations": { ISSUED: before(windlass_cluster::clock::now(), days) } },
        "data": { "kubeconfig": BASE64_STANDARD.encode(config.to_string()) },
    });
    fleet.kubectl("hub", &format!("patch {STORED} --type=merge -p {patch}"));
}

fn before(time: Timestamp, days: i64) -> String {
    (time - SignedDuration::from_hours(24 * days)).to_string()
}

fn secrets(fleet: &Fleet) -> Vec<Value> {
    let list = read(fleet, MEMBER, "secrets -n fleet-system");
    list["items"].as_array().unwrap().clone()
}

fn tokens(fleet: &Fleet) -> Vec<String> {
    Vec::from_iter(secrets(fleet).iter().map(|it| decode(&it["data"]["token"])))
}

/// Lets days pass for all tokens. The hub's Secret is last, because it starts the renewal.
fn pass(fleet: &Fleet, days: i64) {
    let on_member = secrets(fleet).into_iter().map(|it| (MEMBER, it));
    for (plane, secret) in on_member.chain([("hub", read(fleet, "hub", STORED))]) {
        let name = secret["metadata"]["name"].as_str().unwrap();
        if let Some(issued) = secret["metadata"]["annotations"][ISSUED].as_str() {
            let issued = before(issued.parse().unwrap(), days);
            let annotate = format!("annotate --overwrite secret {name} -n fleet-system");
            fleet.kubectl(plane, &format!("{annotate} {ISSUED}={issued}"));
        }
    }
}

/// Waits until the hub has replaced a token, and returns the new one.
fn successor(fleet: &Fleet, old: &str) -> String {
    eventually("the hub has a new token", || stored(fleet) != old);
    stored(fleet)
}

/// Lets days pass, after which the hub must replace its token. Returns the old and the new one.
fn renew_after(fleet: &Fleet, days: i64) -> [String; 2] {
    let old = stored(fleet);
    pass(fleet, days);
    let new = successor(fleet, &old);
    [old, new]
}

fn try_with(fleet: &Fleet, token: &str, args: &str) -> Result<String, String> {
    let admin = std::fs::read_to_string(fleet.kubeconfig(MEMBER)).unwrap();
    let mut config: Value = windlass_files::yaml::read(&admin).unwrap();
    config["users"][0]["user"] = json!({ "token": token });
    std::fs::write(fleet.kubeconfig("holder"), config.to_string()).unwrap();
    fleet.try_kubectl("holder", args, None)
}

fn works(fleet: &Fleet, token: &str) -> bool {
    try_with(fleet, token, "get --raw /api/v1/nodes").is_ok()
}

/// The member has exactly these tokens, and accepts them.
#[track_caller]
fn assert_valid(fleet: &Fleet, expected: &[&String]) {
    let there = tokens(fleet);
    assert_eq!(there.len(), expected.len());
    for token in expected {
        assert!(there.contains(token) && works(fleet, token));
    }
}

/// An API server remembers a valid token for some seconds.
fn await_revoked(fleet: &Fleet, token: &str) {
    eventually("the member refuses the token", || {
        try_with(fleet, token, "get --raw /api/v1/nodes")
            .is_err_and(|why| why.contains("logged in"))
    });
}

fn assert_idle(fleet: &Fleet) {
    let is_counted = |line: &str| line.contains("secrets");
    let writes = fleet.settled(is_counted);
    assert_eq!(fleet.settled(is_counted), writes);
}

fn a_token_is_replaced_after_45_days_and_revoked_after_90(fleet: &mut Fleet) {
    for rights in ["all", NARROW] {
        join(fleet, rights);
        let first = stored(fleet);
        pass(fleet, 44);
        assert_idle(fleet);
        assert_valid(fleet, &[&first]);
        let [_, second] = renew_after(fleet, 1);
        pass(fleet, 44);
        assert_idle(fleet);
        assert_valid(fleet, &[&first, &second]);
        let [_, third] = renew_after(fleet, 1);
        assert_valid(fleet, &[&second, &third]);
        await_revoked(fleet, &first);
        fleet.await_reason(MEMBER, "CredentialsValid", "CredentialsValid");
        assert!(
            ![first, second, third]
                .iter()
                .any(|it| fleet.log().contains(it))
        );
    }
}

fn a_restored_hub_continues_with_the_token_that_came_later(fleet: &mut Fleet) {
    join(fleet, "all");
    let [first, second] = renew_after(fleet, 45);
    pass(fleet, 30);
    store(fleet, &first, 76);
    assert!(successor(fleet, &first) == second);
    assert_valid(fleet, &[&first, &second]);
}

fn a_second_join_revokes_all_earlier_tokens(fleet: &mut Fleet) {
    join(fleet, "all");
    let earlier = renew_after(fleet, 45);
    join(fleet, "all");
    assert_valid(fleet, &[&stored(fleet)]);
    for token in &earlier {
        await_revoked(fleet, token);
    }
}

fn a_crash_after_any_write_leaves_the_hub_a_token(fleet: &mut Fleet) {
    join(fleet, NARROW);
    renew_after(fleet, 45);
    for write in 1.. {
        fleet.kill_hub();
        let old = stored(fleet);
        pass(fleet, 45);
        let failpoint = format!("after:{write}");
        let variables = [("WINDLASS_FAILPOINT", failpoint.as_str())];
        let mut hub = fleet.spawn_hub_with(&fleet.hub_kubeconfig(), &HUB_FLAGS, &variables);
        eventually("the hub dies or finishes", || {
            hub.ended().is_some() || stored(fleet) != old
        });
        drop(hub);
        let left = stored(fleet);
        assert!(
            tokens(fleet).contains(&left) && works(fleet, &left),
            "{write}"
        );
        fleet.start_hub_with(&HUB_FLAGS);
        assert_valid(fleet, &[&old, &successor(fleet, &old)]);
        if left != old {
            assert!(write >= 3, "a renewal deletes, creates and stores");
            break;
        }
    }
}

/// Leaves the member as an earlier release did, 400 days ago. Returns the hub's token.
fn join_as_earlier_release(fleet: &Fleet, rights: &str) -> String {
    join(fleet, rights);
    let own = secrets(fleet).remove(0);
    fleet.apply(MEMBER, FIRST_SECRET);
    let secret = "secret windlass-hub-token -n fleet-system";
    let token = || decode(&read(fleet, MEMBER, secret)["data"]["token"]);
    eventually("the member adds a token", || !token().is_empty());
    store(fleet, &token(), 0);
    let name = own["metadata"]["name"].as_str().unwrap();
    let objects = format!("secret/{name} role/windlass-hub-tokens rolebinding/windlass-hub-tokens");
    fleet.kubectl(MEMBER, &format!("delete -n fleet-system {objects}"));
    pass(fleet, 400);
    token()
}

fn the_token_of_an_earlier_release_is_replaced(fleet: &mut Fleet) {
    let first = join_as_earlier_release(fleet, "all");
    let second = successor(fleet, &first);
    // The backup from before the upgrade must work.
    assert_valid(fleet, &[&first, &second]);
    let [_, third] = renew_after(fleet, 45);
    assert_valid(fleet, &[&second, &third]);
}

fn narrow_rights_of_an_earlier_release_are_reported_until_the_next_join(fleet: &mut Fleet) {
    let first = join_as_earlier_release(fleet, NARROW);
    fleet.await_reason(MEMBER, "CredentialsValid", "RenewalFailed");
    let said = fleet.condition("membercluster member-1", "CredentialsValid", "message");
    assert!(
        said.contains("forbidden") && said.contains("windlass join member-1"),
        "{said}"
    );
    let metrics = fleet.http("/metrics").unwrap();
    assert!(metrics.contains("windlass_member_token_renewal_timestamp_seconds{"));
    assert_idle(fleet);
    assert_valid(fleet, &[&first]);
    join(fleet, NARROW);
    assert_valid(fleet, &[&stored(fleet)]);
    await_revoked(fleet, &first);
}

fn the_rights_to_secrets_end_with_the_last_token(fleet: &mut Fleet) {
    join(fleet, NARROW);
    let may_read = |namespace: &str| {
        try_with(
            fleet,
            &stored(fleet),
            &format!("get secrets -n {namespace}"),
        )
        .is_ok()
    };
    assert!(may_read("fleet-system") && !may_read("kube-system"));
    let rights = fleet.kubeconfig("hub").with_file_name("rights.yaml");
    let rights = format!("--rights={}", rights.display());
    fleet.join_with(MEMBER, &["--short-lived-token", &rights]);
    assert_valid(fleet, &[]);
    eventually("the hub can't read Secrets", || !may_read("fleet-system"));
    assert!(works(fleet, &stored(fleet)));
}

fn leave_removes_all_tokens(fleet: &mut Fleet) {
    join(fleet, NARROW);
    let both = renew_after(fleet, 45);
    fleet.leave(MEMBER, &[]).unwrap();
    eventually("the tokens and their rights are gone", || {
        let left = fleet.kubectl(
            MEMBER,
            "get secrets,roles,rolebindings -n fleet-system -o name",
        );
        !left.contains("windlass")
    });
    for token in &both {
        await_revoked(fleet, token);
    }
}
