//! Leaves the objects from a chart's folder `crds/` alone, unless [`windlass_objects::chart_crds`] lets them be applied.
//!
//! An object that stays may have no mark of the hub. So it is watched like one that is only compared, and that watch
//! also remembers the decision until the object or the desired state changes.

use std::sync::Arc;

use futures::FutureExt;
use kube::core::DynamicObject;
use windlass_api::conditions::ManifestReason;
use windlass_api::registry::keys;
use windlass_api::work::Origin;
use windlass_cluster::ApiError;
use windlass_objects::chart_crds::{self, Authorship, CrdAction, KeepCause, KeptCrd};
use windlass_objects::deletion::is_crd;
use windlass_objects::manifest::Problem;
use windlass_status::managed_fields::Fields;

use super::Inspector;
use crate::client::left_objects::origin_if_left;
use crate::rules::marks::{FIELD_MANAGER, annotation, as_json, is_going, is_ours, is_owned_by};
use crate::rules::ownership::{fields_applied_by, owned_fields};
use crate::rules::subset::covers_spec;
use crate::sync::dry_run::ComparisonBaseline;
use crate::sync::item::{ItemAction, SyncItem};
use crate::sync::related::UnplacedObject;
use crate::sync::resolve::{crd_defines_kind, skip_with_backoff};
use crate::watch::placed::trim_crd;

/// What a read says about an item.
enum CrdFinding {
    /// The usual rules decide about the object, if there is one.
    Ordinary(Option<DynamicObject>),
    /// The object stays. It has no schemas, unless a health rule needs them.
    Kept(DynamicObject, Option<KeepCause>),
}

/// Inspects the items that are from such a folder.
pub(super) struct ChartCrdInspector<'a>(pub &'a Inspector<'a>);

impl ChartCrdInspector<'_> {
    /// Decides the action for the items from such a folder that the caches have not settled. Returns the objects that
    /// stay.
    pub(super) async fn inspect(
        &self,
        items: &mut [SyncItem<'_>],
    ) -> Result<Vec<UnplacedObject>, ApiError> {
        let chosen = Vec::from_iter(items.iter_mut().filter(|it| is_unsettled_minimum(it)));
        let requests = chosen.iter().map(|item| self.examine_crd(item).boxed());
        let answers = self
            .0
            .connection
            .send_concurrently(requests.collect())
            .await;
        let mut kept = Vec::new();
        for (item, answer) in chosen.into_iter().zip(answers) {
            item.is_shared = false;
            match answer {
                Err(error @ ApiError::Unauthorized(_)) => return Err(error),
                Err(error) => self.0.planner().decide_after_read(item, Err(error)),
                Ok(CrdFinding::Ordinary(live)) => {
                    self.0.planner().decide_after_read(item, Ok(live));
                }
                Ok(CrdFinding::Kept(live, cause)) => kept.extend(self.keep_crd(item, live, cause)),
            }
        }
        self.report_unserved_kinds(items, &kept);
        Ok(kept)
    }

    async fn examine_crd(&self, item: &SyncItem<'_>) -> Result<CrdFinding, ApiError> {
        let Some(kind) = &item.kind else {
            return Ok(CrdFinding::Ordinary(None));
        };
        let (id, work) = (item.id(), self.0.facts.work_name());
        let unmarked = &self.0.watchers.unmarked;
        if let Some((live, cause)) = unmarked.kept_crd(work, self.0.facts.digest, kind, id) {
            return Ok(CrdFinding::Kept(live, cause));
        }
        let mut live = match self.0.connection.writer.get_dyn(&kind.resource, id).await? {
            Some(live) if !is_going(&live) => live,
            other => return Ok(CrdFinding::Ordinary(other)),
        };
        let CrdAction::Keep(cause) = self.decide_crd(item, &live).await? else {
            return Ok(CrdFinding::Ordinary(Some(live)));
        };
        if is_crd(id) && !self.0.watchers.placed.needs_schema(work, id) {
            trim_crd(&mut live);
        }
        Ok(CrdFinding::Kept(live, cause))
    }

    async fn decide_crd(
        &self,
        item: &SyncItem<'_>,
        live: &DynamicObject,
    ) -> Result<CrdAction, ApiError> {
        let (manifest, authorship) = (&item.manifest.object, self.authorship(item, live));
        let object = as_json(live);
        let action = chart_crds::decide(manifest, &object, authorship);
        if action != CrdAction::Apply || !is_crd(item.id()) || covers_spec(item.manifest, live) {
            return Ok(action);
        }
        if let Some(cause) = KeepCause::of_stored_versions(manifest, &object) {
            return Ok(CrdAction::Keep(Some(cause)));
        }
        // Under Helm, the rest of the chart is upgraded beside the old CRD. So a rejection must not stop the rollout.
        let (comparer, forced) = (
            self.0.comparer(),
            ComparisonBaseline::DryRun { force: true },
        );
        let rejection = comparer
            .comparison_sides(item, live, forced)
            .await?
            .rejection;
        Ok(rejection.map_or(CrdAction::Apply, |error| {
            let why = error.message().to_owned();
            CrdAction::Keep(Some(KeepCause::Rejected { why }))
        }))
    }

    fn authorship(&self, item: &SyncItem<'_>, live: &DynamicObject) -> Authorship {
        let entry = self.0.facts.inventory.get(item.id());
        let noted = entry.and_then(|it| it.uid.as_deref());
        let is_work = |name: &str, uid: &str| self.0.works.may_have_uid(name, uid);
        let is_created = if is_ours(live, &self.0.facts.work_uid, noted, is_work)
            || self.0.facts.owns(item.id(), live)
        {
            entry.is_none_or(|it| it.origin != Some(Origin::Adopted))
        } else {
            // The placement has left it on the cluster.
            let placement = self.0.facts.revision.as_ref().map(|it| &*it.placement_uid);
            origin_if_left(self.0.works, live) == Some(Origin::Created)
                || placement.is_some() && annotation(live, keys::CREATED_BY) == placement
        };
        let has_schemas = |fields: Fields| {
            fields
                .get("f:spec")
                .is_some_and(|it| it["f:versions"].is_object())
        };
        let others = || owned_fields(live, |it| it.manager.as_deref() != Some(FIELD_MANAGER));
        if !is_created {
            Authorship::Foreign
        } else if has_schemas(others()) && !has_schemas(fields_applied_by(live, FIELD_MANAGER)) {
            Authorship::Edited
        } else {
            Authorship::Own
        }
    }

    fn keep_crd(
        &self,
        item: &mut SyncItem<'_>,
        live: DynamicObject,
        cause: Option<KeepCause>,
    ) -> Option<UnplacedObject> {
        // Without an entry, the cluster would delete the CRD and its resources together with the AppliedWork.
        let is_unlisted = is_owned_by(&live, &self.0.facts.work_uid)
            && self.0.facts.inventory.get(item.id()).is_none();
        item.todo = match is_unlisted {
            true => ItemAction::KeepDrift(Some(Origin::Created)),
            false => ItemAction::Nothing,
        };
        (item.is_shared, item.is_conditional, item.retry) = (true, false, None);
        item.live = Some(Arc::new(live.clone()));
        Some(UnplacedObject {
            kind: item.kind.clone()?,
            id: item.id().clone(),
            live: Some(live),
            kept: Some(CrdAction::Keep(cause)),
        })
    }

    /// An object would otherwise wait for ever for a version that only the chart's CRD has.
    fn report_unserved_kinds(&self, items: &mut [SyncItem<'_>], kept: &[UnplacedObject]) {
        for object in kept {
            let manifest = items
                .iter()
                .map(|it| it.manifest)
                .find(|it| it.id == object.id);
            let (Some(manifest), Some(live), Some(crd)) =
                (manifest, &object.live, object.kept_crd())
            else {
                continue;
            };
            for item in items.iter_mut().filter(|it| it.kind.is_none()) {
                let id = item.id();
                if crd_defines_kind(&manifest.object, id) && !crd_defines_kind(&live.data, id) {
                    let problem = unserved_kind_problem(item, &crd);
                    skip_with_backoff(&self.0.watchers.memory, item, self.0.facts, problem);
                }
            }
        }
    }
}

fn is_unsettled_minimum(item: &SyncItem<'_>) -> bool {
    let is_settled = matches!(item.todo, ItemAction::Nothing) && !item.is_shared;
    item.problem.is_none() && !is_settled && chart_crds::may_be_minimum(item.manifest)
}

fn unserved_kind_problem(item: &SyncItem<'_>, crd: &KeptCrd) -> Problem {
    let (kind, version) = (&item.id().kind, item.id().api_version());
    Problem {
        reason: ManifestReason::DecodingErred,
        message: format!("this cluster has no kind {kind} in {version}: {crd}"),
    }
}
