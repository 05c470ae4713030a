//! The failover of divided replicas without a replacement: the other clusters take over a share, and give it back.
//! These functions only mark the copy. The division moves the replicas.

use kube_core::ResourceExt;
use windlass_api::moves::{MoveReason, MoveState, is_failed_over};
use windlass_api::scoped::Binding;
use windlass_status::runs::index_used;

use super::Moves;
use super::copy::{Context, Copy, Slot};
use super::timers::{Recovery, braked, recovery};
use crate::move_plan::Phase;
use crate::placement::{replicas, slots};
use crate::removal::selected;

/// Starts to move the replicas of a copy to the other clusters, or back to it.
pub(super) fn start(copy: &mut Copy<'_>, reason: MoveReason, moves: &mut Moves) {
    let name = copy.name;
    if let Some(earlier) = copy.record.sharing.replace(reason) {
        let message = format!("The earlier move of the replicas of cluster {name} is cancelled");
        moves.step(
            (Phase::Cancelled, earlier),
            (name, None),
            copy.binding.name_any(),
            message,
        );
    }
    let message = match reason {
        MoveReason::Return => {
            format!("Cluster {name} is healthy again, and takes back its replicas")
        }
        _ => format!("The other clusters take over replicas, because cluster {name} is unhealthy"),
    };
    moves.step(
        (Phase::Started, reason),
        (name, None),
        copy.binding.name_any(),
        message,
    );
}

/// Ends the moves of replicas once no cluster waits for additional ones.
pub(super) fn finish(context: &Context<'_>, slots: &mut [Slot<'_>], moves: &mut Moves) {
    let is_growing = |binding: &Binding| {
        let record = replicas::record_of(binding).filter(|_| !is_failed_over(binding));
        record.is_some_and(|it| it.workloads.values().any(|share| share.from.is_some()))
    };
    let is_pending =
        std::cell::LazyCell::new(|| selected(&context.picture.bindings).any(|it| is_growing(it)));
    for copy in slots.iter_mut().flat_map(|slot| &mut slot.copies) {
        let (Some(reason), name) = (copy.record.sharing, copy.name) else {
            continue;
        };
        if *is_pending {
            let sentence = match reason {
                MoveReason::Return => {
                    format!("Cluster {name} takes back its replicas, which are not available yet")
                }
                _ => format!(
                    "The replicas that replace those of cluster {name} are not available yet"
                ),
            };
            moves.note_failover(MoveState::Moving, sentence);
            continue;
        }
        copy.record.sharing = None;
        let message = match reason {
            MoveReason::Return => {
                format!("The replicas of cluster {name} are available there again")
            }
            _ => format!("The other clusters have taken over the replicas of cluster {name}"),
        };
        moves.step(
            (Phase::Finished, reason),
            (name, None),
            copy.binding.name_any(),
            message,
        );
    }
}

/// Gives a failed-over copy its share back when its cluster has recovered and caught up, or reports what it waits for.
pub(super) fn give_back(context: &Context<'_>, copy: &mut Copy<'_>, moves: &mut Moves) {
    let until = match recovery(context, copy) {
        Recovery::Unhealthy => "it is healthy again".to_owned(),
        Recovery::Braked => return moves.note_failover(MoveState::FleetUnhealthy, braked(context)),
        Recovery::At(at) => {
            moves.wake(at);
            format!("{at:.0}")
        }
        Recovery::Done if !has_caught_up(context, copy) => {
            "a rollout has brought it their version".to_owned()
        }
        Recovery::Done => {
            copy.record.failed_over = None;
            return start(copy, MoveReason::Return, moves);
        }
    };
    let sentence = format!(
        "The other clusters run the replicas of cluster {} until {until}",
        copy.name
    );
    moves.note_failover(MoveState::FailedOver, sentence);
}

/// Whether a copy asks for a version that serves elsewhere, or that is being rolled out. Rollouts have passed it over
/// while it was away.
fn has_caught_up(context: &Context<'_>, copy: &Copy<'_>) -> bool {
    let (picture, has) = (context.picture, &copy.binding.spec.resource_snapshot_name);
    let mut serving = selected(&picture.bindings).filter(|it| slots::is_in_service(it));
    let index = picture.groups.by_name(has).map(|(index, _)| index);
    !picture.is_external() && *has == context.latest.name
        || index.is_some()
            && picture
                .runs
                .iter()
                .any(|open| index_used(&open.run) == index)
        || serving.any(|it| it.spec.resource_snapshot_name == *has)
}
