//! Finds the placements on a cluster, and decides which of them a drain can evict.

use std::sync::Arc;

use kube::{Api, Client, ResourceExt};
use windlass_api::binding::BindingState;
use windlass_api::collections::StableSort;
use windlass_api::member::Taint;
use windlass_api::placement::{
    ClusterResourcePlacement, PlacementPolicy, PlacementType, RolloutStrategy, RolloutStrategyType,
};
use windlass_api::scoped::{Binding, Scope};
use windlass_api::{ObjectKey, labels, text};
use windlass_cluster::cache::once;
use windlass_cluster::{ApiError, Unreadable, Writer};
use windlass_plan::planner::retention;
use windlass_render::data::is_only_retaining_data;
use windlass_scheduler::tolerates;
use windlass_status::defaults::placement_type;
use windlass_views::table::line;

use super::DrainOptions;

#[derive(Debug, Default)]
pub struct DrainPlan {
    /// Placements that will leave the cluster.
    pub items: Vec<PlacementToDrain>,
    pub remaining: Vec<RemainingPlacement>,
}

impl DrainPlan {
    /// The app has left the cluster, so the drain only names what its binding retains.
    fn add_retaining_binding(&mut self, binding: Binding) {
        let placement = placement_of(&binding);
        let what = match binding.namespace() {
            Some(namespace) => format!("ResourcePlacement {namespace}/{placement}"),
            None => format!("ClusterResourcePlacement {placement}"),
        };
        let why = retention::message(&[Arc::new(binding)]).map(RemainingReason::Retains);
        self.remaining
            .extend(why.map(|why| RemainingPlacement { what, why }));
    }

    /// A ResourcePlacement can't be evicted, but the drain waits for a removal that has begun.
    fn add_namespaced_binding(&mut self, binding: &Binding) {
        let namespace = binding.namespace().unwrap_or_default();
        let placement = format!("{namespace}/{}", placement_of(binding));
        match binding.metadata.deletion_timestamp {
            Some(_) => self.items.push(PlacementToDrain::new(placement, binding)),
            None => self.remaining.push(RemainingPlacement {
                what: format!("ResourcePlacement {placement}"),
                why: RemainingReason::Namespaced,
            }),
        }
    }
}

/// A placement that will leave the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlacementToDrain {
    /// The placement; `NAMESPACE/NAME` for a ResourcePlacement.
    pub placement: String,
    pub binding: ObjectKey,
    /// The UID of the binding.
    pub uid: String,
    /// Whether to create an eviction. False if the binding is already being removed.
    pub evict: bool,
    /// Whether the placement tolerates the cordon taint, and so may return.
    pub tolerates: bool,
}

impl PlacementToDrain {
    /// Creates an entry for a placement that needs no eviction.
    fn new(placement: String, binding: &Binding) -> Self {
        Self {
            placement,
            binding: ObjectKey::of(binding),
            uid: binding.uid().unwrap_or_default(),
            evict: false,
            tolerates: false,
        }
    }
}

/// A placement that stays, and why.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemainingPlacement {
    what: String,
    why: RemainingReason,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RemainingReason {
    /// The placement is PickFixed.
    Fixed,
    /// ResourcePlacements can't be evicted.
    Namespaced,
    /// The placement is PickAll and tolerates the taint.
    ToleratesEverywhere,
    /// The placement was evicted, but has returned.
    Returned,
    /// The placement is scheduled, but no update run has deployed it yet.
    NotDeployed,
    /// The placement has left, except for the retained objects that this message names.
    Retains(String),
    Failed(String),
    /// The placement or its binding can't be read, so it may have objects on the cluster.
    Unreadable(String),
}

impl RemainingPlacement {
    fn unreadable(object: &Unreadable) -> Self {
        Self {
            what: format!("{} {}", object.resource, object.key),
            why: RemainingReason::Unreadable(object.error.clone()),
        }
    }

    pub fn of(placement: &str, why: RemainingReason) -> Self {
        Self {
            what: format!("ClusterResourcePlacement {placement}"),
            why,
        }
    }

    /// Whether the drain succeeds although this placement remains.
    pub fn is_ignored(&self, options: &DrainOptions) -> bool {
        match self.why {
            RemainingReason::Fixed => options.ignore_fixed,
            RemainingReason::Namespaced => options.ignore_namespaced,
            RemainingReason::NotDeployed | RemainingReason::Retains(_) => true,
            RemainingReason::ToleratesEverywhere
            | RemainingReason::Returned
            | RemainingReason::Failed(_)
            | RemainingReason::Unreadable(_) => false,
        }
    }

    /// The reason and the remedy, as a message for the user.
    pub fn describe(&self, cluster: &str) -> String {
        let why = match &self.why {
            RemainingReason::Fixed => format!(
                "names its clusters (PickFixed); remove {cluster} from its spec.policy.clusterNames, or use \
                 --ignore-fixed"
            ),
            RemainingReason::Namespaced => format!(
                "can't be evicted, because evictions work only for ClusterResourcePlacements; exclude {cluster} in \
                 its spec.policy, or use --ignore-namespaced"
            ),
            RemainingReason::ToleratesEverywhere => format!(
                "runs on every cluster and tolerates the taint, so it would return immediately; exclude {cluster} in \
                 its spec.policy.affinity"
            ),
            RemainingReason::Returned => format!(
                "was evicted, but returned because it tolerates the taint; exclude {cluster} in its \
                 spec.policy.affinity"
            ),
            RemainingReason::NotDeployed => format!(
                "is scheduled to {cluster}, but not deployed there: an update run would deploy it; to prevent that, \
                 exclude {cluster} in its spec.policy"
            ),
            RemainingReason::Failed(why) | RemainingReason::Retains(why) => line(why),
            RemainingReason::Unreadable(why) => format!(
                "can't be read, so it may stand for objects on {cluster}: {}",
                line(why)
            ),
        };
        format!("{}: {why}", self.what)
    }
}

/// Inspects all placements that are bound to a cluster.
pub async fn inspect_placements(
    hub: &Writer,
    cluster: &str,
    taint: &Taint,
) -> Result<DrainPlan, ApiError> {
    let mut survey = DrainPlan::default();
    let placements: Api<ClusterResourcePlacement> = Api::all(hub.client().clone());
    for binding in list_cluster_bindings(hub.client(), Scope::Cluster, cluster, &mut survey).await?
    {
        let name = placement_of(&binding);
        let mut found = once::get(&placements, &name).await?;
        if let Some(placement) = found.unreadable.first() {
            survey
                .remaining
                .push(RemainingPlacement::unreadable(placement));
            continue;
        }
        let placement = found.objects.pop();
        let placement =
            placement.filter(|placement| placement.metadata.deletion_timestamp.is_none());
        let strategy = placement.as_ref().and_then(|p| p.spec.strategy.as_ref());
        if waits_for_a_run(&binding, strategy) {
            survey
                .remaining
                .push(RemainingPlacement::of(&name, RemainingReason::NotDeployed));
            continue;
        }
        let policy = placement.map(|placement| placement.spec.policy);
        match classify(&binding, policy.as_ref().map(Option::as_ref), taint) {
            Ok(item) => survey.items.push(item),
            Err(why) => survey.remaining.push(RemainingPlacement::of(&name, why)),
        }
    }
    let namespaced =
        list_cluster_bindings(hub.client(), Scope::Namespaced, cluster, &mut survey).await?;
    for binding in &namespaced {
        survey.add_namespaced_binding(binding);
    }
    survey
        .items
        .stable_sort_by(|a, b| text::natural_order(&a.placement, &b.placement));
    survey
        .remaining
        .stable_sort_by(|a, b| text::natural_order(&a.what, &b.what));
    Ok(survey)
}

/// Whether the binding waits for its first update run. An eviction would block until that run.
fn waits_for_a_run(binding: &Binding, strategy: Option<&RolloutStrategy>) -> bool {
    let external = Some(RolloutStrategyType::External);
    binding.spec.state == BindingState::Scheduled
        && binding.spec.resource_snapshot_name.is_empty()
        && binding.metadata.deletion_timestamp.is_none()
        && strategy.is_some_and(|strategy| strategy.type_ == external)
}

/// Decides whether to evict a binding. `policy` is `None` if its placement is missing or being deleted.
fn classify(
    binding: &Binding,
    policy: Option<Option<&PlacementPolicy>>,
    taint: &Taint,
) -> Result<PlacementToDrain, RemainingReason> {
    let mut item = PlacementToDrain::new(placement_of(binding), binding);
    let (Some(policy), None) = (policy, &binding.metadata.deletion_timestamp) else {
        return Ok(item);
    };
    let tolerations = policy.and_then(|policy| policy.tolerations.as_deref());
    item.tolerates = tolerations
        .unwrap_or_default()
        .iter()
        .any(|toleration| tolerates(toleration, taint));
    item.evict = true;
    match placement_type(policy) {
        PlacementType::PickFixed => Err(RemainingReason::Fixed),
        PlacementType::PickAll if item.tolerates => Err(RemainingReason::ToleratesEverywhere),
        PlacementType::PickAll | PlacementType::PickN => Ok(item),
    }
}

fn placement_of(binding: &Binding) -> String {
    let label = binding.labels().get(labels::PARENT_PLACEMENT);
    label.cloned().unwrap_or_else(|| binding.name_any())
}

/// The bindings of a cluster. Those that can't be read are added to the survey, because their cluster is unknown. So are
/// those that only retain objects.
async fn list_cluster_bindings(
    client: &Client,
    scope: Scope,
    cluster: &str,
    survey: &mut DrainPlan,
) -> Result<Vec<Binding>, ApiError> {
    let mut found = once::list::<Binding>(&Api::all_with(client.clone(), &scope), None).await?;
    survey
        .remaining
        .extend(found.unreadable.iter().map(RemainingPlacement::unreadable));
    found
        .objects
        .retain(|binding| binding.spec.target_cluster == cluster);
    for binding in found
        .objects
        .extract_if(.., |binding| is_only_retaining_data(binding))
    {
        survey.add_retaining_binding(binding);
    }
    Ok(found.objects)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::taint::cordon_taint;

    fn binding(deleting: bool) -> Binding {
        let mut binding: Binding = serde_json::from_value(json!({
            "metadata": { "name": "web-east-1", "uid": "u", "labels": { labels::PARENT_PLACEMENT: "web" } },
            "spec": { "state": "Bound", "resourceSnapshotName": "", "schedulingPolicySnapshotName": "",
                      "targetCluster": "east",
                      "clusterDecision": { "clusterName": "east", "selected": true, "reason": "" } },
        }))
        .unwrap();
        if deleting {
            binding.metadata.deletion_timestamp =
                serde_json::from_value(json!("2026-01-01T00:00:00Z")).unwrap();
        }
        binding
    }

    fn policy(type_: &str, tolerations: &serde_json::Value) -> PlacementPolicy {
        serde_json::from_value(json!({ "placementType": type_, "tolerations": tolerations }))
            .unwrap()
    }

    #[test]
    fn placement_policy_decides_whether_a_binding_is_evicted() {
        let cordon = json!([{ "key": "cordon-key", "operator": "Equal", "value": "cordon-value" }]);
        let (other, none) = (json!([{ "key": "other", "operator": "Exists" }]), json!([]));
        // The policy, and either (is evicted, may return) or the reason why the placement remains.
        for (policy, expected) in [
            (None, Ok((true, false))),
            (Some(policy("PickAll", &none)), Ok((true, false))),
            (Some(policy("PickAll", &other)), Ok((true, false))),
            (
                Some(policy("PickAll", &cordon)),
                Err(RemainingReason::ToleratesEverywhere),
            ),
            (Some(policy("PickN", &cordon)), Ok((true, true))),
            (Some(policy("PickN", &none)), Ok((true, false))),
            (
                Some(policy("PickFixed", &json!(null))),
                Err(RemainingReason::Fixed),
            ),
        ] {
            let sorted = classify(&binding(false), Some(policy.as_ref()), &cordon_taint());
            let sorted = sorted.map(|item| (item.evict, item.tolerates));
            assert_eq!(sorted, expected, "{policy:?}");
            // A binding that is being deleted needs no eviction, whatever its policy.
            let deleting =
                classify(&binding(true), Some(policy.as_ref()), &cordon_taint()).unwrap();
            assert!(!deleting.evict);
        }
        let gone = classify(&binding(false), None, &cordon_taint()).unwrap();
        assert_eq!((gone.placement.as_str(), gone.evict), ("web", false));
    }

    #[test]
    fn undeployed_external_binding_waits_for_a_run() {
        for (state, snapshot, strategy, expected) in [
            ("Scheduled", "", "External", true),
            ("Scheduled", "", "RollingUpdate", false),
            ("Bound", "web-0-snapshot", "External", false),
            ("Scheduled", "web-0-snapshot", "External", false),
        ] {
            let mut binding = binding(false);
            binding.spec.state = serde_json::from_value(json!(state)).unwrap();
            binding.spec.resource_snapshot_name = snapshot.to_owned();
            let strategy = serde_json::from_value(json!({ "type": strategy })).unwrap();
            assert_eq!(
                waits_for_a_run(&binding, Some(&strategy)),
                expected,
                "{state} {snapshot}"
            );
        }
    }

    #[test]
    fn remaining_placement_message_names_placement_and_cluster() {
        for why in [
            RemainingReason::Fixed,
            RemainingReason::Namespaced,
            RemainingReason::ToleratesEverywhere,
            RemainingReason::Returned,
            RemainingReason::NotDeployed,
        ] {
            let text = RemainingPlacement::of("web", why).describe("east");
            assert!(text.contains("web") && text.contains("east"), "{text}");
        }
    }
}
