//! Why a policy finds no cluster, or too few. The first matching row applies:
//!
//! | situation | the message names | needs a change |
//! |---|---|---|
//! | the fleet is empty | that | no: the first clusters are expected |
//! | the policy names a cluster that isn't in the fleet | it, and the fleet's clusters | yes |
//! | no affinity term can be evaluated | why | yes |
//! | too few clusters have the labels | the selector, and the labels that clusters have | yes |
//! | a cluster has them, but isn't selected | it, and the scheduler's reason | no: it may be joining, or cordoned |
//!
//! The message has no count of other clusters, because each one that joins would cause a write.

use std::collections::{BTreeMap, BTreeSet};

use kube_core::ResourceExt;
use windlass_api::member::MemberCluster;
use windlass_api::placement::{PlacementPolicy, PlacementType};
use windlass_api::{LabelSelector, text};
use windlass_scheduler::{Obstacle, Schedule};

use super::observed_state::{ClusterShortage, ObservedState};
use crate::mismatch::{has_required_labels, required_terms, selector_text};

/// How many labels of a selector a message explains.
const EXPLAINED: usize = 3;
/// How many values, labels or clusters it lists.
const LISTED: usize = 8;

impl ClusterShortage {
    /// None if the policy has what it asks for. The observed state must have the whole fleet.
    #[must_use]
    pub fn of(observed: &ObservedState, schedule: &Schedule) -> Option<Self> {
        let all = PlacementPolicy::default();
        let policy = observed.policy().unwrap_or(&all);
        let wanted = wanted_count(policy);
        if schedule.selected.len() >= wanted {
            return None;
        }
        let fleet = observed.clusters.iter().map(|it| &**it);
        let fleet = Vec::from_iter(fleet.filter(|it| it.metadata.deletion_timestamp.is_none()));
        let lasting = why_too_few_match(policy, schedule, &fleet, wanted);
        let (why, needs_change) = match lasting {
            _ if fleet.is_empty() => ("no cluster has joined the fleet".to_owned(), false),
            Some(why) => (why, observed.unreadable.is_empty()),
            None => (why_not_selected(policy, schedule, &fleet)?, false),
        };
        let what = match schedule.selected.is_empty() {
            true => "No cluster is selected",
            false => "Too few clusters are selected",
        };
        let key = observed.key();
        let cause = format!("{what}: {why}");
        Some(Self {
            message: format!("{cause}. For each cluster's reason: windlass plan {key}"),
            cause,
            needs_change,
        })
    }
}

fn named_clusters(policy: &PlacementPolicy) -> Option<BTreeSet<&str>> {
    let names = policy.cluster_names.iter().flatten().map(String::as_str);
    (policy.placement_type == Some(PlacementType::PickFixed)).then(|| names.collect())
}

/// How many clusters the placement needs to become ready.
fn wanted_count(policy: &PlacementPolicy) -> usize {
    match (named_clusters(policy), policy.number_of_clusters) {
        (Some(names), _) => names.len().max(1),
        (None, Some(number)) => usize::try_from(number).unwrap_or_default(),
        (None, None) => 1,
    }
}

/// Whether a cluster has the name or the labels that the policy asks for. Its other facts can change by themselves.
fn is_candidate(policy: &PlacementPolicy, cluster: &MemberCluster) -> bool {
    if policy.placement_type == Some(PlacementType::PickFixed) {
        let mut names = policy.cluster_names.iter().flatten();
        return names.any(|it| Some(it) == cluster.metadata.name.as_ref());
    }
    has_required_labels(policy, cluster.labels())
}

fn why_too_few_match(
    policy: &PlacementPolicy,
    schedule: &Schedule,
    fleet: &[&MemberCluster],
    wanted: usize,
) -> Option<String> {
    if let Some(named) = named_clusters(policy) {
        return why_names_are_missing(&named, fleet);
    }
    let terms = required_terms(policy);
    if schedule.selected.is_empty() && (1..=schedule.trouble.len()).contains(&terms.len()) {
        return Some(schedule.trouble.join("; "));
    }
    // A selected cluster stays if its labels change.
    let selected = BTreeSet::from_iter(schedule.selected.iter().map(|it| &it.cluster_name));
    let counts =
        |it: &&&MemberCluster| is_candidate(policy, it) || selected.contains(&it.name_any());
    let found = fleet.iter().filter(counts).count();
    if found >= wanted {
        return None;
    }
    let selectors = terms.iter().filter_map(|it| it.label_selector.as_ref());
    let asked = Vec::from_iter(selectors.clone().map(selector_text)).join(" or ");
    let shortage = match found {
        _ if found == fleet.len() => {
            return Some(format!(
                "the fleet has only {}",
                text::count(found, "cluster")
            ));
        }
        0 => format!("none matches {asked}"),
        _ => format!(
            "only {found} {} {asked}",
            text::agree(found, "matches", "match")
        ),
    };
    let keys = BTreeSet::from_iter(selectors.flat_map(label_keys));
    Some(format!("{shortage}. {}", describe_labels(&keys, fleet)))
}

fn why_names_are_missing(named: &BTreeSet<&str>, fleet: &[&MemberCluster]) -> Option<String> {
    if named.is_empty() {
        return Some("the policy names none".to_owned());
    }
    let known = BTreeSet::from_iter(fleet.iter().filter_map(|it| it.metadata.name.as_deref()));
    let missing = BTreeSet::from_iter(named.difference(&known).copied());
    (!missing.is_empty()).then(|| {
        let verb = text::agree(missing.len(), "is", "are");
        format!(
            "{} {verb} not in the fleet. Its clusters are {}",
            first_of(&missing),
            first_of(&known)
        )
    })
}

fn why_not_selected(
    policy: &PlacementPolicy,
    schedule: &Schedule,
    fleet: &[&MemberCluster],
) -> Option<String> {
    let candidates = fleet.iter().filter(|it| is_candidate(policy, it));
    let candidates = BTreeSet::from_iter(candidates.filter_map(|it| it.metadata.name.as_deref()));
    let mut decisions = schedule.unselected.iter();
    let first = decisions.find(|it| candidates.contains(it.cluster_name.as_str()))?;
    let why = match (
        policy.placement_type == Some(PlacementType::PickFixed),
        &first.obstacle,
    ) {
        (true, _) | (_, Obstacle::Outscored) => first.reason.clone(),
        (false, obstacle) => obstacle.to_string(),
    };
    Some(format!("{} is left out ({why})", first.cluster_name))
}

fn label_keys(selector: &LabelSelector) -> impl Iterator<Item = &str> {
    let labels = selector.match_labels.iter().flat_map(BTreeMap::keys);
    let expressions = selector.match_expressions.iter().flatten();
    labels
        .chain(expressions.map(|it| &it.key))
        .map(String::as_str)
}

/// The values that clusters have for these labels, or the labels that they have instead.
fn describe_labels(keys: &BTreeSet<&str>, fleet: &[&MemberCluster]) -> String {
    let mut known: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (key, value) in fleet.iter().flat_map(|it| it.labels()) {
        known.entry(key).or_default().insert(value);
    }
    if let Some(unknown) = keys.iter().find(|it| !known.contains_key(*it)) {
        return match known.is_empty() {
            true => "The clusters have no labels".to_owned(),
            false => format!(
                "No cluster has the label {unknown}; their labels are {}",
                first_of(&known.into_keys().collect())
            ),
        };
    }
    let used = known.iter().filter(|(key, _)| keys.contains(*key));
    let parts = used.map(|(key, values)| format!("{key}: {}", first_of(values)));
    let parts = Vec::from_iter(parts.take(EXPLAINED));
    format!("The clusters have {}", parts.join("; "))
}

fn first_of(all: &BTreeSet<&str>) -> String {
    let others = if all.len() > LISTED {
        " and others"
    } else {
        ""
    };
    text::list(all.iter().take(LISTED)) + others
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use jiff::Timestamp;
    use serde_json::{Value, json};
    use windlass_scheduler::selector::syntax::parse;

    use super::*;
    use crate::planner::scheduling::select;

    const NOW: Timestamp = Timestamp::UNIX_EPOCH;

    fn cluster(name: &str, env: &str, has_joined: bool) -> Arc<MemberCluster> {
        let condition = |type_| json!({"type": type_, "status": "True", "reason": "R", "message": "", "lastTransitionTime": NOW});
        let agent = json!({"type": "MemberAgent", "lastReceivedHeartbeat": NOW,
            "conditions": [condition("Joined"), condition("Healthy")]});
        let cluster = json!({"metadata": {"name": name, "labels": {"env": env, "region": "eu"}},
            "spec": {"identity": {"kind": "User", "name": "u"}},
            "status": has_joined.then(|| json!({"agentStatus": [agent]}))});
        Arc::new(serde_json::from_value(cluster).unwrap())
    }

    fn labelled(selector: &str, number: Option<u32>) -> Value {
        let terms = json!({"clusterSelectorTerms": [{"labelSelector": parse(selector).unwrap()}]});
        json!({"placementType": number.map(|_| "PickN"), "numberOfClusters": number,
            "affinity": {"clusterAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}})
    }

    fn shortage(policy: &Value, clusters: Vec<Arc<MemberCluster>>) -> Option<ClusterShortage> {
        let placement = json!({"metadata": {"name": "shop"}, "spec": {"resourceSelectors": [], "policy": policy}});
        let mut observed =
            ObservedState::of(Arc::new(serde_json::from_value(placement).unwrap()), NOW);
        observed.clusters = clusters;
        ClusterShortage::of(&observed, &select(&observed, "shop-0"))
    }

    #[test]
    fn shortage_names_what_the_policy_asks_for_and_what_the_fleet_has() {
        let fleet = || {
            vec![
                cluster("a", "staging", true),
                cluster("b", "prod", true),
                cluster("c", "new", false),
            ]
        };
        let named = |names: &[&str]| json!({"placementType": "PickFixed", "clusterNames": names});
        let (lasts, passes) = (true, false);
        for (policy, words, needs_change) in [
            (
                labelled("env=stagin", None),
                "No cluster is selected: none matches env=stagin. The clusters have env: new, prod, staging",
                lasts,
            ),
            (
                labelled("evn=prod", None),
                "No cluster has the label evn; their labels are env, region",
                lasts,
            ),
            (
                labelled("env=prod,region!=eu", None),
                "none matches env=prod,region!=eu. The clusters have env: new, prod, staging; region: eu",
                lasts,
            ),
            (
                labelled("env in (x,y),!region", None),
                "none matches env in (x,y),!region",
                lasts,
            ),
            (
                labelled("env=prod", Some(2)),
                "Too few clusters are selected: only 1 matches env=prod",
                lasts,
            ),
            (
                json!({"placementType": "PickN", "numberOfClusters": 4}),
                "the fleet has only 3 clusters",
                lasts,
            ),
            (
                named(&["a", "d"]),
                "d is not in the fleet. Its clusters are a, b, c",
                lasts,
            ),
            (
                labelled("env=new", None),
                "c is left out (cluster's member agent has not come online",
                passes,
            ),
            (labelled("region", Some(3)), "c is left out", passes),
            (named(&["c"]), "c is left out", passes),
        ] {
            let found = shortage(&policy, fleet()).unwrap();
            assert!(found.message.contains(words), "{found:?}");
            assert!(found.message.ends_with("windlass plan shop"), "{found:?}");
            assert_eq!(found.needs_change, needs_change, "{found:?}");
            assert!(!shortage(&policy, Vec::new()).unwrap().needs_change);
        }
        for policy in [
            Value::Null,
            labelled("env=prod", None),
            labelled("env=x", Some(0)),
            named(&["a"]),
        ] {
            assert_eq!(shortage(&policy, fleet()), None, "{policy}");
        }
    }

    #[test]
    fn further_clusters_do_not_change_the_message() {
        let fleet = |size| {
            Vec::from_iter((0..size).map(|n| cluster(&format!("c{n}"), &format!("e{n:02}"), true)))
        };
        let policy = labelled("env=typo", None);
        assert_eq!(shortage(&policy, fleet(10)), shortage(&policy, fleet(40)));
    }
}
