//! Lists from the API server as the source of a placement's observed state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use kube::api::ListParams;
use kube::{Api, Client, Resource, ResourceExt};
use serde::de::DeserializeOwned;
use windlass_aggregator::StatusForm;
use windlass_api::conditions::Status;
use windlass_api::eviction::{
    ClusterResourcePlacementDisruptionBudget as Budget,
    ClusterResourcePlacementEviction as Eviction,
};
use windlass_api::labels::placement_selector;
use windlass_api::member::{AgentStatus, MemberCluster};
use windlass_api::registry::condition_types;
use windlass_api::scoped::{
    ApprovalRequest, Binding, Placement, PolicySnapshot, Snapshot, UpdateRun,
};
use windlass_api::{Condition, ObjectKey, Time};
use windlass_cluster::cache::once;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_cluster::{ApiError, clock};
use windlass_hub::caches::runs::{approval_request_names, run_of};
use windlass_hub::caches::scoped::api_in;
use windlass_plan::cluster::MEMBER_AGENT;
use windlass_plan::owner::placement_of_run;
use windlass_plan::planner::left_data::{self, LeftOnCluster};
use windlass_plan::planner::observed_state::{ObservedState, OtherClusters};
use windlass_plan::planner::reader::{ObservedStateSource, unfinished_runs};
use windlass_plan::record::{EVICTED, EVICTING, REPLICAS};
use windlass_plan::snapshots::{Groups, meta_of};

use super::heartbeats::{was_reachable, with_assumed_heartbeats};

/// How much of the hub the user may read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum UserReadScope {
    Fleet,
    /// Only the namespace of a ResourcePlacement. Placeholders replace its clusters.
    Namespace,
}

/// The objects of a placement, and the clusters. A new placement has no objects.
#[derive(Default)]
pub(super) struct ListedStateSource {
    pub(super) groups: Groups,
    policies: Vec<Arc<PolicySnapshot>>,
    bindings: Vec<Arc<Binding>>,

    clusters: Vec<Arc<MemberCluster>>,
    unreadable: BTreeSet<String>,
    pub(super) runs: Vec<Arc<UpdateRun>>,
    requests: Vec<Arc<ApprovalRequest>>,
    evictions: Vec<Arc<Eviction>>,
}

impl ListedStateSource {
    /// Lists the snapshots, policy snapshots and bindings.
    pub(super) async fn list_owned(
        &mut self,
        client: &Client,
        key: &ObjectKey,
    ) -> Result<(), ApiError> {
        let label = placement_selector(&key.name);
        self.groups = read_groups(client, key).await?;
        self.policies = list_strict(&api_in(client.clone(), &key.namespace), &label).await?;
        self.bindings = list_strict(&api_in(client.clone(), &key.namespace), &label).await?;
        Ok(())
    }

    /// Lists the member clusters. Like the hub, skips a cluster that can't be decoded, unless the placement is on it.
    pub(super) async fn list_clusters(
        &mut self,
        client: &Client,
        sight: UserReadScope,
    ) -> Result<(), ApiError> {
        if sight == UserReadScope::Namespace {
            self.clusters = placeholder_clusters(&self.bindings, clock::now());
            return Ok(());
        }
        let mut found = once::list::<MemberCluster>(&Api::all(client.clone()), None).await?;
        self.unreadable = found
            .unreadable
            .iter()
            .map(|it| it.key.name.clone())
            .collect();
        let is_bound = |name: &str| {
            self.bindings
                .iter()
                .any(|it| it.spec.target_cluster == name)
        };
        found.unreadable.retain(|it| is_bound(&it.key.name));
        let clusters: Vec<_> = found.complete()?.into_iter().map(Arc::new).collect();
        self.clusters = with_assumed_heartbeats(&clusters, clock::now());
        Ok(())
    }

    /// Lists the update runs and their approval requests. If the user may not read them, the preview omits them.
    pub(super) async fn list_runs(
        &mut self,
        client: &Client,
        key: &ObjectKey,
    ) -> Result<(), ApiError> {
        self.runs = list_visible(&api_in(client.clone(), &key.namespace), None).await?;
        self.runs.retain(|run| placement_of_run(run) == *key);
        if !unfinished_runs(self.runs.clone()).is_empty() {
            self.requests = list_visible(&api_in(client.clone(), &key.namespace), None).await?;
        }
        Ok(())
    }

    /// Lists the evictions, if the user may. Before its verdict, an eviction affects only bindings with these records.
    pub(super) async fn list_evictions(
        &mut self,
        client: &Client,
        key: &ObjectKey,
    ) -> Result<(), ApiError> {
        let may_be_affected =
            |it: &Arc<Binding>| REPLICAS.is_set(it) || EVICTING.is_set(it) || EVICTED.is_set(it);
        if key.namespace.is_empty() && self.bindings.iter().any(may_be_affected) {
            self.evictions = list_visible(&Api::all(client.clone()), None).await?;
            self.evictions
                .retain(|it| it.spec.placement_name == key.name);
        }
        Ok(())
    }
}

impl ObservedStateSource for ListedStateSource {
    fn groups(&self) -> Groups {
        self.groups.clone()
    }

    fn policies(&self) -> Vec<Arc<PolicySnapshot>> {
        self.policies.clone()
    }

    fn bindings(&self) -> Vec<Arc<Binding>> {
        self.bindings.clone()
    }

    fn runs(&self) -> Vec<Arc<UpdateRun>> {
        self.runs.clone()
    }

    fn approval_requests(&self, run: &UpdateRun) -> Vec<Arc<ApprovalRequest>> {
        let matters = |it: &&Arc<ApprovalRequest>| {
            run_of(it) == ObjectKey::of(run)
                || approval_request_names(run).any(|name| *name == it.name_any())
        };
        self.requests.iter().filter(matters).cloned().collect()
    }

    fn evictions(&self) -> Vec<Arc<Eviction>> {
        self.evictions.clone()
    }

    fn postpones_evictions(&mut self, _: &ObservedState) -> bool {
        false
    }

    fn budget(&self) -> Option<Arc<Budget>> {
        // It is read with the gates, because they tell whether the placement can move.
        None
    }

    fn clusters(
        &mut self,
        _: &ObservedState,
    ) -> (Vec<Arc<MemberCluster>>, Option<Arc<OtherClusters>>) {
        (self.clusters.clone(), None)
    }

    fn left_data(&self, placement: &ObjectKey) -> BTreeMap<String, LeftOnCluster> {
        left_data::of(placement, &self.clusters)
    }

    fn unreadable(&self) -> BTreeSet<String> {
        self.unreadable.clone()
    }

    fn unreachable(&self, _: &[Arc<Binding>]) -> BTreeSet<String> {
        let silent = self
            .clusters
            .iter()
            .filter(|cluster| !was_reachable(cluster));
        silent.map(|cluster| cluster.name_any()).collect()
    }

    fn unanswered(&self, _: &[Arc<Binding>]) -> BTreeSet<String> {
        // Only a hub that has just started waits for answers.
        BTreeSet::new()
    }

    fn is_current(&self) -> Option<bool> {
        // The selection has just been listed.
        Some(true)
    }

    fn status_waits(&mut self, _: &Placement) -> bool {
        false
    }

    fn status_form(&self) -> StatusForm {
        // The hub's flag is stored nowhere.
        StatusForm::default()
    }
}

/// Healthy clusters without labels, one for each binding.
fn placeholder_clusters(bindings: &[Arc<Binding>], now: Timestamp) -> Vec<Arc<MemberCluster>> {
    let condition = |type_: &str| Condition {
        type_: type_.to_owned(),
        status: Status::True.as_str().to_owned(),
        reason: String::new(),
        message: String::new(),
        observed_generation: None,
        last_transition_time: Time(now),
    };
    let conditions = Some(vec![
        condition(condition_types::JOINED),
        condition(condition_types::HEALTHY),
    ]);
    let agent = AgentStatus {
        type_: MEMBER_AGENT.to_owned(),
        conditions: conditions.clone(),
        last_received_heartbeat: Some(Time(now)),
        protocol: None,
    };
    let stand_in = |name: &String| {
        let mut cluster = MemberCluster::new(name, Default::default());
        let status = cluster.status.get_or_insert_default();
        status.conditions.clone_from(&conditions);
        status.agent_status = Some(vec![agent.clone()]);
        Arc::new(cluster)
    };
    let names: BTreeSet<&String> = bindings.iter().map(|b| &b.spec.target_cluster).collect();
    names.into_iter().map(stand_in).collect()
}

/// Lists objects, and skips those that can't be decoded, as the hub does.
pub(super) async fn list_decodable<K>(
    api: &Api<K>,
    label: Option<&str>,
) -> Result<Vec<Arc<K>>, ApiError>
where
    K: Resource + Clone + DeserializeOwned + Send + Sync + 'static,
{
    let found = once::list(api, label).await?;
    Ok(found.objects.into_iter().map(Arc::new).collect())
}

/// As [`list_decodable`], but empty if the user may not list the kind, or if the hub lacks it.
pub(super) async fn list_visible<K>(
    api: &Api<K>,
    label: Option<&str>,
) -> Result<Vec<Arc<K>>, ApiError>
where
    K: Resource + Clone + DeserializeOwned + Send + Sync + 'static,
{
    Ok(none_if_refused_or_missing(list_decodable(api, label).await)?.unwrap_or_default())
}

/// Lists objects that must all be readable, because the hub decides nothing without them.
async fn list_strict<K>(api: &Api<K>, label: &str) -> Result<Vec<Arc<K>>, ApiError>
where
    K: Resource + Clone + DeserializeOwned + Send + Sync + 'static,
{
    let all = once::list(api, Some(label)).await?.complete()?;
    Ok(all.into_iter().map(Arc::new).collect())
}

/// A placement's snapshots, without their content.
pub(super) async fn read_groups(client: &Client, key: &ObjectKey) -> Result<Groups, ApiError> {
    let api: Api<Snapshot> = api_in(client.clone(), &key.namespace);
    let params = ListParams::default().labels(&placement_selector(&key.name));
    let found = api.list_metadata(&params).await;
    let found = found.map_err(ApiError::from_kube)?.items.into_iter();
    let all: Vec<_> = found.map(|meta| Arc::new(meta_of(meta.metadata))).collect();
    Ok(Groups::of(&all))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use windlass_plan::planner::{DesiredPlacement, reader};

    use super::*;

    fn parse<T: DeserializeOwned>(value: Value) -> Arc<T> {
        Arc::new(serde_json::from_value(value).unwrap())
    }

    /// A source with the unfinished run `r`, which has this status.
    fn with_run(status: &Value) -> ListedStateSource {
        let spec = json!({"placementName": "web", "stagedRolloutStrategyName": "s"});
        let run = json!({"metadata": {"name": "r"}, "spec": spec, "status": status});
        ListedStateSource {
            runs: vec![parse(run)],
            ..ListedStateSource::default()
        }
    }

    fn observed_state(source: &mut ListedStateSource) -> ObservedState {
        let placement = Arc::new(Placement::new("web", Default::default()));
        reader::read(placement, source, Timestamp::UNIX_EPOCH)
    }

    #[test]
    fn new_version_does_not_get_an_index_that_a_run_uses() {
        let mut source = with_run(&json!({"resourceSnapshotIndexUsed": "5"}));
        assert_eq!(
            DesiredPlacement::of(&observed_state(&mut source))
                .latest
                .index,
            6
        );
    }

    #[test]
    fn run_sees_its_own_approval_requests_and_those_that_take_its_names() {
        let task = json!({"type": "Approval", "approvalRequestName": "taken"});
        let stage = json!({"stageName": "s", "clusters": [], "afterStageTaskStatus": [task]});
        let mut source = with_run(&json!({"stagesStatus": [stage]}));
        for (name, run) in [("own", "r"), ("taken", "other"), ("unrelated", "other")] {
            let spec = json!({"parentStageRollout": run, "targetStage": "s"});
            source
                .requests
                .push(parse(json!({"metadata": {"name": name}, "spec": spec})));
        }
        let requests = observed_state(&mut source).runs.remove(0).requests;
        assert_eq!(
            Vec::from_iter(requests.iter().map(|it| it.name_any())),
            ["own", "taken"]
        );
    }
}
