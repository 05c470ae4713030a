//! Asks a cluster what a deletion would take with it, and who still needs an object. All objects of one removal step
//! share the answers.

use std::collections::HashMap;
use std::sync::Arc;

use kube::api::ListParams;
use kube::core::{ApiResource, DynamicObject};
use windlass_cluster::ApiError;
use windlass_cluster::client::dynamic_api;
use windlass_cluster::error::none_if_refused;
use windlass_objects::data::AffectedVolumes;
use windlass_objects::deletion::facts::{SurveyFacts, SurveyedFact};
use windlass_objects::deletion::{Contents, holds_data, is_container, is_crd, is_workload};
use windlass_objects::manifest::ManifestId;
use windlass_objects::pods;
use windlass_objects::volumes::{
    CLAIM, DeletionCandidate, Owner, VOLUME, VolumeOrClaim, claim_prefixes, is_claim_of, is_volume,
};

use crate::client::connection::{KnownOwners, MemberApiConnection};
use crate::rules::marks::OWNER_KIND;
use crate::rules::waves::{LAST, wave};
use crate::watch::claims::core_kind;

/// Objects per page of a list.
const PAGE: u32 = 500;
/// The most owners that are traced for one claim.
const MAX_OWNERS: usize = 32;

/// The objects of a kind in a namespace, or in all.
type SurveyListKey = (&'static str, Option<String>);
type SurveyListResult = Result<Arc<[DynamicObject]>, ApiError>;

pub(crate) struct DeletionSurvey<'a> {
    connection: &'a MemberApiConnection,
    lists: tokio::sync::Mutex<HashMap<SurveyListKey, SurveyListResult>>,
    owners: KnownOwners,
    /// Owners are traced by one object at a time, so that each is read once.
    turn: tokio::sync::Mutex<()>,
}

impl<'a> DeletionSurvey<'a> {
    pub(crate) fn new(connection: &'a MemberApiConnection) -> Self {
        Self {
            connection,
            lists: tokio::sync::Mutex::default(),
            owners: KnownOwners::default(),
            turn: tokio::sync::Mutex::default(),
        }
    }

    /// The claims and volumes that the cluster would delete with an object. The other facts stay unknown.
    ///
    /// # Errors
    /// That is unknown. Then the object must stay (docs/development/design.md#no-deletion-in-doubt).
    pub(crate) async fn volumes_deleted_with(
        &self,
        id: &ManifestId,
        live: &DynamicObject,
    ) -> Result<SurveyFacts, ApiError> {
        let uid = live.metadata.uid.as_deref().unwrap_or_default();
        let object = &live.data;
        let candidate = DeletionCandidate { id, uid, object };
        let Some(mut all) = none_if_refused(self.candidate_volumes(id, live).await)? else {
            // The hub's rights on the cluster are limited, so only the kind can tell.
            return Ok(assume_volumes_by_kind(id, live));
        };
        // Tracing for a ClusterRole would read the owners of every claim on the cluster.
        let reach = match id.namespace {
            Some(_) => Some(OwnerTraceDepth::Owners),
            None => (is_crd(id) || is_workload(id)).then_some(OwnerTraceDepth::Containers),
        };
        if let Some(reach) = reach {
            let _turn = self.turn.lock().await;
            for volume in all.iter_mut().filter(|it| !candidate.cascades_to(it)) {
                trace_volume_owners(self.connection, volume, reach, &self.owners, |_| false)
                    .await?;
            }
        }
        let others = all
            .iter()
            .filter(|it| it.uid != uid && candidate.cascades_to(it));
        let claims = others.map(|it| (it.id.clone(), it.uid.clone())).collect();
        Ok(facts_from_volumes(candidate.affected_volumes(&all), claims))
    }

    /// Whether an object's namespace has a bound claim.
    ///
    /// # Errors
    /// The cluster did not answer.
    pub(crate) async fn has_data_beside(&self, live: &DynamicObject) -> Result<bool, ApiError> {
        let Some(namespace) = live.metadata.namespace.as_deref() else {
            return Ok(false);
        };
        let namespace = ManifestId::of_namespace(namespace);
        let facts = self.volumes_deleted_with(&namespace, live).await?;
        Ok(facts.has_bound_volumes())
    }

    /// The claims without an owner that an object has created, if it is a StatefulSet.
    ///
    /// # Errors
    /// The cluster did not answer.
    pub(crate) async fn claims_of_set(
        &self,
        id: &ManifestId,
        live: &DynamicObject,
    ) -> Result<Vec<(VolumeOrClaim, DynamicObject)>, ApiError> {
        if claim_prefixes(id, &live.data).next().is_none() {
            return Ok(Vec::new());
        }
        let all =
            none_if_refused(self.list(CLAIM, id.namespace.clone()).await)?.unwrap_or_default();
        let all = all
            .iter()
            .filter_map(|it| Some((VolumeOrClaim::of(CLAIM, it)?, it)));
        let own = all.filter(|(it, _)| it.owners.is_empty() && is_claim_of(id, &live.data, &it.id));
        Ok(own.map(|(claim, live)| (claim, live.clone())).collect())
    }

    /// The claims and volumes that an object could own or contain.
    async fn candidate_volumes(
        &self,
        id: &ManifestId,
        live: &DynamicObject,
    ) -> Result<Vec<VolumeOrClaim>, ApiError> {
        if is_volume(id) {
            return Ok(VolumeOrClaim::of(&id.kind, live).into_iter().collect());
        }
        let is_namespace = is_container(id) && !is_crd(id);
        let namespace = id.namespace.clone();
        let namespace = namespace.or_else(|| is_namespace.then(|| id.name.clone()));
        let volumes = match namespace {
            Some(_) => Arc::default(),
            None => none_if_refused(self.list(VOLUME, None).await)?.unwrap_or_default(),
        };
        let claims = self.list(CLAIM, namespace).await?;
        let claims = claims.iter().filter_map(|it| VolumeOrClaim::of(CLAIM, it));
        let volumes = volumes
            .iter()
            .filter_map(|it| VolumeOrClaim::of(VOLUME, it));
        Ok(claims.chain(volumes).collect())
    }

    /// The name of an unfinished Pod that refers to a ConfigMap, Secret or ServiceAccount.
    ///
    /// # Errors
    /// The Pods can't be listed.
    pub(crate) async fn find_pod_using(&self, id: &ManifestId) -> Result<Option<String>, ApiError> {
        let all = self.list("Pod", id.namespace.clone()).await?;
        // A Pod that is being deleted starts no container any more.
        let user = all.iter().find(|pod| {
            pod.metadata.deletion_timestamp.is_none() && pods::pod_depends_on(&pod.data, id)
        });
        Ok(user.and_then(|pod| pod.metadata.name.clone()))
    }

    async fn list(&self, kind: &'static str, namespace: Option<String>) -> SurveyListResult {
        let (mut lists, key) = (self.lists.lock().await, (kind, namespace));
        if let Some(known) = lists.get(&key) {
            return known.clone();
        }
        let listed = self.read_all(&core_kind(kind), key.1.as_deref()).await;
        lists.insert(key, listed.clone());
        listed
    }

    async fn read_all(&self, kind: &ApiResource, namespace: Option<&str>) -> SurveyListResult {
        let client = self.connection.writer.client();
        let api = dynamic_api(client, kind, namespace.unwrap_or_default());
        let (mut params, mut all) = (ListParams::default().limit(PAGE), Vec::new());
        loop {
            let page = api.list(&params).await.map_err(ApiError::from_kube)?;
            all.extend(page.items);
            match page.metadata.continue_.filter(|token| !token.is_empty()) {
                Some(token) => params = params.continue_token(&token),
                None => return Ok(all.into()),
            }
        }
    }
}

/// What an object may take with it if the claims can't be listed.
fn assume_volumes_by_kind(id: &ManifestId, live: &DynamicObject) -> SurveyFacts {
    let is_custom = is_workload(id) && wave(id) == LAST;
    let volumes = match is_custom || holds_data(id, &live.data) {
        true => AffectedVolumes::Bound,
        false => AffectedVolumes::None,
    };
    facts_from_volumes(volumes, Vec::new())
}

const fn facts_from_volumes(
    volumes: AffectedVolumes,
    claims: Vec<(ManifestId, String)>,
) -> SurveyFacts {
    SurveyFacts {
        volumes: SurveyedFact::Known(volumes),
        claims,
        used_by: SurveyedFact::Unknown,
        contents: Contents::Unknown,
    }
}

/// How far [`trace_volume_owners`] goes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum OwnerTraceDepth {
    /// To the owners of owners.
    Owners,
    /// Also to the owners of the claim's Namespace and of its owners' CRDs. Only cluster-scoped objects can own those.
    Containers,
}

/// Adds what a claim would be deleted with to its owners. It stops at AppliedWorks, and at the owners whose UIDs
/// `is_last` accepts.
///
/// # Errors
/// The cluster did not answer.
pub(crate) async fn trace_volume_owners(
    connection: &MemberApiConnection,
    volume: &mut VolumeOrClaim,
    reach: OwnerTraceDepth,
    known: &KnownOwners,
    is_last: impl Fn(&str) -> bool,
) -> Result<(), ApiError> {
    let namespace = volume.id.namespace.clone();
    let mut above = Vec::from_iter(namespace.map(|name| container_as_owner("", "Namespace", name)));
    for at in 0..MAX_OWNERS {
        for next in above.drain(..) {
            let is_new = volume.owners.iter().all(|it| it.uid != next.uid);
            if is_new && (reach == OwnerTraceDepth::Containers || !is_container(&next.id)) {
                volume.owners.push(next);
            }
        }
        let Some(owner) = volume.owners.get(at).cloned() else {
            return Ok(());
        };
        if owner.id.kind == OWNER_KIND || is_last(&owner.uid) {
            continue;
        }
        let remembered = known.lock().get(&owner.uid).cloned();
        let found = match remembered {
            Some(found) => found,
            None => none_if_refused(owners_of(connection, &owner).await)?,
        };
        known.lock().insert(owner.uid, found.clone());
        volume.has_unknown_owners |= found.is_none();
        above = found.unwrap_or_default();
    }
    volume.has_unknown_owners = true;
    Ok(())
}

/// A Namespace or CRD in the role of an owner. Its UID is not known, so its name stands in.
fn container_as_owner(group: &str, kind: &str, name: String) -> Owner {
    let id = ManifestId {
        group: group.to_owned(),
        version: "v1".to_owned(),
        kind: kind.to_owned(),
        namespace: None,
        name,
    };
    let uid = id.to_string();
    Owner { id, uid }
}

/// The direct owners of an owner, and the CRD of its kind.
async fn owners_of(
    connection: &MemberApiConnection,
    owner: &Owner,
) -> Result<Vec<Owner>, ApiError> {
    let Some(kind) = connection.kind_in_any_version(&owner.id).await? else {
        return Ok(Vec::new());
    };
    let id = ManifestId {
        namespace: owner.id.namespace.clone().filter(|_| kind.namespaced),
        ..owner.id.clone()
    };
    let is_it =
        |live: &DynamicObject| is_container(&id) || live.metadata.uid.as_ref() == Some(&owner.uid);
    let found = connection.read_served(kind.resource, &id).await?;
    let Some((kind, live)) = found.filter(|(_, live)| is_it(live)) else {
        return Ok(Vec::new());
    };
    let mut owners = Owner::all_of(&live.metadata);
    if is_container(&id) {
        // The placement of a Namespace or CRD is not thereby the placement of what is in it.
        owners.retain(|it| it.id.kind != OWNER_KIND);
    } else if wave(&id) == LAST && id.group.contains('.') {
        let name = format!("{}.{}", kind.plural, kind.group);
        owners.push(container_as_owner(
            "apiextensions.k8s.io",
            "CustomResourceDefinition",
            name,
        ));
    }
    Ok(owners)
}
