//! The kinds that pages watch, and the fields that the feeds drop.

use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::Event;

use kube::ResourceExt;

use windlass_api::addon::{Addon, AddonChart, AddonRepository};
use windlass_api::conditions::Stage;
use windlass_api::member::MemberCluster;
use windlass_api::registry::condition_types::SCHEDULED;
use windlass_api::scoped::{
    Binding, MetricCheck, Placement, PlacementLog, PolicySnapshot, SnapshotMeta, UpdateRun,
};
use windlass_api::{Condition, ObjectKey, labels};

use windlass_plan::owner::{placement_of, placement_of_run};
use windlass_plan::record::{FAILED_OVER, REPLICAS};

use crate::feed::FeedKind;

/// Pages show the message of a cluster's condition only if it is the last one or is not True. With thousands of
/// clusters, the other messages would take most of the memory.
fn trim_messages(conditions: &mut Option<Vec<Condition>>) {
    let is_stage = |condition: &&mut Condition| {
        condition.type_ == SCHEDULED || Stage::parse(&condition.type_).is_some()
    };
    let stages = conditions.iter_mut().flatten().filter(is_stage);
    for condition in stages
        .rev()
        .skip(1)
        .filter(|earlier| earlier.status == "True")
    {
        condition.message = String::new();
    }
}

impl FeedKind for Placement {
    fn trim(&mut self) {
        self.metadata
            .annotations
            .iter_mut()
            .for_each(|all| drop(all.remove(labels::KUBECTL_LAST_APPLIED)));
        let entries = self
            .status
            .iter_mut()
            .flat_map(|status| status.placement_statuses.iter_mut().flatten());
        entries.for_each(|entry| trim_messages(&mut entry.conditions));
    }
}

impl FeedKind for Binding {
    fn trim(&mut self) {
        (self.metadata.finalizers, self.metadata.owner_references) = (None, None);
        self.metadata.annotations.take_if(|all| {
            all.retain(|key, _| {
                [REPLICAS.annotation, FAILED_OVER.annotation].contains(&key.as_str())
            });
            all.is_empty()
        });
        self.status
            .iter_mut()
            .for_each(|status| trim_messages(&mut status.conditions));
    }

    fn parent(&self) -> Option<String> {
        placement_of(self).map(|key| key.to_string())
    }
}

impl FeedKind for PolicySnapshot {
    fn trim(&mut self) {
        if self
            .labels()
            .get(labels::IS_LATEST_SNAPSHOT)
            .is_some_and(|latest| latest == "false")
        {
            self.status = None;
        }
    }

    fn parent(&self) -> Option<String> {
        placement_of(self).map(|key| key.to_string())
    }
}

impl FeedKind for SnapshotMeta {
    fn parent(&self) -> Option<String> {
        placement_of(self).map(|key| key.to_string())
    }
}

impl FeedKind for UpdateRun {
    fn parent(&self) -> Option<String> {
        Some(placement_of_run(self).to_string())
    }
}

impl FeedKind for MetricCheck {
    fn trim(&mut self) {
        (self.metadata.labels, self.metadata.owner_references) = (None, None);
    }

    fn parent(&self) -> Option<String> {
        Some(self.spec.run_uid.clone())
    }
}

impl FeedKind for Event {
    fn parent(&self) -> Option<String> {
        let about = &self.involved_object;
        let namespace = about.namespace.as_deref().unwrap_or_default();
        Some(ObjectKey::namespaced(namespace, about.name.as_ref()?).to_string())
    }
}

impl FeedKind for AddonChart {
    fn trim(&mut self) {
        self.spec
            .versions
            .iter_mut()
            .for_each(|version| (version.urls, version.digest) = (None, None));
    }
}

impl FeedKind for MemberCluster {}

impl FeedKind for PlacementLog {}

impl FeedKind for Lease {}

impl FeedKind for Addon {}

impl FeedKind for AddonRepository {}
