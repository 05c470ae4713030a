//! What happens on a cluster if several placements are evicted from it at once. Unlike [`super::read`], this needs
//! only their bindings and stored versions, and no rights on what they select.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::{Api, Client};
use windlass_api::member::MemberCluster;
use windlass_api::scoped::{Binding, Placement};
use windlass_api::{ObjectKey, values};
use windlass_cluster::ApiError;
use windlass_cluster::cache::once;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_objects::app_overrides::without_overrides;
use windlass_objects::data::{AffectedVolumes, DataRecord, MAX_LISTED};
use windlass_objects::deletion::facts::{
    DeletionFacts, HubFacts, ObjectFacts, OwnerFacts, SurveyFacts,
};
use windlass_objects::deletion::{
    Cause, Contents, Hold, Protection, Rollout, Verdict, Want, decide_deletion, is_container,
    is_crd, is_kept, is_workload, may_hold_data_without_claims,
};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::volumes::is_volume;
use windlass_plan::identifier::id_of;
use windlass_plan::loaded::LoadedAssignment;
use windlass_plan::overrides::copies::copy_of;
use windlass_plan::overrides::missing::Missing;
use windlass_plan::overrides::version::Version;
use windlass_plan::removal::has_disposable_data;
use windlass_plan::selection::rules::ApiFilter;
use windlass_plan::works::retain::{contains, expected_contents};
use windlass_status::assignment::Assignment;

use super::super::listed::read_groups;
use super::super::stored::read_group_content;
use super::data::has_created;
use super::dropped::{has_delivered, placeholder_manifest, snapshots_on_cluster};

type ObjectsById = BTreeMap<ManifestId, Arc<Manifest>>;

/// Whether a command has `--delete-data`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DataRequest {
    Keep,
    Delete,
}

impl DataRequest {
    #[must_use]
    pub const fn of_flag(delete_data: bool) -> Self {
        if delete_data {
            Self::Delete
        } else {
            Self::Keep
        }
    }

    /// Whether a removal with this request deletes a placement's data.
    #[must_use]
    pub fn deletes_data_of(self, placement: &Placement) -> bool {
        Protection::of(placement) == Protection::Off
            && (self == Self::Delete || has_disposable_data(placement))
    }
}

/// What a removal does with the data of one placement on a cluster.
#[derive(Clone, Debug, Default)]
pub struct DataEffect {
    pub deleted: BTreeSet<String>,
    /// The claims, volumes and snapshots that stay.
    pub left: BTreeSet<String>,
    /// The objects that stay because they would take data with them.
    pub running: BTreeSet<String>,
    /// Whether the lists may lack objects.
    pub is_partial: bool,
}

/// The objects that a placement has on a cluster.
#[derive(Debug)]
pub struct PlacedObjects {
    pub placement: ObjectKey,
    /// If not, its version or its overrides can't be read, and the objects may be others.
    pub is_complete: bool,
    /// Whether its eviction deletes its data.
    pub deletes_data: bool,
    /// Whether it also deletes what the placement has left earlier.
    pub deletes_earlier_data: bool,
    objects: ObjectsById,
    record: DataRecord,
    has_version: bool,
}

/// A Namespace or CRD that is not deleted, because a placement that stays has objects in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedContainer {
    pub container: ManifestId,
    pub user: ObjectKey,
}

impl PlacedObjects {
    /// The status of `live` stands in for the version if the user may not read that.
    ///
    /// # Errors
    /// The hub did not answer.
    pub async fn read(
        client: &Client,
        cluster: &MemberCluster,
        placement: ObjectKey,
        binding: &Binding,
        live: Option<&Placement>,
        request: DataRequest,
    ) -> Result<Self, ApiError> {
        let has_version = has_delivered(binding);
        let stored = match has_version {
            true => {
                let read = read_versions(client, cluster, &placement, binding).await;
                none_if_refused_or_missing(read)?
            }
            false => Some(StoredObjects::default()),
        };
        let record = DataRecord::of(binding);
        let leftovers = binding.status.iter().flat_map(|it| &it.leftover_placements);
        let leftovers = leftovers.flatten().map(|it| &it.identifier);
        let status = live
            .filter(|_| stored.is_none())
            .and_then(|it| it.status.as_ref());
        let selected = status.and_then(|it| it.selected_resources.as_ref());
        let listed = leftovers.chain(selected.into_iter().flatten());
        let holders = record.holders.iter().map(|it| &it.id);
        let is_complete = stored.as_ref().is_some_and(|it| !it.lacks_overrides);
        let mut objects = stored.unwrap_or_default().objects;
        for id in listed.map(id_of).chain(holders.cloned()) {
            let entry = objects.entry(id.any_version());
            entry.or_insert_with(|| placeholder_manifest(&id));
        }
        let deletes_data = live.is_some_and(|it| request.deletes_data_of(it));
        Ok(Self {
            placement,
            is_complete,
            deletes_data,
            deletes_earlier_data: deletes_data && request == DataRequest::Delete,
            objects,
            record,
            has_version,
        })
    }

    #[must_use]
    pub fn has_workloads(&self) -> bool {
        self.objects.keys().any(is_workload)
    }

    pub fn ids(&self) -> impl Iterator<Item = &ManifestId> {
        self.objects.keys()
    }

    fn manifests(&self) -> impl Iterator<Item = &Manifest> {
        self.objects.values().map(Arc::as_ref)
    }

    fn is_inside(&self, container: &Manifest) -> bool {
        let is_own_namespace =
            !is_crd(&container.id) && container.id.name == self.placement.namespace;
        self.has_version && is_own_namespace
            || self.objects.keys().any(|it| contains(container, it))
    }
}

#[derive(Default)]
struct StoredObjects {
    objects: ObjectsById,
    lacks_overrides: bool,
}

/// The objects of the versions that a cluster has. A keep mark counts as soon as the latest version has it.
async fn read_versions(
    client: &Client,
    cluster: &MemberCluster,
    placement: &ObjectKey,
    binding: &Binding,
) -> Result<StoredObjects, ApiError> {
    let groups = read_groups(client, placement).await?;
    let (filter, values) = (ApiFilter::default(), values::labels_and_values(cluster));
    let overrides = read_overrides(client, binding).await?;
    let find = |key: ObjectKey| {
        overrides
            .get(&key)
            .cloned()
            .ok_or(Missing { key, why: None })
    };
    let (mut objects, mut lacks_overrides) = (ObjectsById::new(), false);
    for name in snapshots_on_cluster(binding) {
        let found = groups.by_name(name).filter(|(_, it)| it.is_complete());
        let (index, group) = found.ok_or_else(|| ApiError::NotFound(name.clone()))?;
        let content = read_group_content(client, placement, &filter, index, group).await?;
        let rendered =
            LoadedAssignment::of(binding, &content, &values, &find).manifests(filter.confinement());
        lacks_overrides |= rendered.is_err();
        let rendered = rendered.unwrap_or_else(|_| without_overrides(&content.manifests));
        for manifest in rendered.iter() {
            let entry = objects.entry(manifest.id.any_version());
            entry.or_insert_with(|| Arc::clone(manifest));
        }
    }
    let is_newer = |name: String| name != binding.spec.resource_snapshot_name;
    let latest = groups.latest();
    if let Some((index, group)) = latest.filter(|(_, it)| it.name().is_some_and(is_newer)) {
        let content = read_group_content(client, placement, &filter, index, group).await?;
        for kept in content.manifests.iter().filter(|it| is_kept(&it.object)) {
            let entry = objects.entry(kept.id.any_version());
            entry.and_modify(|it| *it = Arc::clone(kept));
        }
    }
    Ok(StoredObjects {
        objects,
        lacks_overrides,
    })
}

/// The override snapshots of a binding, as far as the user may read them.
async fn read_overrides(
    client: &Client,
    binding: &Binding,
) -> Result<BTreeMap<ObjectKey, Version>, ApiError> {
    let mut found = Vec::new();
    for key in Vec::from_iter(Assignment::of(&binding.spec).overrides.keys()) {
        let stored = if key.namespace.is_empty() {
            let read = once::get(&Api::all(client.clone()), &key.name).await;
            read.map(|mut it| it.objects.pop().map(Arc::new).map(Version::Cluster))
        } else {
            let api = Api::namespaced(client.clone(), &key.namespace);
            let read = once::get(&api, &key.name).await;
            read.map(|mut it| it.objects.pop().map(Arc::new).map(Version::Namespaced))
        };
        let version = none_if_refused_or_missing(stored)?.flatten();
        found.extend(
            version
                .or_else(|| copy_of(binding, &key))
                .map(|it| (key, it)),
        );
    }
    Ok(found.into_iter().collect())
}

/// The placements of a cluster, of which some are about to leave.
pub struct JointEviction<'a> {
    pub leaving: Vec<&'a PlacedObjects>,
    pub staying: Vec<&'a PlacedObjects>,
}

impl JointEviction<'_> {
    /// The container for which a placement's removal would wait as long as the others stay. A CRD comes first, because
    /// it also keeps the operator.
    #[must_use]
    pub fn shared_container(&self, placed: &PlacedObjects) -> Option<SharedContainer> {
        let containers = placed.manifests().filter(|it| is_container(&it.id));
        let held = containers.filter_map(|container| {
            let is_held = matches!(
                self.verdict(placed, container),
                Verdict::Hold(Hold::Placed(_))
            );
            Some(SharedContainer {
                container: container.id.clone(),
                user: self
                    .user_of(container)
                    .filter(|_| is_held)?
                    .placement
                    .clone(),
            })
        });
        held.min_by_key(|it| !is_crd(&it.container))
    }

    /// What happens to the data of a placement that leaves.
    #[must_use]
    pub fn data_effect(&self, placed: &PlacedObjects) -> DataEffect {
        let record = &placed.record;
        let holders = placed.objects.keys().filter(|id| {
            may_hold_data_without_claims(id)
                || !is_container(id) && record.volumes_of(id) == AffectedVolumes::Bound
        });
        let mut effect = DataEffect {
            is_partial: !placed.is_complete || record.claims.len() >= MAX_LISTED,
            ..DataEffect::default()
        };
        for id in record.claims.iter().chain(holders) {
            let own = placed.objects.get(&id.any_version()).map(Arc::as_ref);
            let deciding = own.or_else(|| placed.manifests().find(|it| has_created(it, id)));
            let list = match deciding.map(|it| self.verdict(placed, it)) {
                Some(Verdict::HandOver(_)) => continue,
                None | Some(Verdict::Delete(_)) if placed.deletes_data => &mut effect.deleted,
                _ if is_volume(id) || may_hold_data_without_claims(id) => &mut effect.left,
                _ => &mut effect.running,
            };
            list.insert(id.to_string());
        }
        effect
    }

    fn user_of(&self, container: &Manifest) -> Option<&PlacedObjects> {
        let mut staying = self.staying.iter().copied();
        staying.find(|it| it.has_version && it.is_inside(container))
    }

    fn contents(&self, container: &Manifest, hub: &HubFacts) -> Contents {
        let dropped = || self.leaving.iter().flat_map(|it| it.manifests());
        let kept = dropped().filter(|it| is_kept(&it.object));
        let expected = expected_contents(container, kept, dropped(), hub);
        match (expected, self.user_of(container)) {
            (Contents::Nothing, Some(user)) => Contents::Placed(user.placement.to_string()),
            (known, _) => known,
        }
    }

    fn verdict(&self, placed: &PlacedObjects, manifest: &Manifest) -> Verdict {
        let (id, versionless) = (&manifest.id, manifest.id.any_version());
        let wanting = self.staying.iter();
        let wanting = wanting.filter(|it| it.has_version && it.objects.contains_key(&versionless));
        let hub = HubFacts {
            cause: Cause::Evicted,
            wants: wanting
                .map(|it| Want::Wanted(it.placement.clone()))
                .collect(),
            is_kept: is_kept(&manifest.object),
            keeps_inherited: false,
            deletes_data: placed.deletes_data,
        };
        let contents = match is_container(id) {
            true => self.contents(manifest, &hub),
            false => Contents::Nothing,
        };
        decide_deletion(&DeletionFacts {
            object: ObjectFacts::of(id, &manifest.object),
            placement: &placed.placement,
            // No protection holds an eviction.
            protection: Protection::Off,
            serves_left: false,
            hub,
            owners: OwnerFacts::ASSUMED,
            survey: SurveyFacts::without_survey(placed.record.volumes_of(id), contents),
            rollout: Rollout::Available,
            may_go_first: false,
            has_dependents: false,
        })
    }
}
