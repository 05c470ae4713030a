//! The agent's token expires.

use std::time::Duration;

use k8s_openapi::ByteString;
use serde_json::json;
use windlass_tests::{eventually, within};

use super::{
    MEMBER, agent_kubeconfig, app_state, install, is_accepted, roll_out, save_credentials, set_up,
};

pub(super) fn failed_renewal_is_reported_and_joining_again_replaces_the_expired_token() {
    let fleet = set_up("pull-expiry", 1);
    install(&fleet, "join member-1 --pull --heartbeat-period-seconds 3");
    roll_out(&fleet, MEMBER, "start");
    let before = app_state(&fleet);

    // A real API server grants at least ten minutes.
    let life = std::env::var_os("WINDLASS_REAL").map_or(40, |_| 600);
    let limit = Duration::from_secs(life + 120);
    fleet.kubectl("hub", "delete rolebindings --all -n fleet-agents");
    let mut config = agent_kubeconfig(&fleet, MEMBER);
    let request = format!("create token member-1 -n fleet-agents --duration={life}s");
    config["users"][0]["user"]["token"] = json!(fleet.kubectl("hub", &request).trim());
    let patch = json!({"data": {"kubeconfig": ByteString(config.to_string().into_bytes())}});
    fleet.kubectl(
        MEMBER,
        &format!("patch secret windlass-agent -n fleet-system --type=merge -p {patch}"),
    );
    fleet.start_agent(MEMBER);
    let reason = || {
        let path = r#"{.status.conditions[?(@.type=="CredentialsValid")].reason}"#;
        fleet.get("hub", "cluster member-1", path)
    };
    within(limit, "the renewal has failed", || {
        reason() == "RenewalFailed"
    });
    let token = save_credentials(&fleet, MEMBER, "short-lived");
    within(limit, "the token has expired", || {
        !is_accepted(&fleet, token)
    });

    within(limit, "the hub knows why the agent is silent", || {
        reason() == "TokenExpired"
    });

    fleet.start_agent(MEMBER);
    eventually("the agent says why it is not ready", || {
        let answer = fleet.with_agent(MEMBER, |agent| agent.http("/readyz"));
        answer.is_ok_and(|text| text.contains("not authorized"))
    });
    install(&fleet, "join member-1 --pull");
    roll_out(&fleet, MEMBER, "again");
    eventually("the token is valid", || reason() == "CredentialsValid");
    assert_eq!(app_state(&fleet), before);
}
