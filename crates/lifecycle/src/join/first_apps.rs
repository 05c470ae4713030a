//! Warns about what a new cluster's labels mean for the apps of the fleet.

use kube::{Api, Client, ResourceExt};
use windlass_api::member::MemberCluster;
use windlass_api::placement::PlacementType;
use windlass_api::scoped::{Placement, UpdateRun, UpdateStrategy};
use windlass_api::{labels, text};
use windlass_cluster::cache::once;
use windlass_cluster::{ApiError, clock};
use windlass_frontend::suggest;
use windlass_hub::caches::scoped::api_in;
use windlass_scheduler::{ClusterView, Membership, SchedulingView, schedule, selector};
use windlass_status::defaults::placement_type;

/// How many apps a warning names.
const NAMED: usize = 5;

/// The apps that a cluster without labels gets at once, and the staged apps in whose stages it is missing.
pub(crate) async fn warnings(
    hub: &Client,
    cluster: &MemberCluster,
) -> Result<Vec<String>, ApiError> {
    let api: Api<Placement> = api_in(hub.clone(), "");
    let mut selecting = once::list(&api, None).await?.objects;
    selecting.retain(|it| it.metadata.deletion_timestamp.is_none() && selects(it, cluster));
    let (staged, rolling): (Vec<_>, Vec<_>) = selecting.iter().partition(|it| it.uses_runs());
    let (name, flags) = (cluster.name_any(), suggest::flags());
    let mut warnings = Vec::new();
    if !rolling.is_empty() && cluster.labels().keys().all(|it| it == labels::MEMBER_NAME) {
        warnings.push(format!(
            "warning: {name} has no labels, and gets {} at once, without the overrides that depend on labels: {}. \
             To set labels first, join a cluster with --label KEY=VALUE",
            text::count(rolling.len(), "app"),
            text::some_of(rolling.iter().map(|it| it.name_any()), NAMED)
        ));
    }
    let blocked = without_a_stage(hub, &staged, cluster).await?;
    if !blocked.is_empty() {
        warnings.push(format!(
            "warning: {name} is in no stage of {}, so new versions can't roll out. To give it a stage's labels: \
             kubectl label membercluster {name} KEY=VALUE{flags}",
            text::some_of(blocked, NAMED)
        ));
    }
    Ok(warnings)
}

/// Whether a placement selects the cluster once that has reported, whatever the other clusters are.
fn selects(placement: &Placement, cluster: &MemberCluster) -> bool {
    let (policy, now) = (placement.spec.policy.as_ref(), clock::now());
    let membership = Membership::healthy(now);
    let view = SchedulingView {
        policy,
        namespace: None,
        clusters: &[ClusterView {
            membership,
            ..ClusterView::of(cluster)
        }],
        existing: &[],
    };
    placement_type(policy) == PlacementType::PickAll && !schedule(&view, now).selected.is_empty()
}

/// The placements whose latest run's strategy has no stage for the cluster.
async fn without_a_stage(
    hub: &Client,
    staged: &[&Placement],
    cluster: &MemberCluster,
) -> Result<Vec<String>, ApiError> {
    if staged.is_empty() {
        return Ok(Vec::new());
    }
    let runs = once::list::<UpdateRun>(&api_in(hub.clone(), ""), None).await?;
    let strategies = once::list::<UpdateStrategy>(&api_in(hub.clone(), ""), None).await?;
    let lacks_stage = |placement: &String| {
        let own = runs
            .objects
            .iter()
            .filter(|it| it.spec.placement_name == *placement);
        let latest = own.max_by_key(|it| it.creation_timestamp());
        let used = latest.map(|it| &it.spec.staged_rollout_strategy_name);
        let strategy = strategies
            .objects
            .iter()
            .find(|it| it.metadata.name.as_ref() == used);
        strategy.is_some_and(|strategy| {
            let mut selectors = strategy
                .spec
                .stages
                .iter()
                .flat_map(|it| &it.label_selector);
            !selectors
                .any(|it| selector::selects(it, |key| Some(cluster.labels().get(key)?.as_str())))
        })
    };
    Ok(staged
        .iter()
        .map(|it| it.name_any())
        .filter(lacks_stage)
        .collect())
}
