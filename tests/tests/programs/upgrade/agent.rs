//! An agent of the earlier release under this hub.

use windlass_tests::eventually;
use windlass_tests::upgrades::{App, PULLED, ROLLING, rest};

use super::{earlier_fleet, upgrade};

pub(super) fn earlier_agent_places_changes_repairs_and_removes() {
    let mut fleet = earlier_fleet("agent");
    let old = App::new(&fleet, "old")
        .deploy("")
        .tag("a")
        .place("", ROLLING);
    old.wait_for("Ready", "ResourceAvailable");
    upgrade(&mut fleet, &[]);

    App::new(&fleet, "new")
        .deploy("")
        .tag("a")
        .place("", ROLLING);
    for name in ["old", "new"] {
        let app = App::named(&fleet, name);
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
    rest(&fleet);
}
