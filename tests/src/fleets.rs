//! The fleets that most suites start from.

use crate::{Fleet, eventually};

/// A running hub that all these members have joined.
#[must_use]
pub fn joined(suite: &str, members: &[&str]) -> Fleet {
    let mut fleet = with_crds(suite, members.len());
    fleet.start_hub();
    join(&fleet, members);
    fleet
}

/// A fleet with the CRDs, but without a hub process.
#[must_use]
pub fn with_crds(suite: &str, members: usize) -> Fleet {
    let fleet = Fleet::up(suite, members);
    fleet.apply("hub", &fleet.windlass(&["crds"]).expect("it prints them"));
    fleet
}

/// Joins members, and waits until the hub can schedule on them. Any scenario can be the first to run, and a placement
/// that comes too early is available on only some of them.
pub fn join(fleet: &Fleet, members: &[&str]) {
    for member in members {
        fleet.join(member);
    }
    for member in members {
        eventually(&format!("{member} has joined and is healthy"), || {
            ["Joined", "Healthy"].iter().all(|type_| {
                fleet.condition(&format!("cluster {member}"), type_, "status") == "True"
            })
        });
    }
}
