//! The process of our agent: its reports, properties, credentials and leader election.

mod credentials;
mod life;
mod properties;

use std::path::PathBuf;

use serde_json::{Value, json};
use windlass_tests::deaths::ALONE;
use windlass_tests::{Fleet, Group, HubProcess, eventually, fleets, scenarios};

use crate::deletions::app::place;

const MEMBER: &str = "member-1";
/// A member in push mode.
const PUSHED: &str = "member-2";
const INSTRUCTIONS: &str = "imc member-1 -n fleet-member-member-1";
/// The placement that all scenarios share.
const APP: &str = "shop";

pub(crate) fn tests() -> Vec<Group> {
    let list = scenarios! { set_up;
        life::rest_costs_the_hub_only_heartbeats,
        life::documented_metrics_match_the_served_metrics,
        life::agent_leaves_and_joins_again,
        life::standby_takes_over_while_the_hub_is_away,
        life::agent_yields_to_kubefleets_agent,
        life::agent_waits_as_long_as_an_overloaded_hub_asks,
        life::agent_on_another_cluster_applies_nothing,
        life::agent_on_the_hubs_cluster_applies_nothing,
        properties::collected_properties_are_the_same_in_both_modes,
        properties::custom_properties_are_reported_at_once_in_both_modes,
        credentials::missing_kubeconfig_is_awaited_and_drift_is_repaired,
        credentials::token_file_and_ca_bundle_are_read_again,
        credentials::kubeconfig_of_another_hub_is_used_without_a_restart,
        credentials::wrong_clock_does_not_cause_a_renewal,
        credentials::token_is_renewed_stored_and_replaced_by_a_new_kubeconfig,
        properties::hub_without_the_right_to_custom_properties_keeps_working,
    };
    vec![list.build()]
}

/// Each scenario starts its own agent.
fn set_up() -> Fleet {
    let mut fleet = fleets::with_crds("agent-process", 2);
    fleet.start_hub();
    fleet.join_pull(MEMBER, &[]);
    place(&fleet, APP);
    fleets::join(&fleet, &[PUSHED]);
    fleet.kill_agent(MEMBER);
    // Without the Secret, the harness leaves the mounted file to the scenarios.
    fleet.kubectl(MEMBER, "delete secret windlass-agent -n fleet-system");
    set_period(&fleet, MEMBER, 1);
    fleet
}

fn set_period(fleet: &Fleet, cluster: &str, seconds: u32) {
    let patch = json!({"spec": {"heartbeatPeriodSeconds": seconds}});
    fleet.kubectl(
        "hub",
        &format!("patch cluster {cluster} --type=merge -p {patch}"),
    );
}

/// The agent's kubeconfig for the hub.
fn mounted(fleet: &Fleet) -> PathBuf {
    fleet.agent_kubeconfigs(MEMBER).0
}

fn read_kubeconfig(fleet: &Fleet, plane: &str) -> Value {
    windlass_files::yaml::read(&std::fs::read_to_string(fleet.kubeconfig(plane)).unwrap()).unwrap()
}

/// A new token of the agent's account.
fn token(fleet: &Fleet, seconds: u64) -> String {
    let request = format!("create token {MEMBER} -n fleet-agents --duration={seconds}s");
    fleet.kubectl("hub", &request).trim().to_owned()
}

/// A kubeconfig for the hub with a new token.
fn kubeconfig(fleet: &Fleet, seconds: u64) -> Value {
    let mut config = read_kubeconfig(fleet, "hub");
    config["users"][0]["user"] = json!({ "token": token(fleet, seconds) });
    config
}

fn mount(fleet: &Fleet, config: &Value) {
    std::fs::write(mounted(fleet), config.to_string()).unwrap();
}

/// Starts an agent with a new token, and waits for its heartbeat.
fn start(fleet: &Fleet) -> HubProcess {
    mount(fleet, &kubeconfig(fleet, 3600));
    let agent = fleet.spawn_agent(MEMBER, &ALONE, &[]);
    eventually("the agent reports", || heartbeats(&agent) > 0);
    agent
}

/// The sum of the series whose lines contain all of these texts.
fn metric(agent: &HubProcess, texts: &[&str]) -> u64 {
    let page = agent.http("/metrics").unwrap_or_default();
    let lines = page
        .lines()
        .filter(|line| texts.iter().all(|text| line.contains(text)));
    lines
        .filter_map(|line| line.rsplit_once(' ')?.1.parse::<u64>().ok())
        .sum()
}

fn heartbeats(agent: &HubProcess) -> u64 {
    metric(
        agent,
        &[
            "internalmemberclusters",
            r#"verb="update""#,
            r#"code="200""#,
        ],
    )
}

fn sends_heartbeats(agent: &HubProcess, count: u64) {
    let before = heartbeats(agent);
    eventually("the agent sends heartbeats", || {
        heartbeats(agent) >= before + count
    });
}

/// A field of a MemberCluster's condition.
fn condition(fleet: &Fleet, cluster: &str, type_: &str, field: &str) -> String {
    fleet.condition(&format!("cluster {cluster}"), type_, field)
}

/// Sets the key `a` of the placed ConfigMap.
fn set(fleet: &Fleet, plane: &str, value: &str) {
    let patch = json!({"data": {"a": value}});
    fleet.kubectl(
        plane,
        &format!("patch cm c -n {APP} --type=merge -p {patch}"),
    );
}

fn value(fleet: &Fleet) -> String {
    fleet.get(MEMBER, &format!("cm c -n {APP}"), "{.data.a}")
}

fn delivers(fleet: &Fleet, new: &str) {
    set(fleet, "hub", new);
    eventually(&format!("the value {new} arrives"), || value(fleet) == new);
}

fn repairs(fleet: &Fleet, expected: &str) {
    set(fleet, MEMBER, "edited");
    eventually("the edit is undone", || value(fleet) == expected);
}
