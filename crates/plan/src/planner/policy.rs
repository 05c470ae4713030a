//! Policy snapshots: versions of a placement's policy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use k8s_openapi::ByteString;
use kube_core::ResourceExt;
use serde_json::json;
use windlass_api::conditions::{Reason, Status};
use windlass_api::placement::PlacementPolicy;
use windlass_api::registry::condition_types::SCHEDULED;
use windlass_api::registry::keys::DELETE_HELD;
use windlass_api::scoped::PolicySnapshot;
use windlass_api::snapshot::{PolicySnapshotSpec, PolicySnapshotStatus};
use windlass_api::{labels, names};
use windlass_scheduler::Schedule;
use windlass_status::conditions::NewCondition;
use windlass_status::digest::Digest;
use windlass_status::kubefleet::policy_hash;

use super::observed_state::ObservedState;
use super::observed_state::decided::Decided;
use crate::snapshots::policy_index;

/// The writes of policy snapshots, in order.
#[derive(Debug, Default)]
pub struct PolicyPlan {
    /// A new snapshot.
    pub create: Option<PolicySnapshot>,
    /// Snapshots whose labels or annotations change.
    pub update: Vec<PolicySnapshot>,
    /// Snapshots beyond the history limit.
    pub expired: Vec<Arc<PolicySnapshot>>,
    /// Name of the latest snapshot after these writes.
    pub latest: String,
    /// The latest snapshot's status with the scheduler's decisions; none if nothing was decided.
    pub status: Option<PolicySnapshotStatus>,
}

/// Decides what to write so that the latest snapshot contains the current policy. The hash omits the number of PickN:
/// scaling changes only an annotation.
///
/// The names of policy snapshots that bindings refer to are not used again, though these may be gone after a restore.
/// None of them expires.
#[must_use]
pub fn plan(observed: &ObservedState) -> PolicyPlan {
    let key = observed.key();
    let bindings = observed.bindings.iter();
    let named = bindings.map(|binding| &*binding.spec.scheduling_policy_snapshot_name);
    let policy = without_unversioned_fields(observed.policy());
    let named: BTreeSet<&str> = named.collect();
    let mut known: Vec<(u64, &Arc<PolicySnapshot>)> = observed
        .policies
        .iter()
        .filter_map(|snapshot| Some((policy_index(snapshot)?, snapshot)))
        .collect();
    known.sort_by_key(|(index, _)| *index);
    let mut plan = PolicyPlan::default();
    let current = known
        .last()
        .copied()
        .filter(|(_, snapshot)| contains_policy(snapshot, policy.as_ref()));
    let latest_index = match current {
        Some((index, _)) => index,
        None => {
            let of = &key.name;
            let named = named
                .iter()
                .filter_map(|name| names::snapshot_index(of, name));
            let last = known.iter().map(|(index, _)| *index).chain(named).max();
            let index = last.map_or(0, |index| index + 1);
            let name = names::policy_snapshot(of, index);
            let policy_hash = hash(policy.as_ref());
            let spec = PolicySnapshotSpec {
                policy,
                policy_hash,
            };
            let mut object = PolicySnapshot::new(&name, spec).within(&key.namespace);
            object.metadata.labels = Some(BTreeMap::from([
                (labels::PARENT_PLACEMENT.to_owned(), key.name.clone()),
                (labels::IS_LATEST_SNAPSHOT.to_owned(), "true".to_owned()),
                (labels::POLICY_INDEX.to_owned(), index.to_string()),
            ]));
            object.metadata.annotations = Some(snapshot_annotations(observed, BTreeMap::new()));
            object.metadata.owner_references =
                Some(vec![crate::owner::owner_reference(&key, &observed.uid())]);
            plan.create = Some(object);
            index
        }
    };
    plan.latest = names::policy_snapshot(&key.name, latest_index);
    for (index, snapshot) in &known {
        if let Some(changed) = with_updated_metadata(observed, snapshot, *index == latest_index) {
            plan.update.push(changed);
        }
    }
    let total = known.len() + usize::from(plan.create.is_some());
    let surplus = total.saturating_sub(observed.history_limit().max(1));
    plan.expired = known
        .into_iter()
        .filter(|(index, _)| *index != latest_index)
        .take(surplus)
        .filter(|(_, snapshot)| !named.contains(&*snapshot.name_any()))
        .map(|(_, snapshot)| Arc::clone(snapshot))
        .collect();
    plan.update.retain(|changed| {
        !plan
            .expired
            .iter()
            .any(|gone| gone.name_any() == changed.name_any())
    });
    plan
}

/// The status of the latest policy snapshot after a plan.
#[must_use]
pub(crate) fn decisions(
    observed: &ObservedState,
    plan: &PolicyPlan,
    schedule: &Schedule,
) -> PolicySnapshotStatus {
    let mut known = observed.policies.iter();
    let existing = known.find(|policy| policy.name_any() == plan.latest);
    let previous = existing.and_then(|policy| policy.status.clone());
    let previous = previous.unwrap_or_default();
    let (status, reason) = verdict(schedule);
    let condition = NewCondition {
        type_: SCHEDULED,
        status,
        reason: reason.as_str(),
        message: schedule.message.clone(),
        observed_generation: existing.map_or(Some(1), |policy| policy.metadata.generation),
    };
    let previous = previous.conditions.as_deref().unwrap_or_default();
    let decisions = schedule.decisions();
    PolicySnapshotStatus {
        observed_crp_generation: observed.placement.metadata.generation.unwrap_or_default(),
        conditions: Some(vec![condition.build(previous, observed.now)]),
        cluster_decisions: (!decisions.is_empty()).then_some(decisions),
    }
}

/// Whether the policy is fulfilled, and the reason in the condition.
#[must_use]
pub fn verdict(schedule: &Schedule) -> (Status, Reason) {
    if schedule.fulfilled {
        (Status::True, Reason::SchedulingPolicyFulfilled)
    } else {
        (Status::False, Reason::SchedulingPolicyUnfulfilled)
    }
}

/// The latest generation of the placement that was decided, according to the given policy snapshots: a snapshot may
/// have been written before its generation was decided. None if nothing was decided yet.
#[must_use]
pub fn decided_generation(snapshots: &[Arc<PolicySnapshot>]) -> Option<i64> {
    let known = snapshots
        .iter()
        .filter_map(|snapshot| Some((policy_index(snapshot)?, snapshot.status.as_ref()?)));
    let (_, latest) = known.max_by_key(|(index, _)| *index)?;
    Some(latest.observed_crp_generation)
}

/// Whether somebody has confirmed a policy that selects no cluster. `snapshot` is the name that its snapshot has,
/// or would get.
pub(super) fn is_confirmed(observed: &ObservedState, snapshot: &str) -> bool {
    let given = observed.placement.annotations().get(DELETE_HELD);
    given.is_some_and(|it| *it == confirmation_code(observed, snapshot))
}

/// The same typo gets another snapshot next time, so an annotation that is left behind confirms no other edit. The code
/// lacks the generation, so that a preview can show it before the edit.
pub(super) fn confirmation_code(observed: &ObservedState, snapshot: &str) -> String {
    Digest::of_json(&json!([observed.uid(), snapshot, observed.policy()])).short(8)
}

/// Index of the latest policy snapshot.
#[must_use]
pub(crate) fn latest_index(snapshots: &[Arc<PolicySnapshot>]) -> Option<u64> {
    snapshots
        .iter()
        .filter_map(|snapshot| policy_index(snapshot))
        .max()
}

fn with_updated_metadata(
    observed: &ObservedState,
    snapshot: &PolicySnapshot,
    latest: bool,
) -> Option<PolicySnapshot> {
    let mut changed = snapshot.clone();
    changed
        .labels_mut()
        .insert(labels::IS_LATEST_SNAPSHOT.to_owned(), latest.to_string());
    if latest {
        let existing = snapshot.annotations().clone();
        changed.metadata.annotations = Some(snapshot_annotations(observed, existing));
    }
    (changed.metadata != snapshot.metadata).then_some(changed)
}

fn snapshot_annotations(
    observed: &ObservedState,
    mut existing: BTreeMap<String, String>,
) -> BTreeMap<String, String> {
    let generation = observed.placement.metadata.generation.unwrap_or_default();
    existing.insert(
        labels::PLACEMENT_GENERATION.to_owned(),
        generation.to_string(),
    );
    match observed
        .policy()
        .and_then(|policy| policy.number_of_clusters)
    {
        Some(number) => existing.insert(labels::NUMBER_OF_CLUSTERS.to_owned(), number.to_string()),
        None => existing.remove(labels::NUMBER_OF_CLUSTERS),
    };
    Decided::of(observed).copy_to(&mut existing);
    existing
}

/// The policy without the fields whose change creates no new snapshot.
fn without_unversioned_fields(policy: Option<&PlacementPolicy>) -> Option<PlacementPolicy> {
    policy.cloned().map(|policy| PlacementPolicy {
        number_of_clusters: None,
        ..policy
    })
}

/// Whether a snapshot contains that policy. KubeFleet's hub also stores the number of PickN, and earlier versions of
/// this hub used another hash.
fn contains_policy(snapshot: &PolicySnapshot, policy: Option<&PlacementPolicy>) -> bool {
    let stored = without_unversioned_fields(snapshot.spec.policy.as_ref());
    stored.as_ref() == policy || snapshot.spec.policy_hash == hash(policy)
}

/// Hex SHA-256 text of the policy; the API shows it in base64.
fn hash(policy: Option<&PlacementPolicy>) -> ByteString {
    ByteString(policy_hash(policy).to_string().into_bytes())
}
