//! The clusters that a run leaves out, because their labels no longer match the placement's policy.

use std::collections::BTreeSet;

use windlass_api::run::UpdateStrategySpec;

use super::init::assign_clusters_to_stages;
use super::view::Member;

/// Those of the `mismatched` clusters that would hold a run up for nothing: they fit no stage, or no other cluster is
/// in their stage or a later one. The rest keep their stage, where they count as paused.
#[must_use]
pub fn unstaged_clusters<'a>(
    strategy: &UpdateStrategySpec,
    members: &[Member<'_>],
    selected: &BTreeSet<&'a str>,
    mismatched: &BTreeSet<&'a str>,
) -> BTreeSet<&'a str> {
    let last_stage_of = |clusters: &BTreeSet<&str>| {
        let stages = assign_clusters_to_stages(strategy, members, clusters).ok()?;
        stages.iter().rposition(|it| !it.is_empty())
    };
    let last_needed = last_stage_of(&(selected - mismatched));
    let is_unstaged = |name: &&str| {
        let own = last_stage_of(&BTreeSet::from([*name]));
        own.is_none() || own > last_needed
    };
    let all = selected.intersection(mismatched).copied();
    all.filter(is_unstaged).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;

    #[test]
    fn a_mismatched_cluster_keeps_its_stage_only_if_the_run_must_pass_that_stage() {
        let stage = |it| json!({"name": it, "labelSelector": {"matchLabels": {"stage": it}}});
        let strategy = json!({"stages": [stage("canary"), stage("prod")]});
        let strategy = serde_json::from_value(strategy).unwrap();
        // Columns: the stage of the cluster that matches, that of the other one, and whether the run leaves that out.
        for (matching, other, is_left_out) in [
            ("prod", "prod", false),
            ("prod", "canary", false),
            ("canary", "prod", true),
            ("prod", "none", true),
        ] {
            let labels =
                [matching, other].map(|it| BTreeMap::from([("stage".to_owned(), it.to_owned())]));
            let members = ["a", "b"].into_iter().zip(&labels);
            let members = Vec::from_iter(members.map(|(name, labels)| Member { name, labels }));
            let found = unstaged_clusters(&strategy, &members, &["a", "b"].into(), &["b"].into());
            assert_eq!(found.contains("b"), is_left_out, "{matching} {other}");
        }
    }
}
