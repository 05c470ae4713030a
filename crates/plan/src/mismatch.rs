//! Clusters that a policy has chosen, and whose labels no longer match it
//! (docs/reference/scheduling.md#when-labels-no-longer-match). Such a cluster stays chosen, and is paused for that app.

use std::collections::{BTreeMap, BTreeSet};

use kube_core::ResourceExt;
use windlass_api::decisions::{LabelMismatch, Pause};
use windlass_api::member::MemberCluster;
use windlass_api::placement::{ClusterSelectorTerm, PlacementPolicy, PlacementType};
use windlass_api::registry::keys;
use windlass_api::scoped::Placement;
use windlass_api::{LabelSelector, ObjectKey, text};
use windlass_scheduler::selector::matches;

/// How many labels a message names.
const NAMED: usize = 3;
/// Maximum length of the selectors in a message, in bytes.
const LONGEST: usize = 200;

/// Why a cluster that has a placement gets nothing new from it. A user's pause comes first, because it holds more.
#[must_use]
pub fn pause_of(placement: &Placement, cluster: &MemberCluster) -> Option<Pause> {
    Pause::of(cluster).or_else(|| of_placement(placement, cluster))
}

/// The pause of a cluster whose labels don't match the placement's policy.
#[must_use]
pub fn of_placement(placement: &Placement, cluster: &MemberCluster) -> Option<Pause> {
    of_policy(placement, placement.spec.policy.as_ref()?, cluster)
}

/// As [`of_placement`], for the policy that is in force.
pub(crate) fn of_policy(
    placement: &Placement,
    policy: &PlacementPolicy,
    cluster: &MemberCluster,
) -> Option<Pause> {
    let labels = cluster.labels();
    if policy.placement_type == Some(PlacementType::PickFixed)
        || has_required_labels(policy, labels)
    {
        return None;
    }
    let terms = required_terms(policy).iter();
    let selectors = terms.filter_map(|it| it.label_selector.as_ref());
    let asked = Vec::from_iter(selectors.clone().map(selector_text)).join(" or ");
    let keys = BTreeSet::from_iter(selectors.flat_map(|it| failing_keys(it, labels)));
    let has = keys.into_iter().map(|key| match labels.get(&key) {
        Some(value) => format!("{key}={value}"),
        None => format!("no label {key}"),
    });
    Some(Pause::for_labels(LabelMismatch {
        app: ObjectKey::of(placement).to_string(),
        asked: text::shortened(&asked, LONGEST),
        has: text::some_of(has, NAMED),
    }))
}

/// The clusters that `windlass remove --cluster` has named.
#[must_use]
pub fn requested_removals(placement: &Placement) -> BTreeSet<&str> {
    let value = placement.annotations().get(keys::REMOVE_FROM);
    let names = value.into_iter().flat_map(|it| it.split(','));
    names.map(str::trim).filter(|it| !it.is_empty()).collect()
}

/// Whether labels match any of the required terms, whatever else that term asks for.
pub(crate) fn has_required_labels(
    policy: &PlacementPolicy,
    labels: &BTreeMap<String, String>,
) -> bool {
    let has_labels = |term: &ClusterSelectorTerm| {
        let selector = term.label_selector.as_ref();
        selector.is_none_or(|it| matches(it, labels).unwrap_or(false))
    };
    let terms = required_terms(policy);
    terms.is_empty() || terms.iter().any(has_labels)
}

pub(crate) fn required_terms(policy: &PlacementPolicy) -> &[ClusterSelectorTerm] {
    let affinity = policy.affinity.as_ref();
    let affinity = affinity.and_then(|it| it.cluster_affinity.as_ref());
    let required = affinity.and_then(|it| {
        it.required_during_scheduling_ignored_during_execution
            .as_ref()
    });
    required.map_or(&[], |it| &it.cluster_selector_terms)
}

/// The keys of the requirements that the labels don't meet.
fn failing_keys(selector: &LabelSelector, labels: &BTreeMap<String, String>) -> Vec<String> {
    let wanted = selector.match_labels.iter().flatten();
    let unequal = wanted.filter(|(key, value)| labels.get(*key) != Some(*value));
    let expressions = selector.match_expressions.iter().flatten();
    let unmet = expressions.filter(|it| {
        let alone = LabelSelector {
            match_expressions: Some(vec![(*it).clone()]),
            match_labels: None,
        };
        !matches(&alone, labels).unwrap_or(false)
    });
    let keys = unequal.map(|(key, _)| key).chain(unmet.map(|it| &it.key));
    keys.cloned().collect()
}

/// A selector as `--clusters` takes it.
pub(crate) fn selector_text(selector: &LabelSelector) -> String {
    let labels = selector.match_labels.iter().flatten();
    let expressions = selector.match_expressions.iter().flatten().map(|it| {
        let key = &it.key;
        match (&*it.operator, it.values.as_deref().unwrap_or_default()) {
            ("In", [value]) => format!("{key}={value}"),
            ("NotIn", [value]) => format!("{key}!={value}"),
            ("Exists", _) => key.clone(),
            ("DoesNotExist", _) => format!("!{key}"),
            (operator, all) => format!("{key} {} ({})", operator.to_lowercase(), all.join(",")),
        }
    });
    let labels = labels.map(|(key, value)| format!("{key}={value}"));
    let all = Vec::from_iter(labels.chain(expressions));
    text::shortened(&all.join(","), LONGEST)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use windlass_scheduler::selector::syntax::parse;

    use super::*;

    /// Each selector is a term. `memory` stands for one that asks for a property only.
    fn placement(type_: &str, selectors: &[&str]) -> Placement {
        let term = |it: &&str| match *it {
            "memory" => json!({"propertySelector": {"matchExpressions": [
                {"name": "memory", "operator": "Gt", "values": ["1"]}]}}),
            labels => json!({"labelSelector": parse(labels).unwrap()}),
        };
        let terms: Value = selectors.iter().map(term).collect();
        let policy = json!({"placementType": type_, "affinity": {"clusterAffinity": {
            "requiredDuringSchedulingIgnoredDuringExecution": {"clusterSelectorTerms": terms}}}});
        let mut placement = Placement::new("web", Default::default());
        placement.spec.policy = serde_json::from_value(policy).unwrap();
        placement
    }

    #[test]
    fn only_required_labels_pause_a_cluster_and_the_pause_names_those_that_differ() {
        let mut cluster = MemberCluster::default();
        let labels = [("env", "prod"), ("tier", "edge")];
        *cluster.labels_mut() = labels.map(|(k, v)| (k.to_owned(), v.to_owned())).into();
        for (type_, selectors, has) in [
            ("PickAll", &[][..], None),
            ("PickAll", &["env=prod"], None),
            ("PickAll", &["env=test", "tier=edge"], None),
            ("PickAll", &["env=test", "memory"], None),
            ("PickFixed", &["env=test"], None),
            ("PickAll", &["env=test,tier=edge"], Some("env=prod")),
            ("PickN", &["env=prod,tier!=edge"], Some("tier=edge")),
            ("PickAll", &["!tier"], Some("tier=edge")),
            ("PickAll", &["pci"], Some("no label pci")),
        ] {
            let pause = of_placement(&placement(type_, selectors), &cluster);
            let found = pause.and_then(|it| it.mismatch).map(|it| it.has);
            assert_eq!(found.as_deref(), has, "{type_} {selectors:?}");
        }
    }
}
