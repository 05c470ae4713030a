//! The PodDisruptionBudgets of a divided workload. Each cluster gets the whole number in `minAvailable`.

use std::collections::BTreeMap;
use std::sync::Arc;

use windlass_api::LabelSelector;
use windlass_render::manifest::Manifest;
use windlass_scheduler::selector::Selector;

fn covers(selector: &Selector<'_>, workload: &Manifest) -> bool {
    let labels = workload.object["spec"]["template"]["metadata"]["labels"].clone();
    serde_json::from_value::<BTreeMap<String, String>>(labels).is_ok_and(|it| selector.matches(&it))
}

/// The strictest placed budget that covers only the Pods of this workload: its name, and its number.
pub(super) fn least(manifests: &[Arc<Manifest>], workload: &Manifest) -> Option<(String, u32)> {
    let near = || {
        manifests
            .iter()
            .filter(|it| it.id.namespace == workload.id.namespace)
    };
    let budgets =
        near().filter(|it| it.id.group == "policy" && it.id.kind == "PodDisruptionBudget");
    let own = budgets.filter_map(|budget| {
        let spec = &budget.object["spec"];
        let least = u32::try_from(spec["minAvailable"].as_u64()?).ok()?;
        let selector: LabelSelector = serde_json::from_value(spec.get("selector")?.clone()).ok()?;
        let selector = Selector::new(&selector).ok()?;
        let covered = near().filter(|it| covers(&selector, it)).map(|it| &it.id);
        covered
            .eq([&workload.id])
            .then(|| (budget.id.name.clone(), least))
    });
    own.max_by_key(|(_, least)| *least)
}
