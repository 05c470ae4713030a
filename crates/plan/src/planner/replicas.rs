//! Reads the divided replicas that a binding has.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use windlass_api::division::Shares;
use windlass_api::placement::PlacementType;
use windlass_api::scoped::Binding;
use windlass_api::snapshot::ClusterDecision;
use windlass_api::text;
use windlass_status::defaults::EffectiveApply;

use super::observed_state::ObservedState;
use crate::record::shares_of;
use crate::removal::selected;
use crate::workloads::Workloads;

/// Maximum number of workloads that a cluster's entry in the status names.
const NAMED: usize = 5;

/// The workloads that ask a placement for division; none if that is unknown. Without a class that has `replicas`, they
/// are those that still have counts.
pub(super) fn workloads_to_divide(observed: &ObservedState) -> Option<&Workloads> {
    static NONE: Workloads = Workloads {
        divided: Vec::new(),
        refused: Vec::new(),
        unknown: BTreeSet::new(),
    };
    match observed.class() {
        None if observed.class_problem().is_some() => None,
        Some(class) if class.spec().replicas.is_some() => observed.workloads.as_deref(),
        _ => Some(observed.workloads.as_deref().unwrap_or(&NONE)),
    }
}

/// Whether a binding that is to be removed must stay until other clusters have its replicas.
pub(super) fn are_replicas_still_needed(
    observed: &ObservedState,
    binding: &Binding,
    shares: Option<&Shares>,
) -> bool {
    let is_divided = |key: &String| {
        workloads_to_divide(observed).is_none_or(|all| {
            all.unknown.contains(key) || all.divided.iter().any(|it| it.key == *key)
        })
    };
    shares.is_some_and(|record| {
        let mut shares = record.workloads.iter();
        !EffectiveApply::of(binding.spec.apply_strategy.as_ref()).reports_diff()
            && shares.any(|(key, share)| share.count > 0 && is_divided(key))
    })
}

/// Whether the policy says in so many words that the app must run nowhere. A selector that matches no cluster may be
/// a mistake.
pub(super) fn asks_for_no_cluster(observed: &ObservedState) -> bool {
    observed
        .policy()
        .is_some_and(|policy| match policy.placement_type {
            Some(PlacementType::PickN) => policy.number_of_clusters == Some(0),
            Some(PlacementType::PickFixed) => {
                policy.cluster_names.iter().flatten().next().is_none()
            }
            _ => false,
        })
}

/// A workload's key for messages, such as `Deployment shop/web`.
pub(super) fn format_workload_key(key: &str) -> String {
    let (kind, name) = key.split_once('/').unwrap_or(("", key));
    let kind = kind.split_once('.').map_or(kind, |(kind, _)| kind);
    format!("{kind} {}", name.trim_start_matches('/'))
}

/// Appends each selected cluster's counts to the reason that its entry in the status shows.
pub(super) fn append_counts_to_reasons(
    bindings: &[Arc<Binding>],
    decisions: &mut [ClusterDecision],
) {
    let records = selected(bindings);
    let records: HashMap<&str, Shares> = records
        .filter_map(|binding| Some((&*binding.spec.target_cluster, shares_of(binding)?)))
        .filter(|(_, record)| !record.workloads.is_empty())
        .collect();
    for decision in decisions.iter_mut().filter(|decision| decision.selected) {
        if let Some(record) = records.get(&*decision.cluster_name) {
            let counts = record.workloads.iter();
            let counts =
                counts.map(|(key, share)| format!("{}: {}", format_workload_key(key), share.count));
            let counts = text::some_of(counts, NAMED);
            decision.reason = format!("{}; replicas of {counts}", decision.reason);
        }
    }
}
