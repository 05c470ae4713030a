//! A version lasts before it spreads: a rolling update replaces the Pods of a second healthy cluster only after the
//! image and the Secret that they use have run for the bake time. One that crashes sooner never has.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use windlass_cluster::clock::{self, Instant};

use super::health::Trouble;
use super::history::{Cluster, RACE};
use super::rules::BAKE_TIME;
use super::verdicts::{Rule, Situation, Verdicts};
use super::versions::{Content, serial_of};
use super::view::{self, Bound};
use super::{Scene, Sight};
use crate::fleet::{Delivery, HUB};
use crate::script::Feature;

/// What Pods start with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct PodContent {
    image: u64,
    /// None if they don't use the app's Secret.
    secret: Option<u64>,
}

impl PodContent {
    fn new(scene: &Scene<'_>, image: u64, secret: Option<u64>) -> Self {
        let secret = secret.filter(|_| scene.wish.has(Feature::Restarts));
        Self { image, secret }
    }

    fn of_binding(scene: &Scene<'_>, binding: &Bound) -> Option<Self> {
        let snapshot = view::snapshot_of(scene.fleet, binding)?;
        let content = Content::of_snapshot(&snapshot);
        Some(Self::new(scene, content.workload?, content.secret))
    }
}

/// The first cluster on which some content has replaced running Pods.
struct FirstUpdate {
    cluster: Cluster,
    binding_uid: String,
    at: Instant,
}

#[derive(Default)]
pub(super) struct Bake {
    bindings: Vec<Bound>,
    first_updates: BTreeMap<PodContent, FirstUpdate>,
    /// When each first ran. The hub's timers follow the wall clock.
    first_ran: BTreeMap<PodContent, Timestamp>,
    had: BTreeSet<(Cluster, PodContent)>,
}

impl Bake {
    pub(super) fn judge(&mut self, scene: &Scene<'_>, verdicts: &mut Verdicts) {
        if scene.wish.app.is_staged() {
            return;
        }
        self.note_copies(scene);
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

    fn note_copies(&mut self, scene: &Scene<'_>) {
        for (cluster, copy) in scene.copies {
            let secret = view::object(
                scene.fleet.server(cluster),
                "secrets",
                scene.wish.name,
                "app",
            );
            let secret = secret.and_then(|it| serial_of(&it));
            let content = PodContent::new(scene, copy.version.image, secret);
            self.had.insert((*cluster, content));
            if copy.runs && copy.replicas > 0 {
                let first = self.first_ran.entry(content);
                first.or_insert_with(clock::now);
            }
        }
    }

    fn judge_update(&mut self, scene: &Scene<'_>, binding: &Bound, verdicts: &mut Verdicts) {
        let (cluster, Some(content)) = (binding.cluster, PodContent::of_binding(scene, binding))
        else {
            return;
        };
        let copy = scene.copies.get(cluster);
        let has_pods = copy.is_some_and(|it| it.is_ready && it.replicas > 0);
        // A move copies versions, and its extra copies enlarge the first batch.
        let is_moving = |it: &Bound| it.stands_in() || it.is_failed_over() || it.is_leaving();
        let placement = view::placement(scene.fleet.server(HUB), scene.wish.name);
        let goes_back = self.had.contains(&(cluster, content))
            || placement.is_some_and(|it| {
                it["metadata"]["annotations"]["windlass.dev/rollback-to"].is_string()
            });
        if !has_pods || goes_back || scene.bindings.iter().any(is_moving) {
            return;
        }
        let first = self
            .first_updates
            .entry(content)
            .or_insert_with(|| FirstUpdate {
                cluster,
                binding_uid: binding.uid().to_owned(),
                at: scene.sent,
            });
        // If the first cluster is lost or paused, or has not got the version, another one takes its part.
        let has_content = |it: &Bound| {
            it.uid() == first.binding_uid
                && !it.is_unbuilt()
                && PodContent::of_binding(scene, it) == Some(content)
        };
        if first.cluster == cluster
            || !self.had.contains(&(first.cluster, content))
            || !scene.bindings.iter().any(has_content)
            || scene.health.may_be_unhealthy(first.cluster, scene.sent)
            || scene
                .health
                .has_had(first.cluster, Trouble::Pause, first.at)
        {
            return;
        }
        let sees_crashes = scene.fleet.delivery(first.cluster) != Delivery::KubeFleet
            && scene.health.is_heard_since(first.cluster, first.at - RACE);
        let is_new_image = !self
            .had
            .iter()
            .any(|it| it.0 == cluster && it.1.image == content.image);
        let ran = self.first_ran.get(&content);
        let has_lasted = ran.is_some_and(|it| *it + BAKE_TIME <= clock::now())
            && !(sees_crashes && scene.wish.crashes(content.image) && is_new_image);
        verdicts.require_in(
            Some(Situation::FollowedFirstBatch),
            Rule::BakeSkipped,
            has_lasted,
            || {
                format!(
                    "{cluster} gets {content:?} before that has lasted on {}",
                    first.cluster
                )
            },
        );
    }
}
