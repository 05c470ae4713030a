//! Workloads that count as available although Pods of an earlier version remain, because of OnDelete or a partition.

use std::fmt;

use kube_core::DynamicObject;
use serde::{Deserialize, Serialize};
use windlass_api::text;

use crate::availability::{Availability, assess, has_on_delete_strategy, pod_counts};
use crate::manifest::ManifestId;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct OutdatedPods {
    pub id: ManifestId,
    updated: i64,
    all: i64,
    is_on_delete: bool,
}

impl OutdatedPods {
    /// None while the workload is unavailable, because its rollout then reports the progress.
    #[must_use]
    pub fn of(id: &ManifestId, live: &DynamicObject) -> Option<Self> {
        let pods = pod_counts(id, live).filter(|it| it.updated < it.all)?;
        (assess(id, live) == Availability::Available).then(|| Self {
            id: id.clone(),
            updated: pods.updated,
            all: pods.all,
            is_on_delete: has_on_delete_strategy(&live.data),
        })
    }
}

impl fmt::Display for OutdatedPods {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let step = match self.is_on_delete {
            true => "delete the others to update them",
            false => "lower its partition to update the others",
        };
        let all = text::count(self.all, "Pod");
        write!(
            out,
            "{}: {} of {all} updated; {step}",
            self.id, self.updated
        )
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn note(kind: &str, strategy: &Value, status: &Value) -> Option<String> {
        let id = ManifestId {
            group: "apps".into(),
            version: "v1".into(),
            kind: kind.into(),
            name: "db".into(),
            ..ManifestId::default()
        };
        let live = json!({"metadata": {}, "spec": {"replicas": 3, "updateStrategy": strategy}, "status": status});
        OutdatedPods::of(&id, &serde_json::from_value(live).unwrap()).map(|it| it.to_string())
    }

    #[test]
    fn an_available_workload_says_how_to_update_its_earlier_pods() {
        let (on_delete, partition) = (
            json!({"type": "OnDelete"}),
            json!({"rollingUpdate": {"partition": 2}}),
        );
        let set = |updated, available| json!({"replicas": 3, "updatedReplicas": updated, "availableReplicas": available});
        let daemons =
            json!({"desiredNumberScheduled": 2, "currentNumberScheduled": 2, "numberAvailable": 2});
        for (kind, strategy, status, expected) in [
            (
                "StatefulSet",
                &on_delete,
                set(0, 3),
                Some("0 of 3 Pods updated; delete the others to update them"),
            ),
            (
                "StatefulSet",
                &partition,
                set(1, 3),
                Some("1 of 3 Pods updated; lower its partition to update the others"),
            ),
            (
                "DaemonSet",
                &on_delete,
                daemons,
                Some("0 of 2 Pods updated; delete the others to update them"),
            ),
            ("StatefulSet", &on_delete, set(3, 3), None),
            ("StatefulSet", &on_delete, set(1, 2), None),
            ("Deployment", &on_delete, set(0, 3), None),
        ] {
            let expected = expected.map(|it| format!("{kind} db: {it}"));
            assert_eq!(note(kind, strategy, &status), expected, "{status}");
        }
    }
}
