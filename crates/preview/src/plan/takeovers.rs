//! Finds the objects that a change would add, and that the clusters or other apps already have.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::StreamExt;
use kube::Client;
use windlass_api::scoped::Binding;
use windlass_api::text::some_of;
use windlass_frontend::Failure;
use windlass_frontend::kubernetes::ApiErrorContext;
use windlass_frontend::member_clusters::Members;
use windlass_frontend::member_credentials::Credentials;
use windlass_member::preview::{Question, Takeover};
use windlass_objects::config::checksum_in;
use windlass_objects::generated::GeneratedFields;
use windlass_objects::manifest::{Manifest, ManifestId};
use windlass_objects::secret_values::has_references;
use windlass_plan::identifier::id_of;
use windlass_plan::planner::bindings::apply_strategy;
use windlass_status::defaults::EffectiveApply;

use super::changes::{ChangeAction, ClusterChangeGroup};
use super::switch::{ClusterSwitchEffect, cluster_effect};
use crate::comparison::{Compared, Comparison, Objects};
use crate::forecast::deletions::read_rivals;
use crate::forecast::{self, Decided, Fate, HubState, Proposal, Target};

/// Objects by cluster, without their API versions.
type ObjectsByCluster = BTreeMap<String, BTreeSet<ManifestId>>;

/// The objects that each selected cluster would get, and that are not the placement's there yet.
#[derive(Default)]
pub(super) struct Additions {
    targets: BTreeMap<String, Target>,
    ids: ObjectsByCluster,
}

/// What the clusters and the hub say about [`Additions`].
#[derive(Default)]
pub(super) struct Takeovers {
    /// The clusters that have answered, each with the objects that it has.
    pub effects: Vec<ClusterSwitchEffect>,
    pub warnings: Vec<String>,
}

impl Additions {
    pub(super) fn of(state: &HubState, decided: &Decided, changes: &[ClusterChangeGroup]) -> Self {
        let mut ids = ObjectsByCluster::new();
        for group in changes {
            let added = group
                .objects
                .iter()
                .filter(|it| it.action == ChangeAction::Add);
            let added = BTreeSet::from_iter(added.map(|it| id_of(&it.id).any_version()));
            ids.extend(group.clusters.iter().map(|it| (it.clone(), added.clone())));
        }
        let mut served = BTreeSet::new();
        for binding in &state.picture.bindings {
            let cluster = &binding.spec.target_cluster;
            served.extend((!binding.spec.resource_snapshot_name.is_empty()).then_some(cluster));
            ids.entry(cluster.clone())
                .or_default()
                .extend(refused_objects(binding));
        }
        let mut selected = decided
            .clusters
            .iter()
            .filter(|it| matches!(it.fate, Fate::Picked | Fate::Kept));
        let adds_any =
            selected.any(|it| !served.contains(&it.name)) || ids.values().any(|it| !it.is_empty());
        let apply = EffectiveApply::of(Some(&apply_strategy(
            state.picture.placement.spec.strategy.as_ref(),
        )));
        if !adds_any || apply.reports_diff() {
            return Self::default();
        }
        let mut all = Self::default();
        for (cluster, target) in forecast::targets(state).into_iter().flatten() {
            let listed = ids.remove(&cluster).unwrap_or_default();
            let is_new = !served.contains(&cluster);
            all.insert(cluster, &target, |id| is_new || listed.contains(id));
        }
        all
    }

    fn insert(&mut self, cluster: String, target: &Target, is_added: impl Fn(&ManifestId) -> bool) {
        let manifests = target.manifests.as_deref().unwrap_or_default();
        let ids = BTreeSet::from_iter(
            manifests
                .iter()
                .map(|it| it.id.any_version())
                .filter(is_added),
        );
        if ids.is_empty() {
            return;
        }
        // A generated value may be copied from another object.
        let is_needed = |it: &&Arc<Manifest>| {
            ids.contains(&it.id.any_version()) || GeneratedFields::of(&it.object).is_some()
        };
        // An object whose values the user may not read must not hide the others.
        let readable = manifests.iter().filter(|it| !has_references(&it.object));
        let manifests = Ok(readable.filter(is_needed).cloned().collect());
        self.targets.insert(
            cluster.clone(),
            Target {
                manifests,
                status: None,
            },
        );
        self.ids.insert(cluster, ids);
    }

    /// Asks the clusters for which there are credentials. `others` are the placements that are applied with this one.
    pub(super) async fn read(
        mut self,
        hub: &Client,
        state: &HubState,
        others: &[Proposal],
        own: Credentials,
    ) -> Result<Takeovers, Failure> {
        if self.targets.is_empty() {
            return Ok(Takeovers::default());
        }
        let mut unanswered = self.workloads_with_checksums();
        let members = Members::new(hub, state.picture.clusters.clone())?;
        let members = members.with(own).await?;
        self.targets
            .retain(|it, _| !state.picture.unreachable.contains(it));
        let placement = &state.picture.placement;
        let comparison = Comparison::new(
            placement,
            Question::Delivery,
            Objects::Listed,
            members,
            None,
        );
        let mut answers: Vec<Compared> = comparison.all(self.targets).collect().await;
        answers.retain(|it| it.error.is_none() && !it.objects.is_empty());
        let (mut effects, mut refusing) = (Vec::new(), Vec::new());
        for mut answer in answers {
            unanswered.remove(&answer.cluster);
            let has = |what| answer.objects.iter().any(|it| it.takeover == Some(what));
            // Reading all other apps is expensive, and this cluster has shown that none has the objects.
            if !has(Takeover::Contested) {
                self.ids.remove(&answer.cluster);
            }
            refusing.extend(has(Takeover::Refused).then(|| answer.cluster.clone()));
            answer.objects.retain(|it| match it.takeover {
                // Only the hub knows whether the other app gives the object up in the same change.
                Some(Takeover::Contested) => others.is_empty(),
                other => other.is_some(),
            });
            effects.push(cluster_effect(false, answer));
        }
        let warnings = read_rivals(hub, state, others.to_vec(), &self.ids).await;
        let mut warnings = warnings.context("reading the hub")?;
        warnings.extend((!refusing.is_empty()).then(|| {
            format!(
                "the hub would not take over all objects that exist on {}; the section TAKEOVER says why",
                some_of(&refusing, 3)
            )
        }));
        warnings.extend(possible_restarts_warning(&unanswered));
        Ok(Takeovers { effects, warnings })
    }

    /// The workloads that a takeover would restart for their first checksum.
    fn workloads_with_checksums(&self) -> ObjectsByCluster {
        let mut all = ObjectsByCluster::new();
        for (cluster, target) in &self.targets {
            let manifests = target.manifests.as_deref().unwrap_or_default();
            for workload in manifests
                .iter()
                .filter(|it| checksum_in(&it.object).is_some())
            {
                let ids = all.entry(cluster.clone()).or_default();
                ids.insert(workload.id.any_version());
            }
        }
        all
    }
}

/// Only a cluster knows whether it runs a workload already.
fn possible_restarts_warning(workloads: &ObjectsByCluster) -> Option<String> {
    let ids = BTreeSet::from_iter(workloads.values().flatten());
    (!ids.is_empty()).then(|| {
        format!(
            "can't see whether {} already runs on {}; a takeover restarts Pods once, because their template gets a \
             checksum of the ConfigMaps and Secrets that they use",
            some_of(ids, 3),
            some_of(workloads.keys(), 3)
        )
    })
}

/// The objects that a cluster has not taken over because of their values.
fn refused_objects(binding: &Binding) -> impl Iterator<Item = ManifestId> {
    let diffed = binding
        .status
        .iter()
        .flat_map(|it| it.diffed_placements.iter().flatten());
    diffed.map(|it| id_of(&it.identifier).any_version())
}
