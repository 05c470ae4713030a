//! A version lasts before it spreads: a rolling update replaces the Pods of a second healthy cluster only after the
//! image has run for the bake time. One that crashes sooner never has.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use windlass_cluster::clock::{self, Instant};

use super::health::Trouble;
use super::history::{Cluster, RACE};
use super::rules::BAKE_TIME;
use super::verdicts::{Rule, Situation, Verdicts};
use super::versions::Content;
use super::view::{self, Bound, Copies};
use super::{Scene, Sight};
use crate::fleet::{Delivery, HUB};

/// The first cluster on which an image has replaced running Pods.
struct FirstUpdate {
    cluster: Cluster,
    binding_uid: String,
    at: Instant,
}

#[derive(Default)]
pub(super) struct Bake {
    bindings: Vec<Bound>,
    /// By image.
    first_updates: BTreeMap<u64, FirstUpdate>,
    /// When each image first ran. The hub's timers follow the wall clock.
    first_ran: BTreeMap<u64, Timestamp>,
    had: BTreeSet<(Cluster, u64)>,
}

fn image_of(scene: &Scene<'_>, binding: &Bound) -> Option<u64> {
    let snapshot = view::snapshot_of(scene.fleet, binding)?;
    Content::of_snapshot(&snapshot).workload
}

impl Bake {
    pub(super) fn judge(&mut self, scene: &Scene<'_>, verdicts: &mut Verdicts) {
        if scene.wish.app.is_staged() {
            return;
        }
        self.note_copies(scene.copies);
        let mut images = scene.copies.values().map(|it| it.version.image);
        verdicts.count(
            Situation::CrashesAfterStart,
            images.any(|it| scene.wish.crashes(it)),
        );
        let before = std::mem::replace(&mut self.bindings, scene.bindings.to_vec());
        for binding in scene.bindings.iter().filter(|_| scene.sight == Sight::Hub) {
            let old = before.iter().find(|it| it.uid() == binding.uid());
            if old.is_some_and(|it| it.snapshot() != binding.snapshot() && it.is_available()) {
                self.judge_update(scene, binding, verdicts);
            }
        }
    }

    /// A restore changes bindings without a rollout.
    pub(super) fn forget_bindings(&mut self) {
        self.bindings.clear();
        self.first_updates.clear();
    }

    fn note_copies(&mut self, copies: &Copies) {
        for (cluster, copy) in copies {
            self.had.insert((*cluster, copy.version.image));
            if copy.runs && copy.replicas > 0 {
                let first = self.first_ran.entry(copy.version.image);
                first.or_insert_with(clock::now);
            }
        }
    }

    fn judge_update(&mut self, scene: &Scene<'_>, binding: &Bound, verdicts: &mut Verdicts) {
        let (cluster, Some(image)) = (binding.cluster, image_of(scene, binding)) else {
            return;
        };
        let copy = scene.copies.get(cluster);
        let has_pods = copy.is_some_and(|it| it.is_ready && it.replicas > 0);
        // A move copies versions, and its extra copies enlarge the first batch.
        let is_moving = |it: &Bound| it.stands_in() || it.is_failed_over() || it.is_leaving();
        let placement = view::placement(scene.fleet.server(HUB), scene.wish.name);
        let goes_back = self.had.contains(&(cluster, image))
            || placement.is_some_and(|it| {
                it["metadata"]["annotations"]["windlass.dev/rollback-to"].is_string()
            });
        if !has_pods || goes_back || scene.bindings.iter().any(is_moving) {
            return;
        }
        let first = self
            .first_updates
            .entry(image)
            .or_insert_with(|| FirstUpdate {
                cluster,
                binding_uid: binding.uid().to_owned(),
                at: scene.sent,
            });
        // If the first cluster is lost or paused, or has not got the image, another one takes its part.
        let has_image = |it: &Bound| {
            it.uid() == first.binding_uid && !it.is_unbuilt() && image_of(scene, it) == Some(image)
        };
        if first.cluster == cluster
            || !self.had.contains(&(first.cluster, image))
            || !scene.bindings.iter().any(has_image)
            || scene.health.may_be_unhealthy(first.cluster, scene.sent)
            || scene
                .health
                .has_had(first.cluster, Trouble::Pause, first.at)
        {
            return;
        }
        let sees_crashes = scene.fleet.delivery(first.cluster) != Delivery::KubeFleet
            && scene.health.is_heard_since(first.cluster, first.at - RACE);
        let ran = self.first_ran.get(&image);
        let has_lasted = ran.is_some_and(|it| *it + BAKE_TIME <= clock::now())
            && !(sees_crashes && scene.wish.crashes(image));
        verdicts.require_in(
            Some(Situation::FollowedFirstBatch),
            Rule::BakeSkipped,
            has_lasted,
            || {
                format!(
                    "{cluster} gets image {image} before that has lasted on {}",
                    first.cluster
                )
            },
        );
    }
}
