//! Finds the divided workloads in a selection, and takes their scaling out of it (docs/reference/replicas.md).

use std::collections::HashMap;
use std::sync::Arc;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::core::{ApiResource, DynamicObject, GroupVersionKind};
use kube::{Api, ResourceExt};
use parking_lot::Mutex;
use windlass_api::ObjectKey;
use windlass_cluster::ApiError;
use windlass_migrate::snapshot::Edition;
use windlass_objects::manifest::ManifestId;
use windlass_plan::planner::observed_state::ObservedState;
use windlass_plan::record::REPLICAS;
use windlass_plan::selection::outcome::Selection;
use windlass_plan::snapshots::Group;
use windlass_plan::workloads::{Scale, Workloads, any_asks, needing_definitions};

use super::{Resources, crd_kind};

/// A selection whose placement divides replicas.
#[derive(Clone)]
pub struct DividedSelection {
    /// The workloads, with their totals on the hub.
    pub workloads: Arc<Workloads>,
    /// The selection, with the counts of the latest snapshot.
    pub selection: Arc<Selection>,
}

/// Which of the workloads that ask for division are divided.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum DivisionScope {
    All,
    /// The placement has no rules, so only those that already have counts keep them.
    Counted,
}

impl DivisionScope {
    /// None if nothing is divided. `may_have_rules`: the class has `replicas`, or can't be used.
    pub fn of(observed: &ObservedState, may_have_rules: bool) -> Option<Self> {
        match may_have_rules {
            true => Some(Self::All),
            false => observed
                .bindings
                .iter()
                .any(|it| REPLICAS.is_set(it))
                .then_some(Self::Counted),
        }
    }
}

/// The last result for each placement with such workloads. It is safe to lose.
#[derive(Default)]
pub(super) struct DivisionCache(Mutex<HashMap<ObjectKey, DivisionCacheEntry>>);

#[derive(Clone)]
struct DivisionCacheEntry {
    /// Any change of a selected object or of its CRD makes a new selection.
    input: Arc<Selection>,
    /// The generation of the placement, the UID of its latest snapshot, and which workloads count.
    basis: (Option<i64>, Option<String>, DivisionScope),
    scales: HashMap<GroupVersionKind, CrdScaleSubresource>,
    result: DividedSelection,
}

/// The scale subresource of a kind, and the resourceVersion of the CRD that it was read from.
#[derive(Clone)]
struct CrdScaleSubresource {
    scale: Scale,
    version: Option<String>,
}

impl DivisionCache {
    pub(super) fn forget(&self, placement: &ObjectKey) {
        self.0.lock().remove(placement);
    }
}

impl Resources {
    /// Prepares the selection of a placement whose class divides replicas. It reads each version of a CRD once.
    ///
    /// # Errors
    /// The hub's API server did not answer. Then nothing may be decided.
    pub async fn split_divided_workloads(
        &self,
        observed: &ObservedState,
        latest: Option<&Group>,
        input: Arc<Selection>,
        which: DivisionScope,
    ) -> Result<DividedSelection, ApiError> {
        let placement = &*observed.placement;
        let (key, divisions) = (ObjectKey::of(placement), &self.inner.divisions);
        let snapshot = latest.and_then(|group| group.master.as_ref()?.uid());
        let basis = (placement.metadata.generation, snapshot, which);
        let last = divisions.0.lock().get(&key).cloned();
        let known = match last {
            Some(last) if last.basis == basis && Arc::ptr_eq(&last.input, &input) => {
                return Ok(last.result);
            }
            last => last.map(|last| last.scales).unwrap_or_default(),
        };
        if !any_asks(&input.manifests) {
            divisions.forget(&key);
            return Ok(DividedSelection {
                workloads: Arc::default(),
                selection: input,
            });
        }
        let mut scales = HashMap::new();
        let kinds: Vec<_> = needing_definitions(&input.manifests)
            .map(ManifestId::gvk)
            .collect();
        for kind in kinds {
            let before = known.get(&kind);
            if !scales.contains_key(&kind) {
                scales.insert(
                    kind.clone(),
                    self.scale_subresource(&key, &kind, before).await?,
                );
            }
        }
        // A tenant's commands may not read CRDs, but the bindings record the path.
        let scale = |id: &ManifestId| match scales.get(&id.gvk()).map(|it| &it.scale) {
            Some(unknown @ Scale::Unknown(_)) => {
                Scale::recorded(&observed.bindings, id).unwrap_or_else(|| unknown.clone())
            }
            other => other.cloned().unwrap_or(Scale::Absent),
        };
        let workloads = |edition| {
            let all = Workloads::in_edition(edition, placement, &input.manifests, &scale);
            match which {
                DivisionScope::All => all,
                DivisionScope::Counted => all.retain_with_recorded_counts(&observed.bindings),
            }
        };
        let result = self
            .divide_selection(&key, latest, &input, &workloads)
            .await?;
        let last = DivisionCacheEntry {
            input,
            basis,
            scales,
            result: result.clone(),
        };
        divisions.0.lock().insert(key, last);
        Ok(result)
    }

    /// The rules of the latest snapshot decide which workloads are divided, as long as it contains the selection.
    pub(super) async fn divide_selection(
        &self,
        key: &ObjectKey,
        latest: Option<&Group>,
        input: &Arc<Selection>,
        workloads: &(dyn Fn(Edition) -> Workloads + Sync),
    ) -> Result<DividedSelection, ApiError> {
        let (mut found, mut selection) = (workloads(Edition::Latest), Arc::clone(input));
        if let Some(group) = latest {
            let edition = Edition::of(group.master.as_deref());
            let stored = self.stored_objects(key, group, input).await?;
            if let Some(unscaled) = found.unscaled(input, &stored, edition) {
                selection = Arc::new(unscaled);
            }
            if edition != Edition::Latest {
                let hash = self.hash_in(key, latest, &selection).await?;
                if group.hash().is_some_and(|it| hash.is(it)) {
                    found = workloads(edition);
                }
            }
        }
        Ok(DividedSelection {
            workloads: Arc::new(found),
            selection,
        })
    }

    /// The scale subresource of a kind: the `known` one, if the watch shows the same version of the CRD.
    async fn scale_subresource(
        &self,
        placement: &ObjectKey,
        kind: &GroupVersionKind,
        known: Option<&CrdScaleSubresource>,
    ) -> Result<CrdScaleSubresource, ApiError> {
        let unread = |scale| CrdScaleSubresource {
            scale,
            version: None,
        };
        // Protection can keep an object whose kind is gone.
        let Some(served) = self.inner.discovery.kind(kind).await? else {
            let why = "the hub does not serve the kind".to_owned();
            return Ok(unread(Scale::Unknown(why)));
        };
        let name = format!("{}.{}", served.resource.plural, kind.group);
        let mut watches = self.inner.watches.used_by(placement).into_iter();
        let watch = watches.find(|(kind, ..)| *kind == crd_kind());
        let seen = watch.and_then(|(.., cache)| cache.get(&ObjectKey::cluster(&name)));
        let seen = seen.and_then(|meta| meta.resource_version());
        if let Some(known) = known.filter(|known| seen.is_some() && known.version == seen) {
            return Ok(known.clone());
        }
        let resource = ApiResource::erase::<CustomResourceDefinition>(&());
        let api: Api<DynamicObject> = Api::all_with(self.inner.watches.client().clone(), &resource);
        match api.get_opt(&name).await.map_err(ApiError::from_kube) {
            Ok(Some(found)) => Ok(CrdScaleSubresource {
                scale: Scale::of(&found.data, &kind.version),
                version: found.resource_version(),
            }),
            Ok(None) => Ok(unread(Scale::Absent)),
            Err(ApiError::Rejected(why)) => Ok(unread(Scale::Unknown(why))),
            Err(error) => Err(error),
        }
    }
}
