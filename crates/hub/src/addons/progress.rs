//! Whether the render of an Addon has reached the clusters.

pub(super) mod running;

use kube::ResourceExt;
use windlass_addons::placed::{Placed, Why};
use windlass_aggregator::readiness::{Readiness, is_summary};
use windlass_api::addon::Addon;
use windlass_api::cause::Cause;
use windlass_api::class::{GateCondition, GateReason};
use windlass_api::conditions::{Reason, Stage, Status, placement_scheduled};
use windlass_api::placement::PerClusterPlacementStatus;
use windlass_api::registry::condition_types::{DELIVERY_FAILING, WORKLOAD_FAILING};
use windlass_api::registry::reasons::{CLUSTER_UNREACHABLE, READY_WHERE_REACHABLE};
use windlass_api::registry::{condition_types, keys, reasons};
use windlass_api::scoped::{Placement, Scope};
use windlass_api::{Condition, ObjectKey};
use windlass_plan::removal::selected;
use windlass_status::conditions::{find, is_true, status};
use windlass_status::processing::is_timeout;
use windlass_status::ready::awaits_status;
use windlass_status::transitions::failing_entry;

use super::gates;
use super::wording::PlacementSubject;
use crate::caches::addons::addon_placement_name;
use crate::world::World;

/// The progress of the render. The placement's status counts only once its latest snapshot contains that render. Until
/// then, the status describes an earlier render.
pub(super) fn render_progress(world: &World, addon: &Addon, render: &str) -> Placed {
    let subject = PlacementSubject::of_addon(addon);
    let key = ObjectKey::cluster(addon_placement_name(addon));
    let Some(placement) = world.placements.get(&key) else {
        return Placed::Progressing(subject.sentence("has not been created yet."));
    };
    let latest = latest_snapshot_state(world, addon, render, &key);
    if let Some((index, true)) = latest
        && let Some(placed) = running::rollback_state(&placement, index)
    {
        return gates::append_obstacle_messages(&placement, placed);
    }
    let lacks_status = || selected(&world.bindings_of(&key)).any(|it| awaits_status(it));
    let reported = match progress_from_status(&placement, latest) {
        Placed::Available(_) if lacks_status() => Placed::Progressing(
            subject.with_hint(&subject.sentence("waits for the first status of a custom resource")),
        ),
        placed => placed,
    };
    let placed = match (reported, latest) {
        (waits @ Placed::Progressing(_), Some((index, true))) => {
            let blocker = gates::blocking_gate_state(&placement, index);
            let why = blocker.or_else(|| auto_run_progress(&placement));
            why.or_else(|| cluster_refusal_state(&placement))
                .unwrap_or(waits)
        }
        (Placed::Available(message), Some((index, true))) => {
            gates::available_render_state(&placement, index, message)
        }
        (placed, _) => placed,
    };
    gates::append_obstacle_messages(&placement, placed)
}

/// What an automatic run waits for. The placement's observed index lags until the run has updated every cluster.
fn auto_run_progress(placement: &Placement) -> Option<Placed> {
    let conditions = placement.conditions();
    let reason = GateReason::RunInProgress.as_str();
    let run = conditions
        .iter()
        .find(|it| GateCondition::parse(&it.type_).is_some() && it.reason == reason)?;
    blocked_state(placement).or_else(|| {
        let readiness = Readiness::reported(placement);
        let message = readiness.as_ref().map_or(&run.message, |it| &it.message);
        let message = PlacementSubject::of(placement).quote(message);
        Some(Placed::Waits(Why::new(reason, message)))
    })
}

/// The index of the placement's latest snapshot, and whether that snapshot contains `render`.
fn latest_snapshot_state(
    world: &World,
    addon: &Addon,
    render: &str,
    key: &ObjectKey,
) -> Option<(u64, bool)> {
    let groups = world.groups_of(key);
    groups.latest().map(|(index, group)| {
        let master = group.master.as_ref();
        let annotations = master.and_then(|master| master.metadata.annotations.as_ref());
        let named = annotations.and_then(|all| all.get(keys::ADDON_RENDERS));
        let wanted = format!("{}={render}", addon.name_any());
        let holds = named.is_some_and(|named| named.split(',').any(|one| one == wanted));
        (index, holds)
    })
}

/// Derives the progress of the render from the placement's status.
fn progress_from_status(placement: &Placement, latest: Option<(u64, bool)>) -> Placed {
    let subject = PlacementSubject::of(placement);
    if placement.metadata.deletion_timestamp.is_some() {
        return Placed::Progressing(subject.sentence("is being deleted."));
    }
    let reported = placement.status.as_ref();
    let scheduled = find(placement.conditions(), placement_scheduled(Scope::Cluster));
    if let Some(failed) = scheduled.filter(|it| status(it) == Status::False)
        && failed.reason == Reason::InvalidResourceSelectors.as_str()
    {
        return Placed::Failed(subject.quote(&failed.message));
    }
    let Some((index, true)) = latest else {
        // Explain why the placement selects nothing new, for example because it omits an envelope.
        let why = match scheduled {
            Some(it) if status(it) == Status::Unknown => format!(": {}", it.message),
            _ => ".".to_owned(),
        };
        return Placed::Progressing(
            subject.sentence(&format!("does not use this render yet{why}")),
        );
    };
    let observed = reported.and_then(|reported| reported.observed_resource_index.as_deref());
    let conditions = placement.conditions();
    let is_old = |condition: &Condition| {
        condition.observed_generation != placement.metadata.generation
            && (is_rollout_step(condition) || is_summary(condition))
    };
    // With the External strategy, the observed index lags if the render fails before it reaches the clusters.
    let is_refused = observed.is_some() && find_refusal_condition(placement).is_some();
    let is_behind = observed != Some(index.to_string().as_str()) && !is_refused;
    if is_behind || conditions.iter().any(is_old) {
        return Placed::Progressing(subject.sentence("has not reported on this render yet."));
    }
    blocked_state(placement)
        .or_else(|| applying_state(placement, conditions))
        .unwrap_or_else(|| summarize_conditions(&subject, conditions))
}

/// The placement's Applied is False, with one reason, both after a failure and while a pre hook runs. Only the entries
/// tell which it is. A large status keeps those that fail.
fn applying_state(placement: &Placement, conditions: &[Condition]) -> Option<Placed> {
    let first = conditions
        .iter()
        .find(|it| is_rollout_step(it) && status(it) != Status::True)?;
    let entries = placement.status.as_ref()?.placement_statuses.as_deref()?;
    let is_applying = first.type_ == Stage::Applied.placement_type(Scope::Cluster)
        && status(first) == Status::False
        && !is_timeout(first)
        && entries
            .iter()
            .all(|it| failing_entry(it).is_none() && !has_known_problem(it));
    is_applying.then(|| {
        let subject = PlacementSubject::of(placement);
        Placed::Progressing(
            subject.with_hint(
                &subject.quote("clusters are applying this render, or running its hooks"),
            ),
        )
    })
}

fn has_known_problem(entry: &PerClusterPlacementStatus) -> bool {
    let conditions = entry.conditions.as_deref().unwrap_or_default();
    is_true(conditions, WORKLOAD_FAILING) || is_true(conditions, DELIVERY_FAILING)
}

/// Under External, the condition of a cluster whose version has failed before it was sent.
fn find_refusal_condition(placement: &Placement) -> Option<&Condition> {
    let entries = placement.status.as_ref()?.placement_statuses.as_ref();
    let entries = entries
        .filter(|_| placement.has_external_strategy())?
        .iter();
    entries
        .filter_map(failing_entry)
        .find_map(|(stage, condition)| {
            matches!(stage, Stage::Overridden | Stage::WorkSynchronized).then_some(condition)
        })
}

/// Such a failure while the clusters have no common index. Only Ready and the entries name it, and KubeFleet's form has
/// no Ready.
fn cluster_refusal_state(placement: &Placement) -> Option<Placed> {
    let is_current = |it: &&Condition| it.observed_generation == placement.metadata.generation;
    let failed = find_refusal_condition(placement).filter(is_current)?;
    match Readiness::reported(placement) {
        Some(_) => blocked_state(placement),
        None => Some(unfinished_stage_state(
            &PlacementSubject::of(placement),
            &failed.type_,
            failed,
        )),
    }
}

/// The placement's own summary, if it names a cause, the bake time or an unreachable cluster.
fn blocked_state(placement: &Placement) -> Option<Placed> {
    let readiness = Readiness::reported(placement)?;
    let subject = PlacementSubject::of(placement);
    let message = subject.quote(&readiness.message);
    match Cause::parse(&readiness.reason) {
        Some(Cause::Unreachable) => Some(Placed::Progressing(message)),
        Some(_) => Some(Placed::Failing(message)),
        None if readiness.reason == reasons::BAKING => Some(Placed::Progressing(message)),
        None => (readiness.reason == READY_WHERE_REACHABLE)
            .then(|| Placed::Waits(Why::new(CLUSTER_UNREACHABLE, message))),
    }
}

/// Summarizes the conditions of a placement. The text does not change while clusters finish one after the other. For
/// the number of clusters, see the placement.
fn summarize_conditions(subject: &PlacementSubject, conditions: &[Condition]) -> Placed {
    let stage = |condition: &Condition| {
        let type_ = condition
            .type_
            .trim_start_matches("ClusterResourcePlacement");
        type_.to_owned()
    };
    let mut stages = conditions
        .iter()
        .filter(|condition| is_rollout_step(condition));
    let Some(first) = stages
        .clone()
        .find(|condition| status(condition) != Status::True)
    else {
        let last = stages.next_back();
        let last = last.map(|last| (stage(last), &last.message));
        return match last {
            Some((stage, message)) if stage == Stage::Available.as_str() => {
                Placed::Available(subject.quote(message))
            }
            Some((stage, _)) if stage == Stage::DiffReported.as_str() => Placed::Progressing(
                subject.sentence("only reports differences, because of its apply strategy."),
            ),
            Some((stage, _)) if stage == condition_types::SCHEDULED => Placed::Progressing(
                subject.sentence("has selected no cluster or has not reported further yet."),
            ),
            _ => Placed::Progressing(subject.sentence("has not reported yet.")),
        };
    };
    unfinished_stage_state(subject, &stage(first), first)
}

/// The state for the first condition that is not True.
fn unfinished_stage_state(subject: &PlacementSubject, stage: &str, first: &Condition) -> Placed {
    let message = subject.with_hint(&subject.quote(describe_unfinished(stage, first)));
    let fails = [
        Stage::Overridden.as_str(),
        Stage::WorkSynchronized.as_str(),
        Stage::Applied.as_str(),
        Stage::DiffReported.as_str(),
    ];
    if status(first) == Status::False && (is_timeout(first) || fails.contains(&stage)) {
        Placed::Failing(message)
    } else {
        Placed::Progressing(message)
    }
}

/// What an unfinished step means. Its own message names clusters, so it would change as they finish.
fn describe_unfinished(stage: &str, step: &Condition) -> &'static str {
    match (Stage::parse(stage), status(step) == Status::False) {
        _ if is_timeout(step) => "A cluster has timed out",
        (None, true) => "Not all clusters that the policy asks for are selected",
        (None, false) => "The clusters are not selected yet",
        (Some(Stage::RolloutStarted), _) => "The rollout has not reached all clusters yet",
        (Some(Stage::Overridden), true) => "Overrides can't be applied for some clusters",
        (Some(Stage::WorkSynchronized), true) => "The objects could not be sent to some clusters",
        (Some(Stage::Applied), true) => "Some objects could not be applied",
        (Some(Stage::Available), true) => "Some objects are not available yet",
        (Some(Stage::DiffReported), true) => "Some differences could not be reported",
        _ => "Some clusters have not reported yet",
    }
}

/// Whether a condition is a step of the rollout. The hub may keep the others from an earlier plan.
fn is_rollout_step(condition: &Condition) -> bool {
    let mut stages = Stage::APPLY.into_iter().chain([Stage::DiffReported]);
    condition.type_ == placement_scheduled(Scope::Cluster)
        || stages.any(|stage| condition.type_ == stage.placement_type(Scope::Cluster))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Builds a placement of generation 2. Each condition is given as (type, status, observed generation).
    fn placement(index: &str, conditions: &[(&str, &str, i64)]) -> Placement {
        let conditions: Vec<Value> = conditions
            .iter()
            .map(|(type_, status, generation)| {
                json!({
                    "type": format!("ClusterResourcePlacement{type_}"), "status": status, "reason": "R",
                    "message": format!("about {type_}"), "observedGeneration": generation,
                    "lastTransitionTime": "2026-01-01T00:00:00Z",
                })
            })
            .collect();
        let whole = json!({
            "metadata": {"name": "p", "generation": 2}, "spec": {"resourceSelectors": []},
            "status": {"observedResourceIndex": index, "conditions": conditions},
        });
        serde_json::from_value(whole).expect("it is a placement")
    }

    #[test]
    fn render_progress_follows_the_placement_status() {
        let fine = [("Scheduled", "True", 2), ("Available", "True", 2)];
        for (what, of, latest, expected) in [
            (
                "all there",
                placement("3", &fine),
                Some((3, true)),
                "available: about Available",
            ),
            (
                "no version",
                placement("", &fine),
                None,
                "does not use this render yet.",
            ),
            (
                "another render",
                placement("3", &fine),
                Some((3, false)),
                "does not use this render yet.",
            ),
            (
                "it tells of an older one",
                placement("2", &fine),
                Some((3, true)),
                "has not reported on this render",
            ),
            (
                "it tells of no single one",
                placement("", &fine),
                Some((3, true)),
                "has not reported on this render",
            ),
            (
                "nothing can be chosen",
                placement("3", &[("Scheduled", "Unknown", 2)]),
                Some((3, false)),
                "does not use this render yet: about Scheduled",
            ),
            (
                "on its way",
                placement("3", &[("Scheduled", "True", 2), ("Available", "False", 2)]),
                Some((3, true)),
                "progressing: Some objects are not available yet; see",
            ),
            (
                "about an older spec",
                placement("3", &[("Scheduled", "True", 2), ("Available", "True", 1)]),
                Some((3, true)),
                "has not reported on this render",
            ),
            (
                "differences only",
                placement(
                    "3",
                    &[("Scheduled", "True", 2), ("DiffReported", "True", 2)],
                ),
                Some((3, true)),
                "progressing: ",
            ),
            (
                "refused somewhere",
                placement("3", &[("Scheduled", "True", 2), ("Applied", "False", 2)]),
                Some((3, true)),
                "failing: Some objects could not be applied",
            ),
            (
                "no word",
                placement("3", &[("Scheduled", "True", 2)]),
                Some((3, true)),
                "has selected no cluster",
            ),
        ] {
            let said = match progress_from_status(&of, latest) {
                Placed::Available(said) => format!("available: {said}"),
                Placed::Progressing(said) => format!("progressing: {said}"),
                Placed::Failing(said) => format!("failing: {said}"),
                Placed::Failed(said) => format!("failed: {said}"),
                Placed::Waits(why) | Placed::Refused(why) => why.message.full,
            };
            let said = said.replace("ClusterResourcePlacement p: ", "");
            assert!(said.contains(expected), "{what}: {said}");
            assert_eq!(said.starts_with("available"), what == "all there", "{said}");
        }
        let mut refused = placement("3", &[("Scheduled", "False", 2)]);
        let conditions = refused
            .status
            .as_mut()
            .and_then(|status| status.conditions.as_mut());
        for condition in conditions.into_iter().flatten() {
            condition.reason = "InvalidResourceSelectors".to_owned();
        }
        assert!(matches!(
            progress_from_status(&refused, None),
            Placed::Failed(_)
        ));
    }

    #[test]
    fn only_a_cluster_that_has_failed_makes_the_render_fail() {
        for (reason, fails) in [
            ("ApplyInProgress", false),
            ("NotAllWorkHaveBeenApplied", true),
            ("Timeout", true),
        ] {
            let mut applying = placement("3", &[("Scheduled", "True", 2), ("Applied", "False", 2)]);
            let applied = json!({"type": "Applied", "status": "False", "reason": reason, "message": "",
                "lastTransitionTime": "2026-01-01T00:00:00Z"});
            applying.status.as_mut().unwrap().placement_statuses =
                serde_json::from_value(json!([{"clusterName": "a", "conditions": [applied]}]))
                    .unwrap();
            let placed = progress_from_status(&applying, Some((3, true)));
            assert_eq!(
                matches!(placed, Placed::Failing(_)),
                fails,
                "{reason}: {placed:?}"
            );
        }
    }

    #[test]
    fn conditions_beside_the_rollout_do_not_hold_a_render() {
        let with = |other| {
            placement(
                "3",
                &[("Scheduled", "True", 2), ("Available", "True", 2), other],
            )
        };
        for other in [("DataRetained", "True", 2), ("DeletionHeld", "True", 1)] {
            let placed = progress_from_status(&with(other), Some((3, true)));
            assert!(matches!(placed, Placed::Available(_)), "{other:?}");
        }
    }

    #[test]
    fn render_fails_with_a_cluster_although_the_placement_has_no_index() {
        let mut apart = placement(
            "",
            &[("Scheduled", "True", 2), ("RolloutStarted", "Unknown", 2)],
        );
        apart.spec.strategy = serde_json::from_value(json!({"type": "External"})).unwrap();
        let failed = json!({"type": "Overridden", "status": "False", "reason": "OverriddenFailed", "message": "",
            "observedGeneration": 2,
            "lastTransitionTime": "2026-01-01T00:00:00Z"});
        let status = apart.status.as_mut().unwrap();
        status.observed_resource_index = None;
        status.placement_statuses =
            serde_json::from_value(json!([{"clusterName": "a", "conditions": [failed]}])).unwrap();
        let placed = cluster_refusal_state(&apart).unwrap();
        assert!(
            matches!(placed, Placed::Failing(why) if why.full.contains("Overrides can't be applied"))
        );
    }
}
