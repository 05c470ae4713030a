//! What the deletion of a placement waits for.

use std::collections::BTreeMap;
use std::sync::Arc;

use windlass_api::binding::Progress;
use windlass_api::conditions::{Stage, Status, placement_deleting};
use windlass_api::registry::reasons;
use windlass_api::scoped::{Binding, Placement, Scope};
use windlass_api::{Condition, text};
use windlass_status::conditions::{NewCondition, find};

use super::protection::is_protected;
use crate::removal;

/// How many clusters are named in the message.
const NAMED: usize = 5;

/// The wait reason of a cluster that has not reported anything yet.
const REMOVING: &str = "removing";

/// The condition that reports what the deletion of a placement waits for.
pub fn waiting(placement: &Placement, bindings: &[Arc<Binding>]) -> NewCondition<'static> {
    let condition = |reason, message| NewCondition {
        type_: placement_deleting(Scope::of(placement)),
        status: Status::True,
        reason,
        message,
        observed_generation: placement.metadata.generation,
    };
    let waits: BTreeMap<&str, &str> = bindings
        .iter()
        .map(|binding| {
            (
                binding.spec.target_cluster.as_str(),
                wait_reason(binding).unwrap_or(REMOVING),
            )
        })
        .collect();
    let named = waits
        .iter()
        .map(|(cluster, reason)| format!("{cluster} ({reason})"));
    let what = if removal::abandons(placement) || is_protected(placement) {
        "release the placed resources"
    } else {
        "remove the placed resources"
    };
    let message = format!(
        "Waiting for {} to {what}: {}",
        text::count(waits.len(), "cluster"),
        text::some_of(named, NAMED)
    );
    let reason = if bindings
        .iter()
        .all(|binding| is_removal_progressing(binding))
    {
        reasons::REMOVING
    } else {
        reasons::WAITING_FOR_CLUSTERS
    };
    condition(reason, message)
}

/// Whether a removal is progressing normally: the deletion of the objects was requested, and nothing blocks it.
fn is_removal_progressing(binding: &Binding) -> bool {
    binding.state().progress != Progress::SyncFailed
}

/// What the removal of a binding waits for.
pub fn wait_reason(binding: &Binding) -> Option<&str> {
    removal_condition(binding).map(|condition| condition.message.as_str())
}

fn removal_condition(binding: &Binding) -> Option<&Condition> {
    find(binding.conditions(), Stage::WorkSynchronized.as_str())
        .filter(|condition| condition.status == "False")
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::binding_status::refused::filled;
    use crate::binding_status::report::RemovalWait;

    /// The routine and the blocked removal have the same message, so only the reason can distinguish them.
    #[test]
    fn deleting_reason_distinguishes_blocked_from_routine_removals() {
        let waits = |wait: fn(String) -> RemovalWait| {
            let mut binding = Binding::new("web-east", Default::default());
            let now = jiff::Timestamp::UNIX_EPOCH;
            let status = filled(&binding, None, now, |report| {
                report.removing(wait("Namespace web".to_owned()));
            });
            binding.status = Some(status);
            Arc::new(binding)
        };
        let unreported = || Arc::new(Binding::new("web-west", Default::default()));
        let (routine, blocked) = (waits(RemovalWait::Routine), waits(RemovalWait::Blocked));
        let placement = Placement::new("web", Default::default());
        for (bindings, expected) in [
            (vec![unreported()], reasons::REMOVING),
            (vec![Arc::clone(&routine), unreported()], reasons::REMOVING),
            (vec![routine, blocked], "WaitingForClusters"),
        ] {
            assert_eq!(waiting(&placement, &bindings).reason, expected);
        }
    }
}
