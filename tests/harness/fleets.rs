//! The fleets that most suites start from.

use crate::{Fleet, eventually};

/// A running hub that all these members have joined.
#[must_use]
pub fn joined(suite: &str, members: &[&str]) -> Fleet {
    start(with_crds(suite, members.len()), members)
}

/// A fleet with the CRDs, but without a hub process.
#[must_use]
pub fn with_crds(suite: &str, members: usize) -> Fleet {
    install_crds(Fleet::up(suite, members))
}

/// The same fleets in [virtual time](crate::time).
pub mod in_virtual_time {
    use super::{Fleet, install_crds, start};

    /// See [`super::joined`].
    #[must_use]
    pub fn joined(suite: &str, members: &[&str]) -> Fleet {
        start(with_crds(suite, members.len()), members)
    }

    /// See [`super::with_crds`].
    #[must_use]
    pub fn with_crds(suite: &str, members: usize) -> Fleet {
        install_crds(Fleet::in_virtual_time(suite, members))
    }
}

/// Installs the CRDs on the hub.
#[must_use]
pub fn install_crds(fleet: Fleet) -> Fleet {
    fleet.apply("hub", &fleet.windlass(&["crds"]).expect("it prints them"));
    fleet
}

fn start(mut fleet: Fleet, members: &[&str]) -> Fleet {
    fleet.start_hub();
    join(&fleet, members);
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
