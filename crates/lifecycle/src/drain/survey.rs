//! Finds the placements on a cluster, and decides which of them a drain can evict.

use std::sync::Arc;

use kube::{Api, Client, ResourceExt};
use windlass_api::binding::BindingState;
use windlass_api::decisions::Pause;
use windlass_api::eviction::{
    ClusterResourcePlacementDisruptionBudget as Budget, DisruptionBudgetSpec,
};
use windlass_api::member::{MemberCluster, Taint};
use windlass_api::placement::{PlacementPolicy, PlacementType};
use windlass_api::scoped::{Binding, Placement, Scope};
use windlass_api::{ObjectKey, labels, text};
use windlass_cluster::cache::once;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_cluster::{ApiError, Unreadable};
use windlass_objects::data::DataRecord;
use windlass_objects::manifest::ManifestId;
use windlass_rollout::resolve;
use windlass_scheduler::tolerates;
use windlass_status::defaults::{Amount, placement_type};
use windlass_views::naming::placement_text;
use windlass_views::table::line;

use super::DrainOptions;
use crate::data::AppData;
use crate::taint::cordon_taint;

#[derive(Debug, Default)]
pub(crate) struct DrainPlan {
    /// Placements that will leave the cluster.
    pub items: Vec<PlacementToDrain>,
    pub remaining: Vec<RemainingPlacement>,
}

impl DrainPlan {
    /// Whether something stays that the options don't accept.
    pub(crate) fn would_fail(&self, options: &DrainOptions) -> bool {
        self.remaining.iter().any(|it| !it.is_ignored(options))
    }

    pub(super) fn sort(&mut self) {
        self.items
            .sort_by(|a, b| text::natural_order(&a.placement, &b.placement));
        self.remaining
            .sort_by(|a, b| text::natural_order(&a.what, &b.what));
    }

    /// A ResourcePlacement can't be evicted, but the drain waits for a removal that has begun.
    fn add_namespaced_binding(&mut self, binding: Binding) {
        let bound = BoundPlacement::of(binding);
        match bound.binding.metadata.deletion_timestamp {
            Some(_) => self.items.push(PlacementToDrain::new(bound)),
            None => self.remaining.push(RemainingPlacement::bound(
                bound,
                RemainingReason::Namespaced,
            )),
        }
    }
}

/// A placement with its binding to the cluster.
#[derive(Clone, Debug)]
pub(crate) struct BoundPlacement {
    pub key: ObjectKey,
    pub binding: Arc<Binding>,
    /// None if it is gone, or was not read.
    pub placement: Option<Arc<Placement>>,
}

impl BoundPlacement {
    pub(crate) fn of(binding: Binding) -> Self {
        let label = binding.labels().get(labels::PARENT_PLACEMENT);
        let name = label.cloned().unwrap_or_else(|| binding.name_any());
        Self {
            key: ObjectKey::namespaced(binding.namespace().unwrap_or_default(), name),
            binding: Arc::new(binding),
            placement: None,
        }
    }
}

/// A placement that will leave the cluster.
#[derive(Clone, Debug)]
pub(crate) struct PlacementToDrain {
    /// The placement; `NAMESPACE/NAME` for a ResourcePlacement.
    pub placement: String,
    pub bound: BoundPlacement,
    /// The UID of the binding.
    pub uid: String,
    /// Whether to create an eviction. False if the binding is already being removed.
    pub evict: bool,
    /// Whether the placement tolerates the cordon taint, and so may return.
    pub tolerates: bool,
    pub budget: BudgetEffect,
    /// Who keeps one of its containers on the cluster after the rest is gone.
    pub shared: Option<SharedWith>,
    /// None if it needs no eviction.
    pub data: Option<AppData>,
}

impl PlacementToDrain {
    /// Creates an entry for a placement that needs no eviction.
    pub(super) fn new(bound: BoundPlacement) -> Self {
        Self {
            placement: bound.key.to_string(),
            uid: bound.binding.uid().unwrap_or_default(),
            bound,
            evict: false,
            tolerates: false,
            budget: BudgetEffect::None,
            shared: None,
            data: None,
        }
    }
}

/// What a disruption budget does to an eviction, whatever the state of the clusters. A placement that has failed on the
/// cluster is evicted even so.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum BudgetEffect {
    None,
    Limits,
    /// Somebody has forbidden evictions, and may allow them while the drain waits.
    AllowsNone,
    /// The budget has no limit, or one that the policy doesn't support.
    Unusable,
}

impl BudgetEffect {
    fn of(budget: &DisruptionBudgetSpec, policy: Option<&PlacementPolicy>) -> Self {
        let picks_all = placement_type(policy) == PlacementType::PickAll;
        let wanted = policy.and_then(|it| usize::try_from(it.number_of_clusters?).ok());
        let wanted = wanted.unwrap_or_default();
        let is_share = |value| matches!(Amount::read(value), Some(Amount::Percent(_)));
        match (&budget.max_unavailable, &budget.min_available) {
            (None, None) => Self::Unusable,
            (Some(_), _) if picks_all => Self::Unusable,
            (None, Some(fewest)) if picks_all && is_share(fewest) => Self::Unusable,
            (Some(most), _) if resolve(Some(most), wanted) == 0 => Self::AllowsNone,
            // A replacement can satisfy a minimum of one.
            (None, Some(fewest))
                if !picks_all && resolve(Some(fewest), wanted) >= wanted.max(2) =>
            {
                Self::AllowsNone
            }
            _ => Self::Limits,
        }
    }
}

/// A placement that stays, and has objects in another one's Namespace or CRD.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SharedWith {
    /// None if the user may not read the objects.
    pub container: Option<ManifestId>,
    pub user: ObjectKey,
    /// Why that placement stays.
    pub why: RemainingReason,
}

/// Whether a removal has ended, except for a Namespace or CRD in which another placement has objects.
pub(crate) fn is_only_sharing(binding: &Binding) -> bool {
    binding.metadata.deletion_timestamp.is_some() && DataRecord::of(binding).waits_for_placement
}

/// A placement that stays, and why.
#[derive(Clone, Debug)]
pub(crate) struct RemainingPlacement {
    what: String,
    pub why: RemainingReason,
    /// None if its objects are unknown.
    pub bound: Option<BoundPlacement>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RemainingReason {
    /// The placement is PickFixed.
    Fixed,
    /// ResourcePlacements can't be evicted.
    Namespaced,
    /// The placement is PickAll and tolerates the taint.
    ToleratesEverywhere,
    /// The placement was evicted, but has returned.
    Returned,
    /// Another placement that stays needs its Namespace or CRD.
    Shared(Box<SharedWith>),
    /// The placement is scheduled, but waits for an update run or for the end of a pause.
    NotDeployed,
    Failed(String),
    /// The placement or its binding can't be read, so it may have objects on the cluster.
    Unreadable(String),
}

impl RemainingReason {
    pub(crate) const fn has_objects(&self) -> bool {
        !matches!(self, Self::NotDeployed)
    }

    /// Whether the drain succeeds although a placement stays for this reason.
    fn is_ignored(&self, options: &DrainOptions) -> bool {
        match self {
            Self::Fixed => options.ignore_fixed,
            Self::Namespaced => options.ignore_namespaced,
            Self::Shared(shared) => shared.why.is_ignored(options),
            Self::NotDeployed => true,
            Self::ToleratesEverywhere | Self::Returned | Self::Failed(_) | Self::Unreadable(_) => {
                false
            }
        }
    }
}

impl RemainingPlacement {
    fn unreadable(object: &Unreadable) -> Self {
        Self {
            what: format!("{} {}", object.resource, object.key),
            why: RemainingReason::Unreadable(object.error.clone()),
            bound: None,
        }
    }

    pub(super) fn bound(bound: BoundPlacement, why: RemainingReason) -> Self {
        Self {
            what: placement_text(&bound.key),
            why,
            bound: Some(bound),
        }
    }

    pub(crate) fn is_ignored(&self, options: &DrainOptions) -> bool {
        self.why.is_ignored(options)
    }

    /// The reason and the remedy, as a message for the user.
    pub(super) fn describe(&self, options: &DrainOptions) -> String {
        let cluster = &options.name;
        let why = match &self.why {
            RemainingReason::Fixed if options.ignore_fixed => {
                "names its clusters (PickFixed), and stays".to_owned()
            }
            RemainingReason::Namespaced if options.ignore_namespaced => {
                "can't be evicted, and stays".to_owned()
            }
            RemainingReason::Fixed => format!(
                "names its clusters (PickFixed); remove {cluster} from its spec.policy.clusterNames, or use \
                 --ignore-fixed"
            ),
            RemainingReason::Namespaced => format!(
                "can't be evicted, because evictions work only for ClusterResourcePlacements; to leave it \
                 there, use --ignore-namespaced; to move it, its owners exclude {cluster} in its spec.policy"
            ),
            RemainingReason::Shared(shared) => match &shared.container {
                Some(container) => {
                    format!(
                        "its {container} stays as long as {} has objects in it",
                        shared.user
                    )
                }
                None => {
                    "a Namespace or CRD of it stays as long as another placement has objects in it"
                        .to_owned()
                }
            },
            RemainingReason::ToleratesEverywhere => format!(
                "runs on every cluster and tolerates the taint, so it would return immediately; exclude {cluster} in \
                 its spec.policy.affinity"
            ),
            RemainingReason::Returned => format!(
                "was evicted, but returned because it tolerates the taint; exclude {cluster} in its \
                 spec.policy.affinity"
            ),
            RemainingReason::NotDeployed => format!(
                "is scheduled to {cluster}, but not deployed there: an update run, or the end of a pause, would \
                 deploy it; to prevent that, exclude {cluster} in its spec.policy"
            ),
            RemainingReason::Failed(why) => line(why),
            RemainingReason::Unreadable(why) => format!(
                "can't be read, so it may stand for objects on {cluster}: {}",
                line(why)
            ),
        };
        format!("{}: {why}", self.what)
    }
}

/// Inspects all placements that are bound to a cluster.
pub(crate) async fn inspect_placements(
    client: &Client,
    cluster: &MemberCluster,
) -> Result<DrainPlan, ApiError> {
    let (mut survey, name) = (DrainPlan::default(), cluster.name_any());
    let placements: Api<Placement> = Api::all_with(client.clone(), &Scope::Cluster);
    let budgets = once::list::<Budget>(&Api::all(client.clone()), None).await;
    let budgets = none_if_refused_or_missing(budgets)?
        .unwrap_or_default()
        .objects;
    for binding in list_cluster_bindings(client, Scope::Cluster, &name, &mut survey).await? {
        let mut bound = BoundPlacement::of(binding);
        let mut found = once::get(&placements, &bound.key.name).await?;
        if let Some(placement) = found.unreadable.first() {
            survey
                .remaining
                .push(RemainingPlacement::unreadable(placement));
            continue;
        }
        let placement = found.objects.pop().map(Arc::new);
        bound.placement.clone_from(&placement);
        let placement = placement.filter(|it| it.metadata.deletion_timestamp.is_none());
        let is_held = placement.as_ref().is_some_and(|it| {
            it.uses_runs() || Pause::by_user(&**it).or(Pause::of(cluster)).is_some()
        });
        let policy = placement.as_ref().map(|it| it.spec.policy.as_ref());
        let verdict = match is_held && is_undeployed(&bound.binding) {
            true => Err(RemainingReason::NotDeployed),
            false => classify(bound.clone(), policy, &cordon_taint()),
        };
        let budget = budgets.iter().find(|it| it.name_any() == bound.key.name);
        match verdict {
            Ok(item) => survey.items.push(PlacementToDrain {
                budget: budget.map_or(BudgetEffect::None, |it| {
                    BudgetEffect::of(&it.spec, policy.flatten())
                }),
                ..item
            }),
            Err(why) => survey.remaining.push(RemainingPlacement::bound(bound, why)),
        }
    }
    for binding in list_cluster_bindings(client, Scope::Namespaced, &name, &mut survey).await? {
        survey.add_namespaced_binding(binding);
    }
    Ok(survey)
}

/// Whether the binding waits for its first version. An eviction would wait with it.
fn is_undeployed(binding: &Binding) -> bool {
    binding.spec.state == BindingState::Scheduled
        && binding.spec.resource_snapshot_name.is_empty()
        && binding.metadata.deletion_timestamp.is_none()
}

/// Decides whether to evict a binding. `policy` is `None` if its placement is missing or being deleted.
fn classify(
    bound: BoundPlacement,
    policy: Option<Option<&PlacementPolicy>>,
    taint: &Taint,
) -> Result<PlacementToDrain, RemainingReason> {
    let mut item = PlacementToDrain::new(bound);
    let (Some(policy), None) = (policy, &item.bound.binding.metadata.deletion_timestamp) else {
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

/// The bindings of a cluster. Those that can't be read are added to the survey, because their cluster is unknown.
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
    Ok(found.objects)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn bound(deleting: bool) -> BoundPlacement {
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
        BoundPlacement::of(binding)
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
            let sorted = classify(bound(false), Some(policy.as_ref()), &cordon_taint());
            let sorted = sorted.map(|item| (item.evict, item.tolerates));
            assert_eq!(sorted, expected, "{policy:?}");
            // A binding that is being deleted needs no eviction, whatever its policy.
            let deleting = classify(bound(true), Some(policy.as_ref()), &cordon_taint()).unwrap();
            assert!(!deleting.evict);
        }
        let gone = classify(bound(false), None, &cordon_taint()).unwrap();
        assert_eq!((gone.placement.as_str(), gone.evict), ("web", false));
    }

    #[test]
    fn a_binding_is_undeployed_until_its_first_version() {
        for (state, snapshot, expected) in [
            ("Scheduled", "", true),
            ("Bound", "web-0-snapshot", false),
            ("Scheduled", "web-0-snapshot", false),
        ] {
            let mut binding = Arc::unwrap_or_clone(bound(false).binding);
            binding.spec.state = serde_json::from_value(json!(state)).unwrap();
            binding.spec.resource_snapshot_name = snapshot.to_owned();
            assert_eq!(is_undeployed(&binding), expected, "{state} {snapshot}");
        }
    }

    #[test]
    fn a_budget_that_blocks_every_eviction_is_known_in_advance() {
        use BudgetEffect::{AllowsNone, Limits, Unusable};
        for (clusters, budget, expected) in [
            (None, json!({ "minAvailable": 2 }), Limits),
            (None, json!({ "minAvailable": "50%" }), Unusable),
            (None, json!({ "maxUnavailable": 1 }), Unusable),
            (Some(3), json!({}), Unusable),
            (Some(3), json!({ "maxUnavailable": 0 }), AllowsNone),
            (Some(3), json!({ "maxUnavailable": "10%" }), Limits),
            (Some(3), json!({ "minAvailable": "100%" }), AllowsNone),
            (Some(1), json!({ "minAvailable": 1 }), Limits),
        ] {
            let policy = clusters.map(|it: i32| PlacementPolicy {
                number_of_clusters: Some(it),
                ..policy("PickN", &json!([]))
            });
            let spec = serde_json::from_value(budget.clone()).unwrap();
            assert_eq!(
                BudgetEffect::of(&spec, policy.as_ref()),
                expected,
                "{budget}"
            );
        }
    }

    #[test]
    fn remaining_placement_message_names_placement_and_cluster() {
        let options = DrainOptions {
            name: "east".to_owned(),
            dry_run: false,
            data: super::super::DataRequest::Keep,
            asks: false,
            ignore_fixed: false,
            ignore_namespaced: false,
            timeout: std::time::Duration::ZERO,
        };
        for why in [
            RemainingReason::Fixed,
            RemainingReason::Namespaced,
            RemainingReason::ToleratesEverywhere,
            RemainingReason::Returned,
            RemainingReason::NotDeployed,
        ] {
            let text = RemainingPlacement::bound(bound(false), why).describe(&options);
            assert!(text.contains("web") && text.contains("east"), "{text}");
        }
    }
}
