//! The writes and statuses of a change while an agent is slow to respond.

use windlass_api::scoped::Scope;
use windlass_tests::Fleet;
use windlass_tests::agents::Behaviour;

use super::Fixture;
use super::app::{App, ROLLING, SCOPES};

const APPLIED: &str = "placementStatuses[1].conditions[?(@.type==\"Applied\")].reason";

fn status_writes(fleet: &Fleet) -> u64 {
    let lines = fleet.settled(|line| line.contains("resourcebindings/status"));
    let count = |line: &String| line.rsplit(' ').next()?.parse::<u64>().ok();
    lines.iter().filter_map(count).sum()
}

pub(super) fn late_agent_response_costs_only_one_status_write(Fixture { agents, fleet }: &Fixture) {
    for (row, scope) in SCOPES.into_iter().enumerate() {
        let app = App::new(fleet, &format!("late-{row}"), scope, ROLLING);
        app.place();
        app.roll_out();
        let before = status_writes(fleet);
        agents.behave("member-2", Behaviour::Silent);
        app.write("v: '1'");
        app.until("the placement shows the wait", || {
            app.status(APPLIED) == "ApplyInProgress"
        });
        agents.behave("member-2", Behaviour::Good);
        app.until("both have the new version", || app.indexes() == "1 1");
        assert_eq!(status_writes(fleet) - before, 2, "one per cluster");
        for binding in app.bindings() {
            let text = fleet.kubectl(
                "hub",
                &format!("get {binding} -o json --show-managed-fields"),
            );
            assert!(
                text.contains("observedDigest") && !text.contains("managedFields"),
                "{text}"
            );
        }
    }
}

pub(super) fn an_agent_that_never_answers_times_out(Fixture { agents, fleet }: &Fixture) {
    let app = App::new(fleet, "never", Scope::Cluster, ROLLING);
    agents.behave("member-2", Behaviour::Silent);
    app.place();
    app.until("the placement shows the wait", || {
        app.status(APPLIED) == "ApplyInProgress"
    });
    let kubeconfig = format!("--kubeconfig={}", fleet.kubeconfig("hub").display());
    // The command fails because the placement is not ready.
    let (Ok(shown) | Err(shown)) = fleet.windlass(&["status", "never", "-owide", &kubeconfig]);
    let row = shown
        .lines()
        .find(|line| line.trim_start().starts_with("member-2"));
    assert!(row.is_some_and(|row| row.contains(" in ")), "{shown}");
    let patch = r#"{"spec":{"strategy":{"timeout":"1s"}}}"#;
    fleet.kubectl("hub", &format!("patch crp never --type merge -p {patch}"));
    app.until("the binding has the timeout after a heartbeat", || {
        let now = windlass_tests::time::now().strftime("%FT%TZ");
        let beat = format!(
            r#"[{{"op":"replace","path":"/status/agentStatus/0/lastReceivedHeartbeat","value":"{now}"}}]"#
        );
        let internal = "internalmembercluster member-2 -n fleet-member-member-2";
        fleet.kubectl("hub", &format!("patch {internal} --subresource status --type json -p {beat}"));
        let reasons = |binding: &String| fleet.get("hub", binding, "{.status.conditions[*].reason}");
        app.bindings().iter().any(|binding| reasons(binding).ends_with("Timeout"))
    });
    agents.behave("member-2", Behaviour::Good);
    app.until("it is ready after all", || app.condition("Ready") == "True");
}
