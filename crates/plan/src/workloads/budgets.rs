//! The PodDisruptionBudgets of a divided workload. On each cluster, `minAvailable` applies to the share alone.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use windlass_api::LabelSelector;
use windlass_objects::manifest::Manifest;
use windlass_scheduler::selector::Selector;

/// The value of `minAvailable`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MinAvailable {
    Pods(u64),
    Percent(u64),
}

impl fmt::Display for MinAvailable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pods(pods) => write!(f, "{pods}"),
            Self::Percent(percent) => write!(f, "{percent}%"),
        }
    }
}

/// A placed budget that covers only the Pods of one workload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct WorkloadDisruptionBudget {
    pub name: String,
    pub least: MinAvailable,
}

impl WorkloadDisruptionBudget {
    /// Whether it allows no disruption of so many replicas. Kubernetes rounds a percentage up.
    pub(crate) fn blocks_all_disruptions(&self, replicas: u32) -> bool {
        let replicas = u64::from(replicas);
        let needed = match self.least {
            MinAvailable::Pods(pods) => pods,
            MinAvailable::Percent(percent) => percent.saturating_mul(replicas).div_ceil(100),
        };
        (1..=needed).contains(&replicas)
    }
}

fn selects_workload_pods(selector: &Selector<'_>, workload: &Manifest) -> bool {
    let labels = workload.object["spec"]["template"]["metadata"]["labels"].clone();
    serde_json::from_value::<BTreeMap<String, String>>(labels).is_ok_and(|it| selector.matches(&it))
}

/// The budget of a workload. A cluster refuses every eviction of a Pod that has several, so the first one stands for
/// all.
pub(super) fn find_disruption_budget(
    manifests: &[Arc<Manifest>],
    workload: &Manifest,
) -> Option<WorkloadDisruptionBudget> {
    let near = || {
        manifests
            .iter()
            .filter(|it| it.id.namespace == workload.id.namespace)
    };
    let mut budgets =
        near().filter(|it| it.id.group == "policy" && it.id.kind == "PodDisruptionBudget");
    budgets.find_map(|budget| {
        let spec = &budget.object["spec"];
        let least = match spec["minAvailable"].as_str() {
            Some(text) => MinAvailable::Percent(text.strip_suffix('%')?.parse().ok()?),
            None => MinAvailable::Pods(spec["minAvailable"].as_u64()?),
        };
        let selector: LabelSelector = serde_json::from_value(spec.get("selector")?.clone()).ok()?;
        let selector = Selector::new(&selector).ok()?;
        let covered = near()
            .filter(|it| selects_workload_pods(&selector, it))
            .map(|it| &it.id);
        covered
            .eq([&workload.id])
            .then(|| WorkloadDisruptionBudget {
                name: budget.id.name.clone(),
                least,
            })
    })
}
