//! What the suites `releases` and `upgrade` share: their fleet, their apps, and the fixtures of the releases.

mod addon;
mod app;
mod baseline;
mod fixture;

pub use self::addon::Shop;
pub use self::app::{App, EXTERNAL, ROLLING, apply};
pub use self::baseline::{Baseline, PROBE};
pub use self::fixture::{Fixture, Loaded};
use crate::Fleet;

/// The members that have most apps. The first is the stage `canary`, and the others are `prod`.
pub const MEMBERS: [&str; 3] = ["member-1", "member-2", "member-3"];
/// The member with our agent.
pub const PULLED: &str = "member-2";
/// In a fixture, the member with KubeFleet's agent.
pub const KUBEFLEET: &str = "member-3";

/// Puts the members into their stages, and creates the update strategies `plain` and `approved`.
pub fn set_up_stages(fleet: &Fleet) {
    for (member, stage) in MEMBERS.into_iter().zip(["canary", "prod", "prod"]) {
        let patch = format!(
            r#"{{"metadata":{{"labels":{{"stage":"{stage}"}}}},"spec":{{"heartbeatPeriodSeconds":1}}}}"#
        );
        let cluster = format!("cluster {member}");
        fleet.kubectl("hub", &format!("patch {cluster} --type merge -p {patch}"));
        crate::eventually(&format!("{member} has joined"), || {
            fleet.condition(&cluster, "Joined", "status") == "True"
        });
    }
    let canary = "{name: canary, labelSelector: {matchLabels: {stage: canary}}}";
    let prod = "name: prod, labelSelector: {matchLabels: {stage: prod}}, maxConcurrency: 2";
    for (name, tasks) in [("plain", "[]"), ("approved", "[{type: Approval}]")] {
        let spec = format!("stages: [{canary}, {{{prod}, beforeStageTasks: {tasks}}}]");
        let metadata = format!("name: {name}");
        apply(fleet, "ClusterStagedUpdateStrategy", &metadata, &spec);
    }
}

/// Waits until only heartbeats and measurements are written.
pub fn rest(fleet: &Fleet) {
    drop(fleet.settled(|line| {
        !line.contains("memberclusters/status") && !line.contains("metricchecks/status")
    }));
}

/// Waits until a new hub has planned all that it has found. It queues that before it sees this app.
pub fn probe(fleet: &Fleet, members: &[&str]) {
    let policy = format!("policy: {{placementType: PickFixed, clusterNames: {members:?}}}");
    let app = App::new(fleet, PROBE).place("", &policy);
    app.wait_for("Ready", "ResourceAvailable");
}
