//! Why a cluster is not selected. Objects store that in KubeFleet's words, with scores and raw taints, because
//! programs read those. Commands print ours.

use std::fmt;
use std::ops::Deref;

use windlass_api::labels::CORDON_KEY;
use windlass_api::member::Taint;
use windlass_api::snapshot::{ClusterDecision, ClusterScore};

use crate::eligibility::Ineligible;

/// What keeps a cluster from being selected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// It matches no required affinity term. The text says which term can't be evaluated, if any.
    Affinity(Option<String>),
    /// The policy doesn't tolerate this taint.
    Taint(Taint),
    /// It is eligible, but others have a higher score.
    Outscored,
    /// It gets no new placements.
    Ineligible(Ineligible),
    /// The rest of a sentence about the cluster, such as "is unhealthy".
    Other(String),
}

impl Obstacle {
    /// In our words, without the name of the cluster.
    #[must_use]
    pub fn summary(&self) -> String {
        match self {
            Self::Affinity(None) => "does not match the selector".to_owned(),
            Self::Affinity(Some(error)) => format!("does not match the selector ({error})"),
            Self::Taint(taint) if taint.key == CORDON_KEY => "cordoned".to_owned(),
            Self::Taint(taint) => format!("the policy does not tolerate the taint {}", taint.key),
            Self::Outscored => "the policy prefers other clusters".to_owned(),
            Self::Ineligible(why @ Ineligible::AgentNotOnline) => why.to_string(),
            Self::Ineligible(why) => why.predicate().to_owned(),
            Self::Other(text) => text.clone(),
        }
    }
}

/// In KubeFleet's words.
impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Affinity(error) => {
                f.write_str("cluster does not match any required affinity term")?;
                error.iter().try_for_each(|it| write!(f, " ({it})"))
            }
            Self::Taint(taint) => write!(
                f,
                "taint {{key: {:?}, value: {:?}, effect: {:?}}} is not tolerated",
                taint.key,
                taint.value.as_deref().unwrap_or_default(),
                taint.effect
            ),
            Self::Outscored => f.write_str("cluster does not score high enough"),
            Self::Ineligible(why) => why.fmt(f),
            Self::Other(text) => write!(f, "cluster {text}"),
        }
    }
}

/// The decision against a cluster, and its cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unselected {
    /// As objects store it.
    pub decision: ClusterDecision,
    /// The cause.
    pub obstacle: Obstacle,
}

impl Unselected {
    fn new(cluster: &str, reason: String, obstacle: Obstacle) -> Self {
        let decision = ClusterDecision {
            cluster_name: cluster.to_owned(),
            selected: false,
            cluster_score: None,
            reason,
        };
        Self { decision, obstacle }
    }

    /// A filter rejects the cluster.
    pub(crate) fn filtered(cluster: &str, obstacle: Obstacle) -> Self {
        Self::new(
            cluster,
            format!("ClusterUnschedulable, {obstacle}"),
            obstacle,
        )
    }

    /// PickFixed names the cluster, but can't select it.
    pub(crate) fn named(cluster: &str, why: String) -> Self {
        let reason = format!("cluster \"{cluster}\" {why}");
        Self::new(cluster, reason, Obstacle::Other(why))
    }

    pub(crate) fn outscored(cluster: &str, score: ClusterScore) -> Self {
        let reason = format!(
            "cluster \"{cluster}\" does not score high enough (affinity score: {}, topology spread score: {})",
            score.affinity_score.unwrap_or_default(),
            score.topology_spread_score.unwrap_or_default()
        );
        let mut outscored = Self::new(cluster, reason, Obstacle::Outscored);
        outscored.decision.cluster_score = Some(score);
        outscored
    }
}

impl Deref for Unselected {
    type Target = ClusterDecision;

    fn deref(&self) -> &ClusterDecision {
        &self.decision
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn summaries_have_no_scores_taint_syntax_or_internal_names() {
        let taint = |key| {
            let taint = json!({"key": key, "value": "v", "effect": "NoSchedule"});
            Obstacle::Taint(serde_json::from_value(taint).unwrap())
        };
        for (obstacle, expected) in [
            (Obstacle::Outscored, "the policy prefers other clusters"),
            (taint(CORDON_KEY), "cordoned"),
            (taint("gpu"), "the policy does not tolerate the taint gpu"),
            (Obstacle::Affinity(None), "does not match the selector"),
            (Obstacle::Other("is unhealthy".to_owned()), "is unhealthy"),
        ] {
            assert_eq!(obstacle.summary(), expected);
        }
    }
}
