//! A new app without a policy goes to all clusters. If another app has one of its workloads, the user has probably
//! mistyped that app's name, or forgotten `-n`.

use std::collections::BTreeSet;

use kube::core::DynamicObject;
use kube::{Client, ResourceExt};
use serde_json::Value;
use windlass_api::ObjectKey;
use windlass_api::registry::keys::APP;
use windlass_api::scoped::Placement;
use windlass_cluster::ApiError;
use windlass_cluster::error::none_if_refused_or_missing;
use windlass_frontend::kubernetes::{ApiErrorContext, scoped_apis};
use windlass_frontend::{Failure, objects};
use windlass_objects::app_overrides::is_override;
use windlass_objects::deletion::is_workload;
use windlass_objects::manifest::ManifestId;
use windlass_plan::identifier::id_of;
use windlass_plan::planner::status::selected_before;
use windlass_views::naming::placement_text;

use super::dropped::id_in_any_version;
use crate::app::envelopes::{objects_in, read_envelopes};
use crate::app::policy::PolicyFlags;
use crate::app::version::AppVersion;

/// Fails if nothing says where a new app runs, and another app that the user may read has one of its workloads.
pub(super) async fn refuse_twin(
    hub: &Client,
    version: &AppVersion,
    policy: &PolicyFlags,
) -> Result<(), Failure> {
    let own = version.objects().filter(|it| !is_override(it));
    let workloads = BTreeSet::from_iter(own.map(id_in_any_version).filter(is_workload));
    if version.has_placement() || policy.names_clusters() || workloads.is_empty() {
        return Ok(());
    }
    let apps = OtherApps::read(hub, &version.key.namespace).await;
    let apps = apps.context("looking for other apps with these workloads")?;
    let Some((other, workload)) = apps.find_twin(&version.key, &workloads) else {
        return Ok(());
    };
    Err(format!(
        "there is no app {}, and {} already has {workload}. Nothing was changed; check the name and -n. For a second \
         app or a new name, choose its clusters with --clusters or --cluster-names, or all with --set \
         spec.policy.placementType=PickAll",
        version.key,
        placement_text(&other)
    )
    .into())
}

#[derive(Default)]
struct OtherApps {
    placements: Vec<Placement>,
    envelopes: Vec<DynamicObject>,
}

impl OtherApps {
    async fn read(hub: &Client, namespace: &str) -> Result<Self, ApiError> {
        let mut all = Self::default();
        // A tenant may list only its own namespace.
        for namespace in BTreeSet::from(["", namespace]) {
            for (scope, api) in scoped_apis::<Placement>(hub, namespace) {
                let placements = none_if_refused_or_missing(objects::list(&api, None).await)?;
                all.placements.extend(placements.into_iter().flatten());
                let envelopes = read_envelopes(hub, scope, namespace).await;
                all.envelopes
                    .extend(none_if_refused_or_missing(envelopes)?.into_iter().flatten());
            }
        }
        Ok(all)
    }

    /// Without `-n`, the objects of an app of the same name are in another namespace.
    fn find_twin(
        &self,
        new: &ObjectKey,
        workloads: &BTreeSet<ManifestId>,
    ) -> Option<(ObjectKey, ManifestId)> {
        let placements = self.placements.iter();
        let mut live = placements.filter(|it| it.metadata.deletion_timestamp.is_none());
        live.find_map(|placement| {
            let key = ObjectKey::of(placement);
            let lacks_namespace = new.namespace.is_empty() && key.name == new.name;
            let is_shared = |id: &ManifestId| {
                let in_default = || ManifestId {
                    namespace: Some("default".to_owned()),
                    ..id.clone()
                };
                workloads.contains(id) || lacks_namespace && workloads.contains(&in_default())
            };
            let shared = self.objects_of(placement).into_iter().find(is_shared)?;
            (key != *new).then_some((key, shared))
        })
    }

    /// The status lacks the envelopes of an app that was placed a moment ago, so their label counts, too.
    fn objects_of(&self, placement: &Placement) -> Vec<ManifestId> {
        let selected = selected_before(placement);
        let is_own = |envelope: &&DynamicObject| {
            let meta = &envelope.metadata;
            meta.namespace == placement.metadata.namespace
                && envelope.labels().get(APP) == placement.metadata.name.as_ref()
                || selected.iter().any(|it| {
                    it.kind.ends_with("ResourceEnvelope")
                        && it.namespace == meta.namespace
                        && Some(&it.name) == meta.name.as_ref()
                })
        };
        let packed = self.envelopes.iter().filter(is_own).flat_map(objects_in);
        let packed = packed.map(|it: &Value| id_in_any_version(it));
        let plain = selected.iter().map(|it| id_of(it).any_version());
        packed.chain(plain).collect()
    }
}
