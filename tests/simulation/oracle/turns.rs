//! A cluster that serves takes its turn, also if it isn't available. With `maxUnavailable: 1`, a rolling update gives
//! a version to no such cluster while another one hasn't got that version to run.

use std::collections::BTreeMap;

use windlass_cluster::clock::{self, Instant};

use super::history::{Cluster, RACE};
use super::verdicts::{Rule, Situation, Verdicts};
use super::versions::Content;
use super::view::{self, Bound};
use super::{Scene, Sight};

#[derive(Default)]
pub(super) struct Turns {
    bindings: Vec<Bound>,
    /// Since when each copy has had available Pods.
    serving_since: BTreeMap<Cluster, Instant>,
    /// The bindings that have had their turn, and whose copies haven't run the version yet, with its image.
    trying: Vec<(Bound, u64)>,
}

impl Turns {
    pub(super) fn judge(&mut self, scene: &Scene<'_>, verdicts: &mut Verdicts) {
        let before = std::mem::replace(&mut self.bindings, scene.bindings.to_vec());
        self.note_copies(scene);
        let is_moving = |it: &Bound| it.stands_in() || it.is_failed_over() || it.is_leaving();
        if scene.wish.app.is_staged() || scene.bindings.iter().any(is_moving) {
            self.trying.clear();
            return;
        }
        for new in scene.bindings.iter().filter(|_| scene.sight == Sight::Hub) {
            let old = before.iter().find(|it| it.uid() == new.uid());
            if let Some(old) = old.filter(|it| it.snapshot() != new.snapshot()) {
                self.judge_update(scene, old, new, verdicts);
            }
        }
    }

    /// A restore changes bindings without a rollout.
    pub(super) fn forget_bindings(&mut self) {
        self.bindings.clear();
        self.trying.clear();
    }

    fn note_copies(&mut self, scene: &Scene<'_>) {
        let serving = scene.copies.iter();
        let serving =
            serving.filter(|(_, it)| it.available > 0 && !scene.wish.crashes(it.version.image));
        self.serving_since = BTreeMap::from_iter(serving.map(|(cluster, _)| {
            let since = self.serving_since.get(cluster).copied();
            (*cluster, since.unwrap_or_else(clock::monotonic))
        }));
        self.trying.retain(|(given, image)| {
            let copy = scene.copies.get(given.cluster);
            let has_version =
                |it: &Bound| it.uid() == given.uid() && it.version() == given.version();
            scene
                .binding(given.cluster)
                .is_some_and(|it| has_version(it) && !it.is_unbuilt())
                && copy.is_some_and(|it| !it.runs || it.version.image != *image)
                && scene.health.is_calm(given.cluster, scene.sent)
        });
    }

    fn judge_update(
        &mut self,
        scene: &Scene<'_>,
        old: &Bound,
        new: &Bound,
        verdicts: &mut Verdicts,
    ) {
        let cluster = new.cluster;
        let snapshot = view::snapshot_of(scene.fleet, new);
        let Some(image) = snapshot.and_then(|it| Content::of_snapshot(&it).workload) else {
            return;
        };
        let known = scene.health.last_heard(cluster, scene.clear) - RACE;
        let serves = self
            .serving_since
            .get(cluster)
            .is_some_and(|it| *it < known);
        // The hub sends nothing to a cluster that keeps a version, and one with an unbuilt version may run none.
        // A cluster declines a first version if it has a copy.
        let is_first = old.snapshot().is_empty() && new.annotation("provisional").is_some();
        if !serves || is_first || old.is_unbuilt() || old.says_it_keeps_version() {
            return;
        }
        let other = self
            .trying
            .iter()
            .find(|it| it.0.version() == new.version());
        if !old.is_available() {
            verdicts.require_in(
                Some(Situation::ServingClusterHadFailed),
                Rule::TurnSkipped,
                other.is_none(),
                || {
                    format!(
                        "{cluster} serves, and gets image {image} while another cluster tries it"
                    )
                },
            );
        }
        self.trying.push((new.clone(), image));
    }
}
