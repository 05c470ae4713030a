//! Adds to a survey what the placements' objects mean: which data is deleted, and which placements must stay for others.

use futures::{StreamExt, TryStreamExt, stream};
use kube::Client;
use windlass_api::member::MemberCluster;
use windlass_cluster::ApiError;
use windlass_objects::deletion::is_crd;
use windlass_preview::forecast::deletions::eviction::{
    DataRequest, JointEviction, PlacedObjects, SharedContainer,
};

use super::survey::{
    BoundPlacement, DrainPlan, PlacementToDrain, RemainingPlacement, RemainingReason, SharedWith,
    is_only_sharing,
};
use crate::data::AppData;

/// How many placements are read at the same time.
const AT_ONCE: usize = 8;

/// The placements of a cluster with their objects.
struct ClusterContents {
    leaving: Vec<(PlacementToDrain, PlacedObjects)>,
    staying: Vec<(RemainingReason, PlacedObjects)>,
}

pub(crate) async fn add_effects(
    client: &Client,
    cluster: &MemberCluster,
    request: DataRequest,
    plan: &mut DrainPlan,
) -> Result<(), ApiError> {
    if plan.items.is_empty() {
        return Ok(());
    }
    let items = std::mem::take(&mut plan.items);
    let leaving = read_all(
        client,
        cluster,
        request,
        items.iter().map(|it| &it.bound).collect(),
    )
    .await?;
    let (reasons, bound): (Vec<_>, Vec<_>) = plan
        .remaining
        .iter()
        .filter_map(|it| Some((it.why.clone(), it.bound.as_ref()?)))
        .unzip();
    let staying = read_all(client, cluster, request, bound).await?;
    let mut contents = ClusterContents {
        leaving: items.into_iter().zip(leaving).collect(),
        staying: reasons.into_iter().zip(staying).collect(),
    };
    while let Some(remaining) = contents.keep_one() {
        plan.remaining.push(remaining);
    }
    let eviction = contents.eviction();
    for (item, placed) in &contents.leaving {
        plan.items.push(PlacementToDrain {
            shared: contents.shared_with(&eviction, placed),
            data: item.evict.then(|| AppData::of(&eviction, placed, cluster)),
            ..item.clone()
        });
    }
    Ok(())
}

pub(crate) async fn read_all(
    client: &Client,
    cluster: &MemberCluster,
    request: DataRequest,
    all: Vec<&BoundPlacement>,
) -> Result<Vec<PlacedObjects>, ApiError> {
    let mut reads = Vec::new();
    for it in all {
        let key = it.key.clone();
        reads.push(PlacedObjects::read(
            client,
            cluster,
            key,
            &it.binding,
            it.placement.as_deref(),
            request,
        ));
    }
    stream::iter(reads).buffered(AT_ONCE).try_collect().await
}

impl ClusterContents {
    fn eviction(&self) -> JointEviction<'_> {
        JointEviction {
            leaving: self.leaving.iter().map(|it| &it.1).collect(),
            staying: self.staying.iter().map(|it| &it.1).collect(),
        }
    }

    /// The placement that keeps a container of this one on the cluster. If the objects of either are unknown, any that
    /// stays may; the cluster's report decides then.
    fn shared_with(
        &self,
        eviction: &JointEviction<'_>,
        placed: &PlacedObjects,
    ) -> Option<SharedWith> {
        let found = eviction.shared_container(placed);
        let (why, user) = self.staying.iter().find(|(why, other)| match &found {
            Some(SharedContainer { user, .. }) => other.placement == *user,
            None => why.has_objects() && !(placed.is_complete && other.is_complete),
        })?;
        Some(SharedWith {
            container: found.map(|it| it.container),
            user: user.placement.clone(),
            why: why.clone(),
        })
    }

    /// Lets one more placement stay for another one. A placement with workloads is evicted even so, unless those are
    /// the operator of a shared CRD. Without workloads, its quotas and policies are all that the other one would lose.
    fn keep_one(&mut self) -> Option<RemainingPlacement> {
        let eviction = self.eviction();
        let mut leaving = self.leaving.iter().enumerate();
        let (position, shared) = leaving.find_map(|(position, (item, placed))| {
            let shared = self.shared_with(&eviction, placed)?;
            let stays = match &shared.container {
                _ if !item.evict => is_only_sharing(&item.bound.binding),
                Some(container) => is_crd(container) || !placed.has_workloads(),
                None => false,
            };
            stays.then_some((position, shared))
        })?;
        let (item, placed) = self.leaving.remove(position);
        let why = RemainingReason::Shared(Box::new(shared));
        if item.evict {
            self.staying.push((why.clone(), placed));
        }
        Some(RemainingPlacement::bound(item.bound, why))
    }
}
