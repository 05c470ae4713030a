//! Ends the Works of a placement that leaves a cluster.
//!
//! | the Work | steps |
//! |---|---|
//! | has objects that stay, or had some before ([`LeftoverRecord`]) | shrink it to those, wait for the agent, delete it without its objects |
//! | has a Namespace that must wait | shrink it to that and the objects that stay |
//! | belongs to a placement that may select the cluster again | empty it, wait for the agent, delete it |
//! | any other | delete it |
//!
//! The deletion of a Work can't be undone. An emptied Work can be filled again while its agent is away.

use std::collections::HashSet;
use std::sync::Arc;

use kube::ResourceExt;
use windlass_api::pull::{Work, WorkloadTemplate};
use windlass_api::raw::RawObject;
use windlass_cluster::{ApiError, Writer};
use windlass_objects::deletion::{Cause, Permit};
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_plan::works::meta::WorkMeta;
use windlass_plan::works::retain::{Carried, is_reported};

use super::abandon::abandon;
use super::deliver::Pull;
use super::left::LeftoverRecord;

/// The verdicts about all objects of some Works. Only those with a permit are deleted.
pub(crate) struct WorkTeardown<'a> {
    pub cluster: &'a str,
    pub cause: Cause,
    pub permits: &'a [Permit],
    /// The last manifests of the objects without a permit.
    pub staying: &'a [Arc<Manifest>],
    /// The objects in `staying` that stay permanently, without a placement.
    pub kept: &'a [ManifestId],
    /// The objects in `staying` whose verdict is not final.
    pub held: Vec<&'a ManifestId>,
}

impl WorkTeardown<'_> {
    /// Takes the next step in ending the Works: shrinks, empties or deletes them.
    pub(crate) async fn run_next_step(
        &self,
        pull: &Pull,
        carried: &[Carried],
    ) -> Result<(), ApiError> {
        let (caches, writer) = (&pull.caches, &pull.writer);
        LeftoverRecord::update(pull, self.cluster, |it| self.record_kept(carried, it)).await?;
        let recorded = LeftoverRecord::read_for_cluster(caches, self.cluster);
        let may_return = matches!(self.cause, Cause::Deselected | Cause::Evicted);
        let permitted: HashSet<&ManifestId> = self.permits.iter().map(Permit::id).collect();
        let last = |manifest: &Arc<Manifest>| {
            Arc::clone(
                self.staying
                    .iter()
                    .find(|last| last.id == manifest.id)
                    .unwrap_or(manifest),
            )
        };
        for Carried {
            work, manifests, ..
        } in carried
        {
            let left = manifests
                .iter()
                .filter(|manifest| manifest.problem.is_none() && !permitted.contains(&manifest.id));
            let left: Vec<Arc<Manifest>> = left.map(last).collect();
            let owns_more = !left.is_empty() || recorded.has_work(&work.name_any());
            let is_shrunk = left
                .iter()
                .map(|m| m.digest)
                .eq(manifests.iter().map(|m| m.digest));
            let is_done =
                is_shrunk && is_reported(work) && !left.iter().any(|m| self.held.contains(&&m.id));
            if !owns_more && (is_done || !may_return) {
                writer.delete(&**work).await?;
                caches.works.observe_deleted(work);
            } else if is_done {
                abandon(writer, caches, work).await?;
            } else if !is_shrunk {
                caches
                    .works
                    .observe(shrink_work(writer, work, &left).await?.into());
            }
        }
        Ok(())
    }

    /// Records the objects that stay. That is written first, because the object that keeps a Namespace may be deleted.
    fn record_kept(&self, carried: &[Carried], left: &mut LeftoverRecord) {
        for Carried {
            work, manifests, ..
        } in carried
        {
            for id in manifests
                .iter()
                .map(|manifest| &manifest.id)
                .filter(|id| self.kept.contains(id))
            {
                let own = (id.kind == "Namespace").then_some(&id.name);
                left.add(
                    &work.name_any(),
                    id.namespace.as_ref().or(own).map(String::as_str),
                );
            }
        }
    }
}

async fn shrink_work(
    writer: &Writer,
    work: &WorkMeta,
    left: &[Arc<Manifest>],
) -> Result<Work, ApiError> {
    let (name, known) = (work.name_any(), &work.metadata);
    let live = writer
        .get::<Work>(known.namespace.as_deref(), &name)
        .await?;
    let live = live.filter(|live| {
        live.metadata.uid == known.uid && live.metadata.generation == known.generation
    });
    let mut live = live.ok_or_else(|| ApiError::Conflict(format!("Work {name} has changed")))?;
    let manifests = Some(
        left.iter()
            .map(|manifest| RawObject(manifest.object.clone()))
            .collect(),
    );
    live.spec.workload = Some(WorkloadTemplate { manifests });
    writer.replace(&live).await
}
