//! The record of the workloads whose Pods are older than a value that they use. Pure.
//!
//! Once a ConfigMap has changed, nothing on the cluster shows what the Pods have read. So the AppliedWork gets this
//! record first, and keeps it until the Pods are replaced or the value is back.

use std::borrow::Cow;
use std::collections::BTreeMap;

use jiff::Timestamp;
use kube::ResourceExt;
use kube::core::DynamicObject;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_api::registry::keys;
use windlass_api::work::AppliedWork;
use windlass_render::config::{self, ConfigUse, Fingerprint, Reads};
use windlass_render::manifest::{Manifest, ManifestId};

use crate::rules::pods::workload_of;

/// The changes, by the name of their workload.
pub(crate) type ConfigChanges = BTreeMap<String, ConfigChange>;

pub(crate) fn recorded_changes(work: &AppliedWork) -> ConfigChanges {
    let text = work.annotations().get(keys::CONFIG_CHANGES);
    text.and_then(|it| serde_json::from_str(it).ok())
        .unwrap_or_default()
}

/// What follows a change. That is fixed before the change, so a later edit of the setting restarts nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum FollowUp {
    Restart,
    Report,
}

impl FollowUp {
    pub(crate) const fn reads(self) -> Reads {
        match self {
            // A rollout can't know whether the app reads a mounted file again.
            Self::Restart => Reads::All,
            Self::Report => Reads::AtStart,
        }
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ConfigChange {
    pub follow_up: FollowUp,
    /// The Pod template on the cluster before the change.
    pub template: Fingerprint,
    /// What the Pods have read, by the name of the ConfigMap or Secret. None if they differ from each other.
    pub earlier: BTreeMap<String, Option<Fingerprint>>,
    /// When the newest Pod before the change started, by the cluster's clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newest_pod: Option<Timestamp>,
}

impl ConfigChange {
    pub(crate) fn new(follow_up: FollowUp, workload: &DynamicObject) -> Self {
        Self {
            follow_up,
            template: Fingerprint::of_template(&workload.data),
            earlier: BTreeMap::new(),
            newest_pod: None,
        }
    }

    pub(crate) fn has_template_of(&self, workload: &DynamicObject) -> bool {
        self.template == Fingerprint::of_template(&workload.data)
    }

    /// Adds the values that are about to be replaced.
    pub(crate) fn add(
        &mut self,
        replaced: Vec<(String, Fingerprint)>,
        newest_pod: Option<Timestamp>,
    ) {
        let has_new_pods = newest_pod > self.newest_pod;
        for (name, current) in replaced {
            let earlier = self.earlier.entry(name).or_insert(Some(current.clone()));
            earlier.take_if(|it| has_new_pods && *it != current);
        }
        self.newest_pod = self.newest_pod.max(newest_pod);
    }
}

/// Identifies the used values in a record. For a Secret it covers all keys, like the digest in the same AppliedWork's
/// inventory: a digest of one key would let a reader test guesses of that key alone. The workload's UID is a salt
/// against precomputed digests, and hides that two apps or clusters have the same password.
pub(crate) fn fingerprint(
    workload: &DynamicObject,
    used: &ConfigUse,
    live: Option<&DynamicObject>,
) -> Fingerprint {
    let mut covered = used.clone();
    covered.keys.take_if(|_| used.id.kind == "Secret");
    let values = covered.values(live.map(|it| &it.data));
    Fingerprint::of(&json!([workload.metadata.uid, values]))
}

/// Gives a manifest the restart mark of the live workload. Without it, an apply would restart the Pods again.
pub(crate) fn keep_restart_mark(manifest: &mut Cow<'_, Manifest>, live: &DynamicObject) {
    if let Some(mark) = config::restart_mark(&live.data) {
        config::set_restart_mark(&mut manifest.to_mut().object, mark);
    }
}

/// The patch that restarts a workload. The mark is a digest of the template with the previous mark, so a rollback gets a
/// new one, too: a Pod of the earlier template may have started with the bad value.
pub(crate) fn restart_patch(live: &DynamicObject) -> json_patch::Patch {
    let mut marked = live.data.clone();
    config::set_restart_mark(&mut marked, Fingerprint::of_template(&live.data).as_str());
    let steps = json!([
        {"op": "test", "path": "/metadata/generation", "value": live.metadata.generation},
        {"op": "add", "path": "/spec/template/metadata", "value": marked["spec"]["template"]["metadata"]},
    ]);
    serde_json::from_value(steps).unwrap_or_default()
}

pub(crate) fn wants_no_pods(workload: &DynamicObject) -> bool {
    workload.data["spec"]["replicas"] == 0 || workload.data["status"]["desiredNumberScheduled"] == 0
}

/// When a Pod has last read its values. None if it belongs to another workload, or is ending.
pub(crate) fn start_of(pod: &DynamicObject, workload: &ManifestId) -> Option<Timestamp> {
    let is_its = workload_of(&pod.metadata).as_ref() == Some(workload);
    let status = &pod.data["status"];
    let has_ended = status["phase"] == "Failed" || status["phase"] == "Succeeded";
    if !is_its || has_ended || pod.metadata.deletion_timestamp.is_some() {
        return None;
    }
    let started = |it: &Value| -> Option<Timestamp> {
        it["state"]["running"]["startedAt"].as_str()?.parse().ok()
    };
    let containers = status["containerStatuses"].as_array().into_iter().flatten();
    let oldest = containers.filter_map(started).min();
    oldest.or(pod.creation_timestamp().map(|it| it.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_secrets_have_equal_fingerprints_only_for_the_same_workload() {
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}, "data": {"a": "MQ=="}});
        let live: DynamicObject = serde_json::from_value(secret.clone()).unwrap();
        let used = ConfigUse {
            id: Manifest::of_snapshot(secret).id,
            keys: None,
            is_optional: false,
        };
        let [first, again, other] = ["a", "a", "b"].map(|uid| {
            let workload: DynamicObject =
                serde_json::from_value(json!({"metadata": {"uid": uid}})).unwrap();
            fingerprint(&workload, &used, Some(&live))
        });
        assert_eq!(first, again);
        assert_ne!(first, other);
    }

    #[test]
    fn earlier_value_is_forgotten_once_a_pod_has_started_with_another() {
        let value = |it: u8| Fingerprint::of(&json!(it));
        let workload = serde_json::from_value(json!({"metadata": {}})).unwrap();
        for (current, newest, expected) in [(2, 10, Some(1)), (1, 20, Some(1)), (2, 20, None)] {
            let mut change = ConfigChange::new(FollowUp::Report, &workload);
            change.add(
                vec![("c".into(), value(1))],
                Timestamp::from_second(10).ok(),
            );
            change.add(
                vec![("c".into(), value(current))],
                Timestamp::from_second(newest).ok(),
            );
            assert_eq!(change.earlier["c"], expected.map(value));
        }
    }
}
