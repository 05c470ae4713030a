//! What the versions of an app contain, and which of them each cluster may be receiving.

use std::collections::BTreeMap;

use serde_json::Value;
use windlass_simulator::text;

use super::Scene;
use super::history::Cluster;
use super::view::{self, image_of, items, name_of, parent_of};
use crate::fleet::{Delivery, Fleet, HUB};

/// The objects of a version, each with the tag of the image that it belongs to. These differ if a snapshot was taken
/// while users applied them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Content {
    pub workload: Option<u64>,
    pub config: Option<u64>,
    /// The object in an envelope.
    pub packed: Option<u64>,
    pub hooks: Option<u64>,
    /// The number in the Secret.
    pub secret: Option<u64>,
    pub has_claim: bool,
    pub has_invalid_envelope: bool,
    pub has_refused_object: bool,
}

pub(super) fn serial_of(secret: &Value) -> Option<u64> {
    text(secret, "/metadata/labels/serial").parse().ok()
}

impl Content {
    pub(super) fn of<'a>(objects: impl Iterator<Item = &'a Value>) -> Self {
        let mut content = Self::default();
        for object in objects.map(view::workload_or_self) {
            let first = || Some(image_of(&object["data"]["a"]));
            match (text(object, "/kind"), name_of(object)) {
                ("Deployment", "app") => content.workload = Some(image_of(object)),
                ("ConfigMap", "app") => content.config = Some(image_of(object)),
                ("Secret", "app") => content.secret = serial_of(object),
                ("PersistentVolumeClaim", "app") => content.has_claim = true,
                ("ResourceEnvelope", "parcel") => content.packed = first(),
                ("ResourceEnvelope", "hooks") => content.hooks = first(),
                ("ResourceEnvelope", "fault") => content.has_invalid_envelope = true,
                ("ResourceEnvelope", "refused") => content.has_refused_object = true,
                _ => {}
            }
        }
        content
    }

    pub(super) fn of_snapshot(snapshot: &Value) -> Self {
        Self::of(items(&snapshot["spec"]["selectedResources"]))
    }
}

/// What an override sets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Tuned {
    number: u64,
    spares_canaries: bool,
}

impl Tuned {
    pub(super) fn of(spec: &Value) -> Self {
        let rule = &spec["policy"]["overrideRules"][0];
        let number = text(&rule["jsonPatchOverrides"][0], "/value").parse();
        Self {
            number: number.unwrap_or(0),
            spares_canaries: rule["clusterSelector"]["clusterSelectorTerms"][0].is_object(),
        }
    }

    /// The highest number that these give a cluster.
    pub(super) fn highest(all: impl Iterator<Item = Self>, is_canary: bool) -> u64 {
        let applying = all.filter(|it| !(it.spares_canaries && is_canary));
        applying.map(|it| it.number).max().unwrap_or(0)
    }
}

/// The versions that each cluster's binding has had since the cluster last caught up, latest last.
#[derive(Clone, Default)]
pub(super) struct Offers(BTreeMap<Cluster, Vec<Content>>);

impl Offers {
    pub(super) fn look(&mut self, scene: &Scene<'_>) {
        let mut snapshots = view::of_both_scopes(scene.fleet.server(HUB), "resourcesnapshots");
        snapshots.retain(|it| parent_of(it) == scene.wish.name);
        for binding in scene.bindings {
            let snapshot = snapshots
                .iter()
                .find(|it| name_of(it) == binding.snapshot());
            let Some(content) = snapshot.map(|it| Content::of_snapshot(it)) else {
                continue;
            };
            let offers = self.0.entry(binding.cluster).or_default();
            if binding.is_available() && !scene.is_silent(binding.cluster) {
                offers.clear();
            }
            offers.retain(|it| *it != content);
            offers.push(content);
        }
    }

    /// KubeFleet's agent applies the Works of a backup, and these may be behind their binding.
    pub(super) fn restore(&mut self, fleet: &Fleet, saved: &Self) {
        for (cluster, earlier) in &saved.0 {
            if fleet.delivery(cluster) == Delivery::KubeFleet {
                self.0.entry(cluster).or_default().extend(earlier);
            }
        }
    }

    pub(super) fn of(&self, cluster: &str) -> &[Content] {
        self.0.get(cluster).map_or(&[], Vec::as_slice)
    }
}
