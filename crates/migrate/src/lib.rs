//! Converts what earlier releases have stored to the current form. No other crate knows an earlier format.
//!
//! A restore, or a member that was offline, can bring an old object at any time. So there is no pass at the start:
//! `crates/cluster` calls [`upgrade`] on every object that it decodes. A write compares with the converted object, so a
//! conversion alone writes nothing.
//!
//! A snapshot, a render or a Pod template can't be converted, because that would roll something out. For those, the
//! public modules answer what the other crates need to know.

pub mod addon;
pub mod agent;
pub mod ledger;
pub mod placed_object;
pub mod rollback;
pub mod runtime;
pub mod snapshot;

mod addon_status;
mod applied_work;
mod binding;
mod cluster_state;
mod member_cluster;
mod pause;
mod placement_status;
mod run;
mod scheduling;
#[cfg(test)]
mod testing;

use std::any::Any;

use windlass_api::member::MemberCluster;
use windlass_api::pull::InternalMemberCluster;
use windlass_api::scoped::{Placement, PolicySnapshot};
use windlass_api::status_copy::ClusterResourcePlacementStatus;

/// Converts an object in place. One of the current form, or of a kind that never changed, stays as it is.
pub fn upgrade(object: &mut dyn Any) {
    if let Some(binding) = object.downcast_mut() {
        binding::upgrade(binding);
    } else if let Some(placement) = object.downcast_mut::<Placement>() {
        pause::upgrade(&mut placement.metadata);
        placement
            .status
            .iter_mut()
            .for_each(placement_status::upgrade);
    } else if let Some(policy) = object.downcast_mut::<PolicySnapshot>() {
        pause::upgrade(&mut policy.metadata);
    } else if let Some(copy) = object.downcast_mut::<ClusterResourcePlacementStatus>() {
        placement_status::upgrade(&mut copy.source_status);
    } else if let Some(work) = object.downcast_mut() {
        applied_work::upgrade(work);
    } else if let Some(run) = object.downcast_mut() {
        run::upgrade(run);
    } else if let Some(addon) = object.downcast_mut() {
        addon_status::upgrade(addon);
    } else if let Some(cluster) = object.downcast_mut::<MemberCluster>() {
        member_cluster::upgrade(cluster);
        if let Some(status) = &mut cluster.status {
            agent::upgrade_reports(&mut status.agent_status);
        }
    } else if let Some(cluster) = object.downcast_mut::<InternalMemberCluster>()
        && let Some(status) = &mut cluster.status
    {
        agent::upgrade_reports(&mut status.agent_status);
    }
}
