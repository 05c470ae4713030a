//! Formats the preview of a placement's deletion.

use windlass_api::Condition;
use windlass_api::placement::DeletePropagationPolicy;

use crate::forecast::{Deleting, Outcome};
use windlass_views::table::{cells, line, table};

/// Describes the remaining steps of a placement that is being deleted.
pub fn of(deleting: &Deleting) -> String {
    let mut text = start(deleting);
    text.extend(deleting.condition.as_ref().map(condition_line));
    text.push_str("\nCLUSTERS\n");
    if deleting.clusters.is_empty() {
        text.push_str("no cluster has any of its objects any more\n");
    } else {
        let mut rows = vec![cells(["CLUSTER", "WHAT WAS PLACED", "WAITS FOR"])];
        for cluster in &deleting.clusters {
            let outcome = match cluster.outcome {
                Outcome::Removed => "is deleted",
                Outcome::Left => "stays",
                Outcome::Nothing => "nothing",
            };
            rows.push(cells([&cluster.name, outcome, &line(&cluster.waits_for)]));
        }
        text.push_str(&table(&rows));
    }
    text + "\nCHANGES\n" + &end(deleting)
}

/// When the deletion began, and what it does to the objects.
pub(super) fn start(deleting: &Deleting) -> String {
    let strategy = match deleting.delete_strategy {
        DeletePropagationPolicy::Delete => {
            "deleteStrategy Delete: objects that the placement created are deleted; data that nobody has named \
             stays, and so do objects that it took over"
        }
        DeletePropagationPolicy::Abandon => "deleteStrategy Abandon: all placed objects stay",
    };
    format!(
        "Deletion was requested at {}. The hub now ignores changes of its spec, except for deleteStrategy.\n\
         {strategy}.\n",
        deleting.since.0
    )
}

/// What happens after the last cluster.
pub(super) fn end(deleting: &Deleting) -> String {
    match &deleting.finalizers[..] {
        [] => "once no cluster is left, the placement is deleted\n".to_owned(),
        finalizers => format!(
            "once no cluster is left, the placement waits until others remove these finalizers: {}\n",
            finalizers.join(", ")
        ),
    }
}

/// Formats a condition as one line.
pub(super) fn condition_line(condition: &Condition) -> String {
    format!(
        "{}={} ({}): {}\n",
        condition.type_,
        condition.status,
        condition.reason,
        line(&condition.message)
    )
}

#[cfg(test)]
mod tests {
    use crate::forecast::Leaving;
    use serde_json::json;
    use windlass_api::Time;

    use super::*;

    fn at() -> Time {
        Time("2026-01-01T00:00:00Z".parse().unwrap())
    }

    #[test]
    fn deletion_preview_lists_clusters_and_finalizers() {
        let condition: Condition = serde_json::from_value(
            json!({"type": "ClusterResourcePlacementDeleting", "status": "True",
                "reason": "WaitingForClusters", "message": "Waiting for 2\nclusters",
                "lastTransitionTime": at()}),
        )
        .unwrap();
        let leaving = |name: &str, outcome, waits_for: &str| Leaving {
            name: name.to_owned(),
            outcome,
            waits_for: waits_for.to_owned(),
        };
        let deleting = Deleting {
            since: at(),
            delete_strategy: DeletePropagationPolicy::Delete,
            condition: Some(condition),
            clusters: vec![
                leaving("east", Outcome::Removed, "removing"),
                leaving("lost", Outcome::Nothing, "not started yet"),
                leaving(
                    "west",
                    Outcome::Left,
                    "waiting for cluster west to be reachable",
                ),
            ],
            finalizers: vec!["x/y".to_owned()],
        };
        assert_eq!(
            of(&deleting),
            "\
Deletion was requested at 2026-01-01T00:00:00Z. The hub now ignores changes of its spec, except for deleteStrategy.
deleteStrategy Delete: objects that the placement created are deleted; data that nobody has named stays, and so do objects that it took over.
ClusterResourcePlacementDeleting=True (WaitingForClusters): Waiting for 2 clusters

CLUSTERS
CLUSTER   WHAT WAS PLACED   WAITS FOR
east      is deleted        removing
lost      nothing           not started yet
west      stays             waiting for cluster west to be reachable

CHANGES
once no cluster is left, the placement waits until others remove these finalizers: x/y
"
        );
    }

    #[test]
    fn deletion_without_clusters_only_removes_the_placement() {
        let deleting = Deleting {
            since: at(),
            delete_strategy: DeletePropagationPolicy::Abandon,
            condition: None,
            clusters: Vec::new(),
            finalizers: Vec::new(),
        };
        let text = of(&deleting);
        assert!(text.contains("\ndeleteStrategy Abandon: all placed objects stay.\n"));
        assert!(
            text.contains("no cluster has any of its objects any more\n"),
            "{text}"
        );
        assert!(
            text.ends_with("once no cluster is left, the placement is deleted\n"),
            "{text}"
        );
    }
}
