//! The clusters that a run leaves out, because their labels no longer match the placement's policy.

use std::collections::BTreeSet;

use windlass_api::run::UpdateStrategySpec;

use super::init::assign_clusters_to_stages;
use super::view::Member;

/// How a new run treats the clusters whose labels no longer match.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct UnstagedClusters<'a> {
    /// They would hold the run up for nothing: they fit no stage, or no other cluster is in their stage or a later
    /// one. The rest keep their stage, where they count as paused.
    pub left_out: BTreeSet<&'a str>,
    /// The run must not start without this one: it may be what an empty stage lacks, or no other cluster is left.
    pub awaited: Option<&'a str>,
}

impl<'a> UnstagedClusters<'a> {
    #[must_use]
    pub fn of(
        strategy: &UpdateStrategySpec,
        members: &[Member<'_>],
        selected: &BTreeSet<&'a str>,
        mismatched: &BTreeSet<&'a str>,
    ) -> Self {
        let stages_of = |clusters: &BTreeSet<&str>| {
            assign_clusters_to_stages(strategy, members, clusters).unwrap_or_default()
        };
        let last_stage_of =
            |clusters: &BTreeSet<&str>| stages_of(clusters).iter().rposition(|it| !it.is_empty());
        let stage_of = |name: &str| last_stage_of(&BTreeSet::from([name]));
        let last_needed = last_stage_of(&(selected - mismatched));
        let mut left_out = selected & mismatched;
        left_out.retain(|it| stage_of(it).is_none_or(|own| Some(own) > last_needed));
        let staged = selected - &left_out;
        let mut earlier = stages_of(&staged)
            .into_iter()
            .take(last_needed.unwrap_or_default());
        let lacks_trial = earlier.any(|it| it.is_empty());
        let is_awaited = |it: &&str| staged.is_empty() || lacks_trial && stage_of(it).is_none();
        let awaited = left_out.iter().copied().find(is_awaited);
        Self { left_out, awaited }
    }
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
        // Columns: the stage of the cluster that matches, that of the other one, and whether that is left out, and awaited.
        for (matching, other, is_left_out, is_awaited) in [
            ("prod", "prod", false, false),
            ("prod", "canary", false, false),
            ("canary", "prod", true, false),
            ("canary", "none", true, false),
            ("prod", "none", true, true),
        ] {
            let labels =
                [matching, other].map(|it| BTreeMap::from([("stage".to_owned(), it.to_owned())]));
            let members = ["a", "b"].into_iter().zip(&labels);
            let members = Vec::from_iter(members.map(|(name, labels)| Member { name, labels }));
            let found =
                UnstagedClusters::of(&strategy, &members, &["a", "b"].into(), &["b"].into());
            let found = (found.left_out.contains("b"), found.awaited.is_some());
            assert_eq!(found, (is_left_out, is_awaited), "{matching} {other}");
        }
    }
}
