//! Restarts for changed ConfigMaps and Secrets on a cluster with KubeFleet's agent. Pure.
//!
//! That agent applies Works in any order, and goes on after an object that fails. So the hub first sends the new
//! values, and changes a workload's Pod template only when the agent has applied them. Each write of a Work carries the
//! whole record, so that costs no request, and a crash loses nothing.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use kube_core::ResourceExt;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use windlass_api::registry::keys::USED_CONFIG;
use windlass_api::scoped::Placement;
use windlass_render::availability::has_on_delete_strategy;
use windlass_render::config::{self, ConfigIndex, Fingerprint, Reads};
use windlass_render::manifest::{Manifest, ManifestId};

use super::meta::WorkMeta;
use super::plan::{Act, DesiredWorks, Plan};
use super::read::Reading;
use crate::identifier::id_of;
use crate::restarts::restarts_on_config_change;

/// The workloads in a placement's Works that use ConfigMaps or Secrets.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct UsedConfig {
    /// 0 if no Work has a record.
    serial: u64,
    workloads: BTreeMap<String, WorkloadValues>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct WorkloadValues {
    /// The Pod template, without the restart mark.
    template: Fingerprint,
    /// All used values in the Works.
    sent: Fingerprint,
    /// Those of them that a Pod reads only when it starts.
    at_start: Fingerprint,
    /// What the Pods have read instead, if that differs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    earlier: Option<Fingerprint>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    awaits_restart: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    mark: Option<String>,
}

impl WorkloadValues {
    fn of(workload: &Manifest, index: &ConfigIndex<'_>) -> Self {
        let mut unmarked = workload.object.clone();
        config::set_restart_mark(&mut unmarked, "");
        Self {
            template: Fingerprint::of_template(&unmarked),
            sent: index.used_values(workload, Reads::All),
            at_start: index.used_values(workload, Reads::AtStart),
            earlier: None,
            awaits_restart: false,
            mark: config::restart_mark(&workload.object).map(str::to_owned),
        }
    }

    fn follow(&mut self, last: &Self, workload: &Value, placement: &Placement) {
        if workload["spec"]["replicas"] == 0 {
            return;
        }
        let restarts = restarts_on_config_change(placement) && !has_on_delete_strategy(workload);
        self.awaits_restart = last.awaits_restart || restarts && self.sent != last.sent;
        let read = last.earlier.as_ref().unwrap_or(&last.at_start);
        let keeps_pods = !self.awaits_restart && self.template == last.template;
        self.earlier = (keeps_pods && *read != self.at_start).then(|| read.clone());
    }
}

impl UsedConfig {
    /// The latest record on a placement's Works.
    #[must_use]
    pub fn of(works: &[Arc<WorkMeta>]) -> Option<Self> {
        let all = works
            .iter()
            .filter_map(|it| serde_json::from_str::<Self>(it.mark(USED_CONFIG)?).ok());
        all.max_by_key(|it| it.serial)
    }

    /// Updates the record for the manifests that the Works get. They have their restart marks.
    pub fn update(&mut self, manifests: &[Arc<Manifest>], placement: &Placement) {
        let (index, last) = (
            ConfigIndex::of(manifests),
            std::mem::take(&mut self.workloads),
        );
        for workload in manifests.iter().rev().filter(|it| is_tracked(it)) {
            let (name, mut values) = (
                workload.id.to_string(),
                WorkloadValues::of(workload, &index),
            );
            if let Some(last) = last.get(&name) {
                values.follow(last, &workload.object, placement);
            }
            self.workloads.insert(name, values);
        }
        if config::bounded_record(&last) != config::bounded_record(&self.workloads) {
            self.serial += 1;
        }
    }

    /// Whether the agent has applied values that a workload is still to be restarted for.
    #[must_use]
    pub fn is_restart_due(&self, reading: &Reading) -> bool {
        let mut failed = reading.failed.iter().map(|it| id_of(&it.identifier));
        self.workloads.values().any(|it| it.awaits_restart)
            && reading.is_complete
            && !failed.any(|id| config::is_config(&id))
    }

    /// Gives the workloads that wait for a restart a new mark.
    pub fn restart(&mut self, now: Timestamp) {
        self.serial += 1;
        for values in self.workloads.values_mut().filter(|it| it.awaits_restart) {
            let mark = Fingerprint::of(&json!([self.serial, now.to_string()]));
            (values.mark, values.awaits_restart) = (Some(mark.as_str().to_owned()), false);
        }
    }

    /// Puts the restart marks into the Pod templates.
    pub fn mark(&self, desired: &mut DesiredWorks) {
        let all = desired.groups.iter_mut().flat_map(|it| &mut it.manifests);
        for workload in all.filter(|it| config::is_restartable(&it.id)) {
            if let Some(mark) = self.get(&workload.id).and_then(|it| it.mark.as_ref()) {
                let mut object = workload.object.clone();
                config::set_restart_mark(&mut object, mark);
                *workload = Arc::new(workload.with_object(object));
            }
        }
    }

    #[must_use]
    pub fn workloads_with_old_values(&self, manifests: &[Arc<Manifest>]) -> Vec<ManifestId> {
        let all = manifests
            .iter()
            .map(|it| &it.id)
            .filter(|id| config::is_restartable(id));
        all.filter(|id| self.get(id).is_some_and(|it| it.earlier.is_some()))
            .cloned()
            .collect()
    }

    fn get(&self, workload: &ManifestId) -> Option<&WorkloadValues> {
        self.workloads.get(&workload.to_string())
    }

    /// Says so if the annotation has no room for all workloads.
    #[must_use]
    pub fn overflow_message(&self) -> Option<String> {
        config::overflow_message(&self.workloads)
    }

    /// The value of the annotation; none if no workload has ever needed it.
    #[must_use]
    pub fn annotation(&self) -> Option<String> {
        let text = || {
            json!({"serial": self.serial, "workloads": config::bounded_record(&self.workloads)})
                .to_string()
        };
        (self.serial > 0).then(text)
    }
}

/// Whether the record has an entry for a manifest.
#[must_use]
pub fn is_tracked(manifest: &Manifest) -> bool {
    config::is_restartable(&manifest.id) && config::restart_mark(&manifest.object).is_some()
        || !config::uses(&manifest.id, &manifest.object, Reads::All).is_empty()
}

/// Makes a plan that deletes a Work write another one first, because the deleted one may have the latest record.
pub fn keep_record(plan: &mut Plan, existing: &[Arc<WorkMeta>]) {
    if plan.delete.iter().any(|it| it.mark(USED_CONFIG).is_some())
        && let Some(item) = plan.items.iter_mut().find(|it| matches!(it.act, Act::Keep))
        && let Some(work) = existing.iter().find(|it| it.name_any() == item.name)
    {
        item.act = Act::Replace(Arc::clone(work));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(workloads: usize, awaits_restart: bool) -> UsedConfig {
        let digest = Fingerprint::of(&Value::Null);
        let values = json!({"template": digest, "sent": digest, "atStart": digest, "awaitsRestart": awaits_restart});
        let mut record = json!({"serial": 1, "workloads": {}});
        for number in 0..workloads {
            record["workloads"][format!("Deployment shop/web-{number}")] = values.clone();
        }
        serde_json::from_value(record).unwrap()
    }

    #[test]
    fn a_record_that_loses_workloads_says_so() {
        for (count, fits) in [(0, true), (500, true), (1000, false)] {
            let record = record(count, true);
            let stored: UsedConfig = serde_json::from_str(&record.annotation().unwrap()).unwrap();
            assert_eq!(stored.workloads.len() == count, fits);
            assert_eq!(record.overflow_message().is_none(), fits);
        }
    }

    #[test]
    fn a_restart_is_due_once_the_agent_has_reported_on_all_works() {
        for (awaits, is_complete, expected) in [
            (true, true, true),
            (true, false, false),
            (false, true, false),
        ] {
            let reading = Reading {
                is_complete,
                ..Reading::default()
            };
            assert_eq!(record(1, awaits).is_restart_due(&reading), expected);
        }
    }
}
