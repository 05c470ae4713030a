//! A hub and an agent of different releases.

use windlass_tests::upgrades::{App, Baseline, MEMBERS, PULLED, ROLLING, probe, rest};
use windlass_tests::{Fleet, eventually};

use super::{earlier_fleet, replace_hub, upgrade, upgrade_agent};

pub(super) fn earlier_agent_keeps_its_apps_until_it_is_upgraded() {
    let mut fleet = earlier_fleet("agent");
    place(&fleet, "old");
    rest(&fleet);
    let before = Baseline::of_members(&fleet, &MEMBERS);
    replace_hub(&mut fleet);
    fleet.wait_for_reason(
        &format!("cluster {PULLED}"),
        "AgentCompatible",
        "OtherProtocol",
    );
    rest(&fleet);
    before.assert_same(&Baseline::of_members(&fleet, &MEMBERS));
    upgrade_agent(&mut fleet);
    place(&fleet, "new");
    changes_repairs_and_removes(&fleet);
}

/// The manual says to upgrade the agents first.
pub(super) fn new_agent_works_under_the_earlier_hub_and_through_its_upgrade() {
    let mut fleet = earlier_fleet("agent-first");
    place(&fleet, "old");
    place(&fleet, "stays");
    rest(&fleet);
    let before = Baseline::of_members(&fleet, &MEMBERS);
    upgrade_agent(&mut fleet);
    probe(&fleet, &MEMBERS);
    rest(&fleet);
    before.assert_same(&Baseline::of_members(&fleet, &MEMBERS));

    place(&fleet, "new");
    changes_repairs_and_removes(&fleet);
    upgrade(&mut fleet, &[]);
    App::named(&fleet, "stays")
        .push("2")
        .runs_versions("2a 2a 2a");
}

fn place(fleet: &Fleet, name: &str) {
    let app = App::new(fleet, name).deploy("").tag("a").place("", ROLLING);
    app.wait_for("Ready", "ResourceAvailable");
}

fn changes_repairs_and_removes(fleet: &Fleet) {
    for name in ["old", "new"] {
        let app = App::named(fleet, name);
        app.runs_versions("1a 1a 1a");
        app.wait_for("Ready", "ResourceAvailable");
        let work = format!("work {name}-work -n fleet-member-{PULLED}");
        assert_ne!(fleet.get("hub", &work, "{.status.report}"), "");

        app.push("2").tag("b").runs_versions("2b 2b 2b");
        eventually("the status has the new version", || {
            let indexes = "{.status.placementStatuses[*].observedResourceIndex}";
            fleet.get("hub", &format!("crp {name}"), indexes) == "1 1 1"
        });

        let patch = r#"{"data":{"version":"edited"}}"#;
        fleet.kubectl(
            PULLED,
            &format!("patch configmap app -n {name} --type merge -p {patch}"),
        );
        app.runs_versions("2b 2b 2b");
        fleet.kubectl(PULLED, &format!("delete deploy web -n {name}"));
        app.runs_replicas("6 6 6");

        fleet.kubectl("hub", &format!("delete deploy web -n {name}"));
        app.runs_replicas("- - -");
        app.wait_for("Ready", "ResourceAvailable");

        fleet.kubectl("hub", &format!("delete crp {name}"));
        eventually("the placement has left no trace", || {
            [
                fleet.get("hub", &format!("crp {name}"), "{.metadata.name}"),
                fleet.get("hub", &work, "{.metadata.name}"),
                fleet.get(
                    PULLED,
                    &format!("appliedwork {name}-work"),
                    "{.metadata.name}",
                ),
                fleet.get(PULLED, &format!("namespace {name}"), "{.metadata.name}"),
            ]
            .iter()
            .all(String::is_empty)
        });
    }
    rest(fleet);
}
