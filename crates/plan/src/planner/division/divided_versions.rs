//! Whether the version of a cluster divides a workload.
//!
//! The annotation that asks for division is part of a version, so a rollout turns division on and off cluster by
//! cluster. Reading an earlier snapshot may cost a request, so the records of other bindings answer where they can.

use std::collections::{BTreeMap, BTreeSet};

use windlass_api::division::DEFAULT_PATH;
use windlass_api::registry::keys::DIVIDE_REPLICAS;
use windlass_objects::manifest::ManifestId;
use windlass_objects::replicas::may_be_divided;

use super::parties::{DivisionParticipant, recorded_divided_workloads};
use crate::content::Content;
use crate::planner::context::PlanContext;
use crate::planner::observed_state::ObservedState;
use crate::shares::key_of;
use crate::workloads::{Scale, Workload, Workloads};

pub(crate) struct DividedVersions<'a> {
    observed: &'a ObservedState,
    /// Name of the snapshot with the current selection, if there is one.
    current: Option<&'a str>,
    divided: &'a [Workload],
    recorded: BTreeSet<(&'a str, &'a str)>,
    /// The divided workloads by snapshot; none if it can't be read.
    read: BTreeMap<&'a str, Option<Workloads>>,
    /// A snapshot whose content is needed, and missing in the observed state.
    pub missing: Option<String>,
}

impl<'a> DividedVersions<'a> {
    pub(super) fn new(
        context: &PlanContext<'a>,
        divided: &'a [Workload],
        parties: &'a [DivisionParticipant<'a>],
    ) -> Self {
        let observed = context.observed;
        Self {
            observed,
            current: (!observed.snapshot_waits).then_some(&context.latest.name),
            divided,
            recorded: recorded_divided_workloads(parties),
            read: BTreeMap::new(),
            missing: None,
        }
    }

    /// Whether a binding's version divides a workload. If that is unknown, a new version does, so that it never starts
    /// with the total.
    pub(crate) fn divides_workload(
        &mut self,
        party: &DivisionParticipant<'a>,
        workload: &str,
    ) -> bool {
        let Some(snapshot) = party.snapshot() else {
            return false;
        };
        if Some(snapshot) == self.current {
            let found = self
                .divided
                .binary_search_by(|it| it.key.as_str().cmp(workload));
            return found.is_ok();
        }
        if self.recorded.contains(&(snapshot, workload)) {
            return true;
        }
        let found = self.snapshot_workloads(snapshot);
        found.map_or(party.changes_version(), |all| {
            all.unknown.contains(workload) || all.divided.iter().any(|it| it.key == workload)
        })
    }

    /// The divided Deployments of a binding's version, unless that is the current one. The path of a custom resource's
    /// count would need its CRD.
    pub(crate) fn earlier_deployments(&mut self, party: &DivisionParticipant<'a>) -> Vec<Workload> {
        let snapshot = party.snapshot().filter(|it| Some(*it) != self.current);
        let found = snapshot.and_then(|snapshot| self.snapshot_workloads(snapshot));
        let all = found.into_iter().flat_map(|all| &all.divided);
        all.filter(|it| it.key.starts_with("Deployment.apps/"))
            .cloned()
            .collect()
    }

    /// Whether a binding's version may divide a workload for which it has no count.
    pub(crate) fn lacks_count(&mut self, party: &DivisionParticipant<'a>) -> bool {
        let has_count = |key: &String| party.stored_replica_count(key).is_some();
        party
            .snapshot()
            .and_then(|it| self.snapshot_workloads(it))
            .is_none_or(|all| {
                let mut keys = all.divided.iter().map(|it| &it.key).chain(&all.unknown);
                !keys.all(has_count)
            })
    }

    fn snapshot_workloads(&mut self, snapshot: &'a str) -> Option<&Workloads> {
        let found = self.read.entry(snapshot).or_insert_with(|| {
            let content = self.observed.contents.get(snapshot);
            if content.is_none() {
                self.missing = Some(snapshot.to_owned());
            }
            Some(divided_workloads_in(
                self.observed,
                content?.as_deref()?,
                self.divided,
            ))
        });
        found.as_ref()
    }
}

/// The workloads that a snapshot divides, or may divide. Its own autoscalers and ignored fields count.
fn divided_workloads_in(
    observed: &ObservedState,
    content: &Content,
    current: &[Workload],
) -> Workloads {
    let scale = |id: &ManifestId| {
        let known = current.iter().find(|it| it.key == key_of(id));
        Scale::At(known.map_or(DEFAULT_PATH, |it| &it.path).to_owned())
    };
    let mut all = Workloads::of(&observed.placement, &content.manifests, &scale);
    let marked = content.manifests.iter().filter(|manifest| {
        may_be_divided(manifest)
            && manifest.object["metadata"]["annotations"][DIVIDE_REPLICAS] == "true"
    });
    let marked: BTreeSet<String> = marked.map(|manifest| key_of(&manifest.id)).collect();
    all.divided.retain(|it| marked.contains(&it.key));
    all.unknown.retain(|key| marked.contains(key));
    all
}
