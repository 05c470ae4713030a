//! The scheduler's decisions in our words. The hub stores them in KubeFleet's, with scores and raw taints, because
//! programs read those.

use windlass_api::labels::CORDON_KEY;

use crate::table::line;

/// Why the scheduler has not picked a cluster. The text doesn't name the cluster.
#[must_use]
pub fn why_not_picked(reason: &str, cluster: &str) -> String {
    let reason = reason.trim_start_matches("ClusterUnschedulable, ");
    let subject = format!("cluster \"{cluster}\" ");
    let predicate = reason.strip_prefix(&subject);
    let reason = predicate.unwrap_or_else(|| reason.trim_start_matches("cluster "));
    if reason.contains("does not score high enough") {
        return "the policy prefers other clusters".to_owned();
    }
    let taint = reason.strip_prefix("taint {key: \"");
    match taint.and_then(|it| it.split_once('"')) {
        Some((CORDON_KEY, _)) => "cordoned".to_owned(),
        Some((key, _)) => line(&format!("the policy does not tolerate the taint {key}")),
        None => line(&reason.replace("any required affinity term", "the selector")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_have_no_scores_taint_syntax_or_internal_names() {
        let taint = |key| {
            format!(
                "ClusterUnschedulable, taint {{key: {key:?}, value: \"v\", effect: \"NoSchedule\"}} is not tolerated"
            )
        };
        for (reason, expected) in [
            (
                "cluster \"east\" does not score high enough (affinity score: 0, topology spread score: 0)",
                "the policy prefers other clusters",
            ),
            (&taint(CORDON_KEY), "cordoned"),
            (&taint("gpu"), "the policy does not tolerate the taint gpu"),
            (
                "ClusterUnschedulable, cluster does not match any required affinity term",
                "does not match the selector",
            ),
            (
                "cluster \"east\" is named by the policy but is not in the fleet",
                "is named by the policy but is not in the fleet",
            ),
            ("a later\nreason", "a later reason"),
        ] {
            assert_eq!(why_not_picked(reason, "east"), expected);
        }
    }
}
