//! Clusters with an agent. The agent compares and applies; the hub passes on the strategy and the report.

use serde_json::{Value, json};
use windlass_tests::agents::{Agents, Behaviour};
use windlass_tests::{Fleet, eventually};

use super::app::{App, MEMBER, list, prints};
use super::matrix::cells;

/// The hash that KubeFleet's agent has written on a ConfigMap with the data `rate: "1"`.
const HASH: &str = "a33adf040622b08ab2c46bda65bbae809a9265cef28f40458eeae3fe740e5cec";

pub(super) fn drift_on_an_object_applied_by_an_agent_is_preserved(fleet: &Fleet) {
    let app = App::new(fleet, "moved");
    let version = "placement.kubernetes-fleet.io/v1beta1";
    let work = json!({"apiVersion": version, "kind": "AppliedWork", "metadata": {"name": "moved-work"},
        "spec": {"workName": "moved-work", "workNamespace": "fleet-member-member-1"}});
    fleet.apply(MEMBER, &work.to_string());
    let uid = fleet.get(MEMBER, "appliedworks moved-work", "{.metadata.uid}");
    let metadata = json!({"annotations": {"kubernetes-fleet.io/spec-hash": HASH},
        "ownerReferences": [{"apiVersion": version, "kind": "AppliedWork", "name": "moved-work", "uid": uid}]});
    app.put(
        MEMBER,
        "v1 ConfigMap",
        "c",
        json!({"metadata": metadata, "data": {"rate": "2"}}),
    );
    app.config("hub", "c", &json!({"rate": "1"}));
    app.place("whenToApply: IfNotDrifted");
    app.expect(&["Applied False", "FoundDrifts c", "drift c /data/rate 1 2"]);
    // A migration between delivery modes waits for this digest.
    let record = fleet.get(MEMBER, "appliedworks moved-work", "{.status.digest}");
    assert_eq!(record.find('/'), Some(64), "{record}");
    fleet.kubectl("hub", "delete cm c -n moved");
    app.wait_for("cm c", "{.data.rate}", "");
}

pub(super) fn every_apply_strategy_is_passed_to_the_agent(fleet: &Fleet) {
    let agents = Agents::start(fleet);
    agents.behave("agent", Behaviour::Drifts);
    fleet.apply(
        "hub",
        "{apiVersion: cluster.kubernetes-fleet.io/v1beta1, kind: MemberCluster, metadata: {name: agent},
          spec: {identity: {kind: User, name: agent}, heartbeatPeriodSeconds: 600}}",
    );
    let app = App::new(fleet, "pull");
    app.config("hub", "c", &json!({"k": "1"}));
    for (number, cell) in cells().iter().enumerate() {
        app.place_on("agent", &format!("applyStrategy: {{{}}}", cell.strategy()));
        let read = |object: &str, path: &str| {
            serde_json::from_str::<Value>(&fleet.get("hub", object, path)).unwrap_or_default()
        };
        let given = read("crp pull", "{.spec.strategy.applyStrategy}");
        eventually(&format!("the Work has {given}"), || {
            let sent = read(
                "works pull-work -n fleet-member-agent",
                "{.spec.applyStrategy}",
            );
            given
                .as_object()
                .unwrap()
                .iter()
                .all(|(key, value)| sent[key] == *value)
        });
        let objects = if given["type"] == "ReportDiff" {
            "diffedPlacements"
        } else {
            "driftedPlacements"
        };
        eventually("the status has the agent's report", || {
            app.last_condition()["observedGeneration"] == read("crp pull", "{.metadata.generation}")
                && !list(&app.status()[objects]).is_empty()
        });
        if number == 0 {
            prints(
                fleet,
                "windlass diff pull",
                1,
                &["--- reported/agent/v1.ConfigMap.pull.c"],
            );
            let plan = "windlass plan pull --set spec.strategy.applyStrategy.type=ClientSideApply";
            prints(fleet, plan, 0, &["agent ConfigMap pull/c"]);
        }
    }
    prints(
        fleet,
        "windlass diff pull",
        2,
        &["has an agent", "--member-kubeconfig"],
    );
    let direct = format!(
        "windlass diff pull --cluster agent --member-kubeconfig {}",
        fleet.kubeconfig(MEMBER).display()
    );
    prints(
        fleet,
        &direct,
        1,
        &["--- live/agent/v1.ConfigMap.pull.c", "+ k: \"1\""],
    );
}
