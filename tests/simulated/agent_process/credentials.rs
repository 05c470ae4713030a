//! The agent's credentials for the hub.

use std::time::Duration;

use serde_json::json;
use windlass_simulator::Certificate;
use windlass_tests::deaths::ALONE;
use windlass_tests::{Fleet, HubProcess, eventually, within};

use super::{
    APP, MEMBER, PUSHED, condition, delivers, kubeconfig, metric, mount, mounted, read_kubeconfig,
    repairs, sends_heartbeats, start, token,
};
use crate::deletions::app::uids;

const SKEW: &str = "WINDLASS_CLOCK_SKEW_SECONDS";

fn waits_because(agent: &HubProcess, why: &str) {
    eventually(&format!("/readyz says {why}"), || {
        agent.http("/readyz").is_ok_and(|text| text.contains(why))
    });
}

fn token_requests(agent: &HubProcess) -> u64 {
    metric(agent, &["serviceaccounts/token"])
}

fn expiry(agent: &HubProcess) -> u64 {
    metric(agent, &["windlass_agent_token_expiry_timestamp_seconds"])
}

pub(super) fn missing_kubeconfig_is_awaited_and_drift_is_repaired(fleet: &Fleet) {
    let first = start(fleet);
    delivers(fleet, "copied");
    drop(first);
    std::fs::remove_file(mounted(fleet)).unwrap();
    let agent = fleet.spawn_agent(MEMBER, &ALONE, &[]);
    waits_because(&agent, "it does not exist");
    repairs(fleet, "copied");
    std::fs::write(mounted(fleet), "users: hunter2").unwrap();
    waits_because(&agent, "it is not a kubeconfig");
    assert!(!fleet.agent_log().contains("hunter2"));
    mount(fleet, &kubeconfig(fleet, 3600));
    delivers(fleet, "mounted");
    // The last usable credentials stay.
    std::fs::remove_file(mounted(fleet)).unwrap();
    sends_heartbeats(&agent, 5);
}

pub(super) fn token_file_and_ca_bundle_are_read_again(fleet: &Fleet) {
    let folder = mounted(fleet).with_file_name("projected");
    std::fs::create_dir_all(&folder).unwrap();
    Certificate::new().unwrap().write(&folder).unwrap();
    let mut config = read_kubeconfig(fleet, "hub");
    let server = config["clusters"][0]["cluster"]["server"].take();
    config["clusters"][0]["cluster"] =
        json!({"server": server, "certificate-authority": "projected/ca.crt"});
    config["users"][0]["user"] = json!({"tokenFile": folder.join("token")});
    mount(fleet, &config);
    let agent = fleet.spawn_agent(MEMBER, &ALONE, &[]);
    waits_because(&agent, "the token file");
    std::fs::write(folder.join("token"), "outdated").unwrap();
    waits_because(&agent, "invalid peer certificate");
    std::fs::copy(
        folder.with_file_name("data").join("hub/ca.crt"),
        folder.join("ca.crt"),
    )
    .unwrap();
    waits_because(&agent, "not authorized");
    std::fs::write(folder.join("token"), token(fleet, 3600)).unwrap();
    delivers(fleet, "projected");
    eventually("the cluster says who renews", || {
        condition(fleet, MEMBER, "CredentialsValid", "message").ends_with("does not renew them")
    });
    assert_eq!((token_requests(&agent), expiry(&agent)), (0, 0));
}

pub(super) fn kubeconfig_of_another_hub_is_used_without_a_restart(fleet: &Fleet) {
    let agent = start(fleet);
    let (before, managed) = (uids(fleet, APP), || {
        metric(&agent, &["windlass_agent_placements"])
    });
    eventually("the agent has the placement", || managed() == 1);
    fleet.apply(PUSHED, &fleet.windlass(&["crds"]).unwrap());
    mount(fleet, &read_kubeconfig(fleet, PUSHED));
    eventually("the agent has listed the empty hub", || managed() == 0);
    mount(fleet, &kubeconfig(fleet, 3600));
    delivers(fleet, "returned");
    assert_eq!(uids(fleet, APP), before);
}

pub(super) fn wrong_clock_does_not_cause_a_renewal(fleet: &Fleet) {
    mount(fleet, &kubeconfig(fleet, 3600));
    let agent = fleet.spawn_agent(MEMBER, &ALONE, &[(SKEW, "86400")]);
    sends_heartbeats(&agent, 6);
    assert_eq!(token_requests(&agent), 0);
    assert_eq!(condition(fleet, MEMBER, "Healthy", "status"), "True");
}

pub(super) fn token_is_renewed_stored_and_replaced_by_a_new_kubeconfig(fleet: &Fleet) {
    // A real API server grants at least ten minutes.
    let is_real = std::env::var_os("WINDLASS_REAL").is_some();
    let life = if is_real { 600 } else { 30 };
    let spawn = || fleet.spawn_agent(MEMBER, &ALONE, &[(SKEW, "-600")]);
    mount(fleet, &kubeconfig(fleet, life));
    let agent = fleet.spawn_agent(MEMBER, &[], &[(SKEW, "-600")]);
    eventually("the agent leads", || agent.leads());
    let standby = fleet.spawn_agent(MEMBER, &[], &[]);
    eventually("the agent has its first token", || expiry(&agent) > 0);
    let first = expiry(&agent);
    within(
        Duration::from_secs(life + 30),
        "the token is renewed",
        || expiry(&agent) > first,
    );
    let renewed = expiry(&agent);
    eventually("the standby has the new token", || {
        expiry(&standby) == renewed
    });
    assert_eq!(token_requests(&standby), 0);
    drop(standby);
    let stored = fleet.get(
        MEMBER,
        "secret windlass-agent-token -n fleet-system",
        "{.data.token}",
    );
    assert!(!stored.is_empty());
    eventually("the cluster shows the long life", || {
        condition(fleet, MEMBER, "CredentialsValid", "message").ends_with('Z')
    });
    if !is_real {
        // The first token expires meanwhile, and the outage ends the watches.
        sends_heartbeats(&agent, life / 2 + 2);
        fleet.control("stop", "hub");
        eventually("the watches have ended", || {
            metric(&agent, &["windlass_agent_hub_connected"]) == 0
        });
        fleet.control("start", "hub");
    }
    delivers(fleet, "renewed");
    assert_eq!(
        (token_requests(&agent), metric(&agent, &[r#"code="401""#])),
        (1, 0)
    );

    drop(agent);
    let agent = spawn();
    delivers(fleet, "restarted");
    assert_eq!((token_requests(&agent), expiry(&agent)), (0, renewed));

    mount(fleet, &kubeconfig(fleet, 3600));
    eventually("the new kubeconfig is used", || {
        (1..renewed).contains(&expiry(&agent))
    });
    drop(agent);
    let agent = spawn();
    delivers(fleet, "replaced");
    assert!(
        expiry(&agent) < renewed,
        "the stored token derives from the earlier kubeconfig"
    );
}
