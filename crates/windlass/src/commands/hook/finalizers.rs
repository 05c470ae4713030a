//! Cleans up after a deleted hub: removes its finalizers and the readiness conditions of placements.

use futures::{StreamExt, TryStreamExt, stream};
use kube::api::{ApiResource, DynamicObject};
use kube::{Api, ResourceExt};
use windlass_aggregator::readiness;
use windlass_api::addon::Addon;
use windlass_api::member::MemberCluster;
use windlass_api::overrides::{ClusterResourceOverride, ResourceOverride};
use windlass_api::registry::keys;
use windlass_api::scoped::{Binding, Placement, Scope, UpdateRun};
use windlass_api::{ObjectKey, finalizers, labels};
use windlass_cluster::cache::once;
use windlass_cluster::{ApiError, Propagation, Writer, clock};
use windlass_frontend::kubernetes::{ApiErrorContext, wait};
use windlass_frontend::stdio::print_line;
use windlass_frontend::{Failure, objects};

use super::{POLL_INTERVAL, TIMEOUT};
use crate::terminal::list_watch::kinds_to_watch;

/// How many objects to update concurrently. A large fleet has many bindings.
const PARALLEL: usize = 32;
/// The finalizers that a running hub would remove. The finalizers of Works belong to the members' agents.
const FINALIZERS: [&str; 9] = [
    keys::ADDON_CLEANUP,
    labels::MEMBER_FINALIZER,
    labels::OVERRIDE_FINALIZER,
    labels::PLACEMENT_FINALIZER,
    labels::PROFILE_FINALIZER,
    labels::RUN_FINALIZER,
    labels::SCHEDULER_BINDING_FINALIZER,
    labels::SCHEDULER_FINALIZER,
    labels::WORK_FINALIZER,
];

/// The hub implementation that runs after Windlass is uninstalled.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SuccessorHub {
    None,
    /// KubeFleet, which uses the same finalizers on all kinds that it knows.
    KubeFleet,
}

pub(crate) async fn remove(hub: &Writer, successor: SuccessorHub) -> Result<(), Failure> {
    let mut kinds = vec![ApiResource::erase::<Addon>(&())];
    if successor == SuccessorHub::None {
        kinds.extend(kinds_to_watch::<UpdateRun>(""));
        kinds.extend(kinds_to_watch::<Placement>(""));
        kinds.extend(kinds_to_watch::<Binding>(""));
        kinds.push(ApiResource::erase::<ClusterResourceOverride>(&()));
        kinds.push(ApiResource::erase::<ResourceOverride>(&()));
        kinds.push(ApiResource::erase::<MemberCluster>(&()));
    }
    for kind in &kinds {
        let removed = remove_of_kind(hub, kind).await;
        removed.context(&format!("removing the finalizers of {}", kind.plural))?;
    }
    for scope in Scope::BOTH {
        let cleared = with_retries(async || clear_readiness(hub, scope).await).await;
        cleared.context("removing the condition Ready")?;
    }
    Ok(())
}

async fn remove_of_kind(hub: &Writer, kind: &ApiResource) -> Result<(), ApiError> {
    let api: Api<DynamicObject> = Api::all_with(hub.client().clone(), kind);
    let mut held = with_retries(async || objects::list_metadata(&api).await).await?;
    held.retain(|object| FINALIZERS.iter().any(|name| finalizers::has(object, name)));
    let keys: Vec<ObjectKey> = held
        .into_iter()
        .map(|object| ObjectKey::of(&object))
        .collect();
    let count = keys.len();
    let each = |key| with_retries(async move || remove_finalizers(hub, kind, &key).await);
    stream::iter(keys)
        .map(Ok)
        .try_for_each_concurrent(PARALLEL, each)
        .await?;
    print_line(&format!(
        "removed the finalizers of {count} {}",
        kind.plural
    ));
    Ok(())
}

async fn remove_finalizers(
    hub: &Writer,
    kind: &ApiResource,
    key: &ObjectKey,
) -> Result<(), ApiError> {
    let namespace = Some(key.namespace.as_str()).filter(|name| !name.is_empty());
    let read = async || {
        let found = hub.get_dyn(kind, namespace, &key.name).await?;
        found.ok_or_else(|| ApiError::NotFound(key.to_string()))
    };
    let mut object = read().await?;
    if object.metadata.deletion_timestamp.is_some() {
        // The hub may have held this deletion on purpose. Without this step, the garbage collector would delete the
        // object's Works, and agents would delete the apps.
        hub.delete_dyn(
            kind,
            namespace,
            &key.name,
            object.uid().as_deref(),
            Propagation::Orphan,
        )
        .await?;
        object = read().await?;
    }
    finalizers::remove(&mut object, &FINALIZERS);
    hub.replace_dyn(kind, &object).await.map(drop)
}

/// Removes the readiness conditions, which another hub would keep without updating them.
async fn clear_readiness(hub: &Writer, scope: Scope) -> Result<(), ApiError> {
    let api: Api<Placement> = Api::all_with(hub.client().clone(), &scope);
    let found = once::list(&api, None).await?;
    objects::warn_unreadable(&found.unreadable);
    for mut placement in found.objects {
        let Some(status) = placement
            .status
            .as_mut()
            .filter(|status| status.observed_generation > Some(0))
        else {
            continue;
        };
        readiness::clear(status);
        match hub.replace_status(&placement).await {
            Ok(_) | Err(ApiError::NotFound(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Retries after conflicts and outages. A missing kind or object needs no work.
async fn with_retries<T: Default>(
    attempt: impl AsyncFnMut() -> Result<T, ApiError>,
) -> Result<T, ApiError> {
    let is_retryable =
        |error: &ApiError| error.is_outage() || matches!(error, ApiError::Conflict(_));
    match wait::retry(
        clock::monotonic() + TIMEOUT,
        POLL_INTERVAL,
        is_retryable,
        attempt,
    )
    .await
    {
        Err(ApiError::NotFound(_)) => Ok(T::default()),
        result => result,
    }
}
