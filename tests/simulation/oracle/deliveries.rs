//! A cluster is available only with a version whose Pods have run there, and an error that lasts is in the status.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use windlass_cluster::clock::{self, Instant};

use super::Scene;
use super::history::Cluster;
use super::ready::NOTICED;
use super::verdicts::{Rule, Verdicts};
use super::versions::Content;
use super::view::{self, Bound};
use crate::fleet::{Delivery, HUB};
use crate::script::Failure;

/// How long an error may last before the hub must report it.
const PATIENCE: Duration = Duration::from_secs(10);
/// The longest backoff of a delivery, with its jitter.
const BACKOFF: Duration = Duration::from_secs(72);

#[derive(Default)]
pub(super) struct Deliveries {
    /// The images with which all Pods of a cluster have been available, or may have been unseen.
    ran: BTreeSet<(Cluster, u64)>,
    /// Since when each cluster that refuses writes has lacked the image that its binding asks for.
    refused: BTreeMap<Cluster, Instant>,
}

impl Deliveries {
    pub(super) fn judge(&mut self, scene: &Scene<'_>, verdicts: &mut Verdicts) {
        let now = clock::monotonic();
        for (cluster, copy) in scene.copies {
            // The Pods may have run between two looks, right before a failure.
            if copy.runs || !scene.health.is_calm(cluster, now) {
                self.ran.insert((cluster, copy.version.image));
            }
        }
        let is_refusing = |cluster: Cluster| {
            scene.failure(cluster) == Some(Failure::Refuses) && scene.health.is_calm(HUB, now)
        };
        self.refused.retain(|cluster, _| is_refusing(cluster));
        for binding in scene.bindings {
            let cluster = binding.cluster;
            let image = scene.copies.get(cluster).map(|it| it.version.image);
            let is_untried = image.is_some_and(|it| !self.ran.contains(&(cluster, it)));
            if is_untried && binding.is_available() && !scene.is_silent(cluster) {
                verdicts.require(
                    Rule::AvailableTooEarly,
                    asked_image(scene, binding) != image,
                    || {
                        format!(
                            "{cluster} is available, and its Pods have never run image {image:?}"
                        )
                    },
                );
            }
            if is_refusing(cluster)
                && asked_image(scene, binding).is_some_and(|it| Some(it) != image)
            {
                let since = *self.refused.entry(cluster).or_insert(now);
                let is_due = since + PATIENCE + NOTICED < now
                    && scene.fleet.delivery(cluster) != Delivery::KubeFleet;
                verdicts.require(Rule::ErrorHidden, !is_due || names_webhook(scene), || {
                    format!("{cluster} refuses all writes, and the status doesn't say why")
                });
            } else {
                self.refused.remove(cluster);
            }
            if view::condition(&binding.object["status"], "DeliveryFailing") == "True" {
                let since = now.checked_sub(BACKOFF).unwrap_or(now);
                verdicts.require(
                    Rule::ErrorOutlasts,
                    !scene.health.is_heard_since(cluster, since),
                    || {
                        format!(
                            "{cluster} has had no error for a while, and its binding reports one"
                        )
                    },
                );
            }
        }
    }
}

fn asked_image(scene: &Scene<'_>, binding: &Bound) -> Option<u64> {
    let snapshot = view::snapshot_of(scene.fleet, binding)?;
    let is_known = !view::names_other_content(scene.fleet, binding);
    Content::of_snapshot(&snapshot)
        .workload
        .filter(|_| is_known)
}

fn names_webhook(scene: &Scene<'_>) -> bool {
    let placement = view::placement(scene.fleet.server(HUB), scene.wish.name);
    placement.is_none_or(|it| it["status"].to_string().contains("failed calling webhook"))
}
