//! Preserves the replica counts that autoscalers on the cluster have set. That includes divided workloads: the hub
//! reports the conflict, and their other changes still arrive.

use std::collections::{BTreeSet, HashMap, HashSet};

use kube::api::ListParams;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::{Api, Client};
use serde_json::Value;
use windlass_cluster::ApiError;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_objects::manifest::ManifestId;
use windlass_objects::replicas::{keda_scale_target, target_of};

use crate::rules::ignored::REPLICAS;
use crate::sync::item::{ItemAction, SyncItem};
use crate::sync::planner::SyncPlanner;
use crate::watch::autoscalers::kind;
use crate::watch::watchers::Watchers;

/// Finds the autoscalers of divided workloads before they change a count, which they may first do in an outage.
pub(crate) async fn watch_autoscalers(watchers: &Watchers, work: &str, items: &[SyncItem<'_>]) {
    let divided = items
        .iter()
        .filter(|it| it.divided_replicas_pointer().is_some());
    let ids = BTreeSet::from_iter(divided.map(|it| it.id().any_version()));
    if let Some(scaled) = watchers.autoscalers.watch_targets(work, &ids).await {
        for id in &ids {
            watchers.memory.note_scaled(id, scaled.contains(id));
        }
    }
}

/// Ignores replicas that an autoscaler on the cluster has set, before they would be reset. This is checked
/// whenever an object with other replicas would be applied. The result is remembered until the next check.
pub(crate) async fn ignore_autoscaled_replicas(
    client: &Client,
    planner: &SyncPlanner<'_>,
    items: &mut [SyncItem<'_>],
) {
    let mut by_namespace: HashMap<Option<String>, Vec<&mut SyncItem<'_>>> = HashMap::new();
    for item in items.iter_mut().filter(|item| would_reset_replicas(item)) {
        let namespace = item.id().namespace.clone();
        by_namespace.entry(namespace).or_default().push(item);
    }
    for (namespace, items) in by_namespace {
        let scaled = match list_autoscaler_targets(client, namespace.as_deref()).await {
            Ok(scaled) => scaled,
            Err(error) => {
                let why = format!("can't list the autoscalers: {}", error.message());
                for item in items {
                    item.mark_waiting(why.clone());
                    item.error = Some(why.clone());
                }
                continue;
            }
        };
        for item in items {
            let id = item.id().any_version();
            let is_scaled = scaled.contains(&id);
            planner.memory.note_scaled(&id, is_scaled);
            if is_scaled != item.ignored.is_scaled {
                item.ignored.is_scaled = is_scaled;
                planner.decide_again(item);
            }
        }
    }
}

/// The targets of the autoscalers in a namespace. If the hub has no right to list them, there are none.
pub(crate) async fn list_autoscaler_targets(
    client: &Client,
    namespace: Option<&str>,
) -> Result<HashSet<ManifestId>, ApiError> {
    let Some(namespace) = namespace else {
        return Ok(HashSet::new());
    };
    // KEDA deletes its HorizontalPodAutoscaler while a ScaledObject is paused.
    let keda = ApiResource::from_gvk(&GroupVersionKind::gvk(
        "keda.sh",
        "v1alpha1",
        "ScaledObject",
    ));
    let mut targets = HashSet::new();
    for (kind, target) in [
        (kind(), target_of as ScaleTargetFn),
        (keda, keda_scale_target),
    ] {
        let api: Api<DynamicObject> = Api::namespaced_with(client.clone(), namespace, &kind);
        let found = api.list(&ListParams::default()).await;
        let Some(found) = none_if_refused_or_missing(found.map_err(ApiError::from_kube))? else {
            continue;
        };
        targets.extend(
            found
                .iter()
                .filter_map(|it| target(Some(namespace), &it.data)),
        );
    }
    Ok(targets)
}

type ScaleTargetFn = fn(Option<&str>, &Value) -> Option<ManifestId>;

/// Whether an existing object is about to be applied whose replicas differ from the manifest's.
fn would_reset_replicas(item: &SyncItem<'_>) -> bool {
    let (ItemAction::Apply(basis), Some(live)) = (&item.todo, &item.live) else {
        return false;
    };
    let field = item.divided_replicas_pointer().unwrap_or(REPLICAS);
    let wanted = item.manifest.object.pointer(field);
    let found = live.data.pointer(field);
    !basis.absent
        && !item.ignored.pointers.contains(REPLICAS)
        && found
            .zip(wanted)
            .is_some_and(|(found, wanted)| found != wanted)
}
