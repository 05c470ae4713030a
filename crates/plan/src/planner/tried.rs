//! Lets a client tell whether a report about an automatic run is about the version that is on the hub now.

use super::ledger::Ledger;
use super::observed_state::ObservedState;
use crate::snapshots::LatestSnapshot;

/// Whether the latest version of resources and overrides has had its automatic run, so that the hub starts no other.
#[must_use]
pub fn is_latest_tried(observed: &ObservedState, latest: &LatestSnapshot) -> bool {
    Ledger::of(&observed.placement).has_had_run(&observed.latest_version(latest).digest)
}
